package engine

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"signalbox/engine/alert"
	"signalbox/engine/codec"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/engine/stream"
	"signalbox/engine/text"
)

// maxWatchedClocks bounds the devices with old timestamps that are watched at once.
const maxWatchedClocks = 10_000

// clockWatch finds devices whose live readings keep one old timestamp while their values change. A source that only
// repeats the last reading of a dead device is none.
type clockWatch struct {
	devices map[string]*watchedClock // by stream, agent and key
	buf     []byte
}

// watchedClock is a run of readings with one timestamp. Times are µs.
type watchedClock struct {
	stream, agent string
	device        string // its key as text, once it has changed
	timestamp     int64
	first, last   int64  // ticks at which they arrived
	values        uint64 // hash of the first repetition
	changed       bool   // a later one differed
}

func (c *watchedClock) stuck() bool { return c.changed && c.last-c.first >= alert.StuckProof }

func (w *clockWatch) fields(f *codec.Fields) {
	var keys []string
	for key := range w.devices { // unordered: sorted below
		keys = append(keys, key)
	}
	slices.Sort(keys)
	codec.List(f, &keys, func(key *string) {
		f.Pass(key)
		if f.R != nil {
			w.devices[*key] = &watchedClock{}
		}
		c := w.devices[*key]
		f.Pass(&c.stream, &c.agent, &c.device, &c.timestamp, &c.first, &c.last, &c.values, &c.changed)
	})
}

// watchClocks sets Batch.Stuck for the readings of an entry.
func (e *Engine) watchClocks() {
	expires := func(r *relation) bool { return r.Options.StateTTL > 0 }
	if !FeatureStuckClocks.At(e.level) || e.past && !slices.ContainsFunc(e.cat.list, expires) {
		return
	}
	if e.newSecond {
		maps.DeleteFunc(e.clocks.devices, func(_ string, c *watchedClock) bool {
			return e.tick-c.last > alert.StuckPause
		})
	}
	oldest := e.now() - e.opt.MaxAlertAge
	for i := range e.batches {
		r, b := e.batches[i].rel, &e.batches[i].b
		live := !e.batches[i].replayed && b.Origin.Agent != ""
		recent := b.Ranged && b.MinTime >= oldest
		if live && !recent && r.Schema.Time >= 0 {
			e.clocks.mark(r, b, oldest, e.tick)
		}
	}
}

func (w *clockWatch) mark(r *relation, b *stream.Batch, oldest, tick int64) {
	if slices.Contains(b.Rows.Cols, nil) {
		return
	}
	times, key := b.Rows.Cols[r.Schema.Time], make([]*column.Column, 0, 4)
	for _, name := range r.Entity {
		key = append(key, b.Rows.Cols[ddl.Ordinal(r.Schema, name)])
	}
	for row := range b.Count() {
		if b.Sel != nil {
			row = int(b.Sel[row])
		}
		if times.IsNull(row) || times.I64[row] >= oldest {
			continue
		}
		c := w.find(r.Name, b.Agent(row), key, row)
		if c == nil {
			continue
		}
		if c.first == 0 || c.timestamp != times.I64[row] {
			*c = watchedClock{stream: c.stream, agent: c.agent, timestamp: times.I64[row], first: tick, last: tick}
			continue
		}
		c.last = tick
		if !c.changed {
			w.compare(c, r, b.Rows, row)
		}
		if c.stuck() {
			b.Stuck = append(b.Stuck, row)
		}
	}
}

// find returns the clock of a row's device, or nil if there is no room for it.
func (w *clockWatch) find(streamName, agent string, key []*column.Column, row int) *watchedClock {
	w.buf = append(append(w.buf[:0], streamName...), 0)
	w.buf = append(append(w.buf, agent...), 0)
	for _, col := range key {
		w.buf = codec.AppendCell(w.buf, col, row)
	}
	c := w.devices[string(w.buf)]
	if c == nil && len(w.devices) < maxWatchedClocks {
		c = &watchedClock{stream: streamName, agent: strings.Clone(agent)}
		w.devices[string(w.buf)] = c
	}
	return c
}

// compare notes whether a repetition has other values than the first one.
func (w *clockWatch) compare(c *watchedClock, r *relation, rows *column.Batch, row int) {
	w.buf = w.buf[:0]
	for _, col := range rows.Cols {
		w.buf = codec.AppendCell(w.buf, col, row)
	}
	values := xxh3.Hash(w.buf)
	c.values = cmp.Or(c.values, values)
	c.changed = c.values != values
	if !c.changed {
		return
	}
	var key []string
	for _, name := range r.Entity {
		col := rows.Cols[ddl.Ordinal(r.Schema, name)]
		key = append(key, name+"="+text.Of(col.Type, col.Datum(row)))
	}
	c.device = strings.Join(key, " ")
}

// StuckClock is a device that has lately sent changing values with one old timestamp.
type StuckClock struct {
	Stream, Agent string
	Device        string   // its key; "" if the stream has none
	Timestamp     int64    // µs
	Rules         []string // that may miss it, because they read a table that needs its time to advance
}

// StuckClocks lists such devices by stream and agent.
func (e *Engine) StuckClocks() (out []StuckClock) {
	rules := map[string][]string{}
	for _, c := range e.clocks.devices { // unordered: sorted below
		if !c.stuck() {
			continue
		}
		if _, known := rules[c.stream]; !known {
			rules[c.stream] = e.rulesNeedingTime(c.stream)
		}
		out = append(out, StuckClock{c.stream, c.agent, c.device, c.timestamp, rules[c.stream]})
	}
	slices.SortFunc(out, func(a, b StuckClock) int {
		return slices.Compare([]string{a.Stream, a.Agent, a.Device}, []string{b.Stream, b.Agent, b.Device})
	})
	return out
}

func (e *Engine) rulesNeedingTime(streamName string) (rules []string) {
	readers := e.cat.Readers(streamName)
	needsTime := func(r *ddl.Relation) bool {
		if !slices.Contains(readers, r.Name) {
			return false
		}
		expiresIndirectly := r.Options.StateTTL > 0 && slices.ContainsFunc(r.Reads, func(name string) bool {
			return e.cat.isKind(name, ddl.KindStreaming)
		})
		return expiresIndirectly || r.Query.Clock != nil || plan.Any(r.Query.Root, followsEventTime)
	}
	for i := range e.alerts.pipes {
		if p := &e.alerts.pipes[i]; slices.ContainsFunc(e.cat.Dependencies(p.Reads), needsTime) {
			rules = append(rules, p.ID())
		}
	}
	return rules
}

func followsEventTime(n plan.Node) bool {
	switch x := n.(type) {
	case *plan.Analytic, *plan.Dedup:
		return true
	case *plan.Aggregate:
		return x.EventKey >= 0 || x.Window >= 0
	case *plan.Join:
		return plan.IsStreaming(x.Left) && plan.IsStreaming(x.Right)
	}
	return false
}
