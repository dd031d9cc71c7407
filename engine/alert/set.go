package alert

import (
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"signalbox/engine/deadline"
	"signalbox/engine/lists"
)

// DefaultMaxKeys is how many keys a rule keeps state for.
const DefaultMaxKeys = 1_000_000

// Options bound the state of a Set.
type Options struct {
	// MaxKeys is the most keys of one rule. When it is reached, the keys that
	// never had an alert and had no data for longest are forgotten; if there are none, new keys are
	// not evaluated. Both are counted. 0 = DefaultMaxKeys.
	MaxKeys int
	// MaxKeptBytes bounds the last readings that are kept to judge them anew when a rule changes. Beyond it a changed rule
	// counts for a device with its next reading. 0 = DefaultMaxKeptBytes.
	MaxKeptBytes int
}

// Stats counts what the rules of a Set did since it was made; it is not part of the state.
type Stats struct {
	Rows       uint64 // readings observed
	Keys       int    // keys with state now
	Active     int    // alerts pending or firing now
	Disordered uint64 // readings older than the last evaluated one of their key: no effect
	Historical uint64 // readings replayed or too old: history only
	Behind     uint64 // readings of devices whose clock is behind: they counted as if it were right
	Limited    uint64 // true readings that could not start an alert because of the rule's limit
	Evicted    uint64 // keys forgotten because of MaxKeys
	Refused    uint64 // readings of new keys not evaluated because of MaxKeys
	NoTime     uint64 // readings with NULL time
	TooLong    uint64 // readings beyond MaxReadingBytes, which are not evaluated again
	NoRoom     uint64 // likewise beyond MaxKeptBytes
}

// Set evaluates a list of rules. It is not safe for concurrent use.
type Set struct {
	// Heard says up to when an agent has sent everything for a rule; nil = nobody knows of agents.
	Heard func(rule int, agent string) int64
	// Present reports that all agents of a rule are there; nil = nobody knows.
	Present func(rule int) bool
	// Level is the feature level of the engine; nil = the newest.
	Level func() int
	// Episodes reports whether engine.FeatureAlertEpisodes is enabled; nil = it is not.
	Episodes func() bool
	// Clocked reports whether a rule uses now(), and so judges devices that send nothing; nil = none does.
	Clocked func(rule int) bool
	// Owes reports whether an agent has readings from before a time that it has not delivered; nil = none has.
	Owes func(rule int, agent string, before int64) bool
	// Fades reports whether the alerts of a rule end when no data comes; nil = never. Before level 2 they always do.
	Fades  func(rule int) bool
	Oldest int64 // µs: readings from before are history when they come now

	opt    Options
	rules  []*ruleState
	groups map[string]*keyGroup
	stats  Stats
	out    []Transition
	url    string // see SetExternalURL
	kept   int    // bytes of the lasts of all rules
	buf    []byte // of a reading

	silences    Silences // never changed in place
	lastSilence uint64   // ID
}

// second reports whether feature level 2 has begun.
func (s *Set) second() bool { return s.Level == nil || s.Level() >= 2 }

// NewSet compiles rules. The error names the rule that is wrong.
func NewSet(rules []Rule, opt Options) (*Set, error) {
	if opt.MaxKeys <= 0 {
		opt.MaxKeys = DefaultMaxKeys
	}
	if opt.MaxKeptBytes <= 0 {
		opt.MaxKeptBytes = DefaultMaxKeptBytes
	}
	s := &Set{opt: opt}
	seen := map[[2]string]bool{}
	for _, r := range rules {
		if err := r.Validate(); err != nil {
			return nil, err
		}
		if id := [2]string{r.Group, r.Name}; seen[id] {
			return nil, fmt.Errorf("group %q, rule %q: given twice", r.Group, r.Name)
		} else {
			seen[id] = true
		}
		c, err := compile(r)
		if err != nil {
			return nil, err
		}
		s.rules = append(s.rules, newRuleState(c))
	}
	s.regroup()
	return s, nil
}

// Rules returns the rules in order; their index is what Observe takes.
func (s *Set) Rules() []Rule {
	return lists.Map(s.rules, func(r *ruleState) Rule { return r.c.Rule })
}

// By returns the labels that identify an alert of a rule; do not modify.
func (s *Set) By(rule int) []string { return s.rules[rule].c.by }

// Stats returns the counters.
func (s *Set) Stats() Stats {
	st := s.stats
	for _, r := range s.rules {
		st.Keys += len(r.keys)
		st.Active += r.active
	}
	return st
}

// Replace changes the rules. A rule with the same group, name and by keeps its
// alerts; the firing alerts of rules that are gone are resolved at the given event time.
func (s *Set) Replace(rules []Rule, at int64) ([]Transition, error) {
	next, err := NewSet(rules, s.opt)
	if err != nil {
		return nil, err
	}
	s.out = nil
	for _, old := range s.rules {
		old.disown()
		i := slices.IndexFunc(next.rules, func(r *ruleState) bool { return r.c.Group == old.c.Group && r.c.Name == old.c.Name })
		if i >= 0 && slices.Equal(next.rules[i].c.by, old.c.by) {
			next.rules[i].adopt(old, s.second(), s.episodes())
			continue
		}
		why := "the rule was removed"
		if i >= 0 {
			why = "the rule names its alerts by other columns now"
		}
		for k := range old.keys {
			s.end(old, int32(k), at, why)
			s.finishMerge(old, int32(k))
		}
	}
	s.rules = next.rules
	s.regroup()
	s.SetExternalURL(s.url)
	s.weigh()
	return s.take(), nil
}

// SetExternalURL says under which address people open the page: $externalURL in templates.
func (s *Set) SetExternalURL(url string) {
	s.url = url
	for _, r := range s.rules {
		c := *r.c // read views have the other one
		c.url = url
		r.c = &c
	}
}

// take returns the transitions collected and forgets them.
func (s *Set) take() []Transition {
	out := s.out
	s.out = nil
	return out
}

// key is the state of one alert of a rule.
type key struct {
	machine
	seq    uint64
	queued int64 // earliest entry in the timer heap
	text   int32 // index in texts, -1 = none
	past   int32 // index in pasts, -1 = none
	agent  int32 // index in agents: who sent the last reading
	lag    lag

	decided  int64    // event time of the newest reading that decides, see ruleState.decides
	verdict  *verdict // that reading, if it is of a backlog and still to be evaluated
	preceded int64    // what decided was before the current episode
}

// texts are what a transition by time shows: the value and further columns of the last reading that mattered.
type texts struct {
	value    string
	limit    string
	severity string // with which people were notified last; "" = it never changes
	extra    []string
	why      string // Transition.Reason of the last transition
	ack      *Ack   // who takes care of the alert; never changed in place
	course
}

func (t *texts) empty() bool {
	noReading := t.value == "" && t.limit == "" && len(t.extra) == 0
	return noReading && t.severity == "" && t.why == "" && t.ack == nil && t.course.empty()
}

// ruleState is the state of one rule: dense keys, found by their packed by values.
type ruleState struct {
	c        *compiled
	w        timing
	index    map[string]int32
	packed   []string
	keys     []key
	texts    []texts
	pasts    []past
	lasts    lasts
	group    *keyGroup
	traceOf  []int32       // by key: index in group.traces
	timers   deadline.Heap // of keys
	awaiting []int32       // keys that may have a verdict or an open episode, ascending
	clock    int64
	progress Progress
	agents   []string         // the first is "", nobody; never changed in place
	numbers  map[string]int32 // of agents, nil = not made yet
	active   int
	cache    codeCache
	views    []*ruleView // what must see keys before they change

	merges    int     // pasts that are merging
	freePasts []int32 // pasts that belong to no key
}

func newRuleState(c *compiled) *ruleState {
	return &ruleState{c: c, w: c.timing(), index: map[string]int32{}, clock: unset, agents: []string{""}}
}

// adopt takes over the keys of an older version of the rule; deadlines follow the new durations. With byName, columns that both
// versions show keep their texts: a silent device does not send them again.
func (r *ruleState) adopt(old *ruleState, byName, episodes bool) {
	r.index, r.packed, r.keys, r.texts, r.pasts, r.clock, r.active, r.progress, r.agents, r.lasts = old.index, old.packed, old.keys, old.texts, old.pasts, old.clock, old.active, old.progress, old.agents, old.lasts
	r.w.since = old.w.since
	r.merges, r.freePasts = old.merges, old.freePasts
	for i := range r.texts {
		if slices.Equal(r.c.extra, old.c.extra) {
			break
		}
		was := r.texts[i].extra
		if r.texts[i].extra = nil; byName && len(was) > 0 {
			r.texts[i].extra = lists.Map(r.c.extra, func(name string) string {
				if at := slices.Index(old.c.extra, name); at >= 0 && at < len(was) {
					return was[at]
				}
				return ""
			})
		}
	}
	for i := range r.pasts {
		if !episodes || !slices.Equal(r.c.extra, old.c.extra) {
			r.pasts[i].dropExtra()
		}
		r.pasts[i].due = r.pasts[i].deadline(r.w.past())
	}
	for k := range r.keys {
		r.keys[k].due, r.keys[k].queued = r.keys[k].deadline(r.w), never
		if r.c.Expr != old.c.Expr || r.c.Resolve != old.c.Resolve || !slices.Equal(r.c.extra, old.c.extra) {
			r.keys[k].verdict = nil
		}
		r.await(int32(k))
		r.schedule(int32(k))
	}
}

// schedule makes sure that the heap holds an entry at or before the key's deadline.
func (r *ruleState) schedule(k int32) {
	key := &r.keys[k]
	if key.due < key.queued {
		key.queued = key.due
		r.timers.Push(key.due, k)
	}
}

// add makes the state of a new key.
func (r *ruleState) add(packed string) int32 {
	k := int32(len(r.keys))
	r.index[packed] = k
	r.packed = append(r.packed, packed)
	r.lasts.add(k)
	r.keys = append(r.keys, key{machine: newMachine(), queued: never, text: -1, past: -1})
	return k
}

// evict forgets the quarter of the keys that never had an alert and had no data for longest, and returns how many.
func (r *ruleState) evict() int {
	var idle []int32
	for k := range r.keys {
		if r.keys[k].seq == 0 && !r.keys[k].active() && r.keys[k].past < 0 {
			idle = append(idle, int32(k))
		}
	}
	slices.SortFunc(idle, func(a, b int32) int {
		if d := cmp.Compare(r.keys[a].last, r.keys[b].last); d != 0 {
			return d
		}
		return int(a - b)
	})
	drop := idle[:min(len(idle), len(r.keys)/4+1)]
	r.disown()
	gone := make([]bool, len(r.keys))
	for _, k := range drop {
		gone[k] = true
	}
	r.timers, r.cache, r.awaiting = nil, codeCache{}, nil
	r.group.reset()
	n, kept, readings := int32(0), make([]texts, 0, len(r.texts)), lasts(nil)
	for k := range r.keys {
		if gone[k] {
			delete(r.index, r.packed[k])
			continue
		}
		r.keys[n], r.packed[n] = r.keys[k], r.packed[k]
		r.index[r.packed[n]] = n
		r.keys[n].queued = never
		if t := r.keys[n].text; t >= 0 {
			r.keys[n].text = int32(len(kept))
			kept = append(kept, r.texts[t])
		}
		readings.add(n)
		readings.put(n, r.lasts.of(int32(k)))
		n++
	}
	r.texts, r.lasts = kept, readings
	clear(r.packed[n:])
	r.keys, r.packed = r.keys[:n], r.packed[:n]
	for k := range r.keys {
		r.await(int32(k))
		r.schedule(int32(k))
	}
	return len(drop)
}

// said returns the texts of a key to read them. A read view may be reading the key.
func (r *ruleState) said(k int32) *texts {
	if r.keys[k].text < 0 {
		return &texts{}
	}
	return &r.texts[r.keys[k].text]
}

// text returns the texts of a key, making room when it has none.
func (r *ruleState) text(k int32) *texts {
	if r.keys[k].text < 0 {
		r.keys[k].text = int32(len(r.texts))
		r.texts = append(r.texts, texts{})
	}
	return &r.texts[r.keys[k].text]
}

// end ends the alert of a key for another reason than a reading. A device without data is forgotten until it sends again.
func (s *Set) end(r *ruleState, k int32, at int64, why string) {
	key := &r.keys[k]
	if key.emitted == inactive || key.emitted == resolved {
		return
	}
	r.changing(k)
	was := key.emitted
	if was == noData {
		was, key.last = key.prior, unset
	}
	key.state, key.clearing = resolved, false
	if was != firing {
		key.state = inactive
	}
	s.emit(r, k, &key.machine, at, false, why)
	r.enqueue(k, waiting{kind: liveStop, at: key.at, texts: texts{why: why}})
	key.due = key.deadline(r.w)
	r.schedule(k)
}

// emit appends the transition of a machine whose state differs from the one emitted last.
func (s *Set) emit(r *ruleState, k int32, m *machine, at int64, historical bool, why string) {
	if m.state != m.emitted {
		s.report(r, k, m, at, historical, why)
	}
}

func (s *Set) report(r *ruleState, k int32, m *machine, at int64, historical bool, why string) {
	key := &r.keys[k]
	if m.state == firing && m.emitted != firing && m.emitted != noData && !historical {
		m.flap(max(m.at, at))
	}
	if m.flaps >= FlapLimit && why == "" {
		why = fmt.Sprintf("it flaps: it fired %d times, never %s apart", m.flaps, formatDuration(FlapCalm))
	}
	m.at = max(m.at, at)
	tr := Transition{ID: r.c.id(r.packed[k]), Episode: m.episode, Group: r.c.Group, Rule: r.c.Name,
		From: phaseStates[m.emitted], To: phaseStates[m.state], At: m.at, Reason: why, Historical: historical}
	if m.flaps >= FlapLimit {
		tr.Flaps = int(m.flaps)
	}
	if !historical {
		m.due = m.deadline(r.w) // it may flap now, or no more
	}
	if !historical {
		was, is := wasActive(m), m.active()
		if is && !was {
			r.active++
		} else if was && !is {
			r.active--
		}
	}
	var tx *texts
	if historical {
		tx = &r.pasts[key.past].texts
	} else {
		tx = r.text(k)
	}
	tx.why = why
	tr.Value, tr.Limit = tx.shown(m), tx.limit
	if s.episodes() {
		if !historical {
			r.noteRecord(k, &tr)
		}
		tr.Incident = tx.record(&tr, m)
		tr.Incident.Late = historical && (r.c.NotifyLate || tx.wasPending)
	}
	if !m.active() {
		tx.ack = nil
	}
	tr.Labels, tr.Annotations = r.c.expand(r.packed[k], tx, s.second())
	tx.final = nil
	if tr.From == Firing && tr.To == Resolved && s.remembers(r) && s.episodes() {
		tx.final = tr.Annotations
	}
	if r.c.severity >= 0 && !historical {
		tx.keepSeverity(tr.Labels, m.state == firing || m.state == noData && !m.active() && s.remembers(r))
	}
	m.emitted = m.state
	if historical && r.mergeOf(k) != nil {
		s.reconcile(r, k, tr)
	} else {
		s.publish(r, k, tr)
	}
}

// keepSeverity lets an alert end with the severity that people know.
func (t *texts) keepSeverity(labels []Label, fires bool) {
	i := slices.IndexFunc(labels, func(l Label) bool { return l.Name == SeverityLabel })
	if fires || t.severity == "" {
		t.severity = labels[i].Value
	}
	labels[i].Value = t.severity
}

// worse reports an alert again whose severity has changed. Whoever took care of it did so for another one.
func (s *Set) worse(r *ruleState, k int32, t int64) {
	key := &r.keys[k]
	if key.state != firing || key.emitted != firing {
		return
	}
	tx := r.text(k)
	labels, _ := r.c.expand(r.packed[k], tx, false)
	for _, l := range labels {
		switch {
		case l.Name != SeverityLabel || l.Value == tx.severity:
		case key.flaps >= FlapLimit: // people hear how it is when it is calm
			key.at = max(key.at, t)
			key.due = key.deadline(r.w)
		default:
			key.flap(t)
			tx.ack = nil
			s.report(r, k, &key.machine, t, false, "severity was "+tx.severity+" before")
		}
	}
}

// wasActive reports whether the state emitted last counts as active.
func wasActive(m *machine) bool {
	if m.emitted == noData {
		return m.prior == pending || m.prior == firing
	}
	return m.emitted == pending || m.emitted == firing
}

// id is the hex of hash(group, rule, by values sorted by label).
func (c *compiled) id(packed string) string {
	var b []byte
	for _, s := range [...]string{c.Group, c.Name} {
		b = binary.AppendUvarint(b, uint64(len(s)))
		b = append(b, s...)
	}
	values := c.byLabels(packed)
	for _, l := range values {
		b = binary.AppendUvarint(b, uint64(len(l.Name)))
		b = append(b, l.Name...)
		b = binary.AppendUvarint(b, uint64(len(l.Value)))
		b = append(b, l.Value...)
	}
	sum := xxh3.Hash128(b).Bytes()
	return hex.EncodeToString(sum[:])
}

// byLabels returns the by columns of a packed key as labels, sorted by name. NULL is the empty label.
func (c *compiled) byLabels(rest string) []Label {
	out := make([]Label, 0, len(c.by)+len(c.labels))
	for _, name := range c.by {
		n, w := binary.Uvarint([]byte(rest[:min(len(rest), binary.MaxVarintLen64)]))
		rest = rest[w:]
		if n == 0 { // NULL
			out = append(out, Label{name, ""})
			continue
		}
		out = append(out, Label{name, rest[:n-1]})
		rest = rest[n-1:]
	}
	sortLabels(out)
	return out
}

// expand makes the labels and annotations of an alert. With signs, an annotation that was cut off shows it.
func (c *compiled) expand(packed string, tx *texts, signs bool) (labels, annotations []Label) {
	labels = c.byLabels(packed)
	seen := map[string]string{}
	for _, l := range labels {
		seen[l.Name] = l.Value
	}
	for i, name := range c.extra {
		if i < len(tx.extra) {
			seen[name] = tx.extra[i]
		}
	}
	d := newData(seen, tx.value, c.url)
	var own []Label
	for i, l := range c.Labels {
		text, _ := run(c.labels[i], l.Value, d)
		own = append(own, Label{l.Name, text})
	}
	labels = overlay(labels, own)
	for i, l := range c.Annotations {
		text, whole := run(c.annotations[i], l.Value, d)
		if !whole && signs {
			text = withSign(text)
		}
		annotations = append(annotations, Label{l.Name, text})
	}
	return labels, annotations
}

// pack appends the text of one by value: its length + 1, then the text; 0 is NULL.
func pack(dst []byte, text string) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(text))+1)
	return append(dst, text...)
}

// Advance moves the clock of every key to the given event time: durations that
// ended before it (for, keep_firing_for, absent_for) take effect, in order of
// event time, rule and id. A clock that goes back undoes nothing, and counts from there.
func (s *Set) Advance(clock int64) []Transition {
	for i := range s.rules {
		s.advance(i, clock)
	}
	return s.sorted()
}

// AdvanceRule is Advance for one rule: the watermark of its own stream.
func (s *Set) AdvanceRule(rule int, clock int64) []Transition {
	s.advance(rule, clock)
	return s.sorted()
}

func (s *Set) sorted() []Transition {
	out := s.take()
	slices.SortStableFunc(out, func(a, b Transition) int {
		if d := cmp.Compare(a.At, b.At); d != 0 {
			return d
		}
		return strings.Compare(a.Group+"\x00"+a.Rule+"\x00"+a.ID, b.Group+"\x00"+b.Rule+"\x00"+b.ID)
	})
	return out
}

func (s *Set) advance(rule int, clock int64) {
	r := s.rules[rule]
	r.clock = clock
	for len(r.timers) > 0 && r.timers[0].At < r.clock {
		t, _ := r.timers.Due(r.clock)
		key := &r.keys[t.N]
		if key.queued != t.At {
			continue // an earlier entry has been looked at since
		}
		r.changing(t.N)
		key.queued = never
		for key.due < r.clock {
			if !s.wait(rule, r, key) {
				s.elapse(r, t.N)
			}
		}
		r.schedule(t.N)
	}
}
