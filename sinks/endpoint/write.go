package endpoint

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"signalbox/engine/ddl"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// A write encodes its rows as records, groups the records into requests, and sends those one at a time. A record's
// outcome is the endpoint's final answer for it: accepted or refused. Outcomes outlast a failed write, so that its
// repetition skips those records; see outcomes.go. The rows of tables with a payload column pass through package topics
// first; see payloads.go.

// record is one encoded row, ready to be put into a request.
type record struct {
	change
	table   *sinks.Table
	target  string // see address
	text    []byte // the row's part of the body
	expires int64  // when endpoint_max_age ends, in µs; 0 means never

	// source is the row to report if it is refused. Its Batch is nil for a command that a sync has looked up.
	source sinks.Refusal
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
		answered := len(s.outcomes.byChange)

		// If a command expires while it waits, start over. The next attempt drops and counts that command.
		err := errExpired
		for errors.Is(err, errExpired) {
			s.refused = nil
			err = s.attempt(ctx, batches, upTo)
		}

		switch {
		case err == nil:
			refused = s.refused
			s.outcomes.forget(batches)
		case len(s.outcomes.byChange) > answered:
			return partialError{err}
		}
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

	if err := s.deliver(ctx, records); err != nil {
		return err
	}
	return s.writePayloads(ctx, payloads, upTo)
}

// appendRecords encodes the rows of a table without a payload column.
func (s *Sink) appendRecords(records []record, b *sinks.Batch) []record {
	if b.OfJob && !b.Correction && !b.Forget {
		return records
	}

	var text []byte
	encode := encoderOf(b)
	for i := range b.IDs {
		if !b.GoesToEndpoint(i) {
			continue
		}

		r := record{change: changeOf(b, i), table: &b.Table, source: sinks.Refusal{Batch: b, Row: i}}
		text, r.source.Err = encode(text[:0], i)
		if r.source.Err == nil && len(text) > 0 {
			r.text = slices.Clone(text)
			r.target, r.source.Err = s.address.targetOf(b, i)
		}

		if r.source.Err != nil {
			s.refused = append(s.refused, r.source)
		} else if r.text != nil {
			records = append(records, r)
		}
	}
	return records
}

// deliver sends the records that have no outcome yet. It adds to s.refused those that were refused in this or an
// earlier attempt.
func (s *Sink) deliver(ctx context.Context, records []record) error {
	for _, request := range s.requests(records) {
		if err := s.send(ctx, request); err != nil {
			return err
		}
	}

	for i := range records {
		refusal := records[i].source
		refusal.Err = s.outcomes.byChange[records[i].change]
		if refusal.Err != nil && refusal.Batch != nil {
			s.refused = append(s.refused, refusal)
		}
	}
	return nil
}

// requests groups the records that have no outcome yet into requests. A request has rows of one table for one URL, and
// the rows for each URL stay in order.
func (s *Sink) requests(records []record) (requests [][]record) {
	// filling is the request that is being filled for a target: its position in requests, and the size of its body.
	type filling struct{ request, bytes int }
	last := map[string]filling{} // by target

	for _, r := range records {
		if s.outcomes.has(r.change) {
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

// send makes one request and records the outcome of its rows. If the endpoint refuses the request, send bisects it
// until the refused rows are isolated.
func (s *Sink) send(ctx context.Context, request []record) error {
	err := s.sender.send(ctx, s.requestFor(request))
	_, isRefused := errors.AsType[refusal](err)
	switch {
	case isRefused && len(request) > 1:
		half := len(request) / 2
		if err := s.send(ctx, request[:half]); err != nil {
			return err
		}
		return s.send(ctx, request[half:])
	case err != nil && !isRefused:
		return err
	}

	for i := range request {
		s.outcomes.note(request[i].change, err)
	}
	return nil
}

// requestFor builds the HTTP request for records that share a table and a target.
func (s *Sink) requestFor(records []record) *request {
	first := &records[0]
	r := &request{table: first.table.Name, target: first.target, url: s.address.url(first.target),
		contentType: contentTypeOf(first), body: formatOf(first.table).appendBody(nil, records)}
	r.isForDatabase = first.table.Destinations.Endpoint.Format == ddl.LineProtocol

	if len(records) == 1 {
		r.idempotencyKey = fmt.Sprintf("%s.%s.%x.%d.%d",
			s.cluster, row.Plain(first.table.Name, maxKeyName), first.id, first.revision, first.index)
	}

	r.isExpired = func() bool {
		isTooOld := func(x record) bool { return x.expires != 0 && s.topics.Node.Now().UnixMicro() > x.expires }
		return slices.ContainsFunc(records, isTooOld)
	}
	return r
}

// maxKeyName limits the table name in an Idempotency-Key, so that the key stays well below the 255 characters that
// receivers commonly allow.
const maxKeyName = 64
