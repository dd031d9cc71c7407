package core

import (
	"context"
	"fmt"
	"slices"

	"signalbox/core/cluster/members"
	"signalbox/core/cluster/rescue"
	"signalbox/core/fsm"
	"signalbox/raftstore"
)

// Every node keeps a running hash of its output, the chain, and compares it with the one that the leader logs. A node
// whose chain differs has diverged, and reports an fsm.Mismatch with the index of the check and its own chain. Nodes
// that report the same index and chain are taken to have the same state.

// resolveDivergence makes nodes whose states have diverged converge on one state: that of the largest group of voters,
// or the leader's in a tie. A leader that is outvoted transfers its leadership. The other diverged nodes set their data
// aside one at a time, and copy the leader's.
func (n *Node) resolveDivergence(ctx context.Context, p *parts) {
	if p.store.Ready() {
		n.yieldIfOutvoted(ctx, p)
		return
	}

	own := p.machine.Mismatch()
	if own.Problem == "" || own.Over {
		p.divergedAt = 0
		return
	}
	// While the node is catching up, a later check in its log may still match.
	if p.members.Current() != nil {
		return
	}

	if p.divergedAt == 0 || p.divergedFrom != own.Leader {
		p.divergedAt, _ = p.machine.Chain()
		p.divergedFrom = own.Leader
	}
	self := members.Info{Hello: p.mux.Self(), Mismatch: own}
	if maySetDataAside(self, p.members.OtherVoters(ctx), p.divergedAt) {
		n.collectConditions(p, new(p.machine.Status())) // records the condition, so that it survives the restart
		p.endRun(fmt.Errorf("%w: %s", rescue.ErrDiverged, own.Problem))
	}
}

// yieldIfOutvoted transfers the leadership if more voters share another state than share this leader's.
func (n *Node) yieldIfOutvoted(ctx context.Context, p *parts) {
	if !slices.ContainsFunc(p.peers.All(), hasDiverged) {
		return
	}
	successor, outvoted := outvotes(append(p.members.OtherVoters(ctx), members.Info{})) // the zero Info is this leader
	if !outvoted {
		return
	}

	n.log.Warn("most nodes agree on another state than the leader's, so it hands over", "to", successor.Name)
	if err := p.store.Transfer(ctx, &raftstore.Member{ID: successor.ID, Addr: successor.Addr, Voter: true}); err != nil {
		n.log.Warn("cannot hand over the leadership", "error", err)
	}
}

func hasDiverged(a members.Info) bool { return a.Mismatch != fsm.Mismatch{} }

// outvotes returns a voter whose state has more votes than the leader's state. A voter that does not answer counts for
// the leader.
func outvotes(voters []members.Info) (_ members.Info, found bool) {
	type state struct{ index, chain uint64 } // the zero value is the leader's state
	votes := map[state]int{}
	for _, a := range voters {
		votes[state{a.Mismatch.Index, a.Mismatch.Chain}]++
	}
	for _, a := range voters {
		if votes[state{a.Mismatch.Index, a.Mismatch.Chain}] > votes[state{}] {
			return a, true
		}
	}
	return members.Info{}, false
}

// maySetDataAside reports whether a diverged follower may set its data aside now. noticed is the entry at which it
// noticed the divergence.
func maySetDataAside(self members.Info, others []members.Info, noticed uint64) bool {
	// After a transfer of the leadership, the new leader may have this node's state. Its first check will tell.
	madeTheCheck := func(a members.Info) bool { return a.Leads && a.Name == self.Mismatch.Leader }
	if !slices.ContainsFunc(others, madeTheCheck) {
		return false
	}

	if _, outvoted := outvotes(append(slices.Clone(others), self)); outvoted {
		return false
	}

	others = slices.Clone(others)
	for i, a := range others {
		if sameCheck := a.Mismatch.Index == self.Mismatch.Index; sameCheck && a.ID > self.ID {
			// The node with the higher ID resets later. Until then it votes and keeps the log, so it counts as healthy.
			others[i].Problem = ""
		}
	}
	return rescue.MayBeginAnew(others, noticed)
}
