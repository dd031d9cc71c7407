// Package hbase writes results and alerts to Apache HBase through its REST gateway.
//
// A row ends up as its newest revision even if it is written again, late or out of order. Each cell has the log time as
// its timestamp, and HBase keeps the cell with the higher timestamp. The package knows nothing of Raft: the caller
// keeps the cursor.
//
// A result table is stored as the table NAMESPACE:NAME with one column family, r. A row key consists of the columns
// that identify the device, the time and the row ID, joined by "/". The readings of a device are therefore adjacent and
// in order. A "/" within a part of the key is escaped as %2F.
//
// All values are strings, formatted as in query results. A NULL is written as an empty cell, to overwrite any older
// value. The cell r:_meta has the metadata that all sinks add to a row (see Meta). A deleted row stays in the table and
// is marked in that cell. A real deletion would not do: once HBase has cleaned it up, an old write that arrives late
// would bring the row back.
package hbase

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"signalbox/internal/conceal"
	"signalbox/sinks"
	"signalbox/sinks/bookmark"
)

// Options configures the sink. The default tags apply when the options are read from a file.
type Options struct {
	URL       string        `yaml:"url" help:"REST gateway, for example http://hbase1:8080; empty = no HBase sink"`
	Namespace string        `yaml:"namespace" default:"signalbox" help:"namespace of all result tables; created if missing"`
	TTL       time.Duration `yaml:"ttl" default:"2160h" help:"retention of rows for less than a day (90 days), set when a table is created; negative = unlimited"`
	Username  string        `yaml:"username" help:"for an authenticating proxy in front of the gateway"`
	Password  string        `yaml:"password" secret:"true" help:"file:PATH or env:NAME"`
	TLS       *tls.Config   // nil trusts the system's CAs

	Timeout time.Duration // for one request; the default is 10 s
}

// Sink writes through one gateway. Its methods may be called from several goroutines; writes are serial.
type Sink struct {
	sinks.Remote
	opt    Options
	client *http.Client

	selection   []string
	definitions func(table string) []sinks.Table // nil until SetDefinitions is called

	// tables has the HBase tables that are known to exist, each with the retention that ensureTable has applied.
	tables map[string]time.Duration
	// minTimestamp has, by result table, the lowest timestamp in ms that new cells may get. See send for the reason.
	minTimestamp map[string]int64
	// scans has the row keys at which failed purges resume.
	scans bookmark.Set[string]
}

var (
	_ sinks.Database = (*Sink)(nil)
	_ sinks.Retainer = (*Sink)(nil)
	_ sinks.Rekeyer  = (*Sink)(nil)
)

var validNamespace = regexp.MustCompile(`^[A-Za-z0-9_]{1,100}$`)

// Open validates the options and creates the sink. It does not connect.
func Open(o Options) (*Sink, error) {
	u, err := url.Parse(o.URL)
	if err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https") {
		return nil, fmt.Errorf("hbase.url is %q: write the address of the REST gateway, for example http://hbase1:8080",
			conceal.Origin(o.URL))
	}
	if !validNamespace.MatchString(o.Namespace) {
		return nil, fmt.Errorf("hbase.namespace is %q: HBase takes letters, digits and _", o.Namespace)
	}
	if o.TTL > 0 && o.TTL < time.Second {
		return nil, fmt.Errorf("hbase.ttl is %s: HBase takes whole seconds; -1s keeps rows for ever", o.TTL)
	}

	o.URL = strings.TrimRight(o.URL, "/")
	client := &http.Client{Timeout: cmp.Or(o.Timeout, 10*time.Second),
		Transport: &http.Transport{TLSClientConfig: o.TLS, Proxy: http.ProxyFromEnvironment}}
	return &Sink{Disconnect: client.CloseIdleConnections, opt: o,
		tables: map[string]time.Duration{}, client: client, minTimestamp: map[string]int64{}}, nil
}

// Name returns the name of the sink.
func (s *Sink) Name() string { return "hbase" }

// TakesResent implements sinks.Resendable.
func (s *Sink) TakesResent() bool { return true }

// TakesEarly implements sinks.Reorderable.
func (s *Sink) TakesEarly() bool { return true }

// Selection implements sinks.Selective.
func (s *Sink) Selection() (tables []string, all bool) { return s.selection, len(s.selection) == 0 }

// Select limits the sink to some tables. An empty list selects all. Call it before the sink is used.
func (s *Sink) Select(tables []string) { s.selection = tables }

// statusError is a response of the gateway with a status of 300 or above.
type statusError struct {
	status int
	text   string
}

func (r *statusError) Error() string {
	return fmt.Sprintf("the gateway answers %d: %s", r.status, r.text)
}

// is reports whether the response has a status. It returns false for a nil receiver.
func (r *statusError) is(status int) bool { return r != nil && r.status == status }

// asStatusError returns the gateway's response that err wraps, or nil if there is none.
func asStatusError(err error) *statusError {
	var r *statusError
	errors.As(err, &r)
	return r
}

// blame attributes an error to a table if HBase is otherwise healthy, which it checks with a further request. The error
// itself does not tell: the gateway hangs or answers 503 both for a disabled table and for a dead cluster.
func (s *Sink) blame(ctx context.Context, table string, err error) error {
	if err == nil || errors.Is(err, sinks.ErrPermanent) || s.request(ctx, http.MethodGet, "/", nil, nil) != nil {
		return err
	}
	return sinks.InTable(table, err)
}

// maxAnswer is how many bytes of a response are read. A schema is short, and errors end with a stack trace that is not
// needed.
const maxAnswer = 1 << 20

var errLargeAnswer = errors.New("the gateway's answer is larger than 1 MiB (maxAnswer)")

// request sends one request with in as its JSON body, and decodes the response into out. Either may be nil. A status of 300
// or above is returned as a *statusError.
func (s *Sink) request(ctx context.Context, method, path string, in, out any) error {
	var body bytes.Buffer
	if in != nil {
		if err := json.NewEncoder(&body).Encode(in); err != nil {
			return err
		}
	}

	req, err := http.NewRequestWithContext(ctx, method, s.opt.URL+path, &body)
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Accept", "application/json")
	if s.opt.Username != "" {
		req.SetBasicAuth(s.opt.Username, s.opt.Password)
	}

	resp, err := s.client.Do(req)
	if err != nil {
		// Unwrap the *url.Error, because it quotes the whole URL.
		return fmt.Errorf("%s %s%s: %w", method, conceal.Origin(s.opt.URL), path, errors.Unwrap(err))
	}
	defer resp.Body.Close()

	text, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	switch {
	case err != nil:
		return err
	case resp.StatusCode >= 300:
		reason, _, _ := strings.Cut(string(text), "\n\tat ") // drop the Java stack trace
		return &statusError{resp.StatusCode, strings.Join(strings.Fields(reason), " ")}
	case out != nil && len(text) == maxAnswer:
		return errLargeAnswer
	case out != nil:
		return json.Unmarshal(text, out)
	}
	return nil
}
