package outbox_test

import (
	"bytes"
	"reflect"
	"slices"
	"testing"

	"signalbox/core/fsm/outbox"
	"signalbox/sinks"
)

// overflowed has dropped most of 300 entries for the sink "dead". Some entries delete their first row.
func overflowed(t *testing.T, trackFrom uint64, deleteEvery uint64) (*outbox.Outbox, outbox.Options) {
	opts := outbox.Options{Dir: t.TempDir(), MaxBytes: 8 << 10, MemoryBytes: 2 << 10, SegmentBytes: 512}
	ob := open(t, opts)
	ob.Register([]string{"dead", "good", "sqlite@n1"})
	for index := uint64(1); index <= 300; index++ {
		if index == trackFrom {
			ob.TrackGaps(int64(index))
		}
		c := changes(index, 4)
		c[0].Deleted = []bool{index%deleteEvery == 0, false, false, false}
		ob.Append(index, int64(index), c, nil)
		ob.Ack("good", index)
	}
	opts.Dir = t.TempDir()
	return ob, opts
}

func TestAnOverflowLeavesAGapAndKeepsDeletions(t *testing.T) {
	first, opts := overflowed(t, 1, 10)
	var snapshot bytes.Buffer
	frozen, loaded := first.Freeze(), open(t, opts)
	defer frozen.Release()
	if err := frozen.Write(&snapshot); err != nil {
		t.Fatal(err)
	}
	if err := loaded.Load(&snapshot); err != nil {
		t.Fatal(err)
	}
	for _, ob := range []*outbox.Outbox{first, loaded} {
		for index := uint64(301); index <= 320; index++ { // drops segments that were in the snapshot
			ob.Append(index, int64(index), changes(index, 4), nil)
			ob.Ack("good", index)
		}
	}
	gaps, trimmed := first.Gaps(), first.Stats().Trimmed
	if !reflect.DeepEqual(gaps, loaded.Gaps()) || len(gaps) != 1 {
		t.Fatalf("the gaps are %+v, and after a snapshot %+v", gaps, loaded.Gaps())
	}
	g := gaps[0]
	if g.Sink != "dead" || g.UpTo != trimmed || g.Since != 1 || g.Until != int64(trimmed) || len(g.Lost) > 0 {
		t.Errorf("%+v, want entries 1 to %d", g, trimmed)
	}
	rows, _ := readAll(t, loaded, 0, 100, trimmed)
	for index := uint64(1); index <= 320; index++ {
		want := 4
		if index <= trimmed {
			want = int(1 - min(index%10, 1))
		}
		if rows[index] != want {
			t.Errorf("entry %d has %d rows, want %d", index, rows[index], want)
		}
	}
	first.Advance(outbox.Progress{Gap: g.ID, Version: g.Version - 1, Table: "t", Done: true})
	if len(first.Gaps()) != 1 {
		t.Error("progress from before the gap grew has closed it")
	}
	first.Advance(outbox.Progress{Gap: g.ID, Version: g.Version, Table: "t", Done: true})
	loaded.Register([]string{"good"})
	if left := slices.Concat(first.Gaps(), loaded.Gaps()); len(left) > 0 {
		t.Errorf("left after resending, or after removing the sink: %+v", left)
	}
}

func TestAGapWithoutItsDeletionsStaysUntilItIsDismissed(t *testing.T) {
	for name, c := range map[string]struct{ trackFrom, deleteEvery uint64 }{
		"too many deletions": {1, 1}, "rows from before the upgrade": {5, 10}, "dropped before the upgrade": {300, 10},
	} {
		ob, _ := overflowed(t, c.trackFrom, c.deleteEvery)
		g := ob.Gaps()[0]
		ob.Advance(outbox.Progress{Gap: g.ID, Version: g.Version, Table: "t", Done: true})
		if left := ob.Gaps(); len(left) != 1 || !slices.Equal(left[0].Lost, []string{"t"}) {
			t.Errorf("%s: %+v", name, left)
		}
		if ob.DismissLost("dead"); len(ob.Gaps()) > 0 {
			t.Errorf("%s: after dismissing: %+v", name, ob.Gaps())
		}
	}
}

func TestOnlyRewrittenReadingsReplaceThoseOfALostLog(t *testing.T) {
	ob := open(t, outbox.Options{})
	ob.TrackGaps(1)
	ob.Register([]string{"db"})
	ob.Define([]sinks.Table{{Name: "t", Schema: &schema, AppendOnly: true, Device: []string{"k"}, Time: "n"}})
	ob.MarkJob(outbox.JobMark{Changes: 1, Replaces: true})
	ob.Append(1, 1, changes(1, 1), nil)
	ob.NoteRestore(1, 50)
	ob.MarkJob(outbox.JobMark{Changes: 1, Replaces: true})
	ob.Append(2, 50, append(changes(2, 1), changes(2, 1)...), nil)
	ob.Append(3, 51, changes(3, 1), nil)
	batches, _, err := ob.Read(0, 1<<20, 0)
	var got [][]sinks.Restore
	for _, b := range batches {
		got = append(got, b.Replaces)
	}
	if want := [][]sinks.Restore{nil, {{Index: 1, Time: 50, BackupTime: 1}}, nil, nil}; err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("the batches replace %v, want %v: %v", got, want, err)
	}
}

func TestOnlyTheRowsOfABackfillAreFlagged(t *testing.T) {
	ob := open(t, outbox.Options{})
	ob.Register([]string{"mqtt"})
	ob.Append(1, 1, changes(1, 1), nil)
	imported := append(changes(2, 0), changes(2, 1)...)
	ob.MarkJob(outbox.JobMark{Changes: len(imported), Backfill: true})
	ob.Append(2, 2, append(imported, changes(2, 1)...), nil)
	ob.Append(3, 3, changes(3, 1), nil)
	batches, _, err := ob.Read(0, 1<<20, 0)
	var got []bool
	for _, b := range batches {
		got = append(got, b.Backfill)
	}
	if want := []bool{false, true, false, false}; err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("flagged %v, want %v: %v", got, want, err)
	}
}
