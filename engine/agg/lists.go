package agg

import (
	"encoding/binary"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
)

// lists keeps the rows of each group in order of arrival, for aggregates such as collect_list, percentile, mode and
// listagg. A row occupies a slot, which is an index into the columns in cells. The slots of a group are chained.
type lists struct {
	chains chains
	cells  []cells // one column per stored value
	slots  int     // the number of slots allocated, including the free ones
	free   []int32 // slots of cleared groups
}

func newLists(types ...column.Type) lists {
	l := lists{}
	for _, t := range types {
		l.cells = append(l.cells, newCells(t))
	}
	return l
}

func (l *lists) Grow(n int) { l.chains.grow(n) }

// slot allocates a slot, and appends it to a group's list.
func (l *lists) slot(group int32) int32 {
	var s int32
	if n := len(l.free); n > 0 {
		s = l.free[n-1]
		l.free = l.free[:n-1]
	} else {
		s = int32(l.slots)
		l.slots++
		for c := range l.cells {
			l.cells[c].grow(l.slots)
		}
	}

	l.chains.link(group, s)
	return s
}

// add appends one row of cols to a group.
func (l *lists) add(group int32, cols []*column.Column, row int) {
	s := l.slot(group)
	for c := range l.cells {
		l.cells[c].set(s, cols[c], row)
	}
}

// of returns the slots of a group in order.
func (l *lists) of(group int32) []int32 { return l.chains.of(group) }

func (l *lists) merge(into int32, o *lists, from int32) {
	for _, s := range o.of(from) {
		t := l.slot(into)
		for c := range l.cells {
			l.cells[c].copy(t, &o.cells[c], s)
		}
	}
}

func (l *lists) Clear(group int32) {
	for _, s := range l.of(group) {
		for c := range l.cells {
			l.cells[c].clear(s)
		}
		l.chains.unlink(s)
		l.free = append(l.free, s)
	}
	l.chains.clear(group)
}

func (l *lists) Bytes() int {
	used := l.slots - len(l.free)
	n := l.chains.bytes(used)
	for c := range l.cells {
		n += used*l.cells[c].width() + l.cells[c].raw.live()
	}
	return n
}

// Encode writes the rows of each group. Slot numbers are not stored.
func (l *lists) Encode(dst []byte, n int) []byte {
	for g := range int32(n) {
		slots := l.of(g)
		dst = binary.AppendUvarint(dst, uint64(len(slots)))
		for c := range l.cells {
			for _, s := range slots {
				dst = codec.AppendValue(dst, l.cells[c].typ, l.cells[c].datum(s))
			}
		}
	}
	return dst
}

func (l *lists) Decode(r *codec.Reader, n int) {
	types := make([]column.Type, len(l.cells))
	for c := range l.cells {
		types[c] = l.cells[c].typ
	}
	*l = newLists(types...)

	for g := 0; g < n && r.Err() == nil; g++ {
		l.Grow(g + 1)
		slots := make([]int32, r.Count())
		for i := range slots {
			slots[i] = l.slot(int32(g))
		}

		for c := range l.cells {
			v := column.New(types[c], len(slots))
			for i := 0; i < len(slots) && r.Err() == nil; i++ {
				v.Append(r.Value(types[c]))
				l.cells[c].set(slots[i], v, i)
			}
		}
	}
}
