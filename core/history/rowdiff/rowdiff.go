// Package rowdiff finds the primary keys under which two versions of a table have different rows.
//
// It keeps only 64-bit hashes, which are the same on every node, and which snapshots store. It does not know row IDs.
package rowdiff

import (
	"encoding/binary"
	"maps"
	"math"
	"slices"

	"github.com/zeebo/xxh3"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/plan"
	"signalbox/internal/civil"
	"signalbox/sinks"
)

// These are the units to which hashRows truncates timestamps, in µs.
const (
	microsecond = 1
	millisecond = 1000
)

// Keys hashes the primary key of each row. Timestamps are truncated as the destination stores them: to milliseconds, or
// to days for a key column with AsDate.
func Keys(rows *column.Batch, key []sinks.KeyColumn) []uint64 {
	return hashRows(rows, key, millisecond)
}

// hashRows hashes the named columns of each row. It rounds timestamps down to a multiple of unit, which is in µs.
func hashRows(rows *column.Batch, names []sinks.KeyColumn, unit int64) []uint64 {
	columns := make([]*column.Column, len(names))
	for k, name := range names {
		if at := rows.Schema.Ordinal(name.Name); at >= 0 {
			columns[k] = rows.Cols[at]
		}
	}

	hashes := make([]uint64, rows.Len)
	var cells []byte
	for i := range hashes {
		cells = cells[:0]
		for k, c := range columns {
			switch {
			case c == nil || c.IsNull(i) || !plan.IsTimestamp(c.Type):
				cells = codec.AppendCell(cells, c, i)
			case names[k].AsDate:
				cells = binary.AppendVarint(append(cells, 1), civil.FloorDiv(c.I64[i], civil.Day))
			default:
				cells = binary.AppendVarint(append(cells, 1), civil.FloorDiv(c.I64[i], unit))
			}
		}
		hashes[i] = xxh3.Hash(cells)
	}
	return hashes
}

// Diff compares the rows of each key as a multiset, by the sums of their hashes. When in doubt, it reports a
// difference.
type Diff struct {
	Key    []sinks.KeyColumn
	Schema *column.Schema // the columns that are compared, by name
	// Unique says that a key has one row, so that a later new version replaces an earlier one.
	Unique bool
	// MaxKeys is a power of two, or 0 for no limit. With more keys than that, they are compared in MaxKeys groups; see
	// Changed.
	MaxKeys int

	grouped bool            // there were more than MaxKeys keys
	sums    map[uint64]sums // by the hash of a key, masked with mask
}

// sums holds the sums of the row hashes of one key or group, in the old and in the new version.
type sums struct{ old, new uint64 }

// AddOld adds rows of the old version. Each row must be added only once.
func (d *Diff) AddOld(rows *column.Batch) {
	values := d.values(rows)
	for i, key := range Keys(rows, d.Key) {
		d.update(key, func(s *sums) { s.old += values[i] })
	}
}

// AddNew adds rows of the new version. A deletion counts as a difference if its key or group has been seen before.
func (d *Diff) AddNew(c engine.Changes) {
	values := d.values(c.Rows)
	for i, key := range Keys(c.Rows, d.Key) {
		switch _, known := d.sums[key&d.mask()]; {
		case c.IsDeleted(i) && !known:
		case c.IsDeleted(i):
			// Changing the sum by any amount makes it differ from the old one.
			d.update(key, func(s *sums) { s.new++ })
		case d.Unique && !d.grouped:
			d.update(key, func(s *sums) { s.new = values[i] })
		default:
			d.update(key, func(s *sums) { s.new += values[i] })
		}
	}
}

// values hashes all compared columns of each row, with timestamps in full precision.
func (d *Diff) values(rows *column.Batch) []uint64 {
	all := make([]sinks.KeyColumn, len(d.Schema.Fields))
	for i, f := range d.Schema.Fields {
		all[i].Name = f.Name
	}
	return hashRows(rows, all, microsecond)
}

// mask selects the bits of a key's hash that index d.sums.
func (d *Diff) mask() uint64 {
	if d.grouped {
		return uint64(d.MaxKeys - 1)
	}
	return math.MaxUint64
}

func (d *Diff) update(key uint64, change func(*sums)) {
	if d.sums == nil {
		d.sums = map[uint64]sums{}
	}

	s := d.sums[key&d.mask()]
	change(&s)
	d.sums[key&d.mask()] = s

	if d.MaxKeys > 0 && len(d.sums) > d.MaxKeys {
		d.group()
	}
}

// group merges the keys into MaxKeys groups, by the low bits of their hashes.
func (d *Diff) group() {
	d.grouped = true
	groups := map[uint64]sums{}
	for key, s := range d.sums { // unordered: sums commute
		total := groups[key&d.mask()]
		groups[key&d.mask()] = sums{total.old + s.old, total.new + s.new}
	}
	d.sums = groups
}

// Clone returns an independent copy.
func (d *Diff) Clone() *Diff {
	clone := *d
	clone.sums = maps.Clone(d.sums)
	return &clone
}

// Changed returns the sorted values of hash&mask for the keys whose rows differ, where hash is a result of Keys.
func (d *Diff) Changed() (keys []uint64, mask uint64) {
	for key, s := range d.sums { // unordered: sorted below
		if s.old != s.new {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys, d.mask()
}
