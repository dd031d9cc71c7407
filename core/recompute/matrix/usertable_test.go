package matrix

import (
	"signalbox/core/recompute"
	"signalbox/engine/ddl"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// userTable is a last-write-wins table without row IDs, as cassandra_table names one. Its primary key is the widest
// that the option accepts: the key, and all columns that are computed from it.
type userTable struct {
	primaryKey []string
	rows       map[string]userRow
	warned     bool                // a plan would have said that rows can remain under former keys
	edited     int64               // the newest write before that plan
	keys       map[[16]byte]string // under which each row was last written or deleted
}

type userRow struct {
	storedRow
	id [16]byte
}

// userTablesOf returns one for each table with a key.
func userTablesOf(c *ddl.Catalog) map[string]*userTable {
	tables := map[string]*userTable{}
	for _, r := range c.Relations {
		if r.Kind != ddl.KindStreaming {
			continue
		}
		declared := *r
		declared.Destinations.CassandraTable = "user." + r.Name
		if key := c.RowKey(&declared); len(key.Parts) > 0 {
			tables[r.Name] = newUserTable(key.Fixed)
		}
	}
	return tables
}

func newUserTable(primaryKey []string) *userTable {
	return &userTable{primaryKey: primaryKey, rows: map[string]userRow{}, keys: map[[16]byte]string{}}
}

func (u *userTable) keyOf(b *sinks.Batch, i int) (key string) {
	for _, name := range u.primaryKey {
		key += cellText(b.Rows.Cols[b.Rows.Schema.Ordinal(name)], i) + "\x00"
	}
	return key
}

func (u *userTable) store(b *sinks.Batch) {
	for i := range b.IDs {
		u.storeRow(b, i)
	}
}

func (u *userTable) storeRow(b *sinks.Batch, i int) {
	key, r := u.keyOf(b, i), userRow{storedRow{written: b.WriteTime()}, b.IDs[i]}
	if !row.Deleted(b, i) {
		r.values = rowText(b.Rows, i)
	} else if u.rows[key].id != r.id {
		r.written-- // an insert beats another row's deletion
	}
	if r.written >= u.rows[key].written {
		u.rows[key] = r
		u.keys[r.id] = key
	}
}

func (u *userTable) values() bag {
	rows := bag{}
	for _, r := range u.rows {
		if r.values != "" {
			rows[r.values]++
		}
	}
	return rows
}

// noteMovedKeys finds the user tables about which the plan of an edit would warn.
func (s *site) noteMovedKeys(edited []table) {
	p := must(s.machine.Plan(ddl.Change{SQL: []ddl.File{{Text: declarations(edited)}}}))
	s.database.mu.Lock()
	defer s.database.mu.Unlock()
	for name, u := range s.database.userTables {
		u.warned = recompute.MovesKeys(p, name, u.primaryKey)
		for _, r := range u.rows {
			u.edited = max(u.edited, r.written)
		}
	}
}

// rowsByKey returns the rows of a table's userTable, or its usual ones if it has no key.
func (d *database) rowsByKey(t *sinks.Table) bag {
	u, usual := d.userTables[t.Name], d.rows(t)
	if u == nil {
		return usual
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	rows := bag{}
	for key, r := range u.rows {
		moved := u.warned && r.written <= u.edited && u.keys[r.id] != key
		if r.values != "" && !moved {
			rows[r.values]++
		}
	}
	return rows
}
