package batch

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
)

// partition holds the rows of one PARTITION BY value, in the order of ORDER BY. A position is an index into rows.
type partition struct {
	n    *plan.Analytic
	rows []int32          // row numbers in the input
	keys []*column.Column // the sort keys of all rows

	// Peers are rows with equal sort keys. The peers of position i occupy the positions [peerStart[i], peerEnd[i]).
	// Both are nil unless a call needsPeers.
	peerStart, peerEnd []int

	lastStart, lastEnd int // the bounds of the RANGE frame that was found last

	mergesFrames bool // see Options.MergeFrames
	guard        *guard
}

// analytic evaluates window functions (OVER). It returns in with one more column for each call.
func (x *run) analytic(n *plan.Analytic, in *column.Batch) *column.Batch {
	return x.analyticPart(n, in, newOptionalKeys(n))
}

// analyticPart is analytic for a subset of the input that consists of whole partitions. The rest of the input must
// already have been noted in optional.
func (x *run) analyticPart(n *plan.Analytic, in *column.Batch, optional optionalKeys) *column.Batch {
	es := append([]expr.Expr(nil), n.Partition...)
	es = append(es, sortExprs(n.Order)...)
	for _, c := range n.Calls {
		es = append(es, c.Args...)
	}

	in, noPredecessor := x.neededRows(n, in)
	if noPredecessor && n.Needed.NoPredecessor != nil {
		*n.Needed.NoPredecessor = true
	}

	cols, in := x.eval(in, es)
	keys := cols[len(n.Partition) : len(n.Partition)+len(n.Order)]
	args := cols[len(n.Partition)+len(n.Order):]

	by := cols[:len(n.Partition)]
	partitions := x.partitions(by, in.Len)
	x.guard.hold(optional.note(by, partitions))
	join := func(a, b []int32) []int32 { return x.joinPartitions(n, a, b, keys, args) }
	parts := x.sortPartitions(n, optional.merge(by, partitions, join), keys)

	// args has the arguments of all calls in sequence, and each call consumes its own.
	allArgs := args
	var more []*column.Column
	failures := new(expr.Context)
	for i := range n.Calls {
		c := &n.Calls[i]
		out := column.New(c.Type, in.Len)
		out.Resize(in.Len)
		for _, p := range parts {
			x.over(c, p, args[:len(c.Args)], out, failures)
		}
		args = args[len(c.Args):]
		more = append(more, out)
	}

	if extended := x.openEnds(n, in, allArgs, more); extended != nil {
		// This recurses only once, because in extended no last reading lies before the open end.
		return x.analyticPart(n, extended, optional)
	}

	out := withColumns(n.Out, in, more...)
	if len(failures.Errors) > 0 {
		return take(out, x.refuse(failures, in))
	}
	return out
}

// sortPartitions sorts the rows of each partition and finds the rows that tie.
func (x *run) sortPartitions(n *plan.Analytic, partitions [][]int32, keys []*column.Column) []*partition {
	merges := x.opt.MergeFrames != nil && x.opt.MergeFrames(n)
	var parts []*partition
	for _, rows := range partitions {
		p := &partition{n: n, rows: rows, keys: keys, mergesFrames: merges, guard: x.guard}
		parts = append(parts, p)
		x.sortRows(p.moveTopRanksFirst(), n.Order, keys)

		if slices.ContainsFunc(n.Calls, needsPeers) {
			p.findPeers()
		}
	}
	return parts
}

// needsPeers reports whether the result of a call may depend on which rows tie.
func needsPeers(c plan.AnalyticCall) bool {
	if c.Func != nil {
		return !c.Frame.Rows
	}
	return !slices.Contains([]string{"lag", "lead", plan.Previous, plan.LastReading}, c.Name)
}

// findPeers sets peerStart and peerEnd.
func (p *partition) findPeers() {
	p.peerStart = make([]int, len(p.rows))
	p.peerEnd = make([]int, len(p.rows))
	for i := range p.rows {
		if i > 0 && Compare(p.n.Order, p.keys, int(p.rows[i-1]), int(p.rows[i])) == 0 {
			p.peerStart[i] = p.peerStart[i-1]
			continue
		}
		p.peerStart[i] = i
	}

	for i := len(p.rows) - 1; i >= 0; i-- {
		p.peerEnd[i] = i + 1
		if i+1 < len(p.rows) && p.peerStart[i+1] == p.peerStart[i] {
			p.peerEnd[i] = p.peerEnd[i+1]
		}
	}
}

// moveTopRanksFirst moves the rows whose rank is at most MaxRank to the front and returns them, so that the others need
// not be sorted. The moved rows keep their relative order. It returns all rows if there is no MaxRank or the partition
// is small.
func (p *partition) moveTopRanksFirst() []int32 {
	limit := p.n.MaxRank
	if limit == 0 || len(p.rows) <= 2*limit {
		return p.rows
	}

	// Find the first limit rows of the sort order.
	compare := func(a, b int32) int { return Compare(p.n.Order, p.keys, int(a), int(b)) }
	best := make([]int32, 0, limit+1)
	for _, r := range p.rows {
		p.guard.poll()
		if len(best) < limit || compare(r, best[limit-1]) < 0 {
			i, _ := slices.BinarySearchFunc(best, r, compare)
			best = slices.Insert(best, i, r)[:min(len(best)+1, limit)]
		}
	}

	// Move those rows, and all that tie with the last of them, to the front.
	n := 0
	for i, r := range p.rows {
		if compare(r, best[limit-1]) <= 0 {
			p.rows[i] = p.rows[n]
			p.rows[n] = r
			n++
		}
	}
	return p.rows[:n]
}

// over computes one function over one partition.
func (x *run) over(c *plan.AnalyticCall, p *partition, args []*column.Column, out *column.Column, failures *expr.Context) {
	switch {
	case c.Func != nil:
		x.overFrame(c, p, args, out, failures)
		return
	case c.Name == "lag" || c.Name == "lead":
		p.shift(c, args, out)
	case c.Name == plan.Previous:
		p.previous(args[0], args[1], out)
	case c.Name == plan.LastReading:
		p.markLastReading(args, out)
	case c.Name == "nth_value":
		p.nth(c, args, out)
	default:
		p.rank(c, args, out)
	}
}

// rank computes row_number, rank, dense_rank, percent_rank, cume_dist or ntile.
func (p *partition) rank(c *plan.AnalyticCall, args []*column.Column, out *column.Column) {
	n := len(p.rows)
	dense := int64(0)
	for i, r := range p.rows {
		if p.peerStart[i] == i {
			dense++
		}

		var d column.Datum
		switch c.Name {
		case "row_number":
			d = column.I64(int64(i + 1))
		case "rank":
			d = column.I64(int64(p.peerStart[i] + 1))
		case "dense_rank":
			d = column.I64(dense)
		case "percent_rank":
			if n > 1 {
				d = column.F64(float64(p.peerStart[i]) / float64(n-1))
			}
		case "cume_dist":
			d = column.F64(float64(p.peerEnd[i]) / float64(n))
		case "ntile":
			buckets := int64(1)
			if len(args) > 0 {
				buckets = args[0].I64[r]
			}
			d = column.I64(ntile(int64(i), int64(n), buckets))
		}
		out.Set(int(r), d)
	}
}

// ntile returns the bucket, counted from 1, of position i among n rows. If the rows do not divide evenly, the first
// buckets get one more.
func ntile(i, n, buckets int64) int64 {
	size := n / buckets
	extra := n % buckets
	// The first extra buckets have size+1 rows each, and the others have size rows.
	if i < extra*(size+1) {
		return i/(size+1) + 1
	}
	return (i-extra*(size+1))/size + extra + 1
}

// shift computes lag or lead. The arguments are the value, an optional offset and an optional default.
func (p *partition) shift(c *plan.AnalyticCall, args []*column.Column, out *column.Column) {
	for i, r := range p.rows {
		off := int64(1)
		if len(args) > 1 {
			off = args[1].I64[r]
		}
		if c.Name == "lag" {
			off = -off
		}

		at := p.offset(int64(i), off, c.IgnoreNulls, args[0])
		switch {
		case at >= 0:
			out.Set(int(r), args[0].Datum(int(p.rows[at])))
		case len(args) > 2:
			out.Set(int(r), args[2].Datum(int(r)))
		default:
			out.Set(int(r), column.NullDatum)
		}
	}
}

// previous computes plan.Previous.
func (p *partition) previous(x, value, out *column.Column) {
	var from *column.Column // nil, which gives NULL, until a row has a value
	last := 0
	for _, r := range p.rows {
		out.SetFrom(int(r), from, last)
		if !value.IsNull(int(r)) {
			from = x
			last = int(r)
		}
	}
}

// offset returns the position that is off rows away from i, or -1 if that is outside the partition. With skipNulls, it
// counts only the rows in which v is not NULL.
func (p *partition) offset(i, off int64, skipNulls bool, v *column.Column) int {
	n := int64(len(p.rows))
	if !skipNulls || off == 0 {
		if at := i + off; at >= 0 && at < n {
			return int(at)
		}
		return -1
	}

	step := int64(1)
	if off < 0 {
		step = -1
		off = -off
	}
	for at := i + step; at >= 0 && at < n; at += step {
		p.guard.poll()
		if v.IsNull(int(p.rows[at])) {
			continue
		}
		off--
		if off == 0 {
			return int(at)
		}
	}
	return -1
}

// nth computes nth_value over the frame of each row.
func (p *partition) nth(c *plan.AnalyticCall, args []*column.Column, out *column.Column) {
	for i, r := range p.rows {
		from, to := p.frame(&c.Frame, i)
		want := args[1].I64[r]
		d := column.NullDatum
		for at := from; at < to; at++ {
			p.guard.poll()
			if c.IgnoreNulls && args[0].IsNull(int(p.rows[at])) {
				continue
			}
			want--
			if want == 0 {
				d = args[0].Datum(int(p.rows[at]))
				break
			}
		}
		out.Set(int(r), d)
	}
}
