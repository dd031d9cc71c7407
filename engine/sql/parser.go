package sql

import (
	"fmt"
	"strings"

	"signalbox/engine/column"
)

// Limits of the parser. They bound memory and stack for any input.
const (
	// MaxQueryBytes is the longest text that is parsed.
	MaxQueryBytes = 1 << 20
	// MaxDepth is how deep parentheses, sub-queries, CASE and types may nest in the text.
	MaxDepth = 400
	// MaxTreeHeight bounds the height of the tree: long chains such as a + b + c + … lean to one side.
	MaxTreeHeight = 10000
	// MaxErrors is how many errors ParseScript reports before it stops.
	MaxErrors = 100
)

// ParseScript parses statements separated by semicolons. After an error it resumes at the next semicolon, so that one
// call finds all errors of a file. Each error is an *Error. The statements without errors are returned in order.
func ParseScript(text string) ([]Statement, []error) {
	if err := tooLong(text); err != nil {
		return nil, []error{err}
	}

	p := &parser{src: text, toks: lex(text)}
	var out []Statement
	var errs []error

	for {
		for p.acceptOp(";") {
		}
		if p.peek().kind == tEOF {
			return out, errs
		}

		start := p.i
		st, err := p.scriptStatement()
		if err != nil {
			if e, ok := err.(*Error); ok {
				e.Declares = p.declares(start)
			}
			errs = append(errs, err)
			if len(errs) >= MaxErrors {
				return out, errs
			}
			p.skipStatement()
			continue
		}
		out = append(out, st)
	}
}

// declares returns Error.Declares for the statement at token i: the name in a CREATE statement, or "". It restores the
// parser's position.
func (p *parser) declares(i int) string {
	at := p.i
	defer func() { p.i = at }()
	p.i = i

	if !p.accept("CREATE") {
		return ""
	}
	if p.acceptFunction() {
		return "function " + p.peek().val
	}

	name := ""
	if p.acceptView() {
		name = "view "
	} else if !p.accept("STREAM") && !p.accept("TABLE") && !p.acceptAll("STREAMING", "TABLE") {
		return ""
	}
	if p.acceptAll("IF", "NOT") {
		p.accept("EXISTS")
	}

	for p.peek().isName() {
		name += p.take().val
		if !p.acceptOp(".") {
			break
		}
		name += "."
	}
	return name
}

// ParseSelect parses one query; a semicolon may follow. The error is an *Error.
func ParseSelect(text string) (*Query, error) { return parseAll(text, nil, (*parser).loneQuery) }

// ParseExpr parses one expression. The error is an *Error.
func ParseExpr(text string) (Expr, error) { return parseAll(text, nil, (*parser).expr) }

// ParseRelation parses the text of a FROM clause without the word FROM. The error is an *Error.
func ParseRelation(text string) (Relation, error) { return parseAll(text, nil, (*parser).fromClause) }

// ParseType parses a data type as CREATE STREAM and CAST take it. The error is an *Error.
func ParseType(text string) (TypeName, error) { return parseAll(text, nil, (*parser).typeName) }

// ParseSchema parses a data type, or a list of columns such as a INT, b STRING, which it returns as a struct. The error
// is an *Error.
func ParseSchema(text string) (column.Type, error) {
	if t, err := ParseType(text); err == nil {
		return t.Type, nil
	}
	fields, err := parseAll(text, nil, (*parser).fields)
	return column.StructOf(fields...), err
}

// parseAll runs parse over the whole text, in the dialect pg unless it is nil.
func parseAll[T any](text string, pg *Postgres, parse func(*parser) T) (out T, err error) {
	if err := tooLong(text); err != nil {
		return out, err
	}

	p := &parser{src: text, pg: pg}
	if pg == nil {
		p.toks = lex(text)
	} else {
		p.toks = postgresTokens(text)
	}

	var parsed T
	err = p.guard(func() {
		parsed = parse(p)
		if p.peek().kind != tEOF {
			p.unexpected("the end of the text")
		}
	})
	if err == nil {
		out = parsed
	}
	return out, err
}

// loneQuery parses a query and any semicolons after it.
func (p *parser) loneQuery() *Query {
	q := p.query()
	for p.acceptOp(";") {
	}
	return q
}

func tooLong(text string) error {
	if len(text) <= MaxQueryBytes {
		return nil
	}
	return &Error{Pos: Pos{1, 1}, Condition: "PARSE_SYNTAX_ERROR", SQLState: "42601",
		Msg: fmt.Sprintf("the text has %d bytes, more than the limit MaxQueryBytes = %d", len(text), MaxQueryBytes)}
}

// parser is a recursive-descent parser over a list of tokens.
//
// The accept methods consume tokens if they match, and the expect methods fail if they do not. Methods whose names
// start with "at" or "starts" only look ahead. A method fails by panicking with an *Error, which guard recovers, so
// failAt, syntaxError, unexpected and unsupported never return.
type parser struct {
	shortened []shortenedToken // in the order of their positions

	src   string
	toks  []token   // ends with tEOF
	i     int       // the index of the current token
	depth int       // the current nesting, see enter
	pg    *Postgres // the dialect; nil for Spark SQL
	// selectFollows is set inside a FROM clause that comes before its SELECT. The word SELECT is then not an alias.
	selectFollows bool
}

// guard runs parse, and returns the *Error with which it panics, if any. Every other panic is a bug, and is passed on.
func (p *parser) guard(parse func()) (err error) {
	depth := p.depth
	defer func() {
		if r := recover(); r != nil {
			e, ok := r.(*Error)
			if !ok {
				panic(r)
			}
			p.depth = depth
			err = e
		}
	}()
	parse()
	return nil
}

// scriptStatement parses one statement of a script, up to its semicolon.
func (p *parser) scriptStatement() (st Statement, err error) {
	err = p.guard(func() {
		st = p.statement()
		if t := p.peek(); t.kind != tEOF && !t.op(";") {
			p.unexpected("; or the end of the text")
		}
	})
	return st, err
}

func (p *parser) skipStatement() {
	for t := p.peek(); t.kind != tEOF && !t.op(";"); t = p.peek() {
		p.i++
	}
}

//go:noinline // a copy at each of the many calls would enlarge the agent
func (p *parser) peek() *token { return &p.toks[p.i] }

// ahead returns the token n places after the current one, or tEOF beyond the end.
//
//go:noinline // a copy at each of the many calls would enlarge the agent
func (p *parser) ahead(n int) *token {
	return &p.toks[min(p.i+n, len(p.toks)-1)]
}

// take consumes and returns the current token. It never moves past tEOF.
func (p *parser) take() *token {
	t := &p.toks[p.i]
	if t.kind != tEOF {
		p.i++
	}
	return t
}

func (p *parser) accept(word string) bool {
	if p.peek().is(word) {
		p.i++
		return true
	}
	return false
}

// acceptAll consumes a sequence of words if all of them match, and otherwise nothing.
func (p *parser) acceptAll(words ...string) bool {
	for n, w := range words {
		if !p.ahead(n).is(w) {
			return false
		}
	}
	p.i += len(words)
	return true
}

func (p *parser) acceptOp(op string) bool {
	if p.peek().op(op) {
		p.i++
		return true
	}
	return false
}

func (p *parser) expect(words ...string) {
	for _, w := range words {
		if !p.accept(w) {
			p.unexpected(w)
		}
	}
}

func (p *parser) expectOp(op string) {
	if !p.acceptOp(op) {
		p.unexpected("'" + op + "'")
	}
}

// enter begins a level of nesting, and fails beyond MaxDepth. The caller must call leave.
func (p *parser) enter() {
	p.depth++
	if p.depth > MaxDepth {
		p.syntaxError(p.peek().pos,
			fmt.Sprintf("the text nests deeper than the limit MaxDepth = %d", MaxDepth), "")
	}
}

func (p *parser) leave() { p.depth-- }

// commaList calls item for each of one or more comma-separated items.
func (p *parser) commaList(item func()) {
	item()
	for p.acceptOp(",") {
		item()
	}
}

// name parses an identifier. what describes it in the error if it is missing.
func (p *parser) name(what string) string {
	t := p.peek()
	if !t.isName() {
		p.unexpected(what)
	}
	p.i++
	return t.val
}

// parts parses a dotted name such as a.b.c, and returns its parts.
func (p *parser) parts(what string) []string {
	out := []string{p.name(what)}
	for p.peek().op(".") && p.ahead(1).isName() {
		p.i++
		out = append(out, p.name(what))
	}
	return out
}

// dotted parses a dotted name such as a.b.c, and returns it as one string. It explains the error if a hyphen continues
// the name.
func (p *parser) dotted(what string) string {
	parts := p.parts(what)
	t := p.peek()
	hyphenFollows := t.op("-") && t.off == p.toks[p.i-1].end
	if hyphenFollows && p.ahead(1).isName() && p.ahead(1).off == t.end {
		n := p.toks[p.i-1].val + "-" + p.ahead(1).val
		p.failAt(t.pos, "INVALID_IDENTIFIER", "42602", "the name "+clip(n)+" has a minus", "write it in backquotes: `"+clip(n)+"`")
	}
	return strings.Join(parts, ".")
}

// names parses a list of names in parentheses.
func (p *parser) names(what string) []string {
	var out []string
	p.expectOp("(")
	p.commaList(func() { out = append(out, p.name(what)) })
	p.expectOp(")")
	return out
}

// text returns the source between two tokens, both included.
func (p *parser) text(from, to int) string {
	if to < from {
		return ""
	}
	return p.src[p.toks[from].off:p.toks[to].end]
}

// unexpected fails at the current token, and says what was expected instead. A lexical error is reported as it is.
func (p *parser) unexpected(expected string) {
	t := p.peek()
	if t.kind == tError {
		panic(t.err)
	}

	hint := p.suggest(expected)
	msg := "found " + t.describe() + ", expected " + expected
	if t.kind == tEOF {
		msg = "the text ends too early, expected " + expected
	}
	p.syntaxError(t.pos, msg, hint)
}

// failAt aborts parsing with an error that has Spark's condition cond and the SQLSTATE state.
//
//go:noinline // a copy at each of the many calls would enlarge the agent
func (p *parser) failAt(pos Pos, cond, state, msg, hint string) {
	panic(&Error{Pos: pos, Condition: cond, SQLState: state, Msg: msg, Hint: hint})
}

// syntaxError is failAt for a PARSE_SYNTAX_ERROR.
func (p *parser) syntaxError(pos Pos, msg, hint string) {
	p.failAt(pos, "PARSE_SYNTAX_ERROR", "42601", msg, hint)
}

// unsupported fails on syntax that Spark or another system has, and Signalbox does not.
func (p *parser) unsupported(pos Pos, what, hint string) {
	p.failAt(pos, "UNSUPPORTED_FEATURE", "0A000", what+" is not supported", hint)
}
