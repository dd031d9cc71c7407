package wire

import (
	"net/http"
	"net/url"
)

// AskMerges announces in the agent's handshake that it accepts the message Merges. Call it after Features.AddTo.
func AskMerges(h http.Header) { h.Set(featuresHeader, h.Get(featuresHeader)+"&merges=1") }

// AsksMerges reports whether the agent has called AskMerges.
func AsksMerges(h http.Header) bool {
	v, _ := url.ParseQuery(h.Get(featuresHeader))
	return v.Get("merges") == "1"
}

// MaxMerges bounds the streams of Merges, and the column uses of each.
const MaxMerges = 4096

// Merges tells an agent with SQL for which streams it may send a window as several partial rows. It lists the streams
// whose rows every table in the core aggregates before anything else reads them. The core sends it on each new
// connection and when it changes.
type Merges struct{ Streams []MergedStream }

// MergedStream lists how the core's tables use the columns of a stream. Partial rows give the same results as a whole
// one if the agent computes each column to suit its uses.
type MergedStream struct {
	Name string
	Uses []ColumnUse
}

// ColumnUse is one way in which a column is aggregated.
type ColumnUse struct {
	Column string // "" is the event time, which may have another name on the agent
	Merge  Merge
	Weight string // the other factor of MergeProduct
}

// Merge says what is done with the values of a column. The values are sent: append new ones, and never renumber.
type Merge uint8

// The merges.
const (
	MergeKey     Merge = iota // rows are grouped or filtered by it, so all parts of a row need the same value
	MergeSum                  // sum(column)
	MergeMin                  // min(column)
	MergeMax                  // max(column)
	MergeProduct              // sum(column * weight), as for an average and its count
)

func (*Merges) kind() byte { return kindMerges }

// Fields implements Record.
func (m *Merges) Fields(f *Fields) {
	List(f, &m.Streams, MaxMerges, "streams", func(s *MergedStream) {
		f.Text(&s.Name, MaxNameBytes, "stream")
		List(f, &s.Uses, MaxMerges, "uses", func(u *ColumnUse) {
			f.Text(&u.Column, MaxNameBytes, "column")
			Uint(f, &u.Merge)
			f.Text(&u.Weight, MaxNameBytes, "column")
		})
	})
}
