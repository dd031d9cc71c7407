// Package series reduces the rows of a query to what a chart can show.
//
// Rows may come in any order and number. Each interval of the x axis keeps its minimum, maximum and mean, so no
// peak is lost, and memory depends on the chart's width and the number of series, not on the number of rows.
package series

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"signalbox/engine/column"
)

// Limits of a chart.
const (
	MaxSeries = 8   // that are drawn
	MaxOthers = 200 // omitted series that are listed by name
	MaxBytes  = 64 << 20

	pixelsPerInterval = 2 // at least
	minIntervals      = 16
	pixelsPerCategory = 8
	maxDetailed       = 128 // series whose intervals the first scan keeps
)

// Options say how to reduce.
type Options struct {
	Width int      // pixels
	Only  []string // the series to draw; none = those with the highest values
	// Within reports whether a time in µs belongs on the chart; nil = all do.
	Within func(at int64) bool
}

// Chart is a reduced result. Times are milliseconds since the epoch.
type Chart struct {
	Bars       bool     `json:"bars"` // the x axis is a category
	X          string   `json:"x"`    // its column
	Categories []string `json:"categories,omitempty"`
	Series     []Series `json:"series"`
	Rows       int      `json:"rows"`
	Interval   float64  `json:"interval_ms"` // 0 if no value was left out of a drawn series

	OmittedCategories int      `json:"omitted_categories"`
	OmittedSeries     int      `json:"omitted_series"`
	Others            []string `json:"others,omitempty"` // names of omitted series
	// Envelope spans all series, if some were omitted for lack of room. There is a gap between its segments.
	Envelope [][]Extent `json:"envelope,omitempty"`
}

// Series is a line, or a bar in each category.
type Series struct {
	Name   string `json:"name"`
	Column string `json:"column"`
	// Segments have a gap between them. A point is a time, or an index of Chart.Categories, and a value.
	Segments [][][2]float64 `json:"segments"`
	// Bands has the intervals of each segment, if Segments leaves out any value.
	Bands [][]Band `json:"bands,omitempty"`
}

// Band summarizes an interval: the middle of its times, and the mean, minimum and maximum of its values.
type Band = [4]float64

// Extent is the lowest and the highest value of an interval, and the series that have them.
type Extent struct {
	At    float64 `json:"at"`
	Min   float64 `json:"min"`
	Max   float64 `json:"max"`
	MinOf string  `json:"min_of"`
	MaxOf string  `json:"max_of"`
}

// Reduce makes a chart of the rows that scan passes to use. With very many series it scans twice.
func Reduce(o Options, scan func(use func(*column.Batch) error) error) (*Chart, error) {
	r := newReducer(o, o.Only)
	if err := scan(r.add); err != nil {
		return nil, err
	}
	chosen := o.Only
	if len(chosen) == 0 {
		complete := true
		for _, t := range r.ranked()[:min(len(r.traces), MaxSeries)] {
			chosen = append(chosen, t.name)
			complete = complete && t.intervals != nil
		}
		if !complete {
			r = newReducer(o, chosen)
			if err := scan(r.add); err != nil {
				return nil, err
			}
		}
	}
	return r.chart(chosen), nil
}

// ranked returns all series, those with the highest values first.
func (r *reducer) ranked() []*trace {
	return slices.SortedFunc(maps.Values(r.traces), func(a, b *trace) int {
		return cmp.Or(cmp.Compare(b.highest, a.highest), cmp.Compare(a.name, b.name))
	})
}

func (r *reducer) chart(chosen []string) *Chart {
	if r.exceeds(r.Width / pixelsPerInterval) {
		r.coarsen(2 * r.step)
	}
	c := &Chart{Bars: r.layout.bars, X: r.layout.xName, Rows: r.rows, Series: []Series{}}
	kept := r.largestCategories()
	for _, i := range kept {
		c.Categories = append(c.Categories, r.categories[i])
	}
	c.OmittedCategories = len(r.categories) - len(kept)
	for _, t := range r.ranked() {
		switch {
		case !slices.Contains(chosen, t.name):
			c.OmittedSeries++
			if len(c.Others) < MaxOthers {
				c.Others = append(c.Others, t.name)
			}
		case c.Bars:
			c.Series = append(c.Series, Series{Name: t.name, Column: t.column, Segments: t.intervals.bars(kept)})
		default:
			line, reduced := t.intervals.line(r.step)
			s := Series{Name: t.name, Column: t.column, Segments: line}
			if reduced {
				c.Interval = millis(r.step)
				s.Bands = t.intervals.bands(r.step)
			}
			c.Series = append(c.Series, s)
		}
	}
	slices.SortFunc(c.Series, func(a, b Series) int { return cmp.Compare(a.Name, b.Name) })
	slices.Sort(c.Others)
	if c.OmittedSeries > 0 && !c.Bars && len(r.Only) == 0 {
		c.Envelope = r.all.envelope(r.step)
	}
	return c
}

// largestCategories returns those that fit the width, in the order of the rows.
func (r *reducer) largestCategories() []int64 {
	if !r.layout.bars {
		return nil
	}
	size := func(i int64) float64 { return math.Abs(r.all[i].extreme()) }
	kept := slices.SortedFunc(maps.Keys(r.all), func(a, b int64) int {
		return cmp.Or(cmp.Compare(size(b), size(a)), cmp.Compare(a, b))
	})
	kept = kept[:min(len(kept), max(1, r.Width/pixelsPerCategory))]
	slices.Sort(kept)
	return kept
}

func millis(us int64) float64 { return float64(us) / 1000 }
