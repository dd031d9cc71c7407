// Package nodecert manages the TLS certificate of a running node: it finds the current certificate and renews it in
// time. It renews only certificates that `signalbox cert node` has written.
package nodecert

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"time"

	"signalbox/internal/certs"
)

// Cert is the certificate of a node. The zero value stands for a node without one.
type Cert struct {
	File, KeyFile string
	Server        *tls.Config // presents the certificate in the files
}

// Renew renews the certificate when half of its lifetime is over, if a signing CA is in the same directory. It fails if
// the certificate has expired, if renewal fails, or if it expires within reissueNotice and nothing can extend it.
func (c Cert) Renew(now time.Time) error {
	err := c.renew(now)
	if own := c.Current(); own != nil && own.NotAfter.Before(now) {
		err = fmt.Errorf("%s ended at %s, so nobody connects to this node. "+
			"Make it again with `signalbox cert node`, and copy it: nothing has to be restarted",
			c.File, own.NotAfter.UTC().Format(time.RFC3339))
	} else if err != nil {
		err = fmt.Errorf("%s expires at %s and cannot be renewed: %w", c.File, own.NotAfter.UTC().Format(time.RFC3339), err)
	}
	return err
}

func (c Cert) renew(now time.Time) error {
	dir, name := filepath.Split(c.File)
	own := c.Current()
	writtenByCLI := name == certs.NodeFile && c.KeyFile == c.File
	if own == nil || !writtenByCLI || !certs.Due(own, certs.NodeFor, now) {
		return nil
	}

	signer, err := c.Signer()
	if err != nil {
		return err
	}

	// Renewal helps only if the signing CA outlives the certificate. Otherwise the operator is told, but not before
	// reissueNotice.
	extends := signer != nil && signer.Certificate().NotAfter.After(own.NotAfter)
	if !extends && own.NotAfter.Sub(now) > reissueNotice {
		return nil
	}
	if signer == nil {
		return fmt.Errorf("there is no %s beside it. %s", certs.SignFile, reissue)
	}
	if !extends {
		return errors.New("its CA expires then too, as do the agents' certificates. Renew the CA. " + reissue)
	}

	next, err := signer.NodeAgain(own, now)
	if err != nil {
		return err
	}
	if err := certs.Write(filepath.Clean(dir), name, next); err != nil {
		if failed, ok := errors.AsType[*fs.PathError](err); ok {
			err = failed.Err // without the name of the temporary file, which differs each time
		}
		return fmt.Errorf("%w. Make %s writable", err, dir)
	}
	return nil
}

// reissueNotice is how early an operator is asked for a new certificate or CA. An agent may be offline this long, and
// must learn the new CA before the old one expires.
const reissueNotice = certs.AgentFor / 2

const reissue = "Issue the certificate again with `signalbox cert node`, or restart the pod"

// Signer reads the signing CA from the directory of the node's certificate. It returns nil if there is none.
func (c Cert) Signer() (*certs.Authority, error) {
	file := filepath.Join(filepath.Dir(c.File), certs.SignFile)
	a, err := certs.ReadAuthority(file, file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return a, err
}

// Host returns one host that cert is valid for, or "" if it names none.
func Host(cert *x509.Certificate) string {
	switch {
	case len(cert.IPAddresses) > 0:
		return cert.IPAddresses[0].String()
	case len(cert.DNSNames) > 0:
		return strings.Replace(cert.DNSNames[0], "*", "node", 1)
	}
	return ""
}

// Current returns the certificate that the node presents, or nil if it has none.
func (c Cert) Current() *x509.Certificate {
	if c.Server == nil {
		return nil
	}
	cert, err := c.Server.GetCertificate(nil)
	if err != nil {
		return nil
	}
	return cert.Leaf
}
