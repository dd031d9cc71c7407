package engine

import (
	"cmp"
	"iter"
	"math"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/ddl"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/plan/lineage"
	"signalbox/engine/stream"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
)

// Partitions describes a table whose rows depend on other readings only within the partitions of an OVER. Such a table
// can be recomputed one partition at a time.
type Partitions struct {
	Stream string
	// Columns are the columns of Stream by which every OVER is partitioned. An OVER may have further partition columns.
	Columns []string
	// TTL is the pause (µs) in the readings of Stream after which every partition starts again. If it is 0, only a
	// Probe can tell how far back rows look.
	TTL int64
	// Keys are those of Columns for which no row of the table combines different values.
	Keys []GroupKey

	Ahead     int64 // see ddl.Class.Ahead
	Expire    bool  // whether some OVER has a state_ttl
	Remembers bool  // whether the table's own state keeps partitions for longer than a replay has to look back
}

// Partitions describes a table that has an OVER, or reads one. It returns nil for other tables, and if some OVER cannot
// be recomputed by partitions.
func (p *Plan) Partitions(table string) *Partitions {
	p.e.mu.Lock()
	defer p.e.mu.Unlock()

	c := p.next
	r := p.next.find(table)
	streams := c.streams(r.Reads, nil)
	if len(streams) == 0 || streams[0].Schema.Time < 0 || !p.e.features().Has(feature.Repairs) {
		return nil
	}

	out := &Partitions{Stream: streams[0].Name, Ahead: c.classes[r].Ahead}
	out.Columns = lists.Map(streams[0].Schema.Fields, func(f column.Field) string { return f.Name })

	// byPauses stays true if a pause of TTL in the readings resets every OVER.
	found := false
	byPauses := len(streams) == 1
	for x, over := range c.endlessOvers(r) {
		ttl := x.Options.StateTTL
		byTime := c.ordersByTime(over, out.Stream)
		hasTimeOrder := byTime || c.classes[x].Windowed
		if over.Top > 0 || looksBothWays(over) || !hasTimeOrder {
			return nil
		}

		if x == r && !over.LooksAhead() {
			out.Remembers = true
		}
		found = true
		byPauses = byPauses && byTime && ttl > 0 && !over.LooksAhead()
		out.TTL = max(out.TTL, ttl)
		// Keep only the columns by which this OVER is partitioned too.
		out.Columns = slices.DeleteFunc(out.Columns, func(name string) bool {
			return c.copyIn(over.Input, over.Partition, name) < 0
		})
	}

	out.Expire = out.TTL > 0
	switch {
	case !found, !byPauses && !p.e.features().Has(feature.Lookbacks):
		return nil
	case byPauses:
		out.Remembers = false
	default:
		out.TTL = 0
	}

	for _, name := range out.Columns {
		if inTable := c.separableBy(r, name); inTable != "" {
			out.Keys = append(out.Keys, GroupKey{name, inTable})
		}
	}
	return out
}

// endlessOvers yields the OVERs whose partitions do not end with time, in a table and in the tables that it reads. Each
// OVER comes after those that it reads.
func (c *catalog) endlessOvers(r *relation) iter.Seq2[*relation, *plan.Analytic] {
	return func(yield func(*relation, *plan.Analytic) bool) {
		for _, x := range c.tablesBelow(r) {
			for _, n := range slices.Backward(slices.Collect(plan.All(x.Query.Root))) {
				if isEndlessOver(n) && !yield(x, n.(*plan.Analytic)) {
					return
				}
			}
		}
	}
}

func isEndlessOver(n plan.Node) bool {
	over, ok := n.(*plan.Analytic)
	return ok && plan.IsStreaming(over) && !endsWithTime(over)
}

// ordersByTime reports whether the first ORDER BY expression of an OVER is the event time of a stream.
func (c *catalog) ordersByTime(over *plan.Analytic, stream string) bool {
	s := c.find(stream).Schema
	return len(over.Order) > 0 && c.copyIn(over.Input, []expr.Expr{over.Order[0].Expr}, s.Fields[s.Time].Name) >= 0
}

func looksBothWays(over *plan.Analytic) bool {
	looksBack := func(c plan.AnalyticCall) bool { return c.Func != nil && c.Frame.Start.I < 0 }
	return over.LooksAhead() && slices.ContainsFunc(over.Calls, looksBack)
}

// endsWithTime reports whether each partition of an OVER belongs to one period or window, and so ends with it.
func endsWithTime(over *plan.Analytic) bool {
	period, _ := over.Period()
	return period != nil || over.When() == plan.OverWindow
}

// copyIn returns the position of the expression in list that copies the named column of the stream, or -1. The
// expressions are over the rows of input.
func (c *catalog) copyIn(input plan.Node, list []expr.Expr, name string) int {
	if key := lineage.Of(input, c.columnInScans(name)).Select(list).Key(); key != nil {
		return key[0]
	}
	return -1
}

// WithinPartitions returns a plan that describes tables as if each partition of an OVER had all its readings. It is
// only for tables that have Partitions, and cannot be committed.
func (p *Plan) WithinPartitions() *Plan {
	return &Plan{Plan: p.Plan, e: p.e, was: p.was, next: p.next, former: p.former, withinPartitions: true}
}

// Spared selects the rows and the state that a job leaves alone, because history lacks the beginning of their
// partition.
type Spared struct {
	Keys []GroupKey  // see Partitions.Keys
	List []SparedKey // sorted by Key
}

// SparedKey selects the spared rows with one value of Spared.Keys.
type SparedKey struct {
	Key string // see PartitionKey
	// Before is a value of the job's time column, and the rows before it are spared. math.MaxInt64 means that the
	// partition is still going on, and spares its state too.
	Before int64
}

// PartitionKey appends the encoded values that a row has in the columns.
func PartitionKey(dst []byte, columns []*column.Column, row int) []byte {
	for _, c := range columns {
		dst = codec.AppendCell(dst, c, row)
	}
	return dst
}

// before returns SparedKey.Before for the key of a row, or math.MinInt64 if the key is not spared.
func (s *Spared) before(columns []*column.Column, row int) int64 {
	key := string(PartitionKey(nil, columns, row))
	byKey := func(x SparedKey, key string) int { return cmp.Compare(x.Key, key) }
	i, found := slices.BinarySearchFunc(s.List, key, byKey)
	if !found {
		return math.MinInt64
	}
	return s.List[i].Before
}

// Selects returns a test for whether a row of a table is spared. time names the table's time column. s may be nil.
func (s *Spared) Selects(rows *column.Batch, time string) func(row int) bool {
	if s == nil || len(s.List) == 0 {
		return func(int) bool { return false }
	}

	named := func(name string) *column.Column { return rows.Cols[ddl.Ordinal(rows.Schema, name)] }
	keys := lists.Map(s.Keys, func(key GroupKey) *column.Column { return named(key.InTable) })
	times := named(time)
	return func(row int) bool {
		d := times.Datum(row)
		// Of a window struct, the start is compared.
		if len(d.L) > 0 {
			d = d.L[0]
		}
		return d.I < s.before(keys, row)
	}
}

// GraftPartitions replaces the state of a table's OVER with the state from a branch that has seen the readings from
// an event time on. It affects only the partitions that are in the groups and not spared. It emits nothing.
func (e *Engine) GraftPartitions(branch *Engine, from int64, table string, groups Groups, spared *Spared) {
	e.mu.Lock()
	defer e.mu.Unlock()

	replaced := func(over *plan.Analytic, partitions *column.Batch) func(row int) bool {
		keys := lists.Map(spared.Keys, func(key GroupKey) *column.Column {
			return partitions.Cols[e.cat.copyIn(over.Input, over.Partition, key.InStream)]
		})
		inGroups := e.cat.inGroups(groups)(over, partitions)
		return func(row int) bool { return inGroups(row) && spared.before(keys, row) != math.MaxInt64 }
	}
	e.cat.find(table).pipe.GraftPartitions(branch.cat.find(table).pipe, from, replaced)
}

// inGroups returns a test for whether a partition belongs to one of the groups.
func (c *catalog) inGroups(groups Groups) stream.PartitionTest {
	return func(over *plan.Analytic, partitions *column.Batch) func(row int) bool {
		if groups.Column == "" {
			return func(int) bool { return true }
		}
		return groups.selects(partitions.Cols[c.copyIn(over.Input, over.Partition, groups.Column)])
	}
}
