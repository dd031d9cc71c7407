package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/gocql/gocql"

	devservices "signalbox/deploy/dev"
)

// sites are the scripts of TestComparison. The files of each are in testdata/comparison/NAME.
var sites = map[string]func(*site){
	"bus": busSite, "shop": shopSite, "building": buildingSite,
	"metering": meteringSite, "plant": plantSite, "feed": feedSite,
}

const day = 24 * time.Hour

// busSite has an agent on each bus, a tunnel, and a Cassandra table that its owner tunes.
func busSite(s *site) {
	cassandra := devservices.CassandraAway(s.t)
	var starting sync.WaitGroup
	starting.Go(cassandra.Start)
	defer starting.Wait()
	var session *gocql.Session
	s.startCore("bus_now", fmt.Sprintf(`cassandra: {hosts: [%q], keyspace: bus_SIDE, create_schema: true, `+
		`replication: "{'class': 'SimpleStrategy', 'replication_factor': 1}"}`, cassandra.Host), "b1", "b2")
	sent := 0
	report := func(bus string, passengers int) {
		s.send(bus, "bus/"+bus, fields{"ts": time.Now(), "route": "R1", "passengers": passengers, "capacity": 80})
		sent++
	}
	drive := func(seconds, onB1 int) {
		s.repeat(seconds, time.Second, func(i int) {
			report("b1", onB1+i%3)
			report("b2", 85)
		})
	}
	tables := func(when string) []observation {
		return []observation{
			queried("readings "+when, "SELECT * FROM bus ORDER BY time, id"),
			queried("route_load "+when, "SELECT * FROM route_load ORDER BY start"),
			queried("full_bus "+when, "SELECT * FROM full_bus ORDER BY time, id"),
			queried("bus_now "+when, "SELECT * FROM bus_now ORDER BY id"),
			retainedRows("retained bus_now "+when, "bus_now"),
			inCassandra("route_load in Cassandra "+when, session,
				"SELECT JSON start, route, readings, peak FROM bus_SIDE.route_load"),
			inCassandra("full_bus in Cassandra "+when, session,
				"SELECT JSON time, id, passengers FROM bus_SIDE.full_bus"),
		}
	}

	// In the tunnel b1 is full for less than `for`, and its agent restarts.
	drive(25, 20)
	s.both(func(d *deployment) { d.gateways["b1"].link.Cut() })
	drive(10, 30)
	drive(3, 90)
	drive(10, 30)
	s.both(func(d *deployment) {
		d.gateways["b1"].agent.signal(syscall.SIGTERM)
		d.gateways["b1"].agent.start()
	})
	drive(20, 40)
	s.both(func(d *deployment) { d.gateways["b1"].link.Restore(0) })
	drive(10, 20)
	s.awaitNotified("BusFull", "b2", "firing")
	s.await("SELECT sum(readings) = %d FROM route_load", sent)
	starting.Wait()
	session = cassandraSession(s.t, cassandra.Host)
	s.awaitSinks()
	s.compare(append(tables("after a tunnel"), alertsOf("BusFull", "BusFull"), notificationOf("BusFull", "b2"))...)

	s.stopNode(syscall.SIGTERM)
	s.both(func(d *deployment) {
		eventually(d.t, "ALTER TABLE", func(ctx context.Context) error {
			return session.Query("ALTER TABLE bus_" + d.label + ".full_bus WITH default_time_to_live = 604800").
				WithContext(ctx).Exec()
		})
	})
	s.startNode()
	report("b2", 99)
	s.await("SELECT sum(readings) = %d FROM route_load", sent)
	s.awaitSinks()
	s.compare(append(tables("after a restart"), inCassandra("TTL that the owner set", session,
		"SELECT JSON default_time_to_live FROM system_schema.tables "+
			"WHERE keyspace_name = 'bus_SIDE' AND table_name = 'full_bus'"))...)

	s.run("forget", "forget", "--yes", "bus", "b1")
	s.awaitSinks()
	s.compare(tables("after forget")...)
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
	s.both(func(d *deployment) { d.gateways["shop"].broker.Stop() })
	s.sleep(90 * time.Second) // `for`, and the minute that a pending alert may wait for its agent
	s.compare(alertsOf("TooWarm during an outage", "TooWarm"), notificationOf("TooWarm", "F03"))

	s.stopNode(syscall.SIGTERM)
	s.edit("AS celsius", "AS celsius, max_by(celsius, time) + 273 AS kelvin")
	s.both(func(d *deployment) {
		d.gateways["shop"].broker.Start()
		d.gateways["shop"].connect(d.t)
	})
	s.startNode()
	s.await("SELECT count(kelvin) >= 0 FROM freezer_now") // the edit has taken effect
	s.during(interval, bothWarm, func() { s.awaitNotified("TooWarm", "F07", "firing") })
	s.during(interval, report(nil), func() { s.awaitNotified("TooWarm", "F07", "resolved") })
	s.await("SELECT count(*) >= %d FROM freezer", 40*rounds)
	s.compare(alertsOf("TooWarm in the end", "TooWarm"),
		queried("readings", "SELECT id, count(*) AS n, sum(celsius) AS total FROM freezer GROUP BY id ORDER BY id"),
		queried("freezer_now", "SELECT * FROM freezer_now ORDER BY id"),
		retainedRows("retained freezer_now", "freezer_now"))
}

// buildingSite has sensors that report on change, and gateways that repeat old states.
func buildingSite(s *site) {
	s.startUp("")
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
			alertsOf("dead probe", "Probe"), alertsOf("dead sensor with a last seen time", "Silent"),
			notificationOf("Leak", "kitchen"))
	})
	s.await("SELECT count(*) = %d FROM radio WHERE id = 'alive'", polls)
	s.compare(queried("polled readings", "SELECT * FROM polled ORDER BY time"),
		queried("last seen times", "SELECT min(time) = max(time) AS unchanged FROM radio WHERE id = 'dead'"))

	// The door is open for longer than `for`, but signalbox up runs for much less of that time.
	send("door/cold-room", fields{"ts": time.Now(), "open": true})
	s.during(2*time.Second, func(int) { send("door/front", fields{"ts": time.Now(), "open": false}) }, func() {
		s.await("SELECT state = 'pending' FROM alerts WHERE rule = 'DoorOpen'")
		s.stopNode(syscall.SIGTERM)
		s.sleep(45 * time.Second)
		s.startNode()
		s.sleep(12 * time.Second)
		send("door/cold-room", fields{"ts": time.Now(), "open": false})
		s.await("SELECT count(*) = 2 FROM door WHERE id = 'cold-room'")
		s.compare(alertsOf("door that is open across a restart", "DoorOpen"))
	})
	s.compare(queried("door readings", "SELECT * FROM door ORDER BY time, id"))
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

// meteringSite has a charger that stamps the start of its session, imports, edits and a dashboard.
func meteringSite(s *site) {
	s.startCore("", "", "gateway")
	session := time.Now().Add(-43 * time.Second)
	s.repeat(25, 2*time.Second, func(i int) {
		s.send("gateway", "charger/c1", fields{"ts": session, "wh": 20 * (i + 1)})
	})
	s.await("SELECT count(*) = 25 FROM charger")
	s.compare(queried("charging session", "SELECT min(time) = max(time) AS one_session, max(wh) AS wh FROM charger"))

	past := time.Now().Truncate(day).Add(-5 * day)
	s.load("importing energy", "quantity", csvFile("time,id,site,kwh", past, time.Hour, 24, "a,north,2"))
	s.load("importing voltage", "quantity", csvFile("time,id,site,volts", past, time.Hour, 24, "a,north,230"))
	s.load("importing bare events", "quantity", csvFile("time,id", past, time.Hour, 1, "pulse"))
	s.load("importing a malformed file", "quantity", "when,what\nnever,nothing\n")
	s.compare(queried("one file per quantity", "SELECT sum(kwh) AS kwh, sum(volts) AS volts FROM quantity"),
		queried("bare events", "SELECT count(*) AS n FROM quantity WHERE id = 'pulse'"))

	meteringEdits(s, past)

	lastHour := time.Now().Truncate(time.Hour).Add(-time.Hour)
	s.load("importing five days", "meter", csvFile("time,id,kwh", lastHour, -time.Hour, 120, "a,1"))
	s.run("applying the dashboard", "apply", "site/page.yaml")
	s.compare(queried("hours", "SELECT * FROM hours ORDER BY start"))
	s.compare(s.panels("panels", "Total", "week", "yesterday"))
}

// meteringEdits imports into and forgets from tables that were edited.
func meteringEdits(s *site, past time.Time) {
	s.load("importing a", "usage", csvFile("time,id,kwh", past, time.Hour, 1, "a,1"))
	s.load("importing b", "usage", csvFile("time,id,kwh", past, time.Hour, 1, "b,10"))
	s.edit("count(*) AS n", "count(*) AS n, sum(kwh) / count(*) AS mean")
	s.run("adding a column", "apply", "--yes", "site/pipeline.sql")
	s.load("importing c", "usage", csvFile("time,id,kwh", past, time.Hour, 1, "c,100"))
	s.compare(queried("edited table after an import", "SELECT kwh FROM days"))
	s.run("forget", "forget", "--yes", "usage", "b")
	s.compare(queried("edited table after forget", "SELECT kwh FROM days"))

	s.send("gateway", "usage/late", fields{"ts": past, "kwh": 1000})
	s.await("SELECT count(*) = 1 FROM usage WHERE id = 'late'")
	s.compare(queried("closed bills", "SELECT * FROM bills ORDER BY id"),
		queried("readings", "SELECT * FROM usage ORDER BY id"))

	s.load("importing a log", "event", csvFile("time,id,kwh", past, time.Hour, 48, "a,1"))
	s.edit("SELECT time, id, kwh", "SELECT time - INTERVAL 1 HOUR AS time, id, kwh")
	s.run("correcting a time column", "apply", "--yes", "site/pipeline.sql")
	s.compare(queried("corrected time column", "SELECT * FROM event_log ORDER BY time"),
		inSQLite("corrected time column in SQLite", "SELECT count(*) FROM event_log"))

	s.edit("count(*) AS n, ", "")
	s.run("refusing a loss", "apply", "--refuse-loss", "site/pipeline.sql")
	s.run("querying an unknown table", "query", "SELECT * FROM nothing")
}

// plantSite has several channels in a message, retained latest values, and an archive whose files are moved away.
func plantSite(s *site) {
	s.startCore("latest, batches", "archive: {to: DIR/archive, every: 3s}", "gateway")
	send := func(device string, names [2]string, first, second int) {
		channels := []fields{{"tag": names[0], "v": first}, {"tag": names[1], "v": second}}
		s.send("gateway", "channel/"+device, fields{"ts": time.Now(), "values": channels})
	}
	s.send("gateway", "shift/early", fields{"ts": time.Now(), "staff": 4})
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
	s.compare(alertsOf("state that never existed", "RunsDry"), alertsOf("steady loss", "Loss"),
		notificationOf("HighInflow", "pipe"))

	s.stopNode(syscall.SIGKILL)
	send("pump", [2]string{"running", "flow"}, 0, 0)
	s.startNode()
	s.await("SELECT count(*) = 76 FROM channel")
	s.compare(queried("readings", "SELECT * FROM channel ORDER BY time, id, tag"),
		queried("latest", "SELECT * FROM latest ORDER BY id"), retainedRows("retained latest", "latest"))

	s.await("SELECT count(*) = 1 FROM batches")
	s.load("importing older batches", "batch", csvFile("time,id,kg", time.Now().Add(-9*day), time.Hour, 24, "oven,1"))
	s.await("SELECT count(*) = 25 FROM batches")
	s.awaitSinks()
	s.compare(retainedRows("retained row after an import", "batches", "kg"))

	s.both(func(d *deployment) {
		eventually(d.t, "the archive", func(context.Context) error {
			if !d.hasArchived("shift") {
				return errors.New("it has no file")
			}
			return os.Rename(d.path("archive/shift"), d.path("moved"))
		})
	})
	s.send("gateway", "shift/late", fields{"ts": time.Now(), "staff": 3})
	s.await("SELECT count(*) = 2 FROM shift")
	s.sleep(15 * time.Second)
	s.compare(archived("archive after its folder was moved", "shift"))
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
	complete := "SELECT coalesce(sum(parts), 0) = %d AS complete FROM %s WHERE id = 'feed'"
	s.compare(queried("readings", "SELECT * FROM line ORDER BY time, id"),
		queried("output", "SELECT * FROM output WHERE id = 'feed' ORDER BY time"),
		queried("windows without lateness", fmt.Sprintf(complete, readings, "emitted_once")),
		queried("running total", fmt.Sprintf(complete, readings, "site_total")),
		alertsOf("rule on windows", "LowOutput"), alertsOf("Jam", "Jam"), notificationOf("Jam", "feed"))
}
