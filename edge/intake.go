package edge

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"signalbox/edge/central"
	"signalbox/edge/decode"
	"signalbox/edge/decode/marker"
	"signalbox/edge/reduce"
	"signalbox/edge/session"
	"signalbox/edge/source"
	"signalbox/edge/source/mqtt"
	"signalbox/edge/timeline"
	"signalbox/edge/wire"
	"signalbox/engine/column"
	"signalbox/internal/atomicfile"
	"signalbox/internal/inputwatch"
)

// silentAfter is how long a mapping may go without any message before it is reported.
const silentAfter = time.Minute

// Bounds of a group of messages that is decoded and made durable together.
const (
	maxGroupBytes = 1 << 20 // of payloads; a batch has room for four times as much
	groupFrames   = wire.MaxFramesPerBatch - 56
)

// intake takes messages from the sources, decodes them and makes them durable. For its place in the agent see env, and
// for credit, sealing and the tail see batcher. Times are provisional until the core has sent its time; see clock.
type intake struct {
	*env
	batcher  *batcher
	progress *progress

	// paused reports whether messages have to wait in their source.
	paused func() bool
	// durable receives the readings of the current group once they are on disk.
	durable func(batch []byte, readings int)
	// sampled does the same for the samples that stay on the agent.
	sampled func(b *wire.Batch, samples int)
	// subscribed is called each time that the agent has subscribed to the broker.
	subscribed func()

	source  source.Source   // all sources, combined
	sources []source.Source // indexed by source.Message.Origin; the broker comes first
	broker  *mqtt.Source    // nil without MQTT

	decoder       *decode.Decoder // see useDecoder
	sharedDecoder atomic.Pointer[decode.Decoder]
	samples       *central.Samples // messages for trying new mappings; nil if the agent is not managed
	inputs        *inputwatch.Watch

	// nodeChanges is the change count of the Sparkplug B host when its list of nodes was last saved.
	nodeChanges int
	// unsavedNodes passes the newest list of nodes to writeNodes. Its capacity is 1.
	unsavedNodes chan []string

	state       intakeState
	ready       bool             // the source has messages
	group       *group           // the group that is being written or is blocked, or nil
	began       time.Time        // when the write of that group began
	msgs        []source.Message // a reused buffer for Take
	earlier     []*column.Batch  // see AddEarlier
	lastArrival time.Time        // the arrival time of the newest message that was taken
	gatherer    gatherer
	contact     brokerContact // maintained only for the reducer

	// trace and survey collect what is needed to correct provisional times, until the core has sent its time.
	trace  timeline.Trace
	survey timeline.Survey

	gathered    *time.Timer // ends the gatherer's wait
	holdTimer   *time.Timer // ends intakeHolding
	silentTimer *time.Timer // reports mappings without a message

	loggedFaults       int    // how many of the decoder's faults have been logged
	received, rejected uint64 // readings since the process started
}

// intakeState says what the intake is waiting for. It holds at most one group of messages, and later messages queue in
// the source. The messages of a group are acknowledged only when the intake leaves intakeWriting for intakeOpen.
//
// The usual cycle is intakeOpen, intakeWriting, intakeOpen. With linger 0 and no credit, intakeHolding comes between
// the first two, followed by intakeOverdue if the credit takes longer than hold_delay.
type intakeState uint8

const (
	// intakeOpen has no group, and takes messages as soon as the source has some.
	intakeOpen intakeState = iota
	// intakeHolding has no group. Messages wait in the source for credit, so that one fsync is enough for both the
	// readings and their batch.
	intakeHolding
	// intakeOverdue has no group. holdTimer has fired, so the next group is written without waiting for credit.
	intakeOverdue
	// intakeWriting has a group that is on its way to the disk.
	intakeWriting
	// intakeBlocked has a group for which the spool has no room. It waits for space.
	intakeBlocked
)

// group is a number of messages that are decoded and made durable together. It usually becomes one spool record, and
// several if it is too large.
type group struct {
	msgs    []source.Message
	part    part            // describes the record that is written next
	batches []*column.Batch // the readings of that record
	rest    []*column.Batch // the readings that need further records
	note    timeline.Note   // covers batches and rest, if part is provisional

	// tentative is the journal entry with the group's samples, which the group's last record confirms. It may be nil.
	tentative *reduce.Entry
	// dropped is set if the spool's policy has dropped one of the group's records.
	dropped bool
}

// open prepares the decoder and the sources.
func (in *intake) open(kinds source.Kinds) error {
	in.gathered = stoppedTimer()
	in.holdTimer = stoppedTimer()
	in.silentTimer = stoppedTimer()
	in.unsavedNodes = make(chan []string, 1)

	decoder, err := decode.New(in.cfg.mappings())
	if err != nil {
		return err
	}
	in.useDecoder(decoder)

	if h := decoder.Host(); h != nil {
		if text, err := os.ReadFile(in.nodesFile()); err == nil {
			h.Know(strings.Split(string(text), "\n"))
			in.nodeChanges = h.Changes()
		}
	}
	return in.openSources(kinds)
}

// canTake reports whether a new group may begin.
func (in *intake) canTake() bool {
	stopping := in.closing || in.failed != nil
	return in.group == nil && !stopping && !in.paused()
}

// currentGroup returns the group that is not durable yet, or nil, and whether it is on its way to the disk.
func (in *intake) currentGroup() (g *group, writing bool) { return in.group, in.state == intakeWriting }

// takeMessages takes the messages that the source has queued, decodes them and makes them durable. While one group is
// on its way to the disk, the next one accumulates in the source.
func (in *intake) takeMessages() {
	if !in.ready || !in.canTake() || in.gathering() {
		return
	}

	direct := in.batcher.canSealDirectly()
	if direct && in.state != intakeOverdue && in.batcher.awaitsCredit() {
		if in.state == intakeOpen { // an acknowledgement is about to bring credit
			in.state = intakeHolding
			in.holdTimer.Reset(in.cfg.HoldDelay)
		}
		return
	}

	in.holdTimer.Stop()
	in.state, in.ready = intakeOpen, false // the source says when it has more
	in.msgs = in.source.Take(in.msgs[:0], in.cfg.BatchReadings, in.groupBytes())
	if len(in.msgs) == 0 {
		return
	}

	g := in.decode(slices.Clone(in.msgs))
	if g.part.rows == 0 { // comments, empty payloads: there is nothing to keep
		in.source.Ack(g.msgs)
		return
	}

	if in.persistSamples(g) {
		return
	}
	if direct && in.batcher.takesLive(g.part.at) && in.sealGroup(g) {
		return
	}
	in.persist(g)
}

// takeOverdue writes offline readings for the Sparkplug B nodes whose birth messages are overdue. They form a group
// without messages. It does nothing while messages are queued, because one of them may be a birth.
func (in *intake) takeOverdue() {
	if in.decoder.Host() == nil || in.ready || !in.canTake() {
		return
	}

	from := in.source
	if in.broker != nil { // the state of other sources does not matter
		from = in.broker
	}
	if s := from.Status(); !s.Connected || s.Waiting > 0 {
		return
	}

	now := source.Message{At: time.Now()}
	ok, bad := in.decoder.Overdue(in.message(&now), in.clock.uptime()+1)
	if ok+bad == 0 {
		// If there are readings, the list of nodes must not be saved yet: a death is noted only once it is on the disk.
		in.serveSparkplug()
		return
	}

	in.rejected += uint64(bad)
	g := in.withDecoded(&group{part: part{rows: ok + bad, at: now.At}})
	if !in.persistSamples(g) {
		in.persist(g)
	}
}

// decode turns messages into a group. It returns to the source those that do not fit.
func (in *intake) decode(msgs []source.Message) *group {
	g := &group{msgs: msgs}
	for i := range msgs {
		if in.decoder.Open() > groupFrames { // a batch has no room for more streams
			in.source.Return(msgs[i:])
			g.msgs = msgs[:i]
			break
		}
		ok, bad := in.decodeOne(&msgs[i])
		g.part.rows += ok + bad
		in.rejected += uint64(bad)
		if msgs[i].At.After(g.part.at) {
			g.part.at = msgs[i].At
		}
	}
	in.serveSparkplug()
	return in.withDecoded(g)
}

// decodeOne decodes a message into the decoder's open batches, and tells the outcome to a source that answers its
// senders.
func (in *intake) decodeOne(m *source.Message) (readings, rejected int) {
	msg := in.message(m)
	if in.samples != nil && !marker.Is(m.Topic, m.Payload) {
		in.samples.Add(in.decoder, msg)
	}
	readings, rejected = in.decoder.Decode(msg)
	in.progress.noteMessage(m, msg.Received, in.decoder.Outcome().Newest)
	if r, ok := in.sources[m.Origin].(source.Responder); ok {
		o := in.decoder.Outcome()
		r.Decoded(m, source.Outcome{Readings: readings, Rejected: rejected, Reason: string(o.Reason), Detail: o.Detail})
	}
	return readings, rejected
}

// withDecoded moves the readings that the decoder has accumulated into g, and returns g.
func (in *intake) withDecoded(g *group) *group { return in.withReadings(g, in.decoder.Take()) }

// withReadings puts readings into g, sets its times, and advances the counters and frontiers. It returns g.
func (in *intake) withReadings(g *group, readings []*column.Batch) *group {
	in.lastArrival, g.part.received = g.part.at, in.clock.stamp(g.part.at)
	g.batches = readings

	if !in.clock.model.Learnt() {
		g.part.provisional = true
		g.note = timeline.Note{Basis: in.clock.model.Basis(), Origins: in.trace.Take(readings)}
		in.survey.Add(&g.note, readings)
	}

	in.received += uint64(g.part.rows)
	g.part.oldest = in.progress.noteReadings(readings, g.part.received, g.part.at)
	in.logFaults()
	return g
}

// serveSparkplug does the work of a Sparkplug B host. It saves the known nodes and devices, so that the next process
// can ask for their births, and publishes the decoder's requests for births.
func (in *intake) serveSparkplug() {
	if h := in.decoder.Host(); h != nil && h.Changes() != in.nodeChanges {
		in.nodeChanges = h.Changes()
		select {
		case <-in.unsavedNodes: // an older list
		default:
		}
		in.unsavedNodes <- h.Known()
	}
	for _, r := range in.decoder.Requests() {
		if in.broker != nil {
			in.broker.Publish(r.Topic, r.Payload)
		}
	}
}

// writeNodes writes the lists of Sparkplug B nodes. It runs on its own goroutine, because the loop must not wait for
// the disk. It writes at most once a second, because each message may bring a new node.
func (in *intake) writeNodes() {
	for nodes := range in.unsavedNodes {
		if err := atomicfile.Write(in.nodesFile(), []byte(strings.Join(nodes, "\n")), 0o600); err != nil {
			in.log.Warn("the nodes of Sparkplug B are not noted: after a restart they are known when they send", "error", err)
		}
		select {
		case <-time.After(time.Second):
		case <-in.stopped:
		}
	}
}

func (in *intake) nodesFile() string { return filepath.Join(in.cfg.DataDir, "sparkplug-nodes") }

// message prepares a message for the decoder.
func (in *intake) message(m *source.Message) decode.Message {
	in.trace.Arrival = timeline.Arrival{At: in.clock.stamp(m.At), Sent: m.Sent, ByProducer: m.SentByProducer,
		Retained: m.Retained}
	r := in.trace.Arrival.Receipt()
	return decode.Message{Topic: m.Topic, Payload: m.Payload, Key: m.Key, Headers: m.Headers, Invalid: m.Invalid,
		Received: r.Received, Fetched: r.Fetched, Retained: m.Retained, Unsure: !in.clock.model.Learnt(),
		KeepEmpty: in.configOf(m) != nil}
}

// logFaults logs what is wrong with the messages, once for each stream, column and reason. /healthz and /metrics have
// the counts.
func (in *intake) logFaults() {
	for _, f := range in.decoder.Faults(in.loggedFaults) {
		in.loggedFaults++
		if f.Reason == decode.Control {
			continue
		}
		what := "part of the messages is left out or corrected; the rest is kept"
		if f.Reason == decode.RepeatedTime {
			what = "a clock may be stuck; its timestamps are kept"
		}
		in.log.Warn(what, "stream", f.Stream, "column", f.Column, "reason", f.Reason, "first", f.Detail)
	}
}

// reportSilentMappings reports the mappings that have had no message. It postpones that while a source is disconnected.
func (in *intake) reportSilentMappings() {
	if !in.source.Status().Connected {
		in.silentTimer.Reset(silentAfter)
		return
	}
	in.decoder.NameSilent()
	in.logFaults()
}

// silence returns the criterion for streams that have had no reading for IdleAfter. While messages wait in the source,
// it counts back from the newest message that was taken, because the waiting ones arrived later.
func (in *intake) silence(now time.Time) session.Silence {
	if in.ready || in.source.Status().Waiting > 0 {
		now = in.lastArrival
	}

	since := now.Add(-in.cfg.IdleAfter)
	if since.Before(in.clock.began) || in.closing { // the agent has not listened for that long, or has stopped listening
		return session.Silence{}
	}
	return session.Silence{Since: in.clock.elapsed(since), Clock: in.clock.stamp(since), Now: in.clock.stamp(now)}
}

// useDecoder sets the loop's decoder, and shares it with the sources for the methods that any goroutine may call.
func (in *intake) useDecoder(d *decode.Decoder) {
	if !in.clock.model.Learnt() {
		d.Trace(&in.trace)
	}
	d.Watch(in.inputs, in.cfg.LeftOut)

	in.decoder = d
	in.sharedDecoder.Store(d)
	in.loggedFaults = 0
	in.silentTimer.Reset(silentAfter)
	if in.samples != nil {
		in.samples.Regroup(d)
	}
}
