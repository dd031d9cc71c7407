package ingest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coder/websocket"

	"signalbox/core/auth"
	"signalbox/core/fsm"
	"signalbox/edge/wire"
	"signalbox/internal/panics"
)

// This file serves the connections of agents. An agent opens one with a Hello, and the Welcome grants it an epoch,
// within which it numbers its batches (see package agents). Each batch is proposed to the log, and the state machine's
// verdict decides the answer:
//
//   - Ack: the batches up to a sequence number are applied. Its credit says how many the agent may have in flight.
//   - Expect: an earlier batch is missing, and must be sent first.
//   - SlowDown: the batch was not proposed, or its outcome is unknown. The agent sends it again after a pause.
//   - Conflict: the sequence number was applied with other content, or is too old to compare.
//   - Goodbye: the session ends, for example because it is fenced, which means that its epoch is no longer current.

// Bounds of the agent link.
const (
	MaxConnections   = 50_000                 // agents connected to one node
	maxInFlightBytes = 64 << 20               // bodies of all agents that are proposed and not yet applied
	helloTimeout     = 15 * time.Second       // for the first message, which takes a round trip
	silenceTimeout   = 90 * time.Second       // a connection without any message for this long is dead
	grantTimeout     = 10 * time.Second       // a Hello waits this long for a leader
	retryAfter       = 250 * time.Millisecond // the pause that agents are asked for on overload or without a leader
	sendTimeout      = 10 * time.Second
	maxLinger        = time.Hour // the longest linger that an agent can be configured with

	// clockSetThreshold is how far the cluster's clock may drift from the time that an agent was given. Beyond that,
	// the clock counts as having been set.
	clockSetThreshold = 3 * time.Second
	// elsewhereAfter is how long batches may fail for lack of a leader before the agent is told to try another node.
	elsewhereAfter = 5 * time.Second
)

// AgentServer serves the agent link, the WebSocket over which agents send their batches. An agent with a certificate
// must use that certificate's name in its Hello. On loopback, the name in the Hello is trusted.
type AgentServer struct {
	Proposer *Proposer
	Log      Log
	Clock    func() time.Time
	Leader   func() string         // returns the address at which agents reach the leader
	Admit    func(wire.Lane) error // returns why a batch has to wait; nil = all are admitted
	Machine  *fsm.Machine          // for reports and central configuration; nil disables both
	// Expiry returns when the client certificate of a request expires, or zero. It is nil if there are no certificates.
	Expiry func(*http.Request) time.Time
	CAs    func() wire.CABundle // returns the CAs that this node trusts; nil = none

	// mu guards the following fields, except for the atomic ones and coders.
	mu       sync.Mutex
	sessions map[string]*session // by agent
	ousted   map[string][16]byte // by agent: the process whose session another one took over; at most MaxConnections
	refusals map[string]refusal  // by agent; at most maxRefusals
	closed   bool
	inFlight atomic.Int64 // bytes of batches that are proposed and not yet applied
	stats    AgentStats

	duplicates map[string]duplicate // by agent

	idleHeartbeat atomic.Int64 // see wire.Idle
	coders        sync.Pool    // holds *wire.Coder, which is too large to keep one for each agent
}

// AgentStats holds the gauges and counters of an AgentServer.
type AgentStats struct {
	Connections                          int
	InFlightBytes                        int64
	Accepted, Refused, SlowDowns, Fenced uint64
	Malformed                            uint64 // messages that could not be read
}

// Stats returns the counters.
func (s *AgentServer) Stats() AgentStats {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := s.stats
	st.Connections, st.InFlightBytes = len(s.sessions), s.inFlight.Load()
	return st
}

// count increments a counter in s.stats.
func (s *AgentServer) count(c *uint64) {
	s.mu.Lock()
	*c++
	s.mu.Unlock()
}

// ServeHTTP accepts one agent.
func (s *AgentServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	full := len(s.sessions) >= MaxConnections
	closed := s.closed
	s.mu.Unlock()
	if closed {
		http.Error(w, "this node is stopping", http.StatusServiceUnavailable)
		return
	}
	if full {
		s.count(&s.stats.Refused)
		w.Header().Set("Retry-After", "5")
		http.Error(w, "too many agents are connected to this node", http.StatusTooManyRequests)
		return
	}

	by := auth.Of(r.Context())
	features := wire.FeaturesOf(r.Header)
	features.Fleet = features.Fleet && s.Machine != nil
	acceptFeatures(w.Header(), features)
	conn, err := websocket.Accept(w, r, nil)
	if err != nil {
		return
	}
	conn.SetReadLimit(wire.MaxMessageBytes)

	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	x := &session{server: s, conn: conn, cancel: cancel, features: features, wake: make(chan struct{}, 1)}
	x.asksLevel = wire.AsksLevel(r.Header)
	x.asksMerges = wire.AsksMerges(r.Header)
	x.keepsClocks = wire.KeepsClocks(r.Header)
	x.parks = wire.ParksOnStop(r.Header)
	if s.Expiry != nil {
		x.expiry = s.Expiry(r)
	}
	x.writeTimer = time.AfterFunc(sendTimeout, func() { _ = conn.CloseNow() })
	x.writeTimer.Stop()
	defer conn.CloseNow()

	bye := x.serve(ctx, by)
	if bye != nil {
		_ = x.send(bye)
		_ = conn.Close(websocket.StatusNormalClosure, "")
	}
}

// session is one agent's connection. One goroutine reads it (read) and another writes it (write). The proposer's
// callbacks queue the answers and wake the writer.
type session struct {
	server *AgentServer
	conn   *websocket.Conn
	cancel context.CancelFunc
	// writeTimer closes conn when a write takes too long. A context for each write would cost more than the write.
	writeTimer *time.Timer

	agent   string
	process [16]byte // the random ID of the agent's process, see wire.Hello.Session
	epoch   uint64
	wake    chan struct{} // wakes the writer
	beats   atomic.Int32  // heartbeats that are proposed and not yet applied

	features      wire.Features
	idleHeartbeat int64 // the interval in the last wire.Idle that was sent

	fleetState
	factsState
	conditionsState

	welcomed time.Time // when the Welcome was sent, by the monotonic clock
	clock    time.Time // the cluster's time in that Welcome

	// mu guards the following fields. pacing.go decides when an Ack is sent.
	mu       sync.Mutex
	acked    uint64      // the highest applied sequence number
	told     uint64      // the highest sequence number in an Ack or the Welcome
	wanted   uint64      // batches up to this sequence number are acknowledged without delay
	resent   uint64      // the sequence number of the last batch that was resent from an earlier epoch; 0 = none
	ackTimer *time.Timer // ends the delay of a withheld Ack
	ackDue   bool        // the writer must send an Ack
	dups     uint64      // the number of duplicate batches

	// expected is the sequence number in the last Expect, or 0 once that batch has arrived. It ensures that the
	// batches in flight behind one gap get only one answer.
	expected uint64
	// failingSince is when batches began to fail for lack of a leader. It is zero after a success.
	failingSince time.Time
	outbox       []wire.Message // messages that wait for the writer
	bye          *wire.Goodbye  // once set, the writer sends it and closes the connection
}

// serve runs the connection until it ends. If the agent is not accepted, it returns the Goodbye for the caller to send.
func (x *session) serve(ctx context.Context, by auth.Caller) *wire.Goodbye {
	hello, bye := x.hello(ctx)
	if bye != nil {
		return bye
	}

	if by != auth.Local && by.Name != hello.Agent {
		x.server.count(&x.server.stats.Refused)
		return &wire.Goodbye{Code: wire.GoodbyeRefused,
			Reason: fmt.Sprintf("the certificate is of agent %q, the hello of %q", by.Name, hello.Agent)}
	}
	if why := wire.Misfit(hello.Agent, hello.Protocol); why != "" {
		x.server.noteRefusal(hello.Agent, why)
		return &wire.Goodbye{Code: wire.GoodbyeProtocol, Reason: why}
	}

	x.agent = hello.Agent
	x.process = hello.Session
	if x.server.isDuplicate(x) {
		x.server.noteDuplicate(x)
		x.server.count(&x.server.stats.Refused)
		return &wire.Goodbye{Code: wire.GoodbyeRefused, Reason: fmt.Sprintf(
			nameTaken+"%q: the other one is connected. Give each its own name (agent), or stop one", x.agent)}
	}

	// The Hello goes through the log, where the state machine grants the epoch.
	grantCtx, cancel := context.WithTimeout(ctx, grantTimeout)
	defer cancel()
	res, err := x.server.Proposer.Submit(grantCtx, fsm.GrantItem(hello))
	switch {
	case err != nil:
		return &wire.Goodbye{Code: wire.GoodbyeNoLeader, Reason: err.Error()}
	case res.Welcome == nil:
		if strings.HasPrefix(res.Reason, nameTaken) {
			x.server.noteDuplicate(x)
		}
		x.server.count(&x.server.stats.Refused)
		return &wire.Goodbye{Code: wire.GoodbyeRefused, Reason: res.Reason}
	}

	x.epoch = res.Welcome.Epoch
	x.acked = res.Welcome.Applied
	x.told = x.acked
	x.granted = res.Index
	x.server.enter(x)
	defer x.server.leave(x)

	if !x.server.Log.IsLeader() {
		res.Welcome.Leader = x.server.Leader()
	}
	x.welcomed, x.clock = time.Now(), x.server.Clock().Round(0)
	res.Welcome.Clock = x.clock.UnixNano()
	if err := x.send(res.Welcome); err != nil {
		return nil
	}

	done := make(chan struct{})
	go func() { defer close(done); x.write(ctx) }()
	x.read(ctx)
	x.mu.Lock()
	ending := x.bye != nil
	x.mu.Unlock()
	if !ending { // otherwise the writer still has the goodbye to send
		x.cancel()
	}
	<-done
	return nil
}

func (x *session) hello(ctx context.Context) (*wire.Hello, *wire.Goodbye) {
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	_, msg, err := x.conn.Read(ctx)
	if err != nil {
		return nil, &wire.Goodbye{Code: wire.GoodbyeProtocol, Reason: "no hello"}
	}

	m, err := wire.DecodeMessage(msg)
	hello, ok := m.(*wire.Hello)
	switch {
	case err != nil || !ok:
		x.server.count(&x.server.stats.Malformed)
		return nil, &wire.Goodbye{Code: wire.GoodbyeProtocol, Reason: fmt.Sprintf("the first message must be a hello: %v", err)}
	}
	return hello, nil
}

// refusal records why an agent was refused: its protocol version does not match this node's, or its certificate has
// expired.
type refusal struct {
	why string
	at  time.Time
}

// A refused agent keeps retrying. It is reported until it is accepted, or has been silent for refusalShownFor.
const (
	maxRefusals     = 20
	refusalShownFor = 30 * time.Minute // a refused agent waits about 15 minutes
)

// noteRefusal counts and records the refusal of an agent. It returns true if it has added the agent to the list.
func (s *AgentServer) noteRefusal(agent, why string) (isNew bool) {
	s.count(&s.stats.Refused)
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.refusals == nil {
		s.refusals = map[string]refusal{}
	}
	if _, known := s.refusals[agent]; known || len(s.refusals) < maxRefusals {
		s.refusals[agent] = refusal{why, time.Now()}
		return !known
	}
	return false
}

// Misfits returns a message, with the remedy, for each agent that is refused because of its version or an expired
// certificate.
func (s *AgentServer) Misfits() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.refusals, func(_ string, m refusal) bool { return time.Since(m.at) > refusalShownFor })
	var out []string
	for _, agent := range slices.Sorted(maps.Keys(s.refusals)) {
		out = append(out, s.refusals[agent].why)
	}
	return out
}

// enter makes x the agent's only session on this node.
func (s *AgentServer) enter(x *session) {
	s.mu.Lock()
	if s.sessions == nil {
		s.sessions = map[string]*session{}
	}

	old := s.sessions[x.agent]
	if old != nil && old.process != x.process {
		if s.ousted == nil || len(s.ousted) >= MaxConnections {
			s.ousted = map[string][16]byte{}
		}
		s.ousted[x.agent] = old.process
	}

	s.sessions[x.agent] = x
	delete(s.refusals, x.agent)
	if s.duplicates[x.agent].process == x.process {
		delete(s.duplicates, x.agent)
	}
	s.stats.Accepted++
	closed := s.closed
	s.mu.Unlock()

	if closed {
		x.end(wire.GoodbyeShutdown, "this node is stopping")
	}
	if old != nil {
		old.end(wire.GoodbyeFenced, "another session of this agent took over")
	}
}

// isDuplicate reports whether two devices use the name of x's agent. That is so if x's process has lost its session to
// another process, and reconnects while that one is still connected. A process that has exited does not come back, so
// there are two, and each would keep ending the other's session. The state machine tells them apart by their epoch, but
// clones of one disk image share an epoch until one of them has sent something.
func (s *AgentServer) isDuplicate(x *session) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	live := s.sessions[x.agent]
	return live != nil && live.process != x.process && s.ousted[x.agent] == x.process
}

func (s *AgentServer) leave(x *session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sessions[x.agent] == x {
		delete(s.sessions, x.agent)
	}
}

// Close sends a Goodbye to every agent, and refuses new connections.
func (s *AgentServer) Close() {
	s.mu.Lock()
	s.closed = true
	all := slices.Collect(maps.Values(s.sessions))
	s.mu.Unlock()
	for _, x := range all {
		x.end(wire.GoodbyeShutdown, "this node is stopping")
	}
}

// end has the writer send a Goodbye and close the connection. Only the first call takes effect.
func (x *session) end(code wire.GoodbyeCode, reason string) {
	x.mu.Lock()
	if x.bye == nil {
		x.bye = &wire.Goodbye{Code: code, Reason: reason}
	}
	x.mu.Unlock()
	x.notify()
}

// notify wakes the writer.
func (x *session) notify() {
	select {
	case x.wake <- struct{}{}:
	default:
	}
}

// read handles the agent's messages until the connection ends.
//
// Each message is read when it arrives. Reading all sockets in rounds of 100 ms would save up to a fifth of a node's CPU
// time, but it doubles the median alert latency of a large fleet, and writes more to disk.
func (x *session) read(ctx context.Context) {
	var msg bytes.Buffer // reused, so anything that is kept of a message must be a copy
	var expander wire.Expander

	// Use one timer for the whole connection, because a context for each message would cost as much as reading it.
	silence := time.AfterFunc(silenceTimeout, x.cancel)
	defer silence.Stop()
	// Reads use no context, so close the connection to interrupt them when ctx ends. The deferred call cancels that.
	defer context.AfterFunc(ctx, func() { _ = x.conn.CloseNow() })()

	for {
		silence.Reset(silenceTimeout)
		_, in, err := x.conn.Reader(context.Background())
		if err == nil {
			msg.Reset()
			_, err = msg.ReadFrom(in)
		}
		if err != nil {
			return
		}

		m, err := expander.Decode(msg.Bytes())
		if err != nil {
			x.malformed(err)
			return
		}
		switch m := m.(type) {
		case *wire.BatchMessage:
			if !x.handleBatch(m) {
				return
			}
		case *wire.Heartbeat:
			if x.clockWasSet() {
				x.end(wire.GoodbyeShutdown, "the cluster's clock was set: say hello again to get the time")
				return
			}
			if x.certificateIsStale() {
				x.end(wire.GoodbyeShutdown, "the certificate expires soon: connect again with the current one")
				return
			}
			x.handleHeartbeat(m)
			x.syncFleetState()
		case *wire.Goodbye:
			return
		default:
			if !x.features.Fleet || !x.fleetMessage(m) {
				x.malformed(fmt.Errorf("a core takes no %T", m))
				return
			}
		}
	}
}

// clockWasSet reports whether the cluster's clock has been set since the agent got the time in its Welcome.
func (x *session) clockWasSet() bool {
	// Round(0) strips the monotonic reading, so that a step of the clock shows in the difference.
	byClusterClock := x.server.Clock().Round(0).Sub(x.clock)
	return (byClusterClock - time.Since(x.welcomed)).Abs() > clockSetThreshold
}

func (x *session) malformed(err error) {
	x.server.count(&x.server.stats.Malformed)
	x.end(wire.GoodbyeProtocol, err.Error())
}

// handleBatch checks the size and hash of a batch, and proposes it. It returns false if the session must end.
//
// The content is decoded only after the log, on each node. A sealed batch that cannot be decoded must be rejected
// there, at its place in the sequence, or its agent could never get past it.
func (x *session) handleBatch(m *wire.BatchMessage) bool {
	body, err := x.server.body(m)
	if err != nil {
		x.malformed(err)
		return false
	}

	x.mu.Lock()
	if x.expected == m.Seq {
		x.expected = 0
	}
	if m.First.Epoch != 0 {
		x.resent = m.Seq
	}
	interval := x.pace(m.Seq, laneOf(m, body), body)
	x.mu.Unlock()

	if x.server.Admit != nil {
		if err := x.server.Admit(laneOf(m, body)); err != nil {
			x.slowDown(m.Seq, err.Error())
			return true
		}
	}

	// A batch is always admitted if nothing else is in flight.
	size := int64(len(body))
	if x.server.inFlight.Add(size) > maxInFlightBytes && x.server.inFlight.Load() > size {
		x.server.inFlight.Add(-size)
		x.slowDown(m.Seq, "too much is in flight")
		return true
	}

	it := fsm.BatchItem(wire.BatchID{Agent: x.agent, Epoch: m.Epoch, Seq: m.Seq, First: m.First}, m.Hash, body)
	seq := m.Seq
	err = x.server.Proposer.enqueueGrouped(it, interval, func(r fsm.Result, err error) {
		x.server.inFlight.Add(-size)
		x.settle(seq, r, err)
	})
	if err != nil {
		x.server.inFlight.Add(-size)
		x.slowDown(m.Seq, err.Error())
	}
	return true
}

// body undoes the transport coding of a batch, and returns its verified body.
func (s *AgentServer) body(m *wire.BatchMessage) (_ []byte, err error) {
	coder, ok := s.coders.Get().(*wire.Coder)
	if !ok {
		if coder, err = wire.NewCoder(); err != nil {
			return nil, err
		}
	}
	defer s.coders.Put(coder)
	return coder.Body(m)
}

// handleHeartbeat proposes a heartbeat, unless too many of this agent's are already in flight.
func (x *session) handleHeartbeat(m *wire.Heartbeat) {
	x.wantAck(m.Sent)
	if x.beats.Load() >= maxHeartbeats {
		return
	}

	x.completeHeartbeat(m)
	interval := x.paceHeartbeat()
	// If an earlier heartbeat is still in flight, this one does not wait to share an entry.
	if x.beats.Add(1) > 1 {
		interval = 0
	}

	err := x.server.Proposer.enqueueGrouped(fsm.HeartbeatItem(x.agent, m), interval, func(r fsm.Result, err error) {
		x.beats.Add(-1)
		if err == nil && r.Verdict == fsm.Fenced {
			x.fenced()
		}
	})
	if err != nil {
		x.beats.Add(-1) // no retry is needed, because the next heartbeat supersedes this one
	}
}

func (x *session) fenced() {
	x.server.count(&x.server.stats.Fenced)
	x.end(wire.GoodbyeFenced, "the epoch is not the current one: say hello again")
}

// slowDown asks the agent to send the batch seq again after a pause.
func (x *session) slowDown(seq uint64, reason string) {
	x.server.count(&x.server.stats.SlowDowns)
	x.push(&wire.SlowDown{RetryAfter: int64(retryAfter), Seq: seq, Reason: reason})
}

// push queues a message for the writer. It drops the message if the queue is full.
func (x *session) push(m wire.Message) {
	x.mu.Lock()
	if len(x.outbox) < maxOutbox {
		x.outbox = append(x.outbox, m)
	}
	x.mu.Unlock()
	x.notify()
}

// maxOutbox bounds the queued messages of an agent that does not read. Acks are not queued, because the newest one
// covers all.
const maxOutbox = 64

// settle turns the outcome of a batch into the answer to the agent.
func (x *session) settle(seq uint64, r fsm.Result, err error) {
	if err != nil {
		x.proposalFailed(seq, err)
		return
	}

	x.mu.Lock()
	x.failingSince = time.Time{}
	x.mu.Unlock()
	switch r.Verdict {
	case fsm.Applied, fsm.Rejected, fsm.Duplicate:
		x.mu.Lock()
		x.noteApplied(r.Seq, r.Verdict == fsm.Duplicate)
		if r.Verdict == fsm.Duplicate {
			x.dups++
		}
		x.expected = 0
		x.mu.Unlock()
	case fsm.Gap:
		x.mu.Lock()
		announced := x.expected == r.Seq
		x.expected = r.Seq
		x.mu.Unlock()
		if !announced {
			x.push(&wire.Expect{Epoch: r.Epoch, Seq: r.Seq, Credit: wire.MaxInFlight})
		}
	case fsm.Conflict:
		x.push(&wire.Conflict{Epoch: r.Epoch, Seq: seq, Reason: r.Reason})
	case fsm.Fenced:
		x.fenced()
	default:
		x.end(wire.GoodbyeProtocol, r.Reason)
	}
}

// proposalFailed asks the agent to send a batch again later. If proposals have failed for elsewhereAfter, it ends the
// session, because this node may be cut off from a majority that another node still reaches.
func (x *session) proposalFailed(seq uint64, err error) {
	if errors.Is(err, ErrOverloaded) {
		x.slowDown(seq, "too much is waiting")
		return
	}

	now := x.server.Clock()
	x.mu.Lock()
	if x.failingSince.IsZero() {
		x.failingSince = now
	}
	long := now.Sub(x.failingSince) >= elsewhereAfter
	x.mu.Unlock()

	switch {
	case long:
		x.end(wire.GoodbyeNoLeader, "this node has known no leader for a while: try another")
	case errors.Is(err, ErrIndeterminate):
		x.slowDown(seq, "outcome unknown: send it again")
	default:
		x.slowDown(seq, "no leader takes it now")
	}
}

// write sends the newest acknowledgement and whatever else is waiting.
func (x *session) write(ctx context.Context) {
	defer x.cancel()
	defer panics.From(ctx).Recover("an agent link", nil)
	for {
		select {
		case <-x.wake:
		case <-ctx.Done():
			return
		}

		x.mu.Lock()
		out := x.outbox
		x.outbox = nil
		if ack := x.takeAck(); ack != nil {
			out = append(out, ack)
		}
		bye := x.bye
		x.mu.Unlock()
		if bye != nil {
			out = append(out, bye)
		}

		for _, m := range out {
			if x.send(m) != nil {
				return
			}
		}
		if bye != nil {
			_ = x.conn.Close(websocket.StatusNormalClosure, "")
			return
		}
	}
}

func (x *session) send(m wire.Message) error {
	x.writeTimer.Reset(sendTimeout)
	defer x.writeTimer.Stop()
	return x.conn.Write(context.Background(), websocket.MessageBinary, wire.AppendMessage(nil, m))
}
