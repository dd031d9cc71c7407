package rulecheck

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/internal/condition"
	"signalbox/internal/inputwatch"
	"signalbox/internal/wording"
)

type rejectionKey struct {
	code    condition.Code
	by      string // the query or sink that rejected the rows
	ofTable string // for a sink, the table that the rows belong to
}

// rejections counts the rejected rows of one rejectionKey. last and detail describe the most recent one.
type rejections struct {
	rows   uint64
	last   int64
	detail string
}

const (
	maxRejectionKeys = 1000
	maxDetailBytes   = 300
)

// evictedInput appears in the detail of a rejection if a table needs rows of another table that were evicted from
// memory. That case has no Reason of its own.
const evictedInput = "only the newest are kept for other tables"

// noteRejected classifies a rejected row by its stored reason.
func (c *Checker) noteRejected(x *engine.Refused) {
	switch {
	case x.Reason == "sink" && x.Origin.Agent == "":
		c.count(rejectionKey{condition.SinkRowsRefused, x.Topic, x.Stream}, x)
	case x.Query == "":
		// A rejection with a topic was made by the agent, which reports it itself.
		if s := c.needs.stream(x.Stream); s != nil && x.Topic == "" {
			why := notAboutDevice
			if x.Reason == "type" || x.Reason == "no_time" {
				why = x.Detail
			}
			c.refused[[2]string{s.Name, deviceOf(x, s.key)}] = why
		}
	case x.Reason == "state_limit":
		c.count(rejectionKey{code: condition.StateLimit, by: x.Query}, x)
	case x.Reason == "recompute" && strings.Contains(x.Detail, evictedInput):
		c.count(rejectionKey{code: condition.InputEvicted, by: x.Query}, x)
	default:
		c.count(rejectionKey{code: condition.RowsRejected, by: x.Query}, x)
		c.noteFailure(x)
	}
}

func (c *Checker) count(key rejectionKey, x *engine.Refused) {
	r := c.rejections[key]
	if r == nil {
		if len(c.rejections) >= maxRejectionKeys {
			return
		}
		r = &rejections{}
		c.rejections[key] = r
	}

	r.rows += rowsOf(x)
	r.last = c.now
	r.detail = x.Detail
}

func rowsOf(x *engine.Refused) (n uint64) {
	if x.Reason == "sink" {
		if _, err := fmt.Sscanf(x.Detail, condition.Discarded, &n); err == nil {
			return n
		}
	}
	return 1
}

// subjectOf returns the subject of a condition about a query: a rule, an option or a table.
func subjectOf(query string) string {
	if id, isRule := strings.CutPrefix(query, rulePrefix); isRule {
		return "rule " + id
	} else if query == ddl.ParkedWhen {
		return "option " + query
	}
	return "table " + query
}

func (c *Checker) rejectionConditions() (list []condition.Condition) {
	maps.DeleteFunc(c.rejections, func(_ rejectionKey, r *rejections) bool { return c.now-r.last >= day })

	for key, r := range c.rejections {
		subject := subjectOf(key.by)
		of := ""
		last := time.Unix(r.last, 0)

		if key.code == condition.InputEvicted {
			list = append(list, condition.New(key.code, subject, "The %s is incomplete or out of date: %s",
				subject, wording.Shorten(r.detail, maxDetailBytes)).At(last))
			continue
		}

		if key.code == condition.SinkRowsRefused {
			subject = "sink " + key.by
			of = " of " + key.ofTable
		}
		rows := fmt.Sprintf("%d rows", r.rows)
		if r.rows == 1 {
			rows = "1 row"
		}

		list = append(list, condition.New(key.code, subject, "The %s has rejected at least %s%s, the last at %s: %s",
			subject, rows, of, condition.Time(last), wording.Shorten(r.detail, maxDetailBytes)).At(last))
	}

	slices.SortFunc(list, func(a, b condition.Condition) int { return cmp.Compare(a.Message, b.Message) })
	return list
}

// failures tracks a period in which most rows of a query fail. The counts are halved each minute, so that recent rows
// weigh most.
type failures struct {
	Version      uint64 // the hash of the query's text; see needs.versions
	Since, Last  int64  // the times of the first and the last failure
	Rows, Failed int
	Halved       int64  // when the counts were last halved
	Open         bool   // nearly all rows have failed for long enough to raise a condition
	Detail       string // a recent error message
}

const (
	nearlyAllPercent = 90
	minFailures      = 3
	minute           = 60
)

func (c *Checker) noteFailure(x *engine.Refused) {
	version, declared := c.needs.versions[x.Query]
	// Division by zero is often normal, as with the speed of an idle machine.
	if !declared || strings.Contains(x.Detail, " by zero") {
		return
	}

	f := c.state.Failures[x.Query]
	if f == nil {
		f = &failures{Version: version, Since: c.now, Halved: c.now}
		c.state.Failures[x.Query] = f
	}

	// Keep the example fresh: an old one could still quote a device after `forget`.
	if f.Last != c.now {
		f.Detail = wording.Shorten(x.Detail, maxDetailBytes)
	}
	f.Failed++
	f.Last = c.now
}

// noteRowsIn adds the input rows of an entry to the queries that are failing, and drops the record of those that have
// recovered.
func (c *Checker) noteRowsIn(queries []queryRows) {
	if len(c.state.Failures) == 0 {
		return
	}
	for _, q := range queries {
		if q.kind == ddl.KindAlert {
			q.name = rulePrefix + q.name
		}
		if f := c.state.Failures[q.name]; f != nil && !f.continues(q.rows, c.now) {
			delete(c.state.Failures, q.name)
		}
	}
}

// continues adds the rows of an entry, whose failures have already been counted. It reports whether the query still
// counts as failing.
func (f *failures) continues(rows int, now int64) bool {
	f.Rows += rows
	nearlyAll := 100*f.Failed >= nearlyAllPercent*f.Rows

	// After inputwatch.Lasting, the failures either raise a condition or are dismissed.
	if now-f.Since >= inputwatch.Lasting && f.Failed >= minFailures {
		if !nearlyAll && !f.Open {
			return false
		}
		f.Open = true
	}

	if now-f.Halved >= minute && f.Failed > 10*minFailures {
		f.Rows /= 2
		f.Failed /= 2
		f.Halved = now
	}

	// The record is kept while at least half of the rows fail, and the last failure is recent.
	return 2*f.Failed >= f.Rows && now-f.Last < minute
}

// failureConditions returns a condition for each rule that depends on a failing query, or for the table itself if no
// rule does.
func (c *Checker) failureConditions() (list []condition.Condition) {
	for _, query := range slices.Sorted(maps.Keys(c.state.Failures)) {
		f := c.state.Failures[query]
		before := len(list)
		if !f.Open {
			continue
		}

		for _, r := range c.needs.rules {
			where := "the " + subjectOf(query)
			if query == r.queries[0] {
				where = "it"
			}
			if slices.Contains(r.queries, query) {
				list = append(list, condition.New(condition.RuleFailing, r.subject(),
					"The rule %s cannot fire, because nearly all rows fail in %s: %s", r.id, where, f.Detail))
			}
		}

		if len(list) == before {
			list = append(list, condition.New(condition.TableFailing, subjectOf(query),
				"Nearly all rows fail in the table %s: %s", query, f.Detail))
		}

		for i := before; i < len(list); i++ {
			list[i].Since = time.Unix(f.Since, 0)
		}
	}
	return list
}
