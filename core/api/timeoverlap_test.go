package api

import (
	"encoding/json"
	"net/url"
	"strings"
	"testing"
	"time"

	"signalbox/core/web/timeuse"
	"signalbox/engine"
	"signalbox/engine/analyze"
	"signalbox/engine/column"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
)

// newVisits has two tables in which a reading begins or ends a visit of n hours. Between the hours 0 and 100 it has
// visits without a length, and around hour 50 one of 2 hours and one of 90 hours for each table.
func newVisits(t *testing.T, short int) *plant {
	t.Helper()
	e := engine.New(engine.Options{ResultRows: 1_000_000})
	err := e.Execute(`CREATE STREAM s (time TIMESTAMP, n INT);
		CREATE STREAMING TABLE by_start OPTIONS (time_column 'time', end_column 'ended') AS
		SELECT time, timestampadd(HOUR, n, time) AS ended, n FROM STREAM s;
		CREATE STREAMING TABLE by_end OPTIONS (time_column 'began', end_column 'time') AS
		SELECT time, timestampadd(HOUR, -n, time) AS began, n FROM STREAM s`)
	if err != nil {
		t.Fatal(err)
	}

	s, _ := tableCatalog(e.Tables()).Relation("s")
	rows := column.NewBatch(s.Schema, 0)
	add := func(hour float64, length int64) {
		rows.AppendRow(column.I64(plantHour(hour).UnixMicro()), column.I64(length))
	}
	for i := range short {
		add(100*float64(i)/float64(short), 0)
	}
	add(0, 90)
	add(49, 2)
	add(52, 2)
	add(100, 90)

	_, err = e.Apply(&engine.Input{Index: 1, Time: plantHour(200).UnixMicro(),
		Batches: []engine.StreamBatch{{Stream: "s", Rows: rows}}})
	if err != nil {
		t.Fatal(err)
	}
	return &plant{t: t, e: e}
}

func TestASmallTableGivesEpisodesOfAnyLength(t *testing.T) {
	p := newVisits(t, 100)
	for _, table := range []string{"by_start", "by_end"} {
		got, notice := p.get("SELECT sum(n) FROM "+table, plantRange(50, 51))
		if got != "[92]" || notice != "" {
			t.Errorf("%s: %s, notice %q", table, got, notice)
		}
	}
}

func TestALargeTableOfEpisodesIsReadOnlyNearTheRange(t *testing.T) {
	p := newVisits(t, 2*MaxOverlapRows+10_000)
	planOf := func(q *sql.Query) plan.Node {
		planned, err := analyze.AdHoc(q, tableCatalog(p.e.Tables()), analyze.Options{}, nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		return planned.Root
	}

	for table, want := range map[string][2]float64{"by_start": {26, 51}, "by_end": {50, 75}} {
		query := "SELECT sum(n) FROM " + table
		w := p.request(query, plantRange(50, 51)+"&describe=true")
		var answer struct {
			Range timeuse.Report
			Rows  [][]int
		}
		if err := json.Unmarshal(w.Body.Bytes(), &answer); err != nil {
			t.Fatal(err)
		}
		notice := w.Header().Get(noticeHeader)
		if answer.Rows[0][0] != 2 || !strings.Contains(notice, "over 1 day beyond") || answer.Range.Caveat != notice {
			t.Errorf("%s: %s, notice %q", table, w.Body, notice)
		}

		// These are the bounds that results.db gets.
		r, _ := readRange(p.e.Tables, url.Values{"from": {plantStamp(50)}, "to": {plantStamp(51)}}, plantHour(200))
		var q *sql.Query
		err := r.withMargins(t.Context(), p, engine.QueryLimits{}, func() (err error) {
			original, _ := sql.ParseSelect(query)
			q, err = r.restrict(engine.Dialect{}).Rewrite(original, planOf(original))
			return err
		})
		if err != nil {
			t.Fatal(err)
		}

		from, to := plan.Span(planOf(q), table, "time")
		end := time.UnixMicro(to).Round(time.Second)
		if from != plantHour(want[0]).UnixMicro() || !end.Equal(plantHour(want[1])) {
			t.Errorf("%s is read from %d to %d, want the hours %v", table, from, to, want)
		}
	}
}
