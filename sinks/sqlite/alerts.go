package sqlite

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"signalbox/engine/alert"
	"signalbox/engine/column/text"
	"signalbox/sinks/row"
)

// An episode is one period in which an alert was active. It is stored with the transition that ends it, so retention
// and forget need no second table. The column _incident is empty in other transitions, and NULL in transitions from
// before feature level 4.
const (
	// endsEpisode is the SQL condition for a transition that ends an episode.
	endsEpisode = `coalesce(_incident <> '',
  from_state IN ('firing', 'no-data') AND to_state NOT IN ('firing', 'no-data'))`

	// episodeSchema adds the columns and the index for episodes. The index covers every condition of a search, so that
	// a search for one device reads no other rows.
	episodeSchema = `BEGIN;
ALTER TABLE alerts_history ADD COLUMN _started TEXT;
ALTER TABLE alerts_history ADD COLUMN _incident TEXT;
CREATE INDEX _alerts_episodes ON alerts_history
  (at, episode, _started, rule_group, rule, labels, from_state, to_state, _incident) WHERE ` + endsEpisode + `;
COMMIT`
)

// storedIncident is the JSON in the column _incident. Times are in µs.
type storedIncident struct {
	Fired     int64      `json:"fired,omitempty"`
	Value     string     `json:"value,omitempty"`
	Threshold string     `json:"threshold,omitempty"`
	Min       *float64   `json:"min,omitempty"`
	Max       *float64   `json:"max,omitempty"`
	Acked     *alert.Ack `json:"ack,omitempty"`
	Replaces  int64      `json:"replaces,omitempty"`
}

// addEpisodes applies episodeSchema unless that is done already. Earlier releases can still write to the extended
// table.
func addEpisodes(db *sql.DB) error {
	const query = `SELECT count(*) FROM pragma_table_info('alerts_history') WHERE name = '_incident'`
	var done bool
	if err := db.QueryRow(query).Scan(&done); err != nil || done {
		return err
	}
	_, err := db.Exec(episodeSchema)
	return err
}

// supersede withdraws the stored episode that x corrects, if there is one, and takes over its acknowledgement.
func (x *storedIncident) supersede(tx *sql.Tx, id string) error {
	if x.Replaces == 0 {
		return nil
	}

	const where = ` WHERE id = ? AND _started = ?`
	started := text.Timestamp(x.Replaces)
	var b []byte
	err := tx.QueryRow(`SELECT _incident FROM alerts_history`+where, id, started).Scan(&b)
	if errors.Is(err, sql.ErrNoRows) {
		return nil
	}
	var old storedIncident
	if err := cmp.Or(err, json.Unmarshal(b, &old)); err != nil {
		return err
	}

	x.Acked = cmp.Or(old.Acked, x.Acked)
	_, err = tx.Exec(`UPDATE alerts_history SET _incident = '', _started = NULL`+where, id, started)
	return err
}

// writeAlert adds a transition to alerts_history, and updates the alert's current state in alerts.
func writeAlert(tx *sql.Tx, index uint64, a *alert.Transition) error {
	// Only the transition that ends an episode has values in _started and _incident.
	var started, incident any
	if a.Incident != nil {
		incident = ""
	}

	// A correction that ends no episode only withdraws the record that it replaces.
	if x := a.Incident; x != nil && !x.Over {
		if err := (&storedIncident{Replaces: x.Replaces}).supersede(tx, a.ID); err != nil {
			return err
		}
	}

	if x := a.Incident; x != nil && x.Over {
		stored := storedIncident{Fired: x.Fired, Value: x.Value, Threshold: a.Limit, Acked: x.Acked, Replaces: x.Replaces}
		if err := stored.supersede(tx, a.ID); err != nil {
			return err
		}
		stored.Min, stored.Max = x.Bounds()
		b, err := json.Marshal(stored)
		if err != nil {
			return err
		}
		started = text.Timestamp(x.Start)
		incident = string(b)
	}

	common := []any{a.ID, int64(a.Seq), text.Timestamp(a.Episode), a.Group, a.Rule, string(a.To), text.Timestamp(a.At),
		a.Value, a.Reason, row.Labels(a.Labels), row.Labels(a.Annotations), int64(index)}
	_, err := tx.Exec(`INSERT OR REPLACE INTO alerts_history
(id, seq, episode, rule_group, rule, to_state, at, value, reason, labels, annotations, _index,
 historical, from_state, _started, _incident)
VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)`,
		append(common, a.Historical, string(a.From), started, incident)...)
	// A historical transition says what would have fired, so it never becomes the current state.
	if err != nil || a.Historical {
		return err
	}

	_, err = tx.Exec(`INSERT OR REPLACE INTO alerts
(id, seq, episode, rule_group, rule, state, since, value, reason, labels, annotations, _index)
VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)`, common...)
	return err
}

// AlertHistory implements sinks.AlertHistorian. It does not block writes.
func (s *Sink) AlertHistory(q alert.HistoryQuery) error {
	s.mu.Lock()
	err := s.ready()
	s.mu.Unlock()
	if err != nil {
		return err
	}

	ctx, stop := interruptible(q.Interrupt)
	defer stop(nil)
	db := connect(s.opt.Path, s.opt.BusyTimeout)
	defer db.Close()
	if err := selectAlerts(ctx, db, q); err != nil {
		return cmp.Or(context.Cause(ctx), fmt.Errorf("sqlite: alerts_history: %w", err))
	}
	return nil
}

// selectAlerts passes the transitions that q selects to q.Use.
func selectAlerts(ctx context.Context, db *sql.DB, q alert.HistoryQuery) error {
	query, args := alertQuery(q)
	rows, err := db.QueryContext(ctx, query, args...)
	if err != nil {
		return err
	}
	defer rows.Close()
	for rows.Next() {
		t, err := scanAlert(rows, q)
		if err != nil || !q.Use(&t) {
			return err
		}
	}
	return rows.Err()
}

func alertQuery(q alert.HistoryQuery) (query string, args []any) {
	query = `SELECT id, seq, historical, rule_group, rule, from_state, to_state, value, reason,
at, episode, coalesce(_started, episode), labels, annotations, coalesce(nullif(_incident, ''), '{}'), _index
FROM alerts_history`

	filter, args := alertFilter(q)
	// Find the keys in the covering index first. Otherwise SQLite would fetch each row of this WITHOUT ROWID table
	// before testing its labels.
	if q.Episodes && len(q.Labels) > 0 {
		const key = "id, seq, historical, _index"
		filter = " WHERE (" + key + ") IN (SELECT " + key + " FROM alerts_history" + filter + ")"
	}

	query += filter + " ORDER BY at"
	if q.Backwards {
		query += " DESC"
	}
	return query, args
}

// alertFilter returns the part of the query that follows the table's name: an optional index hint, and the WHERE
// clause.
func alertFilter(q alert.HistoryQuery) (query string, args []any) {
	if q.Episodes && q.Equal["id"] == nil {
		query += " INDEXED BY _alerts_episodes"
	}
	query += " WHERE _index <= ? AND at BETWEEN ? AND ?"
	// "0" and "~" sort before and after all timestamps of the years 0 to 9999.
	args = []any{int64(q.AsOf), timeBound(q.From, "0"), timeBound(q.To, "~")}

	if q.Episodes {
		query += " AND coalesce(_started, episode) <= ? AND " + endsEpisode
		args = append(args, timeBound(q.StartedBy, "~"))
	}

	// Look for each "name":"value" pair in the JSON text of the labels.
	for _, l := range q.Labels {
		object := row.Labels([]alert.Label{l})
		query += " AND instr(labels, ?)"
		args = append(args, object[1:len(object)-1])
	}

	for _, name := range []string{"id", "rule_group", "rule"} {
		if values := q.Equal[name]; len(values) > 0 {
			query += " AND " + name + " IN (?" + strings.Repeat(", ?", len(values)-1) + ")"
			for _, v := range values {
				args = append(args, v)
			}
		}
	}
	return query, args
}

// scanAlert decodes the current row of an alertQuery.
func scanAlert(rows *sql.Rows, q alert.HistoryQuery) (t alert.Transition, err error) {
	var at, episode, started string
	var labels, annotations, incident []byte
	err = rows.Scan(&t.ID, &t.Seq, &t.Historical, &t.Group, &t.Rule, &t.From, &t.To, &t.Value, &t.Reason,
		&at, &episode, &started, &labels, &annotations, &incident, &t.Index)
	if err != nil {
		return t, err
	}

	err = errors.Join(parseAlertTime(at, &t.At), parseAlertTime(episode, &t.Episode),
		parseLabels(labels, &t.Labels), parseLabels(annotations, &t.Annotations))
	if err != nil || !q.Episodes {
		return t, err
	}

	var x storedIncident
	if err := json.Unmarshal(incident, &x); err != nil {
		return t, err
	}
	t.Limit = x.Threshold
	t.Incident = &alert.Incident{Fired: x.Fired, Value: x.Value, Acked: x.Acked, Replaces: x.Replaces, Over: true}
	if x.Min != nil && x.Max != nil {
		t.Incident.Extremes = alert.Extremes{Min: *x.Min, Max: *x.Max, Known: true}
	}
	return t, parseAlertTime(started, &t.Incident.Start)
}

func parseAlertTime(s string, us *int64) error {
	t, err := time.Parse(time.RFC3339, s)
	*us = t.UnixMicro()
	return err
}

func parseLabels(object []byte, list *[]alert.Label) error {
	var values map[string]string
	err := json.Unmarshal(object, &values)
	for _, name := range slices.Sorted(maps.Keys(values)) {
		*list = append(*list, alert.Label{Name: name, Value: values[name]})
	}
	return err
}
