package api

import (
	"cmp"
	"io"
	"net/url"
	"time"

	"signalbox/core/output"
	"signalbox/core/web/semantics"
	"signalbox/engine/column"
	"signalbox/internal/errcode"
	"signalbox/internal/zone"
)

// resultFormat says how the rows of a query or an export are written.
type resultFormat struct {
	name string         // one of output.Formats, or "" for the API's own JSON
	zone *time.Location // of the timestamps in a sheet; nil for RFC 3339 in UTC
}

// readFormat reads the parameters format and sheet_zone. The format is fallback if the request has none.
func readFormat(q url.Values, fallback string) (f resultFormat, err error) {
	f.name = cmp.Or(q.Get("format"), fallback)
	if f.name != "" {
		err = output.Check(f.name)
	}
	if err != nil || !q.Has("sheet_zone") {
		return f, err
	}

	if f.name != "sheet" {
		return f, errcode.Errorf(errcode.Invalid, "sheet_zone needs format=sheet")
	}
	f.zone, err = findZone(q.Get("sheet_zone"))
	return f, err
}

// newWriter returns a writer for rows of the schema s. described has what is known about its columns, and may be nil.
func (f resultFormat) newWriter(w io.Writer, s *column.Schema, described []semantics.Column) (output.Writer, error) {
	if f.zone == nil {
		return output.New(f.name, w, s)
	}

	zones := make([]*time.Location, len(s.Fields))
	for i := range zones {
		zones[i] = f.zone
		if len(described) == len(zones) { // the columns differ for EXPLAIN ANALYZE
			zones[i] = f.zoneOf(described[i].Facts)
		}
	}
	return output.NewLocalSheet(w, s, zones)
}

// print writes all rows of a batch.
func (f resultFormat) print(w io.Writer, rows *column.Batch, described []semantics.Column) error {
	out, err := f.newWriter(w, rows.Schema, described)
	if err == nil {
		err = out.Write(rows, nil)
	}
	if err == nil {
		err = out.Close()
	}
	return err
}

// zoneOf returns the zone in which the web UI shows a column. It is nil for a wall time, which is already local.
func (f resultFormat) zoneOf(c semantics.Facts) *time.Location {
	if c.WallTime {
		return nil
	}

	labelsDays := c.Period != "" && c.Period[1] != 'T'
	if own, ok := zone.Find(c.Zone); ok && labelsDays {
		return own
	}
	return f.zone
}
