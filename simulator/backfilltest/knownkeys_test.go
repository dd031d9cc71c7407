package backfilltest

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"signalbox/core/catalog"
	"signalbox/core/fsm"
	"signalbox/core/history"
	"signalbox/deploy/dev/bubble"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/internal/feature"
)

const lastHeard = `CREATE STREAMING TABLE heard OPTIONS (mode 'update') AS
  SELECT bus, max(time) AS time FROM STREAM bus GROUP BY bus;`

// applySilence applies a rule that misses a bus after 100 s.
func (f *fleet) applySilence(keys string, dryRun bool) *ddl.Step {
	f.t.Helper()
	text := "groups: [{name: g, rules: [{alert: Silent, absent_for: 100s, " + keys + "}]}]"
	a, err := f.Apply(f.t.Context(), catalog.Request{Files: []catalog.File{catalog.Text("r.yaml", text)}, DryRun: dryRun})
	f.must(err)
	return stepOf(a, "g/Silent")
}

func (f *fleet) misses(want ...string) {
	f.t.Helper()
	active, _, _ := f.nodes[0].Alerts(0)
	var got []string
	for _, a := range active {
		got = append(got, a.Labels[0].Value)
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		f.t.Fatalf("at second %d it misses %q, want %q", f.second(), got, want)
	}
}

// sendNow sends one current reading of each bus.
func (f *fleet) sendNow(agent string, buses ...string) {
	for _, bus := range buses {
		f.send(agent, trip(bus, "r", f.second(), f.second()+1))
	}
}

func TestANewSilenceRuleExpectsTheDevicesInHistory(t *testing.T) {
	for _, from := range []string{"bus", "heard"} {
		t.Run(from, func(t *testing.T) {
			f := &fleet{site: newSite(t, 1, lastHeard)}
			f.drive(5).sendNow("depot0", "sold")
			f.drive(450).sendNow("depot0", "dead", "retired")
			f.sendNow("depot1", "parked")
			f.sendNow("depot2", "gone")
			f.drive(40)
			f.add(fsm.RetireDeviceItem("bus", map[string]string{"bus": "retired"}, ""), fsm.RetireItem("depot2"))
			if r := f.add(fsm.ParkItem("depot1"))[0]; r.Verdict != fsm.Applied {
				t.Fatal(r.Reason)
			}
			f.addImport(trip("imported", "r", f.second()-5, f.second()-4))

			rule := "by: [bus], from: " + from
			for _, dryRun := range []bool{true, false} {
				step := f.applySilence(rule+", include_overdue: false", dryRun)
				namesSold := strings.Contains(step.Warning, ": sold; to alert for them now, set include_overdue")
				if !namesSold || !strings.Contains(step.Reason, "expects b0, b1, b2, dead, parked, known") {
					t.Errorf("the plan says %q, and warns %q", step.Reason, step.Warning)
				}
			}
			f.drive(55).misses()
			f.drive(35).misses("dead")

			if w := f.applySilence(rule, false).Warning; !strings.HasSuffix(w, "now: dead, sold") {
				t.Errorf("by default it warns %q", w)
			}
			f.drive(25).misses("dead", "sold")
		})
	}
}

func TestANewSilenceRuleWaitsForTheFirstPollOfItsTable(t *testing.T) {
	f := &fleet{site: newSite(t, 1, polledFares)}
	f.drive(5).sendNow("depot0", "b7")
	f.drive(30)
	bubble.Test(t, func(t *testing.T) {
		const rule = "groups: [{name: g, rules: [{alert: Silent, absent_for: 100s, by: [bus], from: bus JOIN fares USING (bus)}]}]"
		applied := make(chan error)
		go func() {
			_, err := f.Apply(t.Context(), catalog.Request{Files: []catalog.File{catalog.Text("r.yaml", rule)}})
			applied <- err
		}()

		synctest.Wait()
		f.pollFares(t.Context(), 10)
		f.must(<-applied)
	})
	f.drive(100).misses("b7")
}

func TestASilenceRuleThatAnEditEmptiesExpectsTheDevicesInHistory(t *testing.T) {
	f := &fleet{site: newSite(t, 1, lastHeard)}
	f.applySilence("from: bus, by: [route]", false)
	f.drive(5).sendNow("depot0", "dead")
	f.drive(30).applySilence("from: bus, by: [bus]", false)
	f.drive(100).misses("dead")
}

// The device sends every 95 s, and its readings are 40 s late.
func TestANewSilenceRuleAllowsForTheDelayOfADevice(t *testing.T) {
	for applyAt := 580; applyAt < 665; applyAt += 20 {
		t.Run(fmt.Sprint(applyAt), func(t *testing.T) {
			f := &fleet{site: newSite(t, 1, lastHeard)}
			for second := 1; second < 800; second++ {
				f.drive(1).misses()
				if second%95 == 0 {
					f.send("depot0", trip("late", "r", f.second()-40, f.second()-39))
				}
				if second != applyAt {
					continue
				}
				if step := f.applySilence("from: bus, by: [bus]", false); !strings.Contains(step.Reason, "late") {
					t.Errorf("the plan says %q, and warns %q", step.Reason, step.Warning)
				}
			}
			f.drive(150).misses("late")
		})
	}
}

// logLines passes on what a logger writes.
type logLines chan string

func (l logLines) Write(line []byte) (int, error) {
	l <- string(line)
	return len(line), nil
}

func TestTheSearchForDevicesOutlivesItsRequest(t *testing.T) {
	f := &fleet{site: newSite(t, 1, lastHeard)}
	f.drive(5).sendNow("depot0", "dead")
	f.drive(5)
	logged := make(logLines, 1)
	f.Log = slog.New(slog.NewTextHandler(logged, nil))

	// The caller leaves as soon as the search has begun, which is after the commit.
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	answered := make(chan struct{})
	view := f.History
	before, err := f.State.Plan(ddl.Change{})
	f.must(err)
	f.History = func() *history.View {
		if p, err := f.State.Plan(ddl.Change{}); err == nil && p.Version != before.Version {
			leave()
			<-answered
		}
		return view()
	}

	text := "groups: [{name: g, rules: [{alert: Silent, absent_for: 100s, from: bus, by: [bus]}]}]"
	a, err := f.Apply(ctx, catalog.Request{Files: []catalog.File{catalog.Text("r.yaml", text)}})
	close(answered)
	f.must(err)
	if warning := stepOf(a, "g/Silent").Warning; !strings.Contains(warning, "still searching") {
		t.Errorf("the answer warns %q", warning)
	}
	if line := <-logged; !strings.Contains(line, "dead") {
		t.Errorf("the log says %q", line)
	}
	f.Run(ctx, func() bool { return false }) // it returns once the search has ended
	f.drive(130).misses("dead")
}

func TestASilenceRuleStartsEmptyWithoutHistoryOrItsLevel(t *testing.T) {
	for _, level := range []int{feature.KnownKeys.Level() - 1, engine.Level} {
		f := &fleet{site: newSiteAt(t, level, 1, lastHeard)}
		f.drive(5).sendNow("depot0", "dead")
		if level == engine.Level {
			f.expireHistory()
		}
		f.drive(5).applySilence("from: bus, by: [bus]", false)
		f.drive(130).misses()
	}
}
