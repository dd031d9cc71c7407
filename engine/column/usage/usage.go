// Package usage counts how often each column of a stream has a value. That helps users to find a sensor that has gone
// silent, or a field that was renamed.
//
// A column without NULLs costs nothing per row. Agents and core nodes count in the same way.
package usage

import (
	"math/bits"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/column/text"
)

// These limits bound the memory and the report of a stream.
const (
	maxColumns = 512 // further columns of a stream are not counted
	maxNewest  = 64  // the most bytes of the newest value that are reported
)

// Stream counts the readings of a stream. The zero value is ready to use.
type Stream struct {
	Readings uint64   `json:"readings"`
	Columns  []Column `json:"columns"`
}

// Column counts the readings that had a value in one column. Only Stream.Report fills in Newest.
type Column struct {
	Column string `json:"column"`
	Values uint64 `json:"values"`
	Newest string `json:"newest"`

	// last is the newest value, and typ its type. typ is void until a value has been kept.
	last column.Datum
	typ  column.Type
}

// Add counts the rows of a batch. A column that was not decoded, and so is nil, counts no values.
func (s *Stream) Add(b *column.Batch) {
	s.Readings += uint64(b.Len)
	for i := range b.Schema.Fields {
		if c := s.column(b.Schema.Fields[i].Name, i); c != nil && b.Cols[i] != nil && b.Len > 0 {
			c.add(b.Cols[i], b.Len)
		}
	}
}

// Values returns how many readings had a value in a column.
func (s *Stream) Values(name string) uint64 {
	i := slices.IndexFunc(s.Columns, func(c Column) bool { return c.Column == name })
	if i < 0 {
		return 0
	}
	return s.Columns[i].Values
}

// column returns the counters of a column, and adds them if the name is new. It returns nil if that would exceed
// maxColumns. at is the position to try first, because the order of columns rarely changes between batches.
func (s *Stream) column(name string, at int) *Column {
	if at < len(s.Columns) && s.Columns[at].Column == name {
		return &s.Columns[at]
	}

	at = slices.IndexFunc(s.Columns, func(c Column) bool { return c.Column == name })
	if at < 0 {
		if len(s.Columns) == maxColumns {
			return nil
		}
		at = len(s.Columns)
		s.Columns = append(s.Columns, Column{Column: name})
	}
	return &s.Columns[at]
}

// add counts the values in the first rows of a column, and keeps the newest one unless its type is nested.
func (c *Column) add(values *column.Column, rows int) {
	newest := rows - 1
	nulls := 0
	// Nulls is a bitmap with 64 rows in each word. Ignore its bits beyond rows.
	for i, w := range values.Nulls {
		if last := rows - 64*i; last <= 0 {
			break
		} else if last < 64 {
			w &= 1<<last - 1
		}
		nulls += bits.OnesCount64(w)
	}

	for nulls > 0 && newest >= 0 && values.IsNull(newest) {
		newest--
	}

	c.Values += uint64(rows - nulls)
	if newest >= 0 && values.Type.Kind.Storage() != column.StoreAny {
		c.keep(values, newest)
	}
}

// keep records the newest value. It avoids boxing the common types, because most batches have only one row.
func (c *Column) keep(values *column.Column, row int) {
	kind := values.Type.Kind
	switch same := kind == c.typ.Kind; {
	case same && (kind == column.BigInt || kind == column.Timestamp):
		c.last.I = values.I64[row]
	case same && kind == column.Double:
		c.last.F = values.F64[row]
	case same && kind == column.String:
		c.last.S = values.Str(row)
	default:
		c.last = values.Datum(row)
		c.typ = values.Type
	}
}

// Report returns the counts with the newest values as text.
func (s *Stream) Report() Stream {
	out := Stream{s.Readings, slices.Clone(s.Columns)}
	for i := range out.Columns {
		c := &out.Columns[i]
		if c.typ.Kind == column.Void {
			continue
		}
		t := text.Of(c.typ, c.last)
		c.Newest = strings.ToValidUTF8(t[:min(len(t), maxNewest)], "")
	}
	return out
}
