package certs

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"slices"
)

// Parse returns the certificates of a PEM text, each once. It skips keys and what is malformed.
func Parse(text []byte) (list []*x509.Certificate) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if c, err := x509.ParseCertificate(block.Bytes); err == nil && !slices.ContainsFunc(list, c.Equal) {
			list = append(list, c)
		}
	}
	return list
}

// Encode returns certificates as PEM.
func Encode(list []*x509.Certificate) (text []byte) {
	for _, c := range list {
		text = append(text, certPEM(c.Raw)...)
	}
	return text
}

// Issued reports whether ca has signed any certificate of chain. It ignores validity periods.
func Issued(ca *x509.Certificate, chain ...*x509.Certificate) bool {
	return slices.ContainsFunc(chain, func(c *x509.Certificate) bool {
		return bytes.Equal(c.RawIssuer, ca.RawSubject) && c.CheckSignatureFrom(ca) == nil
	})
}
