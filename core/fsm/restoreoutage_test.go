package fsm_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"signalbox/core/fsm"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/ddl"
)

// The newest lost batch was unacknowledged, so it comes first. Live readings overtake the others.
func TestResentBatchesGiveTheRowsOfAnUndisturbedRun(t *testing.T) {
	tables := ""
	for name, query := range outageQueries {
		tables += declare(name, query)
	}
	run := func(level int, restored bool) *network {
		w, data := newNetwork(t, level, 1, tables), rand.New(rand.NewPCG(1, 1))
		l, epoch, lost := w.links[0], uint64(1), map[uint64][]byte{}
		send := func(first wire.Name, body []byte) {
			l.seq++
			id := wire.BatchID{Agent: l.name, Epoch: epoch, Seq: l.seq, First: first}
			w.entry(fsm.BatchItem(id, wire.HashBody(body), body))
		}
		for n := uint64(1); n <= 80; n++ {
			w.clock += second
			var samples []sample
			for _, stream := range []string{"door", "gps", "keyless"} {
				samples = append(samples, sample{stream, l.name, w.clock, data.Int64N(10)})
			}
			switch {
			case !restored || n <= 10 || n > 50:
				l.backlog = nil
			case n <= 30:
				lost[n] = w.body(l, wire.Live, samples)
				continue
			case n == 31:
				w.entry(fsm.GrantItem(&wire.Hello{Protocol: wire.Protocol, Agent: l.name, Install: [16]byte{1},
					Epoch: 1, Applied: 29, NextSeq: 31}))
				epoch, l.seq = 2, 0
				l.backlog = []sample{{at: 1}} // new batches certify nothing meanwhile
				send(wire.Name{Epoch: 1, Seq: 30}, lost[30])
			default:
				send(wire.Name{Epoch: 1, Seq: n - 21}, lost[n-21])
			}
			send(wire.Name{}, w.body(l, wire.Live, samples))
		}
		for range 70 {
			w.clock += second
			w.entry(fsm.HeartbeatItem(l.name, &wire.Heartbeat{Epoch: epoch, Sent: l.seq, Frontiers: w.frontiers(l)}))
		}
		return w
	}
	if run(3, true).late == 0 {
		t.Error("feature level 3 must keep its late rows")
	}
	restored := run(engine.Level, true)
	if wrong := differing(run(engine.Level, false), restored); wrong != nil || restored.late > 0 {
		t.Errorf("%v differ, %d late rows", wrong, restored.late)
	}
}

func TestARestoreRecordsTheTimeOfItsBackup(t *testing.T) {
	w := newNetwork(t, engine.Level, 1, "")
	w.entry(fsm.LeaderReadyItem(fsm.LeaderReady{Cluster: "first"}))
	index, backupTime := w.m.Outbox().End()
	backup := snapshot(t, w.m)
	w.m = machine(t)
	if err := w.m.Restore(bytes.NewReader(backup)); err != nil {
		t.Fatal(err)
	}
	w.clock += 100 * second
	w.entry(fsm.LeaderReadyItem(fsm.LeaderReady{Cluster: "second"}))
	restores := w.m.Outbox().Restores()
	if n := len(restores); n == 0 || restores[n-1].Index != index || restores[n-1].BackupTime != backupTime {
		t.Errorf("got %+v, want a backup of entry %d at %d", restores, index, backupTime)
	}
}

func TestAgentsKeepVersionsThatABackupLacks(t *testing.T) {
	w := newNetwork(t, engine.Level, 1, "")
	config := func(name, match string) ddl.Change {
		text := fmt.Sprintf("{name: %s, match: [%s], linger: 2s}", name, match)
		return ddl.Change{Documents: []ddl.Document{{Kind: ddl.KindAgentConfig, Name: name, Text: text}}}
	}
	change := func(c ddl.Change) { w.entry(fsm.ChangeItem(fsm.Change{Change: c})) }
	lead := func(cluster string) { w.entry(fsm.LeaderReadyItem(fsm.LeaderReady{Cluster: cluster})) }
	runs := func(version string, keepsConfig, keepsRules bool) {
		t.Helper()
		c := wire.Condition{Managed: true, Rollouts: [wire.Parts]wire.Rollout{{Effective: version}, {Effective: version}}}
		w.entry(fsm.ReportItem("b0", [16]byte{}, &wire.Report{Condition: c}))
		w.must(w.twin.Restore(bytes.NewReader(snapshot(t, w.m))))
		for _, m := range []*fsm.Machine{w.m, w.twin} {
			d := m.Status().Agents[0].Diagnosis
			if strings.Contains(d.Config.Error, "backup") != keepsConfig || (d.Rules.Error != "") != keepsRules {
				t.Fatalf("%+v", d)
			}
		}
	}
	buses := config("buses", "b*")
	lead("first")
	change(buses)
	runs("older", false, false)
	lead("restored")
	runs("older", false, false) // it was away during the last rollout before the backup
	runs("", false, false)
	runs("newer", true, true)
	lead("restored again")
	change(config("trams", "t*"))
	w.entry(rulesItem("groups: [{name: g, rules: [{alert: A, from: door, by: [bus], expr: n > 1}]}]"))
	runs("newer", true, true)
	awaited := w.m.Confirms(&buses)
	change(buses)
	if !awaited || w.m.Confirms(&buses) {
		t.Error("an unchanged config must be applied exactly once")
	}
	runs("newer", false, true)
	w.entry(rulesItem("groups: [{name: g, rules: [{alert: B, from: door, by: [bus], expr: n > 1, on_board: true}]}]"))
	runs("newer", false, false)
}
