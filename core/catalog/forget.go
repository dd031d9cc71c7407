package catalog

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"signalbox/core/fsm"
	"signalbox/core/history"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/engine/errcode"
	"signalbox/engine/lists"
	"signalbox/sinks"
)

// Forgotten says what Forget did, or would do.
type Forgotten struct {
	Stream   string            `json:"stream"`
	Key      map[string]string `json:"key"`
	Index    uint64            `json:"index"`  // of the tombstone; 0 if nothing was changed
	Found    bool              `json:"found"`  // false: nothing matches the key
	Tables   []string          `json:"tables"` // that read the stream
	Readings int               `json:"readings"`
	Rows     map[string]int    `json:"rows"` // deleted by key, for each table that has any
	Alerts   int               `json:"alerts"`
	// Recomputed and Kept are the tables that combine the device with others.
	Recomputed []string `json:"recomputed"`
	Kept       []Kept   `json:"kept"`
}

// Kept is a table whose rows still include a forgotten device, because history cannot recompute them.
type Kept struct {
	Table  string `json:"table"`
	Before string `json:"before,omitempty"` // only the rows before this time; "" = all
}

// Forget deletes a device or a person: the readings of a stream in which columns have these values, and its rows and
// alerts. Tables across devices are recomputed as far as history covers them. Once the tombstone is in the log, the
// cluster finishes the work even if ctx ends.
func (c *Catalog) Forget(ctx context.Context, stream string, key map[string]string) (Forgotten, error) {
	for try := 1; ; try++ {
		if err := c.finishJobs(ctx); err != nil {
			return Forgotten{}, err
		}
		out, err := c.PlanForget(ctx, stream, key)
		if err != nil || !out.Found {
			return out, err
		}
		columns := strings.Join(slices.Sorted(maps.Keys(key)), ", ")
		if c.Level() < jobLevel {
			err = c.forgetWithoutJob(ctx, &out, columns)
			return out, err
		}
		device := engine.Selector{Name: out.Stream, Key: key}
		done, err := c.Do(ctx, "forget", out.Stream, columns, fsm.TombstoneItem(device, c.Node))
		if errors.Is(err, ddl.ErrOutdated) && try < maxTries {
			continue // another job began meanwhile
		} else if err != nil {
			return out, err
		}
		out.Index = done.Index
		if err = c.finishJobs(ctx); err == nil {
			err = c.erase(ctx)
		}
		if actual := c.recomputed.Load(); actual != nil && actual.Index == out.Index {
			out.Recomputed, out.Kept = actual.Recomputed, actual.Kept
		}
		return out, unfinished(out.Index, err)
	}
}

// PlanForget counts what Forget would delete, and changes nothing.
func (c *Catalog) PlanForget(ctx context.Context, stream string, key map[string]string) (out Forgotten, err error) {
	out = Forgotten{Key: key, Rows: map[string]int{}, Recomputed: []string{}, Kept: []Kept{}}
	if out.Stream, err = c.streamOf("forget", stream, key); err != nil {
		return out, err
	}
	state, ok := c.State.(jobState)
	if !ok {
		return out, errcode.Errorf(errcode.Internal, "forget needs a Catalog whose State is, or embeds, an *fsm.Machine")
	}
	device := engine.Selector{Name: out.Stream, Key: key}
	found := state.Footprint(device)
	out.Tables, out.Alerts = append([]string{}, c.State.Readers(out.Stream)...), found.Alerts
	if out.Readings, err = c.countReadings(ctx, device); err != nil {
		return out, err
	}
	if err := c.allStored(ctx); err != nil {
		return out, err
	}
	for i, table := range found.Tables {
		stored := 0
		if err := c.scanDevice(ctx, table, 0, func(rows engine.Changes) error { stored += rows.Rows.Len; return nil }); err != nil {
			return out, err
		}
		if n := max(stored, found.Rows[i]); n > 0 {
			out.Rows[table.Name] = n
		}
	}
	if out.Found = out.Readings+len(out.Rows)+out.Alerts+found.Refused > 0 || found.Held; out.Found {
		_, err = c.planRecompute(found.Mixed, &out)
	}
	return out, err
}

func (c *Catalog) countReadings(ctx context.Context, device engine.Selector) (n int, err error) {
	if c.History == nil {
		return 0, nil
	}
	view := c.History()
	if err := view.Whole(); err != nil {
		return 0, err
	}
	columns := lists.Map(slices.Collect(maps.Keys(device.Key)), strings.ToLower)
	err = view.Rows(history.Ask{Streams: []string{device.Name}, Columns: columns}, func(b *engine.StreamBatch) error {
		n += len(device.Matching(b.Rows))
		return ctx.Err()
	})
	return n, err
}

// scanDevice reads a device's stored rows that were written before a log entry (0 = all), as deletions.
func (c *Catalog) scanDevice(ctx context.Context, rows engine.Selector, before uint64, use func(engine.Changes) error) error {
	table, ok := findTable(c.State.Tables(), rows.Name)
	if !ok {
		return nil
	}
	p := engine.Past{Table: table.Name, Schema: table.Schema, Before: before, Equal: map[string][]string{}}
	for name, value := range rows.Key { // unordered: into a map
		p.Equal[name] = []string{value}
	}
	return c.scanStored(ctx, p, func(part engine.Changes) error { return use(part.Pick(rows.Matching(part.Rows))) })
}

// planRecompute decides which tables across devices history can recompute without any loss, and notes that in out.
func (c *Catalog) planRecompute(mixed []string, out *Forgotten) (*backfill, error) {
	current, err := c.State.Plan(ddl.Change{})
	if err != nil {
		return nil, err
	}
	b := &backfill{}
	if c.History != nil {
		b.view = c.History()
		if err := b.view.Whole(); err != nil {
			return nil, err
		}
	}
	var unchanged []string
	for _, name := range mixed {
		table := current.Next.Find(name)
		if table == nil {
			return nil, ddl.ErrOutdated
		}
		t := fsm.JobTable{Existed: true}
		possible := b.view != nil && !slices.Contains(current.Readers(unchanged), name) && !c.suspended(name)
		if possible {
			from := table.Since // a table that began later than history must not gain older rows
			if from != 0 {
				from++
			}
			t.Backfill = current.Backfill(name, mixed, horizon(b.view, from))
		}
		if !possible || t.Loss != "" || t.Overlay {
			unchanged, out.Kept = append(unchanged, name), append(out.Kept, Kept{Table: name})
			continue
		}
		if b.tables = append(b.tables, t); t.Since != 0 {
			out.Kept = append(out.Kept, Kept{Table: name, Before: clock(t.Since + 1)})
		}
	}
	out.Recomputed = append(out.Recomputed, tableNames(b.tables)...)
	b.plan, err = c.State.Plan(ddl.Change{Base: current.Version, Anew: out.Recomputed})
	return b, err
}

func (c *Catalog) suspended(table string) bool {
	return slices.ContainsFunc(c.State.Tables(), func(t engine.TableInfo) bool { return t.Name == table && t.Suspended != "" })
}

// forget deletes the stored rows of the newest tombstone. Then a backfill of the tables across devices, if there are
// any, takes the place of this job.
func (w *rewriter) forget(ctx context.Context) error {
	tombstones := w.state.Tombstones()
	t := tombstones[len(tombstones)-1]
	for _, table := range t.Tables {
		err := w.scanDevice(ctx, table, t.Index, func(rows engine.Changes) error { return w.send(ctx, w.job.RowItems(rows)...) })
		if err != nil {
			return err
		}
	}
	mixed, out := w.state.Footprint(t.Device).Mixed, &Forgotten{Index: t.Index, Recomputed: []string{}, Kept: []Kept{}}
	b, err := w.planRecompute(mixed, out)
	if err != nil {
		return err
	}
	if w.recomputed.Store(out); len(b.tables) == 0 {
		return nil
	}
	err = w.recompute(ctx, b, w.job.Index)
	if errcode.Of(err) == errcode.Invalid { // a limit: no retry will get past it
		kept := lists.Map(mixed, func(name string) Kept { return Kept{Table: name} })
		w.recomputed.Store(&Forgotten{Index: t.Index, Recomputed: []string{}, Kept: kept})
		return nil
	}
	return err
}

// recompute backfills tables that stay as they are declared. continues is the job that this replaces, or 0.
func (c *Catalog) recompute(ctx context.Context, b *backfill, continues uint64) error {
	change := fsm.Change{Change: ddl.Change{Base: b.plan.Version}, Job: fsm.Job{Index: continues}}
	err := c.compute(ctx, b, &change)
	if err == nil {
		_, err = c.submit(ctx, fsm.ChangeItem(change))
	}
	return err
}

// erase applies the tombstones whose jobs are over to this node's own database.
func (c *Catalog) erase(ctx context.Context) error {
	state, ok := c.State.(jobState)
	if !ok {
		return nil
	}
	tombstones := state.Tombstones()
	if len(tombstones) == 0 || state.Job().Index != 0 {
		return nil
	}
	err := c.allStored(ctx)
	for _, s := range c.Sinks {
		if e, ok := s.(sinks.Eraser); ok && err == nil {
			err = e.Erase(tombstones)
		}
	}
	return err
}
