package cqlclient

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/binary"
	"io"
	"math/big"
	"net"
	"slices"
	"strings"
	"testing"
	"time"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// issue makes a certificate for some names and addresses. Without a parent, or without names, it is a CA.
func issue(parent *tls.Certificate, expires time.Duration, names ...string) *tls.Certificate {
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: rand.Text()},
		NotBefore: time.Now().Add(-24 * time.Hour), NotAfter: time.Now().Add(expires),
		BasicConstraintsValid: true, IsCA: len(names) == 0}
	for _, name := range names {
		if ip := net.ParseIP(name); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, name)
		}
	}

	if parent == nil {
		parent = &tls.Certificate{Leaf: template, PrivateKey: key}
	}
	der := must(x509.CreateCertificate(rand.Reader, template, parent.Leaf, key.Public(), parent.PrivateKey))
	return &tls.Certificate{Certificate: append([][]byte{der}, parent.Certificate...), PrivateKey: key,
		Leaf: must(x509.ParseCertificate(der))}
}

func trusting(ca *tls.Certificate, serverName string) *tls.Config {
	config := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: serverName}
	config.RootCAs.AddCert(ca.Leaf)
	return config
}

// Types of the native protocol, version 4.
const typeUUID, typeText, typeInet = 12, 13, 16

func short(n int) []byte    { return binary.BigEndian.AppendUint16(nil, uint16(n)) }
func long(n int) []byte     { return binary.BigEndian.AppendUint32(nil, uint32(n)) }
func str(s string) []byte   { return append(short(len(s)), s...) }
func sized(s string) []byte { return append(long(len(s)), s...) }

// mockNode speaks enough CQL for a session. It answers every prepared statement with its data centre.
type mockNode struct {
	dataCentre    string
	certificate   *tls.Certificate // nil = plain
	authenticator string           // "" = none; otherwise the login is "user" with "secret"
	challenges    bool             // it answers the password with a further challenge
}

// start returns the node's port on 127.0.0.1.
func (n mockNode) start(t *testing.T) string {
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { l.Close() })
	_, port, _ := net.SplitHostPort(l.Addr().String())

	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			if n.certificate != nil {
				conn = tls.Server(conn, &tls.Config{Certificates: []tls.Certificate{*n.certificate}})
			}
			go n.serve(conn)
		}
	}()
	return port
}

func (n mockNode) serve(conn net.Conn) {
	defer conn.Close()
	for {
		head := make([]byte, 9)
		if _, err := io.ReadFull(conn, head); err != nil {
			return
		}
		body := make([]byte, binary.BigEndian.Uint32(head[5:]))
		if _, err := io.ReadFull(conn, body); err != nil {
			return
		}

		op, answer := n.answer(head[4], string(body))
		if _, err := conn.Write(slices.Concat([]byte{0x84, 0, head[2], head[3], op}, long(len(answer)), answer)); err != nil {
			return
		}
	}
}

func (n mockNode) answer(op byte, body string) (byte, []byte) {
	const rows, prepared, badCredentials = 2, 4, 0x100
	own := []cell{{"data_center", short(typeText), n.dataCentre}}
	local := append(own,
		cell{"rpc_address", short(typeInet), "\x7f\x00\x00\x01"},
		cell{"host_id", short(typeUUID), strings.Repeat("\x01", 16)},
		cell{"release_version", short(typeText), "3.11.4"})

	switch {
	case op == opOptions:
		return opSupported, short(0)
	case op == opStartup && n.authenticator != "":
		return opAuthenticate, str(n.authenticator)
	case op == opAuthResponse && n.challenges:
		return opAuthChallenge, sized("more")
	case op == opAuthResponse && body == string(sized("\x00user\x00secret")):
		return opAuthSuccess, long(-1)
	case op == opAuthResponse:
		return opError, append(long(badCredentials), str("wrong password")...)
	case op == opQuery && strings.Contains(body, "system.local"):
		return opResult, slices.Concat(long(rows), metadata(local), oneRow(local))
	case op == opQuery:
		return opResult, slices.Concat(long(rows), metadata(local), long(0))
	case op == opPrepare:
		return opResult, slices.Concat(long(prepared), str("id"), long(0), long(0), long(0), metadata(own))
	case op == opExec:
		return opResult, slices.Concat(long(rows), metadata(own), oneRow(own))
	}
	return opReady, nil
}

type cell struct {
	name  string
	kind  []byte
	value string
}

func metadata(cells []cell) []byte {
	out := slices.Concat(long(1), long(len(cells)), str("keyspace"), str("table"))
	for _, c := range cells {
		out = slices.Concat(out, str(c.name), c.kind)
	}
	return out
}

func oneRow(cells []cell) []byte {
	out := long(1)
	for _, c := range cells {
		out = append(out, sized(c.value)...)
	}
	return out
}
