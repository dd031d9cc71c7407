package space

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

// The forecast is that of the last day, and what comes and goes within an hour is no trend.
func TestWhenTheDiskIsFull(t *testing.T) {
	const gb = 1 << 30
	begin := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		what  string
		hours int
		free  func(minute int) uint64
		want  time.Duration // 0 = never
	}{
		{"one GB an hour", 48, func(m int) uint64 { return uint64(200*gb - m*gb/60) }, 152 * time.Hour},
		{"it grew until yesterday", 48, func(m int) uint64 { return uint64(200*gb - min(m, 22*60)*gb/60) }, 0},
		{"a backup each hour", 48, func(m int) uint64 { return uint64(200*gb - (m%60)/50*40*gb) }, 0},
		{"it becomes less", 48, func(m int) uint64 { return uint64(100*gb + m*gb/60) }, 0},
		{"just started", 1, func(m int) uint64 { return uint64(200*gb - m*gb) }, 0},
	} {
		w, now := Watch{}, begin
		for m := range c.hours*60 + 1 {
			now = begin.Add(time.Duration(m) * time.Minute)
			if c.hours > 1 || m < 60 {
				w.note(now, c.free(m))
			}
		}
		left, some := w.timeUntilFull(now, 250*gb)
		if some != (c.want != 0) || (left-c.want).Abs() > 2*time.Hour {
			t.Errorf("%s: %s, %t; want %s", c.what, left, some, c.want)
		}
	}
}

func TestWhatUsesTheDisk(t *testing.T) {
	dir := t.TempDir()
	for name, size := range map[string]int{"raft/log/1.wal": 9, "raft/node": 1, "raft/snapshots/1-2-3/state.bin": 8, "results.db": 7, "results.db-wal": 1,
		"results.db.damaged-2026": 6, "damaged-2026/raft/log/1.wal": 1, "outbox/1": 5, "copy-17/state": 4, "mine.txt": 3} {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, make([]byte, size*64<<10), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want := []string{"log", "results", "snapshots", "set aside", "outbox", "copies", "other"}
	got := uses(dir + "/./")
	if len(got) != len(want) {
		t.Fatalf("%+v", got)
	}
	for i, u := range got {
		if u.What != want[i] || u.Bytes == 0 || u.Bound == "" != (u.What == "other") {
			t.Errorf("%d: %+v, want %s", i, u, want[i])
		}
	}
}
