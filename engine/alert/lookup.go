package alert

import (
	"signalbox/engine/column"
	"signalbox/engine/column/text"
)

// lookup returns the key of row i, or -1 if the rule has no such key.
func (r *ruleState) lookup(v *ruleColumns, i int) int32 {
	if k, ok := r.index[string(r.pack(v, i))]; ok {
		return k
	}
	return -1
}

// findOrAdd returns the key of row i, and creates it if it is new. It returns -1 if there is no room. It may evict
// keys, which renumbers the others.
func (r *ruleState) findOrAdd(v *ruleColumns, i int) int32 {
	s := r.set
	buf := r.pack(v, i)
	k, ok := r.index[string(buf)]
	if !ok {
		if len(r.keys) >= s.opt.MaxKeys {
			s.stats.Evicted += uint64(r.evict())
			s.recountKeptBytes()
		}
		if len(r.keys) >= s.opt.MaxKeys {
			s.stats.Refused++
			return -1
		}
		k = r.add(r.group.intern(buf))
		s.keptBytes++ // the length byte of the key's empty reading
	}

	r.cache.put(v.by, i, k)
	return k
}

// pack returns the packed by values of row i. The result is valid until the next call.
func (r *ruleState) pack(v *ruleColumns, i int) []byte {
	buf := r.cache.buf[:0]
	for _, c := range v.by {
		if c.IsNull(i) {
			buf = append(buf, 0)
			continue
		}
		buf = pack(buf, text.Of(c.Type, c.Datum(i)))
	}
	r.cache.buf = buf
	return buf
}

// maxCachedCodes bounds the table of a codeCache, in codes.
const maxCachedCodes = 1 << 20

// codeCache maps a dictionary code or an integer to its key, so that a rule with one by column need not pack and hash
// known keys. A cached code is only a guess, because another batch may have another dictionary, so the text is still
// compared.
type codeCache struct {
	codes []int32 // indexed by dictionary code: the key + 1, or 0 if not cached
	ints  map[int64]int32
	buf   []byte // scratch space for ruleState.pack
}

// cachedKey returns the key of row i from the codeCache, or -1 if it has to be looked up.
func (r *ruleState) cachedKey(by []*column.Column, i int) int32 {
	if len(by) != 1 || by[0].IsNull(i) {
		return -1
	}

	switch col := by[0]; {
	case col.Type.Kind == column.String:
		code := col.Codes[i]
		if uint64(code) >= uint64(len(r.cache.codes)) {
			return -1
		}
		k := r.cache.codes[code] - 1
		if k < 0 {
			return -1
		}

		// A packed key of one value is a length prefix followed by the text; see pack.
		text := col.Dict.Values[code]
		packed := r.packed[k]
		if head := len(packed) - len(text); head == uvarintLen(len(text)+1) && packed[head:] == text {
			return k
		}
	case col.Type.Kind.IsIntegral():
		if k, ok := r.cache.ints[col.I64[i]]; ok {
			return k
		}
	}
	return -1
}

func uvarintLen(v int) int {
	n := 1
	for ; v >= 0x80; v >>= 7 {
		n++
	}
	return n
}

// put caches k as the key of row i, if the rule has a single string or integer by column.
func (c *codeCache) put(by []*column.Column, i int, k int32) {
	if len(by) != 1 || by[0].IsNull(i) {
		return
	}

	switch col := by[0]; {
	case col.Type.Kind == column.String:
		code := int(col.Codes[i])
		if code >= maxCachedCodes {
			return
		}
		for len(c.codes) <= code {
			c.codes = append(c.codes, 0)
		}
		c.codes[code] = k + 1
	case col.Type.Kind.IsIntegral():
		if c.ints == nil {
			c.ints = map[int64]int32{}
		}
		c.ints[col.I64[i]] = k
	}
}
