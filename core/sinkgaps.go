package core

import (
	"slices"

	"signalbox/core/cluster/members"
	"signalbox/core/deliver"
	"signalbox/internal/feature"
	"signalbox/sinks"
)

// leaderSinks returns the names of the sinks that this node writes when it leads. The result is never nil, because a
// nil Info.Sinks stands for an old release.
func (n *Node) leaderSinks() []string {
	names := []string{}
	for _, s := range n.sinks.All {
		if s.Scope() == sinks.Leader {
			names = append(names, s.Name())
		}
	}
	return names
}

// registeredSinks returns the names of the leader-scope sinks that have a cursor in the outbox.
func registeredSinks(p *parts) (names []string) {
	for _, c := range p.machine.Outbox().Cursors() {
		if c.OfLeader() {
			names = append(names, c.Name)
		}
	}
	return names
}

// peerSinks returns the names of the sinks that the other members write when they lead. A member that does not report
// its sinks is assumed to have all registered ones.
func peerSinks(p *parts) (names []string) {
	if !feature.At(p.machine.Level()).Has(feature.SinkGaps) {
		return nil
	}

	for _, m := range p.store.Members() {
		switch info, up := p.peers.Find(m.ID); {
		case m.ID == p.mux.Self().ID:
		case up && info.Sinks != nil:
			names = append(names, info.Sinks...)
		default:
			names = append(names, registeredSinks(p)...)
		}
	}
	return names
}

// tableWithEndpoint returns the name of a table whose endpoint option names the sink, or "" if there is none.
func tableWithEndpoint(p *parts, sink string) string {
	for _, t := range p.machine.Tables() {
		if t.Destinations.Endpoint.Name == sink {
			return t.Name
		}
	}
	return ""
}

// unwrittenSinks describes the sinks that the leader lacks, although other nodes have them or a table names them.
func (n *Node) unwrittenSinks(p *parts) (out []deliver.Status) {
	leader, _ := p.store.Leader()
	info, known := p.peers.Find(leader)
	if leader == p.mux.Self().ID {
		info.Sinks = n.leaderSinks()
		known = true
	}
	if !known || info.Sinks == nil || !feature.At(p.machine.Level()).Has(feature.SinkGaps) {
		return nil
	}

	for _, name := range registeredSinks(p) {
		if !slices.Contains(info.Sinks, name) {
			why := "core.yaml of the leader, " + members.Name(leader) + ", lacks it"
			if table := tableWithEndpoint(p, name); table != "" {
				why += ", but the options of " + table + " name it"
			}
			out = append(out, deliver.Status{Name: name, Gap: why})
		}
	}
	return out
}
