package edge

import (
	"errors"
	"slices"
	"time"

	"signalbox/edge/session"
	"signalbox/edge/spool"
	"signalbox/edge/wire"
)

// sender owns the conversation with the core, and each batch from its sealing (see batcher) to its acknowledgement.
//
// A batch is identified by an epoch, which the core grants in its Welcome, and a sequence number within that epoch. The
// core's generation rises when it is restored from a backup or starts empty, and it may then lack batches; see
// resendRound. The agent's own disk may be restored too, from an image; see restoredImage and conflict. The protocol
// itself is in package session.
type sender struct {
	*env
	on senderEvents

	session *session.Session
	link    *link // nil while there is no connection
	coder   *wire.Coder
	cadence cadence
	resume  *time.Timer // ends a pause that the core has asked for

	bodies  map[uint64]*spool.Sealed // the sealed, unacknowledged batches, by sequence number
	sealing int                      // how many batches are on their way to the disk
	began   time.Time                // when the write of the first of those began
	full    bool                     // the spool has refused a batch, and none is sealed until there is space
	resend  resendRound              // what a restored core lacks

	// linkError is why there is no link.
	linkError string
	// refusal is why the core refuses this agent, or "".
	refusal string
	// conflicted is set from a conflict until the next epoch. This spool's sequence numbers may then belong to other
	// batches in the core.
	conflicted bool

	// unsealed is how many readings the spool held unsealed when it was opened, until restoredImage has counted them.
	unsealed uint64
	// restored counts the readings that were unsent in a restored disk image, and may have been sent since it was
	// taken.
	restored uint64
	// missing counts the acknowledged readings that were lost when the core was restored.
	missing uint64

	shipped, batches, conflicts, slowdowns, refusals uint64
}

// senderEvents are the callbacks by which the sender notifies the rest of the agent.
type senderEvents struct {
	time  func(*wire.Welcome) // the core has sent its time
	ready func()              // the session is up
	chunk func(*wire.Chunk)   // the core has sent an offer or a piece of a download
	level func(int)           // the core has sent the cluster's feature level
	gap   func()              // the spool has a new gap record to deliver
	hurry func()              // a stopping agent needs its acknowledgements at once
	beat  func()              // a heartbeat should go with the batch that is being sent

	removed func(*wire.Conditions) // devices were retired or forgotten
	merges  func(*wire.Merges)     // the core has said which streams it merges
}

// open continues the session that the spool holds.
func (s *sender) open(version string) (err error) {
	// No batch is sealed while wire.MaxInFlight batches wait. If the spool lists more, the core must have acknowledged
	// the older ones.
	if w := s.firstSends(); len(w) > wire.MaxInFlight {
		last := w[len(w)-wire.MaxInFlight-1]
		s.shipped = uint64(s.spool.Acked(last.Epoch, last.Seq))
	}

	s.bodies = map[uint64]*spool.Sealed{}
	s.resume = stoppedTimer()
	s.cadence.alone = stoppedTimer()
	s.unsealed = s.spool.Stats().UnsealedReadings

	st := s.spool.State()
	cfg := session.Config{Agent: s.cfg.Agent, Install: st.Install, Session: randomID(), Version: version,
		Generation: st.Generation}
	s.session = session.New(cfg, st.Epoch, st.NextSeq, st.Applied, s.reloadWaiting())
	s.coder, err = wire.NewCoder()
	return err
}

// reconnect ends the connection, if there is one.
func (s *sender) reconnect(why error) {
	if s.link != nil {
		s.link.close(why)
	}
}

func (s *sender) linkUp(l *link) {
	s.link, s.clock.helloSentAt = l, time.Now()
	l.send(s.session.Connect(s.clock.uptime()))
}

func (s *sender) linkDown(l *link, err error) {
	if l != nil && s.link == l {
		s.link = nil
		s.session.Disconnect()
	}
	if err != nil && !errors.Is(err, errRefused) {
		s.linkError = err.Error()
	}
	intended := s.closing || errors.Is(err, errRelink) || errors.Is(err, errRenewed)
	if err != nil && !intended {
		s.log.Warn("no link to the core; readings wait in the spool, the next attempt follows", "error", err)
	}
}

// linkMessage handles a message from the core. It passes most kinds to the session, and carries out the effects.
func (s *sender) linkMessage(from *link, m wire.Message) {
	if s.link != from {
		return // the message is from an abandoned connection
	}

	switch m := m.(type) {
	case *wire.Chunk:
		s.on.chunk(m)
		return
	case *wire.Conditions:
		s.on.removed(m)
		return
	case *wire.Merges:
		s.on.merges(m)
		return
	case *wire.Level:
		from.level = m.Level
		s.on.level(m.Level)
		return
	case *wire.SlowDown:
		s.slowdowns++
	case *wire.Ack:
		s.session.SetResending(s.resend.active() || s.session.Waiting() > wire.MaxInFlight)
		from.pacer.Acked(m.Applied, s.clock.uptime())
		from.ackAsked = time.Time{}
	case *wire.Idle:
		from.idle = time.Duration(m.Heartbeat)
		if s.session.Waiting() > 0 { // the core has not counted these batches yet, and they end its idleness
			from.idle = 0
		}
	}

	if w, ok := m.(*wire.Welcome); ok && s.clock.askAgain(w.Clock) {
		from.close(errors.New("edge: this device's clock is wrong, and the handshake was too slow to take the core's time"))
		return
	}

	fx, err := s.session.Handle(m, s.clock.uptime())
	switch {
	case err != nil:
		from.close(err)
		return
	case fx.Redirect != "":
		from.redirectTo(fx.Redirect)
		return
	case fx.Refused:
		s.refusal = fx.Close
		s.refusals++
		s.log.Error("the core refuses this agent; the next attempt follows in a while", "reason", fx.Close)
		from.close(errRefused)
		return
	case fx.Close != "":
		s.log.Warn("the core closes the link", "reason", fx.Close)
		s.linkError = fx.Close
		from.close(errGoodbye)
		return
	case fx.Conflict != "":
		s.conflict(from, fx.Conflict)
		return
	}

	if fx.Acked {
		s.acked(fx.Applied)
	}
	if w, ok := m.(*wire.Welcome); ok {
		s.welcomed(from, w, fx.Grant)
	}

	if now := s.clock.uptime(); s.session.Paused(now) != 0 {
		s.resume.Reset(time.Duration(s.session.Paused(now) - now))
	}
}

// welcomed completes the handshake: it adopts the core's time and generation, and the new epoch if there is one. grant
// is nil if the epoch stays.
func (s *sender) welcomed(from *link, w *wire.Welcome, grant *session.Grant) {
	s.refusal = ""
	s.linkError = ""

	if w.Clock != 0 {
		s.on.time(w)
	}
	if w.Leader != "" {
		from.prefer(w.Leader)
	}

	followed := s.spool.State().Generation
	s.spool.Follow(w.Generation)
	s.missing = max(s.missing, w.Missing)

	if grant != nil {
		s.grant(from, grant, s.account(w, followed), func() { s.beginResend(w, followed) })
		return
	}

	if err := s.spool.SetAccount(s.account(w, followed)); err != nil {
		s.failed = err
		return
	}
	s.beginResend(w, followed)
	s.on.ready()
}

func (s *sender) acked(applied uint64) {
	s.shipped += uint64(s.spool.Acked(s.session.Epoch(), applied))
	for seq := range s.bodies {
		if seq <= applied {
			delete(s.bodies, seq)
		}
	}
}

// account returns under which name the core counts this spool's readings. followed is the generation that the agent
// followed before this Welcome.
//
// A renamed agent is new to the core, which has the earlier readings under the former name. But a core that was
// restored from a backup older than the name, or that starts empty, may lack those readings.
func (s *sender) account(w *wire.Welcome, followed uint64) spool.Account {
	st := s.spool.State()
	account := st.Account
	same := account.Name == s.cfg.Agent
	if account.Name == "" {
		// Older releases stored no name. The name is the same if the core has this spool's last acknowledged batch
		// under it.
		same = st.Applied == 0 || w.Had.Has(wire.Name{Epoch: st.Epoch, Seq: st.Applied})
	}

	// known says whether the core had heard of this name before it was restored.
	known := w.Had.Before != 0 || len(w.Had.Spans) > 0 || (w.Seen != 0 && w.Seen < int64(w.Generation)*1e9)
	account.Name = s.cfg.Agent
	switch {
	case w.Generation > followed && !(same && known):
		// The core is new or was restored, and may lack the readings of any epoch.
		account.Since = 0
		account.Former = 0
	case !same:
		account.Since = w.Epoch
		account.Former = account.Former + int64(st.Readings) - int64(w.Readings)
	}
	return account
}

// grant makes a new epoch durable before anything is sent in it. It then calls then, unless the link has ended.
func (s *sender) grant(from *link, g *session.Grant, account spool.Account, then func()) {
	old := s.spool.State().Account
	renamed := account.Since != old.Since && account.Since != 0
	if renamed {
		s.log.Info("this agent has a new name; what was acknowledged under the former one is not sent again",
			"agent", account.Name, "former", old.Name)
	}

	grant := spool.Grant{Epoch: g.Epoch, Applied: g.Applied, Readings: g.Readings, Known: g.Known, Had: g.Had,
		Image: g.Contradicts || s.conflicted || renamed}
	if account.Since == 0 {
		grant.Former = old.Former
	}
	if g.Restored {
		s.restoredImage(&grant)
	}

	before := s.spool.Stats().AckedReadings
	err := s.spool.SetEpoch(grant, func(err error) {
		s.post(func() {
			if err == nil {
				err = s.spool.SetAccount(account)
			}
			if err != nil {
				s.failed = err
				return
			}
			if s.link != from {
				return // the next connection repeats the handshake
			}
			s.conflicted = false
			s.session.Granted(g, s.spool.State().NextSeq, s.reloadWaiting())
			then()
			s.on.ready()
			s.log.Info("new epoch", "epoch", g.Epoch, "waiting", s.session.Waiting())
		})
	})
	if err != nil {
		s.failed = err
		return
	}

	s.shipped += s.spool.Stats().AckedReadings - before // SetEpoch has released the batches that the core already had
}

// restoredImage counts the readings that may be delivered twice after the agent's disk was restored from an image. They
// were unsent in the image, but the original may have sent them since.
//
// They are sent nevertheless, so that no acknowledged message is lost: if this is a copy that runs beside its original,
// they may be new. DEDUP BY in the query counts them once.
func (s *sender) restoredImage(g *spool.Grant) {
	n := s.unsealed
	for _, b := range s.spool.Waiting() {
		if !g.Has(b) {
			n += uint64(b.Readings)
		}
	}

	s.restored += n
	s.unsealed = 0
	if n > 0 {
		s.log.Warn("this spool is an old image or a copy: the core has more of it than it knows itself. "+
			"What it held unsent may have been sent before",
			"agent", s.cfg.Agent, "readings", n, "what to do", "DEDUP BY in the query counts them once; a copy needs a name of its own")
	}
}

// conflict handles the core's report that it has a different batch under one of this spool's sequence numbers. The
// spool is then a restored image or a clone. It becomes a new install, and so gets an epoch of its own.
func (s *sender) conflict(from *link, reason string) {
	s.conflicts++
	s.conflicted = true
	s.log.Warn("conflict: this agent becomes a new install; is there another device of this name, or was an old image restored?",
		"agent", s.cfg.Agent, "reason", reason)

	id := randomID()
	if err := s.spool.SetInstall(id); err != nil {
		s.failed = err
		return
	}
	s.session.Renew(id)
	from.close(errConflict)
}

// sendBatches sends what the session allows.
func (s *sender) sendBatches() {
	for s.link != nil {
		it, ok := s.session.Next(s.clock.uptime())
		if !ok {
			return
		}

		b := s.bodies[it.Seq]
		body, err := s.spool.Body(b)
		if err != nil {
			s.failed = err
			return
		}

		msg := s.link.compactor.Pack(s.coder, b.Epoch, b.Seq, b.Hash, body)
		msg.First = b.First()
		if s.cadence.batchTakesHeartbeat() {
			s.link.together(msg, s.on.beat)
		} else {
			s.link.send(msg)
		}

		s.link.pacer.Sent(it, s.clock.uptime())
		s.link.idle = 0
	}
}

// maxRoundTrip is how long an Ack may take if the core does not withhold it.
const maxRoundTrip = 12 * time.Second

// stalled reports whether the core has been silent for too long. The session's timeout covers a round trip and a short
// delay. The Ack delay that the agent has offered is added to it, until a heartbeat has asked for the Ack and
// maxRoundTrip has passed.
func (s *sender) stalled() bool {
	l := s.link
	now := s.clock.uptime()
	if l == nil || !s.session.Stalled(now) {
		return false
	}
	overdue := !l.ackAsked.IsZero() && time.Since(l.ackAsked) > maxRoundTrip
	return overdue || !s.session.Up() || s.session.Stalled(now-int64(l.ackDelay))
}

// reloadWaiting rebuilds s.bodies from the spool's unacknowledged batches, and returns them as items for the session.
func (s *sender) reloadWaiting() []session.Item {
	clear(s.bodies)
	var items []session.Item
	for _, b := range s.spool.Waiting() {
		s.bodies[b.Seq] = b
		items = append(items, session.Item{Seq: b.Seq, Hash: b.Hash, Lane: b.Lane})
	}
	return items
}

// canSeal reports whether a batch that is sealed now could be sent at once.
func (s *sender) canSeal() bool {
	if !s.session.CanSeal(s.clock.uptime(), s.sealing) {
		return false
	}
	return s.session.Waiting()+s.sealing < wire.MaxInFlight || len(s.firstSends()) < wire.MaxInFlight
}

// firstSends returns the unacknowledged batches, without those that are being resent to a restored core.
func (s *sender) firstSends() []*spool.Sealed {
	return slices.DeleteFunc(s.spool.Waiting(), func(b *spool.Sealed) bool { return b.Again.Epoch != 0 })
}

// hasBacklogRoom reports whether the link can take another backlog batch without delaying live ones. The link must be
// up.
func (s *sender) hasBacklogRoom() bool {
	batches := 0
	bytes := 0
	for _, b := range s.spool.Waiting() {
		if b.Lane == wire.Backlog {
			batches++
			bytes += len(b.Body)
		}
	}

	// The pacer allows room batches of size bytes. Resent batches are limited by their total size instead, up to what
	// the protocol allows in flight.
	room, size := s.link.pacer.Limit()
	if s.resend.ready() {
		return bytes < room*size && batches < wire.MaxResentInFlight-wire.MaxInFlight
	}
	return batches < room
}

// canReport reports whether the link is up and the core accepts wire.Report.
func (s *sender) canReport() bool {
	return s.link != nil && s.link.accepted.Fleet && s.session.Up()
}

// undelivered returns how many readings in the spool the core does not have yet, including those to be resent.
func (s *sender) undelivered() uint64 {
	st := s.spool.Stats()
	return st.UnsealedReadings + st.WaitingReadings + st.Again + s.resend.left
}

// seal numbers a batch and writes it to the spool. After the fsync the batch is sent, and durable is called unless it
// is nil.
func (s *sender) seal(b *spool.Sealed, durable func()) error {
	st := s.spool.State()
	space := s.spool.Space()
	b.Epoch = st.Epoch
	b.Seq = st.NextSeq

	fresh := 0 // readings that are in no record yet
	if len(b.Consumes) == 0 {
		fresh = b.Readings
	}

	err := s.spool.Seal(b, fresh, func(err error) { s.post(func() { s.sealed(b, durable, err) }) })
	switch {
	case err == nil:
		if s.sealing == 0 {
			s.began = time.Now()
		}
		s.sealing++
	case errors.Is(err, spool.ErrFull):
		s.space = space
		s.full = true
	case !errors.Is(err, spool.ErrGone):
		s.failed = err
	}
	return err
}

// sealed runs on the loop when the write of a batch has ended.
func (s *sender) sealed(b *spool.Sealed, durable func(), err error) {
	s.sealing--
	if err != nil {
		s.failed = err
		return
	}

	s.batches++
	s.bodies[b.Seq] = b
	s.session.Sealed(session.Item{Seq: b.Seq, Hash: b.Hash, Lane: b.Lane})
	s.began = time.Now() // the write of the next batch, if there is one, begins

	s.sendBatches()
	if s.closing {
		s.on.hurry()
	}
	if durable != nil {
		durable()
	}
}
