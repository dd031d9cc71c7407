package core_test

import (
	"bufio"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/getkin/kin-openapi/openapi3"

	"signalbox/core"
	"signalbox/core/api"
	"signalbox/core/auth/sso/ssotest"
	"signalbox/core/catalog"
	"signalbox/core/client"
	"signalbox/core/client/admin"
	"signalbox/edge/wire"
	"signalbox/internal/certs"
)

// described calls a node, and checks each request and response against the OpenAPI document that the node serves.
type described struct {
	t           *testing.T
	doc         *openapi3.T
	web         *http.Client
	base, token string
	succeeded   map[string]bool // by operationId
}

func (d *described) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d *described) open(what, kind, body string) *http.Response {
	method, path, _ := strings.Cut(what, " ")
	req, err := http.NewRequestWithContext(d.t.Context(), method, d.base+path, strings.NewReader(body))
	d.must(err)
	req.Header.Set("Content-Type", kind)
	if d.token != "" {
		req.Header.Set("Authorization", "Bearer "+d.token)
	}
	res, err := d.web.Do(req)
	d.must(err)
	d.t.Cleanup(func() { res.Body.Close() })
	return res
}

func (d *described) load() {
	var err error
	d.doc, err = openapi3.NewLoader().LoadFromIoReader(d.open("GET "+api.OpenAPIPath, "", "").Body)
	d.must(err)
	d.must(d.doc.Validate(d.t.Context()))
	for _, s := range d.doc.Components.Schemas { // clients must tolerate fields that are not described; this test must not
		s.Value.AdditionalProperties.Has = new(bool)
	}
}

func (d *described) fitsSchema(what string, schema *openapi3.SchemaRef, text string) (fields map[string]any) {
	d.t.Helper()
	var v any
	d.must(json.Unmarshal([]byte(text), &v))
	if err := schema.Value.VisitJSON(v); err != nil {
		d.t.Errorf("%s: %v", what, err)
	}
	fields, _ = v.(map[string]any)
	return fields
}

func (d *described) fits(what string, content openapi3.Content, kind, text string) map[string]any {
	d.t.Helper()
	if kind, _, _ = mime.ParseMediaType(kind); content[kind] == nil {
		d.t.Errorf("%s: %q is not described", what, kind)
	} else if kind == "application/json" {
		return d.fitsSchema(what, content[kind].Schema, text)
	}
	return nil
}

func (d *described) call(status int, what, kind, body string) map[string]any {
	d.t.Helper()
	res := d.open(what, kind, body)
	text, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != status {
		d.t.Fatalf("%s: %s %s %v", what, res.Status, text, err)
	}
	op := d.doc.Paths.Value(res.Request.URL.Path).GetOperation(res.Request.Method)
	for name := range res.Request.URL.Query() {
		if op.Parameters.GetByInAndName("query", name) == nil {
			d.t.Errorf("%s: the parameter %s is not described", what, name)
		}
	}
	if body != "" {
		d.fits(what, op.RequestBody.Value.Content, kind, body)
	}
	d.succeeded[op.OperationID] = d.succeeded[op.OperationID] || status == http.StatusOK
	response := cmp.Or(op.Responses.Status(status), op.Responses.Default()).Value
	return d.fits(what, response.Content, res.Header.Get("Content-Type"), string(text))
}

func (d *described) get(paths ...string) {
	d.t.Helper()
	for _, path := range paths {
		d.call(http.StatusOK, "GET "+path, "", "")
	}
}

func (d *described) post(path, format string, args ...any) map[string]any {
	d.t.Helper()
	return d.call(http.StatusOK, "POST "+path, "application/json", fmt.Sprintf(format, args...))
}

// event reads up to the next event of a kind.
func (d *described) event(events *bufio.Scanner, kind, schema string) {
	d.t.Helper()
	for events.Scan() {
		if events.Text() == "event: "+kind && events.Scan() {
			d.fitsSchema(kind, d.doc.Components.Schemas[schema], strings.TrimPrefix(events.Text(), "data: "))
			d.succeeded["events"] = true
			return
		}
	}
	d.t.Fatalf("no %s event: %v", kind, events.Err())
}

// A new response field needs no change here. A new route needs an entry in core/api/openapi.yaml and one call below.
func TestResponsesMatchOpenAPI(t *testing.T) {
	d := &described{t: t, web: &http.Client{Timeout: patience}, succeeded: map[string]bool{}}
	d.dataRoutes()
	d.sinkRoutes()
	d.accessRoutes()
	for path, item := range d.doc.Paths.Map() {
		for method, op := range item.Operations() {
			if id := op.OperationID; !d.succeeded[id] && id != "connectAgent" && id != "webUI" { // a WebSocket; static files
				t.Errorf("%s %s was not called", method, path)
			}
		}
	}
}

func (d *described) dataRoutes() {
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "[]") }))
	defer hook.Close()
	c := newCluster(d.t, 1, func(cfg *core.Config) { cfg.Sources = core.Sources{{Name: "erp", URL: hook.URL}} })
	m := c.leader()
	d.base = "http://" + m.cfg.Listen
	d.load()
	c.apply(m, "p.sql", pipeline+"CREATE STREAMING TABLE vehicle_positions AS SELECT bus AS vehicle_id, time "+
		"FROM STREAM bus QUALIFY row_number() OVER (PARTITION BY bus ORDER BY time DESC) = 1")
	events := bufio.NewScanner(d.open("GET /v1/events?table=vehicle_positions", "", "").Body)
	form, kind, err := api.EncodeApply(catalog.Request{Files: []catalog.File{catalog.Text("rules.yaml",
		"groups: [{name: g, rules: [{alert: Full, from: bus, by: [bus], expr: passengers >= 1}]}]\n"+
			"receivers: [{name: hook, url: '"+hook.URL+"'}]")}})
	d.must(err)
	d.call(http.StatusOK, "POST /v1/apply", kind, string(form))
	d.event(events, "reload", "ReloadEvent")
	a := &agent{t: d.t, name: "bus1", install: [16]byte{1}, addrs: c.addrs()}
	a.seal("bus", 10, time.Now().UnixMilli()-10)
	d.must(a.run(d.t.Context()))
	d.event(events, "change", "ChangeEvent")
	d.event(events, "alert", "AlertTransition")

	d.post("/v1/alerts", `{"do": "silence", "match": ["alertname=Full"], "for": "1h"}`)
	_, err = admin.New(d.base).Act(d.t.Context(), api.Action{Do: "ack", Match: []string{"alertname=Full"}})
	d.must(err)
	rows, err := admin.New(d.base).QueryParams(d.t.Context(), "SELECT * FROM vehicle_positions WHERE vehicle_id = ?", "bus1")
	if err != nil || len(rows.Rows) != 1 {
		d.t.Errorf("%v, %v", rows, err)
	}
	d.post("/v1/query", `{"query": "SELECT *, :x FROM bus", "params": {"x": null}}`)
	d.post("/v1/receivers/test", `{"name": "hook"}`)
	const query = "/v1/query?q=SELECT+*+FROM+bus"
	d.get(query+"&age=1", query+"&format=csv", query+"&format=svg&width=400&theme=dark", "/v1/status", "/v1/tables",
		"/v1/export?table=bus&from=1h&format=parquet", "/v1/documents?kind=receiver", "/v1/alerts", "/v1/receivers",
		"/v1/filters", "/gtfs-rt/vehicle-positions.pb", api.OpenAPIPath, "/metrics", "/healthz", "/readyz")
	d.call(http.StatusBadRequest, "GET /v1/query?q=SELEC", "", "")
	d.call(http.StatusNotFound, "GET /v1/events?table=laod", "", "")
	d.post("/v1/backup", "")
	d.post("/v1/debug", "")
	d.post("/v1/cluster", `{"do": "transfer", "node": "n0"}`)
	d.post("/v1/retire", `{"stream": "bus", "key": {"bus": "bus1"}}`)
	d.post("/v1/agents/park", `{"agent": "bus1"}`)
	d.post("/v1/agents/retire", `{"agent": "bus1"}`)
	c.apply(m, "limits.sql", "CREATE TABLE limits (bus STRING, most INT) OPTIONS (key 'bus', editable 'true')")
	d.post("/v1/rows", `{"table": "limits", "key": {"bus": "bus1"}, "set": {"most": 60}, "old": {"most": null}}`)
	form, kind, err = api.EncodeRowLoad(api.RowLoad{Table: "limits", File: catalog.Text("limits.csv", "bus,most\nbus2,50\n")})
	d.must(err)
	d.call(http.StatusOK, "POST /v1/rows/load", kind, string(form))
	c.apply(m, "polled.sql", polledTable("id STRING", "id", "1 day"))
	d.post("/v1/rows/poll", `{"table": "t"}`)
	job, err := m.node.BeginJob(d.t.Context())
	d.must(err)
	d.get("/v1/jobs")
	d.post("/v1/jobs/cancel", `{"id": %d}`, job)
	d.call(http.StatusBadRequest, "POST /v1/jobs/cancel", "application/json", `{"id": 1}`)
	d.post("/v1/refresh", `{"table": "vehicle_positions"}`)
	d.post("/v1/import", `{"do": "plan", "stream": "bus", "from": 1}`)
	d.post("/v1/forget", `{"stream": "bus", "key": {"bus": "bus1"}}`)
	d.event(events, "reload", "ReloadEvent")
}

func (d *described) sinkRoutes() {
	c := databaseCluster(d.t, 1, func(*member) bool { return true })
	m := c.leader()
	d.base = "http://" + m.cfg.Listen
	c.apply(m, "p.sql", copyPipeline)
	d.post("/v1/sinks/sync", `{"sink": "leader", "tables": ["copy", "alerts"], "from": "1 day ago"}`)
	d.post("/v1/sinks/dismiss", `{"sink": "leader"}`)
	d.call(http.StatusNotFound, "POST /v1/sinks/sync", "application/json", `{"sink": "leader", "tables": ["typo"]}`)
	d.call(http.StatusBadRequest, "POST /v1/sinks/sync", "application/json", `{"sink": "sqlite"}`)
}

func (d *described) accessRoutes() {
	ca, c := newAuthority(d.t), newCluster(d.t, 0, nil)
	m := c.member("n0")
	ca.node(m.cfg.DataDir, "n0", "127.0.0.1")
	provider := ssotest.Start(d.t)
	m.cfg.OIDC = provider.Config()
	c.start(m)
	d.web, d.base = ca.as(nil), "https://"+m.cfg.Listen
	c.poll("a ready node", func() bool { status, _ := answerOf(d.t, d.web, d.base+"/readyz"); return status == http.StatusOK })
	d.call(http.StatusUnauthorized, "GET /v1/status", "", "")
	key, err := client.ReadKeyFile(m.cfg.DataDir)
	d.must(err)
	d.token = key.Token
	d.post("/v1/login", `{"token": %q}`, d.post("/v1/tokens", `{"name": "app", "role": "read", "days": 1}`)["token"])
	d.get("/v1/login", "/v1/tokens", wire.CAPath)
	d.web.Jar, err = cookiejar.New(nil)
	d.must(err)
	d.post("/v1/login/oidc/finish", "%s", provider.Authorize(fmt.Sprint(d.post("/v1/login/oidc/start", "")["url"]), nil))
	d.post("/v1/login/renew", "")
	d.post("/v1/logout", "")
	d.post("/v1/tokens/revoke", `{"name": "app"}`)
	d.post("/v1/agents/revoke", `{"agent": "bus2"}`)

	code, err := base64.RawURLEncoding.DecodeString(fmt.Sprint(d.post("/v1/agents/invite", `{"agent": "bus1"}`)["code"]))
	d.must(err)
	var invitation wire.Invitation
	d.must(json.Unmarshal(code, &invitation))
	private, request, err := certs.NewRequest()
	d.must(err)
	made := d.post(wire.EnrollPath, `{"token": %q, "request": %q}`, invitation.Token, request)
	d.web, d.token = ca.as(fmt.Append(private, made["certificate"])), ""
	d.post(wire.RenewPath, `{"request": %q}`, request)
}
