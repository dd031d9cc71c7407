package pgwire

import (
	"encoding/hex"
	"strings"

	"signalbox/engine/sql"
)

// dialect says what the words of PostgreSQL mean in one statement.
type dialect struct {
	session *session
	params  []uint32
	values  []*string        // nil = NULL
	probes  map[sql.Expr]int // takes the parameters, while their types are looked for
	most    int              // the highest parameter
}

func (d *dialect) parse(text string) (*sql.Query, error) {
	return d.words().ParseSelect(text)
}

func (d *dialect) words() sql.Postgres {
	return sql.Postgres{Call: d.call, Cast: d.cast, Param: d.param}
}

// param writes a value as a literal of its type.
func (d *dialect) param(pos sql.Pos, n int) sql.Expr {
	d.most = max(d.most, n)
	out := &sql.Literal{Pos: pos, Kind: sql.LitNull}
	if n <= len(d.values) && d.values[n-1] != nil {
		out.Kind, out.Text = sql.LitString, *d.values[n-1]
	}
	if d.probes != nil {
		d.probes[out], out.Text = n, "?" // a NULL that stays where it is
	}
	if n > len(d.params) || castName(d.params[n-1]) == "" {
		if out.Kind == sql.LitNull && d.probes == nil {
			return &sql.Cast{Pos: pos, X: out, Type: textTypeName}
		}
		return out
	}
	one := sql.Postgres{Cast: d.cast, Param: func(sql.Pos, int) sql.Expr { return out }}
	e, err := one.ParseExpr("$1::" + castName(d.params[n-1]))
	if err != nil {
		return out
	}
	return e
}

var textTypeName, _ = sql.ParseType("STRING")

// give notes that a parameter is cast to a type, and so is one of it.
func (d *dialect) give(n int, name string) {
	if elem, isArray := strings.CutSuffix(name, "[]"); isArray {
		name = "_" + elem
	}
	if t, ok := numerics.TypeForName(name); ok && !strings.HasPrefix(name, "reg") {
		for len(d.params) < n {
			d.params = append(d.params, 0)
		}
		if isUnknown(d.params[n-1]) {
			d.params[n-1] = t.OID
		}
	}
}

func (d *dialect) zone() sql.Expr {
	return &sql.Literal{Kind: sql.LitString, Text: d.session.settings.zone.String()}
}

// cast gives casts their meaning that depend on the time zone or name a thing of the catalog; nil = a plain one.
func (d *dialect) cast(x sql.Expr, name string) sql.Expr {
	if n, ok := d.probes[x]; ok {
		d.give(n, name)
	}
	l, isLiteral := x.(*sql.Literal)
	isText := isLiteral && l.Kind == sql.LitString
	typed := func(name string) sql.Expr {
		return &sql.Call{Pos: x.Position(), Name: "postgres." + name, Args: []sql.Expr{x, d.zone()}}
	}
	switch name {
	case "text", "varchar", "bpchar", "name", "char":
		if isText {
			return &sql.Literal{Pos: l.Pos, Kind: sql.LitString, Text: l.Text}
		}
		return typed("text")
	case "date", "timestamp", "timestamptz":
		if isText && name != "timestamptz" {
			return nil
		}
		return typed(name)
	case "regclass", "regtype", "regnamespace", "regproc", "regrole":
		if isText {
			return number(l.Pos, catalogID(name, l.Text))
		}
		return d.nameOf(&sql.Call{Pos: x.Position(), Args: []sql.Expr{x}})
	case "time":
		if !isText {
			return d.plain("date_format($1, 'HH:mm:ss')", x.Position(), []sql.Expr{typed("timestamp")})
		}
	case "int2", "int4", "int8":
		if t, ok := sql.PostgresType(name); ok && !(isText || isLiteral && l.Kind == sql.LitNull) {
			return &sql.Cast{Pos: x.Position(), X: &sql.Call{Pos: x.Position(), Name: "postgres.round", Args: []sql.Expr{x}}, Type: sql.TypeName{Type: t}}
		}
	case "bytea":
		if b, err := hex.DecodeString(strings.TrimPrefix(textOf(x), `\x`)); isText && err == nil {
			return &sql.Literal{Pos: l.Pos, Kind: sql.LitBinary, Text: string(b)}
		}
	case "bool":
		if isText { // t, yes, on, 1
			return &sql.Literal{Pos: l.Pos, Kind: sql.LitBool, Text: map[bool]string{true: "true", false: "false"}[strings.Contains(" t true y yes on 1 ", " "+strings.ToLower(strings.TrimSpace(l.Text))+" ")]}
		}
	}
	return nil
}

// textOf is the text of a literal; "" = it is none.
func textOf(e sql.Expr) string {
	if l, ok := e.(*sql.Literal); ok {
		return l.Text
	}
	return ""
}

// minArguments covers the functions whose arguments are read before the analyser counts them.
var minArguments = map[string]int{"to_char": 2, "timezone": 2, "encode": 2, "decode": 2, "set_config": 3, "format_type": 1}

// call gives functions and operators of PostgreSQL their meaning.
func (d *dialect) call(c *sql.Call) sql.Expr {
	if len(c.Args) < minArguments[c.Name] {
		panic(&sql.Error{Pos: c.Pos, Condition: "WRONG_NUM_ARGS", SQLState: "42883", Msg: "too few arguments for " + c.Name})
	}
	switch c.Name {
	case sql.Untyped:
		return d.untyped(c)
	case "/":
		c.Name = "postgres.divide"
		return c
	case "+", "-":
		c.Name = map[string]string{"+": "postgres.plus", "-": "postgres.minus"}[c.Name]
		return c
	case "sum", "avg", "array_agg", "concat", "to_char", "regexp_replace", "json_build_object", "jsonb_build_object", "->", "->>",
		"to_date", "to_timestamp", "age", "round", "encode", "decode", "substring", "log":
		return d.special(c)
	case "extract", "date_part", "date_trunc":
		if len(c.Args) < 2 {
			return c
		}
		zone := d.zone()
		if len(c.Args) == 3 {
			zone = c.Args[2]
		}
		name := "postgres." + strings.Replace(c.Name, "date_part", "extract", 1)
		out := sql.Expr(&sql.Call{Pos: c.Pos, Name: name, Text: c.Text, Args: []sql.Expr{c.Args[0], c.Args[1], zone}})
		if c.Name == "date_part" {
			out = d.plain("$1::float8", c.Pos, []sql.Expr{out})
		}
		return out
	case "generate_series":
		return &sql.Call{Pos: c.Pos, Name: "explode", Args: []sql.Expr{&sql.Call{Pos: c.Pos, Name: "sequence", Args: c.Args}}}
	case "timezone":
		if loc, ok := findZone(textOf(c.Args[0])); ok {
			c.Args[0] = literal(c.Pos, loc.String())
		}
		c.Name = "postgres.timezone"
		return c
	}
	if value, ok := d.setting(c); ok {
		return value
	}
	if text := meaning(c.Name); text != "" && c.Over == nil && c.Filter == nil && !c.Distinct {
		return d.plain(text, c.Pos, c.Args)
	}
	if other := renamed[c.Name]; other != "" {
		c.Name = other
	}
	return c
}

// untyped reads a text as what it is compared with: a time without an offset is one of the session's zone, and {a,b} may be an array.
func (d *dialect) untyped(c *sql.Call) sql.Expr {
	l := c.Args[0].(*sql.Literal)
	isTime := len(l.Text) >= 10 && l.Text[4] == '-'
	if !isTime && c.Args[2] == c.Args[0] {
		return l
	}
	return &sql.Call{Pos: l.Pos, Name: "postgres.like", Args: append(c.Args, d.zone())}
}

// plain parses an expression of Spark's functions with $1, $2 … for arguments. One that is left out is NULL.
func (d *dialect) plain(text string, pos sql.Pos, args []sql.Expr) sql.Expr {
	words := sql.Postgres{Cast: d.cast, Param: func(_ sql.Pos, n int) sql.Expr {
		if n > len(args) {
			return &sql.Literal{Pos: pos, Kind: sql.LitNull}
		}
		return args[n-1]
	}}
	e, err := words.ParseExpr(text)
	if err != nil {
		panic(err) // the text is one of ours
	}
	return e
}
