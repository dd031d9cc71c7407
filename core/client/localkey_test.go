package client

import (
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// keyedNode accepts only its current token, answers with the size of the body, and names dir when it refuses.
type keyedNode struct {
	*httptest.Server
	dir, token string
	seen       []string // the Authorization headers
}

func startKeyedNode(t *testing.T) *keyedNode {
	t.Setenv("SIGNALBOX_TOKEN", "")
	n := &keyedNode{dir: t.TempDir() + "/dépôt 1/.."}
	n.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		n.seen = append(n.seen, r.Header.Get("Authorization"))
		if r.Header.Get("Authorization") != "Bearer "+n.token {
			w.Header().Set(dataDirHeader, url.PathEscape(n.dir))
			http.Error(w, `{"error": "a token is needed", "code": "invalid"}`, http.StatusUnauthorized)
			return
		}
		size, _ := io.Copy(io.Discard, r.Body)
		fmt.Fprint(w, size)
	}))
	t.Cleanup(n.Close)
	n.restart(t, "first")
	return n
}

func (n *keyedNode) restart(t *testing.T, token string) {
	n.token = token
	if err := (&KeyFile{Core: n.URL, Token: token}).Write(n.dir); err != nil {
		t.Fatal(err)
	}
}

func postBytes(t *testing.T, c *Client, size int) error {
	var received int
	err := c.Do(t.Context(), Request{Method: http.MethodPost, Path: "/", Body: make([]byte, size)}, &received)
	if err == nil && received != size {
		t.Errorf("the node received %d of %d bytes", received, size)
	}
	return err
}

func TestALocalClientFindsTheKey(t *testing.T) {
	n := startKeyedNode(t)
	for _, address := range []string{n.URL, strings.Replace(n.URL, "127.0.0.1", "localhost", 1)} {
		for _, size := range []int{0, 10, 20 << 20} {
			c := New(address)
			if err := postBytes(t, c, size); err != nil {
				t.Errorf("%d bytes to %s: %v", size, address, err)
			}

			n.restart(t, n.token+"x")
			if err := postBytes(t, c, size); err != nil {
				t.Errorf("%d bytes to %s after a restart: %v", size, address, err)
			}
		}
	}
}

func TestAClientWithATokenNeverTakesTheKey(t *testing.T) {
	n := startKeyedNode(t)
	t.Setenv("SIGNALBOX_TOKEN", "revoked")
	if err := postBytes(t, New(n.URL), 10); err == nil || len(n.seen) != 1 {
		t.Errorf("the node saw %q: %v", n.seen, err)
	}
}

// That happens at the end of an SSH tunnel, if both machines have a node in the same directory.
func TestTheKeyOfAnotherNodeIsNotUsed(t *testing.T) {
	asked, other := startKeyedNode(t), startKeyedNode(t)
	asked.dir = other.dir
	err := postBytes(t, New(asked.URL), 10)
	if err == nil || !strings.Contains(err.Error(), "a token is needed") || len(asked.seen) != 1 || len(other.seen) != 0 {
		t.Errorf("the nodes saw %q and %q: %v", asked.seen, other.seen, err)
	}
}

func TestARedirectDoesNotGetTheKey(t *testing.T) {
	n := startKeyedNode(t)
	other := httptest.NewServer(http.RedirectHandler(n.URL, http.StatusTemporaryRedirect))
	defer other.Close()

	if err := postBytes(t, New(other.URL), 10); err == nil || len(n.seen) != 1 {
		t.Errorf("the node saw %q: %v", n.seen, err)
	}
}

// The variable may be set for another cluster.
func TestAClientWithACAFindsTheKey(t *testing.T) {
	n := startKeyedNode(t)
	secure := httptest.NewTLSServer(http.NotFoundHandler())
	defer secure.Close()
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: secure.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("SIGNALBOX_CA", ca)

	for _, size := range []int{10, 20 << 20} {
		if err := postBytes(t, New(n.URL), size); err != nil {
			t.Errorf("%d bytes: %v", size, err)
		}
	}
}
