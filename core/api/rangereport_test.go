package api

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"signalbox/core/web/timeuse"
	"signalbox/engine/column"
)

// runTables have a row for each run of a machine. The readings before its first run have no start.
const runTables = `CREATE TABLE halls (id STRING, hall STRING);
	CREATE STREAMING TABLE runs AS SELECT id, start, max(time) AS end, min(n) AS n FROM (SELECT *,
		last_value(if(state = 'run', time, NULL)) IGNORE NULLS OVER (PARTITION BY id ORDER BY time) AS start FROM STREAM s)
		GROUP BY id, start;
	CREATE STREAMING TABLE local_runs AS SELECT from_utc_timestamp(start, 'Asia/Tokyo') AS a,
		from_utc_timestamp(end, 'Asia/Tokyo') AS b, n FROM STREAM runs;
	CREATE STREAMING TABLE starts AS SELECT id, start, n FROM STREAM runs;
	CREATE STREAMING TABLE open_runs AS SELECT start, if(n >= 0, NULL, end) AS end, n FROM STREAM runs`

func TestARangeSelectsTheEpisodesThatOverlapIt(t *testing.T) {
	type run struct {
		start, end float64
		hasStart   bool
		n          int
	}
	for seed := range uint64(8) {
		rng := rand.New(rand.NewPCG(seed, 1))
		var readings []machineReading
		runs := []run{{}}
		for hour := range 24 {
			state := "stop"
			if hour > 0 && rng.IntN(4) == 0 {
				state = "run"
				runs = append(runs, run{start: float64(hour), hasStart: true, n: hour})
			}
			runs[len(runs)-1].end = float64(hour)
			readings = append(readings, machineReading{float64(hour), "saw", state, column.F64(float64(hour))})
		}
		p := newPlant(t, readings, runTables)

		for range 12 {
			from := float64(rng.IntN(52)-2) / 2
			to := from + float64(1+rng.IntN(10))/2
			want := map[string][]string{}
			for _, r := range runs {
				row := fmt.Sprintf("[%d.0]", r.n)
				want["starts"] = append(want["starts"], row)
				if r.hasStart && r.start < to {
					want["open_runs"] = append(want["open_runs"], row)
				}
				endsAtFrom := r.hasStart && r.start < from && r.end == from
				if r.end >= from && !endsAtFrom && (r.end < to || (r.hasStart && r.start < to)) {
					want["runs"] = append(want["runs"], row)
				}
			}
			want["local_runs"] = want["runs"]

			for _, table := range []string{"runs", "local_runs", "starts", "open_runs"} {
				got, _ := p.get("SELECT n FROM "+table+" ORDER BY n", plantRange(from, to))
				if want := strings.Join(want[table], ","); got != want {
					t.Errorf("seed %d, %s from %v to %v: %s, want %s", seed, table, from, to, got, want)
				}
			}
		}
	}
}

func TestTheAnswerSaysWhatTheRangeDid(t *testing.T) {
	p := newPlant(t, []machineReading{{1, "saw", "run", column.F64(1)}, {2, "saw", "stop", column.F64(3)}}, runTables)
	within, open := plantRange(0, 6), "&from="+plantStamp(0)
	for _, c := range []struct{ query, params, want string }{
		{"SELECT n FROM m", within, "range: m range time"},
		{"SELECT n FROM m", "", "all: m all"},
		{"SELECT n FROM m", "&from=all", "all: m all"},
		{"SELECT n FROM m WHERE time < now()", "", "query: m query"},
		{"SELECT n FROM m WHERE time < now()", within + "&range=default", "query: m query"},
		{"SELECT n FROM m WHERE time >= :from AND time < :to", within, "range: m query"},
		{"SELECT n FROM m WHERE time >= :from", open, "range: m query"},
		{"SELECT n FROM m WHERE time >= :from", within, "query: m query"},
		{"SELECT n FROM m WHERE time < :to", within, "query: m query"},
		{"SELECT n FROM runs", within, "range: runs range start end"},
		{"SELECT date(start), sum(n) FROM runs GROUP BY 1", within, "range: runs range start"},
		{"SELECT n FROM starts", within, "all: starts all"},
		{"SELECT n FROM texts", within, "all: texts all"},
		{"SELECT n FROM latest JOIN halls USING (id)", within, "latest: latest latest, halls static"},
		{"SELECT n FROM m UNION ALL SELECT n FROM starts", within, "range: m range time, starts all"},
		{"SELECT * FROM halls", within, "static: halls static"},
		{"WITH m AS (SELECT 1) SELECT * FROM m", within, ":"},
		{"SELECT at, n FROM latest", within + "&format=chart", "range by at: latest latest"},
		{"SELECT at, n FROM latest", within + "&format=chart&type=bars", "latest: latest latest"},
		{"SELECT id, n FROM starts", within + "&format=chart", "all: starts all"},
		{"SELECT lag(n) OVER (ORDER BY time) FROM m", within, "range with a caveat: m range time"},
	} {
		var answer struct{ Range timeuse.Report }
		if err := json.Unmarshal(p.request(c.query, c.params+"&describe=true").Body.Bytes(), &answer); err != nil {
			t.Fatal(err)
		}

		got := answer.Range.Covers
		if answer.Range.Axis != "" {
			got += " by " + answer.Range.Axis
		}
		if answer.Range.Caveat != "" {
			got += " with a caveat"
		}
		var tables []string
		for _, x := range answer.Range.Tables {
			tables = append(tables, strings.TrimSpace(fmt.Sprintln(x.Name, x.Covers, x.Column, x.End)))
		}
		if got = strings.TrimSpace(got + ": " + strings.Join(tables, ", ")); got != c.want {
			t.Errorf("%s with %s: %q, want %q", c.query, c.params, got, c.want)
		}
	}
}

func TestTheStartOfAnEpisodeIsNoDevice(t *testing.T) {
	p := newPlant(t, []machineReading{{1, "saw", "run", column.F64(1)}}, runTables)
	body := p.request("SELECT id, start FROM runs", "&describe=true").Body.String()
	if !strings.Contains(body, `"device_key":"id"`) || strings.Count(body, "device_key") != 1 {
		t.Error(body)
	}
}
