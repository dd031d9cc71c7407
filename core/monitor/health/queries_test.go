package health

import (
	"strings"
	"testing"
	"time"

	"signalbox/core/api"
	"signalbox/core/catalog"
	"signalbox/core/fsm"
	"signalbox/engine"
	"signalbox/engine/alert"
)

// firingAfter reports a node's load for a while, and returns the summaries of what fires then.
func (s *site) firingAfter(t *testing.T, d time.Duration, leader bool, p *api.Processing) (summaries string) {
	for range d / reportEvery {
		s.clock += reportEvery.Microseconds()
		s.submit(fsm.TickItem())
		now := Status{Level: s.Level(), Tick: s.clock, Nodes: []api.NodeStatus{{ID: "n1", Leader: leader}}, Processing: p}
		s.must(s.reporter.report(t.Context(), now, time.UnixMicro(s.clock)))
	}
	active, _, _ := s.Alerts(0)
	for _, a := range active {
		for _, note := range a.Annotations {
			if a.State == alert.Firing && note.Name == "summary" {
				summaries += note.Value + "\n"
			}
		}
	}
	return summaries
}

func newestSite(t *testing.T) *site {
	s := newSite(t)
	s.submit(fsm.RaiseItem(engine.Level))
	s.must(Declare(t.Context(), s.Machine, &catalog.Catalog{State: s.Machine, Submit: s.alone}))
	return s
}

func TestASuspendedQueryIsNamedUntilItRunsOrIsDropped(t *testing.T) {
	s := newestSite(t)
	p := &api.Processing{Queries: []api.QueryStatus{{Name: "near", Suspended: true}, {Name: "g/Far", Suspended: true}}}
	if got := s.firingAfter(t, reportEvery, true, p); strings.Count(got, "is suspended") != 2 {
		t.Errorf("at once: %q", got)
	}
	p.Queries[0].Suspended = false
	if got := s.firingAfter(t, 2*time.Hour, true, p); got != "g/Far is suspended and processes no readings\n" {
		t.Errorf("after one was fixed: %q", got)
	}
	s.lead()
	if got := s.firingAfter(t, reportEvery, true, &api.Processing{}); got != "" {
		t.Errorf("after the other was dropped, under a new leader: %q", got)
	}
}

func TestAnOverloadedNodeNamesItsCostliestQuery(t *testing.T) {
	s := newestSite(t)
	busy := &api.Processing{Busy: 0.97, Queries: []api.QueryStatus{{Name: "a", Share: 0.1}, {Name: "b", Share: 0.85}}}
	for i, c := range []struct {
		d      time.Duration
		leader bool
		load   *api.Processing
		want   string
	}{
		{45 * time.Second, true, busy, ""}, // a backlog
		{time.Minute, true, &api.Processing{Busy: 0.7}, ""},
		{90 * time.Second, true, busy, "b (85 % of the processing time)"},
		{reportEvery, false, busy, ""},
	} {
		if got := s.firingAfter(t, c.d, c.leader, c.load); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("step %d: %q, want %q", i, got, c.want)
		}
	}
}
