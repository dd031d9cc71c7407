package cassandra

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/gocql/gocql"

	"signalbox/sinks"
	"signalbox/sinks/row"
)

// A purge deletes the rows or alerts of a forgotten device, or the old rows of a reset table; see sinks.Purge. For each
// version of the table (see layout.version), purgepartitions.go finds the partitions, and this file deletes the rows
// within them. A read that is too large for the server is split into ranges; see sweep.

// Purge implements sinks.Purger for every version of a table. It has its own session, so writes do not wait for it.
func (s *Sink) Purge(ctx context.Context, p sinks.Purge) error {
	own := s.forScans()
	session, err := own.newSession(ctx, s.opt.keyspace())
	if err != nil {
		return err
	}
	defer session.Close()
	own.session = session

	if p.Table != sinks.Alerts {
		return s.purgeVersions(ctx, own, tableName(p.Table), p)
	}
	for _, ofRule := range byPartition(p) {
		for _, table := range []string{alertsTable, historyTable} {
			err = cmp.Or(err, s.purgeVersions(ctx, own, table, ofRule))
		}
	}
	return err
}

// byPartition splits a purge of alerts by rule, and gives each part the partition key of its rule as Key. The name of a
// group may contain a slash too, so each slash of GROUP/RULE gives a part.
func byPartition(p sinks.Purge) (parts []sinks.Purge) {
	for _, rule := range p.Rules {
		for i, c := range rule.Name {
			if c != '/' {
				continue
			}
			p.Key = map[string]string{"rule_group": rule.Name[:i], "rule": rule.Name[i+1:]}
			if !slices.ContainsFunc(parts, func(known sinks.Purge) bool { return maps.Equal(known.Key, p.Key) }) {
				parts = append(parts, p)
			}
		}
	}
	return parts
}

// purgeVersions purges every version of a table through the sink own.
func (s *Sink) purgeVersions(ctx context.Context, own *Sink, table string, p sinks.Purge) error {
	versions, err := own.versions(ctx, &layout{name: table})
	if err != nil {
		return err
	}

	for _, v := range versions {
		t, affected := newTablePurge(own, v, p)
		if !affected {
			continue
		}
		if failed := s.scans.Resume(v.name, p, func(at *purgeProgress) error { return t.run(ctx, at) }); failed != nil {
			err = cmp.Or(err, fmt.Errorf("table %s: %w", v.name, failed))
		}
	}
	return err
}

// rawCell is a value as the server sent it, so that it can be bound again unchanged.
type rawCell struct {
	info gocql.TypeInfo
	data []byte
}

func (c *rawCell) UnmarshalCQL(info gocql.TypeInfo, data []byte) error {
	*c = rawCell{info, slices.Clone(data)}
	return nil
}

func (c *rawCell) MarshalCQL(gocql.TypeInfo) ([]byte, error) { return c.data, nil }

func (c *rawCell) integer() (n int64) {
	_ = gocql.Unmarshal(c.info, c.data, &n) // isOurs has checked the type
	return n
}

// cells is a row of a query result, keyed by selector: the text of a column or expression in the SELECT list.
type cells map[string]*rawCell

func (c cells) values(selectors []string) (values []any) {
	for _, name := range selectors {
		values = append(values, c[name])
	}
	return values
}

// keyValue is a value to look for, as text, with the CQL type of its column.
type keyValue struct{ text, typ string }

// equals reports whether a stored value, as text, is k. It compares numbers by value, because the server writes
// 1.2345678E7, and an earlier version of the table may have 7.0 for 7.
func (k keyValue) equals(stored string) bool {
	numeric := slices.Contains([]string{"bigint", "float", "double", "decimal"}, k.typ)
	return stored == k.text || (numeric && row.SameNumber(stored, k.text))
}

// matches reports whether the row has all the wanted values.
func (c cells) matches(want map[string]keyValue) bool {
	for selector, value := range want {
		if c[selector].data == nil || !value.equals(string(c[selector].data)) {
			return false
		}
	}
	return true
}

// hasNullIn reports whether one of the key's columns is NULL in the row. A primary key stores NULL as 0 or as empty
// text, and keysColumn records that.
func (c cells) hasNullIn(key map[string]string) bool {
	var altered map[string]string
	if cell := c[quote(keysColumn)]; cell == nil || json.Unmarshal(cell.data, &altered) != nil {
		return false
	}
	for name := range key {
		if altered[row.Escape(name)] == "null" {
			return true
		}
	}
	return false
}

// tablePurge is a purge of one version of a table. All column names in it are quoted.
type tablePurge struct {
	sinks.Purge
	existingTable
	sink *Sink

	// These have the device's values by selector: those in the partition key, and those in other columns.
	inPartition, inRow map[string]keyValue

	partition, key []string // the columns of the partition key, and of the whole primary key
	selectors      []string // what is read of each row
	from, token    string   // the FROM clause, and the CQL expression for a partition's token
	ownsPartitions bool     // all rows of a matching partition belong to the device
}

func asText(quoted string) string { return "CAST(" + quoted + " AS text)" }

func whereEqual(names []string) string { return " WHERE " + strings.Join(names, " = ? AND ") + " = ?" }

func sortedKeys(m map[string]keyValue) []string { return slices.Sorted(maps.Keys(m)) }

// newTablePurge prepares the purge of one version of a table. It reports false if that version cannot have any rows
// that p selects.
func newTablePurge(s *Sink, v existingTable, p sinks.Purge) (*tablePurge, bool) {
	// A purge without a Key is the reset of a table of current values, which never concerns a version with buckets.
	_, byTime := v.columns[bucketColumn]
	if !isOurs(v.columns) || (p.Key == nil && byTime) {
		return nil, false
	}

	t := &tablePurge{Purge: p, existingTable: v, sink: s, inPartition: map[string]keyValue{}, inRow: map[string]keyValue{},
		partition: v.keyColumns("partition_key"), from: " FROM " + quote(v.name), ownsPartitions: len(p.Key) > 0}
	for name, text := range p.Key {
		name = row.Escape(name)
		value := keyValue{text, v.columns[name].typ}
		switch v.columns[name].kind {
		case "": // this version lacks the column
			return nil, false
		case "partition_key":
			t.inPartition[asText(quote(name))] = value
			t.ownsPartitions = t.ownsPartitions && !value.standsForNull()
		default:
			t.inRow[asText(quote(name))] = value
			t.ownsPartitions = false
		}
	}

	t.token = "token(" + strings.Join(t.partition, ", ") + ")"
	t.key = slices.Concat(t.partition, v.keyColumns("clustering"))
	t.selectors = slices.Concat(t.key, []string{quote(row.Index), writeTime(row.Index)},
		sortedKeys(t.inRow), sortedKeys(t.inPartition))
	if p.Table == sinks.Alerts {
		t.ownsPartitions = false
		t.selectors = append(t.selectors, quote("labels"))
		return t, true
	}

	t.selectors = append(t.selectors, quote(row.ID))
	if _, has := v.columns[keysColumn]; has {
		t.selectors = append(t.selectors, quote(keysColumn))
	}
	return t, true
}

// written returns the write time of the row, in µs.
func (c cells) written() int64 { return c[writeTime(row.Index)].integer() }

// selects reports whether the purge deletes a row.
func (t *tablePurge) selects(c cells) bool {
	old := t.Covers(uint64(c[quote(row.Index)].integer()), c.written())
	if t.Table == sinks.Alerts {
		var labels map[string]string
		cell := c[quote("labels")]
		isRead := gocql.Unmarshal(cell.info, cell.data, &labels) == nil
		return old && isRead && c.matches(t.inPartition) && t.SelectsAlert(t.Key["rule_group"], t.Key["rule"], labels)
	}

	var id [16]byte
	copy(id[:], c[quote(row.ID)].data)
	ofDevice := c.matches(t.inPartition) && c.matches(t.inRow) && !c.hasNullIn(t.Key)
	return old && ofDevice && !t.Keep[id]
}

// deleteUpTo deletes the row or partition with the given key as of a write time, so that a later write wins.
func (t *tablePurge) deleteUpTo(ctx context.Context, written int64, columns []string, values []any) error {
	cql := "DELETE" + t.from + " USING TIMESTAMP ?" + whereEqual(columns)
	args := append([]any{written}, values...)
	return retry(ctx, func() error { return t.sink.session.Query(cql, args...).WithContext(ctx).Exec() })
}

// remove deletes a row if it is selected.
func (t *tablePurge) remove(ctx context.Context, c cells) error {
	if !t.selects(c) {
		return nil
	}
	return t.deleteUpTo(ctx, c.written(), t.key, c.values(t.key))
}

// purgePartition deletes the selected rows of a partition. Where it can, it leaves one tombstone for the partition
// instead of one per row.
func (t *tablePurge) purgePartition(ctx context.Context, key []any) error {
	// If the partition belongs to the device, first delete everything from before t.Before. That also hides the expired
	// rows from the read below.
	if t.ownsPartitions && t.Before != 0 {
		if err := t.deleteUpTo(ctx, t.Before-1, t.partition, key); err != nil {
			return err
		}
	}

	where := whereEqual(t.partition)
	if len(t.inRow) > 0 || t.Table == sinks.Alerts {
		return t.sweepRows(ctx, where, key, "")
	}

	// One tombstone is enough if all selected rows were written before all rows that stay.
	newestSelected := int64(math.MinInt64)
	oldestSpared := int64(math.MaxInt64)
	err := t.sink.scan(ctx, "SELECT *"+t.from+where, t.selectors, key, func(c cells) error {
		if t.selects(c) {
			newestSelected = max(newestSelected, c.written())
		} else {
			oldestSpared = min(oldestSpared, c.written())
		}
		return nil
	})

	switch {
	case isReadTooLarge(err), err == nil && oldestSpared <= newestSelected:
		return t.sweepRows(ctx, where, key, "")
	case err != nil || newestSelected == math.MinInt64:
		return err
	}
	return t.deleteUpTo(ctx, newestSelected, t.partition, key)
}

// sweepRows removes the selected rows of one partition, one by one. It reads them in ranges of time, and in ranges of
// ID if too many rows share one time or the table has no time. The suffix is appended to the queries for ranges.
func (t *tablePurge) sweepRows(ctx context.Context, where string, args []any, suffix string) error {
	// within removes the selected rows in a range of a clustering column, in addition to the conditions in where.
	within := func(where, name string, bounds ...any) error {
		query := fmt.Sprintf("SELECT *%s%s AND %s >= ? AND %[3]s <= ?%s", t.from, where, name, suffix)
		return t.sink.scan(ctx, query, t.selectors, slices.Concat(args, bounds), func(c cells) error {
			return t.remove(ctx, c)
		})
	}

	// byID sweeps all row IDs. time is empty, or has the argument for a condition on the time that where ends with.
	byID := func(where string, time ...any) error {
		return sweep(new(int64(math.MinInt64)), math.MaxInt64, func(from, to int64) error {
			return within(where, quote(row.ID), append(slices.Clip(time), idBound(from, 0), idBound(to, 0xff))...)
		}, nil)
	}

	// The clustering columns of a result table are none, the row ID, or the time and the row ID; see layout.addKey. Alerts
	// have no row ID, and only their history has a time.
	clustering := t.key[len(t.partition):]
	ofAlerts := t.Table == sinks.Alerts
	switch {
	case len(clustering) == 0, ofAlerts && len(clustering) == 1:
		return t.sink.scan(ctx, "SELECT *"+t.from+where, t.selectors, args, func(c cells) error {
			return t.remove(ctx, c)
		})
	case ofAlerts:
		return sweep(new(int64(math.MinInt64)), math.MaxInt64,
			func(from, to int64) error { return within(where, clustering[0], from, to) }, nil)
	case len(clustering) == 1:
		return byID(where)
	default:
		return sweep(new(int64(math.MinInt64)), math.MaxInt64,
			func(from, to int64) error { return within(where, clustering[0], from, to) },
			func(time int64) error { return byID(where+" AND "+clustering[0]+" = ?", time) })
	}
}

// idBound returns a row ID whose first half sorts as n does, and whose second half consists of the byte fill.
func idBound(n int64, fill byte) []byte {
	return append(binary.BigEndian.AppendUint64(nil, uint64(n)+1<<63), bytes.Repeat([]byte{fill}, 8)...)
}
