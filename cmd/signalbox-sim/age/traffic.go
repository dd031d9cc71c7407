//go:build linux

package main

import (
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"signalbox/core/ingest"
	"signalbox/simulator/fleet"
)

type fleetOptions struct {
	buses                    int
	interval                 time.Duration
	tunnels, workshop, noFix float64
	night                    string
	jitter                   int64 // ms
	doors                    bool
}

func (o *fleetOptions) validate() error {
	switch {
	case o.buses < 2:
		return errors.New("--buses must be at least 2")
	case o.interval <= 0 || o.interval > 20*time.Second:
		return errors.New("--interval must be above 0 and at most 20s: agents send heartbeats only with readings")
	case o.workshop > 0.5 || o.jitter < 0:
		return errors.New("--workshop must be at most 0.5, and --jitter at least 0")
	case !slices.Contains([]string{"parked", "cut", "none"}, o.night):
		return errors.New("--night must be parked, cut or none")
	}
	return nil
}

const (
	shortestTunnel = 20 * time.Second
	longestTunnel  = 220 * time.Second
	repairTime     = 3 * 24 * time.Hour
	workshopOpens  = 2 * time.Minute // time after the start, by which the node expects every agent
	busesPerRoute  = 20
	nightBusEvery  = 10 // every tenth bus runs all night
)

// vehicle is the agent of one bus, with the times at which it is offline.
type vehicle struct {
	agent
	tunnelEnds, repaired time.Time     // when its current tunnel and its stay in the workshop end
	dayBegins, dayEnds   time.Duration // its hours of service, since midnight
}

// traffic decides when each bus takes readings and when it sends them.
type traffic struct {
	fleetOptions
	node     *node
	source   *fleet.Fleet
	random   *rand.Rand
	vehicles []*vehicle
	bays     []time.Time // when each place in the workshop is free again
	link     uplink
}

func newTraffic(o fleetOptions, n *node) (*traffic, error) {
	t := &traffic{fleetOptions: o, node: n, random: rand.New(rand.NewPCG(1, 2)), link: newUplink(n)}
	t.source = fleet.New(fleet.Config{Buses: o.buses, Routes: max(o.buses/busesPerRoute, 1), Seed: 1, Pace: 1,
		Start: n.now(), Interval: o.interval, NoFix: o.noFix, Doors: o.doors, Crowding: 0.01})
	t.bays = make([]time.Time, max(0, int(math.Round(o.workshop*float64(o.buses)))))

	for i := range o.buses {
		v := &vehicle{dayEnds: 24 * time.Hour, uplink: &t.link, name: t.source.Next().BusID}
		if o.night != "none" && i%nightBusEvery > 0 {
			v.dayBegins = t.between(5*time.Hour, 390*time.Minute)
			v.dayEnds = t.between(22*time.Hour, 24*time.Hour)
		}
		t.vehicles = append(t.vehicles, v)
	}

	// Connect the agents in groups that fit in one entry, because n.results has the epochs of only the last entry.
	for part := range slices.Chunk(t.vehicles, ingest.EntryItems-1) {
		for _, v := range part {
			v.connect()
			v.beatDue = n.now().Add(t.between(0, heartbeatEvery))
		}
		if err := n.sync(); err != nil {
			return nil, err
		}
		for i, v := range part {
			v.epoch = n.results[i].Epoch
		}
	}
	return t, nil
}

func (t *traffic) between(least, most time.Duration) time.Duration {
	return least + time.Duration(t.random.Int64N(int64(most-least)))
}

// drive runs the fleet for a span of simulated time, and waits until everything that it sent is stored.
func (t *traffic) drive(span time.Duration) error {
	for end := t.node.now().Add(span); t.node.now().Before(end) && t.node.err == nil; {
		r := t.source.Next()
		t.node.setClock(time.Unix(0, r.Time))
		if r.Bus == 0 {
			t.fillWorkshop()
		}
		t.measure(t.vehicles[r.Bus], r)
	}
	return t.node.sync()
}

// fillWorkshop cuts the power of a bus for each free bay. The first repairs end at staggered times.
func (t *traffic) fillWorkshop() {
	now := t.node.now()
	for i, free := range t.bays {
		if free.After(now) || now.Sub(monday) < workshopOpens {
			continue
		}

		v := t.vehicles[t.random.IntN(t.buses)]
		stay := repairTime
		if free.IsZero() {
			stay = repairTime / time.Duration(len(t.bays)) * time.Duration(i+1)
		}
		if v.repaired.Before(now) && len(v.spool) == 0 {
			v.repaired = now.Add(stay)
			t.bays[i] = v.repaired
		}
	}
}

// measure gives a reading to a bus. A bus that is off duty or in the workshop drops it, and one in a tunnel spools it.
func (t *traffic) measure(v *vehicle, r fleet.Reading) {
	now := t.node.now()
	clock := now.Sub(now.Truncate(24 * time.Hour))
	resting := len(v.spool) == 0 && (clock < v.dayBegins || clock >= v.dayEnds)
	if resting || now.Before(v.repaired) {
		if resting && v.online && t.night == "parked" {
			v.signOff()
		}
		v.online = false
		return
	}

	r.Time = time.UnixMilli(now.UnixMilli() - t.random.Int64N(t.jitter+1)).UnixNano()
	v.receive(r)

	// With this chance of entering a tunnel, about the fraction t.tunnels of the fleet is in one at any time.
	chance := t.tunnels * float64(t.interval) / float64((shortestTunnel+longestTunnel)/2)
	if v.online && v.sent > 0 && t.random.Float64() < chance {
		v.tunnelEnds = now.Add(t.between(shortestTunnel, longestTunnel))
	}

	if now.Before(v.tunnelEnds) {
		v.online = false
		return
	}
	v.transmit()
}
