package api

import (
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/core/auth"
	"signalbox/core/auth/sso"
	"signalbox/core/auth/sso/ssotest"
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
	s.Catalog.Identify = s.SSO.Split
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
	s.SSO.RoleClaim, s.SSO.Admin = "email", []string{"desk@example.org"}
	s.want(s.logIn(nil), http.StatusOK, `"admin"`)
	s.want(s.logIn(map[string]any{"email_verified": false}), http.StatusForbidden, "has no role")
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

func TestSSOFindsRolesWhereProvidersPutThem(t *testing.T) {
	s := newSSOSite(t)
	var log strings.Builder
	s.Log = &log
	type object = map[string]any
	s.SSO.RoleClaim = "resource_access.signal.box.roles"
	roles := func(value any) object { return object{"signal.box": object{"roles": value}} }
	s.want(s.logIn(object{"resource_access": roles([]string{"staff"})}), http.StatusOK, `"read"`)
	s.want(s.logIn(object{"resource_access": roles(object{"staff": object{}, "dispatch": false})}), http.StatusOK, `"read"`)

	access := object{"iss": s.provider.URL, "sub": "17", "aud": "account", "azp": "signalbox",
		"exp": time.Now().Add(time.Hour).Unix(), "resource_access": roles([]string{"dispatch"})}
	s.provider.Access = access
	s.want(s.logIn(nil), http.StatusOK, `"operate"`)
	s.want(s.logIn(object{"resource_access": roles([]string{})}), http.StatusForbidden, "map one of")
	for _, claim := range []string{"iss", "sub", "azp"} {
		s.provider.Access = maps.Clone(access)
		s.provider.Access[claim] = "other"
		s.want(s.logIn(nil), http.StatusForbidden, "is missing from the ID token")
	}
	s.provider.Access = maps.Clone(access)
	s.provider.Access["exp"] = time.Now().Add(-time.Hour).Unix()
	s.want(s.logIn(nil), http.StatusForbidden, "is missing from the ID token")
	if !strings.Contains(log.String(), "The provider sent aud, email, exp, groups, iss, nonce, sub") {
		t.Errorf("logged: %s", &log)
	}
}

func TestSSONamesAreReadableAndRevocable(t *testing.T) {
	s := newSSOSite(t)
	admin := "Bearer " + token(t, s.Server, s.h, "ops", auth.Admin, 0)
	revoke := func(name string) {
		t.Helper()
		w := send(s.h, "POST /v1/tokens/revoke", `{"name": "`+name+`"}`, "Authorization", admin)
		s.want(w, http.StatusOK, "")
	}
	verified := lastCookie(s.logIn(nil))
	for _, c := range []struct{ username, want, revoke string }{
		{"ann", "oidc:17 (ann)", "oidc:17"},
		{"Åsa Berg", "oidc:17 (Åsa Berg)", "oidc:åsa berg"},
		{"desk@example.org", "oidc:17 (desk)", "oidc:17 (desk)"},
		{"x) oidc:18\u202e\n(", "oidc:17 (x oidc18)", "oidc:17"},
	} {
		w := s.logIn(map[string]any{"email_verified": false, "preferred_username": c.username})
		s.want(w, http.StatusOK, `"name":"`+c.want+`"`)
		revoke(c.revoke)
		s.want(send(s.h, "GET /v1/status", "", "Cookie", lastCookie(w)), http.StatusUnauthorized, "")
	}
	var sessions []string // without a label, as from 0.4.0, and before and after the user has edited it
	for _, username := range []string{"", "ann", "anna"} {
		sessions = append(sessions, lastCookie(s.logIn(map[string]any{"email": "", "preferred_username": username})))
	}
	revoke("oidc:17 (ann)")
	for _, cookie := range sessions {
		s.want(send(s.h, "GET /v1/status", "", "Cookie", cookie), http.StatusUnauthorized, "")
	}
	s.want(send(s.h, "GET /v1/status", "", "Cookie", verified), http.StatusOK, "")
	revoke("oidc:Desk@Example.org")
	s.want(send(s.h, "GET /v1/status", "", "Cookie", verified), http.StatusUnauthorized, "")
}

func TestAuditNamesAnSSOUserBySubjectAlone(t *testing.T) {
	s := newSSOSite(t)
	cookie := lastCookie(s.logIn(map[string]any{"email_verified": false, "preferred_username": "ann"}))
	w := send(s.h, "POST /v1/query", "SELECT * FROM `$audit`", "Cookie", cookie)
	s.want(w, http.StatusOK, s.SSO.Issuer+" as ann")
	if body := w.Body.String(); strings.Count(body, `"oidc:17"`) != 2 || strings.Contains(body, "(ann)") {
		t.Errorf("the login is not by and of oidc:17: %s", body)
	}
}

func TestSSOPromptsAfterLogout(t *testing.T) {
	s := newSSOSite(t)
	if url, _ := s.start(); strings.Contains(url, "prompt") {
		t.Errorf("the first login prompts: %s", url)
	}
	marker := lastCookie(send(s.h, "POST /v1/logout", "", "Cookie", lastCookie(s.logIn(nil))))
	s.want(send(s.h, "POST /v1/login/oidc/start", "", "Cookie", marker), http.StatusOK, "prompt=login")
	cleared := func(c *http.Cookie) bool { return strings.HasPrefix(marker, c.Name+"=") && c.MaxAge < 0 }
	if !slices.ContainsFunc(s.logIn(nil).Result().Cookies(), cleared) {
		t.Error("every later login would prompt")
	}
}

func TestSSOBlamesAWrongIssuer(t *testing.T) {
	s := newSSOSite(t)
	s.SSO.Issuer += "/"
	s.want(send(s.h, "POST /v1/login/oidc/start", ""), http.StatusServiceUnavailable, "correct oidc.issuer")
}

func TestWallDisplayStaysLoggedInUntilItsTokenEnds(t *testing.T) {
	s := newSSOSite(t)
	logIn := func(name string, days int) string {
		secret := token(t, s.Server, s.h, name, auth.Read, days)
		return lastCookie(send(s.h, "POST /v1/login", `{"token": "`+secret+`"}`))
	}
	wall, leaves, idle, person := logIn("wall", 365), logIn("leaves", 0), logIn("idle", 0), lastCookie(s.logIn(nil))
	renew := func(cookie string) int { return send(s.h, "POST /v1/login/renew", "", "Cookie", cookie).Code }
	renew(person)
	for day := 1; day < 370; day++ {
		s.Access.Clock = func() time.Time { return time.Now().AddDate(0, 0, day) }
		if day == 50 {
			send(s.h, "POST /v1/logout", "", "Cookie", leaves)
		}
		for cookie, last := range map[string]int{wall: 364, leaves: 49, person: 0} {
			if code := renew(cookie); (code == http.StatusOK) != (day <= last) {
				t.Fatalf("day %d: status %d for the session that should last %d days", day, code, last)
			}
		}
	}
	if renew(idle) != http.StatusUnauthorized || len(s.Access.Passes()) > 40 {
		t.Errorf("an unused session is still valid, or too many were written: %d", len(s.Access.Passes()))
	}
}

func TestRenewalSurvivesALostResponseButNotRevocation(t *testing.T) {
	s := newSSOSite(t)
	admin := "Bearer " + token(t, s.Server, s.h, "ops", auth.Admin, 0)
	secret := token(t, s.Server, s.h, "wall", auth.Read, 0)
	cookie := lastCookie(send(s.h, "POST /v1/login", `{"token": "`+secret+`"}`))
	s.Access.Clock = func() time.Time { return time.Now().AddDate(0, 0, 20) }
	send(s.h, "POST /v1/login/renew", "", "Cookie", cookie)
	set := send(s.h, "POST /v1/login/renew", "", "Cookie", cookie).Result().Cookies()
	if len(set) != 1 || set[0].MaxAge < 29*24*3600 {
		t.Errorf("the browser would drop the cookie of a renewed session: %v", set)
	}
	s.want(send(s.h, "POST /v1/tokens/revoke", `{"name": "wall"}`, "Authorization", admin), http.StatusOK, "")
	token(t, s.Server, s.h, "wall", auth.Admin, 0)
	s.want(send(s.h, "POST /v1/login/renew", "", "Cookie", cookie), http.StatusUnauthorized, "")
}

func TestSSOReturnsToThePathPrefix(t *testing.T) {
	s := newSSOSite(t)
	s.ExternalURL = "https://iot.example:443/sb"
	for origin, want := range map[string]string{
		"https://iot.example":   "iot.example%3A443%2Fsb%2Flogin.html",
		"http://127.0.0.1:7400": "127.0.0.1%3A7400%2Flogin.html",
	} {
		w := send(s.h, "POST /v1/login/oidc/start", "", "Origin", origin, "Sec-Fetch-Site", "same-origin")
		s.want(w, http.StatusOK, want)
	}
}
