package stream

import (
	"signalbox/engine/column/codec"
	"signalbox/engine/column/pack"
)

// saveOrLoad saves or loads the keys and the panes. A load also rebuilds refs, held and active.
func (s *paneStore) saveOrLoad(f *fields) {
	f.table(s.keys.table)
	if f.R != nil {
		s.refs = make([]uint32, s.keys.table.Len())
		s.mayPack = true
	}

	codec.List(&f.Fields, &s.panes, func(x **pane) {
		if f.R == nil {
			s.paneFields(f, *x)
			return
		}

		pn := &pane{}
		s.paneFields(f, pn)
		*x = pn
		if !f.fits(pn.size <= len(s.refs)) {
			return
		}

		pn.n = 0
		eachBit(s.groupsOf(pn), func(g int32) {
			if int(g) < len(s.refs) {
				s.refs[g]++
				pn.n++
			}
		})
		s.held += int64(pn.n)
		if !pn.settled() {
			s.activate(pn)
		}
	})
}

// paneFields saves or loads one pane.
func (s *paneStore) paneFields(f *fields, pn *pane) {
	closed := pn.packed != nil
	revs := len(pn.revs) > 0
	f.Pass(&pn.span.Start, &pn.span.End, &closed)
	if closed {
		s.packedFields(f, pn)
		return
	}

	f.Pass(&pn.has, &pn.touched, &pn.fresh, &revs)
	if f.R == nil {
		f.groups(&pn.views, s.calls, pn.size, &groupState{accs: pn.accs, revs: pn.revs}, revs, noAges)
		return
	}

	g := groupState{accs: s.calls.newAccs()}
	pn.size = f.groups(nil, s.calls, 0, &g, revs, noAges)
	pn.accs = g.accs
	pn.revs = g.revs

	// If the query has gained allowed_lateness since the state was saved, the pane must begin to track changes.
	needsFresh := s.tracksChanges && !s.countsRevisions
	if needsFresh && len(pn.touched) == 0 && s.keys.p.tracksDevices() {
		pn.touched = make([]uint64, len(pn.has))
		pn.fresh = make([]uint64, len(pn.has))
	}

	f.fits(len(pn.has) == (pn.size+63)/64 && (len(pn.fresh) == 0 || len(pn.fresh) == len(pn.touched)))
}

// packedFields saves or loads a packed pane and its patch.
func (s *paneStore) packedFields(f *fields, pn *pane) {
	part := func(field *[]byte, bounds *[]float64) {
		if packed := *field; f.R == nil {
			// Packed bytes are never modified, so the read view needs no copy.
			f.later(func(e *codec.Writer) { e.Bytes(packed) })
		} else {
			*field, *bounds = s.loadPacked(f.R)
		}
	}

	f.Pass(&pn.n)
	part(&pn.packed, &pn.bounds)

	patched := pn.patch != nil
	if f.extended {
		f.Pass(&patched)
	}
	if patched {
		part(&pn.patch, &pn.patchBounds)
		f.Pass(&pn.touched, &pn.fresh)
	}

	if f.R == nil {
		return
	}
	if len(pn.touched) == 0 {
		pn.touched = nil
		pn.fresh = nil
	}
	f.fits(len(pn.touched) <= (len(s.refs)+63)/64)
	s.closedBytes += packedBytes(pn)
}

// loadPacked reads a packed pane or patch. If the query that saved it had other functions, it is repacked at once,
// because its bytes count against a budget that all replicas must enforce alike.
func (s *paneStore) loadPacked(d *codec.Reader) (packed []byte, bounds []float64) {
	has := make([]uint64, (len(s.refs)+63)/64)
	packed = d.Bytes()
	if d.Err() != nil {
		return nil, nil
	}

	n, _, err := pack.Set(packed, has)
	if err == nil && s.calls.from != nil {
		packed, err = s.changeFunctions(packed, has, n)
	}
	if err != nil {
		d.Fail("%v", err)
		return nil, nil
	}

	h, r := unpackHead(packed, has, n, len(s.calls.admission.guards))
	// The last word must not have bits beyond the groups of the key table.
	top := len(s.refs) & 63
	if r.Err() != nil || n != countBits(has) || (top != 0 && has[len(has)-1]>>top != 0) {
		d.Fail("the state does not fit the query")
	}
	return packed, h.bounds
}

// changeFunctions repacks n groups for the current functions. New functions start empty, and removed ones are dropped.
func (s *paneStore) changeFunctions(packed []byte, has []uint64, n int) ([]byte, error) {
	saved := s.calls.savedAccs()
	all := s.calls.newAccs()
	growAccs(all, n)

	h, r := unpackHead(packed, has, n, countGuarded(saved))
	for _, a := range saved {
		a.Decode(r, n)
		if r.Err() != nil {
			return nil, r.Err()
		}
	}

	if err := s.calls.copySaved(all, 0, saved, n); err != nil {
		return nil, err
	}
	return packGroups(s.calls, has, h.revs, all, n), r.End()
}
