package wire

import (
	"cmp"
	"unicode/utf8"

	"signalbox/engine/column"
)

// knownDict is the dictionary that a string column shares across all frames of its schema.
//
// Frames from one source list their values in much the same order, so guess can usually predict the code of the next
// value without a hash lookup.
type knownDict struct {
	dict     *column.Dict
	lastSeen []uint64 // by code, the Decoder.dictSerial of the last frame dictionary that had the value
	size     int      // the total length of the values

	// These are the state of guess.
	next      uint32   // the code of the previous value, plus one
	successor []uint32 // by code, the value that followed it the last time that no guess was right
	resume    uint32   // the code that was expected before the latest run of failed guesses
	missed    bool     // no guess was right for the previous value

	// repeats counts the values of frames that dict already had.
	repeats int
	// unshared is how many more values go into a dictionary per frame, before sharing is tried again.
	unshared int
}

// A full shared dictionary serves as a sample of its column. If it has had less than one repeat per valuesPerRepeat
// values, sharing does not pay. It is then tried again only after sampleEvery times as many values.
const (
	valuesPerRepeat = 2
	sampleEvery     = 16
)

// The names of a fleet repeat only after every device has reported, so their sample must be as large as the limit
// allows. For values that are longer than maxNameBytes on average, textSample values are enough.
const (
	maxNameBytes = 64
	textSample   = 4096
)

func (k *knownDict) rarelyRepeats() bool { return k.repeats*valuesPerRepeat < k.dict.Len() }

// isFull reports whether the dictionary must be replaced before it gets n more values. It may have limit values.
func (k *knownDict) isFull(n, limit int) bool {
	values := k.dict.Len()
	if values+n > limit || k.size > limit*dictValueBytes {
		return true
	}
	return values >= textSample && k.size > values*maxNameBytes && k.rarelyRepeats()
}

// restart replaces a dictionary that is full.
func (k *knownDict) restart() {
	unshared := 0
	if k.dict != nil && k.rarelyRepeats() {
		unshared = sampleEvery * k.dict.Len()
	}
	*k = knownDict{dict: column.NewDict(), unshared: unshared}
}

// unsharedDict is like Decoder.dict, but gives the column a dictionary of its own, for strings that do not repeat
// between frames.
func (d *Decoder) unsharedDict(r *reader, c *column.Column, text []byte, n int) {
	c.Dict = column.NewPackedDict(n)
	for j := range n {
		b := text[:d.ints[j]]
		text = text[len(b):]
		if c.Type.Kind == column.String && !utf8.Valid(b) {
			r.fail(notUTF8, b)
			return
		}
		d.codes[j] = c.Dict.CodeBytes(b)
		if d.codes[j] != uint32(j) {
			r.fail(valueTwice, b)
			return
		}
	}
}

const (
	notUTF8    = "value %.40q is not UTF-8"
	valueTwice = "value %.40q is there twice in a dictionary"
)

// dict reads a frame's dictionary of n values. text is their concatenation, and d.ints has their lengths. It sets
// c.Dict, and fills d.codes with the code in c.Dict of each value.
func (d *Decoder) dict(r *reader, k *knownDict, c *column.Column, text []byte, n int) {
	d.dictSerial++
	d.codes = grow(d.codes, n)

	limit := cmp.Or(d.DictValues, defaultDictValues)
	if k.dict == nil || (k.unshared <= 0 && k.isFull(n, limit)) {
		k.restart()
	}

	if k.unshared > 0 {
		k.unshared -= n
		d.unsharedDict(r, c, text, n)
		return
	}

	k.repeats += n // each new value takes one off again
	c.Dict = k.dict
	k.next = 0
	k.resume = 0
	k.missed = false
	k.growToDict()

	for j := range n {
		l := int(d.ints[j])
		b := text[:l]
		text = text[l:]

		code, guessed := k.guess(b)
		if !guessed {
			var ok bool
			if code, ok = k.dict.FindBytes(b); !ok {
				if c.Type.Kind == column.String && !utf8.Valid(b) {
					r.fail(notUTF8, b)
					return // invalid values never enter the dictionary
				}
				code = k.dict.CodeBytes(b)
				k.size += l
				k.repeats--
				k.growToDict()
			}

			// Teach guess about this miss: where the sequence was interrupted, and which value followed the previous
			// one.
			if !k.missed {
				k.resume = k.next
			}
			if j > 0 {
				k.successor[k.next-1] = code
			}
		}

		k.missed = !guessed
		k.next = code + 1
		if k.lastSeen[code] == d.dictSerial {
			r.fail(valueTwice, b)
		}
		k.lastSeen[code] = d.dictSerial
		d.codes[j] = code
	}
}

// growToDict extends the per-code slices to the size of the dictionary. It grows in the decoder, and also when users of
// a batch add values.
func (k *knownDict) growToDict() {
	if more := k.dict.Len() - len(k.lastSeen); more > 0 {
		k.lastSeen = append(k.lastSeen, make([]uint64, more)...)
		k.successor = append(k.successor, make([]uint32, more)...)
	}
}

// guess predicts the code of the value b. It tries, in this order:
//
//   - the code after that of the previous value;
//   - the code that followed the previous value in an earlier frame;
//   - the code that was expected before, in case the previous value was out of order;
//   - the next code but one, in case this frame lacks a value.
func (k *knownDict) guess(b []byte) (code uint32, ok bool) {
	values := k.dict.Values
	if k.next < uint32(len(values)) && values[k.next] == string(b) {
		return k.next, true
	}

	if k.next > 0 {
		code = k.successor[k.next-1]
		if values[code] == string(b) {
			return code, true
		}
	}

	if k.resume < uint32(len(values)) && values[k.resume] == string(b) {
		return k.resume, true
	}
	if k.next+1 < uint32(len(values)) && values[k.next+1] == string(b) {
		return k.next + 1, true
	}
	return 0, false
}
