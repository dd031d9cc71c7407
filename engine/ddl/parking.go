package ddl

import (
	"github.com/zeebo/xxh3"

	"signalbox/engine/analyze"
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
)

// ParkedWhen is the option of a stream that gives the condition under which an agent's silence counts as parked.
const ParkedWhen = "parked_when"

// Condition is a predicate on one reading. The zero value means that there is no condition.
type Condition struct {
	Expr expr.Expr // over the columns of the stream
	ID   uint64    // a hash of its text
}

// parkedWhen compiles the option ParkedWhen of the stream r.
func (s *State) parkedWhen(o sql.Option, r *Relation) (Condition, error) {
	invalid := func(why any) (Condition, error) {
		return Condition{}, Errorf(o.ValuePos, "INVALID_OPTION",
			"%s must be a condition on the columns of one reading, such as 'NOT ignition': %v", ParkedWhen, why)
	}

	if _, err := sql.ParseExpr(o.Value); err != nil {
		return invalid(withoutPosition(err))
	}

	// The analyser takes only queries, so wrap the condition in one. The newline ends a trailing comment.
	st, err := sql.ParseSelect("SELECT (" + o.Value + "\n) AS parked FROM STREAM " + sql.QuoteName(r.Name))
	if err != nil {
		return invalid(withoutPosition(err))
	}

	var known Catalog
	known.Add(r)
	q, err := analyze.Query(st, &known, analyze.Options{Live: true, Level: s.Level, Budget: s.budget})
	if err != nil {
		return invalid(withoutPosition(err))
	}

	project, simple := q.Root.(*plan.Project)
	if simple {
		_, simple = project.Input.(*plan.Scan)
	}
	switch {
	case !simple || q.Clock != nil:
		return invalid("it cannot use aggregates, OVER, subqueries or now()")
	case project.Exprs[0].Type().Kind != column.Boolean:
		return invalid("its type is " + project.Exprs[0].Type().String())
	}

	return Condition{Expr: project.Exprs[0], ID: xxh3.HashString(o.Value)}, nil
}
