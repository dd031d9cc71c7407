package core_test

import (
	"archive/zip"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"signalbox/cmd/config"
	"signalbox/core"
	"signalbox/core/fsm"
	devservices "signalbox/deploy/dev"
	"signalbox/sinks"
	"signalbox/sinks/endpoint"
)

// logRecorder keeps what the nodes of a cluster log.
type logRecorder struct {
	testing.TB
	mu   sync.Mutex
	text strings.Builder
}

func (l *logRecorder) Logf(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	fmt.Fprintf(&l.text, format, args...)
}

func (l *logRecorder) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// echoRequest refuses a request and quotes all of it. For a path with /moved it redirects instead.
func echoRequest(w http.ResponseWriter, r *http.Request) {
	if strings.Contains(r.URL.Path, "/moved") {
		w.Header().Set("Location", "http://%zz"+r.URL.RequestURI())
		w.WriteHeader(http.StatusFound)
		return
	}
	user, password, _ := r.BasicAuth()
	http.Error(w, fmt.Sprintln(r.URL, user, password, r.Header["X-Key"]), http.StatusForbidden)
}

// newNodeWithSecrets starts a node whose receivers, endpoints and sources have the marker wherever a secret can be, and
// waits until all of them have failed. It returns the names of the receivers.
func newNodeWithSecrets(t *testing.T, log *logRecorder) (n depotNode, receivers []string) {
	echo := httptest.NewServer(http.HandlerFunc(echoRequest))
	t.Cleanup(echo.Close)
	plant := func(text string) string { return strings.ReplaceAll(text, "$", marker) }
	open, closed := echo.Listener.Addr().String(), devservices.FreeAddress(t)
	urls := map[string]string{
		"echo":   plant("http://$user@" + open + "/a/$path?k=$query"),
		"moved":  plant("http://$user@" + open + "/moved/$path?k=$query"),
		"closed": plant("http://$user@" + closed + "/a/$path?k=$query"),
	}
	headers := map[string]string{"X-Key": plant("Key $header")}

	const polled = "CREATE TABLE from_%[1]s (id STRING) OPTIONS (key 'id', source '%[1]s', every '1 day'%s);"
	script := keyedBus + "CREATE TABLE vehicles (bus STRING, depot STRING);" + fmt.Sprintf(polled, "erp", ", query 'SELECT 1'")
	sources := core.Sources{{Name: "erp", URL: plant("postgres://$user:$password@" + closed + "/$database")}}
	var endpoints []endpoint.Options
	documents := plant("receivers:\n" +
		"  - {name: phone, wait: 0s, url: 'ntfy://" + open + "/$topic?scheme=http'}\n" +
		"  - {name: broker, topic: alerts, url: 'ws://$user@" + closed + "/$path'}\n" +
		"  - {name: mail, wait: 0s, url: 'smtp://" + closed + "/?from=a@example.com&to=$1@example.com,$2@example.com'}\n")
	receivers = []string{"phone", "broker", "mail"}
	for name, url := range urls {
		sources = append(sources, core.Sources{{Name: name, URL: url, Headers: headers}}...)
		endpoints = append(endpoints, endpoint.Options{Name: name, URL: url, Headers: headers})
		script += fmt.Sprintf(polled, name, "")
		script += fmt.Sprintf("CREATE STREAMING TABLE to_%[1]s OPTIONS (endpoint '%[1]s') AS SELECT * FROM STREAM bus;", name)
		documents += fmt.Sprintf("  - {name: %s, wait: 0s, url: '%s', headers: {X-Key: %s}}\n", name, url, headers["X-Key"])
		receivers = append(receivers, name)
	}
	documents += "groups: [{name: g, rules: [{alert: Any, from: bus, by: [bus], expr: passengers >= 0}]}]\n" +
		"scopes: [{name: depot, members: {table: vehicles, by: depot, key: bus}, rows: {bus: bus}}]\n"

	c := &cluster{t: log, tune: func(cfg *core.Config) { cfg.Sources = sources }}
	c.withSinks = func(m *member) []sinks.Sink {
		all := []sinks.Sink{openStore(t, m)}
		for _, o := range endpoints {
			s, err := endpoint.Open(config.Fill(o))
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, s)
		}
		return all
	}
	c.begin(1)
	m := c.leader()
	c.apply(m, "tables.sql", script)
	c.apply(m, "documents.yaml", documents)
	a := &agent{t: t, name: "bus1", install: [16]byte{1}, addrs: c.addrs()}
	a.report(1, time.Now().UnixMilli())

	d := &described{t: t, web: &http.Client{Timeout: patience}, base: "http://" + m.cfg.Listen, succeeded: map[string]bool{}}
	d.load()
	n = depotNode{c, d}
	for code, want := range map[string]int{"receiver_failing": len(receivers), "sink_failing": len(endpoints), "source_failing": len(sources)} {
		c.poll(code, func() bool {
			answer, _ := n.ask("", queryOf("SELECT count(*) AS n FROM `$conditions` WHERE code = '"+code+"'", "&format=csv"), "")
			return answer == fmt.Sprintf("200 n\n%d\n", want)
		})
	}
	return n, receivers
}

func TestOnlyAdminsSeeSecrets(t *testing.T) {
	log := &logRecorder{TB: t}
	n, receivers := newNodeWithSecrets(t, log)
	check := func(where, text string) {
		t.Helper()
		if at := strings.Index(text, marker); at >= 0 {
			t.Errorf("%s has a secret: …%.400s", where, text[max(0, at-200):])
		}
	}

	queries := []string{"SHOW CREATE TABLE from_echo", "SHOW CREATE TABLE to_echo", "DESCRIBE to_echo",
		"SELECT * FROM `$declarations`", "SELECT CAST(text AS INT) FROM `$declarations` WHERE kind = 'receiver'"}
	for _, table := range fsm.SystemSchemas() {
		queries = append(queries, "SELECT * FROM `"+table.Schema.Name+"`")
	}
	declarations := []string{"GET /v1/documents?kind=receiver&age=60",
		queryOf("SELECT * FROM `$declarations`", "&age=60"), queryOf("SELECT * FROM `$declarations`", "&filter=depot:north")}

	// The admin asks first, which also fills the caches.
	adminToken := n.described.post("/v1/tokens", `{"name": "boss", "role": "admin"}`)["token"].(string)
	for _, what := range declarations {
		if answer, _ := n.ask(adminToken, what, ""); !strings.Contains(answer, marker+"header") {
			t.Errorf("an admin lacks the secrets in %s: %.400s", what, answer)
		}
	}
	if text := queryOverPostgres(t, n, adminToken, []string{"SELECT * FROM `$declarations`"}); !strings.Contains(text, marker) {
		t.Errorf("an admin lacks the secrets on the PostgreSQL port: %.400s", text)
	}

	for i, role := range []string{"operate", "read", "scope:depot=north"} {
		n.token = adminToken
		token := n.described.post("/v1/tokens", `{"name": "t%d", "role": %q}`, i, role)["token"].(string)
		ask := func(what, body string) string {
			t.Helper()
			answer, headers := n.ask(token, what, body)
			check(role+": "+what+" "+body, answer+headers)
			return answer
		}

		for path, item := range n.doc.Paths.Map() {
			for method := range item.Operations() {
				if path != "/v1/events" { // it never ends, and has only rows and alerts
					ask(method+" "+path, "")
				}
			}
		}
		for _, what := range declarations {
			if answer := ask(what, ""); i < 2 && !strings.Contains(answer, "X-Key") {
				t.Errorf("%s does not see the receivers in %s: %.400s", role, what, answer)
			}
		}
		for _, sql := range queries {
			ask(queryOf(sql, ""), "")
		}
		check(role+": the PostgreSQL port", queryOverPostgres(t, n, token, queries))

		for _, name := range slices.Concat(receivers, []string{"erp"}) {
			ask("POST /v1/receivers/test", `{"name": "`+name+`"}`)
			ask("POST /v1/rows/poll", `{"table": "from_`+name+`"}`)
		}
	}

	answer, _ := n.ask(adminToken, "POST /v1/debug", "")
	bundle := strings.NewReader(strings.TrimPrefix(answer, "200 "))
	archive, err := zip.NewReader(bundle, bundle.Size())
	n.must(err)
	for _, f := range archive.File {
		content, err := f.Open()
		n.must(err)
		text, err := io.ReadAll(content)
		n.must(err)
		check("the debug bundle's "+f.Name, string(text))
	}

	check("the log", log.String())
	if !strings.Contains(log.String(), "403 Forbidden") {
		t.Errorf("the log lacks the failures: %s", log)
	}
}

// queryOverPostgres returns all values and errors that some queries give on the PostgreSQL port.
func queryOverPostgres(t *testing.T, n depotNode, token string, queries []string) string {
	conn, err := pgconn.Connect(t.Context(), "postgres://any:"+token+"@"+n.members[0].cfg.Listen+"/any?sslmode=disable")
	n.must(err)
	defer conn.Close(t.Context())

	var text strings.Builder
	for _, sql := range queries {
		results, err := conn.Exec(t.Context(), strings.ReplaceAll(sql, "`", `"`)).ReadAll()
		fmt.Fprintln(&text, err)
		for _, result := range results {
			fmt.Fprintf(&text, "%s\n", result.Rows)
		}
	}
	return text.String()
}
