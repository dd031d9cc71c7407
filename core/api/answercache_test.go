package api

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"signalbox/deploy/dev/bubble"
	"signalbox/engine"
	"signalbox/engine/column"
)

// TestViewersShareAnswers: twenty viewers cost what one costs, nobody gets an answer older than it accepts, and a failure or a
// large answer is not shared.
func TestViewersShareAnswers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		worked, rows, broken := 0, 3, error(nil)
		q := NewQueries(asked{answer: func(context.Context, engine.QueryLimits) (*column.Batch, error) {
			time.Sleep(100 * time.Millisecond)
			mu.Lock()
			defer mu.Unlock()
			worked++
			return numbers(rows), broken
		}}, QueryLimits{Concurrent: 100, Timeout: time.Minute})
		h := server(q).Handler()
		view := func(viewers, want int, status int) {
			t.Helper()
			before := worked
			var all sync.WaitGroup
			for range viewers {
				all.Go(func() {
					w := httptest.NewRecorder()
					h.ServeHTTP(w, httptest.NewRequest("GET", "http://127.0.0.1/v1/query?age=1&q=SELECT+1", nil))
					if w.Code != status || status == http.StatusOK && (!strings.HasSuffix(w.Body.String(), "]]}\n") || w.Header().Get("Signalbox-Index") != "7") {
						t.Errorf("%d %v %.100s", w.Code, w.Header(), w.Body)
					}
				})
			}
			all.Wait()
			if worked-before != want {
				t.Errorf("%d viewers: worked %d times, want %d", viewers, worked-before, want)
			}
		}
		view(20, 1, http.StatusOK)
		view(20, 0, http.StatusOK)
		time.Sleep(time.Second)
		view(20, 1, http.StatusOK)
		time.Sleep(time.Second)
		rows = maxSharedBytes / 4
		view(5, 5, http.StatusOK)
		time.Sleep(time.Second)
		broken = errors.New("no")
		view(5, 5, http.StatusInternalServerError)
	})
}

// TestSharedCompressed: an answer is made and compressed once for all who take it compressed, and the others can read theirs.
func TestSharedCompressed(t *testing.T) {
	worked := 0
	s := server(NewQueries(asked{}, QueryLimits{Concurrent: 1}))
	s.Status = func() Status {
		worked++
		return Status{Node: strings.Repeat("core1 ", 10_000)}
	}
	h := s.Handler()
	for _, coding := range []string{"gzip", "", "gzip", ""} {
		r := httptest.NewRequest("GET", "http://127.0.0.1/v1/status?age=60", nil)
		r.Header.Set("Accept-Encoding", coding)
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		if w.Code != http.StatusOK || w.Header().Get("Content-Encoding") != coding || (w.Body.Len() < 10_000) != (coding == "gzip") {
			t.Errorf("%q: %d, %q, %d bytes", coding, w.Code, w.Header().Get("Content-Encoding"), w.Body.Len())
		}
	}
	if worked != 2 {
		t.Errorf("worked %d times, want once for each coding", worked)
	}
}
