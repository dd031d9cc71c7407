package certs_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"signalbox/internal/certs"
)

var key, _ = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)

// write makes a certificate that signs itself, in the files of f.
func write(t *testing.T, f certs.Files, serial int64) {
	t.Helper()
	c := &x509.Certificate{SerialNumber: big.NewInt(serial), DNSNames: []string{"node"}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature}
	der, err := x509.CreateCertificate(rand.Reader, c, c, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	for name, b := range map[string]*pem.Block{f.Key: {Type: "PRIVATE KEY", Bytes: secret}, f.Cert: {Type: "CERTIFICATE", Bytes: der}} {
		if err := os.WriteFile(name, pem.EncodeToMemory(b), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	at := time.Now().Add(time.Duration(serial) * time.Minute) // two writes in one tick of the file system's clock are two versions
	if err := os.Chtimes(f.Cert, at, at); err != nil {
		t.Fatal(err)
	}
}

// TestRenewal: both ends show the new certificate at the next handshake, and trust its authority; a file that is half written or missing changes nothing.
func TestRenewal(t *testing.T) {
	dir := t.TempDir()
	f := certs.Files{CA: filepath.Join(dir, "cert.pem"), Cert: filepath.Join(dir, "cert.pem"), Key: filepath.Join(dir, "key.pem")}
	write(t, f, 1)
	server, err := f.Server()
	if err != nil {
		t.Fatal(err)
	}
	clients, _, err := f.EachTime()
	if err != nil {
		t.Fatal(err)
	}
	handshake := func() (atServer, atClient *x509.Certificate, err error) {
		a, b := net.Pipe()
		defer a.Close()
		defer b.Close()
		client := clients().Clone()
		client.ServerName = "node"
		s, c := tls.Server(a, server), tls.Client(b, client)
		done := make(chan error, 1)
		go func() { done <- s.Handshake() }()
		if err := c.Handshake(); err != nil {
			return nil, nil, err
		}
		if err := <-done; err != nil {
			return nil, nil, err
		}
		return s.ConnectionState().PeerCertificates[0], c.ConnectionState().PeerCertificates[0], nil
	}
	check := func(when string, want int64) {
		t.Helper()
		atServer, atClient, err := handshake()
		if err != nil {
			t.Fatalf("%s: %v", when, err)
		}
		if atServer.SerialNumber.Int64() != want || atClient.SerialNumber.Int64() != want {
			t.Errorf("%s: certificates %v and %v, want %d", when, atServer.SerialNumber, atClient.SerialNumber, want)
		}
	}
	check("at first", 1)
	write(t, f, 2) // it is its own authority
	check("renewed", 2)
	if err := os.WriteFile(f.Cert, []byte("-----BEGIN CERT"), 0o600); err != nil {
		t.Fatal(err)
	}
	check("half written", 2)
	os.Remove(f.Cert)
	check("missing", 2)
}

func TestBadFilesAreNamed(t *testing.T) {
	empty := filepath.Join(t.TempDir(), "empty.pem")
	if err := os.WriteFile(empty, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for want, f := range map[string]certs.Files{"empty.pem holds no PEM": {CA: empty}, "no such file": {CA: "missing.pem"}, "certificate " + empty: {Cert: empty, Key: empty}, "needs its key": {Key: empty}} {
		if _, _, err := f.Client(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", f, err, want)
		}
	}
}
