// Package city simulates the bus network of a small city, for the demo.
//
// A reading is a function of the seed, the bus and the time, so imported history and live buses fit together.
// Load tests use package fleet instead, whose workload is the same at every hour.
package city

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"time"
)

const (
	routeCount = 6
	stopCount  = 16  // stops per route
	legMetres  = 520 // distance between stops, before spoke stretches the city

	centreLat, centreLon = 60.25, 24.95
	metresPerDegree      = 111_320
)

// point is in metres east and north of the central station.
type point struct{ x, y float64 }

// towards returns the point at the given share of the way from p to q.
func (p point) towards(q point, share float64) point {
	return point{p.x + (q.x-p.x)*share, p.y + (q.y-p.y)*share}
}

func (p point) distance(q point) float64 { return math.Hypot(q.x-p.x, q.y-p.y) }

func (p point) degrees() (lat, lon float64) {
	round := func(v float64) float64 { return math.Round(v*1e5) / 1e5 }
	return round(centreLat + p.y/metresPerDegree),
		round(centreLon + p.x/(metresPerDegree*math.Cos(centreLat*math.Pi/180)))
}

type stop struct {
	name string
	at   point
}

type route struct {
	id         string
	stops      []stop
	hub        int     // index of the central station
	popularity float64 // scales its load
}

// City is a network of routes that meet at a central station, and a depot.
type City struct {
	seed   uint64
	zone   *time.Location
	routes []route
	depot  point

	// busyRoute and busyStop are the indexes of the bottleneck. On weekday mornings, a crowd boards this route at this
	// stop.
	busyRoute, busyStop int
}

// Daytime returns the same instant in a time zone where it is daytime. It keeps the zone of now between 07:00 and
// 18:00, and otherwise chooses a zone in which the time is between 09:00 and 10:00.
func Daytime(now time.Time) time.Time {
	const from, until, morning = 7, 18, 9 // hours
	if now.Hour() >= from && now.Hour() < until {
		return now
	}
	// Adding 24 keeps the dividend positive, and the two 11s shift the remainder into the range of real zones.
	offset := (morning-now.UTC().Hour()+24+11)%24 - 11 // hours, from -11 to 12
	return now.In(time.FixedZone("", offset*3600))
}

// New generates a city. Its clocks keep the UTC offset that now has.
func New(seed uint64, now time.Time) *City {
	rng := rand.New(rand.NewPCG(seed, 0))
	_, offset := now.Zone()
	c := &City{seed: seed, zone: time.FixedZone(now.Format("-07:00"), offset)}

	names := stopNames(rng)
	for i := range routeCount {
		r := route{id: fmt.Sprintf("R%02d", i+1), hub: 7 + rng.IntN(2), popularity: 0.5 + 0.45*rng.Float64()}
		r.stops = make([]stop, stopCount)

		// A route consists of two spokes that leave the central station in opposite directions.
		heading := (float64(i) + 0.5) * math.Pi / routeCount
		for n, at := range spoke(rng, heading, r.hub) {
			r.stops[r.hub-1-n].at = at
		}
		for n, at := range spoke(rng, heading+math.Pi, stopCount-1-r.hub) {
			r.stops[r.hub+1+n].at = at
		}

		for n := range r.stops {
			r.stops[n].name = names[i*stopCount+n]
		}
		r.stops[r.hub].name = "Central Station"
		c.routes = append(c.routes, r)
	}

	c.depot = c.vacantLot()
	c.busyRoute = 1 + rng.IntN(routeCount-1) // the first route has the bus that the demo drives through tunnels
	c.busyStop = 3 + rng.IntN(3)
	c.routes[c.busyRoute].popularity = 1
	return c
}

// vacantLot returns the place on the western edge that is furthest from its nearest stop.
func (c *City) vacantLot() (best point) {
	var most float64
	for y := -1500.0; y <= 1500; y += 100 {
		lot := point{-3300, y}
		nearest := math.Inf(1)
		for _, r := range c.routes {
			for _, s := range r.stops {
				nearest = min(nearest, lot.distance(s.at))
			}
		}
		if nearest > most {
			best = lot
			most = nearest
		}
	}
	return best
}

// spoke returns the stops of a road that leaves the centre and bends at every second stop. Distances are scaled so that
// the city is wider than it is high, like a screen.
func spoke(rng *rand.Rand, heading float64, stops int) (out []point) {
	var at point
	bend := 0.0
	side := float64(1 - 2*rng.IntN(2))
	for n := range stops {
		if n%2 == 0 && n > 0 {
			side = -side
			bend = side * (0.1 + 0.35*rng.Float64())
		}
		at.x += 1.2 * legMetres * math.Cos(heading+bend)
		at.y += 0.55 * legMetres * math.Sin(heading+bend)
		out = append(out, at)
	}
	return out
}

func stopNames(rng *rand.Rand) (names []string) {
	for first := range strings.FieldsSeq("Mill Oak Birch Market Castle Chapel Foundry Garden Harbour Maple " +
		"Meadow Orchard Quarry River School Spring Tower Willow") {
		for second := range strings.FieldsSeq("Street Square Park Lane Bridge Hill") {
			names = append(names, first+" "+second)
		}
	}

	rng.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	return names
}

// Tables returns the rows of the static tables in deploy/bus/network.sql as CSV, by table.
func (c *City) Tables() map[string]string {
	routes := "route,name,shape\n"
	stops := "route,stop,name,lat,lon\n"
	for _, r := range c.routes {
		var shape []point
		for n, s := range r.stops {
			lat, lon := s.at.degrees()
			stops += fmt.Sprintf("%s,%d,%s,%g,%g\n", r.id, n+1, s.name, lat, lon)
			shape = append(shape, s.at)
		}
		routes += fmt.Sprintf("%s,%s – %s,\"LINESTRING%s\"\n", r.id, r.stops[0].name, r.stops[stopCount-1].name, wkt(shape))
	}

	zones := fmt.Sprintf("name,kind,shape\nCity centre,fare,\"POLYGON(%s)\"\nDepot,depot,\"POLYGON(%s)\"\n",
		wkt(ring(point{}, 1500, 850, 8)), wkt(ring(c.depot, 480, 300, 4)))
	return map[string]string{"routes": routes, "stops": stops, "zones": zones,
		"agency": "timezone\n" + c.zone.String() + "\n"}
}

// ring returns a closed polygon whose corners lie on an ellipse with the semi-axes east and north.
func ring(centre point, east, north float64, corners int) (out []point) {
	for i := range corners {
		angle := (float64(i) + 0.5) * 2 * math.Pi / float64(corners)
		out = append(out, point{centre.x + east*math.Cos(angle), centre.y + north*math.Sin(angle)})
	}
	return append(out, out[0])
}

// wkt formats points as a parenthesized coordinate list in Well-Known Text.
func wkt(points []point) string {
	var pairs []string
	for _, p := range points {
		lat, lon := p.degrees()
		pairs = append(pairs, fmt.Sprintf("%g %g", lon, lat))
	}
	return "(" + strings.Join(pairs, ", ") + ")"
}
