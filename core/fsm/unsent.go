package fsm

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/internal/condition"
	"signalbox/internal/feature"
	"signalbox/internal/topic"
	"signalbox/internal/wording"
	"signalbox/sinks"
	"signalbox/sinks/commands"
)

const (
	// maxUnsent bounds the list of unsent commands. Further topics are not listed; the condition is reported anyway.
	maxUnsent = 1 << 17
	// unsentPerItem bounds one change of the list.
	unsentPerItem = 1000
)

// UnsentChange edits the list of topics with an unsent command. A command is unsent if its newest payload was withheld,
// for example because a job has computed it or it was too old.
type UnsentChange struct {
	Added     []commands.Unsent
	Ended     []string // topics to remove from the list
	Requested []string // tables whose commands are to be sent now
	Dismiss   bool     // remove all topics of the sink

	// Endpoint is the sink to which Requested and Dismiss apply; "" = mqtt. It needs feature.Endpoints.
	Endpoint string
}

// Fields implements wire.Record.
func (c *UnsentChange) Fields(f *wire.Fields) {
	unsentFields(f, &c.Added)
	wire.List(f, &c.Ended, maxUnsent, "topics", func(topic *string) { unsentText(f, topic) })
	wire.List(f, &c.Requested, maxUnsent, "tables", func(table *string) { unsentText(f, table) })
	f.Bool(&c.Dismiss)
	if f.More(c.Endpoint != "") {
		f.String(&c.Endpoint)
	}
}

func unsentFields(f *wire.Fields, list *[]commands.Unsent) {
	wire.List(f, list, maxUnsent, "unsent commands", func(u *commands.Unsent) {
		unsentText(f, &u.Topic)
		unsentText(f, &u.Table)
		unsentText(f, &u.Template)
		wire.Uint(f, &u.Sent)
		f.Bool(&u.Requested)
	})
}

func unsentText(f *wire.Fields, s *string) { f.Text(s, topic.MaxBytes, "topic") }

// UnsentItem encodes c. It needs feature.UnsentCommands.
func UnsentItem(c UnsentChange) Item { return record(ItemUnsent, &c) }

func (s *state) changeUnsent(data []byte) error {
	var c UnsentChange
	if err := wire.ReadRecord(data, "unsent item", &c); err != nil {
		return err
	}
	if !s.features().Has(feature.UnsentCommands) {
		return errors.New("unsent commands need feature level 8")
	}

	// Build a new map, because callers of Unsent and snapshots may be reading the old one.
	sink := cmp.Or(c.Endpoint, "mqtt")
	next := map[string]commands.Unsent{}
	for topic, u := range s.unsent { // unordered: into a map
		u.Requested = u.Requested || (u.Sink() == sink && slices.Contains(c.Requested, u.Table))
		next[topic] = u
	}

	for _, topic := range c.Ended {
		delete(next, topic)
	}
	for _, u := range c.Added {
		if _, listed := next[u.Topic]; listed || len(next) < maxUnsent {
			next[u.Topic] = u
		}
	}
	if c.Dismiss {
		maps.DeleteFunc(next, func(_ string, u commands.Unsent) bool { return u.Sink() == sink })
	}

	s.unsent = next
	return nil
}

func sortedUnsent(all map[string]commands.Unsent) []commands.Unsent {
	return slices.SortedFunc(maps.Values(all), func(a, b commands.Unsent) int { return strings.Compare(a.Topic, b.Topic) })
}

func (s *meta) unsentFields(f *wire.Fields) {
	list := sortedUnsent(s.unsent)
	unsentFields(f, &list)
	if len(list) > len(s.unsent) { // f is reading
		s.unsent = map[string]commands.Unsent{}
		for _, u := range list {
			s.unsent[u.Topic] = u
		}
	}
}

// Unsent returns the topics with an unsent command, which must not be modified.
func (m *Machine) Unsent() map[string]commands.Unsent {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.st.unsent
}

// UnsentConditions reports the unsent commands as conditions, grouped by table.
func (m *Machine) UnsentConditions() []condition.Condition {
	unsent := m.Unsent()
	if len(unsent) == 0 {
		return nil
	}
	return unsentConditions(unsent, m.Tables())
}

func unsentConditions(unsent map[string]commands.Unsent, tables []engine.TableInfo) (list []condition.Condition) {
	changed, lost := map[string][]string{}, map[string][]string{} // topics by table
	for _, u := range sortedUnsent(unsent) {
		if u.Sink() != "mqtt" {
			continue
		}
		if u.Sent == 0 {
			lost[u.Table] = append(lost[u.Table], u.Topic)
		} else {
			changed[u.Table] = append(changed[u.Table], u.Topic)
		}
	}

	report := func(code condition.Code, table string, topics []string, format string) {
		c := condition.New(code, "table "+table, format, table, wording.Few(topics, 5))
		c.Members = topics
		list = append(list, c)
	}

	for _, table := range slices.Sorted(maps.Keys(changed)) {
		if slices.ContainsFunc(tables, func(t engine.TableInfo) bool { return t.Name == table && publishesValues(&t) }) {
			report(condition.SinkAdvice, table, changed[table], valueChanged)
		} else {
			report(condition.CommandUnsent, table, changed[table], payloadChanged)
		}
	}
	for _, table := range slices.Sorted(maps.Keys(lost)) {
		report(condition.CommandUnsent, table, lost[table], payloadLost)
	}
	return append(list, unsentToEndpoints(unsent, tables)...)
}

func unsentToEndpoints(unsent map[string]commands.Unsent, tables []engine.TableInfo) (list []condition.Condition) {
	all := sortedUnsent(unsent)
	for _, t := range tables {
		endpoint := t.Destinations.Endpoint.Name
		var topics []string
		for _, u := range all {
			if u.Table == t.Name && u.Sink() == endpoint {
				topics = append(topics, u.Topic)
			}
		}
		if topics == nil {
			continue
		}

		c := condition.New(condition.CommandUnsent, "table "+t.Name+" to "+endpoint, "The newest payload of %s differs "+
			"from the last one sent to %s, because a job has computed it or it was too old. To send it, run: "+
			"signalbox sinks sync %s --table %[1]s", t.Name, wording.Few(topics, 5), endpoint)
		c.Members = topics
		list = append(list, c)
	}
	return list
}

// publishesValues reports whether a table holds the current value of each topic, such as a total. The next readings
// publish such a value again.
func publishesValues(t *engine.TableInfo) bool {
	template, err := topic.Parse(t.Destinations.MQTTTopic)
	return err == nil && t.RowKey.Within(template.Names)
}

// These messages take a table and its topics.
const (
	payloadChanged = "The newest payload of %s differs from the last one published on %s, because a job has computed it " +
		"or it was too old. To send it, run: signalbox sinks sync mqtt --table %[1]s"
	valueChanged = payloadChanged + ". Otherwise the next update of each row sends it."
	payloadLost  = "The broker has lost the retained payload of %s on %s. It was not published again, because the device " +
		"may have executed it. To send it, run: signalbox sinks sync mqtt --table %[1]s. To have it restored in future, " +
		"set mqtt_max_age to the time for which it may be repeated"
)

// EndsLostEpisode implements commands.Node. It reports whether t is a historical resolution of an episode that overlaps
// the time lost in a restore, for an alert that is not on again.
func (m *Machine) EndsLostEpisode(t *alert.Transition) bool {
	if !t.Historical || t.To != alert.Resolved {
		return false
	}
	wasLost := func(r sinks.Restore) bool { return t.Episode < r.Time && t.At >= r.BackupTime }
	if !slices.ContainsFunc(m.Outbox().Restores(), wasLost) {
		return false
	}
	active, _, _ := m.Alerts(0)
	return !slices.ContainsFunc(active, func(a alert.Active) bool { return a.ID == t.ID && a.State.On() })
}

// CommandNode implements commands.Node.
type CommandNode struct {
	*Machine
	Time   func() time.Time
	Submit func(context.Context, Item) (Result, error)
}

// Now implements commands.Node.
func (n CommandNode) Now() time.Time { return n.Time() }

// RecordUnsent implements commands.Node.
func (n CommandNode) RecordUnsent(ctx context.Context, added []commands.Unsent, ended []string) error {
	for feature.At(n.Level()).Has(feature.UnsentCommands) && len(added)+len(ended) > 0 {
		a := min(len(added), unsentPerItem)
		e := min(len(ended), unsentPerItem)
		if _, err := n.Submit(ctx, UnsentItem(UnsentChange{Added: added[:a], Ended: ended[:e]})); err != nil {
			return err
		}
		added = added[a:]
		ended = ended[e:]
	}
	return nil
}
