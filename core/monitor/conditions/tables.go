package conditions

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"time"

	"signalbox/core/catalog"
	"signalbox/core/deliver/sinkset"
	"signalbox/core/fsm"
	"signalbox/core/recompute"
	"signalbox/engine"
	"signalbox/internal/condition"
	"signalbox/sinks"
)

// Tables reports the tables whose totals are stale, or whose options do not suit the sinks.
func Tables(tables []engine.TableInfo, configured sinkset.Set) []condition.Condition {
	return slices.Concat(staleTotalConditions(tables), selectionConditions(tables, configured.All),
		retentionConditions(tables, configured.All), unwrittenDestinations(tables, configured))
}

// retentionConditions reports the tables whose rows do not expire until a retention is declared, because the release
// that created them did not apply the default. See engine.TableInfo.AwaitsRetention.
func retentionConditions(tables []engine.TableInfo, all []*sinkset.Sink) (list []condition.Condition) {
	for _, table := range sinks.Tables(tables) {
		expiring := table
		expiring.AwaitsRetention = false
		var names []string
		for _, s := range all {
			if s.Retention(table) != s.Retention(expiring) {
				names = append(names, s.Name())
			}
		}

		if names != nil {
			list = append(list, condition.New(condition.TableUnexpiring, "table "+table.Name,
				"Rows of %s never expire in %s, because the release that created the "+
					"table did not apply retention to it. Declare how long to keep them, as in OPTIONS (retention '30 days').",
				table.Name, strings.Join(names, " and ")))
		}
	}
	return list
}

// lateRowConditions reports the tables that have missed late rows. The code is LateRowsMissed if the Checker has seen a
// table lose rows that are not repeats and that no repair will add. Otherwise it is LateRows.
func (c *Collector) lateRowConditions(tables []engine.TableInfo, backlogs []fsm.Backlog, missed []catalog.MissedRows,
	now time.Time) (list []condition.Condition) {
	waiting := map[string]uint64{} // late rows that wait for a repair, by table
	remedies := map[string]string{}
	for _, m := range missed {
		remedies[m.Table] = m.Remedy()
	}
	for _, b := range backlogs {
		// Without a remedy, this node cannot repair. RepairFailing reports that only if the stream asks for repairs.
		if b.Requested || remedies[b.Table] != "" {
			waiting[b.Table] += b.Rows
		}
	}

	for i := range tables {
		name := tables[i].Name
		rows := tables[i].Missed.Rows
		// The Checker needs this call for every table, also for one that has missed no rows.
		at := c.Checker.MissedAt(name, rows-min(rows, waiting[name]), waiting[name] > 0)
		if rows == 0 {
			continue
		}

		late := condition.New(condition.LateRows, "table "+name, "%s has missed %d late rows; %s", name, rows,
			cmp.Or(remedies[name], "including them needs history.keep and sqlite.enabled")).At(at)
		if !at.IsZero() {
			late.Code = condition.LateRowsMissed
			late.Quiet = remedies[name] == "" && now.Sub(at) > condition.AlertFor // no refresh could end the alert
		}
		list = append(list, late)
	}
	return list
}

// ruleLimitConditions reports that alert rules have ignored rows because they have too many keys.
func ruleLimitConditions(s *fsm.Status) []condition.Condition {
	if s.Alerts.Refused == 0 {
		return nil
	}
	return []condition.Condition{condition.New(condition.StateLimit, "rules", "Alert rules have reached their limit of "+
		"keys, and ignored %d rows with new ones. Check their by columns", s.Alerts.Refused).Counting(s.Alerts.Refused)}
}

// Scopes reports the access scopes that are ambiguous.
func Scopes(m *fsm.Machine) []condition.Condition {
	access, err := m.Access(engine.Restriction{})
	if err != nil {
		return nil
	}
	return condition.Each(condition.ScopeAmbiguous, "scopes", access.Ambiguities()...)
}

// shellWord matches the names that need no quotes in a shell command.
var shellWord = regexp.MustCompile(`^\w+$`)

// staleTotalConditions reports the totals that have ignored revisions of the tables they read.
func staleTotalConditions(tables []engine.TableInfo) (list []condition.Condition) {
	for _, t := range tables {
		n := t.IgnoredRevisions()
		if n == 0 {
			continue
		}

		name := t.Name
		if !shellWord.MatchString(name) {
			name = "'" + strings.ReplaceAll(name, "'", `'\''`) + "'"
		}

		list = append(list, condition.New(condition.TotalsStale, "table "+t.Name,
			"The totals in %s may be wrong: it ignored revisions of its input "+
				"(%d so far). To recompute them, run: signalbox refresh %s", t.Name, n, name).Counting(uint64(n)))
	}
	return list
}

// selectionConditions reports the names in a sink's tables setting that match no table: a typo would lose its rows.
func selectionConditions(tables []engine.TableInfo, all []*sinkset.Sink) (list []condition.Condition) {
	if len(sinks.Tables(tables)) == 0 { // nothing is applied yet
		return nil
	}

	for _, sink := range all {
		names, _ := sink.Selection()
		for _, name := range names {
			if _, found := recompute.FindTable(tables, name); !found {
				list = append(list, condition.New(condition.SinkTableUnknown, "sink "+sink.Name(),
					"%s.tables in core.yaml lists %q, which is not a streaming "+
						"table. Correct the name, or remove it.", sink.Name(), name))
			}
		}
	}
	return list
}

// unwrittenDestinations reports the tables whose options name a sink that this node lacks.
func unwrittenDestinations(tables []engine.TableInfo, configured sinkset.Set) (list []condition.Condition) {
	for _, t := range tables {
		for _, sink := range t.Destinations.Sinks() {
			if configured.Find(sink) == nil {
				list = append(list, condition.New(condition.SinkAdvice, "table "+t.Name, "Nothing of %s is written to "+
					"%s, because the %s sink is not configured. Add it to core.yaml.",
					t.Name, t.Destinations.In(sink), sink))
			}
		}
	}
	return list
}
