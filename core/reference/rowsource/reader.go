package rowsource

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"signalbox/engine/column"
	"signalbox/engine/static/values"
	"signalbox/internal/cqlclient"
)

// Request describes where the rows of a table come from, and how to read them.
type Request struct {
	Source string
	Query  string // "" for HTTP
	Schema *column.Schema

	MaxRows, MaxBytes int // MaxBytes counts the bytes as the source sends them
	// Hold, unless it is nil, is called regularly with what the poll has in memory: bytes of text, and a batch that
	// will have the given number of rows. The batch may be nil. An error from Hold ends the poll.
	Hold func(textBytes int, read *column.Batch, rows int) error

	// Earlier is Findings.Notations of the last successful poll, or nil if there was none.
	Earlier []values.Notation
	// Reread is called for each row whose values differ from what they would be in the notations of Earlier. An error
	// from Reread ends the poll.
	Reread func(earlier, now []column.Datum) error

	// AnyInstantIsDate lets a DATE column of an HTTP source accept an instant. The column gets the date that is written
	// in the instant, and the poll gives advice instead of failing.
	AnyInstantIsDate bool

	// Confirms is set for a read that checks the one before it. It waits for a rate limit even on its first page.
	Confirms bool

	// Fetch sets these fields. declared and zone come from Config.conventions.
	declared values.Notation
	zone     *time.Location // nil if the source declares none
	found    *Findings
	clock    *clock
}

// Findings are what a successful poll has found in addition to the rows.
type Findings struct {
	Notations []values.Notation // by column; nil if the source has typed values
	Advice    []string          // sentences, which are the same for each poll with the same cause
	// IsPaged is set if the rows came in several HTTP responses. A row may then be missing because it has moved from one
	// page to another meanwhile.
	IsPaged bool
}

func (f *Findings) advise(text string) {
	if !slices.Contains(f.Advice, text) {
		f.Advice = append(f.Advice, text)
	}
}

// Refusal is the error of a source that should not be asked again soon: it has refused the login, or is overloaded.
type Refusal struct {
	error
	RetryAfter  time.Duration // 0 if the source has not said how long to wait
	isRateLimit bool          // the source has answered 429, or has said how long to wait
}

func (r *Request) hold(textBytes int, read *column.Batch, rows int) error {
	if r.Hold == nil {
		return nil
	}
	return r.Hold(textBytes, read, rows)
}

func (r *Request) checkSize(rows, bytes int) error {
	const remedy = "select fewer rows or columns"
	switch {
	case rows > r.MaxRows:
		return fmt.Errorf("the result has more than %d rows (MaxRows); %s", r.MaxRows, remedy)
	case bytes > r.MaxBytes:
		return fmt.Errorf("the result has more than %d bytes (MaxBytes); %s", r.MaxBytes, remedy)
	}
	return nil
}

// Reader polls for one table. It shares no connection with other tables, and is not safe for concurrent use.
type Reader struct {
	Sources Sources
	Request Request
	// Found holds the findings of the last Fetch. It is valid only if that call succeeded.
	Found Findings

	// session is the open driver of a Cassandra source, which is too costly to connect for each poll. It is nil for
	// other sources, and after an error.
	session driver
}

// Fetch returns all rows, or an error. After an error, the next call starts with current secrets and a new connection.
func (r *Reader) Fetch(ctx context.Context) (rows *column.Batch, err error) {
	d := r.session
	r.session = nil

	if d == nil {
		if d, err = r.Sources.open(r.Request.Source, r.Request.Query); err != nil {
			return nil, err
		}
	}

	config := r.Sources.Find(r.Request.Source)
	request := r.Request
	request.declared, request.zone, _ = config.conventions() // open has checked them
	r.Found = Findings{}
	request.found = &r.Found

	timeout := config.timeout()
	clock, ctx, cancel := startClock(ctx, timeout)
	defer cancel()
	request.clock = clock
	rows, err = d.fetch(ctx, request)
	if _, isCassandra := d.(*cassandraDriver); isCassandra && err == nil {
		r.session = d
		return rows, nil
	}

	d.close()
	if _, refused := errors.AsType[*cqlclient.LoginError](err); refused {
		return nil, &Refusal{error: err}
	}
	if err != nil && clock.isOver() {
		return nil, fmt.Errorf("no complete result within %s; check the server, or raise the source's timeout", timeout)
	}
	return rows, err
}

// Close closes the Reader's connection, if it has one.
func (r *Reader) Close() {
	if r.session != nil {
		r.session.close()
		r.session = nil
	}
}
