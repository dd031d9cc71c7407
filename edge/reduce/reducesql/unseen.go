package reducesql

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
)

// minUnseenSamples is how many samples must lack a column before that is reported.
const minUnseenSamples = 100

// Unseen lists the columns that the SQL reads and that no sample has had. With line protocol, only the samples can
// reveal a misspelt name.
type Unseen []unseenColumn

// unseenColumn is a column of a stream or table that the SQL reads.
type unseenColumn struct {
	stream, name string
	samples      int64 // the number of samples that have lacked the column
}

// ColumnsRead returns all columns that the tables read, except event times.
func (p *Program) ColumnsRead() (all Unseen) {
	if !p.Active() {
		return nil
	}
	for _, r := range p.catalog.Relations {
		if r.Kind == ddl.KindStreaming {
			all = append(all, columnsRead(r)...)
		}
	}
	return all
}

// Reads reports whether a sent table reads a column of a stream, other than its event time.
func (p *Program) Reads(stream, column string) bool {
	isIt := func(c unseenColumn) bool {
		return strings.EqualFold(c.stream, stream) && strings.EqualFold(c.name, column)
	}
	return slices.ContainsFunc(p.Tables, func(t *Table) bool { return slices.ContainsFunc(t.columns, isIt) })
}

func columnsRead(table *ddl.Relation) (all Unseen) {
	for scan := range plan.Scans(table.Query.Root) {
		for _, c := range scan.Columns {
			if c != scan.Out.Time {
				all = append(all, unseenColumn{stream: scan.Table, name: scan.Out.Fields[c].Name})
			}
		}
	}
	return all
}

// Note removes the columns that a batch of samples has, and counts the samples for the columns of their stream that
// they lack.
func (u *Unseen) Note(samples *column.Batch) {
	for i, c := range slices.Backward(*u) {
		switch {
		case !strings.EqualFold(c.stream, samples.Schema.Name):
		case ddl.Ordinal(samples.Schema, c.name) >= 0:
			*u = slices.Delete(*u, i, i+1)
		default:
			(*u)[i].samples += int64(samples.Len)
		}
	}
}

// Problem returns a message about a column that many samples have lacked, or "" if there is none.
func (u Unseen) Problem() string {
	for _, c := range u {
		if c.samples >= minUnseenSamples {
			return fmt.Sprintf("reduce: no sample of %s has had %s, so the SQL reads NULL; check its name", c.stream, c.name)
		}
	}
	return ""
}
