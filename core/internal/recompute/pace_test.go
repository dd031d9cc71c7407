package recompute

import (
	"testing"
	"time"

	"signalbox/core/outbox"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/sinks"
)

type pacedSink struct {
	sinks.Sink
	sinks.RowStore
	tables     []string // nil = all
	resendable bool
}

func (pacedSink) Name() string                  { return "sink" }
func (s pacedSink) TakesResent() bool           { return s.resendable }
func (s pacedSink) Selection() ([]string, bool) { return s.tables, s.tables == nil }

func TestAJobSkipsOnlyTheDeadSinksThatItCanDoWithout(t *testing.T) {
	database, kafka := pacedSink{resendable: true}, pacedSink{}
	for name, c := range map[string]struct {
		sink                   pacedSink
		moves, full, unstored  bool
		waitsFirst, waitsLater bool
	}{
		"a slow database":                    {sink: database, moves: true, waitsFirst: true, waitsLater: true},
		"a dead database":                    {sink: database, full: true, waitsFirst: true},
		"rows that results.db does not keep": {sink: database, unstored: true, waitsFirst: true, waitsLater: true},
		"a dead Kafka":                       {sink: kafka, waitsFirst: true, waitsLater: true},
		"a broker for alerts only":           {sink: pacedSink{tables: []string{}}, full: true},
		"a broker for another table":         {sink: pacedSink{tables: []string{"other"}}, waitsFirst: true},
		"its live rows would leave the outbox": {sink: pacedSink{tables: []string{"other"}}, full: true,
			waitsFirst: true, waitsLater: true},
	} {
		opts := outbox.Options{}
		if c.full {
			opts.MaxBytes = 100
		}
		ob, err := outbox.New(opts)
		if err != nil {
			t.Fatal(err)
		}
		ob.TrackGaps(1)
		ob.Register([]string{"sink"})
		rows := column.NewBatch(&column.Schema{Fields: []column.Field{{Name: "n", Type: column.Of(column.BigInt)}}}, 1)
		rows.AppendRow(column.I64(1))
		for index := range uint64(9) {
			ob.Append(index+1, 1, []engine.Changes{{Table: "t", Rows: rows,
				IDs: []engine.RowID{{}}, Revisions: []uint32{1}}}, nil)
		}
		p, now := pacer{sinks: []sinks.Sink{c.sink}, tables: []string{"t"}, unstored: c.unstored}, time.Now()
		first := p.waits(ob, 9, now)
		if c.moves {
			ob.Ack("sink", 1)
		}
		if later := p.waits(ob, 9, now.Add(stalledAfter)); first != c.waitsFirst || later != c.waitsLater {
			t.Errorf("%s: the job waits at first: %v, and later: %v", name, first, later)
		}
	}
}
