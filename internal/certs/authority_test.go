package certs_test

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"signalbox/deploy/dev/suite"
	"signalbox/internal/certs"
)

// What lies on a node signs agents, and the node itself for its hosts: nobody can be another server with it.
func TestTheAuthorityOfANode(t *testing.T) {
	now := time.Now()
	ca, key, err := certs.NewAuthority("test", now)
	if err != nil {
		t.Fatal(err)
	}
	read := func(text []byte) *certs.Authority {
		t.Helper()
		file := filepath.Join(t.TempDir(), "authority.pem")
		if err := os.WriteFile(file, text, 0o600); err != nil {
			t.Fatal(err)
		}
		a, err := certs.ReadAuthority(file, file)
		if err != nil {
			t.Fatal(err)
		}
		return a
	}
	root := read(append(ca, key...))
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(ca)
	for _, hosts := range [][]string{{"10.0.0.1"}, {"core1.depot"}, {"10.0.0.1", "fd00::1", "core1.depot"}} {
		text, err := root.ForNode("core1", hosts)
		if err != nil {
			t.Fatal(err)
		}
		signer := read(text)
		valid := func(made []byte, host string, use x509.ExtKeyUsage) error {
			t.Helper()
			pair, err := tls.X509KeyPair(made, made)
			if err != nil {
				t.Fatal(err)
			}
			between := x509.NewCertPool()
			between.AppendCertsFromPEM(made)
			_, err = pair.Leaf.Verify(x509.VerifyOptions{Roots: pool, Intermediates: between, DNSName: host, KeyUsages: []x509.ExtKeyUsage{use}})
			return err
		}
		own, err := root.Node("core1", hosts, now.Add(-certs.NodeFor/2))
		if err != nil {
			t.Fatal(err)
		}
		pair, _ := tls.X509KeyPair(own, own)
		for _, ahead := range []time.Duration{0, 60 * 24 * time.Hour, 5 * 365 * 24 * time.Hour} { // the clock of the node that renews it, for a while
			next, err := signer.NodeAgain(pair.Leaf, now.Add(ahead))
			if err != nil {
				t.Fatal(err)
			}
			for _, host := range hosts {
				if err := valid(next, host, x509.ExtKeyUsageServerAuth); err != nil {
					t.Errorf("%v, renewed with a clock %s ahead, for %s: %v", hosts, ahead, host, err)
				}
			}
		}
		for _, other := range []string{"10.0.0.2", "fd00::2", "core2.depot", "127.0.0.1"} {
			forged, err := signer.Node("core2", []string{other}, now)
			if err != nil {
				t.Fatal(err)
			}
			if err := valid(forged, other, x509.ExtKeyUsageServerAuth); err == nil {
				t.Errorf("the authority of %v makes a server %s", hosts, other)
			}
		}
		agent, err := signer.Agent("bus1", now)
		if err != nil {
			t.Fatal(err)
		}
		if err := valid(agent, "", x509.ExtKeyUsageClientAuth); err != nil {
			t.Errorf("an agent of %v: %v", hosts, err)
		}
	}
}

// Root often writes certificates for a service that runs as somebody else.
func TestTheServiceCanReadWhatRootHasWritten(t *testing.T) {
	suite.Part(t, "root")
	if os.Geteuid() != 0 {
		if os.Getenv("CI") == "true" {
			t.Fatal("only root can give files away")
		}
		t.Skip("NOT TESTED: only root can give files away")
	}
	data := t.TempDir()
	if err := os.Chown(data, 1234, 1234); err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(data, certs.Folder)
	if f := certs.In(dir, certs.AgentFile); f != (certs.Files{}) {
		t.Errorf("nothing is there: %+v", f)
	}
	if err := certs.Write(dir, certs.AgentFile, []byte("x")); err != nil {
		t.Fatal(err)
	}
	f := certs.In(dir, certs.AgentFile)
	for _, path := range []string{dir, f.Cert} {
		st, err := os.Stat(path)
		if err != nil || st.Sys().(*syscall.Stat_t).Uid != 1234 || st.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s: %v %v", path, st, err)
		}
	}
}
