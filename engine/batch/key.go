package batch

import (
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
)

// grouper numbers distinct keys in the order they are first seen, by SQL's
// grouping equality: NULL is a key, NaN is one value, 0.0 and -0.0 are equal.
type grouper struct {
	ids map[string]int32
	buf []byte
	// first is the row in which each key was first seen.
	first []int32
	guard *guard
}

func (x *run) grouper() *grouper { return &grouper{ids: map[string]int32{}, guard: x.guard} }

// id returns the number of the key of a row, adding it when it is new.
func (g *grouper) id(cols []*column.Column, row int) int32 {
	g.guard.poll()
	g.buf = appendKey(g.buf[:0], cols, row)
	id, ok := g.ids[string(g.buf)]
	if !ok {
		g.guard.hold(groupBytes + int64(len(g.buf)))
		id = int32(len(g.first))
		g.ids[string(g.buf)] = id
		g.first = append(g.first, int32(row))
	}
	return id
}

// find returns the number of a known key, or -1.
func (g *grouper) find(cols []*column.Column, row int) int32 {
	g.guard.poll()
	g.buf = appendKey(g.buf[:0], cols, row)
	if id, ok := g.ids[string(g.buf)]; ok {
		return id
	}
	return -1
}

// appendKey encodes a row so that two rows have the same bytes exactly if their keys are equal.
func appendKey(b []byte, cols []*column.Column, row int) []byte {
	for _, c := range cols {
		b = codec.AppendCell(b, c, row)
	}
	return b
}
