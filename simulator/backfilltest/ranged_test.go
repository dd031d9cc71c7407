package backfilltest

import (
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"signalbox/core/catalog"
	"signalbox/core/fsm"
	"signalbox/edge/wire"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
)

const perRoute = "SELECT window.start AS t, route, sum(passengers) AS p" + watermarked +
	"%s GROUP BY window(time, '10 seconds'), route"

func revisable(name, lateness, query string) string {
	return fmt.Sprintf("CREATE STREAMING TABLE %s OPTIONS (allowed_lateness '%s') AS %s;\n",
		name, lateness, strings.Replace(query, "%s", "", 1))
}

// trip is one passenger on a bus in each second of a range.
func trip(bus, route string, from, to int) *column.Batch {
	rows := column.NewBatch(busSchema, 0)
	for second := from; second < to; second++ {
		rows.AppendRow(column.I64((siteStart+int64(second)*1e6)*1000), column.Str(bus), column.Str(route), column.I64(1))
	}
	return rows
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) load(rows *column.Batch) catalog.ImportAnswer {
	s.t.Helper()
	at := rows.Cols[0].I64[0] / 1000
	frame, err := wire.EncodeFrame(nil, wire.Micros(rows))
	s.must(err)
	r := catalog.ImportRequest{Stream: "bus", From: at, To: at, Frame: base64.StdEncoding.EncodeToString(frame)}
	var answer catalog.ImportAnswer
	for _, r.Do = range []string{catalog.ImportPlan, catalog.ImportAdd, catalog.ImportFinish} {
		answer, err = s.Import(s.t.Context(), r)
		s.must(err)
		r.After = answer.Frames
	}
	return answer
}

func (s *site) forgetRange(key map[string]string, from, to int) catalog.Forgotten {
	s.t.Helper()
	done, err := s.Forget(s.t.Context(),
		catalog.ForgetRequest{Stream: "bus", Key: key, From: siteTime(from), To: siteTime(to)})
	s.must(err)
	return done
}

func (s *site) refresh(table string, from, to int) {
	s.t.Helper()
	_, err := s.Refresh(s.t.Context(), catalog.RefreshRequest{Table: table, From: siteTime(from), To: siteTime(to)})
	s.must(err)
}

// inBlocks is run with a block of history for every 20 batches.
func (s *site) inBlocks(blocks int) *site {
	for range blocks {
		s.run(20).nodes[0].history.Sync()()
	}
	return s
}

// work counts the blocks that something reads, and the rows that it sends to the sinks.
func (s *site) work(do func()) (blocks uint64, rows int) {
	n, index := s.nodes[0], uint64(len(s.log))
	before := n.history.BlocksRead()
	do()
	batches, _, err := n.Outbox().Read(index, 1<<30, 0)
	s.must(err)
	for _, b := range batches {
		rows += len(b.IDs)
	}
	return n.history.BlocksRead() - before, rows
}

func (s *site) holds(condition string) {
	s.t.Helper()
	if len(s.rows("(SELECT 1) WHERE "+condition)) != 1 {
		s.t.Errorf("does not hold: %s", condition)
	}
}

func TestWorkDoesNotGrowWithHistory(t *testing.T) {
	for _, lateness := range []string{"1 second", "1 day"} {
		var read [][2]uint64
		for _, blocks := range []int{10, 100} {
			s := newSite(t, 1, revisable("x", lateness, perRoute)).inBlocks(blocks)
			refreshed, all := s.work(func() { s.refresh("x", 20, 80) })
			imported, changed := s.work(func() { s.load(trip("b9", "r1", 45, 46)) })
			if all != 18 || changed != 1 {
				t.Errorf("lateness %s: refresh sent %d rows, want 18; import sent %d, want 1", lateness, all, changed)
			}
			read = append(read, [2]uint64{refreshed, imported})
		}
		if read[0] != read[1] || read[0][0] == 0 {
			t.Errorf("lateness %s: refresh and import read %v blocks, and %v at ten times the history",
				lateness, read[0], read[1])
		}
	}
}

func TestAnImportOrRefreshDoesNotSlowABackfill(t *testing.T) {
	s := newSite(t, 1, tableOf(perRoute, "")).inBlocks(50)
	before, _ := s.work(func() { s.edit(tableOf(perRoute, newFilter), "") })
	s.refresh("x", 0, 900)
	s.load(trip("b9", "r1", -500, -499))
	if after, _ := s.work(func() { s.edit(tableOf(perRoute, ""), "") }); after > before+8 {
		t.Errorf("a backfill read %d blocks before, and %d afterwards", before, after)
	}
}

func TestForgetSendsOnlyChangedRows(t *testing.T) {
	const total = "CREATE STREAMING TABLE ever AS SELECT route, count(*) AS n FROM STREAM bus GROUP BY route"
	s := newSite(t, 1, revisable("x", "1 day", perRoute)+total).inBlocks(2)
	s.send("depot0", trip("b9", "r1", 5, 25))
	_, rows := s.inBlocks(20).work(func() {
		done, err := s.Forget(t.Context(), forgetting("bus", map[string]string{"bus": "b9"}))
		if err != nil || !slices.Equal(done.Estimate.Everything, []string{"ever"}) {
			t.Errorf("%+v, %v", done, err)
		}
	})
	if rows != 4 {
		t.Errorf("%d rows were sent, want three windows and one total", rows)
	}
}

// After any imports, forgets and backlogs, each table has what its SELECT gives over the remaining readings. Live
// readings arrive during the jobs.
func TestRangedJobsAgreeWithTheQuery(t *testing.T) {
	t.Parallel()
	queries := []string{perRoute, perBus,
		"SELECT window.end AS t, count(*) AS n, min(passengers) AS p" + watermarked +
			"GROUP BY window(time, '30 seconds', '10 seconds')",
		"SELECT window.start AS t, route, count(DISTINCT bus) AS n" + watermarked +
			"GROUP BY window(time, '25 seconds', '10 seconds'), route",
		"SELECT date_trunc('minute', time) AS t, route, count(*) AS n" + watermarked + "GROUP BY 1, 2",
		"SELECT window.start AS t, route, count(*) AS n" + watermarked +
			"GROUP BY window(time, '7 seconds'), route HAVING n % 2 = 0",
	}
	sql := ""
	for i, query := range queries {
		sql += revisable(fmt.Sprint("x", i), "100 seconds", query)
	}
	sql = strings.Replace(sql, "x1 OPTIONS (", "x1 OPTIONS (mode 'update', ", 1)
	for _, query := range []string{"SELECT time AS t, route FROM STREAM bus WHERE passengers < 9",
		"SELECT window.start AS t, sum(p) AS p FROM STREAM x0 GROUP BY window(t, '30 seconds')"} {
		sql += fmt.Sprintf("CREATE STREAMING TABLE x%d AS %s;\n", len(queries), query)
		queries = append(queries, query)
	}
	for seed := range uint64(3) {
		s := newSite(t, seed, sql+"CREATE STREAMING TABLE kept AS SELECT * FROM STREAM bus").inBlocks(12)
		s.Catalog = s.newCatalog("n0", s.timeline)
		rng, now := rand.New(rand.NewPCG(seed, 1)), func() int { return int(s.clock-siteStart) / 1e6 }
		for range 8 {
			bus, from := fmt.Sprint("b", rng.IntN(10)), now()-rng.IntN(1+now()>>rng.IntN(3))
			switch to := min(from+1+rng.IntN(40), now()+1); rng.IntN(4) {
			case 0:
				s.forgetRange([]map[string]string{nil, {"bus": bus}}[rng.IntN(2)], from, to)
			case 1:
				_, err := s.Forget(t.Context(), forgetting("bus", map[string]string{"bus": bus}))
				s.must(err)
			default:
				s.load(trip(bus, fmt.Sprint("r", rng.IntN(4)), from, to))
			}
			s.send("depot0", trip(bus, fmt.Sprint("r", rng.IntN(4)), now()-60, now())) // shows the state of these windows
			s.inBlocks(rng.IntN(2))
		}
		closed := " WHERE t < TIMESTAMP '" + siteTime(now()) + "'"
		s.run(160)
		sameRows(t, "kept", s.rows("kept"), s.rows("bus"))
		for i, query := range queries {
			want := s.rows("(" + strings.NewReplacer("%s", "", "STREAM x0", "x0").Replace(query) + ")" + closed)
			sameRows(t, fmt.Sprint("seed ", seed, ": x", i), s.rows(fmt.Sprint("x", i, closed)), want)
		}
		all := 0
		for _, table := range s.State.Readers("bus") {
			all += len(s.rows(table))
		}
		if got := len(stored(t, s.nodes[0])); got != all {
			t.Errorf("seed %d: the sinks have %d rows, the tables %d", seed, got, all)
		}
	}
}

func TestRangedForgetUndoesAnImport(t *testing.T) {
	t.Parallel()
	s, ref := newSite(t, 1, perDevice).inBlocks(6), newSite(t, 1, perDevice).inBlocks(6)
	s.load(trip("b3", "r7", -60, 110))
	plan, err := s.Forget(t.Context(), catalog.ForgetRequest{Stream: "bus", To: siteTime(30), DryRun: true})
	if live := len(ref.rows("bus WHERE time < TIMESTAMP '" + siteTime(30) + "'")); plan.Imported != 90 ||
		plan.Readings != 90+live {
		t.Errorf("%+v, %v; want 90 imported and %d live readings", plan, err, live)
	}
	if done := s.forgetRange(map[string]string{"route": "r7"}, -60, 110); len(done.Kept)+len(s.nodes[0].Tombstones()) > 0 {
		t.Errorf("%+v", done)
	}
	s.must(s.nodes[0].history.Sweep(t.Context()))
	sameRows(t, "readings", s.rows("bus"), ref.rows("bus"))
	s.run(60).equals(ref.run(60))
}

func TestForgetAndImportKeepTheRowsOfAnEarlierQuery(t *testing.T) {
	bill := func(price string) string {
		return revisable("x", "1 day", strings.Replace(perRoute, " AS p", price+" AS p", 1)) +
			"CREATE STREAMING TABLE y AS SELECT window.start AS t, sum(p) AS p FROM STREAM x GROUP BY window(t, '20 seconds')"
	}
	s := newSite(t, 1, bill("* 30")).run(120)
	s.edit(bill("* 40"), "now")
	s.restart(s.nodes[0])
	old := " WHERE t < TIMESTAMP '" + siteTime(60) + "'"
	x, y := s.run(120).rows("x"+old), s.rows("y"+old)
	done, err := s.Forget(t.Context(), forgetting("bus", b3))
	if err != nil || !slices.Equal(done.Edited, []string{"x", "y"}) {
		t.Errorf("%+v, %v", done, err)
	}
	if answer := s.load(trip("b9", "r1", 20, 200)); !strings.Contains(answer.Tables[0].Skipped, "edit") {
		t.Errorf("%+v", answer)
	}
	sameRows(t, "x", s.rows("x"+old), x)
	sameRows(t, "y", s.rows("y"+old), y)
	s.holds(fmt.Sprintf("(SELECT sum(p) FROM x WHERE t = TIMESTAMP '%[1]s') = (SELECT 40 * sum(passengers) FROM bus "+
		"WHERE time >= TIMESTAMP '%[1]s' AND time < TIMESTAMP '%s')", siteTime(170), siteTime(180)))
}

// aged returns a site whose history has dropped its first readings.
func aged(t *testing.T, sql string) *site {
	s := newSite(t, 1, sql).run(200)
	s.expireHistory()
	return s.run(150)
}

func TestImportedRangesCountAsCovered(t *testing.T) {
	s := aged(t, tableOf(perRoute, ""))
	has := func(table string, passengers int) {
		t.Helper()
		s.holds(fmt.Sprintf("(SELECT coalesce(sum(p), 0) FROM %s WHERE t < TIMESTAMP '%s') = %d",
			table, siteTime(-100), passengers))
	}
	s.load(trip("a", "r1", -905, -805))
	s.load(trip("b", "r1", -905, -805))
	has("x", 200)
	s.edit(revisable("y", "1 second", perRoute), "")
	has("y", 200)
	s.edit(strings.Replace(tableOf(perRoute, ""), "10 seconds", "2 seconds", 1), "")
	has("x", 200)
	if done := s.forgetRange(map[string]string{"bus": "b"}, -1000, -855); len(done.Kept) > 0 {
		t.Errorf("%+v", done)
	}
	has("x", 150)
	has("y", 150)
	s.expireHistory()
	s.run(50).load(trip("c", "r1", -905, -805))
	s.load(trip("d", "r1", -905, -805))
	has("x", 150) // they include readings that are gone
}

// A row of live and imported readings must stay when the live ones are gone.
func TestASecondImportKeepsRowsOfDroppedReadings(t *testing.T) {
	s := aged(t, tableOf(perRoute, ""))
	want := s.rows("x")
	s.load(trip("a", "r1", 20, 60))
	s.edit("CREATE STREAMING TABLE y AS "+
		"SELECT window.start AS t, sum(p) AS p FROM STREAM x GROUP BY window(t, '20 seconds')", "")
	filled := s.rows("y")
	s.load(trip("b", "r1", 20, 60))
	s.refresh("x", 0, 100)
	if done := s.forgetRange(nil, 20, 60); len(done.Kept) != 2 {
		t.Errorf("%+v", done)
	}
	sameRows(t, "y", s.rows("y"), filled)
	sameRows(t, "x", s.rows("x"), want)
}

func TestNewTableIsFilledFromStoredRows(t *testing.T) {
	const readers = `
		CREATE STREAMING TABLE y AS SELECT window.start AS t, bus, sum(p) AS p
FROM STREAM x GROUP BY window(t, '20 seconds'), bus;
		CREATE STREAMING TABLE ever AS SELECT bus, sum(p) AS p FROM STREAM y GROUP BY bus;
		CREATE STREAMING TABLE large AS SELECT * FROM STREAM x WHERE p > 100;`
	for _, lateness := range []string{"0 seconds", "1 hour"} {
		source := strings.Replace(revisable("x", lateness, perBus), "(", "(retention '50 years', ", 1)
		s, ref := aged(t, source), aged(t, source+readers)
		if step := stepOf(s.edit(readers, ""), "y"); !strings.Contains(step.Reason, "stored rows of x") {
			t.Errorf("%+v", step)
		}
		s.hasTablesOf(ref)
		s.run(60).equals(ref.run(60))
	}
}

func TestABackfillAfterAnImportKeepsLateReadingsLate(t *testing.T) {
	s := newSite(t, 1, tableOf(perRoute, "")).run(150)
	s.send("depot0", trip("late", "r1", 10, 20))
	s.load(trip("imported", "r1", 60, 70))
	s.edit(revisable("y", "0 seconds", perRoute), "")
	sameRows(t, "y", s.rows("y"), s.rows("x"))
	s.holds("(SELECT count(*) FROM `bus$late` WHERE query = 'y') = 10")
}

func TestPreviewSeesImportedReadings(t *testing.T) {
	s := newSite(t, 1, "").run(20)
	s.load(trip("old", "r9", -9000, -8000))
	rule := catalog.Text("r.yaml",
		`groups: [{name: g, rules: [{alert: A, from: bus, expr: "route = 'r9'", by: [bus], for: 5m}]}]`)
	table := catalog.Text("q.sql", tableOf(perRoute, "WHERE route = 'r9'"))
	a, err := s.Apply(t.Context(), catalog.Request{Files: []catalog.File{rule, table}, Preview: siteTime(-10000)})
	s.must(err)
	if p := a.Preview; p.Alerts[0].Is != 1 || len(p.Tables) != 1 || p.Tables[0].Rows != 100 || p.From != siteTime(-9000) {
		t.Errorf("%+v", p)
	}
}

func TestForgetParsesItsKeyAndNamesWhatStays(t *testing.T) {
	s := newSite(t, 1, tableOf(perBus, "")).run(60)
	s.must(s.deliver(t.Context(), 0))
	s.add(fsm.ChangeItem(fsm.Change{SQL: []ddl.File{{Text: "DROP STREAMING TABLE x;" +
		strings.Replace(base, "passengers BIGINT", "passengers DOUBLE", 1)}}}))
	readings := len(s.rows("bus WHERE passengers = 7"))
	done, err := s.Forget(t.Context(), forgetting("bus", map[string]string{"passengers": "07"}))
	if err != nil || readings == 0 || done.Readings != readings ||
		!strings.Contains(fmt.Sprint(done.Remains), "results.db, table x") {
		t.Errorf("%+v, %v; want %d readings", done, err, readings)
	}
	s.holds("(SELECT count(*) FROM bus WHERE passengers = 7) = 0")
	if _, err := s.Forget(t.Context(), forgetting("bus", map[string]string{"passengers": "seven"})); err == nil {
		t.Error("a key that is no number was accepted")
	}
}

func TestForgetSplitsASessionOfManyDays(t *testing.T) {
	const day = 24 * 3600
	s := newSite(t, 1, tableOf("SELECT session_window.start AS t, count(*) AS n"+watermarked+"%s GROUP BY "+
		"session_window(time, '30 hours'), bus", ""))
	daily := column.NewBatch(busSchema, 0)
	for at := -60 * day; at < -20*day; at += day {
		daily.Extend(trip("b1", "r1", at, at+1))
	}
	s.run(30).load(daily)
	s.forgetRange(nil, -40*day, -39*day)
	s.holds("(SELECT count(*) = 2 AND sum(n) = 39 FROM x)")
}
