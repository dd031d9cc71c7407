package kafka

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"signalbox/sinks"
	"signalbox/sinks/row"
)

// timeHeader names the header with the time of the log entry in microseconds. That time never decreases. Of two records
// with the same key, the one with the higher time is newer. If the times are equal, the later record is newer.
const timeHeader = "time"

// ClusterHeader names the header with the ID of the cluster that wrote the record, as its status shows it.
const ClusterHeader = "cluster"

// maxTopic is Kafka's limit for the length of a topic name, in bytes.
const maxTopic = 249

// topicTables maps each topic to the name of the table whose rows it carries.
type topicTables map[string]string

// Prepare creates the missing topics. It ignores a failure of the alert topic, which the first alert will report.
func (s *Sink) Prepare(ctx context.Context, tables []sinks.Table) error {
	topics := topicTables{s.alertTopic(false): sinks.Alerts}
	for _, t := range tables {
		if sinks.TakesTable(s, &t) {
			topics[s.Locate(t)] = t.Name
		}
	}

	err := s.withClient(ctx, topics, func() error { return nil })
	if table, ok := sinks.FailedTable(err); err == nil || (ok && table == sinks.Alerts) {
		return nil
	}
	return fmt.Errorf("kafka: %w", err)
}

// Write sends all changes in one transaction, unless transactions are turned off.
func (s *Sink) Write(ctx context.Context, batches []sinks.Batch, _ uint64) error {
	var all []*kgo.Record
	topics := topicTables{}
	for _, group := range sinks.ByTable(batches) {
		records, err := s.records(group)
		if err != nil {
			return err
		}
		for _, r := range records {
			topics[r.Topic] = group[0].Table.Name
		}
		all = append(all, records...)
	}

	if len(all) == 0 {
		return ctx.Err()
	}
	return s.withClient(ctx, topics, func() error { return s.send(ctx, all, topics) })
}

// send produces the records and commits them. It attributes the first failure to a row, to a table or to the
// connection.
func (s *Sink) send(ctx context.Context, records []*kgo.Record, topics topicTables) error {
	end := func(context.Context, kgo.TransactionEndTry) error { return nil }
	if !s.opt.NoTransactions {
		if err := s.client.BeginTransaction(); err != nil {
			return fmt.Errorf("begin a transaction (for brokers without them, set kafka.transactions: false): %w", err)
		}
		end = s.client.EndTransaction
	}

	for _, r := range s.client.ProduceSync(ctx, records...) {
		if r.Err == nil {
			continue
		}

		err := classify(fmt.Errorf("topic %s, key %s: %w", r.Record.Topic, r.Record.Key, r.Err))
		// Abort only if a row is to blame. Otherwise this client may have no connection, and the next client aborts the
		// transaction.
		if errors.Is(err, sinks.ErrPermanent) {
			err = errors.Join(err, end(ctx, kgo.TryAbort))
		} else if isAny(err, topicErrors...) && s.client.Ping(ctx) == nil {
			err = sinks.InTable(topics[r.Record.Topic], err)
		}
		return err
	}

	if err := end(ctx, kgo.TryCommit); err != nil {
		return fmt.Errorf("commit: %w", err)
	}
	return nil
}

// classify wraps sinks.ErrPermanent around an error that a single row causes, because no retry can fix it.
func classify(err error) error {
	if isAny(err, kerr.MessageTooLarge, kerr.RecordListTooLarge, kerr.InvalidRecord) {
		return fmt.Errorf("%w: %w", sinks.ErrPermanent, err)
	}
	return err
}

// topicErrors are the errors that concern only one topic, provided that the cluster is reachable.
var topicErrors = []error{
	kerr.TopicAuthorizationFailed, kerr.InvalidTopicException, kerr.UnknownTopicOrPartition, kerr.UnknownTopicID,
	kerr.NotEnoughReplicas, kerr.NotEnoughReplicasAfterAppend, kerr.LeaderNotAvailable, kerr.InvalidTimestamp,
	kerr.PolicyViolation, kgo.ErrRecordTimeout,
}

func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

// ensureTopics creates the missing topics, with the brokers' default partitions and replicas. It first checks whether a topic
// exists, because many clusters allow a program to write, but not to create topics.
func (s *Sink) ensureTopics(ctx context.Context, topics topicTables) error {
	// The reverse order puts the alert topic after the tables' default topics, because Prepare ignores its failure.
	for _, topic := range slices.Backward(slices.Sorted(maps.Keys(topics))) {
		if s.topics[topic] {
			continue
		}

		refusal, err := s.createTopic(ctx, topic)
		if errors.Is(refusal, sinks.ErrMismatch) {
			return sinks.InTable(topics[topic], refusal)
		}
		if refusal != nil {
			return sinks.InTable(topics[topic], fmt.Errorf("create topic %s, or let somebody else create it: %w", topic, refusal))
		}
		if err != nil {
			return fmt.Errorf("topic %s: %w", topic, err)
		}

		s.topics[topic] = true
	}
	return nil
}

// createTopic creates a topic unless it exists. It returns a problem with this one topic as refusal, and any other
// error as err.
func (s *Sink) createTopic(ctx context.Context, topic string) (refusal, err error) {
	admin := kadm.NewClient(s.client)
	found, err := admin.ListTopics(ctx, topic)
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		return err, nil
	}
	if err != nil || found.Has(topic) {
		return nil, err
	}

	if s.opt.NoTopicCreation {
		return missingTopic(topic), nil
	}
	const brokerDefault = -1 // for the number of partitions and the replication factor
	made, err := admin.CreateTopics(ctx, brokerDefault, brokerDefault, nil, topic)
	if t := made[topic]; t.Err != nil && !errors.Is(t.Err, kerr.TopicAlreadyExists) {
		return fmt.Errorf("%w %s", t.Err, t.ErrMessage), nil
	} else if err == nil && t.Err == nil {
		s.created.Store(topic, time.Now())
	}
	return nil, err
}

// records turns batches into records, in order.
func (s *Sink) records(batches []sinks.Batch) ([]*kgo.Record, error) {
	var out []*kgo.Record
	for i := range batches {
		b := &batches[i]
		if err := row.Check(b); err != nil {
			return nil, err
		}

		header := []kgo.RecordHeader{{Key: timeHeader, Value: strconv.AppendInt(nil, b.Time, 10)},
			{Key: ClusterHeader, Value: []byte(s.cluster)}}
		for j := range b.Alerts {
			a := &b.Alerts[j]
			out = append(out, &kgo.Record{Topic: s.alertTopic(a.Historical), Key: []byte(a.ID), Value: row.Alert(a), Headers: header})
		}

		if b.Rows == nil || !sinks.TakesTable(s, &b.Table) {
			continue
		}
		if b.Table.Destinations.KafkaTopic != "" {
			out = appendDeclared(out, b, header)
			continue
		}

		topic := s.tableTopic(b.Table.Name)
		names := row.Names(b.Rows.Schema)
		for j := range b.Rows.Len {
			r := &kgo.Record{Topic: topic, Key: fmt.Appendf(nil, "%x", b.IDs[j]), Headers: header}
			if !row.Deleted(b, j) {
				r.Value = row.JSON(nil, b, j, names)
			}
			out = append(out, r)
		}
	}
	return out, nil
}

func (s *Sink) alertTopic(historical bool) string {
	if historical {
		return s.opt.Prefix + ".alerts.history"
	}
	return s.opt.Prefix + ".alerts"
}

func (s *Sink) tableTopic(table string) string {
	prefix := s.opt.Prefix + ".table."
	return prefix + row.Plain(table, maxTopic-len(prefix))
}
