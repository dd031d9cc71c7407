package api

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"signalbox/core/memory"
	"signalbox/core/output"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/engine/expr"
	"signalbox/internal/errcode"
)

// QueryLimits bound the queries of a node.
type QueryLimits struct {
	Concurrent int           // how many short queries run at once, and also how many long ones; see querySlot
	Waiting    int           // how many queries may wait for a slot; further ones are answered with 429
	Timeout    time.Duration // for one query, including its wait for a slot
	Rows       int           // rows that an operator of one query may hold
	Bytes      int64         // memory that one query may hold, estimated
	Pool       *memory.Pool  // bounds the memory of all queries together; nil for no bound
	Admit      func() error  // fails while the node cannot run queries; may be nil
}

// answerTimeout is how long a client may take to read an answer, which is kept in memory for it.
const answerTimeout = 2 * time.Minute

// QueryCounts counts the queries of this node by outcome.
type QueryCounts struct {
	Running, Waiting int64  // at the moment
	Answered         uint64 // succeeded
	Invalid          uint64 // refused or failed because of the query itself
	TooLarge         uint64 // exceeded QueryLimits.Rows or Bytes
	TimedOut         uint64 // exceeded QueryLimits.Timeout
	Busy             uint64 // refused because the queue or the memory pool was full
	Gone             uint64 // ended because the client went away
	Evicted          uint64 // results dropped for lack of memory while their client was not reading
}

// Queries answers queries within limits.
type Queries struct {
	state  State
	limits QueryLimits

	// short and long are the two lanes in which queries run. See querySlot.
	short  semaphore
	long   semaphore
	quotas sync.Map // maps an engine.Choice to its *quota

	running  atomic.Int64
	waiting  atomic.Int64     // queries that wait for a lane or a quota
	queued   atomic.Int64     // queries that wait for a lane
	outcomes [7]atomic.Uint64 // indexed by outcome
}

// outcome is how a query ended. QueryCounts describes the values.
type outcome int

const (
	answered outcome = iota
	invalid
	tooLarge
	timedOut
	busy
	gone
)

// NewQueries returns a Queries that runs queries against state. If l.Rows or l.Bytes is zero, the engine's default
// applies.
func NewQueries(state State, l QueryLimits) *Queries {
	if l.Pool == nil {
		l.Pool = &memory.Pool{Max: math.MaxInt64}
	}
	return &Queries{state: state, limits: l, short: make(semaphore, l.Concurrent), long: make(semaphore, l.Concurrent)}
}

// Counts returns the counters.
func (q *Queries) Counts() QueryCounts {
	at := func(o outcome) uint64 { return q.outcomes[o].Load() }
	return QueryCounts{Running: q.running.Load(), Waiting: q.waiting.Load(), Answered: at(answered), Invalid: at(invalid),
		TooLarge: at(tooLarge), TimedOut: at(timedOut), Busy: at(busy), Gone: at(gone), Evicted: q.limits.Pool.Evicted()}
}

// errBusy and errTimeout are caused by the limits, and not by an error in the query.
var (
	errBusy    = errcode.Errorf(errcode.Unavailable, "query: too many queries")
	errTimeout = errcode.Errorf(errcode.Invalid, "query: it took too long")
)

// execution runs a query and fills in its answer. It is repeated if the query has to change lanes.
type execution func(ctx context.Context, l engine.QueryLimits, a *Answer) error

// answer waits for the slot p, and makes one attempt at a query. It fails with errLong if the query outgrows the short
// lane while no long slot is free.
func (q *Queries) answer(ctx context.Context, d engine.Dialect, run execution, p *querySlot) (*Answer, error) {
	err := p.enter(ctx)
	if err != nil {
		return nil, err
	}

	share := q.limits.Pool.Share()
	a := &Answer{slot: p, share: share}

	// The query must move to the long lane once it takes longer than shortTime or holds more than shortBytes.
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer time.AfterFunc(shortTime, func() {
		if !p.tryPromote() {
			cancel(errLong)
		}
	}).Stop()

	limits := engine.QueryLimits{
		Dialect:  d,
		MaxRows:  q.limits.Rows,
		MaxBytes: q.limits.Bytes,
		Held: func(bytes int64) error {
			if bytes > shortBytes && !p.tryPromote() {
				return errLong
			}
			return share.Hold(bytes)
		},
		Notice: func(text string) { a.Notices = append(a.Notices, text) },
	}

	err = run(ctx, limits, a)
	if err != nil {
		a.Close()
		return nil, err
	}
	return a, nil
}

// query serves GET and POST /v1/query.
func (x *reader) query(w http.ResponseWriter, r *http.Request) (any, error) {
	now := time.Now()
	within, err := readRange(x.listTables, r.URL.Query(), now)
	if err != nil {
		return nil, err
	}
	text, params, err := readQuery(w, r)
	if err != nil {
		return nil, err
	}

	binder := &paramBinder{reader: x, now: now}
	defer binder.close()
	dialect, err := binder.dialect(r.Context(), text, params, within)
	if err != nil {
		return nil, err
	}
	p := readPanel(x.listTables, r.URL.Query(), within, now)
	dialect = p.observe(dialect)

	if isChart(r.URL.Query().Get("format")) {
		return nil, x.queries.serveChart(w, r, dialect, text, p)
	}
	format, err := readFormat(r.URL.Query(), "")
	if err != nil {
		return nil, err
	}

	a, err := x.queries.askWithin(r.Context(), dialect, text, within)
	if err != nil {
		return nil, err
	}
	defer a.Close()

	within.warn(a)
	p.warn(a)
	within.report(w.Header())
	setNotices(w, a)

	out, err := keep(w, a)
	if err != nil {
		return nil, err
	}
	defer out.done()
	return nil, sendRows(out, a.Index, a.Rows, format, p)
}

func setNotices(w http.ResponseWriter, a *Answer) {
	for _, n := range a.Notices {
		w.Header().Add(noticeHeader, strings.Trim(strconv.QuoteToASCII(n), `"`))
	}
}

// noticeHeader carries each of Answer.Notices.
const noticeHeader = "Signalbox-Notice"

// Answer is the result of a query. It holds a query slot and memory until it is closed.
type Answer struct {
	Rows  *column.Batch
	Index uint64 // the last log entry that the result reflects
	// Notices are what a reader of the rows should know, such as where history begins.
	Notices []string

	slot  *querySlot    // nil after Wait
	share *memory.Share // nil after Close
}

// Wait frees the query slot while the client takes its time to fetch the rows. It does not block.
func (a *Answer) Wait() {
	if a.slot != nil {
		a.slot.leave()
		a.slot = nil
	}
}

// Close releases the memory, then the query slot.
func (a *Answer) Close() {
	defer a.Wait()
	if a.share != nil {
		a.share.Release()
		a.share = nil
	}
}

// Ask runs a query within the limits. The caller must close the answer.
func (q *Queries) Ask(ctx context.Context, d engine.Dialect, text string) (*Answer, error) {
	return q.execute(ctx, d, func(ctx context.Context, l engine.QueryLimits, a *Answer) (err error) {
		a.Rows, a.Index, err = q.state.Query(ctx, text, l)
		return err
	})
}

func (q restrictedQueries) ask(ctx context.Context, d engine.Dialect, text string) (*Answer, error) {
	return q.all.Ask(ctx, q.restrict(d), text)
}

// execute runs a query within the timeout, and counts its outcome. The query starts in the short lane, and restarts in
// the long lane if it cannot move there while it runs.
func (q *Queries) execute(ctx context.Context, d engine.Dialect, run execution) (*Answer, error) {
	limited, cancel := context.WithTimeoutCause(ctx, q.limits.Timeout, fmt.Errorf("%w: no answer within %s (query_timeout); "+
		"filter, name fewer columns, or put the aggregate into a streaming table", errTimeout, q.limits.Timeout))
	defer cancel()

	a, err := q.answer(limited, d, run, q.newSlot(q.short, d.Restriction))
	if errors.Is(err, errLong) {
		p := q.newSlot(q.long, d.Restriction)
		a, err = q.answer(limited, d, run, p)
		if p.throttled && errors.Is(err, errTimeout) {
			err = fmt.Errorf("%w: no answer within %s (query_timeout); it had to wait, because %s: "+
				"try again when the others have finished", errTimeout, q.limits.Timeout, p.quota.limit)
		}
	}

	became := answered
	if err != nil {
		became = outcomeOf(ctx, err)
	}
	q.outcomes[became].Add(1)
	return a, err
}

func outcomeOf(ctx context.Context, err error) outcome {
	var e *expr.Error
	switch {
	case ctx.Err() != nil:
		return gone
	case errors.Is(err, errBusy), errors.Is(err, memory.ErrFull):
		return busy
	case errors.Is(err, errTimeout):
		return timedOut
	case errors.As(err, &e) && (e.Condition == "QUERY_TOO_LARGE" || expr.IsRowCost(e)):
		return tooLarge
	}
	return invalid
}

// setResultHeaders sets the headers of a result, and gives the client answerTimeout to read it. kind is the media type.
func setResultHeaders(w http.ResponseWriter, index uint64, rows int, kind string) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(answerTimeout)) // test writers may not support deadlines
	h := w.Header()
	h.Set("Cache-Control", "no-store")
	h.Set("Signalbox-Index", strconv.FormatUint(index, 10))
	h.Set("Signalbox-Rows", strconv.Itoa(rows))
	h.Set("Content-Type", kind)
}

// sendRows streams a result, so that its whole text is never in memory. Without a format it writes one JSON object. It
// fails only if the format cannot represent the rows, and nothing has been written then.
func sendRows(w http.ResponseWriter, index uint64, rows *column.Batch, format resultFormat, p *panel) error {
	if format.name != "" {
		setResultHeaders(w, index, rows.Len, output.MediaType(format.name))
		if err := format.print(w, rows, p.columns()); errcode.Of(err) == errcode.Invalid {
			return err
		}
		return nil // any other error means that the client has disconnected
	}

	setResultHeaders(w, index, rows.Len, "application/json")
	writeRowsAfter(w, p.head(index, rows.Schema), rows) // fails only if the client has disconnected
	return nil
}

// sendBytes is how much output is collected before it is written to the client.
const sendBytes = 64 << 10

// writeRows writes {"index":…,"columns":[…],"rows":[[…],…]}.
func writeRows(w io.Writer, index uint64, rows *column.Batch) {
	writeRowsAfter(w, appendHead(nil, index, rows.Schema), rows)
}

// writeRowsAfter completes an object whose start, up to the bracket of its rows, is in buf.
func writeRowsAfter(w io.Writer, buf []byte, rows *column.Batch) {
	for i := range rows.Len {
		if i > 0 {
			buf = append(buf, ',')
		}
		buf = appendRow(buf, rows, i)
		if len(buf) >= sendBytes {
			if _, err := w.Write(buf); err != nil {
				return
			}
			buf = buf[:0]
		}
	}
	_, _ = w.Write(append(buf, "]}\n"...))
}

// appendHead appends the start of the object that writeRows writes, up to the opening bracket of the rows.
func appendHead(dst []byte, index uint64, s *column.Schema) []byte {
	dst = strconv.AppendUint(append(dst, `{"index":`...), index, 10)
	dst = append(dst, `,"columns":[`...)
	for i, f := range s.Fields {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = text.AppendString(append(dst, `{"name":`...), f.Name)
		dst = append(text.AppendString(append(dst, `,"type":`...), f.Type.String()), '}')
	}
	return append(dst, `],"rows":[`...)
}

func appendRow(dst []byte, b *column.Batch, i int) []byte {
	dst = append(dst, '[')
	for j, c := range b.Cols {
		if j > 0 {
			dst = append(dst, ',')
		}
		if c == nil {
			dst = append(dst, "null"...)
			continue
		}
		dst = text.AppendJSON(dst, c.Type, c.Datum(i))
	}
	return append(dst, ']')
}
