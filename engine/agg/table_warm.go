package agg

// A lookup in a large table waits for memory two or three times in sequence, and its branches keep the processor from
// starting on the next row. The functions in this file read that memory for many rows in loops without such branches,
// so that the waits overlap. They change no result. Go has no prefetch instruction, so they add what they read to
// GroupTable.warmed, which keeps the compiler from dropping the reads.

const (
	// warmRows is how many rows are warmed at once. Their memory must stay in the cache until they are looked up.
	warmRows = 256

	// Warming pays from this size of the index, and this number of rows.
	minWarmSlots = 1 << 15
	minWarmRows  = 16
)

func (x *index) worthWarming(rows int) bool {
	return len(x.slots) >= minWarmSlots && rows >= minWarmRows
}

// warmWords reads the memory that probe will need for the rows [from, to) of t.scratch. t must not be empty.
func (t *GroupTable) warmWords(from, to int) {
	var buffer [warmRows]uint64
	hashes := buffer[:to-from]
	for i := range hashes {
		hashes[i] = hashSeed
	}
	for c := range t.types {
		for i, w := range t.scratch[c][from:to] {
			hashes[i] = mix(hashes[i], w)
		}
	}

	slots, words := t.slots, t.words
	mask := uint64(len(slots) - 1)
	sum := uint64(0)
	for _, h := range hashes {
		sum += uint64(slots[h&mask])
	}
	for _, h := range hashes {
		sum += words[int(max(slots[h&mask], 1)-1)*len(t.types)]
		sum += words[int(max(slots[(h+1)&mask], 1)-1)*len(t.types)]
	}
	t.warmed += sum
}

// cacheLine is the size in bytes of a line of the processor's cache.
const cacheLine = 64

// internAhead interns the strings with these codes, of which there are at most warmRows. It skips the codes that c
// knows, and assigns the same ids as a call of interner.code for each code would.
func (t *GroupTable) internAhead(c *dictCache, codes []uint32) {
	in := t.interns[0]

	const listed = -2 // in c.ids, until the end of this function
	var unknown [warmRows]uint32
	n := 0
	for _, code := range codes {
		if c.ids[code] == -1 {
			c.ids[code] = listed
			unknown[n] = code
			n++
		}
	}

	var values [warmRows]string
	for i, code := range unknown[:n] {
		values[i] = c.dict.Values[code]
	}
	sum := uint64(0)
	for _, s := range values[:n] {
		if last := len(s) - 1; last >= 0 {
			sum += uint64(s[0] + s[min(last, cacheLine)] + s[min(last, 2*cacheLine)] + s[last])
		}
	}

	var hashes [warmRows]uint64
	for i, s := range values[:n] {
		hashes[i] = hashBlob(stringBytes(s))
	}
	for _, h := range hashes[:n] {
		sum += uint64(in.slots[h&uint64(len(in.slots)-1)])
	}
	t.warmed += sum

	for i, code := range unknown[:n] {
		c.ids[code] = t.addSingle(in.idOfHashed(stringBytes(values[i]), hashes[i]))
	}
}
