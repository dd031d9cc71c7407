// Package sso authenticates people with OpenID Connect, using the authorization code flow with PKCE.
//
// State, nonce and code verifier are derived from one secret that only the browser stores. So any node can finish a
// login, and an unfinished one costs no memory. The provider is contacted only during a login.
package sso

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"signalbox/core/auth"
	"signalbox/internal/errcode"
)

// NamePrefix sets the names of these users apart from those of tokens.
const NamePrefix = "oidc:"

const providerTimeout = 10 * time.Second

// ErrNoRole means that the provider has authenticated the user, but the user is granted no role.
var ErrNoRole = errors.New("has no role")

var errInsecure = errors.New("its endpoints are not https URLs")

var httpClient = &http.Client{
	Timeout:       providerTimeout,
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
}

// Client logs people in with one provider. It is safe for concurrent use.
type Client struct {
	Config
	provider atomic.Pointer[oidc.Provider] // cached by discover
}

// New returns nil if no provider is configured.
func New(c Config) *Client {
	if c.Issuer == "" {
		return nil
	}
	return &Client{Config: c}
}

// Attempt is one login of one browser.
type Attempt struct {
	Secret      string // random
	RedirectURL string
	AfterLogout bool // the provider must not reuse its session: somebody else may be at the browser
}

// derive computes the state, the nonce or the code verifier from the secret.
func (a Attempt) derive(purpose string) string {
	sum := sha256.Sum256([]byte(purpose + " " + a.Secret))
	return base64.RawURLEncoding.EncodeToString(sum[:])
}

// unavailable wraps a failure to use the provider in an error that suggests a remedy.
func (c *Client) unavailable(err error) error {
	var mismatch *oidc.IssuerMismatchError
	var certificate *tls.CertificateVerificationError
	remedy := "Try again later"
	switch {
	case errors.As(err, &mismatch) || errors.Is(err, errInsecure) || strings.HasPrefix(err.Error(), "404 "):
		remedy = "Ask an administrator to correct oidc.issuer"
	case errors.As(err, &certificate):
		remedy = "Ask an administrator to check its certificate, and that the node trusts its CA"
	}

	return errcode.Errorf(errcode.Unavailable, "the identity provider %s cannot be used: %.300v. "+
		"%s, or log in with a token", c.Issuer, err, remedy)
}

func (c *Client) discover(ctx context.Context) (*oidc.Provider, error) {
	if p := c.provider.Load(); p != nil {
		return p, nil
	}

	p, err := oidc.NewProvider(oidc.ClientContext(ctx, httpClient), c.Issuer)
	if err != nil {
		return nil, c.unavailable(err)
	}
	if !hasSecureEndpoints(p) {
		return nil, c.unavailable(errInsecure)
	}

	c.provider.Store(p)
	return p, nil
}

// hasSecureEndpoints reports whether the provider's endpoints are secure URLs. That includes the endpoints for the
// signing keys and for UserInfo, because both decide who gets which role.
func hasSecureEndpoints(p *oidc.Provider) bool {
	var metadata claims
	if p.Claims(&metadata) != nil {
		return false
	}
	endpoints := slices.Concat([]string{p.Endpoint().AuthURL, p.Endpoint().TokenURL},
		metadata.strings("jwks_uri"), metadata.strings("userinfo_endpoint"))
	return !slices.ContainsFunc(endpoints, func(url string) bool { return !isSecure(url) })
}

func (c *Client) oauth(p *oidc.Provider, a Attempt) *oauth2.Config {
	return &oauth2.Config{ClientID: c.ClientID, ClientSecret: c.ClientSecret, Endpoint: p.Endpoint(),
		RedirectURL: a.RedirectURL, Scopes: append([]string{oidc.ScopeOpenID, "email", "profile"}, c.Scopes...)}
}

// Start returns the URL of the provider's login page.
func (c *Client) Start(ctx context.Context, a Attempt) (string, error) {
	p, err := c.discover(ctx)
	if err != nil {
		return "", err
	}

	options := []oauth2.AuthCodeOption{oidc.Nonce(a.derive("nonce")), oauth2.S256ChallengeOption(a.derive("verifier"))}
	if a.AfterLogout {
		options = append(options, oauth2.SetAuthURLParam("prompt", "login"))
	}
	return c.oauth(p, a).AuthCodeURL(a.derive("state"), options...), nil
}

// Finish verifies the state and the code with which the provider has redirected the browser back, and returns the user.
func (c *Client) Finish(ctx context.Context, a Attempt, state, code string) (auth.Caller, error) {
	if a.Secret == "" || state != a.derive("state") {
		return auth.Caller{}, errors.New("the state does not match: this login has expired, or began in another browser")
	}

	p, err := c.discover(ctx)
	if err != nil {
		return auth.Caller{}, err
	}

	ctx = oidc.ClientContext(ctx, httpClient)
	token, err := c.oauth(p, a).Exchange(ctx, code, oauth2.VerifierOption(a.derive("verifier")))
	var refusal *oauth2.RetrieveError
	if errors.As(err, &refusal) && refusal.ErrorCode != "" {
		return auth.Caller{}, fmt.Errorf("the provider refused the code: %s %s", refusal.ErrorCode, refusal.ErrorDescription)
	}
	if err != nil {
		return auth.Caller{}, c.unavailable(err)
	}

	user, err := c.verify(ctx, p, token, a.derive("nonce"))
	if err != nil {
		return auth.Caller{}, err
	}
	return c.caller(user)
}

// verify checks the ID token and returns its claims, completed from two other sources. Some providers have groups and
// names only at their UserInfo endpoint, and Keycloak has roles only in the access token.
func (c *Client) verify(ctx context.Context, p *oidc.Provider, token *oauth2.Token, nonce string) (claims, error) {
	raw, _ := token.Extra("id_token").(string)
	id, err := p.Verifier(&oidc.Config{ClientID: c.ClientID}).Verify(ctx, raw)
	if err != nil {
		return nil, err
	}
	if id.Nonce != nonce {
		return nil, errors.New("the ID token has the nonce of another login")
	}

	var user claims
	if err := id.Claims(&user); err != nil {
		return nil, err
	}
	if party := user.strings("azp"); party != nil && party[0] != c.ClientID {
		return nil, fmt.Errorf("the ID token was issued to another client, %s", party[0])
	}

	if err := c.addUserInfo(ctx, p, token, user); err != nil {
		return nil, err
	}
	if user.find(c.RoleClaim) == nil {
		user[c.RoleClaim] = c.accessClaims(ctx, p, token, id.Subject).find(c.RoleClaim)
	}
	return user, nil
}

// addUserInfo supplements user from the UserInfo endpoint if the ID token lacks the roles or the name.
func (c *Client) addUserInfo(ctx context.Context, p *oidc.Provider, token *oauth2.Token, user claims) error {
	complete := user.roles(c.RoleClaim) != nil && user.strings(c.NameClaim) != nil
	if complete || p.UserInfoEndpoint() == "" {
		return nil
	}

	info, err := p.UserInfo(ctx, oauth2.StaticTokenSource(token))
	if err != nil {
		// AD FS refuses its own tokens here, so a refusal is ignored. An outage still fails the login, because the user
		// would otherwise get a different name during the outage.
		if strings.HasPrefix(err.Error(), "401 ") || strings.HasPrefix(err.Error(), "403 ") {
			return nil
		}
		return c.unavailable(err)
	}
	if info.Subject != user["sub"] {
		return errors.New("the UserInfo response is for another subject than the ID token")
	}

	var more claims
	if err := info.Claims(&more); err != nil {
		return err
	}
	user.supplement(more)
	return nil
}

// accessClaims returns the claims of the access token, or nil unless the provider has signed it for this client and
// this subject.
func (c *Client) accessClaims(ctx context.Context, p *oidc.Provider, token *oauth2.Token, subject string) claims {
	access, err := p.Verifier(&oidc.Config{SkipClientIDCheck: true}).Verify(ctx, token.AccessToken)
	var all claims
	if err != nil || access.Subject != subject || access.Claims(&all) != nil {
		return nil
	}

	clients := slices.Concat(all.strings("azp"), all.strings("client_id"), access.Audience)
	if len(clients) == 0 || clients[0] != c.ClientID {
		return nil
	}
	all.dropUnverifiedEmail()
	return all
}

// caller returns the user's name, with the highest role that one of the user's groups is mapped to. A scope is granted
// only if no other role is.
func (c *Client) caller(user claims) (auth.Caller, error) {
	user.dropUnverifiedEmail()
	name := c.name(user)
	if name == "" {
		return auth.Caller{}, errors.New("the ID token names no subject")
	}

	if user.find(c.RoleClaim) == nil {
		delete(user, c.RoleClaim)
		return auth.Caller{}, fmt.Errorf("%s %w: the claim %s is missing from the ID token, UserInfo and the "+
			"access token. Ask an administrator to add a mapper or scope for it at the provider, or to correct "+
			"oidc.role_claim. The provider sent %s",
			name, ErrNoRole, c.RoleClaim, strings.Join(slices.Sorted(maps.Keys(user)), ", "))
	}

	groups := user.roles(c.RoleClaim)
	mapped := map[auth.Role][]string{auth.Read: c.Read, auth.Operate: c.Operate, auth.Admin: c.Admin}
	for _, role := range slices.Backward(auth.People) {
		if slices.ContainsFunc(groups, func(g string) bool { return slices.Contains(mapped[role], g) }) {
			return auth.Caller{Name: NamePrefix + name, Role: role}, nil
		}
	}
	if role := c.scopeOf(groups); role != "" {
		return auth.Caller{Name: NamePrefix + name, Role: role}, nil
	}

	return auth.Caller{}, fmt.Errorf("%s %w: the claim %s is %q. Ask an administrator to map one of "+
		"your groups in oidc.read, oidc.operate or oidc.admin", name, ErrNoRole, c.RoleClaim, groups)
}
