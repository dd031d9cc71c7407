package engine

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/engine/alert"
	"signalbox/engine/analyze"
	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
	"signalbox/engine/static/keyed"
	"signalbox/engine/stream"
)

// queryCatalog is the catalog as a read-only query sees it, including derived tables such as <table>$open. Looking up a
// table reads nothing that Apply changes, so it needs no lock.
type queryCatalog struct {
	e             *Engine
	cat           *catalog
	parse         func(text string) (*sql.Query, error)
	dialectTables []SystemTable // Dialect.Tables
	restriction   Restriction
	access        *Access // nil if nothing is restricted
	// resolved collects the lower-case names of the tables that the analyser has looked up and found.
	resolved *[]string
}

// table is anything that a read-only query can read by name.
type table struct {
	name   string
	schema *column.Schema
	// refuse, unless it is nil, says why the table cannot be read.
	refuse error
	// view captures the rows as they are now. The caller holds the lock.
	view func(v *View) (viewTable, error)

	sharing sharing
	// of is the relation that the table belongs to, if any.
	of *relation
}

// viewTable builds the rows of a captured table when the query runs. It returns nil rows for a table that is read
// through View.parts.
type viewTable func(l batch.Options) (*column.Batch, error)

// lazyRows returns a viewTable that calls rows when the query runs.
func lazyRows(rows func() *column.Batch) viewTable {
	return func(batch.Options) (*column.Batch, error) { return rows(), nil }
}

// fixedRows returns a viewTable for rows that are already built.
func fixedRows(b *column.Batch) viewTable { return lazyRows(func() *column.Batch { return b }) }

func ringTable(r *ring) func(*View) (viewTable, error) {
	return func(*View) (viewTable, error) { return lazyRows(r.readView().batch), nil }
}

// alertsSchema is the schema of the table of alerts.
var alertsSchema = alert.Schema()

// tablesOf lists the tables that belong to a relation: first the relation itself, and then derived tables such as
// <name>$late.
func (c queryCatalog) tablesOf(r *relation) []table {
	e := c.e
	list := []table{{r.Name, r.Schema, nil, func(v *View) (viewTable, error) { return e.readRelation(v, r) }, byRows, r}}
	add := func(what string, shared sharing, s *column.Schema, view func(v *View) (viewTable, error)) {
		list = append(list, table{r.Name + "$" + what, s, nil, view, shared, r})
	}

	switch {
	case r.Kind == ddl.KindStream && e.opt.Readings == nil:
		list[0].refuse = &expr.Error{Phase: expr.Analysis, Condition: "STREAM_NOT_KEPT", SQLState: "0A000",
			Message: fmt.Sprintf("the readings of stream %s are not kept; query a streaming table, %s$late or %s$rejected",
				r.Name, r.Name, r.Name)}
	case r.Definition.ChangesByRows():
		add("changes", byRows, keyed.LogSchema(r.Schema), func(*View) (viewTable, error) {
			log := r.Log
			return lazyRows(func() *column.Batch { return log.Batch(r.Schema) }), nil
		})
	case r.Kind == ddl.KindStreaming:
		add("open", byRows, r.Schema, func(v *View) (viewTable, error) {
			if r.withholdsOpenRows() {
				v.Note(r.Name+"$open", fmt.Sprintf("%s$open is always empty, because the table is recomputed on "+
					"change or has OVER above its windows; query %[1]s, which has the newest results", r.Name))
			}
			return e.withCopy(v, r, func(copied *stream.Pipeline) *column.Batch {
				b, _, _ := copied.Open()
				return &column.Batch{Schema: r.Schema, Cols: b.Cols, Len: b.Len}
			}), nil
		})
		if !r.pipe.Opens() {
			// list[1] is the table $open, which was added above.
			list[1].refuse = &expr.Error{Phase: expr.Analysis, Condition: "UNSUPPORTED_FEATURE", SQLState: "0A000",
				Message: fmt.Sprintf("%s$open is not there for the query of %s (mode %s, sessions, LIMIT, DEDUP, "+
					"joined streams, aggregates over aggregates and functions with state after an aggregate have none); "+
					"query %s, its newest results", r.Name, r.Name, r.Query.Mode, r.Name)}
		}
		if r.pipe.Windowed() {
			add("windows", private, windowsSchema, func(v *View) (viewTable, error) { return e.readWindows(v, r), nil })
		}
		if e.opt.Past != nil && r.Time != "" {
			add(historySuffix, byRows, r.historySchema(), func(v *View) (viewTable, error) {
				name := strings.ToLower(r.Name) + "$" + historySuffix
				v.parts[name] = e.readHistory(v, name, r)
				return fixedRows(nil), nil
			})
		}
	}

	if r.late != nil {
		add("late", private, rejectedSchema, ringTable(r.late))
	}
	if r.Kind == ddl.KindStream {
		add("rejected", private, rejectedSchema, ringTable(r.rejected))
	}
	return list
}

// globalTables lists the tables that belong to no relation.
func (c queryCatalog) globalTables() (list []table) {
	list = c.pastAlertTables()
	add := func(name string, shared sharing, s *column.Schema, view func(v *View) (viewTable, error)) {
		list = append(list, table{name: name, schema: s, view: view, sharing: shared})
	}

	addSystem := func(tables []SystemTable, shared sharing) {
		for _, t := range tables {
			add(t.Schema.Name, shared, t.Schema, func(*View) (viewTable, error) { return lazyRows(t.Capture()), nil })
		}
	}

	addSystem(c.e.opt.System, private)
	addSystem(c.dialectTables, ofDialect)
	add(RejectedStream, private, rejectedSchema, ringTable(c.e.rejected))
	add("alerts", byAlerts, alertsSchema, func(v *View) (viewTable, error) {
		a := c.e.alerts.Set().ListView(v.held.lock)
		v.held.releases = append(v.held.releases, a.Release)
		return lazyRows(a.Table), nil
	})
	add(DeclarationsTable, private, declarationsSchema,
		func(*View) (viewTable, error) { return fixedRows(c.e.declarations(c.restriction)), nil })
	return list
}

// find returns a table by its name, in any letter case. It returns nil if there is none, or if the caller's scope hides
// it.
func (c queryCatalog) find(name string) *table {
	if t := c.lookUp(name); t != nil && !c.hides(*t) {
		return t
	}
	return nil
}

// relation finds a declared relation. It omits ddl.ConditionsStream, because queries read a system table of that name
// instead.
func (c queryCatalog) relation(name string) *relation {
	if strings.EqualFold(name, ddl.ConditionsStream) {
		return nil
	}
	return c.cat.find(name)
}

// lookUp is find without the check of the scope.
func (c queryCatalog) lookUp(name string) *table {
	if r := c.relation(name); r != nil {
		return &c.tablesOf(r)[0]
	}

	list := c.globalTables()
	// The engine's own tables come last in the list, but take precedence over system tables.
	slices.Reverse(list)
	if base, _, beside := strings.Cut(name, "$"); beside && c.cat.find(base) != nil {
		list = append(c.tablesOf(c.cat.find(base)), list...)
	}

	// A View finds rows and filters by this form of the name. EqualFold would accept more spellings.
	lower := strings.ToLower(name)
	i := slices.IndexFunc(list, func(t table) bool { return strings.ToLower(t.name) == lower })
	if i < 0 {
		return nil
	}
	s := *list[i].schema
	s.Name = lower
	list[i].schema = &s
	return &list[i]
}

// Relation implements analyze.Catalog.
func (c queryCatalog) Relation(name string) (analyze.Relation, bool) {
	t := c.find(name)
	if t == nil {
		return analyze.Relation{}, false
	}

	if t.refuse != nil {
		return analyze.Relation{Refuse: t.refuse}, true
	}

	if low := strings.ToLower(name); !slices.Contains(*c.resolved, low) {
		*c.resolved = append(*c.resolved, low)
	}
	r := c.relation(name)
	return analyze.Relation{Schema: t.schema, Recorded: r != nil && r.Kind == ddl.KindStream, Key: c.deviceKey(r)}, true
}

// deviceKey returns the declared key of a stream, also for a table of windows that is grouped by exactly that key.
// Other groups may be attributes, such as the route of a bus, which must not divide a device's readings.
func (c queryCatalog) deviceKey(r *relation) []string {
	if r == nil {
		return nil
	}

	if r.Kind == ddl.KindStream {
		return r.Entity
	}

	hasSameKey := func(input string) bool {
		key := c.deviceKey(c.cat.find(input))
		return slices.Equal(slices.Sorted(slices.Values(key)), slices.Sorted(slices.Values(r.Entity)))
	}
	if hasWindows := len(r.Entity) < len(r.Key); hasWindows && slices.ContainsFunc(r.Reads, hasSameKey) {
		return r.Entity
	}
	return nil
}

// Names implements analyze.Catalog. It omits the streams themselves, because users rarely mean to query those.
func (c queryCatalog) Names() (out []string) {
	add := func(list []table) {
		for _, t := range list {
			if t.refuse == nil && !c.hides(t) {
				out = append(out, t.name)
			}
		}
	}

	for _, r := range c.cat.list {
		if r.Name == ddl.ConditionsStream {
			continue
		}
		if list := c.tablesOf(r); r.Kind == ddl.KindStream {
			add(list[1:])
		} else {
			add(list)
		}
	}
	add(c.globalTables())
	return out
}

// withholdsOpenRows reports whether the provisional rows of a table's aggregate do not reach its result. If such a
// table has $open, that is empty. Reading it is still allowed, because queries written for earlier releases add it to
// the table with UNION ALL.
func (r *relation) withholdsOpenRows() bool {
	return plan.Any(r.Query.Root, func(n plan.Node) bool {
		_, isView := n.(*plan.Recompute)
		over, isOver := n.(*plan.Analytic)
		return isView || (isOver && len(plan.Aggregates(over.Input)) > 0)
	})
}

// readRelation captures the rows of a relation for a view. Streams, and tables with rows that are only in the database,
// are read through v.parts instead.
func (e *Engine) readRelation(v *View, r *relation) (viewTable, error) {
	name := strings.ToLower(r.Name)
	switch {
	case r.Kind == ddl.KindStatic:
		return readStatic(v, r), nil
	case r.Kind == ddl.KindStream:
		parts, err := e.readStream(v, name, r)
		v.parts[name] = parts
		return fixedRows(nil), err
	}

	if until, beyond := e.storedUntil(r); beyond {
		v.parts[name] = e.readTable(v, name, r, until)
		return fixedRows(nil), nil
	}

	c := r.results.View()
	return lazyRows(func() *column.Batch {
		b, _, _ := c.List()
		return b
	}), nil
}

// readStatic captures the rows of a static table. If the query names the whole key of a reference table, it gets only
// that row.
func readStatic(v *View, r *relation) viewTable {
	rows := r.CapturedRows()
	if rows == nil {
		return lazyRows(r.CurrentRows())
	}

	name := r.Name
	return lazyRows(func() *column.Batch {
		if fixed := batch.FixedColumns(v.query.Root, name); fixed != nil && rows.HasWholeKey(fixed) {
			return rows.Lookup(fixed)
		}
		return rows.Batch()
	})
}

// readWindows captures the rows of <table>$windows.
func (e *Engine) readWindows(v *View, r *relation) viewTable {
	// Counting the rows of a sliding window means visiting the groups of its panes, which is done on a copy.
	if r.pipe.Overlapping() {
		return e.withCopy(v, r, windowRows)
	}
	for name, a := range e.agentsBehind(r) { // unordered: one each
		r.pipe.SetAgents(name, a)
	}
	return fixedRows(windowRows(r.pipe))
}
