// Package cow implements copy-on-write for rows that are read while they change. A block of rows is saved at most once.
// The package only does the bookkeeping: it does not know what a row is, and its callers do the copying.
package cow

import "math/bits"

// ChunkRows is the number of rows in a chunk, the unit in which memory for saved rows is allocated.
const ChunkRows = 1024

// Rows is a snapshot of n rows that is taken without copying them. The rows stay where they are. Before the caller
// changes one, it saves the row's whole block in a chunk, which is a value of type T. The methods must not run
// concurrently with each other, or with changes to the rows.
type Rows[T any] struct {
	n, done int     // the number of rows, and how many of the first rows will not be read again
	shift   uint8   // log2 of the block size
	used    int32   // the number of saved blocks
	place   []int32 // for each block, 1 + its position among the saved blocks, or 0 if it has not been saved
	chunks  []T
	blank   func() T
}

// New takes a snapshot of n rows. size is the number of rows in a block, a power of two up to ChunkRows. blank
// allocates a chunk with room for ChunkRows rows.
func New[T any](n, size int, blank func() T) Rows[T] {
	return Rows[T]{n: n, shift: uint8(bits.TrailingZeros(uint(size))), place: make([]int32, (n+size-1)/size), blank: blank}
}

// Len is the number of rows.
func (r *Rows[T]) Len() int { return r.n }

// Unsaved reports whether a row has to be saved before it changes.
func (r *Rows[T]) Unsaved(row int32) bool {
	return int(row) < r.n && r.place[row>>r.shift] == 0 && int(row) >= r.done
}

// Save reserves room for the block of an unsaved row. The caller must copy the n rows that start at row from into the
// chunk, at index at.
func (r *Rows[T]) Save(row int32) (chunk T, at, from, n int) {
	// Saved blocks fill the chunks in the order in which they are saved. Add a chunk when all are full.
	if int(r.used)<<r.shift == len(r.chunks)*ChunkRows {
		r.chunks = append(r.chunks, r.blank())
	}
	r.used++
	r.place[row>>r.shift] = r.used
	from = int(row) >> r.shift << r.shift
	chunk, at, _ = r.Saved(from)
	return chunk, at, from, min(1<<r.shift, r.n-from)
}

// Saved returns the chunk and the index at which a row was saved. If ok is false, the row is still unchanged in its
// original place.
func (r *Rows[T]) Saved(row int) (chunk T, at int, ok bool) {
	p := int(r.place[row>>r.shift]) - 1
	if p < 0 {
		return chunk, 0, false
	}
	rowInBlock := row & (1<<r.shift - 1)
	at = p<<r.shift + rowInBlock
	return r.chunks[at/ChunkRows], at % ChunkRows, true
}

// Done records that the first n rows will not be read again, so they need not be saved.
func (r *Rows[T]) Done(n int) { r.done = n }
