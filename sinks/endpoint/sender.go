package endpoint

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"regexp"
	"sync"
	"sync/atomic"
	"time"
)

// maxAnswerBytes limits how much of a response body is read. A bulk API describes each row of a batch in it.
const maxAnswerBytes = 16 << 20

// request is one call of the endpoint.
type request struct {
	target         string // see address
	body           []byte
	contentType    string
	idempotencyKey string // empty if the header is omitted

	rows      int
	isPayload bool // the rows are payloads, which must not be repeated after a 2xx
	hasPoints bool // the body is line protocol that this package has written
}

// response is an HTTP response whose body has been read.
type response struct {
	*http.Response
	body  []byte
	isCut bool // body is only the start
}

// sender makes HTTP requests, and interprets the responses; see answers.go. It is safe for concurrent use.
type sender struct {
	opt         *Options
	access      atomic.Pointer[access]
	successBody *regexp.Regexp
	client      *http.Client

	zipMu sync.Mutex
	zip   *gzip.Writer // nil until it is needed
}

// newSender needs options that have been checked, and must be followed by readSecrets.
func newSender(o *Options) *sender {
	s := &sender{opt: o, successBody: regexp.MustCompile(o.SuccessBody)}
	transport := &http.Transport{TLSClientConfig: o.TLS, Proxy: s.proxy, DialContext: o.Dial, IdleConnTimeout: time.Minute}
	noRedirect := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	s.client = &http.Client{Transport: transport, Timeout: o.Timeout, CheckRedirect: noRedirect}
	return s
}

// send makes a request, and says what has become of its rows.
func (s *sender) send(ctx context.Context, r *request) answer {
	var isConnected atomic.Bool
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { isConnected.Store(true) }}

	res, err := s.post(httptrace.WithClientTrace(ctx, trace), r)
	if err != nil {
		return s.classifyFailure(ctx, err, isConnected.Load())
	}
	return s.classify(ctx, r, res)
}

// post sends the body of a request with the endpoint's method.
func (s *sender) post(ctx context.Context, r *request) (*response, error) {
	address := s.access.Load().address.url(r.target)
	if r.hasPoints {
		address = withoutPrecision(address)
	}
	req, err := http.NewRequestWithContext(ctx, s.opt.Method, address, bytes.NewReader(s.compress(r.body)))
	if err != nil {
		return nil, err
	}

	req.Header.Set("Content-Type", r.contentType)
	if r.idempotencyKey != "" {
		req.Header.Set("Idempotency-Key", r.idempotencyKey)
	}
	if s.opt.Gzip {
		req.Header.Set("Content-Encoding", "gzip")
	}
	return s.call(req)
}

// call adds the endpoint's headers to a request, makes it, and reads the response.
func (s *sender) call(req *http.Request) (*response, error) {
	req.Header.Set("User-Agent", "signalbox")
	for name, value := range s.access.Load().headers { // unordered: into another map
		req.Header.Set(name, value)
	}
	if host := req.Header.Get("Host"); host != "" {
		req.Host = host
	}

	res, err := s.client.Do(req)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()

	body, err := io.ReadAll(io.LimitReader(res.Body, maxAnswerBytes))
	return &response{Response: res, body: body, isCut: err != nil || len(body) == maxAnswerBytes}, nil
}

func (s *sender) compress(body []byte) []byte {
	if !s.opt.Gzip {
		return body
	}

	s.zipMu.Lock()
	defer s.zipMu.Unlock()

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

// classifyFailure explains why a request got no response. It leaves out the URL, which net/http puts into its errors.
func (s *sender) classifyFailure(ctx context.Context, err error, wasConnected bool) answer {
	// The deadline of the whole write has passed, as opposed to the timeout of one request.
	if ctx.Err() != nil {
		return answer{verdict: unreachable, err: fmt.Errorf("%s is still working through many requests, and gets the "+
			"rest next; an endpoint_format with batches needs fewer", s.host())}
	}

	a := answer{verdict: unreachable}
	if wasConnected {
		a.verdict = busy
	}

	if failed, ok := errors.AsType[net.Error](err); ok && failed.Timeout() {
		a.isTooSlow = wasConnected
		a.err = fmt.Errorf("%s did not answer in time (timeout: %s); on a slow link, raise timeout", s.host(), s.opt.Timeout)
		return a
	}

	if failed, ok := errors.AsType[*url.Error](err); ok {
		err = failed.Err
	}
	a.err = fmt.Errorf("%s: %s", s.host(), s.access.Load().secrets.Hide(err.Error()))
	return a
}
