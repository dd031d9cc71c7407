package api

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"signalbox/core/web/plot"
	"signalbox/core/web/semantics"
	"signalbox/core/web/series"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/internal/errcode"
)

// serveChart answers format=svg and format=chart. Rows are reduced as the query produces them.
func (q restrictedQueries) serveChart(w http.ResponseWriter, r *http.Request, d engine.Dialect, text string,
	p *panel) error {
	params := r.URL.Query()
	within := p.within
	picture, err := pictureOptions(params)
	if err != nil {
		return err
	}
	o, err := seriesOptions(params)
	if err != nil {
		return err
	}

	o.Width, _ = picture.Size()
	o.Zone = picture.Zone
	o.Columns = func() []semantics.Column { return p.Columns }

	hasCells := o.Type == series.Bars || o.Type == series.Heatmap
	// In a table of latest values, the times of bars and heatmap cells are due dates and the like, so the range must
	// not crop them. drawsAll is a function because p.readsLatest is set only when the query is planned.
	drawsAll := func() bool { return hasCells && p.readsLatest }
	if within != nil {
		o.Within = func(at int64) bool { return drawsAll() || within.isCharted(at) }
		o.Start = within.start
	}

	var chart *series.Chart
	d = q.restrict(d)
	a, err := q.all.execute(r.Context(), d, func(ctx context.Context, l engine.QueryLimits, a *Answer) error {
		l.Began = func(index uint64) { a.Index = index }

		// A chart of steps or states begins with the last value before the range. To find that value, Earlier runs the
		// query again over the rows before the range.
		o.Earlier = func(use func(*column.Batch) error) error {
			if within == nil || !within.applied {
				return nil
			}
			if within.limited { // the LIMIT would choose other rows before the range, so warn instead
				within.sensitive = true
				return nil
			}

			quiet := l
			quiet.Notice = nil // this scan may reach back beyond the history although the range does not
			within.earlier = true
			defer func() { within.earlier = false }()
			return q.all.state.Each(ctx, text, quiet, use)
		}

		return within.withMargins(ctx, q.all.state, l, func() (err error) {
			chart, err = series.Reduce(o, func(use func(*column.Batch) error) error {
				a.Notices = nil // a second scan would repeat the notices
				return q.all.state.Each(ctx, text, l, use)
			})
			return err
		})
	})
	if err != nil {
		return err
	}

	chart.UTCDays = p.hasUTCDays()
	cropsAxis := within != nil && within.cropsAxis() && !chart.Bars && !drawsAll()
	chart.Range = p.chartReport(chart.X, cropsAxis)
	if chart.HasWallTimes() {
		picture.Zone = time.UTC
	}

	body, kind, err := encodeChart(a, chart, params.Get("format"), picture)
	if err != nil {
		return err
	}

	within.warn(a)
	p.warn(a)
	within.report(w.Header())
	setNotices(w, a)
	setResultHeaders(w, a.Index, chart.Rows, kind)
	w.Header().Set("Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'") // a browser may open the SVG as a page
	_, _ = w.Write(body)
	return nil
}

// encodeChart renders a chart as SVG or JSON, and returns its media type. It closes the answer, so that a slow client
// holds no query slot.
func encodeChart(a *Answer, c *series.Chart, format string, o *plot.Options) (body []byte, kind string, err error) {
	defer a.Close()
	if format == "svg" {
		body, err = plot.Draw(c, *o)
		return body, "image/svg+xml", err
	}
	body, err = json.Marshal(c)
	return body, "application/vnd.signalbox.chart+json", err
}

// pictureOptions reads width, height, theme=dark and zone=Europe/Helsinki.
func pictureOptions(q url.Values) (*plot.Options, error) {
	o := &plot.Options{Dark: q.Get("theme") == "dark"}
	for name, into := range map[string]*int{"width": &o.Width, "height": &o.Height} {
		if v := q.Get(name); v != "" {
			var err error
			if *into, err = strconv.Atoi(v); err != nil {
				return nil, errcode.Errorf(errcode.Invalid, "query: %s is a number of pixels, not %q", name, v)
			}
		}
	}

	var err error
	o.Zone, err = readZone(q)
	return o, err
}

// seriesOptions reads series, and for format=chart also type, stack, right and summary.
func seriesOptions(q url.Values) (series.Options, error) {
	o := series.Options{Only: q["series"]}
	if q.Get("format") == "chart" {
		o.Type = series.Type(q.Get("type"))
		o.Stack = q.Get("stack") == "true"
		o.Right = q["right"]
		o.Summarize = q.Get("summary") == "true"
	}
	if err := o.Check(); err != nil {
		return o, errcode.Errorf(errcode.Invalid, "query: %w", err)
	}
	return o, nil
}
