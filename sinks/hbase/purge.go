package hbase

import (
	"context"
	"errors"
	"regexp"

	"signalbox/engine/column"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// timedKey matches the row key of a window or a reading. All definitions of a result table share one HBase table, and a
// reset of current values must spare the rows with such keys.
var timedKey = regexp.MustCompile(`\dT\d\d:\d\d:[\d.]+Z/[0-9a-f]{32}$`)

// Purge implements sinks.Purger. It scans the whole table, and marks rows as deleted in the way that Write does.
func (s *Sink) Purge(ctx context.Context, p sinks.Purge) error {
	if p.Table == sinks.Alerts {
		return errors.Join(s.purgeAlerts(ctx, alertsTable, p), s.purgeAlerts(ctx, historyTable, p))
	}

	table := tableName(p.Table)
	return s.scans.Resume(table, p, func(at *string) error {
		return s.scan(ctx, table, *at, func(page []gatewayRow) (string, error) {
			if len(page) > 0 {
				*at = string(page[0].Key)
			}

			var deleted []gatewayRow
			for _, l := range page {
				if markIfSelected(l, p) {
					deleted = append(deleted, l)
				}
			}
			return "", s.put(ctx, table, deleted)
		})
	})
}

// markIfSelected marks a row as deleted, in place, if p selects it. It reports whether it did.
func markIfSelected(l gatewayRow, p sinks.Purge) bool {
	if p.Key == nil && timedKey.Match(l.Key) {
		return false
	}

	r, ok := l.stored()
	if !ok || !p.Covers(r.meta.Index, r.written) || p.Keep[r.id] {
		return false
	}

	for name, value := range p.Key {
		if stored, ok := r.value(row.Escape(name)); !ok || !sameKey(row.KindOf(p.Schema, name), stored, value) {
			return false
		}
	}

	r.markDeleted()
	return true
}

// sameKey reports whether a stored key equals value. It compares numbers by value, because a row from before a type
// change may have 7.0 for 7.
func sameKey(declared column.Kind, stored, value string) bool {
	return stored == value || (declared.IsNumeric() && row.SameNumber(stored, value))
}
