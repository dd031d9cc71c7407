package pack

import (
	"encoding/binary"
	"math"
	"math/bits"
)

// The first byte of a block of floats selects its encoding. Every encoding turns each value into an integer m, and
// stores those with AppendInts. A value that has no m is an exception, which is stored separately with all of its 64
// bits. Distances are in units in the last place (ulps): neighbouring floats are 1 ulp apart. For example, 21.37 is m =
// 2137 with e = 2, and the sum 0.1 + 0.2 is m = 3 with e = 1 and a distance of 1.
const (
	asBits    = 0 // m is the float's bit pattern (see toOrdered), without the trailing zeros that all values share
	asDecimal = 1 // the value is m / 10^e, corrected by a distance
	asSingle  = 2 // like asDecimal, but m / 10^e is first rounded to 32 bits, as in a FLOAT
	asBinary  = 3 // the value is m * 2^k
)

const (
	maxExponent = 15      // the largest e of a decimal encoding
	maxExact    = 1 << 53 // integers below this are exact as floats
	maxBinary   = 62      // the most bits that m may have in asBinary
	maxUlps     = 1 << 24 // a value that is this far from its decimal becomes an exception
	sampleLen   = 48      // the number of values from which a block's encoding is chosen
	rawLen      = 9       // the approximate size of an exception, in bytes
)

// pow10 has the powers of ten up to maxExponent, all of which are exact as floats.
var pow10 = [maxExponent + 1]float64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15}

// toOrdered maps floats one-to-one to integers that sort as the floats do. Neighbouring floats give neighbouring
// integers.
func toOrdered(f float64) int64 {
	b := int64(math.Float64bits(f))
	// The bits of a negative float grow with its magnitude, so invert all but its sign.
	return b ^ int64(uint64(b>>63)>>1)
}

// fromOrdered is the inverse of toOrdered.
func fromOrdered(o int64) float64 {
	return math.Float64frombits(uint64(o ^ int64(uint64(o>>63)>>1)))
}

// decimal returns the float nearest to m / 10^e. With single, it then rounds that to a float32.
func decimal(m int64, e int, single bool) float64 {
	f := float64(m) / pow10[e]
	if single {
		return float64(float32(f))
	}
	return f
}

// nearest returns the m for which m / 10^e is nearest to f. It returns false if m would be too large to be exact as a
// float.
func nearest(f float64, e int) (int64, bool) {
	m := math.RoundToEven(float64(f * pow10[e]))
	if !(m > -maxExact && m < maxExact) { // This also rejects NaN.
		return 0, false
	}
	return int64(m), true
}

// form is the encoding of a block of floats.
type form struct {
	kind byte
	e    int // the exponent of ten, or k for asBinary
	cost int // the estimated size of the sample, in bits
}

// AppendFloats appends a column of floats. Readings that were parsed from decimals take few bits each. A sum of such
// readings is stored as a decimal plus a small rounding error. 32-bit floats and binary fractions can be stored as
// integers times a power of two. Other values keep their bit patterns.
func AppendFloats(dst []byte, v []float64) []byte {
	var s floatScratch
	last := form{}
	for len(v) > 0 {
		block := v[:min(BlockLen, len(v))]
		v = v[len(block):]
		last = s.choose(block, last)
		start := len(dst)
		dst = s.append(dst, block, last)

		// More than 56 bits per value suggests that the sample was not typical, so also try the plain bits.
		if last.kind != asBits && (len(dst)-start)*8 > len(block)*56 {
			if other := s.append(nil, block, form{kind: asBits}); len(other) < len(dst)-start {
				dst = append(dst[:start], other...)
			}
		}
	}
	return dst
}

// Floats decodes len(out) values that AppendFloats wrote, and returns the bytes after them.
func Floats(b []byte, out []float64) ([]byte, error) {
	r := reader{b: b}
	var s floatScratch
	for len(out) > 0 && r.err == nil {
		block := out[:min(BlockLen, len(out))]
		out = out[len(block):]
		r.floats(block, &s)
	}
	return r.b, r.err
}

// floatScratch is the scratch space for one block.
type floatScratch struct {
	m, u [BlockLen]int64 // the integer of each value, and its distance in ulps
	raw  [BlockLen]bool  // whether each value is an exception
}

// choose returns the encoding that is shortest for an evenly spaced sample of v. last is the encoding of the previous
// block. Its exponent is kept without a search as long as it does about as well as it did there.
func (s *floatScratch) choose(v []float64, last form) form {
	var sample [sampleLen]float64
	x := sample[:min(len(v), sampleLen)]
	single := true // all sampled values are exact as float32
	nonFinite := 0
	for i := range x {
		x[i] = v[i*(len(v)-1)/max(1, len(x)-1)]
		isNaN := x[i] != x[i]
		single = single && (isNaN || float64(float32(x[i])) == x[i])
		if isNaN || math.IsInf(x[i], 0) {
			nonFinite++
		}
	}

	best := form{kind: asBits, cost: bitsCost(x)}
	if nonFinite == len(x) {
		return best
	}
	if k, cost := binaryCost(x); cost < best.cost {
		best = form{asBinary, k, cost}
	}

	kinds := []byte{asDecimal, asSingle}
	if !single {
		kinds = kinds[:1]
	}
	for _, kind := range kinds {
		if last.kind == kind {
			cost, exact := decimalCost(x, last.e, kind == asSingle)
			asGoodAsBefore := exact || cost <= last.cost+len(x) // within one bit per sampled value
			if cost <= best.cost && asGoodAsBefore {
				best = form{kind, last.e, cost}
				continue
			}
		}
		for e := 0; e <= maxExponent; e++ {
			cost, exact := decimalCost(x, e, kind == asSingle)
			if cost < best.cost {
				best = form{kind, e, cost}
			}
			if exact { // A larger exponent would only make the integers longer.
				break
			}
		}
	}
	return best
}

// lengthHistogram is a histogram of integers by the bit length of their zigzag encoding.
type lengthHistogram [65]int

func (t *lengthHistogram) add(v int64) { t[bits.Len64(zigzag(v))]++ }

// cost returns the total bits for the n counted values at the best width. A longer value needs a patch (see ints.go),
// which is estimated to cost the remaining bits of a word plus 16.
func (t *lengthHistogram) cost(n int) int {
	best := 64 * n
	patches := 0
	for w := 64; w >= 0; w-- {
		best = min(best, w*n+patches*(64-w+16))
		patches += t[w]
	}
	return best
}

// bitsCost estimates the size of a sample as asBits, in bits.
func bitsCost(x []float64) int {
	var o [sampleLen]int64
	zeros := commonTrailingZeros(x)
	for i, f := range x {
		o[i] = toOrdered(f) >> zeros
	}
	return intsCost(o[:len(x)])
}

// intsCost estimates the size, in bits, of integers that are stored as differences from a typical one.
func intsCost(o []int64) int {
	var t lengthHistogram
	mid := typical(o)
	for _, v := range o {
		t.add(int64(uint64(v) - uint64(mid)))
	}
	return t.cost(len(o))
}

// commonTrailingZeros returns the number of trailing zero bits that toOrdered(f) has for all values, at most 63.
func commonTrailingZeros(x []float64) uint {
	or := uint64(0)
	for _, f := range x {
		or |= uint64(toOrdered(f))
	}
	return uint(min(bits.TrailingZeros64(or), 63))
}

// binaryRange returns the powers of two that bound the set bits of all finite, non-zero values: lo is that of the
// lowest bit, and hi is one above that of the highest. ok reports whether asBinary can represent that range.
func binaryRange(x []float64) (lo, hi int, ok bool) {
	lo, hi = 1<<20, -1<<20
	for _, f := range x {
		b := math.Float64bits(f)
		exp := int(b >> 52 & 0x7ff)
		mant := b & (1<<52 - 1)
		switch {
		case exp == 0x7ff, exp == 0 && mant == 0: // infinity, NaN or zero
			continue
		case exp == 0: // subnormal
			exp = 1
		default:
			mant |= 1 << 52
		}

		// The value is mant * 2^(exp-1075).
		lo = min(lo, exp-1075+bits.TrailingZeros64(mant))
		hi = max(hi, exp-1075+bits.Len64(mant))
	}

	fits := lo <= hi && hi-lo <= maxBinary
	return lo, hi, fits && lo > -1000 && lo < 1000
}

// binaryCost returns the exponent for asBinary, and the estimated size of the sample in bits, which is huge if asBinary
// cannot be used.
func binaryCost(x []float64) (k, cost int) {
	lo, _, ok := binaryRange(x)
	if !ok {
		return 0, 1 << 30
	}
	var o [sampleLen]int64
	for i, f := range x {
		o[i], _ = scaled(f, lo)
	}
	return lo, intsCost(o[:len(x)])
}

// scaled returns f * 2^-lo, and whether that is an integer from which f can be restored exactly.
func scaled(f float64, lo int) (int64, bool) {
	s := math.Ldexp(f, -lo)
	if !(s > -1<<maxBinary && s < 1<<maxBinary) {
		return 0, false
	}
	m := int64(s)
	return m, math.Float64bits(math.Ldexp(float64(m), lo)) == math.Float64bits(f)
}

// decimalCost estimates the size of a sample, in bits, as decimals with the exponent e. exact reports that every finite
// value equals its decimal.
func decimalCost(x []float64, e int, single bool) (cost int, exact bool) {
	var m, u [sampleLen]int64 // as in floatScratch, but without the exceptions
	n := 0
	exceptions := 0
	exact = true
	for _, f := range x {
		d, away, ok := split(f, e, single)
		if !ok {
			exceptions++
			exact = exact && (f != f || math.IsInf(f, 0))
			continue
		}
		m[n] = d
		u[n] = away
		exact = exact && away == 0
		n++
	}

	cost = exceptions * 8 * rawLen
	if n > 0 {
		cost += intsCost(m[:n]) + intsCost(u[:n])
	}
	return cost, exact
}

// split returns the m of the decimal nearest to f, and the distance of f from that decimal in ulps. ok is false if f
// has to be an exception.
func split(f float64, e int, single bool) (m, away int64, ok bool) {
	m, ok = nearest(f, e)
	if !ok {
		return 0, 0, false
	}
	away = toOrdered(f) - toOrdered(decimal(m, e, single))
	return m, away, away > -maxUlps && away < maxUlps
}

// append appends one block in the encoding f.
func (s *floatScratch) append(dst []byte, v []float64, f form) []byte {
	dst = append(dst, f.kind)
	switch f.kind {
	case asBits:
		zeros := commonTrailingZeros(v)
		for i, x := range v {
			s.m[i] = toOrdered(x) >> zeros
		}
		return AppendInts(append(dst, byte(zeros)), s.m[:len(v)])
	case asBinary:
		lo, _, ok := binaryRange(v)
		if !ok { // The sample missed values that do not fit. They become exceptions.
			lo = f.e
		}
		dst = binary.AppendVarint(dst, int64(lo))
		dst = s.numbers(dst, v, func(x float64) (m, away int64, ok bool) {
			m, ok = scaled(x, lo)
			return m, 0, ok
		})
		return dst
	}

	dst = append(dst, byte(f.e))
	dst = s.numbers(dst, v, func(x float64) (m, away int64, ok bool) { return split(x, f.e, f.kind == asSingle) })
	return AppendInts(dst, s.u[:len(v)])
}

// numbers converts the values to s.m and s.u with the function number. It appends the exceptions, and then s.m.
func (s *floatScratch) numbers(dst []byte, v []float64, number func(float64) (m, away int64, ok bool)) []byte {
	exceptions := 0
	last := int64(0)
	for i, x := range v {
		m, u, ok := number(x)
		s.raw[i] = !ok
		if !ok {
			// Repeating the previous integer in place of an exception compresses best.
			exceptions++
			m = last
			u = 0
		}
		s.m[i] = m
		s.u[i] = u
		last = m
	}

	// Each exception is the number of values skipped since the previous one, followed by its bits.
	dst = binary.AppendUvarint(dst, uint64(exceptions))
	for i, at := 0, 0; exceptions > 0; i++ {
		if s.raw[i] {
			dst = binary.AppendUvarint(dst, uint64(i-at))
			dst = binary.LittleEndian.AppendUint64(dst, math.Float64bits(v[i]))
			at = i + 1
			exceptions--
		}
	}
	return AppendInts(dst, s.m[:len(v)])
}

// floats decodes one block of floats.
func (r *reader) floats(out []float64, s *floatScratch) {
	m := s.m[:len(out)]
	u := s.u[:len(out)]
	switch kind := r.byte(); kind {
	case asBits:
		zeros := r.byte()
		r.column(m)
		if zeros > 63 || r.err != nil {
			r.fail()
			return
		}
		for i := range out {
			out[i] = fromOrdered(m[i] << zeros)
		}
	case asBinary:
		lo := r.varint()
		if lo < -1000 || lo > 1000 {
			r.fail()
			return
		}
		raw := r.skipExceptions(len(out))
		r.column(m)
		for i := range out {
			out[i] = math.Ldexp(float64(m[i]), int(lo))
		}
		r.applyExceptions(raw, out)
	case asDecimal, asSingle:
		e := int(r.byte())
		if e > maxExponent {
			r.fail()
			return
		}
		raw := r.skipExceptions(len(out))
		r.column(m)
		r.column(u)
		for i := range out {
			out[i] = fromOrdered(toOrdered(decimal(m[i], e, kind == asSingle)) + u[i])
		}
		r.applyExceptions(raw, out)
	default:
		r.fail()
	}
}

// column decodes a column of integers, unless r has already failed.
func (r *reader) column(out []int64) {
	if r.err == nil {
		r.b, r.err = Ints(r.b, out)
	}
}

// skipExceptions skips the exceptions of a block of n values, and returns a reader for them. They are stored before the
// integers, but can only be applied after those have been decoded.
func (r *reader) skipExceptions(n int) reader {
	count := r.uvarint()
	at := reader{b: r.b}
	if count > uint64(n) {
		r.fail()
	}
	for i := uint64(0); i < count && r.err == nil; i++ {
		r.uvarint()
		r.take(8)
	}
	at.b = at.b[:len(at.b)-len(r.b)]
	return at
}

// applyExceptions decodes the exceptions in raw, and stores each at its position in out.
func (r *reader) applyExceptions(raw reader, out []float64) {
	for at := 0; len(raw.b) > 0 && r.err == nil; at++ {
		gap := raw.uvarint()
		b := raw.take(8)
		if gap >= uint64(len(out)-at) || raw.err != nil {
			r.fail()
			return
		}
		at += int(gap)
		out[at] = math.Float64frombits(binary.LittleEndian.Uint64(b))
	}
}
