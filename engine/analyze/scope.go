package analyze

import (
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
	"signalbox/internal/lists"
)

// attr is one column of a relation while names are resolved.
type attr struct {
	table string // alias or name of the table that it comes from, or ""
	name  string
	typ   column.Type

	// event is set if the column carries watermarked event time.
	event bool
	// ownWindow is set for the time window that this query creates. An input column of the same name takes precedence.
	ownWindow bool
	// hidden is set if the column is not part of *, and can be named only with its table, if at all.
	hidden bool
	// optional is set if the column yields its unqualified name to other columns. See Relation.OptionalFrom.
	optional bool
}

// rel is an operator with the names of its columns.
type rel struct {
	node  plan.Node
	attrs []attr
	delay int64 // the delay of the watermark below in µs, if there is one

	index *nameIndex // see named
}

// nameIndex has the ordinals of a rel's columns by sql.FoldName.
type nameIndex struct {
	of       *rel // a copy of the rel needs its own index
	size     int  // the columns that it covers; more may be appended
	ordinals map[string][]int
}

// named returns the ordinals of the columns with a name, ignoring case. A column must not be renamed after the first call.
func (r *rel) named(name string) []int {
	if r.index == nil || r.index.of != r {
		r.index = &nameIndex{of: r, ordinals: map[string][]int{}}
	}
	for x := r.index; x.size < len(r.attrs); x.size++ {
		key := sql.FoldName(r.attrs[x.size].name)
		x.ordinals[key] = append(x.ordinals[key], x.size)
	}
	return r.index.ordinals[sql.FoldName(name)]
}

func newRel(n plan.Node, table string) *rel {
	r := &rel{node: n}
	s := n.Schema()
	for _, f := range s.Fields {
		r.attrs = append(r.attrs, attr{table: table, name: f.Name, typ: f.Type})
	}
	return r
}

func (r *rel) width() int { return len(r.attrs) }

// over returns the relation for n, an operator over r that keeps its columns.
func (r *rel) over(n plan.Node) *rel { return &rel{node: n, attrs: r.attrs, delay: r.delay} }

// with returns a copy of r's columns with more appended. The caller must set the node of the result.
func (r *rel) with(more ...attr) *rel {
	return &rel{attrs: slices.Concat(r.attrs, more), delay: r.delay}
}

// project computes columns over the relation.
func (r *rel) project(exprs []expr.Expr, attrs []attr) *rel {
	out := &rel{attrs: attrs, delay: r.delay}
	out.node = &plan.Project{Input: r.node, Exprs: exprs, Out: out.schema(projectedTime(r.node, exprs))}
	return out
}

// columns returns a reference to each column.
func (r *rel) columns() []expr.Expr {
	out := make([]expr.Expr, len(r.attrs))
	for i := range out {
		out[i] = r.column(i)
	}
	return out
}

// column returns a reference to column i.
func (r *rel) column(i int) expr.Expr { return expr.NewColumn(i, r.attrs[i].name, r.attrs[i].typ) }

// fields returns the names and types of the columns.
func (r *rel) fields() []column.Field {
	return lists.Map(r.attrs, func(a attr) column.Field { return column.Field{Name: a.name, Type: a.typ} })
}

// schema builds the schema of an operator with these columns. Its Time is the watermarked event time if there is one,
// and otherwise the given ordinal.
func (r *rel) schema(time int) *column.Schema {
	if at := r.eventColumn(); at >= 0 {
		time = at
	}
	return &column.Schema{Fields: r.fields(), Time: time}
}

// eventColumn returns the ordinal of the first column with watermarked event time, or -1.
func (r *rel) eventColumn() int {
	return slices.IndexFunc(r.attrs, func(a attr) bool { return a.event })
}

// renamed gives all columns a table alias, and new names when names are given.
func (r *rel) renamed(alias *sql.TableAlias) *rel {
	if alias == nil {
		return r
	}

	out := r.with()
	out.node = r.node
	visible := 0
	for i := range out.attrs {
		if out.attrs[i].hidden {
			out.attrs[i].table = "" // not reachable through the new name
			continue
		}
		if visible < len(alias.Columns) {
			out.attrs[i].name = alias.Columns[visible]
		}
		out.attrs[i].table = alias.Name
		visible++
	}

	// Another system's window clause, such as INTERVAL(x) after a table name, is parsed as an alias with columns.
	if low := strings.ToLower(alias.Name); len(alias.Columns) > 0 && (strings.HasSuffix(low, "_window") || low == "interval") {
		panic(fail(alias.Pos, "UNSUPPORTED_FEATURE", "0A000", "there is no %s(…) after a table name; write GROUP BY "+
			"window(time, '1 minute'), or for one that begins and ends with a condition %s", alias.Name, numberGroupsHint))
	}
	if len(alias.Columns) > 0 && len(alias.Columns) != visible {
		panic(fail(alias.Pos, "ASSIGNMENT_ARITY_MISMATCH", "42802",
			"%s names %d columns, but the relation has %d", alias.Name, len(alias.Columns), visible))
	}
	return out
}

// lookup finds the columns that a dotted name may refer to. It returns their ordinals, and how many parts of the name
// it used. The remaining parts are fields of a struct.
func (r *rel) lookup(parts []string) (found []int, used int) {
	// The longest qualifier wins: a.b is column b of table a before field b of column a.
	for n := len(parts) - 1; n >= 1; n-- {
		table := strings.Join(parts[:n], ".")
		for _, i := range r.named(parts[n]) {
			if a := r.attrs[i]; a.table != "" && sameTable(a.table, table) {
				found = append(found, i)
			}
		}
		if len(found) > 0 {
			return found, n + 1
		}
	}

	for _, i := range r.named(parts[0]) {
		a := r.attrs[i]
		matches := !a.hidden && a.name != ""
		shadowed := a.ownWindow && len(found) > 0
		if matches && !shadowed {
			found = append(found, i)
		}
	}

	optional := func(i int) bool { return r.attrs[i].optional }
	if slices.ContainsFunc(found, func(i int) bool { return !optional(i) }) {
		found = slices.DeleteFunc(found, optional)
	}
	return found, 1
}

// sameTable compares table names case-insensitively. want may be just the last part of a dotted name.
func sameTable(have, want string) bool {
	if strings.EqualFold(have, want) {
		return true
	}
	dot := strings.LastIndexByte(have, '.')
	return dot >= 0 && strings.EqualFold(have[dot+1:], want)
}

// candidates lists the names of the visible columns, for suggestions in error messages.
func (r *rel) candidates() []string {
	var out []string
	for _, a := range r.attrs {
		if a.hidden || a.name == "" {
			continue
		}
		if a.table != "" {
			out = append(out, a.table+"."+a.name)
			continue
		}
		out = append(out, a.name)
	}
	return out
}

// fieldPath follows struct fields (and keys of maps) from an expression.
func fieldPath(pos sql.Pos, e expr.Expr, path []string) expr.Expr {
	for _, name := range path {
		e = field(pos, e, name)
	}
	return e
}

// field binds e.name. That is a field of a struct, the same field of every element of an array, or a key of a map.
func field(pos sql.Pos, e expr.Expr, name string) expr.Expr {
	t := e.Type()
	switch t.Kind {
	case column.Struct:
		i := fieldOrdinal(pos, t, name)
		return expr.NewField(e, i)
	case column.Map:
		return checked(pos)(expr.Index(e, expr.NewLiteral(column.Of(column.String), column.Str(name))))
	case column.Array:
		if t.Elem.Kind == column.Struct {
			i := fieldOrdinal(pos, *t.Elem, name)
			elem := expr.NewLambdaVar("element", *t.Elem)
			return checked(pos)(expr.Call("transform", e, expr.NewLambda([]expr.Expr{elem}, expr.NewField(elem, i))))
		}
	}
	panic(fail(pos, "INVALID_EXTRACT_BASE_FIELD_TYPE", "42000",
		"cannot take `%s` out of a value of type %s: only structs, maps and arrays of structs have fields", name, t))
}

func fieldOrdinal(pos sql.Pos, t column.Type, name string) int {
	found := -1
	names := []string{}
	for i, f := range t.Fields {
		names = append(names, f.Name)
		if !strings.EqualFold(f.Name, name) {
			continue
		}
		if found >= 0 {
			panic(fail(pos, "AMBIGUOUS_REFERENCE_TO_FIELDS", "42000", "the struct has more than one field `%s`", name))
		}
		found = i
	}

	if found < 0 {
		panic(fail(pos, "FIELD_NOT_FOUND", "42704", "there is no field `%s` in %s; did you mean one of %s?",
			name, t, quoted(nearest(name, names, maxSuggestions))))
	}
	return found
}

// visible drops the hidden columns of a finished query.
func (r *rel) visible() *rel {
	var exprs []expr.Expr
	var attrs []attr
	for i, a := range r.attrs {
		if !a.hidden {
			exprs = append(exprs, r.column(i))
			attrs = append(attrs, a)
		}
	}

	if len(exprs) == len(r.attrs) {
		return r
	}
	return r.project(exprs, attrs)
}

// projectedTime returns the ordinal at which a projection passes on the event time of its input, or -1.
func projectedTime(in plan.Node, exprs []expr.Expr) int {
	t := in.Schema().Time
	return slices.IndexFunc(exprs, func(e expr.Expr) bool {
		o, ok := expr.ColumnOrdinal(e)
		return ok && o == t
	})
}

func ambiguous(e *sql.Ident, r *rel, found []int) error {
	names := lists.Map(found, func(i int) string { return r.attrs[i].table + "." + r.attrs[i].name })
	return fail(e.Pos, "AMBIGUOUS_REFERENCE", "42704", "`%s` is ambiguous between %s; qualify it with its table",
		strings.Join(e.Parts, "."), quoted(names))
}

// widened casts the columns of a relation to the given types.
func widened(pos sql.Pos, r *rel, types []column.Type) *rel {
	same := true
	exprs := r.columns()
	attrs := slices.Clone(r.attrs)
	for i := range exprs {
		if r.attrs[i].typ.Equal(types[i]) {
			continue
		}
		same = false
		exprs[i] = checked(pos)(expr.ImplicitCast(exprs[i], types[i]))
		attrs[i].typ = types[i]
		attrs[i].event = false
	}

	if same {
		return r
	}
	return r.project(exprs, attrs)
}

// hidden returns a copy of the columns that can only be reached by ordinal.
func hidden(attrs []attr) []attr {
	out := append([]attr(nil), attrs...)
	for i := range out {
		out[i].hidden = true
		out[i].table = ""
	}
	return out
}

// withMatchMarker appends a hidden column that is always true. After an outer join, it is NULL exactly in the rows
// without a match.
func withMatchMarker(r *rel) *rel {
	return r.project(
		append(r.columns(), expr.NewLiteral(boolType(), column.Bool(true))),
		slices.Concat(r.attrs, []attr{{typ: boolType(), hidden: true}}))
}
