package catalog

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/core/fsm"
	"signalbox/core/history"
	"signalbox/core/idle"
	"signalbox/core/internal/panics"
	"signalbox/core/internal/reorder"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/errcode"
	"signalbox/engine/quantity"
)

// Learning is the progress of a backfill, a forget or a preview.
type Learning struct {
	Tables   []string `json:"tables"`
	Phase    string   `json:"phase"` // computing, writing or forgetting
	Node     string   `json:"node"`  // that does the work; only there are the following fields known
	At       string   `json:"at"`
	Percent  int      `json:"percent"` // of the phase
	Readings uint64   `json:"readings"`
}

const (
	phaseComputing  = "computing"
	phaseWriting    = "writing"
	phaseForgetting = "forgetting"

	progressEvery = time.Second / 4
)

// Learning returns the progress of the replay on this node, or else of the cluster's job; nil = there is neither.
func (c *Catalog) Learning() *Learning {
	l, job := c.learning.Load(), c.job()
	switch {
	case l != nil || job.Index == 0:
		return l
	case len(job.Tables) == 0:
		return &Learning{Tables: []string{}, Phase: phaseForgetting, Node: job.Owner}
	}
	return &Learning{Tables: tableNames(job.Tables), Phase: phaseWriting, Node: job.Owner}
}

// replay runs a branch of the engine over history.
type replay struct {
	catalog *Catalog
	engine  *engine.Engine
	tables  []string
	phase   string
	from    int64                                     // µs, as in engine.BranchOptions
	fixed   []string                                  // static tables that keep their current rows throughout
	ordered uint64                                    // see fsm.Job
	streams *engine.Engine                            // see reorder.Replay
	see     func(*engine.Input, *engine.Output) error // gets the output of each entry

	after    uint64 // the last entry applied
	first    uint64
	clock    int64
	reported time.Time
}

// feed applies the entries of a view that it has not applied yet, up to an index; 0 = all.
func (r *replay) feed(ctx context.Context, view *history.View, upTo uint64) error {
	if err := view.Whole(); err != nil {
		return err
	}
	earliest := r.from - engine.ClockTolerance // a reading that arrived before is older than from
	if r.after == 0 && r.from != 0 {
		r.after, _ = view.Begin(earliest)
	}
	ask := history.Ask{Streams: r.engine.Streams(), After: r.after, UpTo: upTo, Tables: r.loadTable}
	readings := readingsOf(view, ask.Streams)
	end, _ := view.End()
	use := func(in *engine.Input) error {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		r.report(in, readings, end)
		if err := r.apply(in); err != nil {
			return fmt.Errorf("at the readings of %s: %w", clock(in.Time), err)
		}
		return nil
	}
	return idle.Do(func() (err error) {
		defer panics.From(ctx).Recover("a replay of history", &err)
		if r.after < r.ordered {
			sorted := reorder.Replay{View: view, Ask: ask, Streams: r.streams, Dir: r.catalog.TempDir, Use: use}
			sorted.Ask.UpTo, ask.After = r.ordered, r.ordered
			if err := sorted.Run(ctx); err != nil {
				return err
			}
		}
		return view.Entries(ask, use)
	})
}

func (r *replay) apply(in *engine.Input) error {
	if r.clock > 0 && in.Clock-r.clock > fsm.WasDown {
		r.engine.Listen(in.Clock)
	}
	r.after, r.clock = in.Index, in.Clock
	out, err := r.engine.Apply(in)
	if err != nil {
		return err
	}
	return r.see(in, out)
}

// loadTable gives a static table the rows that it had then. If they no longer fit its columns, the current rows stay.
func (r *replay) loadTable(name string, rows *column.Batch) {
	if r.engine.Schema(name) != nil && !containsName(r.fixed, name) {
		_ = r.engine.LoadTable(name, r.after+1, rows)
	}
}

// report publishes the progress: by readings, or by log entries when only a part of the readings counts.
func (r *replay) report(in *engine.Input, readings int, end uint64) {
	if r.first == 0 {
		r.first = in.Index
	}
	if time.Since(r.reported) < progressEvery {
		return
	}
	r.reported = time.Now()
	l := &Learning{Tables: r.tables, Phase: r.phase, Node: r.catalog.Node, At: clock(in.Time)}
	l.Readings = r.engine.Counters().Received
	done, total := l.Readings, uint64(readings)
	if r.from != 0 {
		done, total = in.Index-r.first, end-r.first
	}
	l.Percent = int(min(100, 100*done/max(total, 1)))
	r.catalog.learning.Store(l)
}

func readingsOf(view *history.View, streams []string) (n int) {
	for _, s := range view.Spans() {
		if containsName(streams, s.Stream) {
			n += s.Readings
		}
	}
	return n
}

func containsName(names []string, name string) bool {
	return slices.ContainsFunc(names, func(n string) bool { return strings.EqualFold(n, name) })
}

// fixedTables lists the static tables that get new rows with a plan.
func fixedTables(p *engine.Plan) (names []string) {
	for _, r := range p.Next.Relations {
		if p.Brings(r.Name) {
			names = append(names, r.Name)
		}
	}
	return names
}

// When reads '30 days ago', '30 days', 2026-12-24, a time or now.
func When(text string, now time.Time) (time.Time, error) {
	if text == "" {
		return time.UnixMicro(0), nil
	}
	if strings.EqualFold(text, "now") {
		return now, nil
	}
	if d, err := quantity.Micros(strings.TrimSpace(strings.TrimSuffix(text, "ago"))); err == nil && d > 0 {
		return now.Add(-time.Duration(d) * time.Microsecond), nil
	}
	for _, layout := range []string{time.DateOnly, time.DateTime, "2006-01-02 15:04", time.RFC3339} {
		if at, err := time.Parse(layout, text); err == nil {
			return at, nil
		}
	}
	return time.Time{}, errcode.Errorf(errcode.Invalid, "%q is not a time: write a duration, such as '30 days ago', a date, such as 2026-12-24, or now", text)
}
