package ruletest

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/internal/errcode"
)

func run(t *testing.T, paths ...string) (string, error) {
	t.Helper()
	var out bytes.Buffer
	err := Run(context.Background(), Options{JUnit: filepath.Join(t.TempDir(), "report.xml")}, paths, &out)
	return out.String(), err
}

// The tests that lie beside the examples hold.
func TestExamples(t *testing.T) {
	paths, err := filepath.Glob("../../../deploy/*/tests.yaml")
	if err != nil || len(paths) < 3 {
		t.Fatalf("%v %v", paths, err)
	}
	if out, err := run(t, paths...); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	if out, err := run(t, "../../../deploy"); err != nil || strings.Count(out, "tests.yaml") < len(paths) {
		t.Errorf("the folder: %v\n%s", err, out)
	}
}

func write(t *testing.T, text string) string {
	t.Helper()
	dir := t.TempDir()
	for name, body := range map[string]string{"pipeline.sql": "CREATE STREAM bus (time TIMESTAMP, bus_id STRING, passengers BIGINT);",
		"rules.yaml": "groups: [{name: g, rules: [{alert: Full, from: bus, expr: passengers > 50, value: passengers, by: [bus_id], for: 1m, annotations: {text: 'has {{ $value }}', link: '{{ $externalURL }}/x'}}]}]",
		"traffic.lp": "bus,bus_id=b1 passengers=60i 1700000000000000000\nbus,bus_id=b1 passengers=61i 1700000070000000000\nbus,bus_id=b1 passengers=6i 1700000090000000000\n", "tests.yaml": text} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(body), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return filepath.Join(dir, "tests.yaml")
}

func TestDifferencesAndMistakes(t *testing.T) {
	const input = "tests:\n  - name: one\n    input_series: [{series: 'bus:passengers{bus_id=\"b1\"}', values: '60 70 _ 10'}]\n"
	for _, c := range []struct{ in, says string }{
		{input + "    alert_rule_test: [{eval_time: 30s, alertname: Full, exp_alerts: [{exp_labels: {bus_id: b1}}]}]\n",
			"line 4: Full at 30s: expected 1 alert, got 0 alerts\n        missing  {bus_id=\"b1\"}\n        pending  {bus_id=\"b1\"} since 2026-01-01T00:00:00.000000Z"},
		{input + "    alert_rule_test: [{eval_time: 2m, alertname: Full, exp_alerts: [{exp_labels: {bus_id: b1}, exp_annotations: {text: has 1, link: /x}}]}]\n", `with {link="/x", text="has 70"}`},
		{input + "    alert_rule_test: [{eval_time: 2m, alertname: Full}]\n", "expected 0 alerts, got 1 alert"},
		{input + "    sql_test: [{eval_time: 2m, query: 'SELECT state FROM alerts', exp_rows: [{state: pending}]}]\n", "not expected  state=firing"},
		{input + "    alert_rule_test: [{eval_time: 2m, alertname: Ful}]\n", "there is no alert Ful; there are: Full"},
		{input + "    alert_rule_test: [{eval_time: 2m, alertnam: Full}]\n", "tests.yaml:4:39: unknown key \"alertnam\"; did you mean \"alertname\"?"},
		{input + "    alert_rule_test: [{eval_time: later, alertname: Full}]\n", "tests.yaml:4:24: eval_time: \"later\" is not a duration"},
		{input + "    promql_expr_test: [{expr: up}]\n", "write sql_test"},
		{strings.Replace(input, "60 70", "60+x", 1), `"60+x" is no value`},
		{strings.Replace(input, "bus:pass", "bos:pass", 1), "there is no stream bos; there are: bus"},
		{strings.Replace(input, "bus:passengers", "bus", 1), "Write bus:COLUMN{…}"},
		{strings.Replace(input, "bus:passengers", "bus_passengers", 1), "write bus:passengers{…}"},
		{strings.Replace(input, "bus:passengers", "passengers", 1), "write bus:passengers{…}"},
		{strings.Replace(input, "'60 70 _ 10'", "[60, 70]", 1), "it must be a string"},
		{input + "    external_labels: {region: eu}\n", "leave it out"},
		{strings.Replace(input, "60 70", "60.5", 1), "passengers"},
		{"tests: []\n", "there is no test in it"},
	} {
		out, err := run(t, write(t, c.in))
		if err == nil || !strings.Contains(out+err.Error(), c.says) {
			t.Errorf("%s\ngot %v\n%s\nwant %s", c.in, err, out, c.says)
		}
		if want := errcode.Conflict; strings.Contains(out, "FAIL") != (errcode.Of(err) == want) {
			t.Errorf("%s: the error has the code %s", c.in, errcode.Of(err))
		}
	}
}

// What works with promtool works here: rule_files names the alert rules only, or has a *, and exp_labels have the name of the alert.
func TestHabits(t *testing.T) {
	for _, files := range []string{"[rules.yaml]", "['*.yaml']", "['*.sql', '*.yaml']"} {
		if out, err := run(t, write(t, "rule_files: "+files+`
fuzzy_compare: true
tests:
  - interval: 1m
    input_series: [{series: 'bus:passengers{bus_id="b1"}', values: '60x5'}]
    external_url: https://box
    alert_rule_test: [{eval_time: 2m, alertname: Full, exp_alerts: [{exp_labels: {alertname: Full, bus_id: b1}, exp_annotations: {text: has 60, link: https://box/x}}]}]
`)); err != nil {
			t.Errorf("%s: %v\n%s", files, err, out)
		}
	}
}

// Recorded readings become a test that passes, and fails after a change of the rules.
func TestWrite(t *testing.T) {
	dir := filepath.Dir(write(t, ""))
	to := filepath.Join(dir, "new.yaml")
	r := Recorded{Inputs: []string{dir + "/traffic.lp"}, Pipeline: []string{dir + "/pipeline.sql", dir + "/rules.yaml"}}
	if n, err := Write(context.Background(), Options{}, to, r); err != nil || n != 2 {
		t.Fatalf("%d %v", n, err)
	}
	if _, err := Write(context.Background(), Options{}, to, r); errcode.Of(err) != errcode.Conflict {
		t.Errorf("it is written over: %v", err)
	}
	if out, err := run(t, to); err != nil {
		b, _ := os.ReadFile(to)
		t.Errorf("%v\n%s\n%s", err, out, b)
	}
	rules, err := os.ReadFile(dir + "/rules.yaml")
	if err == nil {
		err = os.WriteFile(dir+"/rules.yaml", bytes.Replace(rules, []byte("> 50"), []byte("> 70"), 1), 0o600)
	}
	if out, runErr := run(t, to); err != nil || runErr == nil || !strings.Contains(out, "missing  {bus_id=\"b1\"}") {
		t.Errorf("%v %v\n%s", err, runErr, out)
	}
}

func TestValues(t *testing.T) {
	for in, want := range map[string]string{"1 2.5 -3": "1 2.5 -3", "0+10x2": "0 10 20", "5-1x2 _ 7": "5 4 3 _ 7", "7x2": "7 7 7", "_x3 stale 1e3": "_ _ _ _ 1000", "-2-0.5x1": "-2 -2.5"} {
		got, err := parseValues(in)
		for i := range got {
			if got[i] == "" {
				got[i] = "_"
			}
		}
		if err != nil || strings.Join(got, " ") != want {
			t.Errorf("%s: %v %v", in, got, err)
		}
	}
}
