package api

import (
	"maps"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"signalbox/internal/errcode"
)

// Bounds of answers that are shared.
const (
	maxSharedAnswers = 128
	maxSharedBytes   = 1 << 20  // per answer, after any compression; a larger answer is not shared
	maxSharedTotal   = 32 << 20 // once so many bytes have been recorded, the cache is emptied
	maxSharedAge     = 60       // seconds
)

// answerCache caches the responses of one route, so that identical requests share an answer. The web UI asks for the
// newest rows of each table every two seconds, once per viewer. With ?age=1 the node runs each query at most once a
// second, however many viewers there are.
type answerCache struct {
	// audience returns a key for the caller. Only callers with the same key share answers. If it is nil, all do.
	audience func(*http.Request) string

	mu      sync.Mutex
	answers map[string]*sharedAnswer
	bytes   atomic.Int64 // recorded since answers was last emptied
}

// sharedAnswer is a cached response. The first request fills it in and closes done, for which the others wait.
type sharedAnswer struct {
	done chan struct{}
	at   time.Time // when the first request arrived; the data is at least that fresh
	head http.Header
	body []byte // nil if the response cannot be shared, because it is an error or too large
}

// handler shares answers to requests with ?age=SECONDS, which says how old an answer may be.
func (s *answerCache) handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		text := r.URL.Query().Get("age")
		if text == "" {
			next.ServeHTTP(w, r)
			return
		}
		age, err := strconv.Atoi(text)
		if err != nil || age < 1 || age > maxSharedAge {
			fail(w, errcode.Errorf(errcode.Invalid, "age is how many seconds old an answer may be, 1 to %d, not %q", maxSharedAge, text))
			return
		}

		key := r.Header.Get("Accept-Encoding") + " " + r.URL.RawQuery
		if s.audience != nil {
			key = s.audience(r) + "\n" + key
		}
		a, first := s.find(key, time.Duration(age)*time.Second)
		if first {
			serveAndRecord(a, w, r, next)
			s.bytes.Add(int64(len(a.body)))
			return
		}

		// Wait for the first request. If its answer cannot be shared, compute another.
		select {
		case <-a.done:
		case <-r.Context().Done():
			return
		}
		if a.body == nil {
			next.ServeHTTP(w, r)
			return
		}
		maps.Copy(w.Header(), a.head)
		_, _ = w.Write(a.body)
	})
}

// find returns the entry for a request. If there is none younger than age, it creates one and sets first. The caller
// must then fill it in.
func (s *answerCache) find(key string, age time.Duration) (a *sharedAnswer, first bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if a := s.answers[key]; a != nil && now.Sub(a.at) < age {
		return a, false
	}

	if s.answers == nil || len(s.answers) >= maxSharedAnswers || s.bytes.Load() >= maxSharedTotal {
		s.bytes.Store(0)
		s.answers = map[string]*sharedAnswer{} // requests that are waiting keep their pointers to the old entries
	}

	a = &sharedAnswer{done: make(chan struct{}), at: now}
	s.answers[key] = a
	return a, true
}

// serveAndRecord serves a request, and stores the response in a. The waiting requests are released before the response
// is sent to the first client, which may be slow.
func serveAndRecord(a *sharedAnswer, w http.ResponseWriter, r *http.Request, next http.Handler) {
	rec := &recorder{ResponseWriter: w, answer: a, code: http.StatusOK}
	defer rec.release() // also after a panic
	next.ServeHTTP(rec, r)
	if rec.passing {
		return
	}

	if rec.code == http.StatusOK {
		a.head = w.Header().Clone()
		a.body = rec.buf
	}
	rec.pass()
}

// recorder buffers a response until it is complete, or too large to be shared.
type recorder struct {
	http.ResponseWriter
	answer   *sharedAnswer
	code     int
	buf      []byte
	passing  bool // buf has been sent, and further writes go straight to the client
	released bool // answer.done is closed
}

// Unwrap is for http.ResponseController.
func (r *recorder) Unwrap() http.ResponseWriter { return r.ResponseWriter }

func (r *recorder) WriteHeader(code int) { r.code = code }

func (r *recorder) Write(b []byte) (int, error) {
	if !r.passing && len(r.buf)+len(b) <= maxSharedBytes {
		r.buf = append(r.buf, b...)
		return len(b), nil
	}
	if !r.passing {
		r.pass()
	}
	return r.ResponseWriter.Write(b)
}

// pass releases the waiting requests, and then sends what was buffered.
func (r *recorder) pass() {
	r.passing = true
	r.release()
	r.ResponseWriter.WriteHeader(r.code)
	_, _ = r.ResponseWriter.Write(r.buf)
}

func (r *recorder) release() {
	if !r.released {
		r.released = true
		close(r.answer.done)
	}
}
