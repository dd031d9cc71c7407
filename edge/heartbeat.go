package edge

import (
	"time"

	"signalbox/edge/session"
	"signalbox/edge/wire"
)

// behindAfter is how long live readings may wait beyond their linger before the agent reports them as a backlog.
// Results then list the agent as missing, and do not wait for it.
const behindAfter = 10 * time.Second

// maxSkippedBeats keeps an agent with a short heartbeat setting responsive in an idle cluster.
const maxSkippedBeats = 2

// maintain does the periodic work, once per heartbeat interval. It demotes old live readings, closes a silent link, and
// sends reports.
func (a *Agent) maintain() {
	a.batcher.demote()
	a.batcher.recordDrops()
	a.updateHealth()
	if time.Since(a.conditions.checked) >= checkEvery {
		a.checkConditions()
	}

	if a.sender.stalled() {
		a.sender.link.close(errSilent)
		return
	}

	a.managed.rollOut()
	a.report()
	a.maintainCertificate()
}

// beatAlone sends a heartbeat that found no batch to travel with. Some are skipped while the cluster is idle.
func (a *Agent) beatAlone() {
	if l := a.sender.link; l == nil || l.skipsBeat(a.sender.cadence.interval) {
		a.sender.cadence.restart()
		return
	}
	a.beat()
}

// beat sends the regular heartbeat.
func (a *Agent) beat() {
	a.sender.cadence.restart()
	a.batcher.demote()
	a.updateHealth()
	a.heartbeat()
}

// maintainCertificate keeps renewal going on a long connection, and reconnects to present a renewed certificate.
func (a *Agent) maintainCertificate() {
	if !a.sender.session.Up() || a.closing {
		return
	}
	if expiry := a.credentials.expiry(); !expiry.Equal(a.sender.link.expiry) {
		a.log.Info("the certificate is renewed", "expires", expiry)
		a.sender.reconnect(errRenewed)
		return
	}
	a.reportTrust()
	a.credentials.reached(coreContact{node: a.sender.link.addr, now: a.clock.now()})
}

// skipsBeat reports whether this heartbeat can be skipped, because the next one is within the interval that an idle
// core allows. It counts the skipped heartbeats.
func (l *link) skipsBeat(every time.Duration) bool {
	l.skipped++
	if l.skipped > maxSkippedBeats || time.Duration(l.skipped+1)*every > l.idle {
		l.skipped = 0
	}
	return l.skipped > 0
}

// heartbeat reports progress and counters, if there is a link.
func (a *Agent) heartbeat() {
	if a.sender.link == nil || !a.sender.session.Up() {
		return
	}

	st := a.spool.Stats()
	reduced := a.reducer.status()
	st.Bytes += reduced.DiskBytes
	dropped := reduced.Dropped
	for _, n := range st.Dropped {
		dropped += n
	}

	hb := &wire.Heartbeat{Epoch: a.sender.session.Epoch(), Sent: a.spool.State().NextSeq - 1,
		Received: a.intake.received, Rejected: a.intake.rejected, Dropped: dropped,
		Spool: uint8(min(100, 100*st.Bytes/a.cfg.Spool.QuotaBytes)), Clocks: a.intake.decoder.Clocks()}
	hb.Frontiers, hb.Others = session.FitHeartbeat(a.batcher.certify(nil, true, a.intake.silence(time.Now())))
	hb.Live, hb.Backlog = a.batcher.queues(&st)
	if since := a.health.noSourceSince; hb.Backlog.Readings == 0 && !since.IsZero() {
		hb.Backlog = wire.NoSource(a.clock.stamp(since))
	}
	if a.progress.behind() {
		hb.MarkSourceBehind()
	}

	a.reportReduction()
	a.sender.link.send(hb)
	// The core answers a heartbeat with the Ack that it has withheld. See sender.stalled.
	if l := a.sender.link; l.ackAsked.IsZero() && a.sender.session.Waiting() > 0 {
		l.ackAsked = time.Now()
	}
}
