package api

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"signalbox/core/auth"
	"signalbox/core/internal/sso"
	"signalbox/core/internal/sso/ssotest"
)

type ssoSite struct {
	*Server
	t        *testing.T
	h        http.Handler
	provider *ssotest.Provider
}

func newSSOSite(t *testing.T) *ssoSite {
	s, h := gated(t)
	provider := ssotest.Start(t)
	s.SSO = sso.New(provider.Config())
	return &ssoSite{s, t, h, provider}
}

func lastCookie(w *httptest.ResponseRecorder) string {
	all := w.Result().Cookies()
	return all[len(all)-1].Name + "=" + all[len(all)-1].Value
}

func (s *ssoSite) start() (url, cookie string) {
	w := send(s.h, "POST /v1/login/oidc/start?redirect_uri=https://other.example", "")
	var answer struct{ URL string }
	if err := json.Unmarshal(w.Body.Bytes(), &answer); err != nil || w.Code != http.StatusOK {
		s.t.Fatalf("%d %s", w.Code, w.Body)
	}
	return answer.URL, lastCookie(w)
}

func (s *ssoSite) logIn(claims map[string]any) *httptest.ResponseRecorder {
	url, cookie := s.start()
	return send(s.h, "POST /v1/login/oidc/finish", s.provider.Authorize(url, claims), "Cookie", cookie)
}

func (s *ssoSite) want(w *httptest.ResponseRecorder, status int, text string) {
	s.t.Helper()
	if w.Code != status || !strings.Contains(w.Body.String(), text) {
		s.t.Errorf("%d %s, want %d with %q", w.Code, w.Body, status, text)
	}
}

func TestSSORefusals(t *testing.T) {
	s := newSSOSite(t)
	for reason, claims := range map[string]map[string]any{
		"different provider": {"iss": "https://other.example"},
		"audience":           {"aud": "other"},
		"another client":     {"aud": []string{"signalbox", "other"}, "azp": "other"},
		"nonce":              {"nonce": "other"},
		"expired":            {"exp": time.Now().Add(-time.Minute).Unix()},
		"has no role":        {"groups": []string{"drivers", "admin"}},
		"a name has":         {"email": "a\nb"},
	} {
		s.want(s.logIn(claims), http.StatusForbidden, reason)
	}
	url, _ := s.start()
	_, otherBrowser := s.start()
	for _, cookie := range []string{otherBrowser, ""} {
		w := send(s.h, "POST /v1/login/oidc/finish", s.provider.Authorize(url, nil), "Cookie", cookie)
		s.want(w, http.StatusForbidden, "state does not match")
	}
	if strings.Contains(url, "other.example") || !strings.Contains(url, "127.0.0.1%3A7400%2Flogin.html") {
		t.Errorf("the login returns to another site: %s", url)
	}
	s.want(send(s.h, "POST /v1/login/oidc/start", "", "Origin", "https://other.example"), http.StatusForbidden, "cross-site")
	s.provider.Key = ssotest.Start(t).Key
	s.want(s.logIn(nil), http.StatusForbidden, "signature")
	if passes := s.Access.Passes(); len(passes) > 0 {
		t.Errorf("somebody is logged in: %+v", passes)
	}
}

func TestSSOClaims(t *testing.T) {
	s := newSSOSite(t)
	s.want(s.logIn(nil), http.StatusOK, `"name":"oidc:desk@example.org","role":"operate"`)
	s.want(s.logIn(map[string]any{"groups": "staff", "email_verified": false}), http.StatusOK, `"oidc:17","role":"read"`)
	s.SSO.RoleClaim = "realm.roles"
	s.want(s.logIn(map[string]any{"realm": map[string]any{"roles": []string{"staff"}}}), http.StatusOK, `"read"`)
}

func TestSSOLoginEndsAndTokensOutliveTheProvider(t *testing.T) {
	s := newSSOSite(t)
	admin := "Bearer " + token(t, s.Server, s.h, "ops", auth.Admin, 0)
	revoked := lastCookie(s.logIn(nil))
	s.want(send(s.h, "GET /v1/tokens", "", "Authorization", admin), http.StatusOK, "oidc:desk@example.org")
	send(s.h, "POST /v1/tokens/revoke", `{"name": "oidc:desk@example.org"}`, "Authorization", admin)
	s.want(send(s.h, "GET /v1/status", "", "Cookie", revoked), http.StatusUnauthorized, "")

	cookie := lastCookie(s.logIn(nil))
	s.provider.Close()
	s.want(s.logIn(nil), http.StatusServiceUnavailable, "log in with a token")
	s.want(send(s.h, "GET /v1/status", "", "Cookie", cookie), http.StatusOK, "")
	s.Access.Clock = func() time.Time { return time.Now().Add(s.SSO.Session) }
	s.want(send(s.h, "GET /v1/status", "", "Cookie", cookie), http.StatusUnauthorized, "")
	s.want(send(s.h, "GET /v1/status", "", "Authorization", admin), http.StatusOK, "")
}

func TestSSOCookiesAreSecureBehindATLSProxy(t *testing.T) {
	s := newSSOSite(t)
	url, cookie := s.start()
	w := send(s.h, "POST /v1/login/oidc/finish", s.provider.Authorize(url, nil),
		"Cookie", cookie, "Origin", "https://127.0.0.1:7400")
	s.want(w, http.StatusOK, "oidc:")
	for _, c := range w.Result().Cookies() {
		if !c.Secure {
			t.Errorf("the browser would send %s without TLS", c.Name)
		}
	}
}

func TestSSONamesCannotBeGivenToTokens(t *testing.T) {
	s := newSSOSite(t)
	admin := "Bearer " + token(t, s.Server, s.h, "ops", auth.Admin, 0)
	w := send(s.h, "POST /v1/tokens", `{"name": "oidc:desk@example.org", "role": "read"}`, "Authorization", admin)
	s.want(w, http.StatusBadRequest, "reserved")
}

func TestSSONeedsSecureEndpoints(t *testing.T) {
	s := newSSOSite(t)
	for _, insecure := range []string{"authorization_endpoint", "token_endpoint", "jwks_uri", "userinfo_endpoint"} {
		provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			own := "http://" + r.Host
			metadata := map[string]string{"issuer": own, "authorization_endpoint": own, "token_endpoint": own}
			metadata[insecure] = "ftp://" + r.Host
			_ = json.NewEncoder(w).Encode(metadata)
		}))
		s.SSO = sso.New(sso.Config{Issuer: provider.URL})
		s.want(send(s.h, "POST /v1/login/oidc/start", ""), http.StatusServiceUnavailable, "not https")
		provider.Close()
	}
}
