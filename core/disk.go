package core

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"signalbox/core/api"
	"signalbox/core/cluster/diskroom"
	"signalbox/core/output"
	"signalbox/internal/disk"
	"signalbox/internal/errcode"
	"signalbox/internal/routine"
)

// diskPollInterval is how often borrowDisk checks the free space.
const diskPollInterval = 100 * time.Millisecond

// borrowDisk reserves temporary space in data_dir until release is called. History is not evicted to make up for that
// space, and the returned context ends before the disk is full. If the disk is nearly full already, the work may use
// half of the remaining space, so that the data can still be moved elsewhere.
func (n *Node) borrowDisk(ctx context.Context) (_ context.Context, release func()) {
	ctx, stop := context.WithCancelCause(ctx)
	before, size, _ := disk.Room(n.cfg.DataDir) // an error gives 0, which never cancels the work
	floor := min(diskroom.LogReserve(size), before/2)

	go func() {
		for routine.Pause(ctx, diskPollInterval) {
			if free, _, err := disk.Room(n.cfg.DataDir); err == nil && free < floor {
				stop(errcode.Errorf(errcode.Conflict, "cancelled because the disk of %s has only %s left, which the Raft "+
					"log needs. Free some space, or keep fewer backups on this disk", n.cfg.DataDir, output.Bytes(int64(free))))
			}
		}
	}()

	end := n.disk.Loans.Begin(before)
	return ctx, func() {
		stop(nil)
		end()
	}
}

// minResultsAge is the age from which the growth of the results is extrapolated. Younger rows are not yet compressed.
const minResultsAge = 12 * time.Hour

// resultsGrowth estimates how many more bytes of data_dir's disk the results take once their retention applies.
func (n *Node) resultsGrowth(p *parts) int64 {
	file, ok := n.sinks.Store.File()
	if !ok || !n.sinks.Store.Copies.HasRetention() || !sameDisk(file, n.cfg.DataDir) {
		return 0
	}

	var retentions []time.Duration
	_, tables := p.machine.Outbox().Tables()
	for _, t := range tables {
		if d := n.sinks.Store.Copies.Retention(t); d > 0 {
			retentions = append(retentions, d)
		}
	}
	return extrapolate(diskroom.FileSize(file), p.history.View().Age(), n.cfg.History.Keep, retentions)
}

// extrapolate returns by how many bytes results of the given size and age grow until they begin to expire, or at most
// until they reach the age until.
func extrapolate(size int64, age, until time.Duration, retentions []time.Duration) int64 {
	if age < minResultsAge {
		return 0
	}
	// Use the median retention, because a table that is kept for years is usually a small rollup.
	if len(retentions) > 0 {
		slices.Sort(retentions)
		until = min(until, retentions[(len(retentions)-1)/2])
	}
	return int64(float64(size) * float64(max(0, until-age)) / float64(age))
}

func sameDisk(a, b string) bool {
	x, errA := os.Stat(a)
	y, errB := os.Stat(b)
	return errA == nil && errB == nil && disk.Number(x) == disk.Number(y)
}

// forecast returns how many days of history fit, and a message if that is less than the retention.
func (n *Node) forecast(p *parts) (days *api.HistoryForecast, shortfall string) {
	growth := n.resultsGrowth(p)
	f := p.history.Forecast(growth)
	days = &api.HistoryForecast{Quota: f.Quota, Daily: f.Daily, Needed: f.Needed,
		RetentionDays: f.Retention.Hours() / 24, FitDays: f.Fits.Hours() / 24}
	if f.Needed <= f.Quota {
		return days, ""
	}

	limit := "the disk leaves it %s. Enlarge the disk"
	switch {
	case n.cfg.History.Bytes > 0:
		limit = "its quota is %s. Raise history.bytes"
	case growth > 0:
		limit = "the disk leaves it %s once the results have grown by about " + output.Bytes(growth) + ". Enlarge the disk"
	}
	return days, fmt.Sprintf("History on %s will keep about %s instead of %s: at %s a day it "+
		"needs %s, and "+limit+", or shorten the retention. After a large import, this rate is too high",
		n.cfg.NodeID, output.Days(days.FitDays),
		output.Days(days.RetentionDays), output.Bytes(f.Daily), output.Bytes(f.Needed), output.Bytes(f.Quota))
}

// diskStatus returns the disk usage of data_dir. It also lists results that sqlite.path puts outside data_dir.
func (n *Node) diskStatus() *api.DiskStatus {
	s := n.disk.Status(n.cfg.DataDir, time.Now())
	file, ok := n.sinks.Store.File()
	if s == nil || !ok {
		return s
	}

	dir, _ := filepath.Abs(n.cfg.DataDir) // both paths are in use, so they resolve
	path, _ := filepath.Abs(file)
	if rel, err := filepath.Rel(dir, path); err == nil && filepath.IsLocal(rel) {
		return s
	}

	all := *s
	all.Uses = append(slices.Clip(s.Uses), api.DiskUse{What: "results outside data_dir", Bound: "sqlite.retention",
		Bytes: uint64(diskroom.FileSize(path) + diskroom.FileSize(path+"-wal"))})
	return &all
}
