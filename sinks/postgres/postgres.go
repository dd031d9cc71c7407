// Package postgres writes results and alerts to PostgreSQL, also to hypertables of TimescaleDB.
//
// A row ends up as its newest revision even if it is written again or out of order. Each row is upserted under its ID,
// and the later log time wins. The same transaction stores the newest log time in the table _signalbox, so that the
// sink recognizes older output that is written again. The package knows nothing of Raft: the caller keeps the cursor.
//
// If the time of a row never changes, its table has the primary key (time column, _id) and no other unique index, as
// hypertables and partitioned tables require. Other tables have the primary key _id. Names are in lower case, so that
// they need no quotes.
//
// Types are mapped as follows:
//
//   - BOOLEAN, DECIMAL (numeric), DATE, TIMESTAMP (timestamptz), TIMESTAMP_NTZ, INTERVAL and BINARY (bytea) become the
//     corresponding types of PostgreSQL.
//   - Integers of all sizes become bigint, so that a column can be widened.
//   - FLOAT and DOUBLE become real and double precision.
//   - ARRAY, STRUCT and MAP become json.
//   - Strings become text. PostgreSQL cannot store the NUL character there, so U+FFFD replaces it.
package postgres

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"signalbox/internal/condition"
	"signalbox/internal/pgclient"
	"signalbox/sinks"
)

// Options configures the sink.
type Options struct {
	URL    string `yaml:"url" secret:"true" help:"postgres://USER:PASSWORD@HOST/DATABASE, or file:PATH or env:NAME of it; empty = no PostgreSQL sink"`
	Schema string `yaml:"schema" default:"signalbox" help:"schema of all result tables; created if missing"`
}

// Sink writes to one database. Its methods may be called from several goroutines; writes are serial.
type Sink struct {
	sinks.Remote
	config    *pgx.ConnConfig
	schema    string
	selection []string

	cluster string    // the ID of the cluster whose output is written
	conn    *pgx.Conn // nil while the sink is disconnected

	// These maps track the rows of a lost log that could not be deleted; see deleteLost. Their keys are the names of
	// PostgreSQL tables.
	notices sync.Map // values are condition.Condition
	doubled sync.Map // values are *doubledRows

	outrun bool // see LetJobsOutrun
}

var (
	_ sinks.Database     = (*Sink)(nil)
	_ sinks.JobPacer     = (*Sink)(nil)
	_ sinks.Follower     = (*Sink)(nil)
	_ sinks.ClusterNamer = (*Sink)(nil)
	_ condition.Source   = (*Sink)(nil)
)

// Open validates the options and creates the sink. It does not connect.
func Open(o Options) (*Sink, error) {
	config, err := pgclient.Config(o.URL)
	if err != nil {
		return nil, fmt.Errorf("postgres.url: %w", err)
	}
	if o.Schema == "" {
		return nil, errors.New("postgres.schema must not be empty: public is the schema that every database has")
	}
	s := &Sink{config: config, schema: o.Schema}
	s.Connect, s.Disconnect = s.connect, s.disconnect
	return s, nil
}

// Name returns the name of the sink.
func (s *Sink) Name() string { return "postgres" }

// TakesResent implements sinks.Resendable.
func (s *Sink) TakesResent() bool { return true }

// TakesEarly implements sinks.Reorderable.
func (s *Sink) TakesEarly() bool { return true }

// JobsWait implements sinks.JobPacer. Jobs wait by default, because programs poll tables by _index, and so rely on the
// order of rows.
func (s *Sink) JobsWait() bool { return !s.outrun }

// LetJobsOutrun turns JobsWait off. Call it before the sink is used.
func (s *Sink) LetJobsOutrun() { s.outrun = true }

// Selection implements sinks.Selective.
func (s *Sink) Selection() (tables []string, all bool) { return s.selection, len(s.selection) == 0 }

// Select limits the sink to some tables. An empty list selects all. Call it before the sink is used.
func (s *Sink) Select(tables []string) { s.selection = tables }

// SetCluster implements sinks.ClusterNamer. Log times are tracked for each cluster, so clusters that share a database
// do not hold each other back.
func (s *Sink) SetCluster(number, _ string) {
	s.Anew(func() { s.cluster = number })
}

func (s *Sink) disconnect() {
	if s.conn != nil {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = s.conn.Close(ctx) // no transaction is open
		s.conn = nil
	}
}

// inTransaction runs f in one transaction.
func (s *Sink) inTransaction(ctx context.Context, f func(pgx.Tx) error) error {
	return s.Use(ctx, func() error { return pgx.BeginFunc(ctx, s.conn, f) })
}

// connect opens a connection if there is none, and then creates the schema and ownTables if they are missing.
func (s *Sink) connect(ctx context.Context) (err error) {
	if s.conn != nil && !s.conn.IsClosed() {
		return nil
	}
	if s.conn, err = pgx.ConnectConfig(ctx, s.config); err != nil {
		return pgclient.OneLine(err)
	}
	return s.createOwnTables(ctx)
}
