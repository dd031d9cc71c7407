package alert_test

import (
	"strings"
	"testing"

	"signalbox/engine/alert"
)

func TestWarningNamesTheLabelsThatAlertsHave(t *testing.T) {
	rules := []alert.Rule{
		{Group: "g", Name: "Full", By: []string{"b.bus"}, Labels: []alert.Label{{Name: "severity", Value: "page"}}},
		{Group: "h", Name: "Slow", By: []string{"route"}},
	}
	for match, want := range map[string]string{
		"alertname=Full bus=b1 severity=page id=x": "",
		"route=5":                  "",
		"alertname=Full route=~5.": `matches none of them. Their labels are alertname, bus, group, severity;`,
		"group=g route!=5":         `Full have no label route, so route!="5" matches all`,
		"rout=5":                   "bus, group, route, severity",
		"alertname=~Ful":           "no rule matches",
	} {
		action := alert.Action{Do: alert.DoSilence, Match: strings.Fields(match)}
		if got := action.Warning(rules); (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%s: %q", match, got)
		}
	}
}

func TestUnmetNeedsOneRuleForAllMatchers(t *testing.T) {
	rules := []alert.Rule{
		{Group: "g", Name: "Full", By: []string{"b.bus"}, Labels: []alert.Label{{Name: "severity", Value: "page"}}},
		{Group: "h", Name: "Slow", By: []string{"route"}, Labels: []alert.Label{{Name: "depot", Value: "{{ $labels.route }}"}}},
	}
	for match, want := range map[string]string{
		"bus=b1 severity=~page|critical": "",
		"route=5 depot=north":            "",
		"shop!=north":                    "",
		"severity!=page":                 "",
		"shop=north":                     "no label shop",
		"severity=paeg":                  `no rule has labels that match severity="paeg"`,
		"bus=b1 route=5":                 "no rule has labels",
		"alertname=Ful":                  "no rule matches",
	} {
		ms, err := alert.ParseMatchers(strings.Fields(match)...)
		if err != nil {
			t.Fatal(err)
		}
		if got := ms.Unmet(rules); (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%s: %q", match, got)
		}
	}
}
