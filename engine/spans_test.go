package engine_test

import (
	"cmp"
	"fmt"
	"math"
	"math/rand"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/deploy/dev/sample"
	"signalbox/engine"
	"signalbox/engine/column"
)

// measures are everything that is added up over the time between two readings, and of what a second of it gives.
const measures = `counter_increase(capacity, time) AS grown, rate_per_second(speed, time) AS rate, integral(speed, time) AS area, integral(speed, time, 'last') AS steady,
	time_weighted_avg(speed, time) AS mean, unix_micros(TIMESTAMP'1970-01-01 00:00:00' + state_duration(passengers > 20, time)) / 1000000 AS full`

// tick divides the times of all readings and edges.
const tick, ticks = 20 * second, 20.0

// secondsOf is the reference: it goes through the time of each bus in small steps, and knows nothing of windows or edges.
func secondsOf(rows []busRow, group func(t time.Time, r busRow) (string, bool)) map[string][]float64 {
	sums := map[string][]float64{}
	add := func(r busRow, t int64, what int, x float64) {
		g, in := group(time.UnixMicro(t).UTC(), r)
		if !in {
			return
		}
		if sums[g] == nil {
			sums[g] = make([]float64, 7)
		}
		sums[g][what] += x
	}
	rows = slices.Clone(rows)
	slices.SortFunc(rows, func(a, b busRow) int { return cmp.Compare(a.t, b.t) })
	value := func(what int, r busRow) (float64, bool) {
		switch {
		case what == 0 && r.capacity != nil:
			return float64(*r.capacity), true
		case what > 0 && what < 6:
			return r.speed, true
		case what == 6 && r.passengers != nil:
			return float64(*r.passengers), true
		}
		return 0, false
	}
	for what := range 7 { // growth, growth of a rate, its seconds, area, steady area, seconds, seconds with a state
		last := map[string]busRow{}
		for _, r := range rows {
			is, ok := value(what, r)
			if !ok {
				continue
			}
			from, known := last[r.bus]
			last[r.bus] = r
			if !known {
				continue
			}
			was, _ := value(what, from)
			seconds := float64(r.t-from.t) / 1e6
			for t := from.t; t < r.t; t += tick {
				x := float64(t-from.t) / 1e6
				switch what {
				case 0, 1:
					grown := is - was
					if grown < 0 {
						grown = is
					}
					add(from, t, what, grown/seconds*ticks)
				case 3:
					add(from, t, what, (was+(is-was)*(x+ticks/2)/seconds)*ticks)
				case 4:
					add(from, t, what, was*ticks)
				case 6:
					if was > 20 {
						add(from, t, what, ticks)
					}
				default:
					add(from, t, what, ticks)
				}
			}
		}
	}
	return sums
}

// TestPartsAddUpToTheWhole: however readings are grouped, each group has its part of the time between two readings of a bus,
// live, in any order of arrival, and after a restart.
func TestPartsAddUpToTheWhole(t *testing.T) {
	t.Parallel()
	york, _ := time.LoadLocation("America/New_York")
	kolkata, _ := time.LoadLocation("Asia/Kolkata")
	from := time.Date(2027, 3, 13, 20, 0, 0, 0, time.UTC) // the clocks of New York are set in the night after
	late := from.Add(9 * time.Hour)
	for _, q := range []struct {
		keys, rest string
		group      func(t time.Time, r busRow) (string, bool)
	}{
		{"unix_seconds(window.start) AS k, bus", "GROUP BY window(time, '7 minutes'), bus", func(t time.Time, r busRow) (string, bool) {
			return fmt.Sprintf("%d,%s", t.Unix()-t.Unix()%420, r.bus), true
		}},
		{"unix_seconds(window.start) AS k", "GROUP BY window(time, '1 hour', '1 hour', '5 minutes')", func(t time.Time, r busRow) (string, bool) {
			return fmt.Sprint(t.Unix() - (t.Unix()-300)%3600), true
		}},
		{"date_format(from_utc_timestamp(time, 'America/New_York'), 'yyyy-MM-dd') AS k, route", "GROUP BY k, route", func(t time.Time, r busRow) (string, bool) {
			return t.In(york).Format("2006-01-02,") + r.route, true
		}},
		{"hour(from_utc_timestamp(time, 'Asia/Kolkata')) AS k", "GROUP BY ALL", func(t time.Time, r busRow) (string, bool) {
			return fmt.Sprint(t.In(kolkata).Hour()), true
		}},
		{"CASE WHEN minute(time) < 20 OR hour(time) = 3 THEN 'low' ELSE 'high' END AS k", "GROUP BY 1", func(t time.Time, r busRow) (string, bool) {
			if t.Minute() < 20 || t.Hour() == 3 {
				return "low", true
			}
			return "high", true
		}},
		{"route AS k", "WHERE time < TIMESTAMP'" + late.Format(time.DateTime) + "' AND bus <> 'b1' GROUP BY route", func(t time.Time, r busRow) (string, bool) {
			return r.route, t.Before(late) && r.bus != "b1"
		}},
		{"seats AS k", "JOIN tariff ON hour(time) = hour GROUP BY seats", func(t time.Time, r busRow) (string, bool) {
			return fmt.Sprint(t.Hour() / 6), true
		}},
		{"k", "GROUP BY k", func(t time.Time, r busRow) (string, bool) { return fmt.Sprint(t.Hour()), true }},
	} {
		t.Run(q.rest, func(t *testing.T) {
			for seed := range sample.Count(t, int64(3)) {
				r := rand.New(rand.NewSource(seed))
				rows := randomRows(r, 120, 0)
				for i := range rows {
					rows[i].t = from.UnixMicro() + (int64(i)*20+r.Int63n(20))*tick
					rows[i].route = fmt.Sprintf("r%d", r.Intn(3))
					if rows[i].capacity = new(int64(i)*10 + r.Int63n(8)); r.Intn(5) == 0 {
						rows[i].capacity = nil
					} else if r.Intn(9) == 0 {
						rows[i].capacity = new(r.Int63n(20)) // the counter is reset
					}
				}
				source := "STREAM bus WATERMARK time DELAY OF INTERVAL 3 HOURS "
				if q.keys == "k" { // what a sub-query made of the time is cut, too
					source = "(SELECT *, hour(time) AS k FROM " + source + ") "
				}
				e := newEngine(t, engine.DefaultOptions(), `CREATE TABLE tariff (hour INT, seats BIGINT)`, `CREATE STREAMING TABLE q AS SELECT `+q.keys+`, `+measures+` FROM `+source+q.rest)
				tariff := column.NewBatch(&column.Schema{Name: "tariff", Time: -1, Fields: []column.Field{{Name: "hour", Type: column.Of(column.Int)}, {Name: "seats", Type: column.Of(column.BigInt)}}}, 0)
				for h := range int64(24) {
					tariff.AppendRow(column.I64(h), column.I64(h/6))
				}
				if err := e.LoadTable("tariff", 1, tariff); err != nil {
					t.Fatal(err)
				}
				shuffled := slices.Clone(rows)
				for i := range shuffled { // some out of order
					j := min(len(rows)-1, i+r.Intn(4))
					shuffled[i], shuffled[j] = shuffled[j], shuffled[i]
				}
				got := map[string][]column.Datum{}
				for _, in := range inputs(r, shuffled, 5) {
					out := apply(t, e, in)
					if len(out.Late)+len(out.Rejected) > 0 {
						t.Fatalf("%+v %+v", out.Late, out.Rejected)
					}
					for _, c := range out.Changes {
						for i := range c.Rows.Len {
							keys := strings.Count(q.keys, " AS ") + strings.Count(q.keys, ", bus") + strings.Count(q.keys, ", route")
							row := c.Rows.Row(i)
							got[strings.Join(strings.Split(rowText(c.Rows, i), ",")[:max(1, keys)], ",")] = row[max(1, keys):]
						}
					}
					if r.Intn(20) == 0 {
						e = throughSnapshot(t, e, engine.DefaultOptions())
					}
				}
				compareParts(t, got, secondsOf(rows, q.group), strings.Contains(q.rest, "WHERE"))
			}
		})
	}
}

func compareParts(t *testing.T, got map[string][]column.Datum, want map[string][]float64, some bool) {
	t.Helper()
	whole := 0.0
	for k, w := range want {
		g := got[k]
		if g == nil {
			t.Errorf("there is no row %q", k)
			continue
		}
		whole += g[0].F - w[0]
		if math.Abs(g[0].F-w[0]) > 40 || g[0].F != math.Trunc(g[0].F) { // whole numbers, each less than 1 beside its share
			t.Errorf("%s: grown %v, want about %v", k, g[0].F, w[0])
		}
		for i, want := range []float64{w[1] / w[2], w[3], w[4], w[3] / w[5], w[6]} {
			if is := g[i+1].F; !(math.Abs(is-want) <= 1e-6*max(1, math.Abs(want))) && !(math.IsNaN(want) && g[i+1].Null) {
				t.Errorf("%s: measure %d is %v, want %v", k, i+1, is, want)
			}
		}
	}
	if math.Abs(whole) > 1e-6 && !some {
		t.Errorf("what has grown is %v more than the whole", whole)
	}
}

// TestKeyOfARunningStream: a stream that runs gets a key, and what reads it keeps its state.
func TestKeyOfARunningStream(t *testing.T) {
	e := newEngine(t, engine.DefaultOptions(), `CREATE STREAMING TABLE grown AS SELECT bus, counter_increase(capacity, time) AS n FROM STREAM bus GROUP BY bus`,
		`CREATE STREAMING TABLE readings AS SELECT route, count(*) AS n FROM STREAM bus GROUP BY route`)
	at := func(i uint64, n int64) *engine.Input {
		return busInput(i, int64(i), busRow{t: 1_800_000_000*second + int64(i)*second, bus: "a", route: "r", capacity: new(n)})
	}
	apply(t, e, at(1, 10))
	apply(t, e, at(2, 13))
	with := strings.TrimSuffix(busStream, ";") + " OPTIONS (key 'bus')"
	got, err := steps(e, with)
	if err != nil || len(got) != 1 || got[0].Reason != "its key is bus" {
		t.Fatalf("%+v %v", got, err)
	}
	if err := e.Execute(with); err != nil {
		t.Fatal(err)
	}
	if out := strings.Join(lines(apply(t, e, at(3, 14))), " "); !strings.Contains(out, "a,4") || !strings.Contains(out, "r,3") {
		t.Errorf("%s", out)
	}
	for text, want := range map[string]string{"'bus, door'": "there is no column `door`", "'time'": "is the time of a reading", "'bus, BUS'": "twice"} {
		if err := e.Execute(strings.TrimSuffix(busStream, ";") + " OPTIONS (key " + text + ")"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", text, err)
		}
	}
}

// TestDeviceOfAStreamWithoutKey: what is taken for the key is said, unless GROUP BY names it.
func TestDeviceOfAStreamWithoutKey(t *testing.T) {
	for _, c := range []struct{ columns, group, want string }{
		{"bus_id STRING, km DOUBLE", "bus_id", ""},
		{"bus_id STRING, km DOUBLE", "", "same bus_id"},
		{"site STRING, freezer STRING, km DOUBLE", "site", "same site and freezer"},
		{"site STRING, freezer STRING, km DOUBLE", "site, freezer", ""},
		{"device STRING, mode STRING, km DOUBLE", "device, mode", "same device"},
		{"bus_id STRING, door STRING, km DOUBLE", "bus_id, door", ""},
		{"meter BIGINT, tariff STRING, km DOUBLE", "tariff", "same meter"},
		{"km DOUBLE", "", ""},
		{"tariff STRING, km DOUBLE", "tariff", "all readings of freezer"},
	} {
		e := newEngine(t, engine.DefaultOptions(), "CREATE STREAM freezer (time TIMESTAMP, "+c.columns+")")
		query := "CREATE STREAMING TABLE q AS SELECT window.start AS s, counter_increase(km, time) AS km FROM STREAM freezer WATERMARK time DELAY OF INTERVAL 1 SECOND GROUP BY window(time, '1 hour')"
		if c.group != "" {
			query += ", " + c.group
		}
		got, err := steps(e, query)
		if err != nil || (got[0].Warning == "") != (c.want == "") || !strings.Contains(got[0].Warning, c.want) {
			t.Errorf("%s by %s: %+v %v", c.columns, c.group, got, err)
		}
	}
}
