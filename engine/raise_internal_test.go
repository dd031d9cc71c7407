package engine

import (
	"testing"

	"signalbox/engine/ddl"
)

func TestAnOvertakenReadingAfterAnUpgradeEndsNoAlert(t *testing.T) {
	for level := FirstLevel; level <= Level; level++ {
		opt := DefaultOptions()
		opt.Level = level
		r := &ageRig{t: t, e: New(opt), in: Input{Time: ageStart}, buses: 1}
		r.must(r.e.Execute("CREATE STREAM bus (time TIMESTAMP, id STRING, n BIGINT)"))
		r.must(r.e.commit(ddl.Change{Rules: []ddl.File{{Name: "rules.yaml",
			Text: "groups: [{name: g, rules: [{alert: Full, from: bus, expr: n > 50, by: [id]}]}]"}}}))
		r.read(0, ageStart, 60)
		r.pass(ageSecond)
		r.e.Raise(Level)
		r.read(0, ageStart-ageSecond, 10)
		r.pass(ageSecond)
		if active := r.e.ActiveAlerts(); len(active) != 1 {
			t.Errorf("from level %d: %v", level, active)
		}
	}
}
