package engine_test

import (
	"fmt"
	"math/rand"
	"slices"
	"strings"
	"testing"

	"signalbox/engine"
)

// TestOverInAnyOrderOfArrival: functions with OVER see readings in order of event time, then of agent, epoch, sequence and
// row, whatever order the batches came in, and whether the watermark is observed or certified.
func TestOverInAnyOrderOfArrival(t *testing.T) {
	const query = `CREATE STREAMING TABLE q AS SELECT time, bus, passengers AS p, lag(passengers) OVER k AS l, row_number() OVER k AS n, sum(passengers) OVER (PARTITION BY bus ORDER BY time ROWS 3 PRECEDING) AS s,
		avg(passengers) OVER (PARTITION BY bus ORDER BY time RANGE INTERVAL 3 SECONDS PRECEDING) AS a,
		forecast(passengers, 1, 3) OVER k AS f, anomaly(passengers) OVER (PARTITION BY bus ORDER BY time ROWS 9 PRECEDING) AS o FROM STREAM bus WATERMARK time DELAY OF INTERVAL 1 MINUTE WINDOW k AS (PARTITION BY bus ORDER BY time)`
	base := 1_700_000_000 * second
	var want []string
	for seed := range int64(6) {
		r := rand.New(rand.NewSource(7))
		e := newEngine(t, engine.DefaultOptions(), query)
		var in []*engine.Input
		for i := range 50 { // two agents, of which each sends a bus the other sends too, often at the same times
			rows := make([]busRow, 4)
			for k := range rows {
				rows[k] = busRow{t: base + int64(i/2)*2*second + r.Int63n(4)*second, bus: fmt.Sprintf("b%d", r.Intn(3)), passengers: new(r.Int63n(50))}
			}
			x := busInput(0, 0, rows...)
			x.Batches[0].Origin = engine.Origin{Agent: fmt.Sprint("agent", i%2), Epoch: 1, Seq: uint64(i/2 + 1)}
			in = append(in, x)
		}
		rand.New(rand.NewSource(seed)).Shuffle(len(in), func(i, j int) { in[i], in[j] = in[j], in[i] })
		var got []string
		for i, x := range append(in, &engine.Input{End: true}) {
			if x.Index, x.Time = uint64(i+1), int64(i+1); seed%2 == 1 {
				certify(x, base, 2)
			}
			out := apply(t, e, x)
			if len(out.Late)+len(out.Rejected) > 0 {
				t.Fatalf("%+v %+v", out.Late, out.Rejected)
			}
			got = append(got, lines(out)...)
			if i%7 == 0 {
				e = throughSnapshot(t, e, engine.DefaultOptions())
			}
		}
		if want == nil {
			want = got
		}
		if len(got) != 200 || !slices.Equal(got, want) {
			t.Fatalf("seed %d: %d rows\n%s\nwant\n%s", seed, len(got), strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	}
}

// TestOverWithoutWatermark: rows are emitted with their entry, so that an alert does not wait. One that is older than the
// newest of its key is late: it would change what was said.
func TestOverWithoutWatermark(t *testing.T) {
	e := newEngine(t, engine.DefaultOptions(), `CREATE STREAMING TABLE q OPTIONS (state_ttl '1 minute') AS SELECT bus, passengers AS p, lag(passengers, 1, -1) OVER (PARTITION BY bus ORDER BY time) AS l FROM STREAM bus`)
	at := func(s int64, bus string, p int64) busRow {
		return busRow{t: 1_700_000_000*second + s*second, bus: bus, passengers: new(p)}
	}
	for i, c := range []struct {
		rows []busRow
		want string
		late int
	}{
		{[]busRow{at(2, "a", 3), at(1, "a", 2), at(1, "b", 9)}, "a,2,-1 b,9,-1 a,3,2", 0},
		{[]busRow{at(1, "a", 5), at(3, "a", 4), at(2, "b", 8)}, "b,8,9 a,4,3", 1},
		{[]busRow{at(62, "b", 7)}, "b,7,8", 0},
		{[]busRow{at(101, "a", 1)}, "a,1,-1", 0}, // forgotten after a minute
		{[]busRow{at(200, "a", 6)}, "a,6,-1", 0}, // also if no other reading has advanced the time
	} {
		out := apply(t, e, busInput(uint64(i+1), int64(i+1), c.rows...))
		var got []string
		for _, x := range out.Changes {
			for r := range x.Rows.Len {
				got = append(got, rowText(x.Rows, r))
			}
		}
		if strings.Join(got, " ") != c.want || len(out.Late) != c.late {
			t.Errorf("entry %d: %v, %d late, want %s, %d", i+1, got, len(out.Late), c.want, c.late)
		}
	}
}

// TestOverIsBounded: rows that wait for a watermark that does not come are refused beyond the limit, and taken again after it.
func TestOverIsBounded(t *testing.T) {
	opt := engine.DefaultOptions()
	opt.MaxStateBytes = 50_000
	e := newEngine(t, opt, `CREATE STREAMING TABLE q AS SELECT bus, lag(passengers) OVER (PARTITION BY bus ORDER BY time) AS l FROM STREAM bus WATERMARK time DELAY OF INTERVAL 1 SECOND`)
	base, limited, rows := 1_700_000_000*second, 0, 0
	for i := range int64(1200) {
		low := base
		if i >= 1000 {
			low += i * second
		}
		out := apply(t, e, certify(busInput(uint64(i+1), i+1, busRow{t: base + i*second, bus: "a", passengers: new(i)}), low, 1))
		limited += len(out.Rejected)
		for _, x := range out.Rejected {
			if x.Reason != "state_limit" || i > 1000 {
				t.Fatalf("entry %d: %+v", i, x)
			}
		}
		rows += len(lines(out))
	}
	if limited < 100 || limited > 900 || rows+limited < 1195 {
		t.Errorf("%d rows refused, %d emitted", limited, rows)
	}
}

// TestOverWaitsForABacklog: an agent that was without a network sends new readings first. They wait for the older ones, and
// nobody else does; below feature level 3, an agent that leaves again is not waited for.
func TestOverWaitsForABacklog(t *testing.T) {
	base := 1_700_000_000 * second
	at := func(agent string, seq uint64, s, p int64) engine.StreamBatch {
		x := busInput(0, 0, busRow{t: base + s*second, bus: agent, passengers: new(p)}).Batches[0]
		x.Origin = engine.Origin{Agent: agent, Epoch: 1, Seq: seq}
		return x
	}
	back := func(reason string, low int64) engine.Behind {
		return engine.Behind{Agent: "a", Reason: reason, Low: base + low*second}
	}
	const whole = "[a,10,NULL b,5,NULL b,7,2 a,20,10 a,30,10 a,50,20] 0"
	for _, c := range []struct {
		level        int
		reason, want string
	}{{3, "backlog", whole}, {3, "offline", whole}, {2, "backlog", whole}, {2, "offline", "[a,10,NULL b,5,NULL a,50,40 b,7,2] 2"}} {
		opt, reason, want := engine.DefaultOptions(), c.reason, c.want
		opt.Level = c.level
		e := newEngine(t, opt, `CREATE STREAMING TABLE q AS SELECT bus, passengers AS p, passengers - lag(passengers) OVER (PARTITION BY bus ORDER BY time) AS more FROM STREAM bus WATERMARK time DELAY OF INTERVAL 1 SECOND`)
		var got []string
		late := 0
		for i, x := range []struct {
			batches []engine.StreamBatch
			behind  []engine.Behind
			low     int64
		}{
			{[]engine.StreamBatch{at("a", 1, 1, 10), at("b", 1, 1, 5)}, nil, 3},
			{[]engine.StreamBatch{at("a", 2, 100, 50), at("b", 2, 100, 7)}, []engine.Behind{back(reason, 10)}, 102},
			{[]engine.StreamBatch{at("a", 3, 20, 20)}, []engine.Behind{back(reason, 30)}, 103},
			{[]engine.StreamBatch{at("a", 4, 30, 30)}, nil, 110},
		} {
			in := certify(&engine.Input{Index: uint64(i + 1), Time: int64(i + 1), Batches: x.batches}, base+x.low*second, 2, x.behind...)
			out := apply(t, e, in)
			late += len(out.Late)
			for _, c := range out.Changes {
				for r := range c.Rows.Len {
					got = append(got, rowText(c.Rows, r))
				}
			}
			e = throughSnapshot(t, e, engine.DefaultOptions())
		}
		if s := fmt.Sprint(got, " ", late); s != want {
			t.Errorf("%s: %s, want %s", reason, s, want)
		}
	}
}

// TestOverAheadWaitsNoLongerThanItMust: a row is emitted when the watermark has passed what it looks ahead at, also when its
// bus sends nothing; lead gives up after state_ttl.
func TestOverAheadWaitsNoLongerThanItMust(t *testing.T) {
	base := 1_700_000_000 * second
	for call, want := range map[string]string{
		"sum(passengers) OVER (PARTITION BY bus ORDER BY time RANGE BETWEEN CURRENT ROW AND INTERVAL 10 SECONDS FOLLOWING)": "3: a,12 4: a,7",
		"lead(passengers) OVER (PARTITION BY bus ORDER BY time)":                                                            "1: a,7 5: a,NULL",
	} {
		e := newEngine(t, engine.DefaultOptions(), `CREATE STREAMING TABLE q OPTIONS (state_ttl '1 minute') AS SELECT bus, `+call+` AS x FROM STREAM bus WATERMARK time DELAY OF INTERVAL 1 SECOND`)
		var got []string
		for i, low := range []int64{2, 9, 11, 13, 18, 90} {
			in := &engine.Input{Index: uint64(i + 1), Time: int64(i + 1)}
			if i == 0 {
				in = busInput(1, 1, busRow{t: base, bus: "a", passengers: i64(5)}, busRow{t: base + 5*second, bus: "a", passengers: i64(7)})
			}
			for _, c := range apply(t, e, certify(in, base+low*second, 1)).Changes {
				for r := range c.Rows.Len {
					got = append(got, fmt.Sprintf("%d: %s", i, rowText(c.Rows, r)))
				}
			}
			e = throughSnapshot(t, e, engine.DefaultOptions())
		}
		if s := strings.Join(got, " "); s != want {
			t.Errorf("%s: %s, want %s", call, s, want)
		}
	}
}

// TestOverForgetsPeriodsThatAreOver: a sum that starts again each day is emitted at once, and no day is remembered for ever.
func TestOverForgetsPeriodsThatAreOver(t *testing.T) {
	e := newEngine(t, engine.DefaultOptions(), `CREATE STREAMING TABLE q AS SELECT bus, sum(passengers) OVER (PARTITION BY bus, CAST(time AS DATE) ORDER BY time) AS today FROM STREAM bus WATERMARK time DELAY OF INTERVAL 1 SECOND`)
	day := 24 * 3600 * second
	for i := range int64(20) {
		at := 1_700_000_000*second + i*day/2
		out := apply(t, e, certify(busInput(uint64(i+1), i+1, busRow{t: at, bus: "a", passengers: i64(5)}), at+2*second, 1))
		if len(out.Changes) != 1 {
			t.Errorf("half day %d: %d changes", i, len(out.Changes))
		}
		if keys := e.Counters().Keys; keys > 3 {
			t.Fatalf("half day %d: %d days are remembered", i, keys)
		}
		e = throughSnapshot(t, e, engine.DefaultOptions())
	}
}

// TestFailedKeyMakesNoGroup: rows whose key fails are rejected, each of them, in whatever entry they come.
func TestFailedKeyMakesNoGroup(t *testing.T) {
	e := newEngine(t, engine.DefaultOptions(), `CREATE STREAMING TABLE q AS SELECT passengers / 0 AS x, count(*) AS n FROM STREAM bus GROUP BY 1`)
	for i := range int64(3) {
		out := apply(t, e, busInput(uint64(i+1), i+1, busRow{t: 1_700_000_000*second + i, bus: "a", passengers: i64(5)}))
		if len(out.Changes) != 0 || len(out.Rejected) != 1 {
			t.Errorf("entry %d: %d changes, %d rejected", i+1, len(out.Changes), len(out.Rejected))
		}
	}
}

// TestOverThatNoStreamCanAnswer is refused with what to write instead.
func TestOverThatNoStreamCanAnswer(t *testing.T) {
	e := newEngine(t, engine.DefaultOptions())
	for q, hint := range map[string]string{
		`SELECT state_parts(time, time, 0, 0) AS x FROM STREAM bus`:                                                                                   "positive constant",
		`SELECT lead(passengers) IGNORE NULLS OVER (PARTITION BY bus ORDER BY time) AS x FROM STREAM bus`:                                             "first_value",
		`SELECT lag(passengers, -1) OVER (PARTITION BY bus ORDER BY time) AS x FROM STREAM bus`:                                                       "rows back",
		`SELECT row_number() OVER (PARTITION BY bus ORDER BY passengers) AS x FROM STREAM bus`:                                                        "ORDER BY the event time",
		`SELECT row_number() OVER (PARTITION BY bus ORDER BY time DESC) AS x FROM STREAM bus`:                                                         "max_by",
		`SELECT sum(passengers) OVER (PARTITION BY bus) AS x FROM STREAM bus`:                                                                         "ORDER BY the event time",
		`SELECT ntile(4) OVER (PARTITION BY bus ORDER BY time) AS x FROM STREAM bus`:                                                                  "PARTITION BY window(time",
		`SELECT sum(passengers) OVER (PARTITION BY bus ORDER BY time ROWS BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING) AS x FROM STREAM bus`:          "CURRENT ROW",
		`SELECT time, row_number() OVER (PARTITION BY hour(time) ORDER BY passengers) AS x FROM STREAM bus WATERMARK time DELAY OF INTERVAL 1 SECOND`: "PARTITION BY window.start",
	} {
		err := e.Execute(`CREATE STREAMING TABLE x AS ` + q)
		if err == nil || !strings.Contains(err.Error(), hint) {
			t.Errorf("%s: %v, want %q", q, err, hint)
		}
	}
}

// TestGrowthBetweenWindowsCounts: what a counter grew between the last reading of a window and the first of the next is divided
// between them in whole numbers, as is a state; in no order of arrival is it lost.
func TestGrowthBetweenWindowsCounts(t *testing.T) {
	e := newEngine(t, engine.DefaultOptions(), `CREATE STREAMING TABLE q AS SELECT unix_seconds(window.start) % 60 AS s, bus, counter_increase(passengers, time) AS c, counter_increase(passengers, time, 20) AS m, rate_per_second(passengers, time) AS r,
		unix_micros(TIMESTAMP'1970-01-01 00:00:00' + state_duration(passengers > 5, time)) / 1000000 AS d FROM STREAM bus WATERMARK time DELAY OF INTERVAL 30 SECONDS GROUP BY window(time, '10 seconds'), bus`)
	base, index := 1_700_000_040*second, uint64(0)
	var got []string
	for _, x := range []struct{ at, passengers int64 }{{8, 9}, {2, 3}, {11, 12}, {29, 4}, {14, 18}} { // the counter restarts before 29
		index++
		got = append(got, lines(apply(t, e, busInput(index, int64(index), busRow{t: base + x.at*second, bus: "a", passengers: new(x.passengers)})))...)
	}
	for _, c := range apply(t, e, &engine.Input{Index: index + 1, Time: int64(index + 1), End: true}).Changes {
		for r := range c.Rows.Len {
			got = append(got, rowText(c.Rows, r))
		}
	}
	if want := "0,a,8,8,1,2 10,a,8,9,0.8,10 20,a,3,4,0.3333333333333333,9"; strings.Join(got, " ") != want {
		t.Errorf("%v, want %s", got, want)
	}
}
