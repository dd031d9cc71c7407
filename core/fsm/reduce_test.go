package fsm_test

import (
	"fmt"
	"testing"

	"signalbox/engine"
	"signalbox/internal/condition"
)

const summaryRules = `groups:
  - name: g
    rules:
      - {alert: High, from: door, expr: n > 5, by: [bus]}
      - {alert: Latest, from: latest, expr: n > 5, by: [bus]}
      - {alert: Long, from: door, expr: n > 5, by: [bus], for: 7m}
      - {alert: Silent, from: door, absent_for: 6m, by: [bus]}
`

func TestRowsOfAnAgentsWindowsAreCurrent(t *testing.T) {
	const window = 300 * second
	w := newNetwork(t, engine.Level, 2, `
		CREATE STREAMING TABLE latest OPTIONS (mode 'update') AS
		SELECT bus, max(time) AS time, max_by(n, time) AS n FROM STREAM door GROUP BY bus;
		CREATE STREAMING TABLE strict OPTIONS (allowed_lateness '0 seconds') AS
		SELECT count(*) AS n FROM STREAM door WATERMARK time DELAY OF INTERVAL 0 SECONDS
		GROUP BY window(time, '1 minute');`)
	w.entry(rulesItem(summaryRules))
	l := w.links[0] // the other one keeps up with the clock
	l.sqlHold = window + 2*second
	for _, step := range []struct {
		n    int64
		want string
	}{
		{9, "[High firing Latest firing Long pending]"},
		{9, "[]"},
		{9, "[Long firing]"},
		{1, "[High resolved Latest resolved Long resolved]"},
		{1, "[]"},
	} {
		start := w.clock
		w.alerts = nil
		for w.clock < start+window {
			l.slow = w.clock - start
			w.pass(1)
			if status := w.m.Status(); notices(&status, condition.AgentBehind) != nil {
				t.Fatal(notices(&status, condition.AgentBehind))
			}
		}
		l.slow = 0
		l.live = []sample{{"door", l.name, start, step.n}}
		w.pass(1)
		if got := fmt.Sprint(w.alerts); got != step.want || w.late > 0 {
			t.Errorf("a row with %d gives %s, want %s; %d late", step.n, got, step.want, w.late)
		}
	}
}
