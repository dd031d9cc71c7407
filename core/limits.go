package core

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"signalbox/core/cluster/members"
	"signalbox/core/fsm"
	"signalbox/internal/condition"
	"signalbox/internal/feature"
)

func (c *Config) limits() fsm.Limits {
	return fsm.Limits{MaxKeys: c.MaxKeys, MaxAgents: c.MaxAgents, IdleTimeout: c.IdleTimeout.Microseconds()}
}

// raiseLevel raises the cluster's feature level. If that makes the limits part of the log, the same entry sets them to
// the leader's values.
func (n *Node) raiseLevel(ctx context.Context, p *parts, level int) error {
	items := []fsm.Item{fsm.RaiseItem(level)}
	if feature.At(level).Has(feature.LoggedLimits) && !p.logsLimits() {
		items = append(items, fsm.LimitsItem(n.cfg.limits()))
	}
	return p.proposer.FirstItems(ctx, level, items...)
}

// logsLimits reports whether the feature level replicates the limits through the log.
func (p *parts) logsLimits() bool { return feature.At(p.machine.Level()).Has(feature.LoggedLimits) }

// logLimits replicates this node's configured limits, once the other voters are configured with the same values. Only
// the leader calls it.
func (n *Node) logLimits(ctx context.Context, p *parts) error {
	if !p.logsLimits() || p.machine.Limits() == n.cfg.limits() || len(n.votersWithOtherLimits(p)) > 0 {
		return nil
	}
	changes := limitChanges(p.machine.Limits(), n.cfg.limits())
	if err := p.proposer.First(ctx, p.machine.Level(), fsm.LimitsItem(n.cfg.limits())); err != nil {
		return err
	}
	n.log.Info("the cluster's settings have changed", "changes", changes)
	return nil
}

// absentVoterWait is how long a change of the limits waits for a voter that does not answer. It outlasts a restart.
const absentVoterWait = time.Minute

// absences records since when each voter has been unreachable from this node.
type absences struct {
	mu    sync.Mutex
	since map[string]time.Time
}

// note records whether a voter answers, and returns for how long it has been unreachable.
func (a *absences) note(id string, answers bool) time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	if answers {
		delete(a.since, id)
		return 0
	}

	if a.since == nil {
		a.since = map[string]time.Time{}
	}
	if a.since[id].IsZero() {
		a.since[id] = time.Now()
	}
	return time.Since(a.since[id])
}

// votersWithOtherLimits returns a message for each voter that blocks a change to this node's limits.
//
// A voter that has been unreachable for absentVoterWait does not block it if a majority agrees. Every later leader then
// hears from a voter that has the new values, so a voter that returns with the old ones cannot bring them back.
func (n *Node) votersWithOtherLimits(p *parts) (list []string) {
	var absent []string
	agreeing := 1
	for _, m := range p.others() {
		if !m.Voter {
			continue
		}
		info, up := p.peers.Find(m.ID)
		silence := p.absentVoters.note(m.ID, up)
		switch {
		case silence >= absentVoterWait:
			absent = append(absent, members.Name(m.ID)+" does not answer")
		case !up:
			list = append(list, members.Name(m.ID)+" does not answer, and is waited for up to a minute")
		case info.Limits != n.cfg.limits():
			list = append(list, members.Name(m.ID)+" has other values")
		default:
			agreeing++
		}
	}

	if agreeing <= len(absent) {
		return append(list, absent...)
	}
	return list
}

func limitChanges(from, to fsm.Limits) string {
	var list []string
	add := func(key string, from, to any) {
		if from != to {
			list = append(list, fmt.Sprintf("%s from %v to %v", key, from, to))
		}
	}
	add("max_keys", from.MaxKeys, to.MaxKeys)
	add("max_agents", from.MaxAgents, to.MaxAgents)
	add("idle_timeout", time.Duration(from.IdleTimeout)*time.Microsecond, time.Duration(to.IdleTimeout)*time.Microsecond)
	return strings.Join(list, ", ")
}

func (n *Node) limitConditions(p *parts) []condition.Condition {
	changes := limitChanges(p.machine.Limits(), n.cfg.limits())
	others := n.votersWithOtherLimits(p)
	if changes == "" || len(others) == 0 || p.members.Current() != nil {
		return nil
	}
	return []condition.Condition{condition.New(condition.SettingPending, "",
		"The configuration of %s would change %s. Until the voters have the same values, all nodes use those of the "+
			"cluster: %s",
		n.cfg.NodeID, changes, strings.Join(others, ", "))}
}

// snapshotAfterRaises takes a snapshot whenever the feature level has risen, so that no later start replays entries of
// the former level.
func (n *Node) snapshotAfterRaises(ctx context.Context, p *parts) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-p.raised:
		}

		if err := p.store.Snapshot(); err != nil {
			n.log.Warn("no snapshot after the upgrade; keep max_keys, max_agents and idle_timeout until the next one",
				"error", err)
		}
	}
}
