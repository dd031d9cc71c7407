package rowsource

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"signalbox/engine/column"
	"signalbox/internal/conceal"
	"signalbox/internal/httpcall"
	"signalbox/internal/secretfile"
)

const (
	maxRedirects = 10
	// maxRetryAfter bounds the pause that a server can ask for.
	maxRetryAfter = 24 * time.Hour
	// readBytes is how much of a response is read between two checks of its size.
	readBytes = 256 << 10

	acceptRows = "text/csv, application/json, */*;q=0.1"
	acceptJSON = "application/json"
)

// httpDriver serves a single poll, so cookies do not outlast the poll.
type httpDriver struct {
	config  Config
	url     *url.URL
	headers http.Header // Config.Headers, with the secrets read
	client  *http.Client

	received int // bytes of all pages
}

func newHTTP(c Config) (driver, error) {
	u, err := url.Parse(c.URL)
	if err != nil || u.Host == "" { // err is dropped because it quotes the URL
		return nil, errors.New("url: write https://HOST/PATH, and percent-encode special characters")
	}
	conf, err := c.clientTLS()
	if err != nil {
		return nil, err
	}
	headers, err := readHeaders(c.Headers)
	if err != nil {
		return nil, err
	}

	d := &httpDriver{config: c, url: u, headers: headers}
	transport := &http.Transport{TLSClientConfig: conf, Proxy: http.ProxyFromEnvironment, DialContext: c.Dial}
	jar, _ := cookiejar.New(nil) // it never fails
	d.client = &http.Client{Transport: transport, Jar: jar, CheckRedirect: d.checkRedirect}
	return d, nil
}

var headerName = regexp.MustCompile("^[\\w!#$%&'*+.^`|~-]+$")

// readHeaders validates the configured headers, and reads the values that are in files. Its errors quote no value.
func readHeaders(configured map[string]string) (http.Header, error) {
	headers := http.Header{}
	for _, name := range slices.Sorted(maps.Keys(configured)) {
		value, err := secretfile.ReadHeader(configured[name])
		switch {
		case !headerName.MatchString(name):
			return nil, errors.New("headers: a name has a space or a colon; write headers: {X-API-Key: env:NAME}")
		case slices.Contains([]string{"host", "accept-encoding"}, strings.ToLower(name)):
			return nil, fmt.Errorf("headers: %s cannot be set; remove it", name)
		case err != nil:
			return nil, fmt.Errorf("headers: %s: %w", name, err)
		case strings.ContainsAny(value, "\r\n\x00"):
			return nil, fmt.Errorf("headers: the value of %s must be one line", name)
		}
		headers.Set(name, value)
	}
	return headers, nil
}

// sameOrigin compares the scheme, the host and the port.
func sameOrigin(a, b *url.URL) bool {
	host := func(u *url.URL) string {
		defaultPort := map[string]string{"http": ":80", "https": ":443"}[u.Scheme]
		return strings.TrimSuffix(strings.ToLower(u.Host), defaultPort)
	}
	return a.Scheme == b.Scheme && host(a) == host(b)
}

// checkRedirect keeps credentials from following a redirect to another server, and refuses a redirect from HTTPS to
// HTTP.
func (d *httpDriver) checkRedirect(next *http.Request, earlier []*http.Request) error {
	next.Header.Del("Referer") // the URL may contain a token

	// net/http would keep Authorization for other ports and for subdomains.
	if !strings.EqualFold(earlier[0].URL.Host, next.URL.Host) {
		next.Header.Del("Authorization")
	}
	if !sameOrigin(d.url, next.URL) {
		for name := range d.headers { // unordered: all of them
			next.Header.Del(name)
		}
	}

	switch {
	case len(earlier) >= maxRedirects:
		return fmt.Errorf("more than %d redirects", maxRedirects)
	case earlier[0].URL.Scheme == "https" && next.URL.Scheme != "https":
		return errors.New("the server redirects from HTTPS to HTTP")
	}
	return nil
}

func (d *httpDriver) close() { d.client.CloseIdleConnections() }

func (d *httpDriver) fetch(ctx context.Context, r Request) (*column.Batch, error) {
	pages, err := d.fetchPages(ctx, r)
	if err != nil {
		return nil, err
	}

	r.found.IsPaged = len(pages) > 1

	// Some servers answer a wrong key with status 200 and a text that repeats the request.
	rows, err := readPages(pages, r)
	return rows, d.secrets().InQuotes(err)
}

// newRequest returns a GET request. It adds the login only for the source's host, and the configured headers only for
// the source's origin.
func (d *httpDriver) newRequest(ctx context.Context, u *url.URL, accept string) (*http.Request, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Accept", accept)
	req.Header.Set("Cache-Control", "no-cache")
	req.Header.Set("User-Agent", "signalbox")

	isOwn := sameOrigin(d.url, u)
	isUpgraded := u.Scheme == "https" && strings.EqualFold(d.url.Host, u.Host) // a redirect keeps the login there too
	if !isOwn && !isUpgraded {
		return req, nil
	}

	req.URL.User = d.url.User
	switch {
	case d.config.Username != "":
		req.SetBasicAuth(d.config.Username, d.config.Password)
	case d.config.Password != "":
		req.Header.Set("Authorization", "Bearer "+d.config.Password)
	}
	if isOwn {
		maps.Copy(req.Header, d.headers)
	}
	return req, nil
}

// response is a response with status 200, whose body has been read.
type response struct {
	url    *url.URL // after redirects
	header http.Header
	body   []byte
	hasEnd bool // the protocol marks the end of the body, so a truncated one would have been an error
}

// get requests a URL and reads the body. Its errors do not quote the URL, which may contain a token.
func (d *httpDriver) get(ctx context.Context, u *url.URL, accept string, r Request) (*response, error) {
	req, err := d.newRequest(ctx, u, accept)
	var resp *http.Response
	if err == nil {
		resp, err = d.client.Do(req)
	}

	if failed, ok := errors.AsType[*url.Error](err); ok { // a url.Error quotes the URL
		err = d.secrets().Error(failed.Err)
	}
	if _, unknown := errors.AsType[x509.UnknownAuthorityError](err); unknown {
		return nil, fmt.Errorf("%w; name that authority's certificate in the source's tls.ca_file", err)
	}
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()

	if resp.StatusCode != http.StatusOK {
		return nil, statusError(resp)
	}
	body, err := d.receive(resp.Body, r)
	if err != nil {
		return nil, err
	}

	hasEnd := resp.ContentLength >= 0 || len(resp.TransferEncoding) > 0 || resp.Uncompressed || resp.ProtoMajor > 1
	return &response{url: resp.Request.URL, header: resp.Header, body: body, hasEnd: hasEnd}, nil
}

// secrets returns the parts of a request that a redirect or a malformed response may quote.
func (d *httpDriver) secrets() *conceal.Secrets {
	all := &conceal.Secrets{}
	all.AddURL(d.config.URL)
	all.AddLogin(d.config.Username, d.config.Password)
	for name := range d.headers { // unordered: into a set
		all.AddHeader(name, d.headers.Get(name))
	}
	return all
}

// receive reads a body for as long as the poll stays within its limits.
func (d *httpDriver) receive(in io.Reader, r Request) ([]byte, error) {
	var body bytes.Buffer
	for {
		n, err := body.ReadFrom(io.LimitReader(in, readBytes))
		if err != nil {
			return nil, fmt.Errorf("the response is incomplete: %w", err)
		}

		d.received += int(n)
		if err := r.checkSize(0, d.received); err != nil {
			return nil, err
		}
		if err := r.hold(d.received, nil, 0); err != nil {
			return nil, err
		}
		if n < readBytes {
			return body.Bytes(), nil
		}
	}
}

// statusError returns the error for a status other than 200. It leaves out the body, which may quote the request.
func statusError(resp *http.Response) error {
	status := resp.StatusCode
	err := fmt.Errorf("the server answers %d %s", status, http.StatusText(status))
	if total, isStated := rangeTotal(resp.Header); isStated && status == http.StatusPartialContent {
		return fmt.Errorf("%w: it has sent only a part of its %d rows; raise its limit for one response", err, total)
	}

	if pause, _ := httpcall.RetryAfterHeader(resp.Header, maxRetryAfter); pause > 0 {
		return &Refusal{error: fmt.Errorf("%w, and asks for a pause (Retry-After)", err), RetryAfter: pause, isRateLimit: true}
	}
	if status == http.StatusUnauthorized || status == http.StatusForbidden || status == http.StatusTooManyRequests {
		return &Refusal{error: err, isRateLimit: status == http.StatusTooManyRequests}
	}
	return err
}
