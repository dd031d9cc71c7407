package core

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"signalbox/core/api"
	"signalbox/core/memory"
	"signalbox/core/output"
	"signalbox/core/reference/poll"
	"signalbox/engine/column"
	"signalbox/engine/static/keyed"
	"signalbox/internal/condition"
	"signalbox/internal/wording"
)

// attachPoller lets the leader poll the sources, and any node poll for an edit.
func (n *Node) attachPoller(p *parts) {
	p.poller.Node = n.cfg.NodeID
	p.poller.Sources = n.cfg.Sources
	p.poller.Tables = p.machine
	p.poller.Commit = p.catalog.ChangeRows
	p.poller.Memory = &n.memory
	p.poller.Now = p.clocks.Now
	p.poller.Log = n.log
	p.poller.Panics = &n.panics

	p.catalog.Memory = &n.memory
	p.catalog.CheckSource = n.cfg.Sources.Check
	p.catalog.Poll = func(ctx context.Context, edited, stored *keyed.State,
		claim *memory.Claim) (_ *column.Batch, _ keyed.Notes, err error) {
		defer n.panics.Recover("a poll", &err)
		result, err := poll.Edited(ctx, n.cfg.Sources, edited, stored, claim)
		return result.Rows, result.Notes, err
	}
}

// pollSources runs while this node leads.
func (n *Node) pollSources(ctx context.Context, p *parts) {
	n.memory.Rebase() // the node has applied the log by now
	p.poller.Run(ctx)
}

func (p *parts) pollNow(ctx context.Context, table string) (api.RowsChanged, error) {
	done, err := p.poller.PollNow(ctx, table)
	answer := api.RowsChanged{Added: done.Added, Changed: done.Changed, Deleted: done.Deleted, Rows: done.Rows}
	if done.Advice != "" {
		answer.Notes = []string{done.Advice}
	}
	return answer, err
}

// sourceConditions reports the sources that a follower's settings make unusable. On the leader, such sources show up as
// failed polls instead.
func (n *Node) sourceConditions(p *parts) []condition.Condition {
	if p.store.IsLeader() {
		return nil
	}
	return poll.Unusable(p.machine.KeyedTables(), n.cfg.NodeID, n.cfg.Sources)
}

// describeChangingTables adds to the status of each keyed table its source, its last successful poll, and the size of
// its changes in history. A poll that changes nothing is not in the log, so the nodes exchange its time directly.
func (p *parts) describeChangingTables(tables []api.TableStatus) {
	find := func(name string) *api.TableStatus {
		if i := slices.IndexFunc(tables, func(t api.TableStatus) bool { return strings.EqualFold(t.Name, name) }); i >= 0 {
			return &tables[i]
		}
		return &api.TableStatus{} // the table has been dropped
	}

	own := p.poller.LastGood()
	peers := p.peers.All()
	for _, t := range p.machine.KeyedTables() {
		status := find(t.Name)
		status.Source = t.Source
		if t.Source == "" || !t.Loaded {
			continue
		}

		last := max(own[t.Name], t.Failure.LastGood)
		for _, peer := range peers {
			last = max(last, peer.Polls[t.Name])
		}
		status.LastGoodPoll = api.Timestamp(last)
	}

	if p.history != nil {
		for _, x := range p.history.KeptTables() {
			find(x.Table).HistoryBytes = x.Bytes
		}
	}
}

// describeLargeStaticTables describes the static tables whose changes take a large part of history. It returns "" if
// there are none.
func (p *parts) describeLargeStaticTables() (text string) {
	const largePart = 5 // a fifth
	total := p.history.Health().Bytes
	for _, x := range p.history.KeptTables() {
		if int64(x.Bytes)*largePart < total {
			break
		}
		text += fmt.Sprintf(". The changes of the static table %s take %s of history's %s", x.Table,
			output.Bytes(int64(x.Bytes)), output.Bytes(total))

		t, err := p.machine.KeyedTable(x.Table)
		if err != nil {
			continue
		}
		if busy := t.Log.BusyColumns(t.Schema); busy != nil {
			text += fmt.Sprintf(", and nearly all of its updates change %s: leave that out of the table if no query "+
				"needs it, or poll less often", wording.Few(busy, 5))
		}
	}
	return text
}
