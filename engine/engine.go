// Package engine runs continuous queries and alert rules as one deterministic
// state machine: Apply(Input) returns Output and nothing else happens.
//
// The same inputs in the same order give the same outputs and the same state on every machine. The package therefore
// has no access to clocks, randomness, files or the network. The edge agent, the Raft state machine, signalbox replay
// and the tests all run it unchanged. The program that embeds an engine is called its owner.
//
// The main paths through the package are:
//   - Engine.Apply processes one log entry (apply.go).
//   - Engine.Plan and Plan.Commit change the declarations (change.go).
//   - Engine.Prepare and Engine.View run read-only queries (query.go).
//   - Engine.Snapshot and Restore save and load the state (snapshot.go).
//   - Plan.NewBranch makes a temporary engine, a branch, that recomputes tables from history (branch.go).
package engine

import (
	"cmp"
	"sync"
	"sync/atomic"

	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/column/usage"
	"signalbox/engine/ddl"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/plan/joinside"
	"signalbox/engine/rules"
	"signalbox/engine/stream"
	"signalbox/engine/stream/results"
)

// Origin says where a batch comes from: the agent's batch identity.
// The zero Origin is input without an agent (replay, tests).
type Origin = stream.Origin

// StreamBatch is the readings of one stream from one batch. Times are microseconds.
type StreamBatch struct {
	Stream string
	// Rows has the declared schema, or is a projection in which some Cols are nil.
	Rows *column.Batch
	// Pooled may be given instead of Rows, but only to Apply and Admits. It is a range in a batch that is shared with
	// other StreamBatches of the stream.
	Pooled column.Range
	Origin Origin
	// First is the position of the first row in its Origin. It keeps the row IDs distinct if an agent's batch has two
	// frames of one stream.
	First int
	// Received is when the first durable hop received the batch, in ns since the epoch, or 0 if that is unknown. Later
	// event times are corrected; see ClockTolerance.
	Received int64
	// Replayed marks a backlog. Its readings are history, and never fire or resolve an alert as of now.
	Replayed bool

	// Parts lists the origins in a batch that history has merged for a branch. Origin is then that of the first part.
	Parts []Part
}

// imported reports whether signalbox import has brought the batch, or has added values to it.
func (b *StreamBatch) imported() bool {
	return (b.Origin.Agent == "" && b.Origin.Epoch&ImportEpoch != 0) || b.Origin.Epoch&CompletedEpoch != 0
}

// ImportEpoch is set in the epoch of an imported batch.
const ImportEpoch = 1 << 62

// ArchivedEpoch is set in addition to ImportEpoch if the readings come from the archive of this cluster.
const ArchivedEpoch = 1 << 61

// CompletedEpoch is set in the epoch of readings to which an import has added values.
const CompletedEpoch = stream.CompletedEpoch

// Certified is a certified watermark of a stream: no more on-time rows with a time below LowWater will come. The engine
// subtracts each query's DELAY.
type Certified struct {
	Stream                         string
	LowWater                       int64 // µs
	AgentsComplete, AgentsExpected int   // agents that LowWater waits for, and all that are expected
	// Behind are the expected agents that have not certified up to LowWater, whether or not the watermark waits for
	// them. They are sorted by the time that they have certified. A window that ends before that time has all of their
	// readings.
	Behind []Behind
}

// Behind is an agent that has not certified up to the watermark of its stream.
type Behind = stream.Behind

// Input is one replicated entry.
type Input struct {
	Index uint64 // position in the log, strictly increasing
	Time  int64  // replicated hybrid time, µs, strictly increasing; also called the tick
	// Clock is the wall-clock time (µs), against which ages are measured. It may go back. If it is 0, Time is used.
	Clock int64

	Batches []StreamBatch
	// Certified is sorted by Stream. A stream that appears here once is in certified mode from then on.
	Certified []Certified
	// Frontiers are applied in order, so a later one replaces an earlier one of the same agent and stream.
	Frontiers []Frontier
	// Repaired has the rows that an automatic repair has changed. Only rules read them.
	Repaired []Changes
	// End says that a bounded input is over, which closes every window.
	End bool

	// Reordered marks an input of a replay in event-time order. Imported readings count only in such an input.
	Reordered bool
	// Stored has rows of a table in BranchOptions.Stored.
	Stored *Changes
	// StoredPeriod is the range of event time that the rows of Stored cover, up to the end of their windows. It stands
	// in for the watermark of their table, which tells readers for how long these rows can be revised. It is zero if
	// the range is unknown.
	StoredPeriod Period
}

// RowID identifies a result row permanently. It is the same on every node and in every replay.
type RowID = stream.RowID

// Changes are the new or changed rows of one streaming table in this entry, in deterministic order.
type Changes struct {
	Table     string
	Rows      *column.Batch
	IDs       []RowID
	Revisions []uint32 // start at 1, and rise with every emission of an ID
	// Deleted marks the rows that are retracted, as when a key expires, a HAVING no longer holds or a fleet total loses
	// a key. Such rows carry only their ID columns.
	Deleted []bool

	// Complete and Expected count the agents behind each row when it was emitted. They are nil if the stream has no
	// agents. For a window, Complete counts the expected agents that had certified past its end, and the row is final
	// when the two are equal.
	Complete, Expected []int32
	// Unchanged marks rows that repeat what was emitted before: only their completeness is new. nil when none.
	Unchanged []bool
	// Expired marks the deletions that state_ttl or retire has caused, in a table with cassandra_table. nil when none.
	Expired []bool

	runs    []stream.CompletenessRun
	leftOut []bool // see stream.Result
}

// Refused is a row that was not counted, with the reason. The row is either late, because its window had closed, or
// rejected, because it did not fit the schema or an expression failed.
type Refused struct {
	Stream  string
	Query   string // empty when the stream itself refused it
	Topic   string // the topic of the message, if an agent refused it
	Reason  string // late, late_partly, revised, expression, type, unknown_stream, …
	Detail  string // a message that explains the problem and the remedy
	Time    int64  // event time in µs, or 0
	Origin  Origin
	Ordinal int    // position of the row in its batch
	Row     string // the row as JSON, at most 1 KiB
	LeftOut bool   `json:"-"` // the row is late only for windows that began before the table did
}

// Output is what one entry caused. It is valid until the next Apply.
type Output struct {
	Changes  []Changes
	Late     []Refused
	Partly   []Refused // rows that counted, but not in those of their sliding windows that were closed
	Revised  []Refused // revisions of rows of another table that came too late to count
	Rejected []Refused
	Alerts   []alert.Transition
	Parking  []ParkingVerdict
	Applied  int // rows accepted by their stream
}

// Engine is the state machine. It is not safe for concurrent use, except that
// Snapshot.Write may run while Apply continues.
type Engine struct {
	// mu is held while the state changes, and while Snapshot.Write reads a part of it.
	mu sync.Mutex
	// open lists the snapshots and views that may still be read.
	open []openState
	// working names the table or rule that is being computed; see Working.
	working atomic.Pointer[string]
	meter   Meter // may be nil
	opt     Options
	level   int // the feature level

	cat *catalog
	// dropped remembers the streaming tables that were dropped. It is never changed in place.
	dropped []ddl.Dropped
	// version starts at 1 and rises with every committed change and every purge, which makes older plans outdated.
	version  uint64
	counters Counters
	// rejected has the rows of $rejected: those of all streams, including undeclared ones.
	rejected *ring

	lastIndex uint64 // Input.Index of the current or last entry
	tick      int64  // the greatest Input.Time so far
	clock     int64  // Input.Clock of the current or last entry, or 0 if it had none
	ended     bool   // whether some entry had Input.End

	// reportedUpTo is the last entry before feature.DefaultRepairs began; see streamsRepairedFor.
	reportedUpTo uint64

	// isBranch is set in an engine that Plan.NewBranch has made, and branch then has its options.
	isBranch bool
	branch   BranchOptions

	// purging is the device whose purge the next entry completes, or nil.
	purging *purge
	// expiring lists the tables whose output in this entry may follow from expired keys; see noteExpiry.
	expiring []*relation
	out      Output
	alerts   *rules.Runner
	sources  []stream.Source // the input of the table that is running
	batches  []accepted      // the readings of this entry
	parking  expr.Context    // scratch space for parked_when
	joins    joins
	pool     *joinside.Pool // may be shared with other engines; see ShareJoins

	// These callbacks are set by the owner, and may be nil.
	isVehicle func(agent string) bool          // see SetVehicles
	hold      func(stream, agent string) int64 // see SetHolds
	unawaited func(stream, agent string) bool  // see SetUnawaited

	// minTime and maxTime are the range of event time in the batch that checkTime saw last. They are valid only if
	// ranged is set, which means that the batch has rows and none of its times is NULL.
	minTime, maxTime int64
	ranged           bool
	// newSecond is set if a new second of tick time begins with this entry.
	newSecond bool
}

// New returns an engine with an empty catalog.
func New(opt Options) *Engine {
	opt = opt.withDefaults()
	e := &Engine{opt: opt, level: opt.Level, cat: newCatalog(&ddl.Catalog{}), version: 1,
		counters: Counters{Rejected: map[string]uint64{}}}
	e.rejected = newRing(rejectedSchema, e.opt.RingRows)
	e.alerts = e.newRules()
	e.pool = new(joinside.Pool)
	return e
}

// Options configure an Engine. DefaultOptions fills in every limit. A limit of zero means the default, except that a
// ResultRows or RingRows of zero keeps nothing.
type Options struct {
	// Level is the feature level at which the engine begins. 0 means the newest.
	Level int
	// Strict makes Apply fail if an expression fails on a row, as Spark does. Otherwise the row goes to $rejected.
	Strict bool

	// ResultRows is how many of its latest rows each streaming table keeps for Query. Older rows are evicted and
	// counted.
	ResultRows int
	// RingRows is how many rows each $late and $rejected table keeps. Older rows are evicted and counted.
	RingRows int
	// MaxStateBytes bounds the state of each query. Beyond it, rows with a new key go to $rejected{state_limit}.
	MaxStateBytes int64
	// MaxKeys bounds the keys of each query, with the same effect.
	MaxKeys int
	// MaxClosedBytes bounds the closed windows that each query keeps for allowed_lateness. The oldest are evicted and
	// counted.
	MaxClosedBytes int64
	// MaxCost bounds what a query may cost at once, in the units of expr.MaxRowCost. Beyond it, the query is suspended.
	MaxCost int64
	// ReviseEvery is the minimum tick time (µs) between two revisions of one key in a closed window.
	ReviseEvery int64
	// FinalRows bounds the rows that a query emits again in one entry because their window has become final. The others
	// are counted, and wait for the next entry.
	FinalRows int
	// WindowRows is how many closed windows each table keeps for <table>$windows. Older ones are evicted and counted.
	WindowRows int

	// DefaultLateness is the allowed_lateness (µs) of the streaming tables that may have one but do not declare it.
	// Spark's value of 0 is right for replay and tests, and 24 hours for a cluster.
	DefaultLateness int64
	// MaxAlertAge is the age (µs) beyond which a reading never fires or resolves an alert as of now.
	MaxAlertAge int64
	// NullTimes keeps rows without an event time instead of rejecting them, as a file source of Spark does. It is for
	// conformance tests.
	NullTimes bool

	// System lists the tables that the owner of the engine provides, such as agents$….
	System []SystemTable
	// Past reads the rows of streaming tables from the owner's database, which keeps more than ResultRows. May be nil.
	Past func(Past) error
	// PastAlerts reads the alert transitions that the owner has stored. May be nil.
	PastAlerts func(alert.HistoryQuery) error
	// WholeTables refuses a query that needs rows beyond ResultRows when there is no Past to read them from.
	WholeTables bool
	// Evicted gets the rows that are evicted because of ResultRows. They are valid during the call. May be nil.
	Evicted func(table string, rows *column.Batch, ids []RowID, revisions []uint32)
	// Readings captures the owner's history of readings as of now. It is nil if the owner keeps no history.
	Readings func() Readings
}

// The defaults of Options.
const (
	DefaultResultRows     = 100_000
	defaultRingRows       = 10_000
	DefaultMaxStateBytes  = 1 << 30
	DefaultMaxKeys        = 4 << 20
	defaultMaxClosedBytes = 256 << 20
	defaultMaxCost        = 512 << 20
	DefaultReviseEvery    = 10 * 1_000_000
	defaultFinalRows      = 10_000
	defaultWindowRows     = 1000
	DefaultMaxAlertAge    = 60 * 1_000_000
)

// MaxResultBytes bounds the memory for the long result rows (over 1 KiB) of a streaming table. Beyond it, the oldest
// rows are evicted.
const MaxResultBytes = results.MaxBytes

// DefaultOptions returns the options that are right without tuning.
func DefaultOptions() Options {
	return Options{ResultRows: DefaultResultRows, RingRows: defaultRingRows}.withDefaults()
}

func (o Options) withDefaults() Options {
	o.Level = cmp.Or(o.Level, Level)
	o.MaxStateBytes = cmp.Or(o.MaxStateBytes, DefaultMaxStateBytes)
	o.MaxKeys = cmp.Or(o.MaxKeys, DefaultMaxKeys)
	o.MaxClosedBytes = cmp.Or(o.MaxClosedBytes, defaultMaxClosedBytes)
	o.MaxCost = cmp.Or(o.MaxCost, defaultMaxCost)
	o.ReviseEvery = cmp.Or(o.ReviseEvery, DefaultReviseEvery)
	o.FinalRows = cmp.Or(o.FinalRows, defaultFinalRows)
	o.WindowRows = cmp.Or(o.WindowRows, defaultWindowRows)
	o.MaxAlertAge = cmp.Or(o.MaxAlertAge, DefaultMaxAlertAge)
	return o
}

// TableInfo describes one relation of the catalog, for sinks, the web UI and explain.
type TableInfo struct {
	Name   string
	Kind   ddl.Kind
	Schema *column.Schema

	// Key names the columns that identify a row, with the window columns first. If it is empty, only the row ID does.
	Key []string
	// Entity is Key without the window columns. For a stream, it names the columns that identify a device.
	Entity []string
	// Device names the columns of a streaming table that copy the key of a stream. It is set from feature level 3 on.
	Device []string
	// Time names the column that orders the rows in time, if there is one.
	Time  string
	Class ddl.Class
	// Shape is for time ranges and the web UI, whereas Key, Entity and Time determine what is stored.
	Shape ddl.Shape

	Windowed  bool // whether <table>$windows exists
	Mode      plan.Mode
	SQL       string             // the SELECT of a streaming table, or else the declaration
	Options   plan.Options       // the options of a streaming table
	Version   uint64             // the version of a static table's rows, or of a streaming table's query
	Rows      int                // the number of static rows, or of result rows in memory
	Plan      plan.Node          // the plan of a streaming table, for explain
	Notes     []string           // the assumptions that the plan makes
	Watermark int64              // the watermark of a streaming table in µs; 0 until it has moved
	Counters  stream.Counters    // the counters of a streaming table
	Changelog plan.ChangelogMode // the kind of changes that a streaming table emits

	WasAppendOnly bool // see ddl.Relation

	// From feature.ColumnBounds on.
	JoinDelay int64  // see ddl.Relation.JoinDelay
	Advice    string // set if the table is outdated; see ddl.Relation.Advice

	// From feature.StoredResults on.
	Edits           ddl.Edits
	EventTime       ddl.EventTime
	AwaitsRetention bool // rows that an earlier release never expired stay until a retention is declared
	FixedTime       bool // all revisions of a row have the same TIMESTAMP in EventTime

	// Lasts says that the rows never expire, because they stand for a day or longer and no retention is declared. It
	// needs feature.LastingPeriods.
	Lasts bool

	Destinations ddl.Destinations
	RowKey       ddl.RowKey // of a table with Destinations
	Owned        ddl.OwnedRows
	Dating       ddl.Dating // of a table with mqtt_topic or endpoint
	Point        ddl.Point  // of a table that is sent as line protocol

	StaticKey []string // the option key of a static table

	ConstantPayload bool        // see ddl.Relation.HasConstantPayload
	Origins         ddl.Origins // of a table with a payload

	Suspended string       // why a streaming table no longer takes rows; empty while it runs
	Missed    Missed       // the late rows that a streaming table lacks
	Usage     usage.Stream // how often each column of a stream had a value
	Ignored   []Ignored    // columns that the readings of a stream have but the stream does not declare
}

// Counters are the totals of an Engine since it was created, and are part of its state. Received equals Applied plus
// the rows that the streams themselves have rejected. The int64 fields are gauges, which show the current value.
type Counters struct {
	Entries      uint64
	Received     uint64            // rows handed in
	Applied      uint64            // rows accepted by their stream
	Late         uint64            // rows that a query found late (a row counts once per query)
	LatePartly   uint64            // rows that counted in some of their sliding windows only; not among Late
	Revised      uint64            // revisions of rows of another table that came too late to count; not among Late
	Finals       uint64            // result rows emitted again because their window became final
	WindowsEvict uint64            // closed windows that WindowRows pushed out of <table>$windows
	Incomplete   int64             // windows that were emitted before every agent had passed them, and are not final yet
	Rejected     map[string]uint64 // by reason
	ExtraColumns uint64            // undeclared columns of incoming batches that were ignored
	ClockAhead   uint64            // readings whose event time was replaced because it exceeded ClockTolerance
	ResultsOut   uint64            // result rows emitted
	ResultsEvict uint64            // retained result rows that ResultRows pushed out
	RingEvict    uint64            // $late and $rejected rows that RingRows pushed out
	ClosedEvict  uint64            // closed windows that MaxClosedBytes pushed out
	Held         int64             // rows, keys and sessions that wait for agents behind the fleet
	HeldEvict    uint64            // rows, keys and sessions that stopped waiting because of a limit
	StateLimited uint64            // rows refused by MaxKeys or MaxStateBytes
	StateBytes   int64             // estimated size of the state
	ClosedBytes  int64             // size of the closed windows that are kept for allowed_lateness
	Keys         int64             // groups in the state
}
