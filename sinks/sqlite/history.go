package sqlite

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/text"
	"signalbox/sinks/row"
)

// Rows are passed on in parts. The first is small, so that a query with LIMIT reads little more than it needs.
const (
	firstPart = 1 << 7
	askEvery  = 1 << 12
)

// History reads the rows of a table that are in the database, beside whoever writes. Values that are texts there stay texts.
func (s *Sink) History(p engine.Past) error {
	t, err := s.describe(p.Table)
	if err != nil || t == nil { // nothing was written yet
		return err
	}
	query, args, ok := t.query(p)
	if !ok {
		return nil
	}
	schema := &column.Schema{Name: p.Schema.Name, Time: -1}
	for _, f := range p.Schema.Fields {
		if d := declared(f.Type); d != "INTEGER" && d != "REAL" && d != "BLOB" {
			f.Type = column.Of(column.String)
		}
		schema.Fields = append(schema.Fields, f)
	}
	ctx, stop := interruptible(p.Interrupt)
	defer stop(nil)
	db := connect(s.opt.Path, s.opt.BusyTimeout)
	defer db.Close()
	rows, err := db.QueryContext(ctx, query, args...)
	if err != nil {
		return cmp.Or(context.Cause(ctx), fmt.Errorf("sqlite: history of %s: %w", p.Table, err))
	}
	defer rows.Close()
	if err := read(rows, column.NewBatch(schema, firstPart), p); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
}

// interruptible returns a context that ends when interrupt fails: a filtered scan may find no row for a long time.
func interruptible(interrupt func() error) (context.Context, context.CancelCauseFunc) {
	const every = 100 * time.Millisecond
	ctx, stop := context.WithCancelCause(context.Background())
	go func() {
		for interrupt != nil && ctx.Err() == nil {
			select {
			case <-ctx.Done():
			case <-time.After(every):
				if err := interrupt(); err != nil {
					stop(err)
				}
			}
		}
	}()
	return ctx, stop
}

// describe returns a copy of what is known of a result table, or nil.
func (s *Sink) describe(name string) (*table, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.ready(); err != nil {
		return nil, err
	}
	if t := s.state.tables[strings.ToLower(outside(name))]; t != nil {
		described := *t
		return &described, nil
	}
	return nil, nil
}

// query writes the SELECT for p. ok is false if the table is of an older definition and about to be set aside.
func (t *table) query(p engine.Past) (query string, args []any, ok bool) {
	var list []string
	where, order := "true", ""
	for i, name := range row.Names(p.Schema) {
		f, have, value := p.Schema.Fields[i], t.typeOf(name), quote(name)
		asText := f.Type.Kind == column.String && strings.HasSuffix(have, "TEXT")
		switch {
		case have == "" && f.Name != p.Time: // it is about to be added
			value = "NULL"
		case have != declared(f.Type) && !asText:
			return "", nil, false
		}
		if values := p.Equal[f.Name]; len(values) > 0 && f.Type.Kind == column.String {
			where += " AND " + value + " IN (" + strings.Repeat(", ?", len(values))[2:] + ")"
			for _, v := range values {
				args = append(args, v)
			}
		}
		if f.Name == p.Time {
			if order = " ORDER BY " + value; p.From != math.MinInt64 || p.To != math.MaxInt64 {
				where, args = where+" AND "+value+" BETWEEN ? AND ?", append(args, bound(p.From, ""), bound(p.To, "~"))
			}
		} else if p.Columns != nil && !slices.Contains(p.Columns, strings.ToLower(f.Name)) {
			value = "NULL"
		}
		list = append(list, value)
	}
	if p.Before != 0 {
		where, args = where+" AND "+row.Index+" < ?", append(args, int64(p.Before))
	}
	if p.Backwards && order != "" {
		order += " DESC"
	}
	return fmt.Sprintf("SELECT %s, _id FROM %s WHERE %s%s", strings.Join(list, ", "), quote(t.name), where, order), args, true
}

// bound writes a time as the database has it; without one it is the text before or after all others.
func bound(us int64, none string) string {
	if us == math.MinInt64 || us == math.MaxInt64 {
		return none
	}
	return text.Timestamp(us)
}

func read(rows *sql.Rows, out *column.Batch, p engine.Past) error {
	cells := make([]any, len(out.Schema.Fields)+1)
	into := make([]any, len(cells))
	for i := range cells {
		into[i] = &cells[i]
	}
	values := make([]column.Datum, len(out.Schema.Fields))
	var ids []engine.RowID
	for size := firstPart; rows.Next(); {
		if err := rows.Scan(into...); err != nil {
			return err
		}
		bytes, _ := cells[len(values)].([]byte)
		if len(bytes) != len(engine.RowID{}) || p.Except[engine.RowID(bytes)] {
			continue
		}
		for i := range values {
			values[i] = datum(cells[i], out.Schema.Fields[i].Type)
		}
		out.AppendRow(values...)
		if ids = append(ids, engine.RowID(bytes)); out.Len < size {
			continue
		}
		if !p.Use(out, ids) {
			return nil
		}
		size = min(2*size, askEvery)
		out, ids = column.NewBatch(out.Schema, size), nil
		if p.Interrupt != nil {
			if err := p.Interrupt(); err != nil {
				return err
			}
		}
	}
	if out.Len > 0 {
		p.Use(out, ids)
	}
	return rows.Err()
}

// datum is what SQLite gives for a value that writer.value gave to it.
func datum(v any, t column.Type) column.Datum {
	switch v := v.(type) {
	case int64:
		if t.Kind == column.Float || t.Kind == column.Double {
			return column.F64(float64(v))
		}
		return column.I64(v)
	case float64:
		return column.F64(v)
	case []byte:
		return column.Str(string(v))
	case string:
		if t.Kind == column.Float || t.Kind == column.Double {
			return column.F64(math.NaN()) // the only text that such a column has
		}
		return column.Str(v)
	}
	return column.NullDatum
}

// typeOf returns the declared type of a column, "" if the table has no such column.
func (t *table) typeOf(name string) string {
	if i := slices.IndexFunc(t.columns, func(c row.Column) bool { return sameName(c.Name, name) }); i >= 0 {
		return t.columns[i].Type
	}
	return ""
}
