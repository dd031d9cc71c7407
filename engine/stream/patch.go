package stream

import (
	"math/bits"
	"slices"

	"signalbox/engine/agg"
	"signalbox/engine/column/pack"
	"signalbox/engine/plan/window"
	"signalbox/internal/feature"
)

// Late rows for a few groups do not unpack a pane. The new state of those groups goes into the pane's patch, which has
// the same format as the packed pane and takes precedence over it. Both are read through an excerpt: a temporary pane
// with accumulators only for the groups of the patch and those that are wanted.

// groupsPerPatched limits a patch to one in this many groups of its pane. Beyond that, the pane is unpacked and later
// packed as a whole.
const groupsPerPatched = 8

// slot returns the index of a group in the accumulators of a pane. It differs from g only in an excerpt.
func (pn *pane) slot(g int32) int32 {
	if pn.excerpted == nil {
		return g
	}
	return rank(pn.excerpted, g)
}

// rank counts the members of a set below g.
func rank(set []uint64, g int32) int32 {
	return int32(countBits(set[:g>>6]) + bits.OnesCount64(set[g>>6]&(1<<(g&63)-1)))
}

func countBits(set []uint64) (n int) {
	for _, word := range set {
		n += bits.OnesCount64(word)
	}
	return n
}

// intersection returns a new set of the length of a.
func intersection(a, b []uint64) []uint64 {
	out := make([]uint64, len(a))
	for i := range min(len(a), len(b)) {
		out[i] = a[i] & b[i]
	}
	return out
}

// withBit adds g to a set, which it grows as needed.
func withBit(set []uint64, g int32) []uint64 {
	set = grown(set, int(g>>6)+1)
	set[g>>6] |= 1 << (g & 63)
	return set
}

// setOf decodes the groups of a packed pane or patch into buf.
func (s *paneStore) setOf(packed []byte, buf []uint64) []uint64 {
	buf = grown(buf[:0], (s.keys.table.Len()+63)/64)
	if packed != nil {
		_, _, err := pack.Set(packed, buf)
		mustUnpack(err)
	}
	return buf
}

// mustUnpack panics on an error: packed bytes were made by packGroups or verified by a checksum.
func mustUnpack(err error) {
	if err != nil {
		panic("stream: packed window: " + err.Error())
	}
}

// fitsPatch reports whether the patch of a pane would stay within its limit if it also had these groups.
func (s *paneStore) fitsPatch(pn *pane, groups []uint64) bool {
	s.patched = orWords(s.setOf(pn.patch, s.patched), groups)
	return countBits(s.patched)*groupsPerPatched <= pn.n
}

// excerpt decodes the groups of a packed pane's patch, and the given groups. Groups that the pane lacks are empty.
func (s *paneStore) excerpt(pn *pane, groups []uint64) *pane {
	x := &pane{span: pn.span, has: slices.Clone(s.packedGroups(pn)), size: s.keys.table.Len(), fresh: pn.fresh,
		excerpted: orWords(s.setOf(pn.patch, nil), groups), accs: s.calls.newAccs()}
	x.n = countBits(x.excerpted)
	growAccs(x.accs, x.n)
	if s.countsRevisions {
		x.revs = make([]uint32, x.n)
	}
	s.extract(pn, x.excerpted, x)
	return x
}

// extract copies some groups of a packed pane to another pane. It decodes the patch and the packed pane only if they
// have a group that is still needed, and the patch comes first.
func (s *paneStore) extract(from *pane, groups []uint64, to *pane) {
	left := slices.Clone(groups)
	for _, part := range [][]byte{from.patch, from.packed} {
		s.set = s.setOf(part, s.set)
		has, found := s.set, intersection(s.set, left)
		if !anyBit(found) {
			continue
		}
		withoutWords(left, found)

		size := countBits(has)
		head, r := unpackHead(part, has, size, len(s.calls.admission.guards))
		dense := s.calls.newAccs()
		for _, a := range dense {
			a.Decode(r, size)
		}
		mustUnpack(r.End())

		source := ranker{set: has}
		target := ranker{set: to.excerpted}
		mustUnpack(copyRuns(found, func(_, g, n int) error {
			src := source.of(g)
			dst := target.of(g)
			for i := 0; i < n && head.revs != nil && to.revs != nil; i++ {
				to.revs[dst+i] = uint32(head.revs[src+i])
			}
			return copyAccs(to.accs, dst, dense, src, n)
		}))
	}
}

// ranker computes rank for groups in ascending order, in linear time overall. A nil set stands for all groups.
type ranker struct {
	set []uint64
	// before is the number of members in set[:word].
	word, before int
}

func (r *ranker) of(g int) int {
	if r.set == nil {
		return g
	}
	r.before += countBits(r.set[r.word : g>>6])
	r.word = g >> 6
	return r.before + int(rank(r.set[r.word:], int32(g&63)))
}

// storePatch packs the excerpt x as the new patch of pn.
func (s *paneStore) storePatch(pn, x *pane) {
	s.closedBytes -= packedBytes(pn)
	pn.patch = packGroups(s.calls, x.excerpted, x.revs, x.accs, x.n)
	s.closedBytes += packedBytes(pn)
	s.keys.p.work.GroupsPacked += int64(x.n)
	pn.patchBounds = s.calls.bounds(x.accs)
}

// bound returns agg.Guarded.Bound of a packed pane for the k-th guarded call.
func (pn *pane) bound(k int) float64 {
	if pn.patch == nil {
		return pn.bounds[k]
	}
	return max(pn.bounds[k], pn.patchBounds[k])
}

// patch tries to add the listed rows of a packed pane to its patch, and then empties the lists. If it returns false,
// nothing has changed, and the caller must unpack the pane.
func (o *paneOp) patch(c *chunk, pn *pane) bool {
	s := &o.panes
	if !o.p.features().Has(feature.IncrementalUpdates) || !s.tracksChanges || o.needsWholeWindows {
		return false
	}
	// A row that is in several panes must fit into the sums of all or of none, which a single patch cannot check.
	severalPanes := s.assigned && !s.onePane()
	if severalPanes && len(o.guard.peaks) > 0 {
		return false
	}

	o.mask = o.mask[:0]
	for _, g := range pn.gids {
		o.mask = withBit(o.mask, g)
	}
	// When many devices return at once, unpacking once costs less than rewriting the patch for each of them. So
	// groupsPerPatched also serves as a plain limit on the number of changed groups that wait to be emitted.
	if !s.fitsPatch(pn, o.mask) || countBits(pn.touched) >= groupsPerPatched {
		return false
	}

	x := s.excerpt(pn, o.mask)
	slots := make([]int32, len(pn.gids))
	for i, g := range pn.gids {
		slots[i] = x.slot(g)
	}
	if !o.guard.safePatch(pn, x, slots) {
		return false
	}

	s.activate(pn)
	s.reserveChanges(pn)
	// A packed pane has no set of groups, but addGroups needs one.
	pn.has = x.has
	o.noteChanges(pn, pn.gids)
	pn.has = nil

	o.calls.add(&o.ctx, x.accs, slots, pn.sel, notAdded)
	s.storePatch(pn, x)
	for k := range o.guard.peaks {
		o.guard.peaks[k] = max(o.guard.peaks[k], pn.bound(k))
	}

	o.remember(c, pn)
	pn.sel = nil
	pn.gids = nil
	pn.listed = false
	return true
}

// safePatch reports whether the listed rows of a packed pane are certain to fit. They go to the given slots of its
// excerpt x. It uses only exact bounds, so that a restored replica decides alike.
func (a *paneGuard) safePatch(pn, x *pane, slots []int32) bool {
	near := []*pane{pn}
	if a.shared {
		near = a.within(window.Span{Start: pn.span.Start - a.Size + a.Slide, End: pn.span.Start + a.Size})
	}

	for k, i := range a.calls.admission.guards {
		_, sum := a.calls.announce(x.accs, i, slots, pn.sel)
		for _, other := range near {
			if other.packed != nil {
				sum += other.bound(k)
				continue
			}
			a.reserve(other)
			sum += a.calls.guard(other.accs, i).Peak(pn.gids)
		}
		if sum >= agg.Full {
			return false
		}
	}
	return true
}

// readable returns the panes of a window in a form from which the given rows can be emitted. The result is valid until
// the next call. Call keepRevisions after emitting.
func (s *paneStore) readable(panes []*pane, rows []uint64) []*pane {
	s.read = s.read[:0]
	for _, pn := range panes {
		switch {
		case pn.packed == nil:
		case s.keys.p.features().Has(feature.IncrementalUpdates) && s.fitsPatch(pn, rows):
			pn = s.cachedExcerpt(pn, rows)
		case len(panes) == 1 && !s.countsRevisions:
			// Emitting changes nothing in the pane, so read a copy and leave it packed.
			pn = s.unpacked(pn)
		default:
			s.unpack(pn)
		}
		s.read = append(s.read, pn)
	}
	return s.read
}

// cachedExcerpt returns an excerpt with the given rows. Sliding windows that share the pane reuse it within a pass.
func (s *paneStore) cachedExcerpt(pn *pane, rows []uint64) *pane {
	if !s.shared {
		return s.excerpt(pn, intersection(s.packedGroups(pn), rows))
	}

	x := s.excerpts[pn]
	switch {
	case x == nil:
		x = s.excerpt(pn, rows)
	case countBits(intersection(x.excerpted, rows)) < countBits(rows):
		x = s.excerpt(pn, orWords(x.excerpted, rows))
	}

	if s.excerpts == nil {
		s.excerpts = map[*pane]*pane{}
	}
	s.excerpts[pn] = x
	return x
}

// keepRevisions stores the revision numbers that update mode has counted in an excerpt from readable.
func (s *paneStore) keepRevisions(panes []*pane) {
	if s.countsRevisions && !s.shared && len(panes) == 1 && s.read[0].excerpted != nil {
		s.storePatch(panes[0], s.read[0])
	}
	clear(s.read)
}
