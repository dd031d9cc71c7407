package engine

import (
	"math"
	"slices"

	"signalbox/engine/column/codec"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/engine/plan/coverage"
	"signalbox/engine/stream"
	"signalbox/internal/feature"
)

// A refresh recomputes a time range of a running table from history, for example to count readings that came too late.
// This file plans the range, corrects the rows in memory, and tracks the late rows that a table has missed. For the
// term "covered", see backfill.go.

// Refresh says how a time range of a running table can be recomputed from history.
type Refresh struct {
	Backfill
	// ReplayFrom is the event time (µs) from which the rows need readings; 0 means all readings.
	ReplayFrom int64
	// State says that the table's state is replaced too, because later rows build on it.
	State bool
	// Uncovered, unless it is 0, is the event time before which the rows of the range stay, for lack of history.
	Uncovered int64
	// Skipped, unless it is empty, says why nothing can be recomputed.
	Skipped string
}

// Refresh plans to recompute the rows of a table that depend on the readings with an event time in [from, to), in µs.
// If to is 0, the range extends to now.
func (p *Plan) Refresh(table string, together []string, horizon Horizon, from, to int64) Refresh {
	p.e.mu.Lock()
	defer p.e.mu.Unlock()

	r := p.next.find(table)
	beginningAt := func(t int64) coverage.Rows {
		analysis := p.analysis(together, horizon, t)
		return analysis.of(p.next, r).Certain()
	}

	// all describes the rows that the whole of history gives, and part the rows of a replay that begins at from.
	all := beginningAt(coverage.Complete)
	part := beginningAt(from)
	complete := all.Start == coverage.Complete

	isPartial := func(x *relation) bool { return x.missesUpTo() != 0 }
	beganLater := r.Since != 0 && slices.ContainsFunc(p.next.tablesBelow(r), isPartial)

	out := Refresh{Table: r.Name}
	// ordinal is the column that dates the rows. If it is negative, there is none, and only the whole table can be
	// recomputed.
	ordinal, _, _ := part.Boundary()
	switch {
	case r.quota.Suspended:
		out.Skipped = "it is suspended"
	case all.Cumulative:
		out.Skipped = "its rows build on readings that are older than history"
	case ordinal < 0 && !complete:
		out.Skipped = "it is older than history, and no column has the time of its rows"
	case beganLater && (ordinal < 0 || part.Cumulative):
		out.Skipped = "it began with a part of the readings; edit it with apply --from instead"
	}

	// buildsOn says that the rows of the range depend on readings before it, as with a running sum or lag.
	buildsOn := part.Cumulative || (part.Partial && complete)
	out.State = ordinal < 0 || (buildsOn && to == 0)
	if ordinal < 0 || out.Skipped != "" {
		return out
	}

	// Translate the range of readings into a range of the time column, and cut off what history does not cover.
	out.Column = r.Schema.Fields[ordinal].Name
	// Reach widens the range on both sides, because a reading can also change rows that begin before or after it.
	out.From = part.Value(ordinal, from-part.Reach)
	if to != 0 {
		out.To = part.Value(ordinal, to-1+part.Reach) + 1
	}
	if !complete {
		if covered := all.FirstCovered(ordinal); covered > out.From {
			out.From = covered
			out.Uncovered = all.Start
		}
	}

	if out.To != 0 && out.To <= out.From {
		out.Skipped = "the range is older than history"
	}

	// Search backwards, in doubling steps, for a start from which a replay has all readings of the first replaced row.
	for margin := int64(1); !part.Partial && out.ReplayFrom == 0 && margin < from; margin *= 2 {
		if rows := beginningAt(from - margin); rows.Value(ordinal, rows.Start-1) < out.From {
			out.ReplayFrom = from - margin
		}
	}
	return out
}

// Results returns the rows that a streaming table has in memory, oldest first.
func (e *Engine) Results(table string) Changes { return e.cat.find(table).resultRows() }

// InMemory reports whether a result row is in memory.
func (e *Engine) InMemory(table string, id RowID) bool {
	r := e.cat.find(table)
	if r == nil || r.Kind != ddl.KindStreaming {
		return false
	}
	return r.results.Has(id)
}

// Rewrite corrects the rows that a table has in memory, and raises the revisions in c above those that they replace. A
// new row never evicts another one, which is probably newer. If there is no room, the new row is only in the owner's
// database, and so it is counted as evicted.
func (e *Engine) Rewrite(c Changes) {
	e.mu.Lock()
	defer e.mu.Unlock()
	r := e.cat.find(c.Table)
	r.rewriteFrozen(c)

	room := r.results.Cap() - r.results.Len()
	r.store(c.Filter(func(i int) bool {
		if r.results.Has(c.IDs[i]) {
			c.Revisions[i] = max(c.Revisions[i], r.results.Revision(c.IDs[i])+1)
			return true
		}
		if c.IsDeleted(i) {
			return false
		}

		room--
		if room < 0 {
			r.evictedRows++
			r.results.EvictedUpTo = max(r.results.EvictedUpTo, timeAt(c.Rows, r.Schema.Time, i))
		}
		return room >= 0
	}))
}

// Missed counts the rows that came too late for a table, and that no refresh has dealt with. It is kept from feature
// level 3 on.
type Missed struct {
	Rows     uint64
	From, To int64 // the range of their event times, µs, inclusive
}

func (m *Missed) saveOrLoad(f *codec.Fields) { f.Pass(&m.Rows, &m.From, &m.To) }

// noteMissed records the late rows that leave a table wrong. A row goes to a backlog if a repair will deal with it, and
// to the table's warning otherwise.
func (e *Engine) noteMissed(r *relation, late []stream.Refused) {
	if len(late) == 0 || !e.features().Has(feature.Jobs) {
		return
	}

	var source *lateSource
	for i := range late {
		x := &late[i]
		if x.Time <= r.Since || x.LeftOut || !e.isMissed(r, x) {
			continue
		}

		if source == nil || source.schema != x.Schema {
			source = e.cat.lateSource(e.streamsRepairedFor(r, e.cat.inputsOf(r, x.Schema)), r, x.Schema)
		}
		if source.streams != nil {
			r.addToBacklog(source, x, e.now())
		} else if streams := e.streamsHolding(r, x); streams != nil {
			r.addToBacklog(e.cat.lateSource(streams, r, x.Schema), x, e.now())
		} else {
			r.lateRows.add(Missed{1, x.Time, x.Time})
		}
	}
}

// isMissed reports whether a late row leaves a table wrong.
func (e *Engine) isMissed(r *relation, x *stream.Refused) bool {
	switch {
	case r.Changelog != plan.Upsert || r.pipe.Windowed():
		// The table is append-only or has windows, so nothing later makes up for the row.
		return true
	case !e.features().Has(feature.MissedUpdates):
		return false
	case e.cat.classes[r].Rows != ddl.OfPresent && r.Options.StateTTL == 0, e.cat.classes[r].Spacing > 0:
		// The rows are lasting records, or belong to periods that a watermark closes.
		return true
	}
	// A row older than state_ttl would have expired by now, even if it had counted.
	expired := r.Options.StateTTL > 0 && x.Time <= e.now()-r.Options.StateTTL
	return !expired && x.Reason != "revised" // see TableInfo.IgnoredRevisions
}

func (m *Missed) add(more Missed) {
	switch {
	case more.Rows == 0:
	case m.Rows == 0:
		*m = more
	default:
		*m = Missed{m.Rows + more.Rows, min(m.From, more.From), max(m.To, more.To)}
	}
}

// Times returns the period that contains the event times of the rows.
func (m Missed) Times() Period {
	if m.Rows == 0 {
		return Never()
	}
	return Period{m.From, m.To + 1}
}

// Refreshed removes a range, given as in Plan.Refresh, from what a table has missed. It serves log entries of feature
// level 3; later ones use Repaired.
func (e *Engine) Refreshed(table string, from, to int64) {
	e.Repaired(Repair{Table: table, Range: Period{from, to}, Missed: math.MaxUint64})
}

// remove cuts a repaired period off either end of the range. A period in the middle changes nothing, and Rows changes
// only when the whole range is repaired.
func (m *Missed) remove(p Period) {
	switch from, to := p.From, p.End(); {
	case from <= m.From && to > m.To:
		*m = Missed{}
	case from <= m.From:
		m.From = max(m.From, to)
	case to > m.To:
		m.To = min(m.To, from-1)
	}
}
