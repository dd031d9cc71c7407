package engine

import (
	"strings"

	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
)

// Recorded asks for readings of a stream that the owner of the engine keeps.
type Recorded struct {
	Stream   string
	Columns  []string // nil = all; others may be missing
	Time     string   // the column that From and To bound
	From, To int64    // µs, inclusive: readings outside may come all the same
	Origins  bool     // each batch comes with its origin
	Order    batch.Order
	// Also selects stored columns that are needed beside Columns.
	Also func(stored column.Field) bool
}

// Readings gives them, in the order in which they came unless Order says otherwise. A batch is valid until use returns.
type Readings func(r Recorded, use func(*StreamBatch) (more bool)) error

// readStream asks for the readings that the query can use, as the stream declares them now: also those from before it was declared.
func (e *Engine) readStream(v *View, name string, r *relation) (batch.Parts, error) {
	kept := e.opt.Readings()
	fit := New(Options{Level: e.level})
	if err := fit.Execute(r.Text); err != nil {
		return nil, err
	}
	ask := Recorded{Stream: r.Name, Origins: r.Senders != nil, Also: mayReject(r.Schema, r.Senders)}
	if t := r.Schema.Time; t >= 0 {
		ask.Time = r.Schema.Fields[t].Name
	}
	return func(o batch.Order, use func(*column.Batch) bool) error {
		ask.Order, ask.Columns = o, v.columns(name, r.Schema)
		if ask.Time != "" {
			ask.From, ask.To = plan.Span(v.query.Root, name, ask.Time)
		}
		return kept(ask, func(b *StreamBatch) bool {
			rows, _ := fit.Fit(*b)
			return rows == nil || rows.Len == 0 || use(rows)
		})
	}, nil
}

// mayReject selects the stored columns because of which a stream may reject a reading. They are always read: whether a
// reading counts must not depend on the columns that a query selects.
func mayReject(s *column.Schema, senders *ddl.Senders) func(column.Field) bool {
	return func(stored column.Field) bool {
		i := ddl.Ordinal(s, stored.Name)
		if i < 0 {
			return false
		}
		declared := s.Fields[i].Type
		fits := stored.Type.Equal(declared) || stored.Type.Kind.IsIntegral() && declared.Kind == column.Double
		return !fits || senders != nil && senders.Reads(i)
	}
}

// columns are those that a query reads of a table.
func (v *View) columns(table string, s *column.Schema) (out []string) {
	used := make([]bool, len(s.Fields))
	if s.Time >= 0 {
		used[s.Time] = true
	}
	for scan := range plan.Scans(v.query.Root) {
		if strings.EqualFold(scan.Table, table) {
			for _, c := range scan.Columns {
				used[c] = true
			}
		}
	}
	for i, f := range s.Fields {
		if used[i] {
			out = append(out, strings.ToLower(f.Name))
		}
	}
	return out
}
