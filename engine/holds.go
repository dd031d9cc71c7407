package engine

import (
	"math"

	"signalbox/engine/column/codec"
	"signalbox/engine/ddl"
	"signalbox/engine/stream"
)

// SetHolds sets the callback that says for how long (µs) the SQL on an agent holds back the rows of a stream. Rules
// treat rows that are older by that much as current. The callback must depend only on replicated state, and must not
// lock the engine. It is not part of a snapshot.
func (e *Engine) SetHolds(hold func(stream, agent string) int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.hold = hold
}

func (h ruleHost) Hold(stream, agent string) int64 {
	if h.e.hold == nil {
		return 0
	}
	return h.e.hold(stream, agent)
}

// AwaitOpenRows makes the readers of each declared table wait for the table's open sessions, and for its rows that wait
// for later readings. It is meant for an engine whose windows cannot be revised. The setting is not part of a snapshot.
func (e *Engine) AwaitOpenRows() { e.eachPipeline((*stream.Pipeline).AwaitOpenRows) }

// SetSampling adapts each declared table to running on an agent; see stream.Sampling. The setting is not part of a
// snapshot.
func (e *Engine) SetSampling(s stream.Sampling) {
	e.eachPipeline(func(p *stream.Pipeline) { p.SetSampling(s) })
}

// SamplingFields saves or loads the extra state that SetSampling needs, which a snapshot does not include.
func (e *Engine) SamplingFields(f *codec.Fields) {
	e.eachPipeline(func(p *stream.Pipeline) { p.SamplingFields(f) })
}

func (e *Engine) eachPipeline(do func(*stream.Pipeline)) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, r := range e.cat.list {
		if r.Kind == ddl.KindStreaming {
			do(r.pipe)
		}
	}
}

// OutputBound describes the rows that a streaming table has yet to emit. Times are µs.
type OutputBound struct {
	// Low is a lower bound for the time column of those rows, unless a reading is late. It is valid only if Known is
	// set.
	Low   int64
	Known bool
	// Open is the time of the oldest open session, or of the oldest reading that waits for later ones, in any table. It
	// is math.MaxInt64 if there is none.
	Open int64

	// Gathers says that late readings are waiting in some table; see stream.Sampling.
	Gathers bool
}

// OutputBound returns the bound for a time column of a streaming table after an entry. It requires AwaitOpenRows.
func (e *Engine) OutputBound(table string, column int) OutputBound {
	e.mu.Lock()
	defer e.mu.Unlock()

	b := OutputBound{Open: math.MaxInt64}
	for _, r := range e.cat.list {
		if r.Kind != ddl.KindStreaming {
			continue
		}
		waiting, session := r.pipe.OldestOpen()
		b.Gathers = b.Gathers || r.pipe.Gathers()
		b.Open = min(b.Open, waiting, session)
	}

	b.Low, b.Known = e.cat.find(table).pipe.Low(column)
	return b
}
