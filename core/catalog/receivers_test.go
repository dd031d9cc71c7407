package catalog

import (
	"fmt"
	"strings"
	"testing"

	"signalbox/engine/alert"
)

func TestReceiverMustMatchSomeRule(t *testing.T) {
	const stream = "CREATE STREAM freezers (time TIMESTAMP, shop STRING, id STRING, celsius DOUBLE)"
	rule := func(by string) File {
		return Text("rules.yaml", "groups: [{name: g, rules: [{alert: Warm, from: freezers, expr: celsius > 0, by: ["+by+"]}]}]")
	}
	receiver := func(name, match, more string) File {
		return Text("receivers.yaml", fmt.Sprintf("receivers: [{name: %s, url: 'http://127.0.0.1/hook', match: [%s]%s}]", name, match, more))
	}

	_, cat := newCluster(t)
	cat.BuiltInRules = func() []alert.Rule { return []alert.Rule{{Group: "signalbox", Name: "NodeDown"}} }
	for _, step := range []struct {
		what  string
		files []File
		want  string
	}{
		{"before any rule", []File{Text("a.sql", stream), receiver("north", "shop=north", "")}, ""},
		{"the first rule lacks the label", []File{rule("id")}, "warning: it gets no notifications"},
		{"another key is edited", []File{receiver("north", "shop=north", ", wait: 0s")}, ""},
		{"a new receiver", []File{receiver("south", "shop=south", "")}, "error: receiver south would never be notified"},
		{"together with its rule", []File{receiver("south", "shop=south", ""), rule("shop, id")}, ""},
		{"a typo in an edit", []File{receiver("south", "shpo=south", "")}, "error: receiver south would never be notified"},
		{"a built-in rule that is not declared yet", []File{receiver("admin", "alertname=NodeDown", "")}, ""},
		{"the rule loses the label", []File{rule("id")}, "warning: it gets no notifications"},
	} {
		got := ""
		answer, err := cat.Apply(t.Context(), Request{Files: step.files})
		if err != nil {
			got = "error: " + err.Error()
		}
		for _, s := range answer.Steps {
			if s.Name == "north" && s.Warning != "" {
				got = "warning: " + s.Warning
			}
		}
		if (got == "") != (step.want == "") || !strings.HasPrefix(got, step.want) {
			t.Errorf("%s: got %q, want %q", step.what, got, step.want)
		}
	}
}
