// Package httpstream reads an endless HTTP response that consists of JSON lines or server-sent events.
//
// If events have IDs, it resumes after the last stored one, as far as the server still has them. Without IDs it can
// only request the minutes that it has missed, if the server has a parameter for that.
package httpstream

import (
	"context"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"signalbox/edge/source"
	"signalbox/internal/httpcall"
)

const (
	// idleTimeout is the silence after which a connection counts as dead. Servers send a keep-alive every 15 or 20 s.
	idleTimeout = time.Minute
	maxEvent    = 4 << 20 // bytes per line or event

	// maxBackfillMinutes is the most that the API of X resends.
	maxBackfillMinutes = 5
	// backfillPlaceholder in the URL is replaced by the minutes since the last message.
	backfillPlaceholder = "{back}"

	refusalWait   = 5 * time.Second  // minimum wait after an error response
	rateLimitWait = time.Minute      // minimum wait after status 429
	maxServerWait = 15 * time.Minute // maximum wait that a server may ask for

	errorBody = 64 << 10 // how many bytes of an error response are read
	errorText = 300      // how much of it is shown
)

// Source follows one stream.
type Source struct {
	*source.Queue
	cfg         source.Config
	env         source.Env
	client      *http.Client
	idleTimeout time.Duration

	// Only Run's goroutine uses these fields.
	last  mark          // position of the latest message
	retry time.Duration // delay that the server has requested before a reconnect
}

// mark is the position in the stream after a message. It is the Mark of each message.
type mark struct {
	id string // the last event ID; empty if there is none
	at int64  // receive time in Unix seconds
}

// Open creates the source for url: https://… or http://…
func Open(cfg source.Config, env source.Env) (source.Source, error) {
	s := &Source{Queue: source.NewQueue(cfg.Called()), cfg: cfg, env: env, idleTimeout: idleTimeout, last: mark{id: env.Positions["id"]}}
	s.last.at, _ = strconv.ParseInt(env.Positions["time"], 10, 64)

	conf, _, err := cfg.Client()
	s.client = &http.Client{Transport: &http.Transport{
		TLSClientConfig:       conf,
		Proxy:                 http.ProxyFromEnvironment,
		TLSHandshakeTimeout:   refusalWait * 2,
		ResponseHeaderTimeout: idleTimeout,
	}}
	return s, err
}

// Run implements source.Source.
func (s *Source) Run(ctx context.Context) error { return s.Keep(ctx, s.env.Log, s.follow) }

// follow reads one response until it ends. Servers end a stream on purpose every few minutes.
func (s *Source) follow(run context.Context) error {
	ctx, cancel := context.WithCancel(run)
	defer cancel()
	alive := time.AfterFunc(s.idleTimeout, cancel)
	defer alive.Stop()

	resp, err := s.request(ctx)
	// Unwrap a url.Error, because it quotes the address, which may contain secrets.
	if failed, ok := errors.AsType[*url.Error](err); ok {
		return s.cfg.Secrets().Error(failed.Err)
	}
	if err != nil {
		return err
	}
	defer resp.Body.Close()

	if resp.StatusCode == http.StatusNoContent {
		s.Down(errors.New("the server answers 204, which means: do not come back"))
		alive.Stop()
		<-run.Done()
		return nil
	}
	if resp.StatusCode != http.StatusOK {
		return s.scrubbed(refusal(resp))
	}

	s.Up()
	kind, _, _ := mime.ParseMediaType(resp.Header.Get("Content-Type"))
	put := func(event string, data []byte) error { return s.put(run, event, data) }
	if body := (idleTimeoutReader{resp.Body, alive, s.idleTimeout}); kind == "text/event-stream" {
		err = s.readEvents(body, put)
	} else {
		delimited := resp.ContentLength >= 0 || len(resp.TransferEncoding) > 0
		err = s.readLines(body, delimited, put)
	}

	if ctx.Err() != nil && run.Err() == nil {
		return fmt.Errorf("nothing came for %v, not even a sign of life", s.idleTimeout)
	}
	return err
}

// request sends the GET request, and asks the server to resume after the last message.
func (s *Source) request(ctx context.Context) (*http.Response, error) {
	back := 0
	if s.last.at > 0 {
		back = int(min(maxBackfillMinutes, time.Since(time.Unix(s.last.at, 0))/time.Minute+1))
	}

	req, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.ReplaceAll(s.cfg.URL, backfillPlaceholder, strconv.Itoa(back)), nil)
	if err != nil {
		return nil, errors.Join(source.ErrNever, err)
	}

	req.Header.Set("Accept", "text/event-stream, */*;q=0.1")
	req.Header.Set("User-Agent", "signalbox")
	if s.last.id != "" {
		req.Header.Set("Last-Event-ID", s.last.id)
	}
	switch {
	case s.cfg.Username != "":
		req.SetBasicAuth(s.cfg.Username, s.cfg.Password)
	case s.cfg.Password != "":
		req.Header.Set("Authorization", "Bearer "+s.cfg.Password)
	}
	return s.client.Do(req)
}

// scrubbed removes secrets that a refusal quotes, and shortens it.
func (s *Source) scrubbed(err error) error {
	if later, ok := errors.AsType[*source.Later](err); ok {
		later.Err = fmt.Errorf("%.*s", errorText, s.cfg.Secrets().Hide(later.Error()))
	}
	return err
}

// refusal turns an error response into a source.Later that says when to retry. Services block clients that retry too
// often.
func refusal(resp *http.Response) error {
	text, _ := io.ReadAll(io.LimitReader(resp.Body, errorBody))
	err := fmt.Errorf("the server answers %s: %s", resp.Status, strings.TrimSpace(string(text)))
	rateLimited := resp.StatusCode == http.StatusTooManyRequests

	wait := refusalWait
	if rateLimited {
		wait = rateLimitWait
	}
	if asked, ok := httpcall.RetryAfterHeader(resp.Header, maxServerWait); ok {
		wait = max(wait, asked)
	} else if at, perr := strconv.ParseInt(resp.Header.Get("X-Rate-Limit-Reset"), 10, 64); perr == nil && rateLimited {
		wait = max(wait, time.Until(time.Unix(at, 0)))
	}
	return &source.Later{Err: err, After: min(wait, maxServerWait)}
}

func (s *Source) put(ctx context.Context, event string, data []byte) error {
	now := time.Now()
	s.last.at = now.Unix()
	topic := "http"
	if event != "" && event != "message" && s.cfg.Topic == "" {
		topic += "/" + event
	}
	return s.Put(ctx, source.Message{Topic: s.cfg.Message(topic, event), Payload: data, At: now, Mark: s.last})
}

// Positions implements source.Source.
func (s *Source) Positions(msgs []source.Message) []source.Position {
	m := msgs[len(msgs)-1].Mark.(mark)
	return []source.Position{{Source: s.Name, Part: "id", At: m.id}, {Source: s.Name, Part: "time", At: strconv.FormatInt(m.at, 10)}}
}
