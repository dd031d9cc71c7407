// Package cassandra writes results and alerts to Apache Cassandra, effectively once.
//
// A row that is written again, or out of order, ends up as its newest revision. Every statement upserts a whole row
// under its own primary key, with the replicated time of the log entry as USING TIMESTAMP, so Cassandra itself keeps
// the newest. No row is touched twice in one Write. The package knows nothing about Raft: the caller keeps the cursor.
//
// NULLs are left unset where no value can be stored yet, so a stream of sparse rows leaves no tombstones. A later
// revision that removes a value writes the NULL.
//
// Cassandra may be unreachable at startup, or for hours. Write then returns the error, and the next call opens a new
// session and resolves the host names again.
//
// A table is altered to follow its definition; see Change. A table with the option cassandra_table is instead written
// to an existing table of the user; see usertable.go.
//
// Each table has the metadata columns of package row; see Schema. Values are stored as follows:
//
//   - TIMESTAMP is a timestamp, which has milliseconds. Any further microseconds are in the smallint _us_COLUMN.
//   - Integers of all sizes are bigint, so that a column can be widened.
//   - DECIMAL is decimal.
//   - INTERVAL, ARRAY, STRUCT and MAP are text.
package cassandra

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/gocql/gocql"

	"signalbox/internal/condition"
	"signalbox/internal/cqlclient"
	"signalbox/sinks"
	"signalbox/sinks/bookmark"
)

// Options configures the sink. The zero value of each field takes its default.
type Options struct {
	Hosts         []string `yaml:"hosts" help:"contact points; empty = no Cassandra sink"`
	Port          int      `yaml:"port" default:"9042" help:"CQL port"`
	SchemaOptions `yaml:",inline"`
	Tables        []string    `yaml:"tables" help:"only these tables; empty = all"`
	AutoSchema    bool        `yaml:"create_schema" default:"false" help:"create the keyspace and tables automatically; otherwise use signalbox schema cassandra"`
	Consistency   string      `yaml:"consistency" default:"LOCAL_QUORUM" help:"write consistency level; the default tolerates the loss of one replica of three"`
	LocalDC       string      `yaml:"local_dc" help:"prefer nodes of this data centre"`
	Username      string      `yaml:"username" help:"empty = no authentication"`
	Password      string      `yaml:"password" secret:"true" help:"file:PATH or env:NAME"`
	Concurrency   int         `yaml:"concurrency" default:"64" help:"statements in flight"`
	TLS           *tls.Config // nil disables TLS

	Timeout time.Duration `yaml:"timeout" default:"5s" help:"timeout for connecting and for one statement; scans wait three times as long, and at least 30s"`
}

// ddlTimeout limits a statement that changes the schema.
const ddlTimeout = 30 * time.Second

// agreementWait is how long the driver waits for all nodes to have a schema change. A dead node never gets it. A
// statement that reaches a node without the change fails, and its table is retried.
const agreementWait = 4 * time.Second

func (o Options) withDefaults() (Options, gocql.Consistency, error) {
	o.Timeout = cmp.Or(o.Timeout, 5*time.Second)
	level, err := gocql.ParseConsistencyWrapper(o.Consistency)
	switch {
	case len(o.Hosts) == 0:
		return o, level, errors.New("cassandra: no hosts: name at least one node")
	case err != nil:
		return o, level, fmt.Errorf("cassandra: consistency %q: use ONE, QUORUM, LOCAL_QUORUM or another level of Cassandra",
			o.Consistency)
	case o.Timeout < 0:
		return o, level, fmt.Errorf("cassandra.timeout is %s: use a positive duration, such as 5s", o.Timeout)
	case o.Concurrency < 1, o.Bucket < time.Second, o.Keyspace == "":
		return o, level, errors.New("cassandra: concurrency must be at least 1, bucket at least 1s, and keyspace not empty")
	}
	return o, level, nil
}

// Sink writes to one cluster. Its methods may be called from several goroutines; writes are serial.
type Sink struct {
	sinks.Remote
	opt   Options
	level gocql.Consistency

	session *gocql.Session // nil while disconnected

	// These tables are known to exist. They are looked up again for each session.
	tables map[definition]*layout
	alerts []*layout // the current states, and the history

	acked      ackedChanges
	notices    sync.Map                    // messages for Conditions, by Cassandra table
	side       *Sink                       // has a second session, for markers and other calls that must not wait for a write
	scans      bookmark.Set[purgeProgress] // lets a failed purge resume
	minTimeout time.Duration               // replaces Options.Timeout for statements if it is longer; see forScans

	userTables map[string]*userTable // by streaming table; cleared with the session
	claims     claims
	advice     userAdvice
	placed     sync.Map // streaming table → placement
}

var (
	_ sinks.Database      = (*Sink)(nil)
	_ sinks.Follower      = (*Sink)(nil)
	_ sinks.Retainer      = (*Sink)(nil)
	_ sinks.LimitedPurger = (*Sink)(nil)
	_ sinks.Locator       = (*Sink)(nil)
	_ sinks.Verifier      = (*Sink)(nil)
	_ sinks.Adviser       = (*Sink)(nil)
	_ sinks.KeyReader     = (*Sink)(nil)
	_ condition.Source    = (*Sink)(nil)
)

// Open creates the sink. It does not connect.
func Open(o Options) (*Sink, error) {
	o, level, err := o.withDefaults()
	if err != nil {
		return nil, err
	}

	s := &Sink{opt: o, level: level, tables: map[definition]*layout{}, userTables: map[string]*userTable{}}
	s.Connect, s.Disconnect = s.connect, s.disconnect
	s.side = s.forScans()
	s.side.Connect, s.side.Disconnect = s.side.connectSide, s.side.disconnect
	return s, nil
}

// Name returns the name of the sink.
func (s *Sink) Name() string { return "cassandra" }

// TakesResent implements sinks.Resendable.
func (s *Sink) TakesResent() bool { return true }

// TakesEarly implements sinks.Reorderable.
func (s *Sink) TakesEarly() bool { return true }

// Selection implements sinks.Selective.
func (s *Sink) Selection() (tables []string, all bool) { return s.opt.Tables, len(s.opt.Tables) == 0 }

func (s *Sink) disconnect() {
	if s.session != nil {
		s.session.Close()
		s.session = nil
	}
	clear(s.userTables)
	clear(s.tables) // A node that was killed may have lost tables that were not on its disk yet.
}

// connect opens a session if there is none.
func (s *Sink) connect(ctx context.Context) error {
	if s.session != nil {
		return nil
	}

	if s.opt.AutoSchema {
		if err := s.createKeyspace(ctx); err != nil {
			return fmt.Errorf("create keyspace %s: %w", s.opt.Keyspace, err)
		}
	}

	session, err := s.newSession(ctx, s.opt.SchemaOptions.keyspace())
	if errors.Is(err, gocql.ErrNoConnectionsStarted) && s.lacksOwnKeyspace(ctx) { // the driver hides the cause
		return s.missingKeyspace()
	}
	if err != nil {
		return fmt.Errorf("connect to %v, keyspace %s: %w", s.opt.Hosts, s.opt.Keyspace, err)
	}

	s.session = session
	s.alerts = nil
	return nil
}

// ensureAlertTables makes sure that the tables of alerts exist.
func (s *Sink) ensureAlertTables(ctx context.Context) (err error) {
	if s.alerts != nil {
		return nil
	}

	layouts := alertLayouts()
	for i, l := range layouts {
		if layouts[i], err = s.chooseVersion(ctx, l); err != nil {
			return attributeToTable(sinks.Alerts, err)
		}
	}
	s.alerts = layouts
	return nil
}

func (s *Sink) createKeyspace(ctx context.Context) error {
	admin, err := s.newSession(ctx, "")
	if err != nil {
		return err
	}
	defer admin.Close()

	if findKeyspace(ctx, admin, s.opt.keyspace()) == nil {
		return nil
	}
	return execDDL(ctx, admin, s.opt.createKeyspace())
}

func findKeyspace(ctx context.Context, session *gocql.Session, name string) error {
	const find = "SELECT keyspace_name FROM system_schema.keyspaces WHERE keyspace_name = ?"
	return session.Query(find, name).WithContext(ctx).Consistency(gocql.One).Scan(new(string))
}

// lacksKeyspace reports whether the server says that a keyspace does not exist. It is false if the server does not
// answer.
func lacksKeyspace(ctx context.Context, session *gocql.Session, name string) bool {
	return errors.Is(findKeyspace(ctx, session, name), gocql.ErrNotFound)
}

func (s *Sink) lacksOwnKeyspace(ctx context.Context) bool {
	session, err := s.newSession(ctx, "")
	if err != nil {
		return false
	}
	defer session.Close()
	return lacksKeyspace(ctx, session, s.opt.keyspace())
}

func (s *Sink) missingKeyspace() error {
	return fmt.Errorf("the keyspace %s (cassandra.keyspace) does not exist, and the sink needs it even for a "+
		"cassandra_table: set cassandra.create_schema, or run the output of signalbox schema cassandra", s.opt.Keyspace)
}

func (s *Sink) newSession(ctx context.Context, keyspace string) (*gocql.Session, error) {
	o := s.opt
	c := cqlclient.Options{Hosts: o.Hosts, Port: o.Port, Keyspace: keyspace, Consistency: s.level, LocalDC: o.LocalDC,
		Username: o.Username, Password: o.Password, TLS: o.TLS, Timeout: o.Timeout}.Cluster()
	c.Timeout = max(s.minTimeout, o.Timeout)
	c.MaxWaitSchemaAgreement = agreementWait
	return cqlclient.Connect(ctx, c)
}
