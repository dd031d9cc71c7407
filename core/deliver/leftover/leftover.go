// Package leftover reports the tables of a sink's database that hold rows of a table definition which a restored
// cluster does not know.
//
// If a table is edited after a backup, the edit rewrites the table in the database. Once that backup is restored, the
// log no longer has the edit, and cannot delete those rows. To detect them, the leader stores a fingerprint of each
// table's definition in the database. A fingerprint that was stored during the lost part of the log, and differs from
// the current one, is reported until its rows are gone or an operator dismisses it. The package deletes nothing,
// because the rows may be the only copy.
package leftover

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/zeebo/xxh3"

	"signalbox/core/deliver/sinkset"
	"signalbox/engine"
	"signalbox/engine/plan"
	"signalbox/internal/condition"
	"signalbox/internal/feature"
	"signalbox/internal/panics"
	"signalbox/internal/routine"
	"signalbox/internal/wording"
	"signalbox/sinks"
)

const (
	// watchEvery is how often the Watcher looks for an edit of a table or a dismissal.
	watchEvery = time.Second

	// The database is checked again after retryEvery if it has failed or has leftovers, and otherwise after renewEvery.
	// The pause is also at least scanPause times as long as the last check took.
	retryEvery = 5 * time.Second
	renewEvery = 10 * time.Minute
	scanPause  = 20

	maxTablesNamed = 20

	millisecond = 1000 // µs
)

// State is the replicated state.
type State interface {
	Level() int
	Lives(known uint64) (version, index uint64, began map[string]string)
	Tables() []engine.TableInfo
	LastAction(do, what string) time.Time
}

// Watcher watches one sink, which must be a sinks.DefinitionKeeper.
type Watcher struct {
	Sink     *sinkset.Sink
	State    State
	Restores func() []sinks.Restore
	// Current reports whether this node has replayed its log.
	Current func() bool

	found atomic.Pointer[[]condition.Condition]
}

// Run works until ctx ends. Call it only while this node leads.
func (w *Watcher) Run(ctx context.Context) {
	defer w.found.Store(nil)

	var checked uint64       // the version of the declarations at the last check
	var began, due time.Time // the start of the last check, and of the next regular one
	for routine.Pause(ctx, watchEvery) {
		if !w.Current() || !feature.At(w.State.Level()).Has(feature.StoredDefinitions) {
			continue
		}

		version, _, _ := w.State.Lives(checked)
		if version == checked && time.Now().Before(due) && !w.dismissed().After(began) {
			continue
		}

		checked = version
		began = time.Now()
		pause := renewEvery
		// An error only causes a retry, because delivery already reports a database that fails.
		if err := w.check(ctx); err != nil || len(w.Conditions()) > 0 {
			pause = retryEvery
		}
		due = time.Now().Add(max(pause, scanPause*time.Since(began)))
	}
}

// Conditions lists the leftovers that the last check found.
func (w *Watcher) Conditions() []condition.Condition {
	if found := w.found.Load(); found != nil {
		return slices.Clone(*found)
	}
	return nil
}

// dismissed returns when an operator last ran "sinks dismiss" for this sink.
func (w *Watcher) dismissed() time.Time { return w.State.LastAction("sinks dismiss", w.Sink.Name()) }

// check finds the tables that have leftovers, and stores the current definitions of all other tables.
func (w *Watcher) check(ctx context.Context) (err error) {
	defer panics.From(ctx).Recover("checking the definitions in a database", &err)
	keeper := w.Sink.DefinitionKeeper
	list, err := keeper.Definitions(ctx)
	if err != nil {
		return err
	}

	// Take the newest stored definition of each table. A table that the sink no longer writes has the fingerprint "".
	stored := map[string]sinks.Definition{}
	present := w.fingerprints()
	for _, d := range list {
		if d.Time > stored[d.Table].Time {
			stored[d.Table] = d
		}
		if _, declared := present[d.Table]; !declared {
			present[d.Table] = ""
		}
	}

	left := map[sinks.Restore][]string{}
	for _, table := range slices.Sorted(maps.Keys(present)) {
		was := stored[table]
		restore, isLost := w.lostWith(was)
		differs := was.Fingerprint != present[table]
		if isLost && differs && w.dismissed().UnixMicro() < restore.Time {
			// A table that cannot be searched is reported too, because it may have the rows.
			if has, err := keeper.HasLostRows(ctx, table, restore); has || err != nil {
				left[restore] = append(left[restore], table)
				continue
			}
		}

		if isLost || differs {
			// The new definition must sort after the stored one, and lie outside the lost part of the log.
			now := max(time.Now().UnixMicro(), was.Time+millisecond, restore.Time)
			next := sinks.Definition{Table: table, Fingerprint: present[table], Time: now}
			err = cmp.Or(err, keeper.KeepDefinition(ctx, next))
		}
	}

	var found []condition.Condition
	for _, r := range w.Restores() {
		if tables := left[r]; tables != nil {
			found = append(found, w.describe(tables, r))
		}
	}
	w.found.Store(&found)
	return err
}

// lostWith returns the restore, if any, that discarded the part of the log during which a definition was stored.
func (w *Watcher) lostWith(d sinks.Definition) (sinks.Restore, bool) {
	for _, r := range w.Restores() {
		if r.BackupTime < d.Time && d.Time < r.Time {
			return r, true
		}
	}
	return sinks.Restore{}, false
}

// fingerprints returns, by name, the fingerprints of the tables that the sink writes to tables that it manages itself.
// A fingerprint hashes the table's plan, and the fingerprints of the tables that it reads.
func (w *Watcher) fingerprints() map[string]string {
	tables := w.State.Tables()
	all := map[string]string{}
	for _, t := range tables { // each table comes after the tables that it reads
		if t.Plan == nil {
			continue
		}
		text := plan.Explain(&plan.Query{Root: t.Plan}, plan.Options{})
		for scan := range plan.Scans(t.Plan) {
			text += all[strings.ToLower(scan.Table)]
		}
		all[strings.ToLower(t.Name)] = fmt.Sprintf("%016x", xxh3.HashString(text))
	}

	own := map[string]string{}
	for _, t := range sinks.Tables(tables) {
		if w.Sink.TakesTable(&t) && !w.Sink.WritesUserTable(&t) {
			own[t.Name] = all[strings.ToLower(t.Name)]
		}
	}
	return own
}

// describe returns the condition for the tables that a restore has left rows in. The period in its message begins just
// after the backup, because rows that are resent carry the time of the backup itself.
func (w *Watcher) describe(tables []string, r sinks.Restore) condition.Condition {
	clock := func(us int64) string { return time.UnixMicro(us).UTC().Format("2006-01-02T15:04:05.000Z") }
	return condition.New(condition.RowsLeftBehind, "sink "+w.Sink.Name(),
		"The %[1]s sink has rows of %[2]s in a definition that was applied after the restored backup, so totals "+
			"there may be wrong. To continue with that definition, apply its files again. Otherwise save and delete the "+
			"rows that were written from %[3]s to %[4]s. Then, for each TABLE that is still declared, run: signalbox "+
			"sinks sync %[1]s --table TABLE; signalbox refresh TABLE. To keep the rows: signalbox sinks dismiss %[1]s",
		w.Sink.Name(), wording.Few(tables, maxTablesNamed), clock(r.BackupTime+millisecond), clock(r.Time-millisecond))
}
