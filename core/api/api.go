// Package api is the core's public HTTP interface: queries, apply, uploads,
// status, live events and metrics.
//
// Request bodies are bounded, and errors are JSON with a reason. A query changes nothing, and reports the log index at
// which it was answered. The package does not run Raft or the engine: everything that it serves is passed in through
// Server.
package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"signalbox/core/auth"
	"signalbox/core/auth/sso"
	"signalbox/core/catalog"
	"signalbox/core/fsm"
	"signalbox/core/ingest"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/static/keyed"
	"signalbox/internal/errcode"
)

// Bounds of requests.
const (
	MaxQueryBytes = 64 << 10
	maxApplyBytes = 256 << 20 // the files of one apply
	maxApplies    = 4         // concurrent applies, each of which parses the rows of its static tables in memory

	// changeTimeout bounds a small change, such as retiring an agent, silencing an alert or editing a row.
	changeTimeout = 30 * time.Second
)

// State answers queries on this node.
type State interface {
	Query(ctx context.Context, sql string, limits engine.QueryLimits) (*column.Batch, uint64, error)
	Each(ctx context.Context, sql string, limits engine.QueryLimits, use func(*column.Batch) error) error
	Alerts(resolved int) (active, over []alert.Active, index uint64)
	Silences() alert.Silences
	Rules() []alert.Rule
	// KeyedTable returns a static table whose rows are edited or polled, and so change individually.
	KeyedTable(name string) (*keyed.State, error)

	Access(engine.Restriction) (*engine.Access, error)
	Describe(d engine.Dialect, sql string) (*column.Schema, error)
	// Version changes with the declarations, and with the rows of static tables.
	Version() uint64
}

// Server serves the API. All fields are required except Page, Hosts, Leader and Authority.
type Server struct {
	Access  *Access
	State   State
	Queries *Queries
	// Hosts checks the Host header. If it is nil, any name is accepted. That is safe with TLS, because the node has no
	// certificate for a foreign name.
	Hosts   *Hosts
	Catalog *catalog.Catalog

	Status    func() Status
	Tables    func() []engine.TableInfo
	Documents func(ddl.Kind) []ddl.Document
	Events    *Events
	Agents    http.Handler
	Metrics   http.Handler

	// Hung returns the log entry whose application hangs, or 0. It may be nil.
	Hung func() uint64
	// Ready returns nil if this node can accept readings and answer queries.
	Ready func() error
	// Current returns nil once this node has replayed its log. Until then its tables and alerts are out of date.
	Current func() error

	Members func(context.Context, MemberChange) error
	// Leader returns a handler that forwards requests to the leader. If Leader is nil or returns nil, this node answers
	// them itself.
	Leader    func() http.Handler
	Authority *Authority // nil without TLS
	Backup    func(ctx context.Context, begin func(name string) io.Writer) error
	Receivers Receivers

	Page    http.Handler // serves the web UI at "/"; may be nil
	PageURL string       // the address of the web UI for login links; may be empty
	SSO     *sso.Client  // nil without single sign-on

	// Poll polls the source of a table now. It is called on the leader, and is nil if this server polls no sources.
	Poll func(ctx context.Context, table string) (RowsChanged, error)

	// ExternalURL is the setting external_url without a trailing slash. It may be empty.
	ExternalURL string

	Log   io.Writer // may be nil
	Debug DebugSources

	// Generation returns a comparable value that changes when tables may have changed without events. May be nil.
	Generation func() any

	// applies is a semaphore of size maxApplies. See admitApply.
	applies chan struct{}
}

// Caller returns who makes a request. A handler that changes something passes the request's context on, so that $audit
// names the caller. See catalog.Catalog.Do.
func Caller(r *http.Request) auth.Caller { return auth.Of(r.Context()) }

// alive answers the liveness probe. It takes no lock, so that it answers whatever hangs.
func (s *Server) alive(w http.ResponseWriter, _ *http.Request) {
	if s.Hung != nil {
		if entry := s.Hung(); entry != 0 {
			http.Error(w, fmt.Sprintf("applying log entry %d has taken over a minute: restart this node", entry),
				http.StatusServiceUnavailable)
			return
		}
	}
	_, _ = io.WriteString(w, "ok\n")
}

func (s *Server) ready(w http.ResponseWriter, _ *http.Request) {
	if err := s.Ready(); err != nil {
		setRetry(w, http.StatusServiceUnavailable)
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	_, _ = io.WriteString(w, "ready\n")
}

// reply sends v as JSON with an HTTP status.
func reply(w http.ResponseWriter, code int, v any) {
	b, err := json.Marshal(v)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}

	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(answerTimeout)) // test writers may not support deadlines
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	_, _ = w.Write(append(b, '\n'))
}

// Failure is the body of every error response.
type Failure struct {
	Error string       `json:"error"`
	Code  errcode.Code `json:"code"`
}

// fail sends an error with its code and the matching HTTP status.
func fail(w http.ResponseWriter, err error) {
	code, status := classify(err)
	setRetry(w, status)
	if status == http.StatusUnauthorized {
		w.Header().Set("WWW-Authenticate", "Bearer")
	}
	reply(w, status, Failure{Error: err.Error(), Code: code})
}

// handler serves a route, and returns the value to send as JSON. It returns nil, nil if it has written the response
// itself.
type handler func(w http.ResponseWriter, r *http.Request) (any, error)

// ServeHTTP implements http.Handler.
func (f handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch answer, err := f(w, r); {
	case err != nil:
		fail(w, err)
	case answer != nil:
		reply(w, http.StatusOK, answer)
	}
}

// setRetry sets Retry-After for the statuses that a client may retry.
func setRetry(w http.ResponseWriter, status int) {
	if status == http.StatusTooManyRequests || status == http.StatusServiceUnavailable {
		w.Header().Set("Retry-After", "1")
	}
}

var statuses = map[errcode.Code]int{
	errcode.Invalid:     http.StatusBadRequest,
	errcode.NotFound:    http.StatusNotFound,
	errcode.Conflict:    http.StatusConflict,
	errcode.Unavailable: http.StatusServiceUnavailable,
	errcode.Internal:    http.StatusInternalServerError,
}

// classify returns the code of an error and its HTTP status. For some errors the status is more specific than the code.
func classify(err error) (errcode.Code, int) {
	var tooLarge *http.MaxBytesError
	var refused *statusError
	var refusal *catalog.Refusal
	switch {
	case errors.As(err, &refusal):
		// Clients that were written for the first release expect 400 for every refusal.
		return refusal.ErrorCode(), http.StatusBadRequest
	case errors.As(err, &refused):
		return refused.ErrorCode(), refused.status
	case errors.As(err, &tooLarge):
		return errcode.Invalid, http.StatusRequestEntityTooLarge
	case errors.Is(err, errSlow):
		return errcode.Invalid, http.StatusRequestTimeout
	case errors.Is(err, ingest.ErrOverloaded), errors.Is(err, errBusy), errors.Is(err, errApplies):
		return errcode.Unavailable, http.StatusTooManyRequests
	case errors.Is(err, ingest.ErrIndeterminate), errors.Is(err, context.DeadlineExceeded):
		return errcode.Unavailable, http.StatusGatewayTimeout
	}

	code := errcode.Of(err)
	return code, statuses[code]
}

// requireCurrent wraps a handler so that it answers 503 while this node replays its log.
func (s *Server) requireCurrent(next handler) http.Handler {
	return handler(func(w http.ResponseWriter, r *http.Request) (any, error) {
		if err := s.Current(); err != nil {
			return nil, err
		}
		return next(w, r)
	})
}

// fromOtherSite reports whether a browser sent the request on behalf of a page of another origin.
func fromOtherSite(r *http.Request) bool {
	if site := r.Header.Get("Sec-Fetch-Site"); site != "" {
		return site != "same-origin" && site != "none"
	}

	// Browsers omit Sec-Fetch-Site over plain HTTP, so fall back to Origin.
	o := r.Header.Get("Origin")
	if o == "" {
		return false
	}
	own, err := url.Parse("http://" + r.Host)
	u, err2 := url.Parse(o)
	return err != nil || err2 != nil || u.Host != own.Host
}

// decode reads a JSON body and rejects unknown fields. Its error begins with must, which describes the expected body.
func decode(w http.ResponseWriter, r *http.Request, into any, must string) error {
	dec := json.NewDecoder(http.MaxBytesReader(w, r.Body, MaxQueryBytes))
	dec.DisallowUnknownFields()
	if err := dec.Decode(into); err != nil {
		return errcode.Errorf(errcode.Invalid, "%s: %w", must, err)
	}
	return nil
}

func (s *Server) retire(w http.ResponseWriter, r *http.Request) (any, error) {
	return changeAgent(w, r, "retire", s.Catalog.Retire)
}

func (s *Server) park(w http.ResponseWriter, r *http.Request) (any, error) {
	return changeAgent(w, r, "park", s.Catalog.Park)
}

// changeAgent serves a request that names an agent, by calling change with that name. verb names the action in errors.
func changeAgent[T any](w http.ResponseWriter, r *http.Request, verb string,
	change func(context.Context, string) (T, error)) (any, error) {
	must := verb + `: the body must be {"agent": "NAME"}`
	var req AgentRequest
	if err := decode(w, r, &req, must); err != nil {
		return nil, err
	}
	if req.Agent == "" {
		return nil, errcode.Errorf(errcode.Invalid, "%s: no agent is named", must)
	}

	ctx, cancel := context.WithTimeout(r.Context(), changeTimeout)
	defer cancel()
	return change(ctx, req.Agent)
}

var _ State = (*fsm.Machine)(nil)
