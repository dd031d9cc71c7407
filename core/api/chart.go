package api

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"

	"signalbox/core/internal/series"
	"signalbox/core/plot"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/errcode"
	"signalbox/engine/zone"
)

// serveChart answers format=svg and format=chart. Rows are reduced as the query produces them.
func (q restrictedQueries) serveChart(w http.ResponseWriter, r *http.Request, d engine.Dialect, text string,
	within *timeRange) error {
	params := r.URL.Query()
	picture, err := pictureOptions(params)
	if err != nil {
		return err
	}
	o := series.Options{Only: params["series"]}
	if len(o.Only) > series.MaxSeries {
		return errcode.Errorf(errcode.Invalid, "query: select at most %d series, not %d", series.MaxSeries, len(o.Only))
	}
	o.Width, _ = picture.Size()
	if within != nil {
		o.Within = within.charts
	}
	var chart *series.Chart
	d = q.restrict(d)
	a, err := q.all.execute(r.Context(), d, func(ctx context.Context, l engine.QueryLimits, a *Answer) (err error) {
		l.Began = func(index uint64) { a.Index = index }
		chart, err = series.Reduce(o, func(use func(*column.Batch) error) error {
			a.Notices = nil // a second scan repeats them
			return q.all.state.Each(ctx, text, l, use)
		})
		return err
	})
	if err != nil {
		return err
	}
	body, kind, err := encodeChart(a, chart, params.Get("format"), picture)
	if err != nil {
		return err
	}
	within.warn(a)
	within.report(w.Header())
	setNotices(w, a)
	setHead(w, a.Index, chart.Rows, kind)
	w.Header().Set("Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'") // it may be opened as a page
	_, _ = w.Write(body)
	return nil
}

// encodeChart closes the answer, so that a slow client holds no query slot.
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
	if name := q.Get("zone"); name != "" {
		var ok bool
		if o.Zone, ok = zone.Find(name); !ok {
			return nil,
				errcode.Errorf(errcode.Invalid, "query: there is no time zone %q; write a name like Europe/Helsinki", name)
		}
	}
	return o, nil
}
