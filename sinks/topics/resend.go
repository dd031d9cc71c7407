package topics

import (
	"context"
	"fmt"

	"signalbox/sinks"
	"signalbox/sinks/row"
)

// Resend sends stored rows of one table, whatever their age. It sends a command only if that is the newest of its topic
// among the rows up to the log index upTo. It returns the rows that have no valid topic.
func (s *Tracker) Resend(ctx context.Context, batches []sinks.Batch, upTo uint64) (sinks.Refusals, error) {
	w := s.newWrite()
	d, err := w.tables.topicsOf(&batches[0].Table)
	if err != nil {
		return nil, err
	}

	clear(d.staged)
	if err := s.findNewest(ctx, w.tables, d, batches, upTo); err != nil {
		return nil, err
	}

	byTable := map[string]*tableTopics{d.table.Name: d}
	for _, c := range inLogOrder(batches, byTable) {
		c.payload = row.Message(c.batch, c.row)
		name, err := d.template.Topic(c.batch, c.row)
		newest := d.current(name)
		isNewest := newest.id == c.id || (d.hasRowPerTopic() && !c.isOlderThan(newest))

		switch {
		case c.payload == nil: // a NULL payload is not published
		case err != nil:
			w.refused = append(w.refused, sinks.Refusal{Batch: c.batch, Row: c.row, Err: err})
		case isNewest || !d.dropsStale():
			w.publishNewest(name, c)
		}
	}
	return w.finish(ctx, byTable)
}

// findNewest looks up the newest row of the batches' topics again, because the tracker has not seen the rows of a gap.
// Unlike in Write, a failed search is an error.
func (s *Tracker) findNewest(ctx context.Context, tables *Running, d *tableTopics, batches []sinks.Batch,
	upTo uint64) error {
	if d.timeColumn == "" || !d.isLoaded(s.transport.Connection()) {
		d.load(s.transport, tables.memory(d), true)
	}

	siblings := tables.siblings(d)
	forgetSearches := func() {
		for _, x := range append(siblings, d) {
			clear(x.searched)
		}
	}
	forgetSearches()

	// loadNewerRows stores its failure for Conditions. Take it back out, and return it instead.
	before := s.history.failure.Load()
	s.history.loadNewerRows(ctx, d, siblings, batches, upTo+1)
	if failure := s.history.failure.Swap(before); failure != before {
		forgetSearches()
		return fmt.Errorf("searching results.db for the newest commands: %w", failure.err)
	}
	return ctx.Err()
}
