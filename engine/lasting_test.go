package engine_test

import (
	"fmt"
	"testing"

	"signalbox/engine"
)

// Sinks delete rows by this decision, so a released level must not change it.
func TestRowsForADayOrLongerAreExemptFromTheDefaultRetention(t *testing.T) {
	const from = " FROM STREAM m WATERMARK time DELAY OF INTERVAL 1 SECOND "
	const windows = "SELECT window.%s AS t, dev, sum(n) AS n" + from + "GROUP BY dev, window(time, %s)"
	inputs := "CREATE STREAM m (time TIMESTAMP, dev STRING, n BIGINT) OPTIONS (key 'dev');" +
		"CREATE STREAMING TABLE hours AS " + fmt.Sprintf(windows, "start", "'1 hour'") + ";" +
		"CREATE STREAMING TABLE days AS " + fmt.Sprintf(windows, "start", "'1 day'") + ";"

	lasts := func(level int, options, query string) bool {
		o := engine.DefaultOptions()
		o.Level = level
		e := engine.New(o)
		if err := e.Execute(inputs + "CREATE STREAMING TABLE x " + options + " AS " + query); err != nil {
			t.Fatal(query, err)
		}
		tables := e.Tables()
		return tables[len(tables)-1].Lasts
	}

	for query, want := range map[string]bool{
		fmt.Sprintf(windows, "start", "'1 day'"):                                                                true,
		fmt.Sprintf(windows, "end", "'1 day'"):                                                                  true,
		fmt.Sprintf(windows, "start", "'7 days', '1 day'"):                                                      true,
		"SELECT window, sum(n) AS n" + from + "GROUP BY window(time, '1 day')":                                  true,
		"SELECT date_trunc('DAY', time) AS t, dev, sum(n) AS n" + from + "GROUP BY ALL":                         true,
		"SELECT date_trunc('MONTH', time) AS t, sum(n) AS n, max(time)" + from + "GROUP BY t":                   true,
		"SELECT to_date(time) AS t, dev, sum(n) AS n FROM STREAM m GROUP BY ALL":                                true,
		"SELECT to_date(from_utc_timestamp(time, 'Europe/Helsinki')) AS t, count(*) AS n" + from + "GROUP BY t": true,
		"SELECT dev, max(time) AS t" + from + "GROUP BY dev, to_date(time)":                                     true,
		"SELECT to_date(t) AS day, dev, sum(n) AS n FROM STREAM hours GROUP BY ALL":                             true,
		"SELECT t, dev, n * 2 AS n FROM STREAM days WHERE n > 0":                                                true,

		fmt.Sprintf(windows, "start", "'12 hours'"):                                                               false,
		fmt.Sprintf(windows, "start", "'1 day', '1 hour'"):                                                        false,
		"SELECT date_trunc('DAY', time) AS day, date_trunc('HOUR', time) AS t, count(*)" + from + "GROUP BY ALL":  false,
		"SELECT to_date(window.start) AS day, count(*) AS n" + from + "GROUP BY window(time, '1 minute')":         false,
		"SELECT session_window.start AS t, count(*) AS n" + from + "GROUP BY dev, session_window(time, '2 days')": false,
		"SELECT dev, max(time) AS t FROM STREAM m GROUP BY dev":                                                   false,
		"SELECT to_date(time) AS day, dev, n FROM STREAM m":                                                       false,
		"SELECT to_date(t) AS day, dev, n FROM STREAM hours":                                                      false,
	} {
		if got := lasts(engine.Level, "", query); got != want {
			t.Errorf("%s: lasts is %t", query, got)
		}
	}

	// These tables have only a date as their time, so their groups decide.
	for groups, want := range map[string]bool{
		"hour(time)":                  false,
		"date_format(time, 'HH:mm')":  false,
		"date_trunc('MINUTE', time)":  false,
		"hour(time) BETWEEN 7 AND 21": true,
		"dayofweek(time), upper(dev)": true,
	} {
		query := "SELECT to_date(time) AS day, sum(n) AS n" + from + "GROUP BY to_date(time), " + groups
		if got := lasts(engine.Level, "", query); got != want {
			t.Errorf("%s: lasts is %t", query, got)
		}
	}
	trips := "SELECT to_date(session_window.start) AS day, count(*)" + from + "GROUP BY dev, session_window(time, '5 minutes')"
	if lasts(engine.Level, "", trips) {
		t.Error("sessions last because they show only their date")
	}

	daily := fmt.Sprintf(windows, "start", "'1 day'")
	if lasts(engine.Level, "OPTIONS (retention '1 year')", daily) || lasts(9, "", daily) {
		t.Error("the rows last in spite of a declared retention, or at level 9")
	}
}
