package sinks

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"signalbox/internal/lists"
)

// Alerts stands for alert transitions where a table name is expected. It is the Table.Name of their batches.
const Alerts = ""

// TableError reports that one table cannot be written at present, although others can. Typical causes are a missing
// permission or partition, a lock, or a name that is taken. The caller holds the table back: it keeps the table's rows
// and retries them separately.
type TableError struct {
	Table string // Table.Name, or Alerts
	Err   error
}

func (e *TableError) Error() string { return e.Err.Error() }
func (e *TableError) Unwrap() error { return e.Err }

// InTable attributes an error to a table. It returns nil and row errors (ErrPermanent) as they are.
func InTable(table string, err error) error {
	if err == nil || errors.Is(err, ErrPermanent) {
		return err
	}
	return &TableError{Table: table, Err: err}
}

// FailedTable returns the table of a TableError.
func FailedTable(err error) (table string, ok bool) {
	var e *TableError
	if !errors.As(err, &e) {
		return "", false
	}
	return e.Table, true
}

// TableCursors is required of a sink that keeps its own cursor and returns TableErrors. While a failing table holds
// that cursor back, the other tables are written beyond it, and the sink has to remember how far each one got.
type TableCursors interface {
	// Ahead returns, for each table written beyond the cursor, the log index up to which its batches need not be
	// repeated.
	Ahead(ctx context.Context) (map[string]uint64, error)
}

// ByTable groups batches by table, alerts first. Each group keeps its order.
func ByTable(batches []Batch) (groups [][]Batch) {
	sorted := slices.Clone(batches)
	lists.SortStable(sorted, func(a, b Batch) int { return cmp.Compare(a.Table.Name, b.Table.Name) })

	from := 0
	for i := range sorted {
		if i+1 == len(sorted) || sorted[i+1].Table.Name != sorted[i].Table.Name {
			groups = append(groups, sorted[from:i+1])
			from = i + 1
		}
	}
	return groups
}
