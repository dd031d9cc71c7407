package core

import (
	"cmp"
	"net/http"
	"slices"
	"time"

	"signalbox/core/api"
	"signalbox/core/cluster/members"
	"signalbox/core/cluster/peercopy"
	"signalbox/core/deliver"
	"signalbox/raftstore"
)

const defaultCopyStall = time.Minute

func (n *Node) copyStall() time.Duration { return cmp.Or(n.opts.CopyStall, defaultCopyStall) }

// others returns the members of the cluster without this node.
func (p *parts) others() []raftstore.Member {
	self := p.mux.Self().ID
	return slices.DeleteFunc(p.store.Members(), func(m raftstore.Member) bool { return m.ID == self })
}

// prepareCopies creates the components that fetch results and history from the other nodes.
func (n *Node) prepareCopies(p *parts) {
	cluster := peercopy.Cluster{Store: p.store, Peers: p.peers, Others: p.others}
	p.fetcher = &peercopy.Fetcher{Cluster: cluster, DataDir: n.cfg.DataDir, Stall: n.copyStall(), Log: n.log,
		KnowsMembers: func() bool { return p.members.Ready() == nil },
		Incomplete:   p.incomplete.Load,
		Installed:    func(sink string) uint64 { return p.delivery.TableUpTo(sink, "") },
		Trimmed:      func() uint64 { return p.machine.Outbox().Stats().Trimmed }}

	p.historyRepair = &peercopy.HistoryRepair{Cluster: cluster, History: p.history, Log: n.log,
		RecoverTables: func() {
			for _, t := range p.machine.KeyedTables() {
				p.history.RecoverRows(t)
			}
			for _, t := range p.machine.StaticTables() {
				p.history.RecoverTable(t.Version, t.Name, t.Rows)
			}
		}}
}

// serveCopies registers the handlers from which the other nodes fetch results and history.
func (n *Node) serveCopies(p *parts, peers *http.ServeMux) {
	peers.HandleFunc("GET "+peercopy.HistoryPath, func(w http.ResponseWriter, r *http.Request) {
		peercopy.ServeHistory(p.history, w, r)
	})
	peers.Handle(peercopy.SinkPath+"{name}", peercopy.SinkServer{Sinks: n.sinks, DataDir: n.cfg.DataDir,
		Stall: n.copyStall(), Log: n.log, BorrowDisk: n.borrowDisk})
}

// nodeData reports which results and history this node still lacks.
func (n *Node) nodeData(p *parts) *api.NodeData {
	d := &api.NodeData{}
	if s := n.sinks.Store.Copies; s != nil {
		d.NeedsResults = p.delivery.NeedsCopy(s.Name())
		all := p.delivery.Status()
		k := all[slices.IndexFunc(all, func(k deliver.Status) bool { return k.Name == s.Name() })]
		switch {
		case d.NeedsResults:
			d.Copy = p.fetcher.Progress()
			d.Error = k.LastError
		case k.Behind > members.KeepsUp && k.HeldTables == 0: // a held table fails on the other nodes too
			d.ResultsLag = k.Lag
			d.Error = k.LastError
		}
		if k.Skipped > 0 {
			d.LostResults = k.Missing
		}
	}

	if p.history != nil {
		d.HistoryUnreachable, d.HistoryPending = p.historyRepair.Missing()
	}
	return d
}
