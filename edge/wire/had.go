package wire

import (
	"cmp"
	"slices"
)

// Name is the epoch and sequence number with which an agent first sent a batch. The batch keeps its name when a later
// epoch renumbers it, and when it is resent to a core that was restored from a backup.
type Name struct{ Epoch, Seq uint64 }

// Span is a run of batches of one epoch, both ends included.
type Span struct{ Epoch, From, To uint64 }

// maxSpans bounds Had.Spans.
const maxSpans = 64

// Had is the set of an agent's batches that a core has applied, by their names.
type Had struct {
	Before uint64 // the set includes all batches of epochs below this one
	Spans  []Span // sorted; spans of one epoch neither touch nor overlap
}

// Has reports whether a batch is in the set.
func (h *Had) Has(n Name) bool {
	return n.Epoch < h.Before || slices.ContainsFunc(h.Spans, func(s Span) bool {
		return s.Epoch == n.Epoch && s.From <= n.Seq && n.Seq <= s.To
	})
}

// Add puts a span into the set, without modifying the old Spans slice. Beyond maxSpans, it closes the oldest hole. That
// is safe because agents resend in order, so the batches in that hole will not arrive any more.
func (h *Had) Add(s Span) {
	if s.From > s.To || s.Epoch < h.Before {
		return
	}

	all := make([]Span, 0, len(h.Spans)+1)
	for _, x := range h.Spans {
		if x.Epoch == s.Epoch && x.From <= s.To+1 && s.From <= x.To+1 {
			s.From = min(s.From, x.From)
			s.To = max(s.To, x.To)
			continue
		}
		all = append(all, x)
	}

	i, _ := slices.BinarySearchFunc(all, s, func(a, b Span) int {
		return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.From, b.From))
	})
	all = slices.Insert(all, i, s)

	if len(all) > maxSpans {
		if all[0].Epoch == all[1].Epoch {
			all[1].From = all[0].From
		} else {
			h.Before = all[0].Epoch + 1
		}
		all = all[1:]
	}
	h.Spans = all
}

// Fields implements Record.
func (h *Had) Fields(f *Fields) {
	Uint(f, &h.Before)
	List(f, &h.Spans, maxSpans+1, "spans", func(s *Span) { Uint(f, &s.Epoch, &s.From, &s.To) })
}
