package health

import (
	"strings"
	"testing"
	"time"

	"signalbox/core/catalog"
	"signalbox/core/fsm"
	"signalbox/edge/wire"
	"signalbox/engine"
)

func TestTheCertificateOfAParkedAgentExpires(t *testing.T) {
	const day = 24 * 3600 * 1_000_000
	s := newSite(t)
	s.submit(fsm.RaiseItem(engine.Level))
	s.must(Declare(t.Context(), s.Machine, &catalog.Catalog{State: s.Machine, Submit: s.alone}))
	s.submit(fsm.ReportItem("shop", [16]byte{}, &wire.Report{Stop: wire.Parked}))
	check := func(it fsm.Item, alerts, reason string) {
		t.Helper()
		s.submit(it)
		s.clock += reportEvery.Microseconds()
		now := Status{Level: s.Level(), Tick: s.clock, Agents: s.Status().Agents}
		s.must(s.reporter.report(t.Context(), now, time.UnixMicro(s.clock)))
		active, _, _ := s.Alerts(0)
		firing := ""
		for _, a := range active {
			firing += a.Rule
		}
		if got := now.Agents[0].Diagnosis.Reason; firing != alerts || !strings.Contains(got, reason) {
			t.Errorf("alerts %q, reason %q", firing, got)
		}
	}
	left := func(days int64) fsm.Item {
		return fsm.FactsItem("shop", fsm.AgentFacts{CertificateExpires: s.clock + days*day})
	}
	check(fsm.TickItem(), "", "signed off")
	check(left(29), "AgentCertificateExpires", "signed off")
	check(left(365), "", "signed off")
	check(left(-1), "AgentCertificateExpires", "signalbox agents invite shop")
	check(fsm.RetireItem("shop"), "", "retired")
}
