package core

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"signalbox/core/api"
	"signalbox/core/cluster/members"
	"signalbox/core/deliver"
	"signalbox/core/fsm"
	"signalbox/internal/condition"
	"signalbox/internal/errcode"
	"signalbox/internal/feature"
	"signalbox/internal/routine"
	"signalbox/raftstore"
	"signalbox/sinks"
)

// membership creates the membership controller, and connects it to the parts of this node.
func (n *Node) membership(p *parts, id members.Identity) *members.Membership {
	return members.New(members.Options{
		Identity: id, Dir: n.logDir(), Generation: n.cfg.Generation, Version: n.opts.Version,
		Level: n.cfg.newestLevel(), Held: n.cfg.FeatureLevel != 0, LogOutput: n.opts.LogOutput,
		Peers: p.peers, Store: p.store, Machine: p.machine, Stop: p.endRun,
		Raise: func(ctx context.Context, level int) error { return n.raiseLevel(ctx, p, level) },
		Register: func(ctx context.Context, term uint64) error {
			if err := n.register(ctx, p, term); err != nil {
				return err
			}
			return n.logLimits(ctx, p)
		},
		Join:     func(e members.Entry) error { return n.join(p, e) },
		Describe: func(i *members.Info) { n.describe(p, i) },
	})
}

// watchNodes polls the other nodes and acts on their answers, until ctx ends.
func (n *Node) watchNodes(ctx context.Context, p *parts) {
	for wait := time.Duration(0); routine.Pause(ctx, wait); {
		wait = p.members.Round(ctx)
		n.resolveDivergence(ctx, p)
		if s := n.sinks.Store.Copies; s != nil && p.members.Current() == nil {
			p.fetcher.DropPartial(s, p.delivery.NeedsCopy)
		}
	}
}

// describe adds the facts that package members does not know to the Info that this node gives its peers.
func (n *Node) describe(p *parts, i *members.Info) {
	i.Agents = n.agentPort()
	i.Disk = n.diskStatus()
	i.Data = n.checkComplete(p)
	i.CertificateProblem, _ = p.certificateProblem.Load().(string)
	i.Conditions = append([]condition.Condition{}, p.conditions.Shared()...)
	i.Sinks = n.leaderSinks()
	i.Polls = p.poller.LastGood()
	i.Limits = n.cfg.limits()

	if m := p.machine.Mismatch(); !m.Over {
		i.Mismatch = m
	}
	if c := n.cert.Current(); c != nil {
		i.Ends = c.NotAfter.UnixMicro()
	}
	if p.restored != nil {
		i.Restored = p.restored.String()
	}
	if i.Leads {
		i.Backup = p.backups.Status()
		i.SinkNotices = condition.Messages(p.leaderConditions())
	}
}

// join makes this node a member of the cluster that has admitted it, or bootstraps a new cluster. If a restored backup
// is waiting, the node restarts in place, and the new cluster starts from that backup.
func (n *Node) join(p *parts, e members.Entry) error {
	self := p.mux.Self()
	bootstraps := len(e.Founders) > 0
	id := members.Identity{ID: self.ID, Cluster: e.Cluster, Generation: n.cfg.Generation}
	if bootstraps {
		id.Cluster = id.Number()
	}

	if bootstraps && p.restored != nil {
		id.Was = p.restored.Cluster
		err := p.restored.Choose(e.Founders)
		if err == nil {
			err = id.Save(n.logDir())
		}
		if err == nil {
			p.endRun(fmt.Errorf("%w: cluster %s begins with the %s", errRestart, id.Cluster, p.restored))
		}
		return err
	}

	if self.Cluster != id.Cluster { // if it has joined already, it only waits for the leader's log
		if err := id.Save(n.logDir()); err != nil {
			return err
		}
		// The backup's history is open, so only the next run can drop it.
		if p.restored != nil {
			p.endRun(fmt.Errorf("%w: this node joins cluster %s", errRestart, id.Cluster))
			return nil
		}
		p.mux.SetCluster(id.Cluster) // from here on, Raft connections are accepted
	}

	if bootstraps {
		return p.store.Found(e.Founders)
	}
	return nil
}

// useRestored fills the log from the restored backup, or drops the backup if this node belongs to another cluster.
func (n *Node) useRestored(p *parts, id members.Identity, stores raftstore.Stores) error {
	dropped, err := p.restored.Import(id, stores)
	if dropped != "" {
		n.log.Warn(dropped)
	}
	return err
}

// register tells the state machine which sink cursors to keep, and the URL of the web UI. It writes an entry once per
// term, and whenever these change.
func (n *Node) register(ctx context.Context, p *parts, term uint64) error {
	l := fsm.LeaderReady{Term: term, Node: n.cfg.NodeID, Cluster: p.mux.Self().Cluster, Sinks: n.cursorNames(p)}
	if feature.At(p.machine.Level()).Has(feature.LeaderURL) {
		l.Page = n.cfg.externalURL()
	}

	if was := p.registered.Load(); was != nil && slices.Equal(was.Sinks, l.Sinks) && was.Page == l.Page {
		return nil
	}
	if err := p.proposer.First(ctx, p.machine.Level(), fsm.LeaderReadyItem(l)); err != nil {
		return err
	}
	p.registered.Store(&l)
	return nil
}

// cursorNames returns the sink cursors that the cluster keeps: one for each sink that the leader writes, and one per
// node for each other sink.
func (n *Node) cursorNames(p *parts) []string {
	out := append(n.leaderSinks(), peerSinks(p)...)
	for _, name := range registeredSinks(p) {
		// Keep the cursor of an endpoint that a table still names, or that table's rows would be lost.
		if !slices.Contains(out, name) && tableWithEndpoint(p, name) != "" {
			out = append(out, name)
		}
	}

	for _, s := range n.sinks.All {
		if s.Scope() == sinks.Leader {
			continue
		}
		for _, m := range p.store.Members() {
			out = append(out, deliver.CursorName(s, members.Name(m.ID)))
		}
	}
	// Two members can have the same name while one replaces the other.
	slices.Sort(out)
	return slices.Compact(out)
}

// changeMembers carries out an operator's membership change. Only the leader can.
func (n *Node) changeMembers(ctx context.Context, p *parts, c api.MemberChange) error {
	err := p.members.Change(ctx, c)
	if err == nil {
		// A membership change is not an item of the state machine, so an empty item records it in $audit.
		_, err = p.catalog.Do(ctx, "cluster "+c.Do, c.Node, c.Address, fsm.TickItem())
	}
	if errors.Is(err, raftstore.ErrNotLeader) || errors.Is(err, raftstore.ErrIndeterminate) {
		return errcode.Errorf(errcode.Unavailable, "%w", err)
	}
	return err
}
