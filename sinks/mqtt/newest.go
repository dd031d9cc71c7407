package mqtt

import (
	"cmp"
	"maps"
	"slices"

	"signalbox/engine"
	"signalbox/sinks"
	"signalbox/sinks/row"
	"signalbox/sinks/topics"
)

// This file decides which row is retained on each PREFIX/table/… topic: the one with the latest event time. A topic is
// vacated when that row is deleted, and then gets the newest remaining row. Package topics does the same for tables
// with mqtt_topic.

// retainedRows records which row of a table is retained on each topic. It is valid for one connection only: once that
// has ended, a write may have failed, or another leader may have published.
type retainedRows struct {
	connection uint64 // see Sink.Connection
	time       string // the column that orders the rows
	byTopic    map[string]retainedRow
}

type retainedRow struct {
	id   [16]byte
	time int64
}

// SetRows implements sinks.NewestKeeper.
func (s *Sink) SetRows(rows func(table string) engine.Changes) {
	s.Anew(func() { s.topics.Rows = rows })
}

// hasRowPerTopic reports whether a table holds current values, so that it has one row for each topic.
func hasRowPerTopic(t *sinks.Table) bool { return len(t.Key) > 0 && len(t.Key) == len(t.Entity) }

// timeColumn names the event time column of a table that has several rows per topic. If it returns "", the row that
// changed last counts as the newest.
func timeColumn(t *sinks.Table) string {
	if hasRowPerTopic(t) {
		return ""
	}
	return cmp.Or(t.Time, t.EventTime.Column)
}

// eventTime returns the event time of row i. If the row has none, it returns the smallest time and false.
func eventTime(b *sinks.Batch, i int) (time int64, known bool) {
	return topics.TimeIn(b, timeColumn(&b.Table), i)
}

// rowMessages returns the messages for the rows of one table in order, followed by the messages that replace deleted
// retained rows. A row is retained unless its topic has a newer one.
func (s *Sink) rowMessages(batches []sinks.Batch) (list []message) {
	if len(batches) == 0 || !sinks.Takes(s, batches[0].Table.Name) {
		return nil
	}

	vacated := map[string]bool{} // topics whose newest row is deleted
	for i := range batches {
		b := &batches[i]
		shown := s.retainedOf(b)
		for j := range b.IDs {
			topic := topicOf(s.opt.Prefix, entityLevels(b, j)...)
			time, known := eventTime(b, j)
			was, has := shown[topic]
			older := has && was.id != b.IDs[j] && time < was.time

			switch {
			case row.Deleted(b, j):
				if !older || !known {
					vacated[topic] = true
				}
			case older && b.Backfill && b.Revisions[j] <= 1:
				// Skip the backfilled history of a new table. No subscriber has an earlier version of it to correct.
			case older && s.onlyRetained(b):
				// The settings exclude rows that change no retained message.
			case older:
				list = append(list, rowMessage(topic, b, j, false))
			default:
				delete(vacated, topic)
				list = append(list, rowMessage(topic, b, j, true))
				if shown != nil {
					shown[topic] = retainedRow{b.IDs[j], time}
				}
			}
		}
	}

	return append(list, s.replaceDeleted(&batches[len(batches)-1], vacated)...)
}

func rowMessage(topic string, b *sinks.Batch, i int, retained bool) message {
	return message{
		Topic: topic, Payload: rowPayload(b, i), Retain: retained, Owner: b.Table.Name,
		ConfirmLarge: true,
		batch:        b,
		source:       sinks.Refusal{Batch: b, Row: i},
		inSeries:     !hasRowPerTopic(&b.Table)}
}

// replaceDeleted returns a retained message for each topic whose newest row was deleted. The message has the newest
// remaining row, or clears the topic if there is none.
func (s *Sink) replaceDeleted(last *sinks.Batch, vacated map[string]bool) (list []message) {
	if len(vacated) == 0 {
		return nil
	}

	shown := s.retainedOf(last)
	recent, newest := s.newestRows(last)
	for _, topic := range slices.Sorted(maps.Keys(vacated)) {
		m := message{Topic: topic, Retain: true, Owner: last.Table.Name, batch: last}
		delete(shown, topic)
		if i, found := newest[topic]; found {
			m.Payload = rowPayload(recent, i)
			time, _ := eventTime(recent, i)
			shown[topic] = retainedRow{recent.IDs[i], time}
		}
		list = append(list, m)
	}
	return list
}

// retainedOf returns the retained row of each topic of a batch's table, or nil if the table has no timeColumn. If the
// record is missing or outdated, retainedOf rebuilds it from the table's recent rows.
func (s *Sink) retainedOf(b *sinks.Batch) map[string]retainedRow {
	column := timeColumn(&b.Table)
	shown := s.retained[b.Table.Name]
	if column == "" {
		return nil
	}

	if shown == nil || shown.connection != s.Connection() || shown.time != column {
		shown = &retainedRows{s.Connection(), column, map[string]retainedRow{}}
		s.retained[b.Table.Name] = shown
		recent, newest := s.newestRows(b)
		for topic, i := range newest {
			time, _ := eventTime(recent, i)
			shown.byTopic[topic] = retainedRow{recent.IDs[i], time}
		}
	}
	return shown.byTopic
}

// newestRows returns the recent rows of a batch's table, and the index of the newest row for each topic.
func (s *Sink) newestRows(of *sinks.Batch) (*sinks.Batch, map[string]int) {
	if s.topics.Rows == nil || timeColumn(&of.Table) == "" {
		return nil, nil
	}
	return s.newestIn(of, s.topics.Rows(of.Table.Name))
}

// newestIn wraps rows in a batch with the table and log index of another, and finds the newest row for each topic.
func (s *Sink) newestIn(of *sinks.Batch, rows engine.Changes) (*sinks.Batch, map[string]int) {
	b := &sinks.Batch{Index: of.Index, Table: of.Table, Rows: rows.Rows, Revisions: rows.Revisions}
	for _, id := range rows.IDs {
		b.IDs = append(b.IDs, id)
	}

	newest := map[string]int{}
	times := make([]int64, len(b.IDs))
	for i := range b.IDs {
		topic := topicOf(s.opt.Prefix, entityLevels(b, i)...)
		times[i], _ = eventTime(b, i)
		if other, has := newest[topic]; !has || times[i] >= times[other] {
			newest[topic] = i
		}
	}
	return b, newest
}
