package rules

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/engine/stream"
	"signalbox/internal/feature"
)

// This file runs the rules for one log entry. Each batch passes through the query of a rule (apply), and the resulting
// rows go to the alert set together with an alert.Observation, which says how they arrived.
//
// The "origin" of a result row is the position of the input row from which it was made. "Hidden" rows are versions that
// the filter of a table of latest values leaves out; see package latest. "Held" rows are rows of incomplete windows;
// see windows.go. A "kept reading" is the last reading of an alert key; see reevaluate.go.

// Entry returns the entry to fill in before Prepare and Run. Its slices keep their memory from one entry to the next.
func (r *Runner) Entry() *Entry { return &r.entry }

// Run evaluates the rules after the tables of an entry. Each rule first processes its rows in order of arrival, and
// then its timers. After each rule, Run calls ran with the number of rows that it read and of transitions that it made.
func (r *Runner) Run(ran func(kind ddl.Kind, id string, rows, transitions int)) ([]alert.Transition, error) {
	r.out = r.pending
	r.pending = nil

	clock := r.host.Clock()
	r.set.Expire(clock.Now)
	r.set.Now = clock.Now
	r.set.Oldest = clock.Now - clock.MaxAge

	r.findHolds()
	r.findOvertaking()
	r.holdWindows()
	r.releaseVersions()

	for i := range r.rules {
		// The alerts of a suspended rule stay as they are.
		if r.rules[i].Quota.Suspended {
			continue
		}

		r.entry.Working(r.rules[i].label)
		r.observed = 0
		emitted := len(r.out)
		if err := r.run(i); err != nil {
			return nil, err
		}
		ran(ddl.KindAlert, strings.TrimPrefix(*r.rules[i].label, "alert "), r.observed, len(r.out)-emitted)
	}

	r.entry.hold = 0
	return r.out, nil
}

// run evaluates one rule for the current entry.
func (r *Runner) run(rule int) error {
	r.findReturning(rule)
	r.entry.hold = r.longestHold(r.sources(rule))
	for _, name := range r.rules[rule].Sources {
		if err := r.feed(rule, name); err != nil {
			return err
		}
	}
	r.emit(r.catchUp(rule))
	if err := r.reevaluateIfDue(rule); err != nil {
		return err
	}
	r.emit(r.set.AdvanceRule(rule, r.eventTime(rule)))
	return nil
}

func (r *Runner) emit(list []alert.Transition) { r.out = append(r.out, list...) }

// feed runs a rule over the rows that one relation has brought in this entry.
func (r *Runner) feed(rule int, name string) error {
	from := r.host.Catalog().Running(name)
	if from == nil {
		return nil
	}
	if view := r.sources(rule).filter; view != nil {
		return r.feedFiltered(rule, from, view)
	}
	if from.Declared().Kind == ddl.KindStreaming {
		return r.feedTable(rule, from)
	}

	for _, b := range r.entry.Batches {
		if b.Stream != from {
			continue
		}
		in := input{Batch: *b.Batch, backlog: b.Backlog}
		if in.Origin.Agent != "" {
			in.agent = b.Agent
		}
		if err := r.observe(rule, from, &in); err != nil {
			return err
		}
	}
	return nil
}

// feedTable runs a rule over the changes of a streaming table.
func (r *Runner) feedTable(rule int, table Relation) error {
	if err := r.feedRepaired(rule, table); err != nil {
		return err
	}

	r.awaitBacklogs(rule, table)
	complete, err := r.feedVersions(rule, table)
	if err != nil {
		return err
	}

	// If the rule has seen every version of the rows, it needs only the expired rows from the table's own changes.
	for i := range r.entry.Changes {
		c := &r.entry.Changes[i]
		if c.Table != table.Declared().Name {
			continue
		}
		in := input{Batch: c.Batch, backlog: !c.waited && r.isBacklog(nil), waited: c.waited}
		in.Sel = c.changedRows()
		if complete {
			in.Sel = c.expired()
		}
		if complete && in.Sel == nil {
			continue
		}
		if err := r.observe(rule, table, &in); err != nil {
			return err
		}
	}

	// The table may filter readings out, so also tell the rule which devices have sent any.
	s := r.sources(rule)
	for _, b := range r.entry.Batches {
		if !slices.Contains(s.streams, b.Stream) {
			continue
		}
		r.set.Supersede(rule, b.Rows, s.leftOut, s.noDataAfter)
		r.set.SightLate(rule, b.Rows, s.leftOut)
		if !b.Backlog {
			r.emit(r.set.Sight(rule, b.Rows, b.Agent, s.leftOut))
		}
	}
	return nil
}

// feedRepaired runs a rule over the rows that a repair has changed, as over a backlog. That applies only to rows that
// record a time that has passed. Those of a current state are corrected by the next reading.
func (r *Runner) feedRepaired(rule int, table Relation) error {
	declared := table.Declared()
	if !r.followsRows() || (!r.sources(rule).windowed && declared.Changelog != plan.AppendOnly) {
		return nil
	}

	for _, c := range r.entry.Repaired {
		if c.Table != declared.Name || c.Rows.Len == 0 {
			continue
		}
		if err := r.observe(rule, table, &input{Batch: c.Batch, backlog: true, repaired: true}); err != nil {
			return err
		}
	}
	return nil
}

// changedRows selects the rows that neither repeat an earlier emission nor are held back. nil means all rows.
func (c *Changes) changedRows() []int32 {
	if c.Unchanged == nil && c.held == nil {
		return nil
	}

	sel := []int32{}
	for i := range int32(c.Rows.Len) {
		repeated := c.Unchanged != nil && c.Unchanged[i]
		held := c.held != nil && c.held[i]
		if !repeated && !held {
			sel = append(sel, i)
		}
	}
	return sel
}

// input is a batch of rows for a rule, with the circumstances of their arrival.
type input struct {
	stream.Batch
	backlog  bool
	repaired bool                 // see Entry.Repaired
	waited   bool                 // see Changes
	agent    func(row int) string // returns the sender of a row; nil if the senders are not known
	hidden   []bool               // see latest.View.Rows
	filtered []bool               // marks the readings that a filter leaves out; see filterView and ownFilter
}

// apply runs the query of a rule over rows of a relation. The result is valid until the next call.
func (r *Runner) apply(pipe *stream.Pipeline, from string, rows stream.Batch, spent int64) (*stream.Result, error) {
	clock := r.host.Clock()
	r.batch[0] = rows
	r.source[0] = stream.Source{Name: from, Batches: r.batch[:]}
	r.input = stream.Entry{Index: clock.Index, Time: clock.Tick, Clock: clock.Now, Spent: spent, Sources: r.source[:]}
	return pipe.Apply(&r.input)
}

// observe runs the query of a rule over an input, and passes the resulting rows to the alert set.
func (r *Runner) observe(rule int, from Relation, in *input) error {
	p := &r.rules[rule]
	tick := r.host.Clock().Tick
	if p.Quota.Suspended {
		return nil
	}

	r.observed += in.Count()
	res, err := r.apply(p.pipe, from.Declared().Name, in.Batch, p.Quota.Refill(tick))
	if err != nil {
		return fmt.Errorf("engine: %s: %w", *p.label, err)
	}
	for i := range res.Failed {
		if x := &res.Failed[i]; x.Ordinal >= len(in.filtered) || !in.filtered[x.Ordinal] {
			r.entry.Reject(from, *p.label, x)
		}
	}
	p.Quota.Charge(tick, res)

	rows := res.Rows
	origins := res.From
	var deleted []deletedRows
	if res.Deleted != nil {
		rows, origins, deleted = r.takeDeleted(rule, from.Declared(), in, res)
	}

	rows, origins = r.combine(p, rows, origins)
	rows, origins = withoutFiltered(rows, origins, in.filtered)
	if rows, origins, err = r.withLeftOut(rule, from, in, rows, origins); err != nil {
		return fmt.Errorf("engine: %s: %w", *p.label, err)
	}
	if scan := p.reeval.scanOf(in.Rows); scan >= 0 && p.reeval.clocked && r.host.Features().Has(feature.AlertDefaults) {
		rows = withBlanksUnknown(rows, origins, in.Rows, p.reeval.measured[scan])
	}

	how := r.observation(rule, from, in, origins)
	switch {
	case rows.Len == 0:
	case r.followsRows():
		r.describeRows(rule, from.Declared(), in, rows, origins, &how)
		if sessions := findOpenSessions(from, in, origins); sessions != nil {
			how.Date = sessions.dates(r.set.Oldest)
			sessions.dropReplaced(deleted, rows, r.set.By(rule))
		}
	case r.host.Features().Has(feature.NewestRow):
		how.Open = r.openPeriods(rule, rows)
	}

	// Another row of this input may take the place of a deleted one, but only if the rule tracks which rows hold an alert.
	if !how.Tracking.Holders {
		r.retract(rule, deleted)
		deleted = nil
	}
	r.emit(r.set.Observe(rule, rows, how))
	r.retract(rule, deleted)
	r.observeUnmatched(rule, from, in, res)
	return nil
}

// describeRows adds to an observation what the rule's table says about its rows: their identity and their time.
func (r *Runner) describeRows(rule int, from *ddl.Relation, in *input, rows *column.Batch, origins []int32, how *alert.Observation) {
	s := r.sources(rule)
	tracking := r.tracking(rule, from)
	if tracking.Holders || s.windowed {
		how.Row = r.rowIDs(rule, from, &in.Batch, rows, origins)
	}
	if how.Row != nil {
		how.Tracking = tracking
	}

	how.Date = r.windowDates(rule, rows)
	how.KeepsTimes = !s.holdsRows
	how.Lead = s.windows.lead
	how.MaxAge += s.windows.lead + r.windowDelay(rule)
}

// observation describes to the alert set how the result rows of a rule arrived. origins has, for each result row, the
// row of the input that it was made from.
func (r *Runner) observation(rule int, from Relation, in *input, origins []int32) alert.Observation {
	p := &r.rules[rule]
	s := r.sources(rule)
	clock := r.host.Clock()
	features := r.host.Features()
	how := alert.Observation{Tick: clock.Now, MaxAge: clock.MaxAge, Replayed: in.backlog, NoDataAfter: s.noDataAfter}
	how.Repaired = in.repaired
	how.Windows = s.windowed
	// The SQL on the agents holds rows back, so they arrive older and further apart.
	how.MaxAge += r.entry.hold
	how.NoDataAfter += 2 * r.entry.hold
	if clock.Wall {
		how.Future = clockSetBackMargin
	}

	if in.hidden != nil {
		how.Hidden = func(i int) bool { return in.hidden[origins[i]] }
		how.WhyHidden = leftOutReason(from.Declared())
	}

	if in.agent != nil {
		how.Agent = func(i int) string { return in.agent(int(origins[i])) }
		how.Certified = s.certifiedBefore
		if len(r.overtaking) > 0 && !s.fades {
			how.Overtakes = r.overtakes
		}
	}
	if in.agent == nil {
		how.Senders = func(f func(agent string)) { r.eachSender(s, f) }
		how.WithBacklog = len(r.overtaking) > 0
	}

	r.explainDelay(rule, from, &how)
	how.Held = in.waited
	if in.waited {
		how.Timely = func(int64) bool { return true }
	}

	// Say how to treat rows that repeat a timestamp. For windows that is normal, because revisions repeat it.
	scan := p.reeval.scanOf(in.Rows)
	switch {
	case s.windowed:
	case features.Has(feature.AlertDeviceTime) && scan >= 0:
		how.Fingerprint = func(i int) uint32 {
			if in.hidden != nil && in.hidden[origins[i]] {
				return leftOutFingerprint
			}
			return fingerprint(in.Rows, p.reeval.read[scan], int(origins[i]))
		}
	case p.Expr != "":
		// A rule without expr watches only for silence, and must keep treating a repeated timestamp as silence.
		how.StuckClocks = features.Has(feature.StuckClocks)
	}

	// Say which readings to keep for re-evaluation.
	how.KeepsNull = r.tracksResults(p) || (p.Expr == "" && r.valuesSilence(p))
	how.Needed = p.reeval.varies()
	if how.Needed || features.Has(feature.NoData) {
		how.Reading = func(dst []byte, i int) []byte {
			if scan < 0 || (in.hidden != nil && in.hidden[origins[i]]) || (in.filtered != nil && in.filtered[origins[i]]) {
				return dst
			}
			return p.reeval.appendReading(dst, scan, in.Rows, int(origins[i]))
		}
	}
	return how
}

// takeDeleted separates the result rows that were deleted from the rule's table from the others, which it returns with
// their origins.
func (r *Runner) takeDeleted(rule int, table *ddl.Relation, in *input, res *stream.Result) (*column.Batch, []int32, []deletedRows) {
	var origins []int32
	noData := r.host.Features().Has(feature.NoData)
	// remains marks the input rows that still have a result row, by their position in the input.
	remains := map[int32]bool{}
	if r.combinesRows(&r.rules[rule]) {
		for i, origin := range res.From {
			remains[origin] = remains[origin] || !res.Deleted[i]
		}
	}

	// Sort the rows into those that stay, those that the table's filter now leaves out, and those that are gone.
	var stay, left, gone []int32
	for i := range int32(res.Rows.Len) {
		switch {
		case !res.Deleted[i]:
			stay = append(stay, i)
			if len(res.From) > 0 {
				origins = append(origins, res.From[i])
			}
		case len(remains) > 0 && remains[res.From[i]]:
			// The input row was revised, and now joins fewer rows.
		case noData && res.LeftOut[i]:
			left = append(left, i)
		default:
			gone = append(gone, i)
		}
	}

	if !r.followsRows() {
		r.endDeleted(rule, table, res, left, gone)
		return res.Rows.Pick(stay), origins, nil
	}
	return res.Rows.Pick(stay), origins, r.releaseDeleted(rule, table, &in.Batch, res, left, gone)
}

func leftOutReason(table *ddl.Relation) string {
	return "the table " + table.Name + " leaves its row out now"
}

// identifies reports whether the by columns of a rule include the key of a table. Each alert then belongs to one row,
// and ends when that row is deleted.
func (r *Runner) identifies(rule int, table *ddl.Relation) bool {
	key := r.rowKey(rule, table)
	return len(key) > 0 && covers(r.set.By(rule), key)
}
