package sqlite

import (
	"cmp"
	"database/sql"
	"fmt"
	"slices"
	"time"

	"signalbox/engine/column/text"
)

// maxPruneRows bounds how many rows one write deletes from a table, and so how long that takes. It is several times
// what one write can add.
const maxPruneRows = 1 << 18

// maxJump is the most that rows age when the clock jumps forward. The sink cannot tell whether the node was switched
// off or somebody set a wrong date.
const maxJump = 24 * int64(time.Hour/time.Microsecond)

// uptime is a span of time, in µs, in which this node wrote results without a pause longer than maxJump.
type uptime struct{ began, ended int64 }

// observeClock records the current time in s.runs, and reports whether that time can be trusted. If it cannot, no rows
// expire.
//
// The clock may be ahead or behind for a while. When it has gone back, the node trusts the period in which it has run
// longer. For example, a node that has run for a month in 2026 distrusts a clock that suddenly shows 2020. But if it
// has run for only an hour with a date in 2030 and the clock returns to 2026, it discards that hour's run.
func (s *state) observeClock(now int64) bool {
	// Find the run that now belongs to, or start one.
	next := slices.IndexFunc(s.runs, func(r uptime) bool { return r.began > now })
	if next < 0 {
		next = len(s.runs)
	}
	if next == 0 || now-s.runs[next-1].ended > maxJump {
		s.runs = slices.Insert(s.runs, next, uptime{now, now})
		next++
	}

	here := &s.runs[next-1]
	later := int64(0) // total duration of the runs that lie in the future
	for _, r := range s.runs[next:] {
		later += r.ended - r.began
	}
	// The clock is distrusted if it is more than maxJump before the end of this run, or the later runs lasted longer.
	if now < here.ended-maxJump || later > here.ended-here.began {
		here.ended = max(here.ended, now)
		return false
	}

	here.ended = now
	s.runs = s.runs[:next]
	return true
}

// expiryCutoff returns the time before which rows have expired. That is the retention before now, where each pause
// between runs counts for only maxJump. For example, after a pause of 10 days within the retention, the cutoff is 9
// days earlier than it would otherwise be.
func (s *state) expiryCutoff(now int64, retention time.Duration) int64 {
	at := now - retention.Microseconds()
	for i := len(s.runs) - 1; i > 0 && s.runs[i].began > at; i-- {
		at -= s.runs[i].began - s.runs[i-1].ended - maxJump
	}
	return at
}

// loadRuns reads the spans in which this node was writing.
func (s *state) loadRuns(db *sql.DB) error {
	rows, err := db.Query(`SELECT began, ended FROM _signalbox_runs ORDER BY began`)
	if err != nil {
		return err
	}

	defer rows.Close()
	for rows.Next() {
		var r uptime
		if err := rows.Scan(&r.began, &r.ended); err != nil {
			return err
		}
		s.runs = append(s.runs, r)
	}
	if err := rows.Err(); err != nil || len(s.runs) > 0 {
		return err
	}

	// A database without recorded runs was written at least until the time of its newest row.
	newest := int64(0)
	queries := []string{"SELECT unixepoch(max(at)) FROM alerts_history", "SELECT unixepoch(max(since)) FROM alerts"}
	for _, t := range s.tables {
		newest = max(newest, min(t.stored().newest, lastTime))
		if t.time != "" && t.plain != plainAbsent {
			queries = append(queries, fmt.Sprintf("SELECT unixepoch(max(%s)) FROM %s", quote(t.time), quote(t.plainName())))
		}
	}
	for _, query := range queries {
		var at sql.NullInt64
		if err := db.QueryRow(query).Scan(&at); err != nil {
			return err
		}
		newest = max(newest, at.Int64*1_000_000)
	}

	if newest > 0 {
		s.runs = []uptime{{newest, newest}}
	}
	return nil
}

func (s *state) saveRuns(tx *sql.Tx) error {
	_, err := tx.Exec(`DELETE FROM _signalbox_runs`)
	for _, r := range s.runs {
		if err == nil {
			_, err = tx.Exec(`INSERT INTO _signalbox_runs (began, ended) VALUES (?, ?)`, r.began, r.ended)
		}
	}
	return err
}

// expireAlerts deletes at most maxRows rows from each table of alerts, from before a time. It reports whether more may
// be left.
func expireAlerts(tx *sql.Tx, before int64, maxRows int) (more bool, err error) {
	for _, remove := range []string{
		`DELETE FROM alerts_history WHERE (id, seq, historical, _index) IN
(SELECT id, seq, historical, _index FROM alerts_history WHERE at < ? ORDER BY at LIMIT ?)`,
		`DELETE FROM alerts WHERE id IN
(SELECT id FROM alerts WHERE since < ? AND state IN ('resolved', 'inactive') ORDER BY since LIMIT ?)`,
	} {
		result, err := tx.Exec(remove, text.Timestamp(before), maxRows)
		if err != nil {
			return false, fmt.Errorf("delete alerts older than %s: %w", text.Timestamp(before), err)
		}
		n, err := result.RowsAffected()
		if err != nil {
			return false, err
		}
		more = more || n >= int64(maxRows)
	}
	return more, nil
}

// expire deletes some partitions, and at most maxRows plain rows, from before a time. It hides such rows in the other
// partitions and in deltas. It reports whether more may be left to delete.
func (t *table) expire(tx *sql.Tx, before int64, maxRows int) (more bool, err error) {
	// A row that stands for a period expires only once all of that period is older than the cutoff.
	before -= t.period.Microseconds()
	if err := cmp.Or(noteIncomplete(tx, t.name, before), t.expireDeltas(tx, before)); err != nil {
		return false, err
	}
	more, err = t.expirePartitions(tx, before)
	if err != nil || t.plain == plainAbsent || t.isDraining() {
		return more, err
	}

	deleted, err := t.deletePlainBefore(tx, before, maxRows)
	if err != nil {
		return false, fmt.Errorf("delete rows of %s older than %s: %w", t.name, text.Timestamp(before), err)
	}
	return more || deleted >= maxRows, nil
}

// expireAll applies the retention to the alerts, and to each table that has a time column.
func (s *Sink) expireAll(tx *sql.Tx, now int64) (more bool, err error) {
	if s.opt.Retention > 0 {
		more, err = expireAlerts(tx, s.state.expiryCutoff(now, s.opt.Retention), s.pruneLimit)
	}

	for _, t := range s.state.tables {
		retention := cmp.Or(t.retention, s.opt.Retention)
		if err != nil || t.time == "" || retention <= 0 {
			continue
		}
		var left bool
		left, err = t.expire(tx, s.state.expiryCutoff(now, retention), s.pruneLimit)
		more = more || left
	}
	return more, err
}

// prune deletes a bounded number of rows that are older than the retention. It uses the earlier of the log time,
// logTime, and this node's clock, because either may have been set wrongly, and the log time never goes back.
func (s *Sink) prune(tx *sql.Tx, logTime int64) error {
	now := min(logTime, s.opt.Now().UnixMicro())
	longest := s.longestRetention()
	passed := now - s.prunedAt
	prunedRecently := passed >= 0 && passed < s.opt.PruneEvery.Microseconds()
	if longest <= 0 || logTime == 0 || prunedRecently {
		return nil
	}

	rowsLeft := false
	if s.state.observeClock(now) {
		var err error
		if rowsLeft, err = s.expireAll(tx, now); err != nil {
			return err
		}

		// Forget the runs that no cutoff can reach any more.
		oldest := s.state.expiryCutoff(now, longest)
		s.state.runs = slices.DeleteFunc(s.state.runs, func(r uptime) bool { return r.ended < oldest })
	}

	if err := s.state.saveRuns(tx); err != nil {
		return err
	}

	// If rows are left, continue in the next Write with a doubled limit, so that deletion catches up with the arriving
	// rows.
	if rowsLeft {
		s.pruneLimit = max(s.opt.PruneRows, min(2*s.pruneLimit, maxPruneRows))
		return nil
	}
	s.prunedAt = now
	s.pruneLimit = s.opt.PruneRows
	return nil
}
