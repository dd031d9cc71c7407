// Package kafka writes results and alerts to Apache Kafka, keyed by row.
//
// It makes three guarantees:
//
//   - Every change of a row arrives at least once.
//   - The last record of a key is its newest row.
//   - Consumers with isolation.level=read_committed see each Write completely or not at all.
//
// Each Write is one transaction. A sink that connects later, such as that of a new leader, aborts the transaction that
// an older one still has in flight. With NoTransactions, only the first guarantee holds. The sink knows nothing about
// consumers: one that must not process a change twice compares the header "time".
//
//	PREFIX.table.NAME      key = row id, value = the row as JSON, or null when it was deleted
//	PREFIX.alerts          key = alert id, value = each transition as JSON
//	PREFIX.alerts.history  likewise, for alerts that would have fired in a backlog; never the current state
//
// A byte that is not allowed in a topic name is written as -XX, in hexadecimal.
package kafka

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"signalbox/internal/conceal"
	"signalbox/sinks"
)

// Options configures the sink. The default tags apply when the options are read from a file.
type Options struct {
	Brokers   []string    `yaml:"brokers" help:"for example kafka1:9092; empty = no Kafka sink"`
	Prefix    string      `yaml:"prefix" default:"signalbox" help:"topics: PREFIX.table.NAME and PREFIX.alerts"`
	Tables    []string    `yaml:"tables" help:"only these tables; empty = all"`
	Username  string      `yaml:"username" help:"empty = no authentication"`
	Password  string      `yaml:"password" secret:"true" help:"file:PATH or env:NAME"`
	Mechanism string      `yaml:"mechanism" default:"PLAIN" help:"SASL mechanism: PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512"`
	TLS       *tls.Config // nil connects without TLS

	Timeout time.Duration // for connecting, and for one request; the default is 10 s

	Compression string `yaml:"compression" default:"snappy" help:"none, gzip, snappy, lz4 or zstd"`

	// The settings transactions and create_topics are true by default, so these fields hold their negations.
	NoTransactions  bool
	NoTopicCreation bool
}

var codecs = map[string]kgo.CompressionCodec{"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(),
	"snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression()}

// Sink writes to one Kafka cluster. Its methods may be called from several goroutines; writes are serial.
type Sink struct {
	sinks.Remote
	opt   Options
	login sasl.Mechanism // nil without authentication

	transactionalID string // the transactional ID, which is specific to the Signalbox cluster
	cluster         string // the ID of the Signalbox cluster

	client *kgo.Client // nil while the sink is disconnected
	// topics is the set of topics that are known to exist. It is cleared when the client is closed.
	topics map[string]bool
	// created maps each topic that this sink has created to the time.Time of its creation.
	created sync.Map
}

var (
	_ sinks.Broker   = (*Sink)(nil)
	_ sinks.Verifier = (*Sink)(nil)
	_ sinks.Adviser  = (*Sink)(nil)
)

var validPrefix = regexp.MustCompile(`^[A-Za-z0-9._-]{1,100}$`)

// Open validates the options and creates the sink. It does not connect.
func Open(o Options) (*Sink, error) {
	if len(o.Brokers) == 0 {
		return nil, errors.New("kafka: no brokers: name at least one, for example kafka1:9092")
	}
	for _, b := range o.Brokers {
		if strings.ContainsAny(b, "/@?") {
			return nil, fmt.Errorf("kafka: broker %q: write only host:port, for example kafka1:9092", conceal.Origin(b))
		}
	}
	if !validPrefix.MatchString(o.Prefix) {
		return nil, fmt.Errorf("kafka: prefix %q: topics have letters, digits, and . _ - in their names, and the prefix at most 100 of them",
			o.Prefix)
	}

	o.Compression = strings.ToLower(cmp.Or(o.Compression, "snappy"))
	if _, known := codecs[o.Compression]; !known {
		return nil, fmt.Errorf("kafka: compression %q: use none, gzip, snappy, lz4 or zstd", o.Compression)
	}
	o.Timeout = cmp.Or(o.Timeout, 10*time.Second)
	login, err := o.login()
	if err != nil {
		return nil, err
	}

	s := &Sink{opt: o, login: login, transactionalID: "signalbox", topics: map[string]bool{}}
	s.Connect, s.Disconnect = s.connect, s.disconnect
	return s, nil
}

// login returns the SASL mechanism, or nil if no user name is configured.
func (o *Options) login() (sasl.Mechanism, error) {
	if o.Username == "" {
		return nil, nil
	}
	switch strings.ToUpper(o.Mechanism) {
	case "PLAIN":
		return plain.Auth{User: o.Username, Pass: o.Password}.AsMechanism(), nil
	case "SCRAM-SHA-256":
		return scram.Auth{User: o.Username, Pass: o.Password}.AsSha256Mechanism(), nil
	case "SCRAM-SHA-512":
		return scram.Auth{User: o.Username, Pass: o.Password}.AsSha512Mechanism(), nil
	}
	return nil, fmt.Errorf("kafka: mechanism %q: use PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512", o.Mechanism)
}

// Name returns the name of the sink.
func (s *Sink) Name() string { return "kafka" }

// Selection implements sinks.Selective.
func (s *Sink) Selection() (tables []string, all bool) { return s.opt.Tables, len(s.opt.Tables) == 0 }

// SetCluster gives each Signalbox cluster its own transactional ID. Otherwise two clusters that write to one Kafka
// would abort each other's transactions.
func (s *Sink) SetCluster(number, _ string) {
	s.Anew(func() {
		s.transactionalID = "signalbox-" + number
		s.cluster = number
	})
}

func (s *Sink) disconnect() {
	if s.client != nil {
		s.client.Close()
		s.client = nil
	}
	clear(s.topics)
}

// withClient connects if necessary, creates the missing topics, and runs f. After an error it closes the client. The
// next client then aborts any transaction that was left open.
func (s *Sink) withClient(ctx context.Context, topics topicTables, f func() error) error {
	return s.Use(ctx, func() error {
		// Only closing the client cancels a record that is in flight.
		defer context.AfterFunc(ctx, s.client.Close)()

		err := s.ensureTopics(ctx, topics)
		if err == nil {
			err = f()
		}
		if err != nil {
			s.disconnect()
		}
		return err
	})
}

func (s *Sink) connect(ctx context.Context) (err error) {
	switch {
	case s.client != nil:
	case s.opt.NoTransactions:
		s.client, err = s.newClient(ctx)
	default:
		s.client, err = s.newClient(ctx, kgo.TransactionalID(s.transactionalID))
	}
	return err
}

// newClient creates a client, and checks that a broker answers.
func (s *Sink) newClient(ctx context.Context, options ...kgo.Opt) (*kgo.Client, error) {
	options = append(options, kgo.SeedBrokers(s.opt.Brokers...), kgo.ClientID("signalbox"),
		kgo.DialTimeout(s.opt.Timeout), kgo.RetryTimeout(s.opt.Timeout), kgo.RecordDeliveryTimeout(3*s.opt.Timeout),
		kgo.MetadataMinAge(100*time.Millisecond), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(codecs[s.opt.Compression], kgo.NoCompression()))
	if s.opt.TLS != nil {
		options = append(options, kgo.DialTLSConfig(s.opt.TLS))
	}
	if s.login != nil {
		options = append(options, kgo.SASL(s.login))
	}

	client, err := kgo.NewClient(options...)
	if err != nil {
		return nil, err
	}
	if err := client.Ping(ctx); err != nil {
		client.Close()
		return nil, fmt.Errorf("connect to %v: %w", s.opt.Brokers, err)
	}
	return client, nil
}
