package polyline

import (
	"math"
	"math/rand/v2"
	"testing"

	"signalbox/deploy/dev/sample"
)

const earth = 6371008.8

// place is a latitude and a longitude in radians. The reference computes with those, by spherical trigonometry.
type place struct{ lat, lon float64 }

func (p place) point() Point { return At(p.lat*180/math.Pi, p.lon*180/math.Pi) }

func (p place) metresTo(q place) float64 {
	h := math.Pow(math.Sin((q.lat-p.lat)/2), 2) + math.Cos(p.lat)*math.Cos(q.lat)*math.Pow(math.Sin((q.lon-p.lon)/2), 2)
	return 2 * earth * math.Asin(math.Sqrt(h))
}

func (p place) bearingTo(q place) float64 {
	return math.Atan2(math.Sin(q.lon-p.lon)*math.Cos(q.lat),
		math.Sin(q.lat-p.lat)+2*math.Sin(p.lat)*math.Cos(q.lat)*math.Pow(math.Sin((q.lon-p.lon)/2), 2))
}

func (p place) moved(bearing, metres float64) place {
	sin, cos := math.Sincos(metres / earth)
	north, east := sin*math.Cos(bearing), sin*math.Sin(bearing)
	out := cos*math.Cos(p.lat) - north*math.Sin(p.lat)
	return place{math.Atan2(cos*math.Sin(p.lat)+north*math.Cos(p.lat), math.Hypot(out, east)), p.lon + math.Atan2(east, out)}
}

// slowLocate searches each segment by trisection.
func slowLocate(route []place, p place, from, to float64) (best Position) {
	best.Off = math.Inf(1)
	start := 0.0
	for i, b := range route[1:] {
		a := route[i]
		length := a.metresTo(b)
		off := func(metres float64) float64 { return p.metresTo(a.moved(a.bearingTo(b), metres)) }

		if low, high := max(0, from-start), min(length, to-start); low <= high {
			for range 60 {
				if third := (high - low) / 3; off(low+third) <= off(high-third) {
					high -= third
				} else {
					low += third
				}
			}
			if off(low) < best.Off-1e-4 {
				best = Position{Along: start + low, Off: off(low)}
			}
		}
		start += length
	}
	return best
}

func lineOf(route []place) *Line {
	var points []Point
	for _, p := range route {
		points = append(points, p.point())
	}
	return New([][]Point{points}, earth)
}

func TestLocateEqualsTrigonometry(t *testing.T) {
	starts := []place{{1.05, 0.43}, {math.Pi/2 - 1e-4, 2}, {-math.Pi/2 + 1e-4, -1}, {0.3, math.Pi}, {0, -math.Pi}}
	for seed := range sample.Count(t, 100) {
		rng := rand.New(rand.NewPCG(uint64(seed), 1))
		leg := []float64{5, 300, 40_000}[seed%3]
		route := []place{starts[seed%len(starts)]}
		length := 0.0
		for range 1 + rng.IntN(60) {
			metres := leg * rng.Float64() * float64(min(1, rng.IntN(8))) // some points are repeated
			route = append(route, route[len(route)-1].moved(2*math.Pi*rng.Float64(), metres))
			length += metres
		}
		line := lineOf(route)

		for i := range 10 {
			p := route[rng.IntN(len(route))].moved(2*math.Pi*rng.Float64(), 2*leg*rng.Float64())
			from, to := math.Inf(-1), math.Inf(1)
			if i%2 == 1 {
				from = length * rng.Float64()
				to = from + length*rng.Float64()/3
			}

			got, want := line.Locate(p.point(), from, to), slowLocate(route, p, from, to)
			// The distance hardly changes around its minimum, so the reference finds that place less exactly.
			if math.Abs(got.Off-want.Off) > 1e-3 || math.Abs(got.Along-want.Along) > 0.5 {
				t.Errorf("seed %d, point %d: %+v, want %+v", seed, i, got, want)
			}
		}
	}
}

func TestLimitsChooseAmongThePassesOfAStreet(t *testing.T) {
	south, north := At(60, 25), At(60.01, 25)
	line := New([][]Point{{south, north, At(60.004, 25), south}}, earth)
	inf := math.Inf(1)
	for _, c := range []struct{ from, to, along, off float64 }{
		{-inf, inf, 556, 11}, // the first of two equal places
		{600, inf, 1668, 11},
		{600, 700, 600, 45},
		{0, 0, 0, 556},
		{-9, -5, 0, 556},
		{5000, 6000, 2224, 556},
	} {
		got := line.Locate(At(60.005, 25.0002), c.from, c.to)
		if math.Round(got.Along) != c.along || math.Round(got.Off) != c.off {
			t.Errorf("%+v: %+v", c, got)
		}
	}
}

func TestGapsBetweenPartsHaveNoLength(t *testing.T) {
	line := New([][]Point{{At(0, 0), At(0, 1)}, {At(0, 5), At(0, 6)}}, 180/math.Pi)
	if got := line.Locate(At(0, 5.5), 0, 9); math.Abs(got.Along-1.5) > 1e-9 || got.Off > 1e-9 {
		t.Errorf("%+v", got)
	}
}

func BenchmarkLocate(b *testing.B) {
	rng := rand.New(rand.NewPCG(1, 1))
	route := []place{{1.05, 0.43}}
	var near []Point
	for bearing := 0.0; len(route) < 1000; bearing += rng.NormFloat64() / 3 {
		route = append(route, route[len(route)-1].moved(bearing, 20))
		near = append(near, route[len(route)-1].moved(2*math.Pi*rng.Float64(), 8).point())
	}

	line := lineOf(route)
	for i := 0; b.Loop(); i++ {
		line.Locate(near[i%len(near)], 0, math.Inf(1))
	}
}
