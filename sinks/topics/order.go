package topics

import (
	"cmp"
	"hash/fnv"
	"maps"
	"math"
	"slices"
	"time"

	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// This file holds what the tracker knows about each topic: its newest row, and the payload that was last published on
// it. The package comment defines commands, and when they are stale or unsent. The other terms are:
//
//   - An order is a topicOrder: the newest row of each topic, for tables whose event times can be compared.
//   - The siblings of a table share its order, and can publish to the same topics.
//   - Its rivals are the orders of tables that differ only in how long they wait before they emit a row, or in
//     what they control.
//   - The rows in memory are a table's recent rows in the engine. The store is results.db, which has older ones too.

// maxTopics bounds the topics that one topicOrder remembers. Beyond it, the order starts empty, and topics are looked
// up again.
const maxTopics = 1 << 20

// tableTopics is the state of one table whose options declare topics.
type tableTopics struct {
	*topicOrder // may be shared with other tables

	table    sinks.Table
	dating   ddl.Dating // what the time of its rows means
	options  Options
	template Template
	// timeColumn is the column that orders the rows. If it is empty, the last change counts as the newest.
	timeColumn string

	// loaded is set once the table's rows in memory were added to the order. connection is the value that
	// Transport.Connection had then. When that value changes, the rows are loaded again.
	loaded     bool
	connection uint64

	// searched avoids repeated searches of the store (history.go). If it has the event time t for a topic, the table's
	// stored rows from t on have been searched, and need not be again. Once a search has found a row of the topic, t is
	// math.MinInt64, so that no range is left to search.
	searched map[string]int64
}

// topicOrder has the newest row of each topic, against which a new row is checked for being stale. Tables of commands
// share one order if their ddl.Dating is equal, because their times can then be compared.
//
// A Write collects its changes in staged, and commits them to newest only once the receiver has acknowledged the
// messages. Otherwise a repeated Write would mistake its own earlier rows for stale ones.
type topicOrder struct {
	newest map[string]topicRow // by topic
	staged map[string]topicRow // the changes of the current Write
}

// orderKey identifies a topicOrder. The key of a shared order has only dating. The key of an order that belongs to one
// table has only the other fields.
type orderKey struct {
	dating                ddl.Dating
	table, template, time string
}

func (s *Tracker) orderKeyOf(t *sinks.Table, dating ddl.Dating) orderKey {
	options := s.transport.Options(t)
	if options.IsCommand && dating.Column != "" && dating.Column == orderColumn(t) {
		return orderKey{dating: dating}
	}
	return orderKey{table: t.Name, template: options.Template, time: orderColumn(t)}
}

// rivalsOf returns the other orders whose keys differ from the table's only in what they wait for, such as a
// watermark, or in what they control. They may still make its commands stale. See supersededBy.
func (s *Tracker) rivalsOf(d *tableTopics) (orders []*topicOrder) {
	own := s.orderKeyOf(&d.table, d.dating)
	own.dating = own.dating.WithoutWait()
	for key, order := range s.orders { // unordered: any of them can make a command stale
		key.dating = key.dating.WithoutWait()
		if key == own && order != d.topicOrder {
			orders = append(orders, order)
		}
	}
	return orders
}

// orderColumn returns the column that orders the rows of a table in time, or "" if there is none.
func orderColumn(t *sinks.Table) string { return cmp.Or(t.Time, t.EventTime.Column) }

// topicRow is the newest row of a topic. Three special values stand for something missing: a time of math.MinInt64 (no
// event time, which sorts before all others), a hash or index of 0 (not known), and a sentHash of nothingSent, which is
// 1 (known: nothing was published).
type topicRow struct {
	id    [16]byte
	time  int64 // the event time, in the unit of its column; math.MinInt64 if there is none
	table string

	// retainedHash is the hash of the payload that was retained on the current connection, or 0 if that is not known.
	retainedHash uint64
	// sentHash is the hash of the last payload that was published, which may be that of an older row. It is 0 if none is
	// known. See also nothingSent.
	sentHash uint64
	// sentIndex is the log index of the last payload that this process has published, or 0.
	sentIndex uint64
}

// noRow stands for a topic without a known row. No row is older than it.
var noRow = topicRow{time: math.MinInt64}

// nothingSent is the value of topicRow.sentHash for a topic whose first command is unsent. It is not a real hash, but
// is treated as one. It thus differs from the hash of the newest payload, and the topic is reported as unsent, which it
// would not be with 0.
const nothingSent = 1

// hashOf hashes a payload. The result is replicated, so it must be the same on all nodes.
func hashOf(payload []byte) uint64 {
	h := fnv.New64a()
	_, _ = h.Write(payload) // never fails
	return h.Sum64()
}

// candidate is a row that may be published, together with its payload. A nil payload clears the topic.
type candidate struct {
	topicRow
	payload []byte

	owner *tableTopics // the row's table
	batch *sinks.Batch
	row   int // the position in batch

	// reached is the key by which inLogOrder merges the rows that several tables have in one log entry. It is the
	// running maximum of the table's event times in that entry: rows with the times 5, 3, 8 get 5, 5, 8. It never
	// decreases, so sorting by it keeps each table's rows in their order, which sorting by time would not.
	reached int64
}

// expires returns when the row exceeds Options.MaxAge, in µs, or 0 if it never does. The age counts from the end of the
// row's window or calendar period.
func (c *candidate) expires() int64 {
	d := c.owner
	hasAge := c.payload != nil && c.time != noRow.time
	if d.options.MaxAge == 0 || !hasAge || c.batch.Resent {
		return 0
	}
	return c.time*max(1, d.dating.Unit) + d.dating.Period.Microseconds() + d.options.MaxAge.Microseconds()
}

func (c *candidate) isTooOld(now time.Time) bool {
	return c.expires() != 0 && now.UnixMicro() > c.expires()
}

func (c *candidate) message(name string, retained bool) Message {
	return Message{Table: c.owner.table.Name, Topic: name, ID: c.id, Payload: c.payload, Retain: retained,
		Expires: c.expires(), Batch: c.batch, Row: c.row}
}

// isOlderThan compares event times. A revision of the same row is never older.
func (c topicRow) isOlderThan(other topicRow) bool { return c.id != other.id && c.time < other.time }

// dropsStale reports whether the table's rows are dropped if their topic has a newer one.
func (d *tableTopics) dropsStale() bool { return d.options.IsCommand }

// tracksNewest reports whether the newest row of each topic matters for the table.
func (d *tableTopics) tracksNewest() bool { return d.dropsStale() || d.options.Retain }

// hasRowPerTopic reports whether the placeholders contain the table's key, so that each topic has at most one row.
func (d *tableTopics) hasRowPerTopic() bool { return d.table.RowKey.Within(d.template.Columns) }

// isLoaded reports whether load can be skipped for a value of Transport.Connection.
func (d *tableTopics) isLoaded(connection uint64) bool {
	return !d.tracksNewest() || (d.loaded && d.connection == connection)
}

// withoutWaiting removes from the rows in memory those that still wait to be published. The engine is ahead of the
// sink, so its newest rows may be those of the current Write, and would make that Write's earlier rows look stale.
//
// memory is in the order of writing, so it is cut at the first row of waiting that is new (revision 1) and not from a
// job. Other rows do not show where the waiting ones begin: a revised row may have been published in an earlier
// revision, and a job may rewrite rows that were. If the first new row has left memory, nothing is removed.
func withoutWaiting(memory engine.Changes, waiting []sinks.Batch) engine.Changes {
	for _, b := range waiting {
		if first := slices.Index(b.Revisions, 1); first >= 0 && !b.OfJob {
			if at := slices.Index(memory.IDs, engine.RowID(b.IDs[first])); at >= 0 {
				memory.IDs = memory.IDs[:at]
			}
			break
		}
	}
	return memory
}

// load adds the rows that another leader may have published to the order, and forgets what was retained and searched.
// wereSent says whether those rows count as sent, which they do unless a job is under way. It leaves out the topics whose
// rows still wait, because the newest of those would make the others look stale.
func (d *tableTopics) load(transport Transport, published engine.Changes, wereSent bool) {
	d.loaded = true
	d.connection = transport.Connection()
	clear(d.searched)
	for name, r := range d.newest { // unordered: each by itself
		r.retainedHash = 0
		d.newest[name] = r
	}

	for name, c := range d.newestOf(published) { // unordered: each by itself
		if !c.isOlderThan(d.current(name)) && !transport.WasLeftWaiting(d.table.Name, name) {
			d.adoptRow(name, c, wereSent)
		}
	}
}

// adoptRow makes a row that was found in memory or in the store the newest of its topic. If the topic's last published
// payload is known, that knowledge is kept. Otherwise wasSent says whether to assume that this row was published.
func (d *tableTopics) adoptRow(name string, c candidate, wasSent bool) {
	c.sentIndex = d.current(name).sentIndex
	c.sentHash = d.current(name).sentHash
	if c.sentHash == 0 && wasSent {
		c.sentHash = hashOf(c.payload)
	}
	d.newest[name] = c.topicRow
}

// newestOf returns the newest row of each topic, among the rows that have a payload. Of rows with equal times, the last
// one wins.
func (d *tableTopics) newestOf(rows engine.Changes) map[string]candidate {
	b := &sinks.Batch{Table: d.table, Rows: rows.Rows}
	found := map[string]candidate{}
	for i, id := range slices.Backward(rows.IDs) {
		name, err := d.template.Topic(b, i)
		time, _ := TimeIn(b, d.timeColumn, i)
		if other, has := found[name]; err != nil || (has && time <= other.time) {
			continue
		}
		if payload := row.Message(b, i); payload != nil {
			found[name] = candidate{id: id, time: time, table: d.table.Name,
				payload: payload, owner: d, batch: b, row: i}
		}
	}
	return found
}

// current returns the newest row of a topic, including staged changes, or noRow.
func (o *topicOrder) current(name string) topicRow {
	if r, ok := o.staged[name]; ok {
		return r
	}
	if r, ok := o.newest[name]; ok {
		return r
	}
	return noRow
}

// inheritSent copies the last published payloads from the order that a table had before an edit. It does not copy the
// event times, because the edit may have changed their meaning.
func (o *topicOrder) inheritSent(former *topicOrder) {
	for name, r := range former.newest { // unordered: into a map
		if _, known := o.newest[name]; !known {
			o.newest[name] = topicRow{time: noRow.time, sentHash: r.sentHash}
		}
	}
}

func (o *topicOrder) commit() {
	maps.Copy(o.newest, o.staged)
	clear(o.staged)
}
