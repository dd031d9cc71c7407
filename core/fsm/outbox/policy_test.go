package outbox

import (
	"bytes"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/sinks"
)

func TestNodesAgreeOnGapsWhateverTheirOwnBounds(t *testing.T) {
	schema := &column.Schema{Fields: []column.Field{{Name: "time", Type: column.Of(column.Timestamp)}}}
	tables := []sinks.Table{{Name: "t", Schema: schema, Time: "time"}}
	snapshot := func(o *Outbox) *bytes.Buffer {
		var b bytes.Buffer
		if err := o.Freeze().Write(&b); err != nil {
			t.Fatal(err)
		}
		return &b
	}
	run := func(own int64, restarts bool) *Outbox {
		o, _ := New(Options{MaxBytes: own})
		o.TrackGaps(1)
		o.Register([]string{"db"})
		o.Define(tables)
		o.SetPolicy(Policy{2000, []Selection{{Sink: "db", All: true}}}, tables)
		for index := uint64(1); index < 200; index++ {
			rows := column.NewBatch(schema, 1)
			rows.AppendRow(column.I64(int64(index) * stepMicros))
			if index%7 == 0 {
				o.MarkJob(JobMark{Alone: true})
			}
			o.Append(index, 1, []engine.Changes{{Table: "t", Rows: rows,
				IDs: []engine.RowID{{}}, Revisions: []uint32{1}}}, nil)
			if b, ok := o.JobBacklog(index); ok {
				o.Defer("db", b)
			}
			for _, g := range o.Gaps() {
				o.Advance(Progress{Gap: g.ID, Version: g.Version, Table: "t", Position: "p", Rows: 1, Stamp: 5})
			}
			if restarts {
				saved := snapshot(o)
				o, _ = New(Options{MaxBytes: own})
				if err := o.Load(saved); err != nil {
					t.Fatal(err)
				}
			}
		}
		o.Rewind("db", sinks.Stamp{Cluster: "c", Time: 1, UpTo: 100}, 9)
		return o
	}
	a, b := run(500, false), run(1<<30, true)
	if len(a.Gaps()) != 2 || !reflect.DeepEqual(a.Gaps(), b.Gaps()) || snapshot(a).String() != snapshot(b).String() {
		t.Errorf("the nodes differ, or lack a gap:\n%+v\n%+v", a.Gaps(), b.Gaps())
	}
}

func TestATableThatIsAddedToASinkHasAGapUntilItIsSynced(t *testing.T) {
	o, _ := New(Options{})
	o.TrackGaps(1)
	o.Register([]string{"db"})
	running := []sinks.Table{{Name: "a"}, {Name: "b"}, {Name: "c"}}
	o.SetPolicy(Policy{1, []Selection{{Sink: "db", Tables: []string{"a"}}}}, running)
	o.SetPolicy(Policy{1, []Selection{{Sink: "db", Tables: []string{"A", "b", "later"}}}}, running)
	if gaps := o.Gaps(); len(gaps) != 1 || gaps[0].Kind != NewTables || !slices.Equal(gaps[0].Lost, []string{"b"}) {
		t.Fatalf("the gaps are %+v", gaps)
	}
	o.Sync("db", []Span{{Table: "b", From: math.MinInt64, To: math.MaxInt64}}, 1)
	if gaps := o.Gaps(); len(gaps) != 1 || gaps[0].Kind != Requested {
		t.Errorf("after a sync, the gaps are %+v", gaps)
	}
}

func TestTheJournalCoversEveryRowAndLittleMore(t *testing.T) {
	var j tableJournal
	random, times := rand.New(rand.NewPCG(1, 2)), []int64{}
	for index := range int64(20_000) { // one entry a minute
		at := (index - random.Int64N(3)) * stepMicros
		times = append(times, at)
		j.add(tableRows{Span{From: at, To: at}, uint64(index)})
	}
	for after := 0; after < len(times)-1; after += 97 {
		got := j.steps[slices.IndexFunc(j.steps, func(s tableRows) bool { return s.last > uint64(after) })].From
		want, slack := slices.Min(times[after+1:]), int64(10+(len(times)-after)/4)*stepMicros
		if got > want || got < want-slack || len(j.steps) > maxSteps {
			t.Fatalf("after entry %d: from %d, want %d; %d steps", after, got, want, len(j.steps))
		}
	}
}
