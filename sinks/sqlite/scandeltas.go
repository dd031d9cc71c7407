package sqlite

import (
	"slices"
)

// This file is the part of a scan (see scan.go) that finds the rows which newer changes hide. It ignores the filters of
// the reader, because a revision that fails them still hides an older one that passes.

// overlay describes the changes in deltas that may hide rows.
type overlay struct {
	keys *keySet
	// places has, for each delta, the sorted places of its changes that are in keys.
	places [][]int64
	// lastMove is the rank of the newest delta that moves rows, or 0.
	lastMove int
}

// loadOverlay reads the keys of those changes that may replace a row within the span of the scan. Usually these are only
// the few that arrived late, because new rows are later than all that were stored before them.
func (s *scan) loadOverlay() error {
	t := s.table
	older := nowhere // the span of the partitions and of the deltas so far
	if n := len(t.partitions); n > 0 {
		older = span{t.partitions[0].oldest, t.partitions[n-1].newest}
	}

	type change struct {
		key  identity
		rank int
	}
	var changes []change
	s.overlay.places = make([][]int64, len(t.deltas))
	for i, d := range t.deltas {
		reach := older.intersect(s.span)
		older = older.hull(d.span)
		if reach.isEmpty() || !(d.moves || d.overlaps(reach)) {
			continue
		}

		err := s.eachKey(d, reach, func(key identity, place int64) {
			changes = append(changes, change{key, i + 1})
			s.overlay.places[i] = append(s.overlay.places[i], place)
		})
		if err != nil {
			return err
		}
		slices.Sort(s.overlay.places[i])
		if d.moves {
			s.overlay.lastMove = i + 1
		}
	}

	s.overlay.keys = newKeySet(len(changes))
	for _, c := range changes {
		s.overlay.keys.add(c.key, c.rank)
	}
	return nil
}

// eachKey passes to use those changes of a delta that may replace a row within reach.
func (s *scan) eachKey(changes delta, reach span, use func(key identity, place int64)) error {
	d, err := s.directory(changes.partition)
	if err != nil {
		return err
	}

	for _, k := range d.chunks {
		rows, err := s.readChunk(d, k, s.marks(append(s.table.placePositions(d.span), idHigh, idLow)...))
		if err != nil {
			return err
		}

		places := s.table.places(rows)
		for i, place := range places {
			if reach.holds(place) || (changes.moves && s.table.mayMoveFrom(span{place, place})) {
				use(s.table.identify(rows, places, int32(i)), place)
			}
		}
	}
	return s.checkInterrupt()
}

// meetsNewerChange reports whether a newer delta has a change within the span of a partition or a delta.
func (s *scan) meetsNewerChange(src *source) bool {
	return slices.ContainsFunc(s.overlay.places[src.rank:], func(places []int64) bool {
		first, _ := slices.BinarySearch(places, src.oldest)
		return first < len(places) && places[first] <= src.newest
	})
}

// mayBeHidden reports whether a newer delta may hide rows of a partition or a delta.
func (s *scan) mayBeHidden(src *source) bool {
	return s.meetsNewerChange(src) || (src.rank < s.overlay.lastMove && s.table.mayMoveFrom(src.span))
}

// mayTie reports whether another source may have rows with the same place as those of src. Below feature level 10,
// plain rows never share a place with a partition.
func (s *scan) mayTie(src *source) bool {
	if s.otherTime != 0 || (src.rank == 0 && s.table.sharesPlace(src.partition)) {
		return true
	}
	meetsOlder := src.rank > 0 && len(s.overlay.places[src.rank-1]) > 0
	return meetsOlder || s.meetsNewerChange(src) || (s.readsPlain && s.table.columnar)
}
