package backfilltest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"signalbox/core/catalog"
	"signalbox/core/fsm"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/internal/condition"
)

var repairing = strings.Replace(base, "key 'bus'", "key 'bus', late_data 'repair'", 1)

const (
	// The route of a reading serves as its trip.
	tripLoad = `
CREATE STREAMING TABLE load OPTIONS (state_ttl '60 seconds', allowed_lateness '10 seconds') AS
  SELECT time, bus, route, net - least(0, min(net) OVER (PARTITION BY bus, route ORDER BY time)) AS p
  FROM (SELECT time, bus, route, sum(passengers - 3) OVER (PARTITION BY bus, route ORDER BY time) AS net` +
		watermarked + `DEDUP BY (bus, route, time));
CREATE STREAMING TABLE crowded AS SELECT time, bus, route, p FROM STREAM load WHERE p % 3 = 1;
CREATE STREAMING TABLE fleet_load OPTIONS (mode 'update', allowed_lateness '30 seconds') AS
  SELECT window.start AS time, sum(p) AS p FROM STREAM load WATERMARK time DELAY OF INTERVAL 5 SECONDS
  GROUP BY window(time, '10 seconds');
CREATE STREAMING TABLE minute_load OPTIONS (allowed_lateness '30 seconds') AS
  SELECT date_trunc('minute', time) AS time, bus, sum(p) AS p
  FROM STREAM load WATERMARK time DELAY OF INTERVAL 5 SECONDS GROUP BY 1, 2;`
	tripSeconds = 70
)

// fleet sends a reading per bus and second. The readings of the bus that is away wait.
type fleet struct {
	*site
	away    string
	endless bool // another bus never ends its trip
	waiting *column.Batch
}

func newFleet(t *testing.T, sql string) *fleet {
	return &fleet{site: newSite(t, 1, repairing+sql), waiting: column.NewBatch(busSchema, 0)}
}

func (f *fleet) second() int { return int(f.clock-siteStart) / 1e6 }

func (f *fleet) drive(seconds int) *fleet {
	for range seconds {
		f.clock += 1e6
		rows, now := column.NewBatch(busSchema, 0), f.second()
		for i, bus := range []string{"b0", "b1", "b2"} {
			to, trip := rows, fmt.Sprint("t", (now+20*i)/tripSeconds)
			if bus == f.away {
				to = f.waiting
			}
			if bus == "b2" && f.endless {
				trip = "endless"
			}
			to.AppendRow(column.I64(f.clock*1000), column.Str(bus), column.Str(trip), column.I64(int64((now*now+i)%9)))
		}
		f.send("depot0", rows)
		if now%20 == 0 {
			f.nodes[0].history.Sync()()
		}
	}
	return f
}

// outage is the same drive on two sites. On the first the readings of b1 arrive only at its end.
func outage(late, punctual *fleet, seconds int) {
	late.away = "b1"
	late.drive(seconds).send("depot0", late.waiting)
	late.away, late.waiting = "", column.NewBatch(busSchema, 0)
	late.drive(6)
	punctual.drive(seconds + 6)
}

func (s *site) repair() {
	s.t.Helper()
	if tables, err := s.Repair(s.t.Context()); tables == nil || err != nil {
		s.t.Fatalf("the repair of %v: %v", tables, err)
	}
}

func (s *site) missedTables() (tables []string) {
	for _, m := range s.Missed() {
		tables = append(tables, m.Table)
	}
	return tables
}

// isSettled requires that no repair is due, and that only some tables have a warning.
func (s *site) isSettled(warned ...string) {
	s.t.Helper()
	tables, err := s.Repair(s.t.Context())
	if tables != nil || err != nil || !slices.Equal(s.missedTables(), warned) {
		s.t.Errorf("another repair: %v, %v; missed: %+v, want %v", tables, err, s.Missed(), warned)
	}
}

func TestABacklogRepairsItsTables(t *testing.T) {
	sql := tripLoad + revisable("x", "10 seconds", perBus) + revisable("y", "10 seconds", perRoute) + `
CREATE STREAMING TABLE z AS SELECT window.start AS t, sum(p) AS p FROM STREAM x GROUP BY window(t, '20 seconds');
CREATE STREAMING TABLE total AS SELECT sum(p) AS p FROM STREAM x;` + revisable("busy", "10 seconds",
		"SELECT session_window.start AS t, bus, count(*) AS n"+watermarked+
			"WHERE passengers < 7 GROUP BY session_window(time, '2 seconds'), bus")
	s, ref := newFleet(t, sql).drive(100), newFleet(t, sql).drive(100)
	outage(s, ref, 100)
	if missed := s.Missed(); len(missed) == 0 || !missed[0].Repairing {
		t.Fatalf("missed: %+v", missed)
	}
	s.repair()
	s.isSettled()
	s.drive(90).equals(ref.drive(90).site)

	later := revisable("later", "1 second", perRoute)
	s.edit(later, "")
	ref.edit(later, "")
	sameRows(t, "a table created later", s.rows("later"), ref.rows("later"))
	for _, x := range []*fleet{s, ref} {
		_, err := x.Forget(t.Context(), forgetting("bus", map[string]string{"bus": "b0"}))
		x.must(err)
	}
	s.equals(ref.site) // forget does not undo the repair
}

func TestAClosedTableIsRepairedOnceItsStreamAsksForIt(t *testing.T) {
	sql := revisable("x", "10 seconds", perBus)
	s, ref := newFleet(t, sql), newFleet(t, sql)
	s.edit(base, "")
	outage(s, ref, 80)
	s.isSettled("x")
	s.edit(repairing, "")
	s.repair()
	s.isSettled()
	s.equals(ref.site)
}

func TestANodeThatCannotRepairSaysSo(t *testing.T) {
	s := newFleet(t, revisable("x", "10 seconds", perBus)).drive(60)
	s.send("depot0", trip("slow", "r", 10, 20))
	without := s.newCatalog("n0", s.submitter(-1))
	without.Sinks = nil
	if got := fmt.Sprint(condition.Messages(without.RepairConditions())); !strings.Contains(got, "from x,") || condition.Messages(s.RepairConditions()) != nil {
		t.Errorf("without results.db: %s; with it: %v", got, condition.Messages(s.RepairConditions()))
	}
}

func TestARepairReadsAndSendsOnlyWhatItAffects(t *testing.T) {
	var read []uint64
	for _, before := range []int{280, 2800} {
		sql := revisable("x", "10 seconds", perBus) + strings.Split(tripLoad, ";")[0]
		s := newFleet(t, sql).drive(before)
		outage(s, newFleet(t, ""), 80)
		index := uint64(len(s.log))
		blocks, rows := s.work(s.repair)
		read = append(read, blocks)
		batches, _, err := s.nodes[0].Outbox().Read(index, 1<<30, 0)
		s.must(err)
		for _, b := range batches {
			for i := range b.IDs {
				if bus := b.Rows.Cols[b.Rows.Schema.Ordinal("bus")].Str(i); bus != "b1" {
					t.Fatalf("a row of %s in %s was sent", bus, b.Table.Name)
				}
			}
		}
		if rows == 0 || rows > 80+80/5 {
			t.Errorf("%d rows were sent for 80 readings", rows)
		}
	}
	if read[1] > read[0] || read[0] == 0 {
		t.Errorf("%d blocks were read, and %d at ten times the history", read[0], read[1])
	}
}

// agedFleets have lost the first 100 seconds of history.
func agedFleets(t *testing.T, sql string, endless bool, seconds int) (s, ref *fleet) {
	s, ref = newFleet(t, sql), newFleet(t, sql)
	s.endless, ref.endless = endless, endless
	s.drive(100).expireHistory()
	return s.drive(seconds), ref.drive(100 + seconds)
}

func TestTheSecondMonthIsLikeTheFirst(t *testing.T) {
	s, ref := agedFleets(t, tripLoad, false, 600)
	outage(s, ref, 100)
	s.repair()
	s.isSettled()
	s.drive(90).equals(ref.drive(90).site)
	done, err := s.Refresh(t.Context(), catalog.RefreshRequest{Table: "load"})
	if err != nil || slices.ContainsFunc(done.Tables, func(x catalog.RefreshedTable) bool { return !x.Recomputed }) {
		t.Errorf("%+v, %v", done, err)
	}
	s.drive(90).equals(ref.drive(90).site)
}

func TestAPartitionOlderThanHistoryIsSpared(t *testing.T) {
	s, ref := agedFleets(t, tripLoad, true, 600)
	outage(s, ref, 100)
	s.repair()
	s.isSettled()
	_, err := s.Refresh(t.Context(), catalog.RefreshRequest{Table: "load"})
	s.must(err)
	s.isSettled()
	s.drive(90).equals(ref.drive(90).site)
}

func TestWhatHistoryCannotRepairKeepsItsWarning(t *testing.T) {
	sql := strings.Split(tripLoad, ";")[0] + ";" + revisable("x", "10 seconds", perBus) +
		"CREATE STREAMING TABLE total AS SELECT sum(p) AS p FROM STREAM x"
	s, ref := agedFleets(t, strings.Replace(sql, "60 seconds", "2 days", 1), false, 400)
	outage(s, ref, 100)
	s.repair()
	s.isSettled("load", "total")
	sameRows(t, "x", s.rows("x"), ref.rows("x"))
	_, err := s.Refresh(t.Context(), catalog.RefreshRequest{Table: "load"})
	s.must(err)
	s.isSettled("load", "total")
	_, err = s.Refresh(t.Context(), catalog.RefreshRequest{Table: "total", Dismiss: true})
	s.must(err)
	s.isSettled("load")
}

func TestAReaderThatBeganAfterABacklogHasNoWarning(t *testing.T) {
	s := newFleet(t, revisable("x", "10 seconds", perBus)).drive(100)
	s.edit("CREATE STREAMING TABLE fresh AS SELECT t, bus, p FROM STREAM x", "now")
	s.drive(5).send("depot0", trip("slow", "r", 10, 20))
	s.drive(6).repair()
	s.holds("(SELECT sum(p) FROM x WHERE bus = 'slow') = 10")
	s.isSettled()
}

func TestARepairKeepsEditsRetirementsAndAlerts(t *testing.T) {
	bill := func(price string) string {
		return revisable("x", "10 seconds", strings.Replace(perBus, " AS p", price+" AS p", 1))
	}
	s, ref := newFleet(t, bill("* 30")+revisable("y", "10 seconds", perBus)+`
CREATE STREAMING TABLE latest OPTIONS (state_ttl '1 day') AS
  SELECT bus, max(t) AS t, sum(p) AS p FROM STREAM y GROUP BY bus`),
		newFleet(t, "")
	s.add(fsm.ChangeItem(fsm.Change{Rules: []ddl.File{{Name: "r.yaml",
		Text: `groups: [{name: g, rules: [{alert: A, from: y, expr: "p = 5000", by: [bus]}]}]`}}}))
	s.send("depot0", trip("gone", "r", 0, 1))
	s.drive(30).away = "b1"
	s.drive(40).edit(bill("* 40"), "now")
	s.edit(revisable("fresh", "10 seconds", perBus), "now")
	s.add(fsm.RetireDeviceItem("bus", map[string]string{"bus": "gone"}, "sold"))
	early := column.I64((siteStart + 10e6) * 1000)
	s.drive(10).waiting.AppendRow(early, column.Str("high"), column.Str("r"), column.I64(5000))
	outage(s, ref, 80)
	old := fmt.Sprintf(" WHERE t < TIMESTAMP '%s'", siteTime(70))
	bills := s.rows("x" + old)
	s.repair()
	s.isSettled("x")
	sameRows(t, "x", s.rows("x"+old), bills)
	s.holds("(SELECT count(*) FROM fresh" + old + ") = 0")
	s.holds("(SELECT count(DISTINCT c) FROM (SELECT count(*) AS c FROM x WHERE t >= TIMESTAMP '" + siteTime(75) +
		"' GROUP BY bus)) = 1")
	s.holds("(SELECT count(*) FROM latest WHERE bus = 'gone') = 0 AND (SELECT p FROM latest WHERE bus = 'high') = 5000")
	s.holds("(SELECT count(*) FROM alerts) = 0")
}

func TestABackfillKeepsRetiredDevicesOut(t *testing.T) {
	latest := func(name, filter string) string {
		return "CREATE STREAMING TABLE " + name + " OPTIONS (state_ttl '1 day') AS " +
			"SELECT bus, max(time) AS t, sum(passengers) AS p FROM STREAM bus " + filter + " GROUP BY bus;"
	}
	s := newFleet(t, latest("edited", ""))
	s.send("depot0", trip("sold", "r", 0, 1))
	s.send("depot0", trip("back", "r", 0, 1))
	s.drive(10)
	for _, bus := range []string{"sold", "back"} {
		s.add(fsm.RetireDeviceItem("bus", map[string]string{"bus": bus}, ""))
	}
	s.drive(10).send("depot0", trip("back", "r", 19, 20))

	s.edit(latest("edited", "WHERE passengers >= 0")+latest("added", ""), "")
	s.drive(1)

	for _, table := range []string{"edited", "added"} {
		s.holds("(SELECT count(*) FROM " + table + " WHERE bus = 'sold') = 0")
		s.holds("(SELECT count(*) FROM " + table + " WHERE bus IN ('b0', 'b1', 'b2', 'back')) = 4")
	}
	for _, row := range stored(t, s.nodes[0]) {
		if strings.Contains(row, "sold") {
			t.Errorf("the sinks have %s", row)
		}
	}
}

// A repair is interrupted after each of its steps. Then a command displaces it, or another node takes it over.
func TestARepairGivesWayAndResumes(t *testing.T) {
	sql := revisable("x", "10 seconds", perBus) + strings.Split(tripLoad, ";")[0]
	for items, finished := 1, false; !finished; items++ {
		s, ref := newFleet(t, sql).drive(30), newFleet(t, sql).drive(30)
		outage(s, ref, 60)
		_, err := s.newCatalog("n2", s.submitter(items)).Repair(t.Context())
		if finished = err == nil; !finished && s.Jobs()[0].Cause != "repair" {
			t.Fatalf("%+v", s.Jobs())
		}
		if items%2 == 0 {
			s.refresh("x", 0, 10)
		} else {
			s.takeOver()
		}
		_, err = s.Repair(t.Context())
		s.must(err)
		s.isSettled()
		s.drive(30).equals(ref.drive(30).site)
	}
}

func TestADeviceThatIsAlwaysLateIsRepairedInParts(t *testing.T) {
	s, jobs := newFleet(t, revisable("x", "10 seconds", perBus)).drive(100), 0
	for range 100 {
		s.drive(1).send("depot0", trip("slow", "r", s.second()-90, s.second()-89))
		tables, err := s.Repair(t.Context())
		s.must(err)
		jobs += len(tables)
	}
	s.drive(60).repair()
	s.holds("(SELECT sum(p) FROM x WHERE bus = 'slow') = 100")
	if jobs != 3 {
		t.Errorf("%d jobs in 100 seconds", jobs)
	}
}

func TestATableStaysReadableDuringAJob(t *testing.T) {
	sql := revisable("x", "10 seconds", perBus) + revisable("busy", "10 seconds",
		"SELECT session_window.start AS t, route, count(*) AS n"+watermarked+
			"GROUP BY session_window(time, '2 seconds'), route")
	s := newFleet(t, sql).drive(60)
	outage(s, newFleet(t, ""), 100)
	others, noticed := s.rows("x WHERE bus != 'b1'"), false
	s.Catalog = s.newCatalog("n0", submitFunc(func(it fsm.Item) (fsm.Result, error) {
		r := s.add(it)[0]
		sameRows(t, "during the job", s.rows("x WHERE bus != 'b1'"), others)
		s.holds("(SELECT count(*) - count(DISTINCT t, bus) FROM x) = 0")
		_, _, err := s.nodes[0].Query(t.Context(), "SELECT count(*) FROM x",
			engine.QueryLimits{Notice: func(string) { noticed = true }})
		return r, err
	}))
	s.repair()
	s.refresh("x", 0, 120)
	if !noticed {
		t.Error("no query got a notice")
	}
}
