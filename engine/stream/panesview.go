package stream

import (
	"signalbox/engine/codec"
)

// fields passes keys and panes.
func (s *paneStore) fields(f *fields) {
	if f.table(s.keys.table); f.R != nil {
		s.refs, s.unsettled = make([]uint32, s.keys.table.Len()), true
	}
	codec.List(&f.Fields, &s.panes, func(x **pane) {
		if f.R == nil {
			s.paneFields(f, *x)
			return
		}
		pn := &pane{}
		s.paneFields(f, pn)
		if *x = pn; !f.fits(pn.size <= len(s.refs)) {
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
	})
}

func (s *paneStore) paneFields(f *fields, pn *pane) {
	packed, revs := pn.packed, len(pn.revs) > 0
	closed := packed != nil
	if f.Pass(&pn.span.Start, &pn.span.End, &closed); closed {
		if f.Pass(&pn.n); f.R == nil {
			f.later(func(e *codec.Writer) { e.Bytes(packed) }) // nobody writes to it
		} else {
			s.loadPacked(f.R, pn)
		}
		return
	}
	f.Pass(&pn.has, &pn.touched, &pn.fresh, &revs)
	if f.R == nil {
		f.groups(&pn.views, s.calls, pn.size, &groupState{accs: pn.accs, revs: pn.revs}, revs, false)
		return
	}
	g := groupState{accs: s.calls.newAccs()}
	pn.size = f.groups(nil, s.calls, 0, &g, revs, false)
	pn.accs, pn.revs = g.accs, g.revs
	if s.tracks && !s.counts && len(pn.touched) == 0 && s.keys.p.level3() { // the query has gained allowed_lateness
		pn.touched, pn.fresh = make([]uint64, len(pn.has)), make([]uint64, len(pn.has))
	}
	f.fits(len(pn.has) == (pn.size+63)/64 && (len(pn.fresh) == 0 || len(pn.fresh) == len(pn.touched)))
}

// loadPacked reads a packed pane. What a query with other functions packed is packed anew: the
// bytes count against a budget that replicas must enforce alike.
func (s *paneStore) loadPacked(d *codec.Reader, pn *pane) {
	has := make([]uint64, (len(s.refs)+63)/64)
	pn.packed = d.Bytes()
	if s.calls.from != nil && d.Err() == nil {
		err := s.changeFunctions(pn, has)
		if err != nil {
			d.Fail("%v", err)
		}
	}
	clear(has)
	if d.Err() != nil {
		return
	}
	h, r := unpackHead(pn.packed, has, pn.n, len(s.calls.admission.guards))
	top := len(s.refs) & 63 // groups without an id must not be there
	if r.Err() != nil || top != 0 && len(has) > 0 && has[len(has)-1]>>top != 0 {
		d.Fail("the state does not fit the query")
		return
	}
	pn.bounds = h.bounds
	s.closedBytes += packedBytes(pn)
}

// changeFunctions adds the functions that are new, without a value, to a packed pane, and removes those that are gone.
func (s *paneStore) changeFunctions(pn *pane, has []uint64) error {
	saved, all := s.calls.savedAccs(), s.calls.newAccs()
	growAccs(all, pn.n)
	h, r := unpackHead(pn.packed, has, pn.n, guardsOf(saved))
	for _, a := range saved {
		if a.Decode(r, pn.n); r.Err() != nil {
			return r.Err()
		}
	}
	if err := s.calls.copySaved(all, 0, saved, pn.n); err != nil {
		return err
	}
	pn.packed = packGroups(s.calls, has, h.revisions(has, 64*len(has)), all, pn.n)
	return r.End()
}
