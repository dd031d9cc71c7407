package core

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"

	"signalbox/core/api"
	"signalbox/core/cluster/crashes"
	"signalbox/core/cluster/rescue"
	"signalbox/core/fsm"
	"signalbox/core/fsm/outbox"
	"signalbox/core/monitor/conditions"
	"signalbox/core/monitor/load"
	"signalbox/engine"
	"signalbox/raftstore"
)

// machine creates the state machine. It also sets p.crashes, p.meter and p.conditions.
func (n *Node) machine(p *parts) (*fsm.Machine, error) {
	crashed, err := crashes.Open(n.logDir())
	if err != nil {
		return nil, err
	}
	p.crashes = crashed

	opt := n.cfg.engineOptions()
	opt.ResultRows = cmp.Or(n.opts.ResultRows, opt.ResultRows)
	opt.WholeTables = true
	if n.sinks.Store.Queries != nil {
		opt.Past = func(ask engine.Past) error { return n.readStored(p, ask) }
	}
	opt.PastAlerts = n.pastAlerts(p)
	if p.history != nil {
		opt.Readings = func() engine.Readings { return p.history.View().Readings }
	}

	p.meter = load.NewMeter()
	p.conditions = conditions.Open(n.cfg.NodeID, n.cfg.DataDir, n.opts.Clock(), n.log)
	meter := p.conditions.Checker.Meter(p.meter)
	execute := n.execute
	if execute == nil {
		execute = (*engine.Engine).Apply
	}
	run := func(e *engine.Engine, in *engine.Input) (out *engine.Output, err error) {
		e.SetMeter(meter) // a restore replaces the engine
		out, err = execute(e, in)
		if err == nil {
			defer n.panics.Recover("the input checks", nil) // a panic there must not stop the state machine
			p.conditions.Checker.Observe(e.Declared(), in, out)
		}
		return out, err
	}

	m, err := fsm.New(fsm.Options{
		Engine:      opt,
		Outbox:      outbox.Options{Dir: filepath.Join(n.cfg.DataDir, rescue.OutboxDir), MaxBytes: n.cfg.OutboxBytes},
		IdleTimeout: n.cfg.IdleTimeout.Microseconds(), MaxAgents: n.cfg.MaxAgents, LargeFleet: n.opts.LargeFleet,
		Crashes: crashed, History: p.history,
		Run: run, RunsPooled: n.execute == nil || (n.simulation != nil && n.simulation.Pooled),
		Observe: func(index uint64, time int64, out *engine.Output) {
			p.events.Observe(index, time, out)
			p.conditions.ObserveAlerts(time, out.Alerts)
		},
		Log:      n.log,
		Diverged: func(problem string) { n.log.With("node", n.cfg.NodeID).Error(problem) },
		Now:      p.now,

		Conditions: p.conditions.List,
		Raised: func() {
			select {
			case p.raised <- struct{}{}:
			default:
			}
		},
	})
	if err != nil {
		return nil, err
	}

	go crashed.Watch(n.memory.Use, m.OrdinaryEntry, func(why string) {
		n.log.Error(why)
		os.Exit(1)
	})
	return m, nil
}

// bareMachine creates a state machine with its outbox but without the rest of the node, for recovery. It also returns
// the function that closes it.
func (n *Node) bareMachine() (raftstore.StateMachine, func() error, error) {
	p := &parts{events: &api.Events{}}
	m, err := n.machine(p)
	if err != nil {
		return nil, nil, err
	}
	return m, func() error { return errors.Join(m.Outbox().Close(), p.crashes.Close()) }, nil
}
