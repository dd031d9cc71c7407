package agg

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/expr"
)

// MaxSeason is the maximum number of rows in a season of forecast. It is the number of minutes in a week.
const MaxSeason = 7 * 24 * 60

func bindForecast(c *call) (Func, error) {
	if err := c.double(0); err != nil {
		return nil, err
	}

	m := holtWinters{season: 1, weights: [3]float64{0.3, 0, 0.1}}
	var err error
	if m.ahead, err = c.integer(1, "number of rows ahead", 0, math.MaxInt32); err != nil {
		return nil, err
	}
	if len(c.args) > 2 {
		if m.season, err = c.integer(2, "rows of a season", 1, MaxSeason); err != nil {
			return nil, err
		}
	}
	for i := 3; i < len(c.args); i++ {
		if m.weights[i-3], err = c.number(i, [...]string{"level", "trend", "seasonal"}[i-3], 0, 1); err != nil {
			return nil, err
		}
	}

	if rows := c.opt.Before + 1; rows > 1 && rows < 2*int64(m.season) {
		return nil, analysisError("INVALID_WINDOW_SPEC_FOR_AGGREGATION_FUNC", "42601",
			"forecast needs two seasons, and the frame has %d rows: leave it out, or write ROWS %d PRECEDING", rows, 10*m.season)
	}

	// With a season, pass the time as an extra argument, so that missing rows do not shift the season.
	if m.season > 1 && c.opt.Time != nil {
		m.time = len(c.args)
		c.args = append(c.args, c.opt.Time)
	}
	return c.fn(column.Of(column.Double), func() Accumulator { return &forecastAcc{model: m} })
}

// integer reads argument i as a constant integer from least to most. what names the argument in errors.
func (c *call) integer(i int, what string, least, most int64) (int, error) {
	if !c.args[i].Type().Kind.IsIntegral() {
		return 0, c.typeError(i, "a whole number")
	}
	d, err := c.constant(i, what)
	if err != nil {
		return 0, err
	}
	if d.Null || d.I < least || d.I > most {
		return 0, analysisError("DATATYPE_MISMATCH.VALUE_OUT_OF_RANGE", "42K09",
			"argument %d of %s, the %s, must be from %d to %d", i+1, c.name, what, least, most)
	}
	return int(d.I), nil
}

// holtWinters holds the parameters of exponential smoothing with an additive trend and season.
type holtWinters struct {
	ahead, season int        // the forecast horizon and the length of a season, in rows
	weights       [3]float64 // the smoothing factors for level, trend and season
	time          int        // the index of the argument with the row's time, or 0 if there is none
}

// smoothed is the state of one series. It first collects two seasons of values, and is then initialized from them.
type smoothed struct {
	level, trend float64
	expected     float64 // the prediction for the last row
	next         int     // the position of the next row in the season
	ready        bool    // two seasons have been seen

	// parts holds the collected values until the series is ready, and then the seasonal component of each position.
	parts []float64
	// times holds the times of the collected values until the series is ready. It then holds two elements: the time of
	// the last row, and the usual interval between rows. It is empty if the model has no time argument.
	times []int64
}

// add adds the next value x of a series, at time t. NaN stands for a missing value.
func (m *holtWinters) add(s *smoothed, t int64, x float64) {
	if !s.ready {
		m.collect(s, t, x)
	} else {
		if m.time > 0 {
			m.skip(s, missing(t-s.times[0], s.times[1]))
			s.times[0] = t
		}
		m.step(s, x)
	}

	if !isFinite(s.level + s.trend) { // Values near the limit of DOUBLE have overflowed, so start again.
		*s = smoothed{}
	}
}

// missing returns how many rows are missing in a gap of length apart, given the usual interval between rows.
func missing(apart, usual int64) int {
	if usual <= 0 {
		return 0
	}
	return int(max(0, (apart+usual/2)/usual-1))
}

// skip advances the series over missing rows, as if they had the predicted values.
func (m *holtWinters) skip(s *smoothed, rows int) {
	s.level += float64(float64(rows) * s.trend)
	s.next = (s.next + rows) % m.season
}

// collect keeps the rows of the first two seasons.
func (m *holtWinters) collect(s *smoothed, t int64, x float64) {
	if !isFinite(x) {
		x = math.NaN()
		if len(s.parts) == 0 {
			return
		}
	}

	s.parts = append(s.parts, x)
	if m.time > 0 {
		s.times = append(s.times, t)
	}
	if len(s.parts) == 2*m.season {
		m.begin(s)
	}
}

// begin derives the initial level, trend and seasonal components from two seasons, as Hyndman and Athanasopoulos do. It
// then runs the model over the collected values.
func (m *holtWinters) begin(s *smoothed) {
	values := s.parts
	if m.time > 0 {
		values = s.spreadByTime()
	}

	both := m.filled(values[:2*m.season])
	first := both[:m.season]
	second := both[m.season:]
	n := float64(m.season)
	for i, x := range first {
		s.level += x
		s.trend += second[i] - x
	}
	s.level = s.level / n
	s.trend = s.trend / n / n
	if m.weights[1] == 0 {
		s.trend = 0
	}

	s.parts = make([]float64, m.season)
	s.ready = true
	for i, x := range first {
		s.parts[i] = x - s.level
	}

	for _, x := range values {
		m.step(s, x)
	}
}

// spreadByTime returns the collected values with a NaN for each missing row. The usual interval is the median gap
// between rows. It also changes s.times to the layout of a ready series.
func (s *smoothed) spreadByTime() (values []float64) {
	var apart []int64
	for i, t := range s.times[1:] {
		apart = append(apart, t-s.times[i])
	}
	slices.Sort(apart)
	usual := apart[len(apart)/2]

	last := s.times[0]
	for i, t := range s.times {
		for range min(missing(t-last, usual), MaxSeason) {
			values = append(values, math.NaN())
		}
		values = append(values, s.parts[i])
		last = t
	}

	s.times = []int64{last, usual}
	return values
}

// filled returns a copy of two seasons of values. Each NaN is replaced by the value at that position of the other
// season, or else by the preceding value.
func (m *holtWinters) filled(values []float64) []float64 {
	out := slices.Clone(values)
	for i, x := range out {
		if x != x {
			x = values[(i+m.season)%len(values)]
		}
		if x != x {
			x = out[max(i-1, 0)]
		}
		out[i] = x
	}
	return out
}

// step updates level, trend and season with one value. A missing value only advances the level by the trend.
func (m *holtWinters) step(s *smoothed, x float64) {
	part := &s.parts[s.next]
	s.next = (s.next + 1) % m.season
	before := s.level + s.trend
	s.expected = before + *part
	if !isFinite(x) {
		s.level = before
		return
	}

	level := blend(m.weights[0], x-*part, before)
	s.trend = blend(m.weights[1], level-s.level, s.trend)
	if m.season > 1 {
		*part = blend(m.weights[2], x-before, *part)
	}
	s.level = level
}

func blend(weight, a, b float64) float64 { return float64(weight*a) + float64((1-weight)*b) }

func (m *holtWinters) forecast(s *smoothed) float64 {
	if m.ahead == 0 {
		return s.expected
	}
	return s.level + float64(float64(m.ahead)*s.trend) + s.parts[(s.next+m.ahead-1)%m.season]
}

// forecastAcc keeps a series for each group.
type forecastAcc struct {
	model  holtWinters
	series []smoothed
	parts  int // the sum of held over all series, for Bytes
}

func (a *forecastAcc) Grow(n int) { a.series = growTo(a.series, n) }

func (a *forecastAcc) Add(_ *expr.Context, groups []int32, args []*column.Column, sel []int32) {
	for i, g := range groups {
		x := math.NaN()
		t := int64(0)
		row := rowAt(sel, i)
		if !args[0].IsNull(row) {
			x = args[0].F64[row]
		}
		if k := a.model.time; k > 0 {
			t = args[k].I64[row]
		}

		s := &a.series[g]
		a.parts -= s.held()
		a.model.add(s, t, x)
		a.parts += s.held()
	}
}

// held returns the number of 8-byte values in the slices of the series.
func (s *smoothed) held() int { return len(s.parts) + len(s.times) }

// Merge copies a series into an empty group. Two series cannot be combined, because the order of their rows is lost.
func (a *forecastAcc) Merge(into int32, other Accumulator, from int32) error {
	o := other.(*forecastAcc)
	if len(a.series[into].parts) > 0 && len(o.series[from].parts) > 0 {
		return errors.New("agg: two series cannot become one")
	}
	if s := o.series[from]; len(s.parts) > 0 {
		s.parts, s.times = slices.Clone(s.parts), slices.Clone(s.times)
		a.series[into], a.parts = s, a.parts+s.held()
	}
	return nil
}

func (a *forecastAcc) Value(group int32, out *column.Column) error {
	if s := &a.series[group]; s.ready {
		out.AppendF64(a.model.forecast(s))
	} else {
		out.AppendNull()
	}
	return nil
}

func (a *forecastAcc) Clear(group int32) {
	s := &a.series[group]
	a.parts -= s.held()
	*s = smoothed{parts: s.parts[:0], times: s.times[:0]}
}

func (a *forecastAcc) Encode(dst []byte, n int) []byte {
	for i := range a.series[:n] {
		s := &a.series[i]
		dst = binary.AppendUvarint(codec.AppendBool(dst, s.ready), uint64(s.next))
		dst = binary.AppendUvarint(dst, uint64(len(s.parts)))
		dst = appendColumn(dst, append([]float64{s.level, s.trend, s.expected}, s.parts...))
		dst = appendColumn(dst, s.times)
	}
	return dst
}

func (a *forecastAcc) Decode(r *codec.Reader, n int) {
	a.series = nil
	a.parts = 0
	for i := 0; i < n && r.Err() == nil; i++ {
		s := smoothed{ready: r.Bool(), next: r.Int()}
		parts := r.Int()
		if s.next >= a.model.season || (s.ready && parts != a.model.season) || parts >= 2*a.model.season {
			r.Fail("a forecast does not fit its season")
			return
		}

		times := 0
		if a.model.time > 0 && s.ready {
			times = 2
		} else if a.model.time > 0 {
			times = parts
		}

		v := readColumn[float64](r, 3+parts)
		s.times = readColumn[int64](r, times)
		if r.Err() == nil {
			s.level = v[0]
			s.trend = v[1]
			s.expected = v[2]
			s.parts = v[3:]
			a.series, a.parts = append(a.series, s), a.parts+s.held()
		}
	}
}

func (a *forecastAcc) Bytes() int { return 64*len(a.series) + 8*a.parts }
