// Package polyline finds the closest point of a line on a sphere. It computes with vectors in space, so the poles and
// the date line are like any other place.
package polyline

import "math"

const (
	// leafSize is the number of segments below which a part of the line is not divided further.
	leafSize = 4

	// tie is the difference of two chords, about 0.6 µm on Earth, up to which they count as equal. It is far above the
	// rounding errors, which would otherwise choose between the two directions of a street.
	tie = 1e-13
)

// Line is a sequence of great-circle segments, with an index. It does not change after New.
//
// The index is a binary tree over runs of consecutive segments. Node 1 has all segments, and the children 2n and 2n+1
// have the halves of node n.
type Line struct {
	radius   float64
	segments []segment
	nodes    []extent
}

// extent encloses the arcs of a node, in space and along the line.
type extent struct {
	box
	start, end float64
}

// segment is the arc from a to b.
type segment struct {
	a, b       Point
	normal     Point   // the unit vector of a × b, or zero if a equals b
	start, end float64 // the angles along the line at a and at b
}

// New returns the line through the points of its parts, on a sphere of a radius. Each part must have at least two
// points. The gaps between parts have no length.
func New(parts [][]Point, radius float64) *Line {
	l := &Line{radius: radius}
	along := 0.0
	for _, points := range parts {
		for i, b := range points[1:] {
			s := segment{a: points[i], b: b, start: along}
			step := b.minus(s.a)
			// The short vector keeps the digits that a × b would lose.
			if normal := s.a.cross(step); normal.length() > 0 {
				s.normal = normal.times(1 / normal.length())
			}
			along += arc(step.length())
			s.end = along
			l.segments = append(l.segments, s)
		}
	}

	l.index(1, l.segments)
	return l
}

// index computes the extents of a node and of all below it.
func (l *Line) index(node int, segments []segment) box {
	bounds := segments[0].bounds()
	if half := len(segments) / 2; len(segments) > leafSize {
		bounds = l.index(2*node, segments[:half]).union(l.index(2*node+1, segments[half:]))
	} else {
		for i := range segments {
			bounds = bounds.union(segments[i].bounds())
		}
	}

	if missing := node + 1 - len(l.nodes); missing > 0 {
		l.nodes = append(l.nodes, make([]extent, missing)...)
	}
	l.nodes[node] = extent{bounds, segments[0].start, segments[len(segments)-1].end}
	return bounds
}

// bounds encloses the arc, which bulges from its chord c by at most c²/4.
func (s *segment) bounds() box {
	chord := s.b.minus(s.a)
	bulge := Point{1, 1, 1}.times(chord.dot(chord)/4 + tie)
	ends := box{s.a, s.a}.union(box{s.b, s.b})
	return box{ends.low.minus(bulge), ends.high.plus(bulge)}
}

// Position says where a point is in relation to a line, in the unit of the radius.
type Position struct {
	Along float64 // from the beginning of the line to its closest point
	Off   float64 // from there to the point
}

// Locate finds the closest point to p among those between the distances from and to along the line. Of equally close
// points it takes the first. A limit beyond an end of the line means that end, and from must not exceed to.
func (l *Line) Locate(p Point, from, to float64) Position {
	length := l.nodes[1].end
	s := search{Line: l, p: p, from: min(from/l.radius, length), to: max(to/l.radius, 0), best: math.Inf(1)}
	s.closest(1, l.segments)

	found := s.clipped(s.first(1, l.segments))
	return Position{Along: found.along(p) * l.radius, Off: arc(s.best) * l.radius}
}

// search is one call of Locate. from and to are angles, and best is the shortest chord to p so far.
type search struct {
	*Line
	p              Point
	from, to, best float64
}

// reaches reports whether a part of the line reaches into the part that is searched.
func (s *search) reaches(start, end float64) bool { return start <= s.to && end >= s.from }

// distance returns a lower bound for the chords to the searched segments of a node.
func (s *search) distance(node int) float64 {
	if n := &s.nodes[node]; s.reaches(n.start, n.end) {
		return n.distance(s.p)
	}
	return math.Inf(1)
}

// closest lowers s.best to the distance of a node's closest segment.
func (s *search) closest(node int, segments []segment) {
	if len(segments) <= leafSize {
		for i := range segments {
			s.best = min(s.best, s.chord(&segments[i]))
		}
		return
	}

	// The nearer half comes first, because its result usually excludes the other.
	halves := [2][]segment{segments[:len(segments)/2], segments[len(segments)/2:]}
	distances := [2]float64{s.distance(2 * node), s.distance(2*node + 1)}
	nearer := 0
	if distances[1] < distances[0] {
		nearer = 1
	}
	for _, i := range [2]int{nearer, 1 - nearer} {
		if distances[i] < s.best {
			s.closest(2*node+i, halves[i])
		}
	}
}

// first returns the first segment of a node whose distance ties with s.best, or nil.
func (s *search) first(node int, segments []segment) *segment {
	if s.distance(node) > s.best+tie {
		return nil
	}
	if half := len(segments) / 2; len(segments) > leafSize {
		if found := s.first(2*node, segments[:half]); found != nil {
			return found
		}
		return s.first(2*node+1, segments[half:])
	}

	for i := range segments {
		if s.chord(&segments[i]) <= s.best+tie {
			return &segments[i]
		}
	}
	return nil
}

// chord returns the distance of the searched part of a segment, which is infinite if there is none.
func (s *search) chord(whole *segment) float64 {
	switch {
	case s.from <= whole.start && whole.end <= s.to:
		return whole.chord(s.p)
	case !s.reaches(whole.start, whole.end):
		return math.Inf(1)
	}
	part := s.clipped(whole)
	return part.chord(s.p)
}

// clipped returns the part of a segment that is searched.
func (s *search) clipped(whole *segment) segment {
	part := *whole
	if s.from > whole.start {
		part.start = s.from
		part.a = whole.at(s.from)
	}
	if s.to < whole.end {
		part.end = s.to
		part.b = whole.at(s.to)
	}
	return part
}

// at returns the point of the segment at an angle along the line.
func (s *segment) at(along float64) Point {
	sin, cos := math.Sincos(along - s.start)
	return s.a.times(cos).plus(s.normal.cross(s.a).times(sin))
}

// isBeside reports whether the foot of the perpendicular from p lies between the ends.
func (s *segment) isBeside(p Point) bool {
	return p.minus(s.a).dot(s.normal.cross(s.a)) > 0 && p.minus(s.b).dot(s.normal.cross(s.b)) < 0
}

// chord returns the straight distance from p to the closest point of the segment.
func (s *segment) chord(p Point) float64 {
	if !s.isBeside(p) {
		return min(p.minus(s.a).length(), p.minus(s.b).length())
	}
	sin := p.minus(s.a).dot(s.normal)
	cos := math.Sqrt(max(0, 1-float64(sin*sin)))
	return math.Abs(sin) * math.Sqrt(2/(1+cos))
}

// along returns the angle along the line of the segment's closest point to p.
func (s *segment) along(p Point) float64 {
	switch {
	case s.isBeside(p):
		return min(s.end, s.start+math.Atan2(p.minus(s.a).dot(s.normal.cross(s.a)), p.dot(s.a)))
	case p.minus(s.a).length() <= p.minus(s.b).length():
		return s.start
	}
	return s.end
}
