package expr

import (
	"regexp"
	"strings"
	"unicode/utf8"

	"signalbox/engine/column"
)

func bindLike(name string, b []Expr) (Expr, error) {
	esc := `\`
	if len(b) == 3 {
		d, ok := Constant(Fold(b[2]))
		if !ok || len([]rune(d.S)) != 1 {
			return nil, analysisErr("INVALID_ESCAPE_CHAR", "42604", "%s: the escape must be one character", name)
		}
		esc = d.S
	}

	like := prepare(b[1], func(p string) (*likePattern, *Error) { return compileLike(p, []rune(esc)[0], name == "ilike") })
	run := func(c *Context, a []column.Datum) (column.Datum, *Error) {
		p, err := like.of(a[1].S)
		if err != nil {
			return column.NullDatum, err
		}
		s := a[0].S
		if name == "ilike" {
			s = lower(s)
		}
		if err := c.spend(p.costPerChar * int64(len(s))); err != nil {
			return column.NullDatum, err
		}
		return column.Bool(p.matches(s)), nil
	}

	label := name
	if esc != `\` {
		label += " escape " + esc // equal strings must mean equal expressions
	}
	return &scalar{name: label, args: b[:2], t: column.Of(column.Boolean), metered: run, infix: true}, nil
}

// likePattern is a compiled LIKE pattern. Its cost is always that of the regular expression.
type likePattern struct {
	*pattern
	// literals are the texts before, between and after the % signs. They are nil if the pattern has to decode the
	// characters of its input.
	literals []string
}

func (p *likePattern) matches(s string) bool {
	switch len(p.literals) {
	case 0:
		return p.MatchString(s)
	case 1:
		return s == p.literals[0]
	}

	last := len(p.literals) - 1
	s, found := strings.CutPrefix(s, p.literals[0])
	for _, literal := range p.literals[1:last] {
		if !found {
			return false
		}
		_, s, found = strings.Cut(s, literal)
	}
	return found && strings.HasSuffix(s, p.literals[last])
}

// compileLike compiles a LIKE pattern, in which % matches any string and _ any character. The escape character may
// precede only %, _ and itself. With fold, the pattern is converted to lower case.
func compileLike(p string, esc rune, fold bool) (*likePattern, *Error) {
	var b strings.Builder
	b.WriteString(`(?s)\A`)
	if fold {
		p = lower(p)
	}

	r := []rune(p)
	var literals []string
	var literal []rune
	decodes := strings.ContainsRune(p, utf8.RuneError) // which also matches any invalid byte
	for i := 0; i < len(r); i++ {
		switch {
		case r[i] == esc:
			if i+1 >= len(r) {
				return nil, analysisErr("INVALID_FORMAT.ESC_AT_THE_END", "42601",
					"like: the pattern %q ends with its escape character", clip(p))
			}
			i++
			if r[i] != '%' && r[i] != '_' && r[i] != esc {
				return nil, analysisErr("INVALID_FORMAT.ESC_IN_THE_MIDDLE", "42601",
					"like: in the pattern %q the escape may stand only before %%, _ and itself", clip(p))
			}
			b.WriteString(regexp.QuoteMeta(string(r[i])))
			literal = append(literal, r[i])
		case r[i] == '%':
			b.WriteString(".*")
			literals = append(literals, string(literal))
			literal = literal[:0]
		case r[i] == '_':
			b.WriteString(".")
			decodes = true
		default:
			b.WriteString(regexp.QuoteMeta(string(r[i])))
			literal = append(literal, r[i])
		}
	}

	if b.Len() > 2*maxPattern {
		return nil, runtimeErr("INVALID_PARAMETER_VALUE.PATTERN", "22023", "like: the pattern is too long")
	}
	re, err := newPattern(b.String() + `\z`)
	if err != nil {
		return nil, runtimeErr("INVALID_PARAMETER_VALUE.PATTERN", "22023", "like: %s", err)
	}
	if decodes {
		return &likePattern{pattern: re}, nil
	}
	return &likePattern{pattern: re, literals: append(literals, string(literal))}, nil
}
