package edge

import (
	"time"

	"signalbox/engine/column"
)

// AddEarlier takes readings whose messages no source will bring again. They are lost if the agent stops before they are on its disk.
func (a *Agent) AddEarlier(readings []*column.Batch) {
	a.post(func() { a.intake.earlier = append(a.intake.earlier, readings...) })
}

// takeEarlier makes a group of some of them while the source has no messages.
func (in *intake) takeEarlier() {
	if len(in.earlier) == 0 || in.ready || !in.canTake() {
		return
	}
	first := in.earlier[:1:1]
	in.earlier = in.earlier[1:]
	if g := in.holding(&group{part: part{rows: rowsOf(first), at: time.Now()}}, first); !in.persistSamples(g) {
		in.persist(g)
	}
}
