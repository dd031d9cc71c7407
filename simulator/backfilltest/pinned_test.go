package backfilltest

import (
	"bytes"
	"encoding/gob"
	"flag"
	"fmt"
	"os"
	"testing"

	"signalbox/core/catalog"
	"signalbox/core/fsm"
	"signalbox/core/history/packed"
	"signalbox/raftstore"
)

var pin = flag.Bool("pin", false, "write testdata; only in a checkout of release 0.3.0")

// pinnedEntry is a log entry as release 0.3.0 wrote and applied it.
type pinnedEntry struct {
	Data     []byte
	Chain    uint64
	Snapshot []byte // after each step of a job
}

func snapshotOf(t *testing.T, n *replica) []byte {
	var b bytes.Buffer
	s, err := n.Snapshot()
	check(t, err)
	defer s.Release()
	check(t, s.Write(&b))
	return b.Bytes()
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func recordJobs(t *testing.T, level int) []byte {
	const total = "CREATE STREAMING TABLE y AS SELECT route, count(*) AS n FROM STREAM bus GROUP BY route"
	s := newSiteAt(t, level, 1, "").run(80)
	s.Catalog = s.newCatalog("n0", s.timeline)
	s.edit(tableOf(perBus, "")+total, "")
	_, err := s.Forget(t.Context(), forgetting("bus", b3))
	if err == nil && level > 2 {
		_, err = s.Refresh(t.Context(), catalog.RefreshRequest{Table: "x"})
	}
	check(t, err)
	var entries []pinnedEntry
	n := newReplica(t, false)
	for i, items := range s.run(5).log {
		e := pinnedEntry{Data: fsm.EncodeEntry(nil, fsm.Header{Clock: s.clocks[i], Level: level}, items)}
		n.Apply(raftstore.Entry{Index: uint64(i + 1), Term: 1, Data: e.Data})
		_, e.Chain = n.Chain()
		if i > 80 && items[0].Kind != fsm.ItemBatch {
			e.Snapshot = snapshotOf(t, n)
		}
		entries = append(entries, e)
	}
	var b bytes.Buffer
	check(t, gob.NewEncoder(&b).Encode(entries))
	return packed.Pack(b.Bytes())
}

// One node applies the released log and writes the released snapshots. Another restarts from each of those.
func TestReleasedJobsGiveTheSameBytes(t *testing.T) {
	for _, level := range []int{2, 3} {
		path := fmt.Sprintf("testdata/level%d.gob.zst", level)
		if *pin {
			check(t, os.WriteFile(path, recordJobs(t, level), 0o644))
		}
		data, err := os.ReadFile(path)
		check(t, err)
		data, err = packed.Text(data)
		check(t, err)
		var entries []pinnedEntry
		check(t, gob.NewDecoder(bytes.NewReader(data)).Decode(&entries))
		running, restarted := newReplica(t, false), newReplica(t, false)
		for i, e := range entries {
			for _, n := range []*replica{running, restarted} {
				n.Apply(raftstore.Entry{Index: uint64(i + 1), Term: 1, Data: e.Data})
				if _, chain := n.Chain(); chain != e.Chain {
					t.Fatalf("level %d: the output of entry %d differs", level, i+1)
				}
			}
			if e.Snapshot == nil {
				continue
			}
			if !bytes.Equal(snapshotOf(t, running), e.Snapshot) {
				t.Fatalf("level %d: the snapshot after entry %d differs", level, i+1)
			}
			check(t, restarted.Restore(bytes.NewReader(e.Snapshot)))
		}
	}
}
