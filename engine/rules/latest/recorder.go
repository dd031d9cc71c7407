package latest

import (
	"slices"

	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/plan"
	"signalbox/engine/stream"
)

// Versions are the rows that an aggregate would have after each reading of one batch.
type Versions struct {
	Rows    *column.Batch
	Backlog bool
	Carried bool // whether some rows may have values from earlier readings

	source stream.Batch
	// from has, for each row, its row in source. It is nil if the positions are the same.
	from []int32

	// previous has, for each row, the previous row with the same key and timestamp, or -1. It is nil if no row has one.
	previous []int32
	// sets has Recorder.sets for each row. It is nil if previous is.
	sets []uint64

	// stale has the stale columns of each row, and is nil if no row has any; see withheld.go.
	stale []uint64
	// released says that the rows were withheld, and their stale columns have been replaced.
	released bool
}

// Agent returns the sender of the reading behind a row, or "" if that is not known.
func (v *Versions) Agent(row int) string {
	if v.from != nil {
		row = int(v.from[row])
	}
	return v.source.Agent(row)
}

// Recorder collects the versions of one table during a log entry.
type Recorder struct {
	Table string
	Node  plan.Node // see View.Node
	Lanes *Lanes
	// Backlog reports whether a batch of the entry is part of a backlog. Its argument may be nil.
	Backlog func(*stream.Batch) bool
	// Behind reports whether an agent is still delivering a backlog.
	Behind func(agent string) bool

	// Owes reports whether an agent has undelivered readings from before an event time.
	Owes func(agent string, before int64) bool
	// Overtakes is like Owes, but also counts a backlog that arrives in the current entry.
	Overtakes func(agent string, at int64) bool
	// Withholds keeps stale versions from the rules until the backlog has completed them.
	Withholds bool
	// WholeMessages links the rows of each message, so that Messages can give one version per message instead of per
	// row.
	WholeMessages bool

	links     linker
	aggregate *plan.Aggregate // Node if that is an Aggregate, and otherwise nil
	// columns are the output columns of Node that some rule needs, sorted.
	columns []int
	// filtered lists those of the columns that have a FILTER, as positions in aggregate.Calls.
	filtered []int
	versions []Versions
	// revised is set if the input of this entry has revised rows; see Versions.
	revised bool
}

// Need adds output columns of Node to those that are recorded.
func (r *Recorder) Need(columns []int) {
	r.columns = slices.Compact(slices.Sorted(slices.Values(append(r.columns, columns...))))
	r.filtered = nil
	r.aggregate, _ = r.Node.(*plan.Aggregate)
	if r.aggregate == nil {
		return
	}

	for _, c := range r.columns {
		if call := c - len(r.aggregate.Keys); call >= 0 && r.aggregate.Calls[call].Filter != nil {
			r.filtered = append(r.filtered, call)
		}
	}
}

// Reset begins an entry.
func (r *Recorder) Reset() {
	r.versions = r.versions[:0]
	r.revised = false
}

// Versions returns the versions of the current entry. It returns none if a table below has revised rows, because
// revisions are not readings.
func (r *Recorder) Versions() []Versions {
	if r.revised {
		return nil
	}
	return r.versions
}

// Record adds the versions for one input batch of the aggregate. It is the function of a stream.Tap.
func (r *Recorder) Record(in stream.Tapped) {
	v := Versions{Backlog: r.Backlog(in.Source)}
	if in.Source != nil {
		v.source = *in.Source
		r.revised = r.revised || slices.ContainsFunc(v.source.Revisions, func(n uint32) bool { return n > 1 })
	}

	rows := in.Sel
	if rows == nil {
		rows = batch.Ordinals(in.Len)
	}
	if len(rows) == 0 || r.revised {
		return
	}

	v.from = slices.Clone(in.Sel)
	if in.Source != nil && in.From != nil {
		v.from = make([]int32, len(rows))
		for i, row := range rows {
			v.from[i] = in.From[row]
		}
	}

	schema := r.Node.Schema()
	v.Rows = &column.Batch{Schema: schema, Cols: make([]*column.Column, len(schema.Fields)), Len: len(rows)}
	before := r.links.link(in.Groups, rows)
	var lanes []string
	if r.mustCarry(&in, &v) {
		lanes = r.carry(&in, rows, before, &v)
	}

	for _, c := range r.columns {
		switch {
		case c < len(in.Keys):
			v.Rows.Cols[c] = retain(&in, in.Keys[c], rows)
		case r.aggregate == nil:
			// This is the row number of a top-N, which is always 1.
			v.Rows.Cols[c] = column.New(schema.Fields[c].Type, len(rows))
			for range rows {
				v.Rows.Cols[c].AppendI64(1)
			}
		case v.Rows.Cols[c] == nil:
			v.Rows.Cols[c] = retain(&in, in.Args[c-len(in.Keys)][0], rows)
		}
	}

	if lanes != nil {
		r.withhold(&v, lanes, func(i int) int64 { return r.times(&in).I64[rows[i]] })
	}
	if r.WholeMessages {
		r.linkMessages(&in, rows, before, &v)
	}
	r.versions = append(r.versions, v)
}

// retain returns rows of a column in a form that stays valid for the rest of the entry. Only the columns of the source
// batch last that long, so all others are copied.
func retain(in *stream.Tapped, c *column.Column, rows []int32) *column.Column {
	if in.Sel == nil && in.Source != nil && slices.Contains(in.Source.Rows.Cols, c) {
		return c
	}
	out := column.New(c.Type, len(rows))
	for _, row := range rows {
		out.Append(c.Datum(int(row)))
	}
	return out
}
