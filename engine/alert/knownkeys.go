package alert

import (
	"cmp"
	"slices"
	"strings"

	"signalbox/engine/column/codec"
	"signalbox/engine/column/text"
	"signalbox/internal/lists"
)

// KnownKey is a key that a rule with absent_for has seen in a replay of history. The running rule takes the key over,
// so that it also detects a device that has not sent anything since the rule was applied.
type KnownKey struct {
	Agent  string  // the agent that sent the last reading; "" if unknown
	Last   int64   // event time of that reading, µs
	Labels []Label // the values of the by columns; Fields does not store them

	packed  string
	reading []byte
	judged  judgement
	delay   delay
	lag     lag
	value   string
	extra   []string
}

// ID identifies the key within its rule.
func (x *KnownKey) ID() string { return x.packed }

// Heard returns when the last reading arrived, in µs. That is later than Last for a feed that is steadily late.
func (x *KnownKey) Heard() int64 { return x.Last + max(0, int64(x.delay.by)) }

// Name returns the key as messages show it.
func (x *KnownKey) Name() string { return keyName(x.Labels) }

func keyName(by []Label) string {
	values := lists.Map(by, func(l Label) string { return l.Value })
	return cmp.Or(text.Visible(strings.Join(values, " ")), "the whole")
}

// Fields encodes or decodes the key for a log entry.
func (x *KnownKey) Fields(f *codec.Fields) {
	f.Pass(&x.packed, &x.Agent, &x.Last, &x.reading, &x.value, &x.extra)
	x.judged.fields(f)
	codec.As[int64](f, &x.delay.by)
	f.Pass(&x.delay.trails, &x.lag.by, &x.lag.since)
}

// KnownKeys lists the keys from which a rule expects readings.
func (s *Set) KnownKeys(rule int) (list []KnownKey) {
	r := s.rules[rule]
	for k := range int32(len(r.keys)) {
		key := &r.keys[k]
		tx := r.peekTexts(k)
		if key.Last() == unset {
			continue
		}

		x := KnownKey{Agent: r.agents[key.agent], Last: key.Last(), Labels: r.def.byLabels(r.packed[k]),
			packed: r.packed[k], reading: slices.Clone(r.lastReadings.of(k)), judged: key.judged,
			delay: key.delay, lag: key.lateness().lag, extra: slices.Clone(tx.extra)}

		if r.def.Expr == "" { // With an expr, the value would be that of an alert that only the replay had.
			x.value = tx.value
		}
		list = append(list, x)
	}
	return list
}

// AddKnown makes a rule expect readings from the listed keys, except those that it has seen itself. An overdue key
// alerts at once. AddKnown returns the added keys that have a kept reading, and those readings.
func (s *Set) AddKnown(rule int, list []KnownKey, now int64, parked func(agent string) bool) ([]int32, [][]byte) {
	r := s.rules[rule]
	since := s.listeningSince()
	var keys []int32
	var readings [][]byte

	for i := range list {
		x := &list[i]
		k := r.admitKnown(x.packed)
		if k < 0 {
			continue
		}

		r.update(k, func(a instance) { a.takeOver(x, now, since, parked(x.Agent)) })
		if len(x.reading) > 0 {
			keys = append(keys, k)
			readings = append(readings, x.reading)
		}
	}
	return keys, readings
}

// admitKnown finds or creates a key about which the rule knows nothing yet. It returns -1 if the rule already knows the
// key, if the key is malformed, or if there is no room.
func (r *ruleState) admitKnown(packed string) int32 {
	k, exists := r.index[packed]
	if exists {
		key := &r.keys[k]
		heard := key.Last() != unset || key.judged.result != resultNone
		if closed := key.seq > 0 || key.cutoff.isSet(); heard || closed {
			return -1
		}
		return k
	}

	if !packedOK(packed, len(r.def.by)) || len(r.keys) >= r.set.opt.MaxKeys {
		return -1
	}
	r.set.keptBytes++ // the length byte of the key's empty reading
	return r.add(r.group.intern([]byte(packed)))
}

// takeOver gives a key the state that a replay found for it. Silence before since does not count.
func (a instance) takeOver(x *KnownKey, now, since int64, parked bool) {
	r := a.rule
	if a.agent == 0 {
		a.agent = r.agentNumber(x.Agent)
	}

	a.delay = x.delay
	if x.lag != (lag{}) {
		a.setLateness(lateness{x.lag, a.lateness().strays})
	}
	a.judged = x.judged
	a.storeReading(x.reading, false)
	if r.remembersTexts() {
		tx := a.texts()
		tx.value = x.value
		tx.extra = x.extra
	}

	if parked {
		a.Park(&r.timing)
	} else {
		since = max(since, now-r.timing.Absent) // No alert may be dated before its rule was applied.
	}
	a.undergo(input{kind: inputExpect, at: since, from: min(x.Last, now)})
}

// listeningSince returns when the cluster last came back up. A new rule has not recorded that, but the older rules
// have.
func (s *Set) listeningSince() (since int64) {
	for _, r := range s.rules {
		since = max(since, r.timing.Since)
	}
	return since
}
