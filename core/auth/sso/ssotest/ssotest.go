// Package ssotest is an identity provider that signs whatever a test asks for, including what a real one never would.
package ssotest

import (
	"crypto/ed25519"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/coreos/go-oidc/v3/oidc/oidctest"

	"signalbox/core/auth/sso"
)

// Provider is a fake OpenID Connect provider. It is closed when its test ends.
type Provider struct {
	*httptest.Server
	Key ed25519.PrivateKey
	// Access holds the claims of the access token. If it is nil, the token is opaque.
	Access map[string]any
	t      testing.TB
}

// Start starts a provider on loopback. Its authorization codes are the ID tokens themselves.
func Start(t testing.TB) *Provider {
	public, private, _ := ed25519.GenerateKey(nil) // crypto/rand never fails
	discovery := &oidctest.Server{Algorithms: []string{oidc.EdDSA},
		PublicKeys: []oidctest.PublicKey{{PublicKey: public, KeyID: "key", Algorithm: oidc.EdDSA}}}
	p := &Provider{Key: private, t: t}

	mux := http.NewServeMux()
	mux.Handle("/", discovery)
	mux.HandleFunc("/token", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		access := "opaque"
		if p.Access != nil {
			access = oidctest.SignIDToken(p.Key, "key", oidc.EdDSA, p.json(p.Access))
		}
		_ = json.NewEncoder(w).Encode(map[string]string{"access_token": access, "id_token": r.FormValue("code")})
	})

	p.Server = httptest.NewServer(mux)
	discovery.SetIssuer(p.URL)
	t.Cleanup(p.Close)
	return p
}

// Config returns settings for this provider that map the group staff to the role read, and dispatch to operate.
func (p *Provider) Config() sso.Config {
	return sso.Config{Issuer: p.URL, ClientID: "signalbox", NameClaim: "email", RoleClaim: "groups",
		Read: []string{"staff"}, Operate: []string{"dispatch"}, Session: time.Hour}
}

// Authorize simulates a login at loginURL, and returns its state and code as a JSON object. The claims in replaced
// override the default ones.
func (p *Provider) Authorize(loginURL string, replaced map[string]any) string {
	u, err := url.Parse(loginURL)
	if err != nil {
		p.t.Fatal(err)
	}

	claims := map[string]any{"iss": p.URL, "aud": "signalbox", "exp": time.Now().Add(time.Hour).Unix(), "sub": "17",
		"nonce": u.Query().Get("nonce"), "email": "desk@example.org", "groups": []string{"staff", "dispatch"}}
	maps.Copy(claims, replaced)
	code := oidctest.SignIDToken(p.Key, "key", oidc.EdDSA, p.json(claims))
	return p.json(map[string]string{"state": u.Query().Get("state"), "code": code})
}

func (p *Provider) json(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		p.t.Fatal(err)
	}
	return string(text)
}
