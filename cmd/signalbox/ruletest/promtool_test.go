package ruletest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
	"signalbox/engine/alert"
)

// timing is what a rule of Prometheus and one of ours have in common.
type timing struct {
	hold, keep int    // minutes
	more       string // further keys of our rule
}

func (r timing) yaml() string {
	out := ""
	if r.hold > 0 {
		out += fmt.Sprintf(", for: %dm", r.hold)
	}
	if r.keep > 0 {
		out += fmt.Sprintf(", keep_firing_for: %dm", r.keep)
	}
	return out
}

// both runs the same series through our engine and the one of Prometheus: series i belongs to rule i modulo their number. It returns
// what promtool finds different from our states, pending and firing, at every minute.
func both(t *testing.T, rules []timing, series []string, minutes int) string {
	t.Helper()
	sql, ours, theirs := "", "groups: [{name: g, rules: [\n", "groups: [{name: g, rules: [\n"
	for i, r := range rules {
		sql += fmt.Sprintf("CREATE STREAM m%d (time TIMESTAMP, id STRING, v DOUBLE);\n", i)
		ours += fmt.Sprintf("{alert: A%d, from: m%d, expr: v > 50, by: [id]%s%s},\n", i, i, r.yaml(), r.more)
		theirs += fmt.Sprintf("{alert: A%d, expr: 'm%d > 50'%s},\n", i, i, r.yaml())
	}
	dir := t.TempDir()
	f := &file{name: filepath.Join(dir, "tests.yaml"), RuleFiles: []string{"p.sql", "r.yaml"}}
	for name, body := range map[string]string{"p.sql": sql, "r.yaml": ours + "]}]\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(body), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	in := &test{}
	var b strings.Builder
	b.WriteString("rule_files: [r.yaml]\nevaluation_interval: 1m\ntests:\n- interval: 1m\n  input_series:\n")
	for i, values := range series {
		in.Series = append(in.Series, measured(fmt.Sprintf(`m%d:v{id="%d"}`, i%len(rules), i), values))
		fmt.Fprintf(&b, "  - {series: 'm%d{id=\"%d\"}', values: '%s'}\n", i%len(rules), i, values)
	}
	w, err := f.newWorld(context.Background(), Options{}, in)
	if err != nil {
		t.Fatal(err)
	}
	var firing, pending strings.Builder
	for m := range minutes {
		if err := w.advance(context.Background(), int64(m)*60_000_000, nil); err != nil {
			t.Fatal(err)
		}
		fires, waits := make([]string, len(rules)), ""
		for _, a := range w.eng.ActiveAlerts() {
			rule, err := strconv.Atoi(a.Rule[1:])
			if err != nil {
				t.Fatal(err)
			}
			if a.State == alert.Firing {
				fires[rule] += fmt.Sprintf("{exp_labels: {id: '%s'}}, ", a.Labels[0].Value)
			} else {
				waits += fmt.Sprintf("{labels: 'ALERTS{alertname=\"%s\", alertstate=\"pending\", id=\"%s\"}', value: 1}, ", a.Rule, a.Labels[0].Value)
			}
		}
		for i, list := range fires {
			fmt.Fprintf(&firing, "  - {eval_time: %dm, alertname: A%d, exp_alerts: [%s]}\n", m, i, list)
		}
		fmt.Fprintf(&pending, "  - {eval_time: %dm, expr: 'ALERTS{alertstate=\"pending\"}', exp_samples: [%s]}\n", m, waits)
	}
	b.WriteString("  alert_rule_test:\n" + firing.String() + "  promql_expr_test:\n" + pending.String())
	out, ok := devservices.Promtool(t, map[string][]byte{"r.yaml": []byte(theirs + "]}]\n"), "t.yaml": []byte(b.String())}, "t.yaml")
	if ok != !strings.Contains(out, "FAILED") {
		t.Fatalf("promtool: %.2000s", out)
	}
	if ok {
		return ""
	}
	return out
}

func measured(name, values string) series { return series{Series: name, Values: values} }

// TestPrometheusSaysTheSame: threshold rules have the same states as in Prometheus, on 1,000 random series.
func TestPrometheusSaysTheSame(t *testing.T) {
	suite.Part(t, "prometheus")
	var rules []timing
	for _, hold := range []int{0, 1, 2, 5} {
		for _, keep := range []int{0, 1, 2, 5} {
			rule := timing{hold: hold, keep: keep}
			if keep > 0 {
				rule.more = ", resolve: v <= 50"
			}
			rules = append(rules, rule)
		}
	}
	const minutes = 40
	rng := rand.New(rand.NewPCG(1, 2))
	var all []string
	for i := range 1000 {
		var values []string
		v, gap := rng.IntN(100), 0
		for range minutes {
			if rng.IntN(1+i%5) == 0 { // some change seldom
				v = rng.IntN(100)
			}
			if gap = (gap + 1) % 5; gap > 0 && len(values) > 0 && rules[i%len(rules)].keep == 0 && rng.IntN(4) == 0 {
				values = append(values, "_") // less than five in a row: Prometheus takes the last one
				continue
			}
			gap = 0
			values = append(values, strconv.Itoa(v))
		}
		all = append(all, strings.Join(values, " "))
	}
	if diff := both(t, rules, all, minutes); diff != "" {
		t.Errorf("Prometheus says something else:\n%.4000s", diff)
	}
}

// TestWhereWeDiffer holds the differences from Prometheus that are wanted; docs/alerts.md names them.
func TestWhereWeDiffer(t *testing.T) {
	suite.Part(t, "prometheus")
	for what, c := range map[string]struct {
		rule   timing
		values string
	}{
		"a device that says nothing for five minutes is not well again":     {timing{}, "60 _x10"},
		"keep_firing_for also ends what is not heard again, such as events": {timing{keep: 2}, "60 _ _ _ _"},
		"without resolve, it counts from the last true reading":             {timing{keep: 2}, "60 40 40 40 40"},
	} {
		if both(t, []timing{c.rule}, []string{c.values}, 9) == "" {
			t.Errorf("%s: Prometheus says the same", what)
		}
	}
}
