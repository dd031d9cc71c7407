package engine

import (
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
	"signalbox/internal/lists"
)

// programTable is a static table of a Program.
type programTable struct {
	StaticTable
	// statement is the position of the table's declaration in Program.sql.
	statement int
	// read marks the columns that queries use. If it is nil, agents get all columns.
	read []bool
}

// columnsRead marks the columns of a table that some queries use.
func columnsRead(r *ddl.Relation, queries []*plan.Query) []bool {
	read := make([]bool, len(r.Schema.Fields))
	for _, q := range queries {
		for scan := range plan.Scans(q.Root) {
			if !strings.EqualFold(scan.Table, r.Name) {
				continue
			}
			for _, c := range scan.Columns {
				read[c] = true
			}
		}
	}
	return read
}

// pruned returns the program without the columns of static tables that no query reads. If a query names such a column
// without using it, the narrower program does not compile. The unread columns are then sent as NULL instead.
func (p Program) pruned() Program {
	narrow := p
	blank := p
	narrow.sql = slices.Clone(p.sql)
	narrow.tables = slices.Clone(p.tables)
	blank.tables = slices.Clone(p.tables)
	for i, t := range p.tables {
		if slices.Contains(t.read, false) {
			narrow.tables[i].Rows, blank.tables[i].Rows = t.prune()
			narrow.sql[t.statement] = createTable(narrow.tables[i].Rows.Schema)
		}
	}

	if slices.Equal(narrow.sql, p.sql) || New(DefaultOptions()).install(narrow.declarations()) != nil {
		return blank
	}
	return narrow
}

// prune returns two versions of the rows: narrow lacks the unread columns, and blank has NULL in them.
func (t *programTable) prune() (narrow, blank *column.Batch) {
	narrow = &column.Batch{Schema: &column.Schema{Name: t.Name, Time: -1}, Len: t.Rows.Len}
	blank = column.NewBatch(t.Rows.Schema, 0)
	blank.Len = t.Rows.Len

	for i, c := range t.Rows.Cols {
		if t.read[i] {
			narrow.Schema.Fields = append(narrow.Schema.Fields, t.Rows.Schema.Fields[i])
			narrow.Cols = append(narrow.Cols, c)
			blank.Cols[i] = c
			continue
		}
		for range blank.Len {
			blank.Cols[i].AppendNull()
		}
	}
	return narrow, blank
}

func createTable(s *column.Schema) string {
	columns := lists.Map(s.Fields, func(f column.Field) string { return sql.QuoteName(f.Name) + " " + f.Type.String() })
	return "CREATE TABLE " + sql.QuoteName(s.Name) + " (" + strings.Join(columns, ", ") + ")"
}
