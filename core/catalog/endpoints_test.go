package catalog

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"signalbox/core/fsm"
	"signalbox/engine"
	"signalbox/sinks"
	"signalbox/sinks/commands"
)

// namedEndpoint is as much of an endpoint as a plan needs.
type namedEndpoint struct {
	sinks.Endpoint
	name    string
	columns []string
}

func (e namedEndpoint) Name() string                     { return e.name }
func (e namedEndpoint) Columns() []string                { return e.columns }
func (namedEndpoint) Selection() ([]string, bool)        { return nil, false }
func (namedEndpoint) RowsPerRequest(*sinks.Table) int    { return 1 }
func (namedEndpoint) Linger([]sinks.Batch) time.Duration { return 0 }

const (
	keyedAir = `CREATE STREAM air (time TIMESTAMP, site STRING, room STRING, kind STRING, co2 DOUBLE, parts ARRAY<DOUBLE>)
		OPTIONS (key 'site, room');`
	fromAir  = " FROM STREAM air WATERMARK time DELAY OF INTERVAL 1 SECOND "
	asPoints = "endpoint 'influx', endpoint_format 'line_protocol'"
	readings = "SELECT time, site, room, co2 FROM STREAM air"
	hourly   = "SELECT window.start AS start, window.end AS until, kind, avg(co2) AS co2" + fromAir + "GROUP BY kind, window(time, '1 hour')"
	newest   = "SELECT site, room, max(time) AS time, max_by(co2, time) AS co2 FROM STREAM air GROUP BY site, room"
)

// declareFor applies one table to a new cluster, and returns it with its warnings, or with the error.
func declareFor(t *testing.T, level int, options, query string) (table engine.TableInfo, said string) {
	c, cat := newCluster(t)
	cat.Level = c.Level
	cat.Sinks = []sinks.Sink{broker{}, namedEndpoint{name: "influx"}, namedEndpoint{name: "erp", columns: []string{"Room"}}}
	if _, err := cat.submit(t.Context(), fsm.RaiseItem(level)); err != nil {
		t.Fatal(err)
	}

	script := fmt.Sprintf("%s CREATE STREAMING TABLE a OPTIONS (%s) AS %s", keyedAir, options, query)
	answer, err := cat.Apply(t.Context(), Request{Files: []File{Text("a.sql", script)}})
	if err != nil {
		return table, "error: " + err.Error()
	}
	for _, s := range answer.Steps {
		said += fmt.Sprint(s.Warning, s.Storage)
	}
	tables := cat.State.Tables()
	return tables[len(tables)-1], said
}

// TestPoints pins the time and tags of line protocol. Once a level is released, these must not change: see ddl.Point.
// Users have these points in their databases: a change of the rules for shapes must not change an expectation.
func TestPoints(t *testing.T) {
	for _, c := range []struct {
		options, query, point string
		isAmbiguous           bool
	}{
		{"", readings, "time [room site]", false},
		{"", hourly, "start [kind]", false},
		{"", "SELECT window, site, room, avg(co2) AS co2" + fromAir + "GROUP BY site, room, window(time, '1 hour')", "window [room site]", false},
		{", mode 'update'", "SELECT to_date(time) AS day, kind, count(*) AS n" + fromAir + "GROUP BY 1, 2", "day [kind]", false},
		{", mode 'update'", newest, "time [room site]", false},
		{"", readings + " QUALIFY row_number() OVER (PARTITION BY site, room ORDER BY time DESC) = 1", "time [room site]", false},
		{"", "SELECT time AS at, site AS place, room, co2 FROM STREAM air", "at [place room]", false},
		{"", "SELECT window.end AS until, kind, avg(co2) AS co2" + fromAir + "GROUP BY kind, window(time, '1 hour')", "until [kind]", false},
		{"", "SELECT session_window.start AS start, session_window.end AS until, site, room, count(*) AS n" + fromAir +
			"GROUP BY site, room, session_window(time, '1 minute')", "start [room site]", false},
		{"", "SELECT time, site, room, co2 - lag(co2) OVER (PARTITION BY site, room ORDER BY time) AS rise FROM STREAM air",
			"time [room site]", false},
		{"", "SELECT time, room, co2 FROM STREAM air", "time [room]", true},
		{"", "SELECT time, co2 FROM STREAM air", "time []", true},
		{"", "SELECT time, site, room, explode(parts) AS part FROM STREAM air", "time [room site]", true},
		{"", readings + " UNION ALL " + readings, "time [room site]", true},
		{"", "SELECT window.start AS start, avg(co2) AS co2" + fromAir + "GROUP BY kind, window(time, '1 hour')", "start []", true},
		{", endpoint_tags 'site'", readings, "time [site]", true},
		{", endpoint_tags 'until'", hourly, "start [until]", true},
		{", endpoint_tags 'site, Room, pos'", "SELECT time, site, room, posexplode(parts) FROM STREAM air", "time [pos room site]", false},
	} {
		table, said := declareFor(t, engine.Level, asPoints+c.options, c.query)
		point := fmt.Sprint(table.Point.Time, " ", table.Point.Tags)
		if c.isAmbiguous && c.options == "" { // refused
			_, listed, _ := strings.Cut(said, "error: table a: its time and tags (")
			listed, _, _ = strings.Cut(listed, ")")
			columns := strings.Split(listed, ", ")
			point = fmt.Sprint(columns[0], " ", columns[1:])
		}
		if point != c.point || strings.Contains(said, "endpoint_tags") != c.isAmbiguous {
			t.Errorf("%s%s: got %s, want %s; %s", c.query, c.options, point, c.point, said)
		}
	}
}

func TestThePlanWarnsOfRetractionsThatCannotBeSent(t *testing.T) {
	const sessions = "SELECT session_window.start AS start, room, count(*) AS n" + fromAir + "GROUP BY room, session_window(time, '1 minute')"
	for _, c := range []struct {
		options, query string
		warns          bool
	}{
		{asPoints, readings + " WHERE co2 > 1", false},
		{asPoints + ", mode 'update'", hourly, false},
		{asPoints + ", mode 'update'", newest, false},
		{asPoints, readings + " QUALIFY row_number() OVER (PARTITION BY site, room ORDER BY time DESC) = 1", false},
		{asPoints + ", allowed_lateness '0 seconds'", hourly + " HAVING avg(co2) > 1", false},
		{asPoints + ", mode 'update'", hourly + " HAVING avg(co2) > 1", true},
		{asPoints + ", mode 'update', state_ttl '1 day'", newest, true},
		{asPoints + ", allowed_lateness '1 hour'", sessions, true},
		{"endpoint 'erp', payload 'co2', endpoint_late 'false', mode 'update'", newest + " HAVING max_by(co2, time) > 1", true},
		{"endpoint 'erp', mode 'update'", newest + " HAVING max_by(co2, time) > 1", false},
	} {
		_, said := declareFor(t, engine.Level, c.options, c.query)
		if strings.HasPrefix(said, "error") || strings.Contains(said, "can retract rows") != c.warns {
			t.Errorf("%s, %s: %s", c.options, c.query, said)
		}
	}
}

func TestApplyChecksEndpoints(t *testing.T) {
	for _, c := range []struct{ options, query, want string }{
		{"endpoint 'ERP'", readings, "signalbox sinks sync erp --table a"},
		{"endpoint 'epr'", readings, "error: table a: there is no endpoint epr: add it to endpoints in core.yaml of every node. This node has: influx, erp"},
		{asPoints, readings, "the timestamp of its points is time; their tags: room, site"},
		{"endpoint 'mqtt'", readings, "the name of another sink"},
		{"endpoint 'https://example.org'", readings, "one of the endpoints in core.yaml"},
		{"endpoint 'erp'", hourly, "error: table a: the URL of the endpoint erp has {Room}"},
		{"endpoint 'erp', endpoint_format 'xml'", readings, "endpoint_format is json,"},
		{"endpoint_format 'json'", readings, "needs the option endpoint"},
		{"endpoint 'erp', endpoint_tags 'room'", readings, "needs endpoint_format 'line_protocol'"},
		{"endpoint 'erp', endpoint_max_age '1 minute'", readings, "needs the option payload"},
		{"endpoint 'erp', payload 'room', endpoint_max_age '1 minute'", "SELECT room FROM STREAM air", "endpoint_max_age needs the event time"},
		{asPoints, "SELECT room, co2 FROM STREAM air", "needs the time of each row"},
		{asPoints, "SELECT time, site, room FROM STREAM air", "needs a field"},
		{asPoints + ", endpoint_tags 'time'", readings, "is the timestamp"},
		{asPoints, strings.Replace(hourly, "AS until", "AS time", 1), "called time"},
		{"endpoint 'erp', mode 'update'", "SELECT kind, max(room) AS room FROM STREAM air GROUP BY kind", "error: table a: `Room` is in the URL"},
		{asPoints, "SELECT time, upper(site) AS site, room, co2 FROM STREAM air", "error: table a: its time and tags"},
	} {
		if _, said := declareFor(t, engine.Level, c.options, c.query); !strings.Contains(said, c.want) {
			t.Errorf("%s: got %q, want %q", c.options, said, c.want)
		}
	}

	if _, said := declareFor(t, 8, "endpoint 'erp'", readings); !strings.Contains(said, "needs feature level 9") {
		t.Errorf("at level 8: %s", said)
	}
}

func TestATableMustSayWhatThePayloadsOfSeveralDevicesAre(t *testing.T) {
	const perRoom = "SELECT window.end AS time, room, avg(co2) AS co2" + fromAir + "GROUP BY room, window(time, '1 minute')"
	for _, c := range []struct{ options, query, needs string }{
		{"endpoint 'influx'", readings, "endpoint_late"},
		{"endpoint 'erp'", readings, "endpoint_late"}, // its URL has the room, but not the site
		{"endpoint 'influx'", "SELECT time, co2 FROM STREAM air", "endpoint_late"},
		{"endpoint 'influx'", perRoom, "endpoint_late"},
		{"endpoint 'influx', endpoint_late 'true'", readings, ""},
		{"endpoint 'influx', endpoint_late 'false'", readings, ""},
		{"endpoint 'erp'", perRoom, ""},

		{"mqtt_topic 'all'", newest, "mqtt_late"},
		{"mqtt_topic 'to/{room}'", "SELECT time, room, co2 FROM STREAM air", "mqtt_late"},
		{"mqtt_topic 'all', endpoint 'influx', endpoint_late 'true'", readings, "mqtt_late"},
		{"mqtt_topic 'all', mqtt_late 'false'", readings, ""},
		{"mqtt_topic 'to/{site}/{Room}'", readings, ""},
		{"mqtt_topic 'to/{site}/{room}'", newest, ""},
		{"mqtt_topic 'all'", "SELECT max(co2) AS co2 FROM STREAM air", ""},
		{"mqtt_topic 'all'", "SELECT window.end AS time, max(co2) AS co2" + fromAir + "GROUP BY window(time, '1 minute')", ""},
	} {
		_, said := declareFor(t, engine.Level, c.options+", payload 'co2'", c.query)
		isRefused := strings.HasPrefix(said, "error")
		if isRefused != (c.needs != "") || !strings.Contains(said, c.needs) {
			t.Errorf("%s, %s: %s", c.options, c.query, said)
		}
	}
}

func TestUnsentCommandsBelongToOneSink(t *testing.T) {
	c, cat := newCluster(t)
	cat.Level = c.Level
	both := []commands.Unsent{{Topic: "erp#a", Table: "fans", Sent: 1}, {Topic: "to/a", Table: "fans", Sent: 1}}
	for _, item := range []fsm.Item{
		fsm.RaiseItem(engine.Level),
		fsm.UnsentItem(fsm.UnsentChange{Added: both}),
		fsm.UnsentItem(fsm.UnsentChange{Requested: []string{"fans"}}),
	} {
		if _, err := cat.submit(t.Context(), item); err != nil {
			t.Fatal(err)
		}
	}
	if unsent := c.Unsent(); unsent["erp#a"].Requested || !unsent["to/a"].Requested {
		t.Errorf("after a sync of mqtt: %v", unsent)
	}

	if _, err := cat.submit(t.Context(), fsm.UnsentItem(fsm.UnsentChange{Dismiss: true, Endpoint: "erp"})); err != nil {
		t.Fatal(err)
	}
	if _, isKept := c.Unsent()["to/a"]; !isKept || len(c.Unsent()) != 1 {
		t.Errorf("after dismissing erp: %v", c.Unsent())
	}
}

func TestTheGuideToEndpointsAppliesWithoutWarnings(t *testing.T) {
	guide, err := os.ReadFile("../../docs/endpoints.md")
	if err != nil {
		t.Fatal(err)
	}
	var script string
	for _, block := range regexp.MustCompile("(?s)```sql\n(.*?)```").FindAllSubmatch(guide, -1) {
		script += string(block[1])
	}

	c, cat := newCluster(t)
	cat.Level = c.Level
	cat.Sinks = []sinks.Sink{namedEndpoint{name: "erp", columns: []string{"van"}}, namedEndpoint{name: "influx"},
		namedEndpoint{name: "lorawan", columns: []string{"van"}}}
	if _, err := cat.submit(t.Context(), fsm.RaiseItem(engine.Level)); err != nil {
		t.Fatal(err)
	}

	answer, err := cat.Apply(t.Context(), Request{Files: []File{Text("guide.sql", script)}})
	if err != nil || len(answer.Steps) != 4 {
		t.Fatalf("%+v, %v", answer, err)
	}
	for _, step := range answer.Steps {
		if step.Warning != "" && !strings.HasPrefix(step.Warning, "without results.db") { // which this node lacks
			t.Errorf("%s: %s", step.Name, step.Warning)
		}
	}
}
