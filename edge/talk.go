package edge

import (
	"errors"
	"time"

	"signalbox/edge/session"
	"signalbox/edge/spool"
	"signalbox/edge/wire"
)

// behindAfter is how far behind with its live readings an agent names itself as one with a backlog: results then say that it
// is missing, and do not wait for it.
const behindAfter = 10 * time.Second

func (a *Agent) linkUp(l *link) {
	a.sourceLimit() // by now most sources are connected, which starts their replay
	a.loop.link, a.loop.clock.asked = l, time.Now()
	l.send(a.loop.session.Connect(a.loop.clock.since()))
}

func (a *Agent) linkDown(l *link, err error) {
	if l != nil && a.loop.link == l {
		a.loop.link = nil
		a.loop.session.Disconnect()
	}
	if err != nil && !errors.Is(err, errRefused) {
		a.loop.health.linkError = err.Error()
	}
	if err != nil && !a.loop.closing && !errors.Is(err, errRelink) {
		a.log.Warn("no link to the core; readings wait in the spool, the next attempt follows", "error", err)
	}
}

// linkMessage gives a message of the core to the session and does what follows from it.
func (a *Agent) linkMessage(from *link, m wire.Message) {
	l := &a.loop
	if l.link != from {
		return // of a connection that was given up
	}
	switch m := m.(type) {
	case *wire.Chunk:
		a.takeChunk(m)
		return
	case *wire.SlowDown:
		l.slowdowns++
	case *wire.Ack:
		from.pacer.Acked(m.Applied, l.clock.since())
	case *wire.Idle:
		from.idle = time.Duration(m.Heartbeat)
	}
	if w, ok := m.(*wire.Welcome); ok && l.clock.askAgain(w.Clock) {
		from.close(errors.New("edge: this device's clock is wrong, and the handshake was too slow to take the core's time"))
		return
	}
	fx, err := l.session.Handle(m, l.clock.since())
	switch {
	case err != nil:
		from.close(err)
		return
	case fx.Redirect != "":
		from.redirectTo(fx.Redirect)
		return
	case fx.Refused:
		l.health.refusal, l.health.refusals = fx.Close, l.health.refusals+1
		a.log.Error("the core refuses this agent; the next attempt follows in a while", "reason", fx.Close)
		from.close(errRefused)
		return
	case fx.Close != "":
		a.log.Warn("the core closes the link", "reason", fx.Close)
		l.health.linkError = fx.Close
		from.close(errGoodbye)
		return
	case fx.Conflict != "":
		a.conflict(from, fx.Conflict)
		return
	}
	w, welcome := m.(*wire.Welcome)
	if fx.Clock != 0 {
		fx.Clock, _ = l.clock.estimate(fx.Clock)
		if l.clock.synced.IsZero() && welcome {
			a.decoder.Know(w.Clocks, fx.Clock)
		}
		l.clock.sync(fx.Clock)
		l.health.offset = time.Duration(fx.Clock - time.Now().UnixNano())
		l.health.refusal, l.health.linkError = "", "" // it was a welcome
	}
	generation := a.spool.State().Generation // so far
	if welcome {
		a.welcomed(from, w)
	}
	if fx.Grant != nil {
		a.grant(from, fx.Grant, a.account(w, generation), func() { a.sendAgain(w, generation) })
		return
	}
	if fx.Acked {
		a.acked(fx.Applied)
	}
	if welcome {
		if err := a.spool.SetAccount(a.account(w, generation)); err != nil {
			l.failed = err
			return
		}
		a.sendAgain(w, generation)
		a.report()
	}
	if now := l.clock.since(); l.session.Paused(now) != 0 {
		l.resume.Reset(time.Duration(l.session.Paused(now) - now))
	}
}

// welcomed remembers whom the agent follows.
func (a *Agent) welcomed(from *link, w *wire.Welcome) {
	if w.Leader != "" {
		from.prefer(w.Leader)
	}
	a.spool.Follow(w.Generation)
	a.loop.missing = max(a.loop.missing, w.Missing)
}

func (a *Agent) acked(applied uint64) {
	l := &a.loop
	l.shipped += uint64(a.spool.Acked(l.session.Epoch(), applied))
	for seq := range l.bodies {
		if seq <= applied {
			delete(l.bodies, seq)
		}
	}
}

// account says under which name the core counts this spool. An agent with a new name is new to the core, which has what was acknowledged
// under the former one. But a core that was restored from a backup older than the name, or begins anew, may lack it.
func (a *Agent) account(w *wire.Welcome, followed uint64) spool.Account {
	st := a.spool.State()
	now := st.Account
	same := now.Name == a.cfg.Agent
	if now.Name == "" { // older programs noted no name: the core knows the last batch that it acknowledged, or it was under another one
		same = st.Applied == 0 || w.Had.Has(wire.Name{Epoch: st.Epoch, Seq: st.Applied})
	}
	known := w.Had.Before != 0 || len(w.Had.Spans) > 0 || w.Seen != 0 && w.Seen < int64(w.Generation)*1e9 // before it was restored
	switch now.Name = a.cfg.Agent; {
	case w.Generation > followed && !(same && known):
		now.Since, now.Former = 0, 0
	case !same:
		now.Since, now.Former = w.Epoch, now.Former+int64(st.Readings)-int64(w.Readings)
	}
	return now
}

// grant makes a new epoch durable before anything is sent in it; then is called when it is.
func (a *Agent) grant(from *link, g *session.Grant, account spool.Account, then func()) {
	old := a.spool.State().Account
	renamed := account.Since != old.Since && account.Since != 0
	if renamed {
		a.log.Info("this agent has a new name; what was acknowledged under the former one is not sent again", "agent", account.Name, "former", old.Name)
	}
	grant := spool.Grant{Epoch: g.Epoch, Applied: g.Applied, Readings: g.Readings, Known: g.Known, Had: g.Had, Image: g.Contradicts || a.loop.conflicted || renamed}
	if account.Since == 0 {
		grant.Former = old.Former
	}
	if g.Restored {
		a.restoredImage(&grant)
	}
	before := a.spool.Stats().AckedReadings
	err := a.spool.SetEpoch(grant, func(err error) {
		a.post(func() {
			if err == nil {
				err = a.spool.SetAccount(account)
			}
			if err != nil {
				a.loop.failed = err
				return
			}
			if a.loop.link != from {
				return // asked again on the next connection
			}
			a.loop.conflicted = false
			a.loop.session.Granted(g, a.spool.State().NextSeq, a.waiting())
			then()
			a.report()
			a.log.Info("new epoch", "epoch", g.Epoch, "waiting", a.loop.session.Waiting())
		})
	})
	if err != nil {
		a.loop.failed = err
		return
	}
	a.loop.shipped += a.spool.Stats().AckedReadings - before // the core had them all along
}

// restoredImage counts what may be sent twice: readings that the image held unsealed and that were sealed after it was taken. They are
// sent: of a copy that lives beside its original they are new, and nothing that was acknowledged is lost. DEDUP BY in the query counts them once.
func (a *Agent) restoredImage(g *spool.Grant) {
	n := a.loop.unsealed
	for _, b := range a.spool.Waiting() {
		if !g.Has(b) {
			n += uint64(b.Readings)
		}
	}
	a.loop.restored += n
	a.loop.unsealed = 0
	if n > 0 {
		a.log.Warn("this spool is an old image or a copy: the core has more of it than it knows itself. What it held unsent may have been sent before",
			"agent", a.cfg.Agent, "readings", n, "what to do", "DEDUP BY in the query counts them once; a copy needs a name of its own")
	}
}

// conflict: the core knows another batch under one of our sequences. This spool is a
// restored image or a clone; as a new install it gets an epoch of its own.
func (a *Agent) conflict(from *link, reason string) {
	a.loop.conflicts, a.loop.conflicted = a.loop.conflicts+1, true
	a.log.Warn("conflict: this agent becomes a new install; is there another device of this name, or was an old image restored?", "agent", a.cfg.Agent, "reason", reason)
	id := random()
	if err := a.spool.SetInstall(id); err != nil {
		a.loop.failed = err
		return
	}
	a.loop.session.Renew(id)
	from.close(errConflict)
}

// sendBatches sends what the session allows.
func (a *Agent) sendBatches() {
	l := &a.loop
	for l.link != nil {
		it, ok := l.session.Next(l.clock.since())
		if !ok {
			return
		}
		b := l.bodies[it.Seq]
		body, err := a.spool.Body(b)
		if err != nil {
			l.failed = err
			return
		}
		msg := l.link.compactor.Pack(l.coder, b.Epoch, b.Seq, b.Hash, body)
		msg.First = b.First()
		l.link.send(msg)
		l.link.pacer.Sent(it, l.clock.since())
		l.link.idle = 0
	}
}

// silence says which streams had no reading for IdleAfter. What waits in the source arrived after the newest message that was taken.
func (a *Agent) silence(now time.Time) session.Silence {
	l := &a.loop
	if l.ready || a.source.Status().Waiting > 0 {
		now = l.taken
	}
	since := now.Add(-a.cfg.IdleAfter)
	if since.Before(l.clock.began) || l.closing { // it has not listened for so long, or no longer does
		return session.Silence{}
	}
	return session.Silence{Since: l.clock.elapsed(since), Clock: l.clock.stamp(since)}
}

// beat sends a heartbeat, gives up a link that is silent, and moves on what became old.
func (a *Agent) beat() {
	l := &a.loop
	a.demote()
	a.look()
	if l.link != nil && l.session.Stalled(l.clock.since()) {
		l.link.close(errSilent)
		return
	}
	if l.link != nil && !l.link.skipsBeat(min(a.cfg.Heartbeat, mostHeartbeat)) {
		a.heartbeat()
	}
	a.rollOut()
	a.report()
}

// maxSkippedBeats keeps an agent with a short heartbeat setting responsive in an idle cluster.
const maxSkippedBeats = 2

// skipsBeat reports whether the heartbeat after this one is soon enough.
func (l *link) skipsBeat(every time.Duration) bool {
	l.skipped++
	if l.skipped > maxSkippedBeats || time.Duration(l.skipped+1)*every > l.idle {
		l.skipped = 0
	}
	return l.skipped > 0
}

// heartbeat reports progress and counters, if there is a link.
func (a *Agent) heartbeat() {
	l := &a.loop
	if l.link == nil || !l.session.Up() {
		return
	}
	st := a.spool.Stats()
	dropped := uint64(0)
	for _, n := range st.Dropped {
		dropped += n
	}
	oldest, _ := a.unsent(nil, true)
	hb := &wire.Heartbeat{Epoch: l.session.Epoch(), Sent: a.spool.State().NextSeq - 1, Received: l.received, Rejected: l.rejected, Dropped: dropped,
		Live: wire.Queue{Readings: uint64(l.tail.rows)}, Spool: uint8(min(100, 100*st.Bytes/a.cfg.Spool.QuotaBytes)), Clocks: a.decoder.Clocks()}
	now := time.Now()
	hb.Frontiers, hb.Others = a.certify(nil, true, a.silence(now))
	if !l.tail.empty() {
		hb.Live.Oldest = l.tail.parts[0].received
	}
	if n := st.UnsealedReadings - min(st.UnsealedReadings, uint64(l.tail.rows)) + l.again.left; n > 0 && (a.hasBacklog() || l.again.epoch != 0) {
		hb.Backlog = wire.Queue{Readings: n, Bytes: st.UnsealedBytes, Oldest: oldest}
	} else if n, since := l.tail.since(now.Add(-behindAfter - a.cfg.Linger)); n > 0 { // they may still alert, but windows do not wait for them
		hb.Backlog = wire.Queue{Readings: uint64(n), Bytes: uint64(l.tail.bytes), Oldest: since}
	} else if since := l.health.noSource; !since.IsZero() {
		hb.Backlog = wire.NoSource(l.clock.stamp(since))
	}
	l.link.send(hb)
}
