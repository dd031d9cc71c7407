package history

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"signalbox/internal/errcode"
)

// Gap is a range of log entries: those with an index greater than After, up to and including UpTo. Despite its name,
// the entries need not be missing.
type Gap struct{ After, UpTo uint64 }

func (g Gap) String() string { return fmt.Sprintf("log entries %d to %d", g.After+1, g.UpTo) }

func (g Gap) holds(index uint64) bool { return g.After < index && index <= g.UpTo }
func (g Gap) overlaps(o Gap) bool     { return g.After < o.UpTo && o.After < g.UpTo }
func (g Gap) contains(o Gap) bool     { return g.After <= o.After && o.UpTo <= g.UpTo }

// covers returns the entries that the block accounts for. These include Raft's own entries directly before the block,
// which are not stored.
func (h *head) covers() Gap { return Gap{h.after, h.last} }

func holds(ranges []Gap, index uint64) bool {
	return slices.ContainsFunc(ranges, func(g Gap) bool { return g.holds(index) })
}

// extend appends g to sorted ranges, or merges it into the last one. g must begin no earlier than the others.
func extend(ranges []Gap, g Gap) []Gap {
	if n := len(ranges); n > 0 && g.After <= ranges[n-1].UpTo {
		ranges[n-1].UpTo = max(ranges[n-1].UpTo, g.UpTo)
		return ranges
	}
	return append(ranges, g)
}

// uncovered lists the entries up to last that are neither in ranges nor absent. It reorders ranges.
func uncovered(ranges []Gap, absent absences, last uint64) (out []Gap) {
	for _, a := range absent {
		ranges = append(ranges, a.Gap)
	}
	slices.SortFunc(ranges, func(a, b Gap) int { return cmp.Compare(a.After, b.After) })

	at := uint64(0)
	for _, g := range append(ranges, Gap{last, last}) {
		if g.After > at {
			out = append(out, Gap{at, g.After})
		}
		at = max(at, g.UpTo)
	}
	return out
}

// hole is a range of entries that this node should have but lacks, and that a peer may still supply.
type hole struct {
	Gap
	// arrived is the log time of the next entry that this node has, or math.MaxInt64 if there is none yet.
	arrived int64
}

func (h hole) err() error {
	return errcode.Errorf(errcode.Unavailable,
		"history is incomplete on this node: %s are being repaired; try again, or use another node", h.Gap)
}

// gaps returns the ranges of the view's holes.
func (v *View) gaps() (out []Gap) {
	for _, h := range v.holes {
		out = append(out, h.Gap)
	}
	return out
}

// Gaps returns the holes, which are the missing entries that other nodes may have.
func (s *Store) Gaps() []Gap { return s.View().gaps() }

// Whole returns an errcode.Unavailable error while the view has a hole that other nodes may still fill.
func (v *View) Whole() error {
	if len(v.holes) > 0 {
		return v.holes[0].err()
	}
	return nil
}

// Horizon returns the newest event time (µs) of a stream that was dropped, lost or never recorded. truncated is false
// if history has every reading of the stream. Where event times are unknown or lie in the future, it uses the latest
// time that the engine accepted at their arrival. Holes do not count: see Whole.
func (v *View) Horizon(stream, timeColumn string) (newest int64, truncated bool) {
	note := func(t int64) {
		if !truncated || t > newest {
			newest = t
			truncated = true
		}
	}
	noteAll := func(list []horizon) {
		for _, h := range list {
			switch {
			case !strings.EqualFold(h.stream, stream):
			case strings.EqualFold(h.column, timeColumn) && h.newest != math.MinInt64:
				note(h.newest)
			default:
				note(latestEvent(h.arrived))
			}
		}
	}

	for _, a := range v.absent {
		if a.unknown != 0 {
			note(latestEvent(a.unknown))
		}
		noteAll(a.streams)
	}
	for x := range v.blocks() {
		noteAll(x.head.expired)
	}
	return newest, truncated
}

// Counts holds counters of events since the store was opened.
type Counts struct {
	Corrupt  uint64 // blocks or files found damaged
	Repaired uint64 // blocks copied from peers
	Scrubbed uint64 // bytes checked in the background
}

// Health is the coverage of a store, for status and metrics.
type Health struct {
	Counts
	Ranges []Gap // entries that are held on disk or in memory
	Holes  []Gap
	Lost   Lost
	Bytes  int64

	// Stalled is the reason why nothing is written, or nil if the disk works.
	Stalled error
	// Unwritten counts the readings that wait in memory while the store is stalled.
	Unwritten int
}

// Health returns the current state of the store. Its cost is proportional to the number of files.
func (s *Store) Health() Health {
	s.mu.Lock()
	defer s.mu.Unlock()

	v := s.view()
	h := Health{Counts: s.counts, Holes: v.gaps(), Lost: s.manifest.lost, Stalled: s.stalled}
	h.Ranges = uncovered(v.gaps(), v.absent, s.last)
	for _, seg := range s.segments {
		h.Bytes += seg.size
	}
	if s.stalled != nil {
		h.Unwritten = s.pendingReadings()
	}
	return h
}
