package sqlite

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/engine/column"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// metaTables creates the sink's own tables. Result tables never have these names; see storedName.
const metaTables = `
CREATE TABLE IF NOT EXISTS _signalbox_cursor (id INTEGER PRIMARY KEY CHECK (id = 1), up_to INTEGER NOT NULL);
CREATE TABLE IF NOT EXISTS _signalbox_erased (id INTEGER PRIMARY KEY CHECK (id = 1), up_to INTEGER NOT NULL);
CREATE TABLE IF NOT EXISTS _signalbox_ahead (name TEXT PRIMARY KEY, up_to INTEGER NOT NULL) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS _signalbox_missing (what TEXT NOT NULL);
CREATE TABLE IF NOT EXISTS _signalbox_cluster (id INTEGER PRIMARY KEY CHECK (id = 1), number TEXT NOT NULL);
CREATE TABLE IF NOT EXISTS _signalbox_lives (name TEXT PRIMARY KEY, began TEXT NOT NULL) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS _signalbox_runs (began INTEGER PRIMARY KEY, ended INTEGER NOT NULL);
CREATE TABLE IF NOT EXISTS _signalbox_tables (name TEXT PRIMARY KEY, time_column TEXT NOT NULL) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS _signalbox_retention (name TEXT PRIMARY KEY, nanoseconds INTEGER NOT NULL) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS alerts (
  id TEXT PRIMARY KEY, seq INTEGER NOT NULL, episode TEXT NOT NULL, rule_group TEXT NOT NULL, rule TEXT NOT NULL,
  state TEXT NOT NULL, since TEXT NOT NULL, value TEXT NOT NULL, reason TEXT NOT NULL, labels TEXT NOT NULL, annotations TEXT NOT NULL,
  _index INTEGER NOT NULL) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS alerts_history (
  id TEXT NOT NULL, seq INTEGER NOT NULL, historical INTEGER NOT NULL, at TEXT NOT NULL, episode TEXT NOT NULL,
  rule_group TEXT NOT NULL, rule TEXT NOT NULL, from_state TEXT NOT NULL, to_state TEXT NOT NULL, value TEXT NOT NULL, reason TEXT NOT NULL,
  labels TEXT NOT NULL, annotations TEXT NOT NULL, _index INTEGER NOT NULL,
  PRIMARY KEY (id, seq, historical, _index)) WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS _alerts_history_at ON alerts_history (at);
CREATE INDEX IF NOT EXISTS _alerts_since ON alerts (since);
`

// state is what the sink knows about the database.
type state struct {
	upTo    uint64            // the cursor
	missing string            // see Missing
	tables  map[string]*table // by name in lower case
	runs    []uptime          // when this node was writing, in order of time

	lastPartitionID int64 // see chunkStore.unusedID
}

// table is a result table in the database.
type table struct {
	name    string
	time    string       // the column by which rows expire; empty if there is none
	byTime  bool         // the primary key is (time, _id) instead of _id
	columns []row.Column // _id first; the types are those that declaredType returns

	retention time.Duration // 0 selects Options.Retention, and a negative value is unlimited

	layout
	savedLayout string      // the encoded layout that is in the database
	partitions  []partition // see comparePartitions
	deltas      []delta     // by sequence

	// The other fields are not stored.

	folding   foldProgress
	trimmedAt time.Time // when the plain copy last had no rows that were too old

	// oldestIsCrowded is set below feature level 10 if the oldest plain rows are too many for one partition, and have
	// the same time. Compression then waits for the migration, which can divide them.
	oldestIsCrowded bool
}

// load creates the sink's own tables where they are missing, and reads the state that earlier transactions left.
func load(db *sql.DB) (*state, error) {
	if err := checkOwner(db); err != nil {
		return nil, err
	}

	if err := enableShrinking(db); err != nil {
		return nil, err
	}
	if _, err := db.Exec(layoutTable + partitionTables + deltaTable + lossTable + completeTable + metaTables); err != nil {
		return nil, err
	}
	if err := addEpisodes(db); err != nil {
		return nil, err
	}

	s := &state{tables: map[string]*table{}}
	if err := db.QueryRow(
		`SELECT coalesce(max(up_to), 0), (SELECT coalesce(max(what), '') FROM _signalbox_missing) FROM _signalbox_cursor`,
	).Scan(&s.upTo, &s.missing); err != nil {
		return nil, err
	}

	const lastID = `SELECT coalesce(max(id), 0) >> ? FROM _signalbox_chunks`
	if err := db.QueryRow(lastID, partitionShift).Scan(&s.lastPartitionID); err != nil {
		return nil, err
	}

	// The later steps delete what belongs to no table, so they must not run after a failure.
	for _, step := range []func(*sql.DB) error{s.loadTables, s.loadPartitions, s.loadDeltas, s.loadRuns} {
		if err := step(db); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// storedName returns the name of a result table in the database. A name that SQLite or the tables of alerts use gets a
// leading underscore.
func storedName(name string) string {
	switch lower := strings.ToLower(name); {
	case strings.HasPrefix(lower, "sqlite_"), lower == "alerts", lower == "alerts_history":
		return "_" + row.Escape(name)
	}
	return row.Escape(name)
}

// quote makes a name safe inside SQL text.
func quote(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }

// sameName compares names as SQLite does, which ignores case only for the letters A to Z.
func sameName(a, b string) bool {
	lower := func(r rune) rune {
		if 'A' <= r && r <= 'Z' {
			return r + 'a' - 'A'
		}
		return r
	}
	return strings.Map(lower, a) == strings.Map(lower, b)
}

// sqlTypes has the SQL types that do not follow from the name of the kind. Intervals are declared as DURATION, because
// SQLite gives integer affinity to any type whose name contains INT.
var sqlTypes = map[column.Kind]string{
	column.Boolean:    "INTEGER",
	column.TinyInt:    "INTEGER",
	column.SmallInt:   "INTEGER",
	column.Int:        "INTEGER",
	column.BigInt:     "INTEGER",
	column.Float:      "REAL",
	column.Double:     "REAL",
	column.Binary:     "BLOB",
	column.String:     "TEXT",
	column.Void:       "TEXT",
	column.IntervalDT: "DURATION TEXT",
	column.IntervalYM: "DURATION TEXT",
	column.Array:      "JSON TEXT",
	column.Struct:     "JSON TEXT",
	column.Map:        "JSON TEXT",
}

// declaredType returns the SQL type of a column. In a type such as "TIMESTAMP TEXT", the first word is for readers and
// the second sets SQLite's affinity. Values of equal declared types are stored alike, so a column may change between
// such types.
func declaredType(t column.Type) string {
	return cmp.Or(sqlTypes[t.Kind], strings.ToUpper(t.Kind.String())+" TEXT")
}

// maxColumns is SQLite's limit on the columns of a table.
const maxColumns = 2000

// metadataColumns returns the first columns of every table.
func metadataColumns() []row.Column {
	return row.Columns(row.ID, "BLOB", row.Revision, "INTEGER", row.Complete, "INTEGER", row.Expected, "INTEGER",
		row.Index, "INTEGER")
}

// tableOf returns the table that a definition requires.
func tableOf(t *sinks.Table) (*table, error) {
	if t.Schema == nil {
		return nil, fmt.Errorf("%w: table %s has no schema", sinks.ErrPermanent, t.Name)
	}

	out := &table{name: storedName(t.Name), columns: metadataColumns()}
	names := row.Names(t.Schema)
	for i, f := range t.Schema.Fields {
		out.columns = append(out.columns, row.Column{Name: names[i], Type: declaredType(f.Type)})
	}
	if len(out.columns) > maxColumns {
		return nil, fmt.Errorf("%w: table %s: SQLite takes at most %d columns, with ours it has %d",
			errTooWide, t.Name, maxColumns, len(out.columns))
	}

	if i, fixed := row.TimeColumn(t); i >= 0 {
		out.time = names[i]
		out.byTime = fixed
		out.timeChanges = !fixed && !t.FixedTime
		out.retention = t.Retention
	} else if t.EventTime.Column != "" {
		out.orderByEventTime(t)
	}

	device := t.Device
	if len(device) == 0 {
		device = t.Entity
	}
	for _, name := range device {
		if name := row.Escape(name); name != out.time {
			out.device = append(out.device, name)
		}
	}

	out.compressAfter = t.CompressAfter
	out.edit = t.Edits.Version()
	return out, nil
}

// orderByEventTime gives a time column to a table that had none in earlier releases.
func (t *table) orderByEventTime(def *sinks.Table) {
	t.time = row.Escape(def.EventTime.Column)
	fixed := def.AppendOnly || slices.Contains(def.Key, def.EventTime.Column)
	t.byTime = fixed && t.typeOf(t.time) == timestampText
	t.timeChanges = !fixed && !def.FixedTime
	t.anyKey = true
	t.period = def.EventTime.Period
	t.retention = def.Retention
	if def.AwaitsRetention {
		t.retention = -1
	}
}

// keyFits reports whether the primary key and time column of t suit the rows of want.
func (t *table) keyFits(want *table) bool {
	// A table that is keyed by _id alone may be from an earlier release (see layout.anyKey). It keeps that key, and if
	// it has no time column, one of its existing columns can become that.
	sameTime := sameName(t.time, want.time) && t.typeOf(t.time) == want.typeOf(want.time)
	if (t.anyKey || want.anyKey) && !t.byTime {
		return sameTime || (t.time == "" && t.typeOf(want.time) != "")
	}
	return sameTime && t.byTime == want.byTime
}

var errTooWide = fmt.Errorf("%w: too many columns", sinks.ErrPermanent)

// compare returns the columns that t has to gain to hold the rows of want, or why it cannot hold them. Columns that
// want does not have stay, and are NULL in new rows.
func (t *table) compare(want *table) (missing []row.Column, why string) {
	if !t.keyFits(want) {
		return nil, fmt.Sprintf("its rows were ordered by %s, now by %s", cmp.Or(t.time, "nothing"), cmp.Or(want.time, "nothing"))
	}

	missing, why = row.Missing(t.columns, want.columns, sameName)
	if len(t.columns)+len(missing) > maxColumns {
		return nil, fmt.Sprintf("with its old and new columns it has more than %d", maxColumns)
	}
	return missing, why
}

// Change implements sinks.Follower. A table follows the column edits and gains the new columns. If SQLite cannot alter
// it, it is renamed to NAME$old1, NAME$old2 and so on, and a new table is created. The old rows expire as before.
func (s *Sink) Change(from, to sinks.Table) (what string, together bool) {
	if to.Schema == nil {
		return fmt.Sprintf("SQLite keeps table %s with its rows", storedName(from.Name)), true
	}

	was, err := tableOf(&from)
	want, err2 := tableOf(&to)
	if err = errors.Join(err, err2); err != nil {
		return err.Error(), false
	}
	missing, why := was.edited(to.Edits).compare(want)
	return row.Follows("SQLite", was.name, missing, why)
}

// Prepare makes tables and columns exist before their first row. A table with too many columns does not hold up the
// others, because Write refuses its rows.
func (s *Sink) Prepare(_ context.Context, tables []sinks.Table) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.ready(); err != nil {
		return err
	}

	err := s.inTransaction(func(tx *sql.Tx) error {
		for i := range tables {
			if _, err := s.ensureTable(tx, &tables[i]); err != nil && !errors.Is(err, errTooWide) {
				return attributeToTable(tables[i].Name, fmt.Errorf("sqlite: prepare table %s: %w", tables[i].Name, err))
			}
		}
		return nil
	})
	s.prepared = s.prepared || err == nil
	return err
}

// ensureTable creates or alters a table so that it fits its definition, as Change describes, and returns it.
func (s *Sink) ensureTable(tx *sql.Tx, t *sinks.Table) (*table, error) {
	want, err := tableOf(t)
	if err != nil {
		return nil, err
	}

	s.declared[strings.ToLower(want.name)] = *t
	have := s.state.tables[strings.ToLower(want.name)]
	if have == nil {
		return want, s.create(tx, want)
	}
	next := have.edited(t.Edits)
	missing, why := next.compare(want)

	// After any change of the columns, the rows so far may lack values.
	if why != "" || len(missing) > 0 || have.edit < want.edit {
		if err := noteIncomplete(tx, want.name, s.afterAllReadings()); err != nil {
			return nil, err
		}
	}

	if why != "" {
		if err := s.setAside(tx, have); err != nil {
			return nil, err
		}
		return want, s.create(tx, want)
	}

	next.columns = append(next.columns, missing...)
	if err := have.alter(tx, next); err != nil {
		return nil, err
	}

	if next.time == "" && want.time != "" {
		if err := s.gainTime(tx, next, want); err != nil {
			return nil, err
		}
	}

	next.timeUnused = next.timeUnused && !want.usesTime()
	next.retention = want.retention
	next.period = want.period
	next.device = want.device
	next.compressAfter = want.compressAfter
	next.anyKey = next.anyKey || want.anyKey
	next.timeChanges = !next.byTime && (next.timeChanges || want.timeChanges)

	// A new time column or retention makes the next prune due at once.
	if next.time != have.time || next.timeUnused != have.timeUnused || next.retention != have.retention {
		s.prunedAt = 0
		return next, s.register(tx, next)
	}
	s.state.tables[strings.ToLower(next.name)] = next
	return next, next.saveLayout(tx)
}

// usesTime reports whether rows may expire or leave the plain table.
func (t *table) usesTime() bool { return t.retention >= 0 || t.compressAfter > 0 }

// gainTime gives a table the time column of its definition. That changes the place of every row, so it waits until a
// migration has ended. A plain table would need an index, so it waits until retention or compression needs the time.
func (s *Sink) gainTime(tx *sql.Tx, t, want *table) error {
	if t.migrating || !(t.columnar || want.usesTime()) {
		return nil
	}

	t.time = want.time
	t.timeUnused = true
	t.gainedTime = true
	if err := t.unplace(tx); err != nil {
		return err
	}
	return s.indexTime(tx, t)
}

// wasRetimed reports whether an edit may have left rows with another time than the query gives them now.
func (t *table) wasRetimed() bool {
	return !t.byTime && (t.gainedTime || t.isConverted(t.position(t.time)))
}

// indexTime lets SQLite find the oldest rows of a plain table that is not stored in time order.
func (s *Sink) indexTime(tx *sql.Tx, t *table) error {
	if t.time == "" || t.byTime || t.plain == plainAbsent {
		return nil
	}
	index := quote("_time_" + s.oldName(t))
	_, err := tx.Exec(fmt.Sprintf("CREATE INDEX %s ON %s (%s)", index, quote(t.plainName()), quote(t.time)))
	return err
}

// create adds a table in the form that the feature level allows.
func (s *Sink) create(tx *sql.Tx, t *table) error {
	t.columnar = s.storesColumns()
	t.plain = plainAbsent
	if t.columnar {
		t.copyFor = s.wantedCopy(t)
	}

	if !t.columnar || t.copyFor > 0 {
		if err := s.createPlain(tx, t, plainVisible); err != nil {
			return err
		}
	}
	return s.register(tx, t)
}

// register records a table with its retention and layout, in s.state and in the database.
func (s *Sink) register(tx *sql.Tx, t *table) error {
	s.state.tables[strings.ToLower(t.name)] = t

	listed := t.time
	if t.timeUnused {
		listed = ""
	}
	_, err := tx.Exec(`INSERT OR REPLACE INTO _signalbox_tables (name, time_column) VALUES (?, ?)`, t.name, listed)
	if err != nil {
		return err
	}
	return cmp.Or(saveRetention(tx, t), t.saveLayout(tx))
}

// oldName returns the name that a table will have when it is set aside. The table's time index is named after it from
// the start, because SQLite cannot rename an index.
func (s *Sink) oldName(t *table) string {
	for n := 1; ; n++ {
		name := fmt.Sprintf("%s$old%d", t.name, n)
		if s.state.tables[strings.ToLower(name)] == nil {
			return name
		}
	}
}

// setAside renames a table to its oldName. Its rows stay, and expire as before.
func (s *Sink) setAside(tx *sql.Tx, t *table) error {
	old := *t
	old.name = s.oldName(t)
	old.savedLayout = ""
	old.compressAfter = min(0, t.compressAfter) // It gets no new rows, so only a complete copy is of use.

	const rename = `UPDATE _signalbox_partitions SET name = ?1 WHERE name = ?2;
UPDATE _signalbox_deltas SET name = ?1 WHERE name = ?2`
	if _, err := tx.Exec(rename, old.name, t.name); err != nil {
		return err
	}
	if t.plain != plainAbsent {
		_, err := tx.Exec(fmt.Sprintf("ALTER TABLE %s RENAME TO %s", quote(t.plainName()), quote(old.plainName())))
		if err != nil {
			return err
		}
	}
	if _, err := tx.Exec(`DELETE FROM _signalbox_tables WHERE name = ?`, t.name); err != nil {
		return err
	}
	return s.register(tx, &old)
}
