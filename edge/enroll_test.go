package edge

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"signalbox/cmd/config"
	"signalbox/edge/spool"
	"signalbox/edge/wire"
	"signalbox/internal/certs"
)

// issuing is a core that gives certificates.
type issuing struct {
	*httptest.Server
	ca     []byte
	signer *certs.Authority
	begins time.Time // of the certificates
	asked  []string
	link   http.HandlerFunc
}

func newIssuing(t *testing.T) *issuing {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	cert, key, err := certs.NewAuthority("test", time.Now())
	must(err)
	file := filepath.Join(t.TempDir(), "ca.pem")
	must(os.WriteFile(file, append(cert, key...), 0o600))
	s := &issuing{ca: cert, begins: time.Now()}
	s.signer, err = certs.ReadAuthority(file, file)
	must(err)
	own, err := s.signer.Node("core1", []string{"127.0.0.1"}, time.Now())
	must(err)
	pair, err := tls.X509KeyPair(own, own)
	must(err)
	s.Server = httptest.NewUnstartedServer(s)
	s.TLS = &tls.Config{Certificates: []tls.Certificate{pair}, ClientCAs: x509.NewCertPool(), ClientAuth: tls.VerifyClientCertIfGiven}
	s.TLS.ClientCAs.AppendCertsFromPEM(cert)
	s.StartTLS()
	t.Cleanup(s.Close)
	return s
}

func (s *issuing) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == wire.CAPath {
		_, _ = w.Write(s.ca)
		return
	}
	if r.URL.Path == wire.Path {
		s.link(w, r)
		return
	}
	var q wire.Enroll
	_ = json.NewDecoder(r.Body).Decode(&q)
	name := "bus1"
	if r.URL.Path == wire.RenewPath {
		name = strings.TrimPrefix(r.TLS.PeerCertificates[0].URIs[0].Path, "/agent/")
	} else if q.Token != "right" {
		w.WriteHeader(http.StatusUnauthorized)
		_, _ = w.Write([]byte(`{"error": "this token is not in force"}`))
		return
	}
	s.asked = append(s.asked, r.URL.Path)
	cert, err := s.signer.SignAgent(name, []byte(q.Request), s.begins, s.begins)
	if err != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	_ = json.NewEncoder(w).Encode(wire.Certificate{Agent: name, Certificate: string(cert)})
}

func (s *issuing) code(ca []byte, token string) string {
	print := certs.Fingerprints(ca)[0]
	text, _ := json.Marshal(wire.Invitation{Core: []string{s.Listener.Addr().String()}, CA: []string{hex.EncodeToString(print[:16])}, Token: token, Agent: "bus1"})
	return base64.RawURLEncoding.EncodeToString(text)
}

// A device gets its name, its certificate and the nodes from one code, and renews the certificate when half of its time is over.
func TestEnrolAndRenew(t *testing.T) {
	core := newIssuing(t)
	dir := t.TempDir()
	for want, code := range map[string]string{"no whole code": core.code(core.ca, "right")[:40], "not in force": core.code(core.ca, "wrong"), "authority is another one": core.code(newIssuing(t).ca, "right")} {
		if _, err := (Enrollment{DataDir: dir}).Run(t.Context(), code); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
	if left, _ := os.ReadDir(dir); len(left) > 0 {
		t.Errorf("%v is left", left)
	}
	if name, err := (Enrollment{DataDir: dir}).Run(t.Context(), core.code(core.ca, "right")+"\n"); err != nil || name != "bus1" {
		t.Fatal(name, err)
	}
	cfg := config.Defaults[Config]()
	cfg.DataDir = dir
	if err := resolveIdentity(&cfg); err != nil || cfg.Agent != "bus1" || len(cfg.Core) != 1 || cfg.Core[0] != core.Listener.Addr().String() {
		t.Fatalf("%v %+v", err, cfg)
	}
	var c credentials
	must(0, c.open(cfg, time.Now))
	id := c.identity
	first := id.Current().Leaf
	half := first.NotBefore.Add(certs.AgentFor / 2)
	core.begins = half
	for _, at := range []time.Time{half.Add(-time.Second), half, half.Add(time.Second)} {
		if err := c.renewIfDue(t.Context(), coreContact{node: cfg.Core[0], now: at}); err != nil {
			t.Fatal(err)
		}
		later := time.Now().Add(time.Hour) // two writes in one tick of the file system's clock are two versions
		if err := os.Chtimes(cfg.TLS.Cert, later, later); err != nil {
			t.Fatal(err)
		}
	}
	if now := id.Current().Leaf; len(core.asked) != 2 || !now.NotBefore.Equal(half.Truncate(time.Second)) || now.URIs[0].Path != "/agent/bus1" {
		t.Errorf("asked %v; the certificate is from %v", core.asked, now.NotBefore)
	}
}

// The core's certificate names 127.0.0.1 only, so localhost stands for its public address.
func TestEnrolBehindNAT(t *testing.T) {
	core, cfg := newIssuing(t), config.Defaults[Config]()
	cfg.DataDir = t.TempDir()
	own := core.Listener.Addr().String()
	public := strings.Replace(own, "127.0.0.1", "localhost", 1)
	_, err := Enrollment{DataDir: cfg.DataDir, Core: []string{public}}.Run(t.Context(), core.code(core.ca, "right"))
	if err = errors.Join(err, resolveIdentity(&cfg)); err != nil || cfg.Core[0] != public {
		t.Fatal(cfg.Core, err)
	}
	var c credentials
	must(0, c.open(cfg, time.Now))
	withoutNodes := trust{gateway: time.Now()}.apply(c.files(), public)
	accepts := func(address string, conf *tls.Config) bool {
		conn, err := tls.Dial("tcp", address, conf)
		return err == nil && conn.Close() == nil
	}
	if !accepts(public, c.tls(public)) || accepts(public, withoutNodes) {
		t.Error("the public address must work with the nodes of the invitation, and only with them")
	}
	if accepts(newIssuing(t).Listener.Addr().String(), c.tls(public)) || accepts(own, withoutNodes) {
		t.Error("a certificate of another CA or host was accepted")
	}
}

func TestEnrolKeepsTheNameOfABacklog(t *testing.T) {
	core := newIssuing(t)
	for _, c := range []struct {
		former         string
		readings       int
		force, refused bool
	}{{"bus2", 20, false, true}, {"bus2", 20, true, false}, {"bus2", 0, false, false}, {"bus1", 20, false, false}} {
		dir, written := t.TempDir(), make(chan error, 1)
		fs, err := spool.Dir(filepath.Join(dir, "spool"))
		if err != nil {
			t.Fatal(err)
		}
		s, err := spool.Open(fs, config.Defaults[spool.Config](), randomID())
		if err == nil {
			err = s.Append(spool.Data{Readings: c.readings, Payload: []byte("x")}, func(_ uint64, err error) { written <- err })
		}
		if err == nil {
			err = errors.Join(<-written, s.SetAccount(spool.Account{Name: c.former}), s.Close())
		}
		if err != nil {
			t.Fatal(err)
		}
		_, err = Enrollment{DataDir: dir, Force: c.force}.Run(t.Context(), core.code(core.ca, "right"))
		if (err != nil) != c.refused || c.refused && !strings.Contains(err.Error(), "20 readings of the agent bus2") {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
