package cassandra

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/gocql/gocql"

	"signalbox/engine/column"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// Prepare makes sure that the tables exist with the columns they need. Without AutoSchema it only checks them.
func (s *Sink) Prepare(ctx context.Context, tables []sinks.Table) error {
	err := s.Use(ctx, func() error {
		err := s.ensureAlertTables(ctx)
		if _, later := sinks.FailedTable(err); err != nil && !later { // A table error is reported with the first alert.
			return err
		}

		for i, t := range tables {
			// Forget layouts with another retention, so that the table is reconciled again if the change is undone.
			maps.DeleteFunc(s.tables, func(d definition, _ *layout) bool {
				return d.table == t.Name && d.retention != t.Retention
			})

			if hasUserTable(&t) {
				_, err = s.userTableOf(ctx, &tables[i])
			} else {
				_, err = s.ensureTable(ctx, &tables[i])
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("cassandra: prepare: %w", err)
	}
	return nil
}

// definition identifies a table's definition in Sink.tables.
type definition struct {
	table     string
	schema    *column.Schema
	retention time.Duration
}

// ensureTable returns the layout for a definition. It creates or alters the table as Change describes, and caches the
// result.
func (s *Sink) ensureTable(ctx context.Context, t *sinks.Table) (*layout, error) {
	key := definition{t.Name, t.Schema, t.Retention}
	if l := s.tables[key]; l != nil {
		return l, nil
	}
	if t.Schema == nil {
		return nil, fmt.Errorf("%w: table %s has no schema", sinks.ErrPermanent, t.Name)
	}

	first := layoutOf(t)
	l, err := s.chooseVersion(ctx, first)
	if l != nil {
		s.placed.Store(t.Name, placement{l.name, first.taken})
	}
	if err == nil {
		s.tables[key] = l
	}
	return l, attributeToTable(t.Name, err)
}

// existingColumn describes a column as system_schema.columns has it.
type existingColumn struct {
	typ, kind string
	position  int
}

// chooseVersion looks at the versions NAME, NAME__v2, NAME__v3 and so on, and returns the layout of the version that
// takes the rows. It prefers the latest version, to which it adds any missing columns. An earlier version qualifies
// only if it has all columns already; this case exists because rows of an older definition may be written again. If no
// version fits, chooseVersion creates a new one.
func (s *Sink) chooseVersion(ctx context.Context, l *layout) (*layout, error) {
	versions, err := s.versions(ctx, l)
	if err != nil {
		return nil, err
	}

	l.scylla = l.retention > 0 && s.isScylla(ctx)
	l.taken = len(versions) > 0 && !isOurs(versions[0].columns)

	// found is the last version that fits, current is its schema in Cassandra, and missing has the columns that it
	// lacks. sameKey has every version with the right primary key, because a deletion must reach all of those.
	var found *layout
	var current existingTable
	var missing []row.Column
	var sameKey []*layout
	for i, v := range versions {
		next := l.version(i + 1)
		if !next.hasKeyOf(v) && l.withoutDevice != nil {
			next = l.withoutDevice.version(i + 1)
		}
		if !isOurs(v.columns) || !next.hasKeyOf(v) {
			continue
		}

		next.scylla = l.scylla
		next.bucket, _ = v.recorded()
		sameKey = append(sameKey, next)
		if lacks, why := next.compare(v.columns); why == "" && (len(lacks) == 0 || i == len(versions)-1) {
			found = next
			current = v
			missing = lacks
		}
	}

	if found == nil {
		clear(s.tables) // The cached layouts do not know the new version.
		found = l.version(len(versions) + 1)
		found.others = sameKey
		err := s.alter(ctx, found.create(s.opt.SchemaOptions))
		if found.widenAfter(err) {
			err = s.alter(ctx, found.create(s.opt.SchemaOptions))
		}
		return found, err
	}

	found.others = slices.DeleteFunc(sameKey, func(other *layout) bool { return other == found })
	s.reconcile(ctx, found, current)
	return found, s.addColumns(ctx, found, missing)
}

// isScylla looks for a system table that only ScyllaDB has. A server that does not answer counts as Cassandra.
func (s *Sink) isScylla(ctx context.Context) bool {
	const find = `SELECT table_name FROM system_schema.tables WHERE keyspace_name = ? AND table_name = ?`
	var name string
	return s.session.Query(find, "system", "scylla_local").WithContext(ctx).Consistency(gocql.One).Scan(&name) == nil
}

// hasKeyOf reports whether an existing table has the primary key of l.
func (l *layout) hasKeyOf(v existingTable) bool {
	key := *l
	key.columns = slices.DeleteFunc(slices.Clone(l.columns), func(c row.Column) bool {
		kind, _ := l.role(c.Name)
		return kind == "regular"
	})
	_, why := key.compare(v.columns)
	return why == ""
}

func (s *Sink) addColumns(ctx context.Context, found *layout, missing []row.Column) error {
	for _, c := range missing {
		// Cassandra 4.0 has no IF NOT EXISTS here.
		err := s.alter(ctx, fmt.Sprintf("ALTER TABLE %s.%s ADD %s %s",
			quote(s.opt.keyspace()), quote(found.name), quote(c.Name), c.Type))
		if err == nil {
			continue
		}

		// The error does not matter if somebody else has added the column in the meantime.
		if have, describeErr := s.describe(ctx, found.name); describeErr != nil || have[c.Name].typ != c.Type {
			return err
		}
	}
	return nil
}

// isOurs reports whether Signalbox has created a table, judging by a column that every release adds.
func isOurs(columns map[string]existingColumn) bool { return columns[row.Index].typ == "bigint" }

var errSchema = errors.New("the schema lacks something")

// alter runs a statement that changes the schema. Without AutoSchema, it returns an error that tells the operator to
// run the statement.
func (s *Sink) alter(ctx context.Context, statement string) error {
	if !s.opt.AutoSchema {
		return fmt.Errorf("%w: set create_schema, or run: %s", errSchema, strings.Join(strings.Split(statement, "\n"), ""))
	}
	if err := execDDL(ctx, s.session, statement); err != nil {
		what, _, _ := strings.Cut(statement, " (")
		return fmt.Errorf("%s: %w", what, err)
	}
	return nil
}

// Change implements sinks.Follower. A table gains the new columns. If Cassandra cannot alter it, it keeps its rows
// until they expire, and new rows go to NAME__v2, NAME__v3 and so on.
func (s *Sink) Change(from, to sinks.Table) (what string, together bool) {
	if was, is := from.Destinations.CassandraTable, to.Destinations.CassandraTable; was != is {
		return fmt.Sprintf("Cassandra keeps table %s with its rows", cmp.Or(was, tableName(from.Name))), to.Schema == nil
	} else if is != "" {
		return "", true
	}

	if to.Schema == nil {
		return fmt.Sprintf("Cassandra keeps table %s with its rows", tableName(from.Name)), true
	}

	was := layoutOf(&from)
	is := layoutOf(&to)
	have := map[string]existingColumn{}
	for _, c := range was.columns {
		kind, position := was.role(c.Name)
		have[c.Name] = existingColumn{c.Type, kind, position}
	}

	missing, why := is.compare(have)
	if why != "" {
		return fmt.Sprintf("Cassandra continues %s in the newest version that fits, or else in a new %[1]s__vN: "+
			"the current one %s", was.name, why), false
	}
	return row.Grows("Cassandra", was.name, missing)
}

// describe reads the columns of a table. It returns none if the table does not exist.
func (s *Sink) describe(ctx context.Context, table string) (map[string]existingColumn, error) {
	return describeIn(ctx, s.session, s.opt.keyspace(), table)
}

func describeIn(ctx context.Context, session *gocql.Session, keyspace, table string) (map[string]existingColumn, error) {
	const columns = `SELECT column_name, type, kind, position FROM system_schema.columns
		WHERE keyspace_name = ? AND table_name = ?`
	rows := session.Query(columns, keyspace, table).WithContext(ctx).Consistency(gocql.One).Iter()

	out := map[string]existingColumn{}
	var name string
	var e existingColumn
	for rows.Scan(&name, &e.typ, &e.kind, &e.position) {
		out[name] = e
	}
	return out, rows.Close()
}

// compare returns the columns that an existing table must gain to hold the rows of l, or the reason why it cannot hold
// them.
func (l *layout) compare(have map[string]existingColumn) (missing []row.Column, why string) {
	keys := 0
	for _, c := range l.columns {
		kind, position := l.role(c.Name)
		e, ok := have[c.Name]
		switch {
		case !ok && kind == "regular":
			missing = append(missing, c)
		case !ok || e.kind != kind || e.position != position:
			return nil, "has another primary key than " + l.primaryKey()
		case e.typ != c.Type:
			return nil, fmt.Sprintf("has column %s as %s, the result is %s", c.Name, e.typ, c.Type)
		}
		if kind != "regular" {
			keys++
		}
	}

	// The existing table must not have further key columns.
	for _, e := range have {
		if e.kind == "partition_key" || e.kind == "clustering" {
			keys--
		}
	}
	if keys != 0 {
		return nil, "has another primary key than " + l.primaryKey()
	}
	return missing, ""
}

// role returns the kind and position that system_schema.columns would have for a column of l.
func (l *layout) role(name string) (kind string, position int) {
	if i := slices.Index(l.partition, name); i >= 0 {
		return "partition_key", i
	}
	if i := slices.Index(l.clustering, name); i >= 0 {
		return "clustering", i
	}
	return "regular", -1
}

// execDDL runs a statement that changes the schema. Such statements are slow, so it retries after timeouts until
// ddlTimeout has passed.
func execDDL(ctx context.Context, session *gocql.Session, statement string) error {
	ctx, cancel := context.WithTimeout(ctx, ddlTimeout)
	defer cancel()
	for {
		err := session.Query(statement).WithContext(ctx).Consistency(gocql.Quorum).Exec()
		var exists *gocql.RequestErrAlreadyExists
		switch {
		case err == nil || errors.As(err, &exists):
			return nil // the driver has waited for schema agreement
		case !timedOut(err) || ctx.Err() != nil:
			return err
		}
	}
}

// timedOut reports whether err is a timeout of the driver, the network or the server.
func timedOut(err error) bool {
	if request, ok := errors.AsType[gocql.RequestError](err); ok {
		// All internal failures of the server share one code, so only the message identifies a timeout.
		code := request.Code()
		internalTimeout := code == gocql.ErrCodeServer && strings.Contains(request.Message(), "timeout")
		return code == gocql.ErrCodeReadTimeout || code == gocql.ErrCodeWriteTimeout || internalTimeout
	}

	if errors.Is(err, gocql.ErrTimeoutNoResponse) || errors.Is(err, gocql.ErrTooManyTimeouts) {
		return true
	}
	var network net.Error
	return errors.As(err, &network) && network.Timeout()
}
