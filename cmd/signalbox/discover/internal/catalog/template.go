package catalog

import (
	"go/ast"
	"go/parser"
	gotoken "go/token"
	"math"
	"regexp"
	"slices"
	"strconv"
	"sync"

	"signalbox/cmd/signalbox/discover/internal/vocab"
)

// A mapping can reproduce a Home Assistant value_template that is linear in the raw number. Without its filters,
// Jinja arithmetic parses as a Go expression.

// rewriting is one replacement in the translation from Jinja to Go.
type rewriting struct {
	from *regexp.Regexp
	to   string
}

// linear is the function x*times + plus. NaN marks any other expression.
type linear struct {
	times, plus float64
	partly      bool // only the factor holds for all inputs, as when a register is sign-converted
}

var (
	outputBlock     = regexp.MustCompile(`\{\{-?(.*?)-?\}\}`)
	assignment      = regexp.MustCompile(`\{%-? *set +(\w+) *=(.*?)-?%\}`)
	getField        = regexp.MustCompile(`\.get\( *('[^']*'|"[^"]*")[^()]*\)`)
	conditionClause = regexp.MustCompile(`(?s)\b(el)?if\b.*?(\belse\b|[%}]\})|\biif\([^,]*`)
	usesInput       = vocab.Compile(`\bx\b`)
)

// shownField finds the field that a template outputs. A field in a condition counts only if there is no other.
func shownField(text string) []string {
	text = getField.ReplaceAllString(text, "[$1]")
	if found := template.FindStringSubmatch(conditionClause.ReplaceAllString(text, " ")); found != nil {
		return found
	}
	return template.FindStringSubmatch(text)
}

// toGo returns the replacements that turn a template into Go expressions. They name the raw number x, join conditional
// branches with ||, and drop rounding and formatting.
var toGo = sync.OnceValue(func() (out []rewriting) {
	for _, step := range [][2]string{
		{`\s+`, " "},
		{`\bx\b`, "own_x"},
		{`\bvalue(_json)?\b(\.get\([^()]*\)|\.\w+|\[[^\]]*\])*`, "x"},
		{`'[^']*'|"[^"]*"`, "text"},
		{`\btext *(\| *format|\.format|% )`, ""},
		{`\| *int *\([^()]*\b16\)`, "| hex"},
		{`\| *(float|int|round|default|d|is_defined|trim|string|replace)\b *(\(([^()]|\([^()]*\))*\))?|\bdefault *=`, " "},
		{`\| *multiply\b`, "*"},
		{`\| *abs\b`, "* abs"},
		{`\biif\([^,()]*,`, "iif("},
		{`//`, "%"}, // Go would take // for a comment
		{`\bif\b[^{}]*?\belse\b|\bor\b`, "||"},
		{`\bif\b[^{}]*?\}\}`, "}}"},
	} {
		out = append(out, rewriting{regexp.MustCompile(step[0]), step[1]})
	}
	return out
})

var notLinear = linear{times: math.NaN()}

// maxFormula limits the length of an expression as variables are substituted.
const maxFormula = 2000

// maxAssignments limits the set statements that are substituted.
const maxAssignments = 8

// parseScale derives a divisor and an offset from a template. divide is 0 if the number is unchanged. whole is false if
// the template does more than scale the number.
func parseScale(template string) (divide, plus float64, whole bool) {
	for _, step := range toGo() {
		template = step.from.ReplaceAllLiteralString(template, step.to)
	}

	sets := assignment.FindAllStringSubmatch(template, maxAssignments)
	all := linear{}
	for _, part := range outputBlock.FindAllStringSubmatch(template, -1) {
		text := part[1]
		for _, set := range slices.Backward(sets) {
			if len(text)+len(set[2]) < maxFormula {
				text = regexp.MustCompile(`\b`+set[1]+`\b`).ReplaceAllLiteralString(text, "("+set[2]+")")
			}
		}

		l := notLinear
		if expression, err := parser.ParseExpr(text); err == nil {
			l = asLinear(expression)
		}
		if usesInput.MatchString(text) && (!math.IsNaN(l.times) || vocab.Calculates.MatchString(text)) {
			all = all.or(l)
		}
	}

	switch sum := all.times + 1/all.times + all.plus; {
	case all.times == 0, all.times == 1 && all.plus == 0:
		return 0, 0, !all.partly
	case math.IsNaN(sum) || math.IsInf(sum, 0):
		return 0, 0, false
	}
	return Rounded(1 / all.times), Rounded(all.plus), !all.partly
}

// or merges two branches. A branch that does not use x means "no value".
func (l linear) or(o linear) linear {
	switch {
	case l.times == 0 && o.times == 0 && l != o:
		return linear{plus: math.NaN()}
	case l.times == 0:
		return o
	case o.times == 0, l == o:
		return l
	case math.Abs(l.times) == math.Abs(o.times):
		return linear{times: math.Abs(l.times), partly: true}
	}
	return notLinear
}

// Rounded removes floating-point noise by rounding to 12 significant digits.
func Rounded(f float64) float64 {
	f, _ = strconv.ParseFloat(strconv.FormatFloat(f, 'g', 12, 64), 64) // a formatted float always parses
	return f
}

func asLinear(e ast.Expr) linear {
	switch e := e.(type) {
	case *ast.Ident:
		switch e.Name {
		case "x":
			return linear{times: 1}
		case "abs":
			return linear{plus: 1, partly: true}
		}
		return linear{plus: math.NaN()}
	case *ast.SelectorExpr: // this.state
		return linear{plus: math.NaN()}
	case *ast.BasicLit:
		if f, err := strconv.ParseFloat(e.Value, 64); err == nil {
			return linear{plus: f}
		}
	case *ast.ParenExpr:
		return asLinear(e.X)
	case *ast.UnaryExpr:
		return linear{}.with(e.Op, asLinear(e.X))
	case *ast.CallExpr:
		if name, ok := e.Fun.(*ast.Ident); ok && len(e.Args) > 0 {
			return linearCall(name.Name, e.Args)
		}
	case *ast.BinaryExpr:
		return asLinear(e.X).with(e.Op, asLinear(e.Y))
	}
	return notLinear
}

func linearCall(function string, arguments []ast.Expr) linear {
	l := asLinear(arguments[0])
	switch function {
	case "float", "int", "states":
		return l
	case "iif", "min", "max":
		for _, other := range arguments[1:] {
			l = l.or(asLinear(other))
		}
		l.partly = l.partly || function != "iif"
		return l
	}
	return notLinear
}

func (l linear) with(op gotoken.Token, o linear) linear {
	switch partly := l.partly || o.partly; {
	case op == gotoken.LOR:
		return l.or(o)
	case l.times != 0 && o.times != 0: // the two operands may be different fields
	case op == gotoken.ADD:
		return linear{l.times + o.times, l.plus + o.plus, partly}
	case op == gotoken.SUB:
		return linear{l.times - o.times, l.plus - o.plus, partly}
	case op == gotoken.MUL:
		return linear{l.times*o.plus + o.times*l.plus, l.plus * o.plus, partly}
	case op == gotoken.QUO && o.times == 0:
		return linear{l.times / o.plus, l.plus / o.plus, partly}
	}
	return notLinear
}
