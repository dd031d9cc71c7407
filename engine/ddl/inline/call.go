package inline

import (
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/sql"
)

// expansion holds the state of expanding the calls in one query or function body.
type expansion struct {
	*Expander
	parts int // the number of syntax tree parts created so far, which MaxExpansion limits
}

// expand returns a copy of n in which each call of a declared function is replaced by the function's body, and each
// view by its query. It reports errors by panicking; see fail.
func (x *Expander) expand(n sql.Node) sql.Node {
	var read []string
	for _, c := range x.callsIn(n) {
		read = append(read, x.templateFor(c).tables...)
	}
	for _, use := range x.viewsIn(n) {
		read = append(read, x.viewTemplateFor(use).tables...)
	}

	x.checkAliases(n)

	n = copyOf(copier{}, n)
	renameCTEs(n, read)
	x.nameColumns(n)

	e := &expansion{Expander: x}
	n = e.replaceViews(Replace(n, e.replace))
	// Only expressions were replaced, so a remaining call is used as a table in FROM.
	if left := x.callsIn(n); len(left) > 0 {
		fail(left[0].Pos, "NOT_A_TABLE_FUNCTION", "42887", "%s returns one value, not rows; call it in the select list", left[0].Name)
	}
	return n
}

// checkAliases rejects a select-list alias as an argument that the function uses in a subquery. In QUALIFY and ORDER BY
// an alias hides an input column of the same name, but the subquery would read that column.
func (x *Expander) checkAliases(n sql.Node) {
	for _, q := range all[*sql.Query](n) {
		if s, ok := q.Body.(*sql.Select); ok {
			for _, key := range q.OrderBy {
				x.checkAliasesIn(key.Expr, s)
			}
		}
	}

	for _, s := range all[*sql.Select](n) {
		if s.Qualify != nil {
			x.checkAliasesIn(s.Qualify, s)
		}
	}
}

func (x *Expander) checkAliasesIn(clause sql.Expr, s *sql.Select) {
	for _, c := range x.callsIn(clause) {
		t := x.templateFor(c)
		for i, arg := range t.matchArguments(c) {
			if arg == nil || !t.inSubquery[i] {
				continue
			}

			for _, id := range all[*sql.Ident](arg) {
				if slices.ContainsFunc(s.Items, func(item sql.SelectItem) bool { return strings.EqualFold(item.Alias, id.Parts[0]) }) {
					fail(id.Pos, "UNSUPPORTED_FEATURE", "0A000",
						"the alias %s cannot be the argument %s of %s, which uses it in a subquery; "+
							"compute it in a subquery in FROM",
						id.Parts[0], t.Parameters[i].Name, t.Name)
				}
			}
		}
	}
}

// nameColumns adds aliases so that result columns keep their names through the expansion. A column without AS is named
// after the text of its expression.
func (x *Expander) nameColumns(n sql.Node) {
	for _, s := range all[*sql.Select](n) {
		for i := range s.Items {
			item := &s.Items[i]
			if item.Alias != "" || len(item.Aliases) > 0 {
				continue
			}
			switch e := item.Expr.(type) {
			case *sql.Ident, *sql.Field, *sql.Star:
				continue
			case *sql.Call:
				if namesItsColumns(e) {
					continue
				}
			}

			if name := strings.Join(strings.Fields(item.Text), " "); name != sql.Format(item.Expr) || x.Calls(item.Expr) {
				item.Alias = name
			}
		}
	}
}

// templateFor returns the template of the declared function that c calls. It fails if the function is invalid or
// recursive, or if calls are nested too deeply.
func (x *Expander) templateFor(c *sql.Call) *template {
	f, err := x.Find(c.Name)
	if err != nil {
		failWith(c.Pos, err)
	}
	x.checkNesting(f.declaration(), c.Pos)

	t := x.compiled(f)
	x.failIfInvalid(f.declaration(), t.err, c.Pos)
	return t
}

// count adds parts to the size of the expansion, which the use of a declaration at pos has caused.
func (e *expansion) count(parts int, name string, pos sql.Pos) {
	const stepsPerPart = 4 // the copy and its origins stay in memory until the planning ends
	if !e.Budget.Spend(stepsPerPart * parts) {
		failWith(pos, e.Budget.Err())
	}

	e.parts += parts
	if e.parts > MaxExpansion {
		fail(pos, "QUERY_TOO_LARGE", "54000", "with this use of %s, the functions and views expand to more than the limit "+
			"MaxExpansion = %d parts; compute a repeated argument in a subquery, or use fewer of them", name, MaxExpansion)
	}
}

// replace returns the expansion of a call, and nil for any other expression.
func (e *expansion) replace(n sql.Expr) sql.Expr {
	c, ok := n.(*sql.Call)
	if !ok {
		return nil
	}
	if f, _ := e.Find(c.Name); f == nil {
		return nil
	}
	if c.Distinct || c.Filter != nil || c.Over != nil || c.Within != nil || c.Nulls != "" {
		fail(c.Pos, "INVALID_SQL_SYNTAX.FUNCTION_WITH_UNSUPPORTED_SYNTAX", "42000",
			"%s is not an aggregate function, so it takes no DISTINCT, FILTER, OVER or WITHIN GROUP", c.Name)
	}

	t := e.templateFor(c)
	inBody := func(at sql.Pos) sql.Pos { return e.position(origin{t.declaration(), at, c.Pos}) }
	count := func(parts int) { e.count(parts, c.Name, c.Pos) }

	// Expand each argument, or copy its default, and cast it to the type of the parameter.
	args := t.matchArguments(c)
	for i, arg := range args {
		if arg == nil {
			arg = copyOf(copier{move: inBody, count: count}, t.defaults[i])
		} else {
			e.checkArgument(t, i, arg)
			arg = Replace(arg, e.replace)
		}
		args[i] = e.castTo(arg, t.Parameters[i].Type, inBody(t.Parameters[i].Pos), "the argument "+t.Parameters[i].Name+" of "+t.Name)
	}

	// Substitute the arguments last, so that the renaming in avoidCapture does not touch them.
	body := copyOf(copier{move: inBody, count: count}, t.body)
	t.avoidCapture(body, args)
	return Replace(body, func(n sql.Expr) sql.Expr {
		if i, ok := parameterOf(n); ok {
			return copyOf(copier{count: count}, args[i])
		}
		return nil
	})
}

// matchArguments returns the arguments of a call in the order of the parameters. A nil element stands for the default.
func (t *template) matchArguments(c *sql.Call) []sql.Expr {
	args := make([]sql.Expr, len(t.Parameters))
	byName := false
	for i, arg := range c.Args {
		named, isNamed := arg.(*sql.NamedArg)
		switch {
		case isNamed:
			byName = true
			i = t.parameter(named.Name)
			arg = named.Value
			if i < 0 {
				fail(named.Pos, "UNRECOGNIZED_PARAMETER_NAME", "4274K", "there is no parameter %s in %s", named.Name, t.Signature())
			}
			if args[i] != nil {
				fail(named.Pos, "DUPLICATE_ROUTINE_PARAMETER_ASSIGNMENT", "4274K",
					"the parameter %s of %s is given twice", named.Name, t.Name)
			}
		case byName:
			fail(arg.Position(), "UNEXPECTED_POSITIONAL_ARGUMENT", "4274K",
				"this argument of %s follows a named one; name it too, or put it first", t.Name)
		case i >= len(args):
			fail(c.Pos, "WRONG_NUM_ARGS.WITHOUT_SUGGESTION", "42605", "too many arguments for %s", t.Signature())
		}
		args[i] = arg
	}

	for i, p := range t.Parameters {
		if args[i] == nil && p.Default == nil {
			fail(c.Pos, "REQUIRED_PARAMETER_NOT_FOUND", "4274K", "the argument %s is missing in this call of %s", p.Name, t.Signature())
		}
	}
	return args
}

// checkArgument rejects an argument that is not a value. It also rejects an aggregate that the caller's query would not
// compute, because the function uses the argument in a subquery or not at all.
func (x *Expander) checkArgument(t *template, i int, arg sql.Expr) {
	switch arg.(type) {
	case *sql.Star, *sql.Lambda, *sql.Alias:
		fail(arg.Position(), "INVALID_PARAMETER_VALUE", "22023", "the argument %s of %s must be a value", t.Parameters[i].Name, t.Name)
	}

	if c := x.findMultiRowCall(arg); c != nil && (t.inSubquery[i] || !t.used[i]) {
		fail(c.Pos, "UNSUPPORTED_FEATURE", "0A000", "%s cannot be the argument %s of %s, which uses it in a subquery or not at all; "+
			"compute it in a subquery in FROM", c.Name, t.Parameters[i].Name, t.Name)
	}
}

// castTo casts an expression to a type, unless it is such a cast already. The analyser recognizes two kinds of
// expression by their syntax, so these get no cast: conditions, which it splits at AND, and window_time, which carries
// event time. See sql.Cast for of.
func (x *Expander) castTo(e sql.Expr, to sql.TypeName, pos sql.Pos, of string) sql.Expr {
	if to.Type.Kind == column.Boolean && isCondition(e) {
		return e
	}
	if c, ok := e.(*sql.Call); ok && c.Name == "window_time" && to.Type.Kind == column.Timestamp {
		return e
	}
	if cast, ok := e.(*sql.Cast); ok && cast.Type.Type.Equal(to.Type) {
		return e
	}
	if x.Lenient {
		of = ""
	}
	return &sql.Cast{Pos: pos, X: e, Type: to, Of: of}
}

// isCondition reports whether the syntax of e alone shows that it is a BOOLEAN.
func isCondition(e sql.Expr) bool {
	switch e := e.(type) {
	case *sql.Binary:
		return slices.Contains([]string{"and", "or", "=", "<=>", "<>", "<", "<=", ">", ">="}, e.Op)
	case *sql.Unary:
		return e.Op == "not"
	case *sql.IsNull, *sql.IsBool, *sql.IsDistinct, *sql.Between, *sql.InList, *sql.InQuery, *sql.Like, *sql.Exists:
		return true
	}
	return false
}
