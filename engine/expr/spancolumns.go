package expr

import "signalbox/engine/column"

// SpanColumns evaluates an expression from NewSpans without boxing its parts, for an operator that turns them into
// rows. Rows are charged and fail exactly as for the array. It is not safe for concurrent use.
type SpanColumns struct {
	// call is the expression, changed to append to parts. For each row it gives the index of the first part in the
	// upper half of a BIGINT, and the number of parts in the lower half.
	call   scalar
	ranges *column.Column // the last result of call

	parts []spanPart
	ends  []int64 // scratch space
}

// SpanColumnsOf returns nil unless e comes from NewSpans.
func SpanColumnsOf(e Expr) *SpanColumns {
	call, ok := e.(*scalar)
	if !ok || call.spanner == nil {
		return nil
	}

	s := &SpanColumns{call: *call}
	s.call.t = column.Of(column.BigInt)
	s.call.metered = s.evalRow
	return s
}

func (s *SpanColumns) evalRow(ctx *Context, a []column.Datum) (column.Datum, *Error) {
	first := len(s.parts)
	s.parts = s.call.spanner.appendParts(s.parts, &s.ends, a)
	n := int64(len(s.parts) - first)

	if err := ctx.spend(n * costOfMember * int64(1+len(SpanFields))); err != nil {
		s.parts = s.parts[:first]
		return column.NullDatum, err
	}
	return column.I64(int64(first)<<32 | n), nil
}

// Eval computes the parts of the rows in sel. They are valid until the next Eval, or until ctx is reset.
func (s *SpanColumns) Eval(ctx *Context, b *column.Batch, sel []int32) {
	// The operator lives long, and must not keep the memory of one long outage.
	s.parts = s.parts[:0]
	if cap(s.parts) > maxSpanParts {
		s.parts = nil
	}
	s.ranges = s.call.Eval(ctx, b, sel)
}

// Len returns the number of parts of a row. A row that has failed has none.
func (s *SpanColumns) Len(row int) int {
	if s.ranges.IsNull(row) {
		return 0
	}
	return int(uint32(s.ranges.I64[row]))
}

// Append appends the parts of a row to columns of SpanFields, and returns their number.
func (s *SpanColumns) Append(row int, cols []*column.Column) int {
	n := s.Len(row)
	if n == 0 {
		return 0
	}

	at, of, amount, lasted, micros := cols[0], cols[1], cols[2], cols[3], cols[4]
	for _, p := range s.parts[s.ranges.I64[row]>>32:][:n] {
		if p.noTime {
			at.AppendNull()
		} else {
			at.AppendI64(p.at)
		}
		of.AppendI64(int64(p.of))
		amount.AppendF64(p.amount)
		lasted.AppendI64(p.lasted)
		micros.AppendI64(p.lasted)
	}
	return n
}
