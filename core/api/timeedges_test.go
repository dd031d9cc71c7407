package api

import (
	"testing"

	"signalbox/engine/column"
)

// hourlyReadings are 1 at hour 1, 2 at hour 2, and so on up to hour 6.
func hourlyReadings() (readings []machineReading) {
	for hour := 1.0; hour <= 6; hour++ {
		readings = append(readings, machineReading{hour, "saw", "run", column.F64(hour)})
	}
	return readings
}

func TestAnEpisodeThatEndsWhenTheRangeBeginsIsNotInIt(t *testing.T) {
	p := newPlant(t, hourlyReadings(), `CREATE STREAMING TABLE bills OPTIONS (time_column 'time', end_column 'until') AS
		SELECT time, timestampadd(HOUR, CAST(sign(n) AS INT), time) AS until, n FROM STREAM s`,
		`CREATE STREAMING TABLE moments OPTIONS (time_column 'time', end_column 'until') AS
		SELECT time, timestampadd(HOUR, CAST(n - n AS INT), time) AS until, n FROM STREAM s`)

	for _, table := range []string{"bills", "moments"} {
		if got, _ := p.get("SELECT n FROM "+table, plantRange(3, 4)); got != "[3.0]" {
			t.Errorf("%s: %s, want [3.0]", table, got)
		}
	}
}

func TestDeclaredEdgesAtAFixedDistanceSelectByOverlap(t *testing.T) {
	p := newPlant(t, hourlyReadings(), `CREATE STREAMING TABLE tickets OPTIONS (time_column 'time', end_column 'until') AS
		SELECT time, time + INTERVAL 2 HOURS AS until, n FROM STREAM s`,
		`CREATE STREAMING TABLE copied AS SELECT * FROM STREAM tickets WHERE n > 0`,
		`CREATE STREAMING TABLE metered OPTIONS (time_column 'began', end_column 'time') AS
		SELECT time, time - INTERVAL 2 HOURS AS began, n FROM STREAM s`)

	for table, want := range map[string]string{"tickets": "[2.0],[3.0]", "copied": "[2.0],[3.0]", "metered": "[4.0],[5.0]"} {
		if got, _ := p.get("SELECT n FROM "+table+" ORDER BY n", plantRange(3.25, 3.5)); got != want {
			t.Errorf("%s: %s, want %s", table, got, want)
		}
	}
}

func TestGroupsOfEpisodesByOneEdgeAreComplete(t *testing.T) {
	// Each day has a session at 10:00, and one from 23:30 into the next day. The last reading closes them.
	var readings []machineReading
	for day := range 4 {
		for _, hour := range []float64{10, 23.5, 24.25} {
			readings = append(readings, machineReading{24*float64(day) + hour, "saw", "run", column.F64(1)})
		}
	}
	readings = append(readings, machineReading{150, "saw", "run", column.F64(1)})

	const sessions = `, sum(n) AS n FROM STREAM s WATERMARK time DELAY OF INTERVAL 1 SECOND
		GROUP BY id, session_window(time, '1 hour')`
	p := newPlant(t, readings,
		"CREATE STREAMING TABLE by_end AS SELECT id, session_window.end AS time, min(time) AS first"+sessions,
		"CREATE STREAMING TABLE extremes AS SELECT id, min(time) AS first, max(time) AS last"+sessions,
		"CREATE STREAMING TABLE whole AS SELECT id, session_window"+sessions,
		`CREATE STREAMING TABLE dated OPTIONS (time_column 'first', end_column 'last') AS
		SELECT date(first) AS first, date(last) AS last, n FROM STREAM extremes`)

	for _, groups := range []string{
		"by_end GROUP BY date(time)", "by_end GROUP BY window(time, '1 day')", "by_end GROUP BY date(first)",
		"extremes GROUP BY date(last)", "whole GROUP BY date(session_window.start)",
		"dated GROUP BY first", "dated GROUP BY last",
	} {
		if got, notice := p.get("SELECT sum(n) FROM "+groups, plantRange(36, 53)); got != "[3.0],[3.0]" || notice != "" {
			t.Errorf("%s: %s, notice %q", groups, got, notice)
		}
	}
}

func TestASessionAcrossMidnightCountsInOneTotalAndIsListedOnBothDays(t *testing.T) {
	var readings []machineReading
	for _, hour := range []float64{23.5, 24.25, 150} { // the last one closes the session
		readings = append(readings, machineReading{hour, "saw", "run", column.F64(1)})
	}

	const sessions = `, sum(n) AS n FROM STREAM s WATERMARK time DELAY OF INTERVAL 1 SECOND
		GROUP BY id, session_window(time, '1 hour')`
	p := newPlant(t, readings,
		"CREATE STREAMING TABLE by_start AS SELECT id, session_window.start AS time, max(time) AS other"+sessions,
		"CREATE STREAMING TABLE by_end AS SELECT id, session_window.end AS time, min(time) AS other"+sessions)

	for table, dayOfTotal := range map[string]float64{"by_start": 0, "by_end": 1} {
		for day := 0.0; day < 2; day++ {
			total := ""
			if day == dayOfTotal {
				total = "[2.0]"
			}

			for query, want := range map[string]string{
				"SELECT sum(n) FROM " + table + " GROUP BY id":                              total,
				"SELECT sum(n) FROM " + table + " GROUP BY hour(time)":                      total,
				"SELECT sum(n) OVER () FROM " + table:                                       total,
				"SELECT sum(n) FROM (SELECT DISTINCT id, n FROM " + table + ") GROUP BY id": total,
				"SELECT sum(n) FROM (SELECT id, n FROM " + table + " LIMIT 9) GROUP BY id":  total,

				"SELECT n FROM " + table: "[2.0]",
				"SELECT count(*) FROM (SELECT 1 FROM " + table + " LIMIT 9)": "[1]", // the count above a list
			} {
				if got, notice := p.get(query, plantRange(24*day, 24*day+24)); got != want || notice != "" {
					t.Errorf("day %v of %s: %s, want %s; notice %q", day, query, got, want, notice)
				}
			}

			byDuration := "SELECT sum(n) FROM " + table + " GROUP BY time - other > INTERVAL 1 HOUR"
			if got, _ := p.get(byDuration, plantRange(24*day, 24*day+24)); got != total {
				t.Errorf("day %v of %s: %s, want %s", day, byDuration, got, total)
			}
		}
	}
}
