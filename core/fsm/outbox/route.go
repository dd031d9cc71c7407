package outbox

import (
	"math"
	"slices"
	"sort"

	"signalbox/engine"
	"signalbox/engine/column/codec"
	"signalbox/engine/ddl"
	"signalbox/internal/lists"
	"signalbox/sinks"
)

// Route is the history of a table's cassandra_table option. Resending needs it, because results.db knows only the entry
// that wrote a row, and not where the row was addressed.
//
// The user's table may have complete totals where ours are partial. So the "earlier rows" go there only once an
// operator has asked for their span. Earlier rows are those from before the option was set, and those of a backfill
// that came with it.
//
// The zero Route is that of a table that never had the option. Readers share the slices, which are never overwritten.
type Route struct {
	table    string
	legs     []leg         // oldest first
	backfill []entryRange  // the entries in which the table has only earlier rows, ascending
	growing  bool          // the table has had no other rows since, so the last of those ranges can be extended
	asked    []Span        // the spans that an operator has asked for during the last leg
	expired  uint64        // the newest entry in which a key has expired
	defs     []sinks.Table // Outbox.defs; set only in the copies that Outbox.Route returns
}

// leg is a range of entries during which the option has one value. It lasts until the next leg begins.
type leg struct {
	first      uint64 // the first entry; nextEntry between Define and the Append of that entry
	definition int    // the number of the table's newest definition in this leg
}

// nextEntry is a placeholder for the index of the entry that is being applied.
const nextEntry = math.MaxUint64

// entryRange is an inclusive range of log indexes.
type entryRange struct{ first, last uint64 }

// At returns a table's current definition t, with the destination that applied to the rows of an entry.
func (r *Route) At(index uint64, t sinks.Table) sinks.Table {
	if !r.isFormer(index) {
		return t
	}

	var then sinks.Table
	for _, l := range r.legs {
		if l.first <= index {
			then = r.defs[l.definition]
		}
	}

	t.Destinations = then.Destinations
	t.RowKey = then.RowKey
	t.Owned = then.Owned
	return t
}

// isFormer reports whether an entry precedes the last leg.
func (r *Route) isFormer(index uint64) bool {
	return len(r.legs) > 0 && index < r.legs[len(r.legs)-1].first
}

// IsBackfill reports whether the rows of an entry had Batch.Earlier.
func (r *Route) IsBackfill(index uint64) bool {
	i := sort.Search(len(r.backfill), func(i int) bool { return r.backfill[i].last >= index })
	return i < len(r.backfill) && r.backfill[i].first <= index
}

// Withholds reports whether a row, given by its entry and its event time, is an earlier row that nobody has asked for.
func (r *Route) Withholds(index uint64, time int64) bool {
	covers := func(s Span) bool { return s.From <= time && time <= s.To }
	return (r.isFormer(index) || r.IsBackfill(index)) && !slices.ContainsFunc(r.asked, covers)
}

// ExpiredAfter reports whether a key has expired after an entry. The user's table keeps its row, but results.db does
// not, so its last values cannot be resent.
func (r *Route) ExpiredAfter(index uint64) bool { return r.expired > index }

// Route returns a copy of a table's route.
func (o *Outbox) Route(table string) (route Route) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if r := o.route(table); r != nil {
		route = *r
		route.defs = o.defs
	}
	return route
}

// HasUserTable reports whether a table has cassandra_table now.
func (o *Outbox) HasUserTable(table string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.route(table) != nil && o.defs[o.current[table]].Destinations.CassandraTable != ""
}

// HasUserTableGap reports whether rows of a table are still to be resent to Cassandra.
func (o *Outbox) HasUserTableGap(table string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.ContainsFunc(o.gaps, func(g Gap) bool {
		return g.Sink == "cassandra" && slices.ContainsFunc(g.Spans, func(s Span) bool { return s.Table == table })
	})
}

func (o *Outbox) route(table string) *Route {
	for i := range o.routes {
		if o.routes[i].table == table {
			return &o.routes[i]
		}
	}
	return nil
}

// reroute updates a table's route after a new definition. It begins a leg if cassandra_table has changed, or if isNew
// is set.
func (o *Outbox) reroute(table string, isNew bool) {
	r := o.route(table)
	next := leg{nextEntry, o.current[table]}
	target := o.defs[next.definition].Destinations.CassandraTable
	if r == nil {
		if target != "" {
			o.routes = append(o.routes, Route{table: table, legs: []leg{next}})
		}
		return
	}

	r.legs = slices.Clone(r.legs)
	if last := &r.legs[len(r.legs)-1]; !isNew && o.defs[last.definition].Destinations.CassandraTable == target {
		last.definition = next.definition
		return
	}
	r.legs = append(r.legs, next)
	r.asked = nil
}

// Created records that a table is new, although a dropped table may have had the same definition. Call it after Define.
func (o *Outbox) Created(table string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if r := o.route(table); r != nil && r.legs[len(r.legs)-1].first != nextEntry {
		o.reroute(table, true)
	}
}

// beginLegs replaces nextEntry in the new legs with the index of the entry.
func (o *Outbox) beginLegs(index uint64) {
	for i := range o.routes {
		if r := &o.routes[i]; r.isFormer(index) {
			r.legs = lists.Map(r.legs, func(l leg) leg { return leg{min(l.first, index), l.definition} })
		}
	}
}

// AskForEarlier lets resending write the earlier rows of some spans to their cassandra_table.
func (o *Outbox) AskForEarlier(spans []Span) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, s := range spans {
		if r := o.route(s.Table); r != nil {
			within := func(x Span) bool { return s.From <= x.From && x.To <= s.To }
			r.asked = append(slices.DeleteFunc(slices.Clone(r.asked), within), s)
			r.asked = r.asked[max(0, len(r.asked)-MaxSyncs):]
		}
	}
}

// routeRecord returns the kind of record for one of the changes of an entry, and notes it in the table's route.
func (o *Outbox) routeRecord(index uint64, job JobMark, change int, c *engine.Changes) byte {
	r := o.route(c.Table)
	if r == nil {
		return job.recordKind(change, c.Table)
	}

	now := r.legs[len(r.legs)-1]
	cameWithOption := now.first == index || (job.BackfillID != 0 && job.BackfillID <= now.first)
	earlier := change < job.Changes && cameWithOption && o.defs[now.definition].Destinations.CassandraTable != ""
	r.note(index, earlier)
	if earlier {
		return recordEarlierRows
	}
	if slices.Contains(c.Expired, true) {
		r.expired = index
	}
	return job.recordKind(change, c.Table)
}

// note updates r.backfill for a record of the table, which has either earlier rows or other rows. It copies the slice
// to change the last range, because readers share it.
func (r *Route) note(index uint64, earlier bool) {
	n := len(r.backfill)
	endAt := func(last uint64) { r.backfill = append(r.backfill[:n-1:n-1], entryRange{r.backfill[n-1].first, last}) }
	switch {
	case earlier && r.growing:
		endAt(index)
	case earlier:
		r.backfill = append(r.backfill, entryRange{index, index})
	case r.growing && r.backfill[n-1].last == index: // the entry also has live rows, which must be resent
		endAt(index - 1)
	}
	r.growing = earlier
}

func hasDestinations(t sinks.Table) bool { return t.Destinations != ddl.Destinations{} }

// routeFields encodes or decodes what feature.Destinations adds to a snapshot.
func (o *Outbox) routeFields(f *codec.Fields) {
	for i := range o.defs {
		d := &o.defs[i].Destinations
		key := &o.defs[i].RowKey
		f.Pass(&d.CassandraTable, &d.Unique, &d.MQTTTopic, &d.MQTTRetain, &d.MQTTLate, &d.KafkaTopic, &d.KafkaKey)
		f.Pass(&d.Payload, &key.Fixed)
		codec.List(f, &key.Parts, func(part *[]string) { f.Pass(part) })
	}

	codec.List(f, &o.routes, func(r *Route) {
		f.Pass(&r.table, &r.growing, &r.expired)
		codec.List(f, &r.legs, func(l *leg) { f.Pass(&l.first, &l.definition) })
		codec.List(f, &r.backfill, func(e *entryRange) { f.Pass(&e.first, &e.last) })
		codec.List(f, &r.asked, func(s *Span) { s.fields(f) })
	})
}

func hasOwnedFields(t sinks.Table) bool {
	d := t.Destinations
	hasOptions := d.WriteFrom != 0 || d.SkipNulls || d.CassandraTTL != 0
	return hasOptions || !t.Owned.Equal(ddl.OwnedRows{})
}

// ownedFields encodes or decodes what feature.OwnedRows adds to a snapshot.
func (o *Outbox) ownedFields(f *codec.Fields) {
	for i := range o.defs {
		d := &o.defs[i].Destinations
		f.Pass(&d.WriteFrom, &d.SkipNulls, (*int64)(&d.CassandraTTL))
		o.defs[i].Owned.Fields(f)
	}
}

func hasMaxAge(t sinks.Table) bool { return t.Destinations.MQTTMaxAge != 0 }

// maxAgeFields encodes or decodes what feature.CommandAge adds to a snapshot.
func (o *Outbox) maxAgeFields(f *codec.Fields) {
	for i := range o.defs {
		f.Pass((*int64)(&o.defs[i].Destinations.MQTTMaxAge))
	}
}
