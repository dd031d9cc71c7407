package sqlite

import (
	"cmp"
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/engine/column/codec"
	"signalbox/sinks/row"
)

// These are the versions of the format of layouts, partitions and chunks. A table keeps the first until its migration
// begins, so that release 0.9.0 can open it.
const (
	plainLayout    = 1
	columnarLayout = 2
)

const layoutTable = `
CREATE TABLE IF NOT EXISTS _signalbox_layouts (name TEXT PRIMARY KEY, layout BLOB NOT NULL) WITHOUT ROWID;`

// layout has the properties of a table that its SQL definition does not express. It is stored in _signalbox_layouts.
type layout struct {
	period time.Duration // see ddl.EventTime
	device []string      // the columns that order rows of equal time
	// anyKey is set if an earlier release may have stored the table by _id alone, so that either primary key is
	// acceptable.
	anyKey        bool
	compressAfter time.Duration // as declared; negative for 'never'

	edit        uint64 // version of the last column edit that was applied
	conversions []conversion

	// filling is set while the plain table may lack rows or converted values from filledTo on.
	filling  bool
	filledTo cursor

	// columnar is set once the migration has begun; see migrate.go. The other fields are stored only then.
	columnar     bool
	migrating    bool
	migratesUpTo uint64 // a log index
	movedTo      cursor

	timeUnused  bool // the time column only places rows, so _signalbox_tables does not list it
	timeChanges bool // under some definition of the table, a revision could change the time of a row
	gainedTime  bool // the table may have had rows before it had its time column

	plain   plainState
	copyFor time.Duration // how long the plain table keeps rows; 0 if it is no copy
}

// hasUnmovedRows reports whether the node has to read the plain table.
func (l *layout) hasUnmovedRows() bool { return !l.columnar || l.migrating }

// layoutFields encodes or decodes the columns and the layout of the table.
func (t *table) layoutFields(f *codec.Fields) {
	version := uint8(plainLayout)
	if t.columnar {
		version = columnarLayout
	}
	f.Pass(&version)
	if version != plainLayout && version != columnarLayout {
		f.R.Fail("version %d, and this program reads %d: install a later release", version, columnarLayout)
	}

	codec.List(f, &t.columns, func(c *row.Column) { f.Pass(&c.Name, &c.Type) })
	f.Pass((*int64)(&t.period), &t.device, &t.anyKey, (*int64)(&t.compressAfter), &t.edit)
	codec.List(f, &t.conversions, func(c *conversion) {
		f.Pass(&c.from, &c.to)
		c.Fields(f)
	})
	f.Pass(&t.filling)

	if version == plainLayout {
		f.Pass(new(string), new([]byte)) // how far release 0.9.0 has filled; empty for the beginning
		return
	}

	t.columnar = true
	t.filledTo.fields(f)
	f.Pass(&t.migrating, &t.migratesUpTo)
	t.movedTo.fields(f)
	f.Pass(&t.time, &t.timeUnused, &t.byTime, &t.timeChanges, &t.gainedTime)
	f.Pass((*uint8)(&t.plain), (*int64)(&t.copyFor))
}

// saveLayout stores the layout if it has changed.
func (t *table) saveLayout(tx *sql.Tx) error {
	data := codec.Appended(nil, t.layoutFields)
	if string(data) == t.savedLayout {
		return nil
	}
	t.savedLayout = string(data)
	_, err := tx.Exec(`INSERT OR REPLACE INTO _signalbox_layouts (name, layout) VALUES (?, ?)`, t.name, data)
	return err
}

// loadTables reads the result tables. It leaves out a table below feature level 10 that another program has dropped.
func (s *state) loadTables(db *sql.DB) error {
	var all []*table
	var t table
	var layout []byte
	const query = `SELECT t.name, t.time_column, coalesce(r.nanoseconds, 0), l.layout FROM _signalbox_tables t
LEFT JOIN _signalbox_retention r USING (name) LEFT JOIN _signalbox_layouts l USING (name)`
	err := eachRow(db, query, []any{&t.name, &t.time, &t.retention, &layout}, func() error {
		found := &table{name: t.name, time: t.time, retention: t.retention, savedLayout: string(layout)}
		all = append(all, found)
		if layout == nil {
			return nil
		}
		r := codec.NewReader(layout, "layout of table "+t.name)
		found.layoutFields(&codec.Fields{R: r})
		return r.End()
	})
	if err != nil {
		return err
	}

	for _, t := range all {
		if err := t.loadPlainColumns(db); err != nil {
			return err
		}
		if t.columnar || t.plain != plainAbsent {
			s.tables[strings.ToLower(t.name)] = t
		}
	}
	return nil
}

// loadPlainColumns reconciles the saved columns with those of the plain table, which other programs may have changed.
func (t *table) loadPlainColumns(db *sql.DB) error {
	if t.plain == plainAbsent {
		return nil
	}

	var found []row.Column
	var c row.Column
	var key int
	byTime := false
	query := "SELECT name, type, pk FROM pragma_table_info('" + strings.ReplaceAll(t.plainName(), "'", "''") + "')"
	err := eachRow(db, query, []any{&c.Name, &c.Type, &key}, func() error {
		found = append(found, c)
		byTime = byTime || (key > 0 && c.Name != row.ID)
		return nil
	})
	if err != nil {
		return err
	}

	// If the copy was dropped, it is filled again.
	if found == nil {
		t.plain = plainAbsent
		t.copyFor = 0
		t.migrating = false
		return nil
	}

	// Chunks and conversions refer to columns by position, so a table that has any must keep its saved column order.
	saved := t.columns
	t.columns = found
	t.byTime = byTime
	hasPartitions := false
	err = db.QueryRow(`SELECT EXISTS (SELECT 1 FROM _signalbox_partitions WHERE name = ?)`, t.name).Scan(&hasPartitions)
	if err != nil || !(t.columnar || hasPartitions || len(t.conversions) > 0) {
		return err
	}

	if repairs := t.keepPositions(saved); repairs != nil {
		_, err = db.Exec(strings.Join(repairs, "; "))
	}
	return err
}

// keepPositions puts the columns in their saved order, followed by any others. It returns the statements that restore
// columns which another program has dropped.
func (t *table) keepPositions(saved []row.Column) (repairs []string) {
	for _, c := range saved {
		if at := t.position(c.Name); at >= 0 {
			t.columns = slices.Delete(t.columns, at-1, at) // a position is the index plus one
		} else {
			repairs = append(repairs, t.addColumn(c))
		}
	}
	t.columns = append(saved, t.columns...)
	return repairs
}

// addColumn returns the statement that adds a column to the table.
func (t *table) addColumn(c row.Column) string {
	return fmt.Sprintf("ALTER TABLE %s ADD COLUMN %s %s", quote(t.plainName()), quote(c.Name), c.Type)
}

// eachRow scans each row of a query into the same variables, and then calls use.
func eachRow(db rowQuerier, query string, into []any, use func() error) error {
	rows, err := db.Query(query)
	if err != nil {
		return err
	}
	defer rows.Close()

	for err == nil && rows.Next() {
		if err := rows.Scan(into...); err != nil {
			return err
		}
		err = use()
	}
	return cmp.Or(err, rows.Err())
}
