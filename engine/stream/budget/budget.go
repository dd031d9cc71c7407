// Package budget accounts for what a streaming table or an alert rule has cost, and suspends one that costs too much.
package budget

import (
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/stream"
)

// refillRate is the cost that a query may incur per µs, regardless of its input. It corresponds to a fifth of one CPU.
const refillRate = 200

// Quota records what a query has spent, in the cost units of package stream, and whether the query is suspended for
// spending too much. It is replicated state, so every node suspends a query at the same row.
type Quota struct {
	// spent is the recent cost of the query, beyond the allowance that it gets for each reading.
	spent int64
	// counted is the tick (µs) up to which Refill has lowered spent.
	counted int64

	Suspended bool
	Since     int64  // the tick (µs) at which the query was suspended
	Why       string // the reason, worded for the user
	Missed    uint64 // the number of rows that the query has missed while suspended
}

// Refill subtracts the allowance for the time since the last refill from what the query has spent, and returns the
// remainder.
func (q *Quota) Refill(tick int64) int64 {
	if tick > q.counted {
		q.spent = max(0, q.spent-refillRate*(tick-q.counted))
		q.counted = tick
	}
	return q.spent
}

// Charge records what the query has spent after processing a log entry, and suspends the query if it is over its limit.
func (q *Quota) Charge(tick int64, res *stream.Result) {
	q.spent = res.Spent
	if res.Over {
		q.Suspended = true
		q.Since = tick
		q.Why = "it took more memory or time than a query may (MaxCost), for rows that are in $rejected with the " +
			"reason cost, or for what it makes of each reading"
		if res.Culprit != "" {
			q.Why += culpritIntro + res.Culprit
		}
	}
}

// culpritIntro begins the clause of Why that names the most expensive expression.
const culpritIntro = "; its costliest expression is "

// Culprit returns the clause of Why that names an expression, or "".
func (q *Quota) Culprit() string {
	if at := strings.Index(q.Why, culpritIntro); at >= 0 {
		return q.Why[at:]
	}
	return ""
}

// Hint tells the user why the query is suspended and how to resume it. It returns "" while the query runs.
func (q *Quota) Hint() string {
	if !q.Suspended {
		return ""
	}
	return "it is suspended: " + q.Why + "; it runs again when it is applied with another text"
}

// Reason returns why the query is suspended as a SQL value, which is NULL while the query runs.
func (q *Quota) Reason() column.Datum { return column.Datum{S: q.Why, Null: !q.Suspended} }

// Fields writes the quota to a snapshot, or reads it from one.
func (q *Quota) Fields(f *codec.Fields) {
	f.Pass(&q.spent, &q.counted, &q.Suspended, &q.Since, &q.Why, &q.Missed)
}
