package session

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"signalbox/edge/wire"
	"signalbox/engine/column"
)

// MaxStreams bounds the streams whose frontiers are kept. Further streams certify nothing, see Frontiers.Beyond.
const MaxStreams = wire.MaxStreams

// Frontiers keeps the newest event time of each stream. From those, the agent certifies up to which time it has sent
// everything (see wire.Frontier). Times are ns.
type Frontiers struct {
	list []frontier // sorted by stream

	// Beyond is the first stream that exceeded MaxStreams, or "".
	Beyond string
}

type frontier struct {
	stream string
	newest int64 // event time
	heard  int64 // when its last reading arrived, by the same clock as Silence.Since
	delays delays
}

// Note records that readings of a stream have arrived. newest is their latest event time, which must not be later than
// their receive time.
func (f *Frontiers) Note(stream string, newest, arrived int64) {
	i, found := f.find(stream)
	switch {
	case found:
		f.list[i].newest = max(f.list[i].newest, newest)
		f.list[i].heard = max(f.list[i].heard, arrived)
	case len(f.list) < MaxStreams:
		f.list = slices.Insert(f.list, i, frontier{stream: stream, newest: newest, heard: arrived})
	case f.Beyond == "":
		f.Beyond = stream
	}
}

// NoteDelays records how old the readings of a stream were at their receive time. Call it before Note, and not for a
// backlog.
func (f *Frontiers) NoteDelays(stream string, times []int64, received int64) {
	if i, found := f.find(stream); found {
		f.list[i].delays.note(times, f.list[i].newest, received)
	}
}

func (f *Frontiers) find(stream string) (i int, found bool) {
	i = sort.Search(len(f.list), func(i int) bool { return f.list[i].stream >= stream })
	return i, i < len(f.list) && f.list[i].stream == stream
}

// Rewind sets the newest event time of every stream back.
func (f *Frontiers) Rewind(to int64) {
	for i := range f.list {
		f.list[i].newest = to
	}
}

// Silence defines which streams are quiet. With the zero value, none is.
type Silence struct {
	// Since is an arrival time. A stream is quiet if it has had no reading after it. The readings that have arrived
	// since then must already have been passed to Note.
	Since int64
	// Clock is the event time up to which quiet streams are certified at least.
	Clock int64
	// Now is the event time at which the silence was observed.
	Now int64
}

// Certify returns the frontiers that hold once everything sent so far has arrived. If some is true, unsent is the
// oldest event time that is in no batch yet, and no low-water mark passes it.
//
// A quiet stream advances without readings: to s.Clock, or to the newest reading of the slowest stream that is not
// quiet, whichever is later. If its readings usually come late, it trails s.Now by at least their delay. others is the
// low-water mark of every stream that is not in the list, or 0 if there is none.
func (f *Frontiers) Certify(unsent int64, some bool, s Silence) (list []wire.Frontier, others int64) {
	// quiet is the event time to which the quiet streams advance.
	quiet := s.Clock
	if s.Clock != 0 {
		slowest := int64(math.MaxInt64)
		for _, x := range f.list {
			if x.heard > s.Since {
				slowest = min(slowest, x.newest)
			}
		}
		if slowest != math.MaxInt64 {
			quiet = max(quiet, slowest)
		}
	}

	if !some {
		unsent = math.MaxInt64
	}

	list = make([]wire.Frontier, len(f.list))
	for i, x := range f.list {
		low := x.newest
		if s.Clock != 0 && x.heard <= s.Since {
			if delay := x.delays.usual(); delay > 0 {
				low = max(low, min(s.Clock, s.Now-delay-delayMargin))
			} else {
				low = max(low, quiet)
			}
		}
		list[i] = wire.Frontier{Stream: x.stream, MaxTime: x.newest, LowWater: min(low, unsent)}
	}

	if f.Beyond == "" {
		others = min(quiet, unsent)
	}
	return list, others
}

// FitBatch returns the frontiers that a batch carries: all of them if they fit, and otherwise those of its own streams.
// The core thus learns of each stream with its first readings.
func FitBatch(list []wire.Frontier, readings []*column.Batch) []wire.Frontier {
	if len(list) <= wire.MaxFrontiers {
		return list
	}

	own := map[string]bool{}
	for _, b := range readings {
		own[b.Schema.Name] = true
	}
	list = slices.DeleteFunc(list, func(f wire.Frontier) bool { return !own[f.Stream] })
	return list[:min(len(list), wire.MaxFrontiers)]
}

// FitHeartbeat returns the frontiers that a heartbeat carries, and the low-water mark of the streams that it does not
// name. If not all fit, it names the slowest, so that they do not hold that mark back.
func FitHeartbeat(list []wire.Frontier, others int64) ([]wire.Frontier, int64) {
	if len(list) <= wire.MaxFrontiers {
		return list, others
	}

	slices.SortStableFunc(list, func(a, b wire.Frontier) int { return cmp.Compare(a.LowWater, b.LowWater) })
	return list[:wire.MaxFrontiers], min(others, list[wire.MaxFrontiers].LowWater)
}
