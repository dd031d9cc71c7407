package core

import (
	"path/filepath"

	"signalbox/core/deliver/leftover"
	"signalbox/core/deliver/purge"
	"signalbox/sinks"
)

// purgers returns a worker for each sink that can search for rows to delete.
func (n *Node) purgers(p *parts) (workers []*purge.Worker) {
	for _, sink := range n.sinks.All {
		if sink.Purger == nil {
			continue
		}

		w := &purge.Worker{Name: sink.Name(), Sink: sink.Purger, State: p.machine,
			Path:    filepath.Join(n.cfg.DataDir, "purged-"+sink.Name()+".json"),
			Current: func() bool { return p.members.Current() == nil },
			Rewound: func() uint64 {
				_, at := p.machine.Outbox().Stamp(sink.Name())
				return at
			},
			Delivered: func(index uint64) bool { return p.delivery.Delivered(sink.Name(), index) }}

		if watcher := p.watchers[sink.Name()]; watcher != nil {
			w.Exclusive = watcher.Exclusive
		}
		workers = append(workers, w)
	}
	return workers
}

// leftoverWatchers returns a watcher for each database that can store the definitions of its tables.
func (n *Node) leftoverWatchers(p *parts) (watchers []*leftover.Watcher) {
	for _, sink := range n.sinks.All {
		if sink.DefinitionKeeper == nil {
			continue
		}
		watchers = append(watchers, &leftover.Watcher{Sink: sink, State: p.machine,
			Restores: func() []sinks.Restore { return p.machine.Outbox().Restores() },
			Current:  func() bool { return p.members.Current() == nil }})
	}
	return watchers
}

// currentValueTables implements deliver.Options.Lives. It limits Machine.Lives to the tables of current values, whose
// stored rows are deleted when the table is reset.
func (p *parts) currentValueTables(known uint64) (version, index uint64, began map[string]string) {
	version, index, began = p.machine.Lives(known)
	if len(began) > 0 {
		purge.OnlyCurrent(began, p.machine.Tables())
	}
	return version, index, began
}
