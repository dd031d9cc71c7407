package members

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"signalbox/core/api"
	"signalbox/core/fsm"
	"signalbox/internal/errcode"
	"signalbox/internal/logging"
	"signalbox/raftstore"
)

// Options describes a node, and has the hooks that carry out decisions.
type Options struct {
	Identity   Identity
	Dir        string // the directory of the identity file
	Generation uint32 // the `generation` setting
	Version    string
	Level      int  // the highest feature level that this node accepts
	Held       bool // the operator has pinned Level with feature_level
	LogOutput  io.Writer

	Peers   *Peers
	Store   *raftstore.Store
	Machine *fsm.Machine

	// Raise raises the cluster's feature level.
	Raise func(ctx context.Context, level int) error
	// Register tells the state machine about the members, if they have changed or the term is new.
	Register func(ctx context.Context, term uint64) error
	// Join makes this node, which has no data, a member.
	Join func(Entry) error
	// Describe completes the Info that this node gives the others.
	Describe func(*Info)
	// Stop ends the current run of the node.
	Stop func(error)
}

// Membership maintains the cluster's members while a node runs.
type Membership struct {
	Options
	opened  time.Time // when New was called
	yielded time.Time // when this node last tried to give up the leadership because its disk is slow
	lag     lagTracker

	waiting atomic.Pointer[string] // what this node is waiting for while it is in no cluster
	trouble atomic.Pointer[string] // a lasting problem that needs an operator, or nil

	// Only Round uses the following.
	clock string          // the last description of this node's clock offset, so that each is logged once
	waits persistentError // the errors of reconcile
	noted Identity        // the identity as saveIdentity has last saved it
}

// New returns the Membership of a node. The caller must call Round repeatedly.
func New(opts Options) *Membership { return &Membership{Options: opts, opened: time.Now()} }

// Info returns this node's answer to the other nodes.
func (m *Membership) Info() Info {
	i := m.self()
	i.KeepsUp = m.checkKeepsUp() == nil
	if err := m.Ready(); err != nil {
		i.Problem = err.Error()
	}
	m.Describe(&i)
	return i
}

// self returns the part of Info that needs neither the readiness checks nor Describe.
func (m *Membership) self() Info {
	index, _ := m.Machine.Chain()
	i := Info{
		Hello:      m.Peers.mux.Self(),
		Peers:      m.Peers.Founders(),
		Role:       m.Store.Status().Role,
		Leads:      m.Store.Ready(),
		Index:      index,
		Generation: m.Identity.Generation,
		Clock:      m.Peers.Clocks.own().UnixMicro(),
		Write:      m.Store.WriteTime().Microseconds(),
		Version:    m.Version,
		Level:      m.Level,
		Held:       m.Held,
	}

	for _, x := range m.Store.Members() {
		i.Members = append(i.Members, x.ID)
	}
	return i
}

func (m *Membership) state(self Info) *State {
	return &State{Self: self, Members: m.Store.Members(), Others: m.Peers.All(), Begin: m.Peers.initial, Generation: m.Generation}
}

const reconcileTimeout = 10 * time.Second

// Round polls the other nodes, and acts on their answers. It returns how long to wait before the next round.
func (m *Membership) Round(ctx context.Context) (wait time.Duration) {
	m.Peers.AskAll(ctx, m.Store.Members())
	if wrong := m.Peers.Clocks.Wrong(""); wrong != m.clock {
		m.clock = wrong
		if wrong != "" {
			m.log().Warn(fmt.Sprintf(
				"the clock of %s is %s of the other nodes': the cluster uses theirs; synchronize it with NTP",
				m.name(), wrong), "node", m.name())
		}
	}

	m.measure()
	m.yield(ctx)

	// Without a timeout, a leader whose disk hangs would block here, and never reach yield again.
	within, done := context.WithTimeout(ctx, reconcileTimeout)
	err := m.reconcile(within)
	done()
	m.saveIdentity()

	if ctx.Err() == nil && m.waits.lasts(err) {
		m.log().Warn(fmt.Sprintf("%s: %v", m.name(), err), "node", m.name())
	}
	m.trouble.Store(m.waits.reported)

	if err != nil || m.Current() != nil || slices.ContainsFunc(m.Store.Members(), func(x raftstore.Member) bool { return !x.Voter }) {
		return askSoon
	}
	return askEvery
}

func (m *Membership) name() string { return Name(m.Identity.ID) }

func (m *Membership) log() *slog.Logger { return logging.To(m.LogOutput) }

// Trouble describes a lasting membership problem that needs an operator, or returns "".
func (m *Membership) Trouble() string {
	if what := m.trouble.Load(); what != nil && len(m.Store.Members()) > 0 {
		return *what
	}
	return ""
}

// reconcile makes a node without a cluster look for one, and a leader apply the next membership change. The error says
// what the node is waiting for.
func (m *Membership) reconcile(ctx context.Context) error {
	s := m.state(m.Info())
	if len(s.Members) == 0 {
		e, err := s.Join()
		if err == nil {
			err = m.Join(e)
		}
		if err != nil {
			why := err.Error()
			m.waiting.Store(&why)
		}
		return err
	}

	m.waiting.Store(nil)
	if !m.Store.Ready() {
		return nil
	}

	c, err := s.Next()
	if err == nil {
		err = m.apply(ctx, c)
	}
	if err != nil {
		return err
	}
	return m.Begin(ctx, m.Store.Status().Term)
}

// Begin brings the state machine up to date with the members. It registers them, and raises the feature level as far as
// all of them support. Only the leader calls it.
func (m *Membership) Begin(ctx context.Context, term uint64) error {
	if err := m.Register(ctx, term); err != nil {
		return err
	}
	if now, next, _ := m.Levels(); next != now {
		return m.Raise(ctx, next)
	}
	return nil
}

func (m *Membership) apply(ctx context.Context, c Change) (err error) {
	switch {
	case c.Member.ID == "":
		return nil
	case c.Leaves:
		err = m.Store.RemoveMember(ctx, c.Member.ID)
	default:
		err = m.Store.SetMember(ctx, c.Member)
	}
	if err == nil && c.What != "" {
		m.log().Info(c.What, "node", Name(c.Member.ID))
	}
	return err
}

// Change carries out an operator's command. It fails unless this node leads.
func (m *Membership) Change(ctx context.Context, c api.MemberChange) error {
	if !m.Store.Ready() {
		return errcode.Errorf(errcode.Unavailable, "%s is not the leader: try again in a moment", m.name())
	}

	s := m.state(m.Info())
	switch c.Do {
	case api.AddMember:
		return m.add(ctx, s, c.Node, c.Address)
	case api.RemoveMember, api.TransferLeader:
		if c.Do == api.TransferLeader && c.Node == "" {
			return m.Store.Transfer(ctx, nil)
		}
		who, err := s.member(c.Node)
		switch {
		case err != nil:
			return err
		case c.Do == api.RemoveMember:
			return m.remove(ctx, s, who)
		case who.ID == s.Self.ID:
			return nil
		}
		return m.Store.Transfer(ctx, &who)
	}
	return errcode.Errorf(errcode.Invalid, "cluster: %q is not a membership change; use %s, %s or %s",
		c.Do, api.AddMember, api.RemoveMember, api.TransferLeader)
}

func (m *Membership) add(ctx context.Context, s *State, name, addr string) error {
	if name == s.Self.Name && (addr == "" || addr == s.Self.Addr) { // the command was repeated, and the new node leads by now
		return nil
	}

	if addr == "" {
		i := slices.IndexFunc(s.Others, func(a Info) bool { return a.Name == name })
		if i < 0 {
			return errcode.Errorf(errcode.NotFound,
				"no node %s has asked to join: start it, or name its address as %s=HOST:PORT", name, name)
		}
		addr = s.Others[i].Addr
	}

	a, err := m.Peers.Ask(ctx, addr)
	if err != nil {
		return errcode.Errorf(errcode.Unavailable,
			"%s does not answer at %s: start it first, with this cluster's nodes in its `peers`: %w", name, addr, err)
	}
	if a.Name != name {
		return errcode.Errorf(errcode.Invalid, "at %s answers %s, not %s", addr, a.Name, name)
	}

	change, err := s.Add(name, a, m.Machine.Level())
	if err != nil {
		return err
	}
	return m.apply(ctx, change)
}

func (m *Membership) remove(ctx context.Context, s *State, gone raftstore.Member) error {
	if err := s.Remove(gone, m.OtherVoters(ctx)); err != nil {
		return err
	}
	if gone.ID == s.Self.ID {
		if err := m.Store.Transfer(ctx, nil); err != nil {
			return err
		}
		return errcode.Errorf(errcode.Unavailable, "%s has just transferred its leadership: try again", Name(gone.ID))
	}
	return m.apply(ctx, Change{Member: gone, Leaves: true})
}

// OtherVoters asks the other voters now, because cached answers are too old for irreversible decisions. A voter that
// does not answer gets a Problem.
func (m *Membership) OtherVoters(ctx context.Context) (out []Info) {
	self := m.Peers.mux.Self().ID
	for _, x := range m.Store.Members() {
		if !x.Voter || x.ID == self {
			continue
		}
		was, _ := m.Peers.Find(x.ID)
		a, err := m.Peers.Ask(ctx, cmp.Or(was.Addr, x.Addr))
		if err != nil || a.ID != x.ID {
			a = Info{ID: x.ID, Problem: "it does not answer"}
		}
		out = append(out, a)
	}
	return out
}

// Every reading waits for the leader's disk. When a write to the log takes slowWrite, the leader transfers the
// leadership to a much faster node. A disk that hangs for stuckWrite blocks the leader's main loop, so the node stops
// instead, and the others elect a new leader.
const (
	slowWrite  = time.Second
	muchFaster = 4 // the factor by which another node must be faster
	stuckWrite = 15 * time.Second
	yieldEvery = time.Minute     // keeps two slow disks from passing the leadership back and forth
	yieldFor   = 5 * time.Second // the timeout of the transfer
)

// yield gives up the leadership if this node's disk is slow and another voter's is much faster.
func (m *Membership) yield(ctx context.Context) {
	mine := m.Store.WriteTime()
	if mine < slowWrite || !m.Store.IsLeader() {
		return
	}
	if time.Since(m.yielded) < yieldEvery && mine < stuckWrite {
		return
	}

	to, takes := m.state(m.self()).faster(mine)
	if to.ID == "" {
		return
	}

	m.yielded = time.Now()
	if mine >= stuckWrite {
		if hangs(ctx, m.Store.WriteTime) {
			m.Stop(fmt.Errorf("core: the disk of %s has not finished a write for %s, and %s is fast: this node stops; look at its disk",
				m.name(), mine.Round(time.Second), Name(to.ID)))
		}
		return
	}

	m.log().Warn(fmt.Sprintf(
		"the disk of %s takes %s for a write to the log, that of %s %s: it leads from now on",
		m.name(), mine.Round(time.Millisecond), Name(to.ID), takes.Round(time.Millisecond)), "node", m.name())
	ctx, cancel := context.WithTimeout(ctx, yieldFor)
	defer cancel()
	if err := m.Store.Transfer(ctx, &to); err != nil {
		m.log().Warn(fmt.Sprintf("%s still leads: %v", m.name(), err), "node", m.name())
	}
}

// hangs waits a moment, and reports whether a stuck write has still not finished. If the whole process was suspended
// during the write, as on a paused VM, the write finishes in that moment.
func hangs(ctx context.Context, writeTime func() time.Duration) bool {
	before := writeTime()
	select {
	case <-ctx.Done():
		return false
	case <-time.After(slowWrite):
		return before >= stuckWrite && writeTime() > before
	}
}

// saveIdentity saves the members and the feature level in the identity file when they have changed.
func (m *Membership) saveIdentity() {
	members := m.Store.Members()
	level := m.Machine.Level()
	if slices.Equal(members, m.noted.Members) && level == m.noted.Level {
		return
	}

	id, err := ReadIdentity(m.Dir, m.name())
	id.Members = members
	id.Level = level
	id.Program = m.Version
	if err == nil && id.Save(m.Dir) == nil {
		m.noted = id // after a failure, the next round tries again
	}
}

// persistentError tracks an error that is reported only if it persists. Most errors go away by themselves while nodes
// start.
type persistentError struct {
	text     string
	since    time.Time
	reported *string // the text once it has persisted for lastsAfter; nil before
}

const lastsAfter = 5 * time.Second

// lasts records the latest error, which may be nil. It returns true once, when the same error has persisted for
// lastsAfter.
func (l *persistentError) lasts(err error) bool {
	if err == nil {
		*l = persistentError{}
		return false
	}
	if l.text != err.Error() {
		*l = persistentError{text: err.Error(), since: time.Now()}
	}

	if l.reported != nil || time.Since(l.since) < lastsAfter {
		return false
	}
	text := l.text
	l.reported = &text
	return true
}
