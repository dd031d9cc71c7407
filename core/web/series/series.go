// Package series reduces the rows of a query to what a chart can show.
//
// Rows may come in any order and number. Each interval of the x axis keeps its minimum, maximum and mean, so no
// peak is lost, and memory depends on the chart's width and the number of series, not on the number of rows.
package series

import (
	"cmp"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"time"

	"signalbox/core/web/semantics"
	"signalbox/core/web/timeuse"
	"signalbox/engine/column"
)

// This file has the options and the result of Reduce, and turns what a reducer has accumulated into that result. The
// reducer (reducer.go) keeps a trace for each series, and divides a time axis into intervals of equal length. The
// number of an interval is its slot. On an axis of categories, the ordinal of a category serves as its slot.
//
// For example, SELECT time, freezer, celsius gives one series for each freezer. With 20 freezers, the MaxSeries with
// the highest values are chosen and drawn. The others are omitted, and the chart has only their names and an envelope.
//
// A wall time is what a local clock shows, without a time zone.

// Limits of a chart.
const (
	MaxSeries = 8   // series that are drawn
	maxOthers = 200 // omitted series that are listed by name
	MaxLanes  = 50  // rows of a state timeline or a heat map
	MaxStates = 64
	MaxDates  = 4000 // categories that are kept at any width, if they are dates
	MaxBytes  = 64 << 20

	pixelsPerInterval = 2 // the minimum
	minBarIntervals   = 750
	minIntervals      = 16
	pixelsPerCategory = 8
	maxDetailed       = 128 // series whose intervals the first scan keeps
)

// Options describe the chart to which rows are reduced.
type Options struct {
	Width int      // pixels
	Only  []string // the series to draw; if empty, those with the highest values
	// Within reports whether an instant in µs belongs on the chart. If it is nil, all instants do.
	Within func(at int64) bool
	// Columns describes the columns of the rows. It is called once there are rows, and may be nil.
	Columns func() []semantics.Column
	Zone    *time.Location // the zone of wall times whose own zone is unknown; nil means UTC

	Type      Type
	Stack     bool
	Right     []string // columns that have their own axis
	Summarize bool     // each series gets a Summary
	// Start returns the start of the time range, in µs. A Steps or States chart begins there, with the last value that
	// each series had before it. Earlier supplies rows from before the range, in which that value is looked for. Both
	// may be nil.
	Start   func() int64
	Earlier Scan

	// splitByExtraKeys makes the integer columns that are a semantics.Facts.ExtraKey, such as the number of a door, part
	// of the series' names instead of values to draw. Reduce sets it if the series would otherwise have several values
	// at most of their positions.
	splitByExtraKeys bool
}

// Scan calls use for each batch of rows. It may be called more than once.
type Scan = func(use func(*column.Batch) error) error

// Chart is a reduced result. Times are milliseconds since the epoch.
type Chart struct {
	Bars       bool     `json:"bars"` // the x axis is a category
	X          string   `json:"x"`    // the name of the x column
	Categories []string `json:"categories,omitempty"`
	Series     []Series `json:"series"`
	Rows       int      `json:"rows"`
	Interval   float64  `json:"interval_ms"` // 0 if no value was left out of a drawn series

	Type   Type     `json:"type,omitempty"`
	XType  string   `json:"x_type,omitempty"` // date or timestamp_ntz: times have no zone, and are given as UTC
	States []string `json:"states,omitempty"` // the values of a States chart are indexes of these

	Columns []semantics.Column `json:"columns,omitempty"`
	// Buckets has an entry for each position of bars or cells, if the x axis has a period.
	Buckets []Bucket `json:"buckets,omitempty"`
	UTCDays bool     `json:"utc_days,omitempty"` // see semantics.Result; the caller sets it

	Range *timeuse.Report `json:"range,omitempty"` // the caller sets it

	RowsOutside int `json:"rows_outside_range,omitempty"` // how many of Rows were left out by Options.Within
	// PartialSeries counts the stacked lines that lack a value somewhere, so that the total is lower there.
	PartialSeries int `json:"partial_series,omitempty"`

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
	// Segments are the parts of the series between its gaps. Each point is an x and a value, where x is a time or an
	// index into Chart.Categories.
	Segments [][][2]float64 `json:"segments"`
	// Bands has the intervals of each segment, if Segments leaves out any value.
	Bands [][]Band `json:"bands,omitempty"`
	// Summary is set if Options.Summarize is. The summary of a remainder has only the sum.
	Summary *Summary `json:"summary,omitempty"`

	Duration  bool `json:"duration,omitempty"`  // values are hours
	Remainder bool `json:"remainder,omitempty"` // the sum of the omitted series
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

// Reduce makes a chart of the rows that scan passes to use. It scans again if there are very many series, or if
// the rows show that a further column must split them.
func Reduce(o Options, scan Scan) (*Chart, error) {
	r := newReducer(o, o.Only)
	if err := r.scan(scan); err != nil {
		return nil, err
	}
	if r.overlaps.areUsual() {
		o.splitByExtraKeys = true
		return Reduce(o, scan)
	}

	// The first scan keeps intervals only for some series. If a chosen one is not among them, scan again.
	chosen := o.Only
	if len(chosen) == 0 {
		complete := true
		for _, t := range r.choose() {
			chosen = append(chosen, t.name)
			complete = complete && t.intervals != nil
		}
		if !complete {
			r = newReducer(o, chosen)
			if err := r.scan(scan); err != nil {
				return nil, err
			}
		}
	}

	c := r.chart(chosen)
	if o.Type == States {
		return c, r.nameStates(c)
	}
	return c, r.checkShares()
}

// choose returns the series to draw.
func (r *reducer) choose() []*trace {
	all := r.ranked()
	maxDrawn := MaxSeries
	switch {
	case r.Type == States:
		slices.SortFunc(all, func(a, b *trace) int { return cmp.Compare(a.name, b.name) })
		maxDrawn = MaxLanes
	case r.Type == Heatmap:
		maxDrawn = MaxLanes
	case r.hasTotal() && len(all) > maxDrawn:
		maxDrawn-- // for the remainder
	}

	// Values on different axes cannot be compared, so each axis gets half of the series, and any room that the other
	// axis does not use.
	right := slices.DeleteFunc(slices.Clone(all), func(t *trace) bool { return !r.isRight(t) })
	left := slices.DeleteFunc(all, r.isRight)
	roomRight := max(maxDrawn/2, maxDrawn-len(left))
	right = right[:min(len(right), roomRight)]
	roomLeft := maxDrawn - len(right)
	return append(right, left[:min(len(left), roomLeft)]...)
}

func (r *reducer) isRight(t *trace) bool { return slices.Contains(r.Right, t.column) }

// hasTotal reports whether the chart shows a total, so that omitted series must be summed up in a remainder.
func (r *reducer) hasTotal() bool { return (r.Stack || r.Type == Pie) && len(r.Only) == 0 }

// ranked returns all series, those with the highest values first.
func (r *reducer) ranked() []*trace {
	return slices.SortedFunc(maps.Values(r.traces), func(a, b *trace) int {
		return cmp.Or(cmp.Compare(b.highest, a.highest), cmp.Compare(a.name, b.name))
	})
}

// chart builds the result with the chosen series.
func (r *reducer) chart(chosen []string) *Chart {
	// The scan has allowed an interval for each pixel, but one is drawn at least pixelsPerInterval wide.
	if r.Type != Bars && r.Type != Heatmap && r.spansMoreThan(r.Width/pixelsPerInterval) {
		r.coarsen(2 * r.step)
	}

	// Chart.Bars means an axis of categories, whatever the type. A chart of the type Bars may have a time axis.
	c := &Chart{Bars: r.layout.categorical, X: r.layout.xName, Rows: r.rows, Series: []Series{}, Type: r.Type,
		Columns: r.columns(), RowsOutside: r.outside}
	if !c.Bars && isWallTime(r.layout.xKind) {
		c.XType = column.Of(r.layout.xKind).String()
	}

	// axis holds the positions on the x axis: the ordinals of the categories that fit, or all time slots.
	axis := r.largestCategories()
	for _, i := range axis {
		c.Categories = append(c.Categories, r.categories[i])
	}
	c.OmittedCategories = len(r.categories) - len(axis)
	if !c.Bars {
		axis = slices.Sorted(maps.Keys(r.all))
		c.OmittedCategories = 0 // on a time axis, r.categories can only hold the names of states
	}
	c.Buckets = r.buckets(axis)

	// Reduce the chosen series, and account for the others.
	rest := remainder{sums: map[float64]float64{}}
	for _, t := range r.ranked() {
		if slices.Contains(chosen, t.name) {
			s, reduced := r.series(t, axis)
			s.Summary = r.summary(t)
			c.Series = append(c.Series, s)
			if reduced {
				c.Interval = millis(r.step)
			}
			continue
		}
		c.OmittedSeries++
		if len(c.Others) < maxOthers {
			c.Others = append(c.Others, t.name)
		}
		if r.hasTotal() && !r.isRight(t) {
			s, _ := r.series(t, axis)
			rest.add(s)
			rest.total += t.tally.sum
		}
	}

	if r.Type != Pie {
		slices.SortFunc(c.Series, func(a, b Series) int { return cmp.Compare(a.Name, b.Name) })
	}
	if rest.count > 0 {
		c.Series = append(c.Series, rest.series(r.Summarize))
	}
	slices.Sort(c.Others)
	c.PartialSeries = r.partial

	// A plain line chart shows the range of all series as an envelope if some had to be omitted.
	plainLines := !c.Bars && cmp.Or(r.Type, Line) == Line && !r.Stack
	if plainLines && c.OmittedSeries > 0 && len(r.Only)+len(r.Right) == 0 {
		c.Envelope = r.all.envelope(r.step)
	}
	return c
}

// series converts a trace to a Series, and reports whether that left out values. axis holds the ordinals of the
// categories, or the time slots. It also counts in r.partial a stacked line that lacks a point at some slot.
func (r *reducer) series(t *trace, axis []int64) (s Series, reduced bool) {
	s = Series{Name: t.name, Column: t.column, Duration: t.duration, Segments: make([][][2]float64, 1)}
	switch {
	case r.Type == Pie:
		s.Segments[0] = [][2]float64{{0, t.total}}
	case r.layout.categorical:
		s.Segments = t.intervals.bars(axis)
	case r.Type.holdsValues():
		s.Segments[0], reduced = r.heldPoints(t)
	case r.Type == Bars || r.Type == Heatmap:
		var bands []Band
		s.Segments[0], bands = r.cells(t)
		reduced = bands != nil
		if reduced && r.Type == Bars && !r.Stack {
			s.Bands = [][]Band{bands}
		}
	case r.Stack && !r.isRight(t):
		// The points come from aligned. cells only tells whether an interval has several values.
		_, bands := r.cells(t)
		s.Segments = r.aligned(t, axis)
		if len(slices.Concat(s.Segments...)) < len(axis) {
			r.partial++
		}
		reduced = bands != nil
	default:
		s.Segments, reduced = t.intervals.line(r.step)
		if reduced {
			s.Bands = t.intervals.bands(r.step)
		}
	}
	return s, reduced
}

// dateText matches a category that begins with a date, as date_format may write it: 2027-01, 2027-01-05 10:00 or
// 5.1.2027. It also matches NULL and the empty string, so that a missing date does not disqualify an axis of dates.
var dateText = regexp.MustCompile(`^(\d{4}[-/.]\d\d|\d\d?[-/.]\d\d?[-/.]\d{4})\b|^NULL$|^$`)

// largestCategories returns the ordinals of as many categories as fit the width, preferring those with the largest
// values. They are in the order of the rows, or in numeric order if they are integers that form a scale.
func (r *reducer) largestCategories() []int64 {
	if !r.layout.categorical {
		return nil
	}

	size := func(i int64) float64 { return math.Abs(r.all[i].extreme()) }
	kept := slices.SortedFunc(maps.Keys(r.all), func(a, b int64) int {
		return cmp.Or(cmp.Compare(size(b), size(a)), cmp.Compare(a, b))
	})

	// Dates and scales get more room than other categories. A scale is an integer column, such as the hour of the day,
	// on the x axis of a line chart or a heat map.
	room := MaxDates
	if slices.ContainsFunc(r.categories, func(name string) bool { return !dateText.MatchString(name) }) {
		room = max(1, r.Width/pixelsPerCategory)
	}
	isScale := r.layout.xKind.IsIntegral() && (r.Type == Line || r.Type == Heatmap)
	if isScale {
		room = max(r.Width, minBarIntervals)
	}

	kept = kept[:min(len(kept), room)]
	slices.Sort(kept)
	if isScale {
		number := func(i int64) int64 {
			n, _ := strconv.ParseInt(r.categories[i], 10, 64)
			return n
		}
		slices.SortStableFunc(kept, func(a, b int64) int { return cmp.Compare(number(a), number(b)) })
	}
	return kept
}

// HasWallTimes reports whether the times of the x axis are what a clock shows, written as UTC.
func (c *Chart) HasWallTimes() bool {
	i := slices.IndexFunc(c.Columns, func(x semantics.Column) bool { return x.Name == c.X })
	return i >= 0 && c.Columns[i].WallTime
}

func millis(us int64) float64 { return float64(us) / 1000 }
