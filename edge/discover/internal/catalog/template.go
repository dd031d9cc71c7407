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

	"signalbox/edge/discover/internal/vocab"
)

// A value_template of Home Assistant may calculate. A mapping can follow it where the result is the number times a
// factor, plus an offset. Without its filters, such arithmetic of Jinja is written as that of Go.

// rewriting is a step from Jinja to Go.
type rewriting struct {
	from *regexp.Regexp
	to   string
}

// linear is a number as it is sent, times one number, plus another. NaN = it is something else.
type linear struct {
	times, plus float64
	partly      bool // only the factor is right for all numbers, as of a register that gets its sign
}

var (
	shownPart   = regexp.MustCompile(`\{\{-?(.*?)-?\}\}`)
	assignment  = regexp.MustCompile(`\{%-? *set +(\w+) *=(.*?)-?%\}`)
	getField    = regexp.MustCompile(`\.get\( *('[^']*'|"[^"]*")[^()]*\)`)
	ofCondition = regexp.MustCompile(`(?s)\b(el)?if\b.*?(\belse\b|[%}]\})|\biif\([^,]*`)
	hasSent     = vocab.Compile(`\bx\b`)
)

// shownField finds the field that a template shows. One in a condition counts only where there is no other.
func shownField(text string) []string {
	text = getField.ReplaceAllString(text, "[$1]")
	if found := template.FindStringSubmatch(ofCondition.ReplaceAllString(text, " ")); found != nil {
		return found
	}
	return template.FindStringSubmatch(text)
}

// toGo calls the number x, and puts || between the branches of a condition. What only rounds or writes a number goes.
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
		{`//`, "%"}, // it would begin a comment
		{`\bif\b[^{}]*?\belse\b|\bor\b`, "||"},
		{`\bif\b[^{}]*?\}\}`, "}}"},
	} {
		out = append(out, rewriting{regexp.MustCompile(step[0]), step[1]})
	}
	return out
})

var notLinear = linear{times: math.NaN()}

// maxFormula is how long a calculation grows with its variables put in.
const maxFormula = 2000

// calculationOf reads a template. divide is 0 if the number stays as it is; whole is false if the template does more.
func calculationOf(template string) (divide, plus float64, whole bool) {
	for _, step := range toGo() {
		template = step.from.ReplaceAllLiteralString(template, step.to)
	}
	sets, all := assignment.FindAllStringSubmatch(template, 8), linear{}
	for _, part := range shownPart.FindAllStringSubmatch(template, -1) {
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
		if hasSent.MatchString(text) && (!math.IsNaN(l.times) || vocab.Calculates.MatchString(text)) {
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

// or is what two branches have in common. One without the number stands for: no value.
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

// Rounded is a number without the noise of its last bits.
func Rounded(f float64) float64 {
	f, _ = strconv.ParseFloat(strconv.FormatFloat(f, 'g', 12, 64), 64) // it is a number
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
			return ofCall(name.Name, e.Args)
		}
	case *ast.BinaryExpr:
		return asLinear(e.X).with(e.Op, asLinear(e.Y))
	}
	return notLinear
}

func ofCall(function string, arguments []ast.Expr) linear {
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
	case l.times != 0 && o.times != 0: // they may be two fields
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
