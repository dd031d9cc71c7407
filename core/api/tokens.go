package api

import (
	"cmp"
	"context"
	"math"
	"net/http"
	"slices"
	"strings"
	"time"
	"unicode"

	"signalbox/core/auth"
	"signalbox/core/auth/sso"
	"signalbox/core/fsm"
	"signalbox/internal/errcode"
)

// Bounds of tokens.
const (
	maxTokenName    = 100                 // bytes
	sessionLifetime = 30 * 24 * time.Hour // the lifetime of a browser session
	tokenTimeout    = 10 * time.Second    // for committing a change
)

// deleteCookie is the lifetime that makes setCookie delete a cookie.
const deleteCookie = -1

// Token describes a valid access token. Secret is set only once, in the response to its creation.
type Token struct {
	Name   string    `json:"name"`
	Role   auth.Role `json:"role"`
	Since  string    `json:"since,omitempty"`
	Ends   string    `json:"ends,omitempty"` // empty if it never expires
	Logins int       `json:"logins,omitempty"`
	Secret string    `json:"token,omitempty"`
	Link   string    `json:"link,omitempty"` // a login link with the secret

	Declared bool   `json:"declared,omitempty"` // in the configuration of the node that answers
	Warning  string `json:"warning,omitempty"`
	Notice   string `json:"notice,omitempty"` // what the token's creation changes for other clients
}

// TokenRequest is the body of POST /v1/tokens, and of POST /v1/tokens/revoke with the name alone.
type TokenRequest struct {
	Name string    `json:"name"`
	Role auth.Role `json:"role,omitempty"`
	Days int       `json:"days,omitempty"` // until it expires; 0 for never
}

func (s *Server) listTokens(http.ResponseWriter, *http.Request) (any, error) {
	out := []Token{}
	for _, p := range s.Access.Passes() {
		if p.Kind == fsm.PassToken && (p.Ends == 0 || p.Ends > s.Access.Clock().UnixMicro()) {
			out = append(out, Token{Name: p.Name, Role: p.Role, Since: Timestamp(p.Since), Ends: Timestamp(p.Ends)})
		}
	}
	for _, p := range s.Access.declared() {
		out = append(out, Token{Name: p.Name, Role: p.Role, Declared: true})
	}

	// Count the browser sessions of each token.
	counted := map[[32]byte]bool{} // a renewed session has two passes
	for _, p := range s.Access.Passes() {
		i := slices.IndexFunc(out, func(t Token) bool { return p.Kind == fsm.PassLogin && t.Name == p.Name })
		if i >= 0 && !counted[p.Hash] {
			counted[p.Hash] = true
			out[i].Logins++
		}
	}
	return append(out, s.Access.ssoUsers()...), nil
}

// checkName refuses names that would look like something else in a list, a log or on a terminal.
func checkName(name string, longest int) error {
	odd := func(r rune) bool { return !unicode.IsPrint(r) || r == unicode.ReplacementChar }
	if name == "" || len(name) > longest || strings.ContainsFunc(name, odd) || strings.TrimSpace(name) != name {
		return errcode.Errorf(errcode.Invalid, "a name has 1 to %d bytes, of printable characters", longest)
	}
	return nil
}

func (s *Server) createToken(w http.ResponseWriter, r *http.Request) (any, error) {
	var req TokenRequest
	if err := decode(w, r, &req, `the body must be {"name": "ann", "role": "read", "days": 90}`); err != nil {
		return nil, err
	}

	warning, err := s.checkRole(req.Role)
	if err != nil {
		return nil, err
	}

	if req.Days < 0 || req.Days > 36500 {
		return nil, errcode.Errorf(errcode.Invalid, "a token expires after 1 to 36500 days, or never (0)")
	}
	if err := checkName(req.Name, maxTokenName); err != nil {
		return nil, err
	}
	if s.SSO != nil && strings.HasPrefix(req.Name, sso.NamePrefix) {
		return nil, errcode.Errorf(errcode.Invalid, "the prefix %q is reserved for single sign-on", sso.NamePrefix)
	}
	if err := s.Access.refuseDeclared(req.Name); err != nil {
		return nil, err
	}

	p := fsm.Pass{Kind: fsm.PassToken, Name: req.Name, Role: req.Role}
	if req.Days > 0 {
		p.Ends = s.Access.Clock().AddDate(0, 0, req.Days).UnixMicro()
	}
	var secret string
	secret, p.Hash = newSecret()

	made := Token{Name: p.Name, Role: p.Role, Ends: Timestamp(p.Ends), Secret: secret, Warning: warning}
	if s.PageURL != "" {
		made.Link = loginLink(s.PageURL, secret)
	}
	if s.Access.Open && !s.Access.hadLogin() {
		made.Notice = firstTokenNotice
	}
	return made, s.commitPass(r, fsm.ActionCreateToken, p.Name, string(p.Role), fsm.PassItem(p))
}

// commitPass commits an item that adds or revokes a pass (a token, a session, an invitation or the revocation of an
// agent), on behalf of the caller. action, what and detail go to $audit. With an empty action nothing is recorded
// there.
func (s *Server) commitPass(r *http.Request, action, what, detail string, it fsm.Item) error {
	ctx, cancel := context.WithTimeout(r.Context(), tokenTimeout)
	defer cancel()
	_, err := s.Catalog.Do(ctx, action, what, detail, it)
	return err
}

func (s *Server) revokeToken(w http.ResponseWriter, r *http.Request) (any, error) {
	const must = `the body must be {"name": "ann"}`
	var req TokenRequest
	if err := decode(w, r, &req, must); err != nil {
		return nil, err
	}
	if req.Name == "" {
		return nil, errcode.Errorf(errcode.Invalid, must+": no token is named")
	}

	if err := s.Access.refuseDeclared(req.Name); err != nil {
		return nil, err
	}
	for _, name := range s.Access.namesToRevoke(req.Name) {
		revoke := fsm.RevokeItem(fsm.Pass{Kind: fsm.PassToken, Name: name})
		identity, _ := s.SSO.Split(name)
		if err := s.commitPass(r, fsm.ActionRevokeToken, identity, "", revoke); err != nil {
			return nil, err
		}
	}
	return Token{Name: req.Name}, nil
}

// Me is the response to GET /v1/login. It describes the caller, whose Name is empty if the request has no credentials.
type Me struct {
	Name string    `json:"name"`
	Role auth.Role `json:"role"`
	Open bool      `json:"open,omitempty"` // the caller needs no token on this node
	SSO  bool      `json:"sso,omitempty"`  // single sign-on is configured
}

func (s *Server) me(_ http.ResponseWriter, r *http.Request) (any, error) {
	by, err := s.Access.caller(r)
	return Me{Name: by.Name, Role: by.Role, Open: by == auth.Local, SSO: s.SSO != nil}, err
}

// cookie returns the name of the session cookie. With TLS it has the prefix __Host-, so that no other site of the same
// domain can set it.
func (a *Access) cookie(r *http.Request) string {
	if a.isSecure(r) {
		return "__Host-signalbox"
	}
	return "signalbox"
}

func (a *Access) isSecure(r *http.Request) bool { return a.Secure != nil && a.Secure(r) }

// browserUsesTLS is like isSecure, but also recognizes a POST through a proxy that terminates TLS.
func (a *Access) browserUsesTLS(r *http.Request) bool {
	return a.isSecure(r) || strings.HasPrefix(r.Header.Get("Origin"), "https:")
}

func (a *Access) setCookie(w http.ResponseWriter, r *http.Request, name, value string, seconds int) {
	http.SetCookie(w, &http.Cookie{Name: name, Value: value, Path: "/", MaxAge: seconds, HttpOnly: true,
		Secure: a.browserUsesTLS(r), SameSite: http.SameSiteStrictMode})
}

// login takes a token and gives the browser a cookie, which is revoked with the token.
func (s *Server) login(w http.ResponseWriter, r *http.Request) (any, error) {
	var req struct {
		Token string `json:"token"`
	}
	if fromOtherSite(r) {
		return nil, &statusError{http.StatusForbidden,
			"log in on the page of this node itself. A reverse proxy must forward the Host header"}
	}
	if decode(w, r, &req, "") != nil {
		// The decoder's error is left out, because it could quote a token.
		return nil, errcode.Errorf(errcode.Invalid, `the body must be {"token": "…"}`)
	}

	token := strings.TrimSpace(req.Token)
	key := s.Access.keyPass()
	p := s.Access.find(token, fsm.PassToken)
	switch {
	case s.Access.redeemAdminLink(token):
		p = &key
	case p == nil:
		return nil, s.Access.refuseToken(r)
	case *p == key:
		return nil, &statusError{http.StatusForbidden,
			"admin.key cannot log in to the web UI: create a token with `signalbox token create NAME --data-dir DATA_DIR`"}
	}

	secret, _ := newSecret()
	return Me{Name: p.Name, Role: p.Role}, s.startSession(w, r, p, secret)
}

// sessionEnd returns when a session that starts now expires, in µs. A session never outlives its token.
func (a *Access) sessionEnd(token *fsm.Pass) int64 {
	return min(a.Clock().Add(sessionLifetime).UnixMicro(), cmp.Or(token.Ends, math.MaxInt64))
}

// startSession commits a session with the rights of a token, and sets the cookie to secret.
func (s *Server) startSession(w http.ResponseWriter, r *http.Request, token *fsm.Pass, secret string) error {
	login := fsm.Pass{Kind: fsm.PassLogin, Name: token.Name, Role: token.Role, Hash: sessionHash(token, secret),
		Ends: s.Access.sessionEnd(token)}
	if err := s.commitPass(r, "", "", "", fsm.PassItem(login)); err != nil {
		return err
	}

	// If the token was revoked meanwhile, the revocation may have missed this session.
	if !slices.Contains(s.Access.allPasses(), *token) {
		return cmp.Or(s.commitPass(r, "", "", "", fsm.RevokeItem(login)), s.Access.refuseToken(r))
	}

	s.Access.setSessionCookie(w, r, secret, login.Ends)
	return nil
}

func (a *Access) setSessionCookie(w http.ResponseWriter, r *http.Request, secret string, ends int64) {
	a.setCookie(w, r, a.cookie(r), secret, int((ends-a.Clock().UnixMicro())/1_000_000))
}

// renewLogin extends a token's session once half of it is over. The secret stays, so that requests under way and other
// tabs are not affected, and a logout ends the old and the new pass. Single sign-on has no token, and is not extended.
func (s *Server) renewLogin(w http.ResponseWriter, r *http.Request) (any, error) {
	c, err := r.Cookie(s.Access.cookie(r))
	if err != nil {
		return s.me(w, r)
	}
	login := s.Access.find(c.Value, fsm.PassLogin)
	if login == nil {
		return s.me(w, r)
	}

	isHalfOver := login.Ends <= s.Access.Clock().Add(sessionLifetime/2).UnixMicro()
	for _, p := range s.Access.allPasses() {
		isItsToken := p.Kind == fsm.PassToken && p.Name == login.Name && p.Since <= login.Since
		isItsToken = isItsToken && sessionHash(&p, c.Value) == login.Hash
		if isHalfOver && isItsToken && s.Access.sessionEnd(&p) > login.Ends {
			return Me{Name: p.Name, Role: p.Role, SSO: s.SSO != nil}, s.startSession(w, r, &p, c.Value)
		}
	}

	s.Access.setSessionCookie(w, r, c.Value, login.Ends) // the response to the renewal may have been lost
	return s.me(w, r)
}

// logout revokes the browser's session, so that copies of its cookie stop working too.
func (s *Server) logout(w http.ResponseWriter, r *http.Request) (any, error) {
	if fromOtherSite(r) {
		return nil, &statusError{http.StatusForbidden, "log out on the page of this node itself"}
	}

	if c, err := r.Cookie(s.Access.cookie(r)); err == nil {
		if p := s.Access.find(c.Value, fsm.PassLogin); p != nil {
			if err := s.commitPass(r, "", "", "", fsm.RevokeItem(fsm.Pass{Kind: fsm.PassLogin, Hash: p.Hash})); err != nil {
				return nil, err
			}
		}
	}

	s.Access.setCookie(w, r, s.Access.cookie(r), "", deleteCookie)
	if s.SSO != nil {
		s.Access.setCookie(w, r, s.Access.loggedOutCookie(r), "1", int(loggedOutFor.Seconds()))
	}
	return Me{}, nil
}
