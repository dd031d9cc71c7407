package keyed

import (
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/static/values"
)

// Notes are what the polls of a table remember in addition to its rows. They are replicated, and never changed in
// place.
type Notes struct {
	// Notations has an entry for each column whose notation the polls have established.
	Notations []ColumnNotation

	// Strict is false if the table was first polled before feature.PollNotes. Its DATE columns then take any instant.
	Strict bool
	Advice string // from the last successful poll

	// SetAsideBytes is the encoded size of the last poll's command if that command crashed the nodes and was set aside.
	// It keeps the next poll from proposing a similar command.
	SetAsideBytes int
}

// ColumnNotation says how the source writes the ambiguous values of a column.
type ColumnNotation struct {
	Column string
	values.Notation
}

// Fields encodes or decodes the notes.
func (n *Notes) Fields(f *codec.Fields) {
	codec.List(f, &n.Notations, func(x *ColumnNotation) {
		f.Pass(&x.Column, &x.DecimalMark, &x.RuledOut)
	})
	f.Pass(&n.Strict, &n.Advice, &n.SetAsideBytes)
}

func (n *Notes) equal(other *Notes) bool {
	sameFindings := slices.Equal(n.Notations, other.Notations) && n.Advice == other.Advice
	return sameFindings && n.Strict == other.Strict && n.SetAsideBytes == other.SetAsideBytes
}

// NotationsOf returns the notation of each column.
func (n *Notes) NotationsOf(s *column.Schema) []values.Notation {
	list := make([]values.Notation, len(s.Fields))
	for _, x := range n.Notations {
		if i := ordinal(s, x.Column); i >= 0 {
			list[i] = x.Notation
		}
	}
	return list
}

// After returns the notes after a successful poll, given the notation that it found for each column and its advice, if
// any.
func (n *Notes) After(s *column.Schema, notations []values.Notation, advice string) Notes {
	next := Notes{Strict: n.Strict, Advice: advice}
	for i, notation := range notations {
		if notation != (values.Notation{}) {
			next.Notations = append(next.Notations, ColumnNotation{strings.ToLower(s.Fields[i].Name), notation})
		}
	}
	return next
}

// AddedColumn is a column that was added to a polled table that already had rows. When a job recomputes earlier
// readings, they get the column's values from the first poll that has it.
type AddedColumn struct {
	Name string
	// After is the last version of the rows before the edit. The versions after it have NULL until Polled.
	After uint64
	// Polled is the log entry of that poll, at which history has all rows. It is 0 if there has been no such poll yet.
	Polled uint64
}

// Fields encodes or decodes the column.
func (a *AddedColumn) Fields(f *codec.Fields) { f.Pass(&a.Name, &a.After, &a.Polled) }

// AwaitsPoll reports whether some of the columns have not been polled yet.
func AwaitsPoll(added []AddedColumn) bool {
	return slices.ContainsFunc(added, func(a AddedColumn) bool { return a.Polled == 0 })
}

// PolledAt returns a copy of added in which index is the first poll of each column that had none.
func PolledAt(added []AddedColumn, index uint64) []AddedColumn {
	added = slices.Clone(added)
	for i := range added {
		if added[i].Polled == 0 {
			added[i].Polled = index
		}
	}
	return added
}
