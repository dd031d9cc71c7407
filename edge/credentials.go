package edge

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"signalbox/edge/wire"
	"signalbox/internal/certs"
	"signalbox/internal/routine"
)

// While the agent is connected, a failed renewal is retried after firstRenewRetry. The delay doubles up to renewEvery,
// which is also the interval of the regular check.
const (
	firstRenewRetry = 10 * time.Second
	renewEvery      = time.Hour
)

var errRenewed = errors.New("edge: reconnecting to show the core the new certificate")

// credentials are the agent's certificate and its trust in the core. They are safe for concurrent use.
type credentials struct {
	cfg          Config
	wall         func() time.Time
	files        func() *tls.Config // nil without TLS
	identity     *certs.Identity    // nil if the agent has no certificate
	aliases      []string           // see nodesFile
	lastCoreTime atomic.Int64       // see clockState.Told
	contacts     chan coreContact   // wakes renew; its capacity is 1

	// issuer is the CA under which the core issues certificates (see wire.CABundle), or nil if that is unknown.
	issuer atomic.Pointer[x509.Certificate]
}

// coreContact says that a core node is reachable, and what the core's time is.
type coreContact struct {
	node  string
	now   time.Time
	first bool // the connection is new
}

func (c *credentials) open(cfg Config, wall func() time.Time) (err error) {
	c.cfg = cfg
	c.wall = wall
	c.contacts = make(chan coreContact, 1)

	if cfg.TLS.CA == "" {
		return nil
	}

	text, _ := os.ReadFile(filepath.Join(cfg.certDir(), nodesFile)) // without it, the dialled address is verified
	if nodes := strings.Fields(string(text)); len(nodes) > 0 && c.isEnrollmentFile(cfg.TLS.CA) {
		c.aliases = slices.Concat(nodes, cfg.Core)
	}

	c.files, c.identity, err = cfg.TLS.EachTime()
	return err
}

// isEnrollmentFile reports whether a file is in the directory that Enroll writes to.
func (c *credentials) isEnrollmentFile(file string) bool {
	return filepath.Dir(file) == c.cfg.certDir()
}

// expiry returns when the agent's certificate expires, or zero if it has none.
func (c *credentials) expiry() time.Time {
	if c.identity == nil {
		return time.Time{}
	}
	return c.identity.Current().Leaf.NotAfter
}

// tls returns the configuration of the next connection to a node.
func (c *credentials) tls(address string) *tls.Config {
	t := trust{aliases: c.aliases, bound: time.Unix(0, c.lastCoreTime.Load()), gateway: c.wall()}
	if c.identity != nil {
		own := c.identity.Current()
		t.own = c.clusterCAs(own)
		t.bound = later(t.bound, own.Leaf.NotBefore)
	}
	return t.apply(c.files(), address)
}

// clusterCAs returns the CAs that enrollment has written, or else the CAs in ca_file that issued the agent's
// certificate.
func (c *credentials) clusterCAs(own *tls.Certificate) []*x509.Certificate {
	all := c.readCAs()
	if c.isEnrollmentFile(c.cfg.TLS.CA) {
		return all
	}
	chain, _ := x509.ParseCertificates(slices.Concat(own.Certificate...))
	return slices.DeleteFunc(all, func(ca *x509.Certificate) bool {
		return !slices.ContainsFunc(chain, func(x *x509.Certificate) bool { return x.CheckSignatureFrom(ca) == nil })
	})
}

// reached tells renew that a node is reachable. It never blocks.
func (c *credentials) reached(at coreContact) {
	select {
	case c.contacts <- at:
	default:
	}
}

// renew runs until ctx ends. It replaces a certificate that Enroll has written when half of its validity is over by the
// core's clock, or when the core has another CA.
func (c *credentials) renew(ctx context.Context, log *slog.Logger) {
	var next time.Time
	var issuer *x509.Certificate // as of the last attempt
	backoff := routine.Backoff{First: firstRenewRetry, Max: renewEvery}
	for {
		var at coreContact
		select {
		case <-ctx.Done():
			return
		case at = <-c.contacts:
		}

		// Wait for the next regular check or retry, unless the connection is new or the core has another CA.
		if !at.first && time.Now().Before(next) && issuer.Equal(c.issuer.Load()) {
			continue
		}

		issuer = c.issuer.Load()
		next = time.Now().Add(renewEvery)
		if err := c.renewIfDue(ctx, at); err != nil && ctx.Err() == nil {
			retry := backoff.Next()
			log.Warn("the certificate could not be renewed", "expires", c.expiry(), "retry_in", retry, "error", err)
			next = time.Now().Add(retry)
		}
	}
}

// renewIfDue renews the certificate if that is needed. It asks the connected node first, and then the configured ones.
func (c *credentials) renewIfDue(ctx context.Context, at coreContact) error {
	if c.identity == nil || !c.isEnrollmentFile(c.cfg.TLS.Cert) {
		return nil
	}
	due := certs.Due(c.identity.Current().Leaf, certs.AgentFor, at.now)
	if !due && !c.needsIssuer() {
		return nil
	}

	key, request, err := certs.NewRequest()
	if err != nil {
		return err
	}

	var errs []error
	for _, node := range slices.Compact(append([]string{at.node}, c.cfg.Core...)) {
		made, err := requestCertificate(ctx, enrollClient(c.tls(node)), node, wire.RenewPath, wire.Enroll{Request: string(request)})
		if err == nil {
			err = c.checkRenewal(certs.Parse([]byte(made.Certificate)), due)
		}
		if err == nil {
			return certs.Write(c.cfg.certDir(), certs.AgentFile, slices.Concat([]byte(made.Certificate), key))
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
