package core

import (
	"context"
	"net"
	"slices"
	"time"

	"signalbox/core/cluster/members"
	"signalbox/internal/routine"
	"signalbox/raftstore"
)

// LivingPeer asks the peers up to peerSearchRounds times, with peerSearchPause between the rounds.
const (
	peerSearchRounds = 5
	peerSearchPause  = 500 * time.Millisecond
)

// CertificateHosts returns the hosts at which peers and agents reach this node, starting with its host in peers.
func (c *Config) CertificateHosts() ([]string, error) {
	peers, err := c.peers()
	if err != nil {
		return nil, err
	}

	own := peers[slices.IndexFunc(peers, func(p members.Peer) bool { return p.Name == c.NodeID })]
	var hosts []string
	for _, addr := range append([]string{own.Addr, c.Listen, c.AgentListen}, c.AgentAddresses...) {
		if host := members.Host(addr); !isWildcardHost(host) && !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	return hosts, nil
}

// LivingPeer returns the name of a peer that has the data of a cluster, or "" if no reachable peer has. It is for a
// node that is not running. The configuration must be validated.
func (c *Config) LivingPeer(ctx context.Context) (string, error) {
	peers, err := c.peers()
	if err != nil || len(peers) == 1 {
		return "", err
	}
	sec, err := c.transport()
	if err != nil {
		return "", err
	}

	unused, err := net.Listen("tcp", "127.0.0.1:0") // a Mux needs a listener even if it only dials
	if err != nil {
		return "", err
	}
	mux := raftstore.NewMux(unused, raftstore.MuxOptions{Self: raftstore.Hello{Name: c.NodeID}, TLS: sec, OnlyHTTP: true})
	defer mux.Close()
	asker := members.NewPeers("", peers, nil)
	asker.Connect(mux)
	defer asker.Client.CloseIdleConnections()

	peers = slices.DeleteFunc(slices.Clone(peers), func(p members.Peer) bool { return p.Name == c.NodeID })
	for range peerSearchRounds {
		for _, p := range peers {
			if a, err := asker.Ask(ctx, p.Addr); err == nil && (a.Cluster != "" || a.Repairs) {
				return p.Name, nil
			}
		}
		routine.Pause(ctx, peerSearchPause)
	}
	return "", ctx.Err()
}
