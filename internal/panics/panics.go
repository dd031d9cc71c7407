// Package panics turns a panic while serving a request into the failure of that request, with a log entry and a count.
//
// A node counts its panics in a Recorder. The agent uses Process, which counts per process.
//
// It is not for the state machine: after a panic there the state is undefined, and the node restarts from its
// snapshot. Code whose panics are recovered must release locks and other resources with defer.
package panics

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"runtime/debug"
	"sync/atomic"

	"signalbox/internal/errcode"
	"signalbox/internal/logging"
)

// Recorder logs and counts the panics of one node, or those of the process. A nil Recorder is like Process(nil).
type Recorder struct {
	Log io.Writer

	count     atomic.Uint64
	ofProcess bool         // processCount is used instead of count, and logger instead of Log
	logger    *slog.Logger // nil = the default logger
}

var processCount atomic.Uint64

// Process returns a Recorder that writes to log, or to the default logger if that is nil. All such recorders share one
// count, because the built-in broker runs beside the agent and has no metrics of its own.
//
// The agent calls it for every message. It must stay small enough to be inlined, so that it does not allocate.
func Process(log *slog.Logger) *Recorder {
	return &Recorder{ofProcess: true, logger: log}
}

// Count returns the number of panics recorded.
func (r *Recorder) Count() uint64 { return r.counter().Load() }

func (r *Recorder) counter() *atomic.Uint64 {
	if r.ofProcess {
		return &processCount
	}
	return &r.count
}

func (r *Recorder) output() io.Writer {
	if r.ofProcess {
		return logging.Writer(cmp.Or(r.logger, slog.Default()))
	}
	return r.Log
}

// Recover stops a panic and stores it in *err, unless err is nil. It must be deferred directly.
func (r *Recorder) Recover(serving string, err *error) {
	if p := recover(); p != nil {
		if failure := r.Record(serving, p); err != nil {
			*err = failure
		}
	}
}

// Record logs and counts a value that the caller has just recovered, and returns the error for the client.
// The value stays out of the error, because it may contain data that the client must not see.
func (r *Recorder) Record(serving string, p any) error {
	if r == nil {
		r = Process(nil)
	}

	r.counter().Add(1)
	logging.To(r.output()).Error(fmt.Sprintf("panic while serving %s: %v", serving, p), "stack", string(debug.Stack()))
	return errcode.Errorf(errcode.Internal,
		"internal error while serving %s: this is a bug in Signalbox; please report it with the log", serving)
}

type contextKey struct{}

// With returns a context that carries r.
func (r *Recorder) With(ctx context.Context) context.Context {
	return context.WithValue(ctx, contextKey{}, r)
}

// From returns the Recorder of a request, or nil. A goroutine started for the request begins with
//
//	defer panics.From(ctx).Recover("a preview", &err)
func From(ctx context.Context) *Recorder {
	r, _ := ctx.Value(contextKey{}).(*Recorder)
	return r
}

// Handler responds with status 500 when next panics. If the response has started, it aborts the connection instead, so
// that the client cannot mistake a partial response for a complete one.
func (r *Recorder) Handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		out := &response{ResponseWriter: w}
		defer func() {
			switch p := recover(); p {
			case nil:
			case http.ErrAbortHandler:
				panic(p)
			default:
				out.fail(r.Record(req.Method+" "+req.URL.Path, p))
			}
		}()
		next.ServeHTTP(out, req.WithContext(r.With(req.Context())))
	})
}

// response tracks whether a response has started.
type response struct {
	http.ResponseWriter
	started bool
}

// fail sends an error in place of the response, or aborts the connection if the response has started.
func (w *response) fail(err error) {
	if w.started {
		panic(http.ErrAbortHandler)
	}

	clear(w.Header())
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusInternalServerError)
	_ = json.NewEncoder(w).Encode(map[string]any{"error": err.Error(), "code": errcode.Internal})
}

func (w *response) WriteHeader(status int) {
	w.started = true
	w.ResponseWriter.WriteHeader(status)
}

func (w *response) Write(p []byte) (int, error) {
	w.started = true
	return w.ResponseWriter.Write(p)
}

func (w *response) Flush() { _ = w.FlushError() }

func (w *response) FlushError() error {
	w.started = true
	return http.NewResponseController(w.ResponseWriter).Flush()
}

// Unwrap gives http.ResponseController and WebSocket upgrades access to the connection.
func (w *response) Unwrap() http.ResponseWriter { return w.ResponseWriter }
