package engine

import (
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/engine/static/keyed"
)

// This file lets past readings of a streaming table be joined with later versions of static tables.

// CurrentRows records a refresh with --current-rows. In all later jobs, the readings in Range are joined with the rows
// that the static tables had at the log entry Entry. Readings that arrived after that entry are exempt.
type CurrentRows struct {
	Range Period
	Entry uint64
}

func (c *CurrentRows) saveOrLoad(f *codec.Fields) { f.Pass(&c.Range.From, &c.Range.To, &c.Entry) }

// maxCurrentRows is how many such refreshes a table remembers. The oldest one is dropped first.
const maxCurrentRows = 1000

// RememberCurrentRows records a finished refresh of a table.
func (e *Engine) RememberCurrentRows(table string, x CurrentRows) {
	e.mu.Lock()
	defer e.mu.Unlock()
	r := e.cat.find(table)
	if r == nil || r.Kind != ddl.KindStreaming {
		return
	}

	isReplaced := func(old CurrentRows) bool {
		return x.Range.Start() <= old.Range.Start() && old.Range.End() <= x.Range.End()
	}
	list := append(slices.DeleteFunc(slices.Clone(r.provenance.currentRows), isReplaced), x)
	r.provenance.currentRows = list[max(0, len(list)-maxCurrentRows):]
}

// CurrentRows lists the refreshes with --current-rows of a streaming table, oldest first. Where their ranges overlap,
// the newest one applies.
func (p *Plan) CurrentRows(table string) []CurrentRows {
	p.e.mu.Lock()
	defer p.e.mu.Unlock()
	return slices.Clip(p.next.find(table).provenance.currentRows)
}

// UseOwnRows gives reader, a streaming table of a branch, a private version of a static table. The other readers of
// that table are not affected. The rows are given either in whole, or in byRows if they change row by row as for
// UseRows.
func (e *Engine) UseOwnRows(reader, table string, whole *column.Batch, byRows *keyed.Table) {
	e.mu.Lock()
	defer e.mu.Unlock()
	r := e.cat.find(reader)

	own := r.ownStatics[strings.ToLower(table)]
	if own == nil {
		// The offset keeps these versions distinct from those of the shared table.
		const apart = 1 << 32
		declared := *e.cat.find(table).Relation
		own = &relation{Relation: &declared, rowsVersion: apart}
		if r.ownStatics == nil {
			r.ownStatics = map[string]*relation{}
		}
		r.ownStatics[strings.ToLower(table)] = own
	}

	own.Rows = whole
	own.Keyed = byRows
	own.rowsVersion++
}

// queryTables resolves table names for one query. It prefers the private versions that UseOwnRows has given to the
// query.
type queryTables struct {
	*Engine
	reader *relation // nil for a rule
}

func (e *Engine) tablesOf(reader *relation) queryTables { return queryTables{e, reader} }

// hasOwn reports whether the query has a private version of any static table.
func (t queryTables) hasOwn() bool { return t.reader != nil && t.reader.ownStatics != nil }

func (t queryTables) find(name string) *relation {
	if t.hasOwn() {
		if own := t.reader.ownStatics[strings.ToLower(name)]; own != nil {
			return own
		}
	}
	return t.cat.find(name)
}

// Unjoined describes a static table that changes row by row, and in which most lookups of a join have found no match.
// Of Rows lookups, Missed found none.
type Unjoined struct {
	Table        string
	Missed, Rows uint64
}

// Unjoined lists such tables among those that a streaming table of a branch joins.
func (e *Engine) Unjoined(table string) (list []Unjoined) {
	e.mu.Lock()
	defer e.mu.Unlock()
	r := e.cat.find(table)
	if r == nil || r.Kind != ddl.KindStreaming {
		return nil
	}

	r.pipe.EachLookup(func(side plan.Node, rows, missed uint64) {
		for scan := range plan.Scans(side) {
			joined := e.cat.find(scan.Table)
			isListed := slices.ContainsFunc(list, func(x Unjoined) bool { return strings.EqualFold(x.Table, scan.Table) })
			mostlyMissed := 2*missed > rows
			if joined != nil && joined.Definition.ChangesByRows() && mostlyMissed && !isListed {
				list = append(list, Unjoined{joined.Name, missed, rows})
			}
		}
	})
	return list
}
