package notify

import (
	"testing"
	"time"

	"signalbox/engine/alert"
	"signalbox/internal/yamlfile"
)

func TestLabelsAreText(t *testing.T) {
	const inString = `{"text":"{{ .Labels.x }}"}`
	for _, c := range []struct{ template, label, want string }{
		{inString, `C:\new`, `{"text":"C:\\new"}`},
		{inString, `19" rack`, `{"text":"19\" rack"}`},
		{inString, "two\nlines", `{"text":"two\nlines"}`},
		{`{"text":"{{ printf "%s!" .Labels.x }}"}`, `a\nb`, `{"text":"a\\nb!"}`},
		{`{"color":{{ .Labels.x }}}`, `{"r":255,"g":0}`, `{"color":{"r":255,"g":0}}`},
	} {
		p, err := parsePayload(&yamlfile.Node{Value: c.template, Text: c.template})
		if err != nil {
			t.Fatal(err)
		}

		firing := &change{Group: "g", Rule: "A", To: alert.Firing, Labels: []alert.Label{{Name: "x", Value: c.label}}}
		if got := string(New(Options{}).body(&receiver{payload: p, zone: time.UTC}, firing)); got != c.want {
			t.Errorf("%s with the label %s gives %s, want %s", c.template, c.label, got, c.want)
		}
	}
}
