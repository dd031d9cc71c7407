package kafka

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kgo"

	"signalbox/edge/source"
	"signalbox/edge/source/registry"
)

// poll waits up to probeEvery for records, and queues them.
func (s *session) poll(ctx context.Context, c *kgo.Client) {
	defer c.AllowRebalance()
	wait, cancel := context.WithTimeout(ctx, probeEvery)
	defer cancel()

	c.PollRecords(wait, maxRecords).EachPartition(func(f kgo.FetchTopicPartition) {
		if errors.As(f.Err, new(*kgo.ErrGroupSession)) {
			s.leftGroup(s.explainGroupError(f.Err))
		} else if f.Topic != "" && f.Partition >= 0 {
			s.fetched(&f)
		}
	})

	// Pause the partitions whose records wait for the schema registry, and resume the others.
	paused := map[string][]int32{}
	for _, p := range s.partitions() {
		if len(p.held) > 0 && !s.queue(ctx, p) {
			paused[p.topic] = append(paused[p.topic], p.number)
		}
	}
	if before := c.PauseFetchPartitions(nil); len(before)+len(paused) > 0 {
		c.ResumeFetchPartitions(before)
		c.PauseFetchPartitions(paused)
	}
}

// fetched adds the records of a fetch to the partition's held records, and updates its state.
func (s *session) fetched(f *kgo.FetchTopicPartition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.group != "" && len(f.Records) == 0 && s.parts[partName(f.Topic, f.Partition)] == nil {
		return // This is an error of a partition that another member reads.
	}

	p := s.partition(f.Topic, f.Partition)
	if n := len(f.Records); n > 0 && f.Records[n-1].Offset+1 < f.LastStableOffset {
		s.saturated = true
	}

	p.unreadable = f.Err
	if errors.As(f.Err, new(*kgo.ErrDataLoss)) { // The library continues by itself.
		s.Gap("truncated")
	}
	if len(f.Records) > 0 && len(p.held) == 0 {
		s.skipExpired(p, min(f.LogStartOffset, f.Records[0].Offset))
	}

	p.held = append(p.held, f.Records...)
	p.end = max(p.end, f.HighWatermark)
	p.stalled = 0
	s.report(p)
}

// queue moves the held records of a partition to the queue. It reports false if some have to wait for the schema
// registry.
func (s *session) queue(ctx context.Context, p *partition) bool {
	msgs := make([]source.Message, 0, len(p.held))
	var err error
	n := 0
	for ; n < len(p.held); n++ {
		r := p.held[n]
		if r.Value == nil || r.Attrs.IsControl() { // A nil value is a tombstone in a compacted topic.
			continue
		}
		m := message(p, r)
		if err = s.applySchemas(ctx, &m); err != nil {
			break
		}
		m.Topic = s.cfg.Message(r.Topic, m.Key)
		msgs = append(msgs, m)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if p.released { // The partition was handed over in the meantime.
		return true
	}

	s.Add(msgs...)
	if n > 0 {
		p.next = p.held[n-1].Offset + 1
	}
	p.held = p.held[n:]
	p.unreadable = err
	if err == nil {
		p.held = nil
	}
	s.report(p)
	return err == nil
}

func message(p *partition, r *kgo.Record) source.Message {
	m := source.Message{Payload: r.Value, Key: string(r.Key), Part: p.name, Mark: r.Offset}
	if r.Timestamp.UnixMilli() > 0 {
		m.Sent = r.Timestamp.UnixNano()
		m.SentByProducer = r.Attrs.TimestampType() == 0 // CreateTime
	}

	if len(r.Headers) > 0 {
		m.Headers = make(map[string]string, len(r.Headers))
	}
	for _, h := range r.Headers {
		m.Headers[h.Key] = string(h.Value)
	}
	return m
}

// applySchemas decodes the value and key of a message with the schema registry. An error means that it must be tried
// again later. A value that can never be decoded sets m.Invalid instead.
func (s *Source) applySchemas(ctx context.Context, m *source.Message) error {
	if s.registry == nil {
		return nil
	}
	text, err := s.registry.JSON(ctx, m.Payload)
	if errors.Is(err, registry.ErrUnavailable) {
		return err
	}

	m.Invalid = err
	if err == nil {
		m.Payload = text
	}
	m.Key, err = s.registry.Key(ctx, m.Key)
	return err
}
