package discover

import (
	"slices"

	"signalbox/engine/column"
)

// keyGuess is an uncertain decision about one column.
type keyGuess struct {
	stream, column string
	isKey          bool
	reason         string
}

// keyLog holds the uncertain decisions, so that later rounds repeat them. Where it is nil, none are made.
type keyLog []keyGuess

func (l *keyLog) decide(s *stream, e *evidence, c int, keys []int) bool {
	for _, g := range *l {
		if g.stream == s.name && g.column == s.columns[c].Name {
			return g.isKey
		}
	}
	g := keyGuess{s.name, s.columns[c].Name, s.likelyKey(e, c, keys), s.clash(e, c, keys)}
	*l = append(*l, g)
	return g.isKey
}

// findings reports the uncertain decisions about a stream, each with the key that reverses it.
func (l keyLog) findings(s *stream) (out report) {
	for _, g := range l {
		if g.stream != s.name || s.hasColumns([]string{g.column}) != nil {
			continue
		}
		check, taken, other := DevicesShareRow, "states of one device", append(s.keys(), g.column)
		if at := slices.Index(s.keys(), g.column); at >= 0 {
			check, taken, other = KeyUnproven, "different devices", slices.Delete(s.keys(), at, at+1)
		}
		out.note(check, s.name, "%s: %s. These were taken for %s. If that is wrong: %s", s.name, g.reason, taken, columnsOverride("--key", s.name, other))
	}
	return out
}

// withKey returns a copy of a stream with its key columns marked, and the earlier guesses followed by new ones.
func withKey(s *stream, batches []*column.Batch, earlier keyLog) (*stream, keyLog) {
	s, log := s.clone(), slices.Clone(earlier)
	s.chooseKeys(batches, &log)
	return s, log
}

// withSureKey is withKey without guesses, for callers that cannot show them.
func withSureKey(s *stream, batches []*column.Batch) *stream {
	s = s.clone()
	s.chooseKeys(batches, nil)
	return s
}

// withBorrowedKey returns a copy of a stream whose key includes columns that identify the devices of other streams.
func withBorrowedKey(s *stream, all []*stream) *stream {
	s = s.clone()
	s.borrowKey(all)
	return s
}
