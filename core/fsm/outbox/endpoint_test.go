package outbox

import (
	"bytes"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/sinks"
)

func withEndpoint(t *testing.T, payload string) (*Outbox, sinks.Table, []engine.Changes) {
	o, err := New(Options{MaxBytes: 20_000})
	if err != nil {
		t.Fatal(err)
	}
	o.TrackGaps(1)
	o.Register([]string{"erp", "kafka"})

	schema := &column.Schema{Time: -1, Fields: []column.Field{{Name: "text", Type: column.Of(column.String)}}}
	table := sinks.Table{Name: "t", Schema: schema, Point: ddl.Point{Time: "start", Tags: []string{"a", "b"}}}
	table.Destinations.Endpoint = ddl.Endpoint{Name: "erp", Format: ddl.LineProtocol, Tags: "a,b", MaxAge: time.Minute}
	table.Destinations.Payload = payload
	o.Define([]sinks.Table{table})

	rows := column.NewBatch(schema, 1)
	rows.AppendRow(column.Str(strings.Repeat("x", 2000)))
	return o, table, []engine.Changes{{Table: "t", Rows: rows, IDs: []engine.RowID{{}}, Revisions: []uint32{1}}}
}

func TestASnapshotKeepsTheEndpointAndTheMarkOfAForget(t *testing.T) {
	o, table, changes := withEndpoint(t, "")
	o.MarkRecomputed("t", true)
	o.Append(1, 1, changes, nil)
	o.Append(2, 2, changes, nil)

	var snapshot bytes.Buffer
	if err := o.Freeze().Write(&snapshot); err != nil {
		t.Fatal(err)
	}
	loaded, err := New(Options{})
	if err == nil {
		err = loaded.Load(&snapshot)
	}
	if err != nil {
		t.Fatal(err)
	}

	batches, _, err := loaded.Read(0, 1<<20, 0)
	if err != nil || len(batches) != 2 || !sameTable(batches[0].Table, table) {
		t.Fatalf("%+v, %v", batches, err)
	}
	if !batches[0].Forget || !batches[0].Recomputed || batches[1].Forget || batches[1].Recomputed {
		t.Errorf("only the first batch is of a forget: %+v", batches)
	}
}

// The rows of a job tell which commands are unsent, so an endpoint does miss those of a table of commands.
func TestAnEndpointDoesNotMissTheRowsOfAJob(t *testing.T) {
	for payload, gaps := range map[string]int{"": 1, "text": 2} {
		o, _, changes := withEndpoint(t, payload)
		for index := uint64(1); index <= 50; index++ {
			o.MarkJob(JobMark{Changes: 1, Alone: true, Durable: true})
			o.Append(index, 1, changes, nil)
		}
		if got := o.Gaps(); len(got) != gaps || got[gaps-1].Sink != "kafka" {
			t.Errorf("payload %q: %+v", payload, got)
		}
	}
}

func TestTheRowsOfARepairAreAGapOfTheEndpointUntilASyncCoversThem(t *testing.T) {
	o, _, changes := withEndpoint(t, "")
	isRepaired := func() bool { return slices.ContainsFunc(o.Gaps(), func(g Gap) bool { return g.Kind == Repaired }) }
	whole := []Span{{Table: "t", From: math.MinInt64, To: math.MaxInt64}}
	repair := func(index uint64) {
		o.MarkJob(JobMark{Changes: 1, Durable: true, Repair: true})
		o.Append(index, 1, changes, nil)
	}

	repair(1)
	if got := o.Gaps(); len(got) != 1 || got[0].Sink != "erp" || !isRepaired() {
		t.Fatalf("after a repair: %+v", got)
	}
	if o.Sync("erp", []Span{{Table: "t", From: 0, To: 1}}, 1); !isRepaired() {
		t.Error("a sync of a part has ended the gap")
	}
	if o.Sync("erp", whole, 1); isRepaired() {
		t.Error("a sync of all rows has left the gap")
	}

	changes[0].Deleted = []bool{true}
	repair(2)
	if o.Sync("erp", whole, 1); !isRepaired() {
		t.Error("a sync has ended the gap of a retraction, which it does not send")
	}
}

func TestARepairIsAGapOnlyForEvents(t *testing.T) {
	for payload, isSent := range map[string]bool{"": true, "text": false} {
		o, table, changes := withEndpoint(t, payload)
		table.Destinations.Endpoint = ddl.Endpoint{Name: "erp", Format: ddl.JSONObject, Late: payload != ""}
		o.Define([]sinks.Table{table})
		o.EnableCorrections()

		o.MarkJob(JobMark{Changes: 1, Durable: true, Repair: true})
		o.MarkCorrected("t")
		o.Append(1, 1, changes, nil)
		batches, _, err := o.Read(0, 1<<20, 0)
		if err != nil || !batches[0].OfJob || batches[0].GoesToEndpoint(0) != isSent || (len(o.Gaps()) == 0) != isSent {
			t.Errorf("payload %q: %+v, gaps %+v, %v", payload, batches, o.Gaps(), err)
		}
	}
}

func TestLostCorrectionsAreAGapOfTheEndpoint(t *testing.T) {
	for _, format := range []ddl.EndpointFormat{ddl.JSONObject, ddl.LineProtocol} {
		o, table, changes := withEndpoint(t, "")
		table.Destinations.Endpoint.Format = format
		o.Define([]sinks.Table{table})
		o.EnableCorrections()

		for index := uint64(1); index <= 50; index++ {
			o.MarkJob(JobMark{Changes: 1, Alone: true, Durable: true})
			o.MarkCorrected("t")
			o.Append(index, 1, changes, nil)
		}
		if o.gapOf("erp", Overflow) == nil {
			t.Errorf("%s: %+v", format, o.Gaps())
		}
	}
}
