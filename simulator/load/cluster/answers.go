package cluster

import (
	"context"
	"database/sql"
	"fmt"
	"sort"
	"strings"

	"signalbox/simulator/w1"
	"signalbox/sinks/sqlite"
)

// compare checks the tables Q1 and Q2 in a node's SQLite database against the reference answers. It returns their row
// counts.
func compare(ctx context.Context, path string, w *Work) (q1, q2 int, err error) {
	// The node has stopped, so the plain copy that SQL needs is not part of the measurement.
	results, err := sqlite.Open(sqlite.Options{Path: path, PlainCopy: true})
	if err != nil {
		return 0, 0, err
	}
	for results.Maintain(ctx) {
	}
	if err := results.Close(); err != nil {
		return 0, 0, err
	}

	db, err := sql.Open("sqlite", "file:"+path+"?mode=ro")
	if err != nil {
		return 0, 0, err
	}
	defer db.Close()

	columns := [][]string{{"start", "route", "sum_pax", "avg_pax", "max_pax", "n"}, {"bus", "route", "time", "passengers", "capacity"}}
	var counts [2]int
	for i, q := range w1.Queries()[:2] {
		rows, err := read(ctx, db, q.Name, columns[i])
		if err != nil {
			return 0, 0, err
		}
		if err := w1.Compare(q.Name, rows, w.answers[q.Name]); err != nil {
			return 0, 0, err
		}
		counts[i] = len(rows)
	}
	return counts[0], counts[1], nil
}

// read returns the rows of a table as sorted CSV lines.
func read(ctx context.Context, db *sql.DB, table string, columns []string) (out []string, err error) {
	quoted := make([]string, len(columns))
	for i, c := range columns {
		quoted[i] = `"` + c + `"`
	}
	rows, err := db.QueryContext(ctx, fmt.Sprintf(`SELECT %s FROM "%s"`, strings.Join(quoted, ", "), table))
	if err != nil {
		return nil, err
	}
	defer rows.Close()

	cells := make([]any, len(columns))
	targets := make([]any, len(columns))
	for i := range cells {
		targets[i] = &cells[i]
	}
	text := make([]string, len(columns))

	for rows.Next() {
		if err := rows.Scan(targets...); err != nil {
			return nil, err
		}
		for i, c := range cells {
			text[i] = cell(c)
		}
		out = append(out, strings.Join(text, ","))
	}

	sort.Strings(out)
	return out, rows.Err()
}

// cell formats a value as the reference answers do.
func cell(v any) string {
	if f, ok := v.(float64); ok {
		return w1.Float(f)
	}
	return fmt.Sprint(v)
}
