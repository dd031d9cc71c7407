package client

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"signalbox/internal/errcode"
)

// A node that was starting when a pipeline was applied through another one may answer again before it has heard of it:
// what follows must go where the pipeline went.
func TestTheNodeThatAnsweredIsAskedAgain(t *testing.T) {
	var ready bool
	var asked []string
	node := func(name string, up func() bool) string {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if !up() {
				http.Error(w, "starting", http.StatusServiceUnavailable)
				return
			}
			asked = append(asked, name)
			_, _ = io.WriteString(w, "{}")
		}))
		t.Cleanup(s.Close)
		return s.URL
	}
	c := New(node("late", func() bool { return ready }) + "," + node("early", func() bool { return true }))
	for range 2 {
		if _, err := c.Query(t.Context(), "SELECT 1"); err != nil {
			t.Fatal(err)
		}
		ready = true
	}
	if len(asked) != 2 || asked[0] != "early" || asked[1] != "early" {
		t.Errorf("asked %v", asked)
	}
}

// A node that has no room now says so; the request succeeds a moment later.
func TestABusyNodeIsAskedAgain(t *testing.T) {
	asked := 0
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if asked++; asked == 1 {
			http.Error(w, "too many at once", http.StatusTooManyRequests)
			return
		}
		_, _ = io.WriteString(w, "{}")
	}))
	defer s.Close()
	if err := New(s.URL).Do(t.Context(), change, new(any)); err != nil || asked != 2 {
		t.Errorf("asked %d times: %v", asked, err)
	}
}

var change = Request{Method: http.MethodPost, Path: "/v1/alerts", Body: []byte("{}"), Check: "look at the alerts"}

func TestOnlySafeRequestsAreRepeated(t *testing.T) {
	status := func(code int, retryAfter string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Retry-After", retryAfter)
			w.WriteHeader(code)
		}
	}
	cut := func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "{")
		_ = http.NewResponseController(w).Flush()
		panic(http.ErrAbortHandler)
	}
	failures := map[string]struct {
		serve      http.HandlerFunc // nil if nothing listens
		mayHaveRun bool
	}{
		"connection refused": {nil, false},
		"starting node":      {status(http.StatusServiceUnavailable, "1"), false},
		"busy node":          {status(http.StatusTooManyRequests, ""), false},
		"lost answer":        {func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, true},
		"partial answer":     {cut, true},
		"internal error":     {status(http.StatusInternalServerError, ""), true},
		"502 of a proxy":     {status(http.StatusBadGateway, ""), true},
		"503 of a proxy":     {status(http.StatusServiceUnavailable, ""), true},
		"unknown outcome":    {status(http.StatusGatewayTimeout, ""), true},
	}

	for name, failure := range failures {
		t.Run(name, func(t *testing.T) {
			var repeats atomic.Int32
			second := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				repeats.Add(1)
				_, _ = io.WriteString(w, "{}")
			}))
			defer second.Close()
			first := httptest.NewServer(failure.serve)
			defer first.Close()
			if failure.serve == nil {
				first.Close()
			}
			nodes := first.URL + "," + second.URL

			err := New(nodes).Do(t.Context(), change, new(any))
			if !failure.mayHaveRun && (err != nil || repeats.Load() != 1) {
				t.Errorf("a change that was not carried out was repeated %d times: %v", repeats.Load(), err)
			}
			if failure.mayHaveRun {
				if !errors.As(err, new(*UnknownOutcomeError)) || repeats.Load() != 0 {
					t.Fatalf("a change that may have been carried out was repeated %d times: %v", repeats.Load(), err)
				}
				if !strings.Contains(err.Error(), change.Check) || errcode.Of(err) != errcode.Unavailable {
					t.Errorf("%s: %v", errcode.Of(err), err)
				}
			}

			if _, err := New(nodes).Query(t.Context(), "SELECT 1"); err != nil {
				t.Errorf("a query does not fail over: %v", err)
			}
		})
	}
}

// net/http repeats some requests by itself when a connection that it has used before breaks.
func TestAChangeIsSentOnceOnAReusedConnection(t *testing.T) {
	var changes atomic.Int32
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == change.Path {
			changes.Add(1)
			panic(http.ErrAbortHandler)
		}
		_, _ = io.WriteString(w, "{}")
	}))
	defer s.Close()

	c := New(s.URL)
	if _, err := c.Query(t.Context(), "SELECT 1"); err != nil {
		t.Fatal(err)
	}
	err := c.Do(t.Context(), change, new(any))
	if !errors.As(err, new(*UnknownOutcomeError)) || changes.Load() != 1 {
		t.Errorf("sent %d times: %v", changes.Load(), err)
	}
}
