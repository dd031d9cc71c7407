package sqlite

import (
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/sinks/row"
)

// This file applies column edits, such as a new name or type, to a stored table. Columns are identified by their
// position (see values.go), and are never dropped. A column whose name is needed for another one is retired: it keeps
// its values under the name NAME$old1.

// retiredSuffix precedes the number in the name of a retired column.
const retiredSuffix = "$old"

// conversion records that an edit has changed the type of a column. The old column stays as NAME$old1, and a new one is
// added. Rows from before the edit have their value in the old column and are converted when they are read, so an edit
// takes the same time for a table of any size.
type conversion struct {
	ddl.ColumnEdit
	from, to int // positions of the old and the new column
}

// edited returns a copy of t with the edits applied that t has not had yet. It changes neither t nor the database.
func (t *table) edited(edits ddl.Edits) *table {
	next := *t
	next.columns = slices.Clone(t.columns)
	next.conversions = slices.Clip(t.conversions)
	for _, e := range edits.After(t.edit) {
		next.apply(e)
	}
	if at := t.position(t.time); at >= 0 {
		next.time = next.columnAt(at).Name
	}
	return &next
}

// apply changes the description of the table according to one edit. New columns are left to Sink.ensureTable.
func (t *table) apply(e ddl.Edit) {
	t.edit = e.Version

	// Free the names of all source columns first, because columns may swap their names. A source is -1 if the table has
	// no column of that name and type.
	sources := slices.Repeat([]int{-1}, len(e.Columns))
	for i, c := range e.Columns {
		if name := row.Escape(c.From.Name); c.From.Name != "" && t.typeOf(name) == declaredType(c.From.Type) {
			sources[i] = t.position(name)
			t.retire(sources[i])
		}
	}

	for i, c := range e.Columns {
		to := row.Column{Name: row.Escape(c.To.Name), Type: declaredType(c.To.Type)}
		addedAgain := sources[i] < 0 && t.typeOf(to.Name) == to.Type // a removed column comes back
		if at := t.position(to.Name); at >= 0 && !addedAgain {
			t.retire(at)
		}

		switch {
		case sources[i] < 0: // there are no values to carry over
		case c.Widens(): // the stored values fit the new type, so the column stays in its position
			*t.columnAt(sources[i]) = to
		default: // the values have to be converted into a new column
			t.columns = append(t.columns, to)
			t.conversions = append(t.conversions, conversion{c, sources[i], t.position(to.Name)})
			t.filling = true
			t.filledTo = cursor{}
		}
	}
}

// retire frees the name of a column by renaming it to NAME$old1, or to the next such name that is free.
func (t *table) retire(position int) {
	c := t.columnAt(position)
	for n := 1; ; n++ {
		if name := fmt.Sprint(c.Name, retiredSuffix, n); t.position(name) < 0 {
			c.Name = name
			return
		}
	}
}

// alter gives the plain table the columns of next, which has the same positions and perhaps more.
func (t *table) alter(tx *sql.Tx, next *table) (err error) {
	if t.plain == plainAbsent {
		return nil
	}

	var renamed []renaming
	var added []string
	for i, c := range next.columns {
		if i >= len(t.columns) {
			added = append(added, t.addColumn(c))
		} else if name := t.columns[i].Name; c.Name != name {
			renamed = append(renamed, renaming{from: quote(name), to: quote(c.Name),
				temporary: quote(fmt.Sprint("_renaming", i)), followed: quote(t.successor(name, next))})
		}
	}
	if renamed == nil && added == nil {
		return nil
	}

	// Without writable_schema, any broken view of a user would prevent the renaming.
	if _, err := tx.Exec("PRAGMA writable_schema = on"); err != nil {
		return err
	}
	defer func() {
		_, reset := tx.Exec("PRAGMA writable_schema = off")
		err = errors.Join(err, reset)
	}()

	var dependents map[dependent]string
	if renamed != nil {
		if dependents, err = renameColumns(tx, t.plainName(), renamed); err != nil {
			return err
		}
	}
	for _, statement := range added {
		if _, err := tx.Exec(statement); err != nil {
			return err
		}
	}
	return redefineDependents(tx, dependents)
}

// successor returns the name of the column of next that continues the values of a column of t. If there is none, because
// another column has taken the name, it returns that name.
func (t *table) successor(name string, next *table) string {
	at := t.position(name)
	for _, c := range next.conversions[len(t.conversions):] {
		if c.from == at {
			at = c.to
		}
	}

	if continued := next.columnAt(at).Name; !strings.Contains(continued, retiredSuffix) {
		return continued
	}
	return name
}

// withSources also marks as used the columns from which used columns are converted. It goes from the newest conversion
// to the oldest, because the source of one may be the result of an earlier one.
func (t *table) withSources(used []bool) {
	for _, c := range slices.Backward(t.conversions) {
		used[c.from] = used[c.from] || used[c.to]
	}
}

func (t *table) isConverted(position int) bool {
	return slices.ContainsFunc(t.conversions, func(c conversion) bool { return c.to == position })
}

// convert fills in the converted values that stored rows lack.
func (t *table) convert(rows *column.Batch) {
	for _, c := range t.conversions {
		if rows.Cols[c.to] == nil || rows.Cols[c.from] == nil || !rows.Cols[c.to].HasNulls() {
			continue
		}

		target := column.New(rows.Cols[c.to].Type, rows.Len)
		target.Extend(rows.Cols[c.to])
		converted := c.Convert(rows.Cols[c.from])
		for i := range rows.Len {
			if target.IsNull(i) && !converted.IsNull(i) {
				target.Set(i, datum(sqlValue(c.To.Type, converted.Datum(i)), target.Type))
			}
		}
		rows.Cols[c.to] = target
	}
}
