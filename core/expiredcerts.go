package core

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"
	"time"

	"signalbox/internal/certs"
	"signalbox/raftstore"
)

// expiryOf returns when the certificate of a request expires, or zero.
func expiryOf(r *http.Request) time.Time {
	st, _ := r.Context().Value(tlsState{}).(tls.ConnectionState)
	if len(st.PeerCertificates) == 0 {
		return time.Time{}
	}
	return st.PeerCertificates[0].NotAfter
}

// handshakeFailed reports an agent that was refused because its certificate has expired.
func (n *Node) handshakeFailed(p *parts, err error) {
	failure, ok := errors.AsType[*tls.CertificateVerificationError](err)
	agents := p.attached.Load()
	if !ok || agents == nil {
		return
	}

	roots, err := certs.Pool(n.cfg.TLSCA)
	if err != nil {
		return // keepCertificates logs this error
	}

	chain := failure.UnverifiedCertificates
	if name := expiredAgent(chain, roots, time.Now()); name != "" {
		if news := agents.Expired(name, chain[0].NotAfter); news != "" {
			n.log.Warn(news, "agent", name)
		}
	}
}

// expiredAgent returns the agent of a certificate that was valid until it expired, and "" for any other certificate.
func expiredAgent(chain []*x509.Certificate, roots *x509.CertPool, now time.Time) string {
	if len(chain) == 0 || !now.After(chain[0].NotAfter) {
		return ""
	}

	// Verify the chain as of the last moment at which the certificate was valid.
	opt := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool(), CurrentTime: chain[0].NotAfter,
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	for _, c := range chain[1:] {
		opt.Intermediates.AddCert(c)
	}
	verified, _ := chain[0].Verify(opt) // without a verified chain, AgentOf returns ""
	name, _ := raftstore.AgentOf(tls.ConnectionState{PeerCertificates: chain, VerifiedChains: verified})
	return name
}
