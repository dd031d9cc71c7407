// Package rollout decides whether the nodes of a StatefulSet may restart with new settings. It reads only from the
// nodes, through routes that 0.6.0 has too, and needs no access to the Kubernetes API.
package rollout

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"signalbox/edge/wire"
	"signalbox/internal/certs"
	"signalbox/internal/routine"
)

const (
	probeTimeout     = 5 * time.Second
	probePause       = time.Second
	settleTime       = 10 * time.Second // outlasts an election
	maxResponseBytes = 1 << 20
)

type node struct {
	name, address string
	ready         bool
	chain         []*x509.Certificate // the node's own certificates; nil if it is not ready
	trusted       []*x509.Certificate // the node's CA bundle; nil if it is unknown
}

// Cluster lists all three possible pods by ordinal, whether they exist or not.
type Cluster []node

// Probe queries the state of the nodes, given as NAME=HOST:PORT. If the cluster is down or degraded, it retries for
// settleTime.
func Probe(ctx context.Context, peers []string) Cluster {
	for began := time.Now(); ; {
		c := make(Cluster, len(peers))
		var wg sync.WaitGroup
		for i, peer := range peers {
			wg.Go(func() { c[i] = probe(ctx, peer) })
		}
		wg.Wait()

		healthy := c.Runs() && c.CheckQuorum(len(c)) == nil
		if healthy || time.Since(began) > settleTime || !routine.Pause(ctx, probePause) {
			return c
		}
	}
}

// probe fetches a node's readiness and certificates. It sends no secret and, like the kubelet, verifies no
// certificate, because the new CA may itself be wrong.
func probe(ctx context.Context, peer string) (n node) {
	n.name, n.address, _ = strings.Cut(peer, "=")
	anonymous := &tls.Config{InsecureSkipVerify: true}
	res, _, err := n.get(ctx, anonymous, "/readyz", "")
	if err != nil {
		return n
	}

	n.ready = true
	n.chain = res.TLS.PeerCertificates
	if _, text, err := n.get(ctx, anonymous, wire.CAPath, ""); err == nil {
		n.trusted = certs.Parse(text)
	}
	return n
}

// get fetches a path from the node, and returns the response and its body. It bypasses any HTTP proxy that the nodes
// use for their receivers.
func (n node) get(ctx context.Context, conf *tls.Config, path, token string) (*http.Response, []byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+n.address+path, nil)
	if err != nil {
		return nil, nil, err
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}

	client := http.Client{Timeout: probeTimeout, Transport: &http.Transport{TLSClientConfig: conf}}
	defer client.CloseIdleConnections()
	res, err := client.Do(req)
	if err != nil {
		return nil, nil, err
	}
	defer res.Body.Close()

	if res.StatusCode != http.StatusOK {
		return nil, nil, fmt.Errorf("%s answered %s", n.name, res.Status)
	}
	body, err := io.ReadAll(io.LimitReader(res.Body, maxResponseBytes))
	return res, body, err
}

func (c Cluster) ready() Cluster {
	return slices.DeleteFunc(slices.Clone(c), func(n node) bool { return !n.ready })
}

// Runs reports whether there is a quorum. Without one, no node is ready.
func (c Cluster) Runs() bool { return len(c.ready()) > 0 }

// CheckQuorum refuses a rollout to the given number of replicas if it would stop a node that the quorum needs.
//
// Kubernetes replaces pods from the highest ordinal down. It waits for each new pod, but ignores the lower ones.
// So only the last pod may be unready, which is also the state that a failed upgrade leaves.
// A single node has to restart anyway.
func (c Cluster) CheckQuorum(replicas int) error {
	if surplus := c[min(replicas, len(c)):].ready(); len(surplus) > 0 {
		return fmt.Errorf("%s is still a member, so fewer replicas would lose the quorum: "+
			"first run signalbox cluster remove %[1]s", surplus[0].name)
	}

	for i, n := range c {
		if above := c[i+1:].ready(); !n.ready && len(above) > 0 {
			return fmt.Errorf("%s is not ready, so restarting %s would lose the quorum: wait for it, or repair it first",
				n.name, above[len(above)-1].name)
		}
	}
	return nil
}

// CheckTrust refuses a new certificate chain and CA bundle unless the running nodes and the new ones accept each other.
func (c Cluster) CheckTrust(chain, trusted []*x509.Certificate) error {
	accepts := func(cas, chain []*x509.Certificate) bool {
		return slices.ContainsFunc(cas, func(ca *x509.Certificate) bool { return certs.Issued(ca, chain...) })
	}

	for _, n := range c.ready() {
		knowsNewCA := n.trusted == nil || accepts(n.trusted, chain)
		if !knowsNewCA || !accepts(trusted, n.chain) {
			return fmt.Errorf("the new CA would lock out %s and the agents: "+
				"replace it in the three steps of docs/kubernetes.md#the-ca", n.name)
		}
	}
	return nil
}
