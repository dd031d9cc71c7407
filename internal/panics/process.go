package panics

import (
	"cmp"
	"fmt"
	"log/slog"
	"net/http"
	"runtime/debug"
	"sync/atomic"
)

// count is the agent's count. It is per process, because the built-in broker runs beside the agent and has no metrics
// of its own.
var count atomic.Uint64

// Count returns the number of panics recovered in this process.
func Count() uint64 { return count.Load() }

// Recover stops a panic, logs and counts it, and stores it in *err unless err is nil. It must be deferred directly.
// A nil log means slog.Default.
func Recover(log *slog.Logger, serving string, err *error) {
	p := recover()
	if p == nil {
		return
	}

	count.Add(1)
	cmp.Or(log, slog.Default()).Error("panic while serving "+serving, "panic", p, "stack", string(debug.Stack()))
	if err != nil {
		*err = fmt.Errorf("internal error while serving %s: please report it with the agent's log", serving)
	}
}

// Handler closes the connection when next panics, so that the client sees a failure and retries.
func Handler(log *slog.Logger, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var err error
		defer func() {
			if err != nil {
				panic(http.ErrAbortHandler)
			}
		}()
		defer Recover(log, "an HTTP request", &err)
		next.ServeHTTP(w, r)
	})
}
