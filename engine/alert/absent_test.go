package alert

import (
	"fmt"
	"strings"
	"testing"

	"signalbox/internal/feature"
)

func silentRule() Rule {
	return Rule{Group: "buses", Name: "Silent", From: "bus", Value: "passengers", By: []string{"k"}, AbsentFor: 100 * second,
		Labels: []Label{{"line", "{{ $labels.route }}"}}, Annotations: []Label{{"summary", "last {{ $value }}"}}}
}

// Receivers choose by labels: without them, nobody would hear of it.
func TestSilenceHasTheLabelsOfTheLastReading(t *testing.T) {
	for _, c := range []struct {
		level      int
		expr, want string
	}{{2, "", "[{k a} {line r-a}] last 8"}, {2, "passengers > 50", "[{k a} {line r-a}] last "}, {1, "", "[{k a} {line }] last "}} {
		r := silentRule()
		r.Expr = c.expr
		s := newSet(t, r)
		s.Attach(detached{}, feature.At(c.level))
		s.Observe(0, rowsOf(row{"a", second, null, null, "7"}, row{"a", 2 * second, null, null, "8"}, row{"a", 3 * second, null, null, "NULL"}), Observation{})
		s, err := DecodeSet(s.Encode(nil), Options{})
		if err != nil {
			t.Fatal(err)
		}
		got := append(s.Advance(200*second), s.Observe(0, rowsOf(row{"a", 201 * second, null, null, "9"}), Observation{})...)
		expect(t, got, "a:inactive>no-data@103 a:no-data>inactive@201")
		for _, x := range got {
			if said := fmt.Sprint(x.Labels, " ", x.Annotations[0].Value); said != c.want {
				t.Errorf("%+v: %s says %q", c, x.To, said)
			}
		}
	}
}

func TestAnEditKeepsTheLabelsOfASilentDevice(t *testing.T) {
	r := silentRule()
	s := newSet(t, r)
	s.Observe(0, rowsOf(row{"a", second, null, null, "7"}), Observation{})
	r.Labels = []Label{{"garage", "{{ $labels.depot }}"}, r.Labels[0]}
	if _, err := s.Replace([]Rule{r}, 2*second); err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(s.Advance(200 * second)[0].Labels); got != "[{garage } {k a} {line r-a}]" {
		t.Error(got)
	}
}

func TestASilenceThatIsOverIsListed(t *testing.T) {
	s := newSet(t, silentRule())
	s.Observe(0, rowsOf(row{"a", second, null, null, "7"}, row{"b", 199 * second, null, null, "7"}, row{"a", 200 * second, null, null, "7"}), Observation{})
	if over := s.Resolved(9); len(over) != 1 || over[0].State != Resolved || over[0].Episode != second || over[0].Since != 200*second || s.Active() != nil {
		t.Errorf("%+v", over)
	}
}

func TestAnAgentThatLagsIsNotAway(t *testing.T) {
	for _, c := range []struct {
		level         int
		heard         int64
		present, away bool
	}{{2, 90, true, false}, {2, 90, false, true}, {2, 5, true, true}, {1, 90, true, true}} {
		s := newSet(t, silentRule())
		s.Attach(&scene{offline: !c.present, frontier: c.heard * second}, feature.At(c.level))
		s.Observe(0, rowsOf(row{"a", second, null, null, "7"}), Observation{Agent: func(int) string { return "shop" }})
		if why := s.Advance(200 * second)[0].Reason; strings.Contains(why, "shop is away") != c.away {
			t.Errorf("%+v: %q", c, why)
		}
	}
}

func TestAnotherLimitDoesNotEndASilence(t *testing.T) {
	for _, before := range []tri{no, yes} {
		r := silentRule()
		r.Expr = "passengers > 50"
		s := newSet(t, r)
		s.Observe(0, rowsOf(row{"a", second, before, null, "7"}), Observation{})
		s.Advance(200 * second)
		rows := rowsOf(row{"a", second, no, null, "7"})
		if _, ends := s.Foresee(0, &r, []int32{0}, rows, []int32{0}, 0); ends != nil {
			t.Errorf("the plan says that it ends for %q", ends)
		}
		expect(t, s.Reevaluate(0, []int32{0}, rows, []int32{0}, Reevaluation{At: 201 * second, Joined: "the rule", Rule: true}), "")
	}
}
