// Package inbox is an HTTP listener that accepts the InfluxDB write API, versions 1 to 3, and raw messages.
//
// A request succeeds only when all of it is on disk. Under overload, the response makes clients retry. Lines that a
// client resends because it missed the response are not stored twice, provided that each has a timestamp.
package inbox

import (
	"context"
	"crypto/subtle"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"signalbox/edge/decode"
	"signalbox/edge/source"
	"signalbox/internal/panics"
)

// A request that exceeds one of these limits is refused and counted.
const (
	maxBody    = 32 << 20        // decompressed bytes per request: 100 times what Telegraf sends
	maxBodies  = 64 << 20        // bytes of all the requests that are being read
	maxMessage = 1 << 20         // bytes per raw message; no mapping accepts more
	maxWait    = 4 * time.Second // time to wait for the disk; Telegraf gives up after 5 s
	readWithin = 2 * time.Minute // time to read the whole request
)

// Source is the HTTP listener.
type Source struct {
	*source.Queue
	cfg source.Config
	env source.Env
	at  *url.URL

	pieces    pieceIndex
	databases databases
	held      atomic.Int64 // bytes of bodies that are being read
}

// Open creates the source for listen: http://HOST:PORT.
func Open(cfg source.Config, env source.Env) (source.Source, error) {
	at, err := cfg.Parse()
	if err != nil {
		return nil, err
	}
	if cfg.Password == "" && !source.Loopback(at.Hostname()) {
		return nil, fmt.Errorf("everybody on the network could write to it: set password, which senders show as their token or password")
	}

	s := &Source{Queue: source.NewQueue(cfg.Called()), cfg: cfg, env: env, at: at}
	s.databases.names = map[string]bool{}
	s.pieces.restore(env.Positions)
	return s, nil
}

// Run implements source.Source.
func (s *Source) Run(ctx context.Context) error { return s.Keep(ctx, s.env.Log, s.serve) }

func (s *Source) serve(ctx context.Context) error {
	l, err := s.cfg.ListenTCP(s.at)
	if err != nil {
		return err
	}

	srv := &http.Server{
		Handler:           panics.Process(s.env.Log).Handler(s),
		ReadHeaderTimeout: 10 * time.Second,
		ReadTimeout:       readWithin,
		IdleTimeout:       readWithin,
	}
	stop := context.AfterFunc(ctx, func() { srv.Close() })
	defer stop()

	s.Up()
	return srv.Serve(l)
}

// ServeHTTP routes a request by its path. http.ServeMux would redirect topics that start with a slash, and devices do
// not follow redirects.
func (s *Source) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	topic, raw := strings.CutPrefix(r.URL.Path, "/v1/messages/")
	lookup := r.Method == http.MethodGet && (r.URL.Path == "/query" || r.URL.Path == "/api/v2/buckets")

	switch {
	case r.URL.Path == "/ping":
		w.Header().Set("X-Influxdb-Version", "signalbox")
		w.WriteHeader(http.StatusNoContent)
	case r.URL.Path == "/health":
		answer(w, http.StatusOK, `{"name": "signalbox", "status": "pass", "message": "ready for writes"}`)
	case r.URL.Path == "/ready":
		answer(w, http.StatusOK, `{"status": "ready"}`)
	case r.Method != http.MethodPost && !lookup:
		s.refuse(w, http.StatusMethodNotAllowed, "method", "write with POST to /api/v2/write, /write or /v1/messages/TOPIC")
	case !s.allowed(r):
		s.denied(w, r)
	case r.URL.Path == "/query":
		s.query(w, r)
	case lookup:
		s.buckets(w, r)
	case r.URL.Path == "/write", r.URL.Path == "/api/v3/write_lp":
		s.write(w, r, r.URL.Query().Get("db"))
	case r.URL.Path == "/api/v2/write":
		s.write(w, r, r.URL.Query().Get("bucket"))
	case raw:
		s.serveMessage(w, r, topic)
	default:
		s.refuse(w, http.StatusNotFound, "path", "there is nothing at "+r.URL.Path+": write to /api/v2/write, /write or /v1/messages/TOPIC")
	}
}

// allowed reports whether a request has the right credentials. Clients send them as basic authentication, as a token in
// the Authorization header, or in the query string.
func (s *Source) allowed(r *http.Request) bool {
	if s.cfg.Password == "" {
		return true
	}

	query := r.URL.Query()
	user, password, basic := r.BasicAuth()
	kind, token, ok := strings.Cut(r.Header.Get("Authorization"), " ")
	hasToken := ok && (strings.EqualFold(kind, "Token") || strings.EqualFold(kind, "Bearer"))

	switch {
	case basic:
	case hasToken:
		user = s.cfg.Username
		password = strings.TrimSpace(token)
		// Version 2 accepts the credentials of a version 1 user as the token USER:PASSWORD.
		if name, rest, ok := strings.Cut(password, ":"); ok && s.accepts(name, rest) {
			return true
		}
	case query.Has("token"):
		user = s.cfg.Username
		password = query.Get("token")
	default:
		user = query.Get("u")
		password = query.Get("p")
	}
	return s.accepts(user, password)
}

func (s *Source) accepts(user, password string) bool {
	right := subtle.ConstantTimeCompare([]byte(password), []byte(s.cfg.Password)) == 1
	return right && (s.cfg.Username == "" || user == s.cfg.Username)
}

// denied responds to wrong credentials. On a 401, Telegraf keeps its data with version 2 but discards it with version
// 1, so version 1 gets a 503.
func (s *Source) denied(w http.ResponseWriter, r *http.Request) {
	status := http.StatusUnauthorized
	if r.URL.Path == "/write" {
		status = http.StatusServiceUnavailable
	}
	s.refuse(w, status, "password", "the token or password is missing or wrong: it is the one of `sources` in the agent's edge.yaml")
}

// serveMessage handles a request whose body is one raw message.
func (s *Source) serveMessage(w http.ResponseWriter, r *http.Request, topic string) {
	if topic == "" || strings.ContainsAny(topic, "+#\x00") {
		s.refuse(w, http.StatusBadRequest, "topic", "the path has no topic: write /v1/messages/TOPIC, without + and #")
		return
	}

	body, ok := s.readBody(w, r, maxMessage)
	if !ok {
		return
	}

	p := newPiece(0)
	if !s.Offer(source.Message{Topic: s.cfg.Message(topic, ""), Payload: body, Mark: p}) {
		s.busy(w, "full")
		return
	}
	if !s.wait(w, r, p) {
		return
	}

	switch o := p.outcome; {
	case o.Rejected == 0:
		w.WriteHeader(http.StatusNoContent)
	case o.Reason == string(decode.Oversized):
		s.refuse(w, http.StatusRequestEntityTooLarge, "too_large", o.Detail)
	default:
		s.refuse(w, http.StatusBadRequest, "rejected", fmt.Sprintf("%s; stored=%d dropped=%d", o.Detail, o.Readings, o.Rejected))
	}
}

// wait waits until the last piece of a request is on disk, which implies that the earlier ones are. If it returns
// false, it has sent an error response or the client is gone.
func (s *Source) wait(w http.ResponseWriter, r *http.Request, last *piece) (stored bool) {
	late := time.NewTimer(maxWait)
	defer late.Stop()
	select {
	case <-last.stored:
		return true
	case <-late.C:
		s.busy(w, "disk")
	case <-r.Context().Done(): // The client has given up.
	}
	return false
}
