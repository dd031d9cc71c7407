package sql

// CreateView is CREATE [OR REPLACE] [TEMPORARY] VIEW name [(columns)] [COMMENT '…'] AS query.
type CreateView struct {
	Pos
	Source
	Name    string   // lower case
	Columns []string // if nil, the columns have the names that the query gives them
	Query   *Query
}

func (w *writer) view(v *CreateView) {
	w.put("CREATE VIEW ", QuoteName(v.Name))
	if v.Columns != nil {
		w.put(" ")
		w.names(v.Columns)
	}
	w.put(" AS ")
	w.query(v.Query)
}

// acceptView consumes the words between CREATE and the name of a view. TEMPORARY has no effect. It is accepted because
// Spark reads only such views as streams.
func (p *parser) acceptView() bool {
	start := p.i
	p.acceptAll("OR", "REPLACE")
	_ = p.accept("TEMPORARY") || p.accept("TEMP")
	if !p.accept("VIEW") {
		p.i = start
	}
	return p.i > start
}

// createView parses what follows CREATE VIEW. start and pos are the token index and position of CREATE.
func (p *parser) createView(start int, pos Pos) Statement {
	p.noIfExists()
	v := &CreateView{Pos: pos, Name: lower(p.dotted("the name of the view"))}
	if p.acceptOp("(") {
		p.commaList(func() {
			v.Columns = append(v.Columns, p.name("the name of a column"))
			p.comment()
		})
		p.expectOp(")")
	}
	p.comment()

	p.expect("AS")
	if !p.startsQuery(p.i) {
		p.unexpected("SELECT, WITH or VALUES")
	}
	v.Query = p.query()
	v.Source = p.source(start)
	return v
}
