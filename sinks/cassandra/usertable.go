package cassandra

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gocql/gocql"

	"signalbox/internal/lists"
	"signalbox/sinks"
)

// userTable maps one definition of a streaming table to the existing table that its cassandra_table names. That table
// also has rows of other applications, so the sink reads only its schema, and every statement has a whole primary key.
type userTable struct {
	layout // only name, partition and withoutTTL are set
	source sinks.Table
	key    []userColumn // the primary key, beginning with the partition key
	values []userColumn // the other columns that the query writes
	shared bool         // the table has columns that the query does not write

	write   string // CQL that writes a row; see bindWrite
	retract string // CQL that deletes a row, given the timestamp and the key; empty if there is nothing of ours to delete

	schema map[string]existingColumn // the columns as of readAt
	readAt time.Time
	merges string // the result of describeMerging
}

// schemaMaxAge is how long a schema is trusted. A recreated table may accept the old statements without an error.
const schemaMaxAge = time.Minute

type userColumn struct {
	name, typ string // in Cassandra
	ordinal   int    // in the query
	convert   converter
}

func hasUserTable(t *sinks.Table) bool { return t.Destinations.CassandraTable != "" }

// isFor reports whether u was made for a definition.
func (u *userTable) isFor(t *sinks.Table) bool {
	sameKey := u.source.RowKey.Equal(t.RowKey) && u.source.Owned.Equal(t.Owned)
	return u.source.Schema == t.Schema && u.source.Destinations == t.Destinations && sameKey
}

// userTableOf returns the mapping for a definition. It caches the mapping for schemaMaxAge, or until the session ends.
func (s *Sink) userTableOf(ctx context.Context, t *sinks.Table) (*userTable, error) {
	u := s.userTables[t.Name]
	if u != nil && u.isFor(t) && time.Since(u.readAt) < schemaMaxAge {
		return u, nil
	}

	u, err := readUserTable(ctx, s.session, t)
	s.userTables[t.Name] = u
	s.advice.noteSchema(t, u)
	return u, attributeToTable(t.Name, err)
}

// checkSchemas is called before rows are refused. If the schema of a table has changed since it was read, checkSchemas
// returns a TableError, so that the table is retried instead. That error also ends the session, whose prepared
// statements have the former types.
func (s *Sink) checkSchemas(ctx context.Context, used []*userTable) error {
	for _, u := range used {
		now, err := readUserTable(ctx, s.session, &u.source)
		if err == nil && !maps.Equal(now.schema, u.schema) {
			err = sinks.InTable(u.source.Name, fmt.Errorf("cassandra_table %s was altered or recreated; "+
				"its rows are retried with the new schema", u.source.Destinations.CassandraTable))
		}
		if err != nil {
			return attributeToTable(u.source.Name, err)
		}
	}
	return nil
}

// Verify implements sinks.Verifier.
func (s *Sink) Verify(ctx context.Context, tables []sinks.Table) (map[string]error, error) {
	session, err := s.newSession(ctx, "")
	if err != nil {
		return nil, err
	}
	defer session.Close()

	mismatches := map[string]error{}
	for _, t := range tables {
		switch u, err := readUserTable(ctx, session, &t); {
		case errors.Is(err, sinks.ErrMismatch):
			mismatches[t.Name] = err
		case err != nil:
			return nil, err
		case !s.opt.AutoSchema && lacksKeyspace(ctx, session, s.opt.keyspace()):
			mismatches[t.Name] = s.missingKeyspace()
		case u.merges != "":
			mismatches[t.Name] = sinks.Caveat(u.merges)
		}
	}
	return mismatches, nil
}

// PrimaryKey implements sinks.KeyReader.
func (s *Sink) PrimaryKey(ctx context.Context, t sinks.Table) (key sinks.PrimaryKey, err error) {
	err = s.side.Use(ctx, func() error {
		u, err := readUserTable(ctx, s.side.session, &t)
		if err == nil {
			key = u.primaryKey()
		}
		return err
	})
	return key, err
}

// readUserTable reads the schema of a table's cassandra_table, and builds the mapping. It looks for the name as it is
// written, and then in lower case, which is how CQL stores an unquoted name.
func readUserTable(ctx context.Context, session *gocql.Session, t *sinks.Table) (*userTable, error) {
	declared := t.Destinations.CassandraTable
	mismatch := func(why error) error {
		return fmt.Errorf("%w: cassandra_table %s: %w", sinks.ErrMismatch, declared, why)
	}

	keyspace, table, _ := strings.Cut(declared, ".")
	for _, keyspace := range slices.Compact([]string{keyspace, strings.ToLower(keyspace)}) {
		for _, table := range slices.Compact([]string{table, strings.ToLower(table)}) {
			columns, err := describeIn(ctx, session, keyspace, table)
			if err != nil {
				return nil, fmt.Errorf("read the schema of %s: %w", declared, err)
			}
			if len(columns) == 0 {
				continue
			}

			if base := baseOfView(ctx, session, keyspace, table); base != "" {
				return nil, mismatch(fmt.Errorf("it is a materialized view, which takes no writes; "+
					"name its base table %s.%s", keyspace, base))
			}
			u, err := newUserTable(t, quote(keyspace)+"."+quote(table), columns)
			if err != nil {
				return nil, mismatch(err)
			}
			return u, nil
		}
	}

	if lacksKeyspace(ctx, session, keyspace) && lacksKeyspace(ctx, session, strings.ToLower(keyspace)) {
		return nil, mismatch(fmt.Errorf("there is no keyspace %s; create it, or correct the option", keyspace))
	}
	return nil, mismatch(errors.New("there is no such table; create it, or correct the option"))
}

// baseOfView returns the base table of a materialized view, or "" if name is not a view. It also returns "" after an
// error, because not every service lists its views. Such a view then refuses the first write.
func baseOfView(ctx context.Context, session *gocql.Session, keyspace, name string) (base string) {
	const find = "SELECT base_table_name FROM system_schema.views WHERE keyspace_name = ? AND view_name = ?"
	_ = session.Query(find, keyspace, name).WithContext(ctx).Consistency(gocql.One).Scan(&base)
	return base
}

// newUserTable maps a definition to the table with the given quoted name and columns, or explains why they do not fit.
func newUserTable(t *sinks.Table, quoted string, have map[string]existingColumn) (*userTable, error) {
	selected, err := matchColumns(t, have)
	if err != nil {
		return nil, err
	}

	target := existingTable{columns: have}
	u := &userTable{source: *t, name: quoted, partition: target.keyColumns("partition_key"),
		schema: have, readAt: time.Now()}
	u.withoutTTL = true // The owner decides the TTL, so the sink never calls dropTTL.

	for _, name := range slices.Concat(u.partition, target.keyColumns("clustering")) {
		c, ok := selected[name]
		if !ok {
			return nil, fmt.Errorf("the query must select the whole primary key, and lacks %s", name)
		}
		u.key = append(u.key, c)
	}

	for _, name := range slices.Sorted(maps.Keys(have)) {
		if have[name].kind != "regular" {
			continue
		}
		if c, ok := selected[quote(name)]; ok {
			u.values = append(u.values, c)
		} else {
			u.shared = true
		}
	}

	u.composeStatements()
	u.merges = u.describeMerging()
	return u, checkKey(t, u.keyNames(nil))
}

// matchColumns returns the columns that the query writes, by their quoted names.
func matchColumns(t *sinks.Table, have map[string]existingColumn) (map[string]userColumn, error) {
	names := slices.Sorted(maps.Keys(have))
	selected := map[string]userColumn{}
	if slices.ContainsFunc(names, func(name string) bool { return have[name].typ == "counter" }) {
		return nil, errors.New("it is a counter table, where a repeated write counts twice; use bigint columns")
	}

	for i, f := range t.Schema.Fields {
		// An exact match of the name wins. Otherwise letter case is ignored.
		found := []string{f.Name}
		if _, exact := have[f.Name]; !exact {
			differs := func(name string) bool { return !strings.EqualFold(name, f.Name) }
			found = slices.DeleteFunc(slices.Clone(names), differs)
		}

		switch {
		case len(found) == 0:
			return nil, fmt.Errorf("it has no column %s; leave that out, or rename it with AS to one of %s",
				f.Name, strings.Join(names, ", "))
		case len(found) > 1:
			return nil, fmt.Errorf("column %s could be any of %s; spell it exactly with AS", f.Name, quoteAll(found))
		case have[found[0]].kind == "static":
			return nil, fmt.Errorf("column %s is static, so a write would change other rows; leave it out", f.Name)
		}

		c := userColumn{name: found[0], typ: have[found[0]].typ, ordinal: i}
		c.convert = converterFor(f.Type, c.typ)
		if c.convert == nil {
			return nil, typeMismatch(f, c.typ)
		}
		selected[quote(c.name)] = c
	}
	return selected, nil
}

// updates reports whether rows are written with UPDATE. After an INSERT, deleting our cells would leave an empty row.
func (u *userTable) updates() bool { return u.shared && len(u.values) > 0 }

// composeStatements sets u.write and u.retract.
func (u *userTable) composeStatements() {
	quoted := func(c userColumn) string { return quote(c.name) }
	key := lists.Map(u.key, quoted)
	values := lists.Map(u.values, quoted)
	from := " FROM " + u.name + " USING TIMESTAMP ?" + whereEqual(key)

	using := " USING TIMESTAMP ?"
	if ttl := u.source.Destinations.CassandraTTL; ttl != 0 {
		using += fmt.Sprintf(" AND TTL %d", ttl/time.Second)
	}

	if u.updates() {
		assignments := strings.Join(values, " = ?, ") + " = ?"
		u.write = "UPDATE " + u.name + using + " SET " + assignments + whereEqual(key)
		u.retract = "DELETE " + strings.Join(values, ", ") + from
		return
	}

	all := slices.Concat(values, key)
	u.write = fmt.Sprintf("INSERT INTO %s (%s) VALUES (?%s)%s",
		u.name, strings.Join(all, ", "), strings.Repeat(", ?", len(all)-1), using)
	if !u.shared {
		u.retract = "DELETE" + from
	}
}
