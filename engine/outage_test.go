package engine_test

import (
	"fmt"
	"strings"
	"testing"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/internal/feature"
)

const keyedDoors = "CREATE STREAM door (time TIMESTAMP, bus STRING, route STRING, n BIGINT) OPTIONS (key 'bus')"

func TestQueriesThatAnOutageCanChangeAreReported(t *testing.T) {
	const from = " STREAM door WATERMARK time DELAY OF INTERVAL 1 SECOND "
	const join = "SELECT a.n FROM" + from + "AS a JOIN" + from + "AS b ON a.time = b.time AND "
	for _, c := range []struct{ query, want string }{
		{"SELECT sum(n) OVER (PARTITION BY route, bus ORDER BY time) AS n FROM" + from, ""},
		{"SELECT sum(n) OVER (PARTITION BY route ORDER BY time) AS n FROM" + from, "OVER is not partitioned"},
		{"SELECT lag(n) OVER (ORDER BY time) AS n FROM STREAM door", "OVER is not partitioned"},
		{join + "a.bus = b.bus", ""},
		{join + "a.route = b.route", "the join is not partitioned"},
		{"SELECT n FROM" + from + "DEDUP BY (n, time)", ""},
		{"SELECT count(*) AS n FROM" + from + "GROUP BY session_window(time, '1 minute'), route", ""},
		{"SELECT n FROM STREAM door LIMIT 3", "LIMIT"},
		{"SELECT count(*) AS n FROM (SELECT window AS w FROM" + from + "GROUP BY window(time, '1 minute')) GROUP BY window(w, '1 hour')", "2 aggregations"},
	} {
		e, text := newEngine(t, engine.DefaultOptions(), keyedDoors), "CREATE STREAMING TABLE q AS "+c.query
		plan, err := steps(e, text)
		if err != nil {
			t.Fatal(err)
		}
		tables := throughSnapshot(t, newEngine(t, engine.DefaultOptions(), keyedDoors, text), engine.DefaultOptions()).Tables()
		warning, note := plan[0].Warning, strings.Join(tables[len(tables)-1].Notes, "")
		if !strings.Contains(warning, c.want) || c.want == "" && warning != "" || note != warning {
			t.Errorf("%s: warning %q, note %q", c.query, warning, note)
		}
	}
}

// The reader of a join runs ahead of the fleet with each device. A row whose key is NULL must keep up with it.
func TestUnmatchedRowsWithANullKeyFollowTheirDevice(t *testing.T) {
	const door = "STREAM door WATERMARK time DELAY OF INTERVAL 1 SECOND"
	e := engine.New(engine.DefaultOptions())
	err := e.Execute(keyedDoors + `;
		CREATE STREAMING TABLE joined AS SELECT x.time, x.bus, x.n
		FROM ` + door + ` AS x LEFT JOIN ` + door + ` AS y ON x.bus = y.bus AND x.route = y.route AND x.time = y.time;
		CREATE STREAMING TABLE running AS SELECT sum(n) OVER (PARTITION BY bus ORDER BY time) AS n
		FROM STREAM joined WATERMARK time DELAY OF INTERVAL 1 SECOND`)
	if err != nil {
		t.Fatal(err)
	}

	const base = 1_700_000_000 * second
	var sums []int64
	for i, route := range []column.Datum{column.Str("7"), column.NullDatum, column.Str("7"), column.Str("7")} {
		now := base + int64(i)*10*second
		rows := column.NewBatch(e.Schema("door"), 1)
		rows.AppendRow(column.I64(now), column.Str("a"), route, column.I64(1))
		origin := engine.Origin{Agent: "a", Seq: uint64(i + 1)}
		out := apply(t, e, &engine.Input{Index: origin.Seq, Time: now,
			Batches:   []engine.StreamBatch{{Stream: "door", Rows: rows, Origin: origin}},
			Certified: []engine.Certified{{Stream: "door", LowWater: base, AgentsComplete: 2, AgentsExpected: 2}},
			Frontiers: []engine.Frontier{{Stream: "door", Agent: "a", Low: now + 9*second}}})
		for _, c := range out.Changes {
			if c.Table == "running" {
				sums = append(sums, c.Rows.Cols[0].I64[:c.Rows.Len]...)
			}
		}
	}

	if got := fmt.Sprint(sums); got != "[1 2 3 4]" {
		t.Errorf("the running sums are %s, want [1 2 3 4]", got)
	}
}

// runningSumsAfterOutage sends a reading of two buses every ten minutes. Bus b pauses for two hours from step 12 on, and its
// agent is offline from step 3 until the last of so many steps. It returns the sums of b, and the number of late rows.
func runningSumsAfterOutage(t *testing.T, clause string, level int, steps int64) (sums []int64, late int) {
	const base, step = 1_700_000_000 * second, 600 * second
	opt := engine.DefaultOptions()
	opt.Level = level
	e := newEngine(t, opt, keyedDoors, "CREATE STREAMING TABLE q OPTIONS (state_ttl '1 hour') AS "+
		"SELECT bus, sum(n) OVER (PARTITION BY bus ORDER BY time) AS n FROM STREAM door "+clause)

	sent := map[string]int64{} // the number of steps that each agent has delivered
	for i := range steps {
		now := base + i*step
		in := &engine.Input{Index: uint64(i + 1), Time: now,
			Certified: []engine.Certified{{Stream: "door", LowWater: now + second, AgentsComplete: 2, AgentsExpected: 2}}}
		for _, bus := range []string{"a", "b"} {
			if bus == "b" && i >= 3 && i < steps-1 {
				in.Certified[0].Behind = []engine.Behind{{Agent: bus, Low: base + 2*step + second}}
				continue
			}

			rows := column.NewBatch(e.Schema("door"), 0)
			for ; sent[bus] <= i; sent[bus]++ {
				if at := sent[bus]; bus == "a" || at < 12 || at >= 24 {
					rows.AppendRow(column.I64(base+at*step), column.Str(bus), column.NullDatum, column.I64(1))
				}
			}
			origin := engine.Origin{Agent: bus, Seq: in.Index}
			in.Batches = append(in.Batches, engine.StreamBatch{Stream: "door", Rows: rows, Origin: origin})
			in.Frontiers = append(in.Frontiers, engine.Frontier{Stream: "door", Agent: bus, Low: now + second})
		}

		out := apply(t, e, in)
		for _, c := range out.Changes {
			for r := range c.Rows.Len {
				if c.Table == "q" && c.Rows.Cols[0].Datum(r).S == "b" {
					sums = append(sums, c.Rows.Cols[1].I64[r])
				}
			}
		}
		late += len(out.Late)
		if i%20 == 15 {
			e = throughSnapshot(t, e, opt)
		}
	}
	return sums, late
}

func TestAPartitionEndsWithAPauseAndNotWithAnOutage(t *testing.T) {
	for _, clause := range []string{"", "WATERMARK time DELAY OF INTERVAL 0 SECONDS"} {
		sums, late := runningSumsAfterOutage(t, clause, engine.Level, 27)
		if got := fmt.Sprint(sums); got != "[1 2 3 4 5 6 7 8 9 10 11 12 1 2 3]" || late > 0 {
			t.Errorf("%q: the sums are %s, and %d rows are late", clause, got, late)
		}

		// After more than a day, the partition is gone. Its rows must be reported, so that they are repaired.
		if _, late := runningSumsAfterOutage(t, clause, engine.Level, 200); late == 0 {
			t.Errorf("%q: no row is late after a long outage", clause)
		}

		sums, _ = runningSumsAfterOutage(t, clause, feature.PausedPartitions.Level()-1, 27)
		if got := fmt.Sprint(sums); got != "[1 2 3 1 2 3 4 5 6 7 8 9 10 11 12]" {
			t.Errorf("%q: the sums at the former level are %s", clause, got)
		}
	}
}

// The first reading is on time, although it reaches the second OVER when the watermark is hours past it.
func TestAReadingOfAnExpiredPartitionIsLate(t *testing.T) {
	const base, hour = 1_700_000_000 * second, 3600 * second
	e := newEngine(t, engine.DefaultOptions(), keyedDoors, "CREATE STREAMING TABLE q OPTIONS (state_ttl '1 hour') AS "+
		"SELECT min(n) OVER (PARTITION BY bus ORDER BY time) AS n "+
		"FROM (SELECT time, bus, sum(n) OVER (PARTITION BY bus ORDER BY time) AS n "+
		"FROM STREAM door WATERMARK time DELAY OF INTERVAL 1 SECOND)")

	for i, at := range []int64{base, base + second} {
		rows := column.NewBatch(e.Schema("door"), 1)
		rows.AppendRow(column.I64(at), column.Str("a"), column.NullDatum, column.I64(1))
		origin := engine.Origin{Agent: "a", Seq: uint64(i + 1)}
		now := base + 3*hour + int64(i)
		out := apply(t, e, &engine.Input{Index: origin.Seq, Time: now,
			Batches:   []engine.StreamBatch{{Stream: "door", Rows: rows, Origin: origin}},
			Certified: []engine.Certified{{Stream: "door", LowWater: now, AgentsComplete: 1, AgentsExpected: 1}},
			Frontiers: []engine.Frontier{{Stream: "door", Agent: "a", Low: now}}})
		if len(out.Late) != i {
			t.Errorf("reading %d: %d rows are late", i, len(out.Late))
		}
	}
}

// The partition of bus a has paused for more than state_ttl when its second reading comes, which is 40 minutes late.
func TestALateReadingContinuesItsPartitionOrIsReported(t *testing.T) {
	const base, minute = 1_700_000_000 * second, 60 * second
	for maxKeys, want := range map[int]string{100: "[1 1 2], 0 late", 2: "[1 1], 1 late"} {
		opt := engine.DefaultOptions()
		opt.MaxKeys = maxKeys
		e := newEngine(t, opt, keyedDoors, "CREATE STREAMING TABLE q OPTIONS (state_ttl '1 hour') AS "+
			"SELECT sum(n) OVER (PARTITION BY bus ORDER BY time) AS n FROM STREAM door")

		var sums []int64
		late := 0
		for i, x := range []struct {
			bus     string
			at, now int64
		}{{"a", 0, 1}, {"b", 69, 70}, {"a", 30, 71}} {
			rows := column.NewBatch(e.Schema("door"), 1)
			rows.AppendRow(column.I64(base+x.at*minute), column.Str(x.bus), column.NullDatum, column.I64(1))
			origin := engine.Origin{Agent: "depot", Seq: uint64(i + 1)}
			now := base + x.now*minute
			out := apply(t, e, &engine.Input{Index: origin.Seq, Time: now,
				Batches:   []engine.StreamBatch{{Stream: "door", Rows: rows, Origin: origin}},
				Certified: []engine.Certified{{Stream: "door", LowWater: now, AgentsComplete: 1, AgentsExpected: 1}},
				Frontiers: []engine.Frontier{{Stream: "door", Agent: "depot", Low: now}}})

			for _, c := range out.Changes {
				sums = append(sums, c.Rows.Cols[0].I64[:c.Rows.Len]...)
			}
			late += len(out.Late)
			e = throughSnapshot(t, e, opt)
		}
		if got := fmt.Sprintf("%v, %d late", sums, late); got != want {
			t.Errorf("with %d keys: %s, want %s", maxKeys, got, want)
		}
	}
}

// BenchmarkPerDeviceWatermarks applies one reading per entry. Its cost should not depend on the number of agents.
func BenchmarkPerDeviceWatermarks(b *testing.B) {
	for _, agents := range []int{20, 2000} {
		b.Run(fmt.Sprint(agents, " agents"), func(b *testing.B) {
			e := engine.New(engine.DefaultOptions())
			if err := e.Execute(keyedDoors + "; CREATE STREAMING TABLE q AS SELECT sum(n) OVER (PARTITION BY bus ORDER BY time) AS n " +
				"FROM STREAM door WATERMARK time DELAY OF INTERVAL 2 SECONDS"); err != nil {
				b.Fatal(err)
			}
			rows, now := column.NewBatch(e.Schema("door"), 1), int64(1_700_000_000*second)
			for i := 1; b.Loop(); i++ {
				agent := fmt.Sprint("b", i%agents)
				now += second / int64(agents)
				rows.Reset()
				rows.AppendRow(column.I64(now), column.Str(agent), column.NullDatum, column.I64(1))
				_, err := e.Apply(&engine.Input{Index: uint64(i), Time: now,
					Batches:   []engine.StreamBatch{{Stream: "door", Rows: rows, Origin: engine.Origin{Agent: agent, Seq: uint64(i)}}},
					Certified: []engine.Certified{{Stream: "door", LowWater: now - second, AgentsComplete: agents, AgentsExpected: agents}},
					Frontiers: []engine.Frontier{{Stream: "door", Agent: agent, Low: now / 1000 * 1000}}})
				if err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
