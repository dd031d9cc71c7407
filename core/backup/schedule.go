package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"sync/atomic"
	"time"

	"signalbox/core/api"
	"signalbox/core/deliver"
	"signalbox/internal/logging"
)

const (
	// checkInterval is the longest time between the leader's checks for a backup that is due.
	checkInterval = 10 * time.Minute
	// retryAfter is the time until the next attempt after a failure.
	retryAfter = time.Minute
	// giveUpAfter ends an attempt, because a storage may hang. If Schedule.Every is longer, that applies instead.
	giveUpAfter = time.Hour
)

// Schedule makes periodic backups of a cluster while its node is the leader.
type Schedule struct {
	To      string // the location of the backups; see At
	Every   time.Duration
	Keep    int    // how many backups of this cluster are kept
	DataDir string // this node's data directory

	Leadership deliver.Leadership
	Clock      func() time.Time
	LogOutput  io.Writer
	Cluster    func() string // returns the cluster's ID
	Empty      func() bool   // reports that no readings have arrived yet
	// Write makes a backup. It calls begin with the backup's name to get the writer for the content.
	Write func(ctx context.Context, begin func(name string) io.Writer) error

	status atomic.Pointer[api.BackupStatus]
}

// Status returns the result of this node's latest check as the leader, or nil if it has made none.
func (c *Schedule) Status() *api.BackupStatus { return c.status.Load() }

// Run makes a backup whenever one is due, until ctx ends. The time of the last backup is read from the place itself, so
// a new leader continues the schedule.
func (c *Schedule) Run(ctx context.Context) {
	for ctx.Err() == nil {
		changed := c.Leadership.Changed()
		wait := checkInterval
		if c.Leadership.Ready() {
			s, due := c.backUp(ctx)
			if s.Error != "" && ctx.Err() == nil {
				logging.To(c.LogOutput).Error("backup: " + s.Error)
			}
			c.status.Store(s)
			wait = due
		} else if place, _, err := At(c.To); err == nil {
			// A follower records the folder too, so that it can detect an unmounted disk once it becomes the leader.
			_ = mounted(place, c.DataDir)
		}

		select {
		case <-ctx.Done():
		case <-changed:
		case <-time.After(wait):
		}
	}
}

// backUp makes a backup if the newest one of this cluster is too old, and then removes the oldest ones beyond c.Keep.
// It returns the status, and the time until the next check.
func (c *Schedule) backUp(ctx context.Context) (*api.BackupStatus, time.Duration) {
	now := c.Clock()
	s := &api.BackupStatus{To: c.To}
	if c.Empty() {
		return s, time.Second // a new cluster has nothing to lose yet
	}

	ctx, cancel := context.WithTimeout(ctx, max(giveUpAfter, c.Every))
	defer cancel()

	place, _, err := At(c.To)
	var all []Entry
	if err == nil {
		err = mounted(place, c.DataDir)
	}
	if err == nil {
		all, err = c.listOwn(ctx, place)
	}

	if err == nil && c.isDue(all, now) {
		if err = c.save(ctx, place); err == nil {
			all, err = c.listOwn(ctx, place)
		}
		// Call mounted again to record the folder, which the first backup may just have created.
		if err == nil {
			err = mounted(place, c.DataDir)
		}
		if err == nil && len(all) == 0 {
			err = fmt.Errorf("the backup that was written to %s is not there", place)
		}
		for ; err == nil && len(all) > c.Keep; all = all[:len(all)-1] {
			err = place.Remove(ctx, all[len(all)-1].Name)
		}
	}

	s.Kept = len(all)
	if s.Kept > 0 {
		s.Last = api.Timestamp(all[0].Time.UnixMicro())
		s.Bytes = all[0].Bytes
		s.LacksReadings = all[0].About.LacksReadings
	}

	if err != nil {
		s.Error = err.Error()
		return s, retryAfter
	}
	untilDue := c.Every - now.Sub(all[0].Time)
	return s, min(checkInterval, max(time.Second, untilDue))
}

// isDue reports whether a backup must be made. all has this cluster's backups, the newest first. A backup is also due
// if the newest one is dated in the future, because it was made while the clock was ahead.
func (c *Schedule) isDue(all []Entry, now time.Time) bool {
	return len(all) == 0 || now.Sub(all[0].Time) >= c.Every || all[0].Time.After(now.Add(time.Hour))
}

// listOwn lists the backups of this cluster, the newest first. It leaves out those of other clusters, including the one
// from which this cluster was restored.
func (c *Schedule) listOwn(ctx context.Context, in Place) ([]Entry, error) {
	all, err := List(ctx, in)
	if errors.Is(err, fs.ErrNotExist) { // the first backup will create the folder
		err = nil
	}

	all = slices.DeleteFunc(all, func(e Entry) bool { return e.Cluster != c.Cluster() })
	if err == nil {
		err = Look(ctx, in, all)
	}
	return all, err
}

// save streams a new backup from c.Write into a place, through a pipe.
func (c *Schedule) save(ctx context.Context, to Place) error {
	r, w := io.Pipe()
	name := make(chan string, 1)
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer close(name)
		w.CloseWithError(c.Write(ctx, func(called string) io.Writer { name <- called; return w }))
	}()
	defer func() { _ = r.Close(); <-done }()

	called, begun := <-name
	// If c.Write has ended without naming a backup, its error is waiting in the pipe.
	if !begun {
		_, err := r.Read(nil)
		return err
	}
	_, err := Save(ctx, to, called, r)
	return err
}

// HoursLate returns by how many whole hours the next backup is overdue, or -1 if no backups are scheduled.
func HoursLate(b *api.BackupStatus, every time.Duration, now time.Time) int64 {
	if b == nil || b.To == "" {
		return -1
	}
	last, err := time.Parse(time.RFC3339, b.Last)
	if err != nil { // there is no backup yet, which counts as one hour late once an attempt has failed
		return int64(min(1, len(b.Error)))
	}
	return int64(max(0, now.Sub(last)-every).Hours())
}
