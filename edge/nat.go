package edge

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// nodesFile, in the folder of the certificates, has the nodes of the invitation if the agent reaches them at other
// addresses. Behind NAT their certificates name only the former.
const nodesFile = "nodes"

// behindNAT lets an agent that was enrolled that way accept those certificates.
func (c *Config) behindNAT(conf func() *tls.Config) func() *tls.Config {
	text, _ := os.ReadFile(filepath.Join(c.certificates(), nodesFile)) // without it, the dialled address is verified
	nodes := strings.Fields(string(text))
	if len(nodes) == 0 || filepath.Dir(c.TLS.CA) != c.certificates() {
		return conf
	}
	return func() *tls.Config { return acceptHosts(conf(), slices.Concat(nodes, c.Core)) }
}

// acceptHosts verifies a server's certificate against the hosts of some addresses instead of the dialled one.
func acceptHosts(conf *tls.Config, addresses []string) *tls.Config {
	conf = conf.Clone()
	conf.InsecureSkipVerify = true // VerifyConnection does it
	conf.VerifyConnection = func(s tls.ConnectionState) error {
		leaf, opt := s.PeerCertificates[0], x509.VerifyOptions{Roots: conf.RootCAs, Intermediates: x509.NewCertPool()}
		for _, c := range s.PeerCertificates[1:] {
			opt.Intermediates.AddCert(c)
		}
		if _, err := leaf.Verify(opt); err != nil {
			return err
		}
		for _, address := range addresses {
			if host, _, _ := net.SplitHostPort(address); leaf.VerifyHostname(host) == nil {
				return nil
			}
		}
		return x509.HostnameError{Certificate: leaf, Host: strings.Join(addresses, ", ")}
	}
	return conf
}
