package mqtt

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"signalbox/engine/alert"
	"signalbox/internal/lists"
	"signalbox/internal/mqttclient"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// message is one publication of a Write.
type message struct {
	mqttclient.Message

	// inSeries marks a row that the next row on its topic does not supersede, such as a reading or a window.
	inSeries bool
	expires  int64 // µs, set by mqtt_max_age; 0 if the message never expires
	// erases marks the empty message that clears the state of a forgotten alert. It does not supersede the state before it,
	// so that subscribers see the alert end.
	erases bool

	batch  *sinks.Batch  // the batch of the row; nil for an alert
	source sinks.Refusal // the row or transition to report if the broker refuses the message; may be zero
	change string        // distinguishes equal payloads, as in ON, OFF, ON
}

// key identifies the message in Sink.acked, so that it is recognised when a Write is repeated.
func (m *message) key() string {
	return m.Owner + "\x00" + m.Topic + "\x00" + strconv.FormatBool(m.Retain) + m.change + string(m.Payload)
}

// isOptional reports whether m is a row in a series that changes no retained message. Such a row may be skipped.
func (m *message) isOptional() bool { return m.inSeries && !m.Retain }

// Write publishes and waits for every acknowledgement. When it is repeated after an error, it publishes what was not
// yet acknowledged, in the same order.
func (s *Sink) Write(ctx context.Context, batches []sinks.Batch, _ uint64) error {
	var refused sinks.Refusals
	err := s.Use(ctx, func() (err error) {
		s.overload.begin()
		defer func() { s.overload.end(err, ctx.Err() != nil) }()

		s.alertIndex = 0
		defer func() { s.yieldsToCommands = false }()
		groups := commandsFirst(s.topics.ByDestination(batches)) // alerts come first
		for i, group := range groups {
			s.yieldsToCommands = !slices.ContainsFunc(groups[i:], hasCommands)
			if last := &group[len(group)-1]; len(last.Alerts) > 0 && !last.Resent {
				s.alertIndex = last.Index
			}
			if err := s.writeGroup(ctx, group); err != nil {
				return s.attributeToTable(ctx, group[0].Table.Name, err)
			}
		}

		for _, own := range sinks.ByTable(batches) {
			s.forgetAcked(own[0].Table.Name)
		}
		refused = s.refused
		s.refused = nil
		return nil
	})
	if err != nil {
		return err
	}
	return refused.Err()
}

// forgetAcked removes the messages of one table from s.acked. Those of other tables stay, because a table that is held
// back is written again later.
func (s *Sink) forgetAcked(table string) {
	prefix := table + "\x00"
	maps.DeleteFunc(s.acked, func(key string, _ bool) bool { return strings.HasPrefix(key, prefix) })
}

// writeGroup publishes one of the groups of ByDestination.
func (s *Sink) writeGroup(ctx context.Context, group []sinks.Batch) error {
	if group[0].Table.Destinations.MQTTTopic != "" {
		refused, err := s.topics.Write(ctx, group)
		s.refused = append(s.refused, refused...)
		return err
	}
	list, err := s.messages(group)
	if err != nil {
		return err
	}
	return s.deliver(ctx, list)
}

// attributeToTable attributes an error to a table if the broker still accepts connections, because an MQTT 3.1.1 broker
// refuses a forbidden topic by closing the connection. An error in writing alerts is attributed only if the same
// message fails each time.
func (s *Sink) attributeToTable(ctx context.Context, table string, err error) error {
	if _, isAttributed := sinks.FailedTable(err); isAttributed { // to commands that have overtaken the table
		return err
	}
	if (table == sinks.Alerts && !errors.Is(err, mqttclient.ErrEachTime)) || ctx.Err() != nil {
		return err
	}
	if _, down := s.connect(ctx); down != nil {
		return err
	}

	if f, ok := errors.AsType[*mqttclient.Failure](err); ok && f.Owner != sinks.Alerts {
		table = f.Owner
	}
	s.publisher.ShrinkWindow()
	return sinks.InTable(table, err)
}

// Remind publishes the retained states of alerts again, as their last transitions did. The previous state is no longer
// known, so "from" equals "state".
func (s *Sink) Remind(ctx context.Context, states []alert.Active) error {
	var list []message
	for i := range states {
		a := &states[i]
		t := alert.Transition{ID: a.ID, Episode: a.Episode, Seq: a.Seq, Group: a.Group, Rule: a.Rule,
			From: a.State, To: a.State, At: a.Since, Value: a.Value, Labels: a.Labels, Annotations: a.Annotations,
			Incident: &alert.Incident{Extremes: a.Extremes}}
		if !s.isPublished(&t) {
			continue
		}
		list = append(list, s.alertMessage("state", &t, row.Alert(&t)))
	}

	err := s.Use(ctx, func() error {
		err := s.deliver(ctx, list)
		// The broker may lose these states again, so they must not count as already published.
		for i := range list {
			delete(s.acked, list[i].key())
		}
		if errors.Is(err, mqttclient.ErrEachTime) {
			return nil // The Write of that state has reported the error, and commands must not wait for a reminder.
		}

		// Read one of the states back. This runs in the background, so that alerts do not wait for it.
		shown := slices.IndexFunc(list, func(m message) bool { return m.Done })
		if err != nil || shown < 0 {
			return err
		}
		c, err := s.connect(ctx)
		if err == nil && !s.verifying.Swap(true) {
			go s.verifyRetained(c, list[shown].Topic)
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("mqtt: remind of %d alerts: %w", len(list), err)
	}
	return nil
}

// Missing returns a warning if alerts may not reach subscribers, or "".
func (s *Sink) Missing() string {
	if why := s.missing.Load(); why != nil {
		return *why
	}
	return ""
}

// verifyRetained checks that the broker retains a state that it has acknowledged, and sets the result of Missing. An
// MQTT 3.1.1 broker has no way to refuse a message: some close the connection, and others acknowledge the message and
// drop it.
func (s *Sink) verifyRetained(c *mqttclient.Conn, topic string) {
	defer s.verifying.Store(false)
	switch found, err := c.Retained(context.Background(), s.opt.AckTimeout, topic); {
	case found[topic]:
		s.missing.Store(nil)
	case err == nil:
		// Only a successful subscription proves anything. A user who may not subscribe cannot check.
		s.missing.Store(new(fmt.Sprintf("the broker acknowledged %s and does not show it: let this user write to %s/#, "+
			"and read it, so that this can be checked", topic, s.opt.Prefix)))
	}
}

// deliver publishes the messages that are not yet acknowledged, and records the outcomes. Rows yield to alerts, and
// optional rows are skipped under overload.
func (s *Sink) deliver(ctx context.Context, list []message) error {
	if len(list) == 0 {
		return nil
	}
	if _, err := s.connect(ctx); err != nil {
		return err
	}

	// The list has either rows or alerts, and only rows have a batch.
	var pace mqttclient.Pace
	if list[0].batch != nil {
		pace = mqttclient.Pace{Adaptive: true, Yield: func() error { return s.yield(ctx) }, Admit: func(i int) bool {
			m := &list[i]
			if m.isOptional() && !s.overload.admit(m.batch) {
				return false
			}
			s.flood.count(m)
			return true
		}}
	}

	sent := lists.Map(list, func(m message) mqttclient.Message { return m.Message })
	err := s.publisher.Publish(ctx, sent, pace)
	for i := range list {
		list[i].Message = sent[i]
		// A transition has several messages, but its refusal is reported only once.
		isReported := i > 0 && list[i-1].Refused != nil && list[i-1].source == list[i].source
		s.recordOutcome(&list[i], isReported)
	}
	return err
}

// recordOutcome remembers what became of a message, so that a repeated Write neither sends nor reports it again.
func (s *Sink) recordOutcome(m *message, isReported bool) {
	if m.Retain {
		delete(s.lost.byTopic, m.Topic)
	}
	if !m.Done && m.Refused == nil {
		return
	}

	if len(s.acked) >= maxAcked {
		clear(s.acked)
	}
	s.acked[m.key()] = true
	if m.Refused != nil && m.source.Batch != nil && !isReported {
		s.refused = append(s.refused, sinks.Refusal{Batch: m.source.Batch, Row: m.source.Row, Err: m.Refused})
	}
}

// messages turns batches into publications, in order. Of several retained messages for one topic, only the newest is
// retained, and the others are left out unless they are in a series. Repeating old transitions therefore never shows an
// old state as the newest.
func (s *Sink) messages(batches []sinks.Batch) ([]message, error) {
	var all []message
	for i := range batches {
		b := &batches[i]
		if err := row.Check(b); err != nil {
			return nil, err
		}
		for j := range b.Alerts {
			if !s.isPublished(&b.Alerts[j]) {
				continue
			}
			all = append(all, s.alertMessages(b, j)...)
		}
	}

	all = append(all, s.rowMessages(batches)...)

	newest := make(map[string]int, len(all))
	for i := range all {
		if all[i].Retain && !all[i].erases {
			newest[all[i].Topic] = i
		}
	}

	list := all[:0]
	for i, m := range all {
		replaced := m.Retain && newest[m.Topic] > i
		if replaced && !m.inSeries {
			continue
		}

		m.Retain = m.Retain && !replaced
		if m.isOptional() && s.onlyRetained(m.batch) {
			continue
		}
		m.Done = s.acked[m.key()]
		list = append(list, m)
	}
	return list, nil
}

// isPublished reports whether a transition is published. A subscriber to the state topic that has seen firing or
// no-data also sees the transition that ends it.
func (s *Sink) isPublished(a *alert.Transition) bool {
	return a.To.On() || a.From.On() || a.To == alert.Resolved || a.Erases()
}

// alertMessages returns the messages for transition i of a batch.
func (s *Sink) alertMessages(b *sinks.Batch, i int) (list []message) {
	a := &b.Alerts[i]
	payload := row.Alert(a)
	switch {
	case a.Erases():
		list = []message{s.alertMessage("state", a, nil)}
		list[0].erases = true
		list[0].change = strconv.FormatUint(a.Seq, 10)
	case a.Historical:
		list = []message{s.alertMessage("history", a, payload)}
	default:
		list = []message{s.alertMessage("state", a, payload), s.alertMessage("event", a, payload)}
	}

	// A historical transition may end an episode that was published as firing before a restore. The retained state must
	// then end too.
	if s.topics.Node.EndsLostEpisode(a) {
		state := *a
		state.Historical = false
		list = append(list, s.alertMessage("state", a, row.Alert(&state)))
	}

	for k := range list {
		list[k].source = sinks.Refusal{Batch: b, Row: i}
	}
	return list
}

// alertMessage returns the message for a transition on its "state", "event" or "history" topic. States need no
// ConfirmLarge, because verifyRetained reads them back.
func (s *Sink) alertMessage(kind string, a *alert.Transition, payload []byte) message {
	return message{Topic: topicOf(s.opt.Prefix, kind, a.Group, a.Rule, a.ID),
		Payload: payload, Retain: kind == "state", Owner: sinks.Alerts, ConfirmLarge: kind != "state"}
}
