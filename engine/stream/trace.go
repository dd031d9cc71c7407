package stream

import (
	"fmt"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/internal/lists"
)

// This file traces the keys and the event time of an operator down to the streams, also through other tables. The trace
// shows whether the frontiers of agents apply to the operator, and whether each of its partitions is one device.

// Upstream describes a relation that a pipeline reads, directly or through other tables.
type Upstream struct {
	// These are set for a streaming table. Plan is nil for a stream.
	Plan    plan.Node
	Bounded []bool // see Pipeline.Bounded
	Below   Below

	// These are set for a stream.
	Key     []int // the columns that identify a device
	Agents  *Agents
	Batches func(yield func(*Batch) bool) // yields the batches of the current entry
}

// feed is a path from a stream to an operator, or several that look the same to the operator.
type feed struct {
	Upstream
	stream *plan.Scan // the scan of the stream, which may belong to another table
	via    *plan.Scan // the scan at which the path enters the operator's query
	scan   *scanOp    // the operator of via

	columns []int // for each key of the operator, the column of the stream that it copies, or -1
	lag     int64 // µs for which tables on the path hold rows back
	waits   bool  // an operator on the path waits for a watermark

	paths uint64 // how many paths the feed stands for
}

// followsFleet reports whether rows may wait on the path in a partition that is not known to be one device.
func (f feed) followsFleet() bool {
	lacks := func(c int) bool { return !slices.Contains(f.columns, c) }
	return f.waits && (len(f.Key) == 0 || slices.ContainsFunc(f.Key, lacks))
}

// tracer follows the keys and the event time of an operator down to streams.
type tracer struct {
	find  func(name string) Upstream
	feeds []feed
	// tables has the outcome of each trace through a table. Several paths may enter a table in the same state.
	tables map[tableEntry]tableTrace
}

// tableEntry is the state in which a path enters a table.
type tableEntry struct {
	table plan.Node
	via   *plan.Scan
	state string // the other fields of the path
}

type tableTrace struct {
	feeds []feed
	ok    bool
}

// add appends a feed, or merges it with an equal one.
func (t *tracer) add(f feed) {
	i := slices.IndexFunc(t.feeds, func(x feed) bool {
		return x.stream == f.stream && x.via == f.via && x.lag == f.lag && x.waits == f.waits && slices.Equal(x.columns, f.columns)
	})
	if i < 0 {
		t.feeds = append(t.feeds, f)
	} else {
		t.feeds[i].paths += f.paths
	}
}

// table continues the trace in the plan of a table.
func (t *tracer) table(root plan.Node, p path) bool {
	entry := tableEntry{root, p.via, fmt.Sprint(p.columns, p.time, p.held, p.lag, p.waits)}
	below, isKnown := t.tables[entry]
	if !isKnown {
		inner := tracer{find: t.find, tables: t.tables}
		below.ok = inner.trace(root, p)
		below.feeds = inner.feeds
		t.tables[entry] = below
	}

	for _, f := range below.feeds {
		t.add(f)
	}
	return below.ok
}

// path is the state of a trace at one node of the plan.
type path struct {
	columns []int // for each key of the operator, the node's column that it copies, or -1
	time    int   // likewise for the event time, which may also be watermarkTime

	// via is the scan by which the trace has left the operator's query. It is nil while the trace is still inside.
	via *plan.Scan
	// held is set if an operator of an upstream table waits for the next WATERMARK below, whose delay then adds to lag.
	held bool

	// These become the fields of feed with the same names.
	lag   int64
	waits bool
}

// watermarkTime stands for the event time of whichever WATERMARK lies below.
const watermarkTime = -2

// plainColumn returns the column that e refers to, or -1 if e is any other expression.
func plainColumn(e expr.Expr) int {
	if i, ok := expr.ColumnOrdinal(e); ok {
		return i
	}
	return -1
}

// mapKeys returns the path with its key columns renumbered. to returns -1 for a column that it cannot follow.
func (p path) mapKeys(to func(c int) int) path {
	p.columns = lists.Map(p.columns, func(c int) int {
		if c < 0 {
			return c
		}
		return to(c)
	})
	return p
}

// mapAll is like mapKeys, but also renumbers the event time.
func (p path) mapAll(to func(c int) int) path {
	if p.time >= 0 {
		p.time = to(p.time)
	}
	return p.mapKeys(to)
}

// within returns the mapping from a node's columns to those of an input, whose columns begin at offset. Other columns
// map to -1.
func within(input plan.Node, offset int) func(int) int {
	return func(c int) int {
		if c < offset || c >= offset+len(input.Schema().Fields) {
			return -1
		}
		return c - offset
	}
}

// paired returns the column to[i] if c is the column from[i], and otherwise -1.
func paired(c int, from, to []expr.Expr) int {
	if i := slices.IndexFunc(from, func(e expr.Expr) bool { return plainColumn(e) == c }); c >= 0 && i >= 0 {
		return plainColumn(to[i])
	}
	return -1
}

// trace follows a path down from n, and appends a feed for each stream that it reaches. It returns false if the
// frontiers of agents say nothing about the rows of n.
func (t *tracer) trace(n plan.Node, p path) bool {
	switch x := n.(type) {
	case *plan.Scan:
		return t.scan(x, p)
	case *plan.Join:
		return t.join(x, p)
	case *plan.Union:
		return !slices.ContainsFunc(x.Branches, func(b plan.Node) bool { return !t.trace(b, p) })
	case *plan.Project:
		return t.trace(x.Input, p.mapAll(func(c int) int { return plainColumn(x.Exprs[c]) }))
	case *plan.Watermark:
		if passed, _ := x.Passed(); p.time == watermarkTime && passed == nil {
			p.time = x.Time
		}
		if p.held {
			p.lag = p.lag + x.Delay
			p.held = false
		}
		if x.Expr != nil && p.time == x.Time {
			p.time = plainColumn(x.Expr)
		}
	case *plan.Analytic:
		// OVER releases rows by partition, so only its partition keys can be followed.
		p = p.mapKeys(func(c int) int { return paired(c, x.Partition, x.Partition) })
		p.held = p.via != nil
		p.waits = true
	case *plan.Filter, *plan.Dedup, *plan.Explode, *plan.TimeAssign:
	default:
		return false
	}

	input := plan.Inputs(n)[0]
	return !plan.LiveRows(n) && t.trace(input, p.mapAll(within(input, 0)))
}

// scan continues the trace in the plan of a table, or ends it at a stream.
func (t *tracer) scan(n *plan.Scan, p path) bool {
	if p.time == watermarkTime {
		p.time = n.Out.Time
	}
	if p.via == nil {
		p.via = n
	}

	up := t.find(n.Table)
	if up.Plan != nil {
		return t.table(up.Plan, p)
	}

	// A timestamp never identifies a device.
	p = p.mapKeys(func(c int) int {
		if plan.IsTimestamp(n.Out.Fields[c].Type) {
			return -1
		}
		return c
	})
	t.add(feed{Upstream: up, stream: n, via: p.via, columns: p.columns, lag: p.lag, waits: p.waits, paths: 1})
	return p.time >= 0 && p.time == n.Out.Time
}

// join follows the streaming side of a join. In a join of two streams it follows both sides, and only the equality
// keys.
func (t *tracer) join(n *plan.Join, p path) bool {
	left := within(n.Left, 0)
	right := within(n.Right, len(n.Left.Schema().Fields))
	switch {
	case !plan.IsStreaming(n.Right):
		return t.trace(n.Left, p.mapAll(left))
	case !plan.IsStreaming(n.Left):
		return t.trace(n.Right, p.mapAll(right))
	}

	p.waits = true
	p.held = p.via != nil
	if p.held && n.Bound != nil {
		p.lag += boundDelay(n.Bound)
	}

	side := func(input plan.Node, keys []expr.Expr, own func(int) int) bool {
		// A key may be a column of either side. Map it to this side's column in the same equality. At most one of the
		// two lookups succeeds, and the other gives -1.
		s := p.mapKeys(func(c int) int { return max(paired(left(c), n.LeftKeys, keys), paired(right(c), n.RightKeys, keys)) })
		if p.time >= 0 {
			s.time = own(p.time)
			if s.time < 0 {
				s.time = watermarkTime
			}
		}
		return t.trace(input, s)
	}
	return side(n.Left, n.LeftKeys, left) && side(n.Right, n.RightKeys, right)
}

// scope says how the partitions of an operator relate to devices.
type scope uint8

const (
	acrossDevices  scope = iota // a partition may mix devices
	maybePerDevice              // the keys have a part of the stream's key, or the stream declares none
	perDevice                   // the keys have the whole key of a stream
)

// deviceKeys returns the positions of the operator's keys that tell devices apart, and the resulting scope.
func deviceKeys(feeds []feed) (keys []int, s scope) {
	// Only keys that copy a column in every feed can be used.
	for i := range feeds[0].columns {
		if !slices.ContainsFunc(feeds, func(f feed) bool { return f.columns[i] < 0 }) {
			keys = append(keys, i)
		}
	}

	declared := false
	for _, f := range feeds {
		var found []int
		for _, c := range f.Key {
			if at := slices.IndexFunc(keys, func(i int) bool { return f.columns[i] == c }); at >= 0 {
				found = append(found, keys[at])
			}
		}
		declared = declared || len(f.Key) > 0
		if len(found) > 0 {
			s = maybePerDevice
			if len(found) == len(f.Key) {
				return found, perDevice
			}
		}
	}

	// Without a declared key, any such column may identify the device. A stream with no string or integer column may be
	// a single device.
	isTag := func(f column.Field) bool { return f.Type.Kind == column.String || f.Type.Kind.IsIntegral() }
	if !declared && (len(keys) > 0 || !slices.ContainsFunc(feeds[0].stream.Out.Fields, isTag)) {
		s = maybePerDevice
	}
	return keys, s
}
