package onboard

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"signalbox/engine/alert"
)

var ruleSeeds = flag.Uint64("rule-seeds", 2, "seeds of the generated rules")

// generateRule returns the keys of the nth rule. An edit keeps its source, because an agent starts a table only when a
// rule needs it.
func generateRule(r *rand.Rand, n int) string {
	from := []string{"door", "load", "busy", "total", "above", "again"}[n%6]
	if r.IntN(6) == 0 {
		return fmt.Sprintf("from: %s, absent_for: %ds", from, 2+r.IntN(8))
	}

	condition := "pmod(n, 10) >= 5"
	if from == "door" && r.IntN(3) == 0 {
		condition += " AND now() - time >= INTERVAL 2 SECONDS"
	}

	keys := fmt.Sprintf("from: %s, value: n, expr: %q", from, condition)
	for _, key := range []string{`resolve: "pmod(n, 10) < 3"`, fmt.Sprintf("for: %ds", 1+r.IntN(6)),
		fmt.Sprintf("keep_firing_for: %ds", 1+r.IntN(6)), "max_age: 5m"} {
		if r.IntN(3) == 0 {
			keys += ", " + key
		}
	}
	return keys
}

// TestGeneratedRules in core/fsm compares the core with a slow reference. Here the core is the reference, for an agent
// that restarts, loses its broker and gets edited rules. Some seconds have no reading, and some have two.
func TestGeneratedRulesGiveTheTransitionsOfTheCore(t *testing.T) {
	for seed := range *ruleSeeds {
		onBus(t, func(b *bus) {
			r := rand.New(rand.NewPCG(seed, 0))
			rules := make([]string, 12)
			for i := range rules {
				rules[i] = generateRule(r, i)
			}
			b.declare(rules...)

			for second := range 150 {
				b.read(slices.Repeat([]int64{r.Int64N(9) - 1}, r.IntN(3))...)
				if r.IntN(25) == 0 {
					b.stop()
					b.brokerDown = r.IntN(2) == 0
					b.restart()
				}
				if second == 75 {
					n := r.IntN(len(rules))
					rules[n] = generateRule(r, n)
					b.declare(rules...)
				}
			}

			b.stop()
			b.brokerDown = false
			b.restart()
			b.read()
			b.expectThoseOfTheCore(seed, rules)
		})
	}
}

func (b *bus) expectThoseOfTheCore(seed uint64, rules []string) {
	if len(b.want) < 50 {
		b.t.Errorf("seed %d has only %d transitions", seed, len(b.want))
	}

	// An edit runs the timers on the agent at once, which changes the order among the rules.
	byRule := func(x, y alert.Transition) int { return strings.Compare(x.Rule, y.Rule) }
	slices.SortStableFunc(b.published, byRule)
	slices.SortStableFunc(b.want, byRule)

	same := 0
	for same < min(len(b.published), len(b.want)) && reflect.DeepEqual(b.published[same], b.want[same]) {
		same++
	}
	if got, want := b.published[same:], b.want[same:]; len(got)+len(want) > 0 {
		b.t.Errorf("seed %d, after %d transitions:\n got %+v\nwant %+v\nrules %q",
			seed, same, got[:min(1, len(got))], want[:min(1, len(want))], rules)
	}
}
