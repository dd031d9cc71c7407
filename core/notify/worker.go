package notify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"signalbox/core/deliver"
	"signalbox/core/fsm/outbox"
	"signalbox/core/notify/service"
	"signalbox/engine/alert"
	"signalbox/engine/ddl"
	"signalbox/internal/feature"
	"signalbox/internal/mqttclient"
	"signalbox/internal/routine"
)

// These constants control when a worker sends and retries.
const (
	// maxWaitFactor bounds the grouping window, as a multiple of the receiver's wait, for changes that never stop.
	maxWaitFactor = 6

	// The pause between failed attempts starts at firstRetryPause, and doubles up to maxRetryPause.
	maxRetryPause   = 5 * time.Minute
	firstRetryPause = 2 * time.Second
	// maxRateLimitPause is the longest pause after a program has answered 429 without saying how long to wait.
	maxRateLimitPause = 10 * time.Second
	// refusedPause is the pause after a permanent refusal. A new change ends it.
	refusedPause = time.Hour

	// Messages to people are limited by a token bucket, which holds burst messages and gains one every refill.
	// A message that had to wait covers everything that happened meanwhile.
	burst  = 10
	refill = time.Minute

	// idleAck is the shortest interval between two moves of a cursor while nothing is sent.
	idleAck = 10 * time.Second
	// missedFor is how long attempts must have failed before the next message mentions the outage.
	missedFor = time.Minute
	// holdFor is how long a failing address holds back the cursor that it shares with the receiver's other addresses.
	holdFor = time.Hour
	// maxChanges bounds the queue of one address. Further transitions wait in the outbox.
	maxChanges = 100_000
)

// These are the bounds of the time that a receiver has to respond. The time doubles after each timeout.
const (
	minTimeout = 30 * time.Second
	maxTimeout = 2 * time.Minute
)

// target is one address of a receiver: a chat, a room, a person, a program.
type target struct {
	doc         ddl.Document
	name        string // tells the addresses of a receiver apart; empty if there is only one
	label       string // stands for name in messages; see labelOf
	address     string // includes the resolved secrets, so it must never be shown
	secretError string // the error if the secrets cannot be read
}

// worker sends notifications to one target, in a goroutine of its own.
//
// In each step it reads alert transitions from the outbox, merges them into a queue of changes, and sends at most one
// message. When the queue is empty, it advances the receiver's replicated cursor. The rest of its state is in memory,
// so a new leader starts at that cursor and may send a message again.
type worker struct {
	n *Notifier
	target
	r      *receiver
	hidden secrets // the secrets to remove from errors and responses
	cancel context.CancelFunc
	done   chan struct{}
	wake   atomic.Bool // set after a successful test message, to retry at once

	// read is the log index up to which the outbox has been read. acked is the index that the cluster has recorded
	// as the receiver's cursor.
	read, acked uint64
	// lastEvent is the value of read after the last transitions, or the index of the last forgotten device that was
	// cleared. The cursor needs to move only while it is behind this index.
	lastEvent uint64
	// ackedAt is when the cursor last moved. It is reset to let the cursor move at once.
	ackedAt time.Time

	// changes is the queue of what the receiver has not been sent yet. Its key is the alert ID, followed by the
	// sequence number if the receiver gets every transition.
	changes map[string]*change
	// lastOrder is the counter from which changes get their order. While it is 0, the worker has yet to infer what an
	// earlier leader has sent.
	lastOrder int
	// takeoverTime is set only while the worker reads the transitions that an earlier leader has left. That leader
	// may have sent the alerts that began before this time.
	takeoverTime time.Time
	// toldFiring has the IDs of the alerts that the receiver may know to be firing.
	toldFiring map[string]bool
	// toldLabels has the labels with which an Alertmanager was last told that an alert fires, by ID.
	toldLabels map[string]map[string]string
	// formerMatch is the match of the worker that an edit of the receiver has replaced by this one, if any.
	formerMatch alert.Matchers
	// held has the alerts that wait for their escalation, by ID. See escalate.go.
	held map[string]heldAlert
	// varying marks the rules, by group and name, whose incidents can change their severity.
	varying map[[2]string]bool

	// batchLimit overrides the most alerts in a message after a refusal. It is reset to 0 when the queue has been sent.
	batchLimit int
	// paged is set if the last message had a critical alert.
	paged bool

	failingSince time.Time // since when all attempts have failed; zero after a success
	retryAt      time.Time // the earliest time of the next attempt
	backoff      routine.Backoff
	throttle     throttle
	timeout      time.Duration // the timeout of an attempt

	bucketFullAt time.Time // when the token bucket of messages will be full again
	reminded     time.Time // when reminders were last checked, or the last heartbeat was sent

	// These fields serve MQTT receivers. See publish.go.
	broker   broker
	retained map[string]retainedAlert // by alert ID
	cleared  uint64                   // the topics of devices that were forgotten up to this log index are cleared
	edited   bool                     // retained may have alerts that no longer match; see unmatched.go

	// mu guards the fields below, which other goroutines read.
	mu       sync.Mutex
	status   Status
	sentUpTo uint64 // the log index up to which this address has been sent everything
	stuck    bool   // the address needs repair, so the other addresses move the cursor without it
}

// start starts a worker at the receiver's cursor. stopped lists the workers that have just been stopped, whose retained
// topics it may take over.
func (n *Notifier) start(ctx context.Context, t target, r *receiver, stopped []*worker) *worker {
	ctx, cancel := context.WithCancel(ctx)
	w := &worker{
		n:          n,
		target:     t,
		r:          r,
		cancel:     cancel,
		done:       make(chan struct{}),
		changes:    map[string]*change{},
		toldFiring: map[string]bool{},
		toldLabels: map[string]map[string]string{},
		timeout:    minTimeout,
		reminded:   time.Now(),
	}
	w.held = map[string]heldAlert{}
	w.status = r.status(t.doc.Name)
	w.hidden = n.secretsOf(t, r)

	for _, c := range n.opts.State.Outbox().Cursors() {
		if c.Name == outbox.ReceiverCursor(t.doc.Name) {
			w.read = c.UpTo
			w.acked = c.UpTo
			w.sentUpTo = c.UpTo
		}
	}

	for _, old := range stopped {
		if old.doc.Name == t.doc.Name {
			w.formerMatch = old.r.match
		}
	}

	w.retained = map[string]retainedAlert{}
	w.inheritRetained(stopped)
	w.cleared = w.read
	w.openBroker()
	w.broker.inherits = w.read != 0

	go func() {
		defer close(w.done)
		defer w.broker.Close()
		// Pause before each step, unless the previous one has more to send.
		for more := false; ctx.Err() == nil && (more || routine.Pause(ctx, pollInterval)); {
			more = w.step(ctx, time.Now())
		}
	}()
	return w
}

// step reads new transitions, and sends at most one message. It reports whether the next step should follow without a
// pause.
func (w *worker) step(ctx context.Context, now time.Time) (more bool) {
	err := w.readTransitions(now)

	quiet := w.r.isQuiet(now)
	if w.wake.Swap(false) {
		w.retryAt = time.Time{}
	}
	if !quiet {
		w.queueDueEscalations(now)
	} else if w.r.publishes() {
		w.keepNewest()
	}

	switch {
	case err != nil:
	case w.r.heartbeat > 0:
		clear(w.changes)
		if now.Sub(w.reminded) >= w.r.heartbeat {
			w.reminded = now
			_, err = w.n.heartbeat(ctx, w)
			w.recordAttempt(now, err)
		}
		err = w.ack(ctx, now)
	case w.backsOff(now) || (quiet && !w.r.alertmanager()):
	default:
		w.withdrawAcked()
		w.remind(now)
		w.filterSilenced(quiet)
		w.restate(now)
		if len(w.changes) == 0 {
			err = cmp.Or(w.clearForgotten(ctx), w.clearUnmatched(ctx), w.ack(ctx, now))
		} else if w.due(now) {
			more, err = w.send(ctx, now)
		}
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	w.status.Waiting = len(w.changes)
	w.status.Quiet = quiet
	switch {
	case ctx.Err() != nil:
	case err != nil:
		w.status.Error = w.problem(err)
	case w.failingSince.IsZero():
		w.status.Error = w.secretError // a missing secret is reported before an alert needs it
	}
	return more
}

// problem returns the text of an error, prefixed with the target's label if the receiver has several addresses.
func (w *worker) problem(err error) string {
	if w.label == "" {
		return err.Error()
	}
	return w.label + ": " + err.Error()
}

// readTransitions reads transitions from the outbox into the queue, until none are left or the queue is full.
func (w *worker) readTransitions(now time.Time) error {
	if w.read == 0 {
		w.begin(now)
	} else if w.lastOrder == 0 {
		// An earlier leader has not sent the alerts that began during the current quiet hours.
		w.takeoverTime = w.r.quietSince(now)
		w.inferSent(now)
		defer func() { w.takeoverTime = time.Time{} }()
	}

	readBytes := deliver.ReadBytes
	if w.r.after > 0 {
		readBytes = 1 // read one entry at a time, so that each held alert gets its own position
	}
	for len(w.changes) < maxChanges {
		list, upTo, err := w.n.opts.State.Outbox().Alerts(w.read, readBytes)
		if err != nil || upTo <= w.read {
			return err
		}
		if len(list) == 0 {
			w.read = upTo
			return nil
		}
		w.take(list, now)
		w.read = upTo
		w.lastEvent = upTo
	}
	return nil
}

// take merges transitions into the queue, and then drops the changes that the receiver does not want.
func (w *worker) take(list []alert.Transition, now time.Time) {
	for _, t := range list {
		switch {
		case t.Erases():
			w.erase(t.ID)
		case t.Reason == alert.InheritedReason: // see Notifier.alerts
		case w.r.after > 0:
			if w.escalates(&t, now) {
				w.takeLive(t)
			}
		case t.Historical:
			w.takeLate(t)
			w.takeLostEpisode(t)
		case w.r.publishes() && isAboutFlapping(&t):
		case t.Notifies() || w.r.getsEveryTransition(): // the other transitions are those of a flapping alert
			w.takeLive(t)
		}
	}

	for key, n := range w.changes { // unordered: each by itself
		if !w.wants(n) {
			delete(w.changes, key)
		} else if n.updated.IsZero() {
			w.markUpdated(n, now)
		}
	}
}

// erase drops the queued changes of an alert whose device was forgotten. If the receiver may have been told that the alert
// fires, it still gets the resolution, in redacted form.
func (w *worker) erase(id string) {
	for key, n := range w.changes { // unordered: each by itself
		if !strings.HasPrefix(n.ID, id) { // takeLate adds a suffix
			continue
		}

		mayBeKnown := n.was.On() || n.mayBeSent
		if n.urgent() || !mayBeKnown {
			delete(w.changes, key)
			continue
		}
		n.Transition = n.Redacted()
		n.extremes = alert.Extremes{}
		n.opened = nil
		n.lastEnd = nil
	}
}

// takeLive merges a live transition into the queued change of its alert, which it creates if necessary.
func (w *worker) takeLive(t alert.Transition) {
	key := t.ID
	// A transition of a firing alert supersedes a queued repetition of its retained state.
	if old := w.changes[key]; old != nil && old.restates && (t.To.On() || t.From.On()) {
		delete(w.changes, key)
	}

	if w.r.getsEveryTransition() {
		key = fmt.Sprint(t.ID, " ", t.Seq)
	}
	if w.changes[key] == nil {
		w.lastOrder++
		w.changes[key] = &change{key: key, order: w.lastOrder, was: t.From, since: t.At, mayBeSent: !w.takeoverTime.IsZero()}
		if t.To.On() {
			w.noteUnannounced(w.changes[key], t.ID, t.Episode)
		}
	}

	// These calls have an effect only while the transitions that an earlier leader has left are read.
	w.assumeSent(t.From, t.ID, t.Group, t.Rule, t.Labels, t.Episode)
	w.assumeSent(t.To, t.ID, t.Group, t.Rule, t.Labels, t.Episode)
	w.changes[key].add(t)
	if t.To.On() && w.r.match.Match(t.Group, t.Rule, t.Labels) {
		w.changes[key].opened = &t
	}
}

// noteUnannounced corrects a new change of an alert that was already firing, if the receiver has not been told so. That
// is the case for a new receiver, at an escalation, after a silence, and if a changed label matches only now. Should the
// alert end before the change is sent, the receiver is told that it came and went, instead of only that it is over.
func (w *worker) noteUnannounced(n *change, id string, episode int64) {
	if !n.was.On() || w.toldFiring[id] || n.mayBeSent || w.r.getsEveryTransition() {
		return
	}
	n.was = alert.Inactive
	n.since = episode
	n.fired = true
}

// wants reports whether a change has anything to report to this receiver.
func (w *worker) wants(n *change) bool {
	if w.mustOpen(n) {
		return true
	}
	what := n.outcome()
	// A receiver that was told of an alert gets its resolution, even if a changed label no longer matches.
	known := w.toldFiring[n.ID] && !n.To.On()
	unwanted := what == "" || (what == isOver && !w.r.sendsResolved())
	return !unwanted && (known || w.r.match.Match(n.Group, n.Rule, n.Labels))
}

// alerts is State.Alerts without the devices that have joined a shared alert at an upgrade. Receivers know of that alert,
// and would take each device for a new one.
func (n *Notifier) alerts(ended int) (active, over []alert.Active, index uint64) {
	active, over, index = n.opts.State.Alerts(ended)
	joined := func(a alert.Active) bool { return a.Reason == alert.InheritedReason }
	return slices.DeleteFunc(slices.Clone(active), joined), over, index
}

// begin starts a receiver that has no cursor yet at the current log index, and queues or holds the alerts that already
// fire.
func (w *worker) begin(now time.Time) {
	active, _, index := w.n.alerts(0)
	w.read = index
	w.lastEvent = index
	w.cleared = index
	for _, a := range active {
		switch {
		case !a.State.On():
		case w.r.after > 0:
			w.holdActive(&a, heldAlert{})
		case w.r.match.Match(a.Group, a.Rule, a.Labels):
			w.queueState(a, now)
		}
	}
}

// inferSent infers which of the active alerts an earlier leader or worker may have sent. With escalation, an alert that
// was acknowledged in time is held instead. Alerts that an edit has added to the match are announced.
func (w *worker) inferSent(now time.Time) {
	// A lastOrder other than 0 tells readTransitions that this has been done.
	w.lastOrder = 1
	w.varying = map[[2]string]bool{}
	templated := func(l alert.Label) bool { return l.Name == alert.SeverityLabel && strings.Contains(l.Value, "{{") }
	for _, r := range w.n.opts.State.Rules() {
		w.varying[[2]string{r.Group, r.Name}] = service.Incidents(w.r.kind) && slices.ContainsFunc(r.Labels, templated)
	}

	active, _, _ := w.n.alerts(0)
	for _, a := range active {
		escalating := w.r.after > 0 && a.State.On()
		if escalating && a.Acked != nil && a.Acked.At-a.Since < w.r.after.Microseconds() {
			w.holdActive(&a, heldAlert{acked: true, mayBeSent: true})
			continue
		}

		switch {
		case !w.matchesSinceEdit(&a):
			w.assumeSent(a.State, a.ID, a.Group, a.Rule, a.Labels, a.Episode)
		case w.r.after > 0:
			w.holdActive(&a, heldAlert{})
		default:
			w.queueState(a, now)
		}
	}
}

// matchesSinceEdit reports whether a firing alert is new to the receiver, because only the edited match selects it.
func (w *worker) matchesSinceEdit(a *alert.Active) bool {
	return a.State.On() && w.r.match.Match(a.Group, a.Rule, a.Labels) && !w.formerMatch.Match(a.Group, a.Rule, a.Labels)
}

// assumeSent records that the receiver may know of an alert, if an earlier leader could have sent it. That is so if the
// alert is firing or without data, may have matched, and began both before this worker took over and before any silence
// that covers it.
func (w *worker) assumeSent(s alert.State, id, group, rule string, labels []alert.Label, since int64) {
	if !s.On() || since >= w.takeoverTime.UnixMicro() || !w.mayHaveMatched(group, rule, labels) {
		return
	}
	if x := w.n.opts.State.Silences().Of(id, group, rule, labels, w.features()); x == nil || since < x.Since {
		w.toldFiring[id] = true
	}
}

func (w *worker) features() feature.Set { return feature.At(w.n.opts.State.Level()) }

// mayHaveMatched reports whether an alert matches the receiver, or may have opened an incident there while it had a
// different severity.
func (w *worker) mayHaveMatched(group, rule string, labels []alert.Label) bool {
	match := w.r.match
	if w.varying[[2]string{group, rule}] {
		match = slices.DeleteFunc(slices.Clone(match), func(m alert.Matcher) bool { return m.Name == alert.SeverityLabel })
	}
	return match.Match(group, rule, labels)
}

// queueState queues the current state of an alert, without a new transition.
func (w *worker) queueState(a alert.Active, now time.Time) {
	w.lastOrder++
	w.changes[a.ID] = &change{
		key:         a.ID,
		order:       w.lastOrder,
		reminderAt:  now,
		was:         a.State,
		since:       a.Since,
		lastReading: a.Last,
		ID:          a.ID, Group: a.Group, Rule: a.Rule, From: a.State, To: a.State,
		Episode: a.Episode, At: a.Since, Seq: a.Seq, Value: a.Value, Limit: a.Limit,
		Labels: a.Labels, Annotations: a.Annotations, Reason: a.Reason,
	}
	n := w.changes[a.ID]
	if a.State.On() {
		n.opened = new(n.Transition)
	}
	w.noteUnannounced(n, a.ID, a.Episode)
	w.markUpdated(n, now)
}

// markUpdated records when a change was updated. It also ends the pause after a refusal or a long outage, because the
// receiver may accept the new message.
func (w *worker) markUpdated(n *change, now time.Time) {
	n.updated = now
	if n.queued.IsZero() {
		n.queued = now
	}
	mayShowRefusal := w.r.publishes() && w.batchLimit == maxPastRefusal // see publish
	if w.isStuck() || mayShowRefusal {
		w.retryAt = time.Time{}
	}
}

// filterSilenced drops the queued changes of silenced alerts. During quiet hours it treats all alerts as silenced,
// which affects only Alertmanager, because nothing else is sent then.
//
// A receiver that was already told of an alert still gets its resolution. Alertmanager also keeps being told that such
// an alert fires, because it would otherwise resolve the alert. An alert that still fires when its silence ends gets a
// new transition.
func (w *worker) filterSilenced(quiet bool) {
	silences := w.n.opts.State.Silences()
	if len(silences) == 0 && !quiet {
		return
	}
	maps.DeleteFunc(w.changes, func(_ string, n *change) bool {
		if n.restates || (!quiet && silences.Of(n.ID, n.Group, n.Rule, n.Labels, w.features()) == nil) {
			return false
		}
		n.opened = nil
		if w.toldFiring[n.ID] && (!n.To.On() || w.r.alertmanager()) {
			return false
		}
		// The alert has resolved and fired again, so report only the resolution.
		if w.toldFiring[n.ID] && n.lastEnd != nil {
			n.Transition = *n.lastEnd
			return false
		}
		return true
	})
}

// remind queues reminders about the alerts that nobody has acknowledged. The times of the reminders depend only on the
// alert's last transition, so that a new leader keeps the schedule. Alertmanager is reminded of acknowledged alerts
// too, and for a while of resolved ones.
func (w *worker) remind(now time.Time) {
	every := w.r.repeat
	ended := 0
	if w.r.alertmanager() {
		every = alertmanagerResend
		ended = alertmanagerMaxResolved
	}
	if every == 0 || now.Sub(w.reminded) < leastRepeat {
		return
	}

	from, to := w.reminded.UnixMicro(), now.UnixMicro()
	w.reminded = now
	active, over, _ := w.n.alerts(ended)
	for _, a := range active {
		if _, isHeld := w.held[a.ID]; isHeld || (w.r.after > 0 && !w.toldFiring[a.ID]) {
			continue
		}

		acked := a.Acked != nil && !w.r.alertmanager()
		if acked || !a.State.On() || w.changes[a.ID] != nil {
			continue
		}

		// A reminder is due if the alert's age has passed a multiple of the interval since the last check.
		us := every.Microseconds()
		isDue := (to-a.Since)/us > (from-a.Since)/us
		if !isDue || !w.r.match.Match(a.Group, a.Rule, a.Labels) {
			continue
		}
		w.queueState(a, now)
	}

	for _, a := range over {
		repeats := to-a.Since < alertmanagerResolvedFor.Microseconds() && w.r.sendsResolved()
		if w.changes[a.ID] == nil && repeats && w.r.match.Match(a.Group, a.Rule, a.Labels) {
			w.queueState(a, now)
		}
	}
}

// setLastReadings fills in the time of the last reading for the no-data changes in a list.
func (w *worker) setLastReadings(list []*change) {
	if !slices.ContainsFunc(list, func(n *change) bool { return n.To == alert.NoData }) {
		return
	}

	last := map[string]int64{}
	active, _, _ := w.n.alerts(0)
	for _, a := range active {
		last[a.ID] = a.Last
	}

	for _, n := range list {
		if n.To == alert.NoData {
			n.lastReading = last[n.ID]
		}
	}
}

// send sends one message from the queue. It reports whether another attempt should follow at once.
func (w *worker) send(ctx context.Context, now time.Time) (more bool, err error) {
	part := w.nextBatch()
	w.setLastReadings(part)
	afterOutage := !w.failingSince.IsZero() && now.Sub(w.failingSince) > missedFor
	m := w.n.writer(w.r, now).message(slices.Clone(part), afterOutage)

	attemptCtx := ctx
	if !w.r.publishes() { // for MQTT, the timeout applies to each acknowledgement; see openBroker
		var cancel context.CancelFunc
		attemptCtx, cancel = context.WithTimeout(ctx, w.timeout)
		defer cancel()
	}
	_, err = w.n.send(attemptCtx, w, m)
	if ctx.Err() != nil {
		return false, err
	}

	if w.shrink(part, err) {
		return true, nil
	}
	w.recordAttempt(time.Now(), err)
	if err != nil {
		for _, n := range part { // the message may have arrived despite the error
			cmp.Or(n.opens, n).mayBeSent = true
			w.toldFiring[n.ID] = w.toldFiring[n.ID] || n.To.On()
		}
		return false, err
	}

	// Take a token from the rate limit's bucket.
	if w.bucketFullAt.Before(now) {
		w.bucketFullAt = now
	}
	if w.r.isForPeople() {
		w.bucketFullAt = w.bucketFullAt.Add(refill)
	}
	w.paged = slices.ContainsFunc(part, (*change).pages)

	for _, n := range part {
		w.delivered(n)
	}
	if len(w.changes) > 0 {
		return true, nil
	}

	w.batchLimit = 0
	w.ackedAt = time.Time{}
	return false, w.ack(ctx, now)
}

// recordAttempt records the result of an attempt, and schedules the retry after a failure. It logs when a receiver starts
// failing, and when it recovers.
func (w *worker) recordAttempt(now time.Time, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()

	f, _ := errors.AsType[*service.Failure](err)
	throttled := f != nil && f.Status == http.StatusTooManyRequests && w.r.kind == "pagerduty"
	if !throttled {
		w.throttle = throttle{}
	}

	if err == nil {
		if !w.failingSince.IsZero() {
			w.n.logReceiver(slog.LevelInfo, w.doc.Name, "it takes messages again")
		}
		w.failingSince = time.Time{}
		w.retryAt = time.Time{}
		w.stuck = false
		w.status.Sent = w.status.Sent + 1
		w.status.LastSent = &now
		w.status.Error = ""
		return
	}

	w.status.Retries++
	w.status.Error = w.problem(err)
	if w.failingSince.IsZero() {
		w.failingSince = now
		w.backoff = routine.Backoff{First: firstRetryPause}
		w.n.logReceiver(slog.LevelWarn, w.doc.Name, w.status.Error+"; it is tried again, and nothing is lost")
	}

	// The message may have arrived, so give a slow receiver more time.
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, mqttclient.ErrNoAck) {
		w.timeout = min(2*w.timeout, maxTimeout)
	}
	if errors.Is(err, mqttclient.ErrPartial) {
		w.backoff.Reset()
	}

	refused := f != nil && f.Final && w.r.isForPeople()
	w.stuck = refused || now.Sub(w.failingSince) > holdFor
	switch {
	case throttled:
		w.retryAt = w.throttle.backOff(now, f.After)
	case f != nil && f.After > 0:
		w.retryAt = now.Add(f.After)
	case f != nil && f.Status == http.StatusTooManyRequests && !w.r.isForPeople():
		w.backoff.Max = maxRateLimitPause
		w.retryAt = now.Add(w.backoff.Next())
	case refused:
		w.retryAt = now.Add(refusedPause)
	default:
		w.backoff.Max = w.r.retryPauseLimit()
		w.retryAt = now.Add(w.backoff.Next())
	}
}

func (w *worker) isStuck() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.stuck
}

// ack advances the receiver's replicated cursor, from which the next leader continues. The cursor stays before held
// alerts and before forgotten devices whose topics are not cleared yet. All addresses of a receiver share it, so it
// follows the slowest one that is not stuck.
func (w *worker) ack(ctx context.Context, now time.Time) error {
	upTo := w.escalatedUpTo()
	if waiting := w.uncleared(); len(waiting) > 0 {
		upTo = min(upTo, waiting[0].Index-1)
	}

	w.mu.Lock()
	w.sentUpTo = upTo
	w.mu.Unlock()

	if w.lastEvent <= w.acked || now.Sub(w.ackedAt) < idleAck {
		return nil
	}

	for _, other := range w.n.listWorkers() {
		if other.doc.Name == w.doc.Name {
			other.mu.Lock()
			if !other.stuck {
				upTo = min(upTo, other.sentUpTo)
			}
			other.mu.Unlock()
		}
	}
	if upTo <= w.acked {
		return nil
	}

	err := w.n.opts.Ack(ctx, outbox.ReceiverCursor(w.doc.Name), upTo)
	if err == nil {
		w.acked = upTo
		w.ackedAt = now
	}
	return err
}
