package core

import (
	"context"

	"signalbox/core/deliver/sharing"
	"signalbox/core/deliver/sinkset"
)

// watchers returns, by sink name, a watcher for each sink whose destination other clusters may write too.
func (n *Node) watchers(p *parts) map[string]*sharing.Watcher {
	all := map[string]*sharing.Watcher{}
	for _, sink := range n.sinks.All {
		if sink.Shareable != nil {
			all[sink.Name()] = &sharing.Watcher{Sink: sink.Shareable, Namer: sink, Cluster: p.lineage,
				Log: n.log.With("sink", sink.Name())}
		}
	}
	return all
}

// lineage returns the ID of the cluster, and the ID of the cluster whose data it started from on this node, or "".
func (p *parts) lineage() (number, was string) { return p.mux.Self().Cluster, p.previousCluster }

// mayReplace implements deliver.Options.MayReplace.
func (p *parts) mayReplace(ctx context.Context, sink *sinkset.Sink) bool {
	w := p.watchers[sink.Name()]
	return w == nil || sink.Purger == nil || w.MayReplace(ctx)
}
