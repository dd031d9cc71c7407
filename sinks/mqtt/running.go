package mqtt

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/ddl"
	"signalbox/internal/commands"
	"signalbox/internal/topic"
	"signalbox/sinks"
)

// SetNode implements commands.Sender.
func (s *Sink) SetNode(node commands.Node) { s.Anew(func() { s.node = node }) }

// noNode stands in for a node in programs that use the sink by itself.
type noNode struct{}

func (noNode) Now() time.Time                                                  { return time.Now() }
func (noNode) Tables() []engine.TableInfo                                      { return nil }
func (noNode) Unsent() map[string]commands.Unsent                              { return nil }
func (noNode) RecordUnsent(context.Context, []commands.Unsent, []string) error { return nil }
func (noNode) EndsLostEpisode(*alert.Transition) bool                          { return false }

// runningTables is the catalog during one call of the sink, with the rows that the call has read from memory.
type runningTables struct {
	sink    *Sink
	all     []sinks.Table
	dating  map[string]ddl.Dating
	rows    map[string]engine.Changes
	byTopic map[*declaredTopics]map[string]candidate
	related map[*declaredTopics][]*declaredTopics

	constantPayload map[string]bool
}

func (s *Sink) runningTables() *runningTables {
	relations := s.node.Tables()
	r := &runningTables{sink: s, all: sinks.Tables(relations), dating: map[string]ddl.Dating{},
		rows: map[string]engine.Changes{}, byTopic: map[*declaredTopics]map[string]candidate{},
		related: map[*declaredTopics][]*declaredTopics{}, constantPayload: map[string]bool{}}
	for i := range relations {
		r.dating[relations[i].Name] = relations[i].Dating
		r.constantPayload[relations[i].Name] = relations[i].ConstantPayload
	}
	return r
}

// topicsOf returns the state of a table with mqtt_topic.
func (r *runningTables) topicsOf(t *sinks.Table) (*declaredTopics, error) {
	s, dating := r.sink, r.dating[t.Name]
	key := orderKeyOf(t, dating)
	if o := s.orders[key]; o == nil || len(o.newest) > maxTopics {
		s.orders[key] = &topicOrder{newest: map[string]topicRow{}, staged: map[string]topicRow{}}
	}
	d := s.declared[t.Name]
	if d == nil || d.options != t.Destinations || d.topicOrder != s.orders[key] || len(d.searched) > maxTopics {
		template, err := topic.Parse(t.Destinations.MQTTTopic)
		if err != nil {
			return nil, fmt.Errorf("%w: mqtt_topic: %w", sinks.ErrPermanent, err)
		}
		if d != nil && d.topicOrder != s.orders[key] && len(d.newest) <= maxTopics {
			s.orders[key].inheritSent(d.topicOrder)
		}
		d = &declaredTopics{topicOrder: s.orders[key], options: t.Destinations, template: template, time: orderColumn(t),
			searched: map[string]int64{}}
		s.declared[t.Name] = d
	}
	d.table = *t
	d.dating = dating
	return d, nil
}

// siblings returns the other tables that share the order of some topics with one.
func (r *runningTables) siblings(d *declaredTopics) []*declaredTopics {
	if list, known := r.related[d]; known {
		return list
	}
	var list []*declaredTopics
	for i := range r.all {
		t := &r.all[i]
		sameOrder := t.Name != d.table.Name && r.sink.orders[orderKeyOf(t, r.dating[t.Name])] == d.topicOrder
		if !sameOrder || !topic.CanCoincide(t.Destinations.MQTTTopic, d.options.MQTTTopic) {
			continue
		}
		other := r.sink.declared[t.Name] // if its rows wait under former options, those apply
		if other == nil || other.topicOrder != d.topicOrder {
			other, _ = r.topicsOf(t) // CanCoincide has parsed the template
		}
		list = append(list, other)
	}
	r.related[d] = slices.Clip(list)
	return r.related[d]
}

// recent returns the rows that a table has in memory, which may be ahead of Write.
func (r *runningTables) recent(table string) engine.Changes {
	rows, known := r.rows[table]
	if !known && r.sink.rows != nil {
		rows = r.sink.rows(table)
		r.rows[table] = rows
	}
	return rows
}

func (r *runningTables) memory(d *declaredTopics) engine.Changes { return r.recent(d.table.Name) }

// newest returns the newest row of each topic in memory.
func (r *runningTables) newest(d *declaredTopics) map[string]candidate {
	if r.byTopic[d] == nil {
		r.byTopic[d] = d.newestOf(r.memory(d))
	}
	return r.byTopic[d]
}

// forgetDropped frees the state of the tables that no longer publish to their own topics.
func (r *runningTables) forgetDropped() {
	s, used := r.sink, map[*topicOrder]bool{}
	maps.DeleteFunc(s.declared, func(name string, _ *declaredTopics) bool {
		return !slices.ContainsFunc(r.all, func(t sinks.Table) bool { return t.Name == name && t.Destinations.MQTTTopic != "" })
	})
	for _, d := range s.declared { // unordered: into a set
		used[d.topicOrder] = true
	}
	maps.DeleteFunc(s.orders, func(_ orderKey, o *topicOrder) bool { return !used[o] })
}
