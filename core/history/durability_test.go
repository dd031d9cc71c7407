package history

import (
	"os"
	"testing"
)

// watchSyncs returns a check that no file of the store has bytes which a power cut could lose.
func (n *node) watchSyncs() (durable func(after string)) {
	synced := map[*os.File]int64{}
	n.fsync = func(f *os.File) error {
		info, err := f.Stat()
		if err == nil {
			synced[f] = info.Size()
		}
		return err
	}
	return func(after string) {
		n.t.Helper()
		if len(n.segments) == 0 {
			n.t.Errorf("after %s there are no files", after)
		}
		for _, seg := range n.segments {
			if synced[seg.file] != seg.size {
				n.t.Errorf("after %s, %d of the %d bytes of %s are synced", after, synced[seg.file], seg.size, seg.path)
			}
		}
	}
}

func TestFilesAreSyncedBeforeTheyCount(t *testing.T) {
	l, a, b := newLog(1), newNode(t, Options{}), newNode(t, Options{})
	durable, repaired := a.watchSyncs(), b.watchSyncs()
	for range 2 { // the second compaction appends to the file of the first
		l.feed(t, 5, a)
		durable("writing")
		a.compact(1 << 20)
		durable("compaction")
	}
	must(t, a.Forget(Forgotten{Stream: "bus", Key: map[string]string{"bus_id": "bus-7"}, UpTo: l.index}))
	must(t, a.Sweep(t.Context()))
	durable("a sweep")
	b.Restored(l.index)
	b.repair(a)
	repaired("a repair")
}

func TestTailSizeSurvivesASnapshot(t *testing.T) {
	l, tail, values := newLog(2), &Tail{}, 0
	for range 200 {
		in, frames := l.next(t, func() int { return 3 })
		tail.Add(in, frames)
		for _, b := range in.Batches {
			values += b.Rows.Len * len(b.Rows.Cols)
		}
	}
	saved, err := tail.View().Encode(nil)
	must(t, err)
	restored, err := DecodeTail(saved)
	must(t, err)
	if tail.Bytes() < 8*values || restored.Bytes() != tail.Bytes() {
		t.Errorf("%d values count as %d bytes, and as %d after a snapshot", values, tail.Bytes(), restored.Bytes())
	}
}

// Row blocks are swept batch by batch, which is the reference for columnar ones.
func TestSweepGivesTheSameInBothFormats(t *testing.T) {
	l, rows, columns := newLog(3), newNode(t, Options{}), newNode(t, Options{})
	l.feed(t, 40, rows, columns)
	columns.compact(1 << 20)
	span := rows.View().Spans()[0]
	third := (span.Max - span.Min) / 3
	for _, n := range []*node{rows, columns} {
		must(t, n.Forget(Forgotten{Stream: "bus", Key: map[string]string{"bus_id": "bus-7"}, UpTo: l.index - 5}))
		must(t, n.Forget(Forgotten{Stream: span.Stream, Time: span.Time, From: span.Min + third, To: span.Max - third, UpTo: l.index}))
	}
	want := positions(t, rows.View(), nil)
	for _, n := range []*node{rows, columns} {
		must(t, n.Sweep(t.Context()))
		n.restart(l.index, nil)
		v := n.View()
		v.forgotten = nil
		same(t, "on disk", positions(t, v, nil), want)
		if got := countReadings(v.Spans()); got != len(want) {
			t.Errorf("the heads count %d of %d readings", got, len(want))
		}
	}
}
