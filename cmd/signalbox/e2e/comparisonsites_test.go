package e2e

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"

	devservices "signalbox/deploy/dev"
)

// sites are the scripts of TestComparison. The files of each are in testdata/comparison/NAME.
var sites = map[string]func(*site){
	"bus": busSite, "shop": shopSite, "building": buildingSite,
	"metering": meteringSite, "plant": plantSite, "feed": feedSite, "greenhouse": greenhouseSite,
}

const day = 24 * time.Hour

// busSite has an agent on each bus, a tunnel, a map of stops, and Cassandra tables that their owner tunes.
func busSite(s *site) {
	session, keyspace := cassandraSession(s.t, s.cassandra.Host), s.attempt+"_SIDE"
	s.startCore("bus_now, route_load, full_bus", fmt.Sprintf(`cassandra: {hosts: [%q], keyspace: %s, `+
		`ttl: 17520h, create_schema: true, replication: "{'class': 'SimpleStrategy', 'replication_factor': 1}"}`,
		s.cassandra.Host, keyspace), "b1", "b2")
	s.write("stops.csv", "name,lat,lon\nDepot,60.21,24.97\nMarket,60.17,24.95\n")
	s.run("loading the stops", "apply", "site/network/stops.sql", "stops.csv")
	sent := 0
	report := func(bus string, passengers int) {
		s.send(bus, "bus/"+bus, fields{"ts": time.Now(), "route": "R1", "passengers": passengers, "capacity": 80})
		sent++
	}
	drive := func(seconds, onB1, onB2 int) {
		s.repeat(seconds, time.Second, func(i int) {
			report("b1", onB1+i%3)
			report("b2", onB2)
		})
	}
	tables := func(when string) []observation {
		return []observation{
			queried("readings "+when, "SELECT * FROM bus ORDER BY time, id"),
			queried("route_load "+when, "SELECT * FROM route_load ORDER BY start"),
			queried("full_bus "+when, "SELECT * FROM full_bus ORDER BY time, id"),
			queried("bus_now "+when, "SELECT * FROM bus_now ORDER BY id"),
			retainedRows("retained bus_now "+when, "bus_now"),
			inCassandra("route_load in Cassandra "+when, session, "SELECT JSON * FROM "+keyspace+".route_load"),
			inCassandra("full_bus in Cassandra "+when, session, "SELECT JSON * FROM "+keyspace+".full_bus"),
			inCassandra("bus_now in Cassandra "+when, session, "SELECT JSON * FROM "+keyspace+".bus_now"),
		}
	}

	drive(1, 20, 80)
	drive(15, 20, 60)
	s.await("SELECT count(*) > 0 FROM route_load")
	s.awaitSinks()
	s.each(func(d *deployment) {
		eventually(d.t, "ALTER TABLE", func(ctx context.Context) error {
			alter := "ALTER TABLE " + keyspace + ".full_bus WITH default_time_to_live = 604800"
			return session.Query(strings.ReplaceAll(alter, "SIDE", d.label)).WithContext(ctx).Exec()
		})
	})

	// In the tunnel b1 is full for less than `for`. Its backlog spans the upgrade.
	s.each(func(d *deployment) { d.gateways["b1"].link.Cut() })
	drive(3, 30, 60)
	drive(3, 90, 60)
	drive(3, 30, 60)
	s.upgrade()
	drive(45, 40, 85)
	s.each(func(d *deployment) { d.gateways["b1"].link.Restore(0) })
	drive(5, 20, 85)
	s.awaitNotified("BusFull", "b2", "firing")
	s.run("applying the map", "apply", "site/network")
	s.await("SELECT sum(readings) = %d FROM route_load", sent)
	s.awaitSinks()
	observations := append(tables("after a tunnel"), alertsOf("BusFull", "BusFull"),
		inCassandra("expiry of route_load", session,
			"SELECT JSON min(ttl(peak)) / 3600 AS hours FROM "+keyspace+".route_load"),
		queried("stops", "SELECT * FROM stops ORDER BY name"))
	for _, table := range []string{"bus_now", "route_load", "full_bus"} {
		where := " WHERE keyspace_name = '" + keyspace + "' AND table_name = '" + table + "'"
		observations = append(observations, followed("subscriber of "+table, table),
			inCassandra("Cassandra settings of "+table, session, "SELECT JSON default_time_to_live, gc_grace_seconds, "+
				"compaction, compression, caching FROM system_schema.tables"+where),
			inCassandra("Cassandra key of "+table, session, "SELECT JSON column_name, type, kind, position, "+
				"clustering_order FROM system_schema.columns"+where+" AND position >= 0 ALLOW FILTERING"))
	}
	s.compare(observations...)

	s.run("forget", "forget", "--yes", "bus", "b1")
	s.awaitSinks()
	s.compare(tables("after forget")...)
	busTrips(s)
	busDownloads(s)
}

// shopSite has 40 freezers without timestamps. One gets warm, and then the broker fails.
func shopSite(s *site) {
	s.startUp("freezer_now")
	rounds := 0
	report := func(celsius map[int]float64) func(int) {
		return func(int) {
			for n := range 40 {
				value, warm := celsius[n]
				if !warm {
					value = -20 + float64(n)/16
				}
				s.send("shop", fmt.Sprintf("freezer/F%02d", n), fields{"celsius": value})
			}
			rounds++
		}
	}
	const interval = 3 * time.Second
	bothWarm := report(map[int]float64{3: -8, 7: -9})

	s.during(interval, report(map[int]float64{3: -8}), func() { s.awaitNotified("TooWarm", "F03", "firing") })
	s.during(interval, bothWarm, func() { s.await("SELECT count(*) = 2 FROM alerts WHERE rule = 'TooWarm'") })
	s.await("SELECT count(*) = %d FROM freezer", 40*rounds)
	s.each(func(d *deployment) { d.gateways["shop"].broker.Stop() })
	s.sleep(90 * time.Second) // `for`, and the minute that a pending alert may wait for its agent
	s.awaitNotified("BrokerAway", "", "firing")
	s.compare(alertsOf("TooWarm during an outage", "TooWarm"))

	s.stopNode(syscall.SIGTERM)
	s.install()
	s.edit("AS celsius", "AS celsius, max_by(celsius, time) + 273 AS kelvin")
	s.each(func(d *deployment) {
		d.gateways["shop"].broker.Start()
		d.gateways["shop"].connect(d.t)
	})
	s.startNode()
	s.await("SELECT count(kelvin) >= 0 FROM freezer_now") // the edit has taken effect
	s.during(interval, bothWarm, func() { s.awaitNotified("TooWarm", "F07", "firing") })
	s.during(interval, report(nil), func() { s.awaitNotified("TooWarm", "F07", "resolved") })
	s.await("SELECT count(*) >= %d FROM freezer", 40*rounds)
	s.compare(alertsOf("TooWarm in the end", "TooWarm"),
		queried("readings", "SELECT id, celsius FROM freezer ORDER BY id, time"),
		queried("freezer_now", "SELECT * FROM freezer_now ORDER BY id"),
		retainedRows("retained freezer_now", "freezer_now"), followed("subscriber of freezer_now", "freezer_now"))
}

// buildingSite has sensors that report on change, and gateways that repeat old states. Devices and alerts share a
// broker.
func buildingSite(s *site) {
	s.sharesBroker = true
	s.startUp("door_now")
	send := func(topic string, message fields) { s.send("building", topic, message) }
	begun := time.Now()
	poll := func(i int) {
		// The cellar is wet for 30 s. The gateway learns of each change 8 s later.
		switch {
		case i < 12:
			send("polled/cellar", fields{"ts": begun.Add(-time.Hour), "wet": false})
		case i < 27:
			send("polled/cellar", fields{"ts": begun.Add(16 * time.Second), "wet": true})
		default:
			send("polled/cellar", fields{"ts": begun.Add(46 * time.Second), "wet": false})
		}
		if i == 0 || i == 10 { // a bridge restarts, and publishes its cache
			s.sendRetained("building", "leak/attic", fields{"ts": begun.Add(-5 * day), "wet": true})
		}
		send("east/2/office", fields{"ts": time.Now(), "co2": 600 + i})
		send("probe/dead", fields{"ts": begun, "celsius": -19})
		send("probe/alive", fields{"ts": time.Now(), "celsius": -20})
		send("radio/dead", fields{"ts": begun, "rssi": -60 - i%11})
		send("radio/alive", fields{"ts": time.Now(), "rssi": -60})
	}
	polls := s.during(2*time.Second, poll, func() {
		s.sleep(85 * time.Second)
		send("leak/kitchen", fields{"ts": time.Now(), "wet": true})
		s.awaitNotified("Leak", "kitchen", "firing")
		s.compare(alertsOf("leak of a polled sensor", "PolledLeak"), alertsOf("cached leak", "Leak"),
			alertsOf("dead probe", "Probe"), alertsOf("dead sensor with a last seen time", "Silent"))
	})
	s.await("SELECT count(*) = %d FROM radio WHERE id = 'alive'", polls)

	// The door is open for longer than `for`, but signalbox up runs for much less of that time.
	send("door/cold-room", fields{"ts": time.Now(), "open": true})
	s.during(2*time.Second, func(int) { send("door/front", fields{"ts": time.Now(), "open": false}) }, func() {
		s.await("SELECT state = 'pending' FROM alerts WHERE rule = 'DoorOpen'")
		s.stopNode(syscall.SIGTERM)
		s.install()
		s.sleep(45 * time.Second)
		s.startNode()
		s.sleep(12 * time.Second)
		send("door/cold-room", fields{"ts": time.Now(), "open": false})
		s.await("SELECT count(*) = 2 FROM door WHERE id = 'cold-room'")
	})
	s.compare(alertsOf("door that is open across a restart", "DoorOpen"),
		alertsOf("leaks after a restart", "Leak"),
		queried("polled readings", "SELECT * FROM polled ORDER BY time"),
		queried("last seen times", "SELECT * FROM radio ORDER BY time, id, rssi"),
		queried("rejected messages",
			"SELECT count(*) > 0 AS found FROM (SELECT 1 FROM `$rejected` UNION ALL SELECT 1 FROM `room$rejected`)"),
		queried("room readings", "SELECT * FROM room ORDER BY time"),
		queried("door readings", "SELECT * FROM door ORDER BY time, id"),
		retainedRows("retained door_now", "door_now"), followed("subscriber of door_now", "door_now"))
}

// csvFile has a header and n rows, each with a time and the same other values.
func csvFile(header string, first time.Time, step time.Duration, n int, rest string) string {
	var text strings.Builder
	text.WriteString(header + "\n")
	for i := range n {
		fmt.Fprintf(&text, "%s,%s\n", first.Add(time.Duration(i)*step).UTC().Format(time.RFC3339), rest)
	}
	return text.String()
}

func (s *site) load(name, stream, csv string) {
	s.t.Helper()
	s.write("in.csv", csv)
	s.run(name, "import", "--yes", stream, "in.csv")
}

// meteringSite has a charger that stamps the start of its session, imports, edits, a dashboard, and a billing database
// in which the sink has a limited role.
func meteringSite(s *site) {
	server := devservices.Postgres(s.t)
	db, err := sql.Open("pgx", server.URL)
	if err != nil {
		s.t.Fatal(err)
	}
	defer db.Close()
	s.administer(db, "CREATE ROLE sink_SIDE LOGIN; CREATE SCHEMA billing_SIDE AUTHORIZATION sink_SIDE")
	settings := fmt.Sprintf("postgres: {url: 'postgres://sink_SIDE@%s/signalbox', schema: billing_SIDE}", server.Addr)
	s.startCore("days", settings, "gateway")
	session := time.Now().Add(-43 * time.Second)
	s.repeat(13, 2*time.Second, func(i int) {
		s.send("gateway", "charger/c1", fields{"ts": session, "wh": 20 * (i + 1)})
	})
	s.send("gateway", "receipt/c1", fields{"ts": time.Now(), "wh": 260})
	s.await("SELECT count(*) = 1 FROM receipts")

	past := time.Now().Truncate(day).Add(-5 * day)
	s.load("importing energy", "quantity", csvFile("time,id,site,kwh", past, time.Hour, 2, "a,north,2"))
	s.load("importing registers", "register", registerFile(past, "", ""))
	s.load("importing a", "usage", csvFile("time,id,kwh", past, time.Hour, 1, "a,1"))
	s.load("importing b", "usage", csvFile("time,id,kwh", past, time.Hour, 1, "b,10"))
	s.load("importing a log", "event", csvFile("time,id,kwh", past, time.Hour, 48, "a,1"))
	s.awaitSinks()
	s.administer(db, "REVOKE DELETE, TRUNCATE ON billing_SIDE.receipts FROM sink_SIDE")

	s.upgrade()
	s.load("importing voltage", "quantity", csvFile("time,id,site,volts", past, time.Hour, 2, "a,north,230"))
	s.load("importing bare events", "quantity", csvFile("time,id", past, time.Hour, 1, "pulse"))
	s.load("importing a malformed file", "quantity", "when,what\nnever,nothing\n")
	s.load("importing registers with their tariff", "register", registerFile(past, ",tariff", ",night"))
	meteringEdits(s, past)

	lastHour := time.Now().Truncate(time.Hour).Add(-time.Hour)
	s.load("importing five days", "meter", csvFile("time,id,kwh", lastHour, -time.Hour, 120, "a,1"))
	s.run("applying the dashboard", "apply", "site/page.yaml")
	s.await("SELECT count(*) = 120 FROM hours")
	panels := s.panels("panels", "Total", "week", "yesterday")

	// After a restore, a receipt that was missing is imported, and charging goes on.
	s.awaitSinks()
	s.replaceDisk()
	s.load("importing a receipt", "receipt", csvFile("time,id,wh", past, time.Hour, 1, "c2,700"))
	s.send("gateway", "receipt/c3", fields{"ts": time.Now(), "wh": 900})
	s.await("SELECT count(*) = 3 FROM receipts")
	s.compare(append(billingDatabase(db), panels,
		queried("charging sessions", "SELECT * FROM charger ORDER BY id, wh"),
		queried("one file per quantity", "SELECT * FROM quantity ORDER BY id, time, kwh"),
		queried("registers", "SELECT * FROM register ORDER BY time, kwh"),
		queried("consumption", "SELECT * FROM consumption ORDER BY time, kwh"),
		queried("edited table after forget", "SELECT * FROM days"),
		followed("subscriber of days", "days"),
		queried("closed bills", "SELECT * FROM bills ORDER BY id"),
		queried("readings", "SELECT * FROM usage ORDER BY id"),
		queried("corrected time column", "SELECT * FROM event_log ORDER BY time"),
		inSQLite("corrected time column in SQLite", "SELECT time, id, kwh FROM event_log ORDER BY time"),
		queried("hours", "SELECT * FROM hours ORDER BY start"))...)
	meteringPanels(s)
}

// administer runs statements as the owner of a database, with SIDE for each label.
func (s *site) administer(db *sql.DB, statements string) {
	s.t.Helper()
	for _, label := range sideLabels {
		if _, err := db.ExecContext(s.t.Context(), strings.ReplaceAll(statements, "SIDE", label)); err != nil {
			s.t.Fatal(err)
		}
	}
}

// billingDatabase observes the rows and settings of the metering site's tables in PostgreSQL.
func billingDatabase(db *sql.DB) (list []observation) {
	for _, table := range []string{"receipts", "consumption", "bills", "days", "event_log"} {
		list = append(list, inPostgres(table+" in PostgreSQL", db, "SELECT * FROM billing_SIDE."+table),
			inPostgres("PostgreSQL settings of "+table, db, `SELECT relpersistence, relreplident, reloptions,
				(SELECT json_object_agg(attname, json_build_array(format_type(atttypid, atttypmod), attnotnull))
					FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0) AS columns,
				ARRAY(SELECT replace(pg_get_indexdef(indexrelid), 'billing_SIDE.', '')
					FROM pg_index WHERE indrelid = c.oid ORDER BY 1) AS indexes
				FROM pg_class c WHERE oid = 'billing_SIDE.`+table+`'::regclass`))
	}
	return list
}

// registerFile has three hourly totals of a meter, with further columns.
func registerFile(first time.Time, columns, cells string) string {
	text := "time,id,kwh" + columns + "\n"
	for hour, kwh := range []int{500, 504, 511} {
		at := first.Add(time.Duration(hour) * time.Hour)
		text += fmt.Sprintf("%s,a,%d%s\n", at.UTC().Format(time.RFC3339), kwh, cells)
	}
	return text
}

// meteringEdits imports into and forgets from tables that were edited.
func meteringEdits(s *site, past time.Time) {
	s.edit("count(*) AS n", "count(*) AS n, sum(kwh) / count(*) AS mean")
	s.run("adding a column", "apply", "--yes", "site/pipeline.sql")
	s.load("importing c", "usage", csvFile("time,id,kwh", past, time.Hour, 1, "c,100"))
	s.compare(queried("edited table after an import", "SELECT * FROM days"))
	s.run("forget", "forget", "--yes", "usage", "b")

	s.send("gateway", "usage/late", fields{"ts": past, "kwh": 1000})
	s.await("SELECT count(*) = 1 FROM usage WHERE id = 'late'")

	s.edit("SELECT time, id, kwh", "SELECT time - INTERVAL 1 HOUR AS time, id, kwh")
	s.run("correcting a time column", "apply", "--yes", "site/pipeline.sql")

	s.edit("count(*) AS n, ", "")
	s.run("refusing a loss", "apply", "--refuse-loss", "site/pipeline.sql")
	s.run("querying an unknown table", "query", "SELECT * FROM nothing")
}

// plantSite has several channels in a message, retained latest values, and an archive whose files are moved away.
func plantSite(s *site) {
	s.startCore("latest, batches, shift_log, staffing", "archive: {to: DIR/archive, every: 3s}", "gateway")
	send := func(device string, names [2]string, first, second int) {
		channels := []fields{{"tag": names[0], "v": first}, {"tag": names[1], "v": second}}
		s.send("gateway", "channel/"+device, fields{"ts": time.Now(), "values": channels})
	}
	earlyShift := time.Now()
	s.send("gateway", "shift/early", fields{"ts": earlyShift, "staff": 4})
	s.send("gateway", "batch/oven", fields{"ts": time.Now(), "kg": 7})

	// In every message the pipe loses 8 l/min, and in none does the pump run without flow.
	s.repeat(18, 2*time.Second, func(i int) {
		running, inflow := min(i/6, 1), 60+i%2*10
		send("pump", [2]string{"running", "flow"}, running, 30*running)
		send("pipe", [2]string{"inflow", "outflow"}, inflow, inflow-8)
	})
	send("pipe", [2]string{"inflow", "outflow"}, 60, 60) // it is repaired
	s.awaitNotified("HighInflow", "pipe", "firing")
	s.await("SELECT count(*) = 74 FROM channel")

	s.stopNode(syscall.SIGKILL)
	s.install()
	send("pump", [2]string{"running", "flow"}, 0, 0)
	s.startNode()
	s.await("SELECT count(*) = 76 FROM channel")

	s.await("SELECT count(*) = 1 FROM batches")
	s.load("importing older batches", "batch", csvFile("time,id,kg", time.Now().Add(-9*day), time.Hour, 24, "oven,1"))
	s.await("SELECT count(*) = 25 FROM batches")

	s.each(func(d *deployment) {
		eventually(d.t, "the archive", func(context.Context) error {
			if !d.hasArchived("shift") {
				return errors.New("it has no file")
			}
			return os.Rename(d.path("archive/shift"), d.path("moved"))
		})
	})
	s.send("gateway", "shift/late", fields{"ts": time.Now(), "staff": 3})
	s.await("SELECT count(*) = 2 FROM staffing")
	s.awaitSinks()
	s.send("gateway", "shift/temps", fields{"ts": earlyShift, "staff": 2}) // booked afterwards

	// An old kiln has a logger of its own, whose clock is 25 minutes slow. Another kiln overheats.
	s.startAgent("logger", "site/logger.yaml")
	kilns := func(i int) {
		s.send("logger", "kiln/old", fields{"ts": time.Now().Add(-25 * time.Minute), "celsius": 900})
		s.send("gateway", "kiln/new", fields{"ts": time.Now(), "celsius": 900 + 400*min(i/5, 1)})
	}
	s.during(2*time.Second, kilns, func() {
		plantFaults(s)
		s.sleep(25 * time.Second) // by now the logger has lagged for idle_timeout
		s.compare(alertsOf("state that never existed", "RunsDry"), alertsOf("steady loss", "Loss"),
			alertsOf("HighInflow", "HighInflow"), alertsOf("kiln beside a slow clock", "KilnHot"),
			alertsOf("guard that opens briefly", "GuardOpen"), alertsOf("ChillerTripped", "ChillerTripped"),
			queried("worsening fault", "SELECT value, labels, annotations FROM alerts WHERE rule = 'ChillerTripped'"),
			queried("readings", "SELECT * FROM channel ORDER BY time, id, tag"),
			queried("latest", "SELECT * FROM latest ORDER BY id"),
			retainedRows("retained latest", "latest"), followed("subscriber of latest", "latest"),
			queried("shift_log", "SELECT * FROM shift_log ORDER BY id"),
			retainedRows("retained shift_log", "shift_log"), followed("subscriber of shift_log", "shift_log"),
			queried("staffing", "SELECT * FROM staffing ORDER BY start"),
			retainedRows("retained staffing", "staffing"), followed("subscriber of staffing", "staffing"),
			queried("batches", "SELECT * FROM batches ORDER BY start"),
			retainedRows("retained row after an import", "batches"),
			archived("archive after its folder was moved", "shift"))
	})
	plantCycles(s)
}

// plantFaults has controllers that send several messages under one timestamp.
func plantFaults(s *site) {
	// The press stamps whole seconds, and its guard is open for less than one.
	second := time.Now().Truncate(time.Second)
	s.send("gateway", "guard/press", fields{"ts": second, "open": true})
	s.send("gateway", "guard/press", fields{"ts": second, "open": false})

	// The chiller stamps the time at which it tripped, while its water gets warmer.
	tripped := time.Now()
	for _, celsius := range []int{12, 19, 31} {
		s.send("gateway", "chiller/hall", fields{"ts": tripped, "tripped": true, "celsius": celsius})
		s.awaitNotified("ChillerTripped", "hall", "firing")
		s.sleep(7 * time.Second)
	}
}

// feedSite has a feed that is steadily 40 s late, beside a live agent on the same stream.
func feedSite(s *site) {
	const delay, window, warmup, readings = 40 * time.Second, 6 * time.Second, 54, 48
	s.startCore("", "", "live", "feed")
	// The feed's first readings are older than what its idle agent has certified, so they get another device.
	// Those of the device "feed" fill whole windows.
	first := time.Now().Add(-delay).Truncate(window)
	s.sleep(time.Until(first.Add(window + delay)))
	s.repeat(warmup+readings, time.Second, func(i int) {
		if i == (warmup+readings)/2 {
			s.upgrade()
		}
		device := "feed"
		if i < warmup {
			device = "warmup"
		}
		at := first.Add(window + time.Duration(i)*time.Second)
		s.send("feed", "line/"+device, fields{"ts": at, "site": "north", "parts": 1, "jam": i >= warmup})
		s.send("live", "line/live", fields{"ts": time.Now(), "site": "north", "parts": 1, "jam": false})
	})
	s.awaitNotified("Jam", "feed", "firing")
	s.await("SELECT sum(parts) = %d FROM output WHERE id = 'feed'", readings)
	s.compare(queried("readings", "SELECT * FROM line ORDER BY time, id"),
		queried("output", "SELECT * FROM output WHERE id = 'feed' ORDER BY time"),
		queried("windows without lateness", "SELECT * FROM emitted_once WHERE id = 'feed' ORDER BY start"),
		// The totals include as many readings of the warmup as came in time.
		queried("running total", "SELECT time, parts, total - min(total) OVER () AS growth FROM site_total "+
			"WHERE id = 'feed' ORDER BY time"),
		alertsOf("rule on windows", "LowOutput"), alertsOf("Jam", "Jam"))
	feedFarBehind(s)
}
