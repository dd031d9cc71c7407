package fsm_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"signalbox/core/fsm"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/internal/feature"
)

const latestCounts = "CREATE STREAMING TABLE latest AS SELECT bus, max(time) AS time, max_by(n, time) AS n FROM STREAM door GROUP BY bus;"

// sourceNetwork has three buses and the rule High with the given keys.
func sourceNetwork(t *testing.T, level int, tables, keys string) *network {
	w := newNetwork(t, level, 3, tables)
	w.entry(rulesItem("groups: [{name: g, rules: [{alert: High, " + keys + "}]}]"))
	return w
}

// expectActive checks the labels and states of the active alerts, such as "b0 firing".
func (w *network) expectActive(when string, want ...string) {
	w.t.Helper()
	var got []string
	for _, a := range w.engine.ActiveAlerts() {
		var words []string
		for _, l := range a.Labels {
			words = append(words, l.Value)
		}
		got = append(got, strings.Join(append(words, string(a.State)), " "))
	}

	slices.Sort(got)
	if !slices.Equal(got, want) {
		w.t.Errorf("%s: %q, want %q", when, got, want)
	}
}

func TestAnAlertEndsWithItsLastRow(t *testing.T) {
	const bunched = `CREATE STREAMING TABLE bunched AS SELECT a.bus, b.bus AS ahead, b.n - a.n AS gap
FROM STREAM latest a JOIN latest b ON b.n > a.n WHERE b.n - a.n < 100;`
	w := sourceNetwork(t, engine.Level, latestCounts+bunched, "from: bunched, expr: gap < 100, by: [bus]")
	for i, metres := range []int64{0, 40, 80} {
		w.read(w.links[i], metres)
	}
	w.pass(2)
	w.expectActive("all three are close", "b0 firing", "b1 firing")

	w.read(w.links[2], 900)
	w.pass(2)
	w.expectActive("one has left", "b0 firing")

	w.read(w.links[1], 500)
	w.pass(5)
	w.expectActive("both have left")
	if w.fired != 2 {
		t.Errorf("the alerts fired %d times: %v", w.fired, w.alerts)
	}
}

func TestAnAlertEndsWhenItsRowMovesToAnotherKey(t *testing.T) {
	const banded = "CREATE STREAMING TABLE t AS SELECT bus, max(time) AS time, max_by(n DIV 100, time) AS zone, " +
		"max_by(n % 100, time) AS n FROM STREAM door GROUP BY bus;"
	for _, tunnel := range []bool{false, true} {
		w := sourceNetwork(t, engine.Level, banded, "from: t, expr: n >= 60, value: n, by: [bus, zone]")
		l := w.links[0]
		l.capacity = 0
		for at, n := range []int64{170, 210, 380, 110} {
			l.down = tunnel && (at == 1 || at == 2)
			w.read(l, n)
			w.pass(29)
		}

		l.capacity = 1
		w.pass(5)
		w.expectActive(fmt.Sprint("with a tunnel: ", tunnel))
		if got := fmt.Sprint(w.episodes()); got != "[{0 30 70 70} {60 90 80 80}]" {
			t.Errorf("with a tunnel: %v: %s", tunnel, got)
		}
	}
}

func TestRowsThatShareAnAlertHoldItTogether(t *testing.T) {
	w := sourceNetwork(t, engine.Level, latestCounts, "from: latest, expr: n >= 60, by: []")
	w.read(w.links[0], 70)
	w.read(w.links[1], 10)
	w.expectActive("another bus is empty", "firing")
	w.read(w.links[0], 10)
	w.expectActive("both are")
}

func TestOnlyAFilterThatRepeatsExprClearsAnAlert(t *testing.T) {
	const readings = "SELECT time, bus, n FROM STREAM door"
	for query, want := range map[string][]string{
		readings + " WHERE n >= 60":                                   nil,
		readings + " WHERE n >= 60 AND n IS NOT NULL":                 nil,
		readings + " WHERE unix_seconds(time) % 1000 = 0 AND n >= 60": {"b0 firing"},
		readings + " WATERMARK time DELAY OF INTERVAL 1 SECOND QUALIFY lag(time) OVER (PARTITION BY bus ORDER BY time) IS NULL": {"b0 firing"},
	} {
		w := sourceNetwork(t, engine.Level, "CREATE STREAMING TABLE t AS "+query, "from: t, expr: n >= 60, by: [bus]")
		w.read(w.links[0], 70)
		w.pass(5)
		w.expectActive(query, "b0 firing")

		w.read(w.links[0], 10)
		if want != nil {
			w.pass(310) // longer than the timeout of a filter that hides healthy rows
			w.read(w.links[0], 10)
			w.pass(5)
		}
		w.expectActive(query, want...)
	}
}

// A query in from has the same episodes as a subquery and as a view. Two buses are full, and one of them empties.
func TestAFilterInFromDoesNotHideTheEndOfAnAlert(t *testing.T) {
	const windows = " AS SELECT window.end AS time, bus, max(n) AS n" + doorReadings + "GROUP BY window(time, '2 seconds'), bus;"
	const tables = latestCounts + `
		CREATE STREAMING TABLE filtered AS SELECT * FROM STREAM door WHERE n > 60;
		CREATE STREAMING TABLE totals AS SELECT bus, max(time) AS time, 80 * min(n) DIV max(n) AS n FROM STREAM door GROUP BY bus;
		CREATE STREAMING TABLE closed_windows` + windows + "CREATE STREAMING TABLE open_windows OPTIONS (mode 'update')" + windows
	const limits = "(SELECT * FROM VALUES ('b0', 50), ('b0', 55), ('b1', 50) AS l(bus, most))"
	one, both := []string{"b1 firing"}, []string{"b0 firing", "b1 firing"}

	for _, c := range []struct {
		query, keys string
		want        []string
	}{
		{"SELECT * FROM door WHERE n > 60", "expr: n > 60", one},
		{"SELECT * FROM door WHERE n > 60", "expr: n > 60, resolve: n < 20", one},
		{"SELECT * FROM door WHERE n > 60", "expr: n > 60, resolve: n < 5", both},
		{"SELECT * FROM door WHERE n > 50", "expr: n > 60", both},
		{"SELECT * FROM door WHERE n > 60 AND bus <> 'b0'", "expr: n > 60", one},
		{"SELECT * FROM door WHERE n <> 10", "expr: 600 / (n - 10) > 1", both},
		{"SELECT time, bus, 2 * n AS twice FROM door WHERE 2 * n > 120", "expr: twice > 120", one},
		{"SELECT * FROM door WHERE n > 60 AND n < 1000", "expr: n > 60", one},
		{"SELECT * FROM door d WHERE d.n > 60.5", "expr: n > 60.5", one},
		{"SELECT * FROM door WHERE unix_seconds(time) < " + fmt.Sprint(clockStart/second+8), "expr: n > 60", both},
		{"SELECT * FROM door JOIN " + limits + " USING (bus) WHERE n > most", "expr: n > most", one},
		{"SELECT * FROM (SELECT time, bus, explode(array(n, n - 1)) AS n FROM door) WHERE n > 60", "expr: n > 60", one},
		{"SELECT * FROM door WHERE n > 60 UNION ALL SELECT * FROM gps WHERE n > 60", "expr: n > 60", one},
		{"SELECT * FROM filtered WHERE n > 60", "expr: n > 60", one},
		{"SELECT * FROM latest WHERE n > 60", "expr: n > 60", one},
		{"SELECT * FROM latest WHERE n > 50", "expr: 'true'", one},
		{"SELECT * FROM totals WHERE n > 50", "expr: 'true'", one},
		{"SELECT * FROM door WHERE n NOT BETWEEN 0 AND 50", "expr: n NOT BETWEEN 0 AND 50", one},
		{"SELECT time, bus, n + 1 AS m FROM door WHERE n + 1 IN (71, 72)", "expr: 'm IN (71, 72)'", one},
		{"SELECT * FROM closed_windows WHERE n > 60", "expr: n > 60", one},
		{"SELECT * FROM open_windows WHERE n > 60", "expr: n > 60", one},
	} {
		for _, from := range []string{"v", `"(` + c.query + `)"`} {
			w := sourceNetwork(t, engine.Level, tables+"CREATE VIEW v AS "+c.query, "by: [bus], from: "+from+", "+c.keys)
			for _, first := range []int64{70, 10} {
				for range 8 {
					w.links[1].live = []sample{{"door", "b1", w.clock, 70}}
					w.links[2].live = []sample{{"door", "b2", w.clock, 0}}
					w.read(w.links[0], first)
				}
			}

			w.expectActive(fmt.Sprint(from, c), c.want...)
			if w.fired > 2 {
				t.Errorf("%s, %v: %v", from, c, w.alerts)
			}
		}
	}
}

// The filters leave out 0, which stands for a heartbeat or an invalid reading. They pass the readings that clear the alert.
func TestAFilterThatPicksReadingsClearsNoAlert(t *testing.T) {
	for _, c := range []struct{ source, where, expr string }{
		{"door", "n IN (10, 70)", "n = 70"},
		{"door", "n <> 0", "n > 60"},
		{"door", "n > 0", "n > 60"},
		{"door", "n BETWEEN 1 AND 100", "n > 60"},
		{"door", "n BETWEEN 1 AND 100", "n > 60 OR n < -5"},
		{"door", "n >= 10", "n = 70"},
		{"door", "length(string(n)) > 1", "n > 60"},
		{"door", "string(n) LIKE '_0'", "n > 60"},
		{"door", "nullif(n, 0) IS NOT NULL", "n > 60"},
		{"latest", "n <> 0", "n > 60"},
		{"latest", "n > 0", "n > 60"},
		{"latest", "n > 0", "nullif(n, 0) > 60"},
	} {
		query := fmt.Sprintf("SELECT * FROM STREAM %s WHERE %s", c.source, c.where)
		sources := []string{`"(` + query + `)"`}
		if c.source == "door" {
			sources = append(sources, "t")
		}

		for _, from := range sources {
			w := sourceNetwork(t, engine.Level, latestCounts+"CREATE STREAMING TABLE t AS "+query,
				fmt.Sprintf("by: [bus], for: 5s, from: %s, expr: '%s'", from, c.expr))
			w.read(w.links[0], 70)
			for range 10 {
				w.read(w.links[0], 0)
			}
			w.expectActive(fmt.Sprint(from, c), "b0 firing")

			w.read(w.links[0], 10)
			w.expectActive(fmt.Sprint("after a normal reading: ", from, c))
		}
	}
}

// Even numbers stand for the readings of another channel.
func TestAChannelThatTheRuleRepeatsStillPicksReadings(t *testing.T) {
	const condition = "n % 2 = 1 AND n > 60"
	const query = "SELECT * FROM STREAM door WHERE " + condition
	for _, from := range []string{"t", `"(` + query + `)"`} {
		w := sourceNetwork(t, engine.Level, "CREATE STREAMING TABLE t AS "+query, "by: [bus], for: 5s, from: "+from+", expr: "+condition)
		for range 5 {
			w.read(w.links[0], 71)
			w.read(w.links[0], 10)
		}
		w.expectActive(from, "b0 firing")
	}
}

func TestASubqueryKeepsTheOrderOfReadings(t *testing.T) {
	for _, source := range []string{"door", "latest"} {
		for _, backlog := range []bool{false, true} {
			w := sourceNetwork(t, engine.Level, latestCounts, "from: (SELECT * FROM "+source+" WHERE n > 60), expr: n > 60, value: n")
			l := w.links[0]
			w.read(l, 10)
			l.down = backlog
			for _, n := range []int64{70, 10, 80, 90, 10} {
				l.live = append(l.live, sample{"door", "b0", w.clock, n})
				w.clock += second
			}
			w.pass(70)
			l.down = false
			w.pass(5)

			if got := fmt.Sprint(w.episodes()); got != "[{1 2 70 70} {3 5 80 90}]" {
				t.Errorf("%s, as a backlog: %v: %s", source, backlog, got)
			}
		}
	}
}

func TestAnAlertOnASubqueryResolvesOnceTheLevelHasRisen(t *testing.T) {
	w := sourceNetwork(t, feature.AlertSources.Level()-1, "", "from: (SELECT * FROM door WHERE n > 60), expr: n > 60, by: [bus]")
	w.read(w.links[0], 70)
	w.read(w.links[0], 10)
	w.expectActive("before", "b0 firing")

	w.entry(fsm.RaiseItem(engine.Level))
	w.read(w.links[0], 10)
	w.expectActive("afterwards")
}

func TestARuleJudgesOnlyFullSlidingWindows(t *testing.T) {
	w := sourceNetwork(t, engine.Level, "CREATE STREAMING TABLE t OPTIONS (mode 'update') AS SELECT window.end AS time, bus, avg(n) AS n"+
		doorReadings+"GROUP BY window(time, '30 seconds', '5 seconds'), bus;", "from: t, expr: n > 50")
	for at := range 60 {
		spike := int64(10)
		if at > 30 && (w.clock/second)%10 == 0 {
			spike = 100
		}
		w.links[1].live = append(w.links[1].live, sample{"door", "b1", w.clock, 100})
		w.read(w.links[0], spike)
	}
	w.expectAlerts("one bus has spikes, and one is overloaded", "High firing")
}

func TestALiveValueIsNotCombinedWithOneFromBeforeTheOutage(t *testing.T) {
	const channels = `CREATE STREAMING TABLE t AS SELECT bus, max(time) AS time, max_by(n, time) FILTER (WHERE n < 100) AS v,
max_by(n - 100, time) FILTER (WHERE n >= 100) AS w FROM STREAM door GROUP BY bus;`
	for inTunnel, want := range map[int64][]string{2: nil, 8: {"High firing"}} {
		w := sourceNetwork(t, engine.Level, channels, "from: t, expr: v > w")
		l := w.links[0]
		w.read(l, 109)
		w.read(l, 7)
		l.down = true
		w.read(l, inTunnel)
		w.pass(70)

		l.down, l.capacity = false, 0
		w.read(l, 102)
		w.pass(3)
		l.capacity = 1
		w.pass(3)
		w.expectAlerts(fmt.Sprint("v became ", inTunnel), want...)
	}
}

func TestASlowBacklogCompletesThePastOfLatestValues(t *testing.T) {
	const channels = `CREATE STREAMING TABLE t AS SELECT bus, max(time) AS time, max_by(n, time) FILTER (WHERE n < 100) AS v,
max_by(n - 100, time) FILTER (WHERE n >= 100) AS w FROM STREAM door GROUP BY bus;`
	for inTunnel, want := range map[int64]int{2: 0, 8: 1} {
		w := sourceNetwork(t, engine.Level, channels, "from: t, expr: v > w")
		l := w.links[0]
		w.read(l, 109)
		w.read(l, 7)
		l.down = true
		w.read(l, inTunnel)
		w.pass(70)

		l.down, l.capacity = false, 0
		w.read(l, 102)
		w.read(l, 1)
		w.pass(70)
		l.capacity = 1
		w.pass(3)
		if w.fired != want {
			t.Errorf("v became %d: %+v", inTunnel, w.transitions)
		}
	}
}

// In twoChannels, a count below 100 sets v, and any other sets w.
const twoChannels = `CREATE STREAMING TABLE t AS SELECT bus, max(time) AS time, max_by(n, time) FILTER (WHERE n < 100) AS v,
max_by(n - 100, time) FILTER (WHERE n >= 100) AS w FROM STREAM door GROUP BY bus;`

// A bus enters further tunnels before it has delivered the backlog of the first. The episodes must be those of a bus
// without tunnels, and people must not hear of any other.
func TestLatestValuesThroughSeveralTunnels(t *testing.T) {
	drive := func(seed uint64, tunnels bool) *network {
		r := rand.New(rand.NewPCG(seed, 0))
		w := sourceNetwork(t, engine.Level, twoChannels, "from: t, expr: v > w, value: v, offline: wait")
		l := w.links[0]
		w.read(l, 109)
		w.read(l, 0)

		l.capacity = 0
		for leg := range 6 {
			l.down = tunnels && leg%2 == 0
			for range 1 + r.IntN(2) {
				w.read(l, 100*r.Int64N(2)+r.Int64N(10))
			}
			w.pass([]int{35, 2}[leg%2])
		}

		l.capacity = []int{1, 1000}[r.IntN(2)]
		w.pass(20)
		return w
	}

	for seed := range uint64(40) {
		got, want := drive(seed, true).outcomes()["Highb0"], drive(seed, false).outcomes()["Highb0"]
		got, want = cmp.Or(got, &outcome{}), cmp.Or(want, &outcome{})
		sortFirings(want.episodes)
		if problem := got.differsFrom(want.episodes, generatedRule{}, tunnels); problem != "" {
			t.Errorf("seed %d: %s", seed, problem)
		}

		for _, told := range got.told {
			if !slices.ContainsFunc(want.episodes, func(e firing) bool { return e.start <= told.start && told.start <= e.end }) {
				t.Errorf("seed %d: people were told of %v, but the episodes are %v", seed, told, want.episodes)
			}
		}
	}
}

// The link keeps failing, so the backlog never arrives, and w stays stale.
func TestAFlappingLinkDoesNotWithholdLatestValuesForLong(t *testing.T) {
	w := sourceNetwork(t, engine.Level, twoChannels, "from: t, expr: v > w")
	l := w.links[0]
	w.read(l, 105)
	w.read(l, 0)

	l.capacity = 0
	for range 7 {
		l.down = true
		w.read(l, 9)
		w.pass(35)

		l.down = false
		w.read(l, 9)
		w.pass(5)
	}
	w.expectActive("after five minutes", "b0 firing")
}

func TestARuleWithoutByIsJudgedPerDevice(t *testing.T) {
	for keys, want := range map[string][]string{
		"from: door":   {"b0 firing"},
		"from: latest": {"b0 firing"},
		"from: door d JOIN (SELECT 'b0' AS bus) l ON l.bus = d.bus": {"b0 firing"},
		"from: door, by: []":         nil,
		"from: door, absent_for: 1h": nil,
	} {
		w := sourceNetwork(t, engine.Level, latestCounts, keys+", expr: n >= 60")
		w.read(w.links[0], 70)
		w.read(w.links[1], 10)
		w.expectActive(keys, want...)
	}
}

// One bus is full for several periods. Then it empties, and the other bus has more passengers.
func TestARuleWithoutByHasOneEpisodeOverSeveralPeriods(t *testing.T) {
	const period = "time_bucket(INTERVAL 5 SECONDS, time)"
	const windows = fromDoor + "GROUP BY window(time, '5 seconds')"
	for query, want := range map[string]string{
		"SELECT " + period + " AS time, bus, max(n) AS n" + fromDoor + "GROUP BY " + period + ", bus":   "b0 firing",
		"SELECT " + period + " AS time, max(n) AS n" + fromDoor + "GROUP BY " + period:                  "firing",
		"SELECT floor(unix_timestamp(time) / 5) AS slot, bus, max(n) AS n" + fromDoor + "GROUP BY 1, 2": "b0 firing",
		"SELECT window.start AS time, max_by(bus, n) AS bus, max(n) AS n" + windows:                     "firing",
		"SELECT max(time) AS time, max_by(bus, n) AS bus, max(n) AS n" + windows:                        "firing",
		"SELECT max(time) AS time, bus, max(n) AS n" + windows + ", bus":                                "b0 firing",

		"SELECT * FROM (SELECT window.start AS time, bus, max(n) AS n" + windows + ", bus) " +
			"QUALIFY row_number() OVER (PARTITION BY time ORDER BY n DESC) = 1": "firing",
		"SELECT * FROM STREAM door QUALIFY row_number() OVER (PARTITION BY bus ORDER BY time DESC) = 1": "b0 firing",
	} {
		w := sourceNetwork(t, engine.Level, declare("q", "AS "+query), "from: q, expr: n >= 60")
		drive := func(first, second int64) {
			for range 10 {
				w.read(w.links[0], first)
				w.read(w.links[1], second)
			}
		}

		drive(70, 20)
		w.expectActive(query, want)
		drive(10, 20)
		w.expectActive(query)
	}
}

func TestASharedAlertIsHandedOverWhenTheLevelRises(t *testing.T) {
	w := sourceNetwork(t, feature.AlertDefaults.Level()-1, "", "from: door, expr: n >= 60")
	w.read(w.links[0], 70)
	shared := w.engine.ActiveAlerts()[0]
	w.entry(fsm.AlertActionItem(alert.Action{Do: alert.DoAck, By: "dispatcher", Match: []string{"alertname=High"}}),
		fsm.AlertActionItem(alert.Action{Do: alert.DoSilence, Match: []string{"id=" + shared.ID}, For: 3600 * second}))

	w.entry(fsm.RaiseItem(engine.Level))
	w.pass(25)
	w.transitions = nil
	w.read(w.links[0], 80)
	w.read(w.links[2], 90)
	w.pass(25)

	w.expectActive("after the rise", "b2 firing", "firing")
	for _, a := range w.engine.ActiveAlerts() {
		if a.Episode != shared.Episode || a.Acked == nil || a.Silenced == nil {
			t.Errorf("%+v does not continue %+v", a, shared)
		}
	}
	if i := slices.IndexFunc(w.transitions, func(t alert.Transition) bool { return t.Notifies() }); i >= 0 {
		t.Errorf("it notifies: %+v", w.transitions[i])
	}

	w.read(w.links[0], 10)
	end, other := w.transitions[len(w.transitions)-2], w.transitions[len(w.transitions)-1]
	if end.ID != shared.ID || end.To != alert.Resolved || end.Seq <= shared.Seq || len(end.Labels) > 0 {
		t.Errorf("the alert that receivers know does not resolve: %+v", end)
	}
	if other.To != alert.Firing || !other.Notifies() || fmt.Sprint(other.Labels) != "[{bus b2}]" {
		t.Errorf("receivers do not hear of the bus that is still full: %+v", other)
	}

	w.read(w.links[0], 70)
	w.expectActive("in the next episode", "b0 firing", "b2 firing")
}

// An empty bus would have ended the shared alert and its acknowledgement, and the next full one would have notified.
func TestASharedAlertHidesNoDeviceAfterAHealthyReading(t *testing.T) {
	for _, order := range [][]int{{0, 1, 2}, {1, 0, 2}, {0, 2, 1}} {
		w := sourceNetwork(t, feature.AlertDefaults.Level()-1, "", "from: door, expr: n >= 60")
		w.read(w.links[0], 70)
		w.entry(fsm.AlertActionItem(alert.Action{Do: alert.DoAck, By: "dispatcher", Match: []string{"alertname=High"}}))
		w.entry(fsm.RaiseItem(engine.Level))
		w.pass(25)

		w.transitions = nil
		for _, bus := range order {
			w.read(w.links[bus], []int64{80, 10, 90}[bus])
		}
		w.pass(2)

		w.expectActive(fmt.Sprint(order), "b2 firing", "firing")
		told := slices.DeleteFunc(w.transitions, func(t alert.Transition) bool { return !t.Notifies() })
		if len(told) != 1 || fmt.Sprint(told[0].Labels) != "[{bus b2}]" {
			t.Errorf("%v: receivers hear of %+v", order, told)
		}
		for _, a := range w.engine.ActiveAlerts() {
			if isShared := len(a.Labels) == 0; (a.Acked != nil) != isShared {
				t.Errorf("%v: the acknowledgement of %v is %v", order, a.Labels, a.Acked)
			}
		}
	}
}

func TestOnlyTheDeviceThatASharedAlertShowsContinuesIt(t *testing.T) {
	w := sourceNetwork(t, feature.AlertDefaults.Level()-1, "", `from: door, expr: n >= 60, annotations: {summary: "{{ $labels.bus }}"}`)
	w.read(w.links[0], 70)
	w.entry(fsm.RaiseItem(engine.Level))
	w.pass(25)

	w.read(w.links[1], 10)
	w.read(w.links[2], 90)
	w.read(w.links[0], 70)
	w.expectActive("after all three have reported", "b2 firing", "firing")
}

func TestADeviceThatJoinsAnUnclaimedAlertIsReported(t *testing.T) {
	w := sourceNetwork(t, feature.AlertDefaults.Level()-1, "", `from: door, expr: n >= 60, annotations: {summary: "{{ $labels.bus }}"}`)
	w.read(w.links[0], 70)
	w.entry(fsm.RaiseItem(engine.Level))
	w.pass(25)
	w.read(w.links[2], 90)
	w.read(w.links[0], 70)

	w.transitions = nil
	w.read(w.links[0], 10)
	w.pass(2)
	w.expectActive("after the first bus has emptied", "b2 firing")
	tellsOfBus := func(t alert.Transition) bool { return t.Notifies() && fmt.Sprint(t.Labels) == "[{bus b2}]" }
	if !slices.ContainsFunc(w.transitions, tellsOfBus) {
		t.Errorf("receivers hear nothing of b2: %+v", w.transitions)
	}
}

func TestASharedAlertKeepsLabelsThatShowItsDevice(t *testing.T) {
	w := sourceNetwork(t, feature.AlertDefaults.Level()-1, "", `from: door, expr: n >= 60, labels: {vehicle: "{{ $labels.bus }}"}`)
	w.read(w.links[0], 70)
	w.entry(fsm.RaiseItem(engine.Level))
	w.pass(25)
	w.expectActive("before its next reading", "b0 firing")

	w.read(w.links[0], 70)
	w.expectActive("after it", "b0 firing")

	w.read(w.links[0], 10)
	if labels := fmt.Sprint(w.transitions[len(w.transitions)-1].Labels); labels != "[{vehicle b0}]" {
		t.Errorf("it resolves with %s", labels)
	}
}

func TestASharedAlertEndsIfNoDeviceClaimsIt(t *testing.T) {
	for name, c := range map[string]struct {
		keys     string
		readings []sample
		want     []string
	}{
		"its device recovers and falls silent": {"", []sample{{bus: "b0", n: 10}}, nil},
		"another device reports more often":    {"", []sample{{bus: "b1", n: 10}, {bus: "b1", n: 10}, {bus: "b0", n: 70}}, []string{"firing"}},
		"resolve is not met":                   {", resolve: n < 50", []sample{{bus: "b0", n: 55}, {bus: "b0", n: 55}}, []string{"firing"}},
		"a pending alert gets no reading":      {", for: 30s", nil, []string{"firing"}},
		"a pending alert is confirmed":         {", for: 30s", []sample{{bus: "b0", n: 70}}, []string{"firing"}},
		"a pending alert is cancelled":         {", for: 30s", []sample{{bus: "b0", n: 10}}, nil},
	} {
		w := sourceNetwork(t, feature.AlertDefaults.Level()-1, "", "from: door, expr: n >= 60"+c.keys)
		w.read(w.links[0], 70)
		w.entry(fsm.RaiseItem(engine.Level))
		for _, x := range c.readings {
			w.links[0].live = []sample{{"door", x.bus, w.clock, x.n}}
			w.pass(1)
		}

		w.pass(65)
		w.expectActive(name, c.want...)
		if w.fired > 1 {
			t.Errorf("%s: %v", name, w.alerts)
		}
	}
}

func TestAnUnclaimedAlertIsNoSilentDevice(t *testing.T) {
	w := sourceNetwork(t, feature.AlertDefaults.Level()-1, "", "from: door, expr: n >= 60")
	w.read(w.links[0], 70)
	w.entry(fsm.RaiseItem(engine.Level))
	w.read(w.links[0], 10)
	w.pass(65)

	w.entry(rulesItem("groups: [{name: g, rules: [{alert: High, from: door, expr: n >= 60, by: [bus], absent_for: 30s}]}]"))
	w.pass(5)
	w.expectActive("after the edit", "b0 no-data")
}

func TestAnAlertEndsAfterAnEditRemovesItsCondition(t *testing.T) {
	w := sourceNetwork(t, engine.Level, "", "from: door, by: [bus], absent_for: 1h, expr: n >= 60")
	w.read(w.links[0], 70)
	w.entry(rulesItem("groups: [{name: g, rules: [{alert: High, from: door, by: [bus], absent_for: 1h}]}]"))
	w.read(w.links[0], 70)
	w.expectAlerts("after the next reading", "High firing", "High resolved")
}

func TestTheLevelRisesDuringABacklog(t *testing.T) {
	w := sourceNetwork(t, feature.AlertReplays.Level()-1, "", "from: door, expr: n >= 60, value: n, by: [bus]")
	l := w.links[0]
	for _, n := range []int64{10, 70, 10, 80, 90} {
		w.read(l, n)
		l.down = true
	}
	w.pass(90)

	l.down, l.capacity = false, 1
	w.pass(3)
	w.entry(fsm.RaiseItem(engine.Level))
	w.pass(5)
	w.expectActive("the newest reading is true", "b0 firing")
	if got := w.episodes(); len(got) == 0 || got[0] != (episode{1, 2, 70, 70}) {
		t.Error(got)
	}
}

func TestAnAcknowledgementLasts(t *testing.T) {
	w := sourceNetwork(t, engine.Level, "", "from: door, expr: n >= 60")
	w.read(w.links[0], 70)
	match := []string{"bus=b0"}
	for _, user := range []string{"first", "second"} {
		w.entry(fsm.AlertActionItem(alert.Action{Do: alert.DoAck, By: user, Match: match}))
	}
	w.entry(fsm.AlertActionItem(alert.Action{Do: alert.DoSilence, Match: match, For: 2 * second}))
	w.pass(5)

	w.expectAlerts("after the silence", "High firing")
	if by := w.engine.ActiveAlerts()[0].Acked.By; by != "first" {
		t.Errorf("acknowledged by %s", by)
	}
}
