package outbox

import (
	"slices"
	"strings"
)

// While one table of a sink fails, the sink's cursor stays before that table's rows. Table cursors record how far the
// other tables have come, so that the next leader does not deliver them again. They exist from feature level 3, and only
// while they are ahead of the sink's cursor.

const tableSeparator = "\x00"

// TableCursor is the name under which the position of one table of a sink is acknowledged.
func TableCursor(sink, table string) string { return sink + tableSeparator + table }

func (c Cursor) isTableCursor() bool { return strings.Contains(c.Name, tableSeparator) }

// Ahead returns the table cursors of a sink, by table.
func (o *Outbox) Ahead(sink string) map[string]uint64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	out := map[string]uint64{}
	for _, c := range o.cursors {
		if table, ok := strings.CutPrefix(c.Name, sink+tableSeparator); ok {
			out[table] = c.UpTo
		}
	}
	return out
}

// dropTableCursors removes the table cursors whose sink has caught up with them or is no longer registered.
func (o *Outbox) dropTableCursors() {
	for i, v := range slices.Backward(o.cursors) {
		sink, _, ofTable := strings.Cut(v.Name, tableSeparator)
		if !ofTable {
			continue
		}
		if at, ok := o.find(sink); !ok || o.cursors[at].UpTo >= v.UpTo {
			o.cursors = slices.Delete(o.cursors, i, i+1)
		}
	}
}

// PassedCursor is the name under which an endpoint acknowledges its position apart from some URLs that keep failing. It
// is a table cursor that no table can have.
func PassedCursor(sink string) string { return TableCursor(sink, "#passed") }

// Passed returns the position of a sink's PassedCursor, or 0.
func (o *Outbox) Passed(sink string) uint64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	if i, ok := o.find(PassedCursor(sink)); ok {
		return o.cursors[i].UpTo
	}
	return 0
}
