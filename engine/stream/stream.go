// Package stream is the continuous executor: it compiles an analysed query to
// a push pipeline of operators over column batches and keeps their state.
//
// It promises Spark's streaming answers (watermarks, late rows, window closing
// and output modes), output in a deterministic order, and bounded state with a
// counter for every bound. It refuses to know SQL text, catalogs, clocks,
// files and other queries.
package stream

import (
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/internal/joinside"
	"signalbox/engine/internal/property"
	"signalbox/engine/plan"
	"signalbox/internal/feature"
)

// Origin is the identity of the agent's batch a row came with.
type Origin struct {
	Agent      string
	Epoch, Seq uint64
}

// RowID identifies a result row for ever.
type RowID [16]byte

// Counters are the accounts of one query.
type Counters struct {
	RowsIn       uint64 // rows its sources handed in
	RowsOut      uint64 // rows it emitted
	Late         uint64 // rows whose window was closed
	LatePartly   uint64 // rows that only some of their sliding windows could still take
	Revised      uint64 // revisions of rows of another streaming table that came too late to count
	Finals       uint64 // rows emitted again because their window became final
	WindowsEvict uint64 // closed windows that WindowRows pushed out of the list of windows
	Failed       uint64 // rows on which an expression failed
	StateLimited uint64 // rows refused by MaxKeys or MaxStateBytes
	ClosedEvict  uint64 // closed windows that the byte budget pushed out
	Expired      uint64 // keys forgotten by state_ttl
	Keys         int64  // groups held now
	StateBytes   int64  // estimate of memory held now
	ClosedBytes  int64  // of it, closed windows kept for allowed_lateness
	Incomplete   int64  // windows emitted before every expected agent was past them, now
	Held         int64  // rows, keys and sessions that wait for agents behind the fleet, now
	HeldEvict    uint64 // those that a limit has made stop waiting
}

// Batch is the rows one source hands to a pipeline.
type Batch struct {
	Rows   *column.Batch
	Sel    []int32 // accepted rows, ascending; nil = all
	Origin Origin
	First  int    // position of the first row in its origin, which may have several batches of one stream
	Parts  []Part // the batches of which this one was made, nil = it is as it came
	// IDs, Revisions and Deleted come with the rows of another streaming table; nil for a stream.
	IDs          []RowID
	Revisions    []uint32
	Deleted      []bool
	LeftOut      []bool            // see Result
	Completeness []CompletenessRun // of the rows of another streaming table; nil = not known

	// MinTime and MaxTime are the range of the event time when Ranged; then no time is NULL and Sel is nil.
	MinTime, MaxTime int64
	Ranged           bool

	no   int // position in the entry
	last int // the part that was asked for last
}

// Part is the rows of one origin: those before To that belong to no earlier part.
type Part struct {
	To     int
	Origin Origin
	First  int
}

// Agent is who sent a row.
func (b *Batch) Agent(row int) string {
	if b.Parts == nil {
		return b.Origin.Agent
	}
	return b.part(row).Origin.Agent
}

// From says where a row came from, and which row it was there.
func (b *Batch) From(row int) (o Origin, first, ordinal int) {
	if b.Parts == nil {
		return b.Origin, b.First, row
	}
	p := b.part(row)
	if b.last > 0 {
		row -= b.Parts[b.last-1].To
	}
	return p.Origin, p.First, row
}

// part finds the part of a row. Rows are asked for in order.
func (b *Batch) part(row int) *Part {
	if b.last > 0 && row < b.Parts[b.last-1].To {
		b.last = 0
	}
	for row >= b.Parts[b.last].To {
		b.last++
	}
	return &b.Parts[b.last]
}

// Count is how many rows of a batch count.
func (b *Batch) Count() int { return lenOf(b.Sel, b.Rows.Len) }

// Source is what one relation hands in with an entry.
type Source struct {
	Name    string // as in the catalog
	Batches []Batch
	// Certified: LowWater (µs) replaces the observed event times of this source from now on.
	Certified bool
	LowWater  int64
	Agents    *Agents // behind LowWater; must stay as it is until the next entry
	// Low is that of the pipeline whose rows these are, nil for a stream.
	Low func(col int) (int64, bool)
	// Horizon says when the rows of a table are final.
	Horizon Horizon
	// Timely is that of the pipeline whose rows these are, nil for a stream.
	Timely func(at int64) bool
	// Evicted says that a table no longer has all of its rows in memory.
	Evicted bool
}

// Horizon: a row that came when High was some time is not replaced any more once Low is Lateness later. Zero = rows are never replaced.
type Horizon struct{ Low, High, Lateness int64 }

// Horizon is that of the results.
func (p *Pipeline) Horizon() Horizon {
	if l := p.opt.Table.AllowedLateness; l > 0 && p.aggregates {
		return Horizon{p.wm - p.ExtendedLateness(), p.wm, l}
	}
	return p.horizon()
}

// Entry is one step of a pipeline.
type Entry struct {
	Index   uint64
	Time    int64  // tick, µs
	Clock   int64  // what current_timestamp() is; 0 = Time
	MaxAge  int64  // µs: an older reading arrives too late to alert, see Pipeline.Timely; 0 = nobody asks
	Catalog uint64 // version of the declarations
	Sources []Source
	Spent   int64 // Result.Spent of the last entry, less what was refilled since
	End     bool  // bounded input is over: every window closes
}

// Refused is a row that did not count.
type Refused struct {
	Reason  string // late, late_partly, revised, expression, cost, state_limit
	Detail  string
	Err     error // of the expression
	Time    int64
	Origin  Origin
	Ordinal int
	Row     []column.Datum
	Schema  *column.Schema
	LeftOut bool // it is late only for windows that began before the query; from feature.LeftOutWindows
}

// Result is what one entry emitted; valid until the next Apply.
type Result struct {
	Rows         *column.Batch
	IDs          []RowID
	Revisions    []uint32
	Deleted      []bool            // nil when none
	LeftOut      []bool            // those of Deleted that are there, and that a filter leaves out now
	Expired      bool              // state_ttl or Expire has removed keys in this entry
	Postponed    bool              // a Whole result includes changes of earlier entries
	From         []int32           // the row of its source that each row was made from; only with ListFrom
	Completeness []CompletenessRun // of the rows; nil = not known
	Late         []Refused
	Partly       []Refused // rows that counted, but not in all their windows; only with ListPartly
	Revised      []Refused // revisions of rows that came too late to count; only with ListPartly
	Failed       []Refused
	Whole        bool    // these are all rows of the result: what differs from those before has changed
	Scope        []RowID // narrows Whole: of the earlier rows, only these may be gone; nil = any
	Again        []bool  // of a whole result: rows that are emitted although they are the same; nil = none
	Spent        int64   // what the query has cost, beyond what its readings bring
	Over         bool    // MaxCost was reached: the query has not seen all of the entry
	Culprit      string  // of Over: the costliest expression; "" = the cost has another cause
}

// Options of a pipeline.
type Options struct {
	Switches
	// RevisedReaders reports whether that feature of the engine is enabled; nil = it is not.
	RevisedReaders func() bool
	// Lookbacks and SettledUpdates are the features of package engine with these names.
	Lookbacks, SettledUpdates Switch

	features       feature.Set // see WithFeatures
	watchLookbacks func(Lookback)
	context        *property.Context // see WithContext

	ID             string // of the query, part of row ids
	Salt           string // changes all row ids, also those that are passed on from another table
	Level          int    // the feature level at which the query was declared
	Current        *int   // that at which the engine works; nil = the newest
	Table          plan.Options
	Since          int64 // a time window that begins at or before this event time takes no rows: some came too early; 0 = every window takes them
	Past           bool  // the entries come faster than they did
	Strict         bool
	MaxKeys        int
	CurrentMaxKeys *int // replaces MaxKeys, and may change between entries; may be nil
	MaxStateBytes  int64
	MaxClosedBytes int64
	MaxCost        int64
	ReviseEvery    int64
	FinalRows      int  // rows emitted again in one entry because their windows became final
	WindowRows     int  // closed windows kept for the list of windows
	ListFrom       bool // only of a query without state
	OmitIDs        bool // nobody reads the IDs and Revisions of its results
	ListPartly     bool // report rows that are late for some of their windows, and revisions that do not count
	// Static evaluates a sub-plan that reads no stream; StaticVersion changes when its rows do.
	Static        func(n plan.Node) (*column.Batch, error)
	StaticVersion func(n plan.Node) uint64
	// Prepared returns the static side of a join, or nil if the join has to build it. May be nil.
	Prepared func(joinside.Spec) *joinside.Side
	// CostlyJoinKeys reports whether that feature of the engine is enabled.
	CostlyJoinKeys Switch
	// Rows are those that a streaming table has now.
	Rows func(table string) (*column.Batch, []RowID, error)
	// Recompute evaluates a whole query over tables; it leaves out rows that fail.
	Recompute func(n plan.Node, refused func(b *column.Batch, row int, err *expr.Error)) (*column.Batch, error)
}
