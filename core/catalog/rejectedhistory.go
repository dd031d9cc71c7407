package catalog

import (
	"time"

	"signalbox/core/recompute"
	"signalbox/internal/condition"
	"signalbox/internal/wording"
)

// maxExampleBytes bounds the example in a condition about rejected readings.
const maxExampleBytes = 300

// rejectedHistory describes the readings in history that a table rejected when this node backfilled it.
type rejectedHistory struct {
	recompute.Refusals
	query string // the table's SQL at that time
	at    time.Time
}

// noteRejectedHistory remembers the readings that a finished backfill has left out of its tables. Only the caller of the
// backfill sees its warnings, and everybody else would take the tables for complete.
func (c *Catalog) noteRejectedHistory(tables []string, report *recompute.Report) {
	for _, t := range c.State.Tables() {
		if !containsName(tables, t.Name) {
			continue
		}

		c.rejectedHistory.Delete(t.Name)
		if rejected := report.Of(t.Name).Rejected; rejected.Readings > 0 {
			c.rejectedHistory.Store(t.Name, rejectedHistory{Refusals: rejected, query: t.SQL, at: time.Now()})
		}
	}
}

// BackfillConditions reports the tables whose backfill has rejected readings, unless their query has changed since.
func (c *Catalog) BackfillConditions() (list []condition.Condition) {
	for _, t := range c.State.Tables() {
		stored, _ := c.rejectedHistory.Load(t.Name)
		if r, found := stored.(rejectedHistory); found && r.query == t.SQL {
			list = append(list, condition.New(condition.RowsRejected, "table "+t.Name,
				"The table %s has rejected %d readings of its backfill, such as: %s",
				t.Name, r.Readings, wording.Shorten(r.Example, maxExampleBytes)).At(r.at))
		}
	}
	return list
}
