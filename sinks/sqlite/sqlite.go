// Package sqlite keeps results in an embedded SQLite database on every node.
//
// Delivery is exactly once: rows, alerts and the cursor change in one transaction that is synced to disk before Write
// returns, and the cursor in the database is authoritative. The package does not talk to other nodes. A node that was
// restored from a snapshot installs a copy made by another node; see CopyTo and Install.
//
// Rows are stored in columns, as deltas (delta.go) that are folded into partitions (partition.go). Ordinary SQLite rows
// are called plain. A table has them below feature level 10 (migrate.go), or as a copy for other programs
// (plaincopy.go). Both forms have the values that SQLite would return:
//
//	BOOLEAN                      INTEGER 0 or 1
//	TINYINT … BIGINT             INTEGER, all 64 bits
//	FLOAT, DOUBLE                REAL; NaN is the text 'NaN' (SQLite would make it NULL), -0.0 becomes 0.0
//	STRING                       TEXT
//	BINARY                       BLOB
//	all others                   TEXT as engine/column/text writes them: 12.50, 2026-01-31, 2026-01-31T08:15:00.000000Z, JSON
//
// Timestamps sort chronologically, and SQLite's date functions can read them. Each table also has the metadata columns
// of package row, and keeps only the last change of each row.
//
// If the time of a row never changes, the primary key is (time column, _id). Retention, queries for a time range and
// new rows then each touch a contiguous part of one B-tree. Other tables have the primary key _id, and an index on the
// time column.
//
// A table is altered to follow its definition; see Change. A damaged database is set aside under another name, and a
// new one is started; see Renew.
package sqlite

import (
	"cmp"
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"modernc.org/sqlite"
	sqlite3 "modernc.org/sqlite/lib"

	"signalbox/internal/atomicfile"
	"signalbox/internal/feature"
	"signalbox/sinks"
)

// Options configures the sink. The zero value of each field takes its default.
type Options struct {
	Path      string        `yaml:"path" help:"the database file; empty = results.db in data_dir"`
	Retention time.Duration `yaml:"retention" default:"720h" help:"retention of rows for less than a day (30 days); negative = unlimited"`
	PlainCopy bool          `yaml:"plain_copy" help:"also keep all rows of every table as ordinary SQLite rows, for programs that open the file"`

	Now        func() time.Time // the clock of this node; default time.Now
	PruneEvery time.Duration    // log time between two searches for expired rows; default 1 minute

	// PruneRows limits the expired rows that one Write deletes from each table; default 2000. The limit doubles with
	// each Write that leaves expired rows behind.
	PruneRows   int
	BusyTimeout time.Duration // how long to wait for another program's lock; default 5 s
}

func (o Options) withDefaults() (Options, error) {
	if o.Path == "" {
		return o, errors.New("sqlite: no path: set the file that the database lives in")
	}

	if o.Now == nil {
		o.Now = time.Now
	}
	o.PruneEvery = cmp.Or(o.PruneEvery, time.Minute)
	o.PruneRows = cmp.Or(o.PruneRows, 2000)
	o.BusyTimeout = cmp.Or(o.BusyTimeout, 5*time.Second)
	return o, nil
}

// Sink writes to one database file. Its methods may be called from several goroutines; writes are serial.
type Sink struct {
	opt   Options
	sizes chunkSizes
	work  chunkWork

	instance string // differs from that of every other Sink; see formOf

	losses     atomic.Pointer[[]loss]      // the contents of _signalbox_losses
	replicated atomic.Pointer[func() bool] // see SetReplicated

	mu        sync.Mutex // guards all fields below and serialises writers
	db        *sql.DB    // has one connection; replaced together with the file
	readers   *sql.DB    // the connections of scans; replaced together with db
	state     *state     // what the database holds; nil if it must be read again
	truncated bool       // the file was too short when it was opened; see checkWhole
	closed    bool

	// renewed is set when a new database is started. Calls then fail with sinks.ErrRenewed until Cursor is called.
	renewed bool
	// missing holds the result of Missing after a renewal, until it is stored in the new database.
	missing string

	prunedAt   int64 // time (µs) of the last prune that left no expired rows; 0 makes the next one due
	pruneLimit int   // how many expired rows the next Write may delete from each table

	declared map[string]sinks.Table // the last definitions, by stored name in lower case

	features func() feature.Set // see SetFeatures; may be nil
	prepared bool               // Prepare has succeeded

	maintenance
}

var _ sinks.Store = (*Sink)(nil)

// Open opens or creates the database.
func Open(o Options) (*Sink, error) {
	s, err := OpenUnloaded(o)
	if err != nil {
		return nil, err
	}
	if err := s.Load(); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// OpenUnloaded is Open without the call of Load. A node calls Load itself once it answers health probes.
func OpenUnloaded(o Options) (*Sink, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, err
	}
	if err := atomicfile.MkdirAll(filepath.Dir(o.Path), 0o750); err != nil {
		return nil, fmt.Errorf("sqlite: folder of the database: %w", err)
	}

	s := &Sink{opt: o, pruneLimit: o.PruneRows, sizes: defaultSizes}
	s.retryAt = map[string]time.Time{}
	s.declared = map[string]sinks.Table{}
	s.instance = rand.Text()
	if err := s.open(); err != nil {
		return nil, errors.Join(err, s.disconnect())
	}
	return s, nil
}

// Load reads the state of the database. After a crash it may check the whole file, which can take many minutes.
func (s *Sink) Load() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.ready(); !errors.Is(err, sinks.ErrRenewed) {
		return err
	}
	return nil
}

// connect returns a handle with the settings that durability needs: a write-ahead log, and a sync at each commit. The
// file is opened at the first use.
func connect(path string, busy time.Duration) *sql.DB {
	// These locks survive when another part of this process closes the file. Only Linux has them.
	_, _ = sqlite.OFDLocking(true)
	settings := url.Values{"_txlock": {"immediate"}, "_pragma": {
		fmt.Sprintf("busy_timeout(%d)", busy.Milliseconds()),
		"journal_mode(wal)", "synchronous(full)",
		"journal_size_limit(67108864)",
		"secure_delete(fast)",    // deleted rows are overwritten where that costs no extra write
		"cache_size(-8192)",      // KiB: the pages that a large transaction touches
		"legacy_alter_table(on)", // renaming a table does not check the users' views, which may be broken
	}}

	file := (&url.URL{Path: filepath.Clean(path)}).EscapedPath()
	db, err := sql.Open("sqlite", "file:"+file+"?"+settings.Encode())
	if err != nil {
		panic(err) // the driver is linked in
	}
	db.SetMaxOpenConns(1)
	return db
}

// connect sets the handles of the file. One connection for reading stays open, because a new one must parse the schema,
// which costs more than a small query.
func (s *Sink) connect() {
	s.db = connect(s.opt.Path, s.opt.BusyTimeout)
	s.readers = connect(s.opt.Path, s.opt.BusyTimeout)
	s.readers.SetMaxOpenConns(0)
	s.readers.SetMaxIdleConns(1)
}

// disconnect closes the handles. A scan that is under way keeps its connection until it ends.
func (s *Sink) disconnect() error { return errors.Join(s.readers.Close(), s.db.Close()) }

// Name returns the name of the sink.
func (s *Sink) Name() string { return "sqlite" }

// Scope returns EveryNode: each node keeps its own copy.
func (s *Sink) Scope() sinks.Scope { return sinks.EveryNode }

// Cursor returns the upTo of the last committed Write.
func (s *Sink) Cursor(context.Context) (uint64, bool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.ready(); err != nil && !errors.Is(err, sinks.ErrRenewed) {
		return 0, true, err
	}
	s.renewed = false
	return s.state.upTo, true, nil
}

// ready loads s.state if necessary. It returns sinks.ErrRenewed until the caller of the sink has asked for the cursor
// of a new database. The caller holds s.mu.
func (s *Sink) ready() error {
	if s.closed {
		return errClosed
	}
	if s.state == nil {
		if err := s.load(); err != nil {
			return s.handleDamage(err)
		}
	}
	if s.renewed {
		return sinks.ErrRenewed
	}
	return nil
}

// inTransaction runs f in a transaction. If f fails, none of its changes remain, in the file or in memory, because
// s.state is read again.
func (s *Sink) inTransaction(f func(*sql.Tx) error) error {
	return s.onConnection(func(conn *sql.Conn) error { return transact(conn, f) })
}

// onConnection reserves the connection for f, which runs a transaction on it.
func (s *Sink) onConnection(f func(*sql.Conn) error) error {
	conn, err := s.db.Conn(context.Background())
	if err != nil {
		return err
	}

	err = f(conn)
	_ = conn.Close() // This only returns the connection to the pool, where handleDamage needs it.
	if err != nil {
		s.state = nil
	}
	return s.handleDamage(markPermanent(err))
}

// transact commits what f does, unless f fails.
func transact(conn *sql.Conn, f func(*sql.Tx) error) error {
	tx, err := conn.BeginTx(context.Background(), nil)
	if err != nil {
		return err
	}
	if err := f(tx); err != nil {
		_ = tx.Rollback() // SQLite may have done it already
		return err
	}
	return tx.Commit()
}

var errClosed = errors.New("sqlite: the sink is closed")

// Close closes the database; the write-ahead log is folded into the file.
func (s *Sink) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	return s.disconnect()
}

// markPermanent wraps sinks.ErrPermanent around the errors that a retry cannot fix.
func markPermanent(err error) error {
	if hasCode(err, sqlite3.SQLITE_TOOBIG, sqlite3.SQLITE_MISMATCH, sqlite3.SQLITE_RANGE) {
		return fmt.Errorf("%w: %w", sinks.ErrPermanent, err)
	}
	return err
}
