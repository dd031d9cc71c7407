package importer

import (
	"fmt"

	"github.com/zeebo/xxh3"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/column/text"
	"signalbox/internal/civil"
	"signalbox/internal/wording"
)

// maxShift is how far the timestamps of one message may differ between two systems that each stamp it on arrival.
const maxShift = 2 * civil.Second

// shiftDetector finds readings of the files that history has with a slightly different timestamp. It must observe
// timestamps in ascending order.
type shiftDetector struct {
	schema *column.Schema
	filled []bool // the columns that the files have

	// Time is divided into periods of maxShift. recent holds the unmatched readings of the current period, and older
	// those of the period observed before it. Both are keyed by the hash of a reading's values.
	recent, older map[uint64]unmatched
	period        int64

	count int    // shifted readings found
	first int64  // the earliest time in any of the pairs found
	cells []byte // scratch buffer
}

// unmatched is a reading that, at its timestamp, is either only in history (stored) or only in the files.
type unmatched struct {
	time   int64
	stored bool
}

// observe looks for shifted readings among those of the timestamp that x has just compared.
func (s *shiftDetector) observe(x *deduplicator) {
	const inFiles, stored = 1, 2
	sides := map[uint64]int{} // by hash of the values: a bit mask of inFiles and stored
	time := int64(0)
	for side, readings := range [...][]reading{inFiles: x.readings, stored: x.stored} {
		for _, r := range readings {
			var values uint64
			time, values = s.split(r)
			sides[values] |= side
		}
	}

	if s.recent == nil || time/maxShift != s.period {
		s.period = time / maxShift
		s.older = s.recent
		s.recent = map[uint64]unmatched{}
	}

	for values, side := range sides {
		if side != inFiles|stored {
			s.pair(values, unmatched{time, side == stored})
		}
	}
}

// split returns the time of a reading, and a hash of its values in the other columns that the files have.
func (s *shiftDetector) split(x reading) (time int64, values uint64) {
	r := codec.NewReader(x.cells, "reading")
	s.cells = s.cells[:0]
	for i, f := range s.schema.Fields {
		if value := r.Value(f.Type); i == s.schema.Time {
			time = value.I
		} else if s.filled[i] {
			s.cells = codec.AppendValue(s.cells, f.Type, value)
		}
	}
	return time, xxh3.Hash(s.cells)
}

// pair counts x as shifted if the other side had the same values at most maxShift earlier. Otherwise it remembers x.
func (s *shiftDetector) pair(values uint64, x unmatched) {
	for _, period := range [...]map[uint64]unmatched{s.recent, s.older} {
		if other, found := period[values]; found && other.stored != x.stored && x.time-other.time <= maxShift {
			delete(period, values)
			if s.count == 0 || other.time < s.first {
				s.first = other.time
			}
			s.count++
			return
		}
	}
	s.recent[values] = x
}

// Shifted returns a warning about readings that probably count twice, or "" if there are none. Call Compare first.
func (m *Import) Shifted() string {
	if m.shifted.count == 0 {
		return ""
	}
	return fmt.Sprintf("%s may count twice: history has the same values within %d seconds, as when two systems date a "+
		"message on arrival. If so, end the files before %s", wording.Count(m.shifted.count, "reading"),
		maxShift/civil.Second, text.Timestamp(m.shifted.first))
}
