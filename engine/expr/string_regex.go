package expr

import (
	"cmp"
	"strings"
	"unicode/utf8"

	"signalbox/engine/column"
)

// javaPattern translates Java regular expression syntax to RE2's where they differ in spelling. corrected says whether
// feature.CorrectedFunctions applies.
func javaPattern(p string, corrected bool) string {
	var b strings.Builder
	class := 0 // the nesting depth of character classes
	for i := 0; i < len(p); i++ {
		c := p[i]
		switch {
		case c == '\\' && i+1 < len(p):
			i++
			switch p[i] {
			case 'h':
				b.WriteString(inClass(class, `\t \xA0\x{1680}\x{180e}\x{2000}-\x{200a}\x{202f}\x{205f}\x{3000}`))
			case 'Z':
				b.WriteString(`\z`)
			case 'e':
				b.WriteString(`\x1b`)
			case 'R':
				b.WriteString(`(?:\r\n|[\n\x0b\f\r\x{85}\x{2028}\x{2029}])`)
			case 'u':
				if i+4 < len(p) {
					b.WriteString(`\x{` + p[i+1:i+5] + `}`)
					i += 4
				}
			case 's':
				b.WriteString(inClass(class, `\t\n\x0b\f\r `))
			case 'S':
				if class == 0 {
					b.WriteString(`[^\t\n\x0b\f\r ]`)
				} else {
					b.WriteString(`\S`)
				}
			case 'p', 'P':
				i += posixClass(&b, p[i:], class, corrected) - 1
			default:
				b.WriteByte('\\')
				b.WriteByte(p[i])
			}

		case c == '[':
			if class > 0 && i+1 < len(p) && p[i+1] != ':' {
				// Java reads [a[b]] as a union. That is rare, and RE2 does not have it, so the bracket is escaped.
				b.WriteString(`\[`)
				class++
				continue
			}
			class++
			b.WriteByte(c)
			if i+1 < len(p) && p[i+1] == '^' {
				i++
				b.WriteByte('^')
			}
		case c == ']' && class > 0:
			class--
			b.WriteByte(c)

		case c == '(' && class == 0 && startsNamedGroup(p[i:]):
			b.WriteString("(?P<")
			i += 2
		default:
			b.WriteByte(c)
		}
	}
	return b.String()
}

// startsNamedGroup reports whether s starts with (?<name>, as opposed to the look-behinds (?<= and (?<!.
func startsNamedGroup(s string) bool {
	return strings.HasPrefix(s, "(?<") && len(s) > 3 && s[3] != '=' && s[3] != '!'
}

// inClass puts a set of characters in brackets, unless it is already inside a character class.
func inClass(depth int, set string) string {
	if depth > 0 {
		return set
	}
	return "[" + set + "]"
}

// posixNames maps the names in Java's \p{Name} to the contents of an RE2 character class.
var posixNames = map[string]string{
	"Alpha":  `[:alpha:]`,
	"Digit":  `[:digit:]`,
	"Alnum":  `[:alnum:]`,
	"Upper":  `[:upper:]`,
	"Lower":  `[:lower:]`,
	"Punct":  `[:punct:]`,
	"Space":  `\t\n\x0b\f\r `,
	"XDigit": `[:xdigit:]`,
	"Blank":  ` \t`,
	"ASCII":  `\x00-\x7F`,
	"Cntrl":  `[:cntrl:]`,
	"Graph":  `[:graph:]`,
	"Print":  `[:print:]`,

	"IsAlphabetic":  `\p{L}\p{Nl}`,
	"IsDigit":       `\p{Nd}`,
	"IsUppercase":   `\p{Lu}`,
	"IsLowercase":   `\p{Ll}`,
	"IsPunctuation": `\p{P}`,
	"IsWhite_Space": `\s\p{Z}`,
}

// posixComplements is like posixNames for \P{Name} within a character class. It lacks the names that stand for a union,
// whose complement RE2 cannot express there.
var posixComplements = map[string]string{
	"Alpha":  `[:^alpha:]`,
	"Digit":  `[:^digit:]`,
	"Alnum":  `[:^alnum:]`,
	"Upper":  `[:^upper:]`,
	"Lower":  `[:^lower:]`,
	"Punct":  `[:^punct:]`,
	"Space":  `[:^space:]`,
	"XDigit": `[:^xdigit:]`,
	"Blank":  `[:^blank:]`,
	"ASCII":  `[:^ascii:]`,
	"Cntrl":  `[:^cntrl:]`,
	"Graph":  `[:^graph:]`,
	"Print":  `[:^print:]`,

	"IsDigit":       `\P{Nd}`,
	"IsUppercase":   `\P{Lu}`,
	"IsLowercase":   `\P{Ll}`,
	"IsPunctuation": `\P{P}`,
}

// posixClass translates the escape \p{Name} or \P{Name}, of which s starts after the backslash. It writes the result to
// b and returns how many bytes it has read.
func posixClass(b *strings.Builder, s string, class int, corrected bool) int {
	end := strings.IndexByte(s, '}')
	if len(s) < 2 || s[1] != '{' || end < 0 {
		b.WriteString(`\` + s[:1])
		return 1
	}

	name := s[2:end]
	if set, ok := posixNames[name]; ok {
		switch {
		case s[0] == 'P' && class == 0:
			b.WriteString("[^" + set + "]")
		case s[0] == 'P' && corrected:
			// A name without a complement is passed on unchanged, so that RE2 refuses the pattern.
			b.WriteString(cmp.Or(posixComplements[name], `\P{`+name+"}"))
		case class > 0:
			b.WriteString(set)
		default:
			b.WriteString("[" + set + "]")
		}
		return end + 1
	}

	name = strings.TrimPrefix(name, "Is")
	b.WriteString(`\` + s[:1] + "{" + name + "}")
	return end + 1
}

// maxPattern is the largest length of a regular expression, in bytes.
const maxPattern = 10000

// compilePattern compiles a regular expression in Java's syntax for the function fn.
func compilePattern(fn, p string, corrected bool) (*pattern, *Error) {
	bad := func(why string) *Error {
		return runtimeErr("INVALID_PARAMETER_VALUE.PATTERN", "22023",
			"%s: the pattern %q is not usable: %s (look-around and back-references are not supported)", fn, clip(p), why)
	}
	if len(p) > maxPattern {
		return nil, bad("it is too long")
	}
	re, err := newPattern(javaPattern(p, corrected))
	if err != nil {
		return nil, bad(err.Error())
	}
	return re, nil
}

// patterns compiles the pattern argument of a call: once if it is a constant, and otherwise for each row, which is
// charged for it.
type patterns struct{ *prepared[*pattern] }

func newPatterns(fn string, e Expr, corrected bool) patterns {
	return patterns{prepare(e, func(p string) (*pattern, *Error) { return compilePattern(fn, p, corrected) })}
}

// newRegexCall builds a call that has the regular expressions regexes among its arguments. eval returns its implementation
// with or without feature.CorrectedFunctions, which matters only for \P{Name}.
func newRegexCall(name string, args []Expr, t column.Type, regexes []Expr, eval func(corrected bool) meteredFunc) Expr {
	call := &scalar{name: name, args: args, t: t, metered: eval(true)}
	for _, e := range regexes {
		d, constant := Constant(Fold(e))
		if constant {
			call.patternSize += constantPatternSize(d.S)
		}
		if call.uncorrected == nil && (!constant || strings.Contains(d.S, `\P{`)) {
			call.uncorrected = &scalar{metered: eval(false)}
		}
	}
	return call
}

func (p patterns) of(c *Context, s string) (*pattern, *Error) {
	if p.known {
		return p.fixed, p.err
	}
	if err := c.spend(costToCompile * int64(len(s)+1)); err != nil {
		return nil, err
	}
	re, err := p.make(s)
	if err == nil {
		err = c.spend(costToCompile * re.size)
	}
	return re, err
}

func regexFunctions() []function {
	// re makes the entry of a function whose second argument is a regular expression.
	re := func(
		name, params, sig, ret, doc, example, result string,
		eval func(c *Context, re *pattern, a []column.Datum) (column.Datum, *Error),
	) function {
		return bound(name, sig, params, doc, example, result, func(name string, b []Expr) (Expr, error) {
			return newRegexCall(name, b, resultType(ret, b), b[1:2], func(corrected bool) meteredFunc {
				p := newPatterns(name, b[1], corrected)
				return func(c *Context, a []column.Datum) (column.Datum, *Error) {
					re, err := p.of(c, a[1].S)
					if err != nil {
						return column.NullDatum, err
					}
					return eval(c, re, a)
				}
			}), nil
		})
	}

	return []function{
		re("rlike regexp regexp_like", "text, pattern", "str str", "bool",
			"True when a regular expression matches part of the string.",
			"regexp_like('bus-17', '[0-9]+')", "true",
			func(c *Context, re *pattern, a []column.Datum) (column.Datum, *Error) {
				m, err := re.findFirst(c, a[0].S)
				return column.Bool(m != nil), err
			}),
		re("regexp_extract", "text, pattern, group?", "str str int?", "str",
			"The part of the first match that a group captured; '' without a match.",
			"regexp_extract('100-200', '([0-9]+)-([0-9]+)', 1)", "100",
			regexpExtract),
		re("regexp_extract_all", "text, pattern, group?", "str str int?", "arr:str",
			"What a group captured in each match.",
			"regexp_extract_all('100-200, 300-400', '([0-9]+)-([0-9]+)', 1)", "[100, 300]",
			regexpExtractAll),
		re("regexp_replace", "text, pattern, replacement, pos?", "str str str int?", "str",
			"Replaces each match; $1 stands for a group.",
			"regexp_replace('100-200', '([0-9]+)', 'num')", "num-num",
			regexpReplace),
		re("regexp_count", "text, pattern", "str str", "int",
			"Number of matches.",
			"regexp_count('Steven Jones and Stephen Smith', 'Ste(v|ph)en')", "2",
			func(c *Context, re *pattern, a []column.Datum) (column.Datum, *Error) {
				n := int64(0)
				err := re.forEachMatch(c, a[0].S, func([]int) (bool, *Error) { n++; return true, nil })
				return column.I64(n), err
			}),
		re("regexp_substr", "text, pattern", "str str", "str",
			"The first match; NULL without one.",
			"regexp_substr('bus-17', '[0-9]+')", "17",
			func(c *Context, re *pattern, a []column.Datum) (column.Datum, *Error) {
				m, err := re.findFirst(c, a[0].S)
				if err != nil || m == nil || m[0] == m[1] {
					return column.NullDatum, err
				}
				return column.Str(a[0].S[m[0]:m[1]]), nil
			}),
		re("regexp_instr", "text, pattern, group?", "str str int?", "int",
			"1-based position of the first match; 0 without one.",
			"regexp_instr('bus-17', '[0-9]+')", "5",
			func(c *Context, re *pattern, a []column.Datum) (column.Datum, *Error) {
				m, err := re.findFirst(c, a[0].S)
				if err != nil || m == nil {
					return column.I64(0), err
				}
				return column.I64(int64(utf8.RuneCountInString(a[0].S[:m[0]])) + 1), nil
			}),
		re("split", "text, pattern, limit?", "str str int?", "arr:str",
			"Parts of a string between the matches of a regular expression.",
			"split('oneAtwoBthree', '[AB]')", "[one, two, three]",
			regexpSplit),
		bound("like", "str str str?", "text, pattern, escape?",
			"True when the whole string matches a pattern with % and _.",
			"like('Spark', '_park')", "true",
			bindLike),
		bound("ilike", "str str str?", "text, pattern, escape?",
			"like without regard to case.",
			"ilike('Spark', 's%')", "true",
			bindLike),
	}
}

// groupIndex returns the group that the optional third argument selects, which defaults to 1.
func groupIndex(fn string, re *pattern, a []column.Datum) (int, *Error) {
	g := int64(1)
	if len(a) == 3 {
		g = a[2].I
	}
	if g < 0 || g > int64(re.NumSubexp()) {
		return 0, runtimeErr("INVALID_PARAMETER_VALUE.REGEX_GROUP_INDEX", "22023",
			"%s: there is no group %d, the pattern has %d", fn, g, re.NumSubexp())
	}
	return int(g), nil
}

func regexpExtract(c *Context, re *pattern, a []column.Datum) (column.Datum, *Error) {
	m, err := re.findFirst(c, a[0].S)
	if err != nil || m == nil {
		return column.Str(""), err
	}
	g, err := groupIndex("regexp_extract", re, a)
	if err != nil {
		return column.NullDatum, err
	}
	if m[2*g] < 0 {
		return column.Str(""), nil
	}
	return column.Str(a[0].S[m[2*g]:m[2*g+1]]), nil
}

func regexpExtractAll(c *Context, re *pattern, a []column.Datum) (column.Datum, *Error) {
	out := column.Datum{L: []column.Datum{}}
	err := re.forEachMatch(c, a[0].S, func(m []int) (bool, *Error) {
		g, err := groupIndex("regexp_extract_all", re, a)
		if err != nil {
			return false, err
		}
		s := ""
		if m[2*g] >= 0 {
			s = a[0].S[m[2*g]:m[2*g+1]]
		}
		out.L = append(out.L, column.Str(s))
		return true, c.spend(costOfMember)
	})
	return out, err
}

func regexpReplace(c *Context, re *pattern, a []column.Datum) (column.Datum, *Error) {
	skip := 0 // the bytes before the start position, which are copied unchanged
	if len(a) == 4 {
		if a[3].I < 1 {
			return column.NullDatum, runtimeErr("DATATYPE_MISMATCH.VALUE_OUT_OF_RANGE", "42K09",
				"regexp_replace: the position must be at least 1, not %d", a[3].I)
		}
		for i := int64(1); i < a[3].I && skip < len(a[0].S); i++ {
			_, n := utf8.DecodeRuneInString(a[0].S[skip:])
			skip += n
		}
	}

	s := a[0].S[skip:]
	var b strings.Builder
	b.WriteString(a[0].S[:skip])
	last := 0

	err := re.forEachMatch(c, s, func(m []int) (bool, *Error) {
		b.WriteString(s[last:m[0]])
		from := b.Len()
		if err := javaReplacement(&b, a[2].S, s, m, re); err != nil {
			return false, err
		}
		last = m[1]
		return true, c.spend(int64(b.Len() - from))
	})
	if err != nil {
		return column.NullDatum, err
	}

	b.WriteString(s[last:])
	return column.Str(b.String()), nil
}

// javaReplacement writes the replacement for the match m in s to b. As in Java, $n and ${name} stand for groups, and a
// backslash quotes the next character.
func javaReplacement(b *strings.Builder, repl, s string, m []int, re *pattern) *Error {
	bad := runtimeErr("INVALID_PARAMETER_VALUE", "22023",
		"regexp_replace: the replacement %q names a group that the pattern does not have", clip(repl))
	group := func(g int) {
		if m[2*g] >= 0 {
			b.WriteString(s[m[2*g]:m[2*g+1]])
		}
	}

	for i := 0; i < len(repl); i++ {
		switch {
		case repl[i] == '\\' && i+1 < len(repl):
			i++
			b.WriteByte(repl[i])
		case repl[i] == '$' && i+1 < len(repl) && repl[i+1] == '{':
			end := strings.IndexByte(repl[i:], '}')
			if end < 0 || re.SubexpIndex(repl[i+2:i+end]) < 0 {
				return bad
			}
			group(re.SubexpIndex(repl[i+2 : i+end]))
			i += end
		case repl[i] == '$':
			if i+1 >= len(repl) || !isDigit(repl[i+1]) {
				return bad
			}
			g := int(repl[i+1] - '0')
			i++
			if g > re.NumSubexp() {
				return bad
			}
			// Further digits belong to the number as long as such a group exists.
			for i+1 < len(repl) && isDigit(repl[i+1]) && g*10+int(repl[i+1]-'0') <= re.NumSubexp() {
				g = g*10 + int(repl[i+1]-'0')
				i++
			}
			group(g)
		default:
			b.WriteByte(repl[i])
		}
	}
	return nil
}

// regexpSplit splits like Java's split, with Spark's meaning of the limit: a limit that is not positive returns all
// parts, including empty ones.
func regexpSplit(c *Context, re *pattern, a []column.Datum) (column.Datum, *Error) {
	s := a[0].S
	limit := int64(-1)
	if len(a) == 3 {
		limit = a[2].I
	}

	out := column.Datum{L: []column.Datum{}}
	// An empty pattern splits into characters.
	if a[1].S == "" && s != "" {
		n := int64(utf8.RuneCountInString(s))
		if limit > 0 {
			n = min(n, limit)
		}
		if err := c.spend(costOfMember * n); err != nil {
			return column.NullDatum, err
		}
		for s != "" {
			_, n := utf8.DecodeRuneInString(s)
			if limit > 0 && int64(len(out.L)) == limit-1 {
				n = len(s)
			}
			out.L = append(out.L, column.Str(s[:n]))
			s = s[n:]
		}
		return out, nil
	}

	last := 0
	err := re.forEachMatch(c, s, func(m []int) (bool, *Error) {
		if limit > 0 && int64(len(out.L)) == limit-1 {
			return false, nil
		}
		if m[1] == 0 || (m[0] == m[1] && m[0] == len(s)) { // no empty part for an empty match at either end
			return true, nil
		}
		out.L = append(out.L, column.Str(s[last:m[0]]))
		last = m[1]
		return true, c.spend(costOfMember)
	})
	out.L = append(out.L, column.Str(s[last:]))
	return out, err
}
