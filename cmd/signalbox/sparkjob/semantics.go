package sparkjob

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"signalbox/engine"
	"signalbox/engine/analyze"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
	"signalbox/internal/civil"
)

// catalog has the declarations so far, by lower-case name.
type catalog map[string]engine.TableInfo

func (c catalog) Names() []string { return slices.Sorted(maps.Keys(c)) }

func (c catalog) Relation(name string) (analyze.Relation, bool) {
	t, ok := c[strings.ToLower(name)]
	return analyze.Relation{Schema: t.Schema, Stream: t.Kind != ddl.KindStatic, Changelog: t.Changelog, Key: t.Entity}, ok
}

// declare plans a statement as the cluster does.
func (j *Job) declare(st sql.Statement) error {
	if j.engine == nil {
		j.engine = engine.New(engine.Options{DefaultLateness: civil.Day})
		j.catalog = catalog{}
	}
	err := j.engine.Execute(st.SQL())
	for _, t := range j.engine.Tables() {
		j.catalog[strings.ToLower(t.Name)] = t
	}
	return err
}

// analyze checks that text is a valid query in the output mode of t. If ordered is not nil, it is called for each
// aggregate that the analyser orders by event time.
func (j *Job) analyze(t *Table, text string, ordered func(analyze.Ordered)) error {
	mode := j.catalog[strings.ToLower(t.Name)].Options.Mode
	_, err := j.plan(text, analyze.Options{Mode: mode, Ordered: ordered})
	return err
}

func (j *Job) plan(text string, opt analyze.Options) (*plan.Query, error) {
	q, err := sql.ParseSelect(text)
	if err != nil {
		return nil, err
	}
	opt.Live = true
	opt.Text = text
	return analyze.Query(q, j.catalog, opt)
}

// orderByEventTime rewrites first and last, for which Spark promises no order, as min_by and max_by over the event
// time.
func (j *Job) orderByEventTime(t *Table) error {
	edits := map[sql.CallText]string{}
	err := j.analyze(t, t.SQL, func(o analyze.Ordered) {
		c, found := sql.LocateCall(t.SQL, o.Pos)
		if !found || o.Column == "" {
			t.Skipped = "first and last need the event time as a named column"
			return
		}

		time := quote(o.Column)
		if o.Table != "" {
			time = quote(o.Table) + "." + time
		}
		if o.IgnoreNulls {
			time = fmt.Sprintf("if((%s) IS NULL, NULL, %s)", c.Argument, time)
		}
		edits[c] = fmt.Sprintf("%s(%s, %s)", o.Function, c.Argument, time)
	})

	// Apply the edits from the end, so that the remaining offsets stay valid.
	for _, c := range slices.SortedFunc(maps.Keys(edits), func(a, b sql.CallText) int { return b.Start - a.Start }) {
		t.SQL = t.SQL[:c.Start] + edits[c] + t.SQL[c.End:]
	}
	return err
}

// skipRejected filters out the rows that the cluster rejects for a division by zero or a failed cast. A guard is a
// condition that excludes such rows. Guards that would make the query invalid are left out.
func (j *Job) skipRejected(t *Table) {
	guards, _ := sql.Guards(t.SQL) // pipe syntax has none; the job then warns of such rows
	guards = slices.DeleteFunc(guards, func(g sql.Guard) bool { return j.analyze(t, withGuards(t.SQL, g), nil) != nil })
	t.SQL = withGuards(t.SQL, guards...)
}

// withGuards returns text with the condition of each guard added to its WHERE clause. A guard with an empty range marks
// the place where that clause has to be created. For example, with the guards g1 and g2, WHERE x becomes WHERE g1 AND
// g2 AND (x), and a missing clause becomes WHERE true AND g1 AND g2.
func withGuards(text string, guards ...sql.Guard) string {
	inserts := map[int]string{}
	for i, g := range guards {
		last := i+1 == len(guards) || guards[i+1].Start != g.Start
		switch {
		case g.Start == g.End:
			inserts[g.Start] = cmp.Or(inserts[g.Start], " WHERE true") + " AND " + g.Condition
		case last:
			inserts[g.Start] += g.Condition + " AND ("
			inserts[g.End] = ")"
		default:
			inserts[g.Start] += g.Condition + " AND "
		}
	}

	for _, at := range slices.Backward(slices.Sorted(maps.Keys(inserts))) {
		text = text[:at] + inserts[at] + text[at:]
	}
	return text
}

// deriveDateBounds determines whether a date range of a table can be computed alone. It sets t.Time, t.MarginDays and
// t.Unbounded.
func (j *Job) deriveDateBounds(t *Table) {
	info := j.catalog[strings.ToLower(t.Name)]
	for n := range plan.All(info.Plan) {
		t.Unbounded = cmp.Or(t.Unbounded, whyUnbounded(n))

		s, isScan := n.(*plan.Scan)
		i := slices.IndexFunc(j.Tables, func(x Table) bool { return isScan && strings.EqualFold(x.Name, s.Table) })
		if i < 0 {
			continue
		}

		t.MarginDays = max(t.MarginDays, j.Tables[i].MarginDays)
		if !s.Stream || j.Tables[i].Unbounded != "" {
			t.Unbounded = cmp.Or(t.Unbounded, "it reads all of "+s.Table)
		}
	}

	t.MarginDays += (span(info.Plan) + civil.Day - 1) / civil.Day
	t.Time = info.Time
	if i := ddl.Ordinal(info.Schema, t.Time); i < 0 || info.Schema.Fields[i].Type.Kind != column.Timestamp {
		t.Unbounded = cmp.Or(t.Unbounded, "no TIMESTAMP column has the event time of its rows")
	}
}

// span returns an upper bound for the time between the readings that contribute to one row, in µs.
func span(root plan.Node) (total int64) {
	for n := range plan.All(root) {
		if w, ok := n.(*plan.TimeAssign); ok {
			total += w.Size
		}
		if a, ok := n.(*plan.Aggregate); ok && a.Computed {
			period := plan.Period(a)
			if period >= 28*civil.Day { // Period does not tell months from years
				period = 366 * civil.Day
			}
			total += period + civil.Day // for the time zone
		}
	}
	return total
}

// whyUnbounded returns the reason why a row of an operator may depend on readings of any date, or "" if it cannot.
func whyUnbounded(n plan.Node) string {
	if !plan.IsStreaming(n) {
		return ""
	}
	switch n := n.(type) {
	case *plan.Scan, *plan.Filter, *plan.Project, *plan.Explode, *plan.Union:
	case *plan.Watermark:
		if n.Expr != nil || n.Time != n.Input.Schema().Time {
			return "its event time is not that of its input"
		}
	case *plan.TimeAssign:
		if _, plain := expr.ColumnOrdinal(n.Time); n.Gap != nil || !plain {
			return "it has sessions, or windows over a computed time"
		}
	case *plan.Aggregate:
		if n.EventKey < 0 {
			return "it aggregates over all time"
		}
	case *plan.Join:
		if plan.IsStreaming(n.Left) && plan.IsStreaming(n.Right) {
			return "it joins two streams"
		}
	default:
		return "it has OVER, DEDUP or a ranking, so its rows depend on others"
	}
	return ""
}
