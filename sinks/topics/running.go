package topics

import (
	"maps"
	"slices"

	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/sinks"
)

// Running is a snapshot of the running tables, for the duration of one call of the sink. It caches the rows that the
// call reads from memory.
type Running struct {
	tracker *Tracker
	All     []sinks.Table
	dating  map[string]ddl.Dating // by table name

	// These are caches, which are filled on demand.
	rows    map[string]engine.Changes             // for Recent
	byTopic map[*tableTopics]map[string]candidate // for newest
	related map[*tableTopics][]*tableTopics       // for siblings

	origins map[string]ddl.Origins // by table name

	constantPayload map[string]bool // the tables whose payload is a literal, such as 'ON'
	retained        map[string]bool // the tables with Options.Retain
}

// Running takes a snapshot of the catalog.
func (s *Tracker) Running() *Running {
	relations := s.Node.Tables()
	r := &Running{tracker: s, All: sinks.Tables(relations), dating: map[string]ddl.Dating{},
		rows: map[string]engine.Changes{}, byTopic: map[*tableTopics]map[string]candidate{},
		related: map[*tableTopics][]*tableTopics{}, constantPayload: map[string]bool{}, retained: map[string]bool{},
		origins: map[string]ddl.Origins{}}

	for i := range relations {
		r.dating[relations[i].Name] = relations[i].Dating
		r.origins[relations[i].Name] = relations[i].Origins
		r.constantPayload[relations[i].Name] = relations[i].ConstantPayload
	}
	for i := range r.All {
		r.retained[r.All[i].Name] = s.transport.Options(&r.All[i]).Retain
	}
	return r
}

// areAlternatives reports whether the payloads of two tables are known to replace each other on a shared topic.
func (r *Running) areAlternatives(a, b string) bool {
	return (r.constantPayload[a] && r.constantPayload[b]) || (r.retained[a] && r.retained[b])
}

// topicsOf returns the state of a table that has topics. It starts a new state if the table's options or its order have
// changed, or if the state has grown too large.
func (r *Running) topicsOf(t *sinks.Table) (*tableTopics, error) {
	s := r.tracker
	dating := r.dating[t.Name]
	key := s.orderKeyOf(t, dating)
	options := s.transport.Options(t)

	if o := s.orders[key]; o == nil || len(o.newest) > maxTopics {
		s.orders[key] = &topicOrder{newest: map[string]topicRow{}, staged: map[string]topicRow{}}
	}

	d := s.declared[t.Name]
	isCurrent := d != nil && d.options == options && d.topicOrder == s.orders[key]
	if !isCurrent || len(d.searched) > maxTopics {
		template, err := s.transport.Parse(options.Template)
		if err != nil {
			return nil, err
		}
		if d != nil && d.topicOrder != s.orders[key] && len(d.newest) <= maxTopics {
			s.orders[key].inheritSent(d.topicOrder)
		}
		d = &tableTopics{topicOrder: s.orders[key], options: options, template: template, timeColumn: orderColumn(t),
			searched: map[string]int64{}}
		s.declared[t.Name] = d
	}

	d.table = *t
	d.dating = dating
	return d, nil
}

// siblings returns the other tables that share the order of d, and whose templates can give the same topic.
func (r *Running) siblings(d *tableTopics) []*tableTopics {
	if list, known := r.related[d]; known {
		return list
	}

	var list []*tableTopics
	transport := r.tracker.transport
	for i := range r.All {
		t := &r.All[i]
		sameOrder := t.Name != d.table.Name && r.tracker.orders[r.tracker.orderKeyOf(t, r.dating[t.Name])] == d.topicOrder
		if !sameOrder || !transport.CanCoincide(transport.Options(t).Template, d.options.Template) {
			continue
		}

		// Prefer the existing state: if the table's rows wait under its former options, those options apply.
		other := r.tracker.declared[t.Name]
		if other == nil || other.topicOrder != d.topicOrder {
			other, _ = r.topicsOf(t) // cannot fail: CanCoincide has parsed the template
		}
		list = append(list, other)
	}

	r.related[d] = slices.Clip(list)
	return r.related[d]
}

// Recent returns the rows that a table has in memory, which may be ahead of Write.
func (r *Running) Recent(table string) engine.Changes {
	rows, known := r.rows[table]
	if !known && r.tracker.Rows != nil {
		rows = r.tracker.Rows(table)
		r.rows[table] = rows
	}
	return rows
}

func (r *Running) memory(d *tableTopics) engine.Changes { return r.Recent(d.table.Name) }

// newest returns the newest row of each topic in memory.
func (r *Running) newest(d *tableTopics) map[string]candidate {
	if r.byTopic[d] == nil {
		r.byTopic[d] = d.newestOf(r.memory(d))
	}
	return r.byTopic[d]
}

// forgetDropped frees the state of the tables that no longer publish to their own topics.
func (r *Running) forgetDropped() {
	s := r.tracker
	used := map[*topicOrder]bool{}
	maps.DeleteFunc(s.declared, func(name string, _ *tableTopics) bool {
		hasTopics := func(t sinks.Table) bool { return t.Name == name && s.transport.Options(&t).Template != "" }
		return !slices.ContainsFunc(r.All, hasTopics)
	})
	for _, d := range s.declared { // unordered: into a set
		used[d.topicOrder] = true
	}
	maps.DeleteFunc(s.orders, func(_ orderKey, o *topicOrder) bool { return !used[o] })
}
