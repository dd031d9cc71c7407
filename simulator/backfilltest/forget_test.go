package backfilltest

import (
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"testing"

	"signalbox/core/catalog"
	"signalbox/core/fsm"
	"signalbox/deploy/dev/suite"
	"signalbox/engine"
	"signalbox/engine/ddl"
)

// perDevice has every operator that keeps state per device, and tables that follow such tables.
const perDevice = `
CREATE STREAMING TABLE total AS SELECT bus AS vehicle, sum(passengers) AS p FROM STREAM bus GROUP BY bus;
CREATE STREAMING TABLE whole OPTIONS (mode 'complete') AS SELECT bus, count(*) AS n FROM STREAM bus GROUP BY bus;
CREATE STREAMING TABLE fleet OPTIONS (state_ttl '5 minutes') AS
  SELECT sum(p) AS p, count(*) AS n FROM (SELECT bus, sum(passengers) AS p FROM STREAM bus GROUP BY bus);
CREATE STREAMING TABLE sum_of_totals AS SELECT sum(p) AS p FROM STREAM total;
CREATE STREAMING TABLE top AS SELECT vehicle, p FROM STREAM total ORDER BY p DESC LIMIT 7;
CREATE STREAMING TABLE windows OPTIONS (allowed_lateness '30 seconds') AS
  SELECT window.start AS start, bus, sum(passengers) AS p` + watermarked + `GROUP BY window(time, '10 seconds'), bus;
CREATE STREAMING TABLE sliding OPTIONS (mode 'update') AS
  SELECT window.start AS start, bus, count(*) AS n` + watermarked + `GROUP BY window(time, '20 seconds', '5 seconds'), bus;
CREATE STREAMING TABLE minutes AS SELECT window.start AS start, bus, sum(p) AS p
  FROM STREAM windows WATERMARK start DELAY OF INTERVAL 10 SECONDS GROUP BY window(start, '1 minute'), bus;
CREATE STREAMING TABLE of_windows AS SELECT bus, sum(p) AS p FROM STREAM windows GROUP BY bus;
CREATE STREAMING TABLE steps AS SELECT start, bus, p - lag(p) OVER (PARTITION BY bus ORDER BY start) AS more FROM STREAM windows;
CREATE STREAMING TABLE trips AS
  SELECT session_window.start AS start, bus, count(*) AS n` + watermarked + `GROUP BY session_window(time, '2 seconds'), bus;
CREATE STREAMING TABLE running AS SELECT time, bus, sum(passengers) OVER (PARTITION BY bus ORDER BY time) AS p` + watermarked + `;
CREATE STREAMING TABLE ahead AS SELECT time, bus, lead(passengers) OVER (PARTITION BY bus ORDER BY time) AS p` + watermarked + `;
CREATE STREAMING TABLE spans AS
  SELECT window.start AS start, bus, counter_increase(passengers, time) AS p` + watermarked + `GROUP BY window(time, '10 seconds'), bus;
CREATE STREAMING TABLE newest AS SELECT bus, passengers FROM STREAM bus QUALIFY row_number() OVER (PARTITION BY bus ORDER BY time DESC) <= 2;
CREATE STREAMING TABLE once AS SELECT bus, passengers FROM STREAM bus DEDUP BY (bus, passengers);
CREATE STREAMING TABLE recent AS SELECT bus, count(*) AS n FROM STREAM bus WHERE time > now() - INTERVAL 1 MINUTE GROUP BY bus;
CREATE STREAMING TABLE pairs AS SELECT a.time, b.bus, b.passengers
  FROM STREAM bus WATERMARK time DELAY OF INTERVAL 5 SECONDS a JOIN STREAM bus WATERMARK time DELAY OF INTERVAL 5 SECONDS b
  ON a.bus = b.bus AND b.time > a.time AND b.time < a.time + INTERVAL 1 SECOND;`

var b3 = map[string]string{"bus": "b3"}

// withoutB3 is a site that has run for some batches, none of them with the bus b3.
func withoutB3(t *testing.T, seed uint64, sql string, batches int) *site {
	ref := newSite(t, seed, sql)
	ref.without = "b3"
	ref.run(batches)
	ref.without = ""
	return ref
}

func (s *site) equals(ref *site) {
	s.t.Helper()
	for _, table := range s.State.Readers("bus") {
		sameRows(s.t, table, s.rows(table), ref.rows(table))
	}
	sameRows(s.t, "the sinks", stored(s.t, s.nodes[0]), stored(s.t, ref.nodes[0]))
}

// Deleting by key needs no history. Afterwards all is as if the device had never sent, also when it sends again.
func TestForgetByKey(t *testing.T) {
	suite.Slow(t)
	t.Parallel()
	for seed := range uint64(3) {
		s, ref := newSite(t, seed, perDevice).run(130), withoutB3(t, seed, perDevice, 130)
		s.History = nil
		done, err := s.Forget(t.Context(), forgetting("bus", b3))
		if err != nil || len(done.Kept)+len(done.Recomputed) > 0 || done.Rows["total"] != 1 {
			t.Fatalf("seed %d: %+v, %v", seed, done, err)
		}
		s.equals(ref)
		s.run(90).equals(ref.run(90))
	}
}

// Tables across devices are recomputed, and a forget that is interrupted after its tombstone is finished all the same.
func TestInterruptedForgetIsFinishedByAnotherNode(t *testing.T) {
	suite.Slow(t)
	t.Parallel()
	ref := withoutB3(t, 1, questions, 130)
	for items, finished := 1, false; !finished; items += 2 {
		s := newSite(t, 1, questions).run(130)
		done, err := s.newCatalog("n0", s.submitter(items)).Forget(t.Context(), forgetting("bus", b3))
		if finished = err == nil; !slices.Equal(done.Recomputed, []string{"per_route", "sliding", "busiest"}) {
			t.Fatalf("%+v, %v", done, err)
		}
		s.takeOver()
		s.equals(ref)
	}
}

// The entry that commits the recomputed table deletes the group, and an endpoint takes only the retractions of a forget.
func TestForgetRetractsAnEmptiedGroupFromAnEndpoint(t *testing.T) {
	s := newSite(t, 1, "")
	s.add(fsm.ChangeItem(fsm.Change{SQL: []ddl.File{{Text: "CREATE STREAMING TABLE ever " +
		"OPTIONS (endpoint 'erp') AS SELECT route, count(*) AS n FROM STREAM bus GROUP BY route"}}}))
	s.advance(40)
	s.reading("b3", 30, 1)

	before, _ := s.nodes[0].Chain()
	_, err := s.Forget(t.Context(), forgetting("bus", b3))
	s.must(err)
	batches, _, err := s.nodes[0].Outbox().Read(before, 1<<30, 0)
	s.must(err)
	if len(batches) != 1 || !batches[0].Forget || !slices.Equal(batches[0].Deleted, []bool{true}) {
		t.Errorf("got %+v", batches)
	}
}

// Without results.db, the commit also deletes the rows that have only left memory, and the job writes them again.
func TestForgetWithoutResultsDBRetractsNoRemainingGroup(t *testing.T) {
	s := newSite(t, 1, "")
	s.add(fsm.ChangeItem(fsm.Change{SQL: []ddl.File{{Text: "CREATE STREAMING TABLE ever " +
		"OPTIONS (endpoint 'erp') AS SELECT passengers, count(*) AS n FROM STREAM bus GROUP BY passengers"}}}))
	s.advance(40)
	for passengers := range int64(100) {
		s.reading("b1", 30, passengers)
	}
	s.reading("b3", 30, 1)

	before, _ := s.nodes[0].Chain()
	s.Sinks = nil
	_, err := s.Forget(t.Context(), forgetting("bus", b3))
	s.must(err)
	batches, _, err := s.nodes[0].Outbox().Read(before, 1<<30, 0)
	s.must(err)
	for _, b := range batches {
		if b.Forget && slices.Contains(b.Deleted, true) {
			t.Errorf("entry %d retracts a group that remains", b.Index)
		}
	}
}

func TestForgetLeavesWhatHistoryCannotRecompute(t *testing.T) {
	const tables = `CREATE STREAMING TABLE ever AS SELECT route, count(*) AS n FROM STREAM bus %[1]s GROUP BY route;
		CREATE STREAMING TABLE x AS SELECT window.start AS t, count(*) AS n` + watermarked + `%[1]s GROUP BY window(time, '1 second')`
	s, ref := newSite(t, 2, fmt.Sprintf(tables, "")).run(150), withoutB3(t, 2, fmt.Sprintf(tables, newFilter), 150)
	s.edit(fmt.Sprintf(tables, newFilter), siteTime(40)) // history says nothing about what they have from before
	older, newer := "x WHERE t < TIMESTAMP '"+siteTime(40)+"'", "x WHERE t >= TIMESTAMP '"+siteTime(40)+"'"
	totals, windows := s.rows("ever"), s.rows(older)
	done, err := s.Forget(t.Context(), forgetting("bus", b3))
	if want := []catalog.Kept{{Table: "ever"}, {Table: "x", Before: siteTime(40)}}; err != nil || !slices.Equal(done.Kept, want) {
		t.Fatalf("%+v, %v", done, err)
	}
	sameRows(t, "totals", s.rows("ever"), totals)
	sameRows(t, "older windows", s.rows(older), windows)
	sameRows(t, "covered windows", s.rows(newer), ref.rows(newer))
}

func TestForgetCountsAndDeletesAlerts(t *testing.T) {
	s := newSite(t, 3, tableOf("SELECT time, bus FROM STREAM bus %s", ""))
	const rules = `groups: [{name: g, rules: [{alert: Full, from: bus, expr: passengers > 30, by: [bus]},
  {alert: Silent, from: bus, absent_for: 1s, by: [bus]}]}]`
	s.add(fsm.ChangeItem(fsm.Change{Rules: []ddl.File{{Name: "r.yaml", Text: rules}}}))
	readings, entries := len(s.run(100).rows("x WHERE bus = 'b3'")), len(s.log)
	planned, err := s.Forget(t.Context(), catalog.ForgetRequest{Stream: "bus", Key: b3, DryRun: true})
	if err != nil || planned.Readings != readings || planned.Rows["x"] != readings || planned.Alerts != 2 {
		t.Errorf("%+v, %v; want %d readings", planned, err, readings)
	}
	if none, err := s.Forget(t.Context(), forgetting("bus", map[string]string{"bus": "b"})); err != nil || none.Found || len(s.log) != entries {
		t.Errorf("a key that matches nothing: %+v, %v, and %d log entries", none, err, len(s.log)-entries)
	}
	if _, err := s.Forget(t.Context(), forgetting("bus", b3)); err != nil {
		t.Fatal(err)
	}
	db, err := sql.Open("sqlite", s.path)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	var recorded string
	const labels = `SELECT group_concat(labels) FROM (SELECT labels FROM alerts UNION SELECT labels FROM alerts_history)`
	if err := db.QueryRow(labels).Scan(&recorded); err != nil {
		t.Fatal(err)
	}
	active, over, _ := s.nodes[1].Alerts(100)
	for _, text := range []string{recorded, fmt.Sprintf("%#v%#v", active, over)} {
		if strings.Contains(text, `"b3"`) || !strings.Contains(text, `"b4"`) {
			t.Errorf("alerts after forgetting b3: %s", text)
		}
	}
	if again, err := s.Forget(t.Context(), catalog.ForgetRequest{Stream: "bus", Key: b3, DryRun: true}); err != nil || again.Found {
		t.Errorf("afterwards: %+v, %v", again, err)
	}
}

// A backfill that has read the device before it was forgotten must not bring it back.
func TestForgetDuringABackfill(t *testing.T) {
	s, forgotten := newSite(t, 4, "").run(50), false
	racing := s.newCatalog("n1", submitFunc(func(it fsm.Item) (fsm.Result, error) {
		if it.Kind == fsm.ItemChange && !forgotten {
			forgotten = true
			if _, err := s.Forget(t.Context(), forgetting("bus", b3)); err != nil {
				return fsm.Result{}, err
			}
		}
		return s.add(it)[0], nil
	}))
	if _, err := racing.Apply(t.Context(), catalog.Request{Files: []catalog.File{catalog.Text("q.sql", tableOf(allTime, ""))}}); err != nil {
		t.Fatal(err)
	}
	s.equals(withoutB3(t, 4, tableOf(allTime, ""), 50))
}

// During a rolling upgrade both commands use the released log entries, and refuse what those would destroy.
func TestBackfillAndForgetAtLevel2(t *testing.T) {
	s := newSiteAt(t, 2, 5, "").run(100)
	s.edit(tableOf(perBus, ""), "")
	if _, err := s.run(20).Forget(t.Context(), forgetting("bus", b3)); err != nil {
		t.Fatal(err)
	}
	s.run(20).equals(withoutB3(t, 5, tableOf(perBus, ""), 120).run(20))
	if slices.ContainsFunc(s.log, func(items []fsm.Item) bool { return items[0].Kind > fsm.ItemRetireDevice }) {
		t.Error("the log has an item that level 2 does not know")
	}
	edit := catalog.Request{Files: []catalog.File{catalog.Text("q.sql", tableOf(perBus, newFilter))}, From: siteTime(50)}
	if _, err := s.Apply(t.Context(), edit); err == nil || !strings.Contains(err.Error(), "feature level 3") {
		t.Errorf("an edit with partial history: %v", err)
	}
}

// forgetting returns the request to forget all data of a device.
func forgetting(stream string, key map[string]string) catalog.ForgetRequest {
	return catalog.ForgetRequest{Stream: stream, Key: key}
}

// An import or a repair replaces the old rows of a total, whose state then lacks what they were computed from.
func TestForgetCorrectsTotalsOverReplacedPeriods(t *testing.T) {
	s := afterWeekend(t, engine.Level, `
CREATE STREAMING TABLE days AS SELECT date(time) AS d, bus, sum(passengers) AS passengers FROM STREAM bus GROUP BY 1, 2;
CREATE STREAMING TABLE fleet AS SELECT d, sum(passengers) AS passengers FROM STREAM days GROUP BY d;
CREATE STREAMING TABLE ever AS SELECT sum(passengers) AS passengers FROM STREAM fleet;
CREATE STREAMING TABLE months AS SELECT year(d) AS y, month(d) AS m, sum(passengers) AS passengers FROM STREAM days GROUP BY 1, 2;
CREATE STREAMING TABLE best AS SELECT d, bus, passengers FROM STREAM days
  QUALIFY row_number() OVER (PARTITION BY d ORDER BY passengers DESC) = 1;`)
	s.reading("b1", 20, 300)
	s.reading("b2", 30, 4000)
	s.wait(120)
	s.hasPassengers("fleet", 4310)

	for _, step := range []struct {
		bus         string
		total, best int
	}{{"b0", 4300, 4000}, {"b2", 300, 300}} {
		_, err := s.Forget(t.Context(), forgetting("bus", map[string]string{"bus": step.bus}))
		s.must(err)
		s.wait(120)
		s.hasPassengers("fleet", step.total)
		s.hasPassengers("ever", step.total)
		s.hasPassengers("months", step.total)
		s.hasPassengers("best", step.best)
	}
}
