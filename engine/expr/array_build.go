package expr

import (
	"math"
	"slices"

	"signalbox/engine/column"
	"signalbox/internal/civil"
)

// arrayAdd implements array_append and, with inFront, array_prepend.
func arrayAdd(inFront bool) evalFunc {
	return func(a []column.Datum) (column.Datum, *Error) {
		switch {
		case a[0].Null:
			return a[0], nil
		case inFront:
			return column.Datum{L: append([]column.Datum{a[1]}, a[0].L...)}, nil
		}
		return column.Datum{L: append(slices.Clone(a[0].L), a[1])}, nil
	}
}

// arrayInsert implements array_insert. It pads with NULLs when the position lies outside the array.
func arrayInsert(a []column.Datum) (column.Datum, *Error) {
	if a[0].Null || a[1].Null {
		return column.NullDatum, nil
	}

	l := a[0].L
	pos := a[1].I
	v := a[2]
	n := int64(len(l))

	// Convert the position to a 0-based index.
	switch {
	case pos == 0:
		return column.NullDatum, runtimeErr("INVALID_INDEX_OF_ZERO", "22003",
			"array_insert: the position 0 is invalid; elements are counted from 1, or from -1 at the end")
	case pos > 0:
		pos--
	default:
		pos += n + 1
	}

	switch {
	case pos < 0:
		out := append([]column.Datum{v}, slices.Repeat([]column.Datum{column.NullDatum}, int(-pos))...)
		return column.Datum{L: append(out, l...)}, nil
	case pos > n:
		out := append(slices.Clone(l), slices.Repeat([]column.Datum{column.NullDatum}, int(pos-n))...)
		return column.Datum{L: append(out, v)}, nil
	}
	return column.Datum{L: slices.Insert(slices.Clone(l), int(pos), v)}, nil
}

func bindArrayRepeat(name string, b []Expr) (Expr, error) {
	t := b[0].Type()
	cost := func(a []column.Datum) int64 { return max(a[1].I, 0) * (costOfMember + ValueBytes(t, &a[0])) }
	return &scalar{
		name:  name,
		args:  b,
		t:     column.ArrayOf(t),
		nulls: true,
		metered: withCost(cost, func(a []column.Datum) (column.Datum, *Error) {
			if a[1].Null {
				return column.NullDatum, nil
			}
			return column.Datum{L: slices.Repeat([]column.Datum{a[0]}, int(max(a[1].I, 0)))}, nil
		}),
	}, nil
}

func evalSlice(a []column.Datum) (column.Datum, *Error) {
	start := a[1].I
	n := a[2].I
	size := int64(len(a[0].L))

	// Convert the start to a 0-based index.
	switch {
	case start == 0:
		return column.NullDatum, runtimeErr("INVALID_PARAMETER_VALUE.START", "22023",
			"slice: the start 0 is invalid; elements are counted from 1, or from -1 at the end")
	case n < 0:
		return column.NullDatum, runtimeErr("INVALID_PARAMETER_VALUE.LENGTH", "22023", "slice: the length must not be negative")
	case start < 0:
		start += size
	default:
		start--
	}

	if start < 0 || start >= size {
		return column.Datum{L: []column.Datum{}}, nil
	}
	return column.Datum{L: slices.Clone(a[0].L[start:min(start+n, size)])}, nil
}

func bindFlatten(name string, b []Expr) (Expr, error) {
	t := *b[0].Type().Elem
	if t.Kind != column.Array {
		return nil, errInputType(name, 0, "ARRAY of ARRAYs", b[0])
	}

	return newScalar(name, b, t, func(a []column.Datum) (column.Datum, *Error) {
		out := column.Datum{L: []column.Datum{}}
		for _, d := range a[0].L {
			if d.Null {
				return d, nil
			}
			out.L = append(out.L, d.L...)
		}
		return out, nil
	}), nil
}

func flattenCost(a []column.Datum) (n int64) {
	for i := range a[0].L {
		n += costOfMember * int64(len(a[0].L[i].L))
	}
	return n
}

func bindArraysZip(name string, args []Expr) (Expr, error) {
	fields := make([]column.Field, len(args))
	for i, a := range args {
		if a.Type().Kind != column.Array {
			return nil, errInputType(name, i, "ARRAY", a)
		}
		label := itoa(i)
		if c, ok := a.(*columnRef); ok {
			label = c.name
		}
		fields[i] = column.Field{Name: label, Type: *a.Type().Elem}
	}

	return newScalar(name, args, column.ArrayOf(column.StructOf(fields...)), func(a []column.Datum) (column.Datum, *Error) {
		n := 0
		for _, d := range a {
			n = max(n, len(d.L))
		}

		out := column.Datum{L: make([]column.Datum, n)}
		for i := range out.L {
			row := make([]column.Datum, len(a))
			for j, d := range a {
				row[j] = column.NullDatum
				if i < len(d.L) {
					row[j] = d.L[i]
				}
			}
			out.L[i] = column.Datum{L: row}
		}
		return out, nil
	}), nil
}

// bindSequence binds sequence, whose step is an integer for integers and an interval for dates and timestamps.
func bindSequence(name string, args []Expr) (Expr, error) {
	t, ok := tightest(args[0].Type(), args[1].Type())
	if !ok || (!t.Kind.IsIntegral() && !isDatetime(t.Kind)) {
		return nil, analysisErr("DATATYPE_MISMATCH.SEQUENCE_WRONG_INPUT_TYPES", "42K09",
			"sequence needs integers, dates or timestamps, got %v", typeNames(args))
	}

	b := castAll(args[:2], t)
	var unit column.Kind
	if len(args) == 3 {
		step := args[2]
		if t.Kind.IsIntegral() {
			if !step.Type().Kind.IsIntegral() {
				return nil, errInputType(name, 2, t.String(), step)
			}
			step = castTo(step, t)
		} else if unit = step.Type().Kind; !isInterval(unit) {
			return nil, errInputType(name, 2, "INTERVAL", step)
		}
		b = append(b, step)
	}

	return &scalar{
		name:    name,
		args:    b,
		t:       column.ArrayOf(t),
		metered: func(c *Context, a []column.Datum) (column.Datum, *Error) { return evalSequence(c, t.Kind, unit, a) },
	}, nil
}

// evalSequence builds a sequence of kind k. unit is the kind of the step if that is an interval, and Void otherwise.
func evalSequence(c *Context, k, unit column.Kind, a []column.Datum) (column.Datum, *Error) {
	from := a[0].I
	to := a[1].I

	// The default step is 1, or one day, in the direction from start to stop.
	step := int64(1)
	if k == column.Timestamp || k == column.TimestampNTZ {
		step = civil.Day
	}
	if from > to {
		step = -step
	}
	if len(a) == 3 {
		step = a[2].I
		if k == column.Date && unit == column.IntervalDT {
			step /= civil.Day
		}
	}

	if (step == 0 && from != to) || (step > 0 && from > to) || (step < 0 && from < to) {
		return column.NullDatum, runtimeErr("INVALID_PARAMETER_VALUE.SEQUENCE", "22023",
			"sequence: the step does not lead from start to stop")
	}

	// Charge for all elements in advance. Months differ in length, so they are charged one by one in the loop.
	if unit != column.IntervalYM && step != 0 {
		n := (uint64(to) - uint64(from)) / absU(step) // wraps around for a negative step
		if step < 0 {
			n = (uint64(from) - uint64(to)) / absU(step)
		}
		if err := c.spend(costOfMember * int64(min(n, MaxRowCost)+1)); err != nil {
			return column.NullDatum, err
		}
	}

	out := column.Datum{L: []column.Datum{}}
	for i, v := int64(0), from; (step >= 0 && v <= to) || (step < 0 && v >= to); i++ {
		out.L = append(out.L, column.I64(v))
		if step == 0 {
			break
		}

		if unit == column.IntervalYM {
			if err := c.spend(costOfMember); err != nil {
				return column.NullDatum, err
			}
			d, err := addMonths(from, step*(i+1), k == column.Date)
			if err != nil {
				break
			}
			v = d.I
			continue
		}

		next, ok := intOp('+', v, step)
		if !ok || next == math.MaxInt64 {
			break
		}
		v = next
	}
	return out, nil
}
