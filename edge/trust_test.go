package edge

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/edge/wire"
	"signalbox/internal/certs"
)

func TestTheCoreIsVerifiedWithoutTheGatewaysClock(t *testing.T) {
	core, other, now := newIssuing(t), newIssuing(t), time.Now()
	own, foreign := core.Listener.Addr().String(), other.Listener.Addr().String()
	unset, expired := time.Unix(60, 0), now.Add(certs.NodeFor+time.Hour)
	for name, c := range map[string]struct {
		address               string
		gateway, told, issued time.Time
		want                  string
	}{
		"1970":                 {own, unset, unset, now, "<nil>"},
		"far ahead":            {own, now.AddDate(30, 0, 0), now, now, "<nil>"},
		"not yet valid":        {own, unset, unset, now.AddDate(0, -1, 0), "<nil>"},
		"expired, as told":     {own, now, expired, now, "is after"},
		"expired before issue": {own, unset, unset, expired, "is after"},
		"another name":         {strings.Replace(own, "127.0.0.1", "localhost", 1), unset, now, now, "localhost"},
		"unknown CA":           {newIssuing(t).Listener.Addr().String(), unset, now, now, "unknown authority"},
		"other CA":             {foreign, now, now, now, "<nil>"},
		"other CA, too early":  {foreign, unset, unset, now.AddDate(0, -1, 0), "is before"},
	} {
		dir := t.TempDir()
		must(0, certs.Write(dir, certs.CAFile, slices.Concat(core.ca, other.ca)))
		must(0, certs.Write(dir, certs.AgentFile, must(core.signer.Agent("bus1", c.issued))))
		var creds credentials
		must(0, creds.open(Config{TLS: certs.In(dir, certs.AgentFile)}, func() time.Time { return c.gateway }))
		creds.lastCoreTime.Store(c.told.UnixNano())
		conn, err := tls.Dial("tcp", c.address, creds.tls(c.address))
		if err == nil {
			conn.Close()
		}
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: %v, want %s", name, err, c.want)
		}
	}
}

// By its own clock the certificate is not due. By the core's it has a day left.
func TestAGatewayOf1970RenewsOnContact(t *testing.T) {
	issuer, core := newIssuing(t), newFakeCore(t)
	issuer.link = core.serve
	addr, _ := broker(t)
	cfg := testConfig(t, addr, issuer.Listener.Addr().String())
	old := must(issuer.signer.Agent(cfg.Agent, time.Now().Add(24*time.Hour-certs.AgentFor)))
	must(0, certs.Write(cfg.certDir(), certs.CAFile, issuer.ca))
	must(0, certs.Write(cfg.certDir(), certs.AgentFile, old))
	hellos, began := 0, time.Now()
	core.greet = func(*wire.Hello) wire.Message { hellos++; return nil }
	opt := Options{Logger: slog.New(slog.DiscardHandler)}
	opt.Clock = func() time.Time { return time.Unix(60, 0).Add(time.Since(began)) }
	a, done := must(New(cfg, opt)), make(chan error)
	ctx, stop := context.WithCancel(t.Context())
	go func() { done <- a.Run(ctx) }()
	until(t, "renewed", func() bool { return time.Until(a.credentials.expiry()) > certs.AgentFor/2 })
	core.wait("a connection with the new certificate", func() bool { return hellos > 1 })
	stop()
	must(0, <-done)
	a = must(New(cfg, opt))
	defer a.closeAll()
	if told := a.credentials.lastCoreTime.Load(); told < began.UnixNano() {
		t.Errorf("after a restart the bound is %v", time.Unix(0, told))
	}
}
