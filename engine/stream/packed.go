package stream

import (
	"bytes"
	"slices"

	"signalbox/engine/agg"
	"signalbox/engine/column/codec"
	"signalbox/engine/column/pack"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
)

// A window that was emitted but may still be revised (allowed_lateness) is kept packed. A packed pane holds the set of
// its groups, and their accumulators without gaps, encoded column by column (see package pack). The keys stay in the
// table that all panes share. Late rows either go to the pane's patch (see patch.go), or unpack it until the revision
// has been emitted.

// packClosed packs the panes whose last window ends at or before end.
func (s *paneStore) packClosed(end int64) {
	if !s.mayPack {
		return
	}

	s.mayPack = false
	for _, pn := range s.active {
		if pn.span == nullSpan || s.lastEnd(pn) > end {
			break
		}
		if pn.packed == nil {
			s.pack(pn)
		}
	}
	s.active = slices.DeleteFunc(s.active, (*pane).settled)
}

// evictOverBudget removes the oldest packed panes until the rest fit into a budget of bytes. It returns how many it has
// removed, and the end of the last window that has lost a pane.
func (s *paneStore) evictOverBudget(budget int64) (panes int, end int64) {
	end = noMark
	left := s.closedBytes
	for left > budget && panes < len(s.panes) && s.panes[panes].packed != nil {
		left -= packedBytes(s.panes[panes])
		end = max(end, s.lastEnd(s.panes[panes]))
		panes++
	}

	if panes > 0 {
		s.remove(0, panes)
		s.sweepKeys()
	}
	return panes, end
}

// pack replaces the accumulators of a pane by their encoding. It discards the record of changes, so those must have
// been emitted.
func (s *paneStore) pack(pn *pane) {
	accs := pn.accs
	// Copy the groups to close the gaps between them. Collected values need the copy even without gaps: they are laid
	// out in order of arrival, but group by group after a restore, and the copy makes both the same.
	reorder := s.keys.collects && s.keys.p.features().Has(feature.RestoreInvariance)
	if reorder || pn.n != pn.size {
		accs = s.calls.newAccs()
		growAccs(accs, pn.n)
		if copyRuns(pn.has, func(dense, g, n int) error { return copyAccs(accs, dense, pn.accs, g, n) }) != nil {
			return // the pane stays unpacked, and nothing is lost
		}
	}

	var revs []uint32
	if len(pn.revs) > 0 {
		revs = make([]uint32, 0, pn.n)
		eachBit(pn.has, func(g int32) { revs = append(revs, pn.revs[g]) })
	}

	s.keys.p.work.GroupsPacked += int64(pn.n)
	packed := packGroups(s.calls, pn.has, revs, accs, pn.n)
	old := *pn
	*pn = pane{span: old.span, n: old.n, packed: packed, bounds: s.calls.bounds(accs)}
	s.closedBytes += packedBytes(pn)
	s.reuse(&old)
}

// packGroups encodes n groups: their set has, their revisions unless revs is nil, the bounds of the guarded calls, and
// the accumulators. revs and accs must have no gaps.
func packGroups[R uint32 | int64](k *calls, has []uint64, revs []R, accs []agg.Accumulator, n int) []byte {
	b := pack.AppendSet(nil, has)
	b = pack.AppendBools(b, []bool{revs != nil})
	if revs != nil {
		b = pack.AppendInts(b, lists.Map(revs, func(r R) int64 { return int64(r) }))
	}
	b = pack.AppendFloats(b, k.bounds(accs))
	for _, a := range accs {
		b = a.Encode(b, n)
	}
	return bytes.Clone(b)
}

// packedPaneOverhead is the memory of a packed pane apart from its encoded bytes.
const packedPaneOverhead = 256

func packedBytes(pn *pane) int64 { return int64(len(pn.packed)+len(pn.patch)) + packedPaneOverhead }

// unpack makes a packed pane writable again.
func (s *paneStore) unpack(pn *pane) {
	if pn.packed != nil {
		s.mayPack = true
		s.closedBytes -= packedBytes(pn)
		*pn = *s.unpacked(pn)
		s.activate(pn)
	}
}

func (s *paneStore) unpackAll(panes []*pane) {
	for _, pn := range panes {
		s.unpack(pn)
	}
}

// unpacked returns a writable copy of a packed pane.
func (s *paneStore) unpacked(pn *pane) *pane {
	out := &pane{span: pn.span, n: pn.n, accs: s.calls.newAccs(), listed: pn.listed, sel: pn.sel, gids: pn.gids}
	s.reserve(out)
	copy(out.has, s.packedGroups(pn))
	copy(out.touched, pn.touched)
	copy(out.fresh, pn.fresh)
	s.extract(pn, out.has, out)
	return out
}

// packedGroups returns the groups of a packed pane, including its patch. The result is valid until the next call.
func (s *paneStore) packedGroups(pn *pane) []uint64 {
	s.set = s.setOf(pn.packed, s.set)
	if pn.patch != nil {
		s.patched = s.setOf(pn.patch, s.patched)
		s.set = orWords(s.set, s.patched)
	}
	return s.set
}

// packedHead is the part of a packed pane between the set of groups and the accumulators.
type packedHead struct {
	revs   []int64   // the revision of each group; nil if they are not stored
	bounds []float64 // one for each guarded call
}

// unpackHead decodes the set of n groups into has, and then the head. The reader that it returns is positioned at the
// accumulators.
func unpackHead(packed []byte, has []uint64, n, guards int) (packedHead, *codec.Reader) {
	h := packedHead{bounds: make([]float64, guards)}
	r := codec.NewReader(packed, "packed window")
	r.Unpack(func(b []byte) ([]byte, error) {
		k, rest, err := pack.Set(b, has)
		if err == nil && k != n {
			err = pack.ErrCorrupt
		}
		return rest, err
	})

	var with [1]bool
	r.Unpack(func(b []byte) ([]byte, error) { return pack.Bools(b, with[:]) })
	if with[0] && r.Err() == nil {
		h.revs = make([]int64, n)
		r.Unpack(func(b []byte) ([]byte, error) { return pack.Ints(b, h.revs) })
	}
	r.Unpack(func(b []byte) ([]byte, error) { return pack.Floats(b, h.bounds) })
	return h, r
}

// copyRuns calls f for each run of consecutive groups in a set. The run has n groups from g on, and dense groups of the
// set come before it. It stops at the first error.
func copyRuns(has []uint64, f func(dense, g, n int) error) error {
	dense := 0
	from := 0
	to := 0
	var err error

	run := func() {
		if to > from && err == nil {
			err = f(dense, from, to-from)
			dense += to - from
		}
	}
	eachBit(has, func(g int32) {
		if int(g) != to {
			run()
			from = int(g)
		}
		to = int(g) + 1
	})
	run()
	return err
}

// copyAccs copies n groups of every accumulator, from group from of src to group at of dst.
func copyAccs(dst []agg.Accumulator, at int, src []agg.Accumulator, from, n int) error {
	for i, a := range dst {
		if err := agg.CopyGroups(a, at, src[i], from, n); err != nil {
			return err
		}
	}
	return nil
}
