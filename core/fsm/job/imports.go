package job

import (
	"slices"
	"strings"

	"signalbox/core/history"
	"signalbox/edge/wire"
	"signalbox/engine"
)

// maxImported is how many imports into one stream are recorded separately. Beyond it, the oldest two are merged.
const maxImported = 1024

// Imported records where the readings of an import are, in the log and in event time.
type Imported struct {
	Stream  string
	Entries history.Gap
	// Arrived is the log time of the import's first entry, in µs.
	Arrived int64
	// Times contains the event times of its readings. It is empty if they were imported below feature.RecomputeJobs.
	Times engine.Period
	// Alone is the period around its first reading in which history had no live readings when the import finished.
	Alone engine.Period
}

// Fields implements wire.Record.
func (x *Imported) Fields(f *wire.Fields) {
	f.String(&x.Stream)
	wire.Uint(f, &x.Entries.After, &x.Entries.UpTo)
	f.Int(&x.Arrived, &x.Times.From, &x.Times.To, &x.Alone.From, &x.Alone.To)
}

// Imports lists the imports into all streams, oldest first. Its methods return a new list instead of modifying it.
type Imports []Imported

// indexesOf returns the indexes of the imports into a stream.
func (list Imports) indexesOf(stream string) (places []int) {
	for i := range list {
		if strings.EqualFold(list[i].Stream, stream) {
			places = append(places, i)
		}
	}
	return places
}

// Begin adds an import.
func (list Imports) Begin(x Imported) Imports {
	x.Alone = engine.Never()
	list = append(slices.Clone(list), x)
	if own := list.indexesOf(x.Stream); len(own) > maxImported {
		list[own[0]].extend(list[own[1]])
		list = slices.Delete(list, own[1], own[1]+1)
	}
	return list
}

// Continue adds readings to the newest import into their stream.
func (list Imports) Continue(x Imported) Imports {
	list = slices.Clone(list)
	list[slices.Max(list.indexesOf(x.Stream))].extend(x)
	return list
}

// Finish completes the newest import into a stream.
func (list Imports) Finish(stream string, alone engine.Period) Imports {
	list = slices.Clone(list)
	list[slices.Max(list.indexesOf(stream))].Alone = alone
	return list
}

func (x *Imported) extend(later Imported) {
	x.Entries.UpTo = later.Entries.UpTo
	x.Times = x.Times.Hull(later.Times)
}

// Into returns the imports into any of the streams.
func (list Imports) Into(streams []string) Imports {
	return slices.DeleteFunc(slices.Clone(list), func(x Imported) bool { return !has(streams, x.Stream) })
}
