package core_test

import (
	"fmt"
	"io"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/core/fsm"
	"signalbox/sinks"
	"signalbox/sinks/sqlite"
)

// marker is in everything that the depot north must not see.
const marker = "zzsecret"

const depotTables = `CREATE STREAM bus (time TIMESTAMP, bus STRING, passengers BIGINT) OPTIONS (key 'bus');
CREATE TABLE vehicles (bus STRING, depot STRING);
CREATE TABLE routes (route STRING);
CREATE STREAMING TABLE copied AS SELECT * FROM STREAM bus;
CREATE STREAMING TABLE yearly AS SELECT window.start AS start, bus, sum(passengers) AS p
FROM STREAM bus WATERMARK time DELAY OF INTERVAL 1 HOUR GROUP BY window(time, '365 days'), bus;
CREATE STREAMING TABLE vehicle_positions AS SELECT bus AS vehicle_id, max(time) AS time FROM STREAM bus
WHERE bus <> 'zzsecret0' GROUP BY bus;
CREATE STREAMING TABLE totalzzsecret AS SELECT max(bus) AS bus FROM STREAM bus;`

const depotDocuments = `
groups:
  - name: capacity
    rules:
      - {alert: Full, from: bus b, by: [b.bus], expr: passengers >= 1}
      - {alert: Relabeled_zzsecret, from: bus, by: [bus], expr: passengers >= 1, labels: {bus: n1}}
      - {alert: Any_zzsecret, from: bus, expr: passengers >= 1, labels: {bus: n1}}
  - {name: zzsecret, rules: [{alert: Full, from: bus, by: [bus], expr: passengers >= 1}]}
scopes:
  - name: depot
    members: {table: vehicles, by: depot, key: bus}
    rows: {bus: bus, copied: bus, yearly: bus, vehicle_positions: vehicle_id}
    whole: [routes]
    alerts: {capacity: bus}
    pages: [main]
  - {name: owner, members: {table: vehicles, by: depot, key: bus}, rows: {bus: bus}}
page:
  title: Buses
  filters: [depot, owner]
  variables: [{name: own, query: SELECT bus FROM copied}, {name: total, query: SELECT bus FROM totalzzsecret}]
  figures:
    - {title: All, query: SELECT bus FROM totalzzsecret}
    - {title: Own, query: SELECT count(*) FROM copied, sparkline: "SELECT :to, 1 FROM totalzzsecret"}
    - {title: Chosen, query: "SELECT bus FROM totalzzsecret WHERE bus = :own"}
    - {title: zzsecret, query: "SELECT :total"}
---
page: {name: other, title: zzsecret}
`

const depotMembers = "bus,depot\nn1,north\nshared,north\nshared,zzsecret\nzzsecret1,zzsecret\n,north\n"

// scopedRoutes are those that need a role and admit a scope, with the requests that the test makes of each.
var scopedRoutes = map[string][]string{
	"GET /v1/query":     {"q=SELECT+*+FROM+bus&age=60", "q=SELECT+*+FROM+bus&from=1h&filter=depot:north"},
	"POST /v1/query":    {""},
	"GET /v1/export":    {"table=bus", "table=copied&format=jsonl", "table=yearly$open", "table=alerts_history"},
	"GET /v1/tables":    {"age=60"},
	"GET /v1/documents": {"kind=page&age=60", "kind=scope", "kind=receiver", "kind=agent+config"},
	"GET /v1/filters":   {"age=60"},
	"GET /v1/alerts":    {"age=60"},

	"GET /gtfs-rt/vehicle-positions.pb": {"age=60", "format=json"},
	"GET /v1/openapi.json":              {""},
	"POST /v1/login/renew":              {""},
}

// scopedQueries must give what a node gives that has only the depot's buses.
var scopedQueries = []string{
	"SELECT * FROM bus ORDER BY ALL", "SELECT count(*) FROM bus", "SELECT max(time) FROM bus",
	"SELECT * FROM bus ORDER BY time DESC LIMIT 3", "SELECT time, bus, passengers FROM STREAM bus ORDER BY ALL",
	"SELECT * FROM copied ORDER BY ALL", "SELECT count(*) FROM COPIED", "SELECT max(time) FROM copied",
	"SELECT count(*) FROM `copied$history`", "SELECT * FROM `yearly$open` ORDER BY ALL", "SELECT * FROM routes",
	"SELECT count(*) FROM bus a JOIN copied b USING (passengers) WHERE a.bus IN (SELECT bus FROM bus)",
	"WITH bus AS (SELECT * FROM vehicle_positions) SELECT * FROM bus ORDER BY ALL",
	"SELECT CAST(bus AS INT) FROM copied WHERE bus > 'shared'", "SELECT CAST(bus AS INT) FROM bus WHERE bus > 'n1'",
	"SELECT CAST(vehicle_id AS INT) FROM vehicle_positions WHERE vehicle_id > 'shared'", "DESCRIBE yearly",
	"SELECT id, labels FROM alerts WHERE rule_group || rule = 'capacityFull' ORDER BY 1",
	"SELECT count(*) FROM `alerts$history` WHERE rule_group || rule = 'capacityFull'",
	"SELECT count(*) FROM alerts_episodes WHERE rule_group || rule = 'capacityFull'",
}

type depotNode struct {
	*cluster
	*described
}

func newDepotNode(t *testing.T, start int64, buses ...string) depotNode {
	c := &cluster{t: t, resultRows: 8, withSinks: func(m *member) []sinks.Sink {
		db, err := sqlite.Open(sqlite.Options{Path: filepath.Join(m.cfg.DataDir, "results.db")})
		if err != nil {
			t.Fatal(err)
		}
		return []sinks.Sink{db}
	}}
	c.begin(1)
	m := c.leader()
	c.apply(m, "tables.sql", depotTables)
	c.apply(m, "routes.csv", "route\nR1\n")
	c.apply(m, "vehicles.csv", depotMembers)
	c.apply(m, "depots.yaml", depotDocuments)
	d := &described{t: t, web: m.asAdmin(), base: "http://" + m.cfg.Listen, succeeded: map[string]bool{}}
	d.load()
	for i, name := range buses {
		a := &agent{t: t, name: name, install: [16]byte{byte(i + 1)}, addrs: c.addrs()}
		a.seal("bus", 10, start+int64(10*i))
		d.must(a.run(t.Context()))
	}
	return depotNode{c, d}
}

// ask returns the status and the body, and all headers.
func (n depotNode) ask(token, what, body string) (answer, headers string) {
	n.token = token
	defer func() { n.token = "" }()
	res := n.open(what, "text/plain", body)
	text, err := io.ReadAll(res.Body)
	n.must(err)
	return fmt.Sprint(res.StatusCode, " ", string(text)), fmt.Sprint(res.Header)
}

func queryOf(sql, more string) string { return "GET /v1/query?q=" + url.QueryEscape(sql) + more }

func TestAScopeSeesOnlyItsDepot(t *testing.T) {
	start := time.Now().UnixMilli()
	own, n := newDepotNode(t, start, "n1", "shared"), newDepotNode(t, start, "n1", "shared", marker+"1", marker+"2")
	token := n.described.post("/v1/tokens", `{"name": "ann", "role": "scope:depot=north"}`)["token"].(string)
	n.described.post("/v1/alerts", `{"do": "silence", "match": ["bus=~n1|zzsecret1"], "for": "1h"}`)
	// scoped asks as an admin first, which warms the cache.
	scoped := func(what, want string) string {
		t.Helper()
		if !strings.HasPrefix(want, "403") {
			n.ask("", what, "SELECT * FROM copied")
		}
		got, headers := n.ask(token, what, "SELECT * FROM copied")
		if strings.Contains(got+headers, marker) && !strings.Contains(what, marker) || !strings.HasPrefix(got, want) {
			t.Errorf("%s: %.400q %s, want %.400q", what, got, headers, want)
		}
		return got
	}
	check := func() {
		t.Helper()
		for path, item := range n.doc.Paths.Map() {
			for method, op := range item.Operations() {
				for _, params := range scopedRoutes[method+" "+path] {
					scoped(method+" "+path+"?"+params, "200")
				}
				if op.Extensions["x-role"] == nil {
					scoped(method+" "+path, "")
				} else if scopedRoutes[method+" "+path] == nil {
					scoped(method+" "+path, "403")
				}
			}
		}
		for _, sql := range scopedQueries {
			for _, format := range []string{"&format=csv&age=60", "&format=parquet", "&format=chart"} {
				want, _ := own.ask("", queryOf(sql, format), "")
				scoped(queryOf(sql, format), want)
				if got, _ := n.ask("", queryOf(sql, format+"&filter=depot:north"), ""); got != want {
					t.Errorf("%s with a filter: %.400q, want %.400q", sql, got, want)
				}
			}
		}
		ofQuery := queryOf("SELECT sort_array(:ids)",
			"&format=csv&params="+url.QueryEscape(`{"ids": {"query": "SELECT bus FROM bus"}}`))
		ownIDs, _ := own.ask("", ofQuery, "")
		if all, _ := n.ask("", ofQuery, ""); all == ownIDs {
			t.Errorf("a parameter's query gives %.400q with and without the other depot", all)
		}
		scoped(ofQuery, ownIDs)
		hidden := []string{"vehicles", "totalzzsecret", "totalzzsecre", "added", "bus$late", "bus$rejected",
			"yearly$windows", "$rejected", "$declarations", "$health"}
		for _, table := range fsm.SystemSchemas() {
			hidden = append(hidden, table.Schema.Name)
		}
		for _, name := range hidden {
			scoped(queryOf("SELECT * FROM `"+name+"`", ""), "40")
			scoped(queryOf("DESCRIBE `"+name+"`", ""), "40")
			scoped("GET /v1/export?table="+url.QueryEscape(name), "40")
		}
		for _, sql := range []string{"SHOW CREATE TABLE vehicle_positions", "EXPLAIN SELECT * FROM STREAM bus",
			"EXPLAIN ANALYZE SELECT * FROM bus"} {
			scoped(queryOf(sql, ""), "400")
		}
		scoped(queryOf("SHOW TABLES", "&format=csv"), "200 name,kind\nbus,stream\ncopied,streaming\nroutes,static\nvehicle_p")
		scoped(queryOf("SELECT count(*) AS n FROM alerts", "&format=csv"), "200 n\n2\n")
		scoped(queryOf("SELECT count(*) AS n FROM bus", "&format=csv&filter=depot:zzsecret"), "200 n\n0\n")
		scoped(queryOf("SELECT 1", "&filter=owner:north"), "404")
		scoped("GET /v1/filters", `200 [{"scope":"depot","values":["north"]}]`)
	}
	check()
	m := n.members[0]
	n.apply(m, "more.sql", "CREATE STREAMING TABLE added AS SELECT * FROM STREAM bus")
	n.stop(m)
	n.start(m)
	n.apply(m, "routes.csv", "route\nR1\n")
	check()

	_, headers := n.ask("", queryOf("SELECT * FROM added, routes", "&filter=depot:north"), "")
	if !strings.Contains(headers, "[Not filtered by depot: added]") {
		t.Error(headers)
	}
	count := queryOf("SELECT count(*) AS n FROM copied", "&format=csv&age=60")
	for _, edit := range [][3]string{
		{"routes.csv", "route\nR1\n", "200 n\n20\n"},
		{"vehicles.csv", "bus,depot\nn1,north\n", "200 n\n10\n"},
		{"renamed.sql", "CREATE TABLE vehicles (bus STRING, garage STRING)", "200 n\n0\n"},
		{"renamed.sql", "CREATE STREAMING TABLE copied AS SELECT time, bus AS id, passengers FROM STREAM bus", "40"},
	} {
		n.apply(m, edit[0], edit[1])
		scoped(count, edit[2])
	}
	n.apply(m, "drop.sql", "DROP SCOPE depot")
	if tables := scoped("GET /v1/tables?age=60", "200"); !slices.Equal(strings.Fields(tables), []string{"200", "[]"}) {
		t.Error(tables)
	}
}
