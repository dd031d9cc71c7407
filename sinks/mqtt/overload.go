package mqtt

import (
	"slices"
	"sync/atomic"
	"time"

	"signalbox/internal/condition"
	"signalbox/sinks"
)

const (
	// maxFallBehind is how much delay optional rows may add to retained rows, which share one queue with them.
	maxFallBehind = time.Minute
	// maxBackfillBehind is lower, so that an import does not crowd out live rows.
	maxBackfillBehind = maxFallBehind / 2
	// idleAfter is the pause after which the sink counts as idle. It is longer than any pause before a retry.
	idleAfter = 15 * time.Second
	// reportSkippedFor is how long status shows that rows were skipped.
	reportSkippedFor = 24 * time.Hour
)

// overload skips optional rows (see message.isOptional) while the sink is falling behind. It compares a row's delay
// with the smallest delay that its table has had, so a backlog that shrinks is published in full, however old it is.
// Only the atomic fields are used outside Write.
type overload struct {
	leastDelay map[string]time.Duration // smallest delay of each table since its last outage
	ended      time.Time                // when the last write ended

	skipped   atomic.Uint64
	skippedAt atomic.Int64 // Unix seconds
}

// begin is called at the start of a write. After an idle period it forgets the delays, because another leader may have
// left a backlog.
func (o *overload) begin() {
	if time.Since(o.ended) > idleAfter {
		o.leastDelay = map[string]time.Duration{}
	}
}

// admit reports whether an optional row of a batch is published, and counts the row if it is skipped.
func (o *overload) admit(b *sinks.Batch) bool {
	delay := max(0, time.Since(time.UnixMicro(b.Time)))
	if least, ok := o.leastDelay[b.Table.Name]; !ok || delay < least {
		o.leastDelay[b.Table.Name] = delay
	}

	limit := maxFallBehind
	if b.Backfill {
		limit = maxBackfillBehind
	}
	if delay-o.leastDelay[b.Table.Name] < limit {
		return true
	}

	o.skipped.Add(1)
	o.skippedAt.Store(time.Now().Unix())
	return false
}

// end records the result of a write. After an outage it forgets the delays, so that the backlog is published in full. A
// write that ran out of time was only slow, which is not an outage.
func (o *overload) end(err error, outOfTime bool) {
	o.ended = time.Now()
	if table, ok := sinks.FailedTable(err); ok {
		delete(o.leastDelay, table)
	} else if err != nil && !outOfTime {
		clear(o.leastDelay)
	}
}

// Conditions implements condition.Source.
func (s *Sink) Conditions() []condition.Condition {
	return slices.Concat(s.overload.conditions(), s.flood.conditions(), s.topics.Conditions(),
		s.publisher.Conditions(), s.publisher.RateAdvice("mqtt.max_rate"),
		condition.Each(condition.AlertStatesDropped, "", s.Missing()))
}

func (o *overload) conditions() []condition.Condition {
	last := time.Unix(o.skippedAt.Load(), 0)
	if time.Since(last) > reportSkippedFor {
		return nil
	}
	return []condition.Condition{condition.New(condition.SinkRowsSkipped, "",
		"Rows came faster than the MQTT connection carried them, so %d rows were skipped, "+
			"the last at %s. Alerts and the newest row of each topic were published. List fewer mqtt.tables, "+
			"set mqtt.newest_only, or use a database or Kafka for every row.",
		o.skipped.Load(), last.UTC().Format(time.RFC3339)).At(last)}
}
