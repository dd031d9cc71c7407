package history

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/internal/condition"
	"signalbox/internal/errcode"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// node is a store that a test restarts and damages.
type node struct {
	*Store
	t *testing.T
}

func newNode(t *testing.T, opt Options) *node {
	opt.Dir = t.TempDir()
	s, err := Open(opt)
	must(t, err)
	s.Begin()
	n := &node{s, t}
	t.Cleanup(func() { _ = n.Close() })
	return n
}

// restart continues from a snapshot at an entry. meanwhile gets the files of the stopped node.
func (n *node) restart(index uint64, meanwhile func(files []string)) {
	must(n.t, n.Close())
	files, err := filepath.Glob(n.path("*" + suffix))
	must(n.t, err)
	if meanwhile != nil {
		meanwhile(files)
	}
	n.Store, err = Open(n.opt)
	must(n.t, err)
	n.Restored(index)
}

// repair does what a core node does with its peers.
func (n *node) repair(peers ...*node) {
	n.t.Helper()
	for range 10 {
		for _, g := range n.Gaps() {
			var answers [][]byte
			for _, p := range peers {
				var b bytes.Buffer
				must(n.t, p.View().Send(&b, g))
				_, err := n.Fill(&b)
				must(n.t, err)
				if text, err := p.Explain(g); err == nil {
					answers = append(answers, text)
				}
			}
			n.Settle(g, answers, len(peers)-len(answers))
		}
	}
	must(n.t, n.View().Whole())
}

// restored starts a node from a backup with at most so many bytes of history.
func (n *node) restored(index uint64, most int64) *node {
	var b bytes.Buffer
	must(n.t, n.View().Save(&b, index, most))
	must(n.t, Verify(bytes.NewReader(b.Bytes()), index))
	to := newNode(n.t, Options{})
	to.restart(index, func([]string) { must(n.t, os.WriteFile(to.path(SavedAs), b.Bytes(), 0o600)) })
	return to
}

// feed adds entries an hour apart, so a file has 24 at most. Each node cuts its blocks elsewhere.
func (l *log) feed(t *testing.T, entries int, nodes ...*node) {
	for i := range entries {
		l.now += time.Hour.Microseconds()
		in, frames := l.next(t, func() int { return []int{1, 5, 20, 20, 300}[l.rng.IntN(5)] })
		for k, n := range nodes {
			if n.Add(in, frames); i%(5+2*k) == 4 {
				n.Sync()
			}
		}
	}
	for _, n := range nodes {
		n.Sync()()
	}
}

// positions lists every reading with what its row id derives from.
func positions(t *testing.T, v *View, skip func(b *engine.StreamBatch, row int) bool) (out []string) {
	t.Helper()
	must(t, v.Entries(Ask{}, func(in *engine.Input) error {
		for _, b := range in.Batches {
			for i, row := range rowsOf(b.Rows) {
				if skip == nil || !skip(&b, i) {
					out = append(out, fmt.Sprint(in.Index, b.Origin, b.First+i, row))
				}
			}
		}
		return nil
	}))
	return out
}

func same(t *testing.T, what string, got, want []string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Fatalf("%s: the %d items differ from the %d expected", what, len(got), len(want))
	}
}

func countRows(v *View, a Ask) (n int, err error) {
	err = v.Rows(a, func(b *engine.StreamBatch) error { n += b.Rows.Len; return nil })
	return n, err
}

func flip(t *testing.T, path string, at int64) {
	b, err := os.ReadFile(path)
	must(t, err)
	b[at] ^= 1 << (at % 8)
	must(t, os.WriteFile(path, b, 0o600))
}

func TestDamageIsNeverSilentAndIsRepaired(t *testing.T) {
	l, rng := newLog(1), rand.New(rand.NewPCG(1, 2))
	a, peer := newNode(t, Options{}), newNode(t, Options{})
	l.feed(t, 70, a, peer)
	ask := Ask{Streams: []string{"bus"}, Time: "time", From: 1, To: l.now}
	want := entries(t, peer.View(), Ask{})
	rows, err := countRows(peer.View(), ask)
	must(t, err)
	for step := range 50 {
		x := a.View().at(rng.IntN(a.View().len()))
		a.restart(l.index, func([]string) {
			switch path := x.segment.path; step % 5 {
			case 0:
				must(t, os.Remove(path))
			case 1:
				must(t, os.Truncate(path, x.at+rng.Int64N(2)*rng.Int64N(x.size)))
			case 2:
				flip(t, path, x.at+rng.Int64N(min(x.size, 80))) // lengths or head
			case 3:
				flip(t, a.path(manifestFile), 25)
				fallthrough
			default:
				flip(t, path, x.at+rng.Int64N(x.size))
			}
		})
		if got, err := countRows(a.View(), ask); got != rows && errcode.Of(err) != errcode.Unavailable {
			t.Fatalf("step %d: %d of %d readings, error %v", step, got, rows, err)
		}
		if a.Scrub(0, math.MaxInt64); a.View().Whole() == nil {
			t.Fatalf("step %d: the damage was not found", step)
		}
		incomplete := func() bool { return condition.Counts(a.Conditions("a", l.now))[condition.HistoryIncomplete] > 0 }
		reported := incomplete()
		a.repair(peer)
		if !reported || incomplete() {
			t.Fatalf("step %d: history_incomplete is %t before the repair, and %t after it", step, reported, incomplete())
		}
		must(t, a.Sweep(t.Context()))
		same(t, fmt.Sprint("step ", step), entries(t, a.View(), Ask{}), want)
	}
	a.restart(l.index, nil)
	if h := a.Health(); h.Corrupt > 0 || h.Lost.Entries > 0 || !slices.Equal(h.Ranges, []Gap{{0, l.index}}) {
		t.Errorf("after all repairs: %+v", h)
	}
}

func TestAHoleThatNobodyCanFillBecomesALoss(t *testing.T) {
	l, a := newLog(2), newNode(t, Options{})
	l.feed(t, 70, a)
	x := a.View().at(5)
	want := slices.Concat(entries(t, a.View(), Ask{UpTo: x.head.after}), entries(t, a.View(), Ask{After: x.head.last}))
	a.restart(l.index, func([]string) { flip(t, x.segment.path, x.at) }) // its length: the next block must be searched
	if _, err := countRows(a.View(), Ask{Time: "time", From: l.now - 1e9, To: l.now}); err != nil {
		t.Errorf("a query that begins after the hole: %v", err)
	}
	if a.Settle(x.head.covers(), nil, 1) {
		t.Fatal("given up while a peer had not answered")
	}
	a.repair()
	a.restart(l.index, nil)
	same(t, "around the loss", entries(t, a.View(), Ask{}), want)
	if at, truncated := a.View().Horizon("bus", "time"); !truncated || at < x.head.to || at > a.View().at(5).head.to {
		t.Errorf("horizon %d, %v; the loss ends at %d", at, truncated, x.head.to)
	}
	if lost := a.Health().Lost; lost.Entries != x.head.last-x.head.after {
		t.Errorf("%+v, want %s", lost, x.head.covers())
	}
}

func TestReplayingTheLogFillsAHole(t *testing.T) {
	a := newNode(t, Options{})
	newLog(3).feed(t, 70, a)
	want := entries(t, a.View(), Ask{})
	a.restart(0, func(files []string) { must(t, os.Remove(files[1])) })
	if a.Settle(a.Gaps()[0], nil, 0) {
		t.Fatal("given up before the log was replayed")
	}
	a.Begin()
	newLog(3).feed(t, 70, a)
	same(t, "after the replay", entries(t, a.View(), Ask{}), want)
}

func TestUnlinkedBlocksOfLevel2(t *testing.T) {
	l, a := newLog(4), newNode(t, Options{})
	a.append = func(s *segment, e encoded) (*blockRef, error) { e.head.after = 0; return s.append(e) }
	for range 4 {
		l.feed(t, 10, a)
		l.index += raftEntries / 2
		l.feed(t, 10, a)
	}
	a.restart(l.index, func(files []string) {
		must(t, os.Remove(files[0]))
		must(t, os.Remove(a.path(manifestFile)))
	})
	must(t, a.View().Whole())
	if at, truncated := a.View().Horizon("bus", "time"); !truncated || at != latestEvent(a.View().Oldest()) {
		t.Errorf("horizon %d, %v", at, truncated)
	}
	if a.restart(l.index, func(files []string) { must(t, os.Remove(files[1])) }); len(a.Gaps()) != 1 {
		t.Errorf("holes %v", a.Gaps())
	}
}

func TestHorizonAndTablesOutliveTheirBlocks(t *testing.T) {
	const start, day = 1_700_000_000_000_000, 24 * 3600 * 1_000_000
	l, a := newLog(5), newNode(t, Options{Keep: 3 * 24 * time.Hour})
	batch := func(stream string, at int64) engine.StreamBatch {
		b := column.NewBatch(&column.Schema{Name: stream, Fields: []column.Field{{Name: "time", Type: column.Of(column.Timestamp)}}}, 1)
		b.AppendRow(column.I64(at))
		return engine.StreamBatch{Stream: stream, Rows: b}
	}
	for i := range uint64(10) {
		now := start + int64(i)*day
		if i == 0 || i == 2 || i == 9 {
			a.Table(i+1, "price", l.rows(int(i+1)))
		}
		batches := []engine.StreamBatch{batch("late", now-77), batch("ahead", now+9999*day)}
		a.Add(&engine.Input{Index: i + 1, Time: now, Batches: batches}, make([][]byte, 2))
	}
	check := func(what string, n *node, dropped int64, versions ...int) {
		v, version, got := n.View(), 0, []int{}
		late, _ := v.Horizon("LATE", "time")
		ahead, _ := v.Horizon("ahead", "time")
		_, other := v.Horizon("other", "time")
		if at := start + dropped*day; late != at-77 || ahead != at+engine.ClockTolerance || other {
			t.Errorf("%s: horizons %d, %d, %v", what, late-at, ahead-at, other)
		}
		must(t, v.Entries(Ask{Tables: func(_ string, b *column.Batch) { version = b.Len }}, func(*engine.Input) error {
			got = append(got, version)
			return nil
		}))
		if !slices.Equal(got, versions) || n.Health().Lost.Entries > 0 {
			t.Errorf("%s: table versions %v, want %v; lost %+v", what, got, versions, n.Health().Lost)
		}
	}
	a.restart(10, nil)
	check("restart", a, 5, 3, 3, 3, 10)
	a.compact(0)
	check("backup", a.restored(10, 1<<30), 5, 3, 3, 3, 10)
	check("trimmed backup", a.restored(9, 1), 7, 3)
	b := newNode(t, Options{})
	if b.Restored(10); b.View().Whole() == nil {
		t.Error("a new disk counts as complete")
	}
	b.repair(a)
	check("new disk", b, 5, 3, 3, 3, 10)
}

func TestAFullDiskDropsOnlyTheOldest(t *testing.T) {
	l, a, peer := newLog(6), newNode(t, Options{}), newNode(t, Options{})
	l.feed(t, 120, a, peer)
	oldest := a.segments[0].covers.UpTo
	full := func(*segment, encoded) (*blockRef, error) { return nil, syscall.ENOSPC }
	a.append = full
	for i := range 10 {
		if a.append = full; i == 1 { // the freed space is there for a moment
			a.append = (*segment).append
		}
		a.Retry()
		l.feed(t, 2, a, peer)
	}
	if h := a.Health(); h.Stalled == nil || h.Unwritten == 0 {
		t.Errorf("while the disk is full: %+v", h)
	}
	a.append = (*segment).append
	check := func() {
		t.Helper()
		kept, _ := countRows(a.View(), Ask{})
		all, _ := countRows(peer.View(), Ask{})
		if lost := a.Health().Lost.Readings; lost == 0 || lost != all-kept {
			t.Errorf("%d readings count as lost, %d are", lost, all-kept)
		}
	}
	a.restart(l.index, nil)
	same(t, "all but the oldest file", entries(t, a.View(), Ask{}), entries(t, peer.View(), Ask{After: oldest}))
	check()

	a.append = full // and this time until the node stops
	l.feed(t, 10, a, peer)
	a.restart(l.index, nil)
	a.repair()
	check()
}

func TestForgottenReadingsStayAwayAndOthersKeepTheirPositions(t *testing.T) {
	l, a, unaware := newLog(7), newNode(t, Options{}), newNode(t, Options{})
	l.feed(t, 60, a, unaware)
	want := positions(t, a.View(), func(b *engine.StreamBatch, i int) bool {
		return b.Stream == "bus" && b.Rows.Cols[1].Str(i) == "bus-7"
	})
	onDisk := func(n *node) []string {
		v := n.View()
		v.forgotten = nil
		return positions(t, v, nil)
	}
	f := Forgotten{Stream: "bus", Key: map[string]string{"bus_id": "bus-7"}, UpTo: l.index}
	must(t, a.Forget(f))
	same(t, "before the sweep", positions(t, a.View(), nil), want)
	same(t, "backup", onDisk(a.restored(l.index, 1<<30)), want)
	for _, from := range []*node{a, unaware} {
		b := newNode(t, Options{})
		if b.Restored(l.index); from == unaware {
			must(t, b.Forget(f))
		}
		b.repair(from)
		same(t, "repair", onDisk(b), want)
	}

	a.restart(l.index, func(files []string) { // killed in the sweep
		must(t, os.WriteFile(files[0]+rewriteSuffix, []byte(magic), 0o600))
		must(t, os.Truncate(a.path(forgottenFile), 0))
	})
	must(t, a.Forget(f))
	must(t, a.Sweep(t.Context()))
	same(t, "after the sweep", onDisk(a), want)
	a.restart(l.index, func(files []string) {
		for _, file := range files {
			if text, err := os.ReadFile(file); err != nil || bytes.Contains(text, []byte("bus-7")) {
				t.Errorf("%s still has the key: %v", file, err)
			}
		}
	})
	must(t, a.closeFiles()) // a sweep that is complete reads nothing
	must(t, a.Sweep(t.Context()))
}

func TestVerifyFindsDamageAndHoles(t *testing.T) {
	l, a := newLog(8), newNode(t, Options{})
	l.feed(t, 70, a)
	var b bytes.Buffer
	must(t, a.View().Save(&b, l.index, 1<<30))
	if b.Bytes()[b.Len()/2] ^= 1; Verify(&b, l.index) == nil {
		t.Error("a flipped bit passes")
	}
	a.restart(l.index, func(files []string) { must(t, os.Remove(files[1])) })
	b.Reset()
	if must(t, a.View().Save(&b, l.index, 1<<30)); Verify(&b, l.index) == nil {
		t.Error("a hole passes")
	}
}

func TestRetentionFollowsLogTimeButNotAWrongDate(t *testing.T) {
	for days, left := range map[int64]int{12: 1, 3650: 4} {
		l, a := newLog(9), newNode(t, Options{Keep: 10 * 24 * time.Hour})
		l.feed(t, 100, a) // five files
		l.now += days * 24 * time.Hour.Microseconds()
		if l.feed(t, 1, a); len(a.segments) != left {
			t.Errorf("%d days later there are %d files, want %d", days, len(a.segments), left)
		}
	}
}
