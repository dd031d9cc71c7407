package engine

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"signalbox/engine/analyze"
	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/ddl/scope"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
	"signalbox/engine/stream"
)

// The bounds of a read-only query unless QueryLimits says otherwise.
const (
	MaxQueryRows   = 5_000_000 // rows that any operator may hold
	MaxQueryMemory = 512 << 20 // memory that all its operators hold together, estimated
)

// QueryLimits bound one read-only query and control how it reads. A zero field means the default.
type QueryLimits struct {
	MaxRows  int
	MaxBytes int64
	// Held is called periodically with the estimated bytes that the query holds. An error ends the query. May be nil.
	Held func(bytes int64) error
	// Interrupt is polled while the query runs. An error ends the query. May be nil.
	Interrupt func() error

	// Dialect is the SQL dialect of the query.
	Dialect Dialect
	// Notice gets what a reader of the result should know, such as where history begins. May be nil.
	Notice func(text string)
	// Began gets the log index that the result reflects, before the first row. May be nil.
	Began func(index uint64)

	// Settled waits for the jobs that rewrite stored rows, instead of reading some in their old revision.
	Settled bool
	// NoWait fails at once, instead of waiting, if a job rewrites stored rows that the query reads.
	NoWait bool
}

func (l QueryLimits) options() batch.Options {
	return batch.Options{Strict: true, MergeFrames: batch.MergeAllFrames, MaxRows: cmp.Or(l.MaxRows, MaxQueryRows),
		MaxBytes: cmp.Or(l.MaxBytes, MaxQueryMemory), Held: l.Held, Interrupt: l.Interrupt}
}

// Dialect adapts a read-only query to another SQL dialect, such as PostgreSQL's. The zero value is Spark SQL.
type Dialect struct {
	// Parse parses the query. It must return a new tree each time.
	Parse func(text string) (*sql.Query, error)
	// Tables are additional tables that exist only for this query.
	Tables []SystemTable
	// ParseWith, if set, is used instead of Parse. It is for a parser that must leave the calls of declared functions alone.
	ParseWith func(text string, isFunction func(name string) bool) (*sql.Query, error)
	// Semantics gives functions and operators their meaning in a query that starts at now (µs). If it is nil, Spark's
	// apply.
	Semantics func(now int64) analyze.Dialect
	// Interrupt is polled while the query is planned; its error ends the query. May be nil.
	Interrupt func() error
	// Rewrite is given a query and its plan, and returns the query to run instead. May be nil.
	Rewrite func(q *sql.Query, root plan.Node) (*sql.Query, error)
	// Restriction limits the tables and rows that exist for the query. It does not apply to Tables.
	Restriction Restriction
	// OpenEnds reports or counts the time after each device's last reading. May be nil.
	OpenEnds *plan.OpenEnds
}

// SystemTable is a table outside the catalog that the engine's owner provides, such as agents$….
type SystemTable struct {
	// Schema.Name is the name of the table.
	Schema *column.Schema
	// Capture is called by View to capture the rows as they are now, and must be cheap. The function that it returns
	// builds the rows, and may run concurrently with Apply.
	Capture func() func() *column.Batch
}

// Query runs a read-only SELECT. It combines Prepare, View and Run, for a caller that applies no entries meanwhile.
// current_timestamp() is the time of the last entry. A query can read:
//   - static tables, and the retained results of streaming tables;
//   - streams, as far as Options.Readings keeps their readings;
//   - <table>$history, the rows that Options.Past keeps;
//   - <table>$open, the provisional rows of open windows and live groups;
//   - <table>$windows, the state of each window;
//   - <stream>$late, and <table>$late for the late rows from other tables;
//   - <stream>$rejected and $rejected;
//   - alerts, and the tables of Options.System.
func (e *Engine) Query(text string) (*column.Batch, error) {
	p, err := e.Prepare(text)
	if err != nil {
		return nil, err
	}
	v, err := e.View(p)
	if err != nil {
		return nil, err
	}
	return v.Run(QueryLimits{})
}

// Prepared is a validated SELECT, with the names of the tables that it reads.
type Prepared struct {
	text    string
	dialect Dialect
	schema  *column.Schema
	cat     *catalog
	names   []string // tables, in lower case
	analyze bool     // EXPLAIN ANALYZE
}

// Schema returns the columns of the result.
func (p *Prepared) Schema() *column.Schema {
	if p.analyze {
		return planSchema
	}
	return p.schema
}

// Prepare parses and checks a SELECT. It may run concurrently with Apply.
func (e *Engine) Prepare(text string) (*Prepared, error) { return e.PrepareIn(Dialect{}, text) }

// PrepareIn is Prepare for a text in a dialect.
func (e *Engine) PrepareIn(d Dialect, text string) (*Prepared, error) {
	e.mu.Lock()
	c, err := e.newQueryCatalog(d)
	e.mu.Unlock()
	if err != nil {
		return nil, err
	}

	// SHOW, DESCRIBE and EXPLAIN exist only in the default dialect.
	analyze := false
	if d.Parse == nil && d.ParseWith == nil {
		text, analyze = cutExplainAnalyze(text)
		if analyze && c.access.Granted() {
			return nil, errScoped
		}
		if text, err = asSelect(text, c); err != nil {
			return nil, err
		}
		// The tables that asSelect has looked up are not read by the resulting SELECT.
		*c.resolved = nil
	}

	q, err := planText(text, d, c, 0)
	if err != nil {
		return nil, err
	}
	return &Prepared{text: text, dialect: d, schema: q.Root.Schema(), cat: c.cat, names: *c.resolved, analyze: analyze}, nil
}

// newQueryCatalog returns the catalog as a query in the dialect sees it now. The caller holds the lock.
func (e *Engine) newQueryCatalog(d Dialect) (c queryCatalog, err error) {
	if cat := e.cat; d.ParseWith != nil {
		d.Parse = func(text string) (*sql.Query, error) { return d.ParseWith(text, cat.isFunction) }
	} else if d.Parse == nil {
		d.Parse = sql.ParseSelect
	}

	c = queryCatalog{e: e, cat: e.cat, parse: d.Parse, dialectTables: d.Tables, restriction: d.Restriction, resolved: new([]string)}
	if !d.Restriction.IsZero() {
		c.access, err = scope.Resolve(d.Restriction, e.cat.Catalog, e.cat.scopes())
	}
	return c, err
}

// planText parses and plans a read-only query. now is the value of now(), in µs.
func planText(text string, d Dialect, c queryCatalog, now int64) (*plan.Query, error) {
	q, err := c.parse(text)
	if err == nil {
		err = c.checkViews(q)
	}
	if err != nil {
		return nil, err
	}
	q, locate, err := c.cat.Expand(q, c)
	if err != nil {
		return nil, err
	}

	// Rewrite needs the plan of the query as it was written.
	if rewrite := d.Rewrite; rewrite != nil {
		asWritten := d
		asWritten.Rewrite = nil
		asWritten.OpenEnds = nil
		original, err := planText(text, asWritten, c, now)
		if err != nil {
			return nil, err
		}
		q, err = rewrite(q, original.Root)
		if err != nil {
			return nil, err
		}
	}

	var semantics analyze.Dialect
	if d.Semantics != nil {
		semantics = d.Semantics(now)
	}
	planned, err := analyze.AdHoc(q, c, analyze.Options{Now: now, Text: text, OpenEnds: d.OpenEnds}, semantics, d.Interrupt)
	return planned, locate(err)
}

// View has the data that one query reads, as it was at one entry.
type View struct {
	text    string
	dialect Dialect
	now     int64
	cat     queryCatalog
	index   uint64
	version uint64 // the version of the declarations

	// names are the tables that the query reads, in lower case. tables has the same order, and the two maps are keyed
	// by these names.
	names  []string
	tables []viewTable
	// parts has readers for the tables that are read piece by piece from history or a database.
	parts   map[string]batch.Parts
	filters map[string]*scope.Filter

	query   *plan.Query // set when the query runs
	held    *heldState
	scans   []*ScanStats
	analyze bool // EXPLAIN ANALYZE

	notices []string

	// These fields are copied from QueryLimits when the query runs.
	interrupt func() error
	settled   bool
	noWait    bool
}

// Note gives the reader of the result a notice if the query reads a table.
func (v *View) Note(table, notice string) {
	reads := func(name string) bool { return strings.EqualFold(strings.TrimSuffix(name, "$"+historySuffix), table) }
	if slices.ContainsFunc(v.names, reads) {
		v.notices = append(v.notices, notice)
	}
}

// View captures the data that a query reads as it is now, which is cheap. The engine's owner calls it between two
// entries. Run or Release must follow, and may run concurrently with Apply.
func (e *Engine) View(p *Prepared) (*View, error) {
	// Read the flag now. Preparing the query again would lose it, because p.text no longer has the words EXPLAIN
	// ANALYZE.
	analyze := p.analyze
	e.mu.Lock()
	// The catalog has changed since the query was prepared.
	if p.cat != e.cat {
		e.mu.Unlock()
		var err error
		if p, err = e.PrepareIn(p.dialect, p.text); err != nil {
			return nil, err
		}
		e.mu.Lock()
	}
	defer e.mu.Unlock()

	if err := e.checkOpenLimit(); err != nil {
		return nil, err
	}
	cat, err := e.newQueryCatalog(p.dialect)
	if err != nil {
		return nil, err
	}

	v := &View{text: p.text, dialect: p.dialect, now: e.now(), index: e.lastIndex, names: p.names, analyze: analyze,
		parts: map[string]batch.Parts{}, held: &heldState{lock: &e.mu}, cat: cat,
		version: e.version, filters: map[string]*scope.Filter{}}
	for _, name := range p.names {
		t := v.cat.find(name)
		if t == nil {
			v.held.release()
			return nil, fmt.Errorf("engine: no table %s", name)
		}
		rows, err := t.view(v)
		if err != nil {
			v.held.release()
			return nil, err
		}
		v.tables = append(v.tables, rows)
		v.filters[name] = v.filterOf(t)
	}

	trackOpen(e, v, v.held)
	return v, nil
}

// Index is the entry at which the view was taken.
func (v *View) Index() uint64 { return v.index }

// Release gives up a view; after Run it has no effect.
func (v *View) Release() {
	v.held.lockAndRelease()
	v.tables = nil
}

// Run executes the query, and may be called only once. It releases the captured state before it begins to process the
// rows.
func (v *View) Run(l QueryLimits) (*column.Batch, error) {
	defer v.Release()
	source, opt, err := v.prepare(l)
	if err != nil {
		return nil, err
	}
	defer v.report(l.Notice)
	if v.analyze {
		return v.explainAnalyze(source, opt)
	}
	return batch.Run(v.query, source, opt)
}

// Each is Run for a caller that takes the result batch by batch. If the query allows it, the whole result is never in
// memory.
func (v *View) Each(l QueryLimits, use func(*column.Batch) error) error {
	defer v.Release()
	source, opt, err := v.prepare(l)
	if err != nil {
		return err
	}
	defer v.report(l.Notice)
	if v.analyze {
		rows, err := v.explainAnalyze(source, opt)
		if err != nil {
			return err
		}
		return use(rows)
	}
	return batch.Each(v.query, source, opt, use)
}

// prepare plans the query, builds and filters the rows of the captured tables, and releases the view. It returns the
// source and the options for the batch executor.
func (v *View) prepare(l QueryLimits) (batch.Source, batch.Options, error) {
	opt := l.options()
	opt.OpenEnds = v.dialect.OpenEnds
	v.interrupt = opt.Interrupt
	v.settled = l.Settled
	v.noWait = l.NoWait
	if l.Began != nil {
		l.Began(v.index)
	}

	// Plan the query again, because only now is the value of now() known.
	var err error
	if v.query, err = planText(v.text, v.dialect, v.cat, v.now); err != nil {
		return nil, opt, err
	}

	rows := make([]*column.Batch, len(v.tables))
	for i, t := range v.tables {
		if opt.Interrupt != nil {
			if err := opt.Interrupt(); err != nil {
				return nil, opt, err
			}
		}
		if rows[i], err = t(opt); err != nil {
			return nil, opt, err
		}
		name := v.names[i]
		rows[i] = v.filters[name].Rows(rows[i])
		v.parts[name] = v.filteredParts(name)
	}
	v.Release()

	opt.Parts = func(s *plan.Scan) batch.Parts { return v.parts[strings.ToLower(s.Table)] }
	return func(s *plan.Scan) ([]*column.Batch, error) {
		i := slices.Index(v.names, strings.ToLower(s.Table))
		if i < 0 {
			return nil, fmt.Errorf("engine: no table %s", s.Table)
		}
		return []*column.Batch{rows[i]}, nil
	}, opt, nil
}

// withCopy captures the state of a streaming table. When the query runs, that state is loaded into a private copy of
// the pipeline, from which the function rows reads the result.
func (e *Engine) withCopy(v *View, r *relation, rows func(copied *stream.Pipeline) *column.Batch) viewTable {
	c := r.pipe.ReadView(v.held.lock)
	v.held.releases = append(v.held.releases, c.Release)
	state := r.pipe.Counters().StateBytes

	statics := map[string]func() *column.Batch{}
	for s := range plan.Scans(r.Query.Root) {
		if t := e.cat.find(s.Table); t != nil && t.Kind == ddl.KindStatic {
			statics[strings.ToLower(s.Table)] = t.CurrentRows()
		}
	}
	agents := e.agentsBehind(r)

	return func(l batch.Options) (*column.Batch, error) {
		// The copy counts against the query's memory limit.
		if state > l.MaxBytes {
			return nil, batch.TooManyBytes(l.MaxBytes)
		}
		if l.Held != nil {
			if err := l.Held(state); err != nil {
				return nil, err
			}
		}

		opt := e.streamOptions(r)
		opt.Static = func(n plan.Node) (*column.Batch, error) {
			return batch.RunNode(n, func(s *plan.Scan) ([]*column.Batch, error) {
				return []*column.Batch{statics[strings.ToLower(s.Table)]()}, nil
			}, batch.Options{Strict: true, MaxRows: MaxStaticRows, Interrupt: l.Interrupt})
		}
		opt.StaticVersion = func(plan.Node) uint64 { return 1 }

		copied, err := compileWith(r, opt, c.Write)
		if err != nil {
			return nil, fmt.Errorf("engine: %s: %w", r.Name, err)
		}
		for name, a := range agents { // unordered: one each
			copied.SetAgents(name, a)
		}
		return rows(copied), nil
	}
}
