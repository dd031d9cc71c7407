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

// rewriteRule is one replacement in the translation from Jinja to Go.
type rewriteRule struct {
	from *regexp.Regexp
	to   string
}

// linear is the function x*times + plus. NaN marks any other expression.
type linear struct {
	factor, offset float64
	factorOnly     bool // only the factor holds for all inputs, as when a register is sign-converted
}

var (
	outputBlock     = regexp.MustCompile(`\{\{-?(.*?)-?\}\}`)
	assignment      = regexp.MustCompile(`\{%-? *set +(\w+) *=(.*?)-?%\}`)
	getField        = regexp.MustCompile(`\.get\( *('[^']*'|"[^"]*")[^()]*\)`)
	conditionClause = regexp.MustCompile(`(?s)\b(el)?if\b.*?(\belse\b|[%}]\})|\biif\([^,]*`)
	usesInput       = vocab.Compile(`\bx\b`)
)

// outputField finds the field that a template outputs. A field in a condition counts only if there is no other.
func outputField(text string) []string {
	text = getField.ReplaceAllString(text, "[$1]")
	if found := fieldReference.FindStringSubmatch(conditionClause.ReplaceAllString(text, " ")); found != nil {
		return found
	}
	return fieldReference.FindStringSubmatch(text)
}

// jinjaToGo returns the replacements that turn a template into Go expressions. They name the raw number x, join
// conditional branches with ||, and drop rounding and formatting.
var jinjaToGo = sync.OnceValue(func() (out []rewriteRule) {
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
		out = append(out, rewriteRule{regexp.MustCompile(step[0]), step[1]})
	}
	return out
})

var notLinear = linear{factor: math.NaN()}

// maxFormula limits the length of an expression as variables are substituted.
const maxFormula = 2000

// maxAssignments limits the set statements that are substituted.
const maxAssignments = 8

// parseScale derives a divisor and an offset from a template. divide is 0 if the number is unchanged. complete is false
// if the template does more than scale the number.
func parseScale(template string) (divide, plus float64, complete bool) {
	for _, step := range jinjaToGo() {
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
		if usesInput.MatchString(text) && (!math.IsNaN(l.factor) || vocab.Calculates.MatchString(text)) {
			all = all.mergeBranch(l)
		}
	}

	switch sum := all.factor + 1/all.factor + all.offset; {
	case all.factor == 0, all.factor == 1 && all.offset == 0:
		return 0, 0, !all.factorOnly
	case math.IsNaN(sum) || math.IsInf(sum, 0):
		return 0, 0, false
	}
	return Rounded(1 / all.factor), Rounded(all.offset), !all.factorOnly
}

// mergeBranch merges two branches. A branch that does not use x means "no value".
func (l linear) mergeBranch(o linear) linear {
	switch {
	case l.factor == 0 && o.factor == 0 && l != o:
		return linear{offset: math.NaN()}
	case l.factor == 0:
		return o
	case o.factor == 0, l == o:
		return l
	case math.Abs(l.factor) == math.Abs(o.factor):
		return linear{factor: math.Abs(l.factor), factorOnly: true}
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
			return linear{factor: 1}
		case "abs":
			return linear{offset: 1, factorOnly: true}
		}
		return linear{offset: math.NaN()}
	case *ast.SelectorExpr: // this.state
		return linear{offset: math.NaN()}
	case *ast.BasicLit:
		if f, err := strconv.ParseFloat(e.Value, 64); err == nil {
			return linear{offset: f}
		}
	case *ast.ParenExpr:
		return asLinear(e.X)
	case *ast.UnaryExpr:
		return linear{}.apply(e.Op, asLinear(e.X))
	case *ast.CallExpr:
		if name, ok := e.Fun.(*ast.Ident); ok && len(e.Args) > 0 {
			return linearCall(name.Name, e.Args)
		}
	case *ast.BinaryExpr:
		return asLinear(e.X).apply(e.Op, asLinear(e.Y))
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
			l = l.mergeBranch(asLinear(other))
		}
		l.factorOnly = l.factorOnly || function != "iif"
		return l
	}
	return notLinear
}

func (l linear) apply(op gotoken.Token, o linear) linear {
	switch factorOnly := l.factorOnly || o.factorOnly; {
	case op == gotoken.LOR:
		return l.mergeBranch(o)
	case l.factor != 0 && o.factor != 0: // the two operands may be different fields
	case op == gotoken.ADD:
		return linear{l.factor + o.factor, l.offset + o.offset, factorOnly}
	case op == gotoken.SUB:
		return linear{l.factor - o.factor, l.offset - o.offset, factorOnly}
	case op == gotoken.MUL:
		return linear{l.factor*o.offset + o.factor*l.offset, l.offset * o.offset, factorOnly}
	case op == gotoken.QUO && o.factor == 0:
		return linear{l.factor / o.offset, l.offset / o.offset, factorOnly}
	}
	return notLinear
}
