package core_test

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"signalbox/core/api"
	"signalbox/core/auth"
	"signalbox/core/client"
	"signalbox/core/client/admin"
	devservices "signalbox/deploy/dev"
	"signalbox/internal/certs"
)

// authority makes the files of a data folder as signalbox cert does.
type authority struct {
	t   testing.TB
	dir string
	*certs.Authority
	pem []byte
}

func newAuthority(t testing.TB) *authority {
	t.Helper()
	a := &authority{t: t, dir: t.TempDir()}
	cert, key, err := certs.NewAuthority("test", time.Now())
	a.must(err)
	a.pem = cert
	file := filepath.Join(a.dir, "ca.pem")
	a.must(os.WriteFile(file, append(cert, key...), 0o600))
	a.Authority, err = certs.ReadAuthority(file, file)
	a.must(err)
	return a
}

func (a *authority) must(err error) {
	a.t.Helper()
	if err != nil {
		a.t.Fatal(err)
	}
}

func (a *authority) node(dataDir, name, host string) {
	a.t.Helper()
	own, err := a.Node(name, []string{host}, time.Now())
	a.must(err)
	signs, err := a.ForNode(name, []string{host})
	a.must(err)
	to := filepath.Join(dataDir, certs.Folder)
	for file, text := range map[string][]byte{certs.CAFile: a.pem, certs.NodeFile: own, certs.SignFile: signs} {
		a.must(certs.Write(to, file, text))
	}
}

// as is a client that shows the certificate in a PEM text; "" = none.
func (a *authority) as(pem []byte) *http.Client {
	a.t.Helper()
	conf := &tls.Config{RootCAs: x509.NewCertPool()}
	conf.RootCAs.AppendCertsFromPEM(a.pem)
	if pem != nil {
		cert, err := tls.X509KeyPair(pem, pem)
		a.must(err)
		conf.Certificates = []tls.Certificate{cert}
	}
	tr := &http.Transport{TLSClientConfig: conf}
	a.t.Cleanup(tr.CloseIdleConnections)
	return &http.Client{Transport: tr, Timeout: patience}
}

func answerOf(t testing.TB, c *http.Client, url string, header ...string) (int, string) {
	t.Helper()
	req, err := http.NewRequest(http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i+1 < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	res, err := c.Do(req)
	if err != nil {
		return 0, err.Error()
	}
	defer res.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(res.Body, 1000))
	return res.StatusCode, string(text)
}

// Each port answers to whom it should: the public one to who has a token, with and without TLS when that is wanted, the one for agents to their certificates.
func TestWhoReachesWhat(t *testing.T) {
	ca := newAuthority(t)
	c := newCluster(t, 0, nil)
	m := c.member("n0")
	m.cfg.AgentListen, m.cfg.HTTP = devservices.FreeAddress(t), "plain"
	ca.node(m.cfg.DataDir, "n0", "127.0.0.1")
	c.start(m)
	core := admin.NewWith("", client.Access{DataDir: m.cfg.DataDir})
	var reader *api.Token
	c.poll("a token", func() bool {
		var err error
		reader, err = core.CreateToken(t.Context(), api.TokenRequest{Name: "ann", Role: auth.Read})
		return err == nil
	})
	agentCert, err := ca.Agent("bus1", time.Now())
	ca.must(err)
	nobody, bus := ca.as(nil), ca.as(agentCert)
	public, agents := m.cfg.Listen, m.cfg.AgentListen
	token := []string{"Authorization", "Bearer " + reader.Secret}
	for _, x := range []struct {
		client *http.Client
		url    string
		header []string
		want   int
	}{
		{nobody, "https://" + public + "/v1/status", nil, 401},
		{nobody, "https://" + public + "/v1/status", token, 200},
		{nobody, "http://" + public + "/v1/status", nil, 401},
		{nobody, "http://" + public + "/v1/status", token, 200},
		{nobody, "http://" + public + "/v1/agent", nil, 403},
		{nobody, "http://" + public + "/v1/agent", token, 403},
		{bus, "https://" + public + "/v1/status", nil, 403},
		{bus, "https://" + public + "/v1/tokens", nil, 403},
		{bus, "https://" + public + "/v1/agent", nil, 426}, // it may begin
		{bus, "https://" + agents + "/v1/agent", nil, 426},
		{nobody, "https://" + agents + "/v1/agent", nil, 403},
		{nobody, "https://" + agents + "/healthz", nil, 200},
		{nobody, "https://" + agents + "/v1/status", token, 404},
		{nobody, "https://" + agents + "/", token, 404},
		{nobody, "http://" + agents + "/healthz", nil, 400}, // it speaks TLS only
	} {
		if code, text := answerOf(t, x.client, x.url, x.header...); code != x.want {
			t.Errorf("%s %v: %d %s, want %d", x.url, x.header != nil, code, text, x.want)
		}
	}
	s, err := core.Status(t.Context())
	if err != nil || s.HTTP != "plain" || len(s.Nodes) != 1 || s.Nodes[0].CertificateEnds == "" {
		t.Errorf("%+v %v", s, err)
	}
	serial := func() string {
		conn, err := tls.Dial("tcp", public, nobody.Transport.(*http.Transport).TLSClientConfig)
		ca.must(err)
		defer conn.Close()
		return conn.ConnectionState().PeerCertificates[0].SerialNumber.String()
	}
	before := serial()
	ca.node(m.cfg.DataDir, "n0", "127.0.0.1") // as somebody would who renews it
	later := time.Now().Add(time.Hour)        // two writes in one tick of the file system's clock are two versions
	ca.must(os.Chtimes(filepath.Join(m.cfg.DataDir, certs.Folder, certs.NodeFile), later, later))
	if serial() == before {
		t.Error("a renewed certificate is not used")
	}
	if _, err := admin.NewWith("https://"+public, client.Access{}).Status(t.Context()); err == nil || !strings.Contains(err.Error(), "--ca") || !strings.Contains(err.Error(), `"test"`) {
		t.Errorf("an unknown authority: %v", err)
	}
}
