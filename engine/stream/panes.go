package stream

import (
	"cmp"
	"math/bits"
	"slices"

	"signalbox/engine/agg"
	"signalbox/engine/plan/window"
)

// paneLayout says how the panes of an aggregate lie in time.
type paneLayout struct {
	window.Spec // zero unless assigned

	// assigned is set if the aggregate assigns windows to event times. Otherwise its input brings the event key.
	assigned bool
	// shared is set if a pane is one Slide long, and belongs to every sliding window that contains it. That needs a Size
	// that is a multiple of Slide. Otherwise each window has a pane of its own.
	shared bool
}

// onePane reports whether a row is in exactly one pane.
func (l *paneLayout) onePane() bool { return l.shared || l.Size == l.Slide }

// width is the length of a pane.
func (l *paneLayout) width() int64 {
	if l.shared {
		return l.Slide
	}
	return l.Size
}

// lastEnd is the end of the last window that a pane is part of.
func (l *paneLayout) lastEnd(pn *pane) int64 {
	if l.shared {
		return pn.span.Start + l.Size
	}
	return pn.span.End
}

// nullSpan is the span of the rows whose event key is NULL. Its pane sorts last, and never closes.
var nullSpan = window.Span{Start: 1<<63 - 1, End: 1<<63 - 1}

// pane is the state of one window, or of one slide of sliding windows. Its sets of groups are bitsets. A pane has one
// of three forms:
//
//   - An unpacked pane has has, accs and revs, which are indexed by group.
//   - A packed pane has packed, and perhaps patch, in their place. It has touched and fresh only while its patch has
//     changes to emit.
//   - An excerpt is a temporary copy of some groups of a packed pane; see patch.go. Its accs and revs are indexed by slot.
type pane struct {
	span window.Span
	n    int      // number of groups
	has  []uint64 // the groups that have rows in this pane
	accs []agg.Accumulator
	size int      // number of groups that accs, revs and the bitsets have room for
	revs []uint32 // in update and complete mode, how often each group was emitted

	// touched has the groups that have changed since they were emitted. It is nil unless the store tracks changes.
	touched []uint64
	// fresh has, in append mode, those groups of touched that were created after the window was emitted.
	fresh []uint64

	packed []byte    // see packed.go
	bounds []float64 // for each guarded call, its bound in packed
	views  groupViews

	patch       []byte    // see patch.go
	patchBounds []float64 // for each guarded call, its bound in patch
	excerpted   []uint64  // in an excerpt, the groups that accs and revs hold; otherwise nil

	// While a chunk is being added, sel and gids list its rows for this pane and their groups. listed is set while the
	// pane is in paneOp.batchPanes.
	listed    bool
	sel, gids []int32

	spareBytes int // the pane's memory while it waits in paneStore.free
}

// paneStore holds the panes of an aggregate. All panes share one key table, so a key has the same group number in each.
type paneStore struct {
	paneLayout
	keys            *keys
	calls           *calls
	tracksChanges   bool // panes keep touched, because changed groups are emitted again
	countsRevisions bool // panes keep revs

	// panes is sorted by span, and has each span once.
	panes []*pane
	// active has, in the same order, the panes that are unpacked or have changes to emit. An entry visits no others.
	active []*pane

	// current caches the last result of find, and currentAt its index at that time. current is nil or one of panes.
	current   *pane
	currentAt int

	refs        []uint32 // for each group, the number of panes that have it
	held        int64    // sum of refs
	closedBytes int64    // memory of the packed panes
	mayPack     bool     // there may be a pane to pack
	free        []*pane  // empty panes to reuse

	// These are scratch space.
	set, union []uint64
	patched    []uint64
	read       []*pane         // the result of readable
	excerpts   map[*pane]*pane // the cache of cachedExcerpt, for one pass
	starts     []int64
	tmp        []agg.Accumulator // one group, for merging panes
}

// Empty panes keep their memory for later windows, because one entry of a backlog or a replay opens and closes many.
// The store keeps minFreePanes of any size, and more within the other two limits.
const (
	minFreePanes = 4
	maxFreePanes = 128
	maxFreeBytes = 4 << 20
)

func (s *paneStore) hasRoomToReuse(pn *pane) bool {
	n := len(s.free)
	if n < minFreePanes {
		return true
	}
	if n >= maxFreePanes || s.keys.collects {
		return false
	}

	bytes := pn.spareBytes
	for _, other := range s.free {
		bytes += other.spareBytes
	}
	return bytes <= maxFreeBytes
}

func compareSpan(a *pane, s window.Span) int {
	if c := cmp.Compare(a.span.Start, s.Start); c != 0 {
		return c
	}
	return cmp.Compare(a.span.End, s.End)
}

// pane finds or opens the pane of a span, and unpacks it.
func (s *paneStore) pane(x window.Span) *pane {
	pn := s.find(x)
	s.unpack(pn)
	return pn
}

// find finds or opens the pane of a span.
func (s *paneStore) find(x window.Span) *pane {
	if s.current != nil && s.current.span == x {
		return s.current
	}

	// Try the next pane first, because the sliding windows of a row follow each other.
	i, found := s.currentAt+1, true
	if i >= len(s.panes) || s.panes[i].span != x {
		i, found = slices.BinarySearchFunc(s.panes, x, compareSpan)
	}

	if !found {
		pn := &pane{}
		if n := len(s.free); n > 0 {
			pn = s.free[n-1]
			s.free = s.free[:n-1]
		} else {
			pn.accs = s.calls.newAccs()
		}
		pn.span = x
		s.mayPack = true
		s.panes = slices.Insert(s.panes, i, pn)
		s.activate(pn)
	}

	s.current = s.panes[i]
	s.currentAt = i
	return s.current
}

// activate adds a pane to s.active, unless it is there.
func (s *paneStore) activate(pn *pane) {
	if i, found := slices.BinarySearchFunc(s.active, pn.span, compareSpan); !found {
		s.active = slices.Insert(s.active, i, pn)
	}
}

// settled reports whether a pane is packed and has no changes to emit.
func (pn *pane) settled() bool { return pn.packed != nil && pn.touched == nil }

// reserveChanges grows refs, touched and fresh to the size of the key table.
func (s *paneStore) reserveChanges(pn *pane) {
	n := s.keys.table.Len()
	s.refs = grown(s.refs, n)
	if s.tracksChanges {
		pn.touched = grown(pn.touched, (n+63)/64)
	}
	if s.tracksChanges && !s.countsRevisions {
		pn.fresh = grown(pn.fresh, (n+63)/64)
	}
}

// reserve makes room in a pane for every group of the table.
func (s *paneStore) reserve(pn *pane) {
	n := s.keys.table.Len()
	s.refs = grown(s.refs, n)
	if n <= pn.size {
		return
	}

	pn.size = n
	growAccs(pn.accs, n)
	pn.has = grown(pn.has, (n+63)/64)
	s.reserveChanges(pn)
	if s.countsRevisions {
		pn.revs = grown(pn.revs, n)
	}
}

// grown returns s, extended with zero values to at least n elements.
func grown[T any](s []T, n int) []T {
	if n <= len(s) {
		return s
	}
	return append(s, make([]T, n-len(s))...)
}

// addGroups must be called before rows of some groups are added to a pane. If changed is true, it also marks the groups
// as touched.
func (s *paneStore) addGroups(pn *pane, gids []int32, changed bool) {
	has := pn.has
	for _, g := range gids {
		w := g >> 6
		bit := uint64(1) << (g & 63)
		if has[w]&bit == 0 {
			has[w] |= bit
			if changed && pn.fresh != nil {
				pn.fresh[w] |= bit
			}
			pn.n++
			s.held++
			s.refs[g]++
		}
	}

	if pn.views != nil {
		pn.views.before(gids)
	}
	if changed {
		for _, g := range gids {
			pn.touched[g>>6] |= 1 << (g & 63)
		}
	}
}

// remove removes the panes s.panes[i:j].
func (s *paneStore) remove(i, j int) {
	first, last := s.panes[i].span, s.panes[j-1].span
	s.active = slices.DeleteFunc(s.active, func(pn *pane) bool {
		return compareSpan(pn, first) >= 0 && compareSpan(pn, last) <= 0
	})

	for _, pn := range s.panes[i:j] {
		eachBit(s.groupsOf(pn), func(g int32) { s.refs[g]-- })
		s.held -= int64(pn.n)
		if s.current == pn {
			s.current = nil
		}
		if pn.packed != nil {
			s.closedBytes -= packedBytes(pn)
		} else {
			s.reuse(pn)
		}
	}
	s.panes = slices.Delete(s.panes, i, j)
}

// reuse empties a pane and keeps its memory for a later window, unless a read view reads it.
func (s *paneStore) reuse(pn *pane) {
	pn.spareBytes = bytesOf(pn.accs) + 4*(pn.size+cap(pn.sel)+cap(pn.gids))
	if pn.views != nil || !s.hasRoomToReuse(pn) {
		return
	}

	eachBit(pn.has, func(g int32) { clearAccs(pn.accs, g) })
	clear(pn.has)
	clear(pn.touched)
	clear(pn.fresh)
	clear(pn.revs)
	pn.n = 0
	s.free = append(s.free, pn)
}

// removeBefore forgets the panes whose last window ends at or before mark.
func (s *paneStore) removeBefore(mark int64) {
	// The panes are sorted by span, and therefore also by the end of their last window.
	n := 0
	for n < len(s.panes) && s.panes[n].span != nullSpan && s.lastEnd(s.panes[n]) <= mark {
		n++
	}
	if n > 0 {
		s.remove(0, n)
		s.sweepKeys()
	}
}

// removeEmpty removes the panes in list that have no groups, for example because all their rows were refused.
func (s *paneStore) removeEmpty(list []*pane) {
	for _, pn := range list {
		if i, found := slices.BinarySearchFunc(s.panes, pn.span, compareSpan); found && pn.n == 0 {
			s.remove(i, i+1)
		}
	}
}

// sweepKeys removes the keys that no pane has, but only once they may be the majority. Most keys come back in the next
// window, and then need not be added again.
func (s *paneStore) sweepKeys() {
	live := s.keys.table.Live()
	// held counts a key once for each pane that has it, so at least live-held keys are in no pane.
	if live < 4096 || int64(live) < 2*s.held {
		return
	}
	for g := range s.refs {
		if s.refs[g] == 0 && s.keys.table.Alive(int32(g)) {
			s.keys.table.Remove(int32(g))
		}
	}
}

// size returns the number of groups in all panes, and their memory. It counts the panes that it visits in Work, because
// it runs after every pass and must not get slower as packed panes accumulate.
func (s *paneStore) size() (keys, bytes int64) {
	b := int64(s.keys.table.Bytes()) + int64(4*s.keys.table.Len()) + s.closedBytes
	// The panes in s.free do not count: they are bounded, and not part of the state.
	for _, pn := range s.active {
		s.keys.p.work.PanesVisited++
		b += int64(bytesOf(pn.accs) + 8*len(pn.has) + 8*len(pn.touched) + 8*len(pn.fresh) + 4*len(pn.revs))
	}
	return s.held, b
}

// windows calls f for each window that the panes in list are part of, in
// ascending order, with the panes of the window.
func (s *paneStore) windows(list []*pane, f func(w window.Span, panes []*pane)) {
	s.keys.p.work.PanesVisited += int64(len(list))
	if !s.shared {
		for i, pn := range list {
			f(pn.span, list[i:i+1])
		}
		return
	}

	// List each window once, although several panes belong to it.
	s.starts = s.starts[:0]
	for _, pn := range list {
		start := pn.span.Start - s.Size
		// Count the windows, because near the limits of int64 a loop that compares times would not end.
		for range s.PerWindow() {
			start += s.Slide
			if n := len(s.starts); n == 0 || start > s.starts[n-1] {
				s.starts = append(s.starts, start)
			}
		}
	}

	for _, start := range s.starts {
		w := window.Span{Start: start, End: start + s.Size}
		f(w, s.within(w))
	}
}

// panesOf returns the panes of a window.
func (s *paneStore) panesOf(w window.Span) []*pane {
	if s.shared {
		return s.within(w)
	}
	i, found := slices.BinarySearchFunc(s.panes, w, compareSpan)
	if !found {
		return nil
	}
	return s.panes[i : i+1]
}

// within returns the panes that begin in a span.
func (s *paneStore) within(x window.Span) []*pane {
	lo, _ := slices.BinarySearchFunc(s.panes, x.Start, func(p *pane, t int64) int { return cmp.Compare(p.span.Start, t) })
	hi := lo
	for hi < len(s.panes) && s.panes[hi].span.Start < x.End {
		hi++
	}
	return s.panes[lo:hi]
}

// groupsOf returns the groups of a pane, valid until the next call.
func (s *paneStore) groupsOf(pn *pane) []uint64 {
	if pn.packed == nil {
		return pn.has
	}
	return s.packedGroups(pn)
}

// groups returns the groups of a window, valid until the next call.
func (s *paneStore) groups(panes []*pane) []uint64 {
	s.union = s.union[:0]
	for _, pn := range panes {
		s.union = orWords(s.union, s.groupsOf(pn))
	}
	return s.union
}

// values returns accumulators with the state of group g in a window, and the group's index in them. If the window has
// several panes, it merges them into scratch accumulators.
func (s *paneStore) values(panes []*pane, g int32) (accs []agg.Accumulator, at int32, err error) {
	if len(panes) == 1 {
		return panes[0].accs, panes[0].slot(g), nil
	}

	if s.tmp == nil {
		s.tmp = s.calls.newAccs()
		growAccs(s.tmp, 1)
		widen(s.tmp)
	}

	clearAccs(s.tmp, 0)
	for _, pn := range panes {
		if int(g) >= pn.size || !hasBit(pn.has, g) {
			continue
		}
		for i, a := range s.tmp {
			if e := a.Merge(0, pn.accs[i], pn.slot(g)); e != nil {
				err = e
			}
		}
	}
	return s.tmp, 0, err
}

// touchedIn adds to mask the groups of a window that changed since they were emitted.
func touchedIn(panes []*pane, mask []uint64) []uint64 {
	for _, pn := range panes {
		mask = orWords(mask, pn.touched)
	}
	return mask
}

// clearTouched forgets which groups have changed, after they were emitted.
func (s *paneStore) clearTouched() {
	for _, pn := range s.active {
		clear(pn.touched)
		clear(pn.fresh)
		if pn.packed != nil {
			pn.touched = nil
			pn.fresh = nil
		}
	}
	s.active = slices.DeleteFunc(s.active, (*pane).settled)
}

// timeSpan returns the earliest and the latest of the selected times. If none is selected, lo is greater than hi.
func timeSpan(v []int64, sel []int32, n int) (lo, hi int64) {
	lo, hi = 1<<63-1, -1<<63
	if sel == nil {
		for _, x := range v[:n] {
			lo, hi = min(lo, x), max(hi, x)
		}
	}
	for _, r := range sel {
		lo, hi = min(lo, v[r]), max(hi, v[r])
	}
	return lo, hi
}

// eachBit calls f for each member of a bitset, in ascending order. In the bitsets of this package, group g is bit g&63
// of word g>>6.
func eachBit(words []uint64, f func(g int32)) {
	for i, word := range words {
		for ; word != 0; word &= word - 1 {
			f(int32(i*64 + bits.TrailingZeros64(word)))
		}
	}
}

func hasBit(words []uint64, g int32) bool {
	return int(g>>6) < len(words) && words[g>>6]&(1<<(g&63)) != 0
}

func anyBit(words []uint64) bool {
	return slices.ContainsFunc(words, func(w uint64) bool { return w != 0 })
}

// orWords adds the members of src to dst, which it grows as needed.
func orWords(dst, src []uint64) []uint64 {
	dst = grown(dst, len(src))
	for i, w := range src {
		dst[i] |= w
	}
	return dst
}

// withoutWords removes the members of src from dst.
func withoutWords(dst, src []uint64) {
	for i := range min(len(dst), len(src)) {
		dst[i] &^= src[i]
	}
}

// firstBits reduces a bitset to its first n members, and returns how many remain.
func firstBits(words []uint64, n int) (k int) {
	for i, w := range words {
		if c := bits.OnesCount64(w); k+c <= n {
			k += c
			continue
		}
		// This word has more members than are wanted. Move over its lowest set bit (w & -w) until there are n.
		words[i] = 0
		for ; k < n; k++ {
			words[i] |= w & -w
			w &= w - 1
		}
	}
	return k
}
