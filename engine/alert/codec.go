package alert

import (
	"encoding/binary"
	"fmt"

	"github.com/zeebo/xxh3"

	"signalbox/engine/column/codec"
	"signalbox/internal/feature"
)

// snapshotVersion is the newest snapshot format. The version is the first byte of an encoded Set.
//
// Each fields method in this package describes a stored layout once, for both directions: it decodes if f.R is set, and
// encodes otherwise.
const snapshotVersion = 9

// versionWith returns the newest snapshot version that every node with these features can read.
func versionWith(f feature.Set) byte {
	switch {
	case f.Has(feature.AlertReplays):
		return snapshotVersion
	case f.Has(feature.JoinedResults):
		return 8
	case f.Has(feature.AlertCutoffs):
		return 7
	case f.Has(feature.NewestRow):
		return 6
	case f.Has(feature.UnconfirmedAlerts):
		return 5
	case f.Has(feature.AlertEpisodes):
		return 4
	case f.Has(feature.DeviceWatermarks):
		return 3
	}
	return 1
}

// Encode is ReadView.Encode for the current state.
func (s *Set) Encode(dst []byte) []byte {
	s.withView(func(c *ReadView) { dst = c.Encode(dst) })
	return dst
}

func labelFields(f *codec.Fields, lists ...*[]Label) {
	for _, list := range lists {
		codec.List(f, list, func(l *Label) { f.Pass(&l.Name, &l.Value) })
	}
}

func (r *Rule) fields(f *codec.Fields, version byte) {
	f.Pass(&r.Group, &r.Name, &r.From, &r.Time, &r.Expr, &r.Resolve, &r.Value, &r.By, &r.For, &r.KeepFiringFor, &r.AbsentFor)
	codec.As[int64](f, &r.Limit)
	labelFields(f, &r.Labels, &r.Annotations)

	if version >= 3 {
		f.Pass(&r.OnBoard)
	}
	if version >= 4 {
		f.Pass(&r.NotifyLate)
	}
	if version >= 5 {
		f.Pass(&r.Offline)
	}
	if version >= 6 {
		f.Pass(&r.MaxAge)
	}
	if version >= 8 {
		f.Pass(&r.IncludeOverdue)
	}
	if version >= 9 {
		f.Pass(&r.IgnoreLate, &r.IgnoreOverdue, &r.OneAlert, &r.ByDevice)
	}
}

// Fingerprint is equal for rules that derive the same keys and texts from the same readings. It is stored in log
// entries.
func (r *Rule) Fingerprint() uint64 {
	extra := r.extraColumns()
	return xxh3.Hash(codec.Appended(nil, func(f *codec.Fields) {
		f.Pass(&r.From, &r.Time, &r.Expr, &r.Resolve, &r.Value, &r.By, &extra)
	}))
}

// fields encodes or decodes the texts, together with the recovery status m of their episode.
func (t *texts) fields(f *codec.Fields, m *pastStatus, version byte) {
	f.Pass(&t.value, &t.limit, &t.severity, &t.extra, &t.why)
	ackFields(f, &t.ack)
	if version >= 4 {
		t.episodeRecord.fields(f, m)
	}
	if version >= 6 {
		f.Pass(&t.age, &t.current, &t.reported)
	}
}

func ackFields(f *codec.Fields, ack **Ack) {
	codec.Maybe(f, ack, func(a *Ack) { f.Pass(&a.By, &a.Why, &a.At) })
}

func (x *keyState) fields(f *codec.Fields, version byte) {
	x.Fields(f)
	late := x.lateness()
	f.Pass(&x.seq, &late.lag.by, &late.lag.since, &x.agent)
	x.setLateness(late)

	// Most keys have no texts or kept reading, so a flag says whether those follow.
	hasDetails := len(x.reading) > 0 || !x.text.empty() || x.recovery.live != liveStatus{}
	f.Pass(&hasDetails)
	if hasDetails {
		x.recovery.live.fieldsWith(f, &x.text, version)
		f.Pass(&x.reading)
	}

	codec.Maybe(f, &x.recovery.past, func(p *past) { p.fields(f, version) })

	// Each version appends to the layout of the one before.
	if version >= 2 {
		f.Pass(&x.decided)
		codec.Maybe(f, &x.recovery.verdict, func(v *verdict) { v.fields(f, version) })
	}
	if version >= 3 {
		f.Pass(&x.recovery.preceded)
		x.ParkingFields(f)
	}
	if version >= 4 {
		x.DowntimeFields(f)
		x.recovery.mergeFields(f)
	}
	if version >= 5 {
		x.DoubtFields(f)
		codec.As[int64](f, &x.delay.by)
		f.Pass(&x.delay.trails)
		x.message.fields(f)
		x.recovery.laterFields(f)
	}
	if version >= 7 {
		codec.Maybe(f, &x.cutoff, func(c *cutoff) { c.fields(f) })
	}
	if version >= 8 {
		x.judged.fields(f)
	}
	if version >= 9 {
		x.replayFields(f)
	}
}

func (r *Progress) fields(f *codec.Fields) { f.Pass(&r.Version, &r.Began, &r.Last, &r.Next, &r.Joined) }

func transitions(f *codec.Fields, list *[]Transition) {
	codec.List(f, list, func(t *Transition) {
		f.Pass(&t.ID, &t.Group, &t.Rule, (*string)(&t.From), (*string)(&t.To), &t.Value, &t.Limit, &t.Reason, &t.Episode, &t.At, &t.Seq)
		labelFields(f, &t.Labels, &t.Annotations)
		t.flagFields(f)
	})
}

// flagFields encodes or decodes the last part of a transition. Without an Incident, the flags byte equals the boolean
// Historical that earlier releases store there.
func (t *Transition) flagFields(f *codec.Fields) {
	const historical, hasIncident = 1, 2
	var flags uint8
	if t.Historical {
		flags |= historical
	}
	if t.Incident != nil {
		flags |= hasIncident
	}

	f.Pass(&flags, &t.Flaps)
	if f.R != nil {
		if flags > historical|hasIncident {
			f.R.Fail("a transition with the flags %d", flags)
		}
		t.Historical = flags&historical != 0
		if flags&hasIncident != 0 {
			t.Incident = &Incident{}
		}
	}

	if t.Incident != nil {
		t.Incident.fields(f)
	}
}

// AppendTransitions appends transitions for ReadTransitions.
func AppendTransitions(dst []byte, list []Transition) []byte {
	return codec.Appended(dst, func(f *codec.Fields) { transitions(f, &list) })
}

// ReadTransitions reads what AppendTransitions wrote.
func ReadTransitions(r *codec.Reader) (list []Transition) {
	transitions(&codec.Fields{R: r}, &list)
	return list
}

// DecodeSet restores what Encode wrote. Any other bytes give an error.
func DecodeSet(b []byte, opt Options) (*Set, error) {
	d := codec.NewReader(b, "alerts")
	f := &codec.Fields{R: d}
	v := d.Byte()
	if d.Err() == nil && (v < 1 || v > snapshotVersion) {
		return nil, fmt.Errorf("alert: snapshot version %d, this program reads version %d", v, snapshotVersion)
	}

	var rules []Rule
	var states []*ruleState
	for range d.Count() {
		var rule Rule
		rule.fields(f, v)
		if d.Err() != nil {
			break
		}
		c, err := compile(rule)
		if err != nil {
			return nil, fmt.Errorf("alert: snapshot: %w", err)
		}
		r := newRuleState(c)
		r.decode(f, v)
		rules = append(rules, rule)
		states = append(states, r)
	}

	var last uint64
	var silences Silences
	silences.fields(f, &last, v)
	watched := map[string]int64{}
	if v >= 6 {
		watchedFields(f, watched)
	}
	if err := d.End(); err != nil {
		return nil, fmt.Errorf("alert: snapshot: %w", err)
	}

	s, err := NewSet(rules, opt)
	if err != nil {
		return nil, fmt.Errorf("alert: snapshot: %w", err)
	}
	s.rules = states
	s.lastSilence = last
	s.silences = silences
	s.watched = watched
	s.regroup()
	s.recountKeptBytes()
	return s, nil
}

// decode reads the state of a rule, which follows the rule's definition in a snapshot.
func (r *ruleState) decode(f *codec.Fields, version byte) {
	d := f.R
	f.Pass(&r.clock, &r.timing.Since)
	if version >= 6 {
		f.Pass(&r.declared)
	}
	r.progress.fields(f)

	f.Pass(&r.agents)
	if version >= 9 {
		r.rows.fields(f)
		r.def.heir.fields(f)
	}
	if len(r.agents) == 0 || r.agents[0] != "" {
		d.Fail("no list of agents")
		return
	}

	for range d.Count() {
		packed := d.String()
		x := keyState{}
		if _, twice := r.index[packed]; twice || !packedOK(packed, len(r.def.by)) {
			d.Fail("a key that is there twice or has not %d values", len(r.def.by))
			return
		}

		x.fields(f, version)
		unknownVerdictAgent := x.recovery.verdict != nil && int(x.recovery.verdict.agent) >= len(r.agents)
		if d.Err() != nil || int(x.agent) >= len(r.agents) || unknownVerdictAgent {
			d.Fail("an agent that is not in the list")
			return
		}

		// The journal must stay as it was stored, so the key does not go through update.
		k := r.add(packed)
		instance{key: &r.keys[k], rule: r, k: k}.restore(&x)
		r.schedule(k)
	}
}

// restore fills a newly added key with its decoded state, and updates the rule's counters.
func (a instance) restore(x *keyState) {
	// The index of the texts and the time in the timer heap are not stored, so keep those of the new key.
	x.key.queued = a.queued
	x.key.text = a.text
	*a.key = x.key
	if x.recovery != (recovery{}) {
		a.outage = new(x.recovery)
	}
	if !x.text.empty() {
		*a.texts() = x.text
	}

	r := a.rule
	r.lastReadings.put(a.k, x.reading)
	a.Retime(&r.timing)
	if a.Active() {
		r.active++
	}
	if a.outage.merges() {
		r.merges++
	}
}

// packedOK reports whether a packed key holds exactly n values; see pack.
func packedOK(packed string, n int) bool {
	b := []byte(packed)
	for range n {
		// v is the length of the value + 1, or 0 for NULL. w is the size of that prefix.
		v, w := binary.Uvarint(b)
		if w <= 0 || v > uint64(len(b)-w)+1 {
			return false
		}
		b = b[w:]
		if v > 0 {
			b = b[v-1:]
		}
	}
	return len(b) == 0
}
