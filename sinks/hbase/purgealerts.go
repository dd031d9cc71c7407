package hbase

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"strconv"

	"signalbox/sinks"
	"signalbox/sinks/row"
)

// purgeAlerts scans a table of alerts, and deletes the rows that p selects. It deletes them as of their own timestamps,
// so that a later write wins.
func (s *Sink) purgeAlerts(ctx context.Context, table string, p sinks.Purge) error {
	return s.scans.Resume(table, p, func(at *string) error {
		return s.scan(ctx, table, *at, func(page []gatewayRow) (string, error) {
			for _, l := range page {
				*at = string(l.Key)
				if !selectsAlert(l, p) {
					continue
				}
				path := fmt.Sprintf("%s/%s/%s/%d", s.path(table), url.QueryEscape(*at), family, l.cell("alert").Time)
				if err := s.request(ctx, http.MethodDelete, path, nil, nil); err != nil {
					return "", err
				}
			}
			return "", nil
		})
	})
}

// selectsAlert reports whether a row is an alert that p selects.
func selectsAlert(l gatewayRow, p sinks.Purge) bool {
	var a row.AlertJSON
	var labels map[string]string
	c := l.cell("alert")
	if c == nil || json.Unmarshal(c.Value, &a) != nil || json.Unmarshal(a.Labels, &labels) != nil {
		return false
	}

	// Rows from before release 0.10.0 have no index, so only their timestamp can cover them.
	index := uint64(math.MaxUint64)
	if stored := l.cell("index"); stored != nil {
		if n, err := strconv.ParseUint(string(stored.Value), 10, 64); err == nil {
			index = n
		}
	}
	return p.Covers(index, c.Time*1000-1) && p.SelectsAlert(a.Group, a.Rule, labels)
}
