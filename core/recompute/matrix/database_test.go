package matrix

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"

	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/engine/plan"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// database is a last-write-wins sink with Cassandra's primary keys: entity, time and row id. As there, a table whose
// key columns change continues in a new version.
type database struct {
	mu       sync.Mutex
	versions map[string]map[string]storedRow // by versionOf and primary key
	peaks    map[string]peak                 // by table
	newest   map[string]int64                // the time of the newest row, by table and strings
	notified map[string]int64                // when each rule first fired
	slides   map[string]int64                // of the tables with sliding windows

	userTables map[string]*userTable
	observer   *observer // nil = none
}

type storedRow struct {
	written int64
	values  string // "" = deleted
}

// peak is the highest value that the measure of a table has had, and when it first did.
type peak struct {
	value   float64
	written int64
}

func newDatabase(p *project) *database {
	return &database{versions: map[string]map[string]storedRow{}, peaks: map[string]peak{}, notified: map[string]int64{},
		newest: map[string]int64{}, slides: slidesOf(p), userTables: userTablesOf(p.plan.Next)}
}

func slidesOf(p *project) map[string]int64 {
	slides := map[string]int64{}
	for _, x := range p.tables {
		for n := range plan.All(p.relation(x).Query.Root) {
			if w, ok := n.(*plan.TimeAssign); ok && w.Size > w.Slide {
				slides[x.name] = w.Slide
			}
		}
	}
	return slides
}

func (*database) Name() string                                 { return "database" }
func (*database) Scope() sinks.Scope                           { return sinks.Leader }
func (*database) TakesResent() bool                            { return true }
func (*database) Prepare(context.Context, []sinks.Table) error { return nil }
func (*database) Cursor(context.Context) (uint64, bool, error) { return 0, false, nil }
func (*database) Close() error                                 { return nil }

func keyColumns(t *sinks.Table) []int {
	entity, time := row.Place(t)
	if time >= 0 {
		return append(entity, time)
	}
	return entity
}

func versionOf(t *sinks.Table) string { return fmt.Sprint(t.Name, keyColumns(t)) }

func (d *database) Write(_ context.Context, batches []sinks.Batch, _ uint64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, b := range batches {
		for _, t := range b.Alerts {
			if t.To == alert.Firing && !t.Historical && t.Notifies() && d.notified[t.Rule] == 0 {
				d.notified[t.Rule] = b.Time
			}
		}
		if b.Rows != nil {
			d.store(&b)
			d.notePeaks(&b)
		}
		if u := d.userTables[b.Table.Name]; u != nil {
			u.store(&b)
		}
		if d.observer != nil {
			d.observer.expect(&b)
		}
	}
	return nil
}

func (d *database) store(b *sinks.Batch) {
	version, columns := versionOf(&b.Table), keyColumns(&b.Table)
	if d.versions[version] == nil {
		d.versions[version] = map[string]storedRow{}
	}
	for i, id := range b.IDs {
		key, r := string(id[:]), storedRow{written: b.WriteTime()}
		for _, c := range columns {
			key += cellText(b.Rows.Cols[c], i)
		}
		if !row.Deleted(b, i) {
			r.values = rowText(b.Rows, i)
		}
		if r.written >= d.versions[version][key].written {
			d.versions[version][key] = r
		}
	}
}

// measure returns the last numeric column, or -1.
func measure(s *column.Schema) int {
	i := len(s.Fields) - 1
	for i >= 0 && !s.Fields[i].Type.Kind.IsNumeric() {
		i--
	}
	return i
}

// notePeaks looks at the newest row of each alert key. Earlier rows of the same entry are history for a rule. It skips
// sliding windows that are not full, as rules do; the tables with such windows show their ends.
func (d *database) notePeaks(b *sinks.Batch) {
	newest := map[string]int{}
	for i := range b.IDs {
		key, time := b.Table.Name, int64(0)
		for _, c := range b.Rows.Cols {
			if c.Type.Kind == column.String {
				key += cellText(c, i)
			} else if c.Type.Kind == column.Timestamp {
				time = max(time, c.Datum(i).I)
			}
		}
		slide := d.slides[b.Table.Name]
		full := slide == 0 || time < b.Time+slide
		if !row.Deleted(b, i) && full && time >= d.newest[key] {
			d.newest[key] = time
			newest[key] = i
		}
	}
	for _, i := range newest {
		d.notePeak(b, i)
	}
}

func (d *database) notePeak(b *sinks.Batch, i int) {
	var value float64
	var isNull error
	if c := measure(b.Rows.Schema); c >= 0 {
		value, isNull = strconv.ParseFloat(cellText(b.Rows.Cols[c], i), 64)
	}
	if old, known := d.peaks[b.Table.Name]; isNull == nil && (!known || value > old.value) {
		d.peaks[b.Table.Name] = peak{value, b.Time}
	}
}

func (d *database) rows(t *sinks.Table) bag {
	d.mu.Lock()
	defer d.mu.Unlock()
	rows := bag{}
	for _, r := range d.versions[versionOf(t)] {
		if r.values != "" {
			rows[r.values]++
		}
	}
	return rows
}

func (d *database) truncate() {
	d.mu.Lock()
	defer d.mu.Unlock()
	clear(d.versions)
	for _, u := range d.userTables {
		clear(u.rows)
	}
}

// cellText rounds, because sums of doubles depend on their order.
func cellText(c *column.Column, i int) string {
	switch d := c.Datum(i); {
	case d.Null:
		return "NULL"
	case c.Type.Kind == column.Double:
		return strconv.FormatFloat(d.F, 'g', 9, 64)
	default:
		return text.Of(c.Type, d)
	}
}

func rowText(rows *column.Batch, i int) string {
	cells := make([]string, len(rows.Cols))
	for k, c := range rows.Cols {
		cells[k] = cellText(c, i)
	}
	return "(" + strings.Join(cells, ", ") + ")"
}
