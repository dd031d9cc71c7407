package history

import (
	"math"
	"slices"
	"strings"

	"signalbox/engine"
	"signalbox/engine/column"
)

// Block describes a block by its head, so that the body need not be read.
type Block struct {
	// Gap is the block's range of entries, without those that an earlier block has.
	Gap
	// Arrived is the log time of the block's first entry, in µs.
	Arrived int64
	// Statics is set if the block holds a version of a static table.
	Statics bool

	spans []Span
}

// Blocks lists the blocks that have entries in g, in log order.
func (v *View) Blocks(g Gap) (out []Block) {
	for i := v.search(g.After); i < v.len() && g.After < g.UpTo && v.at(i).head.first <= g.UpTo; i++ {
		h := &v.at(i).head
		out = append(out, Block{Gap{g.After, min(h.last, g.UpTo)}, h.from, h.tables > 0, h.streams})
		g.After = h.last
	}
	return out
}

// Times returns how many readings of the declared streams the block has, and a period that contains their event times.
// The period is all time if the head does not bound the declared time column.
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

// BlocksRead counts the blocks that readers have decoded into entries since the store was opened.
func (s *Store) BlocksRead() uint64 { return s.blocksRead.Load() }

// BytesRead counts the bytes that views have read from files since the store was opened.
func (s *Store) BytesRead() uint64 { return s.bytesRead.Load() }

// Before returns a view without the tombstones whose UpTo is g.UpTo or later, so that the entries of g still show the
// readings that these delete. It returns nil if a sweep may have removed those readings already.
func (v *View) Before(g Gap) *View {
	v.store.disk.Lock()
	defer v.store.disk.Unlock()

	// A sweep rewrites only sealed files, so blocks in memory and in the active file are intact.
	for i := v.search(g.After); i < v.len() && v.at(i).head.first <= g.UpTo; i++ {
		if seg := v.at(i).segment; seg != nil && seg != v.store.active {
			return nil
		}
	}

	out := *v
	out.forgotten = slices.DeleteFunc(slices.Clone(v.forgotten), func(f Forgotten) bool { return f.UpTo >= g.UpTo })
	return &out
}
