package outbox

import (
	"encoding/binary"
	"slices"

	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/sinks"
)

// The kinds of record. The values are stored.
const (
	recordRows = iota + 1
	recordAlerts
	recordJobRows        // rows of a job, from feature level 7
	recordBackfillRows   // job rows of an import or a backfill
	recordEarlierRows    // job rows of a backfill that came with cassandra_table; see Route
	recordForgetRows     // job rows of a forget, for a table with an endpoint; from feature level 9
	recordEditedRows     // rows that an edit has recomputed, for such a table; see sinks.Batch.Recomputed
	recordPurgedRows     // rows that a forget has recomputed, for such a table
	recordRenumberedRows // backfill rows with sinks.Batch.Renumbered; from feature level 10
)

// recordCorrection is a bit that is combined with the kind of a record of rows, from feature level 10. See
// sinks.Batch.Correction.
const recordCorrection = 0x80

func isJobRecord(kind byte) bool {
	switch kind &^ recordCorrection {
	case recordJobRows, recordBackfillRows, recordEarlierRows, recordForgetRows, recordRenumberedRows:
		return true
	}
	return false
}

// The flags that a record has for each row.
const (
	rowWritten = iota
	rowDeleted
	rowExpired // see sinks.Batch.Expired

	rowUnchanged = 4 // a bit that is combined with the above, from feature level 8; see sinks.Batch.Unchanged
)

// appendChanges encodes the payload of a record of rows. It adds a definition if the table is unknown or the rows have
// another schema.
//
// The payload is the kind, the log time, the number of the definition and the rows. The IDs, revisions and flags of all
// rows follow, and then the counts of complete and expected agents.
func (o *Outbox) appendChanges(dst []byte, kind byte, time int64, c *engine.Changes) []byte {
	def, ok := o.current[c.Table]
	if !ok || (o.defs[def].Schema != c.Rows.Schema && !sameTable(o.defs[def], withSchema(o.defs[def], c.Rows.Schema))) {
		t := sinks.Table{Name: c.Table}
		if ok {
			t = o.defs[def]
		}
		def = o.define(withSchema(t, c.Rows.Schema))
	}

	dst = append(dst, kind)
	dst = binary.AppendVarint(dst, time)
	dst = binary.AppendUvarint(dst, uint64(def))
	dst = o.enc.AppendRows(dst, c.Rows)
	for i := range c.IDs {
		dst = append(dst, c.IDs[i][:]...)
	}
	for _, r := range c.Revisions {
		dst = binary.AppendUvarint(dst, uint64(r))
	}

	for i := range c.Rows.Len {
		switch {
		case c.IsExpired(i):
			dst = append(dst, rowExpired)
		case len(c.Deleted) > i && c.Deleted[i]:
			dst = append(dst, rowDeleted)
		default:
			dst = append(dst, rowWritten)
		}
		if isJobRecord(kind) && i < len(c.Unchanged) && c.Unchanged[i] { // a live row is written even if it repeats
			dst[len(dst)-1] |= rowUnchanged
		}
	}

	dst = appendCounts(dst, c.Complete)
	return appendCounts(dst, c.Expected)
}

func withSchema(t sinks.Table, s *column.Schema) sinks.Table {
	t.Schema = s
	return t
}

func appendCounts(dst []byte, v []int32) []byte {
	dst = codec.AppendBool(dst, v != nil)
	for _, n := range v {
		dst = binary.AppendVarint(dst, int64(n))
	}
	return dst
}

func appendAlerts(dst []byte, time int64, ts []alert.Transition) []byte {
	dst = append(dst, recordAlerts)
	dst = binary.AppendVarint(dst, time)
	return alert.AppendTransitions(dst, ts)
}

func decodeRecord(payload []byte, defs []sinks.Table) (sinks.Batch, error) {
	r := codec.NewReader(payload, "outbox record")
	kind := r.Byte()
	b := sinks.Batch{Time: r.Varint(), Correction: kind&recordCorrection != 0}
	kind &^= recordCorrection
	switch kind {
	case recordRows, recordJobRows, recordBackfillRows, recordEarlierRows, recordForgetRows, recordEditedRows,
		recordPurgedRows, recordRenumberedRows:
		b.OfJob = isJobRecord(kind)
		b.Recomputed = kind == recordEditedRows || kind == recordPurgedRows
		b.Forget = kind == recordForgetRows || kind == recordPurgedRows
		b.Earlier = kind == recordEarlierRows
		b.Renumbered = kind == recordRenumberedRows
		b.Backfill = kind == recordBackfillRows || b.Earlier || b.Renumbered

		def := r.Uvarint()
		if def >= uint64(len(defs)) {
			r.Fail("table definition %d of %d", def, len(defs))
			break
		}
		b.Table = defs[def]
		decodeRows(r, &b)
		if r.Err() == nil && r.Left() > 0 {
			restoreFields(&codec.Fields{R: r}, &b.Replaces)
		}
	case recordAlerts:
		b.Alerts = alert.ReadTransitions(r)
	default:
		r.Fail("record kind %d", kind)
	}
	return b, r.End()
}

func decodeRows(r *codec.Reader, b *sinks.Batch) {
	b.Rows = r.Rows(b.Table.Schema)
	n := b.Rows.Len
	const minRowBytes = 18 // the ID, revision and flag of a row
	if r.Err() != nil || n > r.Left()/minRowBytes {
		r.Fail("%d rows in %d bytes", n, r.Left())
		return
	}

	b.IDs = make([][16]byte, n)
	for i := range n {
		b.IDs[i] = r.Hash()
	}
	b.Revisions = make([]uint32, n)
	for i := range n {
		b.Revisions[i] = uint32(r.Uvarint())
	}

	b.Deleted = make([]bool, n)
	for i := range n {
		flag := r.Byte()
		if flag&rowUnchanged != 0 {
			flag -= rowUnchanged
			b.Unchanged = slices.Grow(b.Unchanged, n-len(b.Unchanged))[:n]
			b.Unchanged[i] = true
		}
		b.Deleted[i] = flag != rowWritten
		if flag > rowExpired {
			r.Fail("row flag %d", flag)
		} else if flag == rowExpired {
			b.Expired = slices.Grow(b.Expired, n-len(b.Expired))[:n]
			b.Expired[i] = true
		}
	}

	b.Complete = decodeCounts(r, n)
	b.Expected = decodeCounts(r, n)
}

func decodeCounts(r *codec.Reader, n int) []int32 {
	if !r.Bool() {
		return nil
	}
	out := make([]int32, n)
	for i := range out {
		out[i] = int32(r.Varint())
	}
	return out
}
