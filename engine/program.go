package engine

import (
	"errors"
	"fmt"
	"strings"

	"signalbox/engine/alert"
	"signalbox/engine/column/codec"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/internal/errcode"
	"signalbox/internal/feature"
)

// maxOnBoardBytes bounds an encoded Program: every agent downloads it and keeps it in memory.
const maxOnBoardBytes = 1 << 20

// Program is the on-board rules of a catalog, which run on the agents, together with everything that they read. It is a
// copy that later changes of the engine do not affect.
type Program struct {
	sql    []string
	rules  []alert.Rule
	tables []programTable
}

// encodedProgram is a Program in the form in which agents receive it.
type encodedProgram struct {
	sql, rules string
	tables     []encodedTable
}

type encodedTable struct {
	name string
	rows []byte
}

const programFormat = 1

func (p *encodedProgram) saveOrLoad(f *codec.Fields) {
	format := programFormat
	f.Pass(&format)
	if format != programFormat {
		f.R.Fail("format %d is unknown: update the agent", format)
	}
	f.Pass(&p.sql, &p.rules)
	codec.List(f, &p.tables, func(t *encodedTable) { f.Pass(&t.name, &t.rows) })
}

// OnBoard captures the program for agents.
func (e *Engine) OnBoard() Program {
	e.mu.Lock()
	defer e.mu.Unlock()
	return programOf(e.cat.Catalog, nil, e.level)
}

// OnBoard captures the program that agents get after the change.
func (p *Plan) OnBoard() Program {
	p.e.mu.Lock()
	defer p.e.mu.Unlock()
	return programOf(p.Next, p.rows, p.e.level)
}

// programOf extracts the program from a catalog. loaded has the rows that a plan is about to load into static tables.
func programOf(c *ddl.Catalog, loaded []tableRows, level int) (p Program) {
	var reads []string
	var queries []*plan.Query
	for _, r := range c.Rules {
		if r.OnBoard {
			rule := r.Rule
			// These options are for the core, and older agents would refuse them.
			rule.NotifyLate = false
			rule.Offline = ""
			rule.MaxAge = 0
			rule.IncludeOverdue = false
			rule.IgnoreLate = false
			rule.IgnoreOverdue = false
			rule.ByDevice = false

			p.rules = append(p.rules, rule)
			reads = append(reads, r.Reads...)
			queries = append(queries, r.Query)
		}
	}

	// Collect all queries first, because they decide which columns of the static tables are sent.
	for _, r := range c.Dependencies(reads) {
		if r.Kind == ddl.KindStreaming {
			queries = append(queries, r.Query)
		}
	}

	for _, r := range c.Dependencies(reads) {
		p.sql = append(p.sql, r.OnBoardText())
		if r.Kind != ddl.KindStatic {
			continue
		}

		rows := r.Rows
		for _, t := range loaded {
			if t.table.Relation == r {
				rows = t.rows
			}
		}
		t := programTable{Name: r.Name, Rows: rows.Frozen(), statement: len(p.sql) - 1}
		if feature.At(level).Has(feature.AlertEpisodes) {
			t.read = columnsRead(r, queries)
		}
		p.tables = append(p.tables, t)
	}
	return p
}

// declarations returns the program without the rows of its tables.
func (p Program) declarations() encodedProgram {
	const end = "\n;\n"
	return encodedProgram{sql: strings.Join(p.sql, end) + end, rules: string(alert.Format(p.rules))}
}

// Encode returns the bytes for Install, or nil if there are no rules. Equal programs give equal bytes.
func (p Program) Encode() ([]byte, error) {
	if len(p.rules) == 0 {
		return nil, nil
	}

	p = p.pruned()
	out := p.declarations()
	largest := "their text"
	size := len(out.sql) + len(out.rules)
	for _, t := range p.tables {
		rows := new(codec.RowEncoder).AppendRows(nil, t.Rows)
		out.tables = append(out.tables, encodedTable{t.Name, rows})
		if len(rows) > size {
			largest = "the table " + t.Name
			size = len(rows)
		}
	}

	b := codec.Appended(nil, out.saveOrLoad)
	if len(b) > maxOnBoardBytes {
		return nil, errcode.Errorf(errcode.Invalid, "the on-board rules and their static tables have %d bytes, and at most "+
			"%d are allowed (MaxOnBoardBytes); shrink %s, or remove on_board", len(b), maxOnBoardBytes, largest)
	}
	return b, nil
}

// Install replaces all declarations with an encoded Program. Tables and alerts keep their state as with any other
// change. After an error nothing has changed.
func (e *Engine) Install(program []byte) error {
	var p encodedProgram
	if len(program) > 0 {
		r := codec.NewReader(program, "on-board rules")
		p.saveOrLoad(&codec.Fields{R: r})
		if r.End() != nil {
			return r.End()
		}
	}

	// Validate the program on an empty engine first.
	opt := e.opt
	opt.Level = e.level
	if err := New(opt).install(p); err != nil {
		return err
	}

	if e.install(p) == nil {
		return nil
	}
	// The program is valid, but the current declarations cannot be edited into it, because the agent was offline and
	// has missed a DROP. Remove everything and start again.
	return errors.Join(e.install(encodedProgram{}), e.install(p))
}

func (e *Engine) install(p encodedProgram) error {
	c := ddl.Change{
		SQL:       []ddl.File{{Text: p.sql}},
		Rules:     []ddl.File{{Name: "rules", Text: p.rules}},
		Documents: []ddl.Document{{Kind: ddl.KindBuiltIn, Name: "on-board"}}, // Prune refuses an empty change
		Prune:     true,
	}
	for _, t := range p.tables {
		c.Tables = append(c.Tables, t.name)
	}

	plan, err := e.Plan(c)
	if err != nil {
		return err
	}

	for _, t := range p.tables {
		r := codec.NewReader(t.rows, t.name)
		schema := plan.Schema(t.name)
		if schema == nil {
			return fmt.Errorf("%w: rows of the undeclared table %s", codec.ErrCorrupt, t.name)
		}
		rows := r.Rows(schema)
		if err := r.End(); err != nil {
			return err
		}
		if _, err := plan.SetRows(t.name, e.version, rows); err != nil {
			return err
		}
	}
	return plan.Commit()
}
