package ddl

import (
	"fmt"
	"strings"

	"signalbox/engine/alert"
	"signalbox/engine/analyze"
	"signalbox/engine/column"
	"signalbox/engine/ddl/inline"
	"signalbox/engine/sql"
)

// RuleSQL has the fields of a rule that are SQL, and so may call functions.
type RuleSQL struct{ From, Time, Expr, Resolve, Value string }

func sqlOf(r alert.Rule) RuleSQL { return RuleSQL{r.From, r.Time, r.Expr, r.Resolve, r.Value} }

// AsWritten returns the rule as its author wrote it, with function calls not expanded.
func (r *Rule) AsWritten() alert.Rule {
	out := r.Rule
	if w := r.Written; w != (RuleSQL{}) {
		out.From = w.From
		out.Time = w.Time
		out.Expr = w.Expr
		out.Resolve = w.Resolve
		out.Value = w.Value
	}
	return out
}

// expandRule expands the calls in a rule with the functions as they are after the change. It returns r itself if
// nothing differs.
func (p *planner) expandRule(r *Rule) (*Rule, error) {
	written := r.AsWritten()
	out := *r
	out.Rule = written

	// A syntax error is left for alert.Rule.Validate to report.
	if from, err := sql.ParseRelation(out.From); err == nil && p.expander.Calls(from) {
		if from, err = inline.Expand(p.expander, from); err != nil {
			return nil, keyError("from", err)
		}
		out.From = strings.TrimSpace(sql.Format(from))
	}

	for _, key := range []struct {
		name string
		text *string
	}{{"time", &out.Time}, {"expr", &out.Expr}, {"resolve", &out.Resolve}, {"value", &out.Value}} {
		text, err := p.expandExpression(*key.text, out.From)
		if err != nil {
			return nil, keyError(key.name, err)
		}
		*key.text = text
	}

	if sqlOf(out.Rule) == sqlOf(r.Rule) {
		return r, nil
	}
	out.Written = sqlOf(written)
	return &out, nil
}

// keyError prefixes an error with the YAML key of the rule that contains it.
func keyError(key string, err error) error {
	if isBroken(err) {
		return err
	}
	return fmt.Errorf("%s: %w", key, withoutPosition(err))
}

// expandExpression expands an expression over the rows of from, which may be empty if they are not known. A text without
// calls, or with a syntax error, is returned as it is.
func (p *planner) expandExpression(text, from string) (string, error) {
	e, err := sql.ParseExpr(text)
	if err != nil || !p.expander.Calls(e) {
		return text, nil //nolint:nilerr // whoever uses the text reports it
	}
	if e, err = inline.Expand(p.expander, e); err != nil {
		return "", err
	}

	// An error in a function's body, which has a negative line, can be located only while the tree still has its
	// positions.
	if _, err := p.typeOver(e, from); err != nil {
		if line, _ := analyze.Position(err); line < 0 {
			return "", p.expander.Locate(err)
		}
	}
	return sql.Format(p.withoutRedundantCasts(e, from)), nil
}

// withoutRedundantCasts removes the casts of columns to their own type that an expansion has inserted. They would hide the
// column name by which a rule finds its value and its limit, and with them the unit for its notifications.
func (p *planner) withoutRedundantCasts(e sql.Expr, from string) sql.Expr {
	types := map[string]column.Type{}
	return inline.Replace(e, func(e sql.Expr) sql.Expr {
		switch e := e.(type) {
		case *sql.Lambda, *sql.ScalarSubquery, *sql.Exists, *sql.InQuery: // names may mean something else there
			return e
		case *sql.Cast:
			id, isColumn := e.X.(*sql.Ident)
			if !isColumn || e.Line >= 0 { // Only a cast from an expansion has a negative line.
				return nil
			}

			name := sql.Format(id)
			if _, known := types[name]; !known {
				types[name], _ = p.typeOver(id, from) // an unknown column keeps its cast
			}
			if types[name].Equal(e.Type.Type) {
				return id
			}
		}
		return nil
	})
}

// typeOver returns the type of an expression over the rows of a FROM clause.
func (p *planner) typeOver(e sql.Expr, from string) (column.Type, error) {
	rows, err := sql.ParseRelation(from)
	if err != nil {
		return column.Type{}, err
	}

	s := &sql.Select{Items: []sql.SelectItem{{Expr: e, Alias: "result"}}, From: rows}
	q, err := analyze.Query(&sql.Query{Body: s}, p.withOptionalColumns(p),
		analyze.Options{Streaming: true, Live: true, Level: p.Level, Budget: p.budget})
	if err != nil {
		return column.Type{}, err
	}
	return q.Root.Schema().Fields[0].Type, nil
}
