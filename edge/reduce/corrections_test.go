package reduce

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"signalbox/deploy/dev/sample"
	"signalbox/edge/reduce/reducesql"
)

const (
	// formatsSQL has two calls that differ only in their options. In the plan of level 6 they share one result.
	formatsSQL = "SELECT window.start AS time, count(*) AS n, " +
		"max(to_csv(struct(id, id AS b), map('sep', ';'))) AS x, max(to_csv(struct(id, id AS b), map('sep', '|'))) AS y" +
		fromCAN + "GROUP BY window(time, '10 seconds')"

	fromStruct = " FROM (SELECT time, named_struct('a', v, 'b', v) AS s FROM STREAM can)"
	fromPair   = " FROM (SELECT time, nullif(v, 1) AS k" + fromCAN + ") a %s JOIN (SELECT time, nullif(v, 1) AS k" +
		fromCAN + ") b ON a.k = b.k AND %s"
)

// newFormerRig returns a rig that runs the SQL as release 0.9.0 did, until upgrade is called.
func newFormerRig(t *testing.T, seed uint64, late, sql string) *rig {
	g := newRig(t, seed, "")
	g.former = true
	g.setting.Late = late
	g.edit(sql)
	return g
}

// upgrade kills the former release, and starts this one.
func (g *rig) upgrade() {
	g.former = false
	g.powerCut(0)
	g.learn()
}

// rowsWith counts the rows that contain a text.
func rowsWith(rows []string, text string) (n int) {
	for _, row := range rows {
		if strings.Contains(row, text) {
			n++
		}
	}
	return n
}

func TestExistingSQLGetsCorrections(t *testing.T) {
	for _, c := range []struct {
		name, query, corrected string
		rows, want             int // of 15 samples before the upgrade, and 25 after it
	}{
		{"function", `SELECT time, size(sentences(upper(id) || '.\nB.')) AS r FROM STREAM can`, `"r":2`, 40, 25},
		{"plan", formatsSQL, `"x":"a;a","y":"a|a"`, 4, 2},
		{"row IDs", "SELECT a.time, b.time IS NULL AS alone" + fmt.Sprintf(fromPair, "FULL", "a.time = b.time"), `"alone":true`, 40, 25},
	} {
		t.Run(c.name, func(t *testing.T) {
			g := newFormerRig(t, 1, "", canSQL+table("t", c.query))
			g.drive(15)
			for range 5 { // a restart does not begin the cut-over again
				g.upgrade()
				g.drive(5)
			}

			rows := g.finish().rows["t"]
			if len(rows) != c.rows || rowsWith(rows, c.corrected) != c.want || rowsWith(rows[c.rows-c.want:], c.corrected) != c.want {
				t.Errorf("want %d rows, the last %d with %s: %v", c.rows, c.want, c.corrected, rows)
			}

			g = newRig(t, 1, canSQL+table("t", c.query))
			g.drive(40)
			if rows := g.finish().rows["t"]; rowsWith(rows, c.corrected) != c.rows {
				t.Errorf("a new agent sends %v", rows)
			}
		})
	}
}

func TestEntriesOfTheFormerReleaseReplayWithoutCorrections(t *testing.T) {
	g := newFormerRig(t, 1, "", canSQL+table("t", formatsSQL))
	g.work()
	g.full = true // the outputs stay in the view
	g.drive(25)
	before := g.View().Outputs

	g.upgrade()
	g.work()
	same := func(a, b Output) bool { return a.ID == b.ID && slices.Equal(a.data.Payload, b.data.Payload) }
	if after := g.View().Outputs; len(before) != 2 || !slices.EqualFunc(before, after, same) {
		t.Errorf("%v became %v", before, after)
	}
}

func TestAnUnchangedPlanKeepsItsState(t *testing.T) {
	const csv = "length(to_csv(struct(v), map('sep', ';')))"
	g := newFormerRig(t, 1, "", canSQL+
		table("trip", "SELECT session_window.end AS time, id, sum("+csv+") AS n"+fromCAN+
			"GROUP BY session_window(time, '1 minute'), id")+
		table("total", "SELECT time, sum(v)"+byID+") AS n FROM STREAM can"))
	g.drive(15)
	g.upgrade()
	g.drive(15)

	got := g.finish()
	if !slices.Equal(got.counts["trip"], []int64{30}) || slices.Max(got.counts["total"]) != 30 {
		t.Error(got.counts)
	}
}

func TestAnEditOfAnOldPlanGetsCorrections(t *testing.T) {
	const query = "SELECT time, %s AS r FROM STREAM can"
	g := newFormerRig(t, 1, "", canSQL+table("t", fmt.Sprintf(query, "0")))
	g.drive(2)
	g.upgrade()
	g.edit(canSQL + table("t", fmt.Sprintf(query, `size(sentences('A.\nB.'))`)))
	g.drive(3)
	if rows := g.finish().rows["t"]; len(rows) != 5 || rowsWith(rows, `"r":2`) != 3 {
		t.Error(rows)
	}
}

// Only the table with fold leaves the level that the last release can read.
func TestFoldRunsThroughPowerCuts(t *testing.T) {
	const (
		view  = "CREATE VIEW samples AS SELECT * FROM STREAM can;"
		count = "SELECT time, fold(0L, n -> n + 1) OVER (ORDER BY time) AS n FROM STREAM samples"
	)
	other := canSQL + table("other", formatsSQL)
	g := newRig(t, 1, other)
	g.edit(other + view + table("t", count))
	for range 3 {
		g.drive(5)
		g.work()
		g.powerCut(0)
	}

	g.work()
	for _, v := range g.worker.machine.versions {
		if isNewer := v.engine.Level() > reducesql.RunLevel; isNewer != (v.Name == "t") {
			t.Errorf("%s runs at level %d", v.Name, v.engine.Level())
		}
	}
	if got := g.finish(); len(got.rows["t"]) != 15 || slices.Max(got.counts["t"]) != 15 || g.View().Uncorrected != "" {
		t.Error(got.rows["t"], g.View().Uncorrected)
	}
}

func TestSQLThatCannotBeCorrectedKeepsRunning(t *testing.T) {
	const total = ", count(*) OVER (ORDER BY time) AS n"
	for query, want := range map[string]string{
		"SELECT time, s.a" + total + " FROM (SELECT * EXCEPT (s.a)" + fromStruct + ")": "the fields that you need",
		"SELECT time, s.* EXCEPT (s.a)" + total + fromStruct:                           "instead of * EXCEPT",
	} {
		sql := canSQL + table("t", query) + table("other", formatsSQL)
		g := newFormerRig(t, 1, "", sql)
		g.drive(5)
		for range 2 {
			g.upgrade()
			g.drive(10)
		}

		got := g.finish()
		if rowsWith(got.rows["t"], `"a":1`) != 25 || slices.Max(got.counts["t"]) != 25 || rowsWith(got.rows["other"], "a|a") != 2 {
			t.Errorf("%s: %v", query, got.rows)
		}
		if problem := g.View().Uncorrected; !strings.Contains(problem, "t keeps") || !strings.HasSuffix(problem, want) {
			t.Errorf("%s: the problem is %q", query, problem)
		}

		g.edit(canSQL + table("t", "SELECT time FROM STREAM can"))
		if g.work(); g.View().Uncorrected != "" {
			t.Error(g.View().Uncorrected)
		}
	}
}

func TestAnUpgradeKeepsThePatienceWithASlowDevice(t *testing.T) {
	g := newFormerRig(t, 1, reducesql.LateKeep, canSQL+table("t", aroundSQL))
	send := func(slow int64) {
		g.send(reading{g.now, "live", 1}, reading{g.now - 30*second, "slow", slow})
		g.wait(1)
	}
	g.drive(2)
	send(1)
	send(1)
	g.upgrade()
	g.send(reading{g.now, "live", 1})
	send(99)

	if rows := g.finish().rows["t"]; len(rows) != 3 || g.View().Late != 0 {
		t.Errorf("%v, %d late", rows, g.View().Late)
	}
}

// Release 0.9.0 would start the tables over at level 6, and so give other rows under the same IDs.
func TestACheckpointFollowsAClockThatIsSetBack(t *testing.T) {
	g := newRig(t, 1, canSQL+table("t", formatsSQL))
	g.drive(5)
	g.now -= 3600 * second
	clear(g.frontiers)
	g.send(reading{g.now, "a", 1})
	if g.work(); g.View().saved != g.Last() {
		t.Errorf("the checkpoint has entry %d of %d", g.View().saved, g.Last())
	}
}

func TestRowsEqualReplayThroughAnUpgrade(t *testing.T) {
	// The constant has the same value at both levels, but only level 6 folds it. So the plans differ.
	replanned := strings.ReplaceAll(strings.TrimPrefix(kinds(0), canSQL), "WHERE v > -1", "WHERE v > -size(sentences('A.'))")
	joins := table("near", "SELECT a.time, b.time AS other"+
		fmt.Sprintf(fromPair, "LEFT", "b.time BETWEEN a.time AND a.time + INTERVAL 3 SECONDS")) +
		table("equal", "SELECT b.time, a.k"+fmt.Sprintf(fromPair, "", "a.time = b.time"))

	for seed := range sample.Count(t, uint64(6)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			sql := []string{canSQL + replanned, kinds(0)}[seed%2] + joins
			r, g := rand.New(rand.NewPCG(seed, 2)), newFormerRig(t, seed, "", sql)
			upgradeAt := 50 + r.IntN(50)
			for i := range 200 {
				g.now += r.Int64N(second)
				g.send(reading{g.now - r.Int64N(second/2), string(rune('a' + r.IntN(3))), r.Int64N(100)})
				switch {
				case i == upgradeAt:
					g.upgrade()
					g.must(g.disk.locked(func() { g.disk.fuse = 1 + r.IntN(12) }))
				case r.IntN(30) == 0:
					g.full = !g.full
				case r.IntN(5) == 0:
					g.learn()
				}
				if r.IntN(3) > 0 {
					g.work()
				}
			}

			g.expect(g.finish().rows, g.replay(sql))
			for _, v := range g.worker.machine.versions {
				if v.engine.Level() != reducesql.RunLevel || v.until != never || !g.worker.machine.runs(v, v.Table) {
					t.Errorf("%s is not corrected", v.Name)
				}
			}
			if v := g.View(); v.Counts != (Counts{}) || v.Uncorrected != "" {
				t.Errorf("%+v %s", v.Counts, v.Uncorrected)
			}
		})
	}
}
