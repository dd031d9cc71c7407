package cassandra

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/gocql/gocql"

	"signalbox/engine/column"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// This file maps a result table to a Cassandra table. It depends on these terms:
//
//   - The entity is what a row is about, such as a device; see sinks.Table.Entity.
//   - A bucket is a fixed span of time, such as a day. As a part of the partition key, it bounds a partition.
//   - A version is one of the Cassandra tables NAME, NAME__v2 and so on that hold the rows of one result table.
//   - A window is the time span that Cassandra's time-window compaction puts into one file. It is unrelated to the
//     windows of a query.

// These are the columns that the sink adds to those of package row, and the names of the tables of alerts.
const (
	bucketColumn = "_bucket" // start of the time bucket of the partition
	keysColumn   = "_keys"   // JSON that lists the key columns which are NULL or empty; see key.value
	microPrefix  = "_us_"    // _us_X has the microseconds beyond the millisecond of timestamp X; absent means 0
	alertsTable  = "alerts"
	historyTable = "alerts_history"
)

// SchemaOptions decide what the tables look like.
type SchemaOptions struct {
	Keyspace    string        `yaml:"keyspace" default:"signalbox" help:"keyspace of all result tables"`
	Replication string        `yaml:"replication" default:"{'class': 'NetworkTopologyStrategy', 'replication_factor': 3}" help:"used when the keyspace is created"`
	Bucket      time.Duration `yaml:"bucket" default:"24h" help:"time span of one partition in new tables"`
	TTL         time.Duration `yaml:"ttl" default:"2160h" help:"retention of rows for less than a day (90 days); negative = unlimited"`
}

// These are Cassandra's bounds for a TTL, which has a resolution of seconds.
const (
	leastTTL = time.Second
	mostTTL  = 20 * 365 * 24 * time.Hour
)

// Check reports a TTL that Cassandra cannot store. The sink rounds such a TTL up, to a second or to unlimited.
func (o SchemaOptions) Check() error {
	if o.TTL > 0 && (o.TTL < leastTTL || o.TTL > mostTTL) {
		return fmt.Errorf("cassandra.ttl is %s: Cassandra takes 1s to 175200h (20 years); -1s keeps rows for ever", o.TTL)
	}
	return nil
}

// Schema returns the CQL statements that create the keyspace and the tables for
// these result tables, alerts and markers, in the order in which to run them. They
// may be run again.
func Schema(tables []sinks.Table, o SchemaOptions) []string { return schemaFor(tables, o, false) }

// ScyllaSchema is Schema with compaction windows that are large enough for ScyllaDB.
func ScyllaSchema(tables []sinks.Table, o SchemaOptions) []string { return schemaFor(tables, o, true) }

func schemaFor(tables []sinks.Table, o SchemaOptions, scylla bool) []string {
	out := []string{o.createKeyspace()}
	for i := range tables {
		if tables[i].Schema != nil && !hasUserTable(&tables[i]) {
			l := layoutOf(&tables[i])
			l.scylla = scylla
			out = append(out, l.create(o))
		}
	}

	for _, l := range append(alertLayouts(), markerLayout()) {
		out = append(out, l.create(o))
	}
	return out
}

func (o SchemaOptions) createKeyspace() string {
	return fmt.Sprintf("CREATE KEYSPACE IF NOT EXISTS %s WITH replication = %s AND durable_writes = true",
		quote(o.keyspace()), o.Replication)
}

func (o SchemaOptions) keyspace() string { return tableName(o.Keyspace) }

// layout describes a table in Cassandra, and how a result row maps to it.
type layout struct {
	name       string
	columns    []row.Column // all columns in declaration order, beginning with the primary key
	partition  []string
	clustering []string
	descending string // the clustering column that is sorted newest first, or ""
	hasBuckets bool   // the primary key has a time and its bucket
	expires    bool   // rows have a TTL, and the table has time-window compaction
	comment    string
	retention  time.Duration // as declared, or 0
	lasts      bool          // the rows override a default TTL that the sink has set; see sinks.Lasting

	names       []string // the names of the result's columns, by ordinal
	entity      []int    // ordinals of the entity columns
	time        int      // ordinal of the time column in the key, or -1
	writesNulls bool     // NULLs are always written, because a row of this table may be written again after its deletion

	// withoutDevice is the layout without partitioning by device, which an existing table may have.
	// It is nil if that is the same layout.
	withoutDevice *layout

	// These fields describe a table that exists.
	bucket time.Duration // as recorded in the table's comment; 0 selects the configured size
	others []*layout     // the table's other versions that have the same primary key
	// withoutTTL makes rows be written with TTL 0. It is set if the server has refused their TTL, or if the table's
	// default TTL is the sink's own and does not apply to them.
	withoutTTL bool
	insertCQL  string // caches the result of insert
	taken      bool   // another application has a table of this name

	fewWindows bool // the server has refused the compaction window; see compactionSpan
	scylla     bool // the server is ScyllaDB, which is expected to refuse many windows
}

// layoutOf returns the layout for a result table. Rows that are ordered in time are partitioned by (entity, time
// bucket) and clustered newest first. Tables of current values are partitioned by entity alone, or by row ID if they
// have no entity.
func layoutOf(t *sinks.Table) *layout {
	l := &layout{name: tableName(t.Name), names: row.Names(t.Schema), comment: t.Name, retention: max(0, t.Retention)}
	l.lasts = t.Retention == sinks.Lasting
	l.withoutTTL = l.lasts
	l.entity, l.time = row.Place(t)

	// Without an entity, partition by device, unless the partition of a device would grow for ever.
	bounded := l.time >= 0 || !t.AppendOnly
	if len(l.entity) == 0 && len(t.Device) > 0 && bounded {
		plain := *t
		plain.Device = nil
		l.withoutDevice = layoutOf(&plain)
		for _, name := range t.Device {
			l.entity = append(l.entity, t.Schema.Ordinal(name))
		}
	}

	l.addKey(t)
	l.expires = l.hasBuckets || t.Expires()

	for i, f := range t.Schema.Fields {
		if !l.isKey(i) {
			l.columns = append(l.columns, row.Column{Name: l.names[i], Type: cqlType(f.Type)})
		}
	}
	for i, f := range t.Schema.Fields {
		if hasMicros(f.Type) {
			l.columns = append(l.columns, row.Column{Name: microPrefix + l.names[i], Type: "smallint"})
		}
	}
	l.columns = append(l.columns, row.Columns(row.Revision, "bigint", row.Complete, "int", row.Expected, "int",
		row.Index, "bigint", keysColumn, "text")...)
	return l
}

// addKey sets the primary key, and adds its columns.
func (l *layout) addKey(t *sinks.Table) {
	for _, i := range l.entity {
		l.partition = append(l.partition, l.names[i])
		l.columns = append(l.columns, row.Column{Name: l.names[i], Type: cqlType(t.Schema.Fields[i].Type)})
	}
	switch {
	case l.time >= 0:
		l.hasBuckets = true
		l.descending = l.names[l.time]
		l.partition = append(l.partition, bucketColumn)
		l.clustering = []string{l.names[l.time], row.ID}
		l.columns = append(l.columns, row.Columns(bucketColumn, "timestamp", l.names[l.time], "timestamp", row.ID, "blob")...)
	case len(l.entity) > 0:
		l.writesNulls = true
		l.clustering = []string{row.ID}
		l.columns = append(l.columns, row.Column{Name: row.ID, Type: "blob"})
	default:
		l.writesNulls = true
		l.partition = []string{row.ID}
		l.columns = append(l.columns, row.Column{Name: row.ID, Type: "blob"})
	}
}

// version returns a copy of l for version n of the table: NAME, NAME__v2, NAME__v3 and so on. A new version takes the
// rows when the earlier ones cannot be altered to fit.
func (l *layout) version(n int) *layout {
	next := *l
	if n == 1 {
		return &next
	}
	next.name = fmt.Sprintf("%s__v%d", l.name, n)
	if len(next.name) > maxName {
		next.name = tableName(next.name)
	}
	return &next
}

// alertLayouts returns the layouts for the current state of each alert, and for the history of transitions.
func alertLayouts() []*layout {
	common := row.Columns("episode", "timestamp", "value", "text", "reason", "text", "labels", "frozen<map<text, text>>",
		"annotations", "frozen<map<text, text>>", "episode_us", "bigint", row.Index, "bigint")

	current := &layout{
		name:       alertsTable,
		comment:    "newest state of each alert",
		partition:  []string{"rule_group", "rule"},
		clustering: []string{"id"},
		columns: append(row.Columns("rule_group", "text", "rule", "text", "id", "text", "seq", "bigint", "state", "text",
			"since", "timestamp", "since_us", "bigint"), common...),
	}
	history := &layout{
		name:       historyTable,
		comment:    "transitions of alerts",
		hasBuckets: true,
		expires:    true,
		descending: "at",
		partition:  []string{"rule_group", "rule", bucketColumn},
		clustering: []string{"at", "id", "seq", "historical"},
		columns: append(row.Columns("rule_group", "text", "rule", "text", bucketColumn, "timestamp", "at", "timestamp",
			"id", "text", "seq", "bigint", "historical", "boolean", "from_state", "text", "to_state", "text",
			"at_us", "bigint"), common...),
	}
	return []*layout{current, history}
}

func (l *layout) bucketSize(o SchemaOptions) time.Duration { return cmp.Or(l.bucket, o.Bucket) }

// primaryKey returns the primary key as CQL.
func (l *layout) primaryKey() string {
	return "(" + strings.Join(append([]string{"(" + quoteAll(l.partition) + ")"}, quotes(l.clustering)...), ", ") + ")"
}

// create returns the CREATE TABLE statement.
func (l *layout) create(o SchemaOptions) string {
	var b strings.Builder
	fmt.Fprintf(&b, "CREATE TABLE IF NOT EXISTS %s.%s (\n", quote(o.keyspace()), quote(l.name))
	for _, c := range l.columns {
		fmt.Fprintf(&b, "  %s %s,\n", quote(c.Name), c.Type)
	}
	fmt.Fprintf(&b, "  PRIMARY KEY %s\n) WITH ", l.primaryKey())

	if l.descending != "" {
		var order []string
		for _, c := range l.clustering {
			direction := " ASC"
			if c == l.descending {
				direction = " DESC"
			}
			order = append(order, quote(c)+direction)
		}
		fmt.Fprintf(&b, "CLUSTERING ORDER BY (%s)\n  AND ", strings.Join(order, ", "))
	}

	if l.expires && (o.TTL > 0 || l.retention > 0) {
		size, unit := compactionWindow(l.compactionSpan(o))
		fmt.Fprintf(&b, "default_time_to_live = %d\n  AND compaction = {'class': 'TimeWindowCompactionStrategy', "+
			"'compaction_window_unit': '%s', 'compaction_window_size': %d}\n  AND ",
			o.defaultTTL(), unit, size)
	}

	comment := "signalbox: " + l.comment
	if l.expires {
		comment += commentRecord(o.Bucket, l.window(o), o)
	}
	fmt.Fprintf(&b, "comment = %s", literal(comment))
	return b.String()
}

// maxWidening is the factor by which a compaction window may exceed what the retention calls for, so that the schema
// also works on ScyllaDB.
const maxWidening = 3

// compactionSpan returns the TTL from which the compaction window is derived. ScyllaDB refuses a table whose default
// TTL spans more than 50 windows, so the span is raised to keep within that limit. But a window frees its disk space
// only as a whole, so a much shorter retention overrides the limit, unless the server enforces it.
func (l *layout) compactionSpan(o SchemaOptions) time.Duration {
	if l.retention == 0 {
		return o.TTL
	}

	// portable is the shortest span whose windows are large enough for ScyllaDB, but at least the retention.
	const scyllaWindows = 50
	smallestWindow := time.Duration(o.defaultTTL()) * time.Second / scyllaWindows
	portable := max(l.retention, smallestWindow*windowsPerTTL)
	if l.fewWindows || l.scylla || portable/maxWidening <= l.retention {
		return portable
	}
	return l.retention
}

// widenAfter switches l to larger compaction windows if a CREATE or ALTER has failed with a configuration error. It
// reports whether it did so, in which case the statement is worth repeating.
func (l *layout) widenAfter(err error) bool {
	var request gocql.RequestError
	if l.fewWindows || !errors.As(err, &request) || request.Code() != gocql.ErrCodeConfig {
		return false
	}
	l.fewWindows = true
	return true
}

// windowsPerTTL is about the largest number of compaction windows that a TTL is cut into.
const windowsPerTTL = 30

// compactionWindow returns the compaction window for a TTL: the TTL divided by windowsPerTTL, rounded up to whole hours
// or days. A TTL of 90 days gives 3 DAYS. Each window ends up as one file, which is dropped whole when it has expired.
func compactionWindow(ttl time.Duration) (size int64, unit string) {
	hours := int64((ttl + windowsPerTTL*time.Hour - 1) / (windowsPerTTL * time.Hour))
	if hours < 24 {
		return max(hours, 1), "HOURS"
	}
	return (hours + 23) / 24, "DAYS"
}

// cqlTypes has the Cassandra types of columns. All other kinds are text: strings as they are, nested values as JSON,
// and nanosecond times as RFC 3339.
var cqlTypes = map[column.Kind]string{
	column.Boolean:      "boolean",
	column.TinyInt:      "bigint",
	column.SmallInt:     "bigint",
	column.Int:          "bigint",
	column.BigInt:       "bigint",
	column.Float:        "float",
	column.Double:       "double",
	column.Decimal:      "decimal",
	column.Binary:       "blob",
	column.Date:         "date",
	column.Timestamp:    "timestamp",
	column.TimestampNTZ: "timestamp",
}

func cqlType(t column.Type) string { return cmp.Or(cqlTypes[t.Kind], "text") }

// hasMicros reports whether a column of this type has a companion column for its microseconds.
func hasMicros(t column.Type) bool {
	return t.Kind == column.Timestamp || t.Kind == column.TimestampNTZ
}
