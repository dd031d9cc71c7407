package e2e

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"
	"github.com/gocql/gocql"

	"signalbox/core/deliver"
	devservices "signalbox/deploy/dev"
)

const (
	outputStream = `CREATE STREAM bus (time TIMESTAMP, bus STRING, n BIGINT, pad STRING)
		OPTIONS (key 'bus', late_data 'repair');`
	outputTables = `
		CREATE STREAMING TABLE hours OPTIONS (mode 'update', cassandra_table 'app.hours') AS
		SELECT bus, to_date(window.start) AS day, window.end AS time, sum(n) AS n
		FROM STREAM bus WATERMARK time DELAY OF INTERVAL 1 SECOND GROUP BY window(time, '1 hour'), bus;
		CREATE STREAMING TABLE latest OPTIONS (state_ttl '30 days', cassandra_table 'app.latest') AS
		SELECT bus, max(time) AS time, max_by(n, time) AS n FROM STREAM bus GROUP BY bus;
		CREATE STREAMING TABLE readings OPTIONS (cassandra_table 'app.readings') AS
		SELECT time, bus, n, pad FROM STREAM bus;
		CREATE STREAMING TABLE signs OPTIONS (mqtt_topic 'sign/{bus}', payload 'n', mqtt_retain 'true') AS
		SELECT time, bus, n FROM STREAM bus;`
	outputAlerts = `
groups: [{name: load, rules: [{alert: Full, from: bus, by: [bus], expr: n >= 1000}]}]
receivers:
  - {name: displays, url: "%s", match: [alertname=Full], topic: "full/{bus}", retain: true,
     payload: {bus: "{{ .Labels.bus }}", state: "{{ .Status }}", n: "{{ .Value }}"}}`
	oddBus, oddLevel = `a/#"b`, `a%2F%23"b`
)

var applicationSchema = []string{
	"CREATE KEYSPACE app WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
	"CREATE TABLE app.hours (bus text, day date, time timestamp, n int, PRIMARY KEY ((bus, day), time))",
	"CREATE TABLE app.latest (bus text PRIMARY KEY, time timestamp, n int, driver text)",
	"CREATE TABLE app.readings (bus text, time timestamp, n int, pad text, PRIMARY KEY (bus, time))",
	"INSERT INTO app.hours (bus, day, time, n) VALUES ('gone', '1970-01-01', 5, -1) USING TIMESTAMP 1",
	"INSERT INTO app.readings (bus, time, n) VALUES ('gone', 5, -1) USING TIMESTAMP 1",
	"INSERT INTO app.latest (bus, driver) VALUES ('gone', 'planted') USING TIMESTAMP 1",
}

// busAt is a bus and a time in ms.
type busAt struct {
	bus  string
	time int64
}

// application owns Cassandra tables and topics, and knows what they should have.
type application struct {
	*cluster
	t        *testing.T
	session  *gocql.Session
	broker   string
	devices  paho.Client
	sent     uint64
	readings map[busAt]int
}

// existingOutputs takes a cluster that writes an application's tables and topics through every disturbance.
func existingOutputs(t *testing.T, cassandra *devservices.CassandraNode) {
	a := &application{t: t, session: cassandraSession(t, cassandra.Host), broker: devservices.Mosquitto(t).URL,
		readings: map[busAt]int{}}
	repeatable := strings.NewReplacer("KEYSPACE", "KEYSPACE IF NOT EXISTS", "TABLE", "TABLE IF NOT EXISTS")
	for _, statement := range applicationSchema {
		statement = repeatable.Replace(statement)
		eventually(t, statement, func(context.Context) error { return a.session.Query(statement).Exec() })
	}
	settings := strings.Replace(sinkConfig(a.broker, cassandra), "keyspace: "+keyspace, "keyspace: beside", 1)
	a.cluster = startCluster(t, 3, settings+"  tables: [latest]\noutbox_bytes: 1048576\n")
	schema := a.schema()
	alerts := fmt.Sprintf(outputAlerts, strings.Replace(a.broker, "tcp:", "mqtt:", 1))
	a.apply(a.write("stream.sql", outputStream), a.write("alerts.yaml", alerts))
	a.agent("depot", a.broker, "live_window: 1h\nmappings: [{topic: in}]\n")
	a.devices = a.connect()

	a.send("early", time.Now(), 1, "")
	earlier := maps.Clone(a.readings)
	clear(a.readings)
	a.awaitReadings()
	typo := a.write("tables.sql", strings.Replace(outputTables, "app.readings", "app.raedings", 1))
	a.expectOutput([]string{"apply", "--yes", typo}, "loses the values in app.hours", "app.raedings")
	a.send("typo", time.Now(), 2, "")
	a.awaitReadings()
	a.apply("--yes", a.write("tables.sql", outputTables))
	a.command("sinks", "sync", "cassandra")
	a.expectTables("no earlier rows, even after a plain sync", "latest")
	a.command("sinks", "sync", "cassandra", "--table", "hours", "--table", "latest", "--table", "readings")
	maps.Copy(a.readings, earlier)
	a.expectTables("the earlier rows")
	a.expectOutput([]string{"sinks"}, "app.readings", "sign/{bus}")

	a.send("gone", time.Now(), 1000, "")
	a.expectRetained("full/#", `full/gone {"bus":"gone","state":"firing","n":1000}`)
	cassandra.Pause()
	a.overflow()
	leader := a.cores[a.leads()]
	leader.kill()
	a.send(oddBus, time.Now(), 1001, "")
	a.send("gone", time.Now(), 3, "")
	a.awaitReadings()
	cassandra.Resume()
	leader.start()
	firing := "full/" + oddLevel + ` {"bus":"a/#\"b","state":"firing","n":1001}`
	a.expectRetained("full/#", firing, `full/gone {"bus":"gone","state":"resolved","n":3}`)
	a.expectTables("an overflow and a failover")

	for i := range 6 {
		a.send(oddBus, time.Now().Add(-time.Duration(6-i)*50*time.Minute), i, "")
	}
	a.awaitReadings()
	a.command("retire", "bus", "early")
	for _, table := range []string{"hours", "latest", "readings", "signs"} {
		a.command("refresh", table)
	}
	a.expectTables("a backlog, retire and refresh")
	a.expectOutput([]string{"forget", "bus", "gone", "--yes"}, "app.readings")
	maps.DeleteFunc(a.readings, func(at busAt, _ int) bool { return at.bus == "gone" })
	a.expectTables("forget")
	a.expectRetained("full/#", firing)
	a.expectRetained("sign/#", "sign/"+oddLevel+" 1001", "sign/bulk 7", "sign/early 1", "sign/typo 2")
	if got := a.cql("SELECT driver FROM app.latest WHERE bus = 'gone'"); got != "[map[driver:planted]]" {
		t.Errorf("the application's column has %s", got)
	}
	if got := a.schema(); got != schema {
		t.Errorf("the schema has changed from %s to %s", schema, got)
	}
	eventually(t, "all nodes at one index", a.agree)
}

func (a *application) connect() paho.Client {
	c := paho.NewClient(paho.NewClientOptions().AddBroker(a.broker).SetKeepAlive(0))
	await(a.t, c.Connect())
	a.t.Cleanup(func() { c.Disconnect(0) })
	return c
}

func (a *application) send(bus string, at time.Time, n int, pad string) {
	key := busAt{bus, at.UnixMilli()}
	for a.readings[key] != 0 {
		key.time++
	}
	a.readings[key] = n
	a.sent++
	await(a.t, a.devices.Publish("in", 1, false, fmt.Sprintf("bus,bus=%s n=%di,pad=%q %d", bus, n, pad, key.time*1e6)))
}

func (a *application) awaitReadings() {
	eventually(a.t, "the readings", func(ctx context.Context) error {
		s, err := a.all.Status(ctx)
		if err == nil && s.Readings.Applied < a.sent {
			err = fmt.Errorf("%d of %d", s.Readings.Applied, a.sent)
		}
		return err
	})
}

// overflow sends large readings, no faster than the other sinks take them, until Cassandra has a gap.
func (a *application) overflow() {
	eventually(a.t, "a gap", func(ctx context.Context) error {
		for _, node := range a.one {
			s, err := node.Status(ctx)
			if err != nil {
				return err
			}
			if slices.ContainsFunc(s.SinkGaps, func(g deliver.Gap) bool { return g.Cause == deliver.CauseOverflow }) {
				return nil
			}
			if slices.ContainsFunc(s.Sinks, func(k deliver.Status) bool { return k.Name != "cassandra" && k.Lag > 0 }) {
				return fmt.Errorf("a sink lags after %d readings", a.sent)
			}
		}
		for range 30 {
			a.send("bulk", time.Now(), 7, fmt.Sprintf("%08000d", a.sent))
		}
		a.awaitReadings()
		return fmt.Errorf("none after %d readings", a.sent)
	})
}

// command repeats a command that an election interrupts.
func (a *application) command(args ...string) (output string) {
	eventually(a.t, strings.Join(args, " "), func(context.Context) error {
		stdout, stderr, err := run(a.t, "signalbox", append(args, "--core", a.urls())...)
		if output = stdout + stderr; err != nil {
			return fmt.Errorf("%w: %s", err, output)
		}
		return nil
	})
	a.t.Log(output)
	return output
}

func (a *application) expectOutput(args []string, parts ...string) {
	output := a.command(args...)
	for _, part := range parts {
		if !strings.Contains(output, part) {
			a.t.Errorf("%v does not print %q", args, part)
		}
	}
}

func (a *application) cql(query string) (text string) {
	eventually(a.t, query, func(context.Context) error {
		rows, err := a.session.Query(query).Iter().SliceMap()
		text = fmt.Sprint(rows)
		return err
	})
	return text
}

func (a *application) schema() string {
	return a.cql("SELECT * FROM system_schema.columns WHERE keyspace_name = 'app'") +
		a.cql("SELECT * FROM system_schema.tables WHERE keyspace_name = 'app'")
}

// model returns the column n of each table, with the planted rows.
func (a *application) model() map[string]map[busAt]int {
	const hour = 3600_000
	want := map[string]map[busAt]int{"hours": {{"gone", 5}: -1}, "readings": {{"gone", 5}: -1}, "latest": {}}
	newest := map[string]int64{"gone": 0}
	for at, n := range a.readings {
		want["readings"][at] = n
		want["hours"][busAt{at.bus, at.time/hour*hour + hour}] += n
		newest[at.bus] = max(newest[at.bus], at.time)
	}
	for bus, time := range newest {
		want["latest"][busAt{bus, time}] = a.readings[busAt{bus, time}]
	}
	return want
}

// expectTables waits until some tables, by default all, equal the model.
func (a *application) expectTables(after string, only ...string) {
	eventually(a.t, "equal tables: "+after, func(context.Context) error {
		for table, want := range a.model() {
			got, at, n := map[busAt]int{}, busAt{}, 0
			rows := a.session.Query("SELECT bus, time, n FROM app." + table).Iter()
			for rows.Scan(&at.bus, &at.time, &n) {
				got[at] = n
			}
			compared := only == nil || slices.Contains(only, table)
			if err := rows.Close(); err != nil || compared && !maps.Equal(got, want) {
				return fmt.Errorf("%s has %v, want %v (%v)", table, got, want, err)
			}
		}
		return nil
	})
}

// expectRetained waits until a new subscriber gets exactly these topics and payloads, in sorted order.
func (a *application) expectRetained(filter string, want ...string) {
	eventually(a.t, "the retained messages of "+filter, func(ctx context.Context) error {
		got, err := a.retained(ctx, filter)
		if err == nil && !slices.Equal(got, want) {
			err = fmt.Errorf("got %q, want %q", got, want)
		}
		return err
	})
}

// retained returns the retained messages of a filter as "TOPIC PAYLOAD", sorted.
func (a *application) retained(ctx context.Context, filter string) (got []string, err error) {
	c, messages := a.connect(), make(chan paho.Message, 1000)
	defer c.Disconnect(0)
	await(a.t, c.SubscribeMultiple(map[string]byte{filter: 0, "end": 0}, func(_ paho.Client, m paho.Message) {
		messages <- m
	}))
	await(a.t, c.Publish("end", 1, false, ""))

	for ended := false; !ended; {
		select {
		case m := <-messages:
			if ended = m.Topic() == "end"; m.Retained() {
				got = append(got, m.Topic()+" "+string(m.Payload()))
			}
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	slices.Sort(got)
	return got, nil
}
