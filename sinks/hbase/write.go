package hbase

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"signalbox/engine/alert"
	"signalbox/engine/column/text"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// Meta is the value of the cell r:_meta, as JSON.
type Meta struct {
	ID       string `json:"id"`
	Revision uint32 `json:"revision"` // 1 for the first emission
	Index    uint64 `json:"index"`    // the log entry that caused this revision
	Complete *int32 `json:"complete,omitempty"`
	Expected *int32 `json:"expected,omitempty"`
	Deleted  bool   `json:"deleted,omitempty"`
	// Empty lists the columns whose value is the empty string. All other empty cells are NULL.
	Empty []string `json:"empty,omitempty"`
}

// cell is a cell in the gateway's JSON. The gateway expects base64, which is how encoding/json writes a []byte.
type cell struct {
	Column []byte `json:"column"`
	Time   int64  `json:"timestamp"` // in ms; with µs, a TTL would never end
	Value  []byte `json:"$"`
}

// gatewayRow is a row in the gateway's JSON.
type gatewayRow struct {
	Key   []byte `json:"key"`
	Cells []cell `json:"Cell"`
}

// rowsPerPut is how many rows are sent in one request. Larger requests are no faster.
const rowsPerPut = 1000

// tableWrite holds what one Write stores in one HBase table: the newest version of each row.
type tableWrite struct {
	table   string
	expires bool // the table's rows get a TTL
	rows    []gatewayRow
	at      map[string]int // the position in rows, by row key
}

// Write sends the newest change of each row and waits until all are stored.
func (s *Sink) Write(ctx context.Context, batches []sinks.Batch, _ uint64) error {
	return s.Use(ctx, func() error {
		for _, group := range sinks.ByTable(batches) {
			if err := s.writeTable(ctx, group); err != nil {
				return s.blame(ctx, group[0].Table.Name, err)
			}
		}
		return nil
	})
}

// writeTable writes the batches of one result table, or those of alerts.
func (s *Sink) writeTable(ctx context.Context, batches []sinks.Batch) error {
	changes, err := s.plan(batches)
	if err != nil {
		return err
	}

	for _, c := range changes {
		if err := s.ensureTable(ctx, c.table, c.expires, batches[len(batches)-1].Table.Retention); err != nil {
			return err
		}
		if err := s.send(ctx, c, &batches[0]); err != nil {
			return err
		}
	}

	return s.replaceLost(ctx, batches)
}

// send stores the rows of one HBase table.
//
// A request that has failed may still reach HBase later, after newer requests. To keep it from overwriting them, send
// raises s.minTimestamp, so that changes which follow in the same millisecond get a later timestamp.
func (s *Sink) send(ctx context.Context, c *tableWrite, first *sinks.Batch) error {
	newest := int64(0)
	for part := range slices.Chunk(c.rows, rowsPerPut) {
		for _, l := range part {
			newest = max(newest, l.Cells[0].Time)
		}

		err := s.put(ctx, c.table, part)
		if err == nil {
			continue
		}

		switch r := asStatusError(err); {
		case r == nil || r.status >= 500:
			// Early rows are followed by older ones, which must not get a later timestamp.
			if !first.Early {
				s.minTimestamp[first.Table.Name] = max(s.minTimestamp[first.Table.Name], newest+1)
			}
		case r.status == http.StatusNotFound, strings.Contains(r.text, "NoSuchColumnFamily"):
			// Somebody has dropped the table or the family, so the next attempt has to check the schema again.
			delete(s.tables, c.table)
		case r.status == http.StatusBadRequest, r.status == http.StatusRequestEntityTooLarge:
			err = fmt.Errorf("%w: %w", sinks.ErrPermanent, err)
		}
		return fmt.Errorf("table %s: %w", c.table, err)
	}
	return nil
}

// plan encodes the batches, and keeps only the newest version of each row. It returns one change for each HBase table,
// in the order in which the tables first appear.
func (s *Sink) plan(batches []sinks.Batch) (out []*tableWrite, err error) {
	tables := map[string]*tableWrite{}
	put := func(table string, expires bool, l gatewayRow) {
		c := tables[table]
		if c == nil {
			c = &tableWrite{table: table, at: map[string]int{}}
			tables[table] = c
			out = append(out, c)
		}
		c.expires = expires // the newest definition decides

		if i, again := c.at[string(l.Key)]; again {
			c.rows[i] = l
			return
		}
		c.at[string(l.Key)] = len(c.rows)
		c.rows = append(c.rows, l)
	}

	for i := range batches {
		b := &batches[i]
		if err := row.Check(b); err != nil {
			return nil, err
		}

		ms := max(b.Time/1000, s.minTimestamp[b.Table.Name])
		if b.BackupTime != 0 {
			ms = b.BackupTime / 1000
		}

		for j := range b.Alerts {
			a := &b.Alerts[j]
			put(historyTable, mayExpire, alertRow(historyKey(a), ms, b.Index, a))
			if !a.Historical && !b.HistoryOnly {
				put(alertsTable, neverExpires, alertRow(a.ID, ms, b.Index, a))
			}
		}

		if b.Rows == nil || b.Rows.Len == 0 {
			continue
		}
		t := b.Table
		t.Schema = b.Rows.Schema
		l := layoutOf(&t)
		former := s.formerLayouts(&t, l)

		for j := range b.Rows.Len {
			deleted := row.Deleted(b, j)
			// A row that may have been stored before an edit is deleted under each of its former keys.
			if repeated := b.Revisions[j] > 1 || b.Resent || b.Backfill; repeated || deleted {
				for _, was := range former {
					put(l.table, l.expires, was.encodeRow(b, j, ms, true))
				}
			}
			put(l.table, l.expires, l.encodeRow(b, j, ms, deleted))
		}
	}
	return out, nil
}

// historyKey returns the row key of a transition in historyTable.
func historyKey(a *alert.Transition) string {
	return fmt.Sprintf("%s/%s/%s/%s/%s/%d/%t",
		keyEscaper.Replace(a.Group), keyEscaper.Replace(a.Rule), text.Timestamp(a.At), a.ID, text.Timestamp(a.Episode), a.Seq, a.Historical)
}

// alertRow encodes a transition. A purge needs its log index, because a write that is retried gets a later timestamp.
func alertRow(key string, ms int64, index uint64, a *alert.Transition) gatewayRow {
	return gatewayRow{Key: []byte(key), Cells: []cell{
		{[]byte(family + ":alert"), ms, row.Alert(a)},
		{[]byte(family + ":index"), ms, strconv.AppendUint(nil, index, 10)}}}
}

// encodeRow encodes row i with the timestamp ms. If deleted is set, all cells but the metadata are empty.
func (l *layout) encodeRow(b *sinks.Batch, i int, ms int64, deleted bool) gatewayRow {
	meta := Meta{ID: fmt.Sprintf("%x", b.IDs[i]), Revision: b.Revisions[i], Index: b.Index, Deleted: deleted}
	if b.Complete != nil {
		meta.Complete = &b.Complete[i]
	}
	if b.Expected != nil {
		meta.Expected = &b.Expected[i]
	}

	// The first cell is reserved for the metadata, which is complete only after the loop.
	out := gatewayRow{Key: l.key(b, i), Cells: make([]cell, 1, 1+len(l.names))}
	for c, name := range l.names {
		value := []byte{}
		if !deleted && !row.Cell(b.Rows, c, i).Null {
			value = text.Append(value, b.Rows.Schema.Fields[c].Type, row.Cell(b.Rows, c, i))
			if len(value) == 0 {
				meta.Empty = append(meta.Empty, name)
			}
		}
		out.Cells = append(out.Cells, cell{[]byte(family + ":" + name), ms, value})
	}

	value, err := json.Marshal(meta)
	if err != nil {
		panic(err) // Meta has only plain values, so this cannot happen
	}
	out.Cells[0] = cell{[]byte(family + ":_meta"), ms, value}
	return out
}
