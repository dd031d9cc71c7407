package api

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/core/auth"
	"signalbox/core/catalog"
	"signalbox/core/fsm"
	"signalbox/deploy/dev/bubble"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/internal/certs"
	"signalbox/raftstore"
)

func cut(pattern string) (method, path string, ok bool) { return strings.Cut(pattern, " ") }

// log applies items as a cluster would.
type log struct {
	*fsm.Machine
	index uint64
}

func (l *log) Submit(_ context.Context, it fsm.Item) (fsm.Result, error) {
	l.index++
	data := fsm.EncodeEntry(nil, fsm.Header{Clock: time.Now().UnixMicro()}, []fsm.Item{fsm.LeaderReadyItem(fsm.LeaderReady{Term: 1}), it}) // time may jump
	return l.Apply(raftstore.Entry{Index: l.index, Term: 1, Data: data}).([]fsm.Result)[1], nil
}

// gated is a server that asks for tokens. An agent's certificate is the header Certificate here, TLS the header Secure.
func gated(t *testing.T) (*Server, http.Handler) {
	m, err := fsm.New(fsm.Options{Engine: engine.DefaultOptions()})
	if err != nil {
		t.Fatal(err)
	}
	l := &log{Machine: m}
	s := server(NewQueries(m, usual))
	s.Catalog = &catalog.Catalog{State: m, Submit: l}
	s.Metrics, s.Page, s.Hosts = http.HandlerFunc(s.ready), http.HandlerFunc(s.ready), nil
	s.Agents = http.HandlerFunc(s.ready)
	s.Access = &Access{Passes: m.Passes, Clock: time.Now, Agent: func(r *http.Request) (string, time.Time) {
		since := time.Now().Truncate(time.Second)
		if r.Header.Get("Since") != "" {
			since = since.Add(-time.Second)
		}
		return r.Header.Get("Certificate"), since
	},
		Secure: func(r *http.Request) bool { return r.Header.Get("Secure") != "" }}
	return s, s.Handler()
}

func send(h http.Handler, what, body string, header ...string) *httptest.ResponseRecorder {
	method, path, _ := cut(what)
	r := httptest.NewRequest(method, "http://127.0.0.1:7400"+path, strings.NewReader(body))
	for i := 0; i+1 < len(header); i += 2 {
		r.Header.Add(header[i], header[i+1])
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

// token makes one as the operator of the node's machine would.
func token(t *testing.T, s *Server, h http.Handler, name string, role auth.Role, days int) string {
	t.Helper()
	var key string
	key, s.Access.Key = newSecret()
	w := send(h, "POST /v1/tokens", fmt.Sprintf(`{"name": %q, "role": %q, "days": %d}`, name, role, days), "Authorization", "Bearer "+key)
	var made Token
	if err := json.Unmarshal(w.Body.Bytes(), &made); err != nil || made.Secret == "" {
		t.Fatalf("%s: %d %s", name, w.Code, w.Body)
	}
	return made.Secret
}

// TestRights asks for every route in every role, and compares with the lists that docs/security.md shows.
func TestRights(t *testing.T) {
	s, h := gated(t)
	callers := []struct {
		name   string
		header []string
	}{{"nobody", nil}}
	for _, role := range auth.People {
		callers = append(callers, struct {
			name   string
			header []string
		}{string(role), []string{"Authorization", "Bearer " + token(t, s, h, "a "+string(role), role, 0)}})
	}
	callers = append(callers, struct {
		name   string
		header []string
	}{"agent", []string{"Certificate", "bus1"}})
	scoped := callers[0]
	scoped.name = "scope"
	secret, hash := newSecret()
	scoped.header = []string{"Authorization", "Bearer " + secret}
	s.Access.Declared = func() []fsm.Pass {
		return []fsm.Pass{{Kind: fsm.PassToken, Name: "depot", Role: auth.ScopeRole("depot=north"), Hash: hash}}
	}
	callers = append(callers, scoped)
	doc, err := os.ReadFile("../../docs/security.md")
	if err != nil {
		t.Fatal(err)
	}
	lists := map[string]string{} // by heading
	for _, rt := range s.routes() {
		var allowed []string
		guarded := s.guard(&rt, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		for _, c := range callers {
			switch code := send(guarded, rt.pattern, "", c.header...).Code; code {
			case http.StatusOK:
				allowed = append(allowed, "`"+c.name+"`")
			case http.StatusUnauthorized, http.StatusForbidden:
			default:
				t.Errorf("%s as %s: %d", rt.pattern, c.name, code)
			}
		}
		heading := "Only " + strings.Join(allowed, ", ")
		if len(allowed) == len(callers) {
			heading = "Anyone, without a login"
		}
		lists[heading] += fmt.Sprintf("- `%s`: %s\n", rt.pattern, rt.what)
	}
	for heading, list := range lists {
		if want := "**" + heading + ":**\n\n" + list + "\n"; !strings.Contains(string(doc), want) {
			t.Errorf("docs/security.md lacks this list:\n%s", want)
		}
	}
	for _, what := range []string{"POST /v1/nothing", "POST /v1/status", "DELETE /v1/tokens", "POST /", "POST /v1/agent"} {
		if w := send(h, what, "", callers[3].header...); w.Code != http.StatusMethodNotAllowed {
			t.Errorf("%s without a line in the table: %d", what, w.Code)
		}
	}
}

func logIn(t *testing.T, h http.Handler, secret string, header ...string) *http.Cookie {
	t.Helper()
	w := send(h, "POST /v1/login", fmt.Sprintf(`{"token": "%s"}`, secret), header...)
	if w.Code != 200 || len(w.Result().Cookies()) != 1 {
		t.Fatalf("%d %s", w.Code, w.Body)
	}
	return w.Result().Cookies()[0]
}

// A login is as good as its token until somebody logs out, the token ends or it is revoked. A copy of the cookie is worth no more.
func TestLogin(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, h := gated(t)
		secret := token(t, s, h, "ann", auth.Read, 7)
		c := logIn(t, h, secret, "Secure", "yes")
		if !c.HttpOnly || !c.Secure || c.SameSite != http.SameSiteStrictMode || c.Name != "__Host-signalbox" || c.Value == secret || c.MaxAge != 7*24*3600 {
			t.Errorf("%+v", c)
		}
		status := func(c *http.Cookie, header ...string) int {
			return send(h, "GET /v1/status", "", append(header, "Cookie", c.Name+"="+c.Value)...).Code
		}
		if got := status(c, "Secure", "yes"); got != 200 {
			t.Errorf("logged in: %d", got)
		}
		if got := send(h, "POST /v1/apply", "", "Cookie", c.Name+"="+c.Value, "Secure", "yes").Code; got != 403 {
			t.Errorf("a reader applies: %d", got)
		}
		if got := send(h, "GET /v1/status", "", "Authorization", "Bearer "+c.Value).Code; got != 401 {
			t.Errorf("a cookie is no token: %d", got)
		}
		if w := send(h, "GET /v1/login", "", "Cookie", c.Name+"="+c.Value, "Secure", "yes"); !strings.Contains(w.Body.String(), `"name":"ann","role":"read"}`) {
			t.Errorf("%s", w.Body)
		}
		other := logIn(t, h, secret)
		if w := send(h, "POST /v1/logout", "", "Cookie", c.Name+"="+c.Value, "Secure", "yes"); w.Code != 200 || w.Result().Cookies()[0].MaxAge >= 0 {
			t.Errorf("%d %s", w.Code, w.Body)
		}
		if a, b := status(c, "Secure", "yes"), status(other); a != 401 || b != 200 {
			t.Errorf("after the logout %d, another login %d", a, b)
		}
		key, hash := newSecret()
		s.Access.Key = hash
		if w := send(h, "POST /v1/login", fmt.Sprintf(`{"token": "%s"}`, key)); w.Code != 403 {
			t.Errorf("a login with admin.key would outlive it: %d %s", w.Code, w.Body)
		}
		send(h, "POST /v1/tokens/revoke", `{"name": "ann"}`, "Authorization", "Bearer "+key)
		if got := status(other); got != 401 {
			t.Errorf("the token is revoked: %d", got)
		}
		secret = token(t, s, h, "ann", auth.Read, 7)
		again := logIn(t, h, secret)
		time.Sleep(7*24*time.Hour - time.Second)
		if got := status(again); got != 200 {
			t.Errorf("before the end: %d", got)
		}
		time.Sleep(2 * time.Second)
		if a, b := status(again), send(h, "GET /v1/status", "", "Authorization", "Bearer "+secret).Code; a != 401 || b != 401 {
			t.Errorf("after the end: %d %d", a, b)
		}
	})
}

// Wrong tokens are counted by address. They lock nobody out who has a right one.
func TestWrongTokens(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, h := gated(t)
		right := token(t, s, h, "ann", auth.Read, 0)
		for i := range 15 {
			w := send(h, "GET /v1/status", "", "Authorization", "Bearer "+right+"x")
			if want := map[bool]int{false: 401, true: 429}[i >= maxWrongTokens]; w.Code != want || strings.Contains(w.Body.String(), right) {
				t.Fatalf("wrong token %d: %d %s", i, w.Code, w.Body)
			}
		}
		if w := send(h, "POST /v1/login", `{"token": "`+strings.Repeat("x", 60_000)+`"}`); w.Code != 429 {
			t.Errorf("log in: %d", w.Code)
		}
		if w := send(h, "GET /v1/status", "", "Authorization", "Bearer "+right); w.Code != 200 {
			t.Errorf("the right one: %d", w.Code)
		}
		time.Sleep(wrongWindow + time.Second)
		if w := send(h, "GET /v1/status", "", "Authorization", "Bearer x"); w.Code != 401 {
			t.Errorf("a minute later: %d", w.Code)
		}
		if c := s.Access.Counts(); c.WrongToken != 11 || c.RateLimited != 6 {
			t.Errorf("%+v", c)
		}
	})
}

// Live events end when the token is revoked.
func TestRevokedTokensEndLiveEvents(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, h := gated(t)
		secret := token(t, s, h, "wall", auth.Read, 0)
		ended := make(chan int, 1)
		go func() { ended <- send(h, "GET /v1/events", "", "Authorization", "Bearer "+secret).Code }()
		time.Sleep(time.Hour)
		select {
		case code := <-ended:
			t.Fatalf("ended with %d", code)
		default:
		}
		_, err := s.Catalog.Do(t.Context(), "", "", "", fsm.RevokeItem(fsm.Pass{Kind: fsm.PassToken, Name: "wall"}))
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(responseRecheckInterval + time.Second)
		<-ended
	})
}

// Somebody keeps a request open whose last byte is missing, and sends it after his token was revoked.
func TestARevokedTokenEndsNoRequest(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, h := gated(t)
		secret := token(t, s, h, "eve", auth.Admin, 0)
		out, in := io.Pipe()
		answer := make(chan *httptest.ResponseRecorder)
		go func() {
			r := httptest.NewRequest("POST", "http://127.0.0.1:7400/v1/tokens", out)
			r.Header.Set("Authorization", "Bearer "+secret)
			w := httptest.NewRecorder()
			h.ServeHTTP(w, r)
			answer <- w
		}()
		_, _ = io.WriteString(in, `{"name": "mallory", "role": "admin"`)
		time.Sleep(10 * time.Second)
		if w := send(h, "POST /v1/tokens/revoke", `{"name": "eve"}`, "Authorization", "Bearer "+token(t, s, h, "boss", auth.Admin, 0)); w.Code != 200 {
			t.Fatalf("%d %s", w.Code, w.Body)
		}
		_, _ = io.WriteString(in, "}")
		_ = in.Close()
		if w := <-answer; w.Code == 200 || slices.ContainsFunc(s.Access.Passes(), func(p fsm.Pass) bool { return p.Name == "mallory" }) {
			t.Errorf("%d %s: a token was made with a revoked one", w.Code, w.Body)
		}
	})
}

// While everything is open, what a proxy passes on is not.
func TestOpenIsForThisMachine(t *testing.T) {
	s, h := gated(t)
	s.Access.Open = true
	for _, c := range []struct {
		host, header string
		code         int
	}{{"127.0.0.1:7400", "", 200}, {"localhost:7400", "", 200}, {"[::1]:7400", "", 200}, {"10.0.0.1:7400", "", 401}, {"depot.example", "", 401},
		{"127.0.0.1", "X-Forwarded-For", 401}, {"127.0.0.1", "Forwarded", 401}, {"127.0.0.1", "Via", 401}, {"127.0.0.1", "Authorization", 200}} {
		r := httptest.NewRequest("GET", "http://x/v1/status", nil)
		if r.Host = c.host; c.header != "" {
			r.Header.Set(c.header, "Bearer 1.2.3.4") // a token is one for another cluster
		}
		w := httptest.NewRecorder()
		if h.ServeHTTP(w, r); w.Code != c.code {
			t.Errorf("%+v: %d %s", c, w.Code, w.Body)
		}
	}
}

func TestTokenRequests(t *testing.T) {
	s, h := gated(t)
	admin := []string{"Authorization", "Bearer " + token(t, s, h, "boss", auth.Admin, 0)}
	for body, want := range map[string]string{
		`{"name": "x", "role": "agent"}`:             "role",
		`{"name": "x", "role": "root"}`:              "role",
		`{"name": "", "role": "read"}`:               "name",
		`{"name": "a\u001b[31mb", "role": "read"}`:   "name",
		`{"name": "a\nb", "role": "read"}`:           "name",
		`{"name": "x", "role": "read", "days": -1}`:  "days",
		`{"name": "x", "role": "read", "secret": 1}`: "unknown field",
	} {
		if w := send(h, "POST /v1/tokens", body, admin...); w.Code != 400 || !strings.Contains(w.Body.String(), want) {
			t.Errorf("%s: %d %s", body, w.Code, w.Body)
		}
	}
	if w := send(h, "POST /v1/tokens", `{"name": "boss", "role": "read"}`, admin...); w.Code != 400 || !strings.Contains(w.Body.String(), `"code":"conflict"`) {
		t.Errorf("%d %s", w.Code, w.Body)
	}
	w := send(h, "GET /v1/tokens", "", admin...)
	if w.Code != 200 || strings.Contains(w.Body.String(), "sbx_") || !strings.Contains(w.Body.String(), `"name":"boss","role":"admin"`) {
		t.Errorf("%d %s", w.Code, w.Body)
	}
	if w := send(h, "POST /v1/tokens/revoke", `{"name": "nobody"}`, admin...); w.Code != 400 || !strings.Contains(w.Body.String(), `"code":"not_found"`) {
		t.Errorf("%d %s", w.Code, w.Body)
	}
}

// An invitation gives one certificate, to whoever comes first with it; of two at the same time one gets it.
func TestEnrolment(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, h := gated(t)
		admin := []string{"Authorization", "Bearer " + token(t, s, h, "boss", auth.Admin, 0)}
		if w := send(h, "POST /v1/agents/invite", `{"agent": "bus1"}`, admin...); w.Code != 409 || !strings.Contains(w.Body.String(), "sign.pem") {
			t.Errorf("a node that cannot sign: %d %s", w.Code, w.Body)
		}
		caPEM, key, err := certs.NewAuthority("test", time.Now())
		if err != nil {
			t.Fatal(err)
		}
		file := filepath.Join(t.TempDir(), "ca.pem")
		if err := os.WriteFile(file, append(caPEM, key...), 0o600); err != nil {
			t.Fatal(err)
		}
		ca, err := certs.ReadAuthority(file, file)
		if err != nil {
			t.Fatal(err)
		}
		s.Authority = &Authority{CA: func() ([]byte, error) { return caPEM, nil }, Nodes: func() []string { return []string{"core1:7400"} },
			Sign: func(agent string, request []byte, since time.Time) ([]byte, error) {
				return ca.SignAgent(agent, request, since, time.Now())
			}}
		invite := func(agent string) string {
			t.Helper()
			var i Invitation
			w := send(h, "POST /v1/agents/invite", fmt.Sprintf(`{"agent": %q}`, agent), admin...)
			if err := json.Unmarshal(w.Body.Bytes(), &i); err != nil || w.Code != 200 {
				t.Fatalf("%d %s", w.Code, w.Body)
			}
			inv, err := wire.ReadInvitation(i.Code)
			if err != nil {
				t.Fatal(err)
			}
			return inv.Token
		}
		_, request, err := certs.NewRequest()
		if err != nil {
			t.Fatal(err)
		}
		enroll := func(token, request string) (int, string) {
			b, _ := json.Marshal(wire.Enroll{Token: token, Request: request})
			w := send(h, "POST "+wire.EnrollPath, string(b))
			return w.Code, w.Body.String()
		}
		code := invite("bus1")
		if status, said := enroll(code, "no request"); status != 400 {
			t.Errorf("%d %s", status, said)
		}
		status, said := enroll(code, string(request)) // a mistake does not use the code up
		var made wire.Certificate
		if err := json.Unmarshal([]byte(said), &made); err != nil || status != 200 || made.Agent != "bus1" {
			t.Fatalf("%d %s", status, said)
		}
		block, _ := pem.Decode([]byte(made.Certificate))
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil || cert.URIs[0].Path != "/agent/bus1" || len(cert.DNSNames)+len(cert.IPAddresses) > 0 || slices.Contains(cert.ExtKeyUsage, x509.ExtKeyUsageServerAuth) {
			t.Errorf("%+v %v", cert, err)
		}
		if status, said := enroll(code, string(request)); status != 401 {
			t.Errorf("a second time: %d %s", status, said)
		}
		old, late := invite("bus2"), invite("bus2")
		if status, _ := enroll(old, string(request)); status != 401 {
			t.Errorf("a code that was replaced: %d", status)
		}
		time.Sleep(invitationLifetime)
		if status, _ := enroll(late, string(request)); status != 401 {
			t.Errorf("after its end: %d", status)
		}
		renewal, _ := json.Marshal(wire.Enroll{Request: string(request)})
		w := send(h, "POST "+wire.RenewPath, string(renewal), "Certificate", "bus1", "Since", "before")
		if err := json.Unmarshal(w.Body.Bytes(), &made); err != nil || w.Code != 200 {
			t.Fatalf("%d %s", w.Code, w.Body)
		}
		if block, _ = pem.Decode([]byte(made.Certificate)); block == nil {
			t.Fatal(made.Certificate)
		}
		// It ends later, and is as old as the one before: what is revoked then includes it.
		if next, err := x509.ParseCertificate(block.Bytes); err != nil || !next.NotBefore.Before(time.Now()) || time.Until(next.NotAfter) < certs.AgentFor-time.Minute {
			t.Errorf("renewed: %+v %v", next, err)
		}
		for _, c := range []struct {
			what string
			code int
		}{{"GET /v1/agent", 200}, {"GET /v1/status", 403}, {"POST /v1/agents/renew", 400}} {
			if w := send(h, c.what, "", "Certificate", "bus1"); w.Code != c.code {
				t.Errorf("%s as an agent: %d %s", c.what, w.Code, w.Body)
			}
		}
		time.Sleep(time.Second)
		send(h, "POST /v1/agents/revoke", `{"agent": "bus1"}`, admin...)
		for since, want := range map[string]int{"": 200, "before": 403} {
			if w := send(h, "GET /v1/agent", "", "Certificate", "bus1", "Since", since); w.Code != want {
				t.Errorf("revoked, a certificate from %s then: %d %s", since, w.Code, w.Body)
			}
		}
		if w := send(h, "GET /v1/agent", "", "Certificate", "bus2", "Since", "before"); w.Code != 200 {
			t.Errorf("another agent: %d", w.Code)
		}
	})
}
