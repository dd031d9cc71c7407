// Package certs turns PEM files into TLS configurations, for everything that
// listens or connects.
//
// A renewed certificate is used from the next handshake on, without a restart. Deciding what a peer may do is left to
// the callers.
package certs

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"signalbox/internal/textfile"
)

// Files names the PEM files of one end of a connection; it can be a section of a configuration.
type Files struct {
	CA   string `yaml:"ca_file" help:"CA certificate that verifies the peer (PEM)"`
	Cert string `yaml:"cert_file" help:"certificate to present (PEM); requires key_file; reloaded on change"`
	Key  string `yaml:"key_file" help:"private key for cert_file (PEM)"`
}

// Validate reports a certificate without its key.
func (f Files) Validate() error {
	if (f.Cert == "") != (f.Key == "") {
		return errors.New("a certificate needs its key, and the key its certificate")
	}
	return nil
}

// Client returns the TLS configuration for outgoing connections, and the client certificate, which is nil if there is
// none. If CA is empty, the system's CAs are trusted.
func (f Files) Client() (*tls.Config, *Identity, error) {
	out := &tls.Config{MinVersion: tls.VersionTLS12}
	var err error
	if f.CA != "" {
		if out.RootCAs, err = Pool(f.CA); err != nil {
			return nil, nil, err
		}
	}

	if f.Cert == "" {
		return out, nil, f.Validate()
	}

	id, err := f.identity()
	if err != nil {
		return nil, nil, err
	}
	out.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return id.Current(), nil }
	return out, id, nil
}

// Server returns the TLS configuration for a listener. A client certificate is optional, but must be signed by the CA
// if presented.
func (f Files) Server() (*tls.Config, error) {
	return f.server(&tls.Config{MinVersion: tls.VersionTLS13, ClientAuth: tls.VerifyClientCertIfGiven})
}

// ServerOfDevices returns the TLS configuration for a listener that serves third-party clients, which may only support
// TLS 1.2. If CA is set, clients must present a certificate that it has signed.
func (f Files) ServerOfDevices() (*tls.Config, error) {
	out := &tls.Config{MinVersion: tls.VersionTLS12}
	if f.CA != "" {
		out.ClientAuth = tls.RequireAndVerifyClientCert
	}
	return f.server(out)
}

// server completes out with the server certificate and the client CAs. Both are reloaded when their files change.
func (f Files) server(out *tls.Config) (*tls.Config, error) {
	clients := reloadable[x509.CertPool]{file: f.CA, parse: func() (*x509.CertPool, error) { return Pool(f.CA) }}
	if f.CA != "" {
		if err := clients.read(); err != nil {
			return nil, err
		}
	}

	id, err := f.identity()
	if err != nil {
		return nil, err
	}

	out.ClientCAs = clients.value
	out.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return id.Current(), nil }

	// A Config must not be changed once it is in use, so a handshake gets a copy if the CA file has changed since the
	// start.
	first := out.Clone()
	out.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		now := clients.Current()
		if now == first.ClientCAs {
			return nil, nil // The CAs are unchanged, so out applies.
		}
		next := first.Clone()
		next.ClientCAs = now
		return next, nil
	}
	return out, nil
}

// EachTime is like Client, but returns a function that rereads the files for each new connection. While they cannot be
// read, the function returns the last good configuration.
func (f Files) EachTime() (func() *tls.Config, *Identity, error) {
	last, id, err := f.Client()
	if err != nil {
		return nil, nil, err
	}

	var mu sync.Mutex
	return func() *tls.Config {
		mu.Lock()
		defer mu.Unlock()
		if next, _, err := f.Client(); err == nil {
			last = next
		}
		return last
	}, id, nil
}

// reloadable caches the parsed content of a file, and parses it again when its modification time changes.
type reloadable[T any] struct {
	file  string
	parse func() (*T, error)

	mu       sync.Mutex
	modified time.Time
	value    *T
}

func (l *reloadable[T]) read() error {
	st, err := os.Stat(l.file)
	if err != nil || st.ModTime().Equal(l.modified) {
		return err
	}

	value, err := l.parse()
	if err == nil {
		l.value = value
		l.modified = st.ModTime()
	}
	return err
}

// Current returns the current content of the file. If the file cannot be read, as in the middle of a renewal, it
// returns the last good value.
func (l *reloadable[T]) Current() *T {
	l.mu.Lock()
	defer l.mu.Unlock()
	_ = l.read()
	return l.value
}

// Read returns the PEM text of a file with certificates or a key. It also converts DER, which Windows writes.
func Read(file string) ([]byte, error) {
	raw, err := os.ReadFile(file)
	text, err := textfile.Read(raw, err)
	if !errors.Is(err, textfile.ErrNotText) {
		return text, err
	}

	const sequence = 0x30 // the ASN.1 tag with which DER begins
	if raw[0] != sequence {
		return nil, fmt.Errorf("%s: %w", file, err)
	}

	if list, err := x509.ParseCertificates(raw); err == nil {
		var text []byte
		for _, c := range list {
			text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
		}
		return text, nil
	}

	if key := pemKeyType(raw); key != "" {
		return pem.EncodeToMemory(&pem.Block{Type: key, Bytes: raw}), nil
	}
	return nil, fmt.Errorf(
		"%s has neither a certificate nor a plain key. If it is a .pfx or .p12 file, which has both: openssl pkcs12 -in FILE -nodes -out FILE.pem",
		file)
}

// pemKeyType returns the PEM block type of a DER-encoded private key, or "" if der is not one.
func pemKeyType(der []byte) string {
	if _, err := x509.ParsePKCS8PrivateKey(der); err == nil {
		return "PRIVATE KEY"
	}
	if _, err := x509.ParseECPrivateKey(der); err == nil {
		return "EC PRIVATE KEY"
	}
	if _, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return "RSA PRIVATE KEY"
	}
	return ""
}

// Pool returns the CA certificates of a file.
func Pool(file string) (*x509.CertPool, error) {
	text, err := Read(file)
	if err != nil {
		return nil, fmt.Errorf("authority: %w", err)
	}
	p := x509.NewCertPool()
	if !p.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("authority: %s holds no PEM certificate", file)
	}
	return p, nil
}

// Identity is a certificate with its key and its parsed Leaf. It is reloaded when the certificate's file changes.
type Identity = reloadable[tls.Certificate]

func (f Files) identity() (*Identity, error) {
	id := &Identity{file: f.Cert, parse: f.pair}
	if err := id.read(); err != nil {
		return nil, fmt.Errorf("certificate %s: %w", f.Cert, err)
	}
	return id, nil
}

func (f Files) pair() (*tls.Certificate, error) {
	chain, err := Read(f.Cert)
	if err != nil {
		return nil, err
	}

	key, err := Read(f.Key)
	if err != nil {
		return nil, err
	}
	cert, err := tls.X509KeyPair(chain, key)
	return &cert, err
}
