package expr

import (
	"math"

	"signalbox/engine/column"
	"signalbox/engine/expr/polyline"
	"signalbox/internal/feature"
)

// MaxLinePoints is the largest number of points in a line.
const MaxLinePoints = 100_000

// line is a parsed line.
type line struct {
	*polyline.Line
	wkt string // the last copy of its text that was looked up
}

// lineSample stands for the text of a line, which takes longer to hash than the line takes to search.
type lineSample struct {
	length int
	middle string
}

func sampleOf(wkt string) lineSample {
	const size = 64
	from := len(wkt) / 2
	return lineSample{len(wkt), wkt[from:min(from+size, len(wkt))]}
}

// lineFunctions lists the functions that place a position on a route.
func lineFunctions() []function {
	const (
		params  = "lat, lon, 'LINESTRING(lon lat, …)' [, from, to]"
		example = "(60.005, 25.0002, 'LINESTRING(25 60, 25 60.01, 25.02 60.01)'))"
	)
	entry := func(name, doc, result string, of func(polyline.Position) float64) function {
		f := bound(name, "double double str double? double?", params, doc, "round("+name+example, result,
			func(name string, args []Expr) (Expr, error) { return bindGeoLine(name, args, of) })
		f.beyondSpark = true
		f.since = feature.LinePositions
		return f
	}

	return []function{
		entry("geo_line_locate",
			"Metres along a line (WKT: longitude before latitude; LINESTRING or MULTILINESTRING) to its point that is closest "+
				"to (lat, lon); of equally close points the first. Only the part between the metres from and to is searched; "+
				"NULL means no limit. Segments are great circles.",
			"556.0", func(p polyline.Position) float64 { return p.Along }),
		entry("geo_line_distance", "Metres from (lat, lon) to the point of a line that geo_line_locate finds.",
			"11.0", func(p polyline.Position) float64 { return p.Off }),
	}
}

func bindGeoLine(name string, args []Expr, result func(polyline.Position) float64) (Expr, error) {
	// A constant line is parsed once, so that a malformed one is an error of the analysis.
	var fixed *line
	if d, ok := Constant(Fold(args[2])); ok && !d.Null {
		if fixed = parseLine(d.S); fixed == nil {
			e := errLine(name, d.S)
			e.Phase = Analysis
			return nil, e
		}
	}

	locate := func(c *Context, a []column.Datum) (column.Datum, *Error) {
		if a[0].Null || a[1].Null || a[2].Null {
			return column.NullDatum, nil
		}
		l := fixed
		if l == nil {
			if l = c.line(a[2].S); l == nil {
				return column.NullDatum, errLine(name, a[2].S)
			}
		}

		limits := [2]float64{math.Inf(-1), math.Inf(1)}
		for i, limit := range a[3:] {
			if !limit.Null {
				limits[i] = limit.F
			}
		}
		if isRange := limits[0] <= limits[1]; !isRange || !OnGlobe(a[0].F, a[1].F) {
			return column.NullDatum, nil
		}
		return column.F64(result(l.Locate(polyline.At(a[0].F, a[1].F), limits[0], limits[1]))), nil
	}
	return &scalar{name: name, args: args, t: column.Of(column.Double), metered: locate, nulls: true, onlyHashes: true}, nil
}

func errLine(function, wkt string) *Error {
	return runtimeErr("INVALID_PARAMETER_VALUE.WKT", "22023", "%s: %q is no line of 2 to %d points (MaxLinePoints); "+
		"write 'LINESTRING(lon lat, lon lat, …)'", function, clip(wkt), MaxLinePoints)
}

// parseLine parses LINESTRING(x y, …) and MULTILINESTRING((x y, …), …). It returns nil if the text is invalid.
func parseLine(wkt string) *line {
	lists, ok := parseWKT(wkt, wktKind{name: "LINESTRING", depth: 1, maxPoints: MaxLinePoints, takesZM: true})
	if !ok {
		return nil
	}

	parts := make([][]polyline.Point, len(lists))
	for i, list := range lists {
		if len(list) < 2 {
			return nil
		}
		for _, p := range list {
			parts[i] = append(parts[i], polyline.At(p.y, p.x))
		}
	}
	return &line{polyline.New(parts, EarthRadius), wkt}
}

// line is parseLine through the cache.
func (c *Context) line(wkt string) *line {
	// The texts are usually the same string, which is compared by its address.
	cache := c.geometries()
	sample := sampleOf(wkt)
	if l := cache.lastLines[sample]; l != nil && l.wkt == wkt {
		l.wkt = wkt
		return l
	}

	l := cache.lines[wkt]
	if l == nil {
		if l = parseLine(wkt); l == nil {
			return nil
		}
		cache.reserve(wkt)
		cache.lines[wkt] = l
	}
	cache.lastLines[sample] = l
	return l
}
