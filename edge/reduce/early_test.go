package reduce

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"signalbox/deploy/dev/sample"
	"signalbox/edge/reduce/reducesql"
)

// sentRows returns the rows of the table t that are in the spool now.
func (g *rig) sentRows() []string {
	all, err := g.spool.ReadBacklog(1<<62, 1<<30, 1<<30)
	g.must(err)
	rows := results{}
	for _, d := range all {
		if _, b := g.decode(d); b != nil {
			rows.add(b.Schema.Name, b)
		}
	}
	return rows["t"]
}

func (g *rig) hasSent(device string) bool {
	return slices.ContainsFunc(g.sentRows(), func(row string) bool { return strings.Contains(row, `"`+device+`"`) })
}

// charge sends a growing total under one timestamp, and calls each after every sample.
func (g *rig) charge(seconds int64, each func(elapsed int64)) {
	for elapsed := int64(0); elapsed < seconds; elapsed += 2 {
		g.send(reading{midnight, "charger", elapsed})
		each(elapsed)
		g.wait(2)
	}
}

func TestAFrozenDeviceDelaysNoOther(t *testing.T) {
	const top = ", id, count(*) AS n, max(v) AS top"
	for name, query := range map[string]string{
		"windows":  "SELECT window.start AS time" + top + fromCAN + "GROUP BY window(time, '10 seconds'), id",
		"sessions": "SELECT session_window.start AS time" + top + fromCAN + "GROUP BY session_window(time, '10 seconds'), id",
	} {
		for _, cut := range []int64{-1, 6, 20, 40} {
			sql := canSQL + table("t", query)
			g := newLateRig(t, 1, reducesql.LateDrop, sql)
			g.charge(90, func(elapsed int64) {
				switch elapsed {
				case 4:
					g.send(reading{g.now, "feeder", 998}, reading{g.now, "feeder", 999})
				case cut:
					g.powerCut(0)
					g.learn()
				case 36:
					if !g.hasSent("feeder") || g.hasSent("charger") || g.frontiers["t"] < (midnight+10*second)*1000 {
						t.Errorf("%s, power cut at %d: sent %v, frontier %v", name, cut, g.sentRows(), g.frontiers)
					}
				}
			})

			g.expect(g.finish().rows, g.replay(sql))
			if g.View().Late > 0 {
				t.Errorf("%s, power cut at %d: %v", name, cut, g.View().Losses)
			}
		}
	}
}

func TestEarlyRowsAreSentOnceThroughEditsAndPowerCuts(t *testing.T) {
	const top = "SELECT window.start AS time, id, count(*) AS n, max(v) AS top" + fromCAN
	queries := []string{
		top + "GROUP BY window(time, '10 seconds'), id",
		top + "GROUP BY window(time, '30 seconds', '10 seconds'), id",
		"SELECT window.start AS time, id, v % 2 AS odd, count(*) AS n" + fromCAN + "GROUP BY window(time, '10 seconds'), id, 3",
	}
	for seed := range sample.Count(t, 30) {
		random := rand.New(rand.NewPCG(uint64(seed), 1))
		sql := canSQL + table("t", queries[seed%3])
		g := newLateRig(t, uint64(seed), reducesql.LateDrop, sql)
		g.send(reading{midnight + 1, "door", 1}, reading{midnight + 2, "valve", 1}, reading{midnight + 3, "valve", 2})
		g.charge(100, func(int64) {
			switch random.IntN(15) {
			case 0:
				g.powerCut(0)
				g.learn()
			case 1:
				g.edit(sql + table("other", "SELECT time FROM STREAM can WHERE v < 0"))
			}
		})
		if !g.hasSent("door") || g.hasSent("charger") {
			t.Errorf("seed %d: sent %v", seed, g.sentRows())
		}

		g.expect(g.finish().rows, g.replay(sql))
	}
}

func TestAFrozenDeviceDelaysNoFrameOfAnother(t *testing.T) {
	g := newLateRig(t, 1, reducesql.LateDrop, canSQL+table("t", "SELECT time, id"+fromCAN+
		"QUALIFY max(v)"+byID+" RANGE BETWEEN CURRENT ROW AND INTERVAL 30 SECONDS FOLLOWING) > 900"))
	g.send(reading{midnight - 10*second, "feeder", 999})
	g.charge(50, func(int64) {})

	if !g.hasSent("feeder") {
		t.Error("the row waits for the charger")
	}
	if rows := g.finish().rows["t"]; len(rows) != 1 {
		t.Error(rows)
	}
}

func TestASampleBehindAnEarlyRowIsReported(t *testing.T) {
	g := newLateRig(t, 1, reducesql.LateDrop, canSQL+windows("t", "10 seconds", ", max(v) AS top"))
	g.charge(60, func(elapsed int64) {
		if elapsed == 4 || elapsed == 40 {
			g.send(reading{midnight + 4*second + elapsed, "feeder", elapsed})
		}
	})

	if got := g.finish().counts["t"]; !slices.Equal(got, []int64{1, 30}) || g.lossText() != "t[feeder] 1" {
		t.Error(got, g.lossText())
	}
}

func TestDevicesOfOnePollCycleWaitForEachOther(t *testing.T) {
	sql := canSQL + windows("t", "10 seconds", ", max(v) AS top")
	g := newLateRig(t, 1, reducesql.LateDrop, sql)
	for register := range int64(4) {
		for device := range strings.SplitSeq("abcdefgh", "") {
			g.send(reading{midnight, device, register})
			g.wait(2)
		}
	}

	g.expect(g.finish().rows, g.replay(sql))
}

func TestADeviceWaitsForItsTurnInTheNextPollCycle(t *testing.T) {
	sql := canSQL + windows("t", "30 seconds", ", max(v) AS top")
	g := newLateRig(t, 1, reducesql.LateDrop, sql)
	g.send(reading{midnight, "a", 100}, reading{midnight, "b", 100})
	g.wait(25)

	cycle := g.now
	for _, device := range []string{"a", "b"} {
		for register := range int64(15) {
			g.send(reading{cycle, device, register})
			g.wait(2)
		}
	}

	g.expect(g.finish().rows, g.replay(sql))
}

func TestARowOfSeveralDevicesWaitsForAFrozenOne(t *testing.T) {
	for _, query := range []string{
		"SELECT window.start AS time, max(id) AS id, sum(v) AS n" + fromCAN + "GROUP BY window(time, '10 seconds')",
		"SELECT window.start AS time, length(id) > 0 AS id, sum(v) AS n" + fromCAN + "GROUP BY window(time, '10 seconds'), 2",
	} {
		sql := canSQL + table("t", query)
		g := newLateRig(t, 1, reducesql.LateDrop, sql)
		g.charge(60, func(elapsed int64) {
			if elapsed == 4 {
				g.send(reading{g.now, "feeder", 999})
			}
		})

		g.expect(g.finish().rows, g.replay(sql))
	}
}

func TestChangesInAClosedWindowHoldNothing(t *testing.T) {
	g := newLateRig(t, 1, reducesql.LateDrop, canSQL+
		table("t", "SELECT window.start AS time, max(id) AS id, max(v) AS n"+fromCAN+"GROUP BY window(time, '10 seconds')"))
	g.charge(60, func(elapsed int64) {
		if elapsed == 20 {
			g.send(reading{g.now, "feeder", 999})
		}
	})

	if !g.hasSent("feeder") {
		t.Error(g.sentRows())
	}
}
