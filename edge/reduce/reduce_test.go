package reduce

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"signalbox/deploy/dev/sample"
)

const byID = " OVER (PARTITION BY id ORDER BY time"

func perWindow(of string) string {
	return "SELECT window.start AS time, count(*) AS n FROM STREAM " + of +
		" WATERMARK time DELAY OF INTERVAL 0 SECONDS GROUP BY window(time, '10 seconds')"
}

// kinds has a table of each kind. The filter passes every sample, but changing it makes the table lose its state.
func kinds(variant int) string {
	from := fmt.Sprintf("%s WHERE v > %d ", fromCAN, -1-variant)
	return canSQL +
		table("filtered", "SELECT time, id"+from+"AND v > 90") +
		table("tumbling", "SELECT window.end AS time, id, sum(v) AS s"+from+"GROUP BY window(time, '10 seconds'), id") +
		table("distinct_ids", "SELECT window.end AS time, count(*) AS n"+
			strings.Replace(from, "WHERE", "DEDUP BY (id, time) WHERE", 1)+"GROUP BY window(time, '10 seconds')") +
		table("latest", "SELECT max(time) AS time, id"+from+"GROUP BY window(time, '10 seconds'), id") +
		table("sliding", "SELECT window.start AS time, max(v) AS s"+from+"GROUP BY window(time, '15 seconds', '5 seconds')") +
		table("minutes", "SELECT date_trunc('MINUTE', time) AS time, sum(v) AS s"+from+"GROUP BY 1") +
		table("chained", "SELECT window.start AS time, sum(s) AS s FROM STREAM tumbling "+
			"WATERMARK time DELAY OF INTERVAL 0 SECONDS GROUP BY window(time, '30 seconds')") +
		table("around", "SELECT time, id"+from+"QUALIFY max(v)"+byID+
			" RANGE BETWEEN INTERVAL 3 SECONDS PRECEDING AND INTERVAL 2 SECONDS FOLLOWING) > 97") +
		table("trips", "SELECT session_window.start AS time, id, count(*) AS n"+fromCAN+
			"GROUP BY session_window(time, '2 seconds'), id") +
		table("trip_counts", perWindow("trips")) + table("incident_counts", perWindow("around")) +
		table("changes", "SELECT time, id"+fromCAN+"QUALIFY NOT (v > 10) <=> lag(v > 10)"+byID+")") +
		table("peaks", "SELECT time, id"+fromCAN+"QUALIFY v - 70 > lead(v)"+byID+")") +
		table("once", "SELECT time, id, v"+fromCAN+"DEDUP BY (id, time) WHERE v < 10")
}

func TestRowsEqualReplay(t *testing.T) {
	edits := []string{windows("edited", "10 seconds", ""), windows("edited", "10 seconds", ", max(v) AS top"),
		windows("edited", "4 seconds", ""), windows("edited", "30 seconds", "")}
	for seed := range sample.Count(t, uint64(10)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			r, g := rand.New(rand.NewPCG(seed, 0)), newRig(t, seed, kinds(0)+edits[0])
			for range 400 {
				g.now += r.Int64N(second)
				s := reading{g.now - r.Int64N(second/2), string(rune('a' + r.IntN(3))), r.Int64N(100)}
				g.mixed = r.IntN(4) == 0
				g.send(slices.Repeat([]reading{s}, 1+r.IntN(2))...)
				switch r.IntN(50) {
				case 0:
					g.must(g.disk.locked(func() { g.disk.fuse = 1 + r.IntN(12) }))
				case 1:
					g.full = !g.full
				case 2:
					g.edit(kinds(r.IntN(3)) + edits[r.IntN(len(edits))])
				case 3:
					g.wait(r.Int64N(40))
				case 4, 5, 6:
					g.learn()
				}
				if r.IntN(3) > 0 {
					g.work()
				}
			}
			got := g.finish()
			g.expect(got.rows, g.replay(kinds(0)))
			keys := map[string]bool{}
			for _, row := range got.rows["edited"] {
				keys[row[:strings.Index(row, `"n"`)]] = true
			}
			if got.total("edited") != len(g.sent) || len(keys) != len(got.rows["edited"]) {
				t.Errorf("%d rows of %d edited windows count %d of %d samples",
					len(got.rows["edited"]), len(keys), got.total("edited"), len(g.sent))
			}
			if v := g.View(); v.Counts != (Counts{}) || len(g.worker.machine.versions) != len(v.Frontiers) {
				t.Errorf("%+v, %d versions", v.Counts, len(g.worker.machine.versions))
			}
		})
	}
}

// flood sends groups of samples, each of another device.
func (g *rig) flood(groups int) {
	for range groups {
		list := make([]reading, 20)
		for i := range list {
			g.now += 1000
			list[i] = reading{g.now, fmt.Sprintf("%x", rand.NewPCG(uint64(g.now), 0).Uint64()), 1}
		}
		g.send(list...)
		g.work()
	}
}

func TestWaitingSamplesUseTheFreeSpace(t *testing.T) {
	sql := canSQL + table("t", "SELECT window.start AS time, count(*) AS n"+fromCAN+"GROUP BY window(time, '1 second')")
	for name, prepare := range map[string]func(*rig){
		"running":  func(*rig) {},
		"no clock": func(g *rig) { g.powerCut(0) },
		"full spool": func(g *rig) {
			g.full = true
			g.edit(sql + table("every", "SELECT time, id FROM STREAM can"))
		},
	} {
		g := newRig(t, 1, sql)
		prepare(g)
		g.flood(2400)
		_, size := g.Backlog()
		got := g.finish()
		if size > 1<<20 || name == "no clock" && size < 3<<18 {
			t.Errorf("%s: the journal has %d bytes", name, size)
		}
		if got.total("t")+got.lost != len(g.sent) || (got.lost == 0) != (name == "running") {
			t.Errorf("%s: %d bytes; %d counted and %d lost of %d", name, size, got.total("t"), got.lost, len(g.sent))
		}
	}
}

func TestSuspension(t *testing.T) {
	sql := canSQL + windows("t", "1 minute", "")
	for name, fix := range map[string]func(*rig){
		"more memory": func(g *rig) {
			g.setting.MemoryBytes = 0
			g.edit(sql)
		},
		"fewer keys": func(g *rig) { g.edit(strings.NewReplacer(", id,", ",", ", id;", ";").Replace(sql)) },
		"removal":    func(g *rig) { g.edit("") },
	} {
		for _, groups := range []int{200, 2400} {
			g := newRig(t, 1, "")
			g.setting.MemoryBytes = 64 << 10
			g.edit(sql)
			g.flood(groups)
			g.powerCut(0)
			g.work()
			if waiting, _ := g.Backlog(); waiting == 0 || !strings.Contains(g.View().Suspended, "t is suspended") {
				t.Fatalf("%d samples wait: %q", waiting, g.View().Suspended)
			}
			fix(g)
			got := g.finish()
			all := got.total("t") + len(got.rows["can"]) + got.lost
			if all != len(g.sent) || (got.lost > 0) != (groups > 200) || g.View().Suspended != "" {
				t.Errorf("%s: %d of %d samples, %d lost: %q", name, all, len(g.sent), got.lost, g.View().Suspended)
			}
		}
	}
}

func TestWindowsOfOneSensor(t *testing.T) {
	sql := canSQL + windows("t", "10 seconds", ", sum(1 / v) AS s")
	for _, c := range []struct {
		name string
		then func(*rig) // after 15 seconds
		want string     // samples per window, late, failed
	}{
		{"removal", func(g *rig) { g.edit("") }, "[10 5] 0 0"},
		{"removal and rollback", func(g *rig) { g.edit(""); g.wait(1); g.edit(sql); g.drive(9) }, "[10 9 5] 0 0"},
		{"removal of the table", func(g *rig) { g.edit(canSQL + windows("u", "1 hour", "")); g.drive(30) }, "[10 10] 0 0"},
		{"longer windows", func(g *rig) { g.edit(canSQL + windows("t", "30 seconds", "")); g.drive(50) },
			"[10 10 10 30 5] 0 0"},
		{"late and failed", func(g *rig) { g.send(reading{midnight, "a", 2}, reading{g.now, "a", 0}) }, "[10 5] 1 1"},
		{"clock set back", func(g *rig) { g.now -= 3605 * second; clear(g.frontiers); g.drive(12) }, "[10 5 10 2] 0 0"},
		{"backlog", func(g *rig) {
			g.limit = g.now
			g.wait(600)
			g.send(reading{g.limit, "a", 1})
			g.limit = 0
		}, "[10 6] 0 0"},
		{"late feed that pauses", func(g *rig) {
			g.now += 30 * second
			for range 3 {
				g.send(reading{g.now - 30*second, "a", 1})
				g.wait(10)
			}
		}, "[10 6 1 1] 0 0"},
	} {
		g := newRig(t, 1, sql)
		g.drive(15)
		c.then(g)
		counts := g.finish().counts["t"]
		if got := fmt.Sprint(counts, g.View().Late, g.View().Failed); got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}

func TestHoldCoversAWindowFromTheFirstSample(t *testing.T) {
	g := newRig(t, 1, canSQL+windows("t", "5 minutes", ""))
	for _, seconds := range []int{1, 400} {
		if g.drive(seconds); g.View().Holds[0].Micros != 302*second {
			t.Errorf("after %d s: %v", seconds, g.View().Holds)
		}
	}
}

func TestDamageBecomesAGap(t *testing.T) {
	for _, damaged := range []string{checkpointFile, "journal"} {
		g := newRig(t, 1, canSQL+windows("t", "10 seconds", ""))
		g.drive(200)
		for range 100 {
			g.send(reading{g.now, "a", 1})
		}
		name := damaged
		if damaged == "journal" {
			name = g.journal.segments[len(g.journal.segments)-2].name()
		}
		g.disk.dirs[1].names[name].synced[20]++
		got := g.finish()
		if len(got.gaps) != 1 || got.gaps[0].Reason != gapDamage || got.total("t")+got.lost != len(g.sent) {
			t.Errorf("%s: %d of %d samples, gaps %v", damaged, got.total("t"), len(g.sent), got.gaps)
		}
	}
}

func TestABacklogCostsNoMoreThanLiveSamples(t *testing.T) {
	g := newRig(t, 1, canSQL+table("t", "SELECT time"+fromCAN+"QUALIFY avg(v)"+byID+
		" RANGE BETWEEN INTERVAL 4 SECONDS PRECEDING AND INTERVAL 4 SECONDS FOLLOWING) < 0"))
	g.limit = 1
	for group := range int64(30) {
		list := make([]reading, 1000)
		for i := range list {
			list[i] = reading{g.now + (group-30)*10*second + int64(i)*second/100, "a", 1}
		}
		g.send(list...)
	}
	g.limit = 0
	if g.wait(1); g.View().Suspended != "" {
		t.Error(g.View().Suspended)
	}
}

func TestCostlySQLIsSuspended(t *testing.T) {
	g := newRig(t, 1, canSQL+table("t", "SELECT time, length(repeat(id, 1000000000)) AS n FROM STREAM can"))
	if g.flood(20); !strings.Contains(g.View().Suspended, "CPU time") {
		t.Errorf("%+v", g.View())
	}
}
