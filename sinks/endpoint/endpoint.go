// Package endpoint sends the rows of tables to an HTTP endpoint.
//
// Delivery is at least once, and in order for each URL. Only the endpoint's response decides what happens to a row. A
// receiver may act on a row, so the rows of jobs, such as backfills and imports, are sent only if they are marked as
// corrections. Each endpoint is a separate sink with its own cursor.
package endpoint

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"signalbox/engine/ddl"
	"signalbox/sinks"
	"signalbox/sinks/commands"
	"signalbox/sinks/topics"
)

// Options configures one endpoint. The default tags apply when the options are read from a file.
type Options struct {
	Name    string            `yaml:"name" help:"what the table option endpoint calls it"`
	URL     string            `yaml:"url" secret:"true" reload:"true" help:"its path and query may have {column} placeholders"`
	Method  string            `yaml:"method" default:"POST" help:"POST, PUT or PATCH"`
	Headers map[string]string `yaml:"headers" secret:"true" reload:"true" help:"values may be file:PATH or env:NAME"`
	Proxy   string            `yaml:"proxy" secret:"true" reload:"true" help:"empty = as HTTPS_PROXY, HTTP_PROXY and NO_PROXY say"`
	Timeout time.Duration     `yaml:"timeout" default:"10s" help:"for one request; at most 50s"`
	TLS     *tls.Config       // nil trusts the system's CAs
	// Dial lets tests on virtual time connect. If it is nil, the network is used.
	Dial func(ctx context.Context, network, address string) (net.Conn, error) `yaml:"-"`

	BatchRows  int           `yaml:"batch_rows" default:"5000" help:"most rows in a request"`
	BatchBytes int           `yaml:"batch_bytes" default:"1048576" help:"largest body before gzip, unless it is one row"`
	BatchWait  time.Duration `yaml:"batch_wait" default:"1s" help:"how long a row waits for others; at most 1m"`
	Gzip       bool          `yaml:"gzip" help:"compress each body"`

	OmitFields []string `yaml:"omit_fields" help:"metadata fields that JSON rows leave out, such as [_id, _index]"`

	SuccessStatuses []int  `yaml:"success_statuses" help:"the only statuses that mean delivered; empty = 2xx and 303"`
	SuccessBody     string `yaml:"success_body" help:"a regular expression that the body of a successful answer contains"`
	SkipStatuses    []int  `yaml:"skip_statuses" help:"statuses that always refuse their row"`
}

const (
	maxTimeout   = 50 * time.Second // the core gives a whole write a minute
	maxBatchWait = time.Minute
)

func (o *Options) check() error {
	switch {
	case !slices.Contains([]string{http.MethodPost, http.MethodPut, http.MethodPatch}, o.Method):
		return fmt.Errorf("method is POST, PUT or PATCH, not %q", o.Method)
	case o.Timeout <= 0 || o.Timeout > maxTimeout:
		return fmt.Errorf("timeout must be above 0 and at most %s, not %s", maxTimeout, o.Timeout)
	case o.BatchRows < 1 || o.BatchBytes < 1:
		return errors.New("batch_rows and batch_bytes must be at least 1")
	case o.BatchWait < 0 || o.BatchWait > maxBatchWait:
		return fmt.Errorf("batch_wait must be from 0 to %s, not %s", maxBatchWait, o.BatchWait)
	}

	for _, status := range o.SkipStatuses {
		if status < 300 || status > 599 {
			return fmt.Errorf("skip_statuses lists HTTP statuses from 300 to 599, not %d", status)
		}
	}
	for _, status := range o.SuccessStatuses {
		if status < 200 || status > 499 || slices.Contains(o.SkipStatuses, status) {
			return fmt.Errorf("success_statuses lists HTTP statuses from 200 to 499 that are not in skip_statuses, not %d", status)
		}
	}
	if _, err := regexp.Compile(o.SuccessBody); err != nil {
		return fmt.Errorf("success_body is a regular expression: %w", err)
	}

	for _, name := range o.OmitFields {
		if !slices.Contains(metadataFields, name) {
			return fmt.Errorf("omit_fields lists some of %s, not %q; leave a column out in the query",
				strings.Join(metadataFields, ", "), name)
		}
	}
	return nil
}

// Sink writes to one endpoint. Its methods may be called from several goroutines; writes are serial.
type Sink struct {
	sinks.Remote
	opt     Options
	address *address
	sender  *sender

	// topics decides which rows to send for the tables that have a payload column.
	topics *topics.Tracker

	// cluster is the ID of this cluster. It begins each Idempotency-Key.
	cluster  string
	outcomes outcomes
	// inherited has the lanes that an earlier leader has left waiting, until they have caught up.
	inherited map[sinks.Lane]bool
	// refused collects the rows that were refused in the current write attempt.
	refused sinks.Refusals
	// written collects the records of the current write attempt, whose outcomes are discarded when it succeeds.
	written []record
	// isEarly is set during a write of rows that follow those that are set aside. See sinks.WaitingLane.
	isEarly bool

	// fitting has, by table, the most rows that a request may have since one has timed out.
	fitting map[string]int
	pace    pace
	slow    *slowRetry // the last one, or nil
	// troubleTime is maxTroubleTime, except in tests.
	troubleTime time.Duration

	retractions retractions

	// syncFailure is the error of the last Reconcile, which sends the unsent commands. It is nil after a success.
	syncFailure atomic.Pointer[error]
}

var (
	_ sinks.Endpoint      = (*Sink)(nil)
	_ sinks.HistoryReader = (*Sink)(nil)
	_ sinks.NewestKeeper  = (*Sink)(nil)
	_ sinks.Locator       = (*Sink)(nil)
	_ commands.Sender     = (*Sink)(nil)
)

// Open validates the options and creates the sink. It does not connect.
func Open(o Options) (*Sink, error) {
	o.Method = strings.ToUpper(o.Method)
	if err := cmp.Or(ddl.CheckEndpointName(o.Name), o.check()); err != nil {
		return nil, err
	}

	s := &Sink{opt: o, fitting: map[string]int{}, troubleTime: maxTroubleTime}
	s.sender = newSender(&s.opt)
	if err := s.sender.readSecrets(); err != nil {
		return nil, err
	}

	s.address = s.sender.access.Load().address
	s.Disconnect = s.sender.client.CloseIdleConnections
	s.topics = topics.NewTracker(transport{s}, topics.Terms{Sink: o.Name, Protocol: "the endpoint " + o.Name, Topic: "URL",
		MaxAgeOption: "endpoint_max_age", LateOption: "endpoint_late"})
	return s, nil
}

// Name returns the name of the endpoint.
func (s *Sink) Name() string { return s.opt.Name }

// Selection implements sinks.Selective. It selects nothing, because a table chooses the sink with its endpoint option.
func (s *Sink) Selection() (tables []string, all bool) { return nil, false }

// SetCluster implements sinks.ClusterNamer.
func (s *Sink) SetCluster(number, _ string) { s.Anew(func() { s.cluster = number }) }

// Prepare has nothing to prepare.
func (s *Sink) Prepare(context.Context, []sinks.Table) error { return nil }

// Locate implements sinks.Locator. It shows only the host, because any other part of a URL may be a secret.
func (s *Sink) Locate(t sinks.Table) string {
	return fmt.Sprintf("%s (%s)", s.sender.host(), t.Destinations.Endpoint.Format)
}

// Columns implements sinks.Endpoint.
func (s *Sink) Columns() []string { return s.address.columns }

// RowsPerRequest implements sinks.Endpoint.
func (s *Sink) RowsPerRequest(t *sinks.Table) int {
	if formatOf(t).isSingle {
		return 1
	}
	return s.opt.BatchRows
}

// Linger implements sinks.Endpoint. A command never waits.
func (s *Sink) Linger(batches []sinks.Batch) time.Duration {
	rows := map[string]int{}
	for i := range batches {
		t := &batches[i].Table
		rows[t.Name] += len(batches[i].IDs)
		if rows[t.Name] >= s.RowsPerRequest(t) || t.Destinations.IsEndpointCommand() {
			return 0
		}
	}

	if len(rows) == 0 {
		return 0
	}
	return s.opt.BatchWait
}
