package sqlite

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/internal/condition"
	"signalbox/sinks"
)

// storedFleet stores 60 rows for each device, 10 seconds apart, in partitions of 20.
func storedFleet(t *testing.T, devices int) (*store, sinks.Table) {
	s := newStore(t, chunkSizes{chunk: 100, perDevice: 20, minPartition: 1, maxPartition: 1 << 20,
		maxBytes: 1 << 30, fanIn: 16, step: 1 << 17})
	def := readings(field("a", column.BigInt), field("b", column.BigInt))
	b := sinks.Batch{Table: def}
	for i := range int64(60 * devices) {
		device := column.Str(fmt.Sprintf("d%04d", i/60))
		addRow(&b, uint64(i), false, column.I64(epoch+i%60*10*second), device, column.I64(i), column.I64(1))
	}
	s.now += 2 * time.Hour.Microseconds()
	s.write(b)
	s.settle()
	s.work.blobsRead.Store(0)
	s.work.chunksWritten.Store(0)
	return s, def
}

func TestWorkOnOneDeviceDoesNotGrowWithTheFleet(t *testing.T) {
	for _, devices := range []int{20, 200} {
		s, def := storedFleet(t, devices)
		p := askAll(def)
		p.Equal = map[string][]string{"dev": {"d0007"}}
		p.Columns = []string{"a"}
		p.From = epoch + 200*second
		const blobs = 2 * 6 // two partitions: directory, dev, time, a, and the halves of the id
		if rows, read := len(s.read(p)), s.work.blobsRead.Load(); rows != 40 || read != blobs {
			t.Errorf("%d devices: %d rows from %d blobs, want 40 from %d", devices, rows, read, blobs)
		}
		b := sinks.Batch{Table: def}
		addRow(&b, 7*60, false, column.I64(epoch), column.Str("d0007"), column.I64(-1), column.I64(-1))
		s.write(b)
		s.work.chunksWritten.Store(0)                                                                // the delta
		s.must(s.Erase([]sinks.Tombstone{{Index: s.index, Tables: []engine.Selector{{Name: "t"}}}})) // folds
		def.Retention = 2*time.Hour - 250*time.Second
		s.must(s.Prepare(t.Context(), []sinks.Table{def}))
		s.write(sinks.Batch{Table: def})
		partitions := s.one("SELECT count(*) FROM _signalbox_partitions")
		rows, written := len(s.read(askAll(def))), s.work.chunksWritten.Load()
		if rows != 35*devices || partitions != "2" || written != 1 {
			t.Errorf("%d devices: a revision and retention wrote %d chunks, and left %d rows in %s partitions",
				devices, written, rows, partitions)
		}
	}
}

const damageLastBlob = "UPDATE _signalbox_chunks SET data = x'0102030405' " +
	"WHERE id = (SELECT max(id) FROM _signalbox_chunks)"

func TestADamagedChunkCostsOnlyItsRows(t *testing.T) {
	for _, finder := range []string{"query", "copy"} {
		s, def := storedFleet(t, 50)
		all := s.read(askAll(def))
		s.exec(damageLastBlob)
		p := askAll(def)
		p.Use = func(*column.Batch, []engine.RowID) bool { return true }
		if finder == "copy" {
			_, err := s.CopyTo(t.Context(), filepath.Join(t.TempDir(), "copy"), nil)
			s.must(err)
		} else if err := s.History(p); !isDamage(err) {
			t.Errorf("query: %v", err)
		}
		s.state = nil // as after a restart
		lost := len(all) - len(s.read(askAll(def)))
		if lost == 0 || lost >= 2*s.sizes.chunk {
			t.Errorf("%s: %d of %d rows are lost", finder, lost, len(all))
		}
		notices := condition.Messages(s.Conditions())
		if len(notices) != 1 || !strings.Contains(notices[0], fmt.Sprint(lost, " rows of t from")) {
			t.Errorf("%s: %q", finder, notices)
		}
	}
}

func TestAReplicaWithADamagedChunkBeginsAnew(t *testing.T) {
	s, _ := storedFleet(t, 5)
	s.SetReplicated(func() bool { return true })
	s.exec(damageLastBlob)
	if _, err := s.CopyTo(t.Context(), filepath.Join(t.TempDir(), "copy"), nil); !errors.Is(err, sinks.ErrRenewed) {
		t.Errorf("copy: %v", err)
	}
}

func TestADamagedDeltaIsReportedWithTheRowsThatItHid(t *testing.T) {
	for _, timeChanges := range []bool{false, true} {
		s, def := storedFleet(t, 5)
		if timeChanges {
			def.Name, def.Key, def.FixedTime = "moving", nil, false
		}
		b := sinks.Batch{Table: def}
		addRow(&b, 0, false, column.I64(epoch), column.Str("d0000"), column.I64(-1), column.I64(-1))
		s.write(b)
		s.exec(damageLastBlob)

		p := askAll(def)
		p.Use = func(*column.Batch, []engine.RowID) bool { return true }
		if err := s.History(p); !isDamage(err) {
			t.Errorf("query: %v", err)
		}
		s.must(s.History(p))

		since, err := s.CompleteFrom(def)
		notices := strings.Join(condition.Messages(s.Conditions()), "; ")
		isRanged := strings.Contains(notices, "--from 2026-03-01T00:00:00")
		if err != nil || !strings.Contains(notices, "refresh "+def.Name) || isRanged == timeChanges ||
			since <= epoch || (since > s.now) != timeChanges {
			t.Errorf("%s is complete from %d, %v: %s", def.Name, since, err, notices)
		}
	}
}

func TestColumnsSurviveChangesToThePlainCopy(t *testing.T) {
	s, def := storedFleet(t, 5)
	want := s.read(askAll(def))
	s.opt.PlainCopy = true
	for _, statement := range []string{"ALTER TABLE t DROP COLUMN a", "DELETE FROM t", "DROP TABLE t"} {
		s.settle()
		s.exec(statement)
		s.state = nil // as after a restart
		if got := s.read(askAll(def)); !slices.Equal(got, want) {
			t.Errorf("after %s: %s", statement, firstDifference(got, want))
		}
	}

	s.settle()
	if n := s.one("SELECT count(a) FROM t"); n != fmt.Sprint(len(want)) {
		t.Errorf("the copy was filled again with %s of %d rows", n, len(want))
	}
}

func TestAnotherProgramCanRemoveATable(t *testing.T) {
	s, def := storedFleet(t, 5)
	b := sinks.Batch{Table: def}
	addRow(&b, 0, false, column.I64(epoch), column.Str("d0000"), column.I64(-1), column.I64(-1))
	s.write(b)

	s.exec("DELETE FROM _signalbox_tables WHERE name = 't'")
	s.state = nil
	s.settle()
	if n := s.one("SELECT count(*) FROM _signalbox_chunks"); n != "0" {
		t.Errorf("%s blobs are left", n)
	}
}

func TestRowsAreWrittenAFewTimes(t *testing.T) {
	for name, c := range map[string]struct {
		devices, rowsPerCommit, commits int64
		most                            float64
	}{
		"a fleet with jitter": {50, 100, 600, 3.5},
		"large commits":       {1, 1500, 20, 1.2},
		"a row per commit":    {1, 1, 1200, 4},
	} {
		s := newStore(t, chunkSizes{chunk: 100, perDevice: 120, minPartition: 1000, maxPartition: 1 << 19,
			maxBytes: 1 << 30, fanIn: 16, step: 1 << 17})
		def := readings()
		for commit := range c.commits {
			b := sinks.Batch{Table: def}
			for n := commit * c.rowsPerCommit; n < (commit+1)*c.rowsPerCommit; n++ {
				device := n % c.devices
				at := epoch + (n/c.devices-device%5)*second
				addRow(&b, uint64(n), false, column.I64(at), column.Str(fmt.Sprint("d", device)))
			}
			s.write(b)
			s.settle()
			if deltas := len(s.state.tables["t"].deltas); deltas > 3*s.sizes.fanIn {
				t.Fatalf("%s: %d deltas", name, deltas)
			}
		}

		rows := c.commits * c.rowsPerCommit
		if times := float64(s.work.rowsWritten.Load()) / float64(rows); times > c.most || s.count(askAll(def)) != int(rows) {
			t.Errorf("%s: each row was written %.1f times, and %d of %d are left", name, times, s.count(askAll(def)), rows)
		}
	}
}

func TestIDsOfPartitionsWrapAround(t *testing.T) {
	s, def := storedFleet(t, 5)
	s.state.lastPartitionID = maxPartitionID - 1
	for n := range int64(4) {
		b := sinks.Batch{Table: def}
		addRow(&b, uint64(1000+n), false, column.I64(s.now+n), column.Str("d"), column.I64(n), column.I64(n))
		s.write(b)
	}

	s.state = nil
	if rows := len(s.read(askAll(def))); rows != 5*60+4 {
		t.Errorf("%d rows", rows)
	}
}

func TestRowsThatAJobDeletesLeaveTheFileAtOnce(t *testing.T) {
	s, def := storedFleet(t, 5)
	b := sinks.Batch{Table: def}
	addRow(&b, 1000, false, column.I64(s.now), column.Str("secret"), column.I64(1), column.I64(1))
	s.write(b)

	b.Deleted[0] = true
	b.OfJob = true
	s.write(b)
	if n := s.one("SELECT count(*) FROM _signalbox_chunks WHERE instr(data, 'secret')"); n != "0" {
		t.Errorf("%s blobs have the deleted row", n)
	}
}

func TestALongFoldIsNotFollowedByAnotherAtOnce(t *testing.T) {
	s, def := storedFleet(t, 20)
	s.sizes.step = 1
	revise := func() {
		b := sinks.Batch{Table: def}
		for i := range int64(60) {
			addRow(&b, uint64(i), false, column.I64(epoch+i*10*second), column.Str("d0000"), column.I64(s.now), column.I64(1))
		}
		s.write(b)
	}

	revise()
	s.now += maxDeltaAge.Microseconds()
	transactions := 0
	for s.Maintain(t.Context()) && transactions < 10 {
		transactions++
		revise()
	}
	if transactions < 2 || transactions == 10 {
		t.Errorf("the background work took %d transactions", transactions)
	}
}
