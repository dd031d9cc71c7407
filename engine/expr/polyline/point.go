package polyline

import "math"

// Point is a vector from the centre of the globe. A position has the length 1.
//
// Products are converted explicitly, so that no CPU fuses them with an addition: replicas must agree to the bit.
type Point struct{ x, y, z float64 }

// At returns the position at a latitude and a longitude in degrees.
func At(lat, lon float64) Point {
	sinLat, cosLat := math.Sincos(lat * (math.Pi / 180))
	sinLon, cosLon := math.Sincos(lon * (math.Pi / 180))
	return Point{float64(cosLat * cosLon), float64(cosLat * sinLon), sinLat}
}

func (p Point) plus(q Point) Point  { return Point{p.x + q.x, p.y + q.y, p.z + q.z} }
func (p Point) minus(q Point) Point { return Point{p.x - q.x, p.y - q.y, p.z - q.z} }

func (p Point) times(f float64) Point {
	return Point{float64(p.x * f), float64(p.y * f), float64(p.z * f)}
}

func (p Point) dot(q Point) float64 { return float64(p.x*q.x) + float64(p.y*q.y) + float64(p.z*q.z) }

func (p Point) cross(q Point) Point {
	return Point{
		float64(p.y*q.z) - float64(p.z*q.y),
		float64(p.z*q.x) - float64(p.x*q.z),
		float64(p.x*q.y) - float64(p.y*q.x),
	}
}

func (p Point) length() float64 { return math.Sqrt(p.dot(p)) }

// arc returns the angle between two positions that are a chord apart.
func arc(chord float64) float64 { return float64(2 * math.Asin(min(chord/2, 1))) }

// box is a bounding box in space.
type box struct{ low, high Point }

func (b box) union(c box) box {
	return box{
		Point{min(b.low.x, c.low.x), min(b.low.y, c.low.y), min(b.low.z, c.low.z)},
		Point{max(b.high.x, c.high.x), max(b.high.y, c.high.y), max(b.high.z, c.high.z)},
	}
}

// distance returns how far p is outside the box.
func (b *box) distance(p Point) float64 {
	return Point{gap(p.x, b.low.x, b.high.x), gap(p.y, b.low.y, b.high.y), gap(p.z, b.low.z, b.high.z)}.length()
}

func gap(v, low, high float64) float64 {
	switch {
	case v < low:
		return low - v
	case v > high:
		return v - high
	}
	return 0
}
