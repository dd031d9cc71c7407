package backfilltest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
	"signalbox/engine/expr"
	"signalbox/internal/lists"
)

// This file checks what the catalog claims about the key and the time of generated tables.

// liveRows returns the rows that a sink stores in the end.
func (o *outcome) liveRows() map[engine.RowID][]column.Datum {
	rows := map[engine.RowID][]column.Datum{}
	for _, b := range o.output {
		for i, id := range b.IDs {
			if b.Deleted[i] {
				delete(rows, id)
			} else {
				rows[id] = b.Rows.Row(i)
			}
		}
	}
	return rows
}

func checkKey(o *outcome) error {
	shape, schema := o.info.Shape, o.info.Schema
	if len(shape.Key) == 0 && !shape.Single {
		return nil
	}

	seen := map[string]bool{}
	for _, row := range o.liveRows() {
		key := fmt.Sprint(lists.Map(shape.Key, func(name string) column.Datum { return row[schema.Ordinal(name)] }))
		if seen[key] {
			return fmt.Errorf("the key %v is not unique: %s", shape.Key, text.RowJSON(schema, row))
		}
		seen[key] = true
	}
	return nil
}

// checkTime requires a reading in the time that each row claims to cover.
func checkTime(o *outcome) error {
	shape := o.info.Shape
	if shape.Time == "" || o.readingTimes == nil {
		return nil
	}

	for _, row := range o.liveRows() {
		value := row[o.info.Schema.Ordinal(shape.Time)]
		covered := func(at int64) bool { return covers(shape, value.I, at) }
		if !value.Null && !slices.ContainsFunc(o.readingTimes, covered) {
			return fmt.Errorf("no reading lies in the time of %s, given %+v", text.RowJSON(o.info.Schema, row), shape)
		}
	}
	return nil
}

// covers reports whether a row with a value in its time column stands for an instant.
func covers(shape ddl.Shape, value, at int64) bool {
	if shape.Label == nil {
		start := value - shape.Offsets[shape.Time].Microseconds()
		return start <= at && at < start+max(1, shape.Period.Microseconds())
	}

	label, err := expr.EvalDatum(expr.Rewrite(shape.Label, func(e expr.Expr) expr.Expr {
		if _, isTime := expr.ColumnOrdinal(e); isTime {
			return expr.NewLiteral(e.Type(), column.I64(at))
		}
		return e
	}))
	return err == nil && label.I == value
}

// readingTimes lists the times (µs) of the readings. It returns nil if the rows of a table need not cover one, because
// an operator moves times, or groups times that another has made.
func (p *pipeline) readingTimes(table string) (times []int64) {
	var groupings, merges int
	for _, t := range p.tables[:1+slices.IndexFunc(p.tables, func(t *relation) bool { return t.name == table })] {
		if t.operators == nil && len(p.tables) > 1 { // written by hand
			return nil
		}
		for _, op := range t.operators {
			switch op {
			case "window", "calendar period":
				groupings++
			case "union", "stream join":
				merges++
			case "session", timeWeightedOperator:
				return nil
			}
		}
	}
	if groupings > 1 || (groupings == 1 && merges > 0) {
		return nil
	}

	for _, s := range p.steps {
		for _, b := range slices.Concat(s[:]...) {
			times = append(times, lists.Map(b.Cols[0].I64[:b.Len], func(ns int64) int64 { return ns / 1000 })...)
		}
	}
	return times
}

func TestGeneratedPipelinesFailWithAFalseKeyOrTime(t *testing.T) {
	ends := strings.Replace(windowsOfA, "window.start", "window.end", 1)
	for want, falsify := range map[string]func(*ddl.Shape){
		"is not unique":   func(s *ddl.Shape) { s.Key = []string{"k"} },
		"no reading lies": func(s *ddl.Shape) { s.Offsets = nil },
	} {
		outcomes := pipelineOf(t, 1, engine.Level, ends).run(t, (*trial).live)
		if err := firstFault(outcomes); err != nil {
			t.Fatal(err)
		}

		falsify(&outcomes[0].info.Shape)
		if err := firstFault(outcomes); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
