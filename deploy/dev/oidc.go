package devservices

import (
	"strings"
	"testing"
)

// OIDC starts an OpenID Connect provider with the client "signalbox", whose secret is "secret". Its host is
// localhost, which for a browser is another site than 127.0.0.1.
func OIDC(t testing.TB, redirectURI string) (issuer string) {
	t.Helper()
	Require(t, "Node.js for OpenID Connect", found("node", "npm"))
	fetch(t, "an OpenID Connect provider", "oidc/provider.sh")
	s := newServer(t, FreeAddress(t), nil, "bash", "SCRIPTS/oidc/provider.sh", "PORT", redirectURI)
	s.Start()
	return "http://" + strings.Replace(s.Addr, "127.0.0.1", "localhost", 1)
}
