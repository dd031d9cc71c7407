package endpoint

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"signalbox/internal/conceal"
	"signalbox/internal/httpcall"
	"signalbox/internal/wording"
	"signalbox/sinks"
)

const (
	// minPause is the shortest pause before a retry. It applies if the endpoint sends no Retry-After.
	minPause = 100 * time.Millisecond
	// maxPause is the longest Retry-After that a write waits for. While more time than that remains, writes fail at
	// once.
	maxPause = 10 * time.Second

	// maxShownTarget limits the length of a target or a redirect in error messages.
	maxShownTarget = 200
)

// request is one call of the endpoint.
type request struct {
	table, target  string // for errors
	url            string
	body           []byte
	contentType    string
	idempotencyKey string // empty if the header is omitted
	isForDatabase  bool   // the body is line protocol

	// isExpired reports whether a command in the body has exceeded endpoint_max_age by now.
	isExpired func() bool
}

// refusal describes a response which says that the endpoint will never accept at least one row of the request.
type refusal string

func (r refusal) Error() string { return string(r) }

// sender makes HTTP requests and interprets the responses. It is not safe for concurrent use.
type sender struct {
	opt     *Options
	host    string
	client  *http.Client
	secrets *conceal.Secrets
	zip     *gzip.Writer // nil until it is needed

	// answered is set if the last request got a final response, as opposed to none or one that asks for a retry.
	answered bool
	// notBefore is the earliest time for the next request, according to Retry-After.
	notBefore time.Time
	// busy describes the response that has set notBefore.
	busy error
}

func newSender(o *Options, proxy func(*http.Request) (*url.URL, error)) *sender {
	transport := &http.Transport{TLSClientConfig: o.TLS, Proxy: proxy, IdleConnTimeout: time.Minute}
	noRedirect := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &sender{opt: o, host: conceal.Origin(o.URL), secrets: secretsOf(o),
		client: &http.Client{Transport: transport, Timeout: o.Timeout, CheckRedirect: noRedirect}}
}

// send makes a request. It returns nil, a refusal, a sinks.TableError, errExpired, or an error that concerns the whole
// endpoint.
//
// If the endpoint is busy, send retries once, provided that the previous request got a final response. An endpoint that
// states its rate limit with Retry-After thus gets rows at that rate. All other retries are left to the caller, whose
// backoff grows only while the endpoint accepts nothing.
func (s *sender) send(ctx context.Context, r *request) error {
	for {
		if err := s.pause(ctx); err != nil {
			return err
		}
		if r.isExpired() {
			return errExpired
		}

		wasAnswered := s.answered
		s.answered = false
		res, body, err := s.call(ctx, r)
		if err != nil {
			return s.describeFailure(ctx, err)
		}

		if !s.isBusy(res.StatusCode) {
			s.answered = true
			return s.classifyAnswer(r, res, body)
		}

		s.busy = fmt.Errorf("%s; the request is repeated", s.describeAnswer(r, res, body))
		s.notBefore = time.Now().Add(max(httpcall.RetryAfter(res.Header, body), minPause))
		if !wasAnswered && res.StatusCode == http.StatusInternalServerError {
			// The table's rows may be the cause, so blame the table and let the other tables proceed.
			return sinks.InTable(r.table, fmt.Errorf("%w. If its rows are the cause, add 500 to the skip_statuses of the "+
				"endpoint %s in core.yaml", s.busy, s.opt.Name))
		}
		if !wasAnswered {
			return s.busy
		}
	}
}

// pause waits until notBefore. It returns an error instead if the wait would be too long, or if ctx ends first.
func (s *sender) pause(ctx context.Context) error {
	wait := time.Until(s.notBefore)
	if wait <= 0 {
		return nil
	}
	if wait > maxPause {
		return fmt.Errorf("%w at %s, as it asks", s.busy, s.notBefore.UTC().Format(time.RFC3339))
	}

	select {
	case <-time.After(wait):
		return nil
	case <-ctx.Done():
		return s.busy
	}
}

// call makes one HTTP request, and returns the response with its body.
func (s *sender) call(ctx context.Context, r *request) (res *http.Response, answer []byte, err error) {
	req, err := http.NewRequestWithContext(ctx, s.opt.Method, r.url, bytes.NewReader(s.compress(r.body)))
	if err != nil {
		return nil, nil, err
	}

	req.Header.Set("User-Agent", "signalbox")
	req.Header.Set("Content-Type", r.contentType)
	if r.idempotencyKey != "" {
		req.Header.Set("Idempotency-Key", r.idempotencyKey)
	}
	if s.opt.Gzip {
		req.Header.Set("Content-Encoding", "gzip")
	}
	for name, value := range s.opt.Headers { // unordered: into another map
		req.Header.Set(name, value)
	}
	if host := req.Header.Get("Host"); host != "" {
		req.Host = host
	}

	if res, err = s.client.Do(req); err != nil {
		return nil, nil, err
	}
	defer res.Body.Close()
	return res, httpcall.Body(res), nil
}

func (s *sender) compress(body []byte) []byte {
	if !s.opt.Gzip {
		return body
	}

	// With a valid level and a buffer, none of these calls fails.
	var out bytes.Buffer
	if s.zip == nil {
		s.zip, _ = gzip.NewWriterLevel(&out, gzip.BestSpeed)
	}
	s.zip.Reset(&out)
	_, _ = s.zip.Write(body)
	_ = s.zip.Close()
	return out.Bytes()
}

// isBusy reports whether a status indicates a temporary failure, so that the request should be retried.
func (s *sender) isBusy(status int) bool {
	isTemporary := status == http.StatusRequestTimeout || status == http.StatusTooManyRequests || status/100 == 5
	return isTemporary && !slices.Contains(s.opt.SkipStatuses, status)
}

// classifyAnswer interprets a response that a retry alone would not change. It returns nil for a success, a refusal if rows are
// to blame, and a sinks.TableError otherwise.
func (s *sender) classifyAnswer(r *request, res *http.Response, body []byte) error {
	aboutRows := []int{http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity}
	switch status := res.StatusCode; {
	case s.hasMissedDatabase(r, status, body):
		return sinks.InTable(r.table, fmt.Errorf("%s; that is no answer of a database, which confirms points without a body: "+
			"check the url of the endpoint %s in core.yaml, such as /api/v2/write, and its tls",
			s.describeAnswer(r, res, body), s.opt.Name))
	case status/100 == 2:
		return nil
	case slices.Contains(aboutRows, status) || slices.Contains(s.opt.SkipStatuses, status):
		return refusal(s.describeAnswer(r, res, body))
	default:
		return sinks.InTable(r.table, fmt.Errorf("%s; correct the endpoint %s in core.yaml, or add %d to its "+
			"skip_statuses to refuse only the rows that get this answer", s.describeAnswer(r, res, body), s.opt.Name, status))
	}
}

// hasMissedDatabase reports whether the response to line protocol comes from something other than a database. Such a
// response must not count the points as delivered or refused.
//
// A database confirms a write without a body. InfluxDB 2 answers a wrong path with 200 and its user interface, or with
// a list of its links. nginx answers an expired client certificate with 400 and a web page.
func (s *sender) hasMissedDatabase(r *request, status int, body []byte) bool {
	if !r.isForDatabase || slices.Contains(s.opt.SkipStatuses, status) {
		return false
	}

	body = bytes.TrimSpace(body)
	if status/100 == 2 {
		return len(body) > 0
	}
	return status == http.StatusBadRequest && bytes.HasPrefix(body, []byte("<"))
}

// describeAnswer formats a response for an error message, with the secrets hidden.
func (s *sender) describeAnswer(r *request, res *http.Response, body []byte) string {
	text := s.host
	if r.target != "" {
		text += ", for " + wording.Shorten(r.target, maxShownTarget) + ","
	}
	text += " answered " + httpcall.Excerpt(res.Status, []byte(s.secrets.Hide(string(body))))

	if to, err := res.Location(); err == nil && res.StatusCode/100 == 3 {
		text += " (a redirect to " + wording.Shorten(conceal.URL(to.String()), maxShownTarget) + ", which is not followed)"
	}
	return text
}

// describeFailure explains why a request got no response. It leaves out the URL, which net/http puts into its errors.
func (s *sender) describeFailure(ctx context.Context, err error) error {
	// The deadline of the whole write has passed, as opposed to the timeout of one request.
	if ctx.Err() != nil {
		return fmt.Errorf("%s is still working through many requests, and gets the rest next; "+
			"an endpoint_format with batches needs fewer", s.host)
	}

	if failed, ok := errors.AsType[*url.Error](err); ok {
		if failed.Timeout() {
			return fmt.Errorf("%s did not answer in time (timeout: %s); on a slow link, raise timeout or lower batch_bytes",
				s.host, s.opt.Timeout)
		}
		err = failed.Err
	}
	return fmt.Errorf("%s: %s", s.host, s.secrets.Hide(err.Error()))
}
