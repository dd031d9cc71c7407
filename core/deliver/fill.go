package deliver

import (
	"context"
	"log/slog"
	"math"
	"slices"

	"signalbox/core/fsm"
	"signalbox/core/fsm/outbox"
	"signalbox/sinks"
)

// A database lacks all earlier rows if it is new or was emptied, and those of some tables if they were added to its
// settings. The outbox records that as a gap without spans. The leader replaces such a gap by a sync, as an operator
// would, and resending does the rest (resend.go).

// fill starts the sync for a gap of that kind, if the sink has one. It reports whether it has tried to.
func (db *databaseDriver) fill(ctx context.Context, ob *outbox.Outbox) (tried bool, err error) {
	if !db.w.d.sinks.FillsGaps(db.sink) {
		return false, nil
	}

	var step fsm.GapStep
	var added []string
	syncs := 0
	for _, g := range ob.Gaps() {
		switch {
		case g.Sink != db.w.cursor:
		case g.Kind == outbox.Requested:
			syncs++
		case g.Kind == outbox.NewSink || g.Kind == outbox.Emptied || g.Kind == outbox.NewTables:
			step.Dismiss = append(step.Dismiss, g.Kind)
			added = append(added, g.Lost...)
		}
	}
	if step.Dismiss == nil || syncs >= outbox.MaxSyncs {
		return false, nil
	}

	lacksAll := slices.ContainsFunc(step.Dismiss, func(k outbox.GapKind) bool { return k != outbox.NewTables })
	for _, t := range db.w.d.running() {
		// Other programs may have changed the rows of a user's table, so only an operator may overwrite them.
		isOurs := db.sink.TakesTable(&t) && !db.sink.WritesUserTable(&t)
		if isOurs && (lacksAll || slices.Contains(added, t.Name)) {
			step.Sync = append(step.Sync, wholeSpan(t.Name))
		}
	}
	if lacksAll {
		step.Sync = append(step.Sync, wholeSpan(sinks.Alerts))
	}

	if err := db.submit(ctx, step); err != nil {
		return true, err
	}
	db.w.log(slog.LevelInfo, "filling the database with the stored results; signalbox sinks shows the progress, "+
		"and signalbox sinks dismiss "+db.sink.Name()+" cancels it")
	return true, nil
}

func wholeSpan(table string) outbox.Span {
	return outbox.Span{Table: table, From: math.MinInt64, To: math.MaxInt64}
}
