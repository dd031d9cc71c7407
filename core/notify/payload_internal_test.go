package notify

import (
	"testing"
	"time"

	"signalbox/engine/alert"
	"signalbox/internal/yamlfile"
)

// declaredRules is a State that has only rules.
type declaredRules struct {
	State
	rules []alert.Rule
}

func (s *declaredRules) Rules() []alert.Rule { return s.rules }

func TestOnlyTheLabelsThatARuleSpellsOutAreJSON(t *testing.T) {
	const (
		members  = `{"on":1,{{ .Labels.x }}}`
		inString = `{"text":"{{ .Labels.x }}"}`
	)
	for _, c := range []struct{ template, source, value, want string }{
		{members, `"r":255,"g":0`, `"r":255,"g":0`, `{"on":1,"r":255,"g":0}`},
		{members, `"r":{{ $value }}`, `"r":7`, `{"on":1,"r":7}`},
		{inString, `Warm\n\u00b0C`, `Warm\n\u00b0C`, `{"text":"Warm\n\u00b0C"}`},
		{inString, `Warm\n{{ $labels.id }}`, `Warm\nF1`, `{"text":"Warm\nF1"}`},
		{`{"text":"{{ printf "%s!" .Labels.x }}"}`, `a\nb`, `a\nb`, `{"text":"a\nb!"}`},

		// The rule has written no JSON, or the data has spoilt it.
		{inString, `19" rack`, `19" rack`, `{"text":"19\" rack"}`},
		{inString, `Warm\n{{ $labels.id }}`, `Warm\n","on":"1`, `{"text":"Warm\\n\",\"on\":\"1"}`},
		{inString, `{{ index $labels "id" }}: warm`, `C:\new: warm`, `{"text":"C:\\new: warm"}`},
		{`{"text":"{{ .Labels.id }}"}`, `a\nb`, `a\nb`, `{"text":"C:\\new"}`},
	} {
		p, err := parsePayload(&yamlfile.Node{Value: c.template, Text: c.template})
		if err != nil {
			t.Fatal(err)
		}
		r := &receiver{payload: p, zone: time.UTC}
		state := &declaredRules{rules: []alert.Rule{{Group: "g", Name: "A", Labels: []alert.Label{{Name: "x", Value: c.source}}}}}
		n := New(Options{State: state})
		firing := &change{Group: "g", Rule: "A", To: alert.Firing,
			Labels: []alert.Label{{Name: "id", Value: `C:\new`}, {Name: "x", Value: c.value}}}

		if got := string(n.body(r, firing)); got != c.want {
			t.Errorf("%s with the label %s gives %s, want %s", c.template, c.source, got, c.want)
		}
		state.rules = nil
		if got := string(n.body(r, firing)); got != c.want {
			t.Errorf("%s gives %s once the rule is removed, want %s", c.template, got, c.want)
		}
	}
}
