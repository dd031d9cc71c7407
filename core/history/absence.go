package history

import (
	"cmp"
	"math"
	"slices"

	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column/codec"
)

// absence is a range of log entries that were dropped, lost or never recorded, with what a backfill must know about
// them. Unlike a hole, an absence is final: no peer is asked for its entries.
type absence struct {
	Gap

	// arrived is an upper bound of the log times of the entries, in µs.
	arrived int64
	// unknown is the same bound for those entries whose content is unknown. It is 0 if there are no such entries.
	unknown int64
	// lost is set if some entries were lost by accident rather than dropped by retention.
	lost bool

	// readings counts the readings of the entries, as far as their number is known.
	readings int
	streams  []horizon
	// tables holds, for each static table, the last whole version that the entries set and the changes since.
	tables []tableMark
}

// horizon describes the newest reading of a stream that history does not have.
type horizon struct {
	stream, column string
	// newest is the event time of the reading in that column, and arrived is a log time by which it had arrived. Both
	// are in µs.
	newest, arrived int64
}

func horizonFields(f *wire.Fields, list *[]horizon) {
	wire.List(f, list, math.MaxInt, "streams", func(h *horizon) {
		f.String(&h.stream, &h.column)
		f.Int(&h.newest, &h.arrived)
	})
}

// horizonOf returns the horizon that results from dropping one stream of the block.
func (h *head) horizonOf(s Span) horizon {
	return horizon{s.Stream, s.Time, min(s.Max, latestEvent(h.to)), h.to}
}

// latestEvent returns the latest event time that a reading can have if it had arrived by the given log time. The engine
// replaces later event times.
func latestEvent(arrived int64) int64 {
	return min(arrived, math.MaxInt64-engine.ClockTolerance) + engine.ClockTolerance
}

// unknownAbsence returns the absence of entries of which nothing is known except that they had arrived by the given log
// time.
func unknownAbsence(g Gap, arrived int64) absence {
	return absence{Gap: g, arrived: arrived, unknown: arrived}
}

// absenceOf returns the absence that results from dropping a block with this head and these versions of static tables.
func absenceOf(h *head, tables []tableMark) absence {
	a := absence{Gap: h.covers(), arrived: h.to, readings: countReadings(h.streams), streams: slices.Clone(h.expired)}
	for _, s := range h.streams {
		a.streams = append(a.streams, h.horizonOf(s))
	}
	for _, t := range tables {
		a.tables = append(a.tables, t.packed())
	}
	return a
}

// merge returns the union of a and b. b must begin within a or directly after it.
func (a absence) merge(b absence) absence {
	// The counts of overlapping absences would include the same readings twice, so only that of an adjoining one is
	// added.
	if b.After >= a.UpTo {
		a.readings += b.readings
	}

	a.UpTo = max(a.UpTo, b.UpTo)
	a.arrived = max(a.arrived, b.arrived)
	a.unknown = max(a.unknown, b.unknown)

	// A loss at the beginning of the log stops counting as one once retention has passed it.
	passedByRetention := a.After == 0 && b.UpTo >= a.UpTo
	a.lost = b.lost || (a.lost && !passedByRetention)

	a.streams = slices.Clone(a.streams)
	for _, h := range b.streams {
		i := slices.IndexFunc(a.streams, func(x horizon) bool { return x.stream == h.stream && x.column == h.column })
		if i < 0 {
			a.streams = append(a.streams, h)
			continue
		}
		x := &a.streams[i]
		x.newest = max(x.newest, h.newest)
		x.arrived = max(x.arrived, h.arrived)
	}

	a.tables = lastVersions(a.tables, b.tables)
	return a
}

// within narrows the absence to a hole that it contains.
func (a absence) within(h hole) absence {
	if a.Gap != h.Gap {
		a.readings = 0 // the count for a part is unknown
	}

	a.Gap = h.Gap
	a.arrived = min(a.arrived, h.arrived)
	a.unknown = min(a.unknown, h.arrived)
	a.tables = slices.DeleteFunc(slices.Clone(a.tables), func(t tableMark) bool { return !h.holds(t.index) })

	a.streams = slices.Clone(a.streams)
	for i := range a.streams {
		x := &a.streams[i]
		x.newest = min(x.newest, latestEvent(a.arrived))
		x.arrived = min(x.arrived, a.arrived)
	}

	return a
}

// absences is sorted by log index. Its elements neither overlap nor adjoin.
type absences []absence

// with returns a copy of the list that includes a, merged with the absences that it overlaps or adjoins.
func (list absences) with(a absence) (out absences) {
	all := append(slices.Clone(list), a)
	slices.SortStableFunc(all, func(x, y absence) int { return cmp.Compare(x.After, y.After) })
	for _, x := range all {
		if n := len(out); n > 0 && x.After <= out[n-1].UpTo {
			out[n-1] = out[n-1].merge(x)
		} else {
			out = append(out, x)
		}
	}
	return out
}

func (list absences) holds(index uint64) bool {
	return slices.ContainsFunc(list, func(a absence) bool { return a.holds(index) })
}

// touching returns the absences that overlap any of the gaps.
func (list absences) touching(gaps ...Gap) absences {
	return slices.DeleteFunc(slices.Clone(list), func(a absence) bool { return !slices.ContainsFunc(gaps, a.overlaps) })
}

func (list *absences) decode(text []byte) error {
	*list = nil
	return wire.ReadRecord(text, "history", list)
}

// Fields implements wire.Record.
func (list *absences) Fields(f *wire.Fields) {
	wire.List(f, (*[]absence)(list), math.MaxInt, "absences", func(a *absence) {
		wire.Uint(f, &a.After, &a.UpTo)
		f.Int(&a.arrived, &a.unknown)
		f.Bool(&a.lost)
		wire.Uint(f, &a.readings)
		horizonFields(f, &a.streams)

		wire.List(f, &a.tables, math.MaxInt, "tables", func(t *tableMark) {
			var text []byte
			if t.name != "" { // only a mark that is being encoded has a name yet
				text = t.encode(nil)
				f.Bytes(&text)
				return
			}

			f.Bytes(&text)
			r := codec.NewReader(text, "history")
			*t = readTable(r)
			if r.End() != nil {
				f.Fail("%v", r.End())
			}
		})
	})
}
