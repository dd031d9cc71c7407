package clustersim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/core/api"
)

// frozenClock keeps a bus connected for an hour while its door counter repeats its last timestamp.
func (s *sim) frozenClock(b bus) {
	s.note("the clock of %s freezes", b.name)
	s.restartBus(b, 24*time.Hour) // however slow the test runs, the counter never counts as quiet
	s.drive(2, s.buses...)
	s.stepClock(time.Hour)
	frozen := b.journey.door[len(b.journey.door)-1]
	b.journey.door = append(b.journey.door, frozen)
	s.model.sent++
	// The leading zero keeps the agent from recognizing a repeated request.
	s.writeLine(b.agent, fmt.Sprintf("door,device=%s n=0%di %d\n", b.name, frozen.kwh, frozen.at.UnixNano()))
	s.await(b.name+" to be left out", func() error {
		st, err := s.status(s.nodes[0])
		lags := func(x api.StreamStatus) bool { return strings.Contains(x.Missing, b.name+" (lagging)") }
		if err != nil || slices.ContainsFunc(st.Streams, lags) {
			return err
		}
		s.clock.offset.Add(int64(time.Second))
		return fmt.Errorf("the streams are %+v", st.Streams)
	})
	s.awaitFinalExcept(b.name)
	s.restartBus(b, 0)
}

func (s *sim) restartBus(b bus, idleAfter time.Duration) {
	s.stop(b.process)
	b.idleAfter = idleAfter
	s.startAgent(b.agent)
}

// workshop keeps a bus away without a sign-off, until an operator parks it.
func (s *sim) workshop(b bus) {
	s.note("%s stays away", b.name)
	b.link.Cut()
	s.passHourWithout(b)
	s.awaitFinalExcept(b.name)
	s.await("parking "+b.name, func() error {
		_, err := s.nodes[0].client.Park(s.t.Context(), b.name)
		return err
	})
	s.clock.offset.Add(int64(10 * time.Second)) // the interval of revisions
	s.awaitFinalExcept("")
}

// awaitFinalExcept waits until each bus has a row for the last hour in results.db, and all but one are final.
func (s *sim) awaitFinalExcept(missing string) {
	want := expectation{query: "SELECT device, _complete = _expected FROM fleet_windows " +
		"WHERE time >= '" + s.model.hour.Add(-time.Hour).UTC().Format("2006-01-02T15") + "'"}
	for _, b := range s.buses {
		if b.name == missing {
			want.rows = append(want.rows, b.name+" 0")
		} else {
			want.rows = append(want.rows, b.name+" 1")
		}
	}
	s.await("final rows", func() error { return s.compareResults(s.nodes[0].resultsPath(), []expectation{want}) })
}
