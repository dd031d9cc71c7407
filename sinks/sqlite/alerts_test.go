package sqlite_test

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
	"signalbox/sinks"
	"signalbox/sinks/sqlite"
)

// alertSite is an engine whose transitions go to a database. One entry takes a minute, from 08:00.
type alertSite struct {
	*engine.Engine
	t       *testing.T
	db      *sqlite.Sink
	index   uint64
	fetched int // transitions that the last query has read
}

func newAlertSite(t *testing.T, level int) *alertSite {
	s := &alertSite{t: t}
	var err error
	s.db, err = sqlite.Open(sqlite.Options{Path: filepath.Join(t.TempDir(), "results.db"), Retention: time.Hour,
		Now: func() time.Time { return time.UnixMicro(s.now()) }})
	s.must(err)
	t.Cleanup(func() { s.must(s.db.Close()) })
	opt := engine.DefaultOptions()
	opt.Level = level
	opt.PastAlerts = func(q alert.HistoryQuery) error {
		use := q.Use
		q.Use = func(t *alert.Transition) bool {
			s.fetched++
			return use(t)
		}
		return s.db.AlertHistory(q)
	}
	s.Engine = engine.New(opt)
	plan, err := s.Plan(ddl.Change{
		SQL:   []ddl.File{{Text: "CREATE STREAM bus (time TIMESTAMP, id STRING, n BIGINT) OPTIONS (key 'id')"}},
		Rules: []ddl.File{{Text: "groups: [{name: g, rules: [{alert: Full, from: bus, by: [id], expr: n >= 60}]}]"}}})
	s.must(err)
	s.must(plan.Commit())
	return s
}

func (s *alertSite) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *alertSite) now() int64 { return (1800000000 + 60*int64(s.index)) * 1e6 }

func (s *alertSite) read(bus string, counts ...int64) {
	for _, n := range counts {
		s.index++
		rows := column.NewBatch(s.Tables()[0].Schema, 1)
		rows.AppendRow(column.I64(s.now()), column.Str(bus), column.I64(n))
		in := engine.Input{Index: s.index, Time: s.now(), Batches: []engine.StreamBatch{{Stream: "bus", Rows: rows}}}
		out, err := s.Apply(&in)
		s.must(err)
		s.must(s.db.Write(s.t.Context(), []sinks.Batch{{Index: s.index, Time: s.now(), Alerts: out.Alerts}}, s.index))
	}
}

func (s *alertSite) expect(columns, from, want string) {
	s.t.Helper()
	s.fetched = 0
	rows, err := s.Query("SELECT concat_ws(' ', " + columns + ") FROM " + from)
	s.must(err)
	var got []string
	for i := range rows.Len {
		got = append(got, text.Of(rows.Cols[0].Type, rows.Cols[0].Datum(i)))
	}
	if strings.Join(got, "; ") != want {
		s.t.Errorf("%s: %q, want %s", from, got, want)
	}
}

func TestPastAlertsAreTables(t *testing.T) {
	s := newAlertSite(t, 3)
	s.read("old", 70, 0)
	s.Raise(engine.Level)
	s.read(`b"1`, 70, 90)
	s.read("b2", 65)
	_, err := s.Act(alert.Action{Do: alert.DoAck, Match: []string{"alertname=Full"}, By: "ops", Why: "match"}, s.now())
	s.must(err)
	s.read(`b"1`, 0)
	const id = "labels['id']"
	s.expect(id+", state, duration_seconds, min_value, max_value, acknowledged_by, acknowledged_reason",
		"alerts_episodes ORDER BY started",
		`old resolved 60.0; b"1 resolved 180.0 70.0 90.0 ops match; b2 firing 60.0 65.0 65.0 ops match`)
	s.expect("to_state, value", "alerts_history ORDER BY at DESC LIMIT 2", "resolved 0; firing 65")
	for where, want := range map[string]string{
		id + ` = 'b"1'`: `b"1`,
		"started < TIMESTAMP '2027-01-15T08:02:00Z'":                 "old",
		"ended IS NULL OR ended >= TIMESTAMP '2027-01-15T08:04:00Z'": `b"1; b2`,
	} {
		if s.expect(id, "alerts_episodes WHERE "+where, want); s.fetched != 1 {
			t.Errorf("%s read %d episodes", where, s.fetched)
		}
	}
	s.expect("count(*)", "alerts_episodes a, alerts_episodes b WHERE a.labels['id'] = 'old'", "3")

	forgotten := []engine.Selector{{Name: "g/Full", Key: map[string]string{"id": `b"1`}}}
	s.must(s.db.Erase([]sinks.Tombstone{{Index: s.index, Rules: forgotten}}))
	s.expect(id, "alerts_episodes", "old; b2")
	s.index += 120
	s.read("b2", 70)
	s.expect(id, "alerts_episodes", "b2")

	s.must(s.Execute("CREATE TABLE alerts_episodes (mine STRING)"))
	s.expect("count(mine)", "alerts_episodes", "0")
	s.expect(id, "`alerts$episodes`", "b2")
}

func TestBacklogCorrectsAStoredEpisode(t *testing.T) {
	s := newAlertSite(t, engine.Level)
	start := s.now()
	live := alert.Transition{ID: "a", Seq: 2, From: alert.Firing, To: alert.Resolved, At: start + 50e6,
		Incident: &alert.Incident{Start: start, Over: true, Acked: &alert.Ack{By: "ops"}}}
	corrected := alert.Transition{ID: "a", Seq: 3, From: alert.Firing, To: alert.Resolved, At: start + 5e6,
		Historical: true, Incident: &alert.Incident{Start: start, Over: true, Replaces: start}}
	s.index++
	s.must(s.db.Write(t.Context(), []sinks.Batch{{Index: 1, Alerts: []alert.Transition{live, corrected}}}, 1))
	s.read("b1", 0)
	s.expect("duration_seconds, historical, acknowledged_by", "alerts_episodes", "5.0 false ops")
	s.expect("count(*)", "alerts_history", "2")
}
