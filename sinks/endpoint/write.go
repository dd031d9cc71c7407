package endpoint

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"signalbox/sinks"
	"signalbox/sinks/row"
)

// A write encodes its rows as records, and sends them one request at a time; see delivery.go. A record's
// outcome is the endpoint's final answer for it: accepted or refused. Outcomes outlast a failed write, so that its
// repetition skips those records; see outcomes.go. The rows of tables with a payload column pass through package topics
// first; see payloads.go.

// record is one encoded row, ready to be put into a request.
type record struct {
	change
	lane    laneKey
	table   *sinks.Table
	target  string // see address
	text    []byte // the row's part of the body
	expires int64  // when endpoint_max_age ends, in µs; 0 means never

	// source is the row to report if it is refused. Its Batch is nil for a command that a sync has looked up.
	source sinks.Refusal
}

// subject identifies what a record sets: a newer record with the same subject replaces it. All commands of a lane have
// one subject.
func (r *record) subject() [16]byte {
	if r.table.Destinations.IsEndpointCommand() {
		return [16]byte{}
	}
	return r.id
}

func newLaneKey(table, target string, isSync bool) laneKey {
	return laneKey{Lane: sinks.Lane{Table: table, URL: digest(target)}, isSync: isSync}
}

// errExpired says that a command has become too old while it waited for earlier requests.
var errExpired = errors.New("a command has become too old")

// partialError makes an error match sinks.ErrPartial without changing its text.
type partialError struct{ error }

func (p partialError) Unwrap() []error { return []error{p.error, sinks.ErrPartial} }

// Write sends the rows, one request at a time. When it is repeated after an error, it sends only the rows that the
// endpoint has neither accepted nor refused.
func (s *Sink) Write(ctx context.Context, batches []sinks.Batch, upTo uint64) error {
	var refused sinks.Refusals
	err := s.Use(ctx, func() error {
		if len(batches) > 0 && batches[0].Resent {
			s.outcomes.beginSyncAttempt()
			defer s.outcomes.endSyncAttempt()
		}

		// If this write adds outcomes before it fails, it has made progress, and its error is sinks.ErrPartial.
		settled := s.outcomes.settled

		// If a command expires while it waits, start over. The next attempt drops and counts that command.
		err := errExpired
		for errors.Is(err, errExpired) {
			s.refused = nil
			s.written = nil
			err = s.attempt(ctx, batches, upTo)
		}

		switch {
		case err == nil:
			refused = s.refused
			s.outcomes.forget(s.written)
			s.retractions.note(batches, s.opt.OmitFields)
		case s.outcomes.settled > settled && !errors.Is(err, errWebPage):
			err = partialError{err}
		}
		s.refused = nil
		s.written = nil
		return err
	})
	if err != nil {
		return err
	}
	return refused.Err()
}

// attempt tries once to send the batches. It sends payloads last: once they are sent, the tracker would regard them as
// stale commands if a later failure caused the write to be repeated.
func (s *Sink) attempt(ctx context.Context, batches []sinks.Batch, upTo uint64) error {
	var records []record
	var payloads []sinks.Batch
	for _, batch := range batches {
		b := &batch
		// Recomputed rows are withheld like those of a job. This changes only a copy of the batch.
		b.OfJob = b.OfJob || b.Recomputed
		if err := row.Check(b); err != nil {
			return err
		}
		if b.Rows == nil {
			continue
		}
		if err := s.address.checkTable(&b.Table); err != nil {
			return err
		}

		if b.Table.Destinations.Payload != "" {
			payloads = append(payloads, *b)
		} else {
			records = s.appendRecords(records, b)
		}
	}

	s.isEarly = len(batches) > 0 && batches[0].Early
	defer func() { s.isEarly = false }()

	if err := s.deliver(ctx, records); err != nil {
		return err
	}
	if err := s.writePayloads(ctx, payloads, upTo); err != nil || !s.isEarly {
		return err
	}
	return sinks.InTable(batches[0].Table.Name, sinks.Waiting{})
}

// appendRecords encodes the rows of a table without a payload column.
func (s *Sink) appendRecords(records []record, b *sinks.Batch) []record {
	if b.OfJob && !b.Correction && !b.Forget {
		return records
	}

	var text []byte
	encode := encoderOf(b, s.opt.OmitFields)
	for i := range b.IDs {
		if !b.GoesToEndpoint(i) {
			continue
		}

		r := record{change: changeOf(b, i), table: &b.Table, source: sinks.Refusal{Batch: b, Row: i}}
		text, r.source.Err = encode(text[:0], i)
		if r.source.Err == nil && len(text) > 0 {
			r.text = slices.Clone(text)
			r.target, r.source.Err = s.address.targetOf(b, i)
			r.lane = newLaneKey(b.Table.Name, r.target, b.Resent)
		}

		if r.source.Err != nil {
			s.refused = append(s.refused, r.source)
		} else if r.text != nil {
			records = append(records, r)
		}
	}
	return records
}

// requests groups the records that have no outcome yet into requests. A request has rows of one table for one URL, and
// the rows for each URL stay in order.
func (s *Sink) requests(records []record) (requests [][]record) {
	// filling is the request that is being filled for a target: its position in requests, and the size of its body.
	type filling struct{ request, bytes int }
	last := map[string]filling{} // by target

	for _, r := range records {
		if isSettled, _ := s.outcomes.of(&r); isSettled {
			continue
		}

		f := formatOf(r.table)
		open, found := last[r.target]
		open.bytes += len(f.between) + len(r.text)
		if !found || open.bytes > s.opt.BatchBytes || !s.canJoin(requests[open.request], &r) {
			open = filling{request: len(requests), bytes: len(f.before) + len(r.text) + len(f.after)}
			requests = append(requests, nil)
		}

		requests[open.request] = append(requests[open.request], r)
		last[r.target] = open
	}
	return requests
}

// canJoin reports whether a record has the table and format of a request, and the request has room for another row.
func (s *Sink) canJoin(request []record, r *record) bool {
	first := request[0].table
	return first.Name == r.table.Name && formatOf(first) == formatOf(r.table) && len(request) < s.RowsPerRequest(first)
}

// requestFor builds the HTTP request for records that share a table and a target.
func (s *Sink) requestFor(records []record) *request {
	first := &records[0]
	to := &first.table.Destinations
	r := &request{target: first.target, rows: len(records), isPayload: to.Payload != "", hasPoints: to.SendsPoints(),
		contentType: contentTypeOf(first), body: formatOf(first.table).appendBody(nil, records)}

	if len(records) == 1 {
		r.idempotencyKey = fmt.Sprintf("%s.%s.%x.%d.%d",
			s.cluster, row.Plain(first.table.Name, maxKeyName), first.id, first.revision, first.index)
	}
	return r
}

// maxKeyName limits the table name in an Idempotency-Key, so that the key stays well below the 255 characters that
// receivers commonly allow.
const maxKeyName = 64
