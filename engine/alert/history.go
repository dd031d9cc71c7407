package alert

import (
	"cmp"

	"signalbox/engine/column"
	"signalbox/internal/lists"
)

// HistoryQuery asks a database for stored transitions in time order. The database must apply AsOf and Episodes, and may
// treat the other conditions as hints. Times are in µs and inclusive.
type HistoryQuery struct {
	AsOf      uint64 // the last log entry whose output is included
	Episodes  bool   // return only the transitions that end an episode, each with its Incident
	From, To  int64  // bounds on the time of the transition
	StartedBy int64  // upper bound on the start of the episode
	Labels    []Label
	Equal     map[string][]string // accepted values of the columns id, rule_group and rule

	Backwards bool
	Interrupt func() error // may be nil
	Use       func(*Transition) (more bool)
}

var (
	textType   = column.Of(column.String)
	timeType   = column.Of(column.Timestamp)
	numberType = column.Of(column.Double)
	flagType   = column.Of(column.Boolean)
	labelsType = column.Type{Kind: column.Map, Key: &textType, Elem: &textType}
)

// HistorySchema is the schema of the table of transitions.
func HistorySchema() *column.Schema {
	return &column.Schema{Name: "alerts_history", Time: 3, Fields: []column.Field{
		{Name: "id", Type: textType}, {Name: "seq", Type: column.Of(column.BigInt)}, {Name: "historical", Type: flagType},
		{Name: "at", Type: timeType}, {Name: "episode", Type: timeType},
		{Name: "rule_group", Type: textType}, {Name: "rule", Type: textType},
		{Name: "from_state", Type: textType}, {Name: "to_state", Type: textType},
		{Name: "value", Type: textType}, {Name: "reason", Type: textType},
		{Name: "labels", Type: labelsType}, {Name: "annotations", Type: labelsType},
	}}
}

// AppendHistory appends a transition to rows of HistorySchema.
func (t *Transition) AppendHistory(rows *column.Batch) {
	rows.AppendRow(
		column.Str(t.ID), column.I64(int64(t.Seq)), column.Bool(t.Historical),
		column.I64(t.At), column.I64(t.Episode),
		column.Str(t.Group), column.Str(t.Rule),
		column.Str(string(t.From)), column.Str(string(t.To)),
		column.Str(t.Value), column.Str(t.Reason),
		labelMap(t.Labels), labelMap(t.Annotations))
}

// EpisodeSchema is the schema of the table of episodes.
func EpisodeSchema() *column.Schema {
	return &column.Schema{Name: "alerts_episodes", Time: 4, Fields: []column.Field{
		{Name: "id", Type: textType}, {Name: "rule_group", Type: textType}, {Name: "rule", Type: textType},
		{Name: "state", Type: textType}, {Name: "started", Type: timeType}, {Name: "fired", Type: timeType},
		{Name: "ended", Type: timeType}, {Name: "duration_seconds", Type: numberType},
		{Name: "value", Type: textType}, {Name: "min_value", Type: numberType}, {Name: "max_value", Type: numberType},
		{Name: "threshold", Type: textType}, {Name: "summary", Type: textType},
		{Name: "reason", Type: textType}, {Name: "historical", Type: flagType},
		{Name: "acknowledged_by", Type: textType}, {Name: "acknowledged_at", Type: timeType},
		{Name: "acknowledged_reason", Type: textType},
		{Name: "labels", Type: labelsType}, {Name: "annotations", Type: labelsType},
	}}
}

// AppendEpisode appends the Incident of a transition to rows of EpisodeSchema.
func (t *Transition) AppendEpisode(rows *column.Batch) {
	x := t.Incident
	state := t.To
	if x.Over {
		state = Resolved
	}
	ack := cmp.Or(x.Acked, &Ack{})

	rows.AppendRow(
		column.Str(t.ID), column.Str(t.Group), column.Str(t.Rule),
		column.Str(string(state)), column.I64(x.Start), onlyIf(x.Fired != 0, column.I64(x.Fired)),
		onlyIf(x.Over, column.I64(t.At)), column.F64(float64(max(0, t.At-x.Start))/1e6),
		optional(x.Value), onlyIf(x.Known, column.F64(x.Min)), onlyIf(x.Known, column.F64(x.Max)),
		optional(t.Limit), column.Str(About(t.Rule, t.Labels, t.Annotations)),
		optional(t.Reason), column.Bool(t.Historical && x.Replaces == 0),
		onlyIf(x.Acked != nil, column.Str(ack.By)), onlyIf(x.Acked != nil, column.I64(ack.At)),
		optional(ack.Why),
		labelMap(t.Labels), labelMap(t.Annotations))
}

// onlyIf returns d if known is true, and NULL otherwise.
func onlyIf(known bool, d column.Datum) column.Datum {
	if !known {
		return column.NullDatum
	}
	return d
}

// optional returns s, or NULL if s is empty.
func optional(s string) column.Datum { return onlyIf(s != "", column.Str(s)) }

// OpenEpisodes lists the episodes that no transition has ended, as rows of EpisodeSchema.
func (c *ReadView) OpenEpisodes(now int64) *column.Batch {
	var list []Transition
	for _, r := range c.rules {
		r.each(c.lock, func(packed string, x *keyState) {
			recorded := x.recovery.describeRest(&x.text)
			if stateNames[x.Emitted()].On() && (!recorded || x.text.silent != 0) {
				list = append(list, c.unfinished(r.def, packed, &x.machine, &x.text, now))
			}

			if p := x.recovery.publishedPast(); p != nil {
				t := c.unfinished(r.def, packed, &p.machine, &p.texts, max(p.Last(), p.texts.start))
				t.Historical = true
				t.Incident.Over = true
				t.Reason = "the late readings end here"
				list = append(list, t)
			}
		})
	}

	lists.SortStable(list, func(a, b Transition) int { return cmp.Compare(a.Incident.Start, b.Incident.Start) })
	rows := column.NewBatch(EpisodeSchema(), len(list))
	for i := range list {
		list[i].AppendEpisode(rows)
	}
	return rows
}

// unfinished describes an open episode as a transition at the given time. The transition is only listed, never emitted.
func (c *ReadView) unfinished(rule *compiled, packed string, m *machine, tx *texts, at int64) Transition {
	incident := tx.incident(m)
	t := Transition{ID: rule.id(packed), Group: rule.Group, Rule: rule.Name, To: stateNames[m.Emitted()], At: at,
		Limit: tx.limit, Reason: tx.why, Incident: &incident}
	t.Labels, t.Annotations = rule.expand(packed, tx, c.limits, true)
	return t
}
