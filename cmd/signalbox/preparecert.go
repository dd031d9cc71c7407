package main

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"signalbox/internal/certs"
	"signalbox/internal/errcode"
)

// certificates brings data_dir/tls up to date with the CA.
func (p *preparation) certificates() error {
	if p.caDir == "" {
		needsCA := p.createCA || p.trust+p.exportCA != "" || len(p.hosts)+len(p.agents) > 0
		if needsCA {
			return errcode.Errorf(errcode.Invalid, "certificates need a CA: name its directory with --ca-dir")
		}
		return nil
	}
	if p.node.TLSCert != "" || p.node.TLSCA != "" {
		fmt.Fprintln(p.out, "no certificate is issued: tls_cert and tls_ca name your own")
		return nil
	}

	ca, trusted, err := p.openCA()
	if err != nil {
		return err
	}
	if err := p.issueNode(ca, trusted); err != nil {
		return err
	}
	for _, agent := range p.agents {
		if err := p.issueAgent(ca, trusted, agent); err != nil {
			return err
		}
	}

	if p.exportCA == "" {
		return nil
	}
	return writeCAs(p.exportCA, trusted)
}

func isAbsent(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// certificatesIn returns the certificates in a PEM file. An unreadable file has none, so it is issued again.
func certificatesIn(dir, name string) []*x509.Certificate {
	text, _ := certs.Read(filepath.Join(dir, name))
	return certs.Parse(text)
}

// writeCAs writes cas to ca.pem in dir, unless the file already has exactly these.
func writeCAs(dir string, cas []*x509.Certificate) error {
	if slices.EqualFunc(certificatesIn(dir, certs.CAFile), cas, (*x509.Certificate).Equal) {
		return nil
	}
	return certs.Write(dir, certs.CAFile, certs.Encode(cas))
}

func (p *preparation) tlsDir() string { return filepath.Join(p.node.DataDir, certs.Folder) }

// openCA returns the CA that issues certificates, and the certificates of all trusted CAs.
func (p *preparation) openCA() (*certs.Authority, []*x509.Certificate, error) {
	certName := certs.CAFile
	keyName := caKey
	if !isAbsent(filepath.Join(p.caDir, "tls.crt")) {
		certName = "tls.crt"
		keyName = "tls.key"
	}

	certFile := filepath.Join(p.caDir, certName)
	if isAbsent(certFile) {
		if err := p.newCA(); err != nil {
			return nil, nil, err
		}
	}

	ca, err := certs.ReadAuthority(certFile, filepath.Join(p.caDir, keyName))
	switch {
	case err != nil:
		return nil, nil, err
	case time.Now().After(ca.Certificate().NotAfter):
		return nil, nil, errcode.Errorf(errcode.Invalid, "the CA in %s has expired: renew it", certFile)
	case ca.Certificate().MaxPathLenZero:
		return nil, nil, errcode.Errorf(errcode.Invalid,
			"the CA in %s has the path length 0, so nodes could not enroll agents: use one with 1 or more", certFile)
	}

	// The file may also contain the CA's own issuers. Leave those out, because trusting them would admit everything
	// else that they have signed.
	all := certificatesIn(p.caDir, certName)
	trusted := slices.DeleteFunc(slices.Clone(all), func(c *x509.Certificate) bool {
		return !c.Equal(ca.Certificate()) && slices.ContainsFunc(all, func(below *x509.Certificate) bool {
			return !bytes.Equal(below.RawSubject, c.RawSubject) && certs.Issued(c, below)
		})
	})

	if p.trust == "" {
		return ca, trusted, nil
	}
	if _, err := certs.Pool(p.trust); err != nil {
		return nil, nil, errcode.Errorf(errcode.Invalid, "--trust: %w", err)
	}
	return ca, certs.Parse(certs.Encode(append(trusted, certificatesIn("", p.trust)...))), nil
}

func (p *preparation) newCA() error {
	if !p.createCA {
		return errcode.Errorf(errcode.NotFound, "%s has no ca.pem or tls.crt: mount the CA, or add --create-ca", p.caDir)
	}
	if !isAbsent(filepath.Join(p.tlsDir(), certs.NodeFile)) {
		return errcode.Errorf(errcode.Conflict, "%s has no CA, but this node has a certificate, and a new CA would lock "+
			"out its agents: put the CA back, or delete %s and enroll them again", p.caDir, p.tlsDir())
	}

	fmt.Fprintf(p.out, "creating a CA in %s\n", p.caDir)
	_, err := makeAuthority(p.caDir)
	return err
}

func (p *preparation) issueNode(ca *certs.Authority, trusted []*x509.Certificate) error {
	hosts, err := p.node.CertificateHosts()
	if err != nil {
		return errcode.Errorf(errcode.Invalid, "%w", err)
	}
	hosts = append(hosts, p.hosts...)
	if len(hosts) == 0 {
		return errcode.Errorf(errcode.Invalid, "the certificate needs a host: set peers or agent_addresses, or add --host")
	}
	if err := checkHosts(hosts); err != nil {
		return err
	}

	dir := p.tlsDir()
	if before := certificatesIn(dir, certs.NodeFile); len(before) > 0 && !issuedByAny(trusted, before) {
		fmt.Fprintln(p.out, "warning: the previous CA is no longer trusted, so its nodes and agents are refused. "+
			"To keep them, see docs/security.md#renew-or-replace-the-ca")
	}
	if err := writeCAs(dir, trusted); err != nil {
		return err
	}

	if isCurrent(dir, ca.Certificate(), hosts) {
		fmt.Fprintf(p.out, "the certificate of %s is up to date\n", p.node.NodeID)
		return nil
	}
	fmt.Fprintf(p.out, "issuing the certificate of %s for %s\n", p.node.NodeID, strings.Join(hosts, ", "))
	return writeNode(dir, ca, p.node.NodeID, hosts)
}

func issuedByAny(cas, chain []*x509.Certificate) bool {
	return slices.ContainsFunc(cas, func(ca *x509.Certificate) bool { return certs.Issued(ca, chain...) })
}

// isCurrent reports whether the node certificates in dir can stay: ca has issued them, they name exactly these hosts,
// and no renewal is due.
func isCurrent(dir string, ca *x509.Certificate, hosts []string) bool {
	own := certificatesIn(dir, certs.NodeFile)
	signer := certificatesIn(dir, certs.SignFile)
	if _, _, err := certs.In(dir, certs.NodeFile).Client(); err != nil {
		return false
	}
	if !certs.Issued(ca, own...) || !certs.Issued(ca, signer...) {
		return false
	}

	sameHosts := slices.Equal(slices.Sorted(slices.Values(hosts)), slices.Sorted(slices.Values(certs.Hosts(own[0]))))
	// No certificate outlives its CA, so renewing one that already ends with the CA would gain nothing. A signing
	// certificate that ends at another time than the CA is issued again.
	due := certs.Due(own[0], certs.NodeFor, time.Now()) && own[0].NotAfter.Before(ca.NotAfter)
	return sameHosts && !due && signer[0].NotAfter.Equal(ca.NotAfter)
}

// issueAgent issues the certificate for one --agent NAME=DATA_DIR. It leaves a valid certificate alone: the agent
// renews it, and a new one would undo a revocation.
func (p *preparation) issueAgent(ca *certs.Authority, trusted []*x509.Certificate, arg string) error {
	name, dataDir, _ := strings.Cut(arg, "=")
	if name == "" || dataDir == "" {
		return errcode.Errorf(errcode.Invalid, "--agent %q: write NAME=DATA_DIR", arg)
	}

	dir := filepath.Join(dataDir, certs.Folder)
	if own := certificatesIn(dir, certs.AgentFile); issuedByAny(trusted, own) && time.Now().Before(own[0].NotAfter) {
		return nil
	}

	fmt.Fprintf(p.out, "issuing the certificate of the agent %s\n", name)
	own, err := ca.Agent(name, time.Now())
	if err != nil {
		return err
	}
	return errors.Join(writeCAs(dir, trusted), certs.Write(dir, certs.AgentFile, own))
}
