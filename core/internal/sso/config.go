package sso

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"time"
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
	case len(c.Read)+len(c.Operate)+len(c.Admin) == 0:
		return errors.New("oidc maps no group to a role, so nobody could log in: set oidc.read, operate or admin")
	case c.Session < minSession || c.Session > maxSession:
		return fmt.Errorf("oidc.session is %s: it must be between %s and %s", c.Session, minSession, maxSession)
	}
	return nil
}

func isSecure(address string) bool {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" {
		return false
	}
	loopback := u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback()
	return u.Scheme == "https" || u.Scheme == "http" && loopback
}
