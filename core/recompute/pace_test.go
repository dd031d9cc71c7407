package recompute

import (
	"context"
	"errors"
	"testing"
	"time"

	"signalbox/core/deliver/sinkset"
	"signalbox/core/fsm"
	"signalbox/core/fsm/outbox"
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
		passed                 uint64
		moves, full, unstored  bool
		waitsFirst, waitsLater bool
	}{
		"a slow database":                           {sink: database, moves: true, waitsFirst: true, waitsLater: true},
		"a dead database":                           {sink: database, full: true, waitsFirst: true},
		"rows that results.db does not keep":        {sink: database, unstored: true, waitsFirst: true, waitsLater: true},
		"a dead Kafka":                              {sink: kafka, waitsFirst: true, waitsLater: true},
		"a broker for alerts only":                  {sink: pacedSink{tables: []string{}}, full: true},
		"a broker for another table":                {sink: pacedSink{tables: []string{"other"}}, waitsFirst: true},
		"an endpoint with a URL that keeps failing": {sink: pacedSink{tables: []string{"other"}}, full: true, passed: 9},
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
		ob.Ack(outbox.PassedCursor("sink"), c.passed)
		p, now := pacer{sinks: sinkset.Resolve(c.sink), tables: []string{"t"}, unstored: c.unstored}, time.Now()
		first := p.waits(ob, 9, now)
		if c.moves {
			ob.Ack("sink", 1)
		}
		if later := p.waits(ob, 9, now.Add(stalledAfter)); first != c.waitsFirst || later != c.waitsLater {
			t.Errorf("%s: the job waits at first: %v, and later: %v", name, first, later)
		}
	}
}

type reorderableSink struct {
	pacedSink
	keeps time.Duration
}

func (reorderableSink) TakesEarly() bool                      { return true }
func (s reorderableSink) Retention(sinks.Table) time.Duration { return s.keeps }

func TestAJobOutrunsASlowDatabaseOnlyWithRowsThatCanBeResent(t *testing.T) {
	database := pacedSink{resendable: true}
	for name, c := range map[string]struct {
		sink             sinks.Sink
		deleted, outruns bool
	}{
		"stored rows":             {sink: reorderableSink{database, 0}, outruns: true},
		"deletions":               {sink: reorderableSink{database, 0}, deleted: true},
		"rows beyond retention":   {sink: reorderableSink{database, time.Hour}},
		"a polled database":       {sink: polledSink{reorderableSink: reorderableSink{database, 0}}},
		"a sink that keeps order": {sink: database},
	} {
		ob, err := outbox.New(outbox.Options{})
		if err != nil {
			t.Fatal(err)
		}
		schema := &column.Schema{Fields: []column.Field{{Name: "time", Type: column.Of(column.Timestamp)}}}
		ob.TrackGaps(1)
		ob.Register([]string{"sink"})
		ob.SetPolicy(outbox.Policy{MaxBytes: 400}, nil)
		ob.Define([]sinks.Table{{Name: "t", Schema: schema, Time: "time"}})
		rows := column.NewBatch(schema, 1)
		rows.AppendRow(column.I64(1))
		p, index := pacer{sinks: sinkset.Resolve(c.sink), tables: []string{"t"}}, uint64(0)
		for index < 50 && !p.waits(ob, index, time.Now()) {
			index++
			ob.MarkJob(outbox.JobMark{Changes: 1, Alone: true})
			ob.Append(index, time.Now().UnixMicro(), []engine.Changes{{Table: "t", Rows: rows,
				IDs: []engine.RowID{{}}, Revisions: []uint32{1}, Deleted: []bool{c.deleted}}}, nil)
			apply := func(step fsm.GapStep) error { return step.Apply(ob, 0) }
			if err := p.outrun(ob, sentRows{index, 50}, slowAfter, apply); err != nil {
				t.Fatal(err)
			}
		}
		gaps := ob.Gaps()
		deferred := len(gaps) == 1 && gaps[0].Kind == outbox.Deferred && gaps[0].UpTo == 50
		if deferred != c.outruns || !c.outruns && index != 1 || ob.Stats().Dropped > 0 {
			t.Errorf("%s: the job came to entry %d, with the gaps %+v", name, index, gaps)
		}
	}
}

type polledSink struct {
	reorderableSink
	sinks.Shareable
	err error
}

func (polledSink) JobsWait() bool                                    { return true }
func (s polledSink) Markers(context.Context) ([]sinks.Marker, error) { return nil, s.err }

func TestALongWriteToAPolledDatabaseIsNoOutage(t *testing.T) {
	database := reorderableSink{resendable: true}
	for name, c := range map[string]struct {
		sink        sinks.Sink
		outboxBytes int64
		want        time.Duration
	}{
		"it answers":          {polledSink{database, nil, nil}, 40, stalledAfter + 3*time.Minute},
		"it is down":          {polledSink{database, nil, errors.New("down")}, 40, stalledAfter},
		"the outbox has room": {polledSink{database, nil, nil}, 4000, stalledAfter},
		"another database":    {database, 40, stalledAfter},
	} {
		ob, err := outbox.New(outbox.Options{MaxBytes: c.outboxBytes})
		if err != nil {
			t.Fatal(err)
		}
		ob.TrackGaps(1)
		ob.Register([]string{"sink"})
		rows := column.NewBatch(&column.Schema{Fields: []column.Field{{Name: "n", Type: column.Of(column.BigInt)}}}, 1)
		rows.AppendRow(column.I64(1))
		change := engine.Changes{Table: "t", Rows: rows, IDs: []engine.RowID{{}}, Revisions: []uint32{1}}
		ob.Append(1, 1, []engine.Changes{change}, nil)
		p, began := pacer{sinks: sinkset.Resolve(c.sink), tables: []string{"t"}}, time.Now()
		var waited time.Duration
		for waited < time.Hour && p.waits(ob, 1, began.Add(waited)) {
			waited += time.Second
			p.probeStalled(t.Context(), ob, began.Add(waited))
		}
		if waited != c.want {
			t.Errorf("%s: the job waits for %s, want %s", name, waited, c.want)
		}
	}
}

func TestAJobThatOverflowsTheOutboxOfADeadPolledDatabaseIsNoFault(t *testing.T) {
	ob, err := outbox.New(outbox.Options{})
	if err != nil {
		t.Fatal(err)
	}
	schema := &column.Schema{Fields: []column.Field{{Name: "time", Type: column.Of(column.Timestamp)}}}
	ob.TrackGaps(1)
	ob.Register([]string{"sink"})
	ob.SetPolicy(outbox.Policy{MaxBytes: 2000}, nil)
	ob.Define([]sinks.Table{{Name: "t", Schema: schema, Time: "time"}})
	rows := column.NewBatch(schema, 1)
	rows.AppendRow(column.I64(1))
	database := polledSink{reorderableSink{resendable: true}, nil, errors.New("down")}
	p, now := pacer{sinks: sinkset.Resolve(database), tables: []string{"t"}}, time.Now()
	apply := func(step fsm.GapStep) error { return step.Apply(ob, 0) }
	for index := uint64(1); index <= 200; index++ {
		ob.MarkJob(outbox.JobMark{Changes: 1, Alone: true})
		ob.Append(index, now.UnixMicro(), []engine.Changes{{Table: "t", Rows: rows,
			IDs: []engine.RowID{{}}, Revisions: []uint32{1}}}, nil)
		for waits := true; waits; now = now.Add(time.Second) {
			if err := p.outrun(ob, sentRows{index, 50}, 0, apply); err != nil {
				t.Fatal(err)
			}
			p.probeStalled(t.Context(), ob, now)
			waits = p.waits(ob, index, now)
		}
		if index == 5 && len(ob.Gaps()) > 0 {
			t.Error("rows lose their order while the outbox has room")
		}
	}
	if gaps := ob.Gaps(); len(gaps) != 1 || gaps[0].Kind != outbox.Deferred {
		t.Errorf("the gaps are %+v", gaps)
	}
}
