package sparkjob

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"signalbox/engine/analyze"
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/sql"
	"signalbox/internal/lists"
)

// rewrite edits the syntax tree of a table's query, and keeps the names of its columns. If the edit changes nothing or
// fails, the text stays as it is written.
func (j *Job) rewrite(t *Table, edit func(*sql.Query)) error {
	q, err := sql.ParseSelect(t.SQL)
	if err != nil {
		return err
	}

	before := sql.Format(q)
	unnamed := unnamedItems(q)
	written := lists.Map(unnamed, func(item *sql.SelectItem) string { return sql.Format(item.Expr) })
	edit(q)
	if sql.Format(q) == before {
		return nil
	}

	wanted, err := j.columnNames(t, t.SQL)
	names, failed := j.columnNames(t, sql.Format(q))
	if err != nil || failed != nil {
		return cmp.Or(err, failed)
	}

	// An unnamed item is named after its expression, so an edited one needs its original name as an alias.
	lost := slices.DeleteFunc(wanted, func(name string) bool { return slices.Contains(names, name) })
	for i, item := range unnamed {
		if len(lost) > 0 && sql.Format(item.Expr) != written[i] {
			item.Alias = lost[0]
			lost = lost[1:]
		}
	}
	if len(lost) > 0 {
		return fmt.Errorf("name the column %s with AS", lost[0])
	}

	t.SQL = sql.Format(q)
	return nil
}

// unnamedItems lists the result columns of a query that are named after their expressions.
func unnamedItems(q *sql.Query) (items []*sql.SelectItem) {
	s, isSelect := q.Body.(*sql.Select)
	for i := 0; isSelect && i < len(s.Items); i++ {
		if _, isStar := s.Items[i].Expr.(*sql.Star); !isStar && s.Items[i].Alias == "" {
			items = append(items, &s.Items[i])
		}
	}
	return items
}

func (j *Job) columnNames(t *Table, text string) ([]string, error) {
	q, err := j.plan(text, analyze.Options{Mode: j.catalog[strings.ToLower(t.Name)].Options.Mode})
	if err != nil {
		return nil, err
	}
	return lists.Map(q.Root.Schema().Fields, func(f column.Field) string { return f.Name }), nil
}

const (
	distanceFunction = "geo_distance"

	// haversine is a format string for the great-circle distance, which is NULL for coordinates out of range. Its
	// arguments are the latitude and longitude of two points, and the radius of the Earth.
	haversine = `if(abs(%[1]s) <= 90 AND abs(%[2]s) <= 180 AND abs(%[3]s) <= 90 AND abs(%[4]s) <= 180,
2 * %[5]vD * asin(sqrt(least(1e0, pow(sin((radians(%[3]s) - radians(%[1]s)) / 2), 2) +
cos(radians(%[1]s)) * cos(radians(%[3]s)) * pow(sin(radians(%[4]s - %[2]s) / 2), 2)))), NULL)`
)

// inlineDistances replaces geo_distance with its formula, which Spark accepts in every clause.
func (j *Job) inlineDistances(t *Table) {
	inline := func(n sql.Node) bool {
		c, isCall := n.(*sql.Call)
		if !isCall || c.Name != distanceFunction {
			return true
		}
		args := lists.Map(c.Args, func(arg sql.Expr) any { return "double(" + sql.Format(arg) + ")" })
		formula, _ := sql.ParseExpr(fmt.Sprintf(haversine, append(args, expr.EarthRadius)...))
		if call, parsed := formula.(*sql.Call); parsed {
			*c = *call
		}
		return true
	}

	if err := j.rewrite(t, func(q *sql.Query) { sql.Walk(q, inline) }); err != nil {
		t.Skipped = distanceFunction + " cannot be translated: " + err.Error()
	}
}
