package pack

import "encoding/binary"

// PackedLen returns the number of bytes that n values of width bits take.
func PackedLen(n int, width uint) int { return (n*int(width) + 7) / 8 }

// AppendBits subtracts base from each value and appends the lowest width bits of the difference, lowest bit first.
func AppendBits(dst []byte, vals []int64, base int64, width uint) []byte {
	if width == 0 {
		return dst
	}

	// The lowest have bits of acc are waiting to be appended.
	mask := ^uint64(0) >> (64 - width)
	var acc uint64
	var have uint
	for _, v := range vals {
		d := (uint64(v) - uint64(base)) & mask
		acc |= d << have
		have += width
		if have >= 64 {
			dst = binary.LittleEndian.AppendUint64(dst, acc)
			have -= 64
			acc = d >> (width - have) // A shift by 64 gives 0, which is right if no bits are left over.
		}
	}

	for ; have > 0; have -= min(have, 8) {
		dst = append(dst, byte(acc))
		acc >>= 8
	}
	return dst
}

// Bits reverses AppendBits: it fills out with the values in src, each plus base. src must have PackedLen(len(out),
// width) bytes.
func Bits(out []int64, src []byte, base int64, width uint) {
	if width == 0 {
		for i := range out {
			out[i] = base
		}
		return
	}

	i := 0
	if width <= 56 {
		i = bitsFast(out, src, base, width)
	}
	mask := ^uint64(0) >> (64 - width)
	for ; i < len(out); i++ {
		out[i] = base + int64(bitsAt(src, uint(i)*width, width)&mask)
	}
}

// bitsFast reads each value with a single load of eight bytes, which suffices for a width of up to 56 bits. It stops
// where a load would pass the end of src, and returns the number of values read.
func bitsFast(out []int64, src []byte, base int64, width uint) int {
	mask := ^uint64(0) >> (64 - width)
	if len(src) < 8 {
		return 0
	}

	n := min(len(out), (len(src)-8)*8/int(width)+1)
	bit := uint(0)
	for i := range out[:n] {
		w := binary.LittleEndian.Uint64(src[bit>>3:])
		out[i] = base + int64(w>>(bit&7)&mask)
		bit += width
	}
	return n
}

// bitsAt reads up to 64 bits from a bit offset, byte by byte near the end of src. The caller masks off the bits beyond
// width.
func bitsAt(src []byte, bit, width uint) uint64 {
	var v uint64
	shift := bit & 7
	at := int(bit >> 3)
	if at+8 < len(src) {
		return binary.LittleEndian.Uint64(src[at:])>>shift | uint64(src[at+8])<<(64-shift)
	}

	for got := uint(0); got < width+shift && at < len(src); got += 8 {
		b := uint64(src[at])
		if got >= shift {
			v |= b << (got - shift)
		} else {
			v |= b >> (shift - got)
		}
		at++
	}
	return v
}
