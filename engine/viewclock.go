package engine

// SetNow sets what now() returns in the query, in µs; by default the clock of the last entry. Call it before Run.
func (v *View) SetNow(now int64) { v.now = now }
