package alert

import (
	"testing"

	"signalbox/engine/alert/alertstate"
	"signalbox/internal/feature"
)

func TestClassify(t *testing.T) {
	const now, last = 1000 * second, 990 * second
	newest := feature.At(5)
	level4 := feature.At(4)
	bus := func(int) string { return "bus" }
	owing := func(string) bool { return true }
	timely := func(int64) bool { return true }
	same, other := func(int) uint32 { return 1 }, func(int) uint32 { return 2 }
	for _, c := range []struct {
		name     string
		features feature.Set
		obs      Observation
		stamp    int64 // s
		cond     tri
		class    class
		at       int64 // s
	}{
		{"current", newest, Observation{}, 999, yes, classLive, 999},
		{"before a backlog", newest, Observation{Agent: bus, Overtakes: owing}, 999, yes, classOvertaking, 999},
		{"held by a table", newest, Observation{Timely: timely, Replayed: true}, 985, yes, classWaited, 990},
		{"old", newest, Observation{}, 900, yes, classBacklog, 900},
		{"from the backlog lane", newest, Observation{Replayed: true}, 995, yes, classBacklog, 995},
		{"of a table, beside a backlog", newest, Observation{Delayed: bus}, 985, yes, classBacklog, 985},
		{"old, in the live lane", newest, Observation{Agent: bus, Overtakes: owing}, 900, yes, classResent, 900},
		{"overtaken", newest, Observation{}, 970, yes, classOvertaken, 970},
		{"overtaken at level 4", level4, Observation{}, 970, yes, classDisordered, 970},
		{"overtaken, without a value", newest, Observation{}, 970, null, classDisordered, 970},
		{"an earlier window", newest, Observation{Windows: true}, 970, yes, classDisordered, 970},
		{"after the last that decided", newest, Observation{}, 985, yes, classLive, 990},
		{"an unchanged repeat", newest, Observation{Fingerprint: same}, 980, yes, classRepeated, 1000},
		{"a changed repeat", newest, Observation{Fingerprint: other}, 980, yes, classLive, 1000},
		{"a changed repeat in a backlog", newest, Observation{Fingerprint: other, Replayed: true},
			980, yes, classBacklog, 980},
	} {
		k := key{machine: alertstate.NewAfter(last), decided: 980 * second}
		k.message.note(980*second, 981*second, same(0), true)
		c.obs.Tick, c.obs.MaxAge = now, 60*second
		classifier := newClassifier(&c.obs, c.features)
		in := classifier.classify(&k, &lag{}, &reading{at: c.stamp * second, cond: c.cond}, "bus")
		if in.class != c.class || in.at != c.at*second {
			t.Errorf("%s: class %d as of %d, want %d as of %d", c.name, in.class, in.at/second, c.class, c.at)
		}
	}
}

func TestTwoEqualOutagesProveNoSlowClock(t *testing.T) {
	const age = 300 * second
	k, l := key{machine: alertstate.New()}, lag{}
	classify := func(now int64, backlog bool) class {
		obs := Observation{Tick: now, MaxAge: 60 * second, Overtakes: func(string) bool { return backlog }}
		c := newClassifier(&obs, feature.At(5))
		return c.classify(&k, &l, &reading{at: now - age, cond: yes}, "bus").class
	}
	for _, now := range []int64{1000 * second, 1310 * second} {
		if got := classify(now, true); got != classResent {
			t.Errorf("the reading that was in flight has class %d at %d", got, now/second)
		}
	}
	classify(2000*second, false)
	if got := classify(2100*second, false); got != classLive {
		t.Errorf("a steadily slow clock gives class %d", got)
	}
	if got := classify(2500*second, true); got != classOvertaking {
		t.Errorf("after an outage, a clock that is known to be slow gives class %d", got)
	}
}
