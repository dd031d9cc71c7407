package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
	"time"

	"signalbox/internal/errcode"
	"signalbox/internal/routine"
)

// While the nodes report a temporary failure, a client retries every retryInterval, for up to retryTimeout.
const (
	retryTimeout  = 30 * time.Second
	retryInterval = 250 * time.Millisecond
)

// Request is an HTTP request with its body in memory, so that it can be sent more than once.
//
// The client repeats a request, on the same node or another one, if it is idempotent or has provably not been carried
// out. Otherwise it returns an *UnknownOutcomeError.
type Request struct {
	Method, Path string
	ContentType  string // the media type of Body
	Body         []byte
	NoTimeout    bool // the response may take any time, so the client's timeout does not apply

	// Idempotent says that carrying the request out twice is harmless. A GET is always idempotent.
	Idempotent bool
	// Insist makes the client keep sending an idempotent request while the nodes cannot tell its outcome.
	Insist bool
	// Check tells the user how to find out whether a request that is not idempotent has taken effect.
	Check string
}

// Stream is a response whose body is read as it arrives. The caller must close the body.
type Stream struct {
	Header http.Header
	Body   io.ReadCloser
}

// PostJSON is Do for a POST whose body is the JSON of value.
func (c *Client) PostJSON(ctx context.Context, r Request, value, into any) (err error) {
	r.Method = http.MethodPost
	r.ContentType = "application/json"
	if r.Body, err = json.Marshal(value); err != nil {
		return err
	}
	return c.Do(ctx, r, into)
}

// Do sends a request, and retries it while the nodes are starting or busy. If into is a *Stream, it receives the open
// response, and if it is a *Text, the raw body. Any other value is decoded from JSON.
func (c *Client) Do(ctx context.Context, r Request, into any) error {
	if c.configErr != nil {
		return c.configErr
	}

	for begun := time.Now(); ; {
		again, err := c.tryNodes(ctx, r, into)
		if !again || time.Since(begun) > retryTimeout || !routine.Pause(ctx, retryInterval) {
			return err
		}
	}
}

// tryNodes tries each node once, starting with the one that answered last. It moves on to the next node if one cannot
// be reached, is unavailable or has an internal error, provided that the request is safe to repeat. again reports
// whether another round may succeed.
func (c *Client) tryNodes(ctx context.Context, r Request, into any) (again bool, err error) {
	var errs []error
	idempotent := r.Idempotent || r.Method == http.MethodGet
	first := int(c.last.Load())
	for i := range c.nodes {
		at := (first + i) % len(c.nodes)
		mayHaveRun, err := c.send(ctx, c.nodes[at], r, into)

		var answer *StatusError
		answered := errors.As(err, &answer)
		if err == nil || (answered && answer.isAboutInput()) {
			c.last.Store(int32(at))
			return false, err
		}
		if mayHaveRun && !idempotent {
			return false, &UnknownOutcomeError{Err: err, Check: r.Check}
		}

		// The first node that answers decides, so that a query that has timed out is not run for ever.
		if answered && !errors.As(errors.Join(errs...), new(*StatusError)) {
			again = answer.isTemporary() || (r.Insist && answer.Code == errcode.Unavailable)
		}
		errs = append(errs, err)
	}
	return again, errors.Join(errs...)
}

// send makes one attempt on one node. If that fails, mayHaveRun is false only if the node has provably done nothing.
func (c *Client) send(ctx context.Context, node string, r Request, into any) (mayHaveRun bool, err error) {
	// Nothing is sent without a connection. net/http asks for a second one by itself, but for a POST without an
	// Idempotency-Key only if the server cannot have processed the first attempt.
	var connected atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { connected.Store(false) },
		GotConn: func(httptrace.GotConnInfo) { connected.Store(true) },
	})

	req, err := http.NewRequestWithContext(ctx, r.Method, node+r.Path, bytes.NewReader(r.Body))
	if err != nil {
		return false, errcode.Errorf(errcode.Invalid, "%w", err)
	}
	req.Header.Set("Content-Type", r.ContentType)
	if _, isText := into.(*Text); isText && isLoopback(req.URL.Hostname()) {
		req.Header.Set("Accept-Encoding", "identity") // Compressing a large result takes longer than computing it.
	}
	if c.token != "" {
		req.Header.Set("Authorization", "Bearer "+c.token)
	}

	httpClient := *c.http
	if r.NoTimeout {
		httpClient.Timeout = 0
	}
	res, err := httpClient.Do(req)
	if err != nil {
		return connected.Load(), transportError(req, err)
	}
	return !isRefusal(res), receive(req, res, into)
}

// isRefusal reports whether a response says that the request was not carried out. A node's 503 does, and has
// Retry-After. A proxy may answer 503 after it has passed the request on.
func isRefusal(res *http.Response) bool {
	if res.StatusCode == http.StatusServiceUnavailable {
		return res.Header.Get("Retry-After") != ""
	}
	return res.StatusCode >= 400 && res.StatusCode < 500
}

// receive stores the response to req in into, or returns the error that it reports.
func receive(req *http.Request, res *http.Response, into any) error {
	if s, ok := into.(*Stream); ok && res.StatusCode < 300 {
		s.Header = res.Header
		s.Body = res.Body
		return nil
	}

	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil {
		return errcode.Errorf(errcode.Unavailable, "%s: %w", req.URL.Redacted(), err)
	}
	if res.StatusCode >= 300 {
		return responseError(req, res, body)
	}

	if t, ok := into.(*Text); ok {
		t.Text = body
		t.Notices = res.Header.Values("Signalbox-Notice")
		_, err := fmt.Sscan(res.Header.Get("Signalbox-Index")+" "+res.Header.Get("Signalbox-Rows"), &t.Index, &t.Len)
		return err
	}
	return json.Unmarshal(body, into)
}
