package catalog

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"signalbox/core/fsm/job"
	"signalbox/core/recompute"
	"signalbox/core/recompute/replay"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/column/text"
	"signalbox/internal/errcode"
	"signalbox/internal/lists"
	"signalbox/internal/panics"
)

// A preview replays history through two engines at once: one with the current declarations ("was"), and one with the
// change applied ("is"). Each sends what it emits to a difference, which keeps only the rows that differ, and the
// alerts that fired.

// Preview shows how the results of a past period would have differed with a change.
type Preview struct {
	From     string         `json:"from"` // the start of the period that was replayed
	To       string         `json:"to"`
	Readings uint64         `json:"readings"`
	Tables   []TablePreview `json:"tables"`
	Alerts   []AlertPreview `json:"alerts"`
}

// TablePreview counts the rows of a table that would differ, and has the first of them.
type TablePreview struct {
	Table string    `json:"table"`
	Key   []string  `json:"key,omitempty"` // columns that identify a row
	Rows  int       `json:"rows"`          // how many rows differ
	First []RowDiff `json:"first"`
}

// RowDiff is a row as it was and as it would have been, as JSON. A side is empty if the row does not exist there.
type RowDiff struct {
	Was string `json:"was,omitempty"`
	Is  string `json:"is,omitempty"`
}

// AlertPreview says how often an alert fired, and how often it would have.
type AlertPreview struct {
	Alert string   `json:"alert"`
	Was   int      `json:"was"`
	Is    int      `json:"is"`
	More  []Firing `json:"more,omitempty"`  // the first firings that happen only with the change
	Fewer []Firing `json:"fewer,omitempty"` // the first firings that happen only without it
}

// Firing is an alert that fired.
type Firing struct {
	Who  string `json:"who"`
	At   string `json:"at"`
	Ends string `json:"ends,omitempty"`
}

// maxShown is how many rows and alerts a preview names.
const maxShown = 20

// The two sides of a preview, as indexes of arrays.
const (
	wasSide = 0 // the current declarations
	isSide  = 1 // the declarations after the change
)

// preview replays the last period of the given length with and without the change of a plan, and compares the results.
func (c *Catalog) preview(ctx context.Context, p *engine.Plan, length string) (*Preview, error) {
	from, err := When(length, time.Now())
	if err != nil {
		return nil, err
	}
	if c.History == nil {
		return nil, errcode.Errorf(errcode.Invalid, "there is nothing to look at: this node keeps no readings (history.keep)")
	}

	before, after := p.Touched()
	view := c.History()
	_, until := view.End()
	out := &Preview{From: formatTime(max(view.Oldest(), from.UnixMicro())), To: formatTime(until)}

	d := &difference{rows: map[string]*rowPair{}, by: map[string][]string{}}
	was := &emissions{out: make(chan []emission, 8)}
	is := &emissions{out: make(chan []emission, 8)}
	g, ctx := errgroup.WithContext(ctx)
	defer c.previewing.Store(nil)

	// Start a replay for each side.
	var received [2]uint64
	for i, names := range [][]string{before, after} {
		e := []*emissions{was, is}[i]
		if len(names) == 0 { // this side has no table or rule to run
			close(e.out)
			continue
		}

		run, err := c.previewReplay(p, engine.BranchOptions{Next: i == isSide, Names: names, From: from.UnixMicro()})
		if err != nil {
			return nil, err
		}

		e.ctx = ctx
		e.tables = names
		run.See = e.see
		for _, x := range run.Imports {
			if !x.Times.Empty() {
				out.From = min(out.From, formatTime(max(x.Times.From, from.UnixMicro())))
			}
		}
		for _, r := range run.Engine.Rules() {
			d.by[r.Group+"/"+r.Name] = r.By
		}

		g.Go(func() (err error) {
			defer panics.From(ctx).Recover("a preview", &err)
			defer close(e.out)

			if err := run.Feed(ctx, view, 0); err != nil {
				return err
			}
			// The two sides may have combined different entries, so let each emit its pending revisions.
			if run.Engine.Needs().Columnar {
				if err := run.Apply(ctx, run.Engine.Revise()); err != nil {
					return err
				}
			}
			received[i] = run.Engine.Counters().Received
			return e.flush(ctx)
		})
	}

	g.Go(func() (err error) {
		defer panics.From(ctx).Recover("a preview", &err)
		return d.compare(ctx, was.out, is.out)
	})
	if err := g.Wait(); err != nil {
		return nil, err
	}

	out.Readings = max(received[wasSide], received[isSide])
	out.Tables = d.tables(p)
	out.Alerts = d.alerts(before, after)
	return out, nil
}

// previewReplay returns the replay for one side of a preview. It publishes its progress in c.previewing.
func (c *Catalog) previewReplay(p *engine.Plan, branch engine.BranchOptions) (*replay.Replay, error) {
	o := replay.Options{Branch: branch, Sorted: engine.Never(), Imports: c.State.Imported()}
	if branch.Next {
		o.Fixed = recompute.FixedTables(p)
	}

	var reported time.Time
	o.Progress = func(now job.Progress) error {
		if time.Since(reported) > time.Second/4 {
			reported = time.Now()
			c.previewing.Store(&job.Job{Owner: c.Node, Request: job.Request{Tables: branch.Names}, Progress: now})
		}
		return nil
	}
	return replay.New(p, o)
}

// formatTime formats a time in µs as RFC 3339 in UTC.
func formatTime(us int64) string { return time.UnixMicro(us).UTC().Format(time.RFC3339) }

// emission is a row change or an alert transition that an engine has emitted.
type emission struct {
	index   uint64 // the log entry that caused it
	table   string // empty for an alert
	id      engine.RowID
	schema  *column.Schema
	cells   string           // the encoded values of the row; empty if the row was deleted
	changed alert.Transition // set only for an alert
}

// emissions collects the output of one side's engine, and sends it to difference.compare in batches.
type emissions struct {
	ctx    context.Context
	tables []string // the tables and rules that are compared
	out    chan []emission
	part   []emission // the batch that is being filled
	buf    []byte     // scratch space for encoding a row
}

const emissionsAtOnce = 1024

// see receives the output of one log entry. Of alerts it keeps only the transitions that start or end a firing.
func (e *emissions) see(in *engine.Input, out *engine.Output) error {
	for i := range out.Changes {
		c := &out.Changes[i]
		if !slices.Contains(e.tables, c.Table) { // this table runs only because a compared one reads it
			continue
		}
		for r := range c.Rows.Len {
			if c.Unchanged != nil && c.Unchanged[r] {
				continue
			}

			x := emission{index: in.Index, table: c.Table, id: c.IDs[r], schema: c.Rows.Schema}
			if c.Deleted == nil || !c.Deleted[r] {
				e.buf = e.buf[:0]
				for _, col := range c.Rows.Cols {
					e.buf = codec.AppendCell(e.buf, col, r)
				}
				x.cells = string(e.buf)
			}
			e.part = append(e.part, x)
		}
	}

	for _, t := range out.Alerts {
		if t.To.On() != t.From.On() {
			e.part = append(e.part, emission{index: in.Index, changed: t})
		}
	}

	// Flush a full batch. Also flush at regular log indexes, so that the other side is not held up for long.
	if len(e.part) < emissionsAtOnce && in.Index%emissionsAtOnce != 0 {
		return nil
	}
	return e.flush(e.ctx)
}

func (e *emissions) flush(ctx context.Context) error {
	select {
	case e.out <- e.part:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	e.part = nil
	return nil
}

// difference accumulates how the output of the two sides differs.
type difference struct {
	rows  map[string]*rowPair // the rows that differ so far, by table and row ID
	fired [2][]*firing        // by side
	by    map[string][]string // by rule, the labels that distinguish its alerts
}

// firing is an episode of an alert, on one side.
type firing struct {
	Firing
	id, rule   string
	from, ends int64
}

// overlaps reports whether the same alert was firing on the other side at some time during f.
func (f *firing) overlaps(others []*firing) bool {
	return slices.ContainsFunc(others, func(o *firing) bool { return o.id == f.id && o.from <= f.ends && f.from <= o.ends })
}

// rowPair is the latest version of a row on each side.
type rowPair struct {
	was, is emission
	order   int // the number of differing rows when this one began to differ; the report is sorted by it
}

// compare merges the output of both sides in log order. Equal rows thus cancel out early, and only differences stay in
// memory.
func (d *difference) compare(ctx context.Context, was, is <-chan []emission) error {
	var a, b []emission
	// more refills an empty batch, and reports false once that side has ended.
	more := func(part *[]emission, from <-chan []emission) bool {
		for len(*part) == 0 {
			next, ok := <-from
			if !ok {
				return false
			}
			*part = next
		}
		return true
	}

	for {
		left, right := more(&a, was), more(&b, is)
		if ctx.Err() != nil || (!left && !right) {
			return context.Cause(ctx)
		}
		if left && (!right || a[0].index <= b[0].index) {
			d.take(wasSide, &a[0])
			a = a[1:]
		} else {
			d.take(isSide, &b[0])
			b = b[1:]
		}
	}
}

// take records an emission of one side.
func (d *difference) take(side int, x *emission) {
	if x.table == "" {
		d.alert(side, &x.changed)
		return
	}

	key := x.table + string(x.id[:])
	p := d.rows[key]
	if p == nil {
		p = &rowPair{order: len(d.rows)}
		d.rows[key] = p
	}

	if side == wasSide {
		p.was = *x
	} else {
		p.is = *x
	}
	if sameRow(&p.was, &p.is) {
		delete(d.rows, key)
	}
}

// sameRow reports whether two versions of a row agree in the columns that both have. Two missing rows agree.
func sameRow(was, is *emission) bool {
	if was.cells == is.cells && (was.cells == "" || was.schema == is.schema) {
		return true
	}
	if was.cells == "" || is.cells == "" {
		return false
	}

	a, b := was.row(), is.row()
	for i, f := range was.schema.Fields {
		j := slices.IndexFunc(is.schema.Fields, func(g column.Field) bool { return strings.EqualFold(f.Name, g.Name) })
		if j < 0 {
			continue
		}
		if !f.Type.Equal(is.schema.Fields[j].Type) || column.Compare(f.Type, a[i], b[j]) != 0 || a[i].Null != b[j].Null {
			return false
		}
	}
	return true
}

func (x *emission) row() []column.Datum {
	r := codec.NewReader([]byte(x.cells), "row")
	return lists.Map(x.schema.Fields, func(f column.Field) column.Datum { return r.Value(f.Type) })
}

func (x *emission) json() string {
	if x.cells == "" {
		return ""
	}
	return text.RowJSON(x.schema, x.row())
}

// alert records the start or the end of a firing on one side.
func (d *difference) alert(side int, t *alert.Transition) {
	if !t.To.On() {
		for _, f := range slices.Backward(d.fired[side]) {
			if f.id == t.ID {
				f.ends, f.Ends = t.At, formatTime(t.At)
				return
			}
		}
		return
	}

	f := &firing{id: t.ID, rule: t.Group + "/" + t.Rule, from: t.At, ends: math.MaxInt64, At: formatTime(t.At)}
	var who []string
	for _, l := range t.Labels {
		if slices.Contains(d.by[f.rule], l.Name) {
			who = append(who, l.Name+" "+l.Value)
		}
	}
	f.Who = strings.Join(who, ", ")
	d.fired[side] = append(d.fired[side], f)
}

// tables summarizes the differing rows by table.
func (d *difference) tables(p *engine.Plan) (out []TablePreview) {
	for _, x := range slices.SortedFunc(maps.Values(d.rows), func(a, b *rowPair) int { return a.order - b.order }) {
		name := cmp.Or(x.is.table, x.was.table)
		i := slices.IndexFunc(out, func(t TablePreview) bool { return t.Table == name })
		if i < 0 {
			i = len(out)
			out = append(out, TablePreview{Table: name, Key: p.Key(name)})
		}

		out[i].Rows++
		if len(out[i].First) < maxShown {
			out[i].First = append(out[i].First, RowDiff{Was: x.was.json(), Is: x.is.json()})
		}
	}
	return out
}

// alerts summarizes the firings by rule. before and after name both tables and rules, and the names of rules contain a
// slash.
func (d *difference) alerts(before, after []string) (out []AlertPreview) {
	names := slices.DeleteFunc(slices.Concat(before, after), func(n string) bool { return !strings.Contains(n, "/") })
	slices.Sort(names)

	for _, name := range slices.Compact(names) {
		a := AlertPreview{Alert: name}
		for side, fired := range d.fired {
			count := &a.Was
			only := &a.Fewer
			if side == isSide {
				count = &a.Is
				only = &a.More
			}

			for _, f := range fired {
				if f.rule != name {
					continue
				}
				*count++
				if len(*only) < maxShown && !f.overlaps(d.fired[1-side]) {
					*only = append(*only, f.Firing)
				}
			}
		}
		out = append(out, a)
	}
	return out
}
