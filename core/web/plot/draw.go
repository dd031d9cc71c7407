package plot

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/go-analyze/charts"

	"signalbox/core/web/series"
)

// Sizes in pixels.
const (
	defaultWidth, defaultHeight = 800, 260
	minSize, maxSize            = 100, 4000
	widthOfLabel                = 130
	widthOfCategory             = 8 // the minimum that the library's bar chart needs
	heightOfLabel               = 45
	textSize                    = 9 // points
)

// curveColors have a contrast ratio of 3 or more to the background.
var curveColors = []string{"#1f6fc4", "#c2410c", "#1a7f4b", "#7c4bc0", "#b3261e", "#0f7c8a", "#8a6100", "#5b6876"}

// themes holds the light and the dark palette, keyed by Options.Dark.
var themes = map[bool]charts.ColorPalette{
	false: theme(false, "#ffffff", "#566370", "#e1e6ec", curveColors...),
	true: theme(true, "#18202a", "#9caab8", "#2a3542",
		"#6cb0f5", "#ffa066", "#6fd39a", "#c3a1f5", "#ff9d94", "#62cfdc", "#f0c45c", "#b4c0cc"),
}

func theme(dark bool, ground, words, lines string, curves ...string) charts.ColorPalette {
	var colors []charts.Color
	for _, c := range curves {
		colors = append(colors, charts.ColorFromHex(c))
	}
	line := charts.ColorFromHex(lines)
	return charts.MakeTheme(charts.ThemeOption{IsDarkMode: dark, AxisStrokeColor: line, AxisSplitLineColor: line,
		BackgroundColor: charts.ColorFromHex(ground), TextColor: charts.ColorFromHex(words), SeriesColors: colors})
}

// Draw renders a reduced result as SVG.
func Draw(c *series.Chart, o Options) ([]byte, error) {
	width, height := o.Size()
	theme := themes[o.Dark]
	p := charts.NewPainter(charts.PainterOptions{OutputFormat: charts.ChartOutputSVG, Width: width, Height: height,
		Theme: theme})
	p.FilledRect(0, 0, width, height, theme.GetBackgroundColor(), theme.GetBackgroundColor(), 0)

	if len(c.Series) == 0 {
		style := charts.FontStyle{FontSize: textSize, FontColor: theme.GetLegendTextColor()}
		p.Text("no values yet", width/2-widthOfLabel/3, height/2, 0, style)
		return p.Bytes()
	}

	var names []string
	for _, s := range c.Series {
		names = append(names, clip(s.Name))
	}
	names = append(names, omittedNote(c))
	hasLegend := len(c.Series) > 1 || omittedNote(c) != ""
	top := 12
	if hasLegend {
		top = min(top+legend(p, theme, names, measureOnly), height/2)
	}

	if !c.Bars {
		drawLines(p, c, top, o)
	} else if len(c.Categories)*widthOfCategory > width {
		drawThinBars(p, c, top, o)
	} else if err := drawBars(p, c, top, theme); err != nil {
		return nil, fmt.Errorf("plot: %w", err)
	}

	if hasLegend {
		legend(p, theme, names, paintLegend)
	}
	return p.Bytes()
}

func drawBars(p *charts.Painter, c *series.Chart, top int, theme charts.ColorPalette) error {
	var values [][]float64
	for _, s := range c.Series {
		bars := slices.Repeat([]float64{charts.GetNullValue()}, len(c.Categories))
		for _, xy := range s.Segments[0] {
			bars[int(xy[0])] = xy[1]
		}
		values = append(values, bars)
	}

	opt := charts.NewBarChartOptionWithData(values)
	opt.Theme = theme
	opt.Legend.Show = new(false) // ours has room for many names
	opt.Padding = charts.NewBox(4, top, 16, 4)
	opt.ValueFormatter = formatNumber
	opt.BarMargin = new(0.0)

	for _, name := range c.Categories {
		opt.CategoryAxis.Labels = append(opt.CategoryAxis.Labels, clip(name))
	}
	opt.CategoryAxis.LabelFontStyle.FontSize = textSize

	opt.ValueAxis = []charts.ValueAxisOption{{LabelFontStyle: charts.FontStyle{FontSize: textSize}}}
	setScale(&opt.ValueAxis[0], append(values, []float64{0}), p.Height()/heightOfLabel)
	return p.BarChart(opt)
}

// drawThinBars draws each value as a stroke, for charts with too many categories for bars, such as the days of a year.
// Shorter strokes are drawn over longer ones.
func drawThinBars(p *charts.Painter, c *series.Chart, top int, o Options) {
	type bar struct {
		at, value float64
		series    int
	}
	var bars []bar
	for i, s := range c.Series {
		for _, xy := range s.Segments[0] {
			bars = append(bars, bar{xy[0] + float64(i)/float64(len(c.Series)), xy[1], i})
		}
	}
	slices.SortStableFunc(bars, func(a, b bar) int { return cmp.Compare(math.Abs(b.value), math.Abs(a.value)) })

	f := drawAxes(p, c, top, o)
	width := max(1, 0.8*float64(f.box.Width())/float64(len(c.Categories)*len(c.Series)))
	for _, b := range bars {
		ends := []charts.Point{f.point(b.at, 0), f.point(b.at, b.value)}
		p.LineStroke(ends, themes[o.Dark].GetSeriesColor(b.series), width)
	}
}

// omittedNote returns a note about the series and categories that are not drawn, or "" if all are.
func omittedNote(c *series.Chart) string {
	var notes []string
	count := fmt.Sprintf("%d of %d", len(c.Series), len(c.Series)+c.OmittedSeries)
	if c.Envelope != nil {
		notes = append(notes, "the highest "+count)
	} else if c.OmittedSeries > 0 {
		notes = append(notes, count+" series")
	}
	if c.OmittedCategories > 0 {
		notes = append(notes, fmt.Sprintf("%d smaller categories omitted", c.OmittedCategories))
	}
	return strings.Join(notes, ", ")
}

// The values for the paint argument of legend.
const (
	measureOnly = false
	paintLegend = true
)

// legend lays out the names of the series in lines above the chart, and returns their height. It draws them only if
// paint is set. Each name follows a mark in the colour of its series, except the last one, which is the note about
// omitted series.
func legend(p *charts.Painter, theme charts.ColorPalette, names []string, paint bool) int {
	const left, line, mark, gap = 8, 18, 12, 14 // pixels
	style := charts.FontStyle{FontSize: textSize, FontColor: theme.GetLegendTextColor()}

	x, y := left, line
	for i, name := range names {
		before := mark + 5
		if i == len(names)-1 {
			before = 0
		}

		wide := before + p.MeasureText(name, 0, style).Width()
		if x > left && x+wide > p.Width()-left {
			x, y = left, y+line
		}

		if paint {
			if color := theme.GetSeriesColor(i); before > 0 {
				p.FilledRect(x, y-6, x+mark, y-3, color, color, 0)
			}
			p.Text(name, x+before, y, 0, style)
		}
		x += wide + gap
	}
	return y + line/3
}

func setScale(axis *charts.YAxisOption, curves [][]float64, most int) {
	from, to, steps := scale(curves, most)
	axis.Min = &from
	axis.Max = &to
	axis.LabelCount = steps + 1
}

// scale returns the bounds of the value axis and its number of steps, which does not exceed most. A step is 1, 2 or 5
// times a power of ten.
func scale(curves [][]float64, most int) (from, to float64, steps int) {
	from, to = math.Inf(1), math.Inf(-1)
	for _, c := range curves {
		for _, v := range c {
			if v != charts.GetNullValue() {
				from, to = min(from, v), max(to, v)
			}
		}
	}

	if from == to { // centre a constant value
		room := max(math.Abs(from)/10, 1e-9)
		from, to = from-room, to+room
	}

	for _, step := range []float64{1, 2, 5, 10, 20, 50} {
		step *= math.Pow(10, math.Floor(math.Log10((to-from)/float64(most))))
		low, high := math.Floor(from/step), math.Ceil(to/step)
		steps = int(high - low)
		if steps <= most {
			return low * step, high * step, steps
		}
	}
	return from, to, 1 // the values are too large to be divided into steps
}

// clip shortens a name to maxName characters.
func clip(name string) string {
	if r := []rune(name); len(r) > maxName {
		return string(r[:maxName-1]) + "…"
	}
	return name
}

// formatNumber formats a value for an axis, with only as many digits as it needs.
func formatNumber(v float64) string {
	if math.Abs(v) >= 1e6 || (v != 0 && math.Abs(v) < 1e-3) {
		return strconv.FormatFloat(v, 'g', 3, 64)
	}
	return strconv.FormatFloat(math.Round(v*1000)/1000, 'f', -1, 64)
}
