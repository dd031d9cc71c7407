package pack

import (
	"encoding/binary"
	"math/bits"
)

// Integers use patched frame-of-reference encoding (PFOR). Each value of a block is stored as its difference from a
// base, in a fixed width of bits. A value that needs more bits gets a patch, which holds its position and its high
// bits. For example, with the base 100 and the width 2, the values 100, 103, 141 are stored as 0, 3, 1, and a patch
// adds 10<<2 to the third.
//
// A block has a byte with these flags, a byte with the width, the first value if deltas is set, the base, the packed
// bits, and the patches if overflow is set.
const (
	deltas   = 1 // the block stores the differences between consecutive values
	overflow = 2 // the block has patches
)

// These sizes, in bytes, go into the estimate of a block's size.
const (
	headerLen     = 2 // the flags and the width
	patchCountLen = 2 // the number of patches, as a varint
)

// AppendInts appends a column of integers. Each block stores a base and as few bits per value as most values need. The
// few larger values are patched.
func AppendInts(dst []byte, v []int64) []byte {
	var diff [BlockLen]int64
	for len(v) > 0 {
		block := v[:min(BlockLen, len(v))]
		v = v[len(block):]
		plain, delta := planOf(block), planOfDeltas(block, &diff)
		if delta.size < plain.size {
			dst = append(dst, byte(deltas)|delta.flag(), byte(delta.width))
			dst = binary.AppendVarint(dst, block[0])
			dst = delta.append(dst, diff[1:len(block)])
		} else {
			dst = append(dst, plain.flag(), byte(plain.width))
			dst = plain.append(dst, block)
		}
	}
	return dst
}

// Ints decodes len(out) values that AppendInts wrote, and returns the bytes after them.
func Ints(b []byte, out []int64) ([]byte, error) {
	r := reader{b: b}
	for len(out) > 0 && r.err == nil {
		block := out[:min(BlockLen, len(out))]
		out = out[len(block):]
		r.ints(block)
	}
	return r.b, r.err
}

// ints decodes one block of integers.
func (r *reader) ints(out []int64) {
	kind := r.byte()
	width := uint(r.byte())
	if kind > deltas|overflow || width > 64 {
		r.fail()
		return
	}

	if kind&deltas != 0 {
		out[0] = r.varint()
		r.plan(out[1:], width, kind&overflow != 0)
		for i := 1; i < len(out); i++ {
			out[i] += out[i-1]
		}
		return
	}
	r.plan(out, width, kind&overflow != 0)
}

// plan decodes what plan.append wrote.
func (r *reader) plan(out []int64, width uint, patched bool) {
	base := r.varint()
	src := r.take(PackedLen(len(out), width))
	if r.err != nil {
		return
	}
	Bits(out, src, base, width)
	if !patched {
		return
	}

	at := 0
	for n := r.uvarint(); n > 0 && r.err == nil; n-- {
		gap := r.uvarint()
		high := r.uvarint()
		if gap >= uint64(len(out)-at) {
			r.fail()
			return
		}
		at += int(gap)
		out[at] += int64(high << width)
		at++
	}
}

// plan is the base and width chosen for a block.
type plan struct {
	base    int64
	width   uint
	patches int // the number of values that do not fit the width
	size    int // the estimated size in bytes
}

func (p *plan) flag() byte {
	if p.patches > 0 {
		return overflow
	}
	return 0
}

// append appends the base, the packed bits and the patches. A patch is the number of values skipped since the previous
// patch, followed by the high bits.
func (p *plan) append(dst []byte, v []int64) []byte {
	dst = binary.AppendVarint(dst, p.base)
	dst = AppendBits(dst, v, p.base, p.width)
	if p.patches == 0 {
		return dst
	}

	dst = binary.AppendUvarint(dst, uint64(p.patches))
	last := -1
	for i, x := range v {
		if u := uint64(x) - uint64(p.base); u>>p.width != 0 {
			dst = binary.AppendUvarint(dst, uint64(i-last-1))
			dst = binary.AppendUvarint(dst, u>>p.width)
			last = i
		}
	}
	return dst
}

// smallRange is the width up to which a block is stored relative to its minimum, without a search for a shorter plan.
const smallRange = 4

// planOf chooses a base and a width. The base is either the minimum, or lies just below a typical value, so that
// outliers on both sides become patches.
func planOf(v []int64) plan {
	lo, hi := v[0], v[0]
	for _, x := range v {
		lo, hi = min(lo, x), max(hi, x)
	}
	fullWidth := uint(bits.Len64(uint64(hi) - uint64(lo))) // the width that needs no patches
	best := plan{base: lo, width: fullWidth, size: headerLen + varintLen(lo) + PackedLen(len(v), fullWidth)}
	if fullWidth <= smallRange {
		return best
	}

	// Try a smaller width, with the largest values patched.
	var hist [65]int32
	for _, x := range v {
		hist[bits.Len64(uint64(x)-uint64(lo))]++
	}
	best.narrow(&hist, len(v), lo, false)
	if fullWidth <= 2*smallRange || len(v) < 8 {
		return best
	}

	// Try a range centred on a typical value.
	mid := typical(v)
	hist = [65]int32{}
	for _, x := range v {
		hist[bits.Len64(zigzag(int64(uint64(x)-uint64(mid))))]++
	}
	if around := best.around(&hist, len(v), mid); around.size < best.size {
		around.count(v)
		if around.size < best.size {
			best = around
		}
	}
	return best
}

// narrow replaces p by a plan with a smaller width, if patching the larger values makes the block shorter. hist counts
// the n values by the bit length of their difference from base. signed says that those differences are zigzag-encoded.
// An outlier below the base wraps around, so each patch is then estimated at its full length.
func (p *plan) narrow(hist *[65]int32, n int, base int64, signed bool) {
	patches, patchedBits := 0, 0 // the number of values longer than w bits, and the sum of their lengths
	for w := len(hist) - 2; w >= 0; w-- {
		patches += int(hist[w+1])
		patchedBits += int(hist[w+1]) * (w + 1)

		// A patch takes about one byte for its position, and a varint, with 7 bits per byte, for the bits above w.
		highBits := patchedBits - patches*w
		highBytes := (highBits + 6*patches) / 7
		if signed {
			highBytes = patches * ((64-w)/7 + 1)
		}

		size := headerLen + varintLen(base) + PackedLen(n, uint(w)) + highBytes + patches + patchCountLen
		if size < p.size {
			*p = plan{base: base, width: uint(w), patches: patches, size: size}
		}
	}
}

// around returns the best plan whose range is centred on mid. Its size is less than p.size only if it is an
// improvement.
func (p *plan) around(hist *[65]int32, n int, mid int64) plan {
	a := plan{size: p.size}
	a.narrow(hist, n, mid, true)
	if a.width > 0 {
		a.base = mid - 1<<(a.width-1)
	}
	return a
}

// count replaces the estimated patches and size of p by those that v really needs.
func (p *plan) count(v []int64) {
	p.patches = 0
	p.size = headerLen + varintLen(p.base) + PackedLen(len(v), p.width) + patchCountLen
	for _, x := range v {
		if u := uint64(x) - uint64(p.base); u>>p.width != 0 {
			p.patches++
			p.size += 1 + uvarintLen(u>>p.width)
		}
	}
}

// planOfDeltas returns a plan for the differences between consecutive values, which it stores in diff[1:]. If a sample
// suggests that they are no shorter than the values, it returns a plan with a huge size.
func planOfDeltas(v []int64, diff *[BlockLen]int64) plan {
	none := plan{size: 1 << 30}
	if len(v) < 8 {
		return none
	}

	plain := 0
	delta := 0
	step := max(1, len(v)/32)
	for i := step; i < len(v); i += step {
		plain += bits.Len64(zigzag(v[i] - v[0]))
		delta += bits.Len64(zigzag(v[i] - v[i-1]))
	}
	if delta >= plain {
		return none
	}

	for i := 1; i < len(v); i++ {
		diff[i] = v[i] - v[i-1]
	}
	p := planOf(diff[1:len(v)])
	p.size += varintLen(v[0])
	return p
}

// typical returns the median of nine evenly spaced values of v.
func typical(v []int64) int64 {
	var s [9]int64
	for i := range s {
		x := v[i*(len(v)-1)/8]
		k := i
		for ; k > 0 && s[k-1] > x; k-- {
			s[k] = s[k-1]
		}
		s[k] = x
	}
	return s[4]
}

// zigzag maps 0, -1, 1, -2, ... to 0, 1, 2, 3, ..., so that a small magnitude takes few bits whatever its sign.
func zigzag(v int64) uint64 { return uint64(v<<1) ^ uint64(v>>63) }

func uvarintLen(u uint64) int { return (bits.Len64(u|1) + 6) / 7 }

func varintLen(v int64) int { return uvarintLen(zigzag(v)) }
