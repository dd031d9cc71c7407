package conditions

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"signalbox/engine/alert"
)

func TestLateAlertsAreNamedForADay(t *testing.T) {
	now := time.Date(2026, 3, 2, 12, 0, 0, 0, time.UTC)
	var l lateAlerts
	see := func(id string, from, to alert.State, late bool) {
		l.observe(now.UnixMicro(), []alert.Transition{{ID: id, Rule: id, From: from, To: to, Historical: late, Episode: now.Add(-50 * time.Hour).UnixMicro(), At: now.Add(-time.Hour).UnixMicro()}})
	}
	see("Over", alert.Pending, alert.Firing, true)
	see("Over", alert.Firing, alert.Resolved, true)
	see("Over", alert.Pending, alert.Firing, false) // another time
	see("Open", alert.Pending, alert.Firing, true)
	see("Open", alert.Pending, alert.Firing, false) // which does not say since when
	see("Short", alert.Resolved, alert.Pending, true)
	if got := l.notice(now); !strings.Contains(got, "then:\n- Open, from 28 Feb 10:00 UTC\n- Over, from 28 Feb 10:00 UTC to 2 Mar 11:00 UTC\nThis") {
		t.Error(got)
	}
	for n := range 2 * maxLateAlerts {
		see(fmt.Sprint("A", n), alert.Pending, alert.Firing, true)
	}
	if got := l.notice(now.Add(reportLateFor)); !strings.Contains(got, "then:\n- A1999,") || !strings.Contains(got, "at least 995 more") {
		t.Error(got)
	}
	if got := l.notice(now.Add(reportLateFor + time.Second)); got != "" {
		t.Error(got)
	}
}
