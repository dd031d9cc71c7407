package core

import (
	"cmp"
	"slices"

	"signalbox/core/api"
	"signalbox/core/fsm"
	"signalbox/core/monitor/conditions"
	"signalbox/core/reference/poll"
	"signalbox/engine"
	"signalbox/internal/condition"
)

// Conditions returns the problems of the cluster as of a few seconds ago.
func (n *Node) Conditions() []api.Condition {
	if p := n.running(); p != nil {
		return api.ConditionsOf(p.conditions.List())
	}
	return nil
}

// collectConditions updates the list of conditions, and returns it.
func (n *Node) collectConditions(p *parts, s *fsm.Status) []condition.Condition {
	defer n.panics.Recover("the conditions", nil)
	return p.conditions.Collect(conditions.Sources{
		Machine: p.machine, Status: s, Now: p.clocks.Now, Missed: p.catalog.Missed, Peers: p.peerReports,
		Current: func() bool { return p.members.Current() == nil },
		Own:     func() []condition.Condition { return n.ownConditions(p, s) },
		Derived: func(tables []engine.TableInfo) []condition.Condition { return n.derivedConditions(p, tables) },
	})
}

// ownConditions returns the conditions that only this node can detect.
func (n *Node) ownConditions(p *parts, s *fsm.Status) []condition.Condition {
	node := n.cfg.NodeID
	certificate, _ := p.certificateProblem.Load().(string)
	leader, _ := p.store.Leader()
	health := conditions.Health{Node: node, Leads: p.store.IsLeader(), Members: n.nodes(p, leader),
		Fault: cmp.Or(p.store.Status().Fault, s.Diverged), Backup: n.backupStatus(p), SetBack: describeClockSetBack(s.Time - s.Tick)}

	return slices.Concat(
		n.programConditions(),
		conditions.Sinks(node, len(p.store.Members()) > 1, n.sinks, p.delivery.Status(), p.machine.Tables()),
		p.leaderConditions(),
		conditions.Receivers(p.notifier),
		n.historyConditions(p, s.Time),
		n.tokenConditions(),
		n.sourceConditions(p),
		conditions.Certificate(node, certificate),
		condition.Each(condition.Membership, "", p.members.Trouble()),
		p.agents.Conditions(),
		p.repairConditions(),
		p.catalog.BackfillConditions(),
		health.Conditions(),
		n.limitConditions(p),
		conditions.Divergence(node, p.machine.Mismatch()))
}

// derivedConditions returns the conditions that follow from the log and the settings, so all nodes find about the same.
func (n *Node) derivedConditions(p *parts, tables []engine.TableInfo) []condition.Condition {
	return slices.Concat(
		conditions.SinkGaps(p.delivery, n.unwrittenSinks(p)),
		n.archiveConditions(p),
		conditions.Backup(n.backupStatus(p)),
		conditions.Scopes(p.machine),
		poll.Conditions(p.machine.KeyedTables(), p.clocks.Now()),
		p.catalog.ImportConditions(),
		conditions.Tables(tables, n.sinks),
		p.machine.UnsentConditions())
}

// leaderConditions returns the conditions of the sinks that only the leader can detect.
func (p *parts) leaderConditions() []condition.Condition {
	return conditions.SinkWorkers(p.watchers, p.leftovers, p.purgers, p.delivery.Status)
}

// repairConditions returns the conditions of repairs and upgrades. Only the leader has any, because it runs those jobs.
func (p *parts) repairConditions() []condition.Condition {
	if !p.store.IsLeader() {
		return nil
	}
	return append(p.catalog.RepairConditions(), p.catalog.UpgradeConditions()...)
}

// programConditions returns the conditions and notices of the program that embeds the node.
func (n *Node) programConditions() (list []condition.Condition) {
	if n.opts.Conditions != nil {
		list = n.opts.Conditions()
	}
	return list
}

func (p *parts) peerReports() (list []conditions.Peer) {
	for _, m := range p.others() {
		info, up := p.peers.Find(m.ID)
		list = append(list, conditions.Peer{ID: m.ID, Up: up, Info: info})
	}
	return list
}

// hasCondition reports whether retiring a device would clear it from a current condition.
func (n *Node) hasCondition(p *parts, stream string, key map[string]string) bool {
	n.collectConditions(p, new(p.machine.Status()))
	r := condition.Removal{Stream: stream, Key: key, At: p.clocks.Now().Unix()}
	return p.conditions.Ends(r, p.machine.Removals())
}
