package stream

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/plan/lineage"
	"signalbox/engine/plan/property"
	"signalbox/internal/feature"
)

// noMark is the value of a watermark that does not exist or is not known yet. No row is late by it, and no window
// closes.
const noMark = math.MinInt64

// Pipeline is a compiled query and its state. It is not safe for concurrent use, except as ReadView describes.
type Pipeline struct {
	opt  Options
	root plan.Node
	mode plan.Mode
	sink *sink

	// windows is the aggregate whose windows Windows lists, or nil.
	windows *paneOp
	// finals is the aggregate whose rows reach the result independently of each other, so that each can become final by
	// itself. It may be nil.
	finals *paneOp

	ops          []operator // inputs before consumers
	scans        []*scanOp
	names        []string // cache for Sources
	marks        []*mark  // inputs before the marks that follow from them
	watermarkOps []*watermarkOp

	// ttlClock observes event time in a query with state_ttl but no WATERMARK. Otherwise it is nil.
	ttlClock *watermarkOp

	costBefore int64       // the value of cost before the rows of this entry were processed
	shares     expr.Shares // what each expression has cost in this entry

	// watermark is that of the whole query. It is noMark if the query has none, and math.MaxInt64 after the input has
	// ended.
	watermark int64
	// ttlTime is the time by which keys expire, according to ttlClock. It is noMark until that has a value.
	ttlTime int64

	index    uint64 // Entry.Index of the current entry
	tick     int64  // Entry.Time of the current entry
	count    Counters
	res      Result
	firstErr error // with Options.Strict, the error of the first row that failed in this entry
	cost     int64 // the cost of this entry plus the debt of earlier ones; see Options.MaxCost

	hasData     bool // this pass has a batch from a source, or rows that an operator has released
	inEmptyPass bool // this pass is an emptyPass
	ended       bool // the bounded input is over

	// maxFanOut is the largest number of rows that any join or explode has made from one row that can be revised.
	maxFanOut int

	onlyUnboundedJoins bool            // the result of hasOnlyUnboundedJoins
	lows               map[int]lowFunc // cache for legacyLow

	properties   *property.Plan
	idLevel      feature.At // the feature level whose rules give the rows their IDs
	columnBounds bool       // the operators were built with feature.ColumnBounds
	expansions   []*fanOut  // the operators that keep their own maxFanOut

	awaitsOpenRows bool // see AwaitOpenRows
	isSampling     bool // SetSampling was called
	sampling       Sampling
	partials       uint64 // rows that gatherers have emitted in this entry

	// progress has the per-device watermarks of the operators.
	progress []*progress
	// closers close periods to make room in the operators.
	closers []*closer
	// overrun is how far (µs) the watermark may run ahead of all agents, and tolerance how far ahead of a delayed one.
	// Bind sets both, and scanOp.certify applies them.
	overrun   int64
	tolerance int64
	extension extension

	hasAggregates  bool  // the query has an aggregate
	awaitsReadings bool  // it aggregates rows that wait for later readings; see plan.WaitsForLater
	now, maxAge    int64 // Entry.Clock and Entry.MaxAge of the current entry
	timely         timelyTimes
	openSessions   map[RowID]OpenSession

	weight  int64 // see weightOf
	work    Work
	catalog uint64 // Entry.Catalog of the current entry

	// view is set if the result is recomputed as a whole, instead of row by row.
	view *recomputeOp
	// rerun is set if the query must run again when a table that it reads revises a row.
	rerun *rerunner

	tap     Tap
	purging *lineage.Device // the device that the next entry removes; see Purge

	// clock is what current_timestamp() reads. It is nil if the query does not use it.
	clock *expr.Clock

	// seed makes the row IDs of this query differ from those of others.
	seed       [16]byte
	idBuf      []byte
	lastOrigin idOrigin
}

// mark is the watermark at one point of the plan. It has two values, as in Spark: an operator closes windows and evicts
// state by the newest one, but judges rows as late by that of the previous pass.
type mark struct {
	inputs []*mark // unless source is set, the mark follows the minimum of these
	source bool    // the mark is the query's watermark itself

	// outputDelay (µs) is subtracted from the inputs, because an operator holds back its output by up to that much.
	outputDelay int64
	// convert then maps event time to the operator's own time, such as a calendar key. nil means no conversion.
	convert func(t int64) int64

	// late is the value of the previous pass, and evict that of the current one.
	late, evict int64

	// derived marks are not stored in snapshots, because they follow from their input; see builder.markOf.
	derived bool
}

// advance starts a pass in which the query's watermark is global. The inputs must have advanced already.
func (m *mark) advance(global int64) {
	m.late = m.evict
	if m.source {
		m.evict = global
		return
	}

	v := int64(noMark)
	for _, in := range m.inputs {
		if in.evict != noMark && (v == noMark || in.evict < v) {
			v = in.evict
		}
	}
	m.evict = m.fromInput(v)
}

// earlierBy returns the value that the mark had when event time was earlier by some µs. now is its present value, and
// of selects the same value (late or evict) of its input. The subtraction precedes the conversion, so that calendar
// days are those of their time zone.
func (m *mark) earlierBy(now int64, of func(*mark) int64, earlier int64) int64 {
	if m.convert == nil || len(m.inputs) != 1 {
		return now - earlier
	}
	return m.fromInput(of(m.inputs[0]) - earlier)
}

func lateOf(m *mark) int64  { return m.late }
func evictOf(m *mark) int64 { return m.evict }

// fromInput converts the watermark of the mark's inputs to its own value.
func (m *mark) fromInput(t int64) int64 {
	if t == noMark || t == math.MaxInt64 {
		return t
	}
	t -= m.outputDelay
	if m.convert != nil {
		t = m.convert(t)
	}
	return t
}

// Compile builds the pipeline of a streaming query.
func Compile(q *plan.Query, opt Options) (*Pipeline, error) {
	p := &Pipeline{
		opt:    opt,
		root:   q.Root,
		mode:   cmp.Or(q.Mode, opt.Table.Mode, plan.Append),
		weight: weightOf(q.Root),
		clock:  q.Clock,
	}
	p.seed = hashID([]byte(opt.ID + opt.Salt))
	p.derive(q)
	p.hasAggregates = len(plan.Aggregates(q.Root)) > 0
	p.awaitsReadings = p.hasAggregates && plan.WaitsForLater(q.Root)

	if err := p.checkLateness(); err != nil {
		return nil, err
	}
	if err := p.build(); err != nil {
		return nil, err
	}

	p.rerun = newRerunner(p)
	return p, nil
}

// build makes the operators, without any state.
func (p *Pipeline) build() error {
	p.ops = nil
	p.scans = nil
	p.names = nil
	p.marks = nil
	p.watermarkOps = nil
	p.ttlClock = nil
	p.windows = nil
	p.view = nil
	p.lows = nil
	p.progress = nil
	p.closers = nil
	p.finals = nil
	p.expansions = nil
	p.columnBounds = p.features().Has(feature.ColumnBounds)
	p.watermark = noMark
	p.ttlTime = noMark
	p.extension = extension{}

	p.sink = newSink(p, p.root.Schema())
	b := &builder{p: p}
	if _, err := b.build(p.root, p.sink); err != nil {
		return err
	}
	p.ops = append(p.ops, p.sink)

	p.onlyUnboundedJoins = p.hasOnlyUnboundedJoins()
	// Tell each scan whether an operator above accumulates its rows, and whether that operator can take revisions.
	plan.Accumulated(p.root, func(s *plan.Scan, by plan.Node) {
		for _, sc := range p.scans {
			if sc.node == s && !s.Live {
				sc.accumulated = true
				sc.firstVersionOnly = s.Anew || plan.CountsFirst(s, by)
			}
		}
	})

	p.setSlack()
	p.findWindowOwner()

	// A watermark starts at 0, as in Spark. Advance twice, so that both values of each mark follow from it.
	if len(p.watermarkOps) > 0 {
		p.watermark = 0
		for _, m := range p.marks {
			m.evict = noMark
		}
		p.advanceMarks()
		p.advanceMarks()
	} else if p.opt.Table.StateTTL > 0 {
		b.implicitTime()
	}
	return nil
}

// Sources returns the names of the relations that the pipeline reads as streams, in the order of the plan. The caller
// must not modify the result.
func (p *Pipeline) Sources() []string {
	if len(p.names) < len(p.scans) {
		p.names = p.names[:0]
		for _, s := range p.scans {
			p.names = append(p.names, s.node.Table)
		}
	}
	return p.names
}

// Schema returns the schema of the results.
func (p *Pipeline) Schema() *column.Schema { return p.root.Schema() }

// Stateful reports whether an operator remembers rows, groups or keys between entries.
func (p *Pipeline) Stateful() bool {
	return slices.ContainsFunc(p.ops, func(op operator) bool { return op.traits().state != nil })
}

// Watermark returns the query's watermark in µs; ok is false when it has none.
func (p *Pipeline) Watermark() (int64, bool) { return p.watermark, p.watermark != noMark }

func (p *Pipeline) advanceMarks() {
	p.extension.advance()
	for _, m := range p.marks {
		m.advance(p.watermark)
	}
}

// Apply runs one entry through the pipeline. The error is the first failing row under Strict.
func (p *Pipeline) Apply(en *Entry) (*Result, error) {
	if p.rerun != nil {
		return p.rerun.apply(en)
	}
	return p.apply(en)
}

// apply runs an entry through the operators, without the rerunner. DESIGN.md walks through the steps.
func (p *Pipeline) apply(en *Entry) (*Result, error) {
	p.resetForEntry(en)
	p.beginCost(en)

	if p.purging != nil {
		p.purge(p.purging)
		p.purging = nil
	}

	// Without rows, Spark would run no batch for such joins, so their marks stay where they are.
	if !p.onlyUnboundedJoins || hasRows(en) {
		p.advanceMarks()
	}
	for _, g := range p.progress {
		g.observe()
	}
	if p.finals != nil && p.finals.byDevice() {
		p.finals.final.devices.observe()
	}

	// The first pass pushes the rows.
	for i := range en.Sources {
		p.view.noteSource(&en.Sources[i])
		p.pushSource(&en.Sources[i])
	}
	p.endPassAll()
	p.hasData = false

	// If the rows have advanced the watermark, a second pass applies it.
	next := p.nextWatermark(0)
	nextTTLTime := int64(noMark)
	p.extend(max(next, p.watermark))
	if p.ttlClock != nil && (p.ttlClock.seen || p.ttlClock.scan.certified) {
		nextTTLTime = p.ttlClock.value(0)
	}
	if next > p.watermark || nextTTLTime > p.ttlTime {
		p.watermark = max(next, p.watermark)
		p.ttlTime = max(nextTTLTime, p.ttlTime)
		p.emptyPass()
	}

	// At the end of bounded input, a last pass closes everything.
	if en.End && !p.ended {
		p.ended = true
		if p.watermark != noMark {
			p.watermark = math.MaxInt64
			p.emptyPass()
		}
	}

	p.closeCrowdedPeriods()
	p.sink.finish(&p.res)
	p.res.Spent = max(p.cost, 0)
	p.res.Over = p.overBudget()
	p.res.Culprit = ""
	if p.res.Over {
		p.res.Culprit = p.culprit()
	}

	err := p.firstErr
	p.firstErr = nil
	return &p.res, err
}

// resetForEntry takes the position and the clocks of an entry, and clears the result of the previous one.
func (p *Pipeline) resetForEntry(en *Entry) {
	p.index = en.Index
	p.tick = en.Time
	p.catalog = en.Catalog
	p.partials = 0
	p.now = cmp.Or(en.Clock, en.Time)
	p.maxAge = en.MaxAge
	if p.clock != nil {
		p.clock.Now = p.now
	}

	p.timely.reset()
	clear(p.openSessions)
	for _, sc := range p.scans {
		sc.timely = nil // as in a restored pipeline
	}

	p.res.Late = p.res.Late[:0]
	p.res.Partly = p.res.Partly[:0]
	p.res.Revised = p.res.Revised[:0]
	p.res.Failed = p.res.Failed[:0]
	p.sink.reset()
	p.res.Whole = false
	p.hasData = false
	p.res.Expired = false
	p.res.Postponed = p.IsThrottled()
}

func hasRows(en *Entry) bool {
	return slices.ContainsFunc(en.Sources, func(s Source) bool {
		return slices.ContainsFunc(s.Batches, func(b Batch) bool { return b.Rows != nil && b.Rows.Len > 0 })
	})
}

// hasOnlyUnboundedJoins reports whether all state belongs to joins that never remove a row. Spark runs no batch without
// data for them, so their rows are judged late by the watermark of the last batch that had data.
func (p *Pipeline) hasOnlyUnboundedJoins() bool {
	found := false
	for _, op := range p.ops {
		if j, ok := op.(*streamJoinOp); ok {
			if j.node.Bound != nil || j.timeIsKey {
				return false
			}
			found = true
		} else if op.traits().state != nil {
			return false
		}
	}
	return found
}

// emptyPass runs a pass without rows, like Spark's batch without data. It does nothing unless an operator wants it.
func (p *Pipeline) emptyPass() {
	for _, op := range p.ops {
		if op.wants() {
			p.advanceMarks()
			p.inEmptyPass = true
			p.hasData = false
			p.endPassAll()
			p.inEmptyPass = false
			p.hasData = false
			return
		}
	}
}

// endPassAll ends the pass in every operator, inputs first.
func (p *Pipeline) endPassAll() {
	for _, op := range p.ops {
		op.endPass()
		p.checkStateLimit(op)
	}
}

// stateLimit is embedded by operators that take no new keys while their state is too large. full says whether it is.
type stateLimit struct{ full bool }

func (l *stateLimit) setFull(full bool) { l.full = full }

// checkStateLimit updates the stateLimit of an operator, if it has one. It runs at the end of each pass, and after a
// restore so that replicas agree.
func (p *Pipeline) checkStateLimit(op operator) {
	if x, ok := op.(interface {
		stateful
		setFull(bool)
	}); ok {
		_, bytes := x.size()
		x.setFull(bytes > p.opt.MaxStateBytes)
	}
}

// pushSource hands the certified time and the batches of a source to each scan that reads it.
func (p *Pipeline) pushSource(s *Source) {
	for _, sc := range p.scans {
		if !strings.EqualFold(sc.node.Table, s.Name) {
			continue
		}

		if s.Certified {
			sc.agents = s.Agents
			sc.certify(s.LowWater)
		}

		sc.horizon = s.Horizon
		sc.timely = s.Timely
		sc.tableLow = s.Low
		if s.Low != nil && sc.timeColumn >= 0 {
			if low, ok := s.Low(sc.timeColumn); ok {
				sc.certify(low)
			}
		}

		for i := range s.Batches {
			b := &s.Batches[i]
			b.index = i
			// As in Spark, an empty batch counts too: complete mode and an aggregate without keys emit their result for
			// it.
			p.hasData = true
			nonEmpty := b.Rows.Len > 0 && (b.Sel == nil || len(b.Sel) > 0)
			if nonEmpty && !p.overBudget() {
				sc.pushBatch(b)
			}
		}
	}
}

// nextWatermark returns the minimum over all WATERMARK clauses, or the maximum if the table's policy says so. A source
// that has seen nothing holds the minimum at 0. For earlier, see watermarkOp.value.
func (p *Pipeline) nextWatermark(earlier int64) int64 {
	if len(p.watermarkOps) == 0 {
		return noMark
	}

	next := p.watermarkOps[0].value(earlier)
	for _, w := range p.watermarkOps[1:] {
		if v := w.value(earlier); p.opt.Table.WatermarkMax {
			next = max(next, v)
		} else {
			next = min(next, v)
		}
	}
	return min(next, p.impliedWatermark(earlier))
}

// ttlMark returns the event time by which state_ttl expires keys, or noMark.
func (p *Pipeline) ttlMark() int64 {
	switch {
	case p.ttlClock != nil:
		return p.ttlTime
	case p.watermark != noMark:
		return p.watermark
	}
	return noMark
}

// ForgetSources forgets the event times that each source has observed, as a restart of Spark does. The query's
// watermark stays.
func (p *Pipeline) ForgetSources() {
	for _, w := range p.watermarkOps {
		w.seen = false
	}
}

// refuse reports a row on which an expression failed, or that costs too much.
func (p *Pipeline) refuse(c *chunk, row int, reason string, err error) {
	p.count.Failed++
	if tooCostly(err) {
		reason = "cost"
		p.cost += costRefused
	}

	if p.opt.Strict && p.firstErr == nil {
		p.firstErr = err
	}

	detail := ""
	if err != nil {
		detail = err.Error()
	}
	p.res.Failed = append(p.res.Failed, p.describeRefused(c, row, reason, detail, err))
}

// reportLate reports a late row. A late revision is reported as a revision instead.
func (p *Pipeline) reportLate(c *chunk, row int, detail string) {
	if c.isRevision(row) {
		p.reportRevision(c, row)
		return
	}
	p.count.Late++
	p.res.Late = append(p.res.Late, p.describeRefused(c, row, "late", detail, nil))
}

// reportRevision reports a revision of another streaming table's row that cannot be applied.
func (p *Pipeline) reportRevision(c *chunk, row int) {
	p.count.Revised++
	if !p.opt.ListPartly {
		return
	}

	detail := fmt.Sprintf("revision %d of a row of %s, which counts as it was first emitted", c.revs[row], c.b.Schema.Name)
	if p.rerun != nil {
		detail = fmt.Sprintf(
			"revision %d of a row of %s came too late to replace it: too many rows were kept, or the query has changed since",
			c.revs[row], p.scans[c.scan].node.Table)
	} else if c.scan >= 0 && !p.scans[c.scan].firstVersionOnly {
		detail = fmt.Sprintf("revision %d of a row of %s came when its window was over, which counts the row as it was then",
			c.revs[row], p.scans[c.scan].node.Table)
	} else if c.deleted(row) {
		detail = fmt.Sprintf("revision %d of a row of %s took it back; if it had counted, it still does", c.revs[row], c.b.Schema.Name)
	}
	p.res.Revised = append(p.res.Revised, p.describeRefused(c, row, "revised", detail, nil))
}

// describeRefused describes a row that did not count. Where possible, it shows the row as its source delivered it.
func (p *Pipeline) describeRefused(c *chunk, row int, reason, detail string, err error) Refused {
	r := Refused{Reason: reason, Detail: detail, Err: err, Time: c.eventTime(row)}

	b := c.b
	at := row
	if c.src != nil {
		b = c.src.Rows
		at = c.ordinal(row)
		r.Origin, _, r.Ordinal = c.src.From(at)
	}

	r.Schema = b.Schema
	if at < b.Len {
		r.Row = b.Row(at)
	}
	return r
}

// refuseForLimit reports a row that was dropped because of a limit on the state.
func (p *Pipeline) refuseForLimit(c *chunk, row int, what string) {
	p.count.StateLimited++
	p.res.Failed = append(p.res.Failed, p.describeRefused(c, row, "state_limit", what, nil))
}

// Counters returns the query's counters. It computes those that describe the current state on each call.
func (p *Pipeline) Counters() Counters {
	c := p.count
	c.Keys = 0
	c.StateBytes = 0
	c.ClosedBytes = 0

	for op := range p.statefulOps() {
		keys, bytes := op.size()
		c.Keys += keys
		c.StateBytes += bytes
		if w, ok := op.(*paneOp); ok {
			c.ClosedBytes += w.panes.closedBytes
			c.StateBytes += w.final.devices.senders.bytes
			c.Incomplete += w.log.incomplete()
		}
	}

	for _, g := range p.progress {
		c.StateBytes += g.senders.bytes
		for _, t := range g.timers {
			c.Held += int64(t.held)
		}
	}
	c.StateBytes += p.rerun.bytes()
	return c
}
