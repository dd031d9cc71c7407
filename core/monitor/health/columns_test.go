package health

import (
	"testing"
	"time"

	"signalbox/core/catalog"
	"signalbox/core/fsm"
	"signalbox/engine"
)

func TestNewColumnsDoNotBreakARuleThatJoinsATable(t *testing.T) {
	s := newSite(t)
	c := &catalog.Catalog{State: s.Machine, Submit: s.alone}
	request := catalog.Request{Files: []catalog.File{
		catalog.Text("shops.sql", "CREATE TABLE shops (agent STRING, version STRING)"),
		catalog.Text("shops.csv", "agent,version\nshop,large\n"),
		catalog.Text("r.yaml", "groups: [{name: g, rules: [{alert: Large, from: '`$health` JOIN shops USING (agent)', "+
			"expr: version = 'large', by: [agent]}]}]"),
	}}
	_, err := c.Apply(t.Context(), request)
	s.must(err)
	s.submit(fsm.RaiseItem(engine.Level))
	s.must(Declare(t.Context(), s.Machine, c))
	_, err = c.Apply(t.Context(), request)
	s.must(err)
	s.lead()
	now := Status{Level: s.Level(), Tick: s.clock, Agents: s.Status().Agents}
	s.must(s.reporter.report(t.Context(), now, time.UnixMicro(s.clock)))
	if active, _, _ := s.Alerts(0); len(active) != 1 || active[0].Rule != "Large" {
		t.Errorf("version is no longer the column of shops: %+v", active)
	}
}
