package endpoint

import (
	"context"
	"hash/fnv"
	"strings"

	"signalbox/engine"
	"signalbox/internal/condition"
	"signalbox/sinks"
	"signalbox/sinks/commands"
	"signalbox/sinks/topics"
)

// This file connects the sink to package topics, for the tables that have a payload column. That package treats each
// URL as a topic, and defines commands and when they are stale or unsent. A sync is the resend that an operator
// requests with `signalbox sinks sync`.

// SetNode implements commands.Sender.
func (s *Sink) SetNode(node commands.Node) { s.Anew(func() { s.topics.Node = node }) }

// SetRows implements sinks.NewestKeeper.
func (s *Sink) SetRows(rows func(table string) engine.Changes) {
	s.Anew(func() { s.topics.Rows = rows })
}

// SetHistory implements sinks.HistoryReader.
func (s *Sink) SetHistory(store sinks.Historian) { s.Anew(func() { s.topics.SetHistory(store) }) }

// Dropped implements commands.Sender.
func (s *Sink) Dropped(table string) commands.Dropped { return s.topics.Dropped(table) }

// BeginTerm implements commands.Sender.
func (s *Sink) BeginTerm() {
	s.Anew(func() {
		s.topics.BeginTerm()
		s.outcomes = outcomes{}
		s.syncFailure.Store(nil)
	})
}

// Reconcile implements commands.Sender. Between writes, it sends the unsent commands that a sync has asked for.
func (s *Sink) Reconcile(ctx context.Context, hasAll func(table string) bool) error {
	err := s.Use(ctx, func() error { return s.topics.Running().Reconcile(ctx, hasAll) })
	if err == nil {
		s.syncFailure.Store(nil)
	} else {
		s.syncFailure.Store(&err)
	}
	return err
}

// Conditions implements condition.Source.
func (s *Sink) Conditions() []condition.Condition {
	list := append(s.topics.Conditions(), s.retractions.conditions(s.opt.Name)...)
	if err := s.syncFailure.Load(); err != nil {
		list = append(list, condition.New(condition.SinkAdvice, "", "Unsent commands wait for the endpoint %s: %v",
			s.opt.Name, *err))
	}
	return list
}

// writePayloads sends the rows of the tables with a payload column. Package topics decides which rows are sent, and
// treats each URL as a topic.
func (s *Sink) writePayloads(ctx context.Context, batches []sinks.Batch, upTo uint64) error {
	for _, group := range s.topics.ByDestination(batches) {
		var refused sinks.Refusals
		var err error
		if group[0].Resent {
			refused, err = s.topics.Resend(ctx, group, upTo)
		} else {
			refused, err = s.topics.Write(ctx, group)
		}
		if err != nil {
			return err
		}

		s.refused = append(s.refused, refused...)
	}
	return nil
}

// transport implements topics.Transport. All tables share one template, which is the endpoint's URL.
type transport struct{ *Sink }

// Options returns the zero value for a table that sends no payloads to this endpoint.
func (t transport) Options(table *sinks.Table) topics.Options {
	to := &table.Destinations
	if to.Endpoint.Name != t.opt.Name || to.Payload == "" {
		return topics.Options{}
	}
	return topics.Options{Template: commands.EndpointPrefix(t.opt.Name), Payload: to.Payload,
		IsCommand: to.IsEndpointCommand(), MaxAge: to.Endpoint.MaxAge, ReportsFirst: true}
}

// Parse returns a template whose topics are the prefix followed by the row's target.
func (t transport) Parse(prefix string) (topics.Template, error) {
	topicOf := func(b *sinks.Batch, i int) (string, error) {
		target, err := t.address.targetOf(b, i)
		return prefix + target, err
	}
	return topics.Template{Columns: t.address.columns, Topic: topicOf}, nil
}

func (transport) CanCoincide(a, b string) bool { return a == b }

// Connection is constant, because an endpoint has no retained messages to lose.
func (transport) Connection() uint64 { return 0 }

func (t transport) IsSettled(m *topics.Message) bool {
	isSettled, _ := t.outcomes.of(new(t.recordOf(m)))
	return isSettled
}

func (t transport) WasLeftWaiting(table, topic string) bool {
	if len(t.inherited) == 0 {
		return false
	}
	return t.inherited[sinks.Lane{Table: table, URL: digest(strings.TrimPrefix(topic, commands.EndpointPrefix(t.opt.Name)))}]
}

// Deliver sends the messages that have no outcome yet, and sets Refused on those that the endpoint has refused.
func (t transport) Deliver(ctx context.Context, list []topics.Message) error {
	records := make([]record, len(list))
	for i := range list {
		records[i] = t.recordOf(&list[i])
	}

	// A list has either the rows of a Write, or commands that Reconcile has looked up in memory or in the store for a
	// sync. A successful Write discards the outcomes of its own rows. Those of looked-up commands are discarded below.
	areLookedUp := len(list) > 0 && !list[0].IsWritten()
	if areLookedUp {
		t.outcomes.beginSyncAttempt()
		defer t.outcomes.endSyncAttempt()
	}
	if err := t.deliver(ctx, records); err != nil {
		return err
	}
	if t.isEarly { // the tracker must not take these rows for sent, because older ones still wait
		return sinks.InTable("", sinks.Waiting{})
	}

	for i := range list {
		_, refusal := t.outcomes.of(&records[i])
		list[i].Refused = refusal != nil
	}
	if areLookedUp {
		t.outcomes.forget(records)
		t.written = nil
	}
	return nil
}

func (t transport) recordOf(m *topics.Message) record {
	r := record{table: &m.Batch.Table, target: strings.TrimPrefix(m.Topic, commands.EndpointPrefix(t.opt.Name)),
		text: m.Payload, expires: m.Expires}
	r.lane = newLaneKey(m.Table, r.target, !m.IsWritten() || m.Batch.Resent)
	if m.IsWritten() {
		r.change = changeOf(m.Batch, m.Row)
		r.source = sinks.Refusal{Batch: m.Batch, Row: m.Row}
		return r
	}

	// The revision of a row that was looked up is not known, so its payload stands in for it.
	hash := fnv.New64a()
	_, _ = hash.Write(m.Payload) // never fails
	r.change = change{id: m.ID, index: hash.Sum64()}
	return r
}
