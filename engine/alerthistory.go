package engine

import (
	"math"
	"slices"
	"strings"

	"signalbox/engine/alert"
	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/internal/errcode"
)

// This file implements the two tables of past alerts, which are not part of the replicated state. The table of
// transitions is read from the database of the engine's owner. In the table of episodes, each row comes either from the
// stored transition that ended the episode, or from an alert in memory that is still open.

// alertPartRows is how many rows a scan passes to the query at a time.
const alertPartRows = 512

var alertHistorySchema, alertEpisodeSchema = alert.HistorySchema(), alert.EpisodeSchema()

// pastAlertTables lists both tables, each under a plain name and under a name with $. A user's table can hide the plain
// name, but not the name with $.
func (c queryCatalog) pastAlertTables() (list []table) {
	for _, s := range []*column.Schema{alertHistorySchema, alertEpisodeSchema} {
		for _, name := range []string{s.Name, strings.Replace(s.Name, "_", "$", 1)} {
			if c.cat.find(name) == nil {
				list = append(list, table{name: name, schema: s, sharing: byAlerts, view: func(v *View) (viewTable, error) {
					return c.e.readPastAlerts(v, name, s)
				}})
			}
		}
	}
	return list
}

// readPastAlerts registers a scan of one of the two tables with a view. The caller holds the lock.
//
// The query gets all rows from that scan, through v.parts, so the returned viewTable yields none. For episodes, the
// viewTable has another purpose: it is called when the query runs, before the scan, and fills scan.open from the alerts
// that are captured here.
func (e *Engine) readPastAlerts(v *View, name string, s *column.Schema) (viewTable, error) {
	if e.opt.PastAlerts == nil {
		return nil, errcode.Errorf(errcode.Invalid,
			"%s is read from results.db, and this node has none: enable the sqlite sink", name)
	}

	scan := &alertScan{view: v, name: name, schema: s, database: e.opt.PastAlerts, open: column.NewBatch(s, 0)}
	v.parts[name] = scan.parts
	if s != alertEpisodeSchema {
		return fixedRows(nil), nil
	}

	// The database has neither the open episodes nor those whose last transition is still queued for the next entry.
	alerts := e.alerts.Set().ListView(v.held.lock)
	pending := slices.Clone(e.alerts.Queued())
	v.held.releases = append(v.held.releases, alerts.Release)
	return lazyRows(func() *column.Batch {
		scan.open = alerts.OpenEpisodes(v.now)
		for _, t := range pending {
			if t.Incident != nil && t.Incident.Over {
				t.AppendEpisode(scan.open)
			}
		}
		return nil
	}), nil
}

// alertScan reads one of the tables for one query.
type alertScan struct {
	view     *View
	name     string
	schema   *column.Schema
	database func(alert.HistoryQuery) error
	open     *column.Batch // rows that the database does not have
}

// parts implements batch.Parts. It passes on the stored rows and then the open ones, or the reverse for a backwards
// scan. Each call of use, also one inside a condition, hands rows to the query, and returns whether it wants more.
func (s *alertScan) parts(o batch.Order, use func(*column.Batch) bool) error {
	// A backwards scan begins with the open rows.
	if o.Backwards && !use(s.open) {
		return nil
	}

	// The database calls q.Use for each stored transition. Collect their rows, and pass on each full part.
	q := s.query(o)
	rows := column.NewBatch(s.schema, alertPartRows)
	more := true
	q.Use = func(t *alert.Transition) bool {
		if o.Backwards && o.Needed != nil && !o.Needed(t.At) { // an episode starts before it ends
			return false
		}

		if q.Episodes {
			t.AppendEpisode(rows)
		} else {
			t.AppendHistory(rows)
		}
		if rows.Len == alertPartRows {
			more = use(rows)
			rows = column.NewBatch(s.schema, alertPartRows)
		}
		return more
	}

	if err := s.database(q); err != nil {
		return err
	}

	// Pass on the last, partly filled part. A forward scan then ends with the open rows.
	if more && use(rows) && !o.Backwards {
		use(s.open)
	}
	return nil
}

// query translates the conditions of the SQL query into a request to the database.
func (s *alertScan) query(o batch.Order) alert.HistoryQuery {
	q := alert.HistoryQuery{AsOf: s.view.index, Episodes: s.schema == alertEpisodeSchema, StartedBy: math.MaxInt64,
		Equal: equalities(s.schema, o.Ranges), Backwards: o.Backwards, Interrupt: s.view.interrupt}

	where := plan.FilterOf(s.view.query.Root, s.name)
	for name, value := range where.Entries(ddl.Ordinal(s.schema, "labels")) {
		q.Labels = append(q.Labels, alert.Label{Name: name, Value: value})
	}

	// From and To bound the time of a stored transition. In the table of transitions, that is the time column.
	q.From, q.To = where.Span(s.schema.Time)
	if q.Episodes {
		// The time column of an episode is "started", but its stored transition has the time "ended". An upper bound on
		// the start says nothing about the end, so it moves to StartedBy. A lower bound on the start also holds for the
		// end.
		from, to := where.Span(ddl.Ordinal(s.schema, "ended"))
		q.StartedBy = q.To
		q.From = max(q.From, from)
		q.To = to
	}
	return q
}
