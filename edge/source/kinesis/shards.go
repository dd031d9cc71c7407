package kinesis

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kinesis"
	"github.com/aws/aws-sdk-go-v2/service/kinesis/types"

	"signalbox/edge/source"
)

// A shard answers five reads a second, for all its readers together.
const (
	pause     = time.Second            // between two reads of a shard
	behind    = 250 * time.Millisecond // the same, while there is more
	refused   = 2 * time.Second        // after other readers have used up what a shard gives
	lookAgain = 30 * time.Second       // for shards that somebody made
	atOnce    = 2000                   // records of one read
	lookBack  = 10 * time.Minute       // for somebody who only looks
)

// stream reads the shards of a stream: each as soon as its parents have ended.
func (s *Source) stream(ctx context.Context, name string) error {
	ctx, stop := context.WithCancel(ctx)
	running, done := map[string]bool{}, map[string]bool{}
	type end struct {
		part string
		err  error
	}
	ended := make(chan end)
	defer func() {
		stop()
		for range len(running) {
			<-ended
		}
	}()
	for {
		shards, err := s.shards(ctx, name)
		if err != nil {
			return err
		}
		s.Up()
		known := map[string]bool{}
		for _, x := range shards {
			known[part(name, x.ShardId)] = true
		}
		s.mu.Lock()
		s.gone(name, known)
		s.mu.Unlock()
		waits := func(parent *string) bool { p := part(name, parent); return parent != nil && known[p] && !done[p] }
		for _, x := range shards {
			p := part(name, x.ShardId)
			if running[p] || done[p] || waits(x.ParentShardId) || waits(x.AdjacentParentShardId) {
				continue
			}
			running[p] = true
			go func() { ended <- end{p, s.shard(ctx, name, x.ShardId)} }()
		}
		select {
		case e := <-ended:
			delete(running, e.part)
			if done[e.part] = true; e.err != nil {
				return e.err
			}
		case <-time.After(lookAgain):
		case <-ctx.Done():
			return nil
		}
	}
}

func (s *Source) shards(ctx context.Context, name string) (out []types.Shard, err error) {
	in := &kinesis.ListShardsInput{StreamName: &name}
	for {
		list, err := s.client.ListShards(ctx, in)
		if err != nil {
			return nil, fmt.Errorf("stream %s: %w", name, err)
		}
		if out = append(out, list.Shards...); list.NextToken == nil {
			return out, nil
		}
		in = &kinesis.ListShardsInput{NextToken: list.NextToken}
	}
}

// shard reads until the shard has ended.
func (s *Source) shard(ctx context.Context, stream string, id *string) error {
	p := part(stream, id)
	at, err := s.iterator(ctx, stream, id)
	for err == nil && at != nil {
		var out *kinesis.GetRecordsOutput
		out, err = s.client.GetRecords(ctx, &kinesis.GetRecordsInput{ShardIterator: at, Limit: aws.Int32(atOnce)})
		wait := pause
		switch {
		case errors.As(err, new(*types.ExpiredIteratorException)):
			at, err = s.iterator(ctx, stream, id)
			continue
		case errors.As(err, new(*types.ProvisionedThroughputExceededException)):
			wait, err = refused, nil
		case err != nil:
			return err
		default:
			if err := s.put(ctx, stream, p, out.Records); err != nil {
				return nil
			}
			if at = out.NextShardIterator; aws.ToInt64(out.MillisBehindLatest) > 0 || at == nil {
				wait = behind
			}
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return nil
		}
	}
	return err
}

// iterator begins behind the last record that came.
func (s *Source) iterator(ctx context.Context, stream string, id *string) (*string, error) {
	in := &kinesis.GetShardIteratorInput{StreamName: &stream, ShardId: id, ShardIteratorType: types.ShardIteratorTypeTrimHorizon}
	s.mu.Lock()
	at := s.positions[part(stream, id)]
	s.mu.Unlock()
	switch {
	case at != "":
		in.ShardIteratorType, in.StartingSequenceNumber = types.ShardIteratorTypeAfterSequenceNumber, &at
	case s.env.Look:
		in.ShardIteratorType, in.Timestamp = types.ShardIteratorTypeAtTimestamp, aws.Time(time.Now().Add(-lookBack))
	case s.cfg.Start == "newest":
		in.ShardIteratorType = types.ShardIteratorTypeLatest
	}
	out, err := s.client.GetShardIterator(ctx, in)
	if err != nil {
		return nil, err
	}
	return out.ShardIterator, nil
}

func (s *Source) put(ctx context.Context, stream, part string, records []types.Record) error {
	for _, r := range records {
		m := source.Message{Topic: s.cfg.Message(stream, aws.ToString(r.PartitionKey)), Payload: r.Data, Mark: mark{part, aws.ToString(r.SequenceNumber)}}
		m.Key = aws.ToString(r.PartitionKey)
		if r.ApproximateArrivalTimestamp != nil {
			m.Sent = r.ApproximateArrivalTimestamp.UnixNano()
		}
		if err := s.Put(ctx, m); err != nil {
			return err
		}
		s.mu.Lock()
		s.positions[part] = aws.ToString(r.SequenceNumber)
		s.mu.Unlock()
	}
	return nil
}
