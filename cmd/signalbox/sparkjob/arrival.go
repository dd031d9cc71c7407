package sparkjob

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"signalbox/engine/agg"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/sql"
)

// The cluster breaks ties between rows by their order of arrival, whereas Spark promises no order. The job therefore
// exposes the arrival order as a hidden column, and rewrites queries to use it.
const (
	arrivalSuffix = "__arrival" // appended to a stream or table to name its view that includes arrivalColumn
	arrivalColumn = "_arrival"
	arrivalType   = "STRUCT<generation: BIGINT, entry: BIGINT, position: BIGINT>"

	tiesNote = "of rows with equal timestamps, Spark may choose another one than the cluster"
)

// declareArrival adds to the catalog a view of the named stream or table that includes arrivalColumn.
func (j *Job) declareArrival(name string) {
	info, declared := j.catalog[strings.ToLower(name)]
	if !declared || ddl.Ordinal(info.Schema, arrivalColumn) >= 0 {
		return
	}

	kind, _ := sql.ParseType(arrivalType)
	schema := *info.Schema
	schema.Fields = append(slices.Clone(schema.Fields), column.Field{Name: arrivalColumn, Type: kind.Type})
	info.Schema = &schema
	j.catalog[strings.ToLower(name)+arrivalSuffix] = info
}

// orderByArrival rewrites t.SQL to break the ties of max_by, min_by and OVER as the cluster does. If possible, it also
// sets t.WithArrival, the view through which later tables can do the same.
func (j *Job) orderByArrival(t *Table) {
	plain := t.SQL
	complete := true
	err := j.rewrite(t, func(q *sql.Query) { complete = j.newTieBreaker(q).breakTies(q) })
	if err != nil || !complete {
		t.note(tiesNote)
	}

	q, err := sql.ParseSelect(plain)
	if err != nil {
		return
	}
	b := j.newTieBreaker(q)
	if !b.addToResult(q) {
		return
	}
	b.breakTies(q)

	if text := sql.Format(q); j.analyze(t, text, nil) == nil {
		t.WithArrival = text
		j.declareArrival(t.Name)
	}
}

// tieBreaker passes arrivalColumn from a stream up to the SELECTs that need it. A FROM clause has the column at most
// once. A SELECT passes it on only when asked to, as its last column, and never through a star.
type tieBreaker struct {
	catalog catalog
	with    map[string]string    // the original query of each WITH name, or "" if it cannot be inlined
	has     map[*sql.Select]bool // the SELECTs whose FROM clause already has the column
}

func (j *Job) newTieBreaker(root *sql.Query) *tieBreaker {
	b := &tieBreaker{catalog: j.catalog, with: map[string]string{}, has: map[*sql.Select]bool{}}
	sql.Walk(root, func(n sql.Node) bool {
		q, isQuery := n.(*sql.Query)
		for i := 0; isQuery && i < len(q.With); i++ {
			name := strings.ToLower(q.With[i].Name)
			_, repeated := b.with[name]
			_, shadows := b.catalog[name]
			ambiguous := repeated || shadows
			b.with[name] = ""
			if !ambiguous && !q.Recursive && q.With[i].Columns == nil {
				b.with[name] = sql.Format(q.With[i].Query)
			}
		}
		return true
	})
	return b
}

// breakTies rewrites the calls in a query whose result depends on the order of arrival. It reports whether it could
// rewrite all of them. It leaves alone an OVER that runs over groups.
func (b *tieBreaker) breakTies(root *sql.Query) bool {
	complete := true
	sql.Walk(root, func(n sql.Node) bool {
		s, isSelect := n.(*sql.Select)
		if !isSelect {
			return true
		}

		for _, c := range callsOf(s) {
			if overGroups := c.Over != nil && isGrouped(s); overGroups {
				continue
			}

			dependsOnOrder := picksByKey(c) || picksByPosition(c) || countsRows(c, s)
			switch {
			case !dependsOnOrder:
			case !b.addToFrom(s):
				complete = false
			case picksByPosition(c):
				pickByArrival(c)
			default:
				breakTie(c, s)
			}
		}
		return true
	})
	return complete
}

func picksByKey(c *sql.Call) bool {
	return (c.Name == "max_by" || c.Name == "min_by") && len(c.Args) >= 2
}

// byPosition maps the aggregates that pick the first or last row to their replacements. orderByEventTime runs earlier,
// and replaces the calls that the cluster orders by event time. Those that remain follow the order of arrival alone.
var byPosition = map[string]string{
	"first": "min_by", "first_value": "min_by", "any_value": "min_by", "last": "max_by", "last_value": "max_by",
}

func picksByPosition(c *sql.Call) bool {
	return byPosition[c.Name] != "" && c.Over == nil && !c.Distinct
}

// pickByArrival replaces a call such as first(x) with min_by or max_by over arrivalColumn. If the call ignores NULLs, a
// row with a NULL value gets a NULL key.
func pickByArrival(c *sql.Call) {
	ignoresNulls := strconv.FormatBool(c.Nulls == "ignore")
	if len(c.Args) > 1 {
		ignoresNulls = sql.Format(c.Args[1])
	}
	const key = "if((%s) AND (%s) IS NULL, NULL, %s)"
	if parsed, err := sql.ParseExpr(fmt.Sprintf(key, ignoresNulls, sql.Format(c.Args[0]), arrivalColumn)); err == nil {
		*c = sql.Call{Name: byPosition[c.Name], Args: []sql.Expr{c.Args[0], parsed}, Filter: c.Filter}
	}
}

// countsRows reports whether a call with OVER depends on the order among equal rows.
func countsRows(c *sql.Call, s *sql.Select) bool {
	if c.Over == nil {
		return false
	}
	over := windowOf(c, s)
	hasRowFrame := over.Frame != nil && over.Frame.Rows
	return len(over.Order) > 0 && (hasRowFrame || slices.Contains([]string{"lag", "lead", "row_number"}, c.Name))
}

// windowOf returns the window of a call with OVER. It resolves a reference to the WINDOW clause of s.
func windowOf(c *sql.Call, s *sql.Select) sql.WindowSpec {
	for _, named := range s.Windows {
		if strings.EqualFold(named.Name, c.Over.Ref) {
			return *named.Spec
		}
	}
	return *c.Over
}

// breakTie adds arrivalColumn to the ORDER BY of a window, and to the key of max_by or min_by. Of rows with equal keys,
// the last to arrive wins in both functions.
func breakTie(c *sql.Call, s *sql.Select) {
	if countsRows(c, s) {
		over := windowOf(c, s)
		over.Order = append(slices.Clone(over.Order), sql.SortItem{Expr: arrivalIdent(), NullsFirst: true})
		c.Over = &over
	}
	if !picksByKey(c) {
		return
	}

	// min_by picks the smallest key, so the order of arrival is negated: the minus ends up before each field in key.
	arrival := arrivalColumn
	if c.Name == "min_by" {
		arrival = "-" + arrival
	}

	const key = "if((%[1]s) IS NULL, NULL, " +
		"named_struct('k', %[1]s, 'g', %[2]s.generation, 'e', %[2]s.entry, 'p', %[2]s.position))"
	if parsed, err := sql.ParseExpr(fmt.Sprintf(key, sql.Format(c.Args[1]), arrival)); err == nil {
		c.Args[1] = parsed
	}
}

func arrivalIdent() sql.Expr { return &sql.Ident{Parts: []string{arrivalColumn}} }

// callsOf lists the calls in a SELECT, without those of its FROM clause and its subqueries.
func callsOf(s *sql.Select) (calls []*sql.Call) {
	sql.Walk(s, func(n sql.Node) bool {
		if c, isCall := n.(*sql.Call); isCall {
			calls = append(calls, c)
		}
		_, isExpr := n.(sql.Expr)
		return isExpr || n == s
	})
	return calls
}

// isGrouped reports whether a SELECT has a GROUP BY, or an aggregate without OVER.
func isGrouped(s *sql.Select) bool {
	for _, f := range agg.Functions() {
		if slices.ContainsFunc(callsOf(s), func(c *sql.Call) bool { return c.Name == f.Name && c.Over == nil }) {
			return true
		}
	}
	return s.GroupBy != nil
}

// takesAllColumns reports whether a call, such as struct(*), would also receive an added column. count(*) would not.
func takesAllColumns(c *sql.Call) bool {
	return (c.Name != "count" || c.Distinct) && slices.ContainsFunc(c.Args, func(arg sql.Expr) bool {
		_, isStar := arg.(*sql.Star)
		return isStar
	})
}

// addToResult appends arrivalColumn to the result of a query, and reports whether it could. After a failure, the query
// may be partly changed and must be discarded.
func (b *tieBreaker) addToResult(body sql.Body) bool {
	switch n := body.(type) {
	case *sql.Query:
		return n.OrderBy == nil && b.addToResult(n.Body)
	case *sql.SetOp:
		return n.Kind == sql.Union && n.All && b.addToResult(n.Left) && b.addToResult(n.Right)
	case *sql.Select:
		if n.Distinct || isGrouped(n) || !b.addToFrom(n) {
			return false
		}
		n.Items = append(n.Items, sql.SelectItem{Expr: arrivalIdent()})
		return true
	}
	return false
}

// addToFrom makes arrivalColumn available in the FROM clause of s, and excludes it from the stars in the SELECT list.
// It reports whether the clause has the column.
func (b *tieBreaker) addToFrom(s *sql.Select) bool {
	if b.has[s] || slices.ContainsFunc(callsOf(s), takesAllColumns) {
		return b.has[s]
	}
	owner := b.addToRelation(&s.From)
	if owner == nil {
		return false
	}

	for _, item := range s.Items {
		star, isStar := item.Expr.(*sql.Star)
		if isStar && (len(star.Qualifier) == 0 || strings.EqualFold(star.Qualifier[0], owner.Name)) {
			star.Except = append(star.Except, []string{arrivalColumn})
		}
	}
	b.has[s] = true
	return true
}

// addToRelation adds arrivalColumn to one table or subquery in a relation, and returns the alias of that input. It
// returns nil and changes nothing if no input can supply the column.
func (b *tieBreaker) addToRelation(from *sql.Relation) *sql.TableAlias {
	switch n := (*from).(type) {
	case *sql.LateralView:
		return b.addToRelation(&n.Input)
	case *sql.Join:
		if owner := b.addToRelation(&n.Left); owner != nil || n.Kind == sql.SemiJoin || n.Kind == sql.AntiJoin {
			return owner
		}
		return b.addToRelation(&n.Right)
	case *sql.Subquery:
		return b.inline(from, *n, sql.Format(n.Query), "_rows")
	case *sql.Table:
		name := strings.ToLower(n.Name)
		if text, isWith := b.with[name]; isWith {
			return b.inline(from, sql.Subquery{Watermark: n.Watermark, Dedup: n.Dedup, Alias: n.Alias}, text, n.Name)
		}
		if _, exists := b.catalog[name+arrivalSuffix]; exists && !comparesAllColumns(n.Dedup) {
			n.Alias = aliasWithArrival(n.Alias, n.Name)
			n.Name += arrivalSuffix
			return n.Alias
		}
	}
	return nil
}

// inline replaces *from with a subquery: the given query text, extended by arrivalColumn. The parameter with supplies
// the subquery's other clauses. inline returns the subquery's alias, which defaults to name, or nil if the column
// cannot be added.
func (b *tieBreaker) inline(from *sql.Relation, with sql.Subquery, query, name string) *sql.TableAlias {
	q, err := sql.ParseSelect(query)
	if err != nil || comparesAllColumns(with.Dedup) || !b.addToResult(q) {
		return nil
	}
	with.Query = q
	with.Alias = aliasWithArrival(with.Alias, name)
	*from = &with
	return with.Alias
}

// comparesAllColumns reports whether d is a DEDUP without keys. An added arrivalColumn would make all of its rows
// distinct.
func comparesAllColumns(d *sql.Dedup) bool { return d != nil && len(d.Keys) == 0 }

// aliasWithArrival returns the alias for a relation that has gained arrivalColumn. It extends an existing column list,
// or creates an alias with the given name if there is none.
func aliasWithArrival(alias *sql.TableAlias, name string) *sql.TableAlias {
	if alias == nil {
		return &sql.TableAlias{Name: name}
	}
	if len(alias.Columns) > 0 {
		alias.Columns = append(alias.Columns, arrivalColumn)
	}
	return alias
}
