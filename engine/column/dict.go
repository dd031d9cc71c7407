package column

import (
	"strings"
	"unsafe"

	"github.com/zeebo/xxh3"
)

// Dict maps small codes to strings. Codes are assigned in order of first use
// and never change, so a Dict may grow while columns refer to it. Two columns
// that share a *Dict can be compared and grouped by code: values are unique.
//
// The exceptions are private dictionaries after Dict.StopInterning or Column.LimitDict.
type Dict struct {
	Values []string

	// slots is a hash table with linear probing, which takes a tenth of the memory of a map. It is nil until it is
	// first needed, and its length is a power of two. A free slot is 0. In a used slot, the bits under the mask
	// len(slots)-1 hold a code plus 1. The higher bits hold the tag, a part of the value's hash that avoids most string
	// comparisons.
	slots []uint32

	// hints caches results of CodeOf, plus 1, indexed by the low bits of the source code. A hint is verified before it
	// is used.
	hints []uint32

	// block has room for the next values of a packed dictionary. It is only appended to.
	block []byte

	bytes      int  // the total length of the values that were added
	owns       bool // no value is part of a larger allocation, so others may keep one without copying it
	packed     bool // new values are copied into blocks, instead of being allocated one by one
	uninterned bool // Code always adds, so a value may have several codes
	perRow     bool // it is uninterned, and each row has an entry of its own; see Column.LimitDict
}

// NewDict returns an empty dictionary.
func NewDict() *Dict { return &Dict{owns: true} }

// NewDictSize returns an empty dictionary with room for n values.
func NewDictSize(n int) *Dict {
	d := &Dict{Values: make([]string, 0, n), owns: true}
	d.build(n)
	return d
}

// NewPackedDict is NewDictSize for a short-lived dictionary. Its values share allocations, so adding one is cheaper,
// but other dictionaries must copy it.
func NewPackedDict(n int) *Dict {
	d := NewDictSize(n)
	d.owns = false
	d.packed = true
	return d
}

// StopInterning makes d add every further value without looking for it, which suits strings that rarely repeat. Codes
// then say nothing about equality, so d has the restrictions that Column.LimitDict describes.
func (d *Dict) StopInterning() {
	*d = Dict{Values: d.Values, bytes: d.bytes, packed: true, uninterned: true}
}

// Interns reports whether each value has only one code.
func (d *Dict) Interns() bool { return !d.uninterned }

// DictOf wraps values that the caller knows to be unique, without an index; Code builds it when first needed.
func DictOf(values []string) *Dict { return &Dict{Values: values} }

// Len returns the number of codes.
func (d *Dict) Len() int { return len(d.Values) }

// Code returns the code of s, adding it when it is new.
func (d *Dict) Code(s string) uint32 { return d.code(s, false) }

// CodeBytes is Code for bytes; it copies them only when the value is new.
func (d *Dict) CodeBytes(b []byte) uint32 { return d.code(borrowed(b), false) }

// CodeOf is Code for the value that has the given code in src. It copies a new value only if that may be part of a
// larger allocation.
func (d *Dict) CodeOf(src *Dict, code uint32) uint32 {
	s := src.Values[code]
	if d.uninterned || src.uninterned || len(d.slots) == 0 {
		return d.code(s, src.owns)
	}

	if n := min(len(d.slots), maxHints); len(d.hints) < n {
		d.hints = make([]uint32, n)
	}
	hint := &d.hints[code&uint32(len(d.hints)-1)]
	if *hint == 0 || d.Values[*hint-1] != s {
		*hint = d.code(s, src.owns) + 1
	}
	return *hint - 1
}

// Borrow is Code for a dictionary that lives no longer than s does anyway. It never copies s.
func (d *Dict) Borrow(s string) uint32 {
	d.owns = false
	return d.code(s, true)
}

const maxHints = 1 << 14

// Find returns the code of s if it is in the dictionary.
func (d *Dict) Find(s string) (uint32, bool) {
	if d.slots == nil {
		d.build(len(d.Values))
	}
	at, tag := d.probe(s)
	if d.slots[at] == 0 {
		return 0, false
	}
	// A used slot is tag + code + 1.
	return d.slots[at] - tag - 1, true
}

// FindBytes is Find for bytes.
func (d *Dict) FindBytes(b []byte) (uint32, bool) { return d.Find(borrowed(b)) }

// borrowed returns b as a string without copying it. The string is valid only until b changes.
func borrowed(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// code implements Code. If owned is set, a new s is stored without being copied.
func (d *Dict) code(s string, owned bool) uint32 {
	if d.uninterned {
		return d.add(s, owned)
	}

	// Keep the table at most three quarters full.
	if len(d.slots)*3 < (len(d.Values)+1)*4 {
		d.build(2 * len(d.Values))
	}
	at, tag := d.probe(s)
	if d.slots[at] == 0 {
		d.slots[at] = tag + d.add(s, owned) + 1
	}
	return d.slots[at] - tag - 1
}

func (d *Dict) add(s string, owned bool) uint32 {
	if !owned {
		s = d.clone(s)
	}
	d.bytes += len(s)
	d.Values = append(d.Values, s)
	return uint32(len(d.Values)) - 1
}

// blockBytes is the size of a packed dictionary's allocations. It is small, because a value that outlives the
// dictionary, as in a nested value or an alert's label, keeps its whole block in memory.
const blockBytes = 1 << 10

// clone returns a copy of s.
func (d *Dict) clone(s string) string {
	if !d.packed || len(s) > blockBytes/4 {
		return strings.Clone(s)
	}

	if len(s) > cap(d.block)-len(d.block) {
		d.block = make([]byte, 0, blockBytes)
	}
	from := len(d.block)
	d.block = append(d.block, s...)
	return borrowed(d.block[from:])
}

// probe returns the slot that holds s, or else the free slot where s belongs. It also returns the tag of s.
func (d *Dict) probe(s string) (at, tag uint32) {
	hash := xxh3.HashString(s)
	mask := uint32(len(d.slots) - 1)
	tag = uint32(hash>>32) &^ mask
	for at = uint32(hash) & mask; ; at = (at + 1) & mask {
		if slot := d.slots[at]; slot == 0 || (slot&^mask == tag && d.Values[slot&mask-1] == s) {
			return at, tag
		}
	}
}

// build rebuilds the hash table, large enough that a quarter of it stays free with n values.
func (d *Dict) build(n int) {
	size := 16
	for size*3 < (n+1)*4 {
		size *= 2
	}
	d.slots = make([]uint32, size)
	for i, v := range d.Values {
		if at, tag := d.probe(v); d.slots[at] == 0 {
			d.slots[at] = tag + uint32(i) + 1
		}
	}
}

// Bytes returns the total length of all values that were added.
func (d *Dict) Bytes() int { return d.bytes }

// The size at which a reused dictionary is replaced, so that it does not grow with a stream.
const (
	fullValues = 4096
	fullBytes  = 4 << 20
)

// Full reports whether a reused dictionary should be replaced.
func (d *Dict) Full() bool { return len(d.Values) > fullValues || d.bytes > fullBytes }

// shared returns the dictionary for a column that copies n rows from a column with the dictionary d. It returns d
// itself if d can be shared, so that codes stay comparable and nothing is hashed.
func (d *Dict) shared(n int) *Dict {
	if !d.uninterned {
		return d
	}
	return NewDictSize(n)
}

// LimitDict is for a long-lived column whose rows are overwritten. Once the strings turn out to repeat rarely, the
// column stops interning them. Each row then has an entry of its own in Dict, which is overwritten with the row. That
// saves the hashing, and frees the strings of overwritten rows.
//
// From then on codes say nothing about equality, and Dict must not be shared. Such a column may be read by row, and
// as the source of Take, Pick and SetFrom, which intern what they copy. Expressions must not be evaluated over it.
func (c *Column) LimitDict() {
	if c.Dict != nil && c.Dict.Len() > fullValues+c.n/2 && !c.Dict.perRow {
		c.stopInterning()
	}
}

func (c *Column) stopInterning() {
	// Code 0 is reserved for a row that has no entry yet.
	own := &Dict{Values: make([]string, 1, c.n+1), owns: true, uninterned: true, perRow: true}
	for i, code := range c.Codes {
		c.Codes[i] = own.CodeOf(c.Dict, code)
	}
	c.Dict = own
}

// setString writes the string of row i. If owned is set, s is stored without being copied.
func (c *Column) setString(i int, s string, owned bool) {
	if !c.Dict.perRow || c.Codes[i] == 0 {
		c.Codes[i] = c.Dict.code(s, owned)
		return
	}
	if !owned {
		s = strings.Clone(s)
	}
	c.Dict.Values[c.Codes[i]] = s
}

// copyString is setString for a row of another column.
func (c *Column) copyString(i int, src *Column, r int) {
	if c.Dict.perRow {
		c.setString(i, src.Str(r), src.Dict.owns)
		return
	}
	c.Codes[i] = c.Dict.CodeOf(src.Dict, src.Codes[r])
}
