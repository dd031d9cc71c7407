// Package client connects to the public HTTP API of a cluster, and runs queries and exports. Its errors have the node's
// message and error code, and name the node if the problem lies there. It waits for a node that is starting or busy.
//
// Users' programs import this package, so it has next to no dependencies. The other routes are in package admin.
package client

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"signalbox/internal/certs"
	"signalbox/internal/errcode"
	"signalbox/internal/textfile"
)

// Client sends each request to the first of several core nodes that answers.
type Client struct {
	nodes []string // base addresses, for example http://127.0.0.1:7400
	http  *http.Client
	token string

	// configErr is an error in the client's configuration. Every request returns it.
	configErr error
	// last is the index of the node that answered last. It is asked first, because the others may lag behind it.
	last atomic.Int32
}

// Access says where a client finds its token, and the CA that it trusts.
type Access struct {
	// CA is a PEM file with the CA of the nodes' certificates. It defaults to SIGNALBOX_CA, and then to the system's
	// CAs.
	CA string
	// TokenFile is a file with the token. Without it, the token is read from SIGNALBOX_TOKEN.
	TokenFile string
	// DataDir is the data directory of a core node on this machine. If it is set, the node's admin.key supplies the
	// address, the CA and the token.
	DataDir string
}

// New returns a client for a comma-separated list of nodes. It reads its token and CA from the environment. Without a
// token, it uses the admin.key of a loopback node that asks for a login, if the user can read that file.
func New(nodes string) *Client { return NewWith(nodes, Access{}) }

// NewWith returns a client for a comma-separated list of nodes. With Access.DataDir it ignores the list, and talks to
// the node that owns that directory.
func NewWith(nodes string, a Access) *Client {
	c := &Client{}
	conf := &tls.Config{MinVersion: tls.VersionTLS12}
	var key *KeyFile
	if a.DataDir != "" {
		key, c.configErr = ReadKeyFile(a.DataDir)
		if c.configErr == nil {
			c.token = key.Token
			nodes = key.Core
			conf.ServerName = key.ServerName
			conf.RootCAs = x509.NewCertPool()
			conf.RootCAs.AppendCertsFromPEM([]byte(key.CA))
		}
	} else {
		c.configErr = c.loadAccess(a, conf)
	}

	transport := http.DefaultTransport
	if conf.RootCAs != nil {
		transport = &http.Transport{TLSClientConfig: conf, Proxy: http.ProxyFromEnvironment, ExpectContinueTimeout: time.Second}
	}
	if c.token == "" {
		transport = &localKeys{next: transport}
	}
	c.http = &http.Client{Timeout: 6 * time.Minute, Transport: transport}

	defaultScheme := "http://"
	if conf.RootCAs != nil {
		defaultScheme = "https://"
	}
	for n := range strings.SplitSeq(nodes, ",") {
		n = strings.TrimRight(strings.TrimSpace(n), "/")
		if !strings.Contains(n, "://") {
			n = defaultScheme + n
		}
		c.nodes = append(c.nodes, n)
	}
	return c
}

// loadAccess loads the token into c and the CA into conf, from the files in a or from the environment.
func (c *Client) loadAccess(a Access, conf *tls.Config) error {
	c.token = strings.TrimSpace(os.Getenv("SIGNALBOX_TOKEN"))
	if a.TokenFile != "" {
		text, err := textfile.ReadFile(os.ReadFile, a.TokenFile)
		if err != nil {
			return errcode.Errorf(errcode.Invalid, "token: %w", err)
		}
		c.token = strings.TrimSpace(string(text))
	}
	if strings.ContainsAny(c.token, "\r\n") {
		return errcode.Errorf(errcode.Invalid, "the token has several lines: a token is one")
	}

	ca := cmp.Or(a.CA, os.Getenv("SIGNALBOX_CA"))
	if ca == "" {
		return nil
	}
	var err error
	if conf.RootCAs, err = certs.Pool(ca); err != nil {
		return errcode.Errorf(errcode.Invalid, "%w", err)
	}
	return nil
}

// At returns a client for the single node at host:port, with the same scheme and credentials.
func (c *Client) At(addr string) *Client {
	scheme, _, _ := strings.Cut(c.nodes[0], "://")
	return &Client{nodes: []string{scheme + "://" + addr}, http: c.http, token: c.token, configErr: c.configErr}
}
