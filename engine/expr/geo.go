package expr

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"signalbox/engine/column"
)

// EarthRadius is the mean radius of the Earth in metres (IUGG).
const EarthRadius = 6371008.8

// geoFunctions lists the functions for geofences, which Spark does not have. They take latitude and longitude in
// degrees (WGS 84).
func geoFunctions() []function {
	dist := fn("geo_distance", "double double double double", "double",
		"Great-circle distance in metres between (lat1, lon1) and (lat2, lon2) in degrees, "+
			"on a sphere of radius 6,371,008.8 m; NULL outside the globe.",
		"round(geo_distance(60.1699, 24.9384, 60.1708, 24.9375), 0)", "112.0",
		evalGeoDistance)
	dist.params = "lat1, lon1, lat2, lon2"
	dist.beyondSpark = true

	within := bound("geo_within", "double double str", "lat, lon, 'POLYGON((lon lat, …))'",
		"True when a point is in a polygon (WKT: longitude before latitude; "+
			"POLYGON with holes, or MULTIPOLYGON). Edges are straight in degrees; a point on the western or southern edge is inside.",
		"geo_within(60.17, 24.94, 'POLYGON((24.9 60.1, 25.0 60.1, 25.0 60.2, 24.9 60.2, 24.9 60.1))')", "true",
		bindGeoWithin)
	within.beyondSpark = true

	return append(lineFunctions(), dist, within)
}

// OnGlobe reports whether lat and lon are a valid position in degrees.
func OnGlobe(lat, lon float64) bool { return math.Abs(lat) <= 90 && math.Abs(lon) <= 180 }

func evalGeoDistance(a []column.Datum) (column.Datum, *Error) {
	if !OnGlobe(a[0].F, a[1].F) || !OnGlobe(a[2].F, a[3].F) {
		return column.NullDatum, nil
	}

	// This is the haversine formula.
	rad := math.Pi / 180
	lat1 := a[0].F * rad
	lat2 := a[2].F * rad
	sinLat := math.Sin((lat2 - lat1) / 2)
	sinLon := math.Sin((a[3].F - a[1].F) * rad / 2)
	h := float64(sinLat*sinLat) + float64(math.Cos(lat1)*math.Cos(lat2))*float64(sinLon*sinLon)
	return column.F64(2 * EarthRadius * math.Asin(math.Sqrt(min(h, 1)))), nil
}

// geoPoint has the longitude as x and the latitude as y.
type geoPoint struct{ x, y float64 }

// geoRings are the closed rings of a polygon; a point is inside when it is inside an odd number of them.
type geoRings [][]geoPoint

// MaxVertices is the largest number of points in a polygon.
const MaxVertices = 10000

// parsePolygon parses the well-known text (WKT) forms POLYGON((x y, …), …) and MULTIPOLYGON(((x y, …)), …).
func parsePolygon(s string) (geoRings, bool) {
	rings, ok := parseWKT(s, wktKind{name: "POLYGON", depth: 2, maxPoints: MaxVertices})
	isOpen := func(ring []geoPoint) bool { return len(ring) < 4 || ring[0] != ring[len(ring)-1] }
	return rings, ok && !slices.ContainsFunc(rings, isOpen)
}

// wktKind describes the text of one kind of geometry.
type wktKind struct {
	name      string
	depth     int // the number of parentheses around a list of points
	maxPoints int
	takesZM   bool // points may have an altitude and a measure, which are ignored
}

// parseWKT returns the lists of points of a geometry of one kind, or of its MULTI form.
func parseWKT(s string, kind wktKind) (lists [][]geoPoint, ok bool) {
	depth := kind.depth
	s, multi := strings.CutPrefix(strings.ToUpper(strings.TrimSpace(s)), "MULTI")
	if multi {
		depth++
	}
	body, ok := strings.CutPrefix(s, kind.name)
	if !ok {
		return nil, false
	}
	numbers := 2
	if kind.takesZM {
		body = strings.TrimLeft(body, " ZM")
		numbers = 4
	}

	var open, points int
	start := -1
	body = strings.TrimSpace(body)
	for i := range len(body) {
		switch body[i] {
		case '(':
			open++
			if open > depth {
				return nil, false
			}
			start = i + 1
		case ')':
			if open == depth {
				list, ok := parsePoints(body[start:i], numbers)
				points += len(list)
				if !ok || points > kind.maxPoints {
					return nil, false
				}
				lists = append(lists, list)
			}
			open--
			if open < 0 {
				return nil, false
			}
		default:
			if open < depth && strings.IndexByte(" ,\t\n\r", body[i]) < 0 {
				return nil, false
			}
		}
	}
	return lists, open == 0 && len(lists) > 0
}

// parsePoints parses a list of the form x y, x y, …. A point may have up to the given count of numbers.
func parsePoints(s string, numbers int) (list []geoPoint, ok bool) {
	for pair := range strings.SplitSeq(s, ",") {
		f := strings.Fields(pair)
		if len(f) < 2 || len(f) > numbers {
			return nil, false
		}
		x, err1 := strconv.ParseFloat(f[0], 64)
		y, err2 := strconv.ParseFloat(f[1], 64)
		if err1 != nil || err2 != nil || !OnGlobe(y, x) {
			return nil, false
		}
		list = append(list, geoPoint{x, y})
	}
	return list, true
}

// contains casts a ray eastwards from p. The point is inside if the ray crosses an odd number of edges.
func (g geoRings) contains(p geoPoint) bool {
	in := false
	for _, ring := range g {
		for i := 1; i < len(ring); i++ {
			a, b := ring[i-1], ring[i]
			if (a.y > p.y) == (b.y > p.y) {
				continue
			}
			x := a.x + float64((b.x-a.x)*(p.y-a.y))/(b.y-a.y)
			if p.x < x {
				in = !in
			}
		}
	}
	return in
}

func errWKT(s string) *Error {
	return runtimeErr("INVALID_PARAMETER_VALUE.WKT", "22023", "geo_within: %q is no polygon of at most %d points; "+
		"write 'POLYGON((lon lat, lon lat, …))' with the first point again at the end", clip(s), MaxVertices)
}

func bindGeoWithin(name string, b []Expr) (Expr, error) {
	// A constant polygon is parsed once, so that a malformed one is an error of the analysis.
	var fixed geoRings
	if d, ok := Constant(Fold(b[2])); ok && !d.Null {
		if fixed, ok = parsePolygon(d.S); !ok {
			e := errWKT(d.S)
			e.Phase = Analysis
			return nil, e
		}
	}

	within := func(c *Context, a []column.Datum) (column.Datum, *Error) {
		g := fixed
		if g == nil {
			p := c.polygon(a[2].S)
			if p == nil {
				return column.NullDatum, errWKT(a[2].S)
			}
			g = p.rings
		}

		if !OnGlobe(a[0].F, a[1].F) {
			return column.NullDatum, nil
		}
		return column.Bool(g.contains(geoPoint{a[1].F, a[0].F})), nil
	}
	return &scalar{name: name, args: b, t: column.Of(column.Boolean), metered: within}, nil
}

// maxCachedWKT is the total length in bytes of the WKT strings above which a GeometryCache is emptied.
const maxCachedWKT = 64 << 20

// GeometryCache avoids parsing the polygons and lines of a table again for each reading. It affects neither results
// nor costs.
type GeometryCache struct {
	polygons  map[string]*polygon
	lines     map[string]*line
	lastLines map[lineSample]*line // of the lines with one sample, the one that was used last
	bytes     int
}

func (c *Context) geometries() *GeometryCache {
	top := c.outermost()
	if top.Geometries == nil {
		top.Geometries = &GeometryCache{}
	}
	return top.Geometries
}

// reserve makes room for a geometry.
func (g *GeometryCache) reserve(wkt string) {
	if g.polygons == nil || g.bytes > maxCachedWKT {
		*g = GeometryCache{polygons: map[string]*polygon{}, lines: map[string]*line{}, lastLines: map[lineSample]*line{}}
	}
	g.bytes += len(wkt)
}

// polygon is a parsed polygon with its bounding box in degrees.
type polygon struct {
	rings                    geoRings
	west, south, east, north float64
}

// polygon parses WKT through the cache. It returns nil if the string is invalid.
func (c *Context) polygon(wkt string) *polygon {
	cache := c.geometries()
	if p := cache.polygons[wkt]; p != nil {
		return p
	}

	rings, ok := parsePolygon(wkt)
	if !ok {
		return nil
	}
	p := &polygon{rings: rings, west: 180, south: 90, east: -180, north: -90}
	for _, ring := range rings {
		for _, at := range ring {
			p.west = min(p.west, at.x)
			p.east = max(p.east, at.x)
			p.south = min(p.south, at.y)
			p.north = max(p.north, at.y)
		}
	}

	cache.reserve(wkt)
	cache.polygons[wkt] = p
	return p
}

// PolygonBounds returns the extent of a polygon in degrees; ok is false if geo_within would refuse it.
func (c *Context) PolygonBounds(wkt string) (west, south, east, north float64, ok bool) {
	p := c.polygon(wkt)
	if p == nil {
		return 0, 0, 0, 0, false
	}
	return p.west, p.south, p.east, p.north, true
}
