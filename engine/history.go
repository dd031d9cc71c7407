package engine

import (
	"cmp"
	"math"
	"slices"

	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/ddl/stored"
	"signalbox/engine/plan"
	"signalbox/internal/errcode"
)

// This file reads the stored rows of streaming tables for read-only queries. The engine keeps only a table's newest
// rows in memory, and the owner's database (Options.Past) has the older ones too. For the history of a stream's
// readings, see readings.go.

// historySuffix forms the name TABLE$history. That table has the rows of a streaming table in the owner's database,
// which keeps them for longer than the engine does.
const historySuffix = "history"

// Past is a request to the owner's database for stored rows of a streaming table, in the order of their time.
type Past struct {
	Table   string
	Schema  *column.Schema // the schema of the answer
	Columns []string       // the needed columns, in lower case; the others may be NULL

	// Time is the column that From and To bound. If it is empty, all rows are requested, in any order.
	Time      string
	From, To  int64          // µs, inclusive
	Backwards bool           // newest first
	Except    map[RowID]bool // rows to leave out, because the caller has them already
	// Equal lists the values that STRING columns may have. It is a hint: other rows may come too.
	Equal map[string][]string

	// Before, unless it is 0, leaves out the rows that this log entry or a later one wrote.
	Before uint64
	// AsOf is the log entry whose output the answer must include. With 0, whatever is stored now will do.
	AsOf      uint64
	Interrupt func() error
	Settled   bool // see QueryLimits
	NoWait    bool // see QueryLimits
	// Use gets the rows part by part, until it returns false. A part is valid only during the call.
	Use func(part *column.Batch, ids []RowID) (more bool)

	// Edits are the column edits that lead to Schema. The database may not have applied the newest ones yet.
	Edits ddl.Edits
	// Version is the version of the declarations that Schema comes from, or 0 if it is unknown. A database that has
	// applied a newer edit refuses the request.
	Version uint64

	// The other fields are hints that save work.

	Ranges []batch.Range // the value ranges of the needed rows, by ordinal in Schema
	Ends   *batch.Ends   // set only if Time is the event time
	Top    *batch.Top    // by ordinal in Schema
	// ExceptFrom, unless it is 0, is a lower bound for the Time of the rows in Except.
	ExceptFrom int64
	// Lean allows parts in which the IDs and the unneeded columns are nil, and timestamps are not converted to text.
	Lean bool
}

// Read asks a database for the rows, and converts the values that it stores as text to the types of Schema.
func (p Past) Read(database func(Past) error) (err error) {
	schema := p.Schema
	use := p.Use
	p.Use = func(part *column.Batch, ids []RowID) bool {
		part, err = stored.Typed(part, schema)
		return err == nil && use(part, ids)
	}
	if i := ddl.Ordinal(schema, p.Time); i < 0 || schema.Fields[i].Type.Kind != column.Timestamp {
		p.Time = ""
	}
	failed := database(p)
	return cmp.Or(err, failed)
}

// historySchema returns the schema of the table, with STRING for the columns that a database stores as JSON.
func (r *relation) historySchema() *column.Schema {
	s := *r.Schema
	s.Fields = slices.Clone(s.Fields)
	for i := range s.Fields {
		if k := s.Fields[i].Type.Kind; k == column.Array || k == column.Struct || k == column.Map || k == column.Void {
			s.Fields[i].Type = column.Of(column.String)
		}
	}
	return &s
}

// readTable returns a reader for all rows of a streaming table. It combines the rows in memory with the rows that are
// only in the database, whose time is at most until.
func (e *Engine) readTable(v *View, name string, r *relation, until int64) batch.Parts {
	memory := r.results.View()

	// If revisions cannot change the time of a row, only the rows in the requested range can be in both places.
	// fixedTime is then the ordinal of the time column, and otherwise -1.
	fixedTime := -1
	if r.timeIsEventTime() && (r.Changelog == plan.AppendOnly || slices.Contains(r.Key, r.Time)) {
		fixedTime = r.Schema.Time
	}

	return func(o batch.Order, use func(*column.Batch) bool) error {
		useMemory := func() bool { return memory.Parts(v.used(name, r.Schema), o, use) }
		if o.Backwards && !useMemory() {
			return nil
		}

		// Read the database, except for the rows that are also in memory.
		p := v.past(name, r, r.Schema)
		more := true
		p.To = min(p.To, until)
		if p.From <= p.To && (!r.ordersBy(o) || o.Needed(p.To)) {
			p.Except, p.ExceptFrom = memory.IDsBetween(fixedTime, p.From, p.To)
			p.AsOf = v.index
			err := e.readStored(p, r, o, func(rows *column.Batch) bool {
				more = use(rows)
				return more
			})
			if err != nil {
				return err
			}
		}

		if more && !o.Backwards {
			useMemory()
		}
		return nil
	}
}

// readHistory returns a reader for TABLE$history, which has the rows that are in the database now.
func (e *Engine) readHistory(v *View, name string, r *relation) batch.Parts {
	return func(o batch.Order, use func(*column.Batch) bool) error {
		return e.readStored(v.past(name, r, r.historySchema()), r, o, use)
	}
}

// past builds the request for the rows and columns of a table that the query can use.
func (v *View) past(name string, r *relation, schema *column.Schema) Past {
	p := Past{Table: r.Name, Schema: schema, Time: r.Time, Interrupt: v.interrupt,
		Edits: r.Edits, Version: v.version, Lean: true, Settled: v.settled, NoWait: v.noWait}
	p.From, p.To = plan.Span(v.query.Root, name, r.Time)
	p.Columns = columnNames(schema, v.used(name, schema))
	return p
}

// readStored completes a request with the order and the hints in o, and sends it to the owner's database.
func (e *Engine) readStored(p Past, r *relation, o batch.Order, use func(*column.Batch) bool) error {
	if e.opt.Past == nil {
		return errcode.Errorf(errcode.Invalid, "%s has more rows than the newest %d that are in memory (ResultRows), "+
			"and this node has no results.db: query a recent time range, or enable the sqlite sink", r.Name, e.opt.ResultRows)
	}
	p.Backwards = o.Backwards
	p.Equal = equalities(p.Schema, o.Ranges)
	p.Ranges = o.Ranges
	p.Top = o.Top
	if r.timeIsEventTime() {
		p.Ends = o.Ends
	}

	p.Use = func(part *column.Batch, _ []RowID) bool {
		if r.ordersBy(o) && part.Len > 0 && !o.Needed(part.Cols[r.Schema.Time].I64[0]) {
			return false
		}
		return use(part)
	}
	return p.Read(e.opt.Past)
}

// equalities returns the allowed values of each STRING column that the ranges restrict to a list of single values.
func equalities(s *column.Schema, ranges []batch.Range) map[string][]string {
	allowed := map[string][]string{}
	for _, r := range ranges {
		var values []string
		for _, x := range r.Intervals {
			bounded := !x.Lo.Null && !x.Hi.Null
			if r.Type.Kind == column.String && bounded && x.Lo.S == x.Hi.S {
				values = append(values, x.Lo.S)
			}
		}
		if !r.Nulls && values != nil && len(values) == len(r.Intervals) {
			allowed[s.Fields[r.Column].Name] = values
		}
	}
	return allowed
}

// ordersBy reports whether the stored rows are ordered by the time that o.Needed asks about, so that a scan can stop
// early.
func (r *relation) ordersBy(o batch.Order) bool { return o.Needed != nil && r.timeIsEventTime() }

// timeIsEventTime reports whether the column that orders the table's rows is also its event-time column.
func (r *relation) timeIsEventTime() bool {
	t := r.Schema.Time
	return t >= 0 && r.Schema.Fields[t].Name == r.Time && r.Schema.Fields[t].Type.Kind == column.Timestamp
}

// olderRowsAhead (µs) is the assumed bound on how far the time of a row, such as the end of a window, lies after its
// readings.
const olderRowsAhead = 24 * 3600 * 1_000_000

// storedUntil returns the newest time that a row can have if it is only in the database. beyond reports whether queries
// have to read the database at all.
func (e *Engine) storedUntil(r *relation) (until int64, beyond bool) {
	until = r.results.EvictedUpTo
	evicted := r.evictedRows > 0 || until > math.MinInt64
	if evicted && (!r.timeIsEventTime() || until == math.MinInt64) {
		// Nothing bounds the time of the evicted rows, so the database may have rows of any time.
		until = math.MaxInt64
	}

	if e.opt.Past == nil {
		return until, evicted && e.opt.WholeTables
	}

	// The database may have rows from before Since: those of an earlier query, or of a dropped table of this name.
	edited := r.Since != 0
	fixedTime := r.Changelog == plan.AppendOnly || slices.Contains(r.Key, r.Time)
	if edited && fixedTime && r.Time != "" {
		return max(until, r.Since+olderRowsAhead), true
	}
	if edited && e.cat.classes[r].Time.Column != "" {
		return math.MaxInt64, true
	}
	return until, evicted
}
