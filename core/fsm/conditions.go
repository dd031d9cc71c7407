package fsm

import (
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"signalbox/core/fsm/agents"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/internal/condition"
	"signalbox/internal/wording"
)

// A condition is a problem that an operator should know about (see package condition). The state machine carries those
// that agents have reported, so that they outlast a connection, and the leader's rows for the alert rules. Both need
// feature.Conditions.

// ConditionsSchema is the schema of the stream $conditions. The system table of that name has the same columns.
var ConditionsSchema = &column.Schema{Name: ddl.ConditionsStream, Fields: fieldsOf("time", column.Timestamp,
	"code", column.String, "class", column.String, "subject", column.String, "since", column.Timestamp,
	"message", column.String, "remedy", column.String, "active", column.Boolean, "notify", column.Boolean)}

// maxRowMessageBytes bounds the column message, which ends up in notifications.
const maxRowMessageBytes = 900

// ConditionRow returns a row of ConditionsSchema. A condition that has ended is not active.
func ConditionRow(c condition.Condition, active bool, now time.Time) []column.Datum {
	info := c.Code.Info()
	return []column.Datum{column.I64(now.UnixMicro()), column.Str(string(c.Code)), column.Str(string(info.Class)),
		column.Str(c.Subject), {I: c.Since.UnixMicro(), Null: c.Since.IsZero()},
		column.Str(wording.Shorten(c.Message, maxRowMessageBytes)), column.Str(info.Remedy),
		column.Bool(active), column.Bool(active && c.Notifies(now))}
}

func (m *Machine) conditionsTable() engine.SystemTable {
	schema := &column.Schema{Name: ddl.ConditionsStream, Time: -1, Fields: ConditionsSchema.Fields}
	rows := func() *column.Batch {
		b := column.NewBatch(schema, 0)
		if m.opts.Conditions != nil {
			for _, c := range m.opts.Conditions() {
				b.AppendRow(ConditionRow(c, true, time.UnixMicro(m.Clock()))...)
			}
		}
		return b
	}
	return engine.SystemTable{Schema: schema, Capture: func() func() *column.Batch { return rows }}
}

// agentConditions is the data of an ItemAgentConditions.
type agentConditions struct {
	agent string
	list  wire.Conditions
}

// Fields implements wire.Record.
func (x *agentConditions) Fields(f *wire.Fields) {
	f.String(&x.agent)
	x.list.Fields(f)
}

// AgentConditionsItem replaces the conditions of an agent, see wire.Conditions.
func AgentConditionsItem(agent, list string) Item {
	return record(ItemAgentConditions, &agentConditions{agent, wire.Conditions{JSON: list}})
}

func (s *meta) setConditions(d []byte) error {
	var x agentConditions
	if err := wire.ReadRecord(d, "agent-conditions item", &x); err != nil {
		return err
	}
	delete(s.conditions, x.agent)
	if x.list.JSON != "" {
		s.conditions[x.agent] = x.list.JSON
	}
	return nil
}

// conditionFields reads or writes the conditions of agents and the removals in a snapshot.
func (s *meta) conditionFields(f *wire.Fields) {
	var all []agentConditions
	for _, agent := range slices.Sorted(maps.Keys(s.conditions)) {
		all = append(all, agentConditions{agent, wire.Conditions{JSON: s.conditions[agent]}})
	}
	wire.List(f, &all, math.MaxInt, "conditions", func(x *agentConditions) { x.Fields(f) })
	for _, x := range all[len(s.conditions):] { // empty unless f is reading
		s.conditions[x.agent] = x.list.JSON
	}
	wire.List(f, &s.removals, maxRemovals, "removals", func(r *condition.Removal) { removalFields(f, r) })
}

// ConditionsOf returns what an agent has last reported, see wire.Conditions.
func (m *Machine) ConditionsOf(agent string) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.st.conditions[agent]
}

// AgentProblems returns the conditions of each agent that has any (see ConditionsOf), and the gaps that agents have
// reported, oldest first. The caller must not modify the gaps.
func (m *Machine) AgentProblems() (conditions map[string]string, gaps []AgentGap) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.st.conditions), m.st.gaps
}

// CanPark reports whether the devices of an agent power down with it.
func (m *Machine) CanPark(agent string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.st.tracker.IsVehicle(agent, m.st.desired.ParkOnStop)
}

// LastAction returns when $audit last recorded an action with this Do and What, or the zero time.
func (m *Machine) LastAction(do, what string) time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, a := range slices.Backward(m.st.audited) {
		if a.Do == do && a.What == what {
			return time.UnixMicro(a.at)
		}
	}
	return time.Time{}
}

// offlineAfter is how long an agent must be silent to count as unhealthy. It equals the delay of the alert SiteOffline,
// so that a short outage, such as a tunnel, raises no condition.
const offlineAfter = 10 * time.Minute

func (a *AgentStatus) isUnhealthy(tick int64) bool {
	switch a.StateName() {
	case agents.Offline.String():
		return tick-a.Seen >= offlineAfter.Microseconds()
	case agents.Live.String(), agents.Backlog.String():
		return a.Diagnosis.notReady
	}
	return false
}

// Conditions reports suspended queries, and what follows from the state and the diagnosis of each agent.
func (s *Status) Conditions() (list []condition.Condition) {
	for _, x := range s.Suspended {
		subject := "table " + x.Name
		if x.Kind == ddl.KindAlert {
			subject = "rule " + x.Name
		}
		c := condition.New(condition.QuerySuspended, subject, "The %s is suspended, because %s", subject, x.Why)
		c.Since = time.UnixMicro(x.Since)
		list = append(list, c)
	}

	for i := range s.Agents {
		a := &s.Agents[i]
		name := a.Agent
		d := &a.Diagnosis

		if a.isUnhealthy(s.Tick) {
			list = append(list, condition.New(condition.AgentUnhealthy, "agent "+name, "agent %s (%s): %s",
				name, a.StateName(), strings.ToValidUTF8(d.Reason, "")))
		}
		if len(a.Clocks) > 0 {
			list = append(list, condition.New(condition.ClockWrong, "agent "+name,
				"agent %s has devices with a wrong clock; signalbox status names them", name))
		}
		if d.Delay != "" {
			list = append(list, condition.New(condition.AgentBehind, "agent "+name, "agent %s %s", name, d.Delay))
		}
		if d.Hint != "" {
			hint := strings.ToValidUTF8(d.Hint, "")
			list = append(list, condition.New(condition.AgentHint, "agent "+name, "agent %s: %s", name, hint))
		}
	}
	return list
}

// maxRemovals bounds meta.removals. Nodes and agents need a removal only until they have applied it.
const maxRemovals = 1000

// noteRemoval records that the current entry retires or forgets a device.
func (s *meta) noteRemoval(r condition.Removal) {
	r.At = s.tick / 1e6
	r.Index = s.index
	kept := s.removals[max(0, len(s.removals)+1-maxRemovals):]
	s.removals = append(slices.Clip(kept), r)
}

func removalFields(f *wire.Fields, r *condition.Removal) {
	device := deviceKey{r.Stream, map[string]string{}}
	maps.Copy(device.key, r.Key)
	device.Fields(f)
	if r.Stream == "" { // assign only when reading, because a removal that is being written is shared
		r.Stream = device.stream
		r.Key = device.key
	}
	f.Int(&r.At)
	wire.Uint(f, &r.Index)
	f.Bool(&r.Forgotten)
}

// Removals returns the latest uses of retire and forget, which must not be modified.
func (m *Machine) Removals() condition.Removals {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.st.removals
}
