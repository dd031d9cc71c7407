package agg

import (
	"encoding/binary"

	"signalbox/engine/column/codec"
)

// chains keeps an ordered linked list of entries for each group, without a pointer per group. An entry is a small
// integer that the caller chooses, and is in at most one list.
type chains struct {
	head, tail []int32 // per group, the first and last entry + 1, or 0 if the list is empty
	next       []int32 // per entry, the following entry + 1, or 0 at the end
	in         []bool  // per entry, whether it is in a list
	held       []int32 // per group, the number of entries
}

func (c *chains) grow(n int) {
	c.head, c.tail, c.held = growTo(c.head, n), growTo(c.tail, n), growTo(c.held, n)
}

// link appends an entry to a group's list. It returns false if the entry is already in a list.
func (c *chains) link(group, entry int32) bool {
	if n := int(entry) + 1; n > len(c.next) {
		c.next, c.in = growTo(c.next, n), growTo(c.in, n)
	}
	if c.in[entry] {
		return false
	}

	c.in[entry] = true
	c.next[entry] = 0
	if t := c.tail[group]; t > 0 {
		c.next[t-1] = entry + 1
	} else {
		c.head[group] = entry + 1
	}
	c.tail[group] = entry + 1
	c.held[group]++
	return true
}

// first and following iterate over a list. They return -1 at its end.
func (c *chains) first(group int32) int32     { return c.head[group] - 1 }
func (c *chains) following(entry int32) int32 { return c.next[entry] - 1 }

// of returns the entries of a group in order.
func (c *chains) of(group int32) (list []int32) {
	for x := c.first(group); x >= 0; x = c.following(x) {
		list = append(list, x)
	}
	return list
}

// unlink marks an entry of a list that is being cleared as free.
func (c *chains) unlink(entry int32) { c.in[entry] = false }

func (c *chains) clear(group int32) {
	c.head[group] = 0
	c.tail[group] = 0
	c.held[group] = 0
}

// bytes returns the memory of the lists, given their total number of entries.
func (c *chains) bytes(entries int) int { return 12*len(c.head) + 5*entries }

func (c *chains) encode(dst []byte, n int) []byte {
	for g := range int32(n) {
		dst = binary.AppendUvarint(dst, uint64(c.held[g]))
		for x := c.first(g); x >= 0; x = c.following(x) {
			dst = binary.AppendUvarint(dst, uint64(x))
		}
	}
	return dst
}

// decode reads lists whose entries are below limit.
func (c *chains) decode(r *codec.Reader, n, limit int) {
	*c = chains{}
	for g := 0; g < n && r.Err() == nil; g++ {
		c.grow(g + 1)
		for count := r.Count(); count > 0 && r.Err() == nil; count-- {
			if x := r.Int(); x >= limit || !c.link(int32(g), int32(x)) {
				r.Fail("a list entry is out of range or there twice")
			}
		}
	}
}
