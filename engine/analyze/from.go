package analyze

import (
	"cmp"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
)

// from plans a FROM clause.
func (a *analyzer) from(r sql.Relation, sc scope) *rel {
	out := a.fromItem(r, sc)
	a.spend(len(out.attrs))
	return out
}

func (a *analyzer) fromItem(r sql.Relation, sc scope) *rel {
	switch r := r.(type) {
	case nil:
		n := &plan.Values{Out: &column.Schema{Time: -1}, Rows: [][]column.Datum{{}}}
		return &rel{node: n}
	case *sql.Table:
		return a.spans.cutSpans(a.table(r, sc))
	case *sql.Subquery:
		return a.spans.cutSpans(a.subqueryRelation(r, sc))
	case *sql.ParenRelation:
		if r.Watermark == nil && r.Dedup == nil && r.Alias == nil {
			return a.from(r.Rel, sc)
		}
		// Spans are cut above the WATERMARK, DEDUP or alias of the parentheses, so not inside them.
		around := a.spans
		a.spans = nil
		defer func() { a.spans = around }()
		return around.cutSpans(a.decorate(a.from(r.Rel, sc), sc, r.Watermark, r.Dedup, r.Alias))
	case *sql.Values:
		return a.values(r, sc)
	case *sql.Join:
		left := a.from(r.Left, sc)
		if isLateral(r.Right) {
			return a.lateral(left, r, sc)
		}
		return a.join(left, a.from(r.Right, sc), r, sc)
	case *sql.LateralView:
		b := &binder{a: a, scope: sc, rel: a.from(r.Input, sc), clause: "LATERAL VIEW"}
		return b.explode(r.Call, r.Outer, r.Table, r.Columns)
	case *sql.Pivot:
		return a.pivot(a.from(r.Input, sc), r, sc)
	case *sql.Unpivot:
		return a.unpivot(a.from(r.Input, sc), r, sc)
	case planned:
		return r.rel
	case *sql.TableFunc:
		return a.tableFunc(r, sc)
	}
	panic(fail(r.Position(), "INTERNAL_ERROR", "XX000", "the analyser does not know the relation %T", r))
}

// decorate applies WATERMARK, DEDUP and the alias, in the order they are written.
func (a *analyzer) decorate(r *rel, sc scope, w *sql.Watermark, d *sql.Dedup, alias *sql.TableAlias) *rel {
	if w != nil {
		r = a.watermark(r, sc, w)
	}
	if d != nil {
		r = a.dedup(r, d)
	}
	return r.renamed(alias)
}

// table plans a name in FROM. A common table expression hides a relation of the catalog with the same name.
func (a *analyzer) table(t *sql.Table, sc scope) *rel {
	for _, c := range slices.Backward(sc.ctes) {
		if strings.EqualFold(c.name, t.Name) && !(c.self != nil && t.Stream) {
			return a.decorate(a.cte(c, t), sc, t.Watermark, t.Dedup, t.Alias)
		}
	}

	found, ok := a.cat.Relation(t.Name)
	if !ok {
		panic(a.unknownTable(t))
	}
	check(t.Pos, found.Refuse)
	if t.Stream && !found.Stream && !found.Recorded {
		panic(fail(t.Pos, "NOT_STREAMING_TABLE", "42K0E", "%s is a table, not a stream: write FROM %s without STREAM", t.Name, t.Name))
	}

	n := &plan.Scan{
		Out:       found.Schema,
		Table:     found.Schema.Name,
		Stream:    (t.Stream && !found.Recorded) || (found.Stream && a.opt.Streaming),
		Changelog: found.Changelog,
	}
	n.Live = n.Stream && n.Changelog == plan.Upsert && a.declared().Has(feature.Retractions)
	for _, k := range found.Key {
		n.Key = append(n.Key, found.Schema.Ordinal(k))
	}
	n.Table = cmp.Or(n.Table, t.Name)
	a.mark(n, t.Pos)
	if found.Recorded {
		a.historyScans = append(a.historyScans, n)
	}

	r := newRel(n, t.Name)
	for i := range r.attrs {
		r.attrs[i].optional = found.OptionalFrom > 0 && i >= found.OptionalFrom
	}
	if n.Stream && a.impliesWatermark {
		r = a.watermark(r, sc, impliedWatermark(n, t.Pos))
	}
	return a.decorate(r, sc, t.Watermark, t.Dedup, t.Alias)
}

func (a *analyzer) unknownTable(t *sql.Table) error {
	if t.Name == "$health" {
		return fail(t.Pos, "TABLE_OR_VIEW_NOT_FOUND", "42P01",
			"only alert rules read `$health`; SELECT * FROM alerts lists what they found")
	}
	hint := "nothing is declared yet; write CREATE STREAM or CREATE TABLE first"
	if names := nearest(t.Name, a.cat.Names(), maxSuggestions); len(names) > 0 {
		hint = "did you mean one of " + quoted(names) + "?"
	}
	return fail(t.Pos, "TABLE_OR_VIEW_NOT_FOUND", "42P01", "there is no stream or table `%s`; %s", t.Name, hint)
}

// cte plans one use of a common table expression. Each use is planned separately.
func (a *analyzer) cte(c cte, t *sql.Table) *rel {
	if c.self != nil {
		c.self.used++
		if c.self.rows == nil {
			panic(fail(t.Pos, "INVALID_RECURSIVE_CTE", "42836", "`%s` is read where it does not exist yet", c.name))
		}
		return newRel(c.self.rows, c.name)
	}

	if c.recursive {
		r := a.recursive(c, t)
		return r.visible().renamed(&sql.TableAlias{Pos: t.Pos, Name: c.name, Columns: c.columns})
	}
	return a.nested.query(c.query, c.scope).visible().renamed(&sql.TableAlias{Pos: t.Pos, Name: c.name, Columns: c.columns})
}

func (a *analyzer) subqueryRelation(s *sql.Subquery, sc scope) *rel {
	r := a.nested.query(s.Query, scope{ctes: sc.ctes, outer: sc.outer, row: sc.row})
	return a.decorate(r.visible(), sc, s.Watermark, s.Dedup, cmp.Or(s.Alias, &sql.TableAlias{Pos: s.Pos}))
}

// values plans VALUES (1, 'a'), …. The type of a column is the common type of its values. Spark evaluates VALUES in its
// parser, so the errors have that phase.
func (a *analyzer) values(v *sql.Values, sc scope) *rel {
	b := &binder{a: a, scope: sc, clause: "VALUES"}
	var rows [][]expr.Expr
	for i, row := range v.Rows {
		if len(row) != len(v.Rows[0]) {
			panic(inPhase(expr.Parse, fail(row[0].Position(), "INVALID_INLINE_TABLE.NUM_COLUMNS_MISMATCH", "42000",
				"row %d of VALUES has %d values, the first has %d", i+1, len(row), len(v.Rows[0]))))
		}
		rows = append(rows, b.bindAll(row))
	}

	a.unifyRows(v.Pos, rows)
	n := &plan.Values{Out: &column.Schema{Time: -1}}
	for c := range rows[0] {
		types := lists.Map(rows, func(row []expr.Expr) column.Type { return row[c].Type() })
		t, ok := expr.CommonType(types...)
		if !ok || mixesStrings(types) {
			panic(inPhase(expr.Parse, fail(v.Rows[0][c].Position(), "INVALID_INLINE_TABLE.INCOMPATIBLE_TYPES_IN_INLINE_TABLE", "42000",
				"the values of column %d have no common type", c+1)))
		}
		n.Out.Fields = append(n.Out.Fields, column.Field{Name: ordinalName(c), Type: t})
	}

	for i, row := range rows {
		data := make([]column.Datum, len(row))
		for c, e := range row {
			e := checked(v.Rows[i][c].Position())(expr.ImplicitCast(e, n.Out.Fields[c].Type))
			d, err := expr.EvalDatum(e)
			if err != nil {
				panic(inlineError(withPosition(v.Rows[i][c].Position(), err)))
			}
			data[c] = d
		}
		n.Rows = append(n.Rows, data)
	}

	a.mark(n, v.Pos)
	var out *rel
	if expr.Try(func() { out = newRel(n, "").renamed(v.Alias) }) != nil {
		panic(inPhase(expr.Parse, fail(v.Pos, "INVALID_INLINE_TABLE.NUM_COLUMNS_MISMATCH", "42000",
			"%s names %d columns, but VALUES has %d", v.Alias.Name, len(v.Alias.Columns), len(n.Out.Fields))))
	}
	return out
}

// lateral plans FROM t, LATERAL (SELECT … t.a …) AS u and LATERAL f(t.a) AS u(x).
func (a *analyzer) lateral(left *rel, j *sql.Join, sc scope) *rel {
	checkLateral(j)
	row := &outerRow{around: &binder{a: a, scope: sc, rel: left, clause: "LATERAL"}}
	inside := scope{ctes: sc.ctes, row: row}

	var right *rel
	switch r := j.Right.(type) {
	case *sql.Subquery:
		right = a.subqueryRelation(r, inside)
	case *sql.TableFunc:
		if isGenerator(r.Call) && (j.Kind != sql.LeftJoin || j.On == nil) {
			return a.lateralGenerator(left, r, j, sc)
		}
		right = a.tableFunc(r, inside)
	}
	return a.joinLateral(left, right, row.params, j, sc)
}

// tableFunc plans a function in FROM: range, or a generator over constants.
func (a *analyzer) tableFunc(f *sql.TableFunc, sc scope) *rel {
	var r *rel
	one := a.from(nil, sc)
	b := &binder{a: a, scope: sc, rel: one, clause: "FROM"}
	switch {
	case f.Call.Name == "range":
		r = b.rangeTable(f.Call)
	case isGenerator(f.Call):
		r = b.explode(f.Call, false, "", nil)
	default:
		panic(fail(f.Pos, "UNRESOLVABLE_TABLE_VALUED_FUNCTION", "42883",
			"there is no table function %s; write LATERAL explode(array) AS t(x), or range, posexplode, inline, stack",
			f.Call.Name))
	}
	return a.decorate(r, sc, f.Watermark, nil, f.Alias)
}

// rangeTable plans range(end), range(start, end[, step]).
func (b *binder) rangeTable(c *sql.Call) *rel {
	nums := []int64{0, 0, 1} // start, end, step
	if len(c.Args) < 1 || len(c.Args) > 4 {
		panic(fail(c.Pos, "WRONG_NUM_ARGS.WITHOUT_SUGGESTION", "42605", "range takes (end) or (start, end[, step])"))
	}

	for i, arg := range c.Args[:min(len(c.Args), 3)] {
		x := b.bind(arg)
		x, err := expr.ImplicitCast(x, column.Of(column.BigInt))
		if err != nil || !plan.IsConstant(x) {
			panic(fail(arg.Position(), "DATATYPE_MISMATCH.UNEXPECTED_INPUT_TYPE", "42K09", "range needs constant integers"))
		}
		d := datum(arg.Position(), x)
		nums[i] = d.I
	}

	if len(c.Args) == 1 {
		nums[0], nums[1] = 0, nums[0]
	}

	n := &plan.Values{Out: &column.Schema{Time: -1, Fields: []column.Field{{Name: "id", Type: column.Of(column.BigInt)}}}}
	start := nums[0]
	end := nums[1]
	step := nums[2]
	if step == 0 {
		panic(fail(c.Pos, "DATATYPE_MISMATCH.VALUE_OUT_OF_RANGE", "42K09", "the step of range may not be 0"))
	}

	for v := start; (step > 0 && v < end) || (step < 0 && v > end); v += step {
		if len(n.Rows) >= MaxRange {
			panic(fail(c.Pos, "QUERY_TOO_LARGE", "54000", "range gives more than %d rows", MaxRange))
		}
		n.Rows = append(n.Rows, []column.Datum{column.I64(v)})
	}

	b.a.mark(n, c.Pos)
	return newRel(n, "range")
}
