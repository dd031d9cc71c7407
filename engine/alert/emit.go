package alert

import (
	"fmt"

	"signalbox/engine/alert/alertstate"
	"signalbox/internal/feature"
)

// emit reports the alert if its state differs from the one emitted last.
func (a instance) emit(at int64, why string) {
	if a.Changed() {
		a.report(at, why)
	}
}

// report publishes a transition of the live alert, even if its state has not changed.
func (a instance) report(at int64, why string) {
	r, tx := a.rule, a.texts()
	if a.replay != nil {
		a.replay.report(at, why, &r.timing)
		return
	}

	if a.Over() && r.def.heir.is(r.packed[a.k]) {
		r.setHeir(heir{joined: r.def.heir.joined}) // A new episode begins.
	}

	change := a.Emit(at, &r.timing)
	r.active += change.Active
	tr := a.transition(&a.machine, tx, change, why)

	if r.replays() {
		a.recordEpisode(&tr)
	} else if r.features().Has(feature.AlertEpisodes) {
		end := tr.At
		if r.features().Has(feature.LateAllClears) && why == "" {
			end = min(end, at)
		}
		a.recovery.noteRecord(a, &tr, end)

		tr.Incident = tx.record(&tr, &a.machine, a.recovery.live.superseded)
		// A backlog may have moved the start of the episode back, and with it the time of firing.
		if tr.To == Firing && !tr.From.On() && r.features().Has(feature.UnconfirmedAlerts) {
			tx.fired = min(tx.fired, a.FiresAt(&r.timing))
			tr.Incident.Fired = tx.fired
		}
	}

	a.label(&tr, &a.machine, tx)

	// If the rule's severity label is a template, its value can change during an episode; see severity.go.
	if r.def.severity >= 0 {
		tx.keepSeverity(tr.Labels, a.State() == firing || (a.State() == noData && !a.Active() && r.remembersTexts()))
	}
	if r.def.severity >= 0 && r.features().Has(feature.NewSeverities) {
		tx.noteReported(&tr)
	}

	a.publish(tr)
	if r.features().Has(feature.NewestRow) && !r.replays() && tr.To == Resolved && why == "" && at < tr.At {
		a.correctEnd(tr, at)
	}
}

// recordEpisode sets the Incident of a transition of the live alert. If that ends an episode, the journal remembers it.
func (a instance) recordEpisode(tr *Transition) {
	tx := a.texts()
	absence := tx.silent != 0
	tr.Incident = tx.record(tr, &a.machine, false)
	if j := a.journal; j != nil && tr.Incident.Over {
		j.records = append(j.records, endedEpisode(tr, tx, &a.machine, absence))
	}
}

// transition builds a transition of the live alert or its past, without labels, and stores its reason in tx.
func (a instance) transition(m *machine, tx *texts, c alertstate.Change, why string) Transition {
	if c.Flaps > 0 && why == "" {
		why = fmt.Sprintf("it flaps: it fired %d times, never %s apart", c.Flaps, formatDuration(flapCalm))
	}
	if why == "" && c.From == pending && m.Unconfirmed() != 0 && c.To == firing {
		why = whyUnconfirmed(m)
	}
	tx.why = why

	rule := a.rule.def
	return Transition{
		ID: rule.id(a.rule.packed[a.k]), Episode: m.Episode(), Group: rule.Group, Rule: rule.Name,
		From: stateNames[c.From], To: stateNames[c.To], At: c.At, Flaps: c.Flaps,
		Reason: why, Value: tx.shown(m), Limit: tx.limit}
}

// label adds the labels and annotations to a transition. It also drops the acknowledgement if the episode has ended.
func (a instance) label(tr *Transition, m *machine, tx *texts) {
	r := a.rule
	if !m.Active() {
		tx.ack = nil
	}

	tr.Labels, tr.Annotations = r.def.expand(r.packed[a.k], tx, r.set.templateLimits(), r.features().Has(feature.NoData))
	tr.Annotations = withAge(withDoubt(tr.Annotations, m), m, tx)

	tx.final = nil
	if tr.From == Firing && tr.To == Resolved && r.remembersTexts() && r.features().Has(feature.AlertEpisodes) {
		tx.final = tr.Annotations
	}
}

// publish assigns sequence numbers to transitions and appends them to the Set's output.
func (a instance) publish(list ...Transition) {
	for _, t := range list {
		a.seq++
		t.Seq = a.seq
		a.rule.set.out = append(a.rule.set.out, t)
	}
}
