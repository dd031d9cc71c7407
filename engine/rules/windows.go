package rules

import (
	"cmp"
	"math"
	"slices"

	"github.com/zeebo/xxh3"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/ddl"
	"signalbox/engine/stream"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
)

// The fleet's watermark closes a window without waiting for an agent that lags. An append-mode table then emits
// incomplete rows for that agent's devices, and revises them later. To avoid false alerts, such a row is held back from
// the rules. They get it when it is final, when none of the agents that it lacks is advancing any more, or after
// maxWindowWait.

// These constants bound the wait.
const (
	// maxWindowWait is the longest time (µs) for which a row is held.
	maxWindowWait = 2 * 60 * 1_000_000
	// lastRevision is how long (µs) a row is still held after the agents have passed its window, to wait for the
	// revision with their last readings.
	lastRevision = 10 * 1_000_000
	// maxHeldRows bounds the held rows of one table. Rules get further rows at once.
	maxHeldRows = 100_000
)

// heldRows lists the rows of one table that its rules have not seen yet. It is replicated state. It stores IDs and not
// values, so that rules get the latest revision, and get nothing for a device that was forgotten meanwhile.
type heldRows struct {
	// byEntity groups the rows by entityOf, the hash of the table's key without the window. Each list is sorted by
	// time.
	byEntity map[uint64][]heldRow
	count    int
	// oldest caches the lowest heldRow.watermark. It is 0 if that has to be computed again.
	oldest int64
}

type heldRow struct {
	id stream.RowID
	// time is the value of the row's time column.
	time int64
	// watermark is the watermark when the row was held. An agent that has passed it has sent the whole window.
	watermark int64
	// heldAt is the tick at which the row was held.
	heldAt int64
	// lastAwaited is the last tick at which the row was waiting for some agent.
	lastAwaited int64
	// perDevice says that the row expects only the agents of its own device, and not the whole fleet.
	perDevice bool
}

// holdWindows hides the incomplete rows of windows in the entry's changes, and adds the held rows that have waited long
// enough.
func (r *Runner) holdWindows() {
	if !r.host.Features().Has(feature.WholeRows) {
		return
	}

	var tables []string
	for i := range r.rules {
		tables = append(tables, r.sources(i).appendedWindows...)
	}
	slices.Sort(tables)
	tables = slices.Compact(tables)

	for name := range r.held { // unordered: each is judged alone
		if !slices.Contains(tables, name) {
			delete(r.held, name)
		}
	}

	for _, name := range tables {
		if r.held[name] == nil {
			r.held[name] = &heldRows{byEntity: map[uint64][]heldRow{}}
		}
		g := windowGate{Runner: r, heldRows: r.held[name], table: r.host.Catalog().Running(name), clock: r.host.Clock()}
		g.run()
	}
}

// heldSince returns the watermark at which a table's oldest held row was emitted, or math.MaxInt64 if none is held. The
// timers of the table's rules stop there, or they would report a device as absent although its rows are only held.
func (r *Runner) heldSince(table string) int64 {
	held := r.held[table]
	if held == nil || held.count == 0 {
		return math.MaxInt64
	}

	if held.oldest == 0 {
		held.oldest = math.MaxInt64
		for _, list := range held.byEntity { // unordered: a minimum
			for i := range list {
				held.oldest = min(held.oldest, list[i].watermark)
			}
		}
	}
	return held.oldest
}

// windowGate holds and releases the rows of one table during one entry.
type windowGate struct {
	*Runner
	*heldRows
	table    Relation
	clock    Clock
	released []heldRow

	// low is the watermark of the table's streams. awaited is the frontier of the slowest agent whose readings are on
	// their way. awaitedByOwn also includes the agents that deliver a backlog or are far behind. Only per-device rows
	// wait for those, so that one bus delays no other.
	low, awaited, awaitedByOwn int64
	// fleet is the number of expected agents.
	fleet int
}

// run holds back the table's incomplete new rows, and puts the released rows at the front of the entry's changes.
func (g *windowGate) run() {
	name := g.table.Declared().Name
	at := slices.IndexFunc(g.entry.Changes, func(c Changes) bool { return c.Table == name })
	timeToLook := g.entry.NewSecond && g.count > 0
	if at < 0 && !timeToLook {
		return
	}

	g.findAwaited()
	if at >= 0 {
		g.holdIncomplete(&g.entry.Changes[at])
	}
	if timeToLook {
		g.releaseDue()
	}

	if len(g.released) == 0 {
		return
	}

	slices.SortFunc(g.released, func(a, b heldRow) int {
		return cmp.Or(cmp.Compare(a.time, b.time), slices.Compare(a.id[:], b.id[:]))
	})
	ids := make([]stream.RowID, len(g.released))
	for i := range g.released {
		ids[i] = g.released[i].id
	}
	g.entry.Changes = slices.Insert(g.entry.Changes, 0, Changes{Batch: g.table.Lookup(ids), Table: name, waited: true})
}

// findAwaited sets low, awaited, awaitedByOwn and fleet from the streams of the table.
func (g *windowGate) findAwaited() {
	g.low = 0
	g.awaited = math.MaxInt64
	g.awaitedByOwn = math.MaxInt64

	for _, s := range g.host.Catalog().Streams(g.table.Declared().Reads) {
		low, _ := s.Certified()
		g.low = max(g.low, low)
		g.fleet = max(g.fleet, s.Frontiers().Expected)
		for _, b := range s.Frontiers().Behind {
			switch b.Reason {
			case stream.ReasonBehind, stream.ReasonDelayed:
				g.awaited = min(g.awaited, b.Low)
				g.awaitedByOwn = min(g.awaitedByOwn, b.Low)
			case stream.ReasonBacklog, stream.ReasonFarBehind:
				g.awaitedByOwn = min(g.awaitedByOwn, b.Low)
			}
		}
	}
}

// awaits reports whether a row is waiting for an agent that has not passed its window yet.
func (g *windowGate) awaits(h *heldRow) bool {
	return g.awaited < h.watermark || (h.perDevice && g.awaitedByOwn < h.watermark)
}

// holdIncomplete marks in c.held the rows that rules must not see at once.
func (g *windowGate) holdIncomplete(c *Changes) {
	if g.count == 0 && g.awaitedByOwn >= g.low {
		return
	}

	d := g.table.Declared()
	timeAt := ddl.Ordinal(d.Schema, d.Time)
	runs := c.Runs
	backlog := g.isBacklog(nil)
	c.held = make([]bool, c.Rows.Len)
	for i, id := range c.IDs {
		for len(runs) > 0 && runs[0].To <= i {
			runs = runs[1:]
		}

		h := heldRow{id: id, watermark: g.low, heldAt: g.clock.Tick, lastAwaited: g.clock.Tick, time: g.clock.Now}
		if timeAt >= 0 && c.Rows.Cols[timeAt].Type.Kind == column.Timestamp {
			h.time = c.Rows.Cols[timeAt].I64[i]
		}
		// A row is incomplete if some agents that it expects had not sent its whole window. If it expects a single
		// agent, or fewer than the fleet has, these are taken to be the agents of its own device.
		incomplete := len(runs) > 0 && runs[0].Known && runs[0].Complete < runs[0].Expected
		h.perDevice = incomplete && (runs[0].Expected == 1 || int(runs[0].Expected) < g.fleet)
		mayHold := incomplete && !backlog && (c.Unchanged == nil || !c.Unchanged[i])
		if deleted := c.Deleted != nil && c.Deleted[i]; !deleted {
			c.held[i] = g.intercept(entityOf(d, c.Rows, i), &h, incomplete, mayHold)
		}
	}
}

// intercept decides about one emitted row. It returns true if the rules must skip the row in the entry's changes,
// either because it is held, or because it was held and now reaches them among the released rows. incomplete says that
// the row lacks the readings of some agent, and mayHold that it may start to wait for them.
func (g *windowGate) intercept(entity uint64, h *heldRow, incomplete, mayHold bool) bool {
	list := g.byEntity[entity]
	// position is -1 unless the row is already held, and earlier counts the held rows of earlier windows.
	position := slices.IndexFunc(list, func(x heldRow) bool { return x.id == h.id })
	earlier := 0
	for earlier < len(list) && list[earlier].time < h.time {
		earlier++
	}
	recent := h.time >= g.clock.Now-maxWindowWait || g.table.Pipeline().Timely(h.time)
	holdable := mayHold && recent && g.count < maxHeldRows

	switch {
	case position >= 0 && incomplete:
		// This revision is incomplete too, so the row stays held.
		return true
	case position >= 0:
		// The row has become complete. Release it, and the rows before it.
		g.release(entity, position+1)
		return true
	case holdable && g.awaits(h) && g.table.Retains(h.id):
		g.byEntity[entity] = slices.Insert(list, earlier, *h)
		g.count++
		g.oldest = min(g.oldest, h.watermark)
		return true
	}

	// The row passes. Release the earlier rows first, because a rule must see the windows of a key in order.
	g.release(entity, earlier)
	return false
}

// release releases the first n rows of an entity.
func (g *windowGate) release(entity uint64, n int) {
	list := g.byEntity[entity]
	if n == 0 {
		return
	}

	g.released = append(g.released, list[:n]...)
	g.count -= n
	g.oldest = 0
	g.byEntity[entity] = list[n:]
	if n == len(list) {
		delete(g.byEntity, entity)
	}
}

// releaseDue releases the rows whose wait is over, and with them all earlier rows of their entity.
func (g *windowGate) releaseDue() {
	now := g.clock.Tick
	for entity, list := range g.byEntity { // unordered: run sorts what is released
		due := 0
		for i := range list {
			h := &list[i]
			if g.awaits(h) {
				h.lastAwaited = now
			}
			if now >= min(h.heldAt+maxWindowWait, h.lastAwaited+lastRevision) {
				due = i + 1
			}
		}
		g.release(entity, due)
	}
}

// entityOf hashes the values that row i has in the table's key, without the window columns.
func entityOf(table *ddl.Relation, rows *column.Batch, i int) uint64 {
	var room [64]byte
	key := room[:0]
	for _, name := range table.Entity {
		key = codec.AppendCell(key, rows.Cols[ddl.Ordinal(table.Schema, name)], i)
	}
	return xxh3.Hash(key)
}

// heldFields saves or loads the held rows of all tables.
func (r *Runner) heldFields(f *codec.Fields) {
	type stored struct {
		table  string
		entity uint64
		rows   []heldRow
	}
	var list []stored
	for table, held := range r.held { // unordered: sorted below
		for entity, rows := range held.byEntity { // unordered: sorted below
			list = append(list, stored{table, entity, rows})
		}
	}
	lists.Sort(list, func(a, b stored) int {
		return cmp.Or(cmp.Compare(a.table, b.table), cmp.Compare(a.entity, b.entity))
	})

	codec.List(f, &list, func(x *stored) {
		f.Pass(&x.table, &x.entity)
		codec.List(f, &x.rows, func(h *heldRow) {
			f.Pass((*[16]byte)(&h.id), &h.time, &h.watermark, &h.heldAt, &h.lastAwaited, &h.perDevice)
		})

		if f.R == nil {
			return
		}
		if r.held[x.table] == nil {
			r.held[x.table] = &heldRows{byEntity: map[uint64][]heldRow{}}
		}
		r.held[x.table].byEntity[x.entity] = x.rows
		r.held[x.table].count += len(x.rows)
	})
}
