package sql

import (
	"strings"
	"unicode"
)

func (p *parser) statement() Statement {
	start := p.i
	pos := p.peek().pos
	switch {
	case p.accept("CREATE"):
		return p.create(start, pos)
	case p.accept("DROP"):
		return p.drop(start, pos)
	case p.startsQuery(p.i):
		q := p.query()
		return &SelectStatement{Pos: pos, Source: p.source(start), Query: q}
	}

	if p.peek().is("SET") {
		p.unsupported(pos, "SET", noSettings)
	}
	if t := p.peek(); t.isOneOf(foreignStatements) {
		p.unsupported(pos, strings.ToUpper(t.val),
			"to change something, change its CREATE statement and apply it again; "+
				"rows of static tables come from files: signalbox apply TABLE=FILE.csv")
	}
	p.unexpected("SELECT, WITH, VALUES, CREATE or DROP")
	return nil
}

const noSettings = "there are no session settings, and the time zone is UTC; " +
	"write from_utc_timestamp(time, 'Europe/Helsinki') for local time"

// foreignStatements is the word set of the statements that other systems have and Signalbox does not.
const foreignStatements = " INSERT UPDATE DELETE MERGE ALTER SHOW DESCRIBE EXPLAIN USE TRUNCATE REFRESH CACHE " +
	"ANALYZE GRANT REVOKE CALL BEGIN DECLARE EXECUTE "

// source returns the text from the token start to the last token consumed.
func (p *parser) source(start int) Source { return Source{p.text(start, p.i-1)} }

// create parses what follows CREATE. start and pos are the token index and position of that keyword.
func (p *parser) create(start int, pos Pos) Statement {
	if p.acceptFunction() {
		return p.createFunction(start, pos)
	}
	if p.acceptView() {
		return p.createView(start, pos)
	}

	if p.acceptAll("TEMPORARY", "FUNCTION") || p.acceptAll("OR", "REPLACE", "TEMPORARY", "FUNCTION") {
		p.unsupported(pos, "a TEMPORARY function", "leave TEMPORARY out: a function stays until it is dropped")
	}
	if p.peek().is("OR") || p.peek().is("TEMPORARY") || p.peek().is("EXTERNAL") {
		p.unsupported(p.peek().pos, "CREATE "+strings.ToUpper(p.peek().val),
			"leave OR REPLACE out: signalbox apply changes what is there, and keeps its state if it can")
	}

	switch {
	case p.accept("STREAM"):
		p.noIfExists()
		s := &CreateStream{Pos: pos, Name: p.dotted("the name of the stream"), Columns: p.columns(), Options: p.options()}
		s.Source = p.source(start)
		return s
	case p.acceptAll("STREAMING", "TABLE"):
		return p.createStreamingTable(start, pos)
	case p.accept("TABLE"):
		p.noIfExists()
		s := &CreateTable{Pos: pos, Name: p.dotted("the name of the table")}
		if t := p.peek(); t.is("AS") || t.is("USING") {
			p.unsupported(t.pos, "CREATE TABLE … "+strings.ToUpper(t.val),
				"a static table is declared with its columns and filled by an upload; CREATE STREAMING TABLE … AS SELECT computes one")
		}
		s.Columns, s.Options = p.columns(), p.options()
		s.Source = p.source(start)
		return s
	case p.peek().is("MATERIALIZED"):
		p.unsupported(p.peek().pos, "CREATE "+strings.ToUpper(p.peek().val), "write CREATE STREAMING TABLE name AS SELECT …")
	}
	p.unexpected("STREAM, TABLE, STREAMING TABLE, VIEW or FUNCTION")
	return nil
}

func (p *parser) createStreamingTable(start int, pos Pos) Statement {
	p.noIfExists()
	s := &CreateStreamingTable{Pos: pos, Name: p.dotted("the name of the streaming table"), Options: p.options()}
	p.expect("AS")
	from := p.i
	if !p.startsQuery(p.i) {
		p.unexpected("SELECT, WITH or VALUES")
	}
	s.Query = p.query()
	s.QueryText = p.text(from, p.i-1)
	s.Source = p.source(start)
	return s
}

// noIfExists refuses IF EXISTS and IF NOT EXISTS in a CREATE statement.
func (p *parser) noIfExists() {
	if p.peek().is("IF") && (p.ahead(1).is("NOT") || p.ahead(1).is("EXISTS")) {
		p.unsupported(p.peek().pos, "IF [NOT] EXISTS", "signalbox apply compares declarations and changes only what differs")
	}
}

func (p *parser) drop(start int, pos Pos) Statement {
	d := &Drop{Pos: pos}
	switch {
	case p.accept("STREAM"):
		d.Kind = DropStream
	case p.acceptAll("STREAMING", "TABLE"):
		d.Kind = DropStreamingTable
	case p.accept("TABLE"):
		d.Kind = DropTable
	case p.accept("ALERT"):
		d.Kind = DropAlert
	case p.accept("RECEIVER"):
		d.Kind = DropReceiver
	case p.accept("PAGE"):
		d.Kind = DropPage
	case p.accept("FUNCTION"):
		d.Kind = DropFunction
	case p.accept("VIEW"):
		d.Kind = DropView
	case p.accept("SCOPE"):
		d.Kind = DropScope
	case p.acceptAll("AGENT", "CONFIG"):
		d.Kind = DropAgentConfig
	default:
		p.unexpected("STREAM, TABLE, STREAMING TABLE, VIEW, FUNCTION, ALERT, RECEIVER, SCOPE, PAGE or AGENT CONFIG")
	}

	p.acceptAll("IF", "EXISTS") // It has no effect, because dropping something that does not exist is never an error.
	d.Name = p.dotted("a name")
	if d.Kind == DropAlert && p.acceptOp("/") { // group/alert
		d.Name += "/" + p.dotted("the name of the alert")
	}
	if d.Kind == DropFunction || d.Kind == DropView {
		d.Name = lower(d.Name)
		if t := p.peek(); t.is("CASCADE") {
			p.unsupported(t.pos, "DROP "+string(d.Kind)+" … CASCADE", "change or drop what uses it in the same step")
		}
	}

	d.Cascade = p.accept("CASCADE")
	d.Source = p.source(start)
	return d
}

// columns parses (name TYPE [COMMENT '…'], …). It refuses NOT NULL.
func (p *parser) columns() []ColumnDef {
	var out []ColumnDef
	seen := map[string]bool{}
	p.expectOp("(")
	p.commaList(func() {
		c := ColumnDef{Pos: p.peek().pos, Name: p.name("the name of a column")}
		if seen[FoldName(c.Name)] {
			p.failAt(c.Pos, "COLUMN_ALREADY_EXISTS", "42711", "the column "+clip(c.Name)+" is declared twice", "")
		}
		seen[FoldName(c.Name)] = true
		c.Type = p.typeName()
		if p.peek().is("NOT") {
			p.unsupported(p.peek().pos, "NOT NULL",
				"a missing field is NULL in every stream; filter with WHERE "+clip(c.Name)+" IS NOT NULL")
		}
		p.comment()
		out = append(out, c)
	})
	p.expectOp(")")
	return out
}

// comment skips an optional COMMENT '…'.
func (p *parser) comment() {
	if p.peek().is("COMMENT") && p.ahead(1).kind == tString {
		p.i += 2
	}
}

// options parses [OPTIONS (key 'value', key = 5, …)].
func (p *parser) options() []Option {
	if !p.accept("OPTIONS") {
		return nil
	}

	var out []Option
	p.expectOp("(")
	p.commaList(func() {
		o := Option{Pos: p.peek().pos}
		if t := p.peek(); t.kind == tString {
			o.Key = strings.ToLower(t.val)
			p.i++
		} else {
			o.Key = strings.ToLower(p.dotted("the name of an option"))
		}

		p.acceptOp("=")
		o.ValuePos = p.peek().pos
		first := p.i
		o.Value = p.optionValue()
		o.DroppedEscape = p.droppedEscape(p.toks[first:p.i])

		for _, other := range out {
			if other.Key == o.Key {
				p.failAt(o.Pos, "DUPLICATE_KEY", "23505", "the option "+clip(o.Key)+" is given twice", "")
			}
		}
		out = append(out, o)
	})
	p.expectOp(")")
	return out
}

// optionValue parses a string, a number or a boolean, and returns it as text.
func (p *parser) optionValue() string {
	minus := ""
	if p.peek().op("-") && p.ahead(1).kind == tNumber {
		p.i++
		minus = "-"
	}

	switch t := p.peek(); {
	case t.kind == tString && minus == "":
		return p.stringLit()
	case t.kind == tNumber:
		p.i++
		return minus + t.val
	case t.is("TRUE"), t.is("FALSE"):
		p.i++
		return strings.ToLower(t.val)
	}
	p.unexpected("the value of the option as a string")
	return ""
}

// FoldName returns a key that two names share exactly if strings.EqualFold holds for them.
//
//go:noinline // a copy at each of the many calls would enlarge the agent
func FoldName(name string) string {
	return strings.Map(func(r rune) rune {
		least := r
		for other := unicode.SimpleFold(r); other != r; other = unicode.SimpleFold(other) {
			least = min(least, other)
		}
		return least
	}, name)
}
