package reduce

import (
	"cmp"
	"encoding/binary"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"signalbox/edge/wire"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/ddl"
	"signalbox/internal/lists"
)

// Repeats are recognized within a series, which is the samples of one device that have the same columns. That way a
// fast signal does not displace a slow one from memory.
const (
	maxSeries = 1 << 14 // beyond it, those that have been silent longest are forgotten
	// Each series remembers its share of maxRecent samples, within these bounds.
	maxRecent          = 1 << 15
	minRecentPerSeries = 4
	maxRecentPerSeries = 1024
)

// novelty says how a sample compares with the recent ones of its series.
type novelty uint8

const (
	newTime       novelty = iota // its timestamp is not known
	changedValue                 // its timestamp is known, but with other values
	repeatInStep                 // it equals a sample of the same step
	repeatOfOlder                // it equals a sample of an earlier step
)

// recent recognizes repeated samples and timestamps. Its keys are the hashes of series.
type recent map[uint64]*series

// series is the memory of the recent samples of one series.
type series struct {
	newest       int64    // the newest timestamp
	heard        uint64   // the number of the entry with its last sample
	fingerprints []uint64 // the fingerprints of its recent samples, oldest first
	fresh        int      // how many of those the entry heard has added
}

// timeBits are the bits of a fingerprint that hash the timestamp. The other bits hash the whole sample.
const timeBits uint64 = 1<<28 - 1

// hasher hashes the samples of a batch. The order of columns, and columns that are NULL, make no difference.
type hasher struct {
	batch  *column.Batch
	stream uint64 // the hash of the stream's name

	// These have an element for each column.
	names   []uint64 // the hash of its name
	isKey   []bool   // its value identifies the series
	ignored []bool

	buf []byte
}

func newHasher(b *column.Batch, keys []string) *hasher {
	h := &hasher{batch: b, stream: xxh3.HashString(strings.ToLower(b.Schema.Name)), isKey: make([]bool, len(b.Cols))}
	h.ignored = make([]bool, len(b.Cols))
	for _, f := range b.Schema.Fields {
		h.names = append(h.names, xxh3.HashString(strings.ToLower(f.Name)))
	}

	for _, key := range keys {
		if i := ddl.Ordinal(b.Schema, key); i >= 0 {
			h.isKey[i] = true
		}
	}
	return h
}

// hash returns the key of a sample's series, and the sample's fingerprint (see timeBits).
func (h *hasher) hash(row int) (series, fingerprint uint64) {
	var all, time uint64
	series = h.stream
	for i, c := range h.batch.Cols {
		if h.ignored[i] || c.IsNull(row) {
			continue
		}

		h.buf = codec.AppendCell(h.buf[:0], c, row)
		cell := xxh3.HashSeed(h.buf, h.names[i])
		all += cell
		switch {
		case i == h.batch.Schema.Time:
			time = cell
		case h.isKey[i]:
			series += cell
		default:
			series += h.names[i]
		}
	}
	return series, all&^timeBits | time&timeBits
}

// note compares the samples of an entry with the recent ones, and remembers them.
func (r recent) note(b *column.Batch, device []string, entry uint64) []novelty {
	return r.noteHashed(newHasher(b, device), entry)
}

// noteHashed is note with a prepared hasher.
func (r recent) noteHashed(h *hasher, entry uint64) []novelty {
	list := make([]novelty, h.batch.Len)
	for row, t := range timesOf(h.batch) {
		key, fingerprint := h.hash(row)
		s := r[key]
		if s == nil {
			makeRoom(r, func(s *series) uint64 { return s.heard })
			s = &series{newest: always}
			r[key] = s
		}

		if s.heard != entry {
			s.heard = entry
			s.fresh = 0
		}
		if t <= s.newest {
			list[row] = s.compare(fingerprint)
		}

		if list[row] < repeatInStep {
			share := max(minRecentPerSeries, min(maxRecent/len(r), maxRecentPerSeries))
			s.fingerprints = append(s.fingerprints[max(0, len(s.fingerprints)+1-share):], fingerprint)
			s.newest = max(s.newest, t)
			s.fresh++
		}
	}
	return list
}

// compare looks up a fingerprint among the recent samples of the series.
func (s *series) compare(fingerprint uint64) (n novelty) {
	for i, known := range slices.Backward(s.fingerprints) {
		switch {
		case known == fingerprint && i >= len(s.fingerprints)-s.fresh:
			return repeatInStep
		case known == fingerprint:
			return repeatOfOlder
		case known&timeBits == fingerprint&timeBits:
			n = changedValue
		}
	}
	return n
}

// byAge returns the keys of some series, the oldest first.
func byAge[T any, A cmp.Ordered](all map[uint64]T, age func(T) A) []uint64 {
	keys := slices.Collect(maps.Keys(all))
	lists.Sort(keys, func(a, b uint64) int {
		return cmp.Or(cmp.Compare(age(all[a]), age(all[b])), cmp.Compare(a, b))
	})
	return keys
}

// makeRoom deletes the oldest quarter of a map that has reached maxSeries entries.
func makeRoom[T any, A cmp.Ordered](all map[uint64]T, age func(T) A) {
	if len(all) >= maxSeries {
		for _, key := range byAge(all, age)[:maxSeries/4] {
			delete(all, key)
		}
	}
}

// seriesFields writes or reads a map by hash, in the order of its keys. each does so for one value.
func seriesFields[T any](f *wire.Fields, all map[uint64]*T, each func(*T)) {
	keys := slices.Sorted(maps.Keys(all))
	wire.List(f, &keys, maxSeries, "series", func(key *uint64) {
		hashField(f, key)
		if all[*key] == nil {
			all[*key] = new(T)
		}
		each(all[*key])
	})
}

func hashField(f *wire.Fields, hash *uint64) {
	var b [8]byte
	binary.LittleEndian.PutUint64(b[:], *hash)
	f.Fixed(b[:])
	*hash = binary.LittleEndian.Uint64(b[:])
}

func (r recent) fields(f *wire.Fields) {
	seriesFields(f, r, func(s *series) {
		f.Int(&s.newest)
		wire.Uint(f, &s.heard)
		wire.List(f, &s.fingerprints, math.MaxInt, "samples", func(x *uint64) { hashField(f, x) })
	})
}
