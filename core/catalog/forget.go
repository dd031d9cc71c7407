package catalog

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"signalbox/core/fsm/job"
	"signalbox/core/history"
	"signalbox/core/recompute"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/ddl"
	"signalbox/internal/errcode"
	"signalbox/internal/feature"
	"signalbox/sinks"
)

// ForgetRequest selects readings of a stream: by the values of columns, by a range of event time, or by both.
type ForgetRequest struct {
	Stream   string
	Key      map[string]string
	DryRun   bool
	From, To string // in the forms that When reads; To is exclusive
}

// Forgotten says what Forget did, or would do.
type Forgotten struct {
	Stream   string            `json:"stream"`
	Key      map[string]string `json:"key"`
	Index    uint64            `json:"index"`  // the log entry of the tombstone; 0 if nothing was changed
	Found    bool              `json:"found"`  // whether anything in the core matches the key
	Tables   []string          `json:"tables"` // the tables that read the stream
	Readings int               `json:"readings"`
	Rows     map[string]int    `json:"rows"` // the rows deleted by key, for each table that has any
	Alerts   int               `json:"alerts"`
	// Recomputed and Kept are the tables that combine the device with others.
	Recomputed []string `json:"recomputed"`
	Kept       []Kept   `json:"kept"`

	// Imported is how many of Readings were imported. Agents sent the others.
	Imported int `json:"imported"`
	// Edited lists the tables in Kept whose older rows were computed by an earlier version of the query.
	Edited   []string  `json:"edited,omitempty"`
	Remains  []Place   `json:"remains"`
	Estimate *Estimate `json:"estimate,omitempty"`
	// Databases are the sinks that are searched for older rows of the device, even if the core has none.
	Databases []string `json:"databases,omitempty"`
	// Restarted lists the tables whose OVER treats the device's next reading as its first, because history has no
	// earlier one.
	Restarted []string `json:"restarted,omitempty"`
	// Closed lists the tables in Kept whose closed rows would get late readings if they were recomputed.
	Closed []string `json:"closed,omitempty"`
}

// Kept is a table whose rows still include a forgotten device, because history cannot recompute them.
type Kept struct {
	Table  string `json:"table"`
	Before string `json:"before,omitempty"` // only the rows before this time; empty for all rows
}

// Forget deletes readings, and recomputes the rows that they contributed to, as far as history covers them.
// Without a range it also deletes the rows, state and alerts that have the key. Once the tombstone, which records the
// deletion, is in the log, the cluster finishes the work even if ctx ends.
func (c *Catalog) Forget(ctx context.Context, r ForgetRequest) (out Forgotten, err error) {
	command, err := c.forgetCommand(ctx, r)
	// Wait for the jobs that are already changing data of this stream. A repeated command thus returns when the first
	// one has finished.
	if err == nil && !r.DryRun {
		_, err = c.runner().Await(ctx, func(j *job.Job) bool {
			return j.Legacy() || (j.Changed && !j.Yields() && slices.Contains(j.Reads, command.Stream))
		})
	}
	if err != nil {
		return out, err
	}

	if out, err = c.planForget(ctx, &command); err != nil || r.DryRun {
		return out, err
	}
	if !out.Found && len(out.Databases) == 0 {
		return out, nil
	}
	if !feature.At(c.Level()).Has(feature.Jobs) && len(out.Kept) > 0 {
		return out, c.needs(out.Kept[0].Table+" is older than history, so forget", feature.Jobs)
	}

	report, err := c.recompute(ctx, command, func(*engine.Plan) ([]string, error) {
		if !out.Found {
			return nil, nil
		}
		return c.toRecompute(&command), nil
	})

	out.Index = report.Index
	if report.Actions != nil && out.Found {
		out.setTableLists(report.Actions)
	}
	return out, err
}

// forgetCommand validates a request, and converts it into the command for a job.
func (c *Catalog) forgetCommand(ctx context.Context, r ForgetRequest) (out recompute.Command, err error) {
	device, timeColumn, err := c.deviceOf("forget", r.Stream, r.Key)
	if err != nil {
		return out, err
	}

	out.Cause = job.Forget
	out.Stream = device.Name
	out.Readings = history.Forgotten{Stream: device.Name, Key: device.Key}
	out.Audit = c.audit(ctx, "forget", device.Name, strings.Join(slices.Sorted(maps.Keys(r.Key)), ", "))
	if r.From == "" && r.To == "" {
		return out, cmp.Or(needsKey("forget", r.Key), c.needs("forget", feature.Backfill))
	}

	out.Range, err = periodOf(r.From, r.To, time.Now())
	switch {
	case err != nil:
		return out, err
	case timeColumn == "":
		return out, errcode.Errorf(errcode.Invalid,
			"a range needs an event time, and %s has no TIMESTAMP column", device.Name)
	case c.History == nil:
		return out, errcode.Errorf(errcode.Invalid, "forgetting a range needs history: set history.keep in core.yaml")
	case r.To != "" && out.Range.To <= 0:
		return out, errcode.Errorf(errcode.Invalid, "the range must end after 1970-01-01")
	case out.Range == engine.Period{}: // a range from 1970 on must not be mistaken for no range
		out.Range.From = -1
	}

	out.Readings.Time = timeColumn
	out.Readings.From = out.Range.From
	out.Readings.To = out.Range.To

	out.Audit.Detail = strings.TrimSpace(out.Audit.Detail + " from " + formatTime(out.Range.From))
	if out.Range.To != 0 {
		out.Audit.Detail += " to " + formatTime(out.Range.To)
	}
	return out, c.needs("forgetting a range", feature.RecomputeJobs)
}

// toRecompute lists the tables that must be recomputed, because deleting by key does not remove the readings from them.
func (c *Catalog) toRecompute(f *recompute.Command) []string {
	if f.Range != (engine.Period{}) || !feature.At(c.Level()).Has(feature.Jobs) {
		return c.State.Readers(f.Stream)
	}
	return c.State.Footprint(engine.Selector{Name: f.Stream, Key: f.Readings.Key}).Mixed
}

// planForget counts what a forget deletes. It sets f.Tables to the tables to recompute, and f.Touched to the readings
// found in history.
func (c *Catalog) planForget(ctx context.Context, f *recompute.Command) (out Forgotten, err error) {
	out = Forgotten{Stream: f.Stream, Key: f.Readings.Key, Rows: map[string]int{}}
	out.Tables = append([]string{}, c.State.Readers(f.Stream)...)
	out.setTableLists(nil) // makes the lists empty instead of nil, for JSON
	f.Tables = c.toRecompute(f)

	p, err := c.State.Plan(ddl.Change{})
	if err != nil || p.Next.Find(f.Stream) == nil {
		return out, cmp.Or(err, ddl.ErrOutdated)
	}

	if c.History != nil {
		f.Touched = recompute.NewScope(p, f.Readings, f.Tables)
		if err := f.Touched.Scan(ctx, c.History(), math.MaxUint64); err != nil {
			return out, err
		}
		out.Readings = f.Touched.Readings
		out.Imported = f.Touched.Imported
	}

	out.Found = out.Readings > 0
	ranged := f.Range != engine.Period{}
	if !ranged {
		if err := c.countByKey(ctx, &out); err != nil {
			return out, err
		}
	}

	if out.Remains, err = c.remains(engine.Selector{Name: f.Stream, Key: out.Key}, ranged); err != nil {
		return out, err
	}

	planned, err := c.runner().Plan(ctx, f.Request, p)
	if err != nil {
		return out, err
	}
	out.setTableLists(planned.Actions)
	if out.Found {
		out.Estimate = estimateOf(planned)
	} else {
		out.Recomputed = []string{}
	}
	return out, nil
}

// countByKey counts the rows and alerts of a device.
func (c *Catalog) countByKey(ctx context.Context, out *Forgotten) error {
	r := c.runner()
	found := r.State.Footprint(engine.Selector{Name: out.Stream, Key: out.Key})

	err := r.AllStored(ctx)
	for i := 0; err == nil && i < len(found.Tables); i++ {
		stored := 0
		err = r.ScanDevice(ctx, found.Tables[i], 0, func(rows engine.Changes) error {
			stored += rows.Rows.Len
			return nil
		})
		if n := max(stored, found.Rows[i]); n > 0 {
			out.Rows[found.Tables[i].Name] = n
		}
	}

	for _, s := range c.sinks().All { // also one that no longer takes these tables
		if s.Purger != nil && len(found.Tables)+len(found.Rules) > 0 && feature.At(c.Level()).Has(feature.Jobs) {
			out.Databases = append(out.Databases, s.Name())
		}
	}

	if err != nil {
		return err
	}

	stored, err := c.countStoredAlerts(ctx, found.Rules)
	out.Alerts = max(found.Alerts, stored)
	out.Found = out.Found || found.Held || len(out.Rows)+out.Alerts+found.Refused > 0
	return err
}

// countStoredAlerts counts the alerts in results.db that the selectors match. It has those of former rules too.
func (c *Catalog) countStoredAlerts(ctx context.Context, selectors []engine.Selector) (int, error) {
	ids := map[string]bool{}
	for _, s := range c.sinks().All {
		if s.AlertHistorian == nil {
			continue
		}

		// Many rules have the same labels, so scan once for each set of labels.
		for i, selector := range selectors {
			if slices.ContainsFunc(selectors[:i], func(x engine.Selector) bool { return maps.Equal(x.Key, selector.Key) }) {
				continue
			}
			q := alert.HistoryQuery{AsOf: math.MaxInt64, From: math.MinInt64, To: math.MaxInt64, Interrupt: ctx.Err}
			for name, value := range selector.Key {
				q.Labels = append(q.Labels, alert.Label{Name: name, Value: value})
			}
			q.Use = func(t *alert.Transition) bool {
				if sinks.SelectsAlert(selectors, t.Group, t.Rule, t.Labels) {
					ids[t.ID] = true
				}
				return true
			}
			if err := s.AlertHistorian.AlertHistory(q); err != nil {
				return 0, err
			}
		}
	}
	return len(ids), nil
}

// setTableLists sets the lists of recomputed and kept tables from the actions of a job.
func (f *Forgotten) setTableLists(actions []recompute.Action) {
	f.Recomputed = []string{}
	f.Kept = []Kept{}
	f.Edited = nil
	f.Restarted = nil
	f.Closed = nil

	for _, a := range actions {
		if a.Kind != recompute.Skip && !slices.Contains(f.Recomputed, a.Name()) {
			f.Recomputed = append(f.Recomputed, a.Name())
		}
		if a.Restarts {
			f.Restarted = append(f.Restarted, a.Name())
		}

		switch {
		case a.Refused(), a.Unfinished:
			f.Kept = append(f.Kept, Kept{Table: a.Name()})
		case a.Uncovered != 0:
			f.Kept = append(f.Kept, Kept{Table: a.Name(), Before: formatTime(a.Uncovered)})
		default:
			continue
		}
		if a.Edited {
			f.Edited = append(f.Edited, a.Name())
		}
		if a.StaysClosed {
			f.Closed = append(f.Closed, a.Name())
		}
	}
}
