package parquet

import (
	"bytes"
	"encoding/json"
	"errors"
	"testing"

	"github.com/parquet-go/parquet-go"

	"signalbox/engine/column"
)

func TestNestedValuesKeepTheirTypes(t *testing.T) {
	number, word := column.Of(column.BigInt), column.Of(column.String)
	stop := column.Type{Kind: column.Struct, Fields: []column.Field{
		{Name: "Name", Type: word}, {Name: "Doors", Type: column.Type{Kind: column.Array, Elem: &number}}}}
	s := &column.Schema{Name: "t", Fields: []column.Field{
		{Type: column.Type{Kind: column.Array, Elem: &stop}}, {Type: column.Type{Kind: column.Map, Key: &word, Elem: &number}}}}
	list := func(d ...column.Datum) column.Datum { return column.Datum{L: d} }
	null, one, a, z := column.NullDatum, column.I64(1), column.Str("a"), column.Str("z")
	b := column.NewBatch(s, 0)
	b.AppendRow(list(list(a, list(one, null, one)), null, list(null, list())), list(a, one, z, null))
	b.AppendRow(null, list())
	var out bytes.Buffer
	w := New(&out, s, []string{"Stops", "Load"})
	if err := errors.Join(w.Write(b, nil), w.Close()); err != nil {
		t.Fatal(err)
	}
	rows, err := parquet.Read[any](bytes.NewReader(out.Bytes()), int64(out.Len()))
	got, _ := json.Marshal(rows)
	const want = `[{"Load":{"a":1,"z":null},"Stops":[{"Doors":[1,null,1],"Name":"a"},null,{"Doors":[],"Name":null}]},` +
		`{"Load":{},"Stops":null}]`
	if err != nil || string(got) != want {
		t.Errorf("%s, %v", got, err)
	}
}
