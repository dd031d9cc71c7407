package certs

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"signalbox/internal/atomicfile"
	"signalbox/internal/disk"
	"signalbox/internal/lists"
)

// These name the tls folder of a data directory, and the files that the commands write there. A certificate shares one
// file with its key, so that both are replaced atomically.
const (
	Folder    = "tls"
	CAFile    = "ca.pem"    // the CA certificate
	NodeFile  = "node.pem"  // a core node's certificate
	AgentFile = "agent.pem" // an agent's certificate
	SignFile  = "sign.pem"  // the intermediate CA with which a core node signs agent certificates and renews its own
)

// These are the validity periods. Browsers reject a server certificate that is valid for more than 825 days.
const (
	authorityYears = 10
	NodeFor        = 800 * 24 * time.Hour
	AgentFor       = 365 * 24 * time.Hour
	backdate       = time.Hour // a new CA is backdated by this much, for clocks that are behind
)

// Authority is a CA that signs certificates.
type Authority struct {
	cert *x509.Certificate
	key  crypto.PrivateKey
	// chain is the PEM certificate of an intermediate CA, which is appended to everything that it signs. It is nil for
	// a root.
	chain []byte
}

// NewAuthority creates the root CA of a cluster, and returns its certificate and key as PEM.
func NewAuthority(name string, now time.Time) (cert, key []byte, err error) {
	k, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}

	c := &x509.Certificate{
		Subject:               pkix.Name{CommonName: name},
		NotBefore:             now.Add(-backdate),
		NotAfter:              now.AddDate(authorityYears, 0, 0),
		IsCA:                  true,
		BasicConstraintsValid: true,
		MaxPathLen:            1,
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	return (&Authority{cert: c, key: k}).signWithKey(c, k)
}

// signWithKey signs template c for the key k, and returns the certificate and the key as PEM.
func (a *Authority) signWithKey(c *x509.Certificate, k *ecdsa.PrivateKey) (cert, key []byte, err error) {
	if cert, err = a.sign(c, &k.PublicKey); err == nil {
		key, err = keyPEM(k)
	}
	return cert, key, err
}

// ReadAuthority reads a CA from PEM files, which may be the same file. If several CA certificates match the key, it
// takes the one that expires last.
func ReadAuthority(certFile, keyFile string) (*Authority, error) {
	text, err := Read(certFile)
	if err != nil {
		return nil, fmt.Errorf("certificate %s: %w", certFile, err)
	}
	key, err := Read(keyFile)
	if err != nil {
		return nil, fmt.Errorf("certificate %s: %w", certFile, err)
	}

	all := Parse(text)
	lists.SortStable(all, func(a, b *x509.Certificate) int { return b.NotAfter.Compare(a.NotAfter) })
	err = errors.New("it has no CA certificate")
	for _, cert := range slices.DeleteFunc(all, func(c *x509.Certificate) bool { return !c.IsCA }) {
		var pair tls.Certificate
		if pair, err = tls.X509KeyPair(certPEM(cert.Raw), key); err != nil {
			continue
		}

		a := &Authority{cert: cert, key: pair.PrivateKey}
		// Peers know only the root, so an intermediate CA has to be sent along.
		if cert.CheckSignatureFrom(cert) != nil {
			a.chain = certPEM(cert.Raw)
		}
		return a, nil
	}
	return nil, fmt.Errorf("%s is no authority with the key in %s: %w", certFile, keyFile, err)
}

// Certificate returns the CA's own certificate.
func (a *Authority) Certificate() *x509.Certificate { return a.cert }

// sign signs template c for a public key, and returns the certificate and its chain as PEM. It sets a random serial
// number, and shortens the validity so that the certificate does not outlive the CA.
func (a *Authority) sign(c *x509.Certificate, public any) ([]byte, error) {
	var err error
	if c.SerialNumber, err = rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127)); err != nil {
		return nil, err
	}
	if end := a.cert.NotAfter; c.NotAfter.After(end) {
		c.NotAfter = end
	}

	der, err := x509.CreateCertificate(rand.Reader, c, a.cert, public, a.key)
	return append(certPEM(der), a.chain...), err
}

// issue generates a key and signs template c for it. It returns the certificate, its chain and the key as one PEM text.
func (a *Authority) issue(c *x509.Certificate) ([]byte, error) {
	k, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	cert, key, err := a.signWithKey(c, k)
	return append(cert, key...), err
}

// identity returns the SPIFFE ID of a node or an agent, for the URIs of its certificate.
func identity(kind, name string) []*url.URL {
	return []*url.URL{{Scheme: "spiffe", Host: "signalbox", Path: "/" + kind + "/" + name}}
}

// Node issues a certificate and key for a core node and its hosts. The certificate is valid from the start of the CA's
// validity, so that one issued while the clock was ahead still works once the clock is corrected.
func (a *Authority) Node(name string, hosts []string, now time.Time) ([]byte, error) {
	c := &x509.Certificate{
		Subject:     pkix.Name{CommonName: name},
		URIs:        identity("node", name),
		NotBefore:   a.cert.NotBefore,
		NotAfter:    now.Add(NodeFor),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}

	for _, h := range hosts {
		if ip := net.ParseIP(h); ip != nil {
			c.IPAddresses = append(c.IPAddresses, ip)
		} else {
			c.DNSNames = append(c.DNSNames, h)
		}
	}
	return a.issue(c)
}

// ForNode issues an intermediate CA with which a node can sign agent certificates and its own, so that the root key can
// be kept elsewhere. Name constraints limit it to the node's hosts, so it cannot be used to impersonate another server.
func (a *Authority) ForNode(name string, hosts []string) ([]byte, error) {
	c := &x509.Certificate{
		Subject:               pkix.Name{CommonName: "agents, by " + name},
		NotBefore:             a.cert.NotBefore,
		NotAfter:              a.cert.NotAfter,
		IsCA:                  true,
		BasicConstraintsValid: true,
		MaxPathLenZero:        true,
		KeyUsage:              x509.KeyUsageCertSign,
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},

		// An empty list would permit every name or address, so each list starts with one that no host has.
		PermittedDNSDomainsCritical: true,
		PermittedDNSDomains:         []string{"invalid"},
		PermittedIPRanges:           []*net.IPNet{{IP: net.IPv4(0, 0, 0, 0).To4(), Mask: net.CIDRMask(32, 32)}},
	}

	for _, h := range hosts {
		ip := net.ParseIP(h)
		if v4 := ip.To4(); v4 != nil {
			ip = v4
		}
		if ip != nil {
			c.PermittedIPRanges = append(c.PermittedIPRanges, &net.IPNet{IP: ip, Mask: net.CIDRMask(8*len(ip), 8*len(ip))})
		} else {
			c.PermittedDNSDomains = append(c.PermittedDNSDomains, strings.TrimPrefix(h, "*."))
		}
	}
	return a.issue(c)
}

// NodeAgain renews a node's certificate, for the same name and hosts.
func (a *Authority) NodeAgain(last *x509.Certificate, now time.Time) ([]byte, error) {
	return a.Node(last.Subject.CommonName, Hosts(last), now)
}

// Hosts lists the names and addresses that a certificate is for.
func Hosts(c *x509.Certificate) []string {
	hosts := slices.Clone(c.DNSNames)
	for _, ip := range c.IPAddresses {
		hosts = append(hosts, ip.String())
	}
	return hosts
}

// Due reports whether a certificate is due for renewal: at most half of its lifetime remains.
func Due(c *x509.Certificate, life time.Duration, now time.Time) bool {
	return c.NotAfter.Sub(now) <= life/2
}

func agentTemplate(name string, since, now time.Time) *x509.Certificate {
	return &x509.Certificate{
		Subject:     pkix.Name{CommonName: name},
		URIs:        identity("agent", name),
		NotBefore:   since.Truncate(time.Second),
		NotAfter:    now.Add(AgentFor),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
}

// Agent issues a certificate and key for an agent.
func (a *Authority) Agent(name string, now time.Time) ([]byte, error) {
	return a.issue(agentTemplate(name, now, now))
}

// SignAgent issues a certificate for an agent that has generated its own key. It uses only the public key of the
// request.
//
// since is when the agent got its first certificate, and becomes NotBefore. Revoking all certificates older than some
// time therefore also covers a stolen one that has been renewed since.
func (a *Authority) SignAgent(name string, request []byte, since, now time.Time) ([]byte, error) {
	block, _ := pem.Decode(request)
	if block == nil {
		return nil, errors.New("the request is no PEM")
	}

	r, err := x509.ParseCertificateRequest(block.Bytes)
	if err == nil {
		err = r.CheckSignature()
	}
	if err != nil {
		return nil, fmt.Errorf("the request: %w", err)
	}
	if _, ok := r.PublicKey.(*ecdsa.PublicKey); !ok {
		return nil, errors.New("the request: the key is no EC key")
	}

	return a.sign(agentTemplate(name, since, now), r.PublicKey)
}

// NewRequest generates a key and a certificate signing request for it, and returns both as PEM.
func NewRequest() (key, request []byte, err error) {
	k, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}

	der, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, k)
	if err != nil {
		return nil, nil, err
	}
	key, err = keyPEM(k)
	return key, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der}), err
}

func certPEM(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

func keyPEM(k *ecdsa.PrivateKey) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(k)
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), err
}

// Write atomically writes a file in dir. Only its owner can read it, except for the CA certificate, which everybody
// can.
func Write(dir, name string, text []byte) error {
	f, err := create(dir, name)
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := f.Write(text); err != nil {
		return err
	}
	return f.Commit()
}

// create starts an atomic file with the permissions that Write describes. The caller must commit or close it.
func create(dir, name string) (*atomicfile.File, error) {
	if err := atomicfile.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}

	// When root writes into a data directory, the files go to the directory's owner, so that the service can read them.
	giveTo := func(string) error { return nil }
	if st, err := os.Stat(filepath.Dir(dir)); err == nil && filepath.Base(dir) == Folder && os.Geteuid() == 0 {
		if uid, gid, ok := disk.Owner(st); ok {
			giveTo = func(path string) error { return os.Chown(path, uid, gid) }
		}
	}

	mode := fs.FileMode(0o600)
	if name == CAFile {
		mode = 0o644
	}
	f, err := atomicfile.Create(filepath.Join(dir, name), mode)
	if err != nil {
		return nil, err
	}

	if err := errors.Join(giveTo(dir), giveTo(f.Name())); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// In returns the Files for the named certificate in dir, or the zero value if it does not exist. An unreadable file
// counts as existing, so that opening it reports the reason.
func In(dir, name string) Files {
	f := Files{CA: filepath.Join(dir, CAFile), Cert: filepath.Join(dir, name), Key: filepath.Join(dir, name)}
	if _, err := os.Stat(f.Cert); errors.Is(err, fs.ErrNotExist) {
		return Files{}
	}
	return f
}

// Fingerprints returns the SHA-256 hash of each certificate in a PEM text.
func Fingerprints(text []byte) (out [][32]byte) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			out = append(out, sha256.Sum256(block.Bytes))
		}
	}
	return out
}
