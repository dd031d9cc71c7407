package lineproto

import (
	"encoding/binary"
	"math/bits"
)

// maxSeries limits the number of remembered series. At the limit, all are forgotten and learned again.
const maxSeries = 1 << 18

// absent is the code of a tag that a series does not have.
const absent = ^uint32(0)

// series is a measurement with its tags, exactly as they are written in a line, together with their decoded form.
type series struct {
	hash   uint64
	stream *stream
	shape  *shape // the fields of a recent line, or nil if they have no shape
	off    uint32 // the text of the series is seriesTable.text[off:off+len]
	len    uint32
	codes  uint32 // the index in seriesTable.codes of the first tag code
}

// seriesTable finds a series by the bytes of its measurement and tags.
type seriesTable struct {
	slots []uint32 // a hash table of indexes into all, plus 1; 0 is free, and the length is a power of two
	all   []series
	text  []byte   // the texts of all series
	codes []uint32 // for each series, a dictionary code or absent for each column of stream.strs
}

// These words repeat one byte eight times, for searching eight bytes at once.
const spaces = 0x2020202020202020
const (
	lows  = 0x0101010101010101
	highs = 0x8080808080808080
)

func mixHash(h, w uint64) uint64 {
	hi, lo := bits.Mul64(h^w, 0x9E3779B97F4A7C15)
	return hi ^ lo
}

// hashSeries returns the index of the first space from p on, and a hash of the bytes before it. It works on eight bytes
// at a time, so buf needs slack after its data. end is -1 if there is no space.
func hashSeries(buf []byte, p int) (end int, h uint64) {
	h = 0x2545F4914F6CDD1D
	for {
		if p+8 > len(buf) {
			return -1, 0
		}
		w := binary.LittleEndian.Uint64(buf[p:])
		// The XOR turns spaces into zero bytes, and the lowest set bit of m marks the first of them. k is the number of
		// bits before that byte. Only those bits of the last word are hashed, together with their number.
		x := w ^ spaces
		if m := (x - lows) &^ x & highs; m != 0 {
			k := bits.TrailingZeros64(m) &^ 7
			return p + k>>3, mixHash(h, w&(1<<k-1)|uint64(k)<<56)
		}
		h = mixHash(h, w)
		p += 8
	}
}

// find returns the series with the given text, or nil.
func (m *seriesTable) find(hash uint64, text []byte) *series {
	if len(m.slots) == 0 {
		return nil
	}

	mask := uint64(len(m.slots) - 1)
	for p := hash & mask; ; p = (p + 1) & mask {
		v := m.slots[p]
		if v == 0 {
			return nil
		}
		s := &m.all[v-1]
		if s.hash == hash && string(m.text[s.off:s.off+s.len]) == string(text) {
			return s
		}
	}
}

// add remembers a new series. The caller must set its stream and append its tag codes to m.codes.
func (m *seriesTable) add(hash uint64, text []byte) *series {
	if len(m.all) >= maxSeries || len(m.text) > 1<<30 {
		m.reset()
	}
	if len(m.all)*2 >= len(m.slots) {
		m.grow()
	}

	m.all = append(m.all, series{hash: hash, off: uint32(len(m.text)), len: uint32(len(text)), codes: uint32(len(m.codes))})
	m.text = append(m.text, text...)
	m.place(hash, uint32(len(m.all)))
	return &m.all[len(m.all)-1]
}

// place stores v in the first free slot for a hash.
func (m *seriesTable) place(hash uint64, v uint32) {
	mask := uint64(len(m.slots) - 1)
	p := hash & mask
	for m.slots[p] != 0 {
		p = (p + 1) & mask
	}
	m.slots[p] = v
}

func (m *seriesTable) grow() {
	m.slots = make([]uint32, max(64, 2*len(m.slots)))
	for i := range m.all {
		m.place(m.all[i].hash, uint32(i+1))
	}
}

func (m *seriesTable) reset() {
	clear(m.slots)
	m.all = m.all[:0]
	m.text = m.text[:0]
	m.codes = m.codes[:0]
}

// learn remembers the series and shape of a decoded entry for the scanner. line is the input from the start of the
// entry. A series is remembered only if the text up to the first space equals its decoded measurement and tags, so that
// it has no escapes.
func (r *Reader) learn(st *stream, e *entry, line []byte) {
	r.plain = append(r.plain[:0], e.name...)
	for _, t := range e.tags {
		r.plain = append(append(append(append(r.plain, ','), t.key...), '='), t.value...)
	}
	if len(line) <= len(r.plain) || string(line[:len(r.plain)]) != string(r.plain) || line[len(r.plain)] != ' ' {
		return
	}
	for _, b := range r.plain {
		if b == ' ' || b == '\\' {
			return
		}
	}

	// hashSeries needs the space that ends the text, and a word of slack.
	end, hash := hashSeries(append(r.plain, " \x00\x00\x00\x00\x00\x00\x00\x00"...), 0)
	text := r.plain[:end]
	s := r.known.find(hash, text)
	if s == nil {
		s = r.known.add(hash, text)
		s.stream = st

		// For each wanted STRING column, store the code of the tag that fills it. byName alone would not do, because it
		// also gives 0 for an undeclared tag.
		for _, col := range st.strs {
			code := absent
			for _, t := range e.tags {
				if st.byName[string(t.key)] == col && string(t.key) == st.schema.Fields[col].Name {
					code = st.batch.Cols[col].Dict.CodeBytes(t.value)
				}
			}
			r.known.codes = append(r.known.codes, code)
		}
	}

	s.shape = st.learnShape(e)
	if len(st.shapes) > maxTriedShapes {
		st.learnFields(e)
	}
}
