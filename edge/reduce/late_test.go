package reduce

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"signalbox/deploy/dev/sample"
	"signalbox/edge/reduce/reducesql"
	"signalbox/edge/wire"
)

const (
	changesSQL = "SELECT time, id, v FROM STREAM can QUALIFY NOT v <=> lag(v)" + byID + ")"
	aroundSQL  = "SELECT time, id" + fromCAN + "QUALIFY max(v)" + byID +
		" RANGE BETWEEN INTERVAL 2 SECONDS PRECEDING AND INTERVAL 2 SECONDS FOLLOWING) > 97"
)

func newLateRig(t *testing.T, seed uint64, late, sql string) *rig {
	g := newRig(t, seed, "")
	g.unordered = true
	g.setting.Late = late
	g.edit(sql)
	return g
}

// merged adds up the column n of rows that are otherwise equal, as the core does. Sessions are added up by device.
func (g *rig) merged(all results) results {
	out := results{}
	for name, rows := range all {
		sums := map[string]float64{}
		for _, text := range rows {
			var row map[string]any
			g.must(json.Unmarshal([]byte(text), &row))
			n, _ := row["n"].(float64)
			if name == "changes" || name == "around" { // each row must come once
				n = 1
			}
			if delete(row, "n"); name == "trips" {
				delete(row, "time")
			}
			sums[fmt.Sprint(row)] += n
		}
		for key, n := range sums {
			out[name] = append(out[name], fmt.Sprint(key, n))
		}
	}
	return out
}

// mergeable has tables whose partial rows add up. Another variant gives the same rows, but cannot keep the state.
func mergeable(variant int) string {
	from := fmt.Sprintf("%s WHERE v > %d ", fromCAN, -1-variant)
	over := func(name string) string {
		return ", sum(n) AS n FROM STREAM " + name + " WATERMARK time DELAY OF INTERVAL 0 SECONDS GROUP BY "
	}
	return canSQL +
		table("tumbling", "SELECT window.end AS time, id, sum(v) AS n"+from+"GROUP BY window(time, '10 seconds'), id") +
		table("sliding", "SELECT window.start AS time, sum(v) AS n"+from+
			"GROUP BY window(time, '15 seconds', '5 seconds')") +
		table("minutes", "SELECT date_trunc('MINUTE', time) AS time, sum(v) AS n"+from+"GROUP BY 1") +
		table("chained", "SELECT window.start AS time"+over("tumbling")+"window(time, '30 seconds')") +
		table("once", "SELECT window.start AS time, count(*) AS n"+
			strings.Replace(from, "WHERE", "DEDUP BY (id, time) WHERE", 1)+"GROUP BY window(time, '10 seconds')") +
		table("trips", "SELECT session_window.end AS time, id, sum(v) AS n"+from+
			"GROUP BY session_window(time, '2 seconds'), id") +
		table("changes", changesSQL) +
		table("steps", fmt.Sprintf("SELECT time, id, abs(v + %d - lag(v + %[1]d)%s)) AS n%s", variant, byID, fromCAN)) +
		table("used", "SELECT window.start AS time"+over("steps")+"window(time, '10 seconds')") +
		table("billed", "SELECT date_trunc('MINUTE', time) AS time"+over("steps")+"1") +
		table("around", strings.Replace(aroundSQL, "QUALIFY", "WHERE id IN ('live', 'slow') QUALIFY", 1))
}

func TestMergedRowsEqualABatchQuery(t *testing.T) {
	seeds := []uint64{17, 41, 46, 54, 0, 1} // in the first four, the watermark leaps with a slow device's sample
	for _, seed := range seeds[:sample.Count(t, len(seeds))] {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			r, g := rand.New(rand.NewPCG(seed, 1)), newLateRig(t, seed, reducesql.LateKeep, mergeable(0))
			slow, bridgeDown := (3+r.Int64N(60))*second, false
			var logged, bridged []reading
			g.drive(2)
			for range 250 {
				g.now += 1 + r.Int64N(second)
				g.send(reading{g.now, "live", r.Int64N(100)}, reading{g.now - slow, "slow", r.Int64N(100)})
				logged = append(logged, reading{g.now, "logger", r.Int64N(100)})
				if bridged = append(bridged, reading{g.now, "bridged", r.Int64N(100)}); !bridgeDown {
					g.send(bridged...)
					bridged = nil
				}
				switch r.IntN(50) {
				case 0:
					g.must(g.disk.locked(func() { g.disk.fuse = 1 + r.IntN(12) }))
				case 1:
					g.full = !g.full
				case 2:
					g.edit(mergeable(r.IntN(3)))
				case 3:
					g.wait(r.Int64N(40))
				case 4:
					bridgeDown = !bridgeDown
				case 5:
					g.send(logged...)
					logged = nil
				case 6, 7, 8, 9:
					g.learn()
				}
				if r.IntN(3) > 0 {
					g.work()
				}
			}
			g.expect(g.merged(g.finish().rows), g.merged(g.replay(mergeable(0))))
			if v := g.View(); v.Counts != (Counts{}) {
				t.Errorf("%+v %+v", v.Counts, v.Losses)
			}
		})
	}
}

func TestASlowDeviceSendsOneRowPerWindow(t *testing.T) {
	g := newLateRig(t, 1, reducesql.LateKeep, canSQL+windows("t", "10 seconds", ""))
	g.journal.segmentBytes = maxSegmentBytes
	g.drive(10)
	for range 40 {
		g.send(reading{g.now - 30*second, "slow", 1})
		g.drive(1)
	}
	if got := g.finish().counts["t"]; !slices.Equal(got, slices.Repeat([]int64{10}, 9)) {
		t.Error(got)
	}
}

func (g *rig) lossText() (text string) {
	for _, l := range g.View().Losses {
		text += fmt.Sprint(l.Table, l.Devices, l.Samples)
	}
	return text
}

func TestLateSamplesCountOrAreReported(t *testing.T) {
	first := reading{midnight, "door", 1}
	for _, c := range []struct {
		name, sql  string
		late       reading
		keep, drop string // rows, and losses
	}{
		{"repeat in a window", perWindow("can"), first, "1 ", "1 "},
		{"repeat in OVER", "SELECT time, lag(v)" + byID + ") AS was FROM STREAM can", first, "1 ", "1 "},
		{"repeat in a filter", "SELECT time FROM STREAM can", first, "2 ", "2 "},
		{"window", perWindow("can"), reading{midnight, "door", 2}, "2 ", "1 t[door] 1"},
		{"one of two windows", strings.Replace(perWindow("can"), "'10 seconds'", "'40 seconds', '20 seconds'", 1),
			reading{midnight, "door", 2}, "3 ", "2 t[door] 1"},
		{"equal timestamp", changesSQL, reading{midnight, "door", 2}, "2 ", "1 t[door] 1"},
		{"out of order", changesSQL, reading{midnight - 1, "door", 2}, "1 t[door] 1", "1 t[door] 1"},
		{"possible duplicate", "SELECT time" + fromCAN + "DEDUP BY (id, time)", reading{midnight, "door", 2},
			"1 t[door] 1", "1 t[door] 1"},
		{"incomplete incident", aroundSQL, reading{midnight + second, "door", 99}, "1 t[door] 1", "1 t[door] 1"},
		{"no incident", aroundSQL, reading{midnight + second, "door", 2}, "0 ", "0 "},
	} {
		for late, want := range map[string]string{reducesql.LateKeep: c.keep, "": c.drop} {
			g := newLateRig(t, 1, late, canSQL+table("t", c.sql))
			g.send(first)
			g.wait(30)
			for range 2 { // the second start has only the checkpoint
				g.powerCut(0)
				g.learn()
				g.wait(1)
			}
			g.send(c.late)
			if got := fmt.Sprint(len(g.finish().rows["t"]), " ", g.lossText()); got != want {
				t.Errorf("%s with late %q: %q, want %q", c.name, late, got, want)
			}
		}
	}
}

func TestRepeatsCountOnTimeAndDoNotStopTheClock(t *testing.T) {
	g := newRig(t, 1, canSQL+windows("t", "10 seconds", ""))
	for range 20 {
		g.send(reading{midnight, "door", 1})
		g.wait(3)
	}
	if got := g.finish().counts["t"]; !slices.Equal(got, []int64{6}) || g.View().Late > 0 {
		t.Error(got, g.View().Losses)
	}
}

func TestValuesThatChangeUnderOneTimestampKeepTheirWindowOpen(t *testing.T) {
	for _, cut := range []int64{-1, 3, 17, 29} {
		g := newRig(t, 1, canSQL+windows("t", "10 seconds", ", max(v) AS top"))
		for register := range int64(30) {
			g.send(reading{midnight, "gateway", register})
			g.wait(1)
			if register == cut {
				g.powerCut(0)
				g.learn()
			}
		}
		if got := g.finish().counts["t"]; !slices.Equal(got, []int64{30}) || g.View().Late > 0 {
			t.Errorf("power cut at %d: %v, %v", cut, got, g.View().Losses)
		}
	}
}

func TestAFrozenTimestampDoesNotHoldAWindowForEver(t *testing.T) {
	for columns, seconds := range map[string]int64{"": 40, ", max(v) AS top": maxFrozen/second + 200} {
		g := newRig(t, 1, canSQL+windows("t", "10 seconds", columns))
		for counter := range seconds / 4 {
			g.send(reading{midnight, "gateway", counter})
			g.wait(4)
		}
		if g.View().Late == 0 {
			t.Errorf("with %q, the window is still open after %d s", columns, seconds)
		}
	}
}

func TestRecentSamplesAreBounded(t *testing.T) {
	r := recent{}
	for i := range int64(2 * maxSeries) {
		samples := []reading{{i, fmt.Sprint(i), 1}, {i, "fast", 1}, {0, "retained", 1}}
		if kinds := r.note(batchOf(samples, 0), []string{"id"}, uint64(i+1)); i > 0 && kinds[2] != repeatOfOlder {
			t.Fatal(i, kinds)
		}
	}
	if size := len(frame(wire.RecordFunc(r.fields))); len(r) > maxSeries || size > 32*maxSeries {
		t.Errorf("%d series, %d bytes", len(r), size)
	}
}

func TestAnEditKeepsTheLastSampleForLag(t *testing.T) {
	steps := func(more string) string {
		return canSQL + table("t", "SELECT time, v - lag(v"+more+", 1, 0)"+byID+") AS n"+fromCAN)
	}
	g := newRig(t, 1, steps(""))
	for i, edit := range []string{" + 0", " * 1", ""} {
		g.send(reading{g.now, "meter", int64(10 + 10*i)})
		g.wait(900)
		g.edit(steps(edit))
		g.wait(900)
		g.powerCut(0)
		g.learn()
	}
	if got := g.finish().counts["t"]; !slices.Equal(got, []int64{10, 10, 10}) {
		t.Error(got)
	}
}

func TestAChangedColumnEndsOpenWindows(t *testing.T) {
	sql := canSQL + windows("t", "1 minute", ", max(v) AS top")
	for _, edit := range []*strings.Replacer{
		strings.NewReplacer("v BIGINT", "w BIGINT", "(v)", "(w)"),
		strings.NewReplacer("v BIGINT", "v BIGINT, w BIGINT", "(v)", "(w)"),
		strings.NewReplacer("v BIGINT", "v DOUBLE"),
	} {
		g := newRig(t, 1, sql)
		g.drive(4)
		g.edit(edit.Replace(sql))
		g.drive(16)
		if got := g.finish().counts["t"]; !slices.Equal(got, []int64{4, 16}) {
			t.Error(g.setting.SQL, got)
		}
	}
}

func TestTheFrontierPassesEndlessSessionsAndDeadSensors(t *testing.T) {
	g := newRig(t, 1, kinds(0))
	g.send(reading{g.now, "dead", 1})
	g.drive(100)
	holds := wire.Reduction{Holds: g.View().Holds}
	for _, name := range []string{"trips", "trip_counts", "peaks"} {
		bound, _ := holds.FindHold(name, wire.HoldBound)
		if trails := g.now - g.frontiers[name]/1000; trails > bound || bound > 15*second {
			t.Errorf("%s trails by %d µs, with a bound of %d", name, trails, bound)
		}
	}
}

func TestANewTableOfChangesGetsRepeatedStatesOnce(t *testing.T) {
	sql := canSQL + table("old", changesSQL)
	g := newLateRig(t, 1, reducesql.LateDrop, sql)
	added := table("t", changesSQL)
	for _, edit := range []string{"", added, strings.Replace(added, "(v)", "(v + 0)", 1)} {
		g.edit(sql + edit)
		for range 3 {
			g.send(reading{midnight, "kitchen", 0})
			g.send(reading{midnight, "cellar", 1})
			g.wait(10)
		}
	}
	if rows := g.finish().rows; len(rows["t"]) != 2 || len(rows["old"]) != 2 || g.lossText() != "" {
		t.Error(rows, g.lossText())
	}
}

func TestAStateMayReturnUnderOneTimestamp(t *testing.T) {
	changes := strings.Replace(changesSQL, "id, v", "v AS n", 1)
	sql := canSQL + table("prompt", changes) + windows("counts", "10 seconds", "") +
		table("delayed", strings.Replace(changes, " FROM STREAM can ", fromCAN, 1))
	for messages, want := range map[string]string{
		"1 2 1 1 2": "[1 2 1 2]",
		"1 21 1":    "[1 2 1]",
		"1 2 11":    "[1 2 1]",
		"12 12 12":  "[1 2]",
	} {
		g := newLateRig(t, 1, reducesql.LateKeep, sql)
		for message := range strings.FieldsSeq(messages) {
			var samples []reading
			for _, digit := range message {
				samples = append(samples, reading{midnight, "door", int64(digit - '0')})
			}
			g.send(samples...)
			g.wait(100)
			g.powerCut(0)
			g.learn()
		}
		o := g.finish()
		if fmt.Sprint(o.counts["prompt"]) != want || fmt.Sprint(o.counts["delayed"]) != want || o.total("counts") != 2 {
			t.Errorf("%s: %v, want %s", messages, o.counts, want)
		}
	}
}

func TestLagKeepsItsChannelThroughRepeatsAndEdits(t *testing.T) {
	steps := func(more string) string {
		return strings.Replace(canSQL, " OPTIONS (key 'id')", "", 1) + table("t", "SELECT time, v - lag(v"+more+
			", 1, 0) OVER (ORDER BY time) AS n FROM STREAM can WHERE id = 'energy' AND v > 0")
	}
	g := newLateRig(t, 1, reducesql.LateKeep, steps(""))
	for range 3 {
		g.send(reading{midnight, "energy", 10})
		g.send(reading{midnight, "volts", 230})
		g.wait(10)
	}
	g.edit(steps(" + 0"))
	g.wait(900)
	g.send(reading{g.now, "energy", 15})
	if got := g.finish().counts["t"]; !slices.Equal(got, []int64{10, 5}) {
		t.Error(got)
	}
}
