package stream

import (
	"signalbox/engine/codec"
	"signalbox/engine/column"
)

// fields passes the state of operators, for a read view or to load it: each operator lists what it has once.
type fields struct {
	codec.Fields
	view     *ReadView // takes what is too large to be written at once
	level3   bool      // the state has the fields of per-device watermarks
	extended bool      // see extendedSuffix
}

// cell passes a value of a column.
func (f *fields) cell(c *column.Column, row int) {
	if f.R == nil {
		f.W.Value(c.Type, c.Datum(row))
	} else {
		c.Set(row, f.R.Value(c.Type))
	}
}

// fits refuses a loaded state unless it is one of this query.
func (f *fields) fits(ok bool) bool {
	if !ok {
		f.R.Fail("the state does not fit the query")
	}
	return f.R.Err() == nil
}
