package cassandra

import (
	"cmp"
	"fmt"
	"time"

	"signalbox/sinks"
)

// Retention implements sinks.Retainer.
func (s *Sink) Retention(t sinks.Table) time.Duration {
	if hasUserTable(&t) { // The owner of a user's table decides its TTL.
		return 0
	}
	return layoutOf(&t).ttl(s.opt.TTL)
}

// ttl returns the TTL of new rows, or 0 if they never expire.
func (l *layout) ttl(byDefault time.Duration) time.Duration {
	ttl := cmp.Or(l.retention, byDefault)
	if !l.expires || l.lasts || ttl <= 0 || ttl > mostTTL {
		return 0
	}
	return max(leastTTL, ttl)
}

// defaultTTL returns the default_time_to_live of tables, in seconds.
func (o SchemaOptions) defaultTTL() int64 {
	return int64((&layout{expires: true}).ttl(o.TTL) / time.Second)
}

// expiryError reports that the server cannot store the time at which the rows of a table would expire. By default, that
// applies to times after 2038-01-19.
type expiryError struct {
	error
	table *layout
}

// dropTTL makes the sink write the rows of a table without a TTL, rather than holding them back or letting them expire
// early.
func (s *Sink) dropTTL(l *layout) {
	l.withoutTTL = true
	l.insertCQL = ""
	s.notices.Store(l.name, fmt.Sprintf("Cassandra table %s: new rows are stored without a TTL, because the server "+
		"refuses an expiry after 2038-01-19. Declare a shorter retention or cassandra.ttl, or set "+
		"storage_compatibility_mode to NONE in Cassandra 5.", l.name))
}

// usingTTL returns the TTL part of a USING clause, or "" if the table's default applies. A declared retention is sent
// with each row, so changing it needs no ALTER TABLE.
func (l *layout) usingTTL() string {
	if l.withoutTTL {
		return " AND TTL 0"
	}
	if !l.expires || l.retention == 0 {
		return ""
	}
	return fmt.Sprintf(" AND TTL %d", l.ttl(0)/time.Second)
}
