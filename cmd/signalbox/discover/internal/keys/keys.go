// Package keys is the stage that chooses the columns that identify a device.
package keys

import (
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/engine/column"
)

// keyGuess is an uncertain decision about one column.
type keyGuess struct {
	stream, column string
	isKey          bool
	reason         string
}

// Guesses holds the uncertain decisions, so that later rounds repeat them. Functions that get a nil *Guesses make no
// uncertain decisions.
type Guesses []keyGuess

// decide reports whether column c belongs to the key. It repeats an earlier guess, or else makes and records a new one.
func (l *Guesses) decide(s *model.Stream, e *model.Readings, c int, keys []int) bool {
	for _, g := range *l {
		if g.stream == s.Name && g.column == s.Columns[c].Name {
			return g.isKey
		}
	}
	g := keyGuess{s.Name, s.Columns[c].Name, likelyKey(s, e, c, keys), traits.DescribeConflict(s, e, c, keys)}
	*l = append(*l, g)
	return g.isKey
}

// Findings reports the uncertain decisions about a stream, each with the key that reverses it.
func (l Guesses) Findings(s *model.Stream) (out model.Report) {
	for _, g := range l {
		if g.stream != s.Name || HasColumns(s, []string{g.column}) != nil {
			continue
		}

		check := model.DevicesShareRow
		taken := "states of one device"
		other := append(s.Keys(), g.column)
		instead := "different devices"
		if at := slices.Index(s.Keys(), g.column); at >= 0 {
			instead = "states of one device"
			check = model.KeyUnproven
			taken = "different devices"
			other = slices.Delete(s.Keys(), at, at+1)
		}

		out.Note(check, s.Name, "stream `%s`: the values of `%s` are treated as %s. That is a guess, based on this: "+
			"%s. If they are %s, use %s, which %s", s.Name, g.column, taken, g.reason, instead,
			model.ColumnsOverride("--key", s.Name, other), model.KeyEffect(strings.Join(other, ",")))
	}
	return out
}

// Choose returns a copy of a stream with its key columns marked, and the earlier guesses followed by new ones.
func Choose(s *model.Stream, batches []*column.Batch, earlier Guesses) (*model.Stream, Guesses) {
	s = s.Clone()
	log := slices.Clone(earlier)
	chooseKeys(s, batches, &log)
	return s, log
}

// ChooseCertain is Choose without guesses, for callers that cannot show them.
func ChooseCertain(s *model.Stream, batches []*column.Batch) *model.Stream {
	s = s.Clone()
	chooseKeys(s, batches, nil)
	return s
}

// Borrow returns a copy of a stream whose key includes columns that identify the devices of other streams.
func Borrow(s *model.Stream, all []*model.Stream) *model.Stream {
	s = s.Clone()
	borrowKey(s, all)
	return s
}

// withKey returns a copy of keys with column c appended.
func withKey(keys []int, c int) []int { return append(slices.Clone(keys), c) }

// inEveryRow reports a column that is never null.
func inEveryRow(e *model.Readings, c int) bool { return e.Filled(c) == len(e.Instants) }

// canReplace reports whether column c groups the rows exactly as key k does.
func canReplace(e *model.Readings, keys []int, k, c int) bool {
	return slices.Equal(e.GroupBy(keys), e.GroupBy(append(traits.Without(keys, k), c)))
}
