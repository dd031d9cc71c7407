package cqlclient

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/gocql/gocql"
)

// dialer connects to nodes, over TLS unless config is nil.
//
// The driver learns the nodes from the cluster as IP addresses, and would require those addresses in the certificates.
// Most certificates have only DNS names. So this dialer also accepts any name that the user has configured for the
// cluster.
type dialer struct {
	config *tls.Config
	names  []string // the accepted names: the contact points, and config.ServerName

	cluster *gocql.ClusterConfig // for its ConnectTimeout, which the caller may still adjust
}

func newDialer(config *tls.Config, cluster *gocql.ClusterConfig) *dialer {
	d := &dialer{config: config, cluster: cluster}
	for _, host := range cluster.Hosts {
		d.names = append(d.names, withoutPort(host))
	}
	if config != nil && config.ServerName != "" {
		d.names = append(d.names, config.ServerName)
	}
	return d
}

func withoutPort(address string) string {
	if host, _, err := net.SplitHostPort(address); err == nil {
		return host
	}
	return address
}

// DialHost implements gocql.HostDialer.
func (d *dialer) DialHost(ctx context.Context, node *gocql.HostInfo) (*gocql.DialedHost, error) {
	plain := &net.Dialer{Timeout: d.cluster.ConnectTimeout}
	dial := plain.DialContext
	if d.config != nil {
		dial = (&tls.Dialer{NetDialer: plain, Config: d.configFor(node)}).DialContext
	}

	conn, err := dial(ctx, "tcp", node.ConnectAddressAndPort())
	if err != nil {
		return nil, err
	}
	return &gocql.DialedHost{Conn: checkReplies(conn), DisableCoalesce: true}, nil
}

// configFor returns the TLS settings for one node.
func (d *dialer) configFor(node *gocql.HostInfo) *tls.Config {
	config := d.config.Clone()
	if config.InsecureSkipVerify { // no setting does this, only a Go program that verifies nodes in its own way
		return config
	}
	if config.ServerName == "" {
		config.ServerName = withoutPort(node.HostnameAndPort())
	}

	// The standard check takes only one name, so verify replaces it.
	config.InsecureSkipVerify = true
	config.VerifyConnection = func(state tls.ConnectionState) error {
		if err := d.verify(state.PeerCertificates, node.ConnectAddress().String()); err != nil {
			return err
		}
		if d.config.VerifyConnection != nil {
			return d.config.VerifyConnection(state)
		}
		return nil
	}
	return config
}

// verify checks the certificate chain of a node, and then its name. A TLS client never gets an empty chain.
func (d *dialer) verify(chain []*x509.Certificate, address string) error {
	leaf := chain[0]
	options := x509.VerifyOptions{Roots: d.config.RootCAs, Intermediates: x509.NewCertPool()}
	for _, intermediate := range chain[1:] {
		options.Intermediates.AddCert(intermediate)
	}
	if _, err := leaf.Verify(options); err != nil {
		return fmt.Errorf("the certificate of the node %s: %w", address, err)
	}

	isCovered := func(name string) bool { return leaf.VerifyHostname(name) == nil }
	if isCovered(address) || slices.ContainsFunc(d.names, isCovered) {
		return nil
	}

	covered := slices.Clone(leaf.DNSNames)
	for _, ip := range leaf.IPAddresses {
		covered = append(covered, ip.String())
	}
	if len(covered) == 0 {
		return fmt.Errorf("the certificate of the node %s has no subject alternative name; issue one with its DNS name "+
			"or address", address)
	}
	return fmt.Errorf("the certificate of the node %s is for %s, and neither for its address nor for a name in hosts; "+
		"list the node in hosts by that name, or set tls.server_name", address, strings.Join(covered, ", "))
}
