package lineproto

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"strconv"
	"unsafe"
)

// This file is the scanner, the fast path of Reader. It parses a line such as `cpu,host=a load=0.5,n=3i 1700000000` by
// comparing it with earlier lines. The text before the first space is the line's series (series.go). The names and
// types of its fields, in order, are its shape (shape.go). A column is wanted if the caller asked for it in
// Stream.Columns. The scanner does not diagnose errors: it leaves any line that it does not expect to the library.
// The scanner parses eight bytes at a time in a uint64 (SWAR). After an XOR with zeros, which is "00000000", the digits
// are the bytes from 0 to 9. Adding 0x76 to each byte then sets the high bit of the first byte that is not a digit.
const zeros = 0x3030303030303030

// pow10 are the powers of ten that are exact in a DOUBLE.
var pow10 = [...]float64{
	1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11,
	1e12, 1e13, 1e14, 1e15, 1e16, 1e17, 1e18, 1e19, 1e20, 1e21, 1e22}

var int10 = [...]uint64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8}

// digits counts the leading ASCII digits of eight bytes and returns their value. It combines countDigits and
// digitsValue. See the latter for the last three lines, and zeros for the first three.
func digits(w uint64) (n int, v uint64) {
	x := w ^ zeros
	m := ((x + 0x7676767676767676) | x) & highs
	n = bits.TrailingZeros64(m) >> 3
	x <<= uint(8-n) * 8
	x = x*10 + x>>8
	return n, ((x&0x000000FF000000FF)*(100+1000000<<32) + (x>>16&0x000000FF000000FF)*(1+10000<<32)) >> 32
}

// digitsValue returns the value of the first n of eight bytes, which must be digits. The first digit is the lowest byte
// of w. For "12345678", the three steps are:
//
//  1. The shift drops the bytes after the digits, and pads the number to eight digits with leading zeros.
//  2. Each digit times 10 plus its successor leaves the pairs 12, 34, 56 and 78 in bytes 0, 2, 4 and 6.
//  3. The masks select 12 and 56, and then 34 and 78. Each factor holds two weights, so that the upper 32 bits of the
//     sum are 12*1000000 + 56*100 + 34*10000 + 78*1.
func digitsValue(w uint64, n int) uint64 {
	x := (w ^ zeros) << (uint(8-n) * 8 & 63)
	x = x*10 + x>>8
	return ((x&0x000000FF000000FF)*(100+1000000<<32) + (x>>16&0x000000FF000000FF)*(1+10000<<32)) >> 32
}

// countDigits counts the leading ASCII digits of eight bytes.
func countDigits(w uint64) int {
	x := w ^ zeros
	return bits.TrailingZeros64(((x+0x7676767676767676)|x)&highs) >> 3
}

// scan is the fast path. It consumes ordinary lines whose series and shape have been seen before, until it meets
// another line, the batches are full or the window ends. It consumes only whole lines, so the line at which it stops is
// left for the slow path.
func (r *Reader) scan() {
	w := r.win
	buf := w.buf[:w.end+slack]

	// An exit before r.begin returns, because there is nothing to undo. A later one breaks, to reach the cleanup below.
	for r.total < r.opt.Rows {
		// Look up the measurement and tags, which end at the first space.
		q, hash := hashSeries(buf, w.pos)
		if q < 0 {
			return
		}
		s := r.known.find(hash, buf[w.pos:q])
		if s == nil {
			return
		}

		st := s.stream
		if !st.started && st.refusal == "" {
			r.begin(st)
			if len(r.known.all) == 0 {
				break // begin replaced a dictionary and reset r.known, so s is no longer valid.
			}
		}

		// Parse the fields into the next row, and then the timestamp.
		p := -1
		shape := s.shape
		if shape != nil {
			p = shape.scan(w, q+1, st.n)
		}
		if p < 0 {
			p, shape = s.scanOtherShapes(w, q+1)
			if p < 0 {
				break
			}
		}
		p, time := scanTime(buf, p)
		if p < 0 || p > w.end || p-w.pos > maxLine {
			break
		}

		if st.refusal == "" {
			st.commit(s, shape, r.known.codes, time)
			r.total++
		} else {
			r.refuseUndeclared(st, buf[w.pos:p])
		}
		w.pos = p
		w.line++
	}

	// If the last line began a stream's batch and then added no row, undo that, so that Next returns no empty batch.
	if n := len(r.order); n > 0 && r.order[n-1].n == 0 {
		r.abandon(r.order[n-1])
	}
}

// scanOtherShapes serves a series with optional fields. It tries the other shapes of the stream on the fields that
// start at the given index, and switches the series to the first that fits. It returns what shape.scan does, and the
// shape. If there are too many shapes to try, it scans the fields by name.
func (s *series) scanOtherShapes(w *window, fields int) (int, *shape) {
	st := s.stream
	if len(st.shapes) > maxTriedShapes {
		return st.scanByName(w, fields), &st.anyShape
	}

	for _, other := range st.shapes {
		if other == s.shape {
			continue
		}
		if p := other.scan(w, fields, st.n); p >= 0 {
			s.shape = other
			return p, other
		}
	}
	return -1, nil
}

// maxTriedShapes limits scanOtherShapes, because trying more shapes costs more than looking up each field.
const maxTriedShapes = 8

// scanByName is shape.scan for any sequence of the fields in st.anyShape, whose missing columns it sets for this line.
func (st *stream) scanByName(w *window, p int) int {
	buf := w.buf[:w.end+slack]
	var line []byte // the result of plainLine, once the first string field is reached
	clear(st.set)
	for range maxFields {
		name := buf[p:min(p+maxName+1, len(buf))]
		i, known := st.fieldIndex[string(name[:max(0, bytes.IndexByte(name, '='))])]
		if !known {
			return -1
		}
		f := &st.anyShape.fields[i]
		p += f.klen
		if p+numberRoom > len(buf) {
			return -1
		}

		switch f.op {
		case opFloat, opFloat32:
			p = f.float(buf, p, st.n)
		case opInt, opIntSmall, opIntWide:
			p = f.int(buf, p, st.n)
		case opBool:
			p = f.bool(buf, p, st.n)
		default:
			if line == nil {
				line = w.plainLine(p)
			}
			p = f.string(line, p, st.n, &w.unescaped)
		}
		if f.col >= 0 {
			st.set[f.col] = true
		}

		switch {
		case p < 0 || (buf[p] != ',' && buf[p] != ' '):
			return -1
		case buf[p] == ' ':
			st.anyShape.missing = st.appendUnset(st.anyShape.missing[:0], st.set)
			return p + 1
		}
		p++
	}
	return -1
}

// numberRoom is how many bytes must follow a key, because the number parsers do not check len(buf). It covers the
// longest number (32 bytes, see longFloat) and its separator.
const numberRoom = 40

// scanTime parses a timestamp of up to 18 digits, or of 19 if they safely fit an int64, and the line ending after it.
// It returns the start of the next line and the timestamp, or -1 if the text is anything else.
func scanTime(buf []byte, p int) (int, int64) {
	if p+32 > len(buf) {
		return -1, 0
	}

	n, v := digits(binary.LittleEndian.Uint64(buf[p:]))
	if n == 0 {
		return -1, 0
	}
	if n == 8 {
		n2, v2 := digits(binary.LittleEndian.Uint64(buf[p+8:]))
		v = v*int10[n2] + v2
		n = 8 + n2
		if n2 == 8 {
			n3, v3 := digits(binary.LittleEndian.Uint64(buf[p+16:]))
			// v has the first 16 digits. The limit is one below the first 16 of math.MaxInt64, so any three more fit.
			if n3 > 3 || (n3 == 3 && v > 9_223_372_036_854_774) {
				return -1, 0
			}
			v = v*int10[n3] + v3
			n = 16 + n3
		}
	}

	p += n
	if buf[p] == '\r' {
		p++
	}
	if buf[p] != '\n' {
		return -1, 0
	}
	return p + 1, int64(v)
}

// commit completes the row whose fields shape.scan has written. It sets the time, and fills each remaining wanted
// column with the tag of the series, or with NULL. codes is seriesTable.codes.
func (st *stream) commit(s *series, shape *shape, codes []uint32, time int64) {
	st.putTime(time)
	for _, col := range shape.missing {
		// The series has one dictionary code for each column in st.strs, starting at codes[s.codes]. The code stays
		// absent if col is not among those columns, or the series lacks that tag.
		code := absent
		for i, c := range st.strs {
			if c == col {
				code = codes[int(s.codes)+i]
			}
		}
		if code == absent {
			st.null(col)
		} else {
			st.batch.Cols[col].Codes[st.n] = code
		}
	}
	st.n++
}

// scan parses the fields of a line from index p, and writes the wanted values into the given row. It returns the index
// at which the timestamp starts, or -1 unless the line has exactly this shape in its plainest form.
func (s *shape) scan(w *window, p, row int) int {
	buf := w.buf[:w.end+slack]
	last := len(s.fields) - 1
	var line []byte // the result of plainLine, once the first string field is reached
	for i := range s.fields {
		f := &s.fields[i]
		// The key is the field's name and '=', and has klen bytes.
		if p+f.klen+numberRoom > len(buf) {
			return -1
		}

		// Compare the first eight bytes of the key as one word, key8. mask8 ignores the bytes after a shorter key, and
		// rest is the remainder of a longer one.
		if (binary.LittleEndian.Uint64(buf[p:])^f.key8)&f.mask8 != 0 {
			return -1
		}
		if f.rest != "" && string(buf[p+8:p+f.klen]) != f.rest {
			return -1
		}
		p += f.klen

		switch f.op {
		case opFloat, opFloat32:
			p = f.float(buf, p, row)
		case opInt, opIntSmall, opIntWide:
			p = f.int(buf, p, row)
		case opBool:
			p = f.bool(buf, p, row)
		default:
			if line == nil {
				line = w.plainLine(p)
			}
			p = f.string(line, p, row, &w.unescaped)
		}

		if p < 0 {
			return -1
		}
		want := byte(',')
		if i == last {
			want = ' '
		}
		if buf[p] != want {
			return -1
		}
		p++
	}
	return p
}

// floatEnd returns the offsets from p of a float's decimal point and of its end. Without a point, dot equals end. Both
// come from the same two words, so that the next field need not wait for two searches. end is 0 unless the text has one
// to seven digits, optionally followed by a point and more digits, and ends within the sixteen bytes.
func floatEnd(buf []byte, p int) (dot, end int) {
	w := binary.LittleEndian.Uint64(buf[p:])
	x := w ^ zeros
	nonDigits := ((x + 0x7676767676767676) | x) & highs
	dotBit := bits.TrailingZeros64(nonDigits) &^ 7 // the bit offset of the first byte that is not a digit
	if dotBit == 0 || dotBit == 64 {
		return 0, 0
	}

	dot = dotBit >> 3
	if byte(w>>dotBit) != '.' {
		return dot, dot
	}

	// Clear the point's bit, to find the next byte that is not a digit.
	nonDigits &= nonDigits - 1
	if nonDigits != 0 {
		end = bits.TrailingZeros64(nonDigits) >> 3
	} else {
		n := countDigits(binary.LittleEndian.Uint64(buf[p+8:]))
		if n == 8 {
			return 0, 0
		}
		end = 8 + n
	}
	if end == dot+1 {
		return 0, 0
	}
	return dot, end
}

// int parses an integer of up to 15 digits with the suffix i, and stores it in row if the field is wanted. Like the
// other value parsers, it returns the index after the value, or -1 to leave the line to the library.
func (f *shapeField) int(buf []byte, p, row int) int {
	neg := buf[p] == '-'
	if neg {
		p++
	}
	w := binary.LittleEndian.Uint64(buf[p:])
	// An unwanted value needs only to be skipped.
	if f.col < 0 && f.op == opInt {
		if n := countDigits(w); n > 0 && n < 8 && buf[p+n] == 'i' {
			return p + n + 1
		}
	}

	n, u := digits(w)
	if n == 0 {
		return -1
	}
	p += n
	if n == 8 {
		n2, u2 := digits(binary.LittleEndian.Uint64(buf[p:]))
		if n2 == 8 {
			return -1
		}
		u = u*int10[n2] + u2
		p += n2
	}
	if buf[p] != 'i' {
		return -1
	}

	v := int64(u)
	if neg {
		v = -v
	}
	switch f.op {
	case opIntSmall:
		if v < f.lo || v > f.hi {
			return -1
		}
		fallthrough
	case opInt:
		if f.i64 != nil {
			f.i64[row] = v
		}
	default:
		if f.f64 != nil {
			f.f64[row] = float64(v)
		}
	}
	return p + 1
}

// float parses digits with at most one point among them.
func (f *shapeField) float(buf []byte, p, row int) int {
	start := p
	if buf[p] == '-' {
		p++
	}
	dot, end := floatEnd(buf, p)
	if end == 0 {
		return f.longFloat(buf, start, p, row)
	}
	if f.f64 == nil {
		return p + end
	}

	// Read all digits as one integer: 12.345 gives u = 12345 and frac = 3.
	u := digitsValue(binary.LittleEndian.Uint64(buf[p:]), dot)
	frac := 0
	if end > dot {
		frac = end - dot - 1
		n := min(frac, 8)
		u = u*int10[n] + digitsValue(binary.LittleEndian.Uint64(buf[p+dot+1:]), n)
		if frac > 8 {
			u = u*int10[frac-8] + digitsValue(binary.LittleEndian.Uint64(buf[p+dot+9:]), frac-8)
		}
	}

	x := float64(u) / pow10[frac] // With at most 15 digits both operands are exact, so the result is rounded correctly.

	if p > start { // There was a minus sign.
		x = -x
	}
	if f.op == opFloat32 {
		x = float64(float32(x))
	}
	f.f64[row] = x
	return p + end
}

// longFloat uses strconv to parse up to 32 bytes of digits with at most one point between them. start is the index of
// the value, and p the index after its sign.
func (f *shapeField) longFloat(buf []byte, start, p, row int) int {
	points := 0
	for ; p-start < 32; p++ {
		isDigit := buf[p]-'0' <= 9
		isFirstPoint := buf[p] == '.' && points == 0 && p > start
		if !isDigit && !isFirstPoint {
			break
		}
		if isFirstPoint {
			points++
		}
	}

	// The number must end with a digit, and must not begin with "-.".
	if p == start || buf[p-1]-'0' > 9 || (buf[start+1] == '.' && buf[start] == '-') {
		return -1
	}

	if f.f64 == nil {
		return p
	}
	x, err := strconv.ParseFloat(unsafe.String(&buf[start], p-start), 64)
	if err != nil {
		return -1
	}
	if f.op == opFloat32 {
		x = float64(float32(x))
	}
	f.f64[row] = x
	return p
}

// bool reads true, false, t or f.
func (f *shapeField) bool(buf []byte, p, row int) int {
	v := int64(0)
	switch w := binary.LittleEndian.Uint64(buf[p:]); {
	case uint32(w) == 0x65757274: // "true"
		v = 1
		p += 4
	case w&0xffffffffff == 0x65736c6166: // "false"
		p += 5
	case byte(w) == 't':
		v = 1
		p++
	case byte(w) == 'f':
		p++
	default:
		return -1
	}
	if f.i64 != nil {
		f.i64[row] = v
	}
	return p
}

// string parses a quoted string. line is the result of plainLine, and scratch is reusable memory.
func (f *shapeField) string(line []byte, p, row int, scratch *[]byte) int {
	if p >= len(line) || line[p] != '"' {
		return -1
	}
	p++
	n := bytes.IndexByte(line[p:], '"')
	if n < 0 {
		return -1
	}

	value := line[p : p+n]
	if bytes.IndexByte(value, '\\') >= 0 {
		value, n = unescape((*scratch)[:0], line[p:])
		*scratch = value
		if n < 0 {
			return -1
		}
	}
	if f.codes != nil {
		f.codes[row] = f.dict.CodeBytes(value)
	}
	return p + n + 1
}

// unescape appends to dst the string that ends at the first unescaped quote of text, and returns the index of that
// quote. The index is -1 if there is none, or if a backslash precedes anything but a quote or a backslash.
func unescape(dst, text []byte) ([]byte, int) {
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '"':
			return dst, i
		case '\\':
			i++
			if i == len(text) || (text[i] != '"' && text[i] != '\\') {
				return dst, -1
			}
		}
		dst = append(dst, text[i])
	}
	return dst, -1
}
