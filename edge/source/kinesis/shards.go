package kinesis

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kinesis"
	"github.com/aws/aws-sdk-go-v2/service/kinesis/types"

	"signalbox/edge/source"
	"signalbox/internal/panics"
	"signalbox/internal/routine"
)

// A shard allows five reads per second, for all its readers together.
const (
	readInterval    = time.Second            // between two reads of a shard
	backlogInterval = 250 * time.Millisecond // between two reads while the shard has a backlog
	errorPause      = 2 * time.Second        // after an error, as when other readers have used up the shard's quota
	recordsPerRead  = 2000                   // records per read
	lookBack        = 10 * time.Minute       // how far back the record and discover commands start
)

// runShard reads a shard to its end, and retries after errors. It returns only errors that concern the whole stream.
func (r *streamReader) runShard(ctx context.Context, x *types.Shard) (err error) {
	defer panics.Process(r.env.Log).Recover("a shard", &err)

	p := part(r.name, x.ShardId)
	for {
		switch err := r.readShard(ctx, x); {
		case err == nil, ctx.Err() != nil:
			return ctx.Err()
		case errors.As(err, new(*types.ResourceNotFoundException)), errors.As(err, new(*types.InvalidArgumentException)):
			return err
		case errors.As(err, new(*types.ExpiredIteratorException)):
		case errors.As(err, new(*types.ProvisionedThroughputExceededException)):
		case r.Failing(p, err) == nil:
			r.env.Log.Warn("a shard cannot be read; the others continue", "source", r.Name, "shard", p, "error", err)
		}
		routine.Pause(ctx, errorPause)
	}
}

// readShard makes one attempt to read a shard. It returns nil at the end of a closed shard.
func (r *streamReader) readShard(ctx context.Context, x *types.Shard) error {
	p := part(r.name, x.ShardId)
	at, err := r.iterator(ctx, x)
	if err != nil {
		return err
	}

	for at != nil {
		asked := time.Now()
		out, err := r.client.GetRecords(ctx, &kinesis.GetRecordsInput{ShardIterator: at, Limit: aws.Int32(recordsPerRead)})
		if err != nil {
			return err
		}
		for i := range out.Records {
			if err := r.put(ctx, p, &out.Records[i]); err != nil {
				return err
			}
		}

		now := source.Progress{Part: p, State: source.CaughtUp, Time: asked}
		wait := readInterval
		lag := time.Duration(aws.ToInt64(out.MillisBehindLatest)) * time.Millisecond
		at = out.NextShardIterator
		mayHaveMore := lag > 0 || len(out.Records) == recordsPerRead
		if mayHaveMore || at == nil || closed(x) {
			now.State = source.Behind
			now.Time = asked.Add(-lag)
			wait = backlogInterval
		}

		r.Report(now)
		r.Failing(p, nil)
		routine.Pause(ctx, wait)
	}
	return nil
}

// closed reports whether a shard accepts no more records, because it was split or merged.
func closed(x *types.Shard) bool {
	return x.SequenceNumberRange != nil && x.SequenceNumberRange.EndingSequenceNumber != nil
}

// iterator returns a shard iterator that starts after the last record that was queued. It rereads an aggregate of which
// only a part was stored.
func (r *streamReader) iterator(ctx context.Context, x *types.Shard) (*string, error) {
	p := part(r.name, x.ShardId)
	in := &kinesis.GetShardIteratorInput{StreamName: &r.name, ShardId: x.ShardId}
	sequence, taken := splitPosition(r.position(p))
	o, _ := r.origin(r.name)
	// A shard whose parent has been read must be read from its beginning, whatever the stream's start time.
	parentRead := r.position(part(r.name, x.ParentShardId))+r.position(part(r.name, x.AdjacentParentShardId)) != ""

	switch {
	case taken > 0:
		in.ShardIteratorType = types.ShardIteratorTypeAtSequenceNumber
		in.StartingSequenceNumber = &sequence
	case sequence != "":
		in.ShardIteratorType = types.ShardIteratorTypeAfterSequenceNumber
		in.StartingSequenceNumber = &sequence
	case o.Start != 0 && !parentRead:
		in.ShardIteratorType = types.ShardIteratorTypeAtTimestamp
		in.Timestamp = aws.Time(time.UnixMilli(o.Start))
	default:
		in.ShardIteratorType = types.ShardIteratorTypeTrimHorizon
	}

	out, err := r.client.GetShardIterator(ctx, in)
	// A rejected sequence number belongs to an earlier stream of the same name.
	if sequence != "" && errors.As(err, new(*types.InvalidArgumentException)) {
		r.Gap("recreated")
		r.setPosition(p, "")
	}
	if err != nil {
		return nil, err
	}
	return out.ShardIterator, nil
}

// splitPosition parses a position. It is either SEQUENCE, after a whole record, or SEQUENCE/N, after the first N user
// records of an aggregate.
func splitPosition(position string) (sequence string, taken int) {
	sequence, n, _ := strings.Cut(position, "/")
	taken, _ = strconv.Atoi(n)
	return sequence, taken
}

// put queues the user records of a record, except those that were stored before. The Mark of each message is the
// position after it.
func (r *streamReader) put(ctx context.Context, part string, record *types.Record) error {
	sequence := aws.ToString(record.SequenceNumber)
	last, taken := splitPosition(r.position(part))
	users := deaggregate(aws.ToString(record.PartitionKey), record.Data)

	var msgs []source.Message
	for i, user := range users {
		m := source.Message{Topic: r.cfg.Message(r.name, user.key), Payload: user.data, Key: user.key, Part: part, Mark: sequence}
		if i+1 < len(users) {
			m.Mark = sequence + "/" + strconv.Itoa(i+1)
		}
		if record.ApproximateArrivalTimestamp != nil {
			m.Sent = record.ApproximateArrivalTimestamp.UnixNano()
		}
		if last != sequence || i >= taken {
			msgs = append(msgs, m)
		}
	}

	if err := r.Put(ctx, msgs...); err != nil {
		return err
	}
	r.setPosition(part, sequence)
	return nil
}
