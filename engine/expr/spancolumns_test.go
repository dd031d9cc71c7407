package expr

import (
	"fmt"
	"math/rand"
	"testing"

	"signalbox/engine/column"
)

func TestSpanColumnsEqualTheArrayAndCostTheSame(t *testing.T) {
	stamp, double := column.Of(column.Timestamp), column.Of(column.Double)
	earlier := column.StructOf(column.Field{Name: "time", Type: stamp}, column.Field{Name: "value", Type: double})
	b := column.NewBatch(&column.Schema{Fields: []column.Field{{Type: stamp}, {Type: double}, {Type: earlier}}}, 0)

	rng := rand.New(rand.NewSource(1))
	orNull := func(d column.Datum) column.Datum {
		if rng.Intn(8) == 0 {
			return column.NullDatum
		}
		return d
	}
	value := func() column.Datum { return column.F64(float64(rng.Intn(4))) }
	for range 500 {
		from := rng.Int63n(1000)
		before := column.Datum{L: []column.Datum{orNull(column.I64(from)), value()}}
		b.AppendRow(orNull(column.I64(from+rng.Int63n(300))), orNull(value()), orNull(before))
	}
	b.AppendRow(column.I64(800_000), value(), column.Datum{L: []column.Datum{column.I64(0), column.F64(9)}}) // too costly

	before := NewColumn(2, "before", earlier)
	spansOver := func(before ...Expr) Expr {
		var spans []Span
		for _, kind := range []SpanKind{Growth, Area, Steady} {
			spans = append(spans, Span{Kind: kind, Before: before, Value: NewColumn(1, "value", double)})
		}
		return NewSpans(NewColumn(0, "time", stamp), spans, []Step{Every(25, 0)}, false)
	}
	boxed := NewContext()
	arrays := spansOver(before).Eval(boxed, b, nil)

	for _, e := range []Expr{spansOver(before), spansOver(NewField(before, 0), NewField(before, 1))} {
		ctx, spans := NewContext(), SpanColumnsOf(e)
		spans.Eval(ctx, b, nil)
		if ctx.Cost() != boxed.Cost() || len(ctx.Errors) != 1 || ctx.Errors[0] != boxed.Errors[0] {
			t.Errorf("%s: cost %d and errors %v, want %d and %v", e, ctx.Cost(), ctx.Errors, boxed.Cost(), boxed.Errors)
		}

		for r := range b.Len {
			got := column.NewBatch(&column.Schema{Fields: SpanFields}, 0)
			var parts []column.Datum
			for i := range spans.Append(r, got.Cols) {
				parts = append(parts, column.Datum{L: got.Row(i)})
			}
			if want := arrays.Datum(r).L; fmt.Sprint(parts) != fmt.Sprint(want) {
				t.Fatalf("%s: row %d has the parts %v, want %v", e, r, parts, want)
			}
		}
	}
}
