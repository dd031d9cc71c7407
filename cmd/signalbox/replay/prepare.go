package replay

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"signalbox/engine"
	"signalbox/engine/analyze"
	"signalbox/engine/ddl"
	"signalbox/engine/sql"
	"signalbox/internal/errcode"
	"signalbox/internal/lists"
)

// prepare creates the engine, declares the schema and the query's tables, and decides how the query runs.
func (r *run) prepare() error {
	if r.opt.Unit != "" && units[r.opt.Unit] == 0 {
		return errcode.Errorf(errcode.Invalid, "unit %q is not s, ms, us or ns", r.opt.Unit)
	}

	r.rejected = map[string]int64{}
	query, declarations, err := r.split()
	if err != nil {
		return err
	}

	r.eng = engine.New(r.engineOptions())
	change := ddl.Change{SQL: append(slices.Clone(r.opt.Schema), declarations)}
	if err := commit(r.eng, change); err != nil {
		return err
	}

	if query != nil {
		if err := r.planSelect(query); err != nil {
			return err
		}
	}

	if r.overTables {
		// A query over streaming tables needs an engine that stores their results.
		r.eng = engine.New(r.engineOptions())
		if err := commit(r.eng, change); err != nil {
			return err
		}
	}

	r.dropUnread(query)
	for _, t := range r.eng.Tables() {
		for _, sink := range t.Destinations.Sinks() {
			r.report("%s: replay ignores its %s destination %s", t.Name, sink, t.Destinations.In(sink))
		}
	}
	return nil
}

func commit(e *engine.Engine, c ddl.Change) error {
	p, err := e.Plan(c)
	if err != nil {
		return err
	}
	return p.Commit()
}

// split divides the query file into its declarations and the final SELECT, which is nil if there is none. It sets
// r.target to the last streaming table that the file declares.
func (r *run) split() (query *sql.SelectStatement, declarations File, err error) {
	f := r.opt.Query
	statements, errs := sql.ParseScript(f.Text)
	if len(errs) > 0 {
		return nil, f, r.locateErrors(errs)
	}

	for i, s := range statements {
		switch s := s.(type) {
		case *sql.SelectStatement:
			if i < len(statements)-1 {
				return nil, f, errcode.Errorf(errcode.Invalid, "%s:%d: a SELECT must be the last statement", f.Name, s.Line)
			}
			query = s
			f.Text = f.Text[:strings.LastIndex(f.Text, s.SQL())]
		case *sql.CreateStreamingTable:
			r.target = s.Name
		}
	}

	if query == nil && r.target == "" {
		return nil, f, errcode.Errorf(errcode.Invalid, "%s: nothing to show; end with a SELECT or a CREATE STREAMING TABLE", f.Name)
	}
	return query, f, nil
}

// locateErrors joins errors, and adds to each its position in the query file.
func (r *run) locateErrors(errs []error) error {
	for i, err := range errs {
		errs[i] = &ddl.Mistake{File: r.opt.Query, Err: err}
	}
	return errors.Join(errs...)
}

// engineOptions returns the options of the engine. Results are stored only if a query reads them at the end.
func (r *run) engineOptions() engine.Options {
	o := engine.DefaultOptions()
	o.Strict = r.opt.Strict
	o.ResultRows = 0
	o.RingRows = 0

	// A replay shares its engine with nobody, so the limits can be generous.
	o.MaxStateBytes = 16 << 30
	o.MaxKeys = 256 << 20
	o.MaxCost = math.MaxInt64
	if r.overTables {
		o.ResultRows = engine.MaxQueryRows
	}
	return o
}

// planSelect decides in which of three ways a SELECT runs:
//
//   - If it reads FROM STREAM, it becomes a streaming table.
//   - Otherwise, if it reads streaming tables, it queries their results after the whole input.
//   - Otherwise, it runs as a batch query over all readings.
func (r *run) planSelect(s *sql.SelectStatement) error {
	expanded, locate, err := r.eng.Expand(s.Query)
	if err != nil {
		return r.locateErrors([]error{err})
	}
	s.Query = expanded

	q, errs := analyze.All(s.Query, r.catalog(), analyze.Options{})
	if len(errs) > 0 {
		return r.locateErrors(lists.Map(errs, locate))
	}
	for _, note := range q.Notes {
		r.report("%s: %s", r.opt.Query.Name, note)
	}

	if slices.ContainsFunc(tablesOf(s), func(t *sql.Table) bool { return t.Stream }) {
		r.target = resultTable
		if err := r.eng.Execute("CREATE STREAMING TABLE " + sql.QuoteName(resultTable) + " AS " + s.SQL()); err != nil {
			return fmt.Errorf("%s: %w", r.opt.Query.Name, err)
		}
		return nil
	}

	r.target = ""
	r.bounded = s.Query
	r.boundedText = s.SQL()
	r.overTables = slices.ContainsFunc(tablesOf(s), func(t *sql.Table) bool {
		info, err := r.table(t.Name)
		return err == nil && info.Kind == ddl.KindStreaming
	})
	return nil
}

func tablesOf(n sql.Node) (list []*sql.Table) {
	sql.Walk(n, func(n sql.Node) bool {
		if t, ok := n.(*sql.Table); ok {
			list = append(list, t)
		}
		return true
	})
	return list
}

// dropUnread drops the streaming tables that the result does not need, because the schema may hold a whole pipeline.
func (r *run) dropUnread(query *sql.SelectStatement) {
	for _, t := range slices.Backward(r.eng.Tables()) {
		asked := query != nil &&
			slices.ContainsFunc(tablesOf(query), func(x *sql.Table) bool { return strings.EqualFold(x.Name, t.Name) })
		if t.Kind == ddl.KindStreaming && !asked && !strings.EqualFold(t.Name, r.target) {
			// The engine refuses to drop a table that a remaining one reads, which keeps the inputs that are needed.
			_ = r.eng.Execute("DROP STREAMING TABLE " + sql.QuoteName(t.Name))
		}
	}
}
