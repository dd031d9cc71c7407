// Package outbox holds what Apply produced until every sink has it: result rows
// and alert transitions in log order, with one cursor per sink.
//
// The outbox is replicated state: it has the same content on every node after the same entries. Its size is bounded.
// Beyond the bound, the oldest rows are dropped and counted, and a sink that misses them gets a Gap. Alert transitions
// are never dropped. A snapshot carries everything that is not yet acknowledged.
//
// Segments stay in memory while the sinks keep up, and spill to files when they do not. After a crash they are rebuilt
// from the snapshot and the log, so the files need no fsync. The package does not call sinks or Raft, and reads no
// clock.
package outbox

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"

	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/sinks"
)

// The output of a log entry is stored as records (record.go): one for each batch of rows, and one for its alert
// transitions. Records are grouped into segments, and a list of segments is called a log here (segment.go). An "entry"
// is always one of the Raft log.
//
// Output leaves the outbox a segment at a time. It is trimmed once all its readers have acknowledged it, and evicted or
// dropped if the size bound forces it out earlier. o.trimmed advances in both cases.

// The defaults of Options.
const (
	DefaultMaxBytes     = 1 << 30  // of rows that are kept for a sink that is behind
	defaultMemoryBytes  = 32 << 20 // of segments in memory; the rest spill to files
	defaultSegmentBytes = 1 << 20
)

// Options bounds an Outbox. Zero values take the defaults. MaxBytes and SegmentBytes decide what is
// dropped and trimmed: they must be the same on every node, but a Policy replaces MaxBytes.
type Options struct {
	Dir          string // where segments spill; if empty, they never do, as in tests and the simulation
	MaxBytes     int64
	MemoryBytes  int64
	SegmentBytes int
}

func (o Options) withDefaults() Options {
	o.MaxBytes = cmp.Or(o.MaxBytes, DefaultMaxBytes)
	o.MemoryBytes = cmp.Or(o.MemoryBytes, defaultMemoryBytes)
	o.SegmentBytes = cmp.Or(o.SegmentBytes, defaultSegmentBytes)
	return o
}

// Cursor is a sink's position in the log. Name is the sink's name, followed by "@NODE" for a sink that every node
// writes.
type Cursor struct {
	Name string
	UpTo uint64 // log index: everything up to it is stored
}

// Fields implements wire.Record.
func (c *Cursor) Fields(f *wire.Fields) {
	f.String(&c.Name)
	wire.Uint(f, &c.UpTo)
}

// receiverPrefix begins the cursor names of alert receivers. Receivers read no rows, so no rows are kept for them.
const receiverPrefix = "receiver "

// ReceiverCursor is the name of a receiver's cursor.
func ReceiverCursor(name string) string { return receiverPrefix + name }

func (c Cursor) isReceiver() bool { return strings.HasPrefix(c.Name, receiverPrefix) }

// Outbox is safe for one writer (Apply) and many readers.
type Outbox struct {
	opts Options

	// mu guards all the following fields.
	mu      sync.Mutex
	enc     codec.RowEncoder
	scratch []byte // the record that is being encoded

	// defs has every definition that any table has had, oldest first. Records and spans refer to a definition by its
	// index there, which is called its number. current has the number of each table's newest definition.
	defs    []sinks.Table
	current map[string]int

	rows    log
	alerts  log
	sum     uint64   // checksum of the records of the last entry
	end     uint64   // index of the last entry, with or without output
	trimmed uint64   // the newest entry whose output has been removed; older output may remain
	dropped uint64   // how many records were dropped because of the bound
	cursors []Cursor // sorted by name

	spillN  uint64        // counts the spilled files, to make their names unique
	failure error         // why spilling has failed; from then on all segments stay in memory
	changed chan struct{} // see Changed; nil while nobody waits
	time    int64         // log time of the last entry, µs; 0 after Load

	// See TrackGaps.
	tracksGaps bool
	deletions  log    // copies of the deletions in rows, which are kept when their segments there are dropped
	evicted    uint64 // the bound has pushed out all rows up to this index
	gaps       []Gap
	lastGap    uint64 // the ID of the newest gap
	restores   []sinks.Restore

	// See MarkJob.
	nextJob    JobMark
	recomputed map[string]byte // the kind of record by table, for the next Append; see MarkRecomputed
	volatile   []volatileMark

	// See EnableCorrections.
	sendsCorrections bool
	corrected        []string // the tables of MarkCorrected, for the next Append
	newEvents        []string // likewise, those of MarkEvents

	// See SetPolicy.
	policyMaxBytes int64 // Policy.MaxBytes; 0 means that there is no policy yet
	destinations   []destination
	journal        []tableJournal

	routes []Route // one for each table that has ever had cassandra_table
}

// New returns an empty outbox and removes what an earlier process left in its directory.
func New(opts Options) (*Outbox, error) {
	opts = opts.withDefaults()
	if opts.Dir != "" {
		if err := cmp.Or(os.RemoveAll(opts.Dir), os.MkdirAll(opts.Dir, 0o700)); err != nil {
			return nil, fmt.Errorf("outbox: %w", err)
		}
	}
	return &Outbox{opts: opts, current: map[string]int{}}, nil
}

// Define sets the definitions of the tables from the next entry on.
func (o *Outbox) Define(tables []sinks.Table) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, t := range tables {
		if i, ok := o.current[t.Name]; !ok || !sameTable(o.defs[i], t) {
			o.define(t)
		}
	}
}

// define adds a definition, makes it its table's current one, and returns its number.
func (o *Outbox) define(t sinks.Table) int {
	if i, ok := o.current[t.Name]; ok && o.defs[i].Time != t.Time {
		o.restartSpans(t.Name)
	}
	o.defs = append(o.defs, t)
	o.current[t.Name] = len(o.defs) - 1
	o.reroute(t.Name, false)
	return len(o.defs) - 1
}

func sameTable(a, b sinks.Table) bool {
	if a.Retention != b.Retention || !slices.Equal(appendStorage(nil, &a), appendStorage(nil, &b)) {
		return false
	}
	if a.Name != b.Name || a.Time != b.Time || a.AppendOnly != b.AppendOnly {
		return false
	}
	if !slices.Equal(a.Key, b.Key) || !slices.Equal(a.Entity, b.Entity) {
		return false
	}
	if !slices.Equal(a.Device, b.Device) || a.Destinations != b.Destinations || !a.RowKey.Equal(b.RowKey) {
		return false
	}
	if !a.Owned.Equal(b.Owned) || !a.Point.Equal(b.Point) {
		return false
	}

	sameField := func(x, y column.Field) bool { return x.Name == y.Name && x.Type.Equal(y.Type) }
	return a.Schema == b.Schema || slices.EqualFunc(a.Schema.Fields, b.Schema.Fields, sameField)
}

// Append takes the output of one entry. Without registered sinks it is not kept.
func (o *Outbox) Append(index uint64, time int64, changes []engine.Changes, alerts []alert.Transition) {
	o.mu.Lock()
	defer o.mu.Unlock()

	o.end = index
	o.sum = 0
	o.time = time
	o.beginLegs(index)
	job := o.takeJobMark(index, changes)
	defer o.clearTableMarks()
	ofJob := o.needsJobSegment(job, changes)

	// Discard the output that has no reader.
	if len(o.cursors) == 0 {
		if len(changes) > 0 || len(alerts) > 0 {
			o.trimmed = index
		}
		return
	}
	if !slices.ContainsFunc(o.cursors, func(c Cursor) bool { return !c.isReceiver() }) { // nobody reads rows
		if len(changes) > 0 {
			o.trimmed = index
		}
		changes = nil
	}

	for i := range changes {
		if changes[i].Rows.Len > 0 {
			// The kind of record depends on the job mark, on the table's route (route.go) and on its endpoint
			// (endpoint.go).
			kind := o.endpointRecord(o.routeRecord(index, job, i, &changes[i]), job, changes[i].Table)
			o.scratch = o.appendChanges(o.scratch[:0], kind, time, &changes[i])
			if job.Replaces && i < job.Changes {
				o.scratch = o.appendRestores(o.scratch, changes[i].Table)
			}
			o.sum = o.sum*31 + uint64(o.appendRows(index, ofJob))
			if o.tracksGaps {
				o.track(index, kind, time, &changes[i])
			}
			if job.Repair && i < job.Changes && kind&recordCorrection == 0 {
				o.recordRepair(index, time, &changes[i])
			}
		}
	}
	if len(alerts) > 0 {
		o.scratch = appendAlerts(o.scratch[:0], time, alerts)
		o.sum = o.sum*31 + uint64(o.alerts.append(index, o.scratch, o.opts.SegmentBytes))
	}

	if len(changes) == 0 && len(alerts) == 0 {
		return
	}
	o.enforceBound()
	o.spill()
	if o.changed != nil {
		close(o.changed)
		o.changed = nil
	}
}

// rowSegmentBytes returns the size of a segment of rows. It is at most a sixteenth of the bound. A small outbox then
// drops only a small and old part at a time, which results.db has already stored.
func (o *Outbox) rowSegmentBytes() int {
	if !o.tracksGaps {
		return o.opts.SegmentBytes
	}
	return int(min(int64(o.opts.SegmentBytes), o.maxBytes()/16))
}

// Sum returns a checksum of the records that the last Append kept. It is equal on replicas that emitted the same
// values.
func (o *Outbox) Sum() uint64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.sum
}

// enforceBound drops the oldest rows, those of jobs first, a segment at a time; alert transitions are never dropped.
func (o *Outbox) enforceBound() {
	if o.rows.bytes > o.maxBytes() {
		o.trimDeferred()
	}

	for o.rows.bytes > o.maxBytes() && len(o.rows.segs) > 1 {
		if o.dropJobRows() {
			continue
		}
		s := o.rows.segs[0]
		o.dropped += uint64(s.records)
		o.trimmed = max(o.trimmed, s.last)
		if o.tracksGaps {
			o.evicted = s.last
			o.recordLoss(s.last, s.contents)
		}
		o.rows.removeFirst()
	}
	o.boundDeletions()
}

// Changed returns a channel that is closed at the next output. Call it before Read, or output in between may be missed.
func (o *Outbox) Changed() <-chan struct{} {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.changed == nil {
		o.changed = make(chan struct{})
	}
	return o.changed
}

// Register sets the names of the sinks, and removes the cursors of all other sinks. A new sink starts with the next
// entry. A new cursor NAME@NODE starts at the lowest cursor with the same NAME instead, because after a restore one
// node has the database of another.
func (o *Outbox) Register(names []string) { o.register(names, false) }

// RegisterReceivers is Register for the receivers of alerts. A new receiver stays at 0 until it acknowledges, because
// it has not been told of the alerts that are already firing.
func (o *Outbox) RegisterReceivers(names []string) {
	cursors := make([]string, len(names))
	for i, n := range names {
		cursors[i] = ReceiverCursor(n)
	}
	o.register(cursors, true)
}

// register replaces the cursors of either the sinks or the receivers. It keeps those of the other kind, and table
// cursors.
func (o *Outbox) register(names []string, receivers bool) {
	o.mu.Lock()
	defer o.mu.Unlock()

	names = slices.Clone(names)
	for _, c := range o.cursors {
		if c.isReceiver() != receivers || c.isTableCursor() {
			names = append(names, c.Name)
		}
	}
	slices.Sort(names)

	next := make([]Cursor, 0, len(names))
	for _, n := range slices.Compact(names) {
		at := o.end
		if i, ok := o.find(n); ok {
			at = o.cursors[i].UpTo
		} else if name, _, everywhere := strings.Cut(n, "@"); everywhere && !receivers {
			for _, c := range o.cursors {
				if strings.HasPrefix(c.Name, name+"@") {
					at = min(at, c.UpTo)
				}
			}
		} else if receivers {
			at = 0
		} else if o.tracksGaps && len(o.defs) > 0 {
			o.open(Gap{Sink: n, Kind: NewSink, UpTo: at})
		}
		next = append(next, Cursor{Name: n, UpTo: at})
	}

	o.cursors = next
	o.destinations = slices.DeleteFunc(o.destinations, func(d destination) bool {
		_, registered := o.find(d.Sink)
		return !registered
	})
	o.closeGaps()
	o.trim()
}

func (o *Outbox) find(name string) (int, bool) {
	return slices.BinarySearchFunc(o.cursors, name, func(c Cursor, n string) int { return strings.Compare(c.Name, n) })
}

// Ack moves a cursor forward, and frees the output that every sink has. It creates a table cursor on first use. Other
// unknown names and older positions change nothing.
func (o *Outbox) Ack(name string, upTo uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	i, ok := o.find(name)
	if c := (Cursor{Name: name}); !ok && c.isTableCursor() {
		o.cursors = slices.Insert(o.cursors, i, c)
	} else if !ok || upTo <= o.cursors[i].UpTo {
		return
	}
	o.cursors[i].UpTo = min(upTo, o.end)
	o.trim()
}

// trim removes the segments that all their readers have acknowledged or deferred.
func (o *Outbox) trim() {
	o.dropTableCursors()

	rows := o.end
	alerts := o.end
	for _, c := range o.cursors {
		alerts = min(alerts, c.UpTo)
		if !c.isReceiver() {
			rows = min(rows, c.UpTo)
		}
	}

	for l, low := range map[*log]uint64{&o.rows: rows, &o.alerts: alerts} { // unordered: they do not touch each other
		for len(l.segs) > 0 && l.segs[0].last <= low {
			o.trimmed = max(o.trimmed, l.segs[0].last)
			l.removeFirst()
		}
	}
	for len(o.deletions.segs) > 0 && o.deletions.segs[0].last <= rows {
		o.deletions.removeFirst()
	}
	o.trimDeferred()
}

// End returns the last entry and its log time in µs. The time is 0 if there was no entry since Load.
func (o *Outbox) End() (index uint64, time int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.end, o.time
}

// Usage returns the shares of the bound that rows, and the copies of deletions, take.
func (o *Outbox) Usage() (rows, deletions float64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return float64(o.rows.bytes) / float64(o.maxBytes()), float64(o.deletions.bytes) / float64(o.maxBytes())
}

// Definition returns the oldest definition under which the rows of a span were emitted.
func (o *Outbox) Definition(s Span) sinks.Table {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.defs[s.Definition]
}

// Cursors returns the cursors of the sinks and receivers, without table cursors.
func (o *Outbox) Cursors() []Cursor {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(o.cursors), Cursor.isTableCursor)
}

// Stats describes the size and the position of an outbox.
type Stats struct {
	End, Trimmed   uint64 // the last entry, and the newest entry whose output has been removed
	Newest         uint64 // entry of the newest record; sinks at or past it have everything
	Bytes, Spilled int64
	Records        int
	Dropped        uint64 // records that were dropped because of the bound
	Failure        string // why spilling has failed, or ""
}

// Stats describes the outbox.
func (o *Outbox) Stats() Stats {
	o.mu.Lock()
	defer o.mu.Unlock()

	st := Stats{End: o.end, Trimmed: o.trimmed, Bytes: o.rows.bytes + o.alerts.bytes, Dropped: o.dropped}
	for _, l := range []*log{&o.rows, &o.alerts} {
		for _, s := range l.segs {
			st.Records += s.records
			st.Newest = max(st.Newest, s.last)
			if s.file != nil {
				st.Spilled += int64(s.size)
			}
		}
	}
	if o.failure != nil {
		st.Failure = o.failure.Error()
	}
	return st
}

// Tables returns the newest definition of every table, in the order of those definitions. It also returns the count of
// all definitions so far, which grows whenever a table changes.
func (o *Outbox) Tables() (definitions int, tables []sinks.Table) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for i, t := range o.defs {
		if o.current[t.Name] == i {
			tables = append(tables, t)
		}
	}
	return len(o.defs), tables
}

// Definitions returns every definition that a table has had, oldest first.
func (o *Outbox) Definitions(table string) (all []sinks.Table) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, t := range o.defs {
		if t.Name == table {
			all = append(all, t)
		}
	}
	return all
}

// ErrGap means that rows after the requested index have left the outbox, so the sink has to get them another way.
var ErrGap = errors.New("outbox: rows are no longer here")

// Read returns about maxBytes of the output with index > after. It returns whole entries, and at least one if there is
// any output. upTo is the index up to which the result is complete, which is the newest entry if no output is left.
//
// If output after that index has been removed, Read fails with ErrGap, unless lost is at least Stats.Trimmed. In that
// case it returns what is left, which includes every alert transition and, with TrackGaps, the deletions.
func (o *Outbox) Read(after uint64, maxBytes int, lost uint64) (out []sinks.Batch, upTo uint64, err error) {
	o.mu.Lock()
	if after < o.trimmed && lost < o.trimmed {
		t := o.trimmed
		o.mu.Unlock()
		return nil, 0, fmt.Errorf("%w: cursor %d, oldest kept is after %d", ErrGap, after, t)
	}

	// If the reader has missed evicted rows, it first gets the copies of their deletions.
	from := &o.rows
	end := o.end
	if o.deletions.hasBetween(after, o.evicted) {
		from = &o.deletions
		end = o.evicted
	}
	rows, rowsEnd := from.collect(after, maxBytes, o.end)
	alerts, alertsEnd := o.alerts.collect(after, maxBytes, o.end)
	defs := o.defs[:len(o.defs):len(o.defs)]
	marks := o.volatile
	o.mu.Unlock()

	// Decode outside the lock, so that Append does not wait for a reader.
	defer release(rows)
	defer release(alerts)
	upTo = min(rowsEnd, alertsEnd, end)
	for _, part := range append(rows, alerts...) {
		if out, err = part.decode(out, after, upTo, defs); err != nil {
			return nil, 0, err
		}
	}
	slices.SortStableFunc(out, func(a, b sinks.Batch) int { return cmp.Compare(a.Index, b.Index) })
	applyMarks(out, marks)
	return out, upTo, nil
}

// Alerts returns about maxBytes of the alert transitions with index > after. upTo is the index up to which the result
// is complete.
func (o *Outbox) Alerts(after uint64, maxBytes int) (out []alert.Transition, upTo uint64, err error) {
	o.mu.Lock()
	chunks, upTo := o.alerts.collect(after, maxBytes, o.end)
	o.mu.Unlock()
	defer release(chunks)
	var batches []sinks.Batch
	for _, s := range chunks {
		if batches, err = s.decode(batches, after, upTo, nil); err != nil {
			return nil, 0, err
		}
	}
	for _, b := range batches {
		out = append(out, b.Alerts...)
	}
	return out, upTo, nil
}

// Close removes the spilled files.
func (o *Outbox) Close() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, l := range []*log{&o.rows, &o.alerts, &o.deletions} {
		for len(l.segs) > 0 {
			l.removeFirst()
		}
	}
	return nil
}
