// Package purge deletes rows from an external database that ordinary deletions do not reach. These are the old rows and
// the alerts of a forgotten device, and the former rows of a table of current values that has started empty again (a
// reset).
//
// It runs beside delivery, so a long scan or a missing privilege delays no result. Each node records its progress in a
// local file. Purging is idempotent, and a new leader repeats what it has not done itself.
package purge

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"signalbox/core/deliver/sharing"
	"signalbox/engine"
	"signalbox/internal/atomicfile"
	"signalbox/internal/condition"
	"signalbox/internal/panics"
	"signalbox/internal/routine"
	"signalbox/sinks"
)

const (
	checkEvery = time.Second
	retryEvery = 30 * time.Second

	// undecidedEvery is the pause after sharing.ErrUndecided, which resolves within seconds.
	undecidedEvery = 3 * time.Second
)

// spared replaces the value in Worker.began for a table that keeps rows about the past. Those rows are never purged by
// a reset, even if the table is later edited into a table of current values.
const spared = "spared"

// State is the replicated state.
type State interface {
	Lives(known uint64) (version, index uint64, began map[string]string)
	Shown(table string) (ids map[engine.RowID]bool, all bool)
	Tables() []engine.TableInfo
	Tombstones() []sinks.Tombstone
}

// Worker purges one sink.
type Worker struct {
	Name  string
	Sink  sinks.Purger
	State State
	Path  string // the file that stores the worker's progress

	// Current reports whether this node has replayed its log.
	Current func() bool
	// Delivered reports whether this node writes to the sink, and has written all output up to a log entry.
	Delivered func(index uint64) bool
	// Exclusive returns an error if another cluster may write to the same destination: see sharing.Watcher.Exclusive.
	// It is nil for a sink that leaves no markers to detect that.
	Exclusive func(context.Context) error
	// Rewound returns the log entry that last found the database to have lost writes. It is nil if the sink cannot
	// detect that.
	Rewound func() uint64

	done progress
	// rowsAhead and alertsAhead list the tombstones beyond done that were applied while an earlier one failed.
	rowsAhead, alertsAhead []uint64

	// began has a token for each updating table, which changes when the table starts empty: see engine.Lives.
	// version is the version of the declarations that began belongs to, and since is the log entry at which this
	// worker first saw that version.
	version uint64
	since   uint64
	began   map[string]string

	notice atomic.Pointer[string]

	// These fields are cleared at the start of each step.
	scanBlocked    error    // the error of Exclusive, which prevents all further scans in this step
	skippedResets  []string // the tables whose reset was skipped for that reason
	skippedForgets []string // the tables in which forgotten devices remain for that reason
}

// progress is the content of the file at Worker.Path.
type progress struct {
	Forgotten uint64            `json:"forgotten"`         // the tombstones up to this log entry are applied to rows
	Began     map[string]string `json:"began"`             // the last handled value of Worker.began, by table
	Rewound   uint64            `json:"rewound,omitempty"` // the last result of Worker.Rewound
	Resets    map[string]reset  `json:"resets,omitempty"`  // the last reset of each table

	// ForgottenAlerts is Forgotten for alerts. Releases before 0.10.0 purged only rows.
	ForgottenAlerts uint64 `json:"forgotten_alerts"`
}

// reset records the purge of a table that started empty, so that it can be repeated if the database loses writes. A
// round lasts until the database next loses writes, and is identified by the result of Worker.Rewound.
type reset struct {
	UpTo  uint64 `json:"up_to"` // Worker.since when the table was found to have started empty
	Round uint64 `json:"round"` // progress.Rewound at the time
}

// Run works until ctx ends.
func (w *Worker) Run(ctx context.Context) {
	for wait := checkEvery; routine.Pause(ctx, wait); {
		wait = checkEvery
		var notice *string
		if err := w.step(ctx); isUndecided(err) {
			wait = undecidedEvery
		} else if err != nil {
			wait = retryEvery
			notice = new(w.describe(err))
		}
		w.notice.Store(notice)
	}
}

func isUndecided(err error) bool { return errors.Is(err, sharing.ErrUndecided) }

// describe returns the message of the condition for a failed step.
func (w *Worker) describe(err error) string {
	shared, ok := errors.AsType[*sharing.SharedError](err)
	if !ok {
		return fmt.Sprintf("The %s sink still has rows that should be deleted; retrying: %v", w.Name, err)
	}

	var remaining []string
	if len(w.skippedResets) > 0 {
		remaining = append(remaining, "those of "+strings.Join(w.skippedResets, ", ")+" from before a reset")
	}
	if len(w.skippedForgets) > 0 {
		remaining = append(remaining, "older ones of forgotten devices in "+strings.Join(w.skippedForgets, ", "))
	}

	return fmt.Sprintf("Old rows remain in %s: %s. They were not deleted because %v, and its rows look the same. "+
		"Give each cluster its own %s, then see docs/sinks.md#shared-destinations.",
		shared.Destination, strings.Join(remaining, "; "), shared, shared.Setting)
}

// mayScan returns an error if a scan of a table could delete another cluster's rows. In that case it adds the table to
// the sorted list skipped, and the scan remains due.
func (w *Worker) mayScan(ctx context.Context, table string, skipped *[]string) error {
	if w.Exclusive == nil {
		return nil
	}

	if w.scanBlocked == nil {
		w.scanBlocked = w.Exclusive(ctx)
	}
	if i, listed := slices.BinarySearch(*skipped, table); w.scanBlocked != nil && !listed {
		*skipped = slices.Insert(*skipped, i, table)
	}
	return w.scanBlocked
}

// Conditions reports a purge that keeps failing.
func (w *Worker) Conditions() []condition.Condition {
	if notice := w.notice.Load(); notice != nil {
		return condition.Each(condition.PurgeFailing, "sink "+w.Name, *notice)
	}
	return nil
}

// step purges whatever is due.
func (w *Worker) step(ctx context.Context) (err error) {
	defer panics.From(ctx).Recover("purging a sink", &err)
	if !w.Current() {
		return nil
	}

	if w.done.Began == nil {
		w.done.Began = map[string]string{}
		w.done.Resets = map[string]reset{}
		text, _ := os.ReadFile(w.Path) // without the file, all tombstones are applied again
		_ = json.Unmarshal(text, &w.done)
	}

	// A database that has lost writes may be back at a state from before any purge, so all purges are repeated.
	if w.Rewound != nil && w.Rewound() != w.done.Rewound {
		w.done.Rewound = w.Rewound()
		w.done.Forgotten = 0
		w.done.ForgottenAlerts = 0
		w.rowsAhead = nil
		w.alertsAhead = nil
	}

	w.scanBlocked = nil
	w.skippedResets = nil
	w.skippedForgets = nil
	return errors.Join(w.reset(ctx),
		w.forget(ctx, w.forgetRows, &w.done.Forgotten, &w.rowsAhead),
		w.forget(ctx, w.forgetAlerts, &w.done.ForgottenAlerts, &w.alertsAhead))
}

// reset purges the former rows of each table of current values that has started empty since the last step. It also
// repeats such a purge if the database has lost writes since.
func (w *Worker) reset(ctx context.Context) error {
	if version, index, began := w.State.Lives(w.version); version != w.version {
		w.version = version
		w.since = index
		w.began = began
		all := newTables(w.State.Tables())
		for table := range began {
			if all.keepsPastRows(table) {
				began[table] = spared
			}
		}
	}

	// A purge is due if a table's token differs from the one last handled, or if lost writes may have undone its last
	// purge. For a known table, it waits until the sink has all output up to w.since.
	for table, began := range w.began {
		before, known := w.done.Began[table]
		last, wasReset := w.done.Resets[table]
		undone := wasReset && last.Round != w.done.Rewound
		upToDate := before == began && !undone
		if upToDate || (known && !w.Delivered(w.since)) {
			continue
		}

		if before != began {
			last.UpTo = w.since
		}
		last.Round = w.done.Rewound

		// A table that is seen for the first time has no former rows. The others can be purged only if the IDs of all
		// their current rows are known.
		ids, hasAllIDs := w.State.Shown(table)
		hasOnlyCurrentValues := before != spared && began != spared
		if known && hasAllIDs && hasOnlyCurrentValues {
			if w.mayScan(ctx, table, &w.skippedResets) != nil {
				continue
			}
			former := sinks.Purge{Table: table, UpTo: last.UpTo, Keep: ids, Round: last.Round}
			if err := w.Sink.Purge(ctx, former); err != nil {
				return fmt.Errorf("%s started empty: %w", table, err)
			}
			w.done.Resets[table] = last
		} else {
			delete(w.done.Resets, table)
		}

		w.done.Began[table] = began
		if err := w.save(); err != nil {
			return err
		}
	}
	return w.scanBlocked
}

// forget applies the tombstones after done that have been delivered, oldest first, and returns the first error. done
// never passes a tombstone that has failed, and ahead lists the later ones that have succeeded.
func (w *Worker) forget(ctx context.Context, apply func(context.Context, sinks.Tombstone) error,
	done *uint64, ahead *[]uint64) (failed error) {
	for _, t := range w.State.Tombstones() {
		if t.Index <= *done {
			continue
		}
		if !w.Delivered(t.Index) {
			break
		}

		if !slices.Contains(*ahead, t.Index) {
			if err := apply(ctx, t); err != nil { // later tombstones are still applied
				failed = cmp.Or(failed, err)
				continue
			}
			if failed != nil {
				*ahead = append(*ahead, t.Index)
			}
		}

		if failed != nil {
			continue
		}
		*done = t.Index
		if err := w.save(); err != nil {
			return err
		}
	}
	return failed
}

// forgetRows purges a device from all tables of its tombstone. It continues after a table has failed, and returns the
// first error.
func (w *Worker) forgetRows(ctx context.Context, t sinks.Tombstone) (failed error) {
	for _, rows := range t.Tables {
		if len(rows.Key) == 0 {
			continue
		}
		if err := w.mayScan(ctx, rows.Name, &w.skippedForgets); err != nil {
			failed = cmp.Or(failed, err)
			continue
		}

		table := newTables(w.State.Tables()).find(rows.Name)
		device := sinks.Purge{Table: rows.Name, UpTo: t.Index, Before: t.Time, Key: rows.Key, Schema: table.Schema,
			Round: w.done.Rewound}
		for _, p := range withFormerNames(device, table) {
			if err := w.Sink.Purge(ctx, p); err != nil {
				failed = cmp.Or(failed, fmt.Errorf("forget in %s: %w", rows.Name, err))
			}
		}
	}
	return failed
}

// forgetAlerts purges the alerts of a tombstone.
func (w *Worker) forgetAlerts(ctx context.Context, t sinks.Tombstone) error {
	if len(t.Rules) == 0 {
		return nil
	}
	if err := w.mayScan(ctx, "alerts", &w.skippedForgets); err != nil {
		return err
	}

	alerts := sinks.Purge{Table: sinks.Alerts, UpTo: t.Index, Before: t.Time, Rules: t.Rules, Round: w.done.Rewound}
	if err := w.Sink.Purge(ctx, alerts); err != nil {
		return fmt.Errorf("forget in alerts: %w", err)
	}
	return nil
}

func (w *Worker) save() error {
	text, err := json.Marshal(w.done)
	if err != nil {
		return err
	}
	return atomicfile.Write(w.Path, text, 0o600)
}
