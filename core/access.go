package core

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"signalbox/core/api"
	"signalbox/core/client"
	"signalbox/core/cluster/members"
	"signalbox/core/cluster/nodecert"
	"signalbox/core/fsm"
	"signalbox/internal/certs"
	"signalbox/internal/routine"
	"signalbox/raftstore"
)

// access sets up authentication for the node's port, and writes a new admin.key. Only a node that listens on loopback
// without TLS accepts requests without a token, and only until the cluster has a login.
func (n *Node) access(p *parts) (*api.Access, error) {
	a := &api.Access{Open: n.IsOpen(), Clock: p.clocks.Now, Agent: agentOf, Secure: isSecure, Plain: n.tls.Server == nil}
	a.Declared = func() []fsm.Pass {
		usable, _ := n.cfg.declaredTokens() // status reports the others
		return usable
	}
	a.HadLogin = func() bool { return n.hadLogin(p) }
	a.Current = func() error { return p.members.Current() }

	var err error
	if a.DataDir, err = filepath.Abs(n.cfg.DataDir); err != nil {
		return nil, err
	}
	var token string
	token, a.Key = api.NewKey()
	p.keyFile = client.KeyFile{Token: token}
	return a, n.writeKey(p)
}

// writeKey writes admin.key if its content has changed.
func (n *Node) writeKey(p *parts) error {
	key := client.KeyFile{Core: n.URL(), Token: p.keyFile.Token}
	if cert := n.cert.Current(); cert != nil {
		ca, err := certs.Read(n.cfg.TLSCA)
		if err != nil {
			return err
		}
		key.CA, key.ServerName = string(ca), nodecert.Host(cert)
	}

	if key == p.keyFile {
		return nil
	}

	err := key.Write(n.cfg.DataDir)
	if err == nil {
		p.keyFile = key
	}
	return err
}

// keepCertificates renews the certificate of this node, and keeps admin.key up to date.
func (n *Node) keepCertificates(ctx context.Context, p *parts) {
	for more := true; more; more = routine.Pause(ctx, certificatesEvery) {
		problem := ""
		if err := cmp.Or(n.cert.Renew(p.clocks.Now()), n.writeKey(p)); err != nil {
			problem = err.Error()
		}
		if before := p.certificateProblem.Swap(problem); problem != "" && before != problem {
			n.log.With("node", n.cfg.NodeID).Warn("certificate: " + problem)
		}
	}
}

// certificatesEvery is how often a node checks its certificates.
const certificatesEvery = 15 * time.Second

// authority returns the CA service for agents, or nil if the node has no TLS. It signs their certificates only if
// sign.pem is in the folder of the node's own certificate.
func (n *Node) authority(p *parts) (*api.Authority, error) {
	if n.tls.Server == nil {
		return nil, nil
	}

	out := &api.Authority{
		CA: func() ([]byte, error) { return certs.Read(n.cfg.TLSCA) }, Nodes: func() []string { return n.agentPorts(p) }}
	if len(n.cfg.AgentAddresses) > 0 {
		out.Nodes = func() []string { return n.cfg.AgentAddresses }
		out.Names = func() []string { return n.certificateNames(p) }
	}

	signer, err := n.cert.Signer()
	if err != nil || signer == nil {
		return out, err
	}

	out.Sign = func(agent string, request []byte, since time.Time) ([]byte, error) {
		with := signer
		// Read the signer again, because the CA may have been replaced.
		if now, err := n.cert.Signer(); err == nil && now != nil {
			with = now
		}
		return with.SignAgent(agent, request, since, p.clocks.Now())
	}
	return out, nil
}

// agentPort returns the host:port at which agents reach this node.
func (n *Node) agentPort() string {
	h, port, _ := net.SplitHostPort(cmp.Or(n.cfg.AgentListen, n.advertised()))
	if isWildcardHost(h) {
		h = members.Host(n.advertised())
	}
	if cert := n.cert.Current(); cert != nil && isWildcardHost(h) {
		h = nodecert.Host(cert)
	}
	return net.JoinHostPort(h, port)
}

// agentPorts returns the addresses at which agents reach the nodes, starting with this node's.
func (n *Node) agentPorts(p *parts) []string {
	out := []string{n.agentPort()}
	for _, a := range p.peers.All() {
		if a.Cluster == p.mux.Self().Cluster && a.Agents != "" && !slices.Contains(out, a.Agents) {
			out = append(out, a.Agents)
		}
	}
	return out
}

// certificateNames returns the host names that the nodes' certificates are known to cover. A name that they share also
// covers the nodes that are added later.
func (n *Node) certificateNames(p *parts) []string {
	names := slices.DeleteFunc(append(p.peers.Hosts(), certs.Hosts(n.cert.Current())...), isWildcardHost)
	slices.Sort(names)
	return slices.Compact(names)
}

// leaderForAgents returns the address at which agents reach the leader. It returns "" if no leader is known, or if
// agents connect through agent_addresses and so cannot choose a node.
func (n *Node) leaderForAgents(p *parts) string {
	if len(n.cfg.AgentAddresses) > 0 {
		return ""
	}
	id, addr := p.store.Leader()
	if a, ok := p.peers.Find(id); ok && a.Agents != "" {
		return a.Agents
	}
	return addr
}

// IsOpen reports whether local clients need no token until the cluster has its first login.
func (n *Node) IsOpen() bool { return n.tls.Server == nil && isLoopback(members.Host(n.cfg.Listen)) }

// URL returns the address of the web UI and the API for local clients.
func (n *Node) URL() string {
	if n.tls.Server == nil {
		return "http://" + localAddress(n.cfg.Listen)
	}
	return "https://" + localAddress(n.cfg.Listen)
}

// PageURL returns the address of the web UI for other machines. It falls back to URL.
func (n *Node) PageURL() string {
	if u := n.cfg.externalURL(); u != "" {
		return u
	}

	if isWildcardHost(members.Host(n.cfg.Listen)) {
		addrs, _ := net.InterfaceAddrs() // on an error, the local URL will do
		for _, a := range addrs {
			if in, ok := a.(*net.IPNet); ok && in.IP.To4() != nil && in.IP.IsGlobalUnicast() {
				return strings.Replace(n.URL(), "127.0.0.1", in.IP.String(), 1)
			}
		}
	}
	return n.URL()
}

// localAddress turns a listen address into an address that local clients can dial.
func localAddress(listen string) string {
	host, port, _ := net.SplitHostPort(listen)
	if isWildcardHost(host) {
		host = "127.0.0.1"
	}
	return net.JoinHostPort(host, port)
}

// tlsState is the context key for the tls.ConnectionState of a request.
type tlsState struct{}

func isSecure(r *http.Request) bool {
	_, ok := r.Context().Value(tlsState{}).(tls.ConnectionState)
	return ok
}

// agentOf returns the agent that a request's client certificate names, and the start of that certificate's validity.
func agentOf(r *http.Request) (name string, since time.Time) {
	st, _ := r.Context().Value(tlsState{}).(tls.ConnectionState)
	name, _ = raftstore.AgentOf(st)
	if name != "" {
		since = st.PeerCertificates[0].NotBefore
	}
	return name, since
}
