// Package space reports how much space is free on the disk of data_dir, what uses it, and when it will be full. It only
// measures, and deletes nothing.
package space

import (
	"cmp"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"signalbox/core/api"
	"signalbox/core/backup"
	"signalbox/core/cluster/rescue"
	"signalbox/internal/disk"
)

// The disk is measured at most every measureEvery. The forecast compares the first and the last of up to keptHours
// hourly samples. Each sample is the most that was free in its hour, so that temporary files such as a backup in
// progress do not matter.
const (
	measureEvery = 10 * time.Second
	keptHours    = 25
	// noise is the least loss of free space that counts as a trend, because log segments and snapshots come and go.
	noise = 256 << 20
)

// hour is one hourly sample.
type hour struct {
	at   time.Time // the time of the hour's first measurement
	free uint64    // the most bytes that were free
}

// Watch remembers how full the disk was.
type Watch struct {
	Loans Loans

	mu    sync.Mutex
	at    time.Time       // when last was measured
	last  *api.DiskStatus // the cached result of Status
	hours []hour          // oldest first
}

// Status returns a measurement that is at most measureEvery old, or nil if the operating system cannot provide one.
func (w *Watch) Status(dir string, now time.Time) *api.DiskStatus {
	w.mu.Lock()
	defer w.mu.Unlock()
	if since := now.Sub(w.at); w.last != nil && since >= 0 && since < measureEvery {
		return w.last
	}

	free, size, err := disk.Room(dir)
	if err != nil {
		return nil
	}
	s := &api.DiskStatus{Folder: dir, Free: free, Size: size, Uses: uses(dir)}

	w.note(now, s.Free)
	left, fills := w.timeUntilFull(now, s.Size)
	if s.Free == 0 {
		left = 0
		fills = true
	}
	if fills {
		s.Full = api.Timestamp(now.Add(left).UnixMicro())
	}

	w.at = now
	w.last = s
	return s
}

// note adds a measurement to the hourly samples.
func (w *Watch) note(now time.Time, free uint64) {
	if n := len(w.hours); n > 0 && now.Sub(w.hours[n-1].at).Abs() < time.Hour {
		w.hours[n-1].free = max(w.hours[n-1].free, free)
		return
	}
	w.hours = append(w.hours, hour{now, free})
	w.hours = w.hours[max(0, len(w.hours)-keptHours):]
}

// timeUntilFull returns how long the free space lasts at the rate of the last day, or of the time since the start if
// that is shorter. It returns false if the disk is not filling up.
func (w *Watch) timeUntilFull(now time.Time, size uint64) (time.Duration, bool) {
	first, last := w.hours[0], w.hours[len(w.hours)-1]
	passed := last.at.Sub(first.at)
	if passed <= 0 || first.free < last.free+max(noise, size/1000) {
		return 0, false
	}

	const longest = 10 * 365 * 24 * time.Hour
	left := float64(last.free) / float64(first.free-last.free) * float64(passed)
	return time.Duration(min(left, float64(longest))) - now.Sub(last.at), true
}

// kinds lists the parts of data_dir, with the settings that bound each. The first pattern that matches a file applies.
var kinds = []struct{ what, bound, pattern string }{
	{"set aside", "the newest 2; remove what is not needed", "damaged-*"},
	{"set aside", "the newest 2; remove what is not needed", "*.damaged-*"},
	{"snapshots", "the newest 2", rescue.LogDir + "/snapshots/*"},
	{"log", "1 GiB, snapshot_entries, trailing_entries", rescue.LogDir + "/*"},
	{"results", "sqlite.retention", backup.ResultsFile + "*"},
	{"outbox", "outbox_bytes", rescue.OutboxDir + "/*"},
	{"readings", "history.keep, history.bytes", rescue.HistoryDir + "/*"},
	{"copies", "one at a time", "copy-*"},
}

// uses returns the disk usage of data_dir by kind, largest first.
func uses(dir string) (out []api.DiskUse) {
	dir = filepath.Clean(dir)
	_ = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error { // files come and go meanwhile
		if err != nil || e.IsDir() {
			return nil
		}
		info, err := e.Info()
		if err != nil {
			return nil
		}

		what := "other"
		bound := ""
		for _, k := range kinds {
			if under(strings.TrimPrefix(path, dir+"/"), k.pattern) {
				what = k.what
				bound = k.bound
				break
			}
		}

		i := slices.IndexFunc(out, func(u api.DiskUse) bool { return u.What == what })
		if i < 0 {
			i = len(out)
			out = append(out, api.DiskUse{What: what, Bound: bound})
		}
		out[i].Bytes += disk.Taken(info)
		return nil
	})

	slices.SortFunc(out, func(a, b api.DiskUse) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), strings.Compare(a.What, b.What))
	})
	return out
}

// under reports whether a path, or one of its parent directories, matches the pattern.
func under(path, pattern string) bool {
	for ; path != "."; path = filepath.Dir(path) {
		if ok, _ := filepath.Match(pattern, path); ok {
			return true
		}
	}
	return false
}
