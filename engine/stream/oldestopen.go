package stream

import "math"

// AwaitOpenRows makes Low stay behind every open session, and every row that waits for later ones.
func (p *Pipeline) AwaitOpenRows() { p.awaitsOpenRows = true }

// OldestOpen returns the time of the oldest row that waits for later ones, and a bound on the start of the sessions
// that Low waits for. math.MaxInt64 = there is none.
func (p *Pipeline) OldestOpen() (row, session int64) {
	row, session = math.MaxInt64, math.MaxInt64
	for _, op := range p.ops {
		switch o := op.(type) {
		case *aheadOp:
			for g, queue := range o.queue {
				if len(queue) > 0 {
					row = min(row, o.timeOf(int32(g), 0))
				}
			}
		case *sessionOp:
			if o.m != nil {
				session = min(session, o.earliestStart(o.m.of(p.wm)))
			}
		}
	}
	return row, session
}
