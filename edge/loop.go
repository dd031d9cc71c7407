package edge

import (
	"context"
	"time"

	"signalbox/edge/session"
	"signalbox/edge/source"
	"signalbox/edge/spool"
	"signalbox/edge/wire"
	"signalbox/engine/column"
)

// loop is the state of the agent's one working goroutine. Everything that changes the agent happens there: disk, broker, core
// and timers only post events, and after each event advance does all that the new state allows. A message passes these stages:
//
//	takeMessages    takes a group of messages from the source and decodes it (intake.go)
//	persist         writes the group to the spool as one record; persisted acknowledges it to the broker and adds it to the tail
//	sealBatches     makes batches of durable readings while the core gives credit: of the tail (live), or of older ones (backlog)
//	sealed          hands a durable batch to the session (seal.go)
//	sendBatches     sends what the session allows; the core's acknowledgement makes the spool forget it (talk.go)
//
// There is one short cut: with linger 0, credit and an empty tail, sealGroup makes readings durable and their batch final in one
// fsync. A reading leaves the agent's hands only forward: broker -> spool -> core, and each gives it up after the next has it.
type loop struct {
	session *session.Session
	fronts  session.Frontiers
	parts   map[partID]*partFront
	round   uint64 // counts the calls of sourceLimit
	beyond  string // as of the last look at fronts.Beyond
	encoder wire.Encoder
	readers wire.Decoder
	coder   *wire.Coder
	link    *link                    // nil = no connection
	bodies  map[uint64]*spool.Sealed // sealed and not acknowledged, by sequence

	intake  intakeState
	ready   bool             // the source has messages
	group   *group           // being written or blocked, else nil
	msgs    []source.Message // memory for Take
	earlier []*column.Batch  // of AddEarlier
	space   <-chan struct{}  // closed when a blocked group, or sealing, should try again; nil = nothing waits for room
	full    bool             // the spool took no sealed batch: none is tried until space

	gatherer gatherer
	gathered *time.Timer // its wait is over

	clock   clock
	tail    tail
	due     bool   // the tail has waited for its linger
	backlog bool   // the spool may hold unsealed readings older than the tail
	held    []part // older ones, read back from the spool and not sealed yet
	sealing int    // batches on their way to the disk
	again   again  // what a restored core lacks

	beat                 *time.Ticker
	ruleTick             <-chan time.Time // nil = the agent is not managed
	hold, linger, resume *time.Timer
	silence              *time.Timer // then mappings without a message are named
	taken                time.Time   // when the newest message that was taken arrived
	closing              bool        // nothing new is taken, and nothing lingers
	failed               error       // ends the loop
	health               health
	unsealed             uint64 // readings that the spool held unsealed when it was opened
	restored             uint64 // readings of an old image that were unsent in it and may have been sent since
	missing              uint64 // readings that the core had acknowledged, and that nobody has since it was restored
	conflicted           bool   // since the last epoch: numbers of this spool may name other batches in the core

	faults int // of the decoder that were logged

	received, rejected, shipped, recovered uint64
	batches, conflicts, slowdowns, demoted uint64
}

// intakeState says where the newest messages are. At most one group of them is in the agent's hands; later ones gather in the source.
type intakeState uint8

const (
	intakeOpen    intakeState = iota // no group: what the source has is accepted at once
	intakeHolding                    // no group: messages wait in the source for credit, so that one fsync is enough, until the timer hold
	intakeOverdue                    // no group: the timer fired, the next group takes the way by the disk
	intakeWriting                    // the group is on its way to the disk, not acknowledged
	intakeBlocked                    // the spool has no room for the group: it waits for space, not acknowledged
)

// group is a number of messages that are decoded and made durable together.
type group struct {
	msgs    []source.Message
	part    part
	batches []*column.Batch // of the record that is next
	rest    []*column.Batch // what needs further records
}

const mostHeartbeat = 30 * time.Second // the core ends a link that is silent for 90 s

// work runs the loop until ctx ends, done (if not nil) holds or the disk fails.
func (a *Agent) work(ctx context.Context, done func() bool) error {
	l := &a.loop
	for l.failed == nil && (done == nil || !done()) {
		select {
		case <-ctx.Done():
			return nil
		case event := <-a.events:
			event()
		case <-a.source.Ready():
			l.ready = true
		case <-l.hold.C:
			l.intake = intakeOverdue
		case <-l.linger.C:
			l.due = true
		case <-l.gathered.C:
		case <-l.resume.C: // the core's pause is over
		case <-l.space:
			a.retry()
		case <-l.silence.C:
			a.nameSilent()
		case <-l.ruleTick:
			if !a.timeIsComing() {
				a.evaluate(nil, 0)
			}
		case <-l.beat.C:
			a.beat()
			a.takeOverdue()
		}
		a.advance()
	}
	return l.failed
}

// advance does all that the state allows. What left last goes first: it makes room for the rest.
func (a *Agent) advance() {
	a.sendBatches()
	a.sealBatches()
	a.takeMessages()
	a.takeEarlier()
}

// post hands an event to the loop, from any other goroutine.
func (a *Agent) post(event func()) {
	select {
	case a.events <- event:
	case <-a.stopped:
	}
}

// retry tries again what found no room in the spool.
func (a *Agent) retry() {
	l := &a.loop
	l.space, l.full = nil, false
	if l.intake == intakeBlocked && !l.closing { // its source could no longer hear the acknowledgement
		a.persist(l.group)
	}
}
