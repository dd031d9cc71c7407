package api

import (
	"net/http"
	"sync"
	"time"
)

// keptWriter sends a result that has given up its query slot, so that a slow client blocks nobody.
type keptWriter struct {
	http.ResponseWriter
	answer *Answer

	mu       sync.Mutex
	finished bool // the connection may be serving another request
}

// keep charges a result to the memory pool. Call done before the handler returns.
func keep(w http.ResponseWriter, a *Answer) (*keptWriter, error) {
	k := &keptWriter{ResponseWriter: w, answer: a}
	return k, a.Keep(true, k.evict)
}

func (k *keptWriter) Write(p []byte) (int, error) {
	defer k.answer.Touch()
	return k.ResponseWriter.Write(p)
}

// Unwrap is for http.ResponseController.
func (k *keptWriter) Unwrap() http.ResponseWriter { return k.ResponseWriter }

func (k *keptWriter) evict() {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.finished {
		_ = http.NewResponseController(k.ResponseWriter).SetWriteDeadline(time.Now()) // a writer of a test may have none
	}
}

func (k *keptWriter) done() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.finished = true
}
