package rules

import (
	"encoding/binary"
	"math"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/engine/rules/latest"
	"signalbox/engine/stream"
	"signalbox/internal/feature"
)

// This file tells the alert set which row of a table is behind each result row, and when that row is retracted.

// followsRows reports whether the rules follow the rows of their tables; see feature.AlertSources.
func (r *Runner) followsRows() bool { return r.host.Features().Has(feature.AlertSources) }

// findRowKey returns a key for a scanned table that has none of its own. A table that only selects from latest values
// has their key, if it has those columns.
func findRowKey(catalog *ddl.Catalog, scan *plan.Scan) []string {
	table := catalog.Find(scan.Table)
	if table == nil || len(table.Key) > 0 {
		return nil
	}

	if v := latest.Find(catalog, scan, nil); v != nil {
		key := catalog.Find(v.Table).Key
		if !slices.ContainsFunc(key, func(name string) bool { return ddl.Ordinal(table.Schema, name) < 0 }) {
			return key
		}
	}
	return nil
}

// rowKey returns the columns that identify a row of a table that a rule reads, or nil.
func (r *Runner) rowKey(rule int, table *ddl.Relation) []string {
	if len(table.Key) > 0 || !r.followsRows() {
		return table.Key
	}
	return r.sources(rule).rowKey
}

// tracking returns how a rule has to follow the rows of a table.
func (r *Runner) tracking(rule int, table *ddl.Relation) alert.Tracking {
	s := r.sources(rule)
	if table.Kind != ddl.KindStreaming || table.Changelog == plan.AppendOnly || s.windowed {
		return alert.Tracking{}
	}

	by := r.set.By(rule)
	key := r.rowKey(rule, table)
	moves := slices.ContainsFunc(by, func(name string) bool {
		return ddl.Ordinal(table.Schema, name) >= 0 && !covers(key, []string{name})
	})

	// If the key of a table has more than the device, as with the trips of a bus, its rows follow one another.
	ofOneDevice := len(key) > 0 && !slices.ContainsFunc(s.streams, func(stream Relation) bool {
		device := stream.Declared().Entity
		return len(device) == 0 || !covers(by, device)
	})

	identifies := r.identifies(rule, table)
	return alert.Tracking{Holders: moves || !identifies, Shared: !identifies && !ofOneDevice, Moves: moves && len(key) > 0}
}

// covers reports whether a list of column names includes all the wanted ones.
func covers(names, wanted []string) bool {
	return !slices.ContainsFunc(wanted, func(w string) bool {
		return !slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, w) })
	})
}

// rowIDs returns alert.Observation.Row for result rows, or nil if their input rows have no identity. A table's row is
// identified by its key if it has one, because versions of latest values have no IDs. A row that joins several rows
// of a static table counts once for each alert.
func (r *Runner) rowIDs(rule int, table *ddl.Relation, in *stream.Batch, rows *column.Batch, origins []int32) func(i int) uint64 {
	var key, joined []*column.Column
	for _, name := range r.rowKey(rule, table) {
		key = append(key, in.Rows.Cols[ddl.Ordinal(table.Schema, name)])
	}
	if slices.Contains(key, nil) {
		key = nil
	}
	if key == nil && in.IDs == nil {
		return nil
	}

	for i, name := range r.set.By(rule) {
		if ddl.Ordinal(table.Schema, name) < 0 {
			joined = append(joined, rows.Cols[i])
		}
	}

	var cells []byte
	return func(i int) uint64 {
		cells = cells[:0]
		if key == nil {
			cells = append(cells, in.IDs[origins[i]][:]...)
		}
		for _, c := range key {
			cells = codec.AppendCell(cells, c, int(origins[i]))
		}
		for _, c := range joined {
			cells = codec.AppendCell(binary.AppendUvarint(cells, 0), c, i)
		}
		return xxh3.Hash(cells) | 1
	}
}

// deletedRows are result rows whose input rows have left their table for one reason.
type deletedRows struct {
	rows     *column.Batch
	released []string
	how      alert.Retraction
}

// releaseDeleted tells the alert set which rows were deleted, and returns them for retract.
func (r *Runner) releaseDeleted(rule int, table *ddl.Relation, in *stream.Batch, res *stream.Result, left, gone []int32) []deletedRows {
	s := r.sources(rule)
	now := r.host.Clock().Now
	tracked := r.tracking(rule, table).Holders
	rowOf := r.rowIDs(rule, table, in, res.Rows, res.From)

	release := func(sel []int32, how alert.Retraction) deletedRows {
		d := deletedRows{rows: res.Rows.Pick(sel), how: how}
		var ids []uint64
		for _, i := range sel {
			if rowOf != nil {
				ids = append(ids, rowOf(int(i)))
			}
		}

		if tracked {
			d.released = r.set.Release(rule, ids)
		} else if !r.identifies(rule, table) && ids != nil {
			d.how.Windows = func(i int) uint64 { return ids[i] }
		}
		return d
	}

	// A window that expires has not been retracted, and neither has the row of a reading.
	if !tracked && !r.identifies(rule, table) {
		gone = nil
	}
	return []deletedRows{
		release(left, alert.Retraction{At: now, Why: leftOutReason(table), ExpiredBefore: math.MinInt64}),
		release(gone, alert.Retraction{At: now, Why: "its row has left the table " + table.Name, ExpiredBefore: s.expiredBefore(now)}),
	}
}

// retract ends the alerts that have lost their last row.
func (r *Runner) retract(rule int, list []deletedRows) {
	for _, d := range list {
		r.emit(r.set.Retract(rule, d.released, d.rows, d.how))
	}
}
