// Package plot draws charts: the result of a query as SVG, and the values of an alert as PNG for a notification.
//
// Names in the rows become text, never markup. The package does not know where rows come from.
package plot

import (
	"cmp"
	"time"

	"signalbox/core/web/series"
)

// Limits of a chart.
const (
	MaxCurves = series.MaxSeries
	maxName   = 24 // characters of a series name
)

// Options of a chart.
type Options struct {
	Width, Height int // in pixels; 0 selects the default
	Dark          bool
	Zone          *time.Location // the time zone of the labels; nil means UTC
}

// Size returns the dimensions in pixels, with defaults and limits applied.
func (o Options) Size() (width, height int) {
	clamp := func(v int) int { return min(max(v, minSize), maxSize) }
	return clamp(cmp.Or(o.Width, defaultWidth)), clamp(cmp.Or(o.Height, defaultHeight))
}
