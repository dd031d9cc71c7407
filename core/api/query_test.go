package api

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"signalbox/core/catalog"
	"signalbox/core/memory"
	"signalbox/deploy/dev/bubble"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/expr"
	"signalbox/engine/static/keyed"
)

// asked is a state whose queries do what a test wants.
type asked struct {
	emptyState
	answer func(ctx context.Context, l engine.QueryLimits) (*column.Batch, error)
}

func (asked) Each(context.Context, string, engine.QueryLimits, func(*column.Batch) error) error {
	return nil
}

func (a asked) Query(ctx context.Context, _ string, l engine.QueryLimits) (*column.Batch, uint64, error) {
	b, err := a.answer(ctx, l)
	return b, 7, err
}

func (asked) Silences() alert.Silences { return nil }

func (asked) Alerts(int) (active, over []alert.Active, index uint64) { return nil, nil, 1 }

// emptyState has no rules, scopes or editable tables, and takes every query for valid.
type emptyState struct{}

func (emptyState) Rules() []alert.Rule                     { return nil }
func (emptyState) KeyedTable(string) (*keyed.State, error) { return nil, errors.New("no such table") }
func (emptyState) Access(engine.Restriction) (*engine.Access, error) {
	return nil, errors.New("no such scope")
}
func (emptyState) Describe(engine.Dialect, string) (*column.Schema, error) { return nil, nil }
func (emptyState) Version() uint64                                         { return 0 }

func numbers(n int) *column.Batch {
	b := column.NewBatch(&column.Schema{Name: "n", Fields: []column.Field{{Name: "v", Type: column.Of(column.BigInt)}}}, n)
	for i := range n {
		b.AppendRow(column.I64(int64(i)))
	}
	return b
}

func ask(h http.Handler, ctx context.Context) *httptest.ResponseRecorder {
	r := httptest.NewRequestWithContext(ctx, "GET", "http://127.0.0.1/v1/query?q=SELECT+1", nil)
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

// usual limits, for tests of other things.
var usual = QueryLimits{Concurrent: 4, Timeout: time.Minute}

func server(q *Queries) *Server {
	return &Server{Access: &Access{Open: true}, State: q.state, Queries: q, Events: &Events{}, Agents: http.NotFoundHandler(), Metrics: http.NotFoundHandler(),
		Hosts: &Hosts{Names: []string{"depot.example"}}, Status: func() Status { return Status{} }, Ready: func() error { return nil }, Current: func() error { return nil }, Catalog: &catalog.Catalog{State: noTables{}}}
}

type noTables struct{ catalog.State }

func (noTables) Tables() []engine.TableInfo            { return nil }
func (noTables) Readers(string) []string               { return nil }
func (noTables) Plan(ddl.Change) (*engine.Plan, error) { return nil, errors.New("nothing runs") }
func (noTables) Chain() (index, hash uint64)           { return 0, 0 }

// TestQueriesAreBounded: so many at once, so many that wait, each for so long; all outcomes are counted and nothing is left.
func TestQueriesAreBounded(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		work := make(chan struct{})
		q := NewQueries(asked{answer: func(ctx context.Context, _ engine.QueryLimits) (*column.Batch, error) {
			select {
			case <-work:
				return numbers(3), nil
			case <-ctx.Done():
				return nil, context.Cause(ctx)
			}
		}}, QueryLimits{Concurrent: 2, Waiting: 3, Timeout: 10 * time.Second})
		h := server(q).Handler()
		codes := make(chan *httptest.ResponseRecorder, 16)
		gone, leave := context.WithCancel(t.Context())
		go func() { codes <- ask(h, gone) }() // works, and its client goes away
		synctest.Wait()
		go func() { codes <- ask(h, t.Context()) }() // works
		synctest.Wait()
		for range 3 { // wait
			go func() { codes <- ask(h, t.Context()) }()
		}
		synctest.Wait()
		if c := q.Counts(); c.Running != 2 || c.Waiting != 3 {
			t.Fatalf("%+v", c)
		}
		w := ask(h, t.Context())
		if w.Code != http.StatusTooManyRequests || w.Header().Get("Retry-After") == "" || !strings.Contains(w.Body.String(), "query_concurrent") {
			t.Fatalf("%d %s", w.Code, w.Body)
		}
		leave()
		<-codes
		synctest.Wait()
		work <- struct{}{} // one of the two that work now
		if w := <-codes; w.Code != 200 || w.Header().Get("Signalbox-Index") != "7" {
			t.Fatalf("%d %s", w.Code, w.Body)
		}
		for range 3 { // the others have no answer in time
			if w := <-codes; w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), "query_timeout") || !strings.Contains(w.Body.String(), "10s") {
				t.Fatalf("%d %s", w.Code, w.Body)
			}
		}
		q.state = asked{answer: func(context.Context, engine.QueryLimits) (*column.Batch, error) {
			return nil, &expr.Error{Condition: "QUERY_TOO_LARGE", Message: "too large"}
		}}
		ask(h, t.Context())
		q.state = asked{answer: func(context.Context, engine.QueryLimits) (*column.Batch, error) {
			return nil, errors.New("no such table")
		}}
		ask(h, t.Context())
		want := QueryCounts{Answered: 1, Invalid: 1, TooLarge: 1, TimedOut: 3, Busy: 1, Gone: 1}
		if c := q.Counts(); c != want {
			t.Fatalf("%+v, want %+v", c, want)
		}
	})
}

// TestShortQueriesPassLongOnes: whoever looks at the page gets answers while colleagues ask much more than a node can answer.
func TestShortQueriesPassLongOnes(t *testing.T) {
	for what, begin := range map[string]func(l engine.QueryLimits) error{
		"time":   func(engine.QueryLimits) error { return nil },
		"memory": func(l engine.QueryLimits) error { return l.Held(2 * shortBytes) },
	} {
		bubble.Test(t, func(t *testing.T) {
			work := make(chan struct{})
			var begun atomic.Int64
			long := asked{answer: func(ctx context.Context, l engine.QueryLimits) (*column.Batch, error) {
				begun.Add(1)
				if err := begin(l); err != nil {
					return nil, err
				}
				select {
				case <-work:
					return numbers(1), nil
				case <-ctx.Done():
					return nil, context.Cause(ctx)
				}
			}}
			pool := &memory.Pool{Max: 4*shortBytes + smallAnswer} // two running queries, and the results being sent
			q := NewQueries(long, QueryLimits{Concurrent: 2, Waiting: 8, Timeout: time.Minute, Pool: pool})
			h := server(q).Handler()
			codes := make(chan int, 8)
			for range 8 {
				go func() { codes <- ask(h, t.Context()).Code }()
				synctest.Wait()
			}
			if what == "time" {
				time.Sleep(4 * shortTime)
				synctest.Wait()
			}
			if c := q.Counts(); c.Running != 2 || c.Waiting != 6 || begun.Load() != 8 {
				t.Fatalf("%s: %+v, %d have begun", what, c, begun.Load())
			}
			q.state = asked{answer: func(context.Context, engine.QueryLimits) (*column.Batch, error) { return numbers(1), nil }}
			at := time.Now()
			if w := ask(h, t.Context()); w.Code != http.StatusOK || time.Since(at) != 0 {
				t.Errorf("%s: a short query: %d after %s", what, w.Code, time.Since(at))
			}
			q.state = long
			close(work)
			for range 8 {
				if code := <-codes; code != http.StatusOK {
					t.Errorf("%s: a long query: %d", what, code)
				}
			}
			synctest.Wait()
			if c := q.Counts(); c != (QueryCounts{Answered: 9}) || len(q.short)+len(q.long) != 0 {
				t.Errorf("%s: left: %+v", what, c)
			}
		})
	}
}

// TestLimitsReachTheQuery: what is configured bounds the query.
func TestLimitsReachTheQuery(t *testing.T) {
	var got engine.QueryLimits
	state := asked{answer: func(_ context.Context, l engine.QueryLimits) (*column.Batch, error) { got = l; return numbers(1), nil }}
	ask(server(NewQueries(state, QueryLimits{Concurrent: 1, Timeout: time.Minute, Rows: 5, Bytes: 6})).Handler(), t.Context())
	if got.MaxRows != 5 || got.MaxBytes != 6 {
		t.Errorf("%+v", got)
	}
}

// TestAnswersOfEverySize are valid JSON with all rows, however they were cut.
func TestAnswersOfEverySize(t *testing.T) {
	for _, n := range []int{0, 1, 2, 9_999, 50_000} {
		w := ask(server(NewQueries(asked{answer: func(context.Context, engine.QueryLimits) (*column.Batch, error) { return numbers(n), nil }}, usual)).Handler(), t.Context())
		var a struct {
			Index uint64
			Rows  [][]int
		}
		if err := json.Unmarshal(w.Body.Bytes(), &a); err != nil || len(a.Rows) != n || a.Index != 7 || n > 0 && a.Rows[n-1][0] != n-1 {
			t.Errorf("%d rows: %v, %d", n, err, len(a.Rows))
		}
	}
}

// dial serves h on one connection of a synctest bubble and returns the other end, on which send writes; end ends all of it.
func dial(h http.Handler, send func(c net.Conn)) (c net.Conn, end func()) {
	a, b := net.Pipe()
	l := &oneConn{c: make(chan net.Conn, 1), closed: make(chan struct{})}
	l.c <- a
	s := &http.Server{Handler: h, IdleTimeout: time.Hour}
	var wg sync.WaitGroup
	wg.Go(func() { _ = s.Serve(l) })
	wg.Go(func() { send(b) })
	return b, func() {
		_, _ = b.Close(), s.Close()
		wg.Wait()
		synctest.Wait()
	}
}

type oneConn struct {
	c      chan net.Conn
	closed chan struct{}
}

func (l *oneConn) Accept() (net.Conn, error) {
	select {
	case c := <-l.c:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *oneConn) Close() error   { close(l.closed); return nil }
func (l *oneConn) Addr() net.Addr { return &net.TCPAddr{} }

// answer reads one answer, or the end of the connection.
func answer(c net.Conn) (int, string, error) {
	res, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		return 0, "", err
	}
	body, err := io.ReadAll(res.Body)
	return res.StatusCode, string(body), err
}

// TestSlowBodiesEnd: a body that comes byte by byte is given up after a window of time; one that comes at a rate may be as long as it likes.
func TestSlowBodiesEnd(t *testing.T) {
	for _, path := range []string{"POST /v1/apply", "POST /v1/query", "GET /v1/status", "POST /v1/nothing"} {
		bubble.Test(t, func(t *testing.T) {
			h := server(NewQueries(asked{answer: func(context.Context, engine.QueryLimits) (*column.Batch, error) { return numbers(1), nil }}, usual)).Handler()
			began := time.Now()
			c, end := dial(h, func(c net.Conn) {
				if _, err := fmt.Fprintf(c, "%s HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000000\r\n\r\n", path); err != nil {
					return
				}
				for range 1000 { // a byte every 4 seconds
					if _, err := c.Write([]byte("a")); err != nil {
						return
					}
					time.Sleep(4 * time.Second)
				}
			})
			defer end()
			code, body, err := answer(c)
			switch {
			case path == "GET /v1/status" || path == "POST /v1/nothing": // answered without the body
			case err != nil:
				t.Errorf("%s: %v", path, err)
			case code != http.StatusRequestTimeout && path != "POST /v1/apply" || !strings.Contains(body, "too slowly") && path != "POST /v1/apply":
				t.Errorf("%s: %d %s", path, code, body)
			}
			if _, err := io.Copy(io.Discard, c); err != nil && !errors.Is(err, io.ErrClosedPipe) && !errors.Is(err, io.EOF) {
				t.Errorf("%s: the connection did not end: %v", path, err)
			}
			if took := time.Since(began); took > 3*bodyWindow {
				t.Errorf("%s: held for %s", path, took)
			}
		})
	}
}

// TestLargeUploadsMayTakeTheirTime: ten minutes of a body that comes at a rate are fine.
func TestLargeUploadsMayTakeTheirTime(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const pieces, piece = 60, 1<<20 + 1
		got := 0
		h := withMinBodyRate(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			n, err := io.Copy(io.Discard, r.Body)
			got = int(n)
			if err != nil {
				t.Error(err)
			}
			_, _ = io.WriteString(w, "thanks")
		}))
		c, end := dial(h, func(c net.Conn) {
			fmt.Fprintf(c, "PUT / HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n", pieces*piece)
			for range pieces {
				time.Sleep(10 * time.Second)
				if _, err := c.Write(make([]byte, piece)); err != nil {
					t.Error(err)
					return
				}
			}
		})
		defer end()
		if code, body, err := answer(c); code != 200 || body != "thanks" || err != nil || got != pieces*piece {
			t.Fatalf("%d %q %v, %d bytes", code, body, err, got)
		}
	})
}

// TestAWorkingHandlerIsNotCutOff: the deadline of a body is over with the body.
func TestAWorkingHandlerIsNotCutOff(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		h := withMinBodyRate(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			select {
			case <-time.After(10 * bodyWindow):
				_, _ = io.WriteString(w, "done")
			case <-r.Context().Done():
				t.Error("the handler was cut off")
			}
		}))
		c, end := dial(h, func(c net.Conn) {
			fmt.Fprint(c, "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 3\r\n\r\nabc")
		})
		defer end()
		if code, body, err := answer(c); code != 200 || body != "done" || err != nil {
			t.Fatal(code, body, err)
		}
	})
}

// form is an apply that sends body.
func form(body io.Reader) *http.Request {
	r := httptest.NewRequest("POST", "http://localhost/v1/apply", body)
	r.Header.Set("Content-Type", "multipart/form-data; boundary=x")
	return r
}

// TestAppliesAreBounded: so many at once, the others have to try again.
func TestAppliesAreBounded(t *testing.T) {
	h := server(NewQueries(asked{}, usual)).Handler()
	var ends []*io.PipeWriter
	done := make(chan int, maxApplies)
	for range maxApplies {
		r, w := io.Pipe()
		ends = append(ends, w)
		go func() {
			rec := httptest.NewRecorder()
			h.ServeHTTP(rec, form(r))
			done <- rec.Code
		}()
		if _, err := w.Write([]byte("a\n")); err != nil { // it is being read
			t.Fatal(err)
		}
	}
	rec := httptest.NewRecorder()
	h.ServeHTTP(rec, form(strings.NewReader("a\n")))
	if rec.Code != http.StatusTooManyRequests || !strings.Contains(rec.Body.String(), "MaxApplies") {
		t.Fatalf("%d %s", rec.Code, rec.Body)
	}
	for _, w := range ends {
		_ = w.CloseWithError(io.ErrUnexpectedEOF)
		if code := <-done; code != http.StatusBadRequest {
			t.Fatal(code)
		}
	}
}
