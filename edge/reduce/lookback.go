package reduce

import (
	"slices"

	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/ddl"
	"signalbox/engine/stream"
)

// lastSamples has the newest sample of each series of a table that looks back, as with lag (see reducesql.LookBack). An
// edit passes them to the next version, so that lag finds a predecessor however rarely a device reports.
type lastSamples map[uint64]*lastSample

type lastSample struct {
	at     int64  // the event time
	values []byte // the encoded values of the stream's declared columns
}

func (s *lastSample) time() int64 { return s.at }

func (l lastSamples) fields(f *wire.Fields) {
	seriesFields(f, l, func(s *lastSample) {
		f.Int(&s.at)
		f.Bytes(&s.values)
		s.values = slices.Clone(s.values) // version.remember overwrites the slice
	})
}

// hasher returns a hasher whose series are the keys of v.last. It ignores the columns that the stream does not declare.
func (v *version) hasher(b *column.Batch) *hasher {
	h := newHasher(b, v.LookBack.Keys)
	for i, f := range b.Schema.Fields {
		h.ignored[i] = ddl.Ordinal(v.LookBack.Stream, f.Name) < 0
	}
	return h
}

// takeChanges decides which repeats the engine gets after all. A repeat is a late sample that the agent has seen
// before, and is normally left out. repeats has their row numbers in b, and takeChanges sets taken for those that the
// table's OVER (its window function, such as lag) needs. There are two cases:
//
//   - The OVER has had no sample of that series, so v.last lacks it.
//   - The series has returned to an earlier value. If a door reports open, closed, open under one timestamp, the second
//     "open" looks like a repeat, but without it lag would see "closed". Only the last sample of a series in the batch
//     counts as such a return, so a batch that is uploaded twice adds nothing.
func (v *version) takeChanges(b *column.Batch, repeats []int, taken []bool) {
	if v.LookBack == nil || len(repeats) == 0 {
		return
	}

	h := v.hasher(b)
	from := v.declaredColumns(b)
	times := timesOf(b)

	// For each series, find its last row, and the newest of its rows that are already taken. Of taken rows with equal
	// times, the later one counts as the newest.
	lastRow := map[uint64]int{}
	lastTaken := map[uint64]int{}
	for row := range b.Len {
		key, _ := h.hash(row)
		lastRow[key] = row
		if before, found := lastTaken[key]; taken[row] && (!found || times[row] >= times[before]) {
			lastTaken[key] = row
		}
	}

	for _, row := range repeats {
		key, _ := h.hash(row)
		last := v.last[key]

		// If the series is new to the OVER, take all its repeats. Otherwise leave out all but its last row.
		if last == nil || row != lastRow[key] {
			taken[row] = last == nil
			continue
		}

		// Find the sample that the OVER will have seen last, which may be in this batch.
		if before, found := lastTaken[key]; found && times[before] >= last.at {
			last = &lastSample{times[before], v.appendValues(nil, b, from, before)}
		}

		// The repeat is a return if it is at least as new as that sample, and has other values.
		taken[row] = times[row] >= last.at && !slices.Equal(v.appendValues(nil, b, from, row), last.values)
	}
}

// declaredColumns returns, for each declared column of the stream, its index in a batch or -1.
func (v *version) declaredColumns(b *column.Batch) []int {
	declared := v.LookBack.Stream
	from := make([]int, len(declared.Fields))
	for i, f := range declared.Fields {
		from[i] = ddl.Ordinal(b.Schema, f.Name)
	}
	from[declared.Time] = b.Schema.Time
	return from
}

// appendValues encodes the declared columns of one sample. from is the result of declaredColumns.
func (v *version) appendValues(dst []byte, b *column.Batch, from []int, row int) []byte {
	for i, f := range v.LookBack.Stream.Fields {
		dst = codec.AppendValue(dst, f.Type, valueAs(f.Type, b, from[i], row))
	}
	return dst
}

// remember updates v.last with the samples in b, which may be nil. clock is the time by which they were received.
func (v *version) remember(b *column.Batch, clock int64) {
	if v.LookBack == nil || b == nil {
		return
	}

	h := v.hasher(b)
	from := v.declaredColumns(b)
	for row, t := range timesOf(b) {
		key, _ := h.hash(row)
		if t > clock+engine.ClockTolerance { // the engine corrects such a time in the same way
			t = clock
		}

		s := v.last[key]
		if s == nil {
			makeRoom(v.last, (*lastSample).time)
			s = &lastSample{}
			v.last[key] = s
		} else if t < s.at {
			continue
		}

		s.at = t
		s.values = v.appendValues(s.values[:0], b, from, row)
	}
}

// valueAs returns a cell converted to the type t. It returns NULL if col is -1 or the value does not fit.
func valueAs(t column.Type, b *column.Batch, col, row int) column.Datum {
	if col >= 0 {
		if d, fits := ddl.Widen(b.Cols[col].Type, t, b.Cols[col].Datum(row)); fits {
			return d
		}
	}
	return column.NullDatum
}

// remembered returns the samples of v.last as a batch in order of time, or nil if there are none.
func (v *version) remembered() *column.Batch {
	if len(v.last) == 0 {
		return nil
	}

	b := column.NewBatch(v.LookBack.Stream, len(v.last))
	for _, key := range byAge(v.last, (*lastSample).time) {
		r := codec.NewReader(v.last[key].values, "sample")
		for _, c := range b.Cols {
			r.AppendTo(c)
		}
		b.Cols[b.Schema.Time].I64[b.Len] = v.last[key].at
		b.Len++
	}
	return b
}

// prime feeds the last samples of the predecessor old to the new engine of v, so that its OVER can look back at them.
// They produce no rows.
func (m *machine) prime(v, old *version) error {
	// Entries that release 0.6.0 wrote (legacy) must give the outputs of that release, which did not prime. The samples
	// are also of no use to a version that reads other streams.
	if m.legacy() || !slices.Equal(v.Streams, old.Streams) {
		return nil
	}

	v.remember(old.remembered(), m.clock)
	samples := v.remembered()
	if samples == nil {
		return nil
	}

	// Cap the watermark at 0. The samples may be old, and would be late under the stream's real watermark.
	in := engine.Input{Clock: m.clock, Certified: m.certify(v, 0)}
	in.Batches = []engine.StreamBatch{{Stream: v.Streams[0], Rows: samples}}
	_, _, err := v.apply(&in, stream.Sampling{Prime: true})
	return err
}
