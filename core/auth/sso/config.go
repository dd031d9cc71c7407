package sso

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"signalbox/core/auth"
)

// Bounds of Config.Session.
const (
	minSession = time.Minute
	maxSession = 7 * 24 * time.Hour
)

// Config is the oidc section of core.yaml.
type Config struct {
	Issuer       string        `yaml:"issuer" help:"URL of the OpenID Connect provider; empty = no single sign-on"`
	ClientID     string        `yaml:"client_id" help:"client ID registered with the provider"`
	ClientSecret string        `yaml:"client_secret" secret:"true" help:"client secret; empty for a public client"`
	Scopes       []string      `yaml:"scopes" help:"scopes to request besides openid, email and profile"`
	NameClaim    string        `yaml:"name_claim" default:"email" help:"claim that names the user in $audit"`
	RoleClaim    string        `yaml:"role_claim" default:"groups" help:"claim with the user's groups; a.b if nested"`
	Read         []string      `yaml:"read" help:"values of role_claim that grant the role read"`
	Operate      []string      `yaml:"operate" help:"values of role_claim that grant the role operate"`
	Admin        []string      `yaml:"admin" help:"values of role_claim that grant the role admin"`
	Scoped       []string      `yaml:"scoped" help:"values of role_claim that grant a scope, as GROUP -> SCOPE=VALUE; see security.md"`
	Session      time.Duration `yaml:"session" default:"8h" help:"lifetime of a login"`
}

// Validate checks the settings without contacting the provider.
func (c *Config) Validate() error {
	switch {
	case c.Issuer == "" && c.ClientID == "":
		return nil
	case !isSecure(c.Issuer):
		return fmt.Errorf("oidc.issuer is %q: set it to the provider's https URL (http only on loopback)", c.Issuer)
	case c.ClientID == "":
		return errors.New("oidc.client_id is missing: register Signalbox with the provider to get one")
	case len(c.Read)+len(c.Operate)+len(c.Admin)+len(c.Scoped) == 0:
		return errors.New("oidc maps no group to a role, so nobody could log in: set oidc.read, operate or admin")
	case c.Session < minSession || c.Session > maxSession:
		return fmt.Errorf("oidc.session is %s: it must be between %s and %s", c.Session, minSession, maxSession)
	}

	for _, mapping := range c.Scoped {
		group, grant := splitMapping(mapping)
		_, value, ok := auth.ScopeRole(grant).Scope()
		if !ok || group == "" || strings.HasSuffix(group, "*") != (value == "*") {
			return fmt.Errorf(`oidc.scoped has %q: write "north-staff -> depot=north", or "depot-* -> depot=*"`, mapping)
		}
	}
	return nil
}

func splitMapping(mapping string) (group, grant string) {
	group, grant, _ = strings.Cut(mapping, "->")
	return strings.TrimSpace(group), strings.TrimSpace(grant)
}

// scopeOf returns the role of the first mapping in Scoped that one of the groups matches, or "" if none does.
func (c *Config) scopeOf(groups []string) auth.Role {
	for _, mapping := range c.Scoped {
		pattern, grant := splitMapping(mapping)
		prefix, wildcard := strings.CutSuffix(pattern, "*")
		for _, group := range slices.Sorted(slices.Values(groups)) {
			rest, matches := strings.CutPrefix(group, prefix)
			role := auth.ScopeRole(grant)
			if wildcard {
				role = auth.ScopeRole(strings.TrimSuffix(grant, "*") + rest)
			}

			groupMatches := matches && (wildcard || rest == "")
			if groupMatches && role.May(auth.Scoped) {
				return role
			}
		}
	}
	return ""
}

// isSecure reports whether address is an https URL, or an http URL on loopback.
func isSecure(address string) bool {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" {
		return false
	}
	loopback := u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback()
	return u.Scheme == "https" || (u.Scheme == "http" && loopback)
}
