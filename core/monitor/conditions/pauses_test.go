package conditions

import (
	"strings"
	"testing"
	"time"

	"signalbox/engine/alert"
)

func TestPausesAreNamedUntilTheirRuleWaitsLonger(t *testing.T) {
	now, waits := time.Date(2026, 3, 2, 12, 0, 0, 0, time.UTC), time.Hour
	var l pauses
	rules := func() []alert.Rule { return []alert.Rule{{Name: "Silent", AbsentFor: waits.Microseconds()}} }
	pause := func(bus string, hours time.Duration, begun, ended string) string {
		c := alert.Transition{ID: bus, Rule: "Silent", Labels: []alert.Label{{Name: "bus", Value: bus}}, From: alert.Inactive, To: alert.NoData, Episode: now.UnixMicro(), Reason: begun}
		l.observe(now.UnixMicro(), []alert.Transition{c})
		now = now.Add(hours * time.Hour)
		c.From, c.To, c.At, c.Reason = alert.NoData, alert.Inactive, now.UnixMicro(), ended
		l.observe(now.UnixMicro(), []alert.Transition{c})
		return l.notice(now, rules)
	}
	if got := pause("b1", 6, "", "") + pause("b2", 6, "", "") + pause("b1", 8, "", "") + pause("b1", 9, "the agent a is away", "") + pause("b1", 9, "", "closed"); got != "" {
		t.Error(got)
	}
	if got := pause("b1", 7, "", ""); !strings.HasSuffix(got, "rule:\n- Silent bus=b1, for up to 8h: absent_for: 12h") {
		t.Error(got)
	}
	if got := l.notice(now.Add(reportPausesFor+time.Second), rules); got != "" {
		t.Error("a day later:", got)
	}
	if waits = 12 * time.Hour; l.notice(now, rules) != "" {
		t.Error("it stays although the rule has changed")
	}
}
