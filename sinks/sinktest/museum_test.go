package sinktest

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// bugs are switches of the model sink below; each is a mistake that a real sink made somewhere.
type bugs struct {
	appliesTwice, forgetsCursor, cursorRunsAhead, olderWins, ignoresDelete, resurrects, dropsNull, roundsIntegers,
	truncatesTime, mixesTables, firstOfWriteWins, losesOnClose, neverPermanent, permanentOnCancel, alertGoesBack, historyIsNow,
	losesCompleteness, keepsOldColumns, emptiesOnChange, failsOnSecondPrepare, keepsHalfAWrite, highestSeqOnly,
	blamesNoTable, dropsFailingTable, forgetsAhead, cursorPassesHeld, takesOver, showsSecret bool
}

// place is what a model sink leaves behind.
type place struct {
	tables  map[string]map[[16]byte]cell
	alerts  map[string]Alert
	changed map[string]uint64 // index at which each alert was last changed
	columns map[string]int    // of each table
	cursor  uint64
	ahead   map[string]uint64
	taken   string // name of a table of another application
}

type cell struct {
	row    Row
	index  uint64
	killed bool
}

// model is a sink in memory: correct without bugs.
type model struct {
	at       *place
	bugs     bugs
	prepared int
	down     bool
}

func newTarget(b bugs) Target {
	p := &place{tables: map[string]map[[16]byte]cell{}, alerts: map[string]Alert{}, changed: map[string]uint64{}, columns: map[string]int{}}
	p.ahead = map[string]uint64{}
	take := func(t sinks.Table) (func() error, error) {
		p.taken = t.Name
		return func() error {
			if p.taken = ""; p.tables[t.Name] != nil {
				return errors.New("it was written to")
			}
			return nil
		}, nil
	}
	return Target{
		Break: take, Foreign: take,
		Unreachable: func() (sinks.Sink, error) { return &model{at: p, bugs: b, down: true}, nil },
		Open: func() (sinks.Sink, error) {
			if b.forgetsCursor {
				p.cursor = 0
			}
			return &model{at: p, bugs: b}, nil
		},
		Rows: func(t sinks.Table) (map[[16]byte]Row, error) {
			out := map[[16]byte]Row{}
			for id, c := range p.tables[t.Name] {
				if !c.killed {
					out[id] = c.row
				}
			}
			return visible(out, t.Schema), nil
		},
		Alerts: func() (map[string]Alert, error) { return maps.Clone(p.alerts), nil },
	}
}

func (m *model) Name() string       { return "model" }
func (m *model) Scope() sinks.Scope { return sinks.EveryNode }

func (m *model) Prepare(context.Context, []sinks.Table) error {
	m.prepared++
	if m.bugs.failsOnSecondPrepare && m.prepared > 1 {
		return context.DeadlineExceeded
	}
	return nil
}

func (m *model) Cursor(context.Context) (uint64, bool, error) { return m.at.cursor, true, nil }

func (m *model) Ahead(context.Context) (map[string]uint64, error) { return m.at.ahead, nil }

func (m *model) failure(batches []sinks.Batch) error {
	taken := slices.ContainsFunc(batches, func(b sinks.Batch) bool { return b.Rows != nil && b.Table.Name == m.at.taken })
	switch {
	case m.down && m.bugs.showsSecret:
		return errors.New("cannot reach user:" + Secret + "@host")
	case m.down, taken && m.bugs.blamesNoTable:
		return errors.New("failed")
	case taken && m.bugs.dropsFailingTable:
		return sinks.ErrPermanent
	case taken && !m.bugs.takesOver:
		return sinks.InTable(m.at.taken, errors.New("taken"))
	}
	return nil
}

func (m *model) Close() error {
	if m.bugs.losesOnClose {
		clear(m.at.tables)
	}
	return nil
}

func (m *model) Write(ctx context.Context, batches []sinks.Batch, upTo uint64) error {
	if err := ctx.Err(); err != nil {
		if m.bugs.permanentOnCancel {
			return sinks.ErrPermanent
		}
		if m.bugs.keepsHalfAWrite {
			m.at.cursor = upTo
		}
		return err
	}
	if err := m.failure(batches); err != nil {
		return err
	}
	if m.bugs.cursorRunsAhead {
		upTo++
	}
	for i := range batches {
		if err := row.Check(&batches[i]); err != nil && !m.bugs.neverPermanent {
			return err
		} else if err != nil {
			return context.DeadlineExceeded
		}
	}
	if m.bugs.firstOfWriteWins {
		batches = slices.Clone(batches)
		slices.Reverse(batches)
	}
	for i := range batches {
		b := &batches[i]
		if b.Index <= max(m.at.cursor, m.at.ahead[b.Table.Name]) && !m.bugs.olderWins && !m.bugs.appliesTwice {
			continue
		}
		m.apply(b)
		if m.bugs.cursorPassesHeld {
			upTo = max(upTo, b.Index)
		}
		if b.Index > upTo && !m.bugs.forgetsAhead {
			m.at.ahead[b.Table.Name] = b.Index
		}
	}
	m.at.cursor = max(m.at.cursor, upTo)
	return nil
}

func (m *model) apply(b *sinks.Batch) {
	for _, a := range b.Alerts {
		if a.Historical && !m.bugs.historyIsNow {
			continue
		}
		if m.bugs.highestSeqOnly && a.Seq <= m.at.alerts[a.ID].Seq {
			continue
		}
		if b.Index >= m.at.changed[a.ID] || m.bugs.alertGoesBack {
			m.at.changed[a.ID] = b.Index
			m.at.alerts[a.ID] = Alert{Seq: a.Seq, State: a.To, Label: a.Labels[0].Value}
		}
	}
	if b.Rows == nil {
		return
	}
	name := b.Table.Name
	if m.bugs.mixesTables {
		name = strings.ReplaceAll(strings.ToLower(name), "$", "__")
	}
	t := m.at.tables[name]
	if t == nil {
		t = map[[16]byte]cell{}
		m.at.tables[name] = t
	}
	if columns := len(b.Rows.Schema.Fields); m.bugs.emptiesOnChange && m.at.columns[name] != columns {
		clear(t)
		m.at.columns[name] = columns
	}
	for i := range b.Rows.Len {
		m.applyRow(t, b, i)
	}
	m.at.tables[b.Table.Name] = t
}

func (m *model) applyRow(t map[[16]byte]cell, b *sinks.Batch, i int) {
	id := b.IDs[i]
	was, there := t[id]
	if there && was.index > b.Index && !m.bugs.olderWins && !m.bugs.appliesTwice {
		return
	}
	if row.Deleted(b, i) {
		switch {
		case m.bugs.ignoresDelete:
		case m.bugs.resurrects:
			was.killed = true
			t[id] = was
		default:
			delete(t, id)
		}
		return
	}
	r := Row{Revision: b.Revisions[i], Complete: -1, Expected: -1, Values: map[string]string{}}
	if m.bugs.appliesTwice && there {
		r.Revision += was.row.Revision
	}
	if b.Complete != nil && !m.bugs.losesCompleteness {
		r.Complete, r.Expected = b.Complete[i], b.Expected[i]
	}
	for c, f := range b.Rows.Schema.Fields {
		m.applyValue(r.Values, f, row.Cell(b.Rows, c, i), was.row.Values)
	}
	t[id] = cell{row: r, index: b.Index}
}

func (m *model) applyValue(values map[string]string, f column.Field, d column.Datum, old map[string]string) {
	if d.Null {
		if v, ok := old[f.Name]; ok && (m.bugs.dropsNull || m.bugs.keepsOldColumns && f.Name == "note") {
			values[f.Name] = v
		}
		return
	}
	if m.bugs.roundsIntegers && f.Type.Kind == column.BigInt {
		d.I = int64(float64(d.I))
	}
	if m.bugs.truncatesTime && f.Type.Kind == column.Timestamp {
		d.I -= d.I % 1000
	}
	values[f.Name] = text.Of(f.Type, d)
}

// failures runs the whole contract and names the checks that failed.
func failures(t *testing.T, fresh func() Target) []string {
	var out []string
	for _, c := range checks() {
		if err := c.Run(t.Context(), fresh()); err != nil {
			out = append(out, c.Name)
		}
	}
	return out
}

func TestContractAcceptsACorrectSink(t *testing.T) {
	Run(t, func(*testing.T) Target { return newTarget(bugs{}) })
}

func TestContractCatchesPlantedBugs(t *testing.T) {
	for name, b := range map[string]bugs{
		"applies a repeated batch again":        {appliesTwice: true},
		"forgets the cursor at restart":         {forgetsCursor: true},
		"cursor ahead of the write":             {cursorRunsAhead: true},
		"an older batch wins":                   {olderWins: true, forgetsCursor: true},
		"deletions ignored":                     {ignoresDelete: true},
		"deleted row keeps its values":          {resurrects: true, dropsNull: true},
		"NULL does not replace a value":         {dropsNull: true},
		"integers through a double":             {roundsIntegers: true},
		"microseconds cut off":                  {truncatesTime: true},
		"two tables share a mapped name":        {mixesTables: true},
		"first change of a write wins":          {firstOfWriteWins: true},
		"rows not durable at close":             {losesOnClose: true},
		"malformed batch retried for ever":      {neverPermanent: true},
		"cancellation taken for a refusal":      {permanentOnCancel: true},
		"cursor moved by a write that failed":   {keepsHalfAWrite: true},
		"alert state goes back":                 {alertGoesBack: true, olderWins: true},
		"alert of a rule made anew ignored":     {highestSeqOnly: true},
		"history taken for now":                 {historyIsNow: true},
		"completeness not stored":               {losesCompleteness: true},
		"value of a deleted row in the new one": {keepsOldColumns: true},
		"a new column empties the table":        {emptiesOnChange: true},
		"one table stops all":                   {blamesNoTable: true},
		"rows of a failing table dropped":       {dropsFailingTable: true},
		"rows beyond the cursor written again":  {forgetsAhead: true},
		"cursor passes a failing table":         {cursorPassesHeld: true},
		"a foreign table is taken over":         {takesOver: true},
		"password in an error":                  {showsSecret: true},
		"prepare works only once":               {failsOnSecondPrepare: true},
	} {
		t.Run(strings.ReplaceAll(name, " ", "_"), func(t *testing.T) {
			caught := failures(t, func() Target { return newTarget(b) })
			if len(caught) == 0 {
				t.Fatal("the contract did not notice")
			}
			t.Logf("caught by %q", caught)
		})
	}
}
