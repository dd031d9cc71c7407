// Package kafka reads topics of Apache Kafka as a member of a consumer group.
//
// It promises that no record is missing, and that none comes twice as long as
// the partition stays with its agent: the agent's own position counts, and the
// offset that is committed to the group is for others. It refuses to know what
// records mean.
package kafka

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"signalbox/edge/source"
)

const (
	maxRecords   = 5000             // of one poll
	maxFetch     = 16 << 20         // bytes of one fetch
	leaveTimeout = 10 * time.Second // for what the agent has in its hands, when another member takes the partition
	lookBack     = 100              // records of each partition, for somebody who only looks
)

// Source reads topics.
type Source struct {
	*source.Queue
	cfg   source.Config
	env   source.Env
	at    *url.URL
	group string // "" = none

	mu        sync.Mutex
	positions map[string]int64 // by part, the next offset
	client    *kgo.Client      // nil = none
}

// Open makes the source of url: kafka://HOST:PORT, or kafkas:// for TLS.
func Open(cfg source.Config, env source.Env) (source.Source, error) {
	at, err := cfg.Parse()
	if err != nil {
		return nil, err
	}
	if len(cfg.Topics) == 0 && !env.Look {
		return nil, errors.New("topics is empty: name what to read there. signalbox discover " + cfg.Called() + " finds out")
	}
	s := &Source{Queue: source.NewQueue(cfg.Called()), cfg: cfg, env: env, at: at, positions: map[string]int64{}}
	if !env.Look {
		if s.group = cfg.Group; s.group == "" {
			s.group = "signalbox-" + env.Agent
		}
	}
	for part, text := range env.Positions {
		if s.positions[part], err = strconv.ParseInt(text, 10, 64); err != nil {
			return nil, fmt.Errorf("the position of %s is damaged: %w", part, err)
		}
	}
	return s, nil
}

// Run implements source.Source.
func (s *Source) Run(ctx context.Context) error { return s.Keep(ctx, s.env.Log, s.consume) }

func (s *Source) consume(ctx context.Context) error {
	if err := s.Settled(ctx); err != nil { // of an earlier client: the position is behind it
		return nil
	}
	options, err := s.options()
	if err != nil {
		return errors.Join(source.ErrNever, err)
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		return errors.Join(source.ErrNever, err)
	}
	defer s.leave(client)
	s.setClient(client)
	if err := s.find(ctx, client); err != nil {
		return err
	}
	s.Up()
	for {
		select { // a rebalance is possible meanwhile, so nothing is between the server and the queue
		case <-s.Room():
		case <-ctx.Done():
			return nil
		}
		fetches := client.PollRecords(ctx, maxRecords)
		if err := fetches.Err0(); ctx.Err() != nil || errors.Is(err, kgo.ErrClientClosed) {
			return err
		}
		fetches.EachError(func(topic string, partition int32, err error) {
			s.env.Log.Warn("a partition cannot be read now", "source", s.Name, "topic", topic, "partition", partition, "error", err)
		})
		if msgs := s.messages(fetches); len(msgs) > 0 {
			s.Add(msgs...)
		}
		client.AllowRebalance()
	}
}

func (s *Source) setClient(c *kgo.Client) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.client = c
}

func (s *Source) leaving() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.client == nil
}

// leave commits what is on the disk. Without a Close the client would keep its partitions and read nothing.
func (s *Source) leave(c *kgo.Client) {
	s.Drop(func(*source.Message) bool { return true })
	if s.group != "" {
		ctx, cancel := context.WithTimeout(context.Background(), leaveTimeout)
		defer cancel()
		_ = c.CommitMarkedOffsets(ctx) // the agent knows its position by itself
	}
	s.setClient(nil)
	c.CloseAllowingRebalance()
}

// find waits for topics that are not there yet, and says which: the client would wait without a word.
func (s *Source) find(ctx context.Context, c *kgo.Client) error {
	topics, err := kadm.NewClient(c).ListTopics(ctx)
	if err != nil {
		return err
	}
	names := topics.Names()
	for _, t := range s.cfg.Topics {
		if !slices.Contains(names, t) {
			return fmt.Errorf("there is no topic %s; there are: %s", t, strings.Join(names[:min(10, len(names))], ", "))
		}
	}
	if len(s.cfg.Topics) == 0 {
		c.AddConsumeTopics(names...)
	}
	return nil
}

func (s *Source) messages(fetches kgo.Fetches) []source.Message {
	msgs := make([]source.Message, 0, fetches.NumRecords())
	fetches.EachRecord(func(r *kgo.Record) {
		if r.Value == nil { // a deletion in a compacted topic
			return
		}
		m := source.Message{Topic: s.cfg.Message(r.Topic, string(r.Key)), Payload: r.Value, Mark: r}
		m.Key, m.Headers, m.SentByProducer = string(r.Key), headers(r), r.Attrs.TimestampType() == 0
		if r.Timestamp.UnixMilli() > 0 {
			m.Sent = r.Timestamp.UnixNano()
		}
		msgs = append(msgs, m)
	})
	return msgs
}

func headers(r *kgo.Record) map[string]string {
	if len(r.Headers) == 0 {
		return nil
	}
	out := make(map[string]string, len(r.Headers))
	for _, h := range r.Headers {
		out[h.Key] = string(h.Value)
	}
	return out
}

func (s *Source) part(topic string, partition int32) string {
	return s.group + "/" + topic + "/" + strconv.Itoa(int(partition))
}

// last returns the last record of each partition.
func last(msgs []source.Message) []*kgo.Record {
	out := map[string]map[int32]*kgo.Record{}
	var all []*kgo.Record
	for _, m := range msgs {
		r := m.Mark.(*kgo.Record)
		if out[r.Topic] == nil {
			out[r.Topic] = map[int32]*kgo.Record{}
		}
		out[r.Topic][r.Partition] = r
	}
	for _, parts := range out {
		all = slices.AppendSeq(all, maps.Values(parts))
	}
	return all
}

// Positions implements source.Source.
func (s *Source) Positions(msgs []source.Message) (out []source.Position) {
	for _, r := range last(msgs) {
		out = append(out, source.Position{Source: s.Name, Part: s.part(r.Topic, r.Partition), At: strconv.FormatInt(r.Offset+1, 10)})
	}
	return out
}

// Ack implements source.Source. The client commits what is marked once a second.
func (s *Source) Ack(msgs []source.Message) {
	records := last(msgs)
	s.mu.Lock()
	for _, r := range records {
		s.positions[s.part(r.Topic, r.Partition)] = r.Offset + 1
	}
	client := s.client
	s.mu.Unlock()
	if client != nil && s.group != "" {
		client.MarkCommitRecords(records...)
	}
	s.Queue.Ack(msgs)
}

func (s *Source) brokers() (out []string) {
	for _, b := range strings.Split(s.at.Host, ",") {
		if _, _, err := net.SplitHostPort(b); err != nil {
			b = net.JoinHostPort(b, "9092")
		}
		out = append(out, b)
	}
	return out
}
