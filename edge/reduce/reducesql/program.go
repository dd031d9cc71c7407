// Package reducesql compiles and checks the agent setting "reduce": SQL that an agent runs over its samples, so that it
// sends the resulting rows to the core. The agent, the core and the CLI share the package, so they reject the same SQL
// for the same reason. The SQL is run by edge/reduce.
package reducesql

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
)

const (
	defaultMemoryBytes = 8 << 20
	minMemoryBytes     = 64 << 10
	maxMemoryBytes     = engine.DefaultMaxStateBytes / 2
	maxTables          = 64
)

// Program is a compiled, valid setting. It is immutable. A setting without SQL gives a program that declares nothing.
type Program struct {
	Setting wire.Reduce
	Tables  []*Table // the tables that are sent to the core

	catalog *ddl.Catalog
	script  string // Setting.SQL with its function calls expanded
}

const scriptName = "reduce.sql"

// Expand returns the SQL of a setting with all calls of declared functions expanded. The SQL may call its own functions
// and those of the catalog.
func Expand(script string, functions *ddl.Catalog) (string, error) {
	return functions.ExpandScript(ddl.File{Name: scriptName, Text: script})
}

// Compile returns the program of a setting, or what is wrong with it.
func Compile(setting wire.Reduce) (*Program, error) {
	p := &Program{Setting: setting, catalog: &ddl.Catalog{}}
	if n := p.MemoryBytes(); n < minMemoryBytes || n > maxMemoryBytes {
		return nil, fmt.Errorf("reduce.memory_bytes is %d, it must be %d to %d", n, minMemoryBytes, maxMemoryBytes)
	}
	if !slices.Contains([]string{"", LateDrop, LateKeep}, setting.Late) {
		return nil, fmt.Errorf("reduce.late is %q, it must be keep or drop", setting.Late)
	}

	if strings.TrimSpace(setting.SQL) != "" {
		script, err := Expand(setting.SQL, &ddl.Catalog{})
		if err != nil {
			return nil, err
		}
		if p.catalog, err = planScript(script, levelFor(script, CheckLevel)); err != nil {
			return nil, err
		}
		p.script = script
	}

	var errs []error
	for _, name := range setting.Send {
		if p.catalog.Find(name) == nil {
			errs = append(errs, fmt.Errorf("reduce.send names %s, which reduce.sql does not declare", name))
		}
	}
	for _, r := range p.catalog.Relations {
		if err := p.add(r); err != nil {
			errs = append(errs, fmt.Errorf("reduce.sql: %s cannot run on an agent: %w", r.Name, err))
		}
	}

	switch {
	case errs != nil:
		return nil, errors.Join(errs...)
	case len(p.Tables) > maxTables:
		return nil, fmt.Errorf("reduce sends %d tables, at most %d are allowed", len(p.Tables), maxTables)
	case p.Active() && len(p.Tables)+len(setting.Send) == 0:
		return nil, errors.New("reduce.sql has no streaming table, so every sample would be discarded: add one")
	}
	return p, nil
}

// add checks that a relation can run on an agent, and appends it to p.Tables if it is a table that is sent.
func (p *Program) add(r *ddl.Relation) error {
	switch {
	case r.Kind == ddl.KindStatic:
		return errors.New("a static table would have no rows there; join it in the core, or write it as VALUES")
	case strings.HasPrefix(r.Name, "$"):
		return errors.New("names that begin with $ are reserved")
	case r.Kind == ddl.KindStream && r.Schema.Time < 0:
		return errors.New("it has no event time; declare a TIMESTAMP column")
	case r.Kind == ddl.KindStream:
		return nil
	case r.Changelog == plan.UpsertUntilFinal:
		return errors.New("its rows are not final, because later samples revise them; remove allowed_lateness and " +
			"time-weighted aggregates, give an OVER that looks ahead a table of its own, or compute it in the core")
	case r.Changelog != plan.AppendOnly:
		return errors.New("its rows are not final, because each sample can update them; group by a window with a " +
			"WATERMARK in append mode, or compute it in the core")
	case p.watermarkIsUnsure(r):
		return errors.New("its rows are not final, because nothing says when the table that it reads is complete; " +
			"put its WATERMARK on the start or end of a window or session, or compute it in the core")
	case len(p.Setting.Send) > 0 && !Contains(p.Setting.Send, r.Name):
		return nil
	}

	t, err := newTable(p.catalog, r)
	if err != nil {
		return err
	}
	p.Tables = append(p.Tables, t)

	// Encode an empty frame to check that the wire format supports the table's schema.
	_, err = wire.EncodeFrame(nil, column.NewBatch(t.Schema, 0))
	return err
}

// watermarkIsUnsure reports whether a table has a WATERMARK on a column of another table that does not follow the
// samples' watermark.
func (p *Program) watermarkIsUnsure(r *ddl.Relation) bool {
	waitsForPeriod := func(n plan.Node) bool {
		over, ok := n.(*plan.Analytic)
		return ok && over.When() == plan.OverPeriod
	}
	return plan.Any(r.Query.Root, func(n plan.Node) bool {
		w, ok := n.(*plan.Watermark)
		if !ok {
			return false
		}

		scan, ok := w.Input.(*plan.Scan)
		if !ok {
			return false
		}

		up := p.catalog.Upstream(scan.Table)
		unbounded := w.Time < len(up.Bounded) && !up.Bounded[w.Time]
		return up.Plan != nil && (unbounded || plan.Any(up.Plan, waitsForPeriod))
	})
}

// Active reports whether the program declares anything.
func (p *Program) Active() bool { return len(p.catalog.Relations) > 0 }

// MemoryBytes bounds the state of each Table.
func (p *Program) MemoryBytes() int64 { return cmp.Or(p.Setting.MemoryBytes, defaultMemoryBytes) }

// Declares reports whether the samples of a stream go to the SQL.
func (p *Program) Declares(stream string) bool {
	r := p.catalog.Find(stream)
	return r != nil && r.Kind == ddl.KindStream
}

// Withholds reports whether the samples of a stream stay on the agent.
func (p *Program) Withholds(stream string) bool {
	return p.Declares(stream) && !Contains(p.Setting.Send, stream)
}

// Table returns the sent table with a name, or nil.
func (p *Program) Table(name string) *Table {
	for _, t := range p.Tables {
		if strings.EqualFold(t.Name, name) {
			return t
		}
	}
	return nil
}

// Contains reports whether a list contains the name of a stream or table, ignoring case.
func Contains(names []string, name string) bool {
	return slices.ContainsFunc(names, func(x string) bool { return strings.EqualFold(x, name) })
}
