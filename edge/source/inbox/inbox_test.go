package inbox

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	devservices "signalbox/deploy/dev"
	"signalbox/edge/source"
	"signalbox/edge/source/sourcetest"
)

func openInbox(t *testing.T, at, password string, positions map[string]string) *Source {
	t.Helper()
	s, err := Open(source.Config{Listen: "http://" + at, Name: "inbox", Password: password}, source.Env{Log: slog.New(slog.DiscardHandler), Positions: positions})
	if err != nil {
		t.Fatal(err)
	}
	return s.(*Source)
}

// TestContract has clients that try again until they are told that their message is stored, as Telegraf does.
func TestContract(t *testing.T) {
	for name, kind := range map[string]struct {
		path, topic string
		exact       bool
	}{"write": {"/api/v2/write?bucket=db", "influx/db", true}, "messages": {"/v1/messages/a/b", "a/b", false}} {
		t.Run(name, func(t *testing.T) {
			sourcetest.Run(t, func(t *testing.T) sourcetest.Target {
				at := devservices.FreeAddress(t)
				var now atomic.Pointer[Source]
				return sourcetest.Target{Topic: kind.topic, Keeps: true, Exact: kind.exact,
					Open: func(positions map[string]string) (source.Source, error) {
						s := openInbox(t, at, "", positions)
						now.Store(s)
						return s, nil
					},
					Send: func(ctx context.Context, payloads ...string) error {
						return post(ctx, "http://"+at+kind.path, &now, payloads)
					}}
			})
		})
	}
}

// client keeps its connections: each message has a request of its own.
var client = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 512}}

// post sends the next message as soon as the last one has arrived, which is before it is stored.
func post(ctx context.Context, url string, now *atomic.Pointer[Source], payloads []string) error {
	var wg sync.WaitGroup
	for _, p := range payloads {
		told := make(chan struct{})
		s := now.Load()
		before := uint64(0)
		if s != nil {
			before = s.Status().Received
		}
		wg.Go(func() {
			defer close(told)
			for ctx.Err() == nil {
				req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(p))
				if err != nil {
					return
				}
				if resp, err := client.Do(req); err == nil {
					resp.Body.Close()
					if resp.StatusCode == http.StatusNoContent || resp.StatusCode == http.StatusBadRequest { // not a line: it is stored all the same
						return
					}
				}
				wait(ctx, 5*time.Millisecond)
			}
		})
		for open := true; open && now.Load() == s && (s == nil || s.Status().Received == before); {
			select {
			case <-told:
				open = false
			case <-time.After(100 * time.Microsecond):
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
	wg.Wait()
	return ctx.Err()
}

func wait(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

// agent stores what comes, until the test ends.
func agent(t *testing.T, s *Source) (stored func() []source.Message) {
	var mu sync.Mutex
	var all []source.Message
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { _ = s.Run(ctx) })
	wg.Go(func() {
		for {
			select {
			case <-s.Ready():
			case <-ctx.Done():
				return
			}
			msgs := s.Take(nil, 1000, 1<<20)
			mu.Lock()
			all = append(all, msgs...)
			mu.Unlock()
			s.Ack(msgs)
		}
	})
	t.Cleanup(func() { cancel(); wg.Wait() })
	for !s.Status().Connected {
		wait(ctx, time.Millisecond)
	}
	return func() []source.Message {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(all)
	}
}

type request struct {
	method, path, body string
	header             map[string]string
}

func (r request) do(t *testing.T, at string) (int, string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), r.method, "http://"+at+r.path, strings.NewReader(r.body))
	if err != nil {
		t.Fatal(err)
	}
	for k, v := range r.header {
		req.Header.Set(k, v)
	}
	resp, err := client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(b)
}

func zipped(text string) string {
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	_, _ = z.Write([]byte(text))
	_ = z.Close()
	return b.String()
}

// TestAnswers are what clients of the write API need, so that they keep what is not stored and give up what never can be.
func TestAnswers(t *testing.T) {
	at := devservices.FreeAddress(t)
	s := openInbox(t, at, "secret", nil)
	stored := agent(t, s)
	token := map[string]string{"Authorization": "Token secret"}
	gz := map[string]string{"Authorization": "Bearer secret", "Content-Encoding": "gzip"}
	for name, c := range map[string]struct {
		request
		status      int
		says, topic string
		payload     string
	}{
		"v2":                 {request{"POST", "/api/v2/write?org=o&bucket=home", "a x=1 1\n", token}, 204, "", "influx/home", "a x=1 1\n"},
		"v2, gzip":           {request{"POST", "/api/v2/write?bucket=gz", zipped("a x=2 2\n"), gz}, 204, "", "influx/gz", "a x=2 2\n"},
		"v2, seconds":        {request{"POST", "/api/v2/write?bucket=s&precision=s", "a x=1 3\nb x=\"4 5\"\n", token}, 204, "", "influx/s", "a x=1 3000000000\nb x=\"4 5\"\n"},
		"v2, hours":          {request{"POST", "/api/v2/write?bucket=h&precision=h", "a x=1 2", token}, 204, "", "influx/h", "a x=1 7200000000000\n"},
		"v1, user":           {request{"POST", "/write?db=v1&u=any&p=secret&rp=x", "a x=1 6\n", nil}, 204, "", "influx/v1", "a x=1 6\n"},
		"v1, form of curl":   {request{"POST", "/write?db=curl&p=secret", "a x=1", map[string]string{"Content-Type": "application/x-www-form-urlencoded"}}, 204, "", "influx/curl", "a x=1"},
		"v1, create":         {request{"POST", "/query?p=secret&q=CREATE+DATABASE+%22telegraf%22", "", nil}, 200, `"results"`, "", ""},
		"nothing":            {request{"POST", "/api/v2/write?bucket=b", "", token}, 204, "", "", ""},
		"only some bad":      {request{"POST", "/api/v2/write?bucket=part", "a x=1 7\nb\nc x=2 8\n", token}, 400, `"error":"partial write: line 2: `, "influx/part", "a x=1 7\nb\nc x=2 8\n"},
		"v2, wrong password": {request{"POST", "/api/v2/write?bucket=b", "a x=1", nil}, 401, "password", "", ""},
		"v1, wrong password": {request{"POST", "/write?db=b&p=no", "a x=1", nil}, 503, "password", "", ""},
		"bad precision":      {request{"POST", "/write?db=b&precision=day&p=secret", "a x=1", nil}, 400, "precision must be", "", ""},
		"not gzip":           {request{"POST", "/api/v2/write?bucket=b", "a x=1", gz}, 400, "cannot be read", "", ""},
		"message":            {request{"POST", "/v1/messages//hfp/v2/bus", "\x00\x01", token}, 204, "", "/hfp/v2/bus", "\x00\x01"},
		"message, in query":  {request{"POST", "/v1/messages/t?token=secret", "x", nil}, 204, "", "t", "x"},
		"message, no topic":  {request{"POST", "/v1/messages/", "x", token}, 400, "has no topic", "", ""},
		"message, too large": {request{"POST", "/v1/messages/large", strings.Repeat("x", maxMessage+1), token}, 413, "more than 1048576 bytes", "", ""},
		"v3":                 {request{"POST", "/api/v3/write_lp?db=v3&precision=second", "a x=1 3", token}, 204, "", "influx/v3", "a x=1 3000000000\n"},
		"user in the token":  {request{"POST", "/api/v2/write", "", map[string]string{"Authorization": "Token anna:secret"}}, 204, "", "", ""},
		"databases":          {request{"GET", "/query?q=show+databases&db=io", "", token}, 200, `["io"]`, "", ""},
		"buckets":            {request{"GET", "/api/v2/buckets?name=io", "", token}, 200, `"name":"io"`, "", ""},
		"ready":              {request{"GET", "/ready", "", nil}, 200, `"ready"`, "", ""},
		"ping":               {request{"GET", "/ping", "", nil}, 204, "", "", ""},
		"health":             {request{"GET", "/health", "", nil}, 200, `"pass"`, "", ""},
		"elsewhere":          {request{"POST", "/api/v4/write", "", token}, 404, "write to /api/v2/write", "", ""},
		"question":           {request{"GET", "/query?q=SELECT+1&p=secret", "", nil}, 400, "signalbox query", "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			status, text := c.do(t, at)
			if status != c.status || !strings.Contains(text, c.says) {
				t.Errorf("%d %s, want %d with %s", status, text, c.status, c.says)
			}
			found := slices.ContainsFunc(stored(), func(m source.Message) bool { return m.Topic == c.topic && string(m.Payload) == c.payload })
			if c.topic != "" && !found {
				t.Errorf("answered, and not there: %s %q", c.topic, c.payload)
			}
		})
	}
}

// TestGrownRequest is what Telegraf does when it has missed an answer: the same lines come again, with later ones behind them.
func TestGrownRequest(t *testing.T) {
	at := devservices.FreeAddress(t)
	s := openInbox(t, at, "", nil)
	stored := agent(t, s)
	var body strings.Builder
	write := func(from, to int) {
		for i := from; i < to; i++ {
			fmt.Fprintf(&body, "cpu,host=a usage=%d.5 %d\n", i%100, 1767247201000000000+i)
		}
		if status, text := (request{"POST", "/write?db=t", body.String(), nil}).do(t, at); status != 204 {
			t.Fatalf("%d %s", status, text)
		}
	}
	write(0, 5000)
	write(5000, 5300)
	write(0, 0)
	var got strings.Builder
	for _, m := range stored() {
		got.Write(m.Payload)
	}
	if got.String() != body.String() {
		t.Errorf("%d bytes are stored of %d", got.Len(), body.Len())
	}
	if n := s.Status().Repeated; n != 2 {
		t.Errorf("%d repetitions were counted, want 2", n)
	}
	for range 2 { // without a timestamp it is another reading
		_, _ = request{"POST", "/write?db=t", "door open=true", nil}.do(t, at)
	}
	if n := len(stored()); string(stored()[n-2].Payload) != "door open=true" {
		t.Error("the second reading without a timestamp is missing")
	}
}

// TestOverload has an agent that stores nothing: what is not taken is refused at once, in words that make clients keep it.
func TestOverload(t *testing.T) {
	at := devservices.FreeAddress(t)
	s := openInbox(t, at, "", nil)
	for s.Offer(source.Message{Payload: make([]byte, 1<<20), Mark: newPiece(0)}) {
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- s.Run(ctx) }()
	for !s.Status().Connected {
		wait(ctx, time.Millisecond)
	}
	status, text := request{"POST", "/write?db=t", "a x=1 1", nil}.do(t, at)
	if status != 503 || !strings.Contains(text, "send it again") || s.Status().Refused["full"] != 1 {
		t.Errorf("%d %s %v", status, text, s.Status().Refused)
	}
	cancel()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

func TestOpenToEverybody(t *testing.T) {
	if _, err := Open(source.Config{Listen: "http://0.0.0.0:8086"}, source.Env{}); err == nil || !strings.Contains(err.Error(), "set password") {
		t.Errorf("%v", err)
	}
}
