package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"signalbox/core/web/timeuse"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/sql"
	"signalbox/internal/errcode"
	"signalbox/internal/quantity"
)

// Some queries need rows outside their time range. For example, a time-weighted average from 08:00 to 09:00 needs each
// device's last reading before 08:00, and its first one after 09:00. Such a table is read with a margin around the
// range. The margin grows through marginLengths for as long as its rows fit a budget.

// MaxMarginRows bounds the rows of a table that are read outside a time range, to find each device's last reading
// before it and its first one after it. Without a bound, an hour of a large fleet would cost its whole history.
const MaxMarginRows = 2_000_000

// marginBudgets are the row budgets that a time-weighted aggregate tries in turn, until no device lacks its
// neighbouring readings.
var marginBudgets = []int64{10_000, 150_000, MaxMarginRows}

// marginLengths are the steps by which a margin grows. After the last one it is unbounded.
var marginLengths = []string{"0 seconds", "5 minutes", "1 hour", "6 hours", "1 day", "3 days", "7 days", "30 days",
	"90 days", "365 days"}

// margin is how far outside a range a table is read. Planning creates it, and withMargins measures it, because a
// query cannot be run while another is planned.
type margin struct {
	table     string
	column    string    // as it is written in SQL
	from, to  time.Time // of the range
	after     bool      // rows after the range are needed too
	onlyAfter bool      // no rows before the range are needed
	// whole makes the margin use the largest budget, because nothing would reveal that it is too short. That is so if
	// the rows before the range are charted, or if a window function reads them.
	whole bool

	// The fields below are set by grow.
	step       int   // an index into marginLengths, or len(marginLengths) for an unbounded margin
	rows       int64 // how many rows the margin has
	budget     int64 // the budget for which step was chosen; 0 until the margin is measured
	unreadable bool  // the rows of the next step cannot be read now
	laterRows  bool  // the table has rows after the margin
}

// These errors are internal signals. errUnmeasured aborts planning so that withMargins can measure a margin, and
// errMarginFull stops a count that has exceeded its budget.
var (
	errUnmeasured = errors.New("query: the margin of the time range is not measured yet")
	errMarginFull = errors.New("query: the margin of the time range has too many rows")
)

// marginOf returns the margin of a table, and creates it on first use. It fails with errUnmeasured until the margin has
// been measured with a sufficient budget. See margin for after and whole.
func (r *timeRange) marginOf(table string, after, whole bool) (*margin, error) {
	if r.margins[table] == nil {
		c := r.ColumnOf(table)
		from := r.From.Add(-c.Period) // the windows that overlap the range belong to it
		r.margins[table] = &margin{table: table, column: r.timeText(table), from: from, to: r.End(), after: after}
	}

	m := r.margins[table]
	m.whole = m.whole || whole
	if m.budget == MaxMarginRows || (m.budget > 0 && !m.whole) {
		return m, nil
	}
	return nil, errUnmeasured
}

func (m *margin) unbounded() bool { return m.step == len(marginLengths) }

// bounds returns the start and the exclusive end of the range with the margin of a step.
func (m *margin) bounds(step int) (from, to time.Time) {
	if step == len(marginLengths) {
		return time.UnixMicro(0), timeuse.EndOfTime
	}
	length, _ := quantity.Duration(marginLengths[step])
	if !m.to.Before(timeuse.EndOfTime) {
		return m.from.Add(-length), timeuse.EndOfTime
	}
	return m.from.Add(-length), m.to.Add(length)
}

func (m *margin) start() time.Time {
	from, _ := m.bounds(m.step)
	return from
}

// condition returns the SQL condition that selects the range and its margin.
func (m *margin) condition() string {
	if m.unbounded() {
		return "true"
	}
	return m.between(m.bounds(m.step))
}

func (m *margin) between(from, to time.Time) string {
	text := compareTime(m.column, ">=", from)
	if to.Before(timeuse.EndOfTime) {
		text += " AND " + compareTime(m.column, "<", to)
	}
	return text
}

// count returns the number of rows in a period, or errMarginFull if there are more than most.
func (m *margin) count(
	ctx context.Context, state State, l engine.QueryLimits, from, to time.Time, most int64,
) (rows int64, err error) {
	if !from.Before(to) {
		return 0, nil
	}

	l.Dialect = engine.Dialect{Restriction: l.Dialect.Restriction}
	l.Notice = nil
	l.Began = nil
	l.NoWait = true

	query := fmt.Sprintf("SELECT 1 FROM %s WHERE %s", sql.QuoteName(m.table), m.between(from, to))
	err = state.Each(ctx, query, l, func(b *column.Batch) error {
		rows += int64(b.Len)
		if rows > most {
			return errMarginFull
		}
		return nil
	})
	return rows, err
}

// isUnreadable reports an error about rows that are being backfilled, or that a node without results.db lacks.
func isUnreadable(err error) bool {
	code := errcode.Of(err)
	return err != nil && (code == errcode.Invalid || code == errcode.Unavailable)
}

// grow extends the margin step by step while it has at most budget rows. The first step is always taken, however many
// rows it adds.
func (m *margin) grow(ctx context.Context, state State, l engine.QueryLimits, budget int64) error {
	for !m.unbounded() && !m.unreadable {
		left := budget - m.rows
		if m.step == 0 {
			left = math.MaxInt64
		}
		from, to := m.bounds(m.step)
		nextFrom, nextTo := m.bounds(m.step + 1)
		if m.onlyAfter {
			nextFrom = from
		}

		before, err := m.count(ctx, state, l, nextFrom, from, left)
		var after int64
		if err == nil && m.after {
			after, err = m.count(ctx, state, l, to, nextTo, left-before)
		}
		if errors.Is(err, errMarginFull) {
			break
		}

		m.unreadable = isUnreadable(err)
		if err == nil {
			m.rows += before + after
			m.step++
		} else if !m.unreadable {
			return cmp.Or(context.Cause(ctx), err)
		}
	}

	// With a limit of 0, count fails at the first row after the margin.
	if m.after {
		_, to := m.bounds(m.step)
		_, err := m.count(ctx, state, l, to, timeuse.EndOfTime, 0)
		m.laterRows = err != nil
	}

	if err := context.Cause(ctx); err != nil {
		return err
	}
	m.budget = budget
	return nil
}

// mayLack reports whether rows beyond a margin could change the answer that has just been computed.
func (r *timeRange) mayLack(m *margin) bool {
	return !m.unbounded() && (*r.noPredecessor || m.laterRows || m.whole)
}

// extend grows a margin until another attempt at the query is worthwhile, or the largest budget is used.
func (r *timeRange) extend(ctx context.Context, state State, l engine.QueryLimits, m *margin) error {
	tried := m.step
	for _, budget := range marginBudgets {
		tooShort := m.laterRows || (*r.noPredecessor && m.step == tried)
		wanted := m.budget == 0 || m.whole || tooShort
		if budget <= m.budget || !wanted {
			continue
		}
		if err := m.grow(ctx, state, l, budget); err != nil {
			return err
		}
	}
	return nil
}

// withMargins calls run, and repeats it each time that its query needs a margin or a longer margin. r may be nil.
func (r *timeRange) withMargins(ctx context.Context, state State, l engine.QueryLimits, run func() error) error {
	if r == nil {
		return run()
	}
	for {
		*r.noPredecessor = false
		err := run()
		if err != nil && !errors.Is(err, errUnmeasured) {
			return err
		}
		again := err != nil

		for _, m := range r.margins {
			step := m.step
			if err := r.extend(ctx, state, l, m); err != nil {
				return err
			}
			again = again || m.step != step
		}
		if err := r.measureOverlaps(ctx, state, l); err != nil {
			return err
		}

		if !again {
			return nil
		}
	}
}

// cause says what kept a margin from growing further. limit is the name of its budget.
func (m *margin) cause(limit string) string {
	if m.unreadable {
		return "they are being backfilled, or this node does not store them"
	}
	return limit
}

// marginNotice describes the shortest margin that may have been too short. It returns "" if there is none.
func (r *timeRange) marginNotice() string {
	var shortest *margin
	for _, m := range r.margins {
		if r.mayLack(m) && (shortest == nil || m.step < shortest.step) {
			shortest = m
		}
	}
	if shortest == nil {
		return ""
	}

	cause := shortest.cause("MaxMarginRows")
	if shortest.step == 0 {
		return fmt.Sprintf("Readings outside the time range were not read (%s): results at its ends", cause)
	}
	return fmt.Sprintf("Readings over %s outside the time range were not read (%s): "+
		"results for devices that were silent for longer", marginLengths[shortest.step], cause)
}

// askWithin answers a query whose dialect applies a time range, which may be nil.
func (q restrictedQueries) askWithin(ctx context.Context, d engine.Dialect, text string, r *timeRange) (*Answer, error) {
	return q.all.execute(ctx, q.restrict(d), func(ctx context.Context, l engine.QueryLimits, a *Answer) error {
		return r.withMargins(ctx, q.all.state, l, func() (err error) {
			a.Notices = nil // drop the notices of an attempt with a shorter margin
			a.Rows, a.Index, err = q.all.state.Query(ctx, text, l)
			return err
		})
	})
}
