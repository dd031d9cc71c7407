package alert

import (
	"cmp"
	"fmt"
	"math"

	"signalbox/engine/column/codec"
)

// Extremes are the lowest and highest value of the readings that met a rule's condition.
type Extremes struct {
	Min, Max float64
	Known    bool // false if no reading had a finite value
}

// Bounds returns Min and Max, or two nils if they are not known.
func (x Extremes) Bounds() (lowest, highest *float64) {
	if !x.Known {
		return nil, nil
	}
	return &x.Min, &x.Max
}

func (x *Extremes) merge(y Extremes) {
	switch {
	case !x.Known:
		*x = y
	case y.Known:
		x.Min = min(x.Min, y.Min)
		x.Max = max(x.Max, y.Max)
	}
}

func (x *Extremes) add(v float64, finite bool) {
	if finite {
		x.merge(Extremes{v, v, true})
	}
}

func (x *Extremes) fields(f *codec.Fields) {
	f.Pass(&x.Known)
	if !x.Known {
		return
	}
	lowest := math.Float64bits(x.Min)
	highest := math.Float64bits(x.Max)
	f.Pass(&lowest, &highest)
	if f.R != nil {
		x.Min, x.Max = math.Float64frombits(lowest), math.Float64frombits(highest)
	}
}

// Incident describes an episode as of one transition. Times are µs of event time.
type Incident struct {
	// Start is the time of the first reading that met the condition. For an episode without data, it is the time of
	// the last reading before the silence.
	Start int64
	Fired int64  // when the alert fired; 0 if it has not, or if that is unknown
	Value string // the value of the last reading that met the condition
	Extremes
	Acked *Ack
	Over  bool // the episode had fired or had no data, and the transition ends it
	Late  bool // the episode is historical, but people are to be notified of it

	// Replaces is the Start of a live episode whose record a backlog has corrected, or 0. Without Over, the record
	// is withdrawn.
	Replaces int64
}

// String lets a printed Transition show the incident instead of its address.
func (x *Incident) String() string { return fmt.Sprintf("%+v", *x) }

func (x *Incident) fields(f *codec.Fields) {
	f.Pass(&x.Start, &x.Fired, &x.Value, &x.Over, &x.Late, &x.Replaces)
	x.Extremes.fields(f)
	ackFields(f, &x.Acked)
}

// episodeRecord is what an alert remembers about its latest episode.
type episodeRecord struct {
	// start overrides the machine's start of the episode, unless it is 0.
	start int64
	// fired is when the episode fired, or 0.
	fired int64
	// silent is the start of a no-data period that did not interrupt a firing alert, or 0.
	silent int64
	// age is the age of the last reading, if that reading was a verdict and over a minute old.
	age int64

	extremes Extremes
	// latest is the value of a later reading that did not meet the condition.
	latest string
	// final holds the annotations at resolution, for rules whose further readings overwrite the columns they show.
	final []Label
}

func (c *episodeRecord) empty() bool {
	noValues := !c.extremes.Known && c.latest == "" && c.final == nil
	return noValues && c.start|c.fired|c.silent|c.age == 0
}

// setBack limits the recorded times to t, after the clock was set back.
func (c *episodeRecord) setBack(t int64) {
	c.start = min(c.start, t)
	c.fired = min(c.fired, t)
	c.silent = min(c.silent, t)
}

func (c *episodeRecord) fields(f *codec.Fields, m *pastStatus) {
	f.Pass(&c.start, &c.fired, &c.silent, &c.latest)
	m.fields(f)
	c.extremes.fields(f)
	labelFields(f, &c.final)
}

// describe updates the texts with a reading that their machine is about to evaluate. It reports whether the reading
// begins a new episode. episodes says whether feature.AlertEpisodes is enabled.
func (t *texts) describe(x *reading, m *machine, episodes bool) (begins bool) {
	switch {
	case !episodes:
		x.keepTexts(t)
	case x.cond == yes:
		begins = t.matched(m)
		x.measure(&t.extremes)
		x.keepTexts(t)
	default:
		t.latest = x.value(t.latest)
	}
	return begins
}

// matched prepares for a reading that meets the condition, and reports whether it begins another episode.
func (t *texts) matched(m *machine) (begins bool) {
	t.latest = ""
	t.age = 0
	if !m.Active() {
		t.episodeRecord = episodeRecord{silent: t.silent, fired: t.fired}
	}
	return !m.Active()
}

// shown returns the value to display: that of the last true reading while the alert is active, and afterwards that of
// the reading that cleared it.
func (t *texts) shown(m *machine) string {
	if m.Active() {
		return t.value
	}
	return cmp.Or(t.latest, t.value)
}

// started returns the start of the latest episode.
func (t *texts) started(m *machine) int64 { return cmp.Or(t.start, m.Episode()) }

// incident describes the latest episode, or the no-data period if that is an episode of its own.
func (t *texts) incident(m *machine) Incident {
	if t.silent != 0 {
		return Incident{Start: t.silent, Fired: t.fired, Acked: t.ack}
	}
	return Incident{Start: t.started(m), Fired: t.fired, Value: t.value, Extremes: t.extremes, Acked: t.ack}
}

// record updates the episode for a transition that is being emitted, and returns the transition's Incident. A
// superseded episode is not marked Over, because the past records its end.
func (t *texts) record(tr *Transition, m *machine, superseded bool) *Incident {
	if !tr.From.On() && tr.From != tr.To {
		t.begin(tr, m)
	}

	x := t.incident(m)
	silenceEnds := t.silent != 0 && tr.To != NoData
	x.Over = silenceEnds || (tr.From.On() && !tr.To.On() && !superseded)
	if silenceEnds {
		t.begin(tr, m)
	}
	return &x
}

// begin resets the times of firing and of silence for the episode that a transition starts.
func (t *texts) begin(tr *Transition, m *machine) {
	t.fired = 0
	t.silent = 0
	if tr.To.On() {
		t.fired = tr.At
	}
	if tr.To == NoData {
		t.silent = m.Last()
	}
}
