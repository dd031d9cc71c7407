package edge

import (
	"bytes"
	"crypto/sha256"
	"crypto/x509"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"signalbox/edge/wire"
	"signalbox/internal/certs"
)

func TestTheAgentFollowsTheCA(t *testing.T) {
	old, next := newIssuing(t), newIssuing(t)
	oldNode, nextNode := []*x509.Certificate{old.Certificate()}, []*x509.Certificate{next.Certificate()}
	both := slices.Concat(old.ca, next.ca)
	for _, operators := range []bool{false, true} {
		cfg := Config{DataDir: t.TempDir()}
		must((Enrollment{DataDir: cfg.DataDir}).Run(t.Context(), old.code(old.ca, "right")))
		if operators {
			cfg.TLS = certs.In(cfg.certDir(), certs.AgentFile)
		}
		cfg.findCertificates()
		var c credentials
		must(0, c.open(cfg, time.Now))
		for _, step := range []struct {
			name        string
			node        []*x509.Certificate
			offer, want []byte
		}{
			{"an unverified link", nil, both, old.ca},
			{"no certificate", oldNode, []byte("junk"), old.ca},
			{"a CA is added", oldNode, both, both},
			{"a node omits its own CA", oldNode, next.ca, both},
			{"a CA is dropped", nextNode, next.ca, next.ca},
		} {
			offer := &wire.CABundle{PEM: string(step.offer), Issuer: sha256.Sum256(next.signer.Certificate().Raw)}
			_, _, err := c.follow(offer, step.node)
			if operators {
				step.want = old.ca
			}
			if err != nil || !bytes.Equal(must(os.ReadFile(cfg.TLS.CA)), step.want) {
				t.Errorf("%s, operator's file %t: trusts %s, %v", step.name, operators, c.trusted().Text, err)
			}
		}
		if c.needsIssuer() == operators {
			t.Errorf("operator's file %t: renewal is wrongly %[1]t", operators)
		}
	}
}

func TestACAAddedByHandStays(t *testing.T) {
	old, next := newIssuing(t), newIssuing(t)
	cfg, both := Config{DataDir: t.TempDir()}, slices.Concat(old.ca, next.ca)
	must((Enrollment{DataDir: cfg.DataDir}).Run(t.Context(), old.code(old.ca, "right")))
	cfg.findCertificates()
	must(0, os.Remove(filepath.Join(cfg.certDir(), learnedFile))) // as after signalbox cert agent
	must(0, os.WriteFile(cfg.TLS.CA, both, 0o600))
	for _, step := range []struct {
		name        string
		offer, want []byte
	}{
		{"the node does not have it yet", old.ca, both},
		{"the node has the same CAs", nil, both},
		{"the node withdraws it", old.ca, old.ca},
	} {
		var restarted credentials
		must(0, restarted.open(cfg, time.Now))
		_, _, err := restarted.follow(&wire.CABundle{PEM: string(step.offer)}, []*x509.Certificate{old.Certificate()})
		if err != nil || !bytes.Equal(must(os.ReadFile(cfg.TLS.CA)), step.want) {
			t.Errorf("%s: trusts %s, %v", step.name, restarted.trusted().Text, err)
		}
	}
}

func TestARenewalThatGainsNothingIsRepeated(t *testing.T) {
	core, cfg := newIssuing(t), Config{DataDir: t.TempDir()}
	must((Enrollment{DataDir: cfg.DataDir}).Run(t.Context(), core.code(core.ca, "right")))
	cfg.findCertificates()
	var c credentials
	must(0, c.open(cfg, time.Now))
	c.issuer.Store(core.signer.Certificate())
	at := coreContact{node: core.Listener.Addr().String(), now: c.expiry()}
	if c.renewIfDue(t.Context(), at) == nil {
		t.Error("took a certificate with the same expiry, although the CA lasts longer")
	}
	core.begins = core.begins.Add(time.Hour)
	must(0, c.renewIfDue(t.Context(), at))
}
