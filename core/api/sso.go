package api

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"signalbox/core/auth"
	"signalbox/core/auth/sso"
	"signalbox/core/fsm"
	"signalbox/internal/errcode"
	"signalbox/internal/logging"
)

const (
	ssoAttemptFor = 10 * time.Minute     // how long a user has to log in at the provider
	maxSSOName    = 300                  // bytes
	loggedOutFor  = 400 * 24 * time.Hour // the longest that browsers keep a cookie
)

// ssoAttempt checks a request that starts or finishes single sign-on, and returns the attempt without its secret. The
// provider always redirects to the login page of the requested host. A request cannot name another target.
func (s *Server) ssoAttempt(r *http.Request) (sso.Attempt, error) {
	if s.SSO == nil {
		return sso.Attempt{}, errcode.Errorf(errcode.NotFound, "single sign-on is not configured: set oidc in core.yaml")
	}
	if fromOtherSite(r) {
		return sso.Attempt{}, &statusError{http.StatusForbidden, "cross-site login refused: open this node's login page"}
	}
	afterLogout := len(r.CookiesNamed(s.Access.loggedOutCookie(r))) > 0
	return sso.Attempt{RedirectURL: s.browserBase(r) + "/login.html", AfterLogout: afterLogout}, nil
}

// browserBase returns the address under which a browser has opened the web UI. It prefers external_url, because only
// that can have a path prefix. A browser that came by another address must return there, because its cookies belong to
// that host.
func (s *Server) browserBase(r *http.Request) string {
	asked := "http://" + r.Host
	if s.Access.browserUsesTLS(r) {
		asked = "https://" + r.Host
	}

	origin := r.Header.Get("Origin")
	if scheme, _, _ := strings.Cut(s.ExternalURL, "://"); !strings.Contains(origin, "://") {
		origin = scheme + "://" + r.Host
	}
	if originOf(origin) == originOf(s.ExternalURL) {
		return s.ExternalURL
	}
	return asked
}

// originOf returns the scheme, host and port of a URL in a comparable form.
func originOf(address string) string {
	u, err := url.Parse(strings.ToLower(address))
	if err != nil {
		return address
	}
	defaultPort := map[string]string{"http": ":80", "https": ":443"}[u.Scheme]
	return u.Scheme + "://" + strings.TrimSuffix(u.Host, defaultPort)
}

// attemptCookie names the cookie that holds an attempt's secret while the user is at the provider.
func (a *Access) attemptCookie(r *http.Request) string { return a.cookie(r) + "-oidc" }

// loggedOutCookie names the cookie that marks a browser from a logout until the next single sign-on.
func (a *Access) loggedOutCookie(r *http.Request) string { return a.cookie(r) + "-out" }

func (s *Server) startSSO(w http.ResponseWriter, r *http.Request) (any, error) {
	attempt, err := s.ssoAttempt(r)
	if err != nil {
		return nil, err
	}
	attempt.Secret, _ = newSecret()
	target, err := s.SSO.Start(r.Context(), attempt)
	if err != nil {
		return nil, err
	}
	s.Access.setCookie(w, r, s.Access.attemptCookie(r), attempt.Secret, int(ssoAttemptFor.Seconds()))
	return map[string]string{"url": target}, nil
}

// finishSSO verifies the provider's response and starts a session, which is replicated like that of a token.
func (s *Server) finishSSO(w http.ResponseWriter, r *http.Request) (any, error) {
	attempt, err := s.ssoAttempt(r)
	if err != nil {
		return nil, err
	}
	var req struct{ State, Code string }
	if err := decode(w, r, &req, `the body must be {"state": "…", "code": "…"}`); err != nil {
		return nil, err
	}

	if c, err := r.Cookie(s.Access.attemptCookie(r)); err == nil {
		attempt.Secret = c.Value
	}
	s.Access.setCookie(w, r, s.Access.attemptCookie(r), "", deleteCookie)

	user, err := s.SSO.Finish(r.Context(), attempt, req.State, req.Code)
	if err == nil {
		err = checkName(user.Name, maxSSOName)
	} else if errcode.Of(err) == errcode.Unavailable {
		return nil, err
	}
	if err != nil {
		s.Access.count(&s.Access.counts.WrongToken)
		// Only ErrNoRole is logged, because anybody can cause the other errors without having an account.
		if s.Log != nil && errors.Is(err, sso.ErrNoRole) {
			logging.To(s.Log).Warn("single sign-on failed", "error", fmt.Sprintf("%.1000s", err))
		}
		return nil, &statusError{http.StatusForbidden, fmt.Sprintf("single sign-on failed: %.1000v", err)}
	}

	secret, hash := newSecret()
	ends := s.Access.Clock().Add(s.SSO.Session).UnixMicro()
	pass := fsm.PassItem(fsm.Pass{Kind: fsm.PassLogin, Name: user.Name, Role: user.Role, Hash: hash, Ends: ends})
	identity, label := s.SSO.Split(user.Name)
	detail := s.SSO.Issuer
	if label != "" {
		detail += " as " + label
	}
	if err := s.commitPass(r.WithContext(auth.With(r.Context(), user)), fsm.ActionLogIn, identity, detail, pass); err != nil {
		return nil, err
	}

	s.Access.setCookie(w, r, s.Access.loggedOutCookie(r), "", deleteCookie)
	s.Access.setCookie(w, r, s.Access.cookie(r), secret, int(s.SSO.Session.Seconds()))
	return Me{Name: user.Name, Role: user.Role, SSO: true}, nil
}

// ssoUsers lists the users who are logged in through the provider, each with the newest login.
func (a *Access) ssoUsers() (users []Token) {
	index := map[string]int{}
	for _, p := range a.Passes() {
		if p.Kind != fsm.PassLogin || !strings.HasPrefix(p.Name, sso.NamePrefix) || p.Ends <= a.Clock().UnixMicro() {
			continue
		}

		if _, listed := index[p.Name]; !listed {
			index[p.Name] = len(users)
			users = append(users, Token{})
		}
		u := &users[index[p.Name]]
		*u = Token{Name: p.Name, Role: p.Role, Since: Timestamp(p.Since), Ends: Timestamp(p.Ends), Logins: u.Logins + 1}
	}
	return users
}

// namesToRevoke returns the single sign-on users that match a name. If there are none, it returns the name itself.
func (a *Access) namesToRevoke(given string) (names []string) {
	for _, u := range a.ssoUsers() {
		if sso.Matches(u.Name, given) {
			names = append(names, u.Name)
		}
	}
	if len(names) == 0 {
		return []string{given}
	}
	return names
}
