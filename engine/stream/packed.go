package stream

import (
	"bytes"

	"signalbox/engine/agg"
	"signalbox/engine/codec"
	"signalbox/engine/pack"
)

// A window that was emitted but may still be revised (allowed_lateness) is kept
// packed: which groups it has, and their states without gaps, column by column
// (see package pack). The keys stay in the table that all windows share. A late
// row unpacks its pane, and the pane is packed again once the revision went out.

// packClosed packs the panes whose last window ends at or before end.
func (s *paneStore) packClosed(end int64) {
	if !s.unsettled {
		return
	}
	s.unsettled = false
	for _, pn := range s.panes {
		if pn.span == nullSpan || s.lastEnd(pn) > end {
			return
		}
		if pn.packed == nil {
			s.pack(pn)
		}
	}
}

// enforce gives up the oldest packed panes while they exceed a budget. It returns
// how many, and the end of the last window that lacks one.
func (s *paneStore) enforce(budget int64) (panes int, end int64) {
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

func (s *paneStore) pack(pn *pane) {
	accs := pn.accs
	// Collected values are laid out in order of arrival, but group by group after a restore. A copy makes both the same.
	level := s.keys.p.opt.Current
	if reorder := s.keys.collects && (level == nil || *level >= 3); reorder || pn.n != pn.size {
		accs = s.calls.newAccs()
		growAccs(accs, pn.n)
		if copyRuns(pn.has, func(dense, g, n int) error { return copyAccs(accs, dense, pn.accs, g, n) }) != nil {
			return // it stays as it is: nothing was lost
		}
	}
	packed, old := packGroups(s.calls, pn.has, pn.revs, accs, pn.n), *pn
	*pn = pane{span: old.span, n: old.n, packed: packed, bounds: s.calls.bounds(accs)}
	s.closedBytes += packedBytes(pn)
	s.reuse(&old)
	if s.current == pn { // the next row for it must unpack it
		s.current = nil
	}
}

// packGroups writes a set of groups and the states of those n groups; revs, if
// any, are those of all groups.
func packGroups(k *calls, has []uint64, revs []uint32, accs []agg.Accumulator, n int) []byte {
	b := pack.AppendSet(nil, has)
	b = pack.AppendBools(b, []bool{len(revs) > 0})
	if len(revs) > 0 {
		list := make([]int64, 0, n)
		eachBit(has, func(g int32) { list = append(list, int64(revs[g])) })
		b = pack.AppendInts(b, list)
	}
	b = pack.AppendFloats(b, k.bounds(accs))
	for _, a := range accs {
		b = a.Encode(b, n)
	}
	return bytes.Clone(b)
}

// packedPane is the memory of a packed pane beside its bytes.
const packedPane = 256

func packedBytes(pn *pane) int64 { return int64(len(pn.packed)) + packedPane }

// unpack makes a packed pane writable again.
func (s *paneStore) unpack(pn *pane) {
	if pn.packed != nil {
		s.unsettled = true
		s.closedBytes -= packedBytes(pn)
		*pn = *s.unpacked(pn)
	}
}

func (s *paneStore) unpackAll(panes []*pane) {
	for _, pn := range panes {
		s.unpack(pn)
	}
}

// unpacked returns a writable copy of a packed pane.
func (s *paneStore) unpacked(pn *pane) *pane {
	out := &pane{span: pn.span, n: pn.n, accs: s.calls.newAccs()}
	s.reserve(out)
	h, r := unpackHead(pn.packed, out.has, pn.n, len(s.calls.admission.guards))
	if h.revs != nil {
		out.revs = h.revisions(out.has, out.size)
	}
	dense := s.calls.newAccs()
	for _, a := range dense {
		a.Decode(r, pn.n)
	}
	err := r.End()
	if err == nil {
		err = copyRuns(out.has, func(at, g, n int) error { return copyAccs(out.accs, g, dense, at, n) })
	}
	if err != nil { // the bytes were made by pack or verified by a checksum
		panic("stream: packed window: " + err.Error())
	}
	return out
}

// packedGroups returns the groups of a packed pane, valid until the next call.
func (s *paneStore) packedGroups(pn *pane) []uint64 {
	s.set = grown(s.set[:0], (s.keys.table.Len()+63)/64)
	if _, _, err := pack.Set(pn.packed, s.set); err != nil {
		panic("stream: packed window: " + err.Error())
	}
	return s.set
}

// packedHead is what comes before the states of a packed pane.
type packedHead struct {
	revs   []int64   // of its groups, nil when there are none
	bounds []float64 // per call that can fail
}

// revisions spreads the revisions over n groups.
func (h *packedHead) revisions(has []uint64, n int) []uint32 {
	if h.revs == nil {
		return nil
	}
	out, k := make([]uint32, n), 0
	eachBit(has, func(g int32) { out[g] = uint32(h.revs[k]); k++ })
	return out
}

// unpackHead reads the set of groups and the head; what is left to read are the states.
func unpackHead(packed []byte, has []uint64, n, guards int) (packedHead, *codec.Reader) {
	h, r := packedHead{bounds: make([]float64, guards)}, codec.NewReader(packed, "packed window")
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

// copyRuns calls f for each run of groups in a set, with the number of groups before it.
func copyRuns(has []uint64, f func(dense, g, n int) error) error {
	dense, from, to := 0, 0, 0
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

func copyAccs(dst []agg.Accumulator, at int, src []agg.Accumulator, from, n int) error {
	for i, a := range dst {
		if err := agg.CopyGroups(a, at, src[i], from, n); err != nil {
			return err
		}
	}
	return nil
}
