package wire

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"math"
	"slices"
	"strings"

	"signalbox/engine/column"
)

// This file decodes frames, whose layout is described in frame.go. The head byte of each column gives mode, which
// selects an encoding of ints.go or floats.go, and exp, a power of ten by which the values were scaled. Only the values
// that are not NULL are stored, and valid is their number.

// Bounds of what a Decoder remembers.
const (
	maxSchemas        = 32       // beyond this, the least recently used schema is forgotten
	maxSchemaBytes    = 64 << 10 // a larger schema is not remembered
	defaultDictValues = 4096     // see Decoder.DictValues
	dictValueBytes    = 256      // the allowed mean length of a dictionary's values; with longer ones it is full earlier
)

// Decoder reads frames. It keeps schemas and dictionaries between frames, so that reading many frames of a stream
// allocates nothing per row. The batches of one schema share one *column.Schema. Each of their string columns shares
// one growing dictionary, so that codes can be compared between batches. Strings that do not repeat get a dictionary
// per frame.
//
// The zero Decoder is ready. It is not safe for concurrent use, and its batches must not be read while it decodes.
type Decoder struct {
	// DictValues is how many values the dictionary of a column may have before it is replaced. The default is 4096.
	DictValues int
	// Also selects columns to decode in addition to those that are requested by name. It may be nil.
	Also func(column.Field) bool

	// in and fields belong to the current call. As local variables they would escape to the heap.
	in     reader
	fields Fields

	crc        *crc32.Table
	schemas    []*knownSchema // most recently used first
	dictSerial uint64         // counts the frame dictionaries that were read, to detect duplicate values in one

	// These are scratch buffers. codes maps a frame's dictionary codes to those of the column's dictionary.
	ints  []int64
	reals []float64
	codes []uint32
}

// knownSchema is a decoded schema, and the state that its frames share.
type knownSchema struct {
	raw    []byte // its encoding in a frame; nil if it exceeds maxSchemaBytes
	schema *column.Schema
	weight int         // see cellWeight
	dicts  []knownDict // by column
	pool   pool        // see Readings.Pooled
}

// DecodeOptions say what to read of a frame, and into what.
type DecodeOptions struct {
	// Columns are the names of the wanted columns, ignoring case. Other columns are nil in Batch.Cols. nil selects all.
	Columns []string
	// Time also selects the event time, whatever its name.
	Time bool
	// Reuse, unless it is nil, provides the memory of the result, which may be the same batch.
	Reuse *column.Batch
}

// DecodeFrame reads a frame into a new batch. Any input gives either a batch or an error that wraps errCorrupt.
func DecodeFrame(src []byte, opt DecodeOptions) (*column.Batch, error) {
	var d Decoder
	return d.Decode(src, opt)
}

// Decode reads a frame. Any input gives either a batch or an error that wraps errCorrupt. After an error, the content
// of opt.Reuse is undefined.
func (d *Decoder) Decode(src []byte, opt DecodeOptions) (*column.Batch, error) {
	if d.crc == nil {
		d.crc = crcTable()
	}

	r := d.read(src, "frame")
	defer d.release()

	switch n := len(src) - 4; {
	case len(src) > MaxBatchBytes:
		r.fail("%d bytes, at most %d are allowed", len(src), MaxBatchBytes)
	case n < 0:
		r.fail("ends too early")
	case crc32.Checksum(src[:n], d.crc) != binary.LittleEndian.Uint32(src[n:]):
		r.fail("CRC does not match the %d bytes before it", n)
	default:
		r.b = src[:n]
	}

	rows := r.frameStart()
	known := d.schema(r)
	if r.err == nil {
		r.checkCells(rows, known.schema, known.weight)
	}
	if r.err != nil {
		return nil, r.err
	}

	b := reshape(opt.Reuse, known.schema)
	b.Len = rows
	for i := range b.Cols {
		f := &known.schema.Fields[i]
		asked := (opt.Time && i == known.schema.Time) || wanted(opt.Columns, f.Name)
		d.readColumn(r, known, b, i, asked || (d.Also != nil && d.Also(*f)))
		if r.err != nil {
			return nil, r.err
		}
	}
	return b, r.end()
}

// read points the decoder's reader at src. what names the input in errors.
func (d *Decoder) read(src []byte, what string) *reader {
	d.in = reader{b: src, what: what}
	return &d.in
}

// release lets go of the input, which may be part of a large allocation.
func (d *Decoder) release() { d.in.b = nil }

func wanted(names []string, name string) bool {
	return names == nil || slices.ContainsFunc(names, func(x string) bool { return strings.EqualFold(x, name) })
}

// reshape gives b the schema s and a slot for each of its columns. It keeps the old columns, so that their memory can
// be reused. b may be nil.
func reshape(b *column.Batch, s *column.Schema) *column.Batch {
	if b == nil {
		b = &column.Batch{}
	}
	if b.Schema != s {
		b.Schema = s
		b.Cols = slices.Grow(b.Cols[:0], len(s.Fields))[:len(s.Fields)]
	}
	return b
}

// schema reads the schema, or finds it among the known ones by its bytes. Comparing a prefix is enough, because the
// encoding of one schema is never a prefix of another's.
func (d *Decoder) schema(r *reader) *knownSchema {
	if r.err != nil {
		return nil
	}

	for i, k := range d.schemas {
		if bytes.HasPrefix(r.b[r.off:], k.raw) {
			r.off += len(k.raw)
			if i > 0 { // move it to the front
				copy(d.schemas[1:i+1], d.schemas[:i])
				d.schemas[0] = k
			}
			return k
		}
	}

	start := r.off
	s := r.schema()
	r.checkSchema(s)
	if r.err != nil {
		return nil
	}

	k := &knownSchema{schema: s, weight: cellWeight(s), dicts: make([]knownDict, len(s.Fields))}
	if r.off-start > maxSchemaBytes {
		return k
	}

	k.raw = bytes.Clone(r.b[start:r.off])
	if len(d.schemas) >= maxSchemas {
		d.schemas = d.schemas[:maxSchemas-1]
	}
	d.schemas = slices.Insert(d.schemas, 0, k)
	return k
}

func (r *reader) checkSchema(s *column.Schema) {
	if r.err != nil {
		return
	}
	if s.Time >= 0 && !isTime(s.Fields[s.Time].Type.Kind) {
		r.fail("time column %s is %s", s.Fields[s.Time].Name, s.Fields[s.Time].Type)
	}

	seen := make(map[string]bool, len(s.Fields))
	for _, f := range s.Fields {
		if seen[f.Name] {
			r.fail("column %s is there twice", f.Name)
		}
		seen[f.Name] = true
	}
}

// readColumn reads the values of column i into b, or skips them. In a small frame, a column has no length, and must be
// decoded even if it is not wanted.
func (d *Decoder) readColumn(r *reader, k *knownSchema, b *column.Batch, i int, want bool) {
	end := -1
	if b.Len > smallFrame {
		n := r.count(MaxBatchBytes, "bytes of a column")
		end = r.off + n
		if !want && r.err == nil {
			r.off = end
			b.Cols[i] = nil
			return
		}
	}

	if c, t := b.Cols[i], &k.schema.Fields[i].Type; c == nil {
		b.Cols[i] = &column.Column{Type: *t}
	} else if !sameType(&c.Type, t) { // in place, so that the columns of a batch stay adjacent in memory
		*c = column.Column{Type: *t}
	}

	d.values(r, k, i, b.Cols[i], b.Len)
	if end >= 0 && r.off != end {
		r.fail("column %s does not end where it should", k.schema.Fields[i].Name)
	}
	if !want {
		b.Cols[i] = nil
	}
}

// sameType is Type.Equal with a fast path for types that are not nested.
func sameType(a, b *column.Type) bool {
	return a.Kind == b.Kind &&
		((a.Kind.Storage() != column.StoreAny && a.Precision == b.Precision && a.Scale == b.Scale) || a.Equal(*b))
}

// values decodes the body of column i into c.
func (d *Decoder) values(r *reader, k *knownSchema, i int, c *column.Column, rows int) {
	head := r.byte()
	c.Resize(rows)
	valid := rows
	if head&headNulls != 0 {
		valid = r.mask(c, rows)
	}
	if r.err != nil {
		return
	}

	mode := int(head & headMode)
	exp := int(head >> headExp)
	if kind := c.Type.Kind; kind == column.Void || valid == 0 || rows == 0 {
		if head&^headNulls != 0 || (kind == column.Void && head != 0) {
			r.fail("head byte %#x of a column without values", head)
		}
		d.noValues(c, rows)
		return
	}

	switch c.Type.Kind.Storage() {
	case column.StoreI64:
		d.integers(r, c, valid, mode, exp)
	case column.StoreF64:
		d.doubles(r, c, valid, mode, exp)
	case column.StoreDict:
		d.dictionary(r, k, i, c, valid, mode, exp)
	case column.StoreDec:
		d.decimals(r, c, valid, mode, exp)
	default:
		nestedValues(r, c, rows, head)
	}
}

// noValues resets the storage of an all-NULL column, so that it holds no stale values or invalid codes.
func (d *Decoder) noValues(c *column.Column, rows int) {
	clear(c.I64)
	clear(c.F64)
	clear(c.Codes)
	clear(c.Dec)
	clear(c.Any)
	if c.Type.Kind.Storage() == column.StoreDict {
		c.Dict = column.DictOf([]string{""})
	}
	c.SetLen(rows)
}

func (d *Decoder) integers(r *reader, c *column.Column, valid, mode, exp int) {
	out := c.I64
	if valid < len(out) {
		d.ints = grow(d.ints, valid)
		out = d.ints
	}

	r.ints(mode, out)
	if exp > 0 {
		r.multiply(c.Type.Kind, out, exp)
	}

	r.checkRange(c.Type.Kind, out)
	if r.err == nil && valid < len(c.I64) {
		spread(c, c.I64, out)
	}
}

// multiply scales timestamps by 10^exp, which undoes Encoder.coarsestUnit.
func (r *reader) multiply(k column.Kind, v []int64, exp int) {
	if exp > 9 || exp%3 != 0 || !isTime(k) {
		r.fail("exponent %d of a %s", exp, k)
		return
	}
	u := intPow10[exp]
	for i, x := range v {
		v[i] = x * u // corrupt input may overflow, but the result is still a valid time
	}
}

// checkRange fails if a value is outside the range of its kind. Kinds that use all 64 bits need no check. Those are
// BIGINT, and the timestamps and the day-time interval, which follow Date in the order of column.Kind.
func (r *reader) checkRange(k column.Kind, v []int64) {
	if r.err != nil || k == column.BigInt || (k > column.Date && k != column.IntervalYM) {
		return
	}

	lo, hi := v[0], v[0]
	for _, x := range v {
		lo, hi = min(lo, x), max(hi, x)
	}
	r.inRange(k, lo, hi)
}

func (r *reader) inRange(k column.Kind, lo, hi int64) {
	var a, b int64
	switch k {
	case column.Boolean:
		a, b = 0, 1
	case column.TinyInt:
		a, b = math.MinInt8, math.MaxInt8
	case column.SmallInt:
		a, b = math.MinInt16, math.MaxInt16
	case column.Int, column.Date, column.IntervalYM:
		a, b = math.MinInt32, math.MaxInt32
	default:
		return
	}

	if lo < a || hi > b {
		r.fail("value out of the range of %s", k)
	}
}

// spread puts the dense values at the rows that are not NULL.
func spread[T any](c *column.Column, out, dense []T) {
	var zero T
	j := 0
	for i := range out {
		if c.IsNull(i) {
			out[i] = zero
			continue
		}
		out[i] = dense[j]
		j++
	}
}

func (d *Decoder) doubles(r *reader, c *column.Column, valid, mode, exp int) {
	out := c.F64
	if valid < len(out) {
		d.reals = grow(d.reals, valid)
		out = d.reals
	}

	switch {
	case exp <= maxExponent:
		d.ints = grow(d.ints, valid)
		r.ints(mode, d.ints)
		if r.err == nil {
			unscale(out, d.ints, exp)
		}
	case mode == modeXOR:
		r.xor(out)
	case mode == modeRaw:
		r.raw(out)
	default:
		r.fail("unknown mode %d of a vector of doubles", mode)
	}
	if r.err != nil {
		return
	}

	if c.Type.Kind == column.Float {
		for _, f := range out {
			r.checkFloat(column.Float, f)
		}
	}
	if valid < len(c.F64) {
		spread(c, c.F64, out)
	}
}

// checkFloat fails if k is FLOAT and f is neither a float32 value nor NaN.
func (r *reader) checkFloat(k column.Kind, f float64) {
	if k == column.Float && float64(float32(f)) != f && f == f {
		r.fail("%v is not a float", f)
	}
}

// dictionary reads the dictionary and the codes of a string column.
func (d *Decoder) dictionary(r *reader, k *knownSchema, i int, c *column.Column, valid, mode, exp int) {
	n := r.count(valid, "dictionary values")
	if n == 0 {
		r.fail("dictionary without values")
	}
	if exp != 0 || (n == 1 && mode != 0) {
		r.fail("head byte of a string column")
	}

	// Read the lengths of the values into d.ints, and then their concatenated bytes.
	d.ints = grow(d.ints, max(n, valid))
	total := 0
	for j := range n {
		l := r.uvarint()
		if l > MaxStringBytes {
			r.fail("value of %d bytes, at most %d are allowed", l, MaxStringBytes)
		}
		if r.err != nil {
			return
		}
		d.ints[j] = int64(l)
		total += int(l)
	}

	if text := r.take(total); r.err == nil {
		d.dict(r, &k.dicts[i], c, text, n)
	}
	if r.err != nil {
		return
	}
	d.readCodes(r, c, n, valid, mode)
}

// readCodes reads the codes of the rows into c, and translates them with d.codes. n is the size of the frame's
// dictionary. NULL rows get its first value.
func (d *Decoder) readCodes(r *reader, c *column.Column, n, valid, mode int) {
	out := c.Codes
	if n == 1 {
		for i := range out {
			out[i] = d.codes[0]
		}
		return
	}

	v := d.ints[:valid]
	r.ints(mode, v)
	if r.err != nil {
		return
	}
	for _, x := range v {
		if uint64(x) >= uint64(n) {
			r.fail("code %d of a dictionary of %d", x, n)
			return
		}
	}

	if valid == len(out) {
		for i, x := range v {
			out[i] = d.codes[x]
		}
		return
	}

	j := 0
	for i := range out {
		out[i] = d.codes[0]
		if !c.IsNull(i) {
			out[i] = d.codes[v[j]]
			j++
		}
	}
}

// decimals reads two integer vectors, the high and the low halves. The second has a head byte of its own.
func (d *Decoder) decimals(r *reader, c *column.Column, valid, mode, exp int) {
	d.ints = grow(d.ints, 2*valid)
	hi := d.ints[:valid]
	lo := d.ints[valid : 2*valid]

	r.ints(mode, hi)
	head := r.byte()
	if exp != 0 || head&^headMode != 0 {
		r.fail("head byte of a decimal column")
	}
	if r.err != nil {
		return
	}

	r.ints(int(head), lo)
	if r.err != nil {
		return
	}

	j := 0
	for i := range c.Dec {
		c.Dec[i] = column.Decimal128{}
		if !c.IsNull(i) {
			c.Dec[i] = column.Decimal128{Hi: hi[j], Lo: uint64(lo[j])}
			j++
		}
	}
}

func nestedValues(r *reader, c *column.Column, rows int, head byte) {
	if head&^headNulls != 0 {
		r.fail("head byte %#x of a nested column", head)
	}

	left := maxNested
	f := Fields{in: r}
	for i := range rows {
		c.Any[i] = column.NullDatum
		if r.err == nil && !c.IsNull(i) {
			f.datum(c.Type, &c.Any[i], &left)
		}
	}
}

// mask reads which rows are NULL and returns how many are not.
func (r *reader) mask(c *column.Column, rows int) (valid int) {
	kind := r.byte()
	words := (rows + 63) / 64
	if cap(c.Nulls) < words {
		c.Nulls = make([]uint64, words)
	}
	c.Nulls = c.Nulls[:words]
	clear(c.Nulls)

	switch kind {
	case maskBits:
		return r.bitMask(c, rows)
	case maskRuns:
		return r.runMask(c, rows)
	}
	r.fail("unknown kind %d of a mask", kind)
	return 0
}

func (r *reader) bitMask(c *column.Column, rows int) (valid int) {
	b := r.take((rows + 7) / 8)
	if r.err != nil {
		return 0
	}

	for i, x := range b {
		c.Nulls[i>>3] |= uint64(x) << (8 * (i & 7))
	}
	if last := rows & 7; last != 0 && b[len(b)-1]>>last != 0 {
		r.fail("mask longer than %d rows", rows)
	}

	for i := range rows {
		if !c.IsNull(i) {
			valid++
		}
	}
	return valid
}

// runMask reads a mask as alternating runs, starting with rows that are not NULL. Only the first run may be empty.
func (r *reader) runMask(c *column.Column, rows int) (valid int) {
	null := false
	for at := 0; at < rows && r.err == nil; null = !null {
		n := r.uvarint()
		if n > uint64(rows-at) || (n == 0 && at > 0) {
			r.fail("run of %d in a mask, %d rows are left", n, rows-at)
			return 0
		}

		for end := at + int(n); at < end; at++ {
			if null {
				c.Nulls[at>>6] |= 1 << (at & 63)
			} else {
				valid++
			}
		}
	}
	return valid
}
