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

	"signalbox/raftstore/atomicfile"
	"signalbox/raftstore/disk"
)

// Names of the files that the commands write, in the folder tls of a data folder. A certificate is in one file with its key, so that both are replaced at once.
const (
	Folder    = "tls"
	CAFile    = "ca.pem"    // certificate of the authority
	NodeFile  = "node.pem"  // of a core node
	AgentFile = "agent.pem" // of an agent
	SignFile  = "sign.pem"  // with which a core node signs certificates of agents, and its own next one
)

// How long certificates last. Browsers refuse a server's after 825 days.
const (
	authorityYears = 10
	NodeFor        = 800 * 24 * time.Hour
	AgentFor       = 365 * 24 * time.Hour
	early          = time.Hour // clocks that are behind accept a new one
)

// Authority signs certificates.
type Authority struct {
	cert  *x509.Certificate
	key   crypto.PrivateKey
	chain []byte // PEM that goes with what it signs, when it is not known everywhere itself
}

// NewAuthority makes the root of trust of a cluster, as PEM: the certificate, and the key that signs.
func NewAuthority(name string, now time.Time) (cert, key []byte, err error) {
	k, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	c := &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotBefore: now.Add(-early), NotAfter: now.AddDate(authorityYears, 0, 0),
		IsCA: true, BasicConstraintsValid: true, MaxPathLen: 1, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign}
	return (&Authority{cert: c, key: k}).signed(c, k)
}

// signed is a certificate, and its key.
func (a *Authority) signed(c *x509.Certificate, k *ecdsa.PrivateKey) (cert, key []byte, err error) {
	if cert, err = a.sign(c, &k.PublicKey); err == nil {
		key, err = keyPEM(k)
	}
	return cert, key, err
}

// ReadAuthority reads a CA from PEM files; both may be in one. Of several certificates it takes the one for the key
// that expires last.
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
	slices.SortStableFunc(all, func(a, b *x509.Certificate) int { return b.NotAfter.Compare(a.NotAfter) })
	err = errors.New("it has no CA certificate")
	for _, cert := range slices.DeleteFunc(all, func(c *x509.Certificate) bool { return !c.IsCA }) {
		var pair tls.Certificate
		if pair, err = tls.X509KeyPair(certPEM(cert.Raw), key); err != nil {
			continue
		}
		a := &Authority{cert: cert, key: pair.PrivateKey}
		if cert.CheckSignatureFrom(cert) != nil { // others know only who has signed it
			a.chain = certPEM(cert.Raw)
		}
		return a, nil
	}
	return nil, fmt.Errorf("%s is no authority with the key in %s: %w", certFile, keyFile, err)
}

// Certificate is the CA's own.
func (a *Authority) Certificate() *x509.Certificate { return a.cert }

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

func (a *Authority) issue(c *x509.Certificate) ([]byte, error) {
	k, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	cert, key, err := a.signed(c, k)
	return append(cert, key...), err
}

func identity(kind, name string) []*url.URL {
	return []*url.URL{{Scheme: "spiffe", Host: "signalbox", Path: "/" + kind + "/" + name}}
}

// Node makes a certificate for a core node and its hosts, with its key. It is valid from the beginning of the authority on: made while a clock
// was ahead, it is right when the clock is.
func (a *Authority) Node(name string, hosts []string, now time.Time) ([]byte, error) {
	c := &x509.Certificate{Subject: pkix.Name{CommonName: name}, URIs: identity("node", name), NotBefore: a.cert.NotBefore, NotAfter: now.Add(NodeFor),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}}
	for _, h := range hosts {
		if ip := net.ParseIP(h); ip != nil {
			c.IPAddresses = append(c.IPAddresses, ip)
		} else {
			c.DNSNames = append(c.DNSNames, h)
		}
	}
	return a.issue(c)
}

// ForNode makes an authority that can sign certificates of agents, and those of one node. The node has it, so that the key of a itself
// can stay elsewhere. Nobody can be another server with it: it is bound to the hosts of the node.
func (a *Authority) ForNode(name string, hosts []string) ([]byte, error) {
	c := &x509.Certificate{Subject: pkix.Name{CommonName: "agents, by " + name}, NotBefore: a.cert.NotBefore, NotAfter: a.cert.NotAfter,
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},
		// Without a name or an address every one would be allowed: these belong to nobody.
		PermittedDNSDomainsCritical: true, PermittedDNSDomains: []string{"invalid"}, PermittedIPRanges: []*net.IPNet{{IP: net.IPv4(0, 0, 0, 0).To4(), Mask: net.CIDRMask(32, 32)}}}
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

// NodeAgain makes the next certificate of a node, for the same hosts.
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

// Due reports whether half of the time of a certificate is over: then its owner gets the next one.
func Due(c *x509.Certificate, life time.Duration, now time.Time) bool {
	return c.NotAfter.Sub(now) <= life/2
}

func agentTemplate(name string, since, now time.Time) *x509.Certificate {
	return &x509.Certificate{Subject: pkix.Name{CommonName: name}, URIs: identity("agent", name), NotBefore: since.Truncate(time.Second), NotAfter: now.Add(AgentFor),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
}

// Agent makes a certificate for an agent, with its key.
func (a *Authority) Agent(name string, now time.Time) ([]byte, error) {
	return a.issue(agentTemplate(name, now, now))
}

// SignAgent makes a certificate for an agent that has its key. Of the request only the key counts. since is when the agent got its first
// one: who revokes all that are older reaches a thief who renews without a pause.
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

// NewRequest makes a key, and the request for a certificate of it, as PEM.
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

// Write puts a file into a folder, whole or not at all, readable for its owner only. Everybody may read the certificate of the authority.
func Write(dir, name string, text []byte) error {
	f, err := Create(dir, name)
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := f.Write(text); err != nil {
		return err
	}
	return f.Commit()
}

// Create begins a file as Write makes it.
func Create(dir, name string) (*atomicfile.File, error) {
	if err := atomicfile.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	giveTo := func(string) error { return nil }
	if st, err := os.Stat(filepath.Dir(dir)); err == nil && filepath.Base(dir) == Folder && os.Geteuid() == 0 { // root writes what the service of that data folder reads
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

// In returns the files of a folder, the zero value when it has no certificate of this name. One that cannot be read is there: who opens it says why not.
func In(dir, name string) Files {
	f := Files{CA: filepath.Join(dir, CAFile), Cert: filepath.Join(dir, name), Key: filepath.Join(dir, name)}
	if _, err := os.Stat(f.Cert); errors.Is(err, fs.ErrNotExist) {
		return Files{}
	}
	return f
}

// Fingerprints are the SHA-256 of the certificates in a PEM text.
func Fingerprints(text []byte) (out [][32]byte) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			out = append(out, sha256.Sum256(block.Bytes))
		}
	}
	return out
}
