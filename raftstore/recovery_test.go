package raftstore

import (
	"slices"
	"testing"
	"time"

	"signalbox/deploy/dev/testlog"
)

func TestWhenASnapshotIsDue(t *testing.T) {
	const ms, kB, mB = time.Millisecond, 1000, 1000_000
	for _, c := range []struct {
		site            string
		replay, took    time.Duration
		entry, snapshot int
		entries         uint64
	}{
		{"a fleet", 5 * time.Second, 5 * ms, 40 * kB, 5 * mB, 1000},
		{"a fleet with much state", 5 * time.Second, 5 * ms, 40 * kB, 96 * mB, 4000},
		{"a fleet that wants few writes", 0, 5 * ms, 40 * kB, 5 * mB, 8000},
		{"a quick replay", 5 * time.Second, ms / 2, 40 * kB, 5 * mB, 8000},
		{"a shop on a slow machine", 5 * time.Second, 20 * ms, kB, 50 * kB, 8000},
	} {
		g := growth{limit: defaultLogBytes}
		g.snapshotBytes.Store(uint64(c.snapshot))
		for range 2 {
			for !g.due(Snapshots{Entries: 8000, Replay: c.replay}) {
				g.add(c.entry, c.took)
			}
			if got := g.entries.Load(); got != c.entries {
				t.Errorf("%s: after %d entries, want %d", c.site, got, c.entries)
			}
			g.reset()
		}
	}
}

func TestALargeSnapshotIsPostponed(t *testing.T) {
	const ms, kB, mB, entriesPerCheck = time.Millisecond, 1000, 1000_000, 1000
	for _, c := range []struct {
		site            string
		took            time.Duration
		entry, snapshot int
		entries         uint64
	}{
		{"a shop", ms / 10, kB, 50 * kB, 8000},
		{"a fleet with little state", 5 * ms, 40 * kB, 5 * mB, 1000},
		{"a fleet by day", 5 * ms, kB, 900 * mB, 8000 + entriesPerCheck},
		{"a fleet at night", ms / 4, kB, 96 * mB, 20_000},
		{"an idle node with large static tables", ms / 100, 50, 96 * mB, 64_000},
		{"a full log", ms / 100, 50 * kB, 900 * mB, 11_000},
	} {
		g := growth{limit: defaultLogBytes}
		g.snapshotBytes.Store(uint64(c.snapshot))
		for range 2 {
			for !g.due(Snapshots{Entries: 8000, Replay: 5 * time.Second, Postpone: true}) {
				for range entriesPerCheck {
					g.add(c.entry, c.took)
				}
			}
			if got := g.entries.Load(); got != c.entries {
				t.Errorf("%s: after %d entries, want %d", c.site, got, c.entries)
			}
			g.reset()
		}
	}
}

func TestALongReplayIsReported(t *testing.T) {
	for each, want := range map[time.Duration][]string{
		time.Millisecond:      nil,
		50 * time.Millisecond: {"replaying the log: 61 of 100 entries, about 2s left", "replayed 100 log entries in 5s"},
	} {
		var got []string
		log := testlog.Messages(func(line string) { got = append(got, line) })
		r, now := replay{last: 600, log: log}, time.Now()
		for index := uint64(501); index < 9000; index++ {
			now = now.Add(each)
			r.applied(index, now)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s an entry: %q, want %q", each, got, want)
		}
	}
}
