package client

import (
	"net"
	"net/http"
	"net/url"
	"sync"
)

// dataDirHeader is how a loopback node without TLS names its data directory when it refuses a local request. The path
// is URL-escaped.
const dataDirHeader = "Signalbox-Data-Dir"

// maxUnannouncedBody is the largest body that is sent before the node has accepted the request. A node that refuses a
// larger one closes the connection, and its answer can get lost.
const maxUnannouncedBody = 64 << 10

// localKeys is the transport of a client without a token. If a node on this machine asks for a login, it repeats the
// request with the node's admin.key, provided that the user can read that file.
//
// Any server can name any directory, so a key is used only if it belongs to the node that was asked, and it is sent
// only to the address in the key file.
type localKeys struct {
	next http.RoundTripper
	dirs sync.Map // the data directories that nodes have named, by host:port
}

// RoundTrip implements http.RoundTripper.
func (t *localKeys) RoundTrip(req *http.Request) (*http.Response, error) {
	redirected := req.Response != nil // a server has chosen the node and the route, and not the user
	if redirected || req.URL.Scheme != "http" || !isLoopback(req.URL.Hostname()) {
		return t.next.RoundTrip(req)
	}

	// The file is read for each request, because the token changes when the node restarts.
	if dir, known := t.dirs.Load(req.URL.Host); known {
		if signed := withKey(req, dir.(string)); signed != nil {
			return t.next.RoundTrip(signed)
		}
	}

	anonymous := req.Clone(req.Context())
	if req.ContentLength > maxUnannouncedBody {
		anonymous.Header.Set("Expect", "100-continue")
	}
	res, err := t.next.RoundTrip(anonymous)
	if err != nil || (res.StatusCode != http.StatusUnauthorized && res.StatusCode != http.StatusServiceUnavailable) {
		return res, err
	}

	dir, _ := url.PathUnescape(res.Header.Get(dataDirHeader)) // empty if it is invalid
	signed := withKey(req, dir)
	if signed == nil {
		return res, nil
	}
	t.dirs.Store(req.URL.Host, dir)
	_ = res.Body.Close()
	return t.next.RoundTrip(signed)
}

// withKey returns a copy of req, with a fresh body and the token of the admin.key in dir. It returns nil if that file
// cannot be read, or belongs to another node.
func withKey(req *http.Request, dir string) *http.Request {
	if dir == "" || req.GetBody == nil {
		return nil
	}
	key, err := ReadKeyFile(dir)
	if err != nil {
		return nil
	}
	node, err := url.Parse(key.Core)
	if err != nil || !isSameLocalNode(node, req.URL) {
		return nil
	}

	signed := req.Clone(req.Context())
	signed.URL.Host = node.Host
	signed.Header.Set("Authorization", "Bearer "+key.Token)
	if signed.Body, err = req.GetBody(); err != nil {
		return nil
	}
	return signed
}

// isSameLocalNode reports whether two URLs lead to one port on loopback.
func isSameLocalNode(a, b *url.URL) bool {
	sameHost := a.Hostname() == b.Hostname() || a.Hostname() == "localhost" || b.Hostname() == "localhost"
	return sameHost && isLoopback(a.Hostname()) && a.Scheme == b.Scheme && a.Port() == b.Port()
}

func isLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }
