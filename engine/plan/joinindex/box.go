package joinindex

import (
	"math"
	"math/big"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
)

// Box is the bounding box of a plan.Shape, edges included. For a geographic shape, axis 0 is longitude and axis 1 is
// latitude. For ranges, each range has its own axis.
//
// The minimum of a range may exceed its maximum. Such a box is not empty: overlaps tests exactly the two inequalities
// of the join condition from which the range was derived.
type Box struct{ min, max [2]float64 }

var (
	everywhere = Box{[2]float64{math.Inf(-1), math.Inf(-1)}, [2]float64{math.Inf(1), math.Inf(1)}}
	nowhere    = Box{min: [2]float64{math.NaN()}} // overlaps nothing
)

func (b *Box) isNowhere() bool { return math.IsNaN(b.min[0]) }

// overlaps reports whether two boxes intersect on both axes. The NaN in nowhere makes a comparison fail.
func (b *Box) overlaps(o *Box) bool {
	return b.min[0] <= o.max[0] && o.min[0] <= b.max[0] && b.min[1] <= o.max[1] && o.min[1] <= b.max[1]
}

// extend grows b to cover o.
func (b *Box) extend(o Box) {
	for axis := range b.min {
		b.min[axis] = min(b.min[axis], o.min[axis])
		b.max[axis] = max(b.max[axis], o.max[axis])
	}
}

// Boxes computes the box of each row in sel, or of all rows if sel is nil. The result is indexed by row and reuses buf.
// Boxes resets ctx. A row whose shape cannot be computed overlaps everything, so that the join's condition reports the
// error.
func Boxes(buf []Box, ctx *expr.Context, s *plan.Shape, b *column.Batch, sel []int32) []Box {
	ctx.Reset()
	boxOf := evaluate(ctx, s, b, sel)

	if cap(buf) < b.Len {
		buf = make([]Box, b.Len)
	}
	buf = buf[:b.Len]

	set := func(row int32) {
		if ctx.Crowded() || ctx.Failed(row) {
			buf[row] = everywhere
		} else {
			buf[row] = boxOf(int(row))
		}
	}
	for _, row := range sel {
		set(row)
	}
	if sel == nil {
		for row := range int32(b.Len) {
			set(row)
		}
	}

	return buf
}

// evaluate evaluates the expressions of a shape over a batch, and returns a function that gives the box of one row.
func evaluate(ctx *expr.Context, s *plan.Shape, b *column.Batch, sel []int32) func(row int) Box {
	eval := func(e expr.Expr) *column.Column { return e.Eval(ctx, b, sel) }
	switch {
	case s.Polygon != nil:
		polygons := eval(s.Polygon)
		return func(row int) Box { return polygonBox(ctx, polygons, row) }
	case s.Radius != nil:
		lat := eval(s.Lat)
		lon := eval(s.Lon)
		radius := eval(s.Radius)
		return func(row int) Box {
			centre := pointBox(lat, lon, row)
			if centre.isNowhere() || radius.IsNull(row) {
				return nowhere
			}
			return circleBox(centre.min[1], centre.min[0], float64(radius.F64[row]*s.Metres))
		}
	case s.Lat != nil:
		lat, lon := eval(s.Lat), eval(s.Lon)
		return func(row int) Box { return pointBox(lat, lon, row) }
	}

	// The shape is one or two ranges. ends holds the lower and the upper end for each axis.
	var ends [2][2]*column.Column
	for axis, r := range s.Ranges {
		ends[axis] = [2]*column.Column{eval(r.Lo.Value), eval(r.Hi.Value)}
	}
	return func(row int) Box { return rangeBox(s.Ranges, &ends, row) }
}

func pointBox(lat, lon *column.Column, row int) Box {
	if lat.IsNull(row) || lon.IsNull(row) || !expr.OnGlobe(lat.F64[row], lon.F64[row]) {
		return nowhere
	}
	at := [2]float64{lon.F64[row], lat.F64[row]}
	return Box{at, at}
}

// These margins enlarge a box by far more than the rounding errors of geo_distance and geo_within.
const (
	relativeMargin = 1e-6
	marginDegrees  = 1e-7 // a centimetre
)

// circleBox returns a box around a circle on the globe. It covers all longitudes if the circle reaches a pole or the
// date line.
func circleBox(lat, lon, metres float64) Box {
	switch {
	case math.IsNaN(metres): // in SQL, NaN is greater than any distance
		return everywhere
	case metres < 0:
		return nowhere
	}

	const degreesPerMetre = 180 / math.Pi / expr.EarthRadius * (1 + relativeMargin)
	height := float64(metres*degreesPerMetre) + marginDegrees
	box := Box{[2]float64{-180, lat - height}, [2]float64{180, lat + height}}

	// The circle lies between these latitudes, and a degree of longitude is shortest at the one that is nearer to a
	// pole.
	shortest := cosineAtLeast(min(90, math.Abs(lat)+height))
	if width := height / shortest; shortest > 0 && math.Abs(lon)+width < 180 {
		box.min[0] = lon - width
		box.max[0] = lon + width
	}
	return box
}

// cosineAtLeast returns a lower bound of the cosine, from its Taylor series. Unlike math.Cos, it returns the same bits
// on every processor.
func cosineAtLeast(degrees float64) float64 {
	x := degrees * (math.Pi / 180)
	square := x * x
	// This is 1 - x²/2 + x⁴/24 - x⁶/720 in Horner's form. The series ends with a negative term, so it errs downwards.
	sum := 1.0
	for _, divisor := range [...]float64{30, 12, 2} {
		sum = 1 - float64(square/divisor*sum)
	}
	return sum
}

func polygonBox(ctx *expr.Context, polygons *column.Column, row int) Box {
	if polygons.IsNull(row) {
		return nowhere
	}
	west, south, east, north, ok := ctx.PolygonBounds(polygons.Str(row))
	if !ok {
		return everywhere
	}
	return Box{[2]float64{west - marginDegrees, south}, [2]float64{east + marginDegrees, north}}
}

// rangeBox returns the box of a row's ranges. A NULL end leaves that side unbounded if NullIsOpen is set. Otherwise the
// row matches nothing.
func rangeBox(ranges []plan.Range, ends *[2][2]*column.Column, row int) Box {
	box := everywhere
	for axis, r := range ranges {
		lo, hi := ends[axis][0], ends[axis][1]
		if (lo.IsNull(row) && !r.Lo.NullIsOpen) || (hi.IsNull(row) && !r.Hi.NullIsOpen) {
			return nowhere
		}

		if !lo.IsNull(row) {
			box.min[axis] = position(lo, row)
		}
		if !hi.IsNull(row) {
			box.max[axis] = position(hi, row)
		}
	}
	return box
}

// position maps values to an axis without reversing their order. Distinct values may get the same position.
func position(c *column.Column, row int) float64 {
	switch c.Type.Kind.Storage() {
	case column.StoreI64:
		return float64(c.I64[row])
	case column.StoreDec:
		return decimalPosition(c.Dec[row])
	}
	// In SQL, NaN is greater than any other number.
	if math.IsNaN(c.F64[row]) {
		return math.Inf(1)
	}
	return c.F64[row]
}

// decimalPosition converts the unscaled value of a decimal to the nearest float64.
func decimalPosition(d column.Decimal128) float64 {
	if small := int64(d.Lo); d.Hi == small>>63 { // the value fits in 64 bits
		return float64(small)
	}
	n := big.NewInt(d.Hi)
	f, _ := n.Add(n.Lsh(n, 64), new(big.Int).SetUint64(d.Lo)).Float64()
	return f
}
