package cassandra

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/gocql/gocql"
	"gopkg.in/inf.v0"

	"signalbox/engine/column"
	"signalbox/engine/column/decimal"
	"signalbox/engine/column/text"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// bind converts a value that is not NULL to what the driver sends. Times are sent as integers, because the driver
// treats the zero time.Time, in year 1, as no value.
func bind(t column.Type, d column.Datum) any {
	switch t.Kind {
	case column.Boolean:
		return d.I != 0
	case column.TinyInt, column.SmallInt, column.Int, column.BigInt:
		return d.I
	case column.Float:
		return float32(d.F)
	case column.Double:
		return d.F
	case column.Decimal:
		return *inf.NewDecBig(decimal.Big(d.Dec), inf.Scale(t.Scale))
	case column.Binary:
		return []byte(d.S)
	case column.Date:
		return d.I * 86_400_000 // milliseconds
	case column.Timestamp, column.TimestampNTZ:
		return millis(d.I)
	case column.String:
		return strings.ToValidUTF8(d.S, "\uFFFD") // Cassandra refuses text that is not UTF-8
	}
	return text.Of(t, d)
}

// millis converts microseconds to a Cassandra timestamp, rounding towards the past.
func millis(us int64) int64 { return column.FloorMicros(us) }

// micros returns the microseconds that millis drops, from 0 to 999.
func micros(us int64) int16 { return int16(us - millis(us)*1000) }

// bucketOf returns the start of the bucket that a time belongs to, in milliseconds.
func bucketOf(us int64, bucket time.Duration) int64 {
	size := bucket.Microseconds()
	start := us - us%size
	if us%size < 0 {
		start -= size
	}
	return millis(start)
}

// zero returns the value that stands for NULL in a key column. The row's keysColumn records the substitution.
func zero(t column.Type) any {
	d := column.Datum{}
	switch t.Kind {
	case column.Array, column.Struct, column.Map, column.Void, column.TimestampNS:
		return ""
	}
	return bind(t, d)
}

// key is the primary key of a row as bound values.
type key struct {
	partition, clustering []any
	altered               map[string]string // "null" or "empty" for each column whose value was replaced
}

// keyOf reads the key columns of row i.
func (l *layout) keyOf(b *sinks.Batch, i int, bucket time.Duration) key {
	var k key
	for _, c := range l.entity {
		t := b.Rows.Schema.Fields[c].Type
		d := row.Cell(b.Rows, c, i)
		alone := len(l.partition) == 1
		k.partition = append(k.partition, k.value(l.names[c], t, d, alone))
	}

	id := append([]byte(nil), b.IDs[i][:]...)
	switch {
	case l.time >= 0:
		d := row.Cell(b.Rows, l.time, i) // a NULL time is stored as the epoch
		k.partition = append(k.partition, bucketOf(d.I, bucket))
		const alone = false // A clustering column is never the whole partition key.
		k.clustering = append(k.clustering, k.value(l.names[l.time], b.Rows.Schema.Fields[l.time].Type, d, alone), id)
	case len(l.entity) > 0:
		k.clustering = append(k.clustering, id)
	default:
		k.partition = append(k.partition, id)
	}
	return k
}

// value binds a key column. Cassandra allows no NULL in a key, and no empty value in a column that is alone in the
// partition key. Such values are replaced, and recorded in k.altered.
func (k *key) value(name string, t column.Type, d column.Datum, alone bool) any {
	why := ""
	v := any(nil)
	if d.Null {
		why = "null"
		v = zero(t)
	} else {
		v = bind(t, d)
	}

	if alone && isEmpty(v) {
		why = cmp.Or(why, "empty")
		if _, ok := v.([]byte); ok {
			v = []byte{0}
		} else {
			v = "\x00"
		}
	}

	if why != "" {
		if k.altered == nil {
			k.altered = map[string]string{}
		}
		k.altered[name] = why
	}
	return v
}

func isEmpty(v any) bool {
	switch x := v.(type) {
	case string:
		return x == ""
	case []byte:
		return len(x) == 0
	}
	return false
}

// insertValues returns the values of row i for all columns of the layout, in order, followed by the write time. If
// fresh is set, nothing can be stored for this row yet, so its NULLs need not be written.
func (l *layout) insertValues(b *sinks.Batch, i int, bucket time.Duration, fresh bool) []any {
	null := any(nil)
	if fresh && !l.writesNulls {
		null = gocql.UnsetValue
	}

	k := l.keyOf(b, i, bucket)
	out := append(append(make([]any, 0, len(l.columns)+1), k.partition...), k.clustering...)

	schema := b.Rows.Schema
	for c, f := range schema.Fields {
		if l.isKey(c) {
			continue
		}
		if d := row.Cell(b.Rows, c, i); d.Null {
			out = append(out, null)
		} else {
			out = append(out, bind(f.Type, d))
		}
	}

	for c, f := range schema.Fields {
		if hasMicros(f.Type) {
			out = append(out, l.micros(c, row.Cell(b.Rows, c, i), fresh))
		}
	}

	out = append(out, int64(b.Revisions[i]),
		row.Agents(b.Complete, i, gocql.UnsetValue), row.Agents(b.Expected, i, gocql.UnsetValue),
		int64(b.Index), k.alteredText())
	return append(out, b.WriteTime())
}

// micros binds the microseconds beyond the millisecond of a timestamp. It never binds NULL, which would leave a
// tombstone with every revision. A value of 0 is left unset if no other value can be stored there, and is written
// otherwise.
func (l *layout) micros(c int, d column.Datum, fresh bool) any {
	switch {
	case d.Null:
		return gocql.UnsetValue // The timestamp column shows the NULL.
	case micros(d.I) == 0 && (l.isKey(c) || (fresh && !l.writesNulls)):
		return gocql.UnsetValue
	}
	return micros(d.I)
}

func (l *layout) isKey(c int) bool { return c == l.time || slices.Contains(l.entity, c) }

// alteredText binds the value of keysColumn.
func (k *key) alteredText() any {
	if len(k.altered) == 0 {
		return gocql.UnsetValue
	}
	b, _ := json.Marshal(k.altered) // a map of strings always marshals, keys sorted
	return string(b)
}

// insert returns the statement whose arguments insertValues provides.
func (l *layout) insert(keyspace string) string {
	names := make([]string, len(l.columns))
	for i, c := range l.columns {
		names[i] = c.Name
	}
	marks := strings.TrimSuffix(strings.Repeat("?, ", len(names)), ", ")
	return "INSERT INTO " + quote(keyspace) + "." + quote(l.name) + " (" + quoteAll(names) + ") VALUES (" + marks +
		") USING TIMESTAMP ?" + l.usingTTL()
}

// remove returns the statement that deletes a row. Its arguments are the timestamp, and then the primary key.
func (l *layout) remove(keyspace string) string {
	var where []string
	for _, n := range append(append([]string{}, l.partition...), l.clustering...) {
		where = append(where, quote(n)+" = ?")
	}
	return "DELETE FROM " + quote(keyspace) + "." + quote(l.name) + " USING TIMESTAMP ? WHERE " + strings.Join(where, " AND ")
}
