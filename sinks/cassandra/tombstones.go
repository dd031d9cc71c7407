package cassandra

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/gocql/gocql"
	"golang.org/x/sync/errgroup"

	"signalbox/internal/panics"
	"signalbox/sinks/row"
)

// A deleted row and a NULL each leave a tombstone for gc_grace_seconds, and a read that meets 100,000 of them fails.
// Before it writes many, the sink therefore reads the affected rows of the partition from all replicas. It then leaves
// out the NULLs that replace nothing, and deletes runs of rows with one range tombstone. If that read fails, the
// statements are sent unchanged.

// The read is worthwhile from this many statements with tombstones in one partition, or in one Write.
const (
	manyInPartition = 16
	manyInWrite     = 256
)

// minRun is the least number of deletions that one range replaces, because a range counts as two tombstones.
const minRun = 3

// place is where a statement writes in a table with buckets.
type place struct {
	partition []any
	time      int64 // clustering column, ms
	deletes   bool
	// again is set if earlier changes of the row may still be stored after the read, by an attempt that timed out or
	// from a backlog. The statement must then keep its tombstones.
	again bool
}

// leavesTombstones reports whether a statement writes tombstones that avoidTombstones may remove.
func (st *statement) leavesTombstones() bool {
	return st.place != nil && !st.place.again && (st.place.deletes || slices.ContainsFunc(st.args, isNull))
}

func isNull(arg any) bool { return arg == nil }

// storedRow is a row as Cassandra has it.
type storedRow struct {
	id      [16]byte
	time    int64           // clustering column, ms
	written int64           // write time of _index, µs; 0 if the row has no _index
	has     map[string]bool // which of the requested columns have a value
}

// rowPlace identifies a row within its partition.
type rowPlace struct {
	id   [16]byte
	time int64
}

// avoidTombstones returns statements with the same effect and fewer tombstones.
func (s *Sink) avoidTombstones(ctx context.Context, list []statement) []statement {
	total := countTombstones(list)
	if total < manyInPartition || s.level == gocql.Any { // with ANY, an acknowledged row may be only a hint
		return list
	}

	// Group the statements by partition. Those without a place share one group, which is left alone.
	var groups [][]statement
	at := map[string]int{}
	for _, st := range list {
		key := ""
		if st.place != nil {
			key = string(appendPartition(nil, st.to, st.place.partition))
		}
		if _, known := at[key]; !known {
			at[key] = len(groups)
			groups = append(groups, nil)
		}
		groups[at[key]] = append(groups[at[key]], st)
	}

	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(s.opt.Concurrency)
	for i, group := range groups {
		n := countTombstones(group)
		worthReading := n > 0 && (n >= manyInPartition || total >= manyInWrite)
		if !worthReading || ctx.Err() != nil {
			continue
		}
		reads.Go(func() (err error) {
			defer panics.From(ctx).Recover("a request to Cassandra", &err)
			rows, err := s.readAround(ctx, group)
			if err == nil {
				unsetNulls(group, rows)
				groups[i] = deleteRanges(group, rows)
			}
			return err
		})
	}

	// An error means that a replica is down, or that the sink may not read. The affected groups stay as they are.
	_ = reads.Wait()
	return slices.Concat(groups...)
}

func countTombstones(list []statement) (n int) {
	for i := range list {
		if list[i].leavesTombstones() {
			n++
		}
	}
	return n
}

// inRange returns the WHERE clause that selects a time range of a partition.
func (l *layout) inRange() string {
	return fmt.Sprintf(" WHERE %s = ? AND %s >= ? AND %[2]s <= ?",
		strings.Join(quotes(l.partition), " = ? AND "), quote(l.descending))
}

// readAround reads a partition's rows in the time range of the statements that leave tombstones. For each row, it finds
// out which of the columns that get a NULL have a value.
func (s *Sink) readAround(ctx context.Context, group []statement) (rows []storedRow, err error) {
	from, to := int64(math.MaxInt64), int64(math.MinInt64)
	nulls := map[string]bool{}
	for _, st := range group {
		if !st.leavesTombstones() {
			continue
		}
		from, to = min(from, st.place.time), max(to, st.place.time)
		for i, arg := range st.args {
			if isNull(arg) {
				nulls[st.to.columns[i].Name] = true
			}
		}
	}

	l := group[0].to
	var id []byte
	var r storedRow
	selectors := []string{quote(row.ID), quote(l.descending), writeTime(row.Index)}
	into := []any{&id, &r.time, &r.written}
	var asked []string
	// Ask for the columns in the table's order, so that few distinct statements have to be prepared.
	for _, st := range group {
		for _, c := range st.to.columns {
			if nulls[c.Name] {
				delete(nulls, c.Name)
				asked = append(asked, c.Name)
				selectors = append(selectors, writeTime(c.Name))
				into = append(into, new(*int64))
			}
		}
	}

	cql := "SELECT " + strings.Join(selectors, ", ") + " FROM " + quote(l.name) + l.inRange()
	args := append(group[0].place.partition, from, to)
	found := s.session.Query(cql, args...).WithContext(ctx).Consistency(gocql.All).Iter()
	for found.Scan(into...) {
		copy(r.id[:], id)
		r.has = map[string]bool{}
		for i, written := range into[len(into)-len(asked):] {
			r.has[asked[i]] = *written.(**int64) != nil
		}
		rows = append(rows, r)
	}
	return rows, found.Close()
}

func writeTime(column string) string { return "WRITETIME(" + quote(column) + ")" }

// unsetNulls leaves out the NULLs that replace no value.
func unsetNulls(group []statement, rows []storedRow) {
	has := map[rowPlace]map[string]bool{}
	for _, r := range rows {
		has[rowPlace{r.id, r.time}] = r.has
	}
	for _, st := range group {
		if !st.leavesTombstones() {
			continue
		}
		for i, arg := range st.args {
			if isNull(arg) && !has[rowPlace{st.change.id, st.place.time}][st.to.columns[i].Name] {
				st.args[i] = gocql.UnsetValue
			}
		}
	}
}

// deleteRanges replaces runs of deletions by ranges. A range never includes the time of a row that stays, and its
// timestamp is below that of every deletion, so it spares whatever the same or a later log entry writes.
//
// For example, if the rows at the times 1, 2, 3 and 5 are deleted and the row at 4 stays, the result is one range from
// 1 to 3, and the ordinary deletion at 5.
func deleteRanges(group []statement, rows []storedRow) (out []statement) {
	var deletions []statement
	stamp := int64(math.MaxInt64)
	deleted := map[rowPlace]bool{}
	for _, st := range group {
		if !st.place.deletes || !st.leavesTombstones() {
			out = append(out, st)
			continue
		}
		deletions = append(deletions, st)
		deleted[rowPlace{st.change.id, st.place.time}] = true
		stamp = min(stamp, st.change.time-1)
	}

	// Collect the times of the rows that a range tombstone at this timestamp must not cover.
	var spared []int64
	for _, st := range out {
		if st.change.time <= stamp {
			spared = append(spared, st.place.time)
		}
	}
	for _, r := range rows {
		if !deleted[rowPlace{r.id, r.time}] || r.written == 0 || r.written > stamp {
			spared = append(spared, r.time)
		}
	}
	slices.Sort(spared)

	// Turn each run of deletions between two spared times into a range, if it is long enough.
	slices.SortFunc(deletions, func(a, b statement) int { return cmp.Compare(a.place.time, b.place.time) })
	for len(deletions) > 0 {
		next, _ := slices.BinarySearch(spared, deletions[0].place.time)
		n := 0
		for n < len(deletions) && (next == len(spared) || deletions[n].place.time < spared[next]) {
			n++
		}
		if n >= minRun {
			out = append(out, rangeDeletion(deletions[:n], stamp))
		} else {
			n = max(n, 1)
			out = append(out, deletions[:n]...)
		}
		deletions = deletions[n:]
	}
	return out
}

func rangeDeletion(run []statement, stamp int64) statement {
	first, last := run[0], run[len(run)-1]
	return statement{
		cql:   "DELETE FROM " + quote(first.to.name) + " USING TIMESTAMP ?" + first.to.inRange(),
		args:  slices.Concat([]any{stamp}, first.place.partition, []any{first.place.time, last.place.time}),
		what:  fmt.Sprintf("%s and %d more", first.what, len(run)-1),
		table: first.table,
		to:    first.to,
	}
}
