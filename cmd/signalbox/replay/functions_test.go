package replay

import (
	"bytes"
	"fmt"
	"math/rand"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"signalbox/deploy/dev/cookbook"
	"signalbox/engine/agg"
	"signalbox/engine/analyze"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
)

// Moving a random part of a recipe into a function changes neither its plans nor its rows.
func TestFunctionsInPlaceOfExpressions(t *testing.T) {
	random := rand.New(rand.NewSource(1))
	replaced := 0
	for _, r := range queryRecipes(t) {
		statements, errs := sql.ParseScript(r.query)
		if len(errs) > 0 {
			continue
		}
		var script string
		var parts []string
		for _, st := range statements {
			script += sql.Format(st) + ";\n"
			parts = append(parts, scalarParts(st)...)
		}

		plans, err := r.plans(script)
		if err != nil { // the recipe shows an error
			continue
		}
		rows := r.rows(t, script)

		random.Shuffle(len(parts), func(i, j int) { parts[i], parts[j] = parts[j], parts[i] })
		for _, part := range parts[:min(len(parts), 4)] {
			edited, ok := r.withFunction(script, part, plans)
			if !ok {
				continue
			}
			replaced++

			if got, err := r.plans(edited); err != nil || !samePlans(got, plans) {
				t.Errorf("%s\n%s\nhas another plan: %v", r.question, edited, err)
			} else if got := r.rows(t, edited); got != rows {
				t.Errorf("%s\n%s\ngot\n%s\nwant\n%s", r.question, edited, got, rows)
			}
		}
	}
	if replaced < 100 {
		t.Errorf("only %d expressions were replaced", replaced)
	}
	t.Logf("%d expressions were replaced", replaced)
}

func queryRecipes(t *testing.T) (all []recipe) {
	for _, q := range cookbook.Queries(t) {
		all = append(all, queryRecipe(q))
	}
	for _, path := range cookbook.Glob(t, "alerts/*/pipeline.sql") {
		all = append(all, alertRecipe(t, cookbook.Files(t, "alerts/"+filepath.Base(filepath.Dir(path)))))
	}
	return all
}

// scalarParts lists the expressions of a statement that can be the body of a function.
func scalarParts(st sql.Statement) (parts []string) {
	notScalar := regexp.MustCompile(`^(window|session_window|window_time|grouping.*|.*explode.*|inline.*|stack|json_tuple|range)$`)
	isScalar := func(e sql.Node) bool {
		scalar := true
		sql.Walk(e, func(n sql.Node) bool {
			switch n := n.(type) {
			case *sql.Query, *sql.Lambda, *sql.Star:
				scalar = false
			case *sql.Call:
				scalar = scalar && n.Over == nil && !agg.Exists(n.Name) && !notScalar.MatchString(n.Name)
			}
			return scalar
		})
		return scalar
	}

	sql.Walk(st, func(n sql.Node) bool {
		switch n.(type) {
		case *sql.Binary, *sql.Unary, *sql.Call, *sql.Case, *sql.Cast, *sql.Between, *sql.IsNull, *sql.InList:
			if isScalar(n) {
				parts = append(parts, sql.Format(n))
			}
		}
		return true
	})
	return parts
}

// withFunction replaces an expression by a function of its columns. The type of a column is the one to which it can be
// cast without changing the plan; if there is none among the common ones, the result is false.
func (r *recipe) withFunction(script, part string, plans []*plan.Query) (string, bool) {
	keepsPlans := func(other string) bool {
		got, err := r.plans(strings.ReplaceAll(script, part, other))
		return err == nil && samePlans(got, plans)
	}
	if !keepsPlans("(" + part + ")") { // the text also occurs as a piece of something else
		return "", false
	}

	body, _ := sql.ParseExpr(part)
	var columns []*sql.Ident
	sql.Walk(body, func(n sql.Node) bool {
		if id, ok := n.(*sql.Ident); ok {
			columns = append(columns, id)
		}
		return true
	})

	args := make([]string, len(columns))
	for i, id := range columns {
		args[i] = sql.Format(id)
		id.Parts = []string{fmt.Sprintf("p%d_", i)}
	}

	var params []string
	types := []string{"DOUBLE", "BIGINT", "STRING", "TIMESTAMP", "BOOLEAN", "INT", "DATE"}
	for i := range args {
		found := slices.IndexFunc(types, func(typ string) bool {
			text := strings.Replace(sql.Format(body), columns[i].Parts[0], "CAST("+args[i]+" AS "+typ+")", 1)
			for j, arg := range args {
				text = strings.Replace(text, columns[j].Parts[0], arg, 1)
			}
			return keepsPlans("(" + text + ")")
		})
		if found < 0 {
			return "", false
		}
		params = append(params, columns[i].Parts[0]+" "+types[found])
	}

	function := "CREATE FUNCTION moved(" + strings.Join(params, ", ") + ") RETURN " + sql.Format(body) + ";\n"
	return function + strings.ReplaceAll(script, part, "moved("+strings.Join(args, ", ")+")"), true
}

// plans are those of the tables that a script needs, and of its last SELECT.
func (r *recipe) plans(script string) (plans []*plan.Query, err error) {
	var out bytes.Buffer
	x := &run{opt: r.options("", 1), stdout: &out, stderr: &out}
	x.opt.Query.Text = script
	if err := x.prepare(); err != nil {
		return nil, err
	}

	for _, table := range x.eng.Tables() {
		if table.Plan != nil {
			plans = append(plans, &plan.Query{Root: table.Plan})
		}
	}
	if x.bounded == nil {
		return plans, nil
	}
	q, err := analyze.Query(x.bounded, x.catalog(), analyze.Options{})
	return append(plans, q), err
}

func samePlans(a, b []*plan.Query) bool {
	return slices.EqualFunc(a, b, func(x, y *plan.Query) bool { return plan.MeaningOf(x.Root).Same(plan.MeaningOf(y.Root)) })
}

// rows leaves out the header, because a column without AS is named after its text.
func (r *recipe) rows(t *testing.T, script string) string {
	opt := r.options(r.readings, 1)
	opt.Query.Text = script
	opt.Format = "csv"

	var out, notes bytes.Buffer
	if err := Run(t.Context(), opt, &out, &notes); err != nil {
		return "fails"
	}
	_, rows, _ := strings.Cut(out.String(), "\n")
	return rows
}
