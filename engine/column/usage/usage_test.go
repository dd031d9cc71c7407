package usage

import (
	"strings"
	"testing"

	"signalbox/engine/column"
)

func TestCountsValuesAndKeepsTheNewest(t *testing.T) {
	b := column.NewBatch(&column.Schema{Name: "bus", Fields: []column.Field{{Name: "time", Type: column.Of(column.TimestampNS)}, {Name: "pax", Type: column.Of(column.BigInt)}, {Name: "note", Type: column.Of(column.String)}}}, 0)
	for i := range 200 {
		pax, note := column.I64(int64(i)), column.NullDatum
		if i%4 == 3 {
			pax = column.NullDatum
		}
		if i == 70 {
			note = column.Str(strings.Repeat("ä", 50))
		}
		b.AppendRow(column.I64(1767247200e9+int64(i)), pax, note)
	}
	var s Stream
	s.Add(b)
	s.Add(column.NewBatch(b.Schema, 0))
	s.Add(b)
	got := s.Report()
	want := []Column{{Column: "time", Values: 400, Newest: "2026-01-01T06:00:00.000000199Z"}, {Column: "pax", Values: 300, Newest: "198"}, {Column: "note", Values: 2, Newest: strings.Repeat("ä", 32)}}
	for i, w := range want {
		if c := got.Columns[i]; c.Column != w.Column || c.Values != w.Values || c.Newest != w.Newest {
			t.Errorf("%+v, want %+v", c, w)
		}
	}
	if got.Readings != 400 {
		t.Errorf("%d readings", got.Readings)
	}
}
