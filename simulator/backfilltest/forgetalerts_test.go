package backfilltest

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"

	"signalbox/core/catalog"
	"signalbox/core/fsm"
	"signalbox/engine/alert"
	"signalbox/engine/ddl"
)

const alertedTables = `
CREATE STREAM tram (time TIMESTAMP, bus STRING, passengers BIGINT);
CREATE STREAMING TABLE named AS SELECT time, bus AS vehicle, bus AS name, route, passengers FROM STREAM bus;
CREATE STREAMING TABLE others AS SELECT time, 'b3' AS bus, passengers FROM STREAM bus WHERE bus = 'b4';`

// setRules replaces the rules by one for each of the given keys. The rules fire for every reading.
func (s *site) setRules(rules ...string) {
	s.t.Helper()
	text := "groups: [{name: g, rules: ["
	for _, keys := range rules {
		text += fmt.Sprintf("{%s, expr: passengers >= 0, annotations: {load: '{{ $value }}'}}, ", keys)
	}
	change := ddl.Change{Rules: []ddl.File{{Name: "r.yaml", Text: text + "]}]"}}}
	if r := s.add(fsm.ChangeItem(fsm.Change{Change: change}))[0]; r.Verdict != fsm.Applied {
		s.t.Fatal(r.Reason)
	}
}

// rulesThatName lists the rules of which results.db has a transition with the label value bus.
func (s *site) rulesThatName(bus string) []string {
	s.t.Helper()
	s.must(s.deliver(s.t.Context(), 0))
	rules := map[string]bool{}
	s.must(s.db.AlertHistory(alert.HistoryQuery{AsOf: math.MaxInt64, From: math.MinInt64, To: math.MaxInt64,
		Use: func(t *alert.Transition) bool {
			if names(t.Labels, bus) {
				rules[t.Rule] = true
			}
			return true
		}}))
	return slices.Sorted(maps.Keys(rules))
}

func names(labels []alert.Label, bus string) bool {
	return slices.ContainsFunc(labels, func(l alert.Label) bool { return l.Value == bus })
}

func (s *site) forgetB3() {
	s.t.Helper()
	_, err := s.Forget(s.t.Context(), forgetting("bus", b3))
	s.must(err)
}

func TestForgetFindsAlertsByTheLineageOfTheirLabels(t *testing.T) {
	for rule, isOfDevice := range map[string]bool{
		"from: bus, by: [bus, route]": true,
		"from: named, by: [vehicle]":  true,
		"from: named, by: [name]":     true,

		"from: '(SELECT time, bus AS id, passengers FROM STREAM bus)', by: [id]": true,

		"from: others, by: [bus]": false,
		"from: '(SELECT time, ''b3'' AS bus, passengers FROM STREAM bus)', by: [bus]": false,
	} {
		s := newSite(t, 3, alertedTables)
		s.setRules("alert: A, " + rule)
		s.run(20)
		before := s.rulesThatName("b3")
		others := s.rulesThatName("b4")
		s.forgetB3()

		active, _, _ := s.nodes[1].Alerts(0)
		fires := slices.ContainsFunc(active, func(a alert.Active) bool { return names(a.Labels, "b3") })
		isStored := len(s.rulesThatName("b3")) > 0
		if len(before) == 0 || fires == isOfDevice || isStored == isOfDevice {
			t.Errorf("%s: it was stored for %v; now it fires: %v, is stored: %v", rule, before, fires, isStored)
		}
		if got := s.rulesThatName("b4"); !slices.Equal(got, others) {
			t.Errorf("%s: b4 has alerts of %v, want %v", rule, got, others)
		}
	}
}

// All buses share the alert, whose label shows one of them.
func TestForgetSparesAnAlertThatDevicesShare(t *testing.T) {
	s := newSite(t, 3, alertedTables)
	s.setRules("alert: A, from: '(SELECT *, 1 AS city FROM STREAM bus)', by: [city], labels: {id: '{{ $labels.bus }}'}")
	s.run(20)
	before, _, _ := s.nodes[1].Alerts(0)
	if len(before) != 1 {
		t.Fatalf("the alerts are %v", before)
	}

	shown := before[0].Labels[slices.IndexFunc(before[0].Labels, func(l alert.Label) bool { return l.Name == "id" })]
	_, err := s.Forget(s.t.Context(), forgetting("bus", map[string]string{"bus": shown.Value}))
	s.must(err)
	if after, _, _ := s.nodes[1].Alerts(0); len(after) != 1 || after[0].Seq != before[0].Seq {
		t.Errorf("after %s was forgotten, the alerts are %v, want %v", shown.Value, after, before)
	}
}

func TestForgetFindsTheAlertsOfFormerRules(t *testing.T) {
	s := newSite(t, 3, alertedTables)
	s.setRules("alert: Dropped, from: named, by: [name]", "alert: Old, from: bus, by: [bus]",
		"alert: Edited, from: named, by: [vehicle]", "alert: Reused, from: bus, by: [bus]")
	s.run(20)
	// From here on, the label bus of Reused is no longer that of the stream.
	s.setRules("alert: Renamed, from: bus, by: [bus]", "alert: Edited, from: named, by: [route]",
		"alert: Reused, from: others, by: [bus]")
	s.run(20)
	s.setRules("alert: Unrelated, from: tram, by: [bus]")
	s.restart(s.nodes[0])
	s.Catalog = s.newCatalog("n0", s.submitter(-1))

	if got := strings.Join(s.rulesThatName("b3"), " "); got != "Dropped Edited Old Renamed Reused" {
		t.Fatalf("before: %s", got)
	}
	if planned, err := s.Forget(t.Context(), catalog.ForgetRequest{Stream: "bus", Key: b3, DryRun: true}); err != nil || planned.Alerts < 3 {
		t.Errorf("the plan counts %d alerts: %v", planned.Alerts, err)
	}
	s.forgetB3()
	if got := strings.Join(s.rulesThatName("b3"), " "); got != "Reused" {
		t.Errorf("b3 has alerts of %s", got)
	}
	if got := strings.Join(s.rulesThatName("b4"), " "); got != "Dropped Edited Old Renamed Reused" {
		t.Errorf("b4 has alerts of %s", got)
	}
}

// No sink of a site acknowledges, so its outbox has all transitions. Level 9 leaves them there.
func TestForgetErasesWaitingAlerts(t *testing.T) {
	for level, want := range map[int]string{9: "firing+value resolved+value", 10: "resolved inactive"} {
		s := newSiteAt(t, level, 3, alertedTables)
		s.setRules("alert: A, from: bus, by: [bus]")
		s.run(20).forgetB3()

		for i, n := range s.nodes {
			waiting, _, err := n.Outbox().Alerts(0, 1<<30)
			s.must(err)
			byBus := map[string][]string{}
			for _, a := range waiting {
				text := string(a.To)
				if a.Value != "" || len(a.Annotations) > 0 {
					text += "+value"
				}
				byBus[a.Labels[0].Value] = append(byBus[a.Labels[0].Value], text)
			}
			if strings.Join(byBus["b3"], " ") != want || !slices.Equal(byBus["b4"], []string{"firing+value"}) {
				t.Errorf("level %d, node %d: %v, want %q for b3", level, i, byBus, want)
			}
		}
	}
}
