package api

import (
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"sync"
	"time"

	"signalbox/core/web/dashboard"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/sql"
	"signalbox/internal/errcode"
)

// maxQueryParams bounds the parameters of a request that are queries, including nested ones.
const maxQueryParams = 16

// paramTablePrefix begins the name of the table with the values of such a parameter.
const paramTablePrefix = "$param_"

// paramBinder binds the parameters of one request.
//
// A named parameter {"query": "SELECT …"} stands for the array of that query's first column. The values never become
// SQL text: they are a table that exists for this request, so "All" of a variable works for a fleet of any size.
type paramBinder struct {
	reader  *reader
	now     time.Time
	started int       // how many parameter queries have been started
	answers []*Answer // their results, which are charged to the memory pool until close
}

func (b *paramBinder) close() {
	for _, a := range b.answers {
		a.Close()
	}
}

// dialect returns the dialect that binds the parameters of a query and applies its time range. within may be nil.
func (b *paramBinder) dialect(
	ctx context.Context, text string, params sql.Params, within *timeRange,
) (d engine.Dialect, err error) {
	// Run the parameters that are queries, and turn each result into a table.
	tables := map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(params.Named)) {
		spec, _ := params.Named[name].(object)
		if _, isQuery := spec["query"].(string); !isQuery {
			continue
		}

		table := paramTablePrefix + name
		values, err := b.run(ctx, table, spec)
		if err != nil {
			return d, fmt.Errorf("the values of :%s: %w", name, err)
		}
		d.Tables = append(d.Tables, values)
		params.Named[name] = []any{table} // a placeholder, see readValuesFrom
		tables[table] = true
	}

	if within != nil {
		within.bind(text, &params)
		d = within.restrict(d)
	}
	if len(params.Positional)+len(params.Named) == 0 {
		return d, nil
	}

	parser := func(params sql.Params) func(string) (*sql.Query, error) {
		return func(text string) (*sql.Query, error) {
			q, err := params.ParseSelect(text)
			if err == nil && len(tables) > 0 {
				err = readValuesFrom(tables, q)
			}
			return q, err
		}
	}

	// A string parameter may have to become a number or a boolean for the query to compile. Finding that out takes
	// trial compilations, so it is put off until the query has a slot.
	retyped := sync.OnceValue(func() sql.Params {
		limited, cancel := context.WithTimeout(ctx, b.reader.queries.all.limits.Timeout)
		defer cancel()
		return dashboard.Retype(params, sql.NamedParams(text), func(attempt sql.Params) error {
			trial := engine.Dialect{Parse: parser(attempt), Tables: d.Tables, Interrupt: limited.Err}
			return b.reader.queries.compile(trial, text)
		})
	})
	d.Parse = func(text string) (*sql.Query, error) { return parser(retyped())(text) }
	return d, nil
}

// compile checks a query without running it.
func (q restrictedQueries) compile(d engine.Dialect, text string) error {
	_, err := q.all.state.Describe(q.restrict(d), text)
	return err
}

// run runs the query of a parameter, with its own params, from, to, zone and range. It returns the first column of the
// result as a table.
func (b *paramBinder) run(ctx context.Context, table string, spec object) (t engine.SystemTable, err error) {
	b.started++
	if b.started > maxQueryParams {
		return t, errcode.Errorf(errcode.Invalid,
			"at most %d parameters may be queries (maxQueryParams)", maxQueryParams)
	}

	options := url.Values{}
	for key, value := range spec {
		if text, ok := value.(string); ok {
			options.Set(key, text)
		}
	}

	within, err := readRange(b.reader.listTables, options, b.now)
	if err != nil {
		return t, err
	}
	d, err := b.dialect(ctx, options.Get("query"), sql.Params{Named: child(spec, "params")}, within)
	if err != nil {
		return t, err
	}

	a, err := b.reader.queries.askWithin(ctx, d, options.Get("query"), within)
	if err != nil {
		return t, err
	}
	a.Wait()
	b.answers = append(b.answers, a)

	if len(a.Rows.Cols) == 0 {
		return t, errcode.Errorf(errcode.Invalid, "the query has no column")
	}
	field := column.Field{Name: "value", Type: a.Rows.Schema.Fields[0].Type}
	schema := &column.Schema{Name: table, Time: -1, Fields: []column.Field{field}}
	rows := func() *column.Batch { return &column.Batch{Schema: schema, Cols: a.Rows.Cols[:1:1], Len: a.Rows.Len} }
	return engine.SystemTable{Schema: schema, Capture: func() func() *column.Batch { return rows }}, nil
}

// readValuesFrom rewrites q to read from the tables of the parameters that are queries. Binding has turned each such
// parameter into the placeholder array('TABLE'). Apart from a filter for NULLs, the rewrites are:
//
//	array_contains(array('TABLE'), x)  becomes  x IN (SELECT value FROM TABLE), which is a hash join
//	array('TABLE') elsewhere           becomes  (SELECT collect_set(value) FROM TABLE)
//
// A call can only be overwritten with another call, so both are wrapped in coalesce.
func readValuesFrom(tables map[string]bool, q *sql.Query) (err error) {
	// valuesOf returns nil unless e is a placeholder.
	valuesOf := func(e sql.Expr, selected string) *sql.Query {
		array, ok := e.(*sql.Call)
		if !ok || array.Name != "array" || len(array.Args) != 1 {
			return nil
		}
		name, ok := array.Args[0].(*sql.Literal)
		if !ok || !tables[name.Text] {
			return nil
		}
		var values *sql.Query
		table := sql.QuoteName(name.Text)
		values, err = sql.ParseSelect("SELECT " + selected + " FROM " + table + " WHERE value IS NOT NULL")
		return values
	}

	sql.Walk(q, func(n sql.Node) bool {
		c, ok := n.(*sql.Call)
		if !ok || err != nil {
			return err == nil
		}

		var read sql.Expr
		if c.Name == "array_contains" && len(c.Args) == 2 {
			if values := valuesOf(c.Args[0], "value"); values != nil {
				read = &sql.InQuery{Pos: c.Pos, X: c.Args[1], Query: values}
			}
		} else if values := valuesOf(c, "collect_set(value)"); values != nil {
			read = &sql.ScalarSubquery{Pos: c.Pos, Query: values}
		}
		if read != nil {
			*c = sql.Call{Pos: c.Pos, Name: "coalesce", Text: c.Text, Args: []sql.Expr{read}}
		}
		return true
	})
	return err
}
