package api

import (
	"net/url"
	"testing"
	"time"

	"signalbox/engine"
	"signalbox/engine/column"
)

// newMeter has a reading of 1 in every hour from March 28 to April 5, 2026, and tables of their totals.
func newMeter(t *testing.T) *plant {
	var readings []machineReading
	for hour := range 200 {
		readings = append(readings, machineReading{float64(hour), "meter", "run", column.F64(1)})
	}

	const totals = ", sum(n) AS n FROM STREAM s GROUP BY "
	return newPlant(t, readings,
		"CREATE STREAMING TABLE by_start AS SELECT window.start AS day"+totals+"window(time, '1 day')",
		"CREATE STREAMING TABLE by_end AS SELECT window.end AS day"+totals+"window(time, '1 day')",
		"CREATE STREAMING TABLE by_window AS SELECT window"+totals+"window(time, '1 day')",
		"CREATE STREAMING TABLE by_date AS SELECT to_date(time) AS day"+totals+"1",
		"CREATE STREAMING TABLE months AS SELECT date_trunc('month', time) AS month"+totals+"1")
}

func TestWholeDaysSelectAsManyDailyRowsInEveryZone(t *testing.T) {
	p := newMeter(t)

	// Clocks change on March 29 in Amsterdam, and on April 5 in Auckland, on Norfolk Island and in Santiago.
	for _, zone := range []string{"UTC", "Europe/Amsterdam", "Asia/Kolkata", "Pacific/Auckland", "Pacific/Norfolk",
		"Pacific/Kiritimati", "America/Santiago", "Pacific/Pago_Pago"} {
		for dates, want := range map[string]string{
			"&from=2026-03-29&to=2026-03-30": "[1,24.0]",
			"&from=2026-03-29&to=2026-04-05": "[7,168.0]",
			"&from=2026-04-05&to=2026-04-06": "[1,8.0]",
			"&from=2026-04-04":               "[2,32.0]",
		} {
			for _, table := range []string{"by_start", "by_end", "by_window", "by_date",
				"(SELECT sum(n) AS n FROM by_start GROUP BY to_date(day))"} {
				if got, _ := p.get("SELECT count(*), sum(n) FROM "+table, dates+"&zone="+zone); got != want {
					t.Errorf("%s%s in %s: %s, want %s", table, dates, zone, got, want)
				}
			}
		}
	}
}

func TestWhichRangesAndQueriesSelectByDate(t *testing.T) {
	p := newMeter(t)
	const day = "&from=2026-03-29&to=2026-03-30&zone=Europe/Vienna" // it has 23 hours

	for _, c := range []struct{ query, params, want string }{
		{"SELECT n FROM dates", day, "[23]"},
		{"SELECT n FROM dates", "&from=2026-03-29&to=2026-03-30&zone=America/New_York", "[23]"},
		{"SELECT n FROM days", "&from=2026-03-29&to=2026-03-30&zone=Asia/Tokyo", "[23]"},
		{"SELECT n FROM months", day, "[96.0]"},
		{"SELECT n FROM months", "&from=2026-04-01&zone=Europe/Vienna", "[104.0]"},
		{"SELECT sum(by_date.n) FROM by_date, latest", day, "[24.0]"},

		// These select by overlap.
		{"SELECT count(*) FROM by_start", plantRange(30, 54) + "&zone=Europe/Vienna", "[2]"},
		{"SELECT count(*) FROM windows", day, "[23]"},
		{"SELECT count(*) FROM m JOIN by_date ON to_date(time) = day", day, "[23]"},
		{"SELECT sum(n) FROM by_start GROUP BY month(from_utc_timestamp(day, 'Europe/Vienna')), " +
			"year(from_utc_timestamp(day, 'Europe/Vienna'))", "&from=2026-03-01&to=2026-04-01&zone=Europe/Vienna", "[96.0]"},
	} {
		if got, _ := p.get(c.query, c.params); got != c.want {
			t.Errorf("%s%s: %s, want %s", c.query, c.params, got, c.want)
		}
	}
}

func TestTodaySelectsTheRowWithTheViewersDate(t *testing.T) {
	p := newMeter(t)
	now := plantHour(199) // 07:00 UTC on April 5

	for zone, want := range map[string]int{
		"UTC": 5, "Europe/Amsterdam": 5, "Pacific/Kiritimati": 5, "America/Santiago": 5, "Pacific/Pago_Pago": 4,
	} {
		r, err := readRange(p.e.Tables, url.Values{"from": {"today"}, "zone": {zone}}, now)
		if err != nil {
			t.Fatal(err)
		}

		limits := engine.QueryLimits{Dialect: r.restrict(engine.Dialect{})}
		rows, _, err := p.Query(t.Context(), "SELECT day FROM by_start", limits)
		if err != nil {
			t.Fatal(err)
		}
		if rows.Len != 1 || time.UnixMicro(rows.Cols[0].I64[0]).UTC().Day() != want {
			t.Errorf("%s: %d rows, want only that of April %d", zone, rows.Len, want)
		}
	}
}
