package series

import (
	"math"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/decimal"
	"signalbox/engine/errcode"
	"signalbox/engine/text"
	"signalbox/sinks/row"
)

// entryBytes estimates the memory of a series, a category or a bar, without its name.
const entryBytes = 160

var errTooLarge = errcode.Errorf(errcode.Invalid,
	"the chart's series and categories need more than %d MiB: filter the rows, or select fewer string columns",
	MaxBytes>>20)

// reducer accumulates one scan. Its intervals grow to the next round length whenever there are more than pixels.
type reducer struct {
	Options
	detailed []string // the series that get intervals; none = the first maxDetailed
	layout   layout
	traces   map[string]*trace
	all      intervals

	step        int64 // µs; 1 for categories
	first, last int64

	categories []string
	ordinals   map[string]int64

	rows, bytes int
}

// trace is a series while it is accumulated.
type trace struct {
	name, column string
	highest      float64
	intervals    intervals // nil = it is only ranked
}

func newReducer(o Options, detailed []string) *reducer {
	return &reducer{Options: o, detailed: detailed, traces: map[string]*trace{}, all: intervals{}, step: 1,
		first: math.MaxInt64, last: math.MinInt64, ordinals: map[string]int64{}}
}

func (r *reducer) add(b *column.Batch) (err error) {
	r.layout, err = layoutOf(b.Schema)
	if err != nil {
		return err
	}
	r.rows += b.Len
	var name []byte
	for i := range b.Len {
		x := row.Cell(b, r.layout.x, i)
		if !r.layout.bars && !r.includes(x) {
			continue
		}
		name = name[:0]
		for _, c := range r.layout.names {
			name = join(name, text.Of(b.Schema.Fields[c].Type, row.Cell(b, c, i)))
		}
		base := len(name)
		for _, c := range r.layout.numbers {
			f := &b.Schema.Fields[c]
			v, finite := decimal.Number(f.Type, row.Cell(b, c, i))
			if !finite {
				continue
			}
			name = name[:base]
			if len(r.layout.numbers) > 1 || base == 0 {
				name = join(name, f.Name)
			}
			r.record(sample{r.position(b, x), v, r.trace(name, f.Name)})
		}
		if r.bytes > MaxBytes {
			return errTooLarge
		}
	}
	return nil
}

func (r *reducer) includes(at column.Datum) bool {
	return !at.Null && (r.Within == nil || r.Within(at.I))
}

func join(name []byte, part string) []byte {
	if len(name) > 0 {
		name = append(name, ' ')
	}
	return append(name, part...)
}

// position makes room for a time or a category on the x axis.
func (r *reducer) position(b *column.Batch, x column.Datum) int64 {
	if !r.layout.bars {
		r.cover(x.I)
		return x.I
	}
	name := text.Of(b.Schema.Fields[r.layout.x].Type, x)
	ordinal, known := r.ordinals[name]
	if !known {
		ordinal = int64(len(r.categories))
		r.ordinals[name] = ordinal
		r.categories = append(r.categories, name)
		r.bytes += entryBytes + len(name)
	}
	return ordinal
}

func (r *reducer) cover(at int64) {
	r.first = min(r.first, at)
	r.last = max(r.last, at)
	for r.exceeds(r.Width) {
		r.coarsen(nextStep(r.step))
	}
}

// exceeds reports whether the times span more than so many intervals.
func (r *reducer) exceeds(most int) bool {
	return r.first < r.last && uint64(slot(r.last, r.step)-slot(r.first, r.step)) >= uint64(max(minIntervals, most))
}

func (r *reducer) coarsen(step int64) {
	r.step = step
	r.all = r.all.coarsened(step)
	for _, t := range r.traces {
		if t.intervals != nil {
			t.intervals = t.intervals.coarsened(step)
		}
	}
}

func (r *reducer) trace(name []byte, column string) *trace {
	t := r.traces[string(name)]
	if t != nil {
		return t
	}
	t = &trace{name: string(name), column: column, highest: math.Inf(-1)}
	if slices.Contains(r.detailed, t.name) || len(r.detailed) == 0 && len(r.traces) < maxDetailed {
		t.intervals = intervals{}
	}
	r.traces[t.name] = t
	r.bytes += entryBytes + len(name)
	return t
}

func (r *reducer) record(s sample) {
	t := s.of
	t.highest = max(t.highest, s.value)
	one := interval{first: s, last: s, low: s, high: s, count: 1, mean: s.value}
	r.all.merge(&one, r.step)
	if t.intervals == nil {
		return
	}
	if r.layout.bars && t.intervals[s.at] == nil {
		r.bytes += entryBytes
	}
	t.intervals.merge(&one, r.step)
}
