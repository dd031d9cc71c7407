package reducesql

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
)

// RowKey is a device column of a stream that a table copies. Each row of the table depends only on samples that have
// the row's value in that column.
type RowKey struct {
	Sample column.Field // the column in the stream
	Row    int          // its ordinal in the table
}

// rowKeysOf returns the row keys of a table. There are none if its rows may combine all devices.
func rowKeysOf(catalog *ddl.Catalog, r *ddl.Relation) (keys []RowKey) {
	for i := range r.Schema.Fields {
		if f, found := deviceColumnBelow(catalog, r.Query.Root, i); found {
			keys = append(keys, RowKey{f, i})
		}
	}
	return keys
}

// deviceColumnBelow follows output column i of n down to a device column of a stream. It passes only through operators
// that never combine rows with different values in that column.
func deviceColumnBelow(catalog *ddl.Catalog, n plan.Node, i int) (f column.Field, found bool) {
	follow := func(input plan.Node, e expr.Expr) (column.Field, bool) {
		if below, plain := expr.ColumnOrdinal(e); plain {
			return deviceColumnBelow(catalog, input, below)
		}
		return column.Field{}, false
	}
	isThis := func(e expr.Expr) bool {
		ordinal, plain := expr.ColumnOrdinal(e)
		return plain && ordinal == i
	}

	keepsApart := false
	switch n := n.(type) {
	case *plan.Scan:
		return scannedDeviceColumn(catalog, catalog.Find(n.Table), n.Out.Fields[i])
	case *plan.Project:
		return follow(n.Input, n.Exprs[i])
	case *plan.Aggregate:
		if i < len(n.Keys) {
			return follow(n.Input, n.Keys[i])
		}
	case *plan.Analytic:
		keepsApart = slices.ContainsFunc(n.Partition, isThis)
	case *plan.Dedup:
		keepsApart = slices.Contains(n.Keys, i)
	case *plan.Filter, *plan.Watermark, *plan.TimeAssign, *plan.Explode:
		keepsApart = true
	}

	if !keepsApart || i >= len(plan.Inputs(n)[0].Schema().Fields) {
		return f, false
	}
	return deviceColumnBelow(catalog, plan.Inputs(n)[0], i)
}

// scannedDeviceColumn continues deviceColumnBelow in the relation that a scan reads.
func scannedDeviceColumn(catalog *ddl.Catalog, r *ddl.Relation, f column.Field) (column.Field, bool) {
	if r == nil {
		return f, false
	}
	if i := ddl.Ordinal(r.Schema, f.Name); r.Kind == ddl.KindStreaming && i >= 0 {
		return deviceColumnBelow(catalog, r.Query.Root, i)
	}
	return f, r.Kind == ddl.KindStream && Contains(deviceColumns(r), f.Name)
}

// SettledAt returns the watermark at which a sample with the time at has had its full effect on the table.
func (t *Table) SettledAt(at int64) int64 {
	return Boundary(at, t) + t.Reach + t.ahead + t.Gap + t.Delay
}

// MayAlter reports whether a sample with the time at could belong to a row that is already complete at a watermark.
func (t *Table) MayAlter(at, watermark int64) bool {
	if t.Sessions || t.overlap > 0 || t.first.late == nil {
		return at <= watermark-t.first.delay
	}
	return t.first.late(at, watermark-t.first.delay)
}
