package edge

import (
	"bytes"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"signalbox/edge/wire"
	"signalbox/internal/certs"
)

// This file lets an agent follow a rotation of the cluster's CA. The agent reports the CAs that it trusts, and the core
// answers with an offer (wire.CABundle) of its own CAs and of the issuer, the CA under which it issues certificates.
// The agent then rewrites its ca.pem. A CA is learned if it has come from the core, and manual if it was added by hand.

// learnedFile, in the certificate directory, lists all CAs that have ever come from the core. It confers no trust. Any
// other CA in ca.pem was added by hand, ahead of a rotation or for a broker, and is never dropped.
const learnedFile = "learned-cas"

// reportTrust tells the core which CAs the agent trusts. The core answers with its own.
func (a *Agent) reportTrust() {
	l := a.sender.link
	if l.nodeChain != nil && !l.trustReported {
		l.trustReported = true
		l.send(a.credentials.trusted())
	}
}

// followCAs handles the core's CA bundle. It runs on the uplink's goroutine, so that the loop does not wait for the
// disk.
func (a *Agent) followCAs(l *link, offer *wire.CABundle) {
	changed, kept, err := a.credentials.follow(offer, l.nodeChain)
	if err != nil {
		a.log.Warn("the core's CAs are not stored; the agent is locked out once its own expire", "error", err)
	} else if changed {
		a.log.Info("the trusted CAs have changed", "cas", a.credentials.trusted().Text)
	}

	// The node may have changed its certificate since the handshake. Only a new handshake can show that a kept CA is no
	// longer needed.
	recheck := kept && l.hadBundle && !a.credentials.needsIssuer()
	l.hadBundle = true

	a.post(func() {
		l.trustReported = !changed
		if recheck {
			l.close(errRelink)
		} else if l == a.sender.link {
			a.maintainCertificate()
		}
	})
}

func (c *credentials) readCAs() []*x509.Certificate {
	text, _ := certs.Read(c.cfg.TLS.CA) // without them, verification is only stricter
	return certs.Parse(text)
}

// ownsCAFile reports whether the agent may rewrite the CA file. It may not if an operator has named or linked the file.
func (c *credentials) ownsCAFile() bool {
	info, err := os.Lstat(c.cfg.TLS.CA)
	return c.cfg.foundTLS && err == nil && info.Mode().IsRegular()
}

// trusted describes the CAs that the agent trusts, for the core.
func (c *credentials) trusted() *wire.Trusted {
	cas := c.readCAs()
	var names []string
	for _, ca := range cas {
		names = append(names, fmt.Sprintf("%s (SHA-256 %.8x, until %s)",
			ca.Subject.CommonName, sha256.Sum256(ca.Raw), ca.NotAfter.UTC().Format(time.DateOnly)))
	}

	m := &wire.Trusted{Text: strings.Join(names, "; ")}
	if c.ownsCAFile() {
		m.Digest = sha256.Sum256(certs.Encode(cas))
	}
	return m
}

// follow stores the CAs that a node offers. chain is what the node has presented in a verified handshake.
//
// Learned CAs that the offer omits are dropped only if the offered CAs verify that chain, so that no offer locks the
// agent out. kept reports that they did not. changed reports that the CA file was rewritten.
func (c *credentials) follow(offer *wire.CABundle, chain []*x509.Certificate) (changed, kept bool, err error) {
	if len(chain) == 0 || !c.ownsCAFile() {
		return false, false, nil
	}

	before := c.readCAs()
	next := certs.Parse([]byte(offer.PEM))
	if offer.PEM == "" {
		next = before
	}
	manual := c.learn(next, before)

	t := trust{bound: time.Unix(0, c.lastCoreTime.Load()), own: next}
	if t.verifyChain(chain, poolOf()) == nil {
		next = union(next, manual)
	} else {
		next = union(before, next)
		kept = offer.PEM != ""
	}

	changed = !slices.EqualFunc(before, next, (*x509.Certificate).Equal)
	if changed {
		if err := certs.Write(c.cfg.certDir(), certs.CAFile, certs.Encode(next)); err != nil {
			return false, false, err
		}
	}

	var issuer *x509.Certificate
	for _, ca := range next {
		if sha256.Sum256(ca.Raw) == offer.Issuer {
			issuer = ca
		}
	}
	c.issuer.Store(issuer)
	return changed, kept, nil
}

// union concatenates lists of certificates, without duplicates.
func union(lists ...[]*x509.Certificate) []*x509.Certificate {
	return certs.Parse(certs.Encode(slices.Concat(lists...)))
}

// learn records the offered CAs and the agent's issuer in learnedFile. It returns the trusted CAs that are not in it.
func (c *credentials) learn(offered, trusted []*x509.Certificate) (manual []*x509.Certificate) {
	text, _ := certs.Read(filepath.Join(c.cfg.certDir(), learnedFile)) // not every enrollment writes it
	recorded := certs.Parse(text)

	own := c.ownChain()
	learned := union(recorded, offered)
	for _, ca := range trusted {
		sameKey := func(x *x509.Certificate) bool {
			return bytes.Equal(x.RawSubjectPublicKeyInfo, ca.RawSubjectPublicKeyInfo)
		}
		switch {
		case slices.ContainsFunc(learned, sameKey):
		case certs.Issued(ca, own...):
			learned = append(learned, ca)
		default:
			manual = append(manual, ca)
		}
	}

	if len(learned) > len(recorded) {
		// The next offer tries again. A read-only folder is reported once ca.pem has to change.
		_ = certs.Write(c.cfg.certDir(), learnedFile, certs.Encode(learned))
	}
	return manual
}

func (c *credentials) ownChain() []*x509.Certificate {
	chain, _ := x509.ParseCertificates(slices.Concat(c.identity.Current().Certificate...)) // TLS has used them
	return chain
}

// needsIssuer reports whether the core issues certificates under a different CA than the agent's current certificate
// has.
func (c *credentials) needsIssuer() bool { return !c.isOfIssuer(c.ownChain()) }

// isOfIssuer reports whether a chain was issued by the core's current CA. It is true while that CA is unknown.
func (c *credentials) isOfIssuer(chain []*x509.Certificate) bool {
	issuer := c.issuer.Load()
	return issuer == nil || certs.Issued(issuer, chain...)
}

// checkRenewal refuses a certificate that is no improvement, so that the agent soon asks again. Behind a load balancer,
// it may come from a node that does not have the renewed or replaced CA yet.
func (c *credentials) checkRenewal(chain []*x509.Certificate, due bool) error {
	if len(chain) == 0 {
		return errors.New("the answer has no certificate")
	}

	// A certificate is an improvement if it expires later, or moves the agent to the current issuer. It is also
	// accepted if no better one can be expected: the issuer is unknown, or a due certificate lasts as long as the
	// issuer does.
	issuer := c.issuer.Load()
	expiry := chain[0].NotAfter
	extends := due && expiry.After(c.expiry())
	moves := c.needsIssuer() && c.isOfIssuer(chain)
	longestPossible := issuer == nil || (due && !issuer.NotAfter.After(expiry))
	if extends || moves || longestPossible {
		return nil
	}
	return errors.New("the node that answered has another CA than the one that the agent is connected to")
}
