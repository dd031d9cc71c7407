package sql

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// fromClause parses the relations after FROM. As in Spark, a comma binds like a JOIN: a, b JOIN c means (a, b) JOIN c.
func (p *parser) fromClause() Relation {
	r := p.joins(p.relationPrimary())
	for p.peek().op(",") {
		pos := p.take().pos
		r = p.joins(&Join{Pos: pos, Kind: CrossJoin, Comma: true, Left: r, Right: p.relationPrimary()})
	}
	for p.peek().is("LATERAL") && p.ahead(1).is("VIEW") {
		r = p.lateralView(r)
	}
	return p.pivots(r)
}

// joins parses the JOINs that follow left.
func (p *parser) joins(left Relation) Relation {
	for {
		left = p.pivots(left)
		j := &Join{Pos: p.peek().pos, Left: left}
		at := p.i
		j.Natural = p.accept("NATURAL")
		j.Kind = p.joinKind()
		if !p.accept("JOIN") {
			if p.i != at {
				p.unexpected("JOIN")
			}
			return left
		}

		j.Right = p.relationPrimary()
		switch {
		case j.Natural:
		case p.accept("ON"):
			j.On = p.expr()
		case p.accept("USING"):
			j.Using = p.names("a column name")
		}
		if p.atNearest() {
			j.Nearest = p.nearest()
		}
		left = j
	}
}

// MaxNearest is the most matches that NEAREST may ask for.
const MaxNearest = 100_000

// atNearest reports whether the clause NEAREST … BY begins here. None of its words is reserved.
func (p *parser) atNearest() bool {
	isBare := p.peek().is("NEAREST") && (p.ahead(1).is("BY") || p.ahead(2).is("BY") && p.ahead(1).kind == tNumber)
	return isBare || (p.peek().isOneOf(" EXACT APPROX ") && p.ahead(1).is("NEAREST"))
}

func (p *parser) nearest() *Nearest {
	n := &Nearest{Pos: p.peek().pos, Count: 1, Approx: p.accept("APPROX")}
	if !n.Approx && !p.accept("EXACT") {
		p.syntaxError(n.Pos, "NEAREST without EXACT", "write EXACT NEAREST 1 BY DISTANCE …")
	}
	p.expect("NEAREST")

	if t := p.peek(); t.kind == tNumber {
		p.i++
		n.Count, _ = strconv.Atoi(t.val)
		if n.Count < 1 || n.Count > MaxNearest {
			p.syntaxError(t.pos, "NEAREST "+t.val, fmt.Sprintf("write a number of matches from 1 to %d (MaxNearest)", MaxNearest))
		}
	}

	p.expect("BY")
	n.Similarity = p.accept("SIMILARITY")
	if !n.Similarity && !p.accept("DISTANCE") {
		p.unexpected("DISTANCE or SIMILARITY")
	}
	n.Rank = p.expr()
	return n
}

// joinKind parses the words before JOIN. It returns InnerJoin if there are none.
func (p *parser) joinKind() JoinKind {
	switch {
	case p.accept("INNER"):
		return InnerJoin
	case p.accept("CROSS"):
		return CrossJoin
	case p.accept("SEMI"):
		return SemiJoin
	case p.accept("ANTI"):
		return AntiJoin
	case p.accept("LEFT"):
		switch {
		case p.accept("SEMI"):
			return SemiJoin
		case p.accept("ANTI"):
			return AntiJoin
		}
		p.accept("OUTER")
		return LeftJoin
	case p.accept("RIGHT"):
		p.accept("OUTER")
		return RightJoin
	case p.accept("FULL"):
		p.accept("OUTER")
		return FullJoin
	}
	return InnerJoin
}

// relationPrimary parses a relation without joins: a table, a stream, VALUES, a function or a parenthesis.
func (p *parser) relationPrimary() Relation {
	p.enter()
	defer p.leave()

	lateral := p.peek().is("LATERAL") && !p.ahead(1).is("VIEW") && p.accept("LATERAL")
	t := p.peek()
	switch {
	case t.is("VALUES") && p.startsValues(p.i):
		return p.values()
	case t.op("("):
		return p.parenRelation(lateral)
	case t.is("STREAM") && p.ahead(1).op("("):
		p.i += 2
		r := &Table{Pos: t.pos, Stream: true, Name: p.dotted("the name of a stream")}
		p.expectOp(")")
		return p.tableSuffix(r)
	case t.is("STREAM") && p.ahead(1).isName() && !p.ahead(1).isOneOf(clauseWords):
		p.i++
		return p.tableSuffix(&Table{Pos: t.pos, Stream: true, Name: p.dotted("the name of a stream")})
	case t.isName() && p.ahead(1).op("("):
		p.refuseWindowTableFunc()
		return p.tableFunc(lateral)
	case t.isOneOf(" FROM WHERE GROUP HAVING ORDER JOIN ON USING SELECT AND OR AS "):
		p.unexpected("the name of a table or stream")
	}
	return p.tableSuffix(&Table{Pos: t.pos, Name: p.dotted("the name of a table or stream")})
}

// tableSuffix parses the clauses after the name of a table or stream.
func (p *parser) tableSuffix(r *Table) Relation {
	t := p.peek()
	isAsOf := (t.is("VERSION") || t.is("TIMESTAMP")) && p.ahead(1).is("AS")
	if t.is("FOR") || isAsOf {
		p.unsupported(t.pos, "time travel", "a static table has one active version; for the value that another stream had "+
			"at that time see the recipe deploy/cookbook/latest/as-of-join")
	}
	r.Watermark, r.Dedup = p.streamClauses()
	r.Alias = p.tableAlias()
	return r
}

func (p *parser) parenRelation(lateral bool) Relation {
	pos := p.peek().pos
	if p.queryParen(p.i) {
		p.i++
		s := &Subquery{Pos: pos, Lateral: lateral, Query: p.query()}
		p.expectOp(")")
		s.Watermark, s.Dedup = p.streamClauses()
		s.Alias = p.tableAlias()
		return s
	}

	p.expectOp("(")
	r := &ParenRelation{Pos: pos, Rel: p.joins(p.relationPrimary())}
	p.expectOp(")")
	r.Watermark, r.Dedup = p.streamClauses()
	r.Alias = p.tableAlias()
	return r
}

// refuseWindowTableFunc fails with a hint if the current call is one of Flink's window table functions, such as
// TUMBLE(TABLE bus, DESCRIPTOR(time), …), with or without TABLE(…) around it. Otherwise it does nothing.
func (p *parser) refuseWindowTableFunc() {
	i := p.i
	if p.peek().is("TABLE") {
		i += 2
	}
	t := &p.toks[min(i, len(p.toks)-1)]
	write := map[string]string{
		"TUMBLE":   "window(%s, '1 minute')",
		"HOP":      "window(%s, '10 minutes', '1 minute')",
		"SESSION":  "session_window(%s, '5 minutes'), key",
		"CUMULATE": " ", // has its own hint below
	}[strings.ToUpper(t.val)]
	if write == "" || t.kind != tWord {
		return
	}

	var names []string // the stream and its event time
	for ; len(names) < 2 && p.toks[i].kind != tEOF && !p.toks[i].is("INTERVAL"); i++ {
		n := &p.toks[i]
		isKeyword := n.is("TABLE") || n.is("DESCRIPTOR") || n.is("DATA")
		if n.isName() && n != t && !isKeyword {
			names = append(names, n.val)
		}
	}
	if len(names) < 2 {
		names = []string{"name", "time"}
	}

	if t.is("CUMULATE") {
		p.unsupported(t.pos, "the table function "+t.val, fmt.Sprintf("for a running sum that resets each hour "+
			"write sum(x) OVER (PARTITION BY key, date_trunc('HOUR', %s) ORDER BY %s)", names[1], names[1]))
	}
	p.unsupported(t.pos, "the table function "+t.val, fmt.Sprintf(
		"write FROM STREAM %s WATERMARK %s DELAY OF INTERVAL 10 SECONDS GROUP BY "+write, names[0], names[1], names[1]))
}

func (p *parser) tableFunc(lateral bool) Relation {
	f := &TableFunc{Pos: p.peek().pos, Lateral: lateral}
	f.Call = p.plainCall()
	if p.pg != nil {
		return p.postgresTableFunc(f)
	}
	f.Watermark, _ = p.streamClauses()
	f.Alias = p.tableAlias()
	return f
}

// streamClauses parses [WATERMARK expr [AS alias] DELAY OF INTERVAL …] [DEDUP [BY (k, …)] [WITHIN WATERMARK]].
func (p *parser) streamClauses() (*Watermark, *Dedup) {
	var w *Watermark
	var d *Dedup
	if t := p.peek(); t.is("WATERMARK") && p.ahead(1).kind != tEOF {
		p.i++
		if p.peek().is("FOR") && p.ahead(1).isName() && p.ahead(2).is("AS") {
			p.syntaxError(t.pos, "WATERMARK FOR … AS …",
				"write WATERMARK "+p.ahead(1).val+" DELAY OF INTERVAL 10 SECONDS")
		}
		w = &Watermark{Pos: t.pos, Expr: p.expr(), Alias: p.optionalName("a column name")}
		p.expect("DELAY", "OF")
		if !p.peek().is("INTERVAL") {
			p.unexpected("INTERVAL, for example INTERVAL 10 SECONDS")
		}
		w.Delay = p.interval()
	}

	if t := p.peek(); t.is("DEDUP") {
		p.i++
		d = &Dedup{Pos: t.pos}
		if p.accept("BY") {
			d.Keys = p.names("a column name")
		}
		if p.accept("WITHIN") {
			p.expect("WATERMARK")
			d.Within = true
		}
		if t := p.peek(); t.is("WATERMARK") {
			p.syntaxError(t.pos, "WATERMARK after DEDUP", "write WATERMARK … DELAY OF … before DEDUP BY (…)")
		}
	}
	return w, d
}

// atLastWord reports whether the text ends with the current token, and that is a word that could start a clause. Such
// words are not reserved, so Spark reads FROM t WHERE as the table t with the alias WHERE.
func (p *parser) atLastWord() bool {
	clauses := []string{"WHERE", "GROUP", "ORDER", "HAVING", "LIMIT"}
	return p.ahead(1).kind == tEOF && slices.ContainsFunc(clauses, p.peek().is)
}

// tableAlias parses [AS] name [(columns)]. It returns nil if there is no alias.
func (p *parser) tableAlias() *TableAlias {
	pos := p.peek().pos
	if p.atLastWord() {
		return &TableAlias{Pos: pos, Name: p.take().val}
	}

	startsSelect := p.selectFollows && p.peek().is("SELECT")
	if !p.accept("AS") && (!p.atAlias() || startsSelect) {
		return nil
	}
	a := &TableAlias{Pos: pos, Name: p.name("a name after AS")}
	if p.peek().op("(") {
		a.Columns = p.names("a column name")
	}
	return a
}

// lateralView parses LATERAL VIEW [OUTER] f(args) [table] [[AS] columns].
func (p *parser) lateralView(input Relation) Relation {
	v := &LateralView{Pos: p.peek().pos, Input: input}
	p.expect("LATERAL", "VIEW")
	v.Outer = p.peek().is("OUTER") && !p.ahead(1).op("(") && p.accept("OUTER")
	v.Call = p.plainCall()

	if p.atAlias() {
		v.Table = p.take().val
	}
	if p.accept("AS") || p.atAlias() {
		p.commaList(func() { v.Columns = append(v.Columns, p.name("a column name")) })
	}
	return v
}

// plainCall parses name(args) without the clauses of an aggregate.
func (p *parser) plainCall() *Call {
	t := p.peek()
	c := &Call{Pos: t.pos, Name: lower(p.name("the name of a function"))}
	p.expectOp("(")
	if p.acceptOp(")") {
		return c
	}
	p.commaList(func() { c.Args = append(c.Args, p.argument()) })
	p.expectOp(")")
	return c
}
