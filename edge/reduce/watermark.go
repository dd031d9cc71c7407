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
	clock, quiet int64   // Entry.Clock and Entry.Quiet, in µs
	limits       []int64 // Entry.Limits, in µs
	source       int
	corrected    bool // the times were provisional, so clock may be an estimate

	// mayHoldForChanges enables input.holdForChanges. heldForChanges is set if that has made a difference, which a
	// replay would not repeat.
	mayHoldForChanges bool
	heldForChanges    bool

	startedOver bool // the clock was set back, see machine.startOver

	samples []*column.Batch
	novelty [][]novelty // by batch and row of samples
}

// limit returns the event time up to which a source has been read, or never if it has caught up.
func (s *step) limit(source int) int64 {
	if source >= len(s.limits) || s.limits[source] == 0 {
		return never
	}
	return s.limits[source]
}

func timesOf(b *column.Batch) []int64 { return b.Cols[b.Schema.Time].I64[:b.Len] }

// input is the progress of one stream. Its watermark is the time of the newest sample, or follows the clock while the
// stream is silent or only repeats samples. It does not pass a source of the stream that is disconnected or has a
// backlog.
type input struct {
	name    string
	low     int64 // the watermark
	before  int64 // the watermark before the current step
	newest  int64 // the time of the newest sample, which may lead the clock by engine.ClockTolerance
	heard   int64 // when the last sample with a new timestamp arrived; holdForChanges also advances it
	lag     int64 // how old the newest sample was then, unless it came with a backlog
	sources []int // the sources that have delivered samples of the stream

	// These are for holdForChanges, and are not stored.
	changed   int64 // when a different value under a known timestamp last arrived
	frozen    int64 // the value of heard before such values began to hold the watermark, or 0 if they do not
	frozenLag int64 // the value of lag at that time
}

func (in *input) fields(f *wire.Fields) {
	f.String(&in.name)
	f.Int(&in.low, &in.newest, &in.heard, &in.lag)
	wire.List(f, &in.sources, math.MaxInt, "sources", func(source *int) { wire.Uint(f, source) })
}

// advance moves the watermark for a step.
func (in *input) advance(s *step) {
	in.before = in.low
	for i, b := range s.samples {
		news := in.heard == 0 || slices.Contains(s.novelty[i], newTime)
		if news && strings.EqualFold(b.Schema.Name, in.name) {
			in.note(s, slices.Max(timesOf(b)))
		}
	}
	if s.mayHoldForChanges {
		in.holdForChanges(s)
	}

	low := min(in.newest, s.clock)
	// An idle stream follows the clock, behind it by the usual lag of its samples.
	if in.heard <= s.quiet {
		low = max(low, s.quiet-in.lag)
	}
	in.low = max(in.low, min(low, in.sourceLimit(s)))
}

// sourceLimit returns the time up to which all sources of the stream have delivered. If the stream has had no sample,
// all sources count.
func (in *input) sourceLimit(s *step) int64 {
	limit := int64(never)
	for source := range s.limits {
		if len(in.sources) == 0 || slices.Contains(in.sources, source) {
			limit = min(limit, s.limit(source))
		}
	}
	return limit
}

// unheld returns the watermark that the stream would have without holdForChanges.
func (in *input) unheld(s *step) int64 {
	if in.frozen == 0 {
		return in.low
	}
	return min(s.quiet-in.frozenLag, in.sourceLimit(s))
}

// holdForChanges keeps the clock from closing windows while values change under one timestamp. For example, a gateway
// stamps a whole poll cycle with the time of its start, and takes minutes to send it. The stream has no new timestamp
// in that time, so it would count as idle, and the rest of the cycle would be late.
//
// holdForChanges therefore treats the last change like a new sample, for at most maxFrozen. Changes within a second are
// ignored: the channels of one message may arrive a moment apart, which is not worth a checkpoint.
func (in *input) holdForChanges(s *step) {
	wouldBeIdle := in.heard <= s.quiet
	stillChanging := in.changed > max(s.quiet, in.heard+second)
	if !wouldBeIdle || !stillChanging {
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
	s.heldForChanges = true
}

// note records that a step has brought the stream a new timestamp. newest is the latest time in its batch.
func (in *input) note(s *step, newest int64) {
	if newest > s.clock+engine.ClockTolerance { // the engine corrects such a time in the same way
		newest = s.clock
	}
	if in.heard == 0 { // the first sample may be of any age
		in.low = 0
	}

	in.newest = max(in.newest, newest)
	in.heard = s.clock
	in.frozen = 0

	// The age of a sample tells the usual lag only if the sample came live, and the clock is no estimate.
	if backlog := s.limit(s.source) <= min(in.newest, s.clock-second); !backlog && !s.corrected {
		in.lag = max(0, min(s.clock-in.newest, maxLag))
	}
	if !slices.Contains(in.sources, s.source) {
		in.sources = append(in.sources, s.source)
	}
}
