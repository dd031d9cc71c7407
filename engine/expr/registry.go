package expr

import (
	"fmt"
	"strings"
	"sync"

	"signalbox/engine/column"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
)

// FuncInfo describes a function for the documentation.
type FuncInfo struct {
	Name        string
	Signature   string
	Doc         string
	Example     string // a SQL expression
	Result      string // the value of Example as CAST(… AS STRING) shows it, or "NULL"
	BeyondSpark bool   // Spark does not have the function
}

// binder builds the node for a call. Its arguments are already coerced to the classes in the entry's signature.
type binder func(name string, args []Expr) (Expr, error)

// function is an entry of the registry. It has either eval and ret, from which Call builds a scalar, or bind.
type function struct {
	// name lists the function's name and then its aliases, separated by spaces.
	name string

	// sig lists the class of each argument, separated by spaces; see bindArgs and toClass. The suffix "?" makes an
	// argument optional, and "*" lets it occur any number of times.
	sig string

	// ret is the result type: a key of classes, "arg0" for the type of the first argument, "elem" for the type of that
	// argument's elements, or "arr:" followed by any of these for an array.
	ret  string
	eval evalFunc
	bind binder

	// cost is set for a function whose result or work may be much larger than its arguments.
	cost  func(a []column.Datum) int64
	nulls bool // eval is also called with NULL arguments
	safe  bool // eval never fails

	// These fields are for the documentation; see FuncInfo.
	params      string // the parameter names, shown instead of sig
	doc         string
	example     string
	result      string
	beyondSpark bool // Spark does not have the function
	hidden      bool // Functions does not list the entry

	// since is the feature that tables and rules need in order to use the function.
	since feature.Feature
}

// fn makes the registry entry of a function that is computed row by row, and whose result type ret describes.
//
//go:noinline // a copy at each of the many calls would enlarge the agent
func fn(name, sig, ret, doc, example, result string, eval evalFunc) function {
	return function{name: name, sig: sig, ret: ret, doc: doc, example: example, result: result, eval: eval}
}

// bound makes the registry entry of a function that has its own binder, which determines the result type.
//
//go:noinline // a copy at each of the many calls would enlarge the agent
func bound(name, sig, params, doc, example, result string, bind binder) function {
	return function{name: name, sig: sig, params: params, doc: doc, example: example, result: result, bind: bind}
}

// operator makes the unlisted registry entry of an operator that the parser emits.
//
//go:noinline // a copy at each of the many calls would enlarge the agent
func operator(names, sig string, bind binder) function {
	return function{name: names, sig: sig, bind: bind, hidden: true}
}

// infallible marks an entry whose function never fails.
func (f function) infallible() function {
	f.safe = true
	return f
}

// seesNulls marks an entry whose function is also called with NULL arguments.
func (f function) seesNulls() function {
	f.nulls = true
	return f
}

// withParams sets the parameter names that the documentation shows.
func (f function) withParams(params string) function {
	f.params = params
	return f
}

// unlisted hides a function that only the analyser calls from the documentation.
func (f function) unlisted() function {
	f.hidden = true
	return f
}

// registry indexes the entries of all tables. It is built on first use.
var registry = struct {
	once   sync.Once
	byName map[string]*function
	list   []*function
}{}

func tables() [][]function {
	return [][]function{
		operators(),
		conditionals(),
		floatFunctions(),
		mathFunctions(),
		stringFunctions(),
		regexFunctions(),
		datetimeFunctions(),
		datetimeConversions(),
		arrayFunctions(),
		structFunctions(),
		jsonFunctions(),
		digestFunctions(),
		byteFunctions(),
		csvFunctions(),
		formatFunctions(),
		castFunctions(),
		encodingFunctions(),
		geoFunctions(),
		refusedFunctions(),
	}
}

// functions returns the entries by name and alias.
func functions() map[string]*function {
	registry.once.Do(func() { // filled once: a literal would be an initialisation cycle
		registry.byName = map[string]*function{}
		for _, table := range tables() {
			for i := range table {
				f := &table[i]
				for n := range strings.FieldsSeq(f.name) {
					if registry.byName[n] != nil {
						panic("expr: function " + n + " is listed twice")
					}
					registry.byName[n] = f
				}
				registry.list = append(registry.list, f)
			}
		}
	})
	return registry.byName
}

// Exists reports whether Call knows the function.
func Exists(name string) bool { return functions()[strings.ToLower(name)] != nil }

// Since returns the feature that tables and rules need to use a function.
func Since(name string) feature.Feature {
	if f := functions()[strings.ToLower(name)]; f != nil {
		return f.since
	}
	return 0
}

// Functions lists the documented functions, sorted by name.
func Functions() []FuncInfo {
	functions() // builds the registry

	var out []FuncInfo
	for _, f := range registry.list {
		if f.hidden {
			continue
		}
		for i, n := range strings.Fields(f.name) {
			info := FuncInfo{Name: n, Signature: f.signature(n), Doc: f.doc, BeyondSpark: f.beyondSpark}
			if i == 0 {
				info.Example = f.example
				info.Result = f.result
			} else {
				info.Doc = "The same as " + strings.Fields(f.name)[0] + "."
			}
			out = append(out, info)
		}
	}

	lists.Sort(out, func(a, b FuncInfo) int { return strings.Compare(a.Name, b.Name) })
	return out
}

// Call applies a scalar function or operator to arguments, with Spark's implicit coercion.
func Call(name string, args ...Expr) (Expr, error) {
	lower := strings.ToLower(name)
	f := functions()[lower]
	if f == nil {
		return nil, analysisErr("UNRESOLVED_ROUTINE", "42883", "there is no function %s", name)
	}

	b, err := f.bindArgs(lower, args)
	if err != nil {
		return nil, err
	}

	var e Expr
	if f.bind == nil {
		e = &scalar{name: lower, args: b, t: resultType(f.ret, b), eval: f.eval, nulls: f.nulls, safe: f.safe}
	} else if e, err = f.bind(lower, b); err != nil {
		return nil, err
	}

	if s, ok := e.(*scalar); ok && f.cost != nil {
		s.metered = withCost(f.cost, s.eval)
		if s.uncorrected != nil {
			s.uncorrected.metered = withCost(f.cost, s.uncorrected.eval)
		}
	}
	return e, nil
}

// resultType resolves the ret field of an entry for the given arguments.
func resultType(ret string, args []Expr) column.Type {
	switch ret {
	case "arg0":
		return args[0].Type()
	case "elem":
		return *args[0].Type().Elem
	}
	if e, ok := strings.CutPrefix(ret, "arr:"); ok {
		return column.ArrayOf(resultType(e, args))
	}
	return classes[ret]
}

// classes maps the argument classes that stand for one concrete type to that type.
var classes = map[string]column.Type{
	"str":      column.Of(column.String),
	"bin":      column.Of(column.Binary),
	"int":      column.Of(column.Int),
	"bigint":   column.Of(column.BigInt),
	"double":   column.Of(column.Double),
	"bool":     column.Of(column.Boolean),
	"date":     column.Of(column.Date),
	"ts":       column.Of(column.Timestamp),
	"ntz":      column.Of(column.TimestampNTZ),
	"dt":       column.Of(column.IntervalDT),
	"ym":       column.Of(column.IntervalYM),
	"smallint": column.Of(column.SmallInt),
	"void":     {},
}

func (f function) signature(name string) string {
	if f.params == "" {
		return name + "(" + strings.ReplaceAll(f.sig, " ", ", ") + ")"
	}
	return name + "(" + f.params + ")"
}

// bindArgs checks the number of arguments and coerces each to its class. It handles the classes that depend on other
// arguments, and leaves the rest to toClass.
func (f function) bindArgs(name string, args []Expr) ([]Expr, error) {
	params := strings.Fields(f.sig)
	need := 0
	most := len(params)
	for _, p := range params {
		switch p[len(p)-1] {
		case '*':
			most = manyArgs
		case '?':
		default:
			need++
		}
	}
	if len(args) < need || len(args) > most {
		return nil, analysisErr("WRONG_NUM_ARGS.WITHOUT_SUGGESTION", "42605",
			"%s takes %s, not %d: write %s", name, ArgCount(need, most), len(args), f.signature(name))
	}

	// The arguments of the class txt are binary if all of them are, and otherwise strings.
	texts := "bin"
	for i, a := range args {
		if a.Type().Kind != column.Binary && strings.HasPrefix(params[min(i, len(params)-1)], "txt") {
			texts = "str"
		}
	}

	out := make([]Expr, len(args))
	for i, a := range args {
		p := params[min(i, len(params)-1)]
		var err error
		switch class := strings.TrimRight(p, "?*"); class {
		case "elem": // a value of the first argument's element type
			out[0], out[i], err = unifyElement(name, out[0], a)
		case "arg0": // a value of the first argument's type
			out[i], err = castArg(name, i, a, out[0].Type())
		case "txt":
			out[i], err = toClass(name, i, a, texts)
		case "key": // a key of the map that is the first argument
			out[i], err = castArg(name, i, a, *out[0].Type().Key)
		case "same": // an array of the same type as the first argument
			if a, err = toClass(name, i, a, "arr"); err == nil {
				out[0], out[i], err = unifyArrays(name, out[0], a)
			}
		default:
			out[i], err = toClass(name, i, a, class)
		}
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

// toClass coerces argument i to a class of types, as Spark's implicit cast does. A class is a key of classes, or one of
// the names that isOf knows. If it lists alternatives, as ntz|ts does, an argument that matches one of them is
// unchanged, and any other is coerced to the last.
func toClass(name string, i int, a Expr, class string) (Expr, error) {
	k := a.Type().Kind
	if class == "strbin" {
		class = "bin|str"
	}
	for {
		own, rest, more := strings.Cut(class, "|")
		if !more {
			break
		}
		if isOf(k, own) {
			return a, nil
		}
		class = rest
	}

	unknown := k == column.String || k == column.Void
	switch t, single := classes[class]; {
	case single:
		return castArg(name, i, a, t)
	case isOf(k, class):
		return a, nil
	case class == "num" && unknown:
		return castTo(a, column.Of(column.Double)), nil
	case class == "integral" && unknown:
		return castTo(a, column.Of(column.BigInt)), nil
	case class == "arr" && k == column.Void:
		return castTo(a, column.ArrayOf(column.Type{})), nil
	}

	wanted := map[string]string{"arr": "ARRAY", "array": "ARRAY", "map": "MAP", "num": "a number", "integral": "an integer"}
	return nil, errInputType(name, i, wanted[class], a)
}

// castArg casts argument i to t, if Spark does so implicitly.
func castArg(name string, i int, a Expr, t column.Type) (Expr, error) {
	if !canCastImplicitly(a.Type(), t) {
		return nil, errInputType(name, i, t.String(), a)
	}
	return castTo(a, t), nil
}

// isOf reports whether a kind belongs to a class.
func isOf(k column.Kind, class string) bool {
	switch class {
	case "any":
		return true
	case "num":
		return k.IsNumeric()
	case "integral":
		return k.IsIntegral()
	case "interval":
		return isInterval(k)
	case "arr", "array": // for arr, toClass also accepts an untyped NULL
		return k == column.Array
	case "map":
		return k == column.Map
	}
	return classes[class].Kind == k
}

// manyArgs is the maximum number of arguments of a variadic function.
const manyArgs = 1 << 30

// ArgCount describes a number of arguments between lo and hi, for an error message.
func ArgCount(lo, hi int) string {
	switch {
	case hi >= manyArgs:
		return fmt.Sprintf("at least %d arguments", lo)
	case lo == hi && lo == 1:
		return "1 argument"
	case lo == hi:
		return fmt.Sprintf("%d arguments", lo)
	}
	return fmt.Sprintf("%d to %d arguments", lo, hi)
}
