package notify_test

import (
	"strings"
	"testing"
	"time"

	"signalbox/core/document"
	"signalbox/core/notify"
	"signalbox/deploy/dev/bubble"
	"signalbox/deploy/dev/testlog"
	"signalbox/engine/alert"
	"signalbox/engine/ddl"
	"signalbox/internal/feature"
)

var doubling = `{{ $a := "x" }}` + strings.Repeat("{{ $a = print $a $a }}", 40) + "{{ $a }}"

// firstCall returns what a webhook with more keys gets for one alert, and the failure that its status and log report.
func firstCall(t *testing.T, keys, value, summary string) (body, failure string) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, `[{name: app, url: "https://hook/", `+keys+`}]`)
		w.value, w.summary = value, summary
		var calls recordedCalls
		logged := ""
		n := notify.New(notify.Options{State: w, Leadership: w, Ack: w.ack, Transport: &calls,
			Log: testlog.Messages(func(text string) { w.set(func() { logged = text }) })})
		go n.Run(t.Context())
		w.turns(alert.Firing, `19" rack`)
		time.Sleep(time.Minute)
		if failure = n.Status()[0].TemplateError; len(calls) != 1 || !strings.Contains(logged, failure) {
			t.Fatalf("%s: calls %.200q, logged %q", keys, calls, logged)
		}
		body = strings.TrimSpace(calls[0])
	})
	return body, failure
}

func TestTemplatesOfReceivers(t *testing.T) {
	const defaultJSON, defaultText = `"rule":"TooWarm"`, `Temperature 12.345 °C`
	for _, c := range []struct{ keys, value, summary, body, failure string }{
		{keys: `payload: '{"d": "{{ .Labels.freezer }}"}'`, body: `{"d": "19\" rack"}`},
		{keys: `payload: '{{ printf "%.1f %d %s %q" .Value .Value .Value .Value }}'`,
			body: `12.3 12 12.345 "12.345"`},
		{keys: `payload: '{{ toUpper .Value }} {{ eq .Value "12.345" }} {{ humanize .Value }}'`, body: "12.345 true 12.35"},
		{keys: `payload: '{{ printf "%d" .Value }}'`, value: "9007199254740993", body: "9007199254740993"},
		{keys: `text: '{{ range .Alerts }}{{ .Value | printf "%.1f" }}{{ end }}'`, body: `"text":"12.3"`},
		{keys: "payload: '" + doubling + "'", body: defaultJSON, failure: "MaxAlertMemory"},
		{keys: "payload: " + strings.Repeat("x", notify.MaxTextBytes+1), body: defaultJSON, failure: "MaxTextBytes"},
		{keys: `payload: '{"a": 1,}'`, body: `{"a": 1,}`, failure: "not valid JSON"},
		{keys: "text: '" + doubling + "'", body: defaultText, failure: "MaxMessageMemory"},
		{keys: "wait: 1s", summary: alert.TemplateFailed + "why>", body: defaultText,
			failure: "summary of the rule TooWarm"},
	} {
		if c.value == "" {
			c.value = "12.345"
		}
		body, failure := firstCall(t, c.keys, c.value, c.summary)
		isReported := strings.Contains(failure, c.failure) && (failure == "") == (c.failure == "")
		if !strings.Contains(body, c.body) || !isReported {
			t.Errorf("%.80s: got %.300s, and the failure %q", c.keys, body, failure)
		}
	}
}

func declared(t *testing.T, keys string) ddl.Document {
	t.Helper()
	kinds := []document.Kind{{Key: "receivers", Kind: ddl.KindReceiver, List: true, Check: notify.Check}}
	docs, _, errs := document.Read(ddl.File{Name: "r.yaml", Text: "receivers: [{name: x, " + keys + "}]"}, kinds)
	if errs != nil {
		t.Fatalf("%.80s: %v", keys, errs)
	}
	return docs[0]
}

func TestTemplateWarnings(t *testing.T) {
	const hook = "url: 'https://hook/', "
	for keys, want := range map[string]string{
		"url: 'https://hook/{{ .Rule }}'":                      "url: templates are not expanded",
		hook + "headers: {X-Title: '{{ .Rule }}'}":             "headers: X-Title: templates are not expanded",
		hook + `payload: '{{ printf "%.1f" .Labels.d }}'`:      "%!f(string=",
		hook + `title: '{{ printf "%s %s" .Status }}'`:         "%!s(MISSING)",
		hook + "payload: {line: 010}":                          `010 is sent as the number 8`,
		hook + "payload: " + strings.Repeat("x", 20_000):       "MaxTextBytes",
		hook + "text: '" + doubling + "'":                      "MaxMessageMemory",
		hook + `payload: {a: "010", b: 0.5, c: 0, d: "100%!"}`: "",
		hook + `payload: '{{ printf "%.1f" .Value }}'`:         "",

		hook + `payload: '{"d": {{ printf "\"%s\"" .Labels.d }}}'`:        "toJson",
		hook + `payload: '{{ printf "{\"d\": \"%s\"}" .Labels.d }}'`:      "toJson",
		hook + `payload: '{"d": {{ printf "%q" .Labels.d }}}'`:            "",
		hook + `payload: '{"d": "{{ printf "%s!" .Labels.d }}"}'`:         "",
		hook + `payload: '{{ printf "{\"d\": %s}" (toJson .Labels.d) }}'`: "",
		hook + `payload: '{{ printf "device \"%s\"" .Labels.d }}'`:        "",
		hook + `payload: {d: '{{ printf "\"%s\"" .Labels.d }}'}`:          "",
	} {
		got := notify.TemplateWarning(declared(t, keys))
		if !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%.80s: %q", keys, got)
		}
	}
}

func TestNewTemplateSyntaxWaitsForTheUpgrade(t *testing.T) {
	for keys, want := range map[string]string{
		"topic: a, payload: {x: '{{ toJson .Labels }}'}":     "toJson",
		"topic: a, payload: '{{ .MaxValue }}'":               ".MinValue or .MaxValue",
		"topic: a, payload: '{{ .Labels.MaxValue }}'":        "",
		"topic: 'a/{name...}'":                               "{name...}",
		"topic: 'a/{name}', payload: '{{ .Labels.toJson }}'": "",
	} {
		d := declared(t, "url: 'mqtt://broker', "+keys)
		before, _ := notify.NeedsLevel(d, feature.At(7))
		if after, _ := notify.NeedsLevel(d, feature.At(8)); before != want || after != "" {
			t.Errorf("%s: %q, then %q", keys, before, after)
		}
	}
}
