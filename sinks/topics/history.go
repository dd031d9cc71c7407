package topics

import (
	"bytes"
	"context"
	"maps"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/internal/condition"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

const (
	// searchTimeout is short, because alerts wait while a search runs.
	searchTimeout = 2 * time.Second
	// maxSearchValues limits the values of one placeholder that a search filters by. Each is a parameter of a
	// statement.
	maxSearchValues = 4096
	// reportSearchFor is how long a failed search is reported.
	reportSearchFor = time.Hour
)

// history searches the node's stored results for the newest row of a topic, after a restart or failover. The rows in
// memory are not enough: other devices, or the device's own backlog, may have pushed that row out.
type history struct {
	store   sinks.Historian              // nil if the node stores no results
	failure atomic.Pointer[failedSearch] // the most recent one, or nil
}

type failedSearch struct {
	table string
	at    time.Time
	err   error
}

// SetHistory sets the store that is searched for rows which have left memory.
func (s *Tracker) SetHistory(store sinks.Historian) { s.history.store = store }

// loadNewerRows searches the store for rows that would make a row of the batches stale, and adds them to the topicOrder
// of d. It considers the rows that d and its siblings (see Running.siblings) wrote earlier than the log index in
// before.
//
// A failure is reported and not retried, because live commands must not depend on the store.
func (h *history) loadNewerRows(ctx context.Context, d *tableTopics, siblings []*tableTopics, batches []sinks.Batch,
	before uint64) {
	if h.store == nil || !d.tracksNewest() || d.table.Schema.Ordinal(d.timeColumn) < 0 {
		return
	}

	for _, source := range append(siblings, d) {
		// If a table has one row per topic, none of its other rows can be newer.
		if source == d && d.hasRowPerTopic() {
			continue
		}

		wanted, byColumn := d.topicsToSearch(source, batches)
		// The placeholder values can only narrow the search in a table with the same template.
		if source.options.Template != d.options.Template {
			byColumn = nil
		}
		if len(wanted) > 0 {
			h.search(ctx, source, wanted, byColumn, before)
		}
	}
}

// search looks for the newest stored row of each topic in wanted, from the event time that wanted gives for it, and
// adds what it finds to the order of d. byColumn narrows the search to some values of the placeholders' columns.
func (h *history) search(ctx context.Context, d *tableTopics, wanted map[string]int64, byColumn map[string][]string,
	before uint64) {
	t := &d.table

	// The topics count as searched even if the search fails, so that it is not retried.
	maps.Copy(d.searched, wanted)

	limited, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	ask := engine.Past{Table: t.Name, Schema: t.Schema, Edits: t.Edits, Before: before, Equal: byColumn,
		Time: d.timeColumn, From: slices.Min(slices.Collect(maps.Values(wanted))), To: math.MaxInt64, Backwards: true,
		Interrupt: limited.Err}

	// Timestamps arrive newest first, so the first row that is found for a topic is the final answer.
	newestFirst := t.Schema.Fields[t.Schema.Ordinal(d.timeColumn)].Type.Kind == column.Timestamp
	ask.Use = func(part *column.Batch, ids []engine.RowID) bool {
		for name, c := range d.newestOf(engine.Changes{Rows: part, IDs: ids}) {
			if _, ok := wanted[name]; !ok {
				continue
			}
			if c.time > d.current(name).time {
				d.adoptRow(name, c, true)
			}
			d.searched[name] = math.MinInt64
			if newestFirst {
				delete(wanted, name)
			}
		}
		return len(wanted) > 0
	}

	if err := ask.Read(h.store.History); ctx.Err() != nil {
		clear(d.searched) // the Write will be repeated, and has to search again
	} else if err != nil {
		h.failure.Store(&failedSearch{t.Name, time.Now(), err})
	}
}

// newest returns the newest stored row of each topic, among the rows that can be read within searchTimeout.
func (h *history) newest(ctx context.Context, d *tableTopics) map[string]candidate {
	found := map[string]candidate{}
	t := &d.table
	if h.store == nil {
		return found
	}

	limited, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	ask := engine.Past{Table: t.Name, Schema: t.Schema, Edits: t.Edits, Interrupt: limited.Err}
	if i := t.Schema.Ordinal(d.timeColumn); i >= 0 && t.Schema.Fields[i].Type.Kind == column.Timestamp {
		ask.Time = d.timeColumn
		ask.From = math.MinInt64
		ask.To = math.MaxInt64
		ask.Backwards = true
	}

	ask.Use = func(part *column.Batch, ids []engine.RowID) bool {
		for name, c := range d.newestOf(engine.Changes{Rows: part, IDs: ids}) { // unordered: maxima
			if other, has := found[name]; !has || c.time > other.time {
				c.payload = bytes.Clone(c.payload)
				found[name] = c
			}
		}
		return true
	}

	if err := ask.Read(h.store.History); err != nil && !ask.Backwards && d.timeColumn != "" {
		// The search was unordered and is incomplete, so the rows that were found need not be the newest.
		clear(found)
	}
	return found
}

// topicsToSearch returns the topics on which a stored row of source could make a row of the batches stale, and
// which no earlier search covers. oldest has the event time from which each topic must be searched. byColumn has the
// values of the topics' placeholders by column, except for a column with too many.
func (d *tableTopics) topicsToSearch(source *tableTopics,
	batches []sinks.Batch) (oldest map[string]int64, byColumn map[string][]string) {
	oldest = map[string]int64{}
	byColumn = map[string][]string{}

	for k := range batches {
		b := &batches[k]
		for i := range b.IDs {
			name, err := d.template.Topic(b, i)
			at, _ := TimeIn(b, d.timeColumn, i)
			// Only a stored row that is newer than both this row and the topic's newest known row matters. Skip the
			// topic if an earlier search has covered that range.
			if from, searched := source.searched[name]; err != nil || (searched && from <= max(at, d.current(name).time)) {
				continue
			}

			at = max(at, d.current(name).time)
			if other, listed := oldest[name]; listed {
				oldest[name] = min(at, other)
				continue
			}
			oldest[name] = at
			d.addPlaceholderValues(byColumn, b, i)
		}
	}

	for name, values := range byColumn { // unordered: each by itself
		slices.Sort(values)
		byColumn[name] = slices.Compact(values)
		if len(byColumn[name]) > maxSearchValues {
			delete(byColumn, name)
		}
	}
	return oldest, byColumn
}

// addPlaceholderValues adds the values that row i has in the STRING columns of the placeholders.
func (d *tableTopics) addPlaceholderValues(byColumn map[string][]string, b *sinks.Batch, i int) {
	for _, name := range d.template.Columns {
		c := ddl.Ordinal(b.Rows.Schema, name)
		if f := b.Rows.Schema.Fields[c]; f.Type.Kind == column.String {
			byColumn[f.Name] = append(byColumn[f.Name], row.Cell(b.Rows, c, i).S)
		}
	}
}

func (h *history) conditions(terms Terms) []condition.Condition {
	f := h.failure.Load()
	if f == nil || time.Since(f.at) > reportSearchFor {
		return nil
	}
	return []condition.Condition{condition.New(condition.SinkAdvice, "",
		"At %s, %s may have published stale rows to %s, because the search for newer ones in results.db failed: "+
			"%v. Check the devices that follow its topics.",
		f.at.UTC().Format(time.RFC3339), f.table, terms.Protocol, f.err)}
}
