package main

import (
	"strings"
	"testing"

	"signalbox/core/api"
)

func TestStatusPrintsTheForecast(t *testing.T) {
	for want, forecast := range map[string]api.HistoryForecast{
		"a forecast needs an hour of stored readings": {Quota: 600e6},
		"at 50 MB a day, about 12 days will fit (retention: 30 days)": {
			Quota: 600e6, Daily: 50e6, FitDays: 12, RetentionDays: 30},
	} {
		var out strings.Builder
		err := printStatus(&out, &api.Status{Coverage: &api.HistoryCoverage{Bytes: 100e6, Forecast: &forecast}})
		if err != nil || !strings.Contains(out.String(), "history: 100 MB of a quota of 600 MB; "+want) {
			t.Errorf("want %q: %v\n%s", want, err, &out)
		}
	}
}
