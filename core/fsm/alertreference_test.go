package fsm_test

import (
	"cmp"
	"fmt"
	"math"
	"slices"
)

// This file is the slow reference of TestGeneratedRules. It computes episodes from all readings of a bus at once, and
// knows nothing of agents, arrival or state. Times are seconds from the start.

// generatedRule is a rule that holds for counts from 60 on. With hysteresis, it resolves below 50.
type generatedRule struct {
	name, from         string
	hysteresis         bool
	hold, keep, absent int64
	maxAge             int64
	// age makes the condition hold only once a reading is that old, by now().
	age int64
}

func (r generatedRule) yaml(summary string) string {
	condition := "nullif(n, -1) >= 60"
	if r.age > 0 {
		condition += fmt.Sprintf(" AND now() - time >= INTERVAL %d SECONDS", r.age)
	}

	text := fmt.Sprintf("{alert: %s, from: %s, by: [bus], offline: wait, annotations: {summary: %s}", r.name, r.from, summary)
	if r.absent == 0 {
		text += fmt.Sprintf(", value: n, expr: '%s'", condition)
	}
	if r.hysteresis {
		text += ", resolve: n BETWEEN 0 AND 49"
	}
	for i, seconds := range []int64{r.hold, r.keep, r.absent, r.maxAge} {
		if seconds > 0 {
			text += fmt.Sprintf(", %s: %ds", []string{"for", "keep_firing_for", "absent_for", "max_age"}[i], seconds)
		}
	}
	return text + "}"
}

// count is a reading of one bus. A negative n stands for a message without a count.
type count struct{ at, n int64 }

// windowSeconds is the length of the windows of the table peaks.
const windowSeconds = 10

// rows returns the rows that the rule's source has for the readings of a bus, in the order of time.
func (r generatedRule) rows(readings []count) (rows []count) {
	for _, x := range readings {
		last := len(rows) - 1
		switch r.from {
		case "latest", "valid":
			if x.n < 0 {
				continue
			}
		case "sparse":
			if x.n < 0 && last >= 0 {
				x.n = rows[last].n
			}
		case "peaks":
			x.at -= (x.at + clockStart/second) % windowSeconds
			if last >= 0 && rows[last].at == x.at {
				rows[last].n = max(rows[last].n, x.n)
				continue
			}
		}
		rows = append(rows, x)
	}
	return rows
}

// aged returns the rows as a condition with now() sees them: false when they arrive, and true once they are old enough.
func (r generatedRule) aged(rows []count) (seen []count) {

	for i, x := range rows {
		seen = append(seen, count{x.at, 0})
		if x.n >= 60 && (i == len(rows)-1 || rows[i+1].at > x.at+r.age) {
			seen = append(seen, count{x.at + r.age, x.n})
		}
	}
	return seen
}

// firing is an episode that has fired. Its end is stillFiring if it has none.
type firing struct{ start, fired, end, lowest, highest int64 }

const stillFiring = math.MaxInt64

// expected returns the episodes that have fired before the time until.
func (r generatedRule) expected(readings []count, until int64) (list []firing) {
	rows := r.rows(readings)
	if r.age > 0 {
		rows = r.aged(rows)
	}

	if r.absent == 0 {
		list = r.thresholdEpisodes(rows)
	}
	for i, x := range rows {
		next := int64(stillFiring)
		if i+1 < len(rows) {
			next = rows[i+1].at
		}
		if r.absent > 0 && x.at+r.absent < next {
			list = append(list, firing{start: x.at, fired: x.at + r.absent, end: next})
		}
	}
	return slices.DeleteFunc(list, func(e firing) bool { return e.fired >= until })
}

// thresholdEpisodes looks ahead from each row that can begin an episode.
func (r generatedRule) thresholdEpisodes(rows []count) (list []firing) {
	for i := 0; i < len(rows); {
		if rows[i].n < 60 {
			i++
			continue
		}

		e, used := r.episodeFrom(rows[i:])
		if e.fired <= e.end {
			list = append(list, e)
		}
		i += used
	}
	return list
}

// episodeFrom follows the episode that the first row begins, and returns how many rows belong to it. If it never fires,
// it ends before its time of firing. A row counts before a timer of the same time.
func (r generatedRule) episodeFrom(rows []count) (e firing, used int) {
	isEvent := r.keep > 0 && !r.hysteresis
	e = firing{start: rows[0].at, fired: rows[0].at + r.hold, end: stillFiring, lowest: rows[0].n, highest: rows[0].n}

	for i, x := range rows {
		pending := x.at <= e.fired && r.hold > 0
		switch {
		case !pending && x.at > e.end:
			return e, i
		case x.n >= 60:
			e.lowest = min(e.lowest, x.n)
			e.highest = max(e.highest, x.n)
			e.end = stillFiring
			if isEvent {
				e.end = x.at + r.keep
			}
		case x.n < 0:
		case pending:
			e.end = e.fired - 1
			return e, i + 1
		case !r.hysteresis || x.n < 50:
			e.end = min(e.end, x.at+r.keep)
		}
	}
	return e, len(rows)
}

func sortFirings(list []firing) {
	slices.SortFunc(list, func(a, b firing) int { return cmp.Compare(a.start, b.start) })
}
