package engine

// ParkAgent says that an agent's devices are switched off, so that their silence raises no alert.
func (e *Engine) ParkAgent(agent string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.alerts.set.Park(agent)
}

// UnparkAgent says that they are expected again. Times are µs.
func (e *Engine) UnparkAgent(agent string, parkedAt, now int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.alerts.set.Unpark(agent, parkedAt, now)
}
