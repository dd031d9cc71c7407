package spool

import (
	"cmp"
	"math"
	"slices"

	"signalbox/edge/wire"
)

// MaxPosition is the maximum length of each string of a Position, in bytes.
const MaxPosition = 64 << 10

// Position says how far a source has been read. It is stored in the same record as the readings that led up to it, so a
// crash keeps both or neither.
type Position struct {
	Source string // the name of the source
	Part   string // the partition or shard
	At     string // "" means that the part is finished, and removes its position
}

// Positions has at most one Position for each part. With needs a receiver that is sorted by source and part, and keeps
// it so.
type Positions []Position

// Fields implements wire.Record.
func (ps *Positions) Fields(f *wire.Fields) {
	wire.List(f, (*[]Position)(ps), math.MaxInt, "positions", func(p *Position) {
		f.Text(&p.Source, MaxPosition, "source")
		f.Text(&p.Part, MaxPosition, "part")
		f.Text(&p.At, MaxPosition, "position")
	})
}

// positionedContent is the content of a record whose kind has the flag positioned.
type positionedContent struct {
	positions Positions
	rest      []byte
}

// Fields implements wire.Record.
func (p *positionedContent) Fields(f *wire.Fields) {
	p.positions.Fields(f)
	f.Rest(&p.rest)
}

// Of returns the positions of one source, by part.
func (ps Positions) Of(source string) map[string]string {
	out := map[string]string{}
	for _, p := range ps {
		if p.Source == source {
			out[p.Part] = p.At
		}
	}
	return out
}

// With returns a copy in which newer positions replace older ones.
func (ps Positions) With(newer Positions) Positions {
	if len(newer) == 0 {
		return ps
	}

	out := slices.Clone(ps)
	for _, p := range newer {
		i, found := slices.BinarySearchFunc(out, p, func(a, b Position) int {
			return cmp.Or(cmp.Compare(a.Source, b.Source), cmp.Compare(a.Part, b.Part))
		})
		switch {
		case found && p.At == "":
			out = slices.Delete(out, i, i+1)
		case found:
			out[i] = p
		case p.At != "":
			out = slices.Insert(out, i, p)
		}
	}
	return out
}

// attachPositions adds ps to a record, together with the positions from NotePositions that no record has yet. It does
// nothing if ps is empty. mu is held.
func (s *Spool) attachPositions(r record, ps Positions) record {
	if len(ps) > 0 {
		ps = append(s.noted.without(ps), ps...)
		s.noted = nil
		r.positions = &ps
		s.positions = s.positions.With(ps)
	}
	return r
}

// Positions returns how far the sources have been read. It includes positions that are still on their way to the disk.
func (s *Spool) Positions() Positions {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.positions
}

// SetPositions stores positions that come with no readings, and waits for the fsync.
func (s *Spool) SetPositions(ps Positions) error {
	return <-s.checkpointAfter(func() { s.positions = s.positions.With(ps) })
}

// checkpointAfter calls change with mu held, and enqueues a checkpoint. The channel gets the result of its fsync.
func (s *Spool) checkpointAfter(change func()) <-chan error {
	done := make(chan error, 1)
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.usable(); err != nil {
		done <- err
		return done
	}

	change()
	s.checkpoint(kindCheckpoint, func(err error) { done <- err })
	return done
}
