package main

import (
	"strings"
	"testing"

	"signalbox/core/api"
)

func TestStatusPrintsTheForecast(t *testing.T) {
	for want, forecast := range map[string]api.HistoryForecast{
		"a forecast needs an hour of stored readings": {Quota: 600e6},
		"at 50 MB a day, about 12 days will fit (retention: 30 days); the rate includes imports": {
			Quota: 600e6, Daily: 50e6, FitDays: 12, RetentionDays: 30},
	} {
		var out strings.Builder
		err := printStatus(&out, &api.Status{Coverage: &api.HistoryCoverage{Bytes: 100e6, Forecast: &forecast}})
		if err != nil || !strings.Contains(out.String(), "history: 100 MB of a quota of 600 MB; "+want) {
			t.Errorf("want %q: %v\n%s", want, err, &out)
		}
	}
}

func TestStatusSaysWhatItCounts(t *testing.T) {
	var out strings.Builder
	err := printStatus(&out, &api.Status{
		Tables:  []api.TableStatus{{Name: "bus", Kind: "stream"}, {Name: "load", Kind: "streaming", Rows: 100000}},
		History: []api.HistoryStatus{{Stream: "bus", Readings: 7, Oldest: "last-week", Since: "today"}}})
	words := strings.Join(strings.Fields(out.String()), " ")
	for _, want := range []string{"ROWS IN MEMORY WATERMARK bus stream – load streaming 100000",
		"OLDEST READING RECEIVED SINCE", "bus 7 last-week today"} {
		if err != nil || !strings.Contains(words, want) {
			t.Errorf("want %q: %v\n%s", want, err, &out)
		}
	}
}
