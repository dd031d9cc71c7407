package city

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"time"

	"signalbox/simulator/fleet"
)

// The timetable divides time into slots. In each slot, a bus waits at a stop for the dwell time and then drives to the
// next stop. A cycle is one round trip, and a bus is either in service or out of service for a whole cycle.
const (
	slotLength    = 80 * time.Second
	dwell         = 20 * time.Second
	slotsPerTrip  = stopCount - 1
	slotsPerCycle = 2 * slotsPerTrip
	cycleLength   = slotsPerCycle * slotLength

	// On one route, the second bus has caught up with the first, and stays just behind it.
	bunchedRoute = 2
	bunchedGap   = 25 * time.Second

	depotSpeed  = 11.0 // m/s, to and from the depot
	gpsError    = 4    // standard deviation, in metres
	missedShare = 0.03 // share of passengers that a door counter misses
)

// Config describes the buses of a city.
type Config struct {
	Buses    int
	Start    time.Time
	Interval time.Duration // between the readings of a bus, at most 80 s
	Stagger  bool          // buses report one after the other, not at the same instant
	NoFix    float64       // share of readings without a position

	// CrowdsFor is the time after Start during which crowds fill some buses, regardless of the time of day.
	CrowdsFor time.Duration
}

// Buses yields the readings of all buses in the order of their time.
type Buses struct {
	city  *City
	cfg   Config
	buses []bus
	rng   *rand.Rand // for measurement errors
	count int        // readings returned so far
}

type bus struct {
	index, route int
	id           string
	kind         fleet.VehicleType
	epoch        time.Time // when its slot 0 began
	bay          point     // where it parks in the depot

	// threshold is the demand above which the bus is in service. A bus with 0 also runs at night.
	threshold float64

	slot       int64  // the slot of its last reading, or -1 before the first
	trip       string // the ID of its current trip, or "" if there is none
	passengers int64
}

// Buses creates the buses of cfg and assigns them to the routes in turn.
func (c *City) Buses(cfg Config) *Buses {
	all := &Buses{city: c, cfg: cfg, rng: rand.New(rand.NewPCG(c.seed, uint64(cfg.Start.Unix())))}
	kinds := fleet.VehicleTypes()
	for i := range cfg.Buses {
		route := i % routeCount
		nth := i / routeCount

		// Steps of the golden ratio keep the headways about even, however many buses are in service.
		_, phase := math.Modf(float64(nth)*math.Phi + float64(route)*0.172)
		b := bus{index: i, route: route, id: busID(i), kind: kinds[(route+nth)%4], slot: -1}
		b.epoch = time.Unix(int64(phase*cycleLength.Seconds()), 0)
		if route == bunchedRoute && nth == 1 {
			b.epoch = all.buses[route].epoch.Add(bunchedGap)
		}

		// The first bus of each route always runs. The others join one by one as the demand rises.
		if nth > 0 {
			b.threshold = 0.12 + 0.68*float64(i)/float64(cfg.Buses)
		}

		// The depot has six rows of ten bays, 50 m apart.
		b.bay = point{c.depot.x + float64(i%10)*50 - 225, c.depot.y + float64(i/10%6)*50 - 125}
		all.buses = append(all.buses, b)
	}

	return all
}

// Timetable returns the rows of the table timetable in deploy/bus/arrivals.sql as CSV, for a number of buses.
func (c *City) Timetable(buses int) string {
	all := c.Buses(Config{Buses: buses}).buses
	monday := time.Date(2024, time.January, 1, 0, 30, 0, 0, c.zone)

	var csv strings.Builder
	csv.WriteString("route,weekday,hour,minutes\n")
	for hour := range 7 * 24 {
		var running [routeCount]float64
		for _, b := range all {
			if c.demand(monday.Add(time.Duration(hour)*time.Hour)) > b.threshold {
				running[b.route]++
			}
		}
		for i, r := range c.routes[:min(routeCount, buses)] {
			fmt.Fprintf(&csv, "%s,%d,%d,%.1f\n", r.id, hour/24, hour%24, cycleLength.Minutes()/running[i])
		}
	}
	return csv.String()
}

// Next returns the next reading. The sequence never ends.
func (all *Buses) Next() fleet.Reading {
	b := &all.buses[all.count%len(all.buses)]
	round := all.count / len(all.buses)
	all.count++

	at := all.cfg.Start.Add(time.Duration(round) * all.cfg.Interval)
	if all.cfg.Stagger {
		at = at.Add(all.cfg.Interval * time.Duration(b.index) / time.Duration(len(all.buses)))
	}

	r := fleet.Reading{Bus: b.index, BusID: b.id, Route: all.city.routes[b.route].id, VehicleType: b.kind.Name,
		Time: at.UnixNano(), Seq: int64(round) + 1, Capacity: b.kind.Capacity}
	if slot := b.slotAt(at); slot != b.slot {
		b.slot = slot
		r.Stop = all.serveStop(b, at)
	}
	r.Passengers = b.passengers

	place := all.city.position(b, at)
	r.Speed = math.Round(100*place.distance(all.city.position(b, at.Add(time.Second)))) / 100
	r.Lat, r.Lon = point{place.x + gpsError*all.rng.NormFloat64(), place.y + gpsError*all.rng.NormFloat64()}.degrees()
	r.HasPosition = all.rng.Float64() >= all.cfg.NoFix
	return r
}

func (b *bus) slotAt(at time.Time) int64 { return int64(at.Sub(b.epoch) / slotLength) }

// inService reports whether the demand in the middle of the cycle exceeds the bus's threshold.
func (c *City) inService(b *bus, cycle int64) bool {
	return c.demand(b.epoch.Add(time.Duration(cycle)*cycleLength+cycleLength/2)) > b.threshold
}

// stopAt returns the index of the stop that is served in a slot. It rises in the first trip of a cycle, and falls on
// the way back.
func stopAt(slot int64) int {
	n := int(slot % slotsPerCycle)
	return min(n, slotsPerCycle-n)
}

// serveStop lets passengers alight and board in the bus's current slot, and returns the counts. It returns the zero
// Stop if the bus is out of service.
func (all *Buses) serveStop(b *bus, at time.Time) fleet.Stop {
	n := int(b.slot % slotsPerTrip)
	if n == 0 { // everybody leaves at the terminus
		b.trip = ""
		b.passengers = 0
	}

	if !all.city.inService(b, b.slot/slotsPerCycle) {
		return fleet.Stop{}
	}
	if b.trip == "" {
		b.trip = at.In(all.city.zone).Format("20060102-150405")
	}

	// The seed depends only on the bus and the slot, so the stop has the same passengers in every run.
	rng := rand.New(rand.NewPCG(all.city.seed+uint64(b.index)<<32, uint64(b.slot)))
	outbound := b.slot%slotsPerCycle < slotsPerTrip
	load := all.city.load(rng, b.route, outbound, n, b.epoch.Add(time.Duration(b.slot)*slotLength))
	if all.meetsCrowd(b, at) {
		load = 1.1
	}

	before := b.passengers
	b.passengers = min(int64(load*float64(b.kind.Capacity)+rng.Float64()), b.kind.Capacity+4)
	staying := min(before, b.passengers) * 4 / 5
	return fleet.Stop{Trip: b.trip, Number: stopAt(b.slot) + 1,
		Boarded: throughDoors(rng, b.passengers-staying), Alighted: throughDoors(rng, before-staying)}
}

// meetsCrowd reports whether a crowd fills the bus at its current stop. Until CrowdsFor has passed, that happens at
// every third stop of the buses that are always in service, staggered so that one bus is full from the start. The first
// bus is exempt if there are others, because the demo fills it in a tunnel.
func (all *Buses) meetsCrowd(b *bus, at time.Time) bool {
	first := min(1, len(all.buses)-1)
	if b.threshold > 0 || b.index < first || at.Sub(all.cfg.Start) >= all.cfg.CrowdsFor {
		return false
	}
	return (b.slot-b.slotAt(all.cfg.Start)+int64(b.index-first))%3 == 0
}

// throughDoors spreads people over the doors at random, and returns how many each door's counter has registered.
func throughDoors(rng *rand.Rand, people int64) (counted [fleet.DoorsPerBus]int64) {
	for range people {
		if rng.Float64() >= missedShare {
			counted[rng.IntN(fleet.DoorsPerBus)]++
		}
	}
	return counted
}

// position returns where the bus is at the given time, without GPS error.
func (c *City) position(b *bus, at time.Time) point {
	r := &c.routes[b.route]
	slot := b.slotAt(at)
	since := at.Sub(b.epoch)
	cycle := slot / slotsPerCycle

	if c.inService(b, cycle) {
		t := max(0, float64(since%slotLength-dwell)/float64(slotLength-dwell))
		return r.stops[stopAt(slot)].at.towards(r.stops[stopAt(slot+1)].at, t*t*(3-2*t)) // accelerates and brakes
	}

	// A bus that is out of service drives to the depot after its last trip, and returns in time for its next one.
	away := cycleLength // time since the last trip, or until the next
	if c.inService(b, cycle-1) {
		away = since % cycleLength
	}
	if c.inService(b, cycle+1) {
		away = min(away, cycleLength-since%cycleLength)
	}
	return r.towardsDepot(b.bay, depotSpeed*away.Seconds())
}

// towardsDepot returns the point that a bus reaches after driving the given metres from the route's first stop. It
// follows the route to the central station, goes straight on to its parking bay, and stays there.
func (r *route) towardsDepot(bay point, metres float64) point {
	from := r.stops[0].at
	for n := 1; n <= r.hub+1; n++ {
		to := bay
		if n <= r.hub {
			to = r.stops[n].at
		}

		if metres < from.distance(to) {
			return from.towards(to, metres/from.distance(to))
		}
		metres -= from.distance(to)
		from = to
	}
	return bay
}
