package engine

import (
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
)

// ParkingVerdict is the result of a stream's parked_when condition for one reading. An agent is parked while its
// devices are switched off on purpose, as in a bus at the depot.
type ParkingVerdict struct {
	Agent, Stream string
	Condition     uint64 // see ddl.Condition.ID
	Time          int64  // the event time of the reading, µs
	Parked        bool
}

// ParksBy reports whether a stream still has the condition of a ParkingVerdict.
func (e *Engine) ParksBy(stream string, condition uint64) bool {
	r := e.cat.find(stream)
	return r != nil && r.ParkedWhen.ID == condition
}

// judgeParking evaluates parked_when on the readings of an entry. NULL is no verdict, so that a reading without a
// position or an ignition field leaves the previous one in force.
func (e *Engine) judgeParking() {
	for i := range e.batches {
		r := e.batches[i].rel
		b := &e.batches[i].b
		if r.ParkedWhen.Expr == nil || b.Origin.Agent == "" || e.isBranch {
			continue
		}

		e.parking.Reset()
		parked := r.ParkedWhen.Expr.Eval(&e.parking, b.Rows, b.Sel)
		for _, failure := range e.parking.Errors {
			row := int(failure.Row)
			origin, _, ordinal := b.From(row)
			e.reject(r, Refused{Stream: r.Name, Query: ddl.ParkedWhen, Reason: "expression", Origin: origin,
				Ordinal: ordinal, Detail: failure.Err.Error(), Row: text.RowJSON(r.Schema, b.Rows.Row(row))})
		}

		for row := range b.Count() {
			if b.Sel != nil {
				row = int(b.Sel[row])
			}
			if parked.IsNull(row) || e.parking.Failed(int32(row)) {
				continue
			}
			e.out.Parking = append(e.out.Parking, ParkingVerdict{Agent: b.Agent(row), Stream: r.Name,
				Condition: r.ParkedWhen.ID, Time: timeAt(b.Rows, r.Schema.Time, row), Parked: parked.I64[row] != 0})
		}
	}
}

// ParkAgent records that an agent's devices are switched off, so that their silence raises no alert.
func (e *Engine) ParkAgent(agent string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.alerts.Set().Park(agent)
}

// UnparkAgent records that an agent's devices are expected to send again. Times are in µs.
func (e *Engine) UnparkAgent(agent string, parkedAt, now int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.alerts.Set().Unpark(agent, parkedAt, now)
}

// AgentRestarted records that an agent was switched off for part of the time between from and to (µs).
func (e *Engine) AgentRestarted(agent string, from, to int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.alerts.Set().Restarted(agent, from, to)
}

// AgentRelaunched records that an agent was last seen at from, and that its new process has run since to (µs). For
// alerts that wait for an offline agent, it has the effect of AgentRestarted.
func (e *Engine) AgentRelaunched(agent string, from, to int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.alerts.Set().Relaunched(agent, from, to)
}

// SetVehicles sets the callback that says which agents power down with their devices. By default, pending alerts wait
// for such agents. The callback must depend only on replicated state, and must not lock the engine. It is not part of a
// snapshot.
func (e *Engine) SetVehicles(isVehicle func(agent string) bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.isVehicle = isVehicle
}
