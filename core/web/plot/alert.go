package plot

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/go-analyze/charts"
)

// Alert is the chart in a notification. It shows the recent values of one or more alerts, and is sized to be read on a
// phone.
type Alert struct {
	Title  string
	Curves []Curve
	Limit  *float64       // the threshold to draw, or nil
	Since  int64          // when the alert began, in µs; a single curve is red from then on
	Zone   *time.Location // nil means UTC
}

// Curve holds the values that one alert measured.
type Curve struct {
	Name   string
	At     []int64 // µs, sorted; a time may have several values
	Values []float64
}

// The sizes of an Alert, in pixels and, for text, in points. A phone shows the chart at half its size.
const (
	alertWidth, alertHeight = 900, 480
	alertText, alertTitle   = 18, 22
	alertStroke             = 4
	alertSteps              = 5 // the maximum number of steps on the value axis
)

// The colours of a curve before the alert began, of the curve since then, and of the threshold.
const calmColor, alertColor, limitColor = "#1f6fc4", "#c62828", "#566370"

// PNG draws the chart. It fails unless the curves have at least two different times.
func (a *Alert) PNG() ([]byte, error) {
	var times []int64
	for _, c := range a.Curves {
		times = append(times, c.At...)
	}
	s := newSlots(times)
	if s.n < 2 {
		return nil, fmt.Errorf("plot: one moment is no curve")
	}

	var values [][]float64
	var names, colors []string
	add := func(name, color string, v []float64) {
		values = append(values, v)
		names = append(names, clip(name))
		colors = append(colors, color)
	}

	for i, c := range a.Curves {
		v := s.values(c)
		if len(a.Curves) > 1 {
			add(c.Name, curveColors[i%len(curveColors)], v)
			continue
		}

		// A single curve is drawn as two series, so that it changes colour when the alert begins.
		before := slices.Clone(v)
		since := slices.Repeat([]float64{charts.GetNullValue()}, s.points())
		from := min(max(s.of(a.Since), 0), s.n) * pointsPerSlot
		copy(since[from:], v[from:])
		for i := from + 1; i < s.points(); i++ { // both keep the point at from, so that they touch
			before[i] = charts.GetNullValue()
		}
		add(c.Name, calmColor, before)
		add("alert since "+time.UnixMicro(a.Since).In(cmp.Or(a.Zone, time.UTC)).Format("15:04"), alertColor, since)
	}

	if a.Limit != nil {
		add("limit "+formatNumber(*a.Limit), limitColor, slices.Repeat([]float64{*a.Limit}, s.points()))
	}
	return a.draw(s, values, names, theme(false, "#ffffff", "#26323d", "#e1e6ec", colors...))
}

func (a *Alert) draw(s slots, values [][]float64, names []string, colors charts.ColorPalette) ([]byte, error) {
	words := charts.FontStyle{FontSize: alertText}

	opt := charts.NewLineChartOptionWithData(values)
	opt.Theme = colors
	opt.Padding = charts.NewBox(16, 16, 36, 12)
	opt.Title = charts.TitleOption{Text: clip(a.Title), FontStyle: charts.FontStyle{FontSize: alertTitle}}
	opt.Legend = charts.LegendOption{SeriesNames: names, Offset: charts.OffsetStr{Left: "left", Top: "44"},
		Symbol: charts.SymbolDot, FontStyle: words}

	opt.XAxis.Labels = s.labels(a.Zone)
	opt.XAxis.LabelCount = min(s.n, 5)
	opt.XAxis.BoundaryGap = new(false)
	opt.XAxis.LabelFontStyle = words
	opt.YAxis[0].LabelFontStyle = words
	setScale(&opt.YAxis[0], values, alertSteps)

	opt.LineStrokeWidth = alertStroke
	opt.Symbol.Shape = charts.SymbolNone
	opt.ValueFormatter = formatNumber

	p := charts.NewPainter(charts.PainterOptions{OutputFormat: charts.ChartOutputPNG,
		Width: alertWidth, Height: alertHeight, Theme: colors})
	if err := p.LineChart(opt); err != nil {
		return nil, fmt.Errorf("plot: %w", err)
	}
	return p.Bytes()
}
