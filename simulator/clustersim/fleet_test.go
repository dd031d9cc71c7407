package clustersim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/simulator/load/local"
)

// bus is an agent on a mobile link, with one device of its own name.
type bus struct {
	*agent
	journey *journey
}

// trip wraps a network fault: it hits one bus and takes up to two hours; another hour closes everything.
func trip(fault func(*sim, bus)) func(*sim) {
	return func(s *sim) {
		// Readings are stamped with the start of the hour. Those over a minute old would no longer move a live alert.
		var renew time.Duration
		if s.clock.now().Sub(s.model.hour) > 35*time.Second {
			renew = time.Hour
		}
		if s.model.hour.Sub(s.model.since)+renew >= retention-4*time.Hour {
			s.passRetention()
		} else if renew > 0 {
			s.stepClock(renew)
		}
		if len(s.buses) == 0 {
			s.declareAlerts()
		}
		for len(s.buses) < 2 {
			s.startBus()
		}
		s.drive(2, s.buses...)
		s.awaitDelivered()
		fault(s, pick(s, s.buses))
		for _, b := range s.buses {
			b.link.Restore(0)
		}
		s.stepClock(time.Hour)
	}
}

func (s *sim) startBus() {
	link := &local.Link{}
	for _, n := range s.nodes {
		link.Nodes = append(link.Nodes, n.addr)
	}
	b := bus{&agent{process: s.newProcess(fmt.Sprint("bus", len(s.buses)+1)), link: link}, &journey{}}
	s.buses, s.model.journeys = append(s.buses, b), append(s.model.journeys, b.journey)
	s.startAgent(b.agent)
}

// drive lets buses serve some stops. Each gives a position and up to three counts, some of which are sent twice.
func (s *sim) drive(stops int, buses ...bus) {
	for range stops {
		for _, b := range buses {
			for range 1 + s.rand.IntN(3) {
				s.measure(b, "door", &b.journey.door, 1+s.rand.IntN(4)/3)
			}
			s.measure(b, "gps", &b.journey.gps, 1)
		}
	}
}

func (s *sim) measure(b bus, stream string, list *[]reading, copies int) {
	r := reading{s.model.hour.Add(time.Duration(s.model.sent) * time.Millisecond), b.name, 1 + s.rand.IntN(9)}
	*list = append(*list, slices.Repeat([]reading{r}, copies)...)
	s.model.sent += copies
	line := fmt.Sprintf("%s,device=%s n=%di %d\n", stream, r.device, r.kwh, r.at.UnixNano())
	s.writeLine(b.agent, strings.Repeat(line, copies)) // the agent would recognize a repeated request
}

// goOffline cuts links, and lets an hour pass without those buses while they go on measuring.
func (s *sim) goOffline(buses ...bus) {
	for _, b := range buses {
		s.note("%s loses its link", b.name)
		b.link.Cut()
	}
	s.drive(4+s.rand.IntN(4), s.buses...)
	for _, other := range s.buses {
		if !slices.Contains(buses, other) { // its readings must arrive before the clock makes them old
			s.awaitAgent(other.agent)
		}
	}
	s.passHourWithout(buses...)
}

func (s *sim) passHourWithout(buses ...bus) {
	s.clock.offset.Add(int64(40 * time.Second)) // beyond idle_timeout, and too little to count as setting the clock
	for _, b := range buses {
		query := "SELECT state FROM `agents$status` WHERE agent = '" + b.name + "'"
		s.awaitAnswer(s.nodes[0], expectation{query, []string{"offline"}})
	}
	term := s.term()
	s.model.hour = s.model.hour.Add(time.Hour)
	s.clock.set(s.model.hour)
	// An election at this moment makes the hour downtime, which closes no window while no bus reports.
	s.awaitIncompleteUnless(func() bool { return len(buses) == len(s.buses) && s.term() != term })
}

func (s *sim) term() (term uint64) {
	s.await("the term", func() error {
		st, err := s.status(s.nodes[0])
		if err == nil {
			term = st.Term
		}
		return err
	})
	return term
}

// awaitIncomplete waits until the last hour has its windows and sessions, although a bus is missing.
func (s *sim) awaitIncomplete() { s.awaitIncompleteUnless(func() bool { return false }) }

func (s *sim) awaitIncompleteUnless(excused func() bool) {
	for _, table := range []string{"fleet_windows", "fleet_sessions"} {
		query := fmt.Sprintf("SELECT DISTINCT 1 FROM %s WHERE time >= timestamp_seconds(%d)",
			table, s.model.hour.Add(-time.Hour).Unix())
		s.await("the last hour of "+table, func() error {
			rows, _, err := s.query(s.nodes[0], query)
			if err != nil || excused() {
				return err
			}
			return expectation{query, []string{"1"}}.compare(rows)
		})
	}
}

func (s *sim) tunnel(b bus) { s.goOffline(b) }

// night takes all buses offline. The watermark then only keeps pace with the clock, so it must first have caught up with
// the last readings. In a large fleet, that takes until the next review of the agents.
func (s *sim) night(bus) {
	s.awaitWatermark(s.nodes[0], "door", s.model.hour.Add(-30*time.Minute))
	s.goOffline(s.buses...)
}

// slowLink lets new readings overtake the backlog of a tunnel.
func (s *sim) slowLink(b bus) {
	s.goOffline(b)
	for _, other := range s.buses {
		if other != b {
			s.awaitAgent(other.agent)
		}
	}
	b.link.Restore(60 * time.Millisecond)
	s.await(b.name+" to have the time", func() error {
		if st := b.running.Status(); !st.Connected || !s.synced(st) {
			return fmt.Errorf("its status is %+v", st)
		}
		return nil
	})
	s.drive(1, b)
	time.Sleep(time.Duration(200+s.rand.IntN(400)) * time.Millisecond)
}

// secondTunnel interrupts the catch-up.
func (s *sim) secondTunnel(b bus) {
	s.slowLink(b)
	s.goOffline(b)
}

// restoreInTunnel restores a backup from before the last readings. One bus resends them only after the other.
func (s *sim) restoreInTunnel(b bus) {
	s.restoreAfter(func() {
		s.drive(3, s.buses...)
		s.stepClock(time.Hour)
		b.link.Cut()
	})
	s.awaitIncomplete()
}
