package cassandra

import (
	"cmp"
	"fmt"
	"time"

	"signalbox/sinks"
)

// Retention implements sinks.Retainer.
func (s *Sink) Retention(t sinks.Table) time.Duration { return layoutOf(&t).ttl(s.opt.TTL) }

// ttl is that of new rows; 0 = none.
func (l *layout) ttl(byDefault time.Duration) time.Duration {
	if !l.ages || l.retention > mostTTL {
		return 0
	}
	return max(0, cmp.Or(l.retention, byDefault))
}

// usingTTL continues a USING clause. A declared retention goes with each row, so changing it needs no ALTER TABLE.
func (l *layout) usingTTL() string {
	if !l.ages || l.retention == 0 {
		return ""
	}
	return fmt.Sprintf(" AND TTL %d", l.ttl(0)/time.Second)
}
