package nodecert

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"signalbox/internal/certs"
)

// A node makes its next certificate itself when half of the time of its own is over, and shows it without a restart.
func TestANodeRenewsItsCertificate(t *testing.T) {
	now, dir := time.Now(), t.TempDir()
	ca, key, err := certs.NewAuthority("test", now)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "authority")
	if err := os.WriteFile(file, append(ca, key...), 0o600); err != nil {
		t.Fatal(err)
	}
	root, err := certs.ReadAuthority(file, file)
	if err != nil {
		t.Fatal(err)
	}
	own, err := root.Node("core1", []string{"127.0.0.1"}, now)
	signs, err2 := root.ForNode("core1", []string{"127.0.0.1"})
	to := filepath.Join(dir, certs.Folder)
	if err := errors.Join(err, err2, certs.Write(to, certs.CAFile, ca), certs.Write(to, certs.NodeFile, own), certs.Write(to, certs.SignFile, signs)); err != nil {
		t.Fatal(err)
	}
	old := now.Add(-time.Hour) // two writes in one tick of the file system's clock are two versions
	if err := os.Chtimes(filepath.Join(to, certs.NodeFile), old, old); err != nil {
		t.Fatal(err)
	}
	f := certs.In(to, certs.NodeFile)
	c := Cert{File: f.Cert, KeyFile: f.Key}
	if c.Server, err = f.Server(); err != nil {
		t.Fatal(err)
	}
	half, signer := now.Add(certs.NodeFor/2), filepath.Join(to, certs.SignFile)
	if err := os.Remove(signer); err != nil {
		t.Fatal(err)
	}
	if err := c.Renew(now.Add(certs.NodeFor - time.Hour)); err == nil || !strings.Contains(err.Error(), certs.SignFile) {
		t.Errorf("without a signer: %v", err)
	}
	if err := certs.Write(to, certs.SignFile, signs); err != nil {
		t.Fatal(err)
	}
	for _, at := range []time.Time{now, half.Add(-time.Minute), half.Add(time.Minute)} {
		first := c.Current().NotAfter
		if err := c.Renew(at); err != nil {
			t.Fatal(err)
		}
		if renewed := c.Current().NotAfter.After(first); renewed != at.After(half) {
			t.Errorf("after %v: renewed %v", at.Sub(now), renewed)
		}
	}
	late := root.Certificate().NotAfter.Add(-time.Hour)
	if err := errors.Join(os.Chtimes(c.File, old, old), c.Renew(late)); err != nil {
		t.Fatal(err)
	}
	if err := c.Renew(late.AddDate(-1, 0, 0)); err != nil {
		t.Errorf("a year before the end of the CA: %v", err)
	}
	if err := c.Renew(late); err == nil || !strings.Contains(err.Error(), "cannot be renewed: its CA expires") {
		t.Errorf("at the end of the CA: %v", err)
	}
	if err := c.Current().VerifyHostname("127.0.0.1"); err != nil {
		t.Error(err)
	}
}
