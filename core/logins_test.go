package core_test

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"signalbox/core"
	"signalbox/core/api"
	"signalbox/core/auth"
	"signalbox/core/auth/sso/ssotest"
	"signalbox/core/client"
	"signalbox/core/client/admin"
	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
	"signalbox/edge/wire"
)

// keyHolder is a transport that sends the admin.key of a data directory with each request that has no token.
type keyHolder struct {
	dataDir string
	next    http.RoundTripper
}

func (k keyHolder) RoundTrip(r *http.Request) (*http.Response, error) {
	if key, err := client.ReadKeyFile(k.dataDir); err == nil && r.Header.Get("Authorization") == "" {
		r = r.Clone(r.Context())
		r.Header.Set("Authorization", "Bearer "+key.Token)
	}
	return k.next.RoundTrip(r)
}

// asAdmin returns a client that the member admits while it starts, and after the cluster has got a login.
func (m *member) asAdmin() *http.Client {
	return &http.Client{Timeout: patience, Transport: keyHolder{m.cfg.DataDir, http.DefaultTransport}}
}

func createToken(t *testing.T, m *member, name string, role auth.Role) *api.Token {
	t.Helper()
	made, err := admin.New(m.cfg.Listen).CreateToken(t.Context(), api.TokenRequest{Name: name, Role: role})
	if err != nil {
		t.Fatal(err)
	}
	return made
}

// statusCode returns the status with which a member answers a request for its status. The token may be empty.
func statusCode(t *testing.T, m *member, token string) int {
	var header []string
	if token != "" {
		header = []string{"Authorization", "Bearer " + token}
	}
	code, _ := answerOf(t, http.DefaultClient, "http://"+m.cfg.Listen+"/v1/status", header...)
	return code
}

// postgresState connects to the PostgreSQL port, and returns the SQLSTATE of the refusal, or "" if a query succeeds.
func postgresState(t *testing.T, m *member, password string) string {
	t.Helper()
	conn, err := pgconn.Connect(t.Context(), fmt.Sprintf("postgres://ann:%s@%s/signalbox?sslmode=disable", password, m.cfg.Listen))
	if err == nil {
		defer conn.Close(t.Context())
		_, err = conn.Exec(t.Context(), "SELECT 1").ReadAll()
	}

	if refusal, ok := errors.AsType[*pgconn.PgError](err); ok {
		return refusal.Code
	}
	if err != nil {
		t.Fatal(err)
	}
	return ""
}

// awaitClosed waits until every member refuses a request without a login. It fails if one admits such a request after
// mayAdmit has turned false.
func (c *cluster) awaitClosed(t *testing.T, mayAdmit bool) {
	t.Helper()
	for _, m := range c.members {
		c.poll(m.cfg.NodeID+" to ask for a login", func() bool {
			code := statusCode(t, m, "")
			if code == http.StatusOK && !mayAdmit {
				t.Fatalf("%s admits a request without a login", m.cfg.NodeID)
			}
			return code == http.StatusUnauthorized
		})
	}
}

func (c *cluster) restartAll() {
	for _, m := range c.members {
		c.stop(m)
	}
	for _, m := range c.members {
		c.start(m)
	}
}

func TestEveryRouteNeedsALoginBehindNginx(t *testing.T) {
	suite.Part(t, "nginx")
	c := newCluster(t, 1, nil)
	m := c.leader()
	direct := &described{t: t, web: http.DefaultClient, base: "http://" + m.cfg.Listen}
	direct.load()
	reader := createToken(t, m, "ann", auth.Read)

	for _, headers := range []string{"", "proxy_set_header X-Forwarded-For $remote_addr;"} {
		proxy := devservices.Nginx(t, "location / { proxy_pass http://"+m.cfg.Listen+"; "+headers+" }")
		d := &described{t: t, web: http.DefaultClient, base: "http://" + proxy}
		status := func(token, what string) int {
			d.token = token
			res := d.open(what, "application/json", "")
			res.Body.Close()
			return res.StatusCode
		}

		guarded := 0
		for path, item := range direct.doc.Paths.Map() {
			for method, op := range item.Operations() {
				what := method + " " + path
				role, _ := op.Extensions["x-role"].(string)
				got := status("", what)
				switch auth.Role(role) {
				case auth.Anybody:
					if got == http.StatusUnauthorized {
						t.Errorf("%s is public, and asks for a login behind %q", what, headers)
					}
				case auth.Agent: // agents have no login, and nginx does not pass their WebSocket on
					if got < http.StatusBadRequest {
						t.Errorf("%s behind %q: %d", what, headers, got)
					}
				default:
					guarded++
					if got != http.StatusUnauthorized {
						t.Errorf("%s without a login behind %q: %d", what, headers, got)
					}
					if refused := status(reader.Secret, what) == http.StatusForbidden; refused == auth.Read.May(auth.Role(role)) {
						t.Errorf("%s needs %s, and for a reader behind %q refused is %v", what, role, headers, refused)
					}
				}
			}
		}
		if guarded < 30 {
			t.Errorf("only %d routes need a login", guarded)
		}
	}
}

func TestTheFirstTokenClosesTheClusterForGood(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, nil)
	m := c.leader()
	c.apply(m, "p.sql", copyPipeline)
	if code, state := statusCode(t, m, ""), postgresState(t, m, ""); code != http.StatusOK || state != "" {
		t.Fatalf("without any login: %d, %q", code, state)
	}

	first, second := createToken(t, m, "ann", auth.Read), createToken(t, m, "bob", auth.Read)
	if first.Notice == "" || second.Notice != "" || !strings.HasSuffix(first.Link, "/login.html#"+first.Secret) {
		t.Errorf("the first token is %+v, the second %+v", first, second)
	}
	c.awaitClosed(t, true)
	if without, with := postgresState(t, m, ""), postgresState(t, m, first.Secret); without != "28P01" || with != "" {
		t.Errorf("PostgreSQL without a token: %q, with one: %q", without, with)
	}

	bus := &agent{t: t, name: "bus1", install: [16]byte{1}, addrs: c.addrs()}
	bus.seal("bus", 10, 0)
	if err := bus.run(t.Context()); err != nil {
		t.Errorf("a local agent: %v", err)
	}

	for _, name := range []string{"ann", "bob"} {
		if err := admin.New(m.cfg.Listen).RevokeToken(t.Context(), name); err != nil {
			t.Fatal(err)
		}
	}
	c.awaitClosed(t, false)
	c.restartAll()
	c.awaitClosed(t, false)
}

func TestLoginsInTheSettingsOfOneNodeCloseTheCluster(t *testing.T) {
	t.Parallel()
	for name, declare := range map[string]func(*core.Config){
		"token": func(cfg *core.Config) {
			cfg.Tokens = []core.DeclaredToken{{Name: "ci", Role: "read", Secret: strings.Repeat("s3", 20)}}
		},
		"single sign-on": func(cfg *core.Config) { cfg.OIDC = ssotest.Start(t).Config() },
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 3, nil)
			m := c.leader()
			plain := m.cfg
			c.stop(m)
			declare(&m.cfg)
			c.start(m)
			c.awaitClosed(t, true)

			m.cfg = plain
			c.restartAll()
			c.awaitClosed(t, false)
		})
	}
}

// Without a majority, a node that has restarted cannot replay its log.
func TestAStartingNodeRefusesNoValidLogin(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, nil)
	m := c.leader()
	c.stop(m) // so that its snapshot lacks the token
	token := createToken(t, c.leader(), "ann", auth.Read).Secret
	for _, m := range c.members {
		c.stop(m)
	}

	c.start(m)
	if with, without := statusCode(t, m, token), statusCode(t, m, ""); with != 503 || without != 503 {
		t.Errorf("with a token: %d, without: %d", with, without)
	}
	for _, path := range []string{"/v1/login", "/v1/tables"} {
		if code, text := answerOf(t, http.DefaultClient, "http://"+m.cfg.Listen+path, "Cookie", "signalbox=x"); code != 503 {
			t.Errorf("%s with a session: %d %s", path, code, text)
		}
	}
	if state := postgresState(t, m, token); state != "57P03" {
		t.Errorf("PostgreSQL: %q", state)
	}
	if _, err := admin.New(m.cfg.Listen).Status(t.Context()); err != nil {
		t.Errorf("the status for a user who can read admin.key: %v", err)
	}
	if code, text := answerOf(t, http.DefaultClient, "http://"+m.cfg.Listen+wire.CAPath); code == 503 {
		t.Errorf("a public route: %d %s", code, text)
	}

	for _, other := range c.members {
		if other != m {
			c.start(other)
		}
	}
	c.poll("the token to work", func() bool {
		code := statusCode(t, m, token)
		if code != http.StatusOK && code != http.StatusServiceUnavailable {
			t.Fatalf("a valid token gets %d", code)
		}
		return code == http.StatusOK
	})
}
