package alert

import (
	"cmp"
	"strings"

	"signalbox/engine/alert/alertstate"
	"signalbox/engine/column"
	"signalbox/internal/lists"
)

// Active describes an alert that is pending, firing or without data. In the result of Resolved, it describes an alert
// that has ended.
type Active struct {
	ID          string
	Group, Rule string
	State       State

	Episode int64 // event time of the first true reading, µs
	Since   int64 // event time of the last transition, µs
	Last    int64 // event time of the last evaluated reading, µs
	Seq     uint64

	Value    string
	Limit    string // see Transition
	Reason   string // the reason of the last transition; see Transition
	Acked    *Ack   // nil if the alert is not acknowledged
	Silenced *Silence

	Labels      []Label
	Annotations []Label
	Extremes    Extremes
}

// Active lists the alerts that are pending, firing or without data, in order of rule and id.
func (c *ReadView) Active() []Active {
	return c.list(func(emitted alertstate.State) bool { return emitted != inactive && emitted != resolved })
}

// Resolved lists at most n alerts whose last transition ended them, the latest first.
func (c *ReadView) Resolved(n int) []Active {
	out := c.list(func(emitted alertstate.State) bool { return emitted == resolved })
	lists.SortStable(out, func(a, b Active) int { return cmp.Compare(b.Since, a.Since) })
	return out[:min(n, len(out))]
}

// list returns the alerts whose last emitted state is wanted, in order of rule and ID.
func (c *ReadView) list(wanted func(emitted alertstate.State) bool) []Active {
	var out []Active
	for _, r := range c.rules {
		from := len(out)
		r.each(c.lock, func(packed string, x *keyState) {
			state := x.Emitted()
			// An alert of a rule without expr goes from no-data back to inactive. List it as resolved.
			wasSilent := x.seq > 0 && r.def.Expr == "" && x.text.why != erased
			if state == inactive && wasSilent {
				state = resolved
			}
			if !wanted(state) {
				return
			}

			a := Active{ID: r.def.id(packed), Group: r.def.Group, Rule: r.def.Name, State: stateNames[state],
				Episode: x.Episode(), Since: x.At(), Last: x.Last(), Seq: x.seq}
			a.Value = x.text.shown(&x.machine)
			a.Limit = x.text.limit
			a.Reason = x.text.why
			a.Extremes = x.text.incident(&x.machine).Extremes

			a.Labels, a.Annotations = r.def.expand(packed, &x.text, c.limits, true)
			if x.text.final != nil {
				a.Annotations = x.text.final
			}
			a.Annotations = withAge(withDoubt(a.Annotations, &x.machine), &x.machine, &x.text)

			a.Acked, a.Silenced = x.text.ack, c.silences.Of(a.ID, a.Group, a.Rule, a.Labels, c.features)
			out = append(out, a)
		})
		lists.Sort(out[from:], func(a, b Active) int { return strings.Compare(a.ID, b.ID) })
	}
	return out
}

// Active is ReadView.Active for the current state.
func (s *Set) Active() (out []Active) {
	s.withView(func(c *ReadView) { out = c.Active() })
	return out
}

// Resolved is ReadView.Resolved for the current state.
func (s *Set) Resolved(n int) (out []Active) {
	s.withView(func(c *ReadView) { out = c.Resolved(n) })
	return out
}

// Schema is the schema of Table.
func Schema() *column.Schema {
	text := column.Of(column.String)
	when := column.Of(column.Timestamp)
	labels := column.Type{Kind: column.Map, Key: &text, Elem: &text}
	return &column.Schema{Name: "alerts", Time: -1, Fields: []column.Field{
		{Name: "id", Type: text}, {Name: "rule_group", Type: text}, {Name: "rule", Type: text}, {Name: "state", Type: text},
		{Name: "episode", Type: when}, {Name: "since", Type: when}, {Name: "last", Type: when},
		{Name: "seq", Type: column.Of(column.BigInt)}, {Name: "value", Type: text}, {Name: "reason", Type: text},
		{Name: "acknowledged", Type: text}, {Name: "silenced", Type: when},
		{Name: "labels", Type: labels}, {Name: "annotations", Type: labels}}}
}

// Table returns the result of Active as rows, for queries.
func (c *ReadView) Table() *column.Batch {
	list := c.Active()
	b := column.NewBatch(Schema(), len(list))
	for _, a := range list {
		last := column.I64(a.Last)
		if a.Last == unset {
			last = column.NullDatum
		}

		acked := column.NullDatum
		silenced := column.NullDatum
		if a.Acked != nil {
			acked = column.Str(a.Acked.By)
		}
		if a.Silenced != nil {
			silenced = column.I64(a.Silenced.Until)
		}

		b.AppendRow(
			column.Str(a.ID), column.Str(a.Group), column.Str(a.Rule), column.Str(string(a.State)),
			column.I64(a.Episode), column.I64(a.Since), last,
			column.I64(int64(a.Seq)), column.Str(a.Value), column.Str(a.Reason),
			acked, silenced,
			labelMap(a.Labels), labelMap(a.Annotations))
	}
	return b
}

func labelMap(list []Label) column.Datum {
	d := column.Datum{L: []column.Datum{}}
	for _, l := range list {
		d.L = append(d.L, column.Str(l.Name), column.Str(l.Value))
	}
	return d
}
