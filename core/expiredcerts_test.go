package core_test

import (
	"strings"
	"testing"
	"time"

	"signalbox/core/client"
	"signalbox/core/client/admin"
	"signalbox/internal/certs"
)

func TestAnExpiredCertificateIsRefusedAndNamed(t *testing.T) {
	ca, c := newAuthority(t), newCluster(t, 0, nil)
	m := c.member("n0")
	ca.node(m.cfg.DataDir, "n0", "127.0.0.1")
	c.start(m)
	core := admin.NewWith("", client.Access{DataDir: m.cfg.DataDir})
	notices := ""
	c.poll("a notice", func() bool {
		for name, issuer := range map[string]*authority{"bus1": ca, "stranger": newAuthority(t)} {
			cert, err := issuer.Agent(name, time.Now().Add(-certs.AgentFor-time.Minute))
			ca.must(err)
			if code, _ := answerOf(t, ca.as(cert), "https://"+m.cfg.Listen+"/v1/agent"); code != 0 {
				t.Fatalf("%s gets past the handshake: %d", name, code)
			}
		}
		if s, err := core.Status(t.Context()); err == nil {
			notices = strings.Join(s.Notices, "\n")
		}
		return strings.Contains(notices, "signalbox agents invite bus1")
	})
	if strings.Contains(notices, "stranger") {
		t.Errorf("a certificate of another CA names an agent: %s", notices)
	}
}
