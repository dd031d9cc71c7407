package reduce

import (
	"math"
	"slices"
	"strings"

	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
)

const (
	second = 1_000_000 // µs, like every time of the machine
	never  = math.MaxInt64
	always = math.MinInt64

	// maxLag bounds by how much the watermark of a silent stream stays behind because its samples used to come late.
	maxLag = 60 * second
	// maxFrozen bounds how long values that change under one timestamp keep the clock from closing windows.
	maxFrozen = 30 * 60 * second
)

// step is an entry whose samples are decoded and have their final times.
type step struct {
	number       uint64
	clock, quiet int64
	limits       []int64
	source       int
	corrected    bool // clock may be an estimate
	hearsChanges bool // see input.hearChange
	heardChange  bool // input.hearChange has made a difference, which a replay would not repeat
	samples      []*column.Batch
	novelty      [][]novelty // of each sample
}

func (s *step) limit(source int) int64 {
	if source >= len(s.limits) || s.limits[source] == 0 {
		return never
	}
	return s.limits[source]
}

func timesOf(b *column.Batch) []int64 { return b.Cols[b.Schema.Time].I64[:b.Len] }

// input is the progress of one stream. Its watermark is the newest sample, or follows the clock while the stream is
// silent or only repeats samples. It does not pass a source of the stream that is disconnected or has a backlog.
type input struct {
	name    string
	low     int64 // the watermark
	before  int64 // low, before the current step
	newest  int64 // sample; it may lead the clock by engine.ClockTolerance
	heard   int64 // when the last one with a new timestamp arrived; see also hearChange
	lag     int64 // how old that was, unless it came with a backlog
	sources []int // that have brought some

	// These are not stored.
	changed   int64 // when another value under a known timestamp last arrived
	frozen    int64 // heard, before the first such value made a difference; 0 = none has since
	frozenLag int64 // lag, at that time
}

func (in *input) fields(f *wire.Fields) {
	f.String(&in.name)
	f.Int(&in.low, &in.newest, &in.heard, &in.lag)
	wire.List(f, &in.sources, math.MaxInt, "sources", func(source *int) { wire.Uint(f, source) })
}

func (in *input) advance(s *step) {
	in.before = in.low
	for i, b := range s.samples {
		news := in.heard == 0 || slices.Contains(s.novelty[i], newTime)
		if news && strings.EqualFold(b.Schema.Name, in.name) {
			in.note(s, slices.Max(timesOf(b)))
		}
	}
	if s.hearsChanges {
		in.hearChange(s)
	}
	low := min(in.newest, s.clock)
	if in.heard <= s.quiet {
		low = max(low, s.quiet-in.lag)
	}
	in.low = max(in.low, min(low, in.sourceLimit(s)))
}

// sourceLimit is the time up to which all sources of the stream have delivered.
func (in *input) sourceLimit(s *step) int64 {
	limit := int64(never)
	for source := range s.limits {
		if len(in.sources) == 0 || slices.Contains(in.sources, source) {
			limit = min(limit, s.limit(source))
		}
	}
	return limit
}

// unheld is the watermark that the stream would have without hearChange.
func (in *input) unheld(s *step) int64 {
	if in.frozen == 0 {
		return in.low
	}
	return min(s.quiet-in.frozenLag, in.sourceLimit(s))
}

// hearChange keeps the clock from closing windows while values change under one timestamp, as in a slow poll cycle.
// The channels of one message may come apart by a moment, which is not worth a checkpoint.
func (in *input) hearChange(s *step) {
	wouldBeIdle := in.heard <= s.quiet
	if !wouldBeIdle || in.changed <= max(s.quiet, in.heard+second) {
		return
	}
	if in.frozen == 0 {
		in.frozen = in.heard
		in.frozenLag = in.lag
	}
	if in.changed > in.frozen+maxFrozen {
		return
	}
	in.heard = in.changed
	in.lag = max(0, min(in.changed-in.newest, maxLag))
	s.heardChange = true
}

func (in *input) note(s *step, newest int64) {
	if newest > s.clock+engine.ClockTolerance { // as the engine corrects it
		newest = s.clock
	}
	if in.heard == 0 { // the first sample may be of any age
		in.low = 0
	}
	in.newest = max(in.newest, newest)
	in.heard = s.clock
	in.frozen = 0
	if backlog := s.limit(s.source) <= min(in.newest, s.clock-second); !backlog && !s.corrected {
		in.lag = max(0, min(s.clock-in.newest, maxLag))
	}
	if !slices.Contains(in.sources, s.source) {
		in.sources = append(in.sources, s.source)
	}
}
