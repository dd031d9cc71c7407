package recompute

import (
	"context"
	"maps"
	"math"
	"slices"

	"signalbox/core/fsm/job"
	"signalbox/core/history"
	"signalbox/core/recompute/replay"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/internal/lists"
)

// maxGroups limits the number of values of a column to which a pass is restricted. With more values, the pass
// recomputes all groups.
const maxGroups = 256

// Scope describes the readings that a forget deletes.
type Scope struct {
	// Readings counts the readings, and Imported those among them that were imported.
	Readings, Imported int
	// Times contains their event times.
	Times engine.Period

	selected history.Forgotten
	stream   *column.Schema
	// values holds the values that the readings have in each column that a table groups by. A column is removed once it
	// cannot limit a pass, because a value is missing or there are too many.
	values map[string]map[string]bool
	// upTo is the last entry that was scanned.
	upTo uint64
}

// NewScope returns an empty scope for the selected readings, which Scan fills. It collects their values in the columns
// that the tables group by.
func NewScope(catalog *engine.Plan, selected history.Forgotten, tables []string) *Scope {
	s := &Scope{Times: engine.Never(), selected: selected, stream: catalog.Next.Find(selected.Stream).Schema,
		values: map[string]map[string]bool{}}
	for _, name := range tables {
		if catalog.Next.Find(name) == nil {
			continue
		}
		for _, key := range catalog.Traits(name).Keys {
			s.values[key.InStream] = map[string]bool{}
		}
	}
	return s
}

// Values returns the sorted values that the readings have in a column. nil means that they may have any value. s may be
// nil.
func (s *Scope) Values(column string) []string {
	if s == nil {
		return nil
	}
	return slices.Sorted(maps.Keys(s.values[column]))
}

// Scan adds the selected readings of the entries that it has not scanned yet, up to the index upTo.
func (s *Scope) Scan(ctx context.Context, view *history.View, upTo uint64) error {
	if err := view.Whole(); err != nil {
		return err
	}

	blocks := slices.DeleteFunc(view.Blocks(history.Gap{After: s.upTo, UpTo: upTo}), func(b history.Block) bool {
		_, times := b.Times(s.stream)
		return !times.Overlaps(engine.Period{From: s.selected.From, To: s.selected.To})
	})
	end, _ := view.End()
	s.upTo = min(end, upTo)

	ask := history.Ask{Streams: []string{s.stream.Name}, Columns: []string{timeColumn(s.stream)}}
	ask.Columns = slices.AppendSeq(slices.AppendSeq(ask.Columns, maps.Keys(s.selected.Key)), maps.Keys(s.values))
	return replay.Scan(ctx, view, blocks, ask, s.add)
}

func timeColumn(s *column.Schema) string {
	if s.Time < 0 {
		return ""
	}
	return s.Fields[s.Time].Name
}

func (s *Scope) add(b *engine.StreamBatch) {
	rows := s.selected.Matching(b)
	s.Readings += len(rows)
	if b.Imported() {
		s.Imported += len(rows)
	}

	for _, row := range rows {
		t, ok := history.EventTime(b, timeColumn(s.stream), int(row))
		if b.Received != 0 { // the engine spreads the readings of a fast clock over the µs before their receipt
			s.Times = s.Times.Hull(engine.Period{From: max(0, t-int64(b.Rows.Len)), To: max(1, t)})
		}
		if ok {
			s.Times = s.Times.Hull(engine.Period{From: max(0, t), To: max(0, t) + 1})
		}

		for name, seen := range s.values { // unordered: each by itself
			at := ddl.Ordinal(b.Rows.Schema, name)
			missing := at < 0 || b.Rows.Cols[at].Type.Kind != column.String || b.Rows.Cols[at].IsNull(int(row))
			if missing || len(seen) > maxGroups {
				delete(s.values, name)
			} else {
				seen[b.Rows.Cols[at].Str(int(row))] = true
			}
		}
	}
}

// Alone computes job.Imported.Alone for the newest import into a stream.
func (r *Runner) Alone(ctx context.Context, stream string) (alone engine.Period, err error) {
	catalog, err := r.State.Plan(ddl.Change{})
	imports := r.State.Imported().Into([]string{stream})
	if err != nil || len(imports) == 0 || catalog.Next.Find(stream) == nil {
		return engine.Never(), err
	}

	view := r.History()
	schema := catalog.Next.Find(stream).Schema
	own := imports[len(imports)-1].Times

	// live shrinks the result so that it excludes the event time of a live reading.
	live := func(t int64) {
		if t < own.From {
			alone.From = max(alone.From, t+1)
		} else {
			alone.To = min(alone.End(), t)
		}
	}

	// The heads suffice for most blocks. Only those that may mix imported and live readings around the start are read.
	entries := lists.Map(imports, func(x job.Imported) history.Gap { return x.Entries })
	var mixed []history.Block
	for _, b := range view.Blocks(history.Gap{UpTo: math.MaxUint64}) {
		if _, times := b.Times(schema); times.Holds(own.From) || (times.Overlaps(own) && b.In(entries)) {
			mixed = append(mixed, b)
		} else if !times.Empty() {
			live(times.Start())
			live(times.End() - 1)
		}
	}

	ask := history.Ask{Streams: []string{stream}, Columns: []string{timeColumn(schema)}}
	err = replay.Scan(ctx, view, mixed, ask, func(b *engine.StreamBatch) {
		for row := 0; row < b.Rows.Len && !b.Imported(); row++ {
			if t, ok := history.EventTime(b, timeColumn(schema), row); ok {
				live(t)
			}
		}
	})

	// The live state of a table may include readings that history has dropped, so the period ends where that state
	// begins.
	if _, truncated := view.Horizon(stream, timeColumn(schema)); truncated {
		for _, name := range catalog.Next.Readers(stream) {
			if t := catalog.Traits(name); t.Bounded && t.StateFrom < alone.End() {
				alone.To = max(1, t.StateFrom)
			}
		}
	}
	return alone, err
}
