package sqlite

import (
	"database/sql"
	"strings"
)

// Users may create views, triggers and indexes on plain tables. When a column is renamed, SQLite rewrites these
// dependents so that they follow it. That is wrong for a column that is retired: they would go on reading NAME$old1,
// which gets no more values. This file points them to the column that replaces it.

// dependent identifies a view, a trigger or an index.
type dependent struct{ kind, name string }

// readDependents returns the SQL of all views, triggers and indexes, except for the sink's own time indexes.
func readDependents(tx *sql.Tx) (map[dependent]string, error) {
	rows, err := tx.Query(`SELECT type, name, sql FROM sqlite_schema
WHERE type <> 'table' AND sql IS NOT NULL AND name NOT GLOB '_time_*'`)
	if err != nil {
		return nil, err
	}
	defer rows.Close()

	all := map[dependent]string{}
	for rows.Next() {
		var d dependent
		var text string
		if err := rows.Scan(&d.kind, &d.name, &text); err != nil {
			return nil, err
		}
		all[d] = text
	}
	return all, rows.Err()
}

// renaming is one column that is renamed. The names are quoted.
type renaming struct {
	from, to string
	// temporary is its name between the two rounds. It marks the references to the column in the SQL of dependents.
	temporary string
	// followed is the name that dependents use afterwards.
	followed string
}

// renameColumns renames columns of a table in two rounds, away to temporary names and back, because names may swap. It
// returns the SQL that the dependents should have afterwards.
func renameColumns(tx *sql.Tx, table string, columns []renaming) (map[dependent]string, error) {
	var away, back, toFormer, toFollowed []string
	rename := "ALTER TABLE " + quote(table) + " RENAME COLUMN "
	for _, c := range columns {
		away = append(away, rename+c.from+" TO "+c.temporary)
		back = append(back, rename+c.temporary+" TO "+c.to)
		toFormer = append(toFormer, c.temporary, c.from)
		toFollowed = append(toFollowed, c.temporary, c.followed)
	}

	wanted, err := readDependents(tx)
	if err != nil {
		return nil, err
	}
	if _, err := tx.Exec(strings.Join(away, "; ")); err != nil {
		return nil, err
	}
	marked, err := readDependents(tx)
	if err != nil {
		return nil, err
	}

	// A dependent whose names all stay keeps its text, from which a view takes the names of its columns.
	former, followed := strings.NewReplacer(toFormer...), strings.NewReplacer(toFollowed...)
	for d, text := range marked {
		if next := followed.Replace(text); next != former.Replace(text) {
			wanted[d] = next
		}
	}

	_, err = tx.Exec(strings.Join(back, "; "))
	return wanted, err
}

// redefineDependents gives dependents the wanted SQL. It needs writable_schema, and resets it.
func redefineDependents(tx *sql.Tx, wanted map[dependent]string) error {
	current, err := readDependents(tx)
	if err != nil {
		return err
	}

	for d, text := range wanted {
		switch {
		case text == current[d]:
		case d.kind == "index": // it has the values of the retired column
			_, err = tx.Exec("DROP INDEX " + quote(d.name) + "; " + text)
		default:
			_, err = tx.Exec("UPDATE sqlite_schema SET sql = ? WHERE type = ? AND name = ?", text, d.kind, d.name)
		}
		if err != nil {
			return err
		}
	}

	// This connection reads the schema again now. The others do so because the renaming has changed its version.
	_, err = tx.Exec("PRAGMA writable_schema = reset")
	return err
}
