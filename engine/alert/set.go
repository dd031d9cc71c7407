package alert

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"signalbox/internal/feature"
	"signalbox/internal/lists"
)

// defaultMaxKeys is how many keys a rule keeps state for.
const defaultMaxKeys = 1_000_000

// Options bound the state of a Set.
type Options struct {
	// MaxKeys is the maximum number of keys per rule. At the limit, the longest-silent keys that never had an alert are
	// evicted. If there are none, new keys are not evaluated. Stats counts both cases. 0 means defaultMaxKeys.
	MaxKeys int

	// MaxKeptBytes limits the last readings that are kept for re-evaluation when a rule changes. Beyond the limit, a
	// changed rule takes effect for a device only with its next reading. 0 means DefaultMaxKeptBytes.
	MaxKeptBytes int
}

// Stats counts what the rules of a Set have done since it was created. It is not part of a snapshot.
type Stats struct {
	Rows   uint64 // readings observed
	Keys   int    // keys with state now
	Active int    // alerts pending or firing now

	Disordered uint64 // readings ignored because they were older than the last evaluated one of their key
	Historical uint64 // readings that were replayed or too old, and were evaluated as history
	Overtaken  uint64 // historical readings that were recent, but arrived after a newer one of their key
	Repeated   uint64 // readings that repeated a timestamp and its values
	Behind     uint64 // readings whose time was corrected because their device's clock is behind

	Limited uint64 // true readings that could not start an alert because of the rule's limit
	Evicted uint64 // keys forgotten because of MaxKeys
	Refused uint64 // readings of new keys not evaluated because of MaxKeys
	NoTime  uint64 // readings with NULL time
	TooLong uint64 // readings beyond MaxReadingBytes, which are not evaluated again
	NoRoom  uint64 // readings beyond MaxKeptBytes, which are not evaluated again
}

// Set evaluates a list of rules. It is not safe for concurrent use.
type Set struct {
	// Oldest is the event time (µs) before which a reading that arrives now is historical. The caller keeps it current.
	Oldest int64
	// Now is the clock of the log entry (µs), or 0 if it is unknown. The caller keeps it current too.
	Now int64

	env      Environment
	features feature.Set
	opt      Options
	rules    []*ruleState
	groups   map[string]*keyGroup // by the result of groupOf
	stats    Stats

	out       []Transition // collects the transitions of the current call
	url       string       // see SetExternalURL
	keptBytes int          // size in bytes of the kept readings of all rules
	buf       []byte       // scratch space for encoding a reading or a value

	watched map[string]int64 // when each agent first connected; see Watch

	silences    Silences // never changed in place
	lastSilence uint64   // the highest silence ID assigned so far
}

// NewSet compiles rules. The error names the rule that is wrong.
func NewSet(rules []Rule, opt Options) (*Set, error) {
	if opt.MaxKeys <= 0 {
		opt.MaxKeys = defaultMaxKeys
	}
	if opt.MaxKeptBytes <= 0 {
		opt.MaxKeptBytes = DefaultMaxKeptBytes
	}

	s := &Set{opt: opt, watched: map[string]int64{}}
	s.Attach(detached{}, detachedFeatures)

	seen := map[[2]string]bool{}
	for _, r := range rules {
		if err := r.Validate(); err != nil {
			return nil, err
		}
		id := [2]string{r.Group, r.Name}
		if seen[id] {
			return nil, fmt.Errorf("group %q, rule %q: given twice", r.Group, r.Name)
		}
		seen[id] = true

		c, err := compile(r)
		if err != nil {
			return nil, err
		}
		s.rules = append(s.rules, newRuleState(c))
	}

	s.regroup()
	return s, nil
}

// Rules returns the rules in order. A rule's index in the result is the rule argument of Observe and the other methods.
func (s *Set) Rules() []Rule {
	return lists.Map(s.rules, func(r *ruleState) Rule { return r.def.Rule })
}

// By returns the names of the labels that identify an alert of a rule. The caller must not modify them.
func (s *Set) By(rule int) []string { return s.rules[rule].def.by }

// Stats returns the counters.
func (s *Set) Stats() Stats {
	st := s.stats
	for _, r := range s.rules {
		st.Keys += len(r.keys)
		st.Active += r.active
	}
	return st
}

// Replace changes the rules. A rule with the same group, name and by keeps its alerts, and so does one that is only
// renamed. The firing alerts of rules that are gone are resolved at the given event time.
func (s *Set) Replace(rules []Rule, at int64) ([]Transition, error) {
	next, err := NewSet(rules, s.opt)
	if err != nil {
		return nil, err
	}
	if s.features.Has(feature.NewestRow) {
		for _, r := range next.rules {
			r.declared = at
		}
	}

	s.out = nil
	for _, old := range s.rules {
		old.detachViews()
		i := slices.IndexFunc(next.rules, old.sameName)
		if i >= 0 && slices.Equal(next.rules[i].def.by, old.def.by) {
			old.settleBefore(&next.rules[i].def.Rule)
			next.rules[i].adopt(old)
			next.rules[i].setHeir(old.def.heir)
			continue
		}

		if i >= 0 && next.rules[i].takeShared(old) {
			continue
		}

		why := "the rule was removed"
		if i >= 0 {
			why = "the rule names its alerts by other columns now"
		} else if r := s.renamedTo(old, next.rules); r != nil {
			r.inherit(old, at)
			why = "the rule was renamed to " + r.def.Name
		}
		old.updateAll(func(*key) bool { return true }, func(a instance) {
			a.end(at, why)
			a.recovery.finishMerge(a)
			a.finishJournal(at)
		})
	}

	s.rules = next.rules
	s.regroup()
	s.SetExternalURL(s.url)
	s.recountKeptBytes()
	return s.takeTransitions(), nil
}

// settleBefore settles the journals if an edit changes the rule's timers, so that a replay does not apply the new
// durations to episodes that are over.
func (r *ruleState) settleBefore(next *Rule) {
	was := &r.def.Rule
	if was.For == next.For && was.KeepFiringFor == next.KeepFiringFor && was.AbsentFor == next.AbsentFor && was.Resolve == next.Resolve {
		return
	}

	r.updateAll(func(k *key) bool { return k.journal != nil && !k.journal.unsettled() }, func(a instance) {
		j := a.journal
		until := min(r.clock, a.frontier())
		if until != unset {
			until -= a.skew()
		}

		// An input without an effect makes the replay run the timers up to its time.
		j.insert(input{kind: inputFade, at: until, from: unset})
		a.settle(len(j.inputs))
		j.floor = j.base.Last()
	})
}

// SetExternalURL sets the address of the web UI, which templates read as $externalURL.
func (s *Set) SetExternalURL(url string) {
	s.url = url
	for _, r := range s.rules {
		c := *r.def // Change a copy, because read views share the original.
		c.url = url
		r.def = &c
	}
}

// takeTransitions returns the collected transitions and clears the list.
func (s *Set) takeTransitions() []Transition {
	out := s.out
	s.out = nil
	return out
}

// Advance moves the clock of every key to the given event time. Durations that ended before it (for, keep_firing_for,
// absent_for) take effect, and the transitions are returned in order of event time, rule and ID. If the clock goes
// back, nothing is undone, and time continues from the new value.
func (s *Set) Advance(clock int64) []Transition {
	for _, r := range s.rules {
		r.advance(clock)
	}
	return s.takeSorted()
}

// AdvanceRule is Advance for one rule, whose clock is the watermark of its own sources.
func (s *Set) AdvanceRule(rule int, clock int64) []Transition {
	s.rules[rule].advance(clock)
	return s.takeSorted()
}

// takeSorted is takeTransitions in order of event time, rule and ID.
func (s *Set) takeSorted() []Transition {
	out := s.takeTransitions()
	lists.SortStable(out, func(a, b Transition) int {
		if d := cmp.Compare(a.At, b.At); d != 0 {
			return d
		}
		return strings.Compare(a.Group+"\x00"+a.Rule+"\x00"+a.ID, b.Group+"\x00"+b.Rule+"\x00"+b.ID)
	})
	return out
}

// advance sets the rule's clock, and handles every deadline before it.
func (r *ruleState) advance(clock int64) {
	r.clock = clock
	for len(r.timers) > 0 && r.timers[0].At < clock {
		t, _ := r.timers.Due(clock)
		if r.keys[t.N].queued != t.At {
			continue // The entry is stale: the key has been rescheduled since.
		}

		r.update(t.N, func(a instance) {
			a.queued = never
			for a.dueByRule() < clock {
				a.expire()
			}
		})
	}

	r.reportJoined()
}
