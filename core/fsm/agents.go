package fsm

import (
	"fmt"
	"log/slog"

	"signalbox/core/fsm/agents"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column/codec"
)

// This file and batch.go turn items into events of agents.Tracker, which decides which agents the watermarks wait for.

// DefaultIdleTimeout is the silence (µs) after which an agent is offline.
const DefaultIdleTimeout = 30 * 1_000_000

// defaultLargeFleet is the default of agents.Limits.LargeFleet.
const defaultLargeFleet = 64

// now returns the time and index of the current entry in the form that the tracker takes.
func (s *state) now() agents.Clock {
	return agents.Clock{Now: s.tick, Index: s.index, Resumed: s.resumed, Doubtful: s.tick < s.doubt}
}

// applyHello applies an ItemGrant. The result carries the Welcome that answers the agent's Hello.
func (s *state) applyHello(d []byte) Result {
	msg, err := wire.DecodeMessage(d)
	hello, ok := msg.(*wire.Hello)
	if err != nil || !ok {
		return refuse(fmt.Errorf("%w: not a hello", codec.ErrCorrupt))
	}

	w, err := s.tracker.Hello(s.now(), hello, s.generation)
	if err != nil {
		return Result{Verdict: Refused, Reason: err.Error()}
	}

	s.engine.WatchAgent(hello.Agent, s.tick)
	return Result{Verdict: Applied, Epoch: w.Epoch, Seq: w.Applied, Welcome: w}
}

func (s *state) heartbeat(d []byte) Result {
	name, hb, err := decodeHeartbeatItem(d)
	if err != nil {
		return refuse(err)
	}
	at, current := s.tracker.Heartbeat(s.now(), name, hb)
	return Result{Verdict: fencedUnless(current), Epoch: at.Epoch, Seq: at.Seq}
}

func (s *state) agentReport(d []byte) Result {
	var x reportItem
	if err := wire.ReadRecord(d, "report item", &x); err != nil {
		return refuse(err)
	}
	return Result{Verdict: fencedUnless(s.tracker.Report(s.now(), x.agent, x.session, &x.report))}
}

func (s *state) agentFacts(d []byte) Result {
	var x factsItem
	if err := wire.ReadRecord(d, "facts item", &x); err != nil {
		return refuse(err)
	}
	return Result{Verdict: fencedUnless(s.tracker.Handshake(x.agent, agents.Facts(x.facts)))}
}

func fencedUnless(applied bool) Verdict {
	if applied {
		return Applied
	}
	return Fenced
}

func (s *state) parkAgent(name string) Result {
	note, err := s.tracker.Park(s.now(), name)
	if err != nil {
		return refuse(err)
	}
	return Result{Verdict: Applied, Reason: note}
}

func (s *state) retireAgent(d []byte) Result {
	var name string
	if err := wire.ReadRecord(d, "retire item", wire.RecordFunc(func(f *wire.Fields) { f.String(&name) })); err != nil {
		return refuse(err)
	}

	at, note, err := s.tracker.Retire(s.now(), name)
	if err != nil {
		return refuse(err)
	}

	delete(s.conditions, name)
	return Result{Verdict: Applied, Epoch: at.Epoch, Seq: at.Seq, Reason: note}
}

// agentHost implements agents.Host, mostly by the engine's own methods.
type agentHost struct {
	*engine.Engine
	log *slog.Logger
}

// attach gives a new state its engine, and lets the engine and the tracker call each other.
func (s *state) attach(e *engine.Engine) {
	s.engine = e
	s.host.Engine = e
	e.SetVehicles(func(agent string) bool { return s.tracker.IsVehicle(agent, s.desired.ParkOnStop) })
	e.SetHolds(func(stream, agent string) int64 { return s.tracker.Hold(stream, agent) })
	e.SetUnawaited(func(stream, agent string) bool { return s.tracker.ExceedsBound(stream, agent) })
}

// Senders implements agents.Host.
func (h *agentHost) Senders(stream string) func(agent string) bool {
	if senders := h.Engine.Senders(stream); senders != nil {
		return senders.Possible
	}
	return nil
}

// Log implements agents.Host.
func (h *agentHost) Log() *slog.Logger { return h.log }
