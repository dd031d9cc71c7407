package plot

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/go-analyze/charts"

	"signalbox/core/web/series"
)

// frame maps times and values to pixels. The library's line chart needs evenly spaced points, which extremes are not.
type frame struct {
	box         charts.Box
	first, last float64 // the range of the x axis: Unix milliseconds, or category indexes for bars
	low, high   float64 // the range of the y axis
}

func (f frame) point(at, v float64) charts.Point {
	return charts.Point{X: f.box.Left + toPixels(at, f.first, f.last, f.box.Width()),
		Y: f.box.Bottom - toPixels(v, f.low, f.high, f.box.Height())}
}

// toPixels maps v from the range [from, to] to an offset between 0 and pixels. The only value of an empty range is
// centred.
func toPixels(v, from, to float64, pixels int) int {
	part := (v - from) / (to - from)
	if math.IsNaN(part) {
		part = 0.5
	}
	return int(math.Round(part * float64(pixels)))
}

func drawLines(p *charts.Painter, c *series.Chart, top int, o Options) {
	theme := themes[o.Dark]
	f := drawAxes(p, c, top, o)

	for _, segment := range c.Envelope {
		var outline []charts.Point
		for _, e := range segment {
			outline = append(outline, f.point(e.At, e.Max))
		}
		for _, e := range slices.Backward(segment) {
			outline = append(outline, f.point(e.At, e.Min))
		}
		shade := theme.GetLegendTextColor().WithAlpha(50)
		p.FillArea(outline, shade)
		p.LineStroke(outline, shade, 1)
	}

	for i, s := range c.Series {
		color := theme.GetSeriesColor(i)
		for n, segment := range s.Segments {
			var points []charts.Point
			if s.Bands != nil {
				points = drawBand(p, f, s.Bands[n], color)
			} else {
				for _, xy := range segment {
					points = append(points, f.point(xy[0], xy[1]))
				}
			}

			points = slices.Compact(points)
			if len(points) == 1 {
				p.Dots(points, color, color, 1, 2)
			} else {
				p.LineStroke(points, color, 1.5)
			}
		}
	}
}

// drawBand shades the area between minimum and maximum, and returns the line of the means.
func drawBand(p *charts.Painter, f frame, bands []series.Band, color charts.Color) (means []charts.Point) {
	var highs, lows []charts.Point
	// The elements of a band are its time, mean, minimum and maximum.
	for _, b := range bands {
		means = append(means, f.point(b[0], b[1]))
		lows = append(lows, f.point(b[0], b[2]))
		highs = append(highs, f.point(b[0], b[3]))
	}

	slices.Reverse(lows)
	outline := slices.Concat(highs, lows, highs[:1])
	p.FillArea(outline, color.WithAlpha(40))
	p.LineStroke(outline, color.WithAlpha(110), 1)
	return means
}

// drawAxes draws the grid and the labels of both axes, and returns the frame in which to draw the values.
func drawAxes(p *charts.Painter, c *series.Chart, top int, o Options) frame {
	const left, right, bottom = 56, 16, 26 // pixels
	theme := themes[o.Dark]
	style := charts.FontStyle{FontSize: textSize, FontColor: theme.GetLegendTextColor()}

	times, values := coordinates(c)
	low, high, steps := scale([][]float64{values}, p.Height()/heightOfLabel)
	f := frame{charts.NewBox(left, top, p.Width()-right, p.Height()-bottom), slices.Min(times), slices.Max(times), low,
		high}

	// Draw the value axis, with a grid line for each step.
	for i := range steps + 1 {
		v := low + (high-low)*float64(i)/float64(steps)
		y := f.point(f.first, v).Y
		p.LineStroke([]charts.Point{{X: left, Y: y}, {X: f.box.Right, Y: y}}, theme.GetAxisSplitLineColor(), 1)
		p.Text(formatNumber(v), left-8-p.MeasureText(formatNumber(v), 0, style).Width(), y+4, 0, style)
	}

	// Label the time axis, or the categories of a bar chart.
	layout := timeLayout(time.Duration(f.last-f.first) * time.Millisecond)
	parts := max(1, p.Width()/widthOfLabel-1)
	for i := range parts + 1 {
		at := f.first + (f.last-f.first)*float64(i)/float64(parts)
		label := time.UnixMilli(int64(at)).In(cmp.Or(o.Zone, time.UTC)).Format(layout)
		if c.Bars {
			label = clip(c.Categories[int(at)])
		}
		width := p.MeasureText(label, 0, style).Width()
		p.Text(label, min(f.point(at, low).X-width/2, p.Width()-width-right), p.Height()-8, 0, style)
	}
	return f
}

// coordinates returns the x and y values that the axes must cover. For bars they include the origin.
func coordinates(c *series.Chart) (times, values []float64) {
	if c.Bars {
		times = []float64{0}
		values = []float64{0}
	}
	for _, s := range c.Series {
		for _, xy := range slices.Concat(s.Segments...) {
			times = append(times, xy[0])
			values = append(values, xy[1])
		}
	}
	for _, e := range slices.Concat(c.Envelope...) {
		times = append(times, e.At)
		values = append(values, e.Min, e.Max)
	}
	return times, values
}

// timeLayout returns the time format for the labels of an axis that covers span.
func timeLayout(span time.Duration) string {
	switch {
	case span > 7*24*time.Hour:
		return "2006-01-02"
	case span > 24*time.Hour:
		return "01-02 15:04"
	case span > 10*time.Minute:
		return "15:04"
	}
	return "15:04:05"
}
