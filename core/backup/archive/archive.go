// Package archive copies the readings of history to Parquet files, partitioned by stream and date.
//
// The leader announces a range of log entries, writes its files, and then marks it done. Names and contents follow from
// the announcement alone, so a repeated attempt replaces files instead of adding any. See docs/archive.md.
package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"signalbox/core/fsm"
	"signalbox/core/history"
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
	"signalbox/internal/condition"
	"signalbox/internal/feature"
	"signalbox/internal/panics"
	"signalbox/internal/routine"
)

const (
	// rangeReadings is the approximate maximum of readings in one range. It matters while the archive catches up.
	rangeReadings = 8 << 20

	checkEvery    = time.Second
	retryEvery    = 30 * time.Second
	reportGapsFor = 30 * 24 * time.Hour // how long a gap or a restore is reported
)

// Archiver writes the archive. It runs only on the leader.
type Archiver struct {
	To      string // a folder or s3://BUCKET/PREFIX
	Every   time.Duration
	TempDir string
	State   *fsm.Machine
	History func() *history.View
	// Submit proposes an item, and returns when this node has applied it.
	Submit func(context.Context, fsm.Item) error
	Log    *slog.Logger

	// marked identifies the folder To, as it was when it was last known to be the archive. See checkMounted.
	marked fs.FileInfo
}

// Run archives until ctx ends.
func (a *Archiver) Run(ctx context.Context) {
	for wait := checkEvery; routine.Pause(ctx, wait); {
		wait = checkEvery
		if err := a.Step(ctx); err != nil && ctx.Err() == nil {
			a.Log.Warn(fmt.Sprintf("archive: %v", err))
			wait = min(a.Every, retryEvery)
		}
	}
}

// Step archives one range of each stream that is due.
func (a *Archiver) Step(ctx context.Context) (err error) {
	defer panics.From(ctx).Recover("the archive", &err)
	if !feature.At(a.State.Level()).Has(feature.Archive) {
		return nil
	}

	// A stream that has been dropped is still archived, with the last declaration that its cursor has recorded.
	declarations := map[string]string{}
	for _, c := range a.State.Archived() {
		declarations[c.Stream] = c.Declaration
	}
	for _, t := range a.State.Tables() {
		if t.Kind == ddl.KindStream && !ddl.IsSystemStream(t.Name) {
			declarations[strings.ToLower(t.Name)] = t.SQL
		}
	}

	for _, name := range slices.Sorted(maps.Keys(declarations)) {
		if failed := a.announce(ctx, a.cursor(name), declarations[name]); failed != nil {
			return failed
		}
		if c := a.cursor(name); c.Next > c.Done {
			err = errors.Join(err, a.complete(ctx, c))
		}
	}
	return err
}

// cursor returns how far a stream is archived. A stream that was never archived gets a cursor at the start of the log.
func (a *Archiver) cursor(stream string) fsm.ArchiveCursor {
	all := a.State.Archived()
	if i := slices.IndexFunc(all, func(c fsm.ArchiveCursor) bool { return c.Stream == stream }); i >= 0 {
		return all[i]
	}
	return fsm.ArchiveCursor{Stream: stream}
}

// announce records the next range of a stream in the Raft log. It does nothing while an announced range is unfinished,
// or if no range is due.
func (a *Archiver) announce(ctx context.Context, c fsm.ArchiveCursor, declaration string) error {
	view := a.History()
	// Ranges end at multiples of Every, so that a reader of several regions gets their files together.
	every := max(a.Every.Microseconds(), 1)
	if _, now := view.End(); c.Next > c.Done || now/every <= c.DoneAt/every {
		return nil
	}

	c.Next, c.NextAt = view.Reach(c.Stream, c.Done, rangeReadings)
	c.Declaration = declaration
	return a.Submit(ctx, fsm.ArchiveItem(c))
}

// complete writes the announced range and records the outcome in the Raft log: either that the range is done, or the
// error, unless the cursor has the same error already.
func (a *Archiver) complete(ctx context.Context, c fsm.ArchiveCursor) error {
	view := a.History()
	files, failed := a.write(ctx, view, c)

	switch {
	case failed == nil:
		if c.Done > 0 && view.Dropped(c.Stream, history.Gap{After: c.Done, UpTo: c.Next}, c.DoneAt) {
			c.MissedAt = c.NextAt
			a.Log.Error(missedMessage(c), "stream", c.Stream)
		}
		c.Done = c.Next
		c.DoneAt = c.NextAt
		c.Error = ""
		if files > 0 && feature.At(a.State.Level()).Has(feature.ArchiveStatus) {
			return a.Submit(ctx, fsm.ArchiveWrittenItem(c, a.To))
		}
	case failed.Error() == c.Error:
		return failed
	default:
		c.Error = failed.Error()
	}
	return errors.Join(failed, a.Submit(ctx, fsm.ArchiveItem(c)))
}

// missedMessage returns the message about readings that history dropped before they were archived.
func missedMessage(c fsm.ArchiveCursor) string {
	return fmt.Sprintf("The archive lacks readings of %s that arrived before %s: history dropped them first",
		c.Stream, text.Timestamp(c.MissedAt))
}

// Status returns how long the archive is overdue, and what an operator should know. All nodes give the same answer.
func Status(state *fsm.Machine) (behind time.Duration, list []condition.Condition) {
	if !feature.At(state.Level()).Has(feature.Archive) {
		return 0, []condition.Condition{condition.New(condition.ArchiveBehind, "archive",
			"The archive begins at feature level %d: finish the upgrade of all nodes",
			feature.Archive.Level())}
	}

	since := func(at int64) time.Duration { return time.Duration(state.Clock()-at) * time.Microsecond }
	for _, c := range state.Archived() {
		if c.Next > c.Done {
			behind = max(behind, since(c.NextAt))
		}
		if c.Error != "" {
			list = append(list, condition.New(condition.ArchiveBehind, "stream "+c.Stream,
				"The archive of %s is behind, and will catch up from history: %s", c.Stream, c.Error))
		}
		if c.RestoredAt != 0 && since(c.RestoredAt) < reportGapsFor {
			list = append(list, condition.New(condition.ArchiveDoubled, "stream "+c.Stream,
				"The archive of %s may have readings twice since the restore: in files "+
					"with a GENERATION below %d and a FIRST above %d. See docs/archive.md#restores",
				c.Stream, c.Generation, c.RestoredAfter))
		}
		if c.MissedAt != 0 && since(c.MissedAt) < reportGapsFor {
			gap := condition.New(condition.ArchiveGap, "stream "+c.Stream, "%s", missedMessage(c))
			list = append(list, gap.Counting(uint64(c.MissedAt)))
		}
	}
	return behind, list
}
