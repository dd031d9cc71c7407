package hbase

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"signalbox/engine/column/text"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// rewritten is a row of an import or a refresh. It may replace a row from the log that was lost in a restore.
type rewritten struct {
	batch  *sinks.Batch
	device map[string]string // the values of the device columns, by cell name
}

// replaceLost deletes the rows of a lost log that the batches of one table replace. See sinks.Batch.Replaces.
func (s *Sink) replaceLost(ctx context.Context, batches []sinks.Batch) error {
	byPrefix, ids := rewrittenRows(batches)
	prefixes := slices.Sorted(maps.Keys(byPrefix))
	if len(prefixes) == 0 {
		return nil
	}

	table := tableName(batches[0].Table.Name)
	err := s.scan(ctx, table, prefixes[0], func(page []gatewayRow) (string, error) {
		var deleted []gatewayRow
		reached := ""
		for _, l := range page {
			reached = keyPrefix(l.Key)
			if r, ok := l.stored(); ok && !ids[r.id] && slices.ContainsFunc(byPrefix[reached], r.isReplacedBy) {
				r.markDeleted()
				deleted = append(deleted, l)
			}
		}

		// Skip ahead to the first prefix that the scan has not passed.
		next := endOfScan
		if i, _ := slices.BinarySearch(prefixes, reached); i < len(prefixes) {
			next = prefixes[i]
		}
		return next, s.put(ctx, table, deleted)
	})

	// A login that lacks the privilege to read can still write.
	if err == nil || errors.Is(permanentIfForbidden(err), sinks.ErrPermanent) {
		return nil
	}
	return fmt.Errorf("table %s, rows from before a restore: %w", table, err)
}

// keyPrefix returns a row key without its row ID. The prefix ends with the row's time.
func keyPrefix(key []byte) string { return string(key[:strings.LastIndexByte(string(key), '/')+1]) }

// rewrittenRows returns the rows that may replace lost ones, grouped by keyPrefix, and the set of their IDs.
func rewrittenRows(batches []sinks.Batch) (byPrefix map[string][]rewritten, ids map[[16]byte]bool) {
	byPrefix = map[string][]rewritten{}
	ids = map[[16]byte]bool{}

	for i := range batches {
		b := &batches[i]
		if len(b.Replaces) == 0 || b.Rows == nil {
			continue
		}

		t := b.Table
		t.Schema = b.Rows.Schema
		l := layoutOf(&t)
		for j, id := range b.IDs {
			if l.time < 0 || !row.NamesReading(b, j) {
				continue
			}

			device := map[string]string{}
			for _, name := range t.Device {
				c := t.Schema.Ordinal(name)
				device[l.names[c]] = text.Of(t.Schema.Fields[c].Type, row.Cell(b.Rows, c, j))
			}

			prefix := keyPrefix(l.key(b, j))
			byPrefix[prefix] = append(byPrefix[prefix], rewritten{b, device})
			ids[id] = true
		}
	}
	return byPrefix, ids
}

// isReplacedBy reports whether the stored row is from a log that w replaces, and has the same device. The caller
// compares their times.
func (r *storedRow) isReplacedBy(w rewritten) bool {
	if !w.batch.Lost(r.meta.Index, r.written) {
		return false
	}
	for name, want := range w.device {
		if got, ok := r.value(name); !ok || got != want {
			return false
		}
	}
	return true
}
