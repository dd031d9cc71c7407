package engine

import (
	"maps"
	"math"
	"slices"
	"strings"
	"sync"

	"signalbox/engine/column"
	"signalbox/engine/column/usage"
	"signalbox/engine/ddl"
	"signalbox/engine/stream"
	"signalbox/engine/stream/budget"
	"signalbox/engine/stream/results"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
)

// relation is a declared stream, static table or streaming table, together with its runtime state.
type relation struct {
	*ddl.Relation

	// The following fields are for streams.

	// certified is set once the stream has had a certified watermark, and lowWater is the latest one (µs).
	certified bool
	lowWater  int64
	agents    stream.Agents
	rejected  *ring // the rows of <stream>$rejected
	adapt     adapter
	merger    batchMerger
	usage     usage.Stream // since this process started or was restored
	// late has the rows of <name>$late. A streaming table has it too, if it reads another streaming table.
	late *ring
	// repaired sums up the late readings that repairs have dealt with, or will.
	repaired Missed
	// retired lists the retired devices. It is never changed in place.
	retired []retirement

	// rowsVersion rises whenever the rows of a static or streaming table change. Cached join sides are checked against
	// it.
	rowsVersion uint64

	// The following fields are for streaming tables.

	// evictedRows counts the result rows that memory had no room for. If it is 0, results has all rows.
	evictedRows uint64
	pipe        *stream.Pipeline
	results     *results.Store
	// lateRows sums up the missed rows for which no repair will come. The user is warned about them.
	lateRows Missed
	// backlogs are the missed rows that wait for a repair.
	backlogs  []Backlog
	refreshed bool // provenance.sorted is valid
	// boundCatalog is the catalog for which Engine.bindDeviceWatermarks last ran.
	boundCatalog *catalog
	quota        budget.Quota

	provenance provenance
	frozen     []frozenValues // oldest edit first

	// ownStatics, in a branch, has this table's private versions of static tables, by lower-case name; see UseOwnRows.
	ownStatics map[string]*relation
}

// catalog pairs the declarations with their running relations. It never changes once it is in use: a change of the
// declarations makes a new catalog.
type catalog struct {
	*ddl.Catalog
	// list has the order of the declarations, in which each relation follows those that it reads.
	list   []*relation
	byName map[string]*relation // by lower-case name
	// classes and the other maps below cache properties that also depend on the tables that a relation reads. They are
	// kept here because an unchanged relation is shared with the next catalog, where those tables may differ.
	classes map[*relation]ddl.Class

	compressible map[*relation]bool
	movedRows    map[*relation]bool
	origins      map[*relation]ddl.Origins
	longPeriods  map[*relation]bool
	owned        map[*relation]ddl.OwnedRows
	dating       map[*relation]ddl.Dating
	scopes       func() []*ddl.Scope
}

func newCatalog(d *ddl.Catalog) *catalog {
	return &catalog{Catalog: d, byName: map[string]*relation{}, classes: map[*relation]ddl.Class{},
		compressible: map[*relation]bool{}, movedRows: map[*relation]bool{},
		owned:       map[*relation]ddl.OwnedRows{},
		longPeriods: map[*relation]bool{}, dating: map[*relation]ddl.Dating{}, origins: map[*relation]ddl.Origins{},
		scopes: sync.OnceValue(d.Scopes)}
}

//go:noinline // a copy at each of the many calls would enlarge the agent
func (c *catalog) find(name string) *relation { return c.byName[strings.ToLower(name)] }

func (c *catalog) add(r *relation) {
	c.list = append(c.list, r)
	c.byName[strings.ToLower(r.Name)] = r

	c.classes[r] = c.Classify(r.Relation)
	c.compressible[r] = c.Compressible(r.Relation)
	c.movedRows[r] = c.MayHaveMovedRows(r.Relation)
	c.longPeriods[r] = c.HasLongPeriods(r.Relation)
	owned := c.OwnedRows(r.Relation)
	if r.Destinations.CassandraTable != "" {
		owned.Device = c.deviceColumns(r, ddl.SameKey)
	}
	c.owned[r] = owned
	c.dating[r] = c.Dating(r.Relation)
	c.origins[r] = c.Origins(r.Relation)
}

// certified returns the event time up to which all agents have sent everything that a streaming table reads, also
// through other tables. It returns math.MinInt64 if one of the streams has no certified watermark.
func (c *catalog) certified(r *relation) int64 {
	low := int64(math.MaxInt64)
	for _, s := range c.streams(r.Reads, nil) {
		if !s.certified {
			return math.MinInt64
		}
		low = min(low, s.lowWater)
	}
	return low
}

// streams appends the streams that the named relations are or read, also through tables. It skips duplicates.
func (c *catalog) streams(names []string, to []*relation) []*relation {
	for _, name := range names {
		switch r := c.find(name); {
		case r == nil || r.Kind == ddl.KindStatic || slices.Contains(to, r):
		case r.Kind == ddl.KindStream:
			to = append(to, r)
		default:
			to = c.streams(c.StreamsOf(r.Relation), to)
		}
	}
	return to
}

// Tables describes the catalog in order of creation.
func (e *Engine) Tables() []TableInfo {
	var out []TableInfo
	for _, r := range e.cat.list {
		t := e.cat.describe(r, e.level)
		t.Version = r.Version
		t.SQL = r.Text

		switch r.Kind {
		case ddl.KindStream:
			if r.Schema.Time >= 0 {
				t.Time = r.Schema.Fields[r.Schema.Time].Name
			}
			t.Ignored = slices.Clone(r.adapt.ignored)
			t.Usage = r.usage.Report()
		case ddl.KindStatic:
			t.Rows = r.RowCount()
		case ddl.KindStreaming:
			t.SQL = r.Query.SQL
			t.Mode = r.Query.Mode
			t.Plan = r.Query.Root
			t.Notes = r.Query.Notes
			if e.features().Has(feature.DeviceColumns) {
				t.Device = e.deviceColumns(r)
			}

			if r.Outage != "" {
				t.Notes = append(slices.Clip(t.Notes), r.Outage)
			}
			if e.features().Has(feature.ColumnBounds) {
				t.Notes = append(slices.Clip(t.Notes), r.BoundNotes()...)
				t.JoinDelay = r.JoinDelay()
			}
			t.Advice = r.Advice(e.level)

			t.Rows = r.results.Len()
			t.Counters = r.pipe.Counters()
			t.Missed = r.missed()
			t.Watermark, _ = r.pipe.Watermark()
			t.Windowed = r.pipe.Windowed()
			t.Suspended = r.quota.Hint()
		}
		out = append(out, t)
	}
	return out
}

// Schema returns the columns of a stream or table, or nil if there is none of that name.
func (e *Engine) Schema(name string) *column.Schema {
	if r := e.cat.find(name); r != nil {
		return r.Schema
	}
	return nil
}

// describe returns the part of a TableInfo that follows from the declarations alone.
func (c *catalog) describe(r *relation, level int) TableInfo {
	t := TableInfo{Name: r.Name, Kind: r.Kind, Schema: r.Schema, Key: r.Key, Entity: r.Entity, Time: r.Time,
		Changelog: r.Changelog, WasAppendOnly: r.WasAppendOnly, Options: r.Options, Edits: r.Edits, Class: c.classes[r]}
	t.Shape = r.Shape()
	t.StaticKey = r.Definition.Key
	t.Destinations = r.Destinations
	t.RowKey = c.RowKey(r.Relation)
	t.Dating = c.dating[r]
	t.Point = r.Point()
	t.ConstantPayload = r.HasConstantPayload()
	t.Origins = c.origins[r]

	if feature.At(level).Has(feature.OwnedRows) {
		t.Owned = c.owned[r]
	}
	if at := t.Class.Time; at.Column != "" && feature.At(level).Has(feature.StoredResults) {
		t.EventTime = at
		t.AwaitsRetention = !r.Expires && r.Options.Retention == 0
		t.FixedTime = c.compressible[r] && !(c.movedRows[r] && feature.At(level).Has(feature.ColumnarResults))
	}
	if feature.At(level).Has(feature.LastingPeriods) {
		t.Lasts = c.longPeriods[r] && r.Options.Retention == 0
	}
	return t
}

func (c *catalog) describeAll(level int) []TableInfo {
	return lists.Map(c.list, func(r *relation) TableInfo { return c.describe(r, level) })
}

// Counters returns a copy of the engine's counters, including the sums over all streaming tables.
func (e *Engine) Counters() Counters {
	c := e.counters
	c.Rejected = maps.Clone(c.Rejected)

	for _, r := range e.cat.list {
		if r.Kind == ddl.KindStreaming {
			p := r.pipe.Counters()
			c.Keys += p.Keys
			c.Held += p.Held
			c.HeldEvict += p.HeldEvict
			c.StateBytes += p.StateBytes
			c.ClosedBytes += p.ClosedBytes
			c.StateLimited += p.StateLimited
			c.ClosedEvict += p.ClosedEvict
			c.LatePartly += p.LatePartly
			c.Revised += p.Revised
			c.Finals += p.Finals
			c.WindowsEvict += p.WindowsEvict
			c.Incomplete += p.Incomplete
		}
	}
	return c
}

// Documents returns the documents of one kind, sorted by name.
func (e *Engine) Documents(kind ddl.Kind) (out []ddl.Document) {
	for _, d := range e.cat.Documents {
		if d.Kind == kind {
			out = append(out, d)
		}
	}
	return out
}
