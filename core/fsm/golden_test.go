package fsm_test

import (
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"testing"

	"signalbox/core/fsm"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/ddl"
)

// goldenSnapshot was written by the first release. Nodes that run it are still there: it is never written anew.
const goldenSnapshot = "testdata/machine.snap.gz"

// TestGoldenSnapshot restores the recorded state after 80 entries of a hard history, and continues.
func TestGoldenSnapshot(t *testing.T) {
	f, err := os.Open(goldenSnapshot)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	z, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	old, err := io.ReadAll(z)
	if err != nil {
		t.Fatal(err)
	}
	a, b := machine(t), machine(t)
	for _, m := range []*fsm.Machine{a, b} {
		if err := m.Restore(bytes.NewReader(old)); err != nil {
			t.Fatal(err)
		}
	}
	s := a.Status()
	if s.Index != 80 || s.Counters.Received != 662 || s.Counters.Applied != 539 || s.Counters.Duplicate != 41 || len(s.Agents) != 6 ||
		len(s.Streams) != 3 || s.Streams[0].LowWater != 1_700_000_056_543_293 || s.Streams[0].Complete != 6 || s.Engine.Late != 146 {
		t.Fatalf("read %+v", s)
	}
	clock := s.Tick
	for i := range uint64(90) { // everybody speaks and certifies: what was incomplete becomes final
		clock += second
		var items []fsm.Item
		for j := range s.Agents {
			x := &s.Agents[j]
			items = append(items, batch(t, x.Agent, x.Epoch, x.AppliedSeq+1+i, body(t, "bus", x.Agent, 2, clock, wire.Live)))
		}
		data := fsm.EncodeEntry(nil, fsm.Header{Clock: clock}, items)
		for k, r := range apply(t, a, 81+i, data) {
			if r.Verdict != fsm.Applied {
				t.Fatalf("batch of %s: %+v", s.Agents[k].Agent, r)
			}
		}
		apply(t, b, 81+i, data)
		if i == 20 { // and a snapshot of today in between changes nothing
			snap := snapshot(t, b)
			b = machine(t)
			if err := b.Restore(bytes.NewReader(snap)); err != nil {
				t.Fatal(err)
			}
		}
	}
	_, ca := a.Chain()
	if _, cb := b.Chain(); ca != cb {
		t.Error("restored once more, it continues differently")
	}
	rows, _, err := a.Query(t.Context(), "SELECT count(*) FROM `load$windows` WHERE state = 'final' AND agents_complete = 6", engine.QueryLimits{})
	if err != nil || rows.Cols[0].I64[0] < 5 {
		t.Errorf("windows that are final: %v %v", rows, err)
	}
}

// The log on disk has these bytes at the first feature level. What is inside the messages of agents has golden bytes of its own in edge/wire.
func TestGoldenEntry(t *testing.T) {
	const path = "testdata/sample.entry"
	u := fsm.Upload{Table: "vehicle_types", ID: [16]byte{1, 2, 3}, Parts: 2}
	retire := fsm.RetireItem("depot")
	retire.Action = &fsm.Action{By: "ann", Role: "operate", Do: "retire", What: "depot", Detail: "sold"}
	data := fsm.EncodeEntry(nil, fsm.Header{Group: 1, Clock: 1_700_000_000 * second}, []fsm.Item{
		fsm.BatchItem(wire.BatchID{Agent: "depot", Epoch: 3, Seq: 4}, wire.Hash{5}, []byte("body")),
		fsm.LeaderReadyItem(fsm.LeaderReady{Term: 6, Node: "core1", Cluster: "ff10cb7111d8", Sinks: []string{"cassandra", "sqlite@core1"}}),
		fsm.TickItem(), fsm.CheckItem(7, 8), fsm.PassItem(fsm.Pass{Kind: fsm.PassToken, Name: "ann", Role: "read", Hash: [32]byte{12}, Ends: 13}), fsm.RevokeItem(fsm.Pass{Kind: fsm.PassInvite, Name: "bus1"}), retire, fsm.ChunkItem(u, 1, []byte("rows")),
		fsm.ChangeItem(fsm.Change{Set: "ops", Base: 9, SQL: []ddl.File{{Name: "a.sql", Text: "DROP STREAM x"}}, Uploads: []fsm.Upload{u}}),
		fsm.SinkAckItem(fsm.SinkAck{Cursors: []fsm.SinkCursor{{Name: "sqlite@core1", UpTo: 10}}, Refused: []fsm.SinkRefusal{{Sink: "cassandra", Table: "t", Detail: "too long", Row: "{}", Time: 11}}}),
	})
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(data, want) {
		t.Errorf("an entry is encoded differently than in %s, which the first release has written and reads: write it in the new way from a higher feature level on", path)
	}
}
