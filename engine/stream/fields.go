package stream

import (
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
)

// fields saves or loads the state of operators. Each operator lists its fields once, in saveOrLoad, and the same code
// runs in both directions: R is set while loading, and W while saving.
type fields struct {
	codec.Fields

	// view collects the parts that are too large to write at once. It is set only while saving.
	view *ReadView

	level3   bool // the state has the fields of per-device watermarks; see level3Suffix
	extended bool // the state has the fields that extendedSuffix marks
	queues   bool // the state has the order of the rows that OVER has queued; see queuesSuffix
}

// cell saves or loads one value of a column.
func (f *fields) cell(c *column.Column, row int) {
	if f.R == nil {
		f.W.Value(c.Type, c.Datum(row))
	} else {
		c.Set(row, f.R.Value(c.Type))
	}
}

// fits fails the load unless ok is true, because the state then belongs to another query. It reports whether the load
// is still free of errors. It must be called only while loading.
func (f *fields) fits(ok bool) bool {
	if !ok {
		f.R.Fail("the state does not fit the query")
	}
	return f.R.Err() == nil
}
