package reducesql

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"signalbox/edge/decode"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/internal/wording"
)

// FitsMappings returns an error if the SQL would get no samples from an agent's mappings, would refuse them, or reads
// a column that they lack.
func (p *Program) FitsMappings(mappings []decode.Mapping) error {
	var mapped []string
	for _, m := range mappings {
		mapped = append(mapped, m.Stream)
		if p.Table(m.Stream) != nil {
			return fmt.Errorf("reduce: the table %s has the name of the stream of %s; rename one", m.Stream, m.Topic)
		}
		if !p.Declares(m.Stream) {
			continue
		}
		if other := m.Misfits(p.catalog.Find(m.Stream).Schema); other != nil {
			return fmt.Errorf("reduce: the stream %s would refuse the samples of %s: %s; write the same type in both",
				m.Stream, m.Topic, strings.Join(other, "; "))
		}
	}

	// If the messages name their streams, the mappings cannot tell which streams and columns there will be.
	if namedByMessages := len(mapped) == 0 || slices.Contains(mapped, ""); namedByMessages {
		return nil
	}

	for _, r := range p.catalog.Relations {
		if r.Kind == ddl.KindStream && !Contains(mapped, r.Name) {
			return fmt.Errorf("reduce: no mapping writes the stream %s; they write %s", r.Name, wording.Few(mapped, maxNamed))
		}
	}

	if missing := p.missingColumn(mapped, mappedColumns(mappings)); missing != "" {
		return fmt.Errorf("reduce: no mapping writes the column %s, so the SQL would read only NULL; "+
			"write the same name in both", missing)
	}
	return nil
}

// maxNamed limits how many names an error message lists.
const maxNamed = 8

// FitsCore returns an error for everything that an agent with these mappings would send, and that the core would reject
// or ignore under its declarations.
func (p *Program) FitsCore(core *ddl.Catalog, mappings []decode.Mapping) (errs []error) {
	for _, m := range mappings {
		if !p.Withholds(m.Stream) {
			errs = append(errs, m.Fits(core))
		}
	}
	for _, r := range p.catalog.Relations {
		if t := p.Table(r.Name); t != nil {
			errs = append(errs, fitsStream(core, r.Name, t.Schema))
		} else if Contains(p.Setting.Send, r.Name) {
			errs = append(errs, fitsStream(core, r.Name, r.Schema))
		}
	}
	return slices.DeleteFunc(errs, func(err error) bool { return err == nil })
}

// fitsStream returns an error unless the core has a stream with the name that accepts rows with the schema sent.
func fitsStream(core *ddl.Catalog, name string, sent *column.Schema) error {
	declared := func(f column.Field) string { return f.Name + " " + strings.ToUpper(f.Type.String()) }
	stream := core.Find(name)
	time := sent.Fields[sent.Time]

	if stream == nil || stream.Kind != ddl.KindStream {
		columns := []string{declared(time)}
		for _, f := range slices.Delete(slices.Clone(sent.Fields), sent.Time, sent.Time+1) {
			columns = append(columns, declared(f))
		}
		return fmt.Errorf("reduce sends %s, which is not declared as a stream; write CREATE STREAM %s (%s) in a .sql file",
			name, name, strings.Join(columns, ", "))
	}

	var wrong []string
	for i, f := range sent.Fields {
		at := ddl.Ordinal(stream.Schema, f.Name)
		if at < 0 && i == sent.Time { // the event time may have another name in the core
			at = stream.Schema.Time
		}
		if at < 0 {
			wrong = append(wrong, "has no column "+declared(f))
		} else if _, fits := ddl.Widen(f.Type, stream.Schema.Fields[at].Type, column.Datum{}); !fits {
			wrong = append(wrong, "has "+declared(stream.Schema.Fields[at])+" instead of "+declared(f))
		} else if (i == sent.Time) != (at == stream.Schema.Time) {
			wrong = append(wrong, "has another event time than "+time.Name)
		}
	}

	if wrong != nil {
		return fmt.Errorf("reduce sends %s, but the core's stream %s; change its CREATE STREAM or the table",
			name, strings.Join(slices.Compact(wrong), ", and "))
	}
	return nil
}

// Starved warns about the tables and rules in the core that would get no input, because a stream stays on the agent or
// because a table of the earlier program is not sent any more. earlier may be nil.
func (p *Program) Starved(core *ddl.Catalog, earlier *Program) (warnings []string) {
	for _, r := range core.Relations {
		removed := earlier != nil && earlier.Table(r.Name) != nil
		unsent := p.Table(r.Name) == nil && !Contains(p.Setting.Send, r.Name)
		stops := unsent && (removed || p.catalog.Find(r.Name) != nil)
		if !stops || r.Kind != ddl.KindStream {
			continue
		}

		if readers := readersOf(core, r); readers != nil {
			warnings = append(warnings, fmt.Sprintf("the agent will not send %s, so in the core the input of %s stops; "+
				"send it with reduce, or read a stream that is sent", r.Name, wording.Few(readers, maxNamed)))
		}
	}
	return warnings
}

// Splits warns about the tables whose open windows or sessions an edit may cut in two. earlier may be nil.
func (p *Program) Splits(earlier *Program) (warnings []string) {
	if earlier == nil {
		return nil
	}
	for _, old := range earlier.Tables {
		if why := p.whySplit(old); why != "" {
			warnings = append(warnings, fmt.Sprintf("%s, so what is open in %s during this edit may be sent as two "+
				"partial rows; add them up in the core, or give the new table another name", why, old.Name))
		}
		if name := p.ChangedColumn(old); name != "" && old.LookBack != nil && p.Table(old.Name) != nil {
			warnings = append(warnings, fmt.Sprintf("the column %s changes, so lag in %s may be NULL for the next "+
				"sample of each key", name, old.Name))
		}
	}
	return warnings
}

// whySplit returns why the edit may split the open windows or sessions of an earlier table, or "" if it does not.
func (p *Program) whySplit(old *Table) string {
	t := p.Table(old.Name)
	switch {
	case t == nil, t.Script == old.Script, len(old.periods) == 0 && !old.Sessions:
		return ""
	case slices.ContainsFunc(old.Streams, func(name string) bool { return !p.Declares(name) }):
		return "a stream is removed or renamed"
	case p.ChangedColumn(old) != "":
		return "the column " + p.ChangedColumn(old) + " is renamed, retyped or removed"
	case old.Sessions:
		return "sessions end unless their table keeps its state"
	}

	if at := Boundary(0, old, t); t.roundUp(at) != at {
		return "old and new windows share no boundary"
	}
	return ""
}

// ChangedColumn returns the name of a column that a table of an earlier program reads, and that samples may now lack or
// have with another type. It returns "" if there is none. A column that is still declared also counts if the SQL has
// stopped reading it and reads a new column instead.
func (p *Program) ChangedColumn(old *Table) string {
	read := p.ColumnsRead()
	for _, c := range old.columns {
		if !Contains(old.Streams, c.stream) || !p.Declares(c.stream) {
			continue
		}

		was := old.catalog.Find(c.stream).Schema
		is := p.catalog.Find(c.stream).Schema
		isNew := func(x unseenColumn) bool { return x.stream == c.stream && ddl.Ordinal(was, x.name) < 0 }
		replaced := !slices.Contains(read, c) && slices.ContainsFunc(read, isNew)
		at := ddl.Ordinal(is, c.name)
		if replaced || at < 0 || !is.Fields[at].Type.Equal(was.Fields[ddl.Ordinal(was, c.name)].Type) {
			return c.name
		}
	}
	return ""
}

// readersOf describes the rules, tables and options in the core that depend on a stream.
func readersOf(core *ddl.Catalog, stream *ddl.Relation) (readers []string) {
	for _, rule := range core.Rules {
		switch {
		case !slices.Contains(core.Dependencies(rule.Reads), stream):
		case rule.OnBoard:
			readers = append(readers, "the rule "+rule.ID()+" (it still runs on board)")
		default:
			readers = append(readers, "the rule "+rule.ID())
		}
	}
	for _, table := range core.Readers(stream.Name) {
		readers = append(readers, "the table "+table)
	}
	if stream.ParkedWhen.Expr != nil {
		readers = append(readers, "parked_when")
	}
	return readers
}

// Trial runs the SQL over recent readings. It returns an error if the SQL reads a column that they lack, fails on all
// samples of a stream, or costs too much. It converts the readings' nanosecond times to µs in place.
func (p *Program) Trial(readings []*column.Batch, mappings []decode.Mapping) error {
	e := engine.New(EngineOptions(levelFor(p.script, RunLevel)))
	if e.Execute(p.script) != nil { // see Program.Uncorrected
		e = engine.New(EngineOptions(CheckLevel))
		if err := e.Execute(p.script); err != nil {
			return err
		}
	}

	in := engine.Input{Index: 1, Time: 1, End: true}
	samples := map[string]int{}
	for _, b := range readings {
		if p.Declares(b.Schema.Name) {
			name := p.catalog.Find(b.Schema.Name).Name
			in.Batches = append(in.Batches, engine.StreamBatch{Stream: name, Rows: wire.Micros(b)})
			samples[name] += b.Len
		}
	}

	known := mappedColumns(mappings)
	for _, b := range in.Batches {
		for _, f := range b.Rows.Schema.Fields {
			known = append(known, b.Stream+"."+f.Name)
		}
	}
	if missing := p.missingColumn(slices.Collect(maps.Keys(samples)), known); missing != "" {
		return errors.New("recent messages have no " + missing)
	}

	out, err := e.Apply(&in)
	if err != nil {
		return err
	}

	// Count the rejected samples by stream and query.
	failed := map[[2]string]int{}
	for _, x := range out.Rejected {
		key := [2]string{x.Stream, x.Query}
		failed[key]++
		if failed[key] == samples[x.Stream] {
			return fmt.Errorf("it fails on all recent samples of %s: %s", x.Stream, x.Detail)
		}
	}

	if list := e.Suspended(); list != nil {
		return fmt.Errorf("recent samples would suspend %s: it costs too much", list[0].Name)
	}
	return nil
}

// mappedColumns returns the columns that the mappings write, as STREAM.COLUMN.
func mappedColumns(mappings []decode.Mapping) (names []string) {
	for _, m := range mappings {
		for _, c := range m.Columns {
			names = append(names, m.Stream+"."+c.Name)
		}
	}
	return names
}

// missingColumn returns, as STREAM.COLUMN, a column that a table reads from one of the streams and that is not in
// known. It returns "" if there is none.
func (p *Program) missingColumn(streams, known []string) string {
	for _, c := range p.ColumnsRead() {
		if name := c.stream + "." + c.name; Contains(streams, c.stream) && !Contains(known, name) {
			return name
		}
	}
	return ""
}
