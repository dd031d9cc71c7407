package history

import (
	"math"
	"slices"
	"strings"

	"signalbox/engine"
	"signalbox/engine/column"
)

// Block describes a block without reading it.
type Block struct {
	Gap           // its entries, without those that an earlier block has
	Arrived int64 // log time of its first entry, µs
	Statics bool  // it has a version of a static table
	spans   []Span
}

// Blocks lists the blocks with entries of a gap.
func (v *View) Blocks(g Gap) (out []Block) {
	for i := v.search(g.After); i < v.len() && g.After < g.UpTo && v.at(i).head.first <= g.UpTo; i++ {
		h := &v.at(i).head
		out = append(out, Block{Gap{g.After, min(h.last, g.UpTo)}, h.from, h.tables > 0, h.streams})
		g.After = h.last
	}
	return out
}

// Times returns how many readings of some streams the block has, and a period that holds their event times.
func (b *Block) Times(declared ...*column.Schema) (readings int, times engine.Period) {
	times = engine.Never()
	for _, s := range b.spans {
		i := slices.IndexFunc(declared, func(d *column.Schema) bool { return strings.EqualFold(d.Name, s.Stream) })
		if i < 0 {
			continue
		}
		readings += s.Readings
		if s.Time == "" || !strings.EqualFold(s.Time, timeName(declared[i])) || s.Max == math.MaxInt64 {
			times = engine.Period{}
		} else {
			times = times.Hull(engine.Period{From: s.Min, To: s.Max + 1})
		}
	}
	return readings, times
}

// In reports whether the block has entries of one of the gaps.
func (b *Block) In(gaps []Gap) bool { return slices.ContainsFunc(gaps, b.overlaps) }

// BlocksRead counts the blocks that readers have decoded whole since the store was opened.
func (s *Store) BlocksRead() uint64 { return s.blocksRead.Load() }

// Before returns a view in which the entries of a gap still have the readings that the tombstone at its end deletes.
// It returns nil if a sweep may have removed them.
func (v *View) Before(g Gap) *View {
	v.store.disk.Lock()
	defer v.store.disk.Unlock()
	for i := v.search(g.After); i < v.len() && v.at(i).head.first <= g.UpTo; i++ {
		if seg := v.at(i).segment; seg != nil && seg != v.store.active {
			return nil
		}
	}
	out := *v
	out.forgotten = slices.DeleteFunc(slices.Clone(v.forgotten), func(f Forgotten) bool { return f.UpTo >= g.UpTo })
	return &out
}
