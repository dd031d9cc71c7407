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

// layoutVersion is the version of the format of layouts, partitions and chunks.
const layoutVersion = 1

const layoutTable = `
CREATE TABLE IF NOT EXISTS _signalbox_layouts (name TEXT PRIMARY KEY, layout BLOB NOT NULL) WITHOUT ROWID;`

// layout has the properties of a table that its SQL definition does not express. It is stored in _signalbox_layouts.
type layout struct {
	period time.Duration // see ddl.EventTime
	device []string      // the columns that order rows of equal time
	// anyKey is set if an earlier release may have stored the table by _id alone, so that either primary key is
	// acceptable.
	anyKey        bool
	compressAfter time.Duration

	edit        uint64 // version of the last column edit that was applied
	conversions []conversion
	converting  bool   // plain rows after convertedTo may lack converted values
	convertedTo rowKey // the last row that is converted; zero if there is none
}

// rowKey is the primary key of a plain row.
type rowKey struct {
	time string
	id   []byte
}

// layoutFields encodes or decodes the columns and the layout of the table.
func (t *table) layoutFields(f *codec.Fields) {
	version := uint8(layoutVersion)
	f.Pass(&version)
	if version != layoutVersion {
		f.R.Fail("version %d, and this program reads %d: install a later release", version, layoutVersion)
	}

	codec.List(f, &t.columns, func(c *row.Column) { f.Pass(&c.Name, &c.Type) })
	f.Pass((*int64)(&t.period), &t.device, &t.anyKey, (*int64)(&t.compressAfter), &t.edit)
	codec.List(f, &t.conversions, func(c *conversion) {
		f.Pass(&c.from, &c.to)
		c.Fields(f)
	})
	f.Pass(&t.converting, &t.convertedTo.time, &t.convertedTo.id)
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

// loadLayouts reads the layout of each table. It must run after loadPartitions, because chunks and conversions refer to
// columns by position, so a table that has any must keep its saved column order.
func (s *state) loadLayouts(db *sql.DB) error {
	var repairs []string
	var name string
	var data []byte
	err := eachRow(db, `SELECT name, layout FROM _signalbox_layouts`, []any{&name, &data}, func() error {
		t := s.tables[strings.ToLower(name)]
		if t == nil {
			return nil
		}

		var saved table
		r := codec.NewReader(data, "layout of table "+name)
		saved.layoutFields(&codec.Fields{R: r})
		t.layout = saved.layout
		if len(t.partitions) > 0 || len(t.conversions) > 0 {
			repairs = append(repairs, t.keepPositions(saved.columns)...)
		}
		return r.End()
	})

	if err == nil && repairs != nil {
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
	return fmt.Sprintf("ALTER TABLE %s ADD COLUMN %s %s", quote(t.name), quote(c.Name), c.Type)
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
