// Package stream is the continuous executor. It compiles an analysed query to a pipeline of operators that push column
// batches to each other, and keeps their state.
//
// It gives the same answers as Spark's streaming engine (watermarks, late rows, window closing and output modes). Its
// output has a deterministic order, and its state is bounded, with a counter for every bound. It knows nothing of SQL
// text, catalogs, clocks, files or other queries.
//
// DESIGN.md defines the terms that the package uses, and follows one log entry through a pipeline.
package stream

import (
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/plan/joinside"
	"signalbox/engine/plan/property"
)

// Origin identifies the batch of an agent that a row arrived in.
type Origin struct {
	Agent      string
	Epoch, Seq uint64
}

// RowID identifies a result row. All revisions of the row have the same ID.
type RowID [16]byte

// Counters are the metrics of one query. The unsigned fields are totals, and the signed ones describe the current
// state.
type Counters struct {
	RowsIn       uint64 // rows received from the sources
	RowsOut      uint64 // rows emitted
	Late         uint64 // rows that arrived too late to count
	LatePartly   uint64 // rows that only some of their sliding windows could still take
	Revised      uint64 // revisions of rows of another streaming table that came too late to count
	Finals       uint64 // rows emitted again because their window became final
	WindowsEvict uint64 // closed windows that WindowRows pushed out of the list of windows
	Failed       uint64 // rows on which an expression failed
	StateLimited uint64 // rows refused by MaxKeys or MaxStateBytes
	ClosedEvict  uint64 // closed windows that MaxClosedBytes pushed out
	Expired      uint64 // keys forgotten by state_ttl

	Keys        int64 // groups held
	StateBytes  int64 // estimated memory of the state
	ClosedBytes int64 // the part of StateBytes for closed windows that allowed_lateness keeps
	Incomplete  int64 // emitted windows whose rows still say that agents are missing

	Held      int64  // rows, keys and sessions that wait for agents behind the fleet
	HeldEvict uint64 // rows, keys and sessions that stopped waiting because of a limit
}

// Batch is a set of rows that one source passes to a pipeline.
type Batch struct {
	Rows   *column.Batch
	Sel    []int32 // the accepted rows, ascending; nil means all
	Origin Origin
	// First is the position of the first row within its origin, which may have several batches of one stream.
	First int
	// Parts lists the batches that this one was merged from. It is nil if the batch was not merged.
	Parts []Part

	// These come with the rows of another streaming table, as in Result. They are nil for a stream.
	IDs          []RowID
	Revisions    []uint32
	Deleted      []bool
	LeftOut      []bool
	Completeness []CompletenessRun

	// If Ranged is set, MinTime and MaxTime are the range of the event times, no time is NULL, and Sel is nil.
	MinTime, MaxTime int64
	Ranged           bool

	index int // index in Source.Batches
	last  int // index of the part that was looked up last
}

// Part describes the rows of a merged Batch that have one origin. It covers the rows from the To of the previous part
// up to, but not including, its own To.
type Part struct {
	To     int
	Origin Origin
	First  int
}

// Agent returns the agent that sent a row.
func (b *Batch) Agent(row int) string {
	if b.Parts == nil {
		return b.Origin.Agent
	}
	return b.part(row).Origin.Agent
}

// From returns the origin of a row, the First of its original batch, and its position in that batch.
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

// part returns the part that contains a row. It is fastest if rows are looked up in ascending order.
func (b *Batch) part(row int) *Part {
	if b.last > 0 && row < b.Parts[b.last-1].To {
		b.last = 0
	}
	for row >= b.Parts[b.last].To {
		b.last++
	}
	return &b.Parts[b.last]
}

// Count returns the number of accepted rows.
func (b *Batch) Count() int { return selLen(b.Sel, b.Rows.Len) }

// Source is the input that one stream or table provides in an entry.
type Source struct {
	Name    string // as in the catalog
	Batches []Batch

	// If Certified is set, LowWater (µs) replaces the observed event times of this source from now on.
	Certified bool
	LowWater  int64
	// Agents are the agents that LowWater comes from. They must not change until the next entry.
	Agents *Agents

	// Low is Pipeline.Low of the table that emits the rows, or nil for a stream.
	Low func(col int) (int64, bool)
	// Horizon says when the rows of that table can no longer be replaced.
	Horizon Horizon
	// Timely is Pipeline.Timely of that table, or nil for a stream.
	Timely func(at int64) bool
	// Evicted says that the table no longer has all of its rows in memory.
	Evicted bool
}

// Horizon says for how long a table can replace its rows. A row that was emitted while High was t is never replaced
// once Low has reached t + Lateness. The zero value means that rows are never replaced.
type Horizon struct{ Low, High, Lateness int64 }

// Horizon returns the horizon of the query's results.
func (p *Pipeline) Horizon() Horizon {
	if l := p.opt.Table.AllowedLateness; l > 0 && p.hasAggregates {
		return Horizon{p.watermark - p.ExtendedLateness(), p.watermark, l}
	}
	return p.inputHorizon()
}

// Entry is the input for one step of a pipeline, which corresponds to one log entry.
type Entry struct {
	Index uint64
	Time  int64 // the tick: the time of the entry in µs, which paces revisions
	Clock int64 // the value of current_timestamp(); 0 means Time

	// MaxAge (µs) is the age beyond which a reading arrives too late to alert; see Pipeline.Timely. 0 turns that
	// tracking off.
	MaxAge  int64
	Catalog uint64 // version of the declarations
	Sources []Source

	// Spent is the query's debt: Result.Spent of the last entry, less the allowance that the caller has granted since.
	Spent int64
	// End says that bounded input is over, so that every window closes.
	End bool
}

// Refused describes a row that did not count.
type Refused struct {
	Reason string // late, late_partly, revised, expression, cost, state_limit or recompute
	Detail string
	Err    error // the error of the expression, if one failed

	Time    int64 // the row's event time, or 0
	Origin  Origin
	Ordinal int // the row's position in its original batch
	Row     []column.Datum
	Schema  *column.Schema

	// LeftOut is set if the row is late only for windows that began before the query. It needs feature.LeftOutWindows.
	LeftOut bool
}

// Result is the output of one entry. It is valid until the next Apply.
type Result struct {
	Rows      *column.Batch
	IDs       []RowID
	Revisions []uint32
	Deleted   []bool // marks the rows that retract an earlier row; nil if there are none
	LeftOut   []bool // marks the deletions whose row still exists, but no longer passes a filter

	Expired   bool // state_ttl or Expire has removed keys in this entry
	Postponed bool // a Whole result includes changes of earlier entries

	From         []int32           // the source row that each row was made from; only with ListFrom
	Completeness []CompletenessRun // the completeness of Rows; nil if it is not known

	// These list the input rows that did not count, or not fully.
	Late    []Refused
	Partly  []Refused // rows that counted, but not in all their windows; only with ListPartly
	Revised []Refused // revisions of rows that came too late to count; only with ListPartly
	Failed  []Refused

	// Whole says that Rows is the entire result. The caller finds the changes by comparing it with the previous one.
	Whole bool
	// Scope, unless it is nil, narrows Whole: of the previous rows, only those with these IDs can have been deleted.
	Scope []RowID
	// Again marks the rows of a Whole result that must be emitted even if they are unchanged. It may be nil.
	Again []bool

	Spent   int64  // the query's cost beyond the allowance that its readings bring
	Over    bool   // MaxCost was exceeded, so the query has not seen all of the entry
	Culprit string // if Over, the costliest expression; "" if the cost has another cause
}

// Options configure a pipeline.
type Options struct {
	watchLookbacks func(Lookback)
	context        *property.Context // see WithContext

	ID      string // identifies the query, and goes into its row IDs
	Salt    string // changes all row IDs, including those that are passed on from another table
	IDsFrom int64  // the event time before which rows keep the IDs of the first level, or 0
	Level   int    // the feature level at which the query was declared
	Current *int   // the feature level at which the engine runs; nil means the newest
	Table   plan.Options

	// Since, unless it is 0, is the event time at which the query began. A window that begins at or before it takes no
	// rows, because the query has missed some of them.
	Since int64
	// Past says that the entries are a replay, and arrive faster than in real time.
	Past bool
	// Strict makes Apply return the error of the first row that fails.
	Strict bool

	MaxKeys        int   // groups per operator
	CurrentMaxKeys *int  // replaces MaxKeys unless it is nil, and may change between entries
	MaxStateBytes  int64 // memory above which an operator takes no new keys
	MaxClosedBytes int64 // memory for the closed windows and the rows that are kept for revisions
	MaxCost        int64 // cost above which the query skips the rest of an entry; see costPerReading
	ReviseEvery    int64 // µs between two rounds of revisions
	FinalRows      int   // rows emitted again in one entry because their windows became final
	WindowRows     int   // closed windows kept for the list of windows

	ListFrom   bool // fill Result.From; only for a query without state
	OmitIDs    bool // leave out Result.IDs and Result.Revisions
	ListPartly bool // report rows that are late for some of their windows, and revisions that do not count

	// Static evaluates a sub-plan that reads no stream; StaticVersion changes when its rows do.
	Static        func(n plan.Node) (*column.Batch, error)
	StaticVersion func(n plan.Node) uint64
	// Prepared returns the static side of a join, or nil if the join has to build it. May be nil.
	Prepared func(joinside.Spec) *joinside.Side
	// Rows returns the current rows of a streaming table.
	Rows func(table string) (*column.Batch, []RowID, error)
	// Recompute evaluates a whole query over tables; it leaves out rows that fail. See batch.Options for work.
	Recompute func(n plan.Node, work *int64, refused func(b *column.Batch, row int, err *expr.Error)) (*column.Batch, error)
}
