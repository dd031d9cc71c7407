package pgwire_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestShortBucketsKeepTheRepeatedHourApart(t *testing.T) {
	c := must(t, start(t, true, nil), "TimeZone=UTC")
	const readings = ` FROM (SELECT timestamptz '2024-04-06 13:15Z' + i * interval '30 minutes' AS time
		FROM generate_series(0, 11) AS g(i)) r WHERE time >= '2024-04-06 13:00Z' AND time < '2024-04-06 19:00Z'`
	for _, function := range []string{"time_bucket", "time_bucket_gapfill"} {
		var want []string
		for hour := 13; hour < 19; hour++ {
			want = append(want, fmt.Sprintf("|2024-04-06 %d:00:00+00|2", hour))
		}
		got := answer(t, c, "SELECT "+function+"('1 hour', time, 'Australia/Sydney'), count(*)"+readings+
			" GROUP BY 1 ORDER BY 1")
		if strings.Join(got, " ") != strings.Join(want, " ") {
			t.Errorf("%s: %v", function, got)
		}
	}
}

func TestGapFillingEqualsAJoinWithAllBuckets(t *testing.T) {
	c := must(t, start(t, true, nil), "")
	// Some readings are outside the range, or have no bucket or no device.
	const readings = `WITH r AS (SELECT nullif(i * i % 97, 4) AS at, nullif('d' || i % 5, 'd0') AS device, i AS v
		FROM generate_series(1, 60) AS g(i)) `
	const filled = readings + `SELECT * FROM (SELECT time_bucket_gapfill(5, at, 20, 80) AS b, device, sum(v) AS s FROM r GROUP BY 1, 2) t`
	const joined = readings + `SELECT * FROM (SELECT b, device, sum(v) AS s FROM (SELECT time_bucket(5, at) AS b, device, v FROM r
		UNION ALL SELECT b, device, NULL FROM generate_series(20, 79, 5) AS g(b), r) u GROUP BY 1, 2) t`

	for _, where := range []string{"true", "device = 'd2'", "b > 40", "s IS NULL", "false"} {
		rest := " WHERE " + where + " ORDER BY 2, 1"
		got, want := answer(t, c, filled+rest), answer(t, c, joined+rest)
		if !slices.Equal(got, want) || (len(got) < 10 && where != "false") {
			t.Errorf("WHERE %s:\n got %v\nwant %v", where, got, want)
		}
	}
}

func TestGapFillingTakesAMonthOfMinutesAndADayOfAFleet(t *testing.T) {
	c := must(t, start(t, true, nil), "")
	const query = `SELECT count(x) FROM (SELECT time_bucket_gapfill('1 minute', time, '2026-01-01 00:00Z', '%s 00:00Z'), device,
		locf(avg(device)) AS x, %s FROM (SELECT timestamptz '2026-01-01 00:00Z' AS time, device FROM generate_series(1, %d) AS g(device)) r
		GROUP BY 1, 2) t`
	const wide = "min(time), max(time), sum(device), min(device), max(device), count(device), count(time), stddev(device), var_pop(device)"

	if got := one(t, c, fmt.Sprintf(query, "2026-02-01", wide, 1)); got != "44640" {
		t.Errorf("a month of one device: %s", got)
	}
	if got := one(t, c, fmt.Sprintf(query, "2026-01-02", "max(time)", 1000)); got != "1440000" {
		t.Errorf("a day of 1,000 devices: %s", got)
	}
}
