package history

import (
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/internal/errcode"
)

// compact converts everything, the active file too.
func (n *node) compact(values int, keys ...string) {
	n.Sync()()
	n.disk.Lock()
	n.seal()
	n.disk.Unlock()
	for more := true; more; {
		var err error
		more, err = n.Compact(n.t.Context(), Compaction{Values: values, Keys: func(string) []string { return keys }})
		must(n.t, err)
	}
	if slices.ContainsFunc(n.View().stored, isRowBlock) {
		n.t.Fatal("row blocks are left")
	}
}

func readFile(t *testing.T, path string) []byte {
	b, err := os.ReadFile(path)
	must(t, err)
	return b
}

// A kill leaves any part of the new blocks beside the old file, and the old or the new manifest.
func TestCompactionSurvivesAKill(t *testing.T) {
	f := newFleet(t, 1)
	f.send(10)
	f.compact(3000)
	f.send(40)
	f.restart(f.index, nil)
	want, spans := entries(t, f.View(), Ask{}), f.View().Spans()
	to, size, old := f.segments[0].path, f.segments[0].size, f.segments[1].path
	rows, manifests := readFile(t, old), [][]byte{readFile(t, f.path(manifestFile))}
	f.compact(3000)
	columns := readFile(t, to)
	manifests = append(manifests, readFile(t, f.path(manifestFile)))
	var ends []int64
	for x := range f.View().blocks() {
		if x.at >= size {
			ends = append(ends, x.at+5, x.at+x.size-1, x.at+x.size)
		}
	}
	if len(f.segments) != 1 || len(ends) < 6 {
		t.Fatalf("%d files, %d new blocks", len(f.segments), len(ends)/3)
	}
	for i, end := range append(ends, int64(len(columns))) {
		f.restart(f.index, func(files []string) {
			for _, file := range files {
				must(t, os.Remove(file))
			}
			for path, text := range map[string][]byte{to: columns[:end], old: rows, old + rewriteSuffix: columns[:end],
				f.path(manifestFile): manifests[i/len(ends)]} {
				must(t, os.WriteFile(path, text, 0o600))
			}
		})
		same(t, fmt.Sprint("killed at byte ", end), entries(t, f.View(), Ask{}), want)
		must(t, f.Sweep(t.Context()))
		f.compact(3000)
		same(t, fmt.Sprint("resumed at byte ", end), entries(t, f.View(), Ask{}), want)
		if got := f.View().Spans()[0].Readings; got != spans[0].Readings || len(f.segments) != 1 {
			t.Errorf("byte %d: %d of %d readings in %d files", end, got, spans[0].Readings, len(f.segments))
		}
	}
}

func TestColumnarBlocksInRepairAndBackup(t *testing.T) {
	l, a, peer := newLog(1), newNode(t, Options{}), newNode(t, Options{})
	l.feed(t, 60, a, peer)
	want := entries(t, a.View(), Ask{})
	a.compact(3000)
	peer.compact(9000, "bus_id")
	query := func() ([]string, error) {
		const stream = "CREATE STREAM bus (time TIMESTAMP, bus_id STRING, passengers BIGINT, speed DOUBLE, ok BOOLEAN)"
		rows, err := engineOver(t, stream, a.View().Readings).Query("SELECT * FROM bus WHERE passengers > 9")
		if err != nil {
			return nil, err
		}
		return rowsOf(rows), nil
	}
	answer, err := query()
	must(t, err)
	for range 20 {
		x := a.View().at(l.rng.IntN(a.View().len()))
		flip(t, x.segment.path, x.at+l.rng.Int64N(x.size))
		if got, err := query(); errcode.Of(err) != errcode.Unavailable {
			same(t, fmt.Sprint("a query beside damage: ", err), got, answer)
		}
		a.Scrub(0, maxBlock)
		a.repair(peer)
		must(t, a.Sweep(t.Context()))
	}
	same(t, "repaired", entries(t, a.View(), Ask{}), want)
	middle := a.View().at(1).head.first
	same(t, "backup", entries(t, a.restored(middle, 1<<30).View(), Ask{}), entries(t, a.View(), Ask{UpTo: middle}))
}

// The folder in testdata was written from the same log, with its first file dropped. It must never be rewritten.
func TestStoredColumnarFormatStaysReadable(t *testing.T) {
	f := newFleet(t, 1)
	f.send(4)
	f.Sync()()
	f.disk.Lock()
	f.dropOldest("")
	f.disk.Unlock()
	f.send(8)
	dir := t.TempDir()
	must(t, os.CopyFS(dir, os.DirFS("testdata/columnar")))
	s := open(t, dir)
	defer s.Close()
	same(t, "entries", entries(t, s.View(), Ask{}), entries(t, f.View(), Ask{}))
	want, _ := f.View().Horizon("bus", "time")
	if got, truncated := s.View().Horizon("bus", "time"); got != want || !truncated || isRowBlock(s.View().at(0)) {
		t.Errorf("horizon %d, %v, want %d", got, truncated, want)
	}
}

// A reader of some columns must notice damage to what it reads, and a block that has taken the place of another.
func TestPartialReadsBesideDamage(t *testing.T) {
	l, a, peer := newLog(2), newNode(t, Options{}), newNode(t, Options{})
	l.feed(t, 60, a, peer)
	a.compact(3000)
	peer.compact(3000)

	passengers := func() (sum int64, err error) {
		err = a.View().Rows(Ask{Streams: []string{"bus"}, Columns: []string{"passengers"}}, func(b *engine.StreamBatch) error {
			for _, n := range b.Rows.Cols[2].I64 {
				sum += n
			}
			return nil
		})
		return sum, err
	}
	want, err := passengers()
	must(t, err)

	noticed := 0
	const rounds = 30
	for round := range rounds {
		x := a.View().at(l.rng.IntN(a.View().len()))
		inHead := round == 0
		if inHead {
			flip(t, x.segment.path, x.at+blockHead)
		} else {
			flip(t, x.segment.path, x.at+l.rng.Int64N(x.size))
		}

		got, err := passengers()
		if errcode.Of(err) == errcode.Unavailable && a.View().Whole() != nil {
			noticed++
		} else if err != nil || got != want || inHead {
			t.Fatalf("round %d: the sum is %d, want %d: %v", round, got, want, err)
		}

		a.Scrub(0, maxBlock)
		a.repair(peer)
		must(t, a.Sweep(t.Context()))
	}
	if noticed < 2 || noticed == rounds {
		t.Errorf("%d of %d reads met the damage", noticed, rounds)
	}
}

func TestWhenTheActiveFileIsCompacted(t *testing.T) {
	const values = 1 << 18
	live, imported := engine.Origin{Agent: "a", Epoch: 1}, engine.Origin{Epoch: engine.ImportEpoch}
	for _, c := range []struct {
		name            string
		origin          engine.Origin
		readings, bytes int
		want            [2]bool // whether the first and the second call compact
	}{
		{"few readings", live, minCompactedImport, 1, [2]bool{}},
		{"many readings", live, values / sealValues, 1, [2]bool{true, false}},
		{"many bytes", live, 1100, 1000, [2]bool{true, false}},
		{"a small import", imported, minCompactedImport - 1, 1, [2]bool{}},
		{"an import that has ended", imported, minCompactedImport, 1, [2]bool{false, true}},
	} {
		n := newNode(t, Options{})
		rows := column.NewBatch(doorSchema, c.readings)
		noise, text := rand.NewChaCha8([32]byte{}), make([]byte, c.bytes)
		for i := range c.readings {
			_, _ = noise.Read(text) // never fails
			rows.AppendRow(column.Str(hex.EncodeToString(text)), column.I64(int64(i)))
		}
		n.Add(&engine.Input{Index: 1, Time: 1, Batches: []engine.StreamBatch{{Stream: "door", Rows: rows, Origin: c.origin}}},
			[][]byte{nil})
		if c.origin == live {
			n.Sync()()
		}

		for call, want := range c.want {
			found, err := n.Compact(t.Context(), Compaction{Values: values, Keys: func(string) []string { return nil }})
			if found != want || err != nil {
				t.Errorf("%s: call %d compacts: %v, %v", c.name, call+1, found, err)
			}
		}
	}
}
