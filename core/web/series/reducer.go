package series

import (
	"math"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/column/decimal"
	"signalbox/engine/column/text"
	"signalbox/internal/civil"
	"signalbox/internal/errcode"
	"signalbox/sinks/row"
)

// entryBytes estimates the memory of a series, a category or a bar, without its name.
const entryBytes = 160

var errTooLarge = errcode.Errorf(errcode.Invalid,
	"the chart's series and categories need more than %d MiB: filter the rows, or select fewer string columns",
	MaxBytes>>20)

// reducer accumulates one scan of the rows. It divides the x axis into intervals of length step, and keeps a summary of
// each for every series. Whenever the times span more intervals than the chart has pixels, step grows to the next round
// length and the intervals are merged.
type reducer struct {
	Options
	detailed []string // the series that get intervals; if empty, the first maxDetailed do
	layout   layout
	traces   map[string]*trace // by series name
	all      intervals         // the samples of all series together
	overlaps overlaps          // filled only while layout.drawsKeys is set

	step        int64 // µs; 1 for categories
	first, last int64 // the earliest and the latest time so far

	categories []string         // the names of the categories, or of the states, by ordinal
	ordinals   map[string]int64 // the inverse of categories

	rows, bytes int              // the rows scanned, and the estimated memory in use
	outside     int              // the number of rows that are not in the range
	partial     int              // see Chart.PartialSeries
	stackCells  int              // the number of intervals of all series in a stacked chart
	states      map[float64]bool // the ordinals of the states that occur in the range
}

// trace is a series while it is accumulated.
type trace struct {
	name, column   string
	duration       bool
	highest, total float64 // highest ranks the series; total is its slice of a pie
	tally          tally
	before         sample    // the last sample before the range, for steps and states
	intervals      intervals // nil if the series is only ranked
}

func newReducer(o Options, detailed []string) *reducer {
	return &reducer{Options: o, detailed: detailed, traces: map[string]*trace{}, all: intervals{}, step: 1,
		first: math.MaxInt64, last: math.MinInt64, ordinals: map[string]int64{}, states: map[float64]bool{},
		overlaps: overlaps{}}
}

// scan accumulates the rows, and for steps and states also those before the range.
func (r *reducer) scan(rows Scan) error {
	err := rows(func(b *column.Batch) error {
		r.rows += b.Len
		return r.add(b, func(at int64) bool {
			included := r.includes(at)
			if !included {
				r.outside++
			}
			return included
		})
	})
	if err != nil || !r.Type.holdsValues() {
		return err
	}

	if r.Earlier != nil {
		err = r.Earlier(func(b *column.Batch) error { return r.add(b, r.isBeforeRange) })
	}

	for _, t := range r.traces {
		if t.before.of != nil {
			t.highest = max(t.highest, t.before.value)
		}
	}
	return err
}

// add accumulates the rows of a batch. On a time axis, it skips those whose time is NULL or not wanted.
func (r *reducer) add(b *column.Batch, wanted func(at int64) bool) (err error) {
	r.layout, err = r.layoutOf(b.Schema)
	if err != nil {
		return err
	}

	var name []byte
	for i := range b.Len {
		x := row.Cell(b, max(0, r.layout.x), i)
		if !r.layout.categorical && r.layout.xKind == column.Date {
			x.I *= civil.Day
		}
		if !r.layout.categorical && (x.Null || !wanted(x.I)) {
			continue
		}

		// The name of a series consists of the values of the name columns. The name of the numeric column is appended
		// if there are several, or if the name would be empty.
		name = name[:0]
		for _, c := range r.layout.names {
			name = join(name, text.Of(b.Schema.Fields[c].Type, row.Cell(b, c, i)))
		}
		if r.layout.drawsKeys {
			r.overlaps.add(name, x)
		}

		base := len(name)
		for _, c := range r.layout.numbers {
			f := &b.Schema.Fields[c]
			v, finite := r.value(f.Type, row.Cell(b, c, i))
			if !finite {
				continue
			}

			name = name[:base]
			if len(r.layout.numbers) > 1 || base == 0 {
				name = join(name, f.Name)
			}
			switch t := r.trace(name, f); {
			case r.Type == Pie:
				t.total += v
				t.highest = t.total
			case !r.isBeforeRange(x.I):
				r.record(sample{r.position(b, x), v, t})
			case t.before.of == nil || x.I >= t.before.at:
				t.before = sample{x.I, v, t}
			}
		}

		if len(r.states) > MaxStates {
			return errTooManyStates
		}
		if r.bytes+r.stackCells*entryBytes > MaxBytes {
			return errTooLarge
		}
	}
	return nil
}

// value converts a duration to hours, a boolean to 0 or 1, and a state to its ordinal.
func (r *reducer) value(t column.Type, d column.Datum) (v float64, finite bool) {
	switch {
	case d.Null:
		return 0, false
	case r.Type == States:
		name := text.Of(t, d)
		if t.Kind == column.Double || t.Kind == column.Float {
			name = strings.TrimSuffix(name, ".0") // to match how keys are written in a dashboard's `values`
		}
		return float64(r.ordinal(name)), true
	case t.Kind == column.IntervalDT:
		return float64(d.I) / hour, true
	case t.Kind == column.Boolean:
		return float64(d.I), true
	}
	return decimal.Number(t, d)
}

func join(name []byte, part string) []byte {
	if len(name) > 0 {
		name = append(name, ' ')
	}
	return append(name, part...)
}

// position returns the x coordinate of a time or a category, and extends the axis to include it.
func (r *reducer) position(b *column.Batch, x column.Datum) int64 {
	if !r.layout.categorical {
		r.cover(x.I)
		return x.I
	}
	return r.ordinal(text.Of(b.Schema.Fields[r.layout.x].Type, x))
}

// ordinal returns the number of a category or state, and assigns one if the name is new.
func (r *reducer) ordinal(name string) int64 {
	ordinal, known := r.ordinals[name]
	if !known {
		ordinal = int64(len(r.categories))
		r.ordinals[name] = ordinal
		r.categories = append(r.categories, name)
		r.bytes += entryBytes + len(name)
	}
	return ordinal
}

// cover extends the time axis to at, and lengthens the intervals until their number fits the capacity.
func (r *reducer) cover(at int64) {
	r.first = min(r.first, at)
	r.last = max(r.last, at)
	for r.spansMoreThan(r.capacity()) {
		r.coarsen(nextStep(r.step))
	}
}

// capacity returns the maximum number of intervals while rows are added. Bars and heat maps have room for the days of a
// year at any width.
func (r *reducer) capacity() int {
	if r.Type == Bars || r.Type == Heatmap {
		return max(r.Width, minBarIntervals)
	}
	return r.Width
}

// spansMoreThan reports whether the times span more than most intervals. It always allows minIntervals.
func (r *reducer) spansMoreThan(most int) bool {
	return r.first < r.last && uint64(slot(r.last, r.step)-slot(r.first, r.step)) >= uint64(max(minIntervals, most))
}

func (r *reducer) coarsen(step int64) {
	r.step = step
	r.all = r.all.coarsened(step)
	r.stackCells = 0
	for _, t := range r.traces {
		if t.intervals != nil {
			t.intervals = t.intervals.coarsened(step)
		}
		if r.Stack {
			r.stackCells += len(t.intervals)
		}
	}
}

// trace returns the series with the given name, and creates it if it is new.
func (r *reducer) trace(name []byte, f *column.Field) *trace {
	t := r.traces[string(name)]
	if t != nil {
		return t
	}

	t = &trace{name: string(name), column: f.Name, duration: f.Type.Kind == column.IntervalDT, highest: math.Inf(-1)}
	hasRoom := len(r.traces) < maxDetailed || r.Stack || r.Type == Pie
	if slices.Contains(r.detailed, t.name) || (len(r.detailed) == 0 && hasRoom) {
		t.intervals = intervals{}
	}

	r.traces[t.name] = t
	r.bytes += entryBytes + len(name)
	return t
}

// record adds a sample in the range to its series and to r.all.
func (r *reducer) record(s sample) {
	t := s.of
	t.highest = max(t.highest, s.value)
	if r.layout.categorical {
		t.tally.add(0, s.value) // categories have no time, so the order of the rows decides which value is last
	} else {
		t.tally.add(s.at, s.value)
	}

	one := interval{first: s, last: s, low: s, high: s, count: 1, mean: s.value}
	r.all.merge(&one, r.step)
	if t.intervals == nil {
		return
	}

	if r.layout.categorical && t.intervals[s.at] == nil {
		r.bytes += entryBytes
	} else if r.Stack && t.intervals[slot(s.at, r.step)] == nil {
		r.stackCells++
	}
	if r.Type == States {
		r.states[s.value] = true
		one.states = []occurrence{{s.value, s.at, s.at, s.at}}
	}
	t.intervals.merge(&one, r.step)
}
