// Package sso authenticates people with OpenID Connect, using the authorization code flow with PKCE.
//
// State, nonce and code verifier are derived from one secret that only the browser stores. So any node can finish a
// login, and an unfinished one costs no memory. The provider is contacted only during a login.
package sso

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"signalbox/core/auth"
	"signalbox/engine/errcode"
)

// NamePrefix sets the names of these users apart from those of tokens.
const NamePrefix = "oidc:"

const providerTimeout = 10 * time.Second

var httpClient = &http.Client{
	Timeout:       providerTimeout,
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
}

// Client logs people in with one provider. It is safe for concurrent use.
type Client struct {
	Config
	provider atomic.Pointer[oidc.Provider]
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
}

func (a Attempt) derive(purpose string) string {
	sum := sha256.Sum256([]byte(purpose + " " + a.Secret))
	return base64.RawURLEncoding.EncodeToString(sum[:])
}

func (c *Client) unavailable(err error) error {
	return errcode.Errorf(errcode.Unavailable, "the identity provider %s cannot be used: %.300v. "+
		"Try again later, or log in with a token", c.Issuer, err)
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
		return nil, c.unavailable(errors.New("its endpoints are not https URLs"))
	}
	c.provider.Store(p)
	return p, nil
}

// hasSecureEndpoints includes those of the signing keys and of UserInfo: both decide who gets which role.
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

// Start returns the provider's login page.
func (c *Client) Start(ctx context.Context, a Attempt) (string, error) {
	p, err := c.discover(ctx)
	if err != nil {
		return "", err
	}
	challenge := oauth2.S256ChallengeOption(a.derive("verifier"))
	return c.oauth(p, a).AuthCodeURL(a.derive("state"), oidc.Nonce(a.derive("nonce")), challenge), nil
}

// Finish verifies what the provider has sent the browser back with.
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

// verify returns the claims of the ID token. Some providers have groups and names only at their UserInfo endpoint.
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
	complete := user.strings(c.RoleClaim) != nil && user.strings(c.NameClaim) != nil
	if complete || p.UserInfoEndpoint() == "" {
		return user, nil
	}
	info, err := p.UserInfo(ctx, oauth2.StaticTokenSource(token))
	if err != nil {
		return nil, c.unavailable(err)
	}
	if info.Subject != id.Subject {
		return nil, errors.New("the UserInfo response is for another subject than the ID token")
	}
	var more claims
	if err := info.Claims(&more); err != nil {
		return nil, err
	}
	user.supplement(more)
	return user, nil
}

// caller gives a user the highest role that is mapped.
func (c *Client) caller(user claims) (auth.Caller, error) {
	if fmt.Sprint(user["email_verified"]) == "false" { // anybody could have entered that address
		delete(user, "email")
	}
	names := append(user.strings(c.NameClaim), user.strings("sub")...)
	if len(names) == 0 {
		return auth.Caller{}, errors.New("the ID token names no subject")
	}
	groups := user.strings(c.RoleClaim)
	mapped := map[auth.Role][]string{auth.Read: c.Read, auth.Operate: c.Operate, auth.Admin: c.Admin}
	for _, role := range slices.Backward(auth.People) {
		if slices.ContainsFunc(groups, func(g string) bool { return slices.Contains(mapped[role], g) }) {
			return auth.Caller{Name: NamePrefix + names[0], Role: role}, nil
		}
	}
	return auth.Caller{}, fmt.Errorf("%s has no role: the claim %s is %q. Ask an administrator to map one of "+
		"your groups in oidc.read, oidc.operate or oidc.admin", names[0], c.RoleClaim, groups)
}

type claims map[string]any

// supplement adds the claims that c lacks, also inside objects. email_verified stays with the address that it is about.
func (c claims) supplement(more claims) {
	if c["email"] != nil && !slices.Equal(c.strings("email"), more.strings("email")) {
		delete(more, "email_verified")
	} else if c["email"] == nil && more["email_verified"] != nil {
		delete(c, "email_verified")
	}
	for name, value := range more {
		if own, isObject := c[name].(map[string]any); isObject {
			inner, _ := value.(map[string]any)
			claims(own).supplement(inner)
		} else if c[name] == nil {
			c[name] = value
		}
	}
}

// strings returns the values of a claim. A name that is no claim itself may be a path with dots.
func (c claims) strings(name string) (values []string) {
	value, found := c[name]
	if outer, inner, nested := strings.Cut(name, "."); !found && nested {
		object, _ := c[outer].(map[string]any)
		return claims(object).strings(inner)
	}
	list, isList := value.([]any)
	if !isList {
		list = []any{value}
	}
	for _, v := range list {
		if s, _ := v.(string); s != "" {
			values = append(values, s)
		}
	}
	return values
}
