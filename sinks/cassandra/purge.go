package cassandra

import (
	"cmp"
	"context"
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

// Purge implements sinks.Purger for every version of a table. It has its own session, so writes do not wait for it.
func (s *Sink) Purge(ctx context.Context, p sinks.Purge) error {
	session, err := s.newSession(ctx, s.opt.keyspace())
	if err != nil {
		return err
	}
	defer session.Close()
	own := &Sink{opt: s.opt, session: session}
	versions, err := own.versions(ctx, &layout{name: tableName(p.Table)})
	if err != nil {
		return err
	}
	for _, v := range versions {
		if failed := own.purge(ctx, v, p); failed != nil {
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

// cells is a row, by the selectors of its query.
type cells map[string]*rawCell

func (c cells) values(selectors []string) (values []any) {
	for _, name := range selectors {
		values = append(values, c[name])
	}
	return values
}

// keyValue is a value to look for in a column of a CQL type.
type keyValue struct{ text, typ string }

// equals compares numbers by value: the server writes 1.2345678E7, and an earlier version may have 7.0 for 7.
func (k keyValue) equals(stored string) bool {
	numeric := slices.Contains([]string{"bigint", "float", "double", "decimal"}, k.typ)
	return stored == k.text || numeric && row.SameNumber(stored, k.text)
}

func (c cells) matches(want map[string]keyValue) bool {
	for selector, value := range want {
		if c[selector].data == nil || !value.equals(string(c[selector].data)) {
			return false
		}
	}
	return true
}

// hasNullIn reports whether a column of a key is NULL, which a primary key stores as 0 or as empty text.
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

// scan pages through a query, in which * stands for the selectors.
func (s *Sink) scan(ctx context.Context, query string, selectors []string, args []any, use func(cells) error) error {
	found := cells{}
	for _, name := range selectors {
		found[name] = new(rawCell)
	}
	query = strings.Replace(query, "*", strings.Join(selectors, ", "), 1)
	rows := s.session.Query(query, args...).WithContext(ctx).Iter()
	var err error
	for err == nil && rows.Scan(found.values(selectors)...) {
		err = use(found)
	}
	return cmp.Or(err, rows.Close())
}

// purge lists the partitions, and reads only those that may have selected rows.
func (s *Sink) purge(ctx context.Context, v stored, p sinks.Purge) error {
	_, byTime := v.columns[bucketColumn]
	if !isOurs(v.columns) || p.Key == nil && byTime {
		return nil
	}
	inPartition, inRow := map[string]keyValue{}, map[string]keyValue{}
	for name, text := range p.Key {
		name = row.Escape(name)
		value := keyValue{text, v.columns[name].typ}
		switch selector := "CAST(" + quote(name) + " AS text)"; v.columns[name].kind {
		case "":
			return nil
		case "partition_key":
			inPartition[selector] = value
		default:
			inRow[selector] = value
		}
	}
	partition := v.keyColumns("partition_key")
	key := slices.Concat(partition, v.keyColumns("clustering"))
	from := " FROM " + quote(v.name)
	where := func(names []string) string { return " WHERE " + strings.Join(names, " = ? AND ") + " = ?" }
	index, written := quote(row.Index), writeTime(row.Index)
	selected := func(c cells) bool {
		var id [16]byte
		copy(id[:], c[quote(row.ID)].data)
		old := p.Covers(uint64(c[index].integer()), c[written].integer())
		return old && c.matches(inRow) && !c.hasNullIn(p.Key) && !p.Keep[id]
	}
	remove := func(c cells) error {
		if !selected(c) {
			return nil
		}
		args := append([]any{c[written].integer()}, c.values(key)...) // a later write of the row wins
		return s.session.Query("DELETE"+from+" USING TIMESTAMP ?"+where(key), args...).WithContext(ctx).Exec()
	}
	selectors := slices.AppendSeq(slices.Concat(key, []string{index, written, quote(row.ID)}), maps.Keys(inRow))
	if _, has := v.columns[keysColumn]; has {
		selectors = append(selectors, quote(keysColumn))
	}
	if len(inPartition) == 0 {
		return s.scan(ctx, "SELECT *"+from, selectors, nil, remove)
	}
	distinct := slices.AppendSeq(slices.Clone(partition), maps.Keys(inPartition))
	return s.scan(ctx, "SELECT DISTINCT *"+from, distinct, nil, func(c cells) error {
		if !c.matches(inPartition) {
			return nil
		}
		rows := func(use func(cells) error) error {
			return s.scan(ctx, "SELECT *"+from+where(partition), selectors, c.values(partition), use)
		}
		newestSelected, oldestSpared := int64(math.MinInt64), int64(math.MaxInt64)
		err := rows(func(c cells) error {
			if selected(c) {
				newestSelected = max(newestSelected, c[written].integer())
			} else {
				oldestSpared = min(oldestSpared, c[written].integer())
			}
			return nil
		})
		switch {
		case err != nil || newestSelected == math.MinInt64:
			return err
		case oldestSpared <= newestSelected || len(inRow) > 0:
			return rows(remove)
		}
		args := append([]any{newestSelected}, c.values(partition)...) // one tombstone instead of one per row
		return s.session.Query("DELETE"+from+" USING TIMESTAMP ?"+where(partition), args...).WithContext(ctx).Exec()
	})
}
