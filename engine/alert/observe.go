package alert

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/text"
)

// Observation says how readings came in.
type Observation struct {
	Tick        int64 // the clock of the entry, µs; 0 = unknown: no reading is too old
	Future      int64 // a reading of a key that is later than Tick + Future is from before the clock was set back; 0 = no bound
	MaxAge      int64 // readings older than Tick - MaxAge are history; 0 = no bound
	Replayed    bool  // backlog: all of them are history
	NoDataAfter int64 // an alert ends that long after the last reading of its key; 0 = never
	StuckClocks bool  // live rows that keep repeating an old time count as of Tick

	// Agent says who sent row i; nil = nobody knows, as of the rows of a table.
	Agent func(i int) string
	// Timely reports that rows of an event time arrived in time and have only waited in a table; nil = none did.
	Timely func(at int64) bool
	// Delayed names the agent whose outage has delayed row i, or ""; nil = none.
	Delayed func(i int) string
	// Overtakes reports whether the live readings of an agent overtake its backlog; nil = those of none do.
	Overtakes func(agent string) bool
	// Hidden reports a row that its table leaves out, which clears the alert; nil = none.
	Hidden    func(i int) bool
	WhyHidden string
	Holds     int64 // µs for which tables hold a live row back
	// Reading appends the reading behind row i, for Reevaluate; nil = it is not wanted again.
	Reading func(dst []byte, i int) []byte
	Needed  bool // the rule judges by it as time passes: MaxKeptBytes is for the others
}

// clockError notes a live reading with the old time t, and returns how far its clock is behind; 0 = not proven.
func (o *Observation) clockError(l *lag, t int64) int64 {
	if o.StuckClocks {
		return l.seeStuck(o.Tick-t, o.Tick)
	}
	return l.see(o.Tick-t, o.Tick)
}

// mayBeBacklog reports rows of a table, whose lane is unknown, in an entry that brings a backlog.
func (o *Observation) mayBeBacklog() bool { return o.Agent == nil && o.Delayed != nil }

// view is a batch with the columns that a rule needs.
type view struct {
	by            []*column.Column
	time          *column.Column
	cond, resolve *column.Column
	value, limit  *column.Column
	number        *column.Column // value, unless that has been turned into text
	extra         []*column.Column

	third, episodes bool // of the Set, asked once per batch
}

func columnOf(b *column.Batch, name string) *column.Column {
	for i, f := range b.Schema.Fields {
		if f.Name == name && b.Cols[i] != nil {
			return b.Cols[i]
		}
	}
	panic(fmt.Sprintf("alert: the rows for a rule have no column %q: they do not come from Select", name))
}

func (r *ruleState) view(b *column.Batch) view {
	find := func(name string) *column.Column { return columnOf(b, name) }
	v := view{time: find(TimeColumn), cond: find(CondColumn), resolve: find(ResolveColumn), value: find(ValueColumn), limit: find(LimitColumn)}
	v.number = v.value
	for _, name := range r.c.by {
		v.by = append(v.by, find(name))
	}
	for _, name := range r.c.extra {
		v.extra = append(v.extra, find(name))
	}
	return v
}

// informs reports whether a row can change the state of an alert.
func (v *view) informs(i int) bool { return truth(v.cond, i) != null || truth(v.resolve, i) == yes }

// hide makes some rows clear their alerts.
func (v *view) hide(rows int, hidden func(i int) bool) {
	if hidden == nil {
		return
	}
	cond, resolve := column.New(flagType, rows), column.New(flagType, rows)
	for i := range rows {
		if hidden(i) {
			cond.Append(column.Bool(false))
			resolve.Append(column.Bool(true))
		} else {
			cond.Append(v.cond.Datum(i))
			resolve.Append(v.resolve.Datum(i))
		}
	}
	v.cond, v.resolve = cond, resolve
}

// Disordered is Stats().Disordered.
func (s *Set) Disordered() uint64 { return s.stats.Disordered }

func truth(c *column.Column, i int) tri {
	switch {
	case c.IsNull(i):
		return null
	case c.I64[i] != 0:
		return yes
	}
	return no
}

// Observe evaluates the rows of Select's query, in order of arrival, and
// returns the transitions in that order.
func (s *Set) Observe(rule int, rows *column.Batch, obs Observation) []Transition {
	if rows.Len == 0 {
		return nil
	}
	r := s.rules[rule]
	v := r.view(rows)
	v.third, v.episodes = s.third(), s.episodes()
	v.hide(rows.Len, obs.Hidden)
	oldest, newest := int64(unset), int64(never)
	if obs.Tick > 0 && obs.MaxAge > 0 {
		oldest = obs.Tick - obs.MaxAge
	}
	if obs.Tick > 0 && obs.Future > 0 {
		newest = obs.Tick + obs.Future
	}
	s.stats.Rows += uint64(rows.Len)
	sender, agent := "", int32(0)
	hasNullTimes, remembers := v.time.HasNulls(), s.remembers(r)
	for i := range rows.Len {
		if hasNullTimes && v.time.IsNull(i) {
			s.stats.NoTime++
			continue
		}
		k := r.known(v.by, i)
		if k < 0 {
			if k = s.find(r, &v, i); k < 0 {
				continue
			}
		}
		if r.views != nil {
			r.changing(k)
		}
		if obs.Agent != nil {
			if name := obs.Agent(i); name != sender {
				if sender, agent = name, r.keys[k].agent; r.agents[agent] != name { // a device rarely changes its agent
					agent = r.agentNumber(name)
				}
			}
		}
		key, t := &r.keys[k], v.time.I64[i]
		waited := (obs.Replayed || t < oldest) && obs.Timely != nil && t >= key.decided && obs.Timely(t)
		if t < oldest && !obs.Replayed {
			if by := obs.clockError(&key.lag, t); by > 0 {
				if t += by; sender != "" { // else it is a row of a window, which is always old
					s.stats.Behind++
				}
			}
		} else if key.lag.since != 0 && !obs.Replayed {
			key.lag = lag{} // it was late for once
		}
		r.trace(k, v.value, i, t, !obs.Replayed)
		overtaken := t < key.last && key.last <= newest && v.episodes && obs.mayBeBacklog()
		if waited {
			t = max(t, oldest, key.last) // the clock of the rule has moved on
		} else if obs.Replayed || t < oldest || overtaken {
			s.backlog(r, k, &v, i, &obs)
			s.postpone(r, k, &v, i, &obs)
			continue
		}
		if t < key.last {
			if key.last <= newest {
				s.stats.Disordered++
				continue
			}
			s.setBack(r, k, t)
		}
		if obs.Agent != nil || !v.third { // of a table's row, Sight knows the agent
			r.sentBy(k, agent)
		}
		s.live(r, k, &v, i, t, &obs)
		if remembers && !key.active() {
			r.remember(k, &v, i)
		}
	}
	return s.take()
}

// setBack continues a key at t, after the clock was set back.
func (s *Set) setBack(r *ruleState, k int32, t int64) {
	s.finishMerge(r, k)
	key := &r.keys[k]
	key.setBack(t, r.w)
	r.said(k).setBack(t)
	if s.episodes() && key.past >= 0 && r.pastOf(k).last > t {
		r.pastOf(k).setBack(t, r.w.past())
	}
}

// live evaluates a current reading, which counts as of t.
func (s *Set) live(r *ruleState, k int32, v *view, i int, t int64, obs *Observation) {
	key := &r.keys[k]
	cond := truth(v.cond, i)
	if obs.Overtakes != nil && obs.Overtakes(r.agents[key.agent]) {
		s.overtake(r, k, t, cond, obs)
	}
	if v.third && r.decides(key, v, i, cond) {
		key.decide(v.time.I64[i], cond)
	}
	if obs.Reading != nil && cond != null {
		s.buf = obs.Reading(s.buf[:0], i)
		s.keep(r, k, s.buf, obs.Needed)
	}
	if obs.Hidden != nil && obs.Hidden(i) {
		s.end(r, k, t, obs.WhyHidden)
	}
	if t < key.due && cond != yes && (key.state == inactive || key.state == resolved) {
		key.last = t // by far the most readings: nothing changes
		if r.w.absent > 0 {
			key.due = key.deadline(r.w)
			r.schedule(k)
		}
	} else {
		s.read(r, k, v, i, t, cond, obs.NoDataAfter)
	}
	if r.mergeOf(k) != nil {
		s.enqueueReading(r, k, v, i, t, liveReading)
	}
}

// remembers reports a rule whose alert for silence says more than its key: no reading brings the name or the site of the device then.
func (s *Set) remembers(r *ruleState) bool {
	return r.w.absent > 0 && (len(r.c.extra) > 0 || r.c.Expr == "" && r.c.Value != "") && s.second()
}

// remember keeps that of a device that is well. With expr, the value stays the one with which its last alert ended.
func (r *ruleState) remember(k int32, v *view, i int) {
	if r.c.Expr == "" {
		keepTexts(r.text(k), v, i)
	} else {
		keepExtra(r.text(k), v, i)
	}
}

// read evaluates one live reading in full.
func (s *Set) read(r *ruleState, k int32, v *view, i int, t int64, cond tri, noDataAfter int64) {
	key := &r.keys[k]
	s.pass(r, k, t)
	key.hear(t, noDataAfter, r.w)
	s.evaluate(r, k, v, i, t, cond, "")
}

// pass lets time pass for a key up to a reading. Its agent is back.
func (s *Set) pass(r *ruleState, k int32, t int64) {
	if key := &r.keys[k]; key.check != 0 {
		if _, byNoData := key.next(r.w); byNoData {
			key.check = never // its device did send
		} else {
			key.check = 0
		}
		key.due = key.deadline(r.w)
	}
	for r.keys[k].due < t {
		s.elapse(r, k)
	}
}

// elapse does what is due for a key.
func (s *Set) elapse(r *ruleState, k int32) {
	key := &r.keys[k]
	if key.calm() {
		s.steady(r, k)
		return
	}
	w := r.w
	w.stays = s.stays(r)
	at, why := key.elapse(w)
	if key.state == noData {
		why = s.away(r, key, at)
	}
	s.emit(r, k, &key.machine, at, false, why)
}

// stays reports whether alerts of a rule go on when nothing more is heard.
func (s *Set) stays(r *ruleState) bool {
	return s.second() && (s.Fades == nil || !s.Fades(slices.Index(s.rules, r)))
}

// steady says how an alert is that flapped.
func (s *Set) steady(r *ruleState, k int32) {
	key := &r.keys[k]
	times := key.flaps
	key.flaps = 0
	s.report(r, k, &key.machine, key.at, false, fmt.Sprintf("calm for %s, after it had fired %d times", formatDuration(FlapCalm), times))
	key.due = key.deadline(r.w)
}

// evaluate changes the state of a key by row i at time t.
func (s *Set) evaluate(r *ruleState, k int32, v *view, i int, t int64, cond tri, why string) {
	if s.tells(r, cond, &r.keys[k].machine) {
		s.describe(r.text(k), &r.keys[k].machine, v, i)
	}
	s.change(r, k, t, t, cond, truth(v.resolve, i), why)
}

// change applies the conditions of a reading at time t. An episode that it starts dates from since.
func (s *Set) change(r *ruleState, k int32, t, since int64, cond, resolve tri, why string) {
	key := &r.keys[k]
	mayStart, was := r.c.Limit == 0 || r.active < r.c.Limit, key.active()
	if key.read(t, cond, resolve, r.c.Resolve != "", r.w, mayStart) {
		s.stats.Limited++
	}
	if !was && key.active() {
		key.episode = since
		if since < t && key.past >= 0 {
			key.setOffTotal(r.pasts[key.past].off().total)
		}
	}
	if r.w.hold > 0 {
		s.emit(r, k, &key.machine, t, false, why) // pending is emitted even when it fires at once later
	}
	s.emit(r, k, &key.machine, t, false, cmp.Or(key.settle(t, r.w), why))
	if r.c.severity >= 0 {
		s.worse(r, k, t)
	}
	r.schedule(k)
}

// tells reports whether the texts of an alert are about this reading. An event is told as it was: readings for which expr is not true come
// after it. Before level 2 they changed its texts.
func (s *Set) tells(r *ruleState, cond tri, m *machine) bool {
	event := r.w.alone && s.second()
	return cond == yes || m.active() && !event
}

// keepTexts keeps the value and the further columns of a reading, without allocating when they are as before. A reading that has none,
// such as a position between two counts, leaves the last ones.
func keepTexts(tx *texts, v *view, i int) {
	tx.value, tx.limit = keep(tx.value, v.value, i), keep(tx.limit, v.limit, i)
	keepExtra(tx, v, i)
}

func keepExtra(tx *texts, v *view, i int) {
	if len(tx.extra) != len(v.extra) {
		tx.extra = make([]string, len(v.extra))
	}
	for j, c := range v.extra {
		tx.extra[j] = keep(tx.extra[j], c, i)
	}
}

func keep(old string, c *column.Column, i int) string {
	if c.IsNull(i) {
		return old
	}
	if s := text.Of(c.Type, c.Datum(i)); s != old {
		return strings.Clone(clip(s))
	}
	return old
}

// find looks up the key of row i by its by values, making it when it is new; -1 when there is no room.
func (s *Set) find(r *ruleState, v *view, i int) int32 {
	buf := r.pack(v, i)
	k, ok := r.index[string(buf)]
	if !ok {
		if len(r.keys) >= s.opt.MaxKeys {
			s.stats.Evicted += uint64(r.evict())
			s.weigh()
		}
		if len(r.keys) >= s.opt.MaxKeys {
			s.stats.Refused++
			return -1
		}
		k = r.add(r.group.intern(buf))
		s.kept++ // its length in lasts
	}
	r.cache.put(v.by, i, k)
	return k
}

// pack makes the packed by values of row i; they are valid until the next call.
func (r *ruleState) pack(v *view, i int) []byte {
	buf := r.cache.buf[:0]
	for _, c := range v.by {
		if c.IsNull(i) {
			buf = append(buf, 0)
			continue
		}
		buf = pack(buf, text.Of(c.Type, c.Datum(i)))
	}
	r.cache.buf = buf
	return buf
}

// maxCachedCodes bounds the table of a codeCache, in codes.
const maxCachedCodes = 1 << 20

// codeCache remembers which key a dictionary code or an integer was, so that
// nothing is packed and hashed for a known key of one by column. A code is
// only a guess: the text is compared, since another batch may bring another dictionary.
type codeCache struct {
	codes []int32 // key + 1 by code
	ints  map[int64]int32
	buf   []byte
}

// known returns the key of row i, or -1 when it has to be looked up.
func (r *ruleState) known(by []*column.Column, i int) int32 {
	if len(by) != 1 || by[0].IsNull(i) {
		return -1
	}
	switch col := by[0]; {
	case col.Type.Kind == column.String:
		code := col.Codes[i]
		if uint64(code) >= uint64(len(r.cache.codes)) {
			return -1
		}
		k := r.cache.codes[code] - 1
		if k < 0 {
			return -1
		}
		text, packed := col.Dict.Values[code], r.packed[k]
		if head := len(packed) - len(text); head == uvarintLen(len(text)+1) && packed[head:] == text {
			return k
		}
	case col.Type.Kind.IsIntegral():
		if k, ok := r.cache.ints[col.I64[i]]; ok {
			return k
		}
	}
	return -1
}

func uvarintLen(v int) int {
	n := 1
	for ; v >= 0x80; v >>= 7 {
		n++
	}
	return n
}

func (c *codeCache) put(by []*column.Column, i int, k int32) {
	if len(by) != 1 || by[0].IsNull(i) {
		return
	}
	switch col := by[0]; {
	case col.Type.Kind == column.String:
		code := int(col.Codes[i])
		if code >= maxCachedCodes {
			return
		}
		for len(c.codes) <= code {
			c.codes = append(c.codes, 0)
		}
		c.codes[code] = k + 1
	case col.Type.Kind.IsIntegral():
		if c.ints == nil {
			c.ints = map[int64]int32{}
		}
		c.ints[col.I64[i]] = k
	}
}
