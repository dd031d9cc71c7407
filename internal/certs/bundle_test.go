package certs

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

func TestAnRSAAuthorityBehindAnotherInItsFile(t *testing.T) {
	dir, now := t.TempDir(), time.Now()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	c := &x509.Certificate{Subject: pkix.Name{CommonName: "rsa"}, NotBefore: now, NotAfter: now.Add(time.Hour),
		IsCA: true, BasicConstraintsValid: true}
	der, err := x509.CreateCertificate(rand.Reader, c, c, &key.PublicKey, key)
	other, _, otherErr := NewAuthority("other", now)
	secret := pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})
	if err := errors.Join(err, otherErr, Write(dir, "ca", slices.Concat(other, certPEM(der), secret))); err != nil {
		t.Fatal(err)
	}
	a, err := ReadAuthority(filepath.Join(dir, "ca"), filepath.Join(dir, "ca"))
	if err != nil {
		t.Fatal(err)
	}
	node, err := a.Node("n", []string{"localhost"}, now)
	if err != nil || !Issued(Parse(certPEM(der))[0], Parse(node)...) || Issued(Parse(other)[0], Parse(node)...) {
		t.Errorf("not issued by the RSA key: %v", err)
	}
}
