package wire

import (
	"encoding/binary"
	"math/bits"

	"signalbox/engine/column/pack"
)

// A mode says how a vector of integers is written. It takes three bits of a column's head byte, so there can be at most
// 8. Append, never renumber.
const (
	modeConst        = 0 // one value
	modeFOR          = 1 // frame of reference: minimum, width, packed differences to it
	modeDelta        = 2 // first value, then FOR of the differences
	modeDeltaOfDelta = 3 // first value, first difference, then FOR of the differences of the differences
	modeVarint       = 4 // each value as a zigzag varint
	modeDeltaVarint  = 5 // first value, each difference as a zigzag varint
	modeRuns         = 6 // (value, length - 1) of each run
)

// intStats is what one pass over a vector finds out, for choosing its mode. Differences may overflow, which decoding
// undoes.
type intStats struct {
	min, max     int64 // of the values
	dmin, dmax   int64 // of the differences between neighbours
	ddmin, ddmax int64 // of the differences of those differences
	runs         int   // of equal values
}

// statsOf needs a vector that is not empty.
func statsOf(v []int64) intStats {
	s := intStats{min: v[0], max: v[0], runs: 1}
	if len(v) < 2 {
		return s
	}

	prev := v[1]
	pd := v[1] - v[0]
	s.min = min(s.min, prev)
	s.max = max(s.max, prev)
	s.dmin = pd
	s.dmax = pd
	if pd != 0 {
		s.runs++
	}
	if len(v) > 2 {
		s.ddmin = 1<<63 - 1
		s.ddmax = -1 << 63
	}

	for _, x := range v[2:] {
		d := x - prev
		q := d - pd

		s.min = min(s.min, x)
		s.max = max(s.max, x)
		s.dmin = min(s.dmin, d)
		s.dmax = max(s.dmax, d)
		s.ddmin = min(s.ddmin, q)
		s.ddmax = max(s.ddmax, q)
		if d != 0 {
			s.runs++
		}
		prev = x
		pd = d
	}
	return s
}

// widthOf returns how many bits the offsets from lo need, for values up to hi.
func widthOf(lo, hi int64) uint { return uint(bits.Len64(uint64(hi) - uint64(lo))) }

func zigzag(v int64) uint64 { return uint64(v<<1) ^ uint64(v>>63) }

func uvarintLen(u uint64) int { return (bits.Len64(u|1) + 6) / 7 }

func varintLen(v int64) int { return uvarintLen(zigzag(v)) }

// chooseInts returns the mode with the shortest encoding. In a tie, it returns the lowest mode.
func chooseInts(v []int64, s *intStats) int {
	n := len(v)
	if s.min == s.max {
		return modeConst
	}

	best := modeFOR
	size := varintLen(s.min) + 1 + pack.PackedLen(n, widthOf(s.min, s.max))
	try := func(mode, n int) {
		if n < size {
			best = mode
			size = n
		}
	}

	try(modeDelta, varintLen(v[0])+varintLen(s.dmin)+1+pack.PackedLen(n-1, widthOf(s.dmin, s.dmax)))
	if n > 2 {
		try(modeDeltaOfDelta, varintLen(v[0])+varintLen(v[1]-v[0])+varintLen(s.ddmin)+1+pack.PackedLen(n-2, widthOf(s.ddmin, s.ddmax)))
	}
	if size > n { // a varint takes a byte at least, so it cannot win otherwise
		plain, delta := varintLens(v)
		try(modeVarint, plain)
		try(modeDeltaVarint, delta)
	}
	if s.runs*2 < size {
		try(modeRuns, runsLen(v))
	}
	return best
}

// varintLens returns the sizes of v in modeVarint and modeDeltaVarint.
func varintLens(v []int64) (plain, delta int) {
	var prev int64
	for _, x := range v {
		plain += varintLen(x)
		delta += varintLen(x - prev)
		prev = x
	}
	return plain, delta
}

// runsLen returns the size of v in modeRuns.
func runsLen(v []int64) int {
	n := 0
	start := 0
	for i := 1; i <= len(v); i++ {
		if i == len(v) || v[i] != v[start] {
			n += varintLen(v[start]) + uvarintLen(uint64(i-start-1))
			start = i
		}
	}
	return n
}

// appendInts appends a non-empty vector in a mode. tmp is scratch of the same length.
func appendInts(dst []byte, mode int, v, tmp []int64, s *intStats) []byte {
	switch mode {
	case modeConst:
		return binary.AppendVarint(dst, v[0])
	case modeFOR:
		return appendFOR(dst, v, s.min, s.max)
	case modeDelta:
		dst = binary.AppendVarint(dst, v[0])
		for i := 1; i < len(v); i++ {
			tmp[i] = v[i] - v[i-1]
		}
		return appendFOR(dst, tmp[1:len(v)], s.dmin, s.dmax)
	case modeDeltaOfDelta:
		dst = binary.AppendVarint(dst, v[0])
		dst = binary.AppendVarint(dst, v[1]-v[0])
		for i := 2; i < len(v); i++ {
			tmp[i] = v[i] - 2*v[i-1] + v[i-2]
		}
		return appendFOR(dst, tmp[2:len(v)], s.ddmin, s.ddmax)
	case modeVarint:
		for _, x := range v {
			dst = binary.AppendVarint(dst, x)
		}
	case modeDeltaVarint:
		var prev int64
		for _, x := range v {
			dst = binary.AppendVarint(dst, x-prev)
			prev = x
		}
	case modeRuns:
		dst = appendRuns(dst, v)
	}
	return dst
}

func appendFOR(dst []byte, v []int64, lo, hi int64) []byte {
	w := widthOf(lo, hi)
	dst = binary.AppendVarint(dst, lo)
	dst = append(dst, byte(w))
	return pack.AppendBits(dst, v, lo, w)
}

func appendRuns(dst []byte, v []int64) []byte {
	start := 0
	for i := 1; i <= len(v); i++ {
		if i == len(v) || v[i] != v[start] {
			dst = binary.AppendVarint(dst, v[start])
			dst = binary.AppendUvarint(dst, uint64(i-start-1))
			start = i
		}
	}
	return dst
}

// ints fills out, which is not empty, from a vector written in mode.
func (r *reader) ints(mode int, out []int64) {
	switch mode {
	case modeConst:
		v := r.varint()
		for i := range out {
			out[i] = v
		}
	case modeFOR:
		r.frameOfReference(out)
	case modeDelta:
		out[0] = r.varint()
		r.frameOfReference(out[1:])
		for i := 1; i < len(out); i++ {
			out[i] += out[i-1]
		}
	case modeDeltaOfDelta:
		r.deltaOfDelta(out)
	case modeVarint:
		for i := range out {
			out[i] = r.varint()
		}
	case modeDeltaVarint:
		var v int64
		for i := range out {
			v += r.varint()
			out[i] = v
		}
	case modeRuns:
		r.intRuns(out)
	default:
		r.fail("unknown mode %d of a vector of integers", mode)
	}
}

func (r *reader) frameOfReference(out []int64) {
	base := r.varint()
	w := uint(r.byte())
	if w > 64 {
		r.fail("width of %d bits", w)
		return
	}
	if src := r.take(pack.PackedLen(len(out), w)); r.err == nil {
		pack.Bits(out, src, base, w)
	}
}

func (r *reader) deltaOfDelta(out []int64) {
	if len(out) < 2 {
		r.fail("differences of differences of %d values", len(out))
		return
	}
	out[0] = r.varint()
	d := r.varint()
	r.frameOfReference(out[2:])
	if r.err != nil {
		return
	}

	v := out[0] + d
	out[1] = v
	for i, q := range out[2:] {
		d += q
		v += d
		out[i+2] = v
	}
}

func (r *reader) intRuns(out []int64) {
	for i := 0; i < len(out); {
		v := r.varint()
		n := r.uvarint()
		if n >= uint64(len(out)-i) {
			r.fail("run of %d values, %d rows are left", n+1, len(out)-i)
		}
		if r.err != nil {
			return
		}
		for end := i + int(n); i <= end; i++ {
			out[i] = v
		}
	}
}
