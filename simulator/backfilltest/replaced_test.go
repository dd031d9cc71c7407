package backfilltest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"signalbox/core/catalog"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/internal/feature"
)

const (
	plainSum  = "sum(passengers)"
	doubleSum = "sum(passengers * 2)"
)

// bills declares a table whose column p is the only place of an aggregate. Its windows are minutes.
func bills(aggregate string) string {
	return "CREATE STREAMING TABLE bills OPTIONS (mode 'update', allowed_lateness '1 hour') AS " +
		"SELECT window.start AS t, bus, count(*) AS n, " + aggregate + " AS p" + watermarked +
		"GROUP BY window(time, '1 minute'), bus;"
}

// reading sends one reading with a time in seconds since the start.
func (s *site) reading(bus string, seconds int, passengers int64) {
	rows := column.NewBatch(busSchema, 1)
	at := siteStart + int64(seconds)*1_000_000
	rows.AppendRow(column.I64(at*1000), column.Str(bus), column.Str("r0"), column.I64(passengers))
	s.send("depot0", rows)
}

// advance lets all agents report that they have sent everything up to 20 seconds before a time.
func (s *site) advance(seconds int) {
	s.clock = siteStart + int64(seconds)*1_000_000
	for i := range 3 {
		s.send(fmt.Sprint("depot", i), column.NewBatch(busSchema, 0))
	}
}

// billedSite has an ended and an open minute, each with four readings of 25 passengers.
func billedSite(t *testing.T, level int, sql string) *site {
	s := newSiteAt(t, level, 1, sql)
	for _, start := range []int{0, 120} {
		s.advance(start + 40)
		for i := range 4 {
			s.reading("b0", start+30+i, 25)
		}
	}
	return s
}

func TestAReplacedAggregateSendsNoCommand(t *testing.T) {
	tables := func(aggregate string) string {
		return strings.Replace(bills(aggregate), "OPTIONS (", "OPTIONS (mqtt_topic 'bill/{bus}', payload 'p', ", 1) +
			"CREATE STREAMING TABLE caps OPTIONS (mqtt_topic 'cap/{bus}', payload 'p') AS SELECT t, bus, p FROM STREAM bills;" +
			"CREATE STREAMING TABLE total AS SELECT bus, count(*) AS n, " + aggregate + " AS p FROM STREAM bus GROUP BY bus;" +
			"CREATE STREAMING TABLE doors OPTIONS (mqtt_topic 'door/{bus}', payload 'p') AS SELECT bus, p FROM STREAM total;"
	}
	s := billedSite(t, engine.Level, tables(plainSum))
	before, _ := s.nodes[0].Chain()
	s.edit(tables(doubleSum), "")

	batches, _, err := s.nodes[0].Outbox().Read(before, 1<<30, 0)
	s.must(err)
	var got []string
	for _, b := range batches {
		got = append(got, fmt.Sprintf("%s: job %t", b.Table.Name, b.OfJob))
	}
	slices.Sort(got)
	if want := []string{"bills: job true", "caps: job true", "doors: job true", "total: job false"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// wantBills compares the rows in memory and in results.db, each written as "minute bus n p".
func (s *site) wantBills(when string, want ...string) {
	s.t.Helper()
	for _, table := range []string{"bills", "bills$history"} {
		query := fmt.Sprintf("SELECT concat_ws(' ', (unix_micros(t) - %d) DIV 60000000, bus, n, p) FROM %s ORDER BY t, bus",
			siteStart, table)
		rows, _, err := s.nodes[0].Query(s.t.Context(), query, engine.QueryLimits{})
		if err != nil {
			s.t.Fatal(err)
		}

		var got []string
		for i := range rows.Len {
			got = append(got, rows.Cols[0].Str(i))
		}
		if !slices.Equal(got, want) {
			s.t.Errorf("%s: %s has %q, want %q", when, table, got, want)
		}
	}
}

func TestAReplacedAggregateContinuesOpenWindowsAndKeepsEndedOnes(t *testing.T) {
	const total = "CREATE STREAMING TABLE total AS SELECT sum(p) AS p FROM STREAM bills;"
	s := billedSite(t, engine.Level, bills(plainSum)+total)

	answer := s.edit(bills(doubleSum)+total, "")
	step := stepOf(answer, "bills")
	if step.Effect != ddl.KeepsState || !strings.Contains(step.Reason, "recomputed") || step.Warning != "" || step.Loses() {
		t.Errorf("the plan says %+v", step)
	}
	if step := stepOf(answer, "total"); step.Effect != ddl.Unchanged {
		t.Errorf("the plan says %+v", step)
	}
	s.wantBills("after the edit", "0 b0 4 100", "2 b0 4 200")

	s.restart(s.nodes[0])
	s.reading("b0", 155, 1)
	s.reading("b0", 10, 1)
	s.reading("b1", 10, 1)
	s.wantBills("after further readings", "0 b0 5 100", "0 b1 1 2", "2 b0 5 202")
	sameRows(t, "total", s.rows("total"), s.rows("(SELECT sum(p) FROM bills)"))

	// Each window keeps the value of the query under which it ended.
	s.advance(240)
	s.edit(bills("avg(passengers)"), "")
	s.reading("b0", 11, 1)
	s.reading("b0", 156, 1)
	s.wantBills("after a second edit", "0 b0 6 100.0", "0 b1 1 2.0", "2 b0 6 202.0")
}

func TestAReplacedAggregateRestartsAsBefore(t *testing.T) {
	for _, c := range []struct {
		name          string
		level         int
		from, warning string
		expire        bool
		want          []string
	}{
		{name: "without history", level: engine.Level, expire: true, warning: "p will restart",
			want: []string{"0 b0 5 100", "2 b0 5 2"}},
		{name: "from now", level: engine.Level, from: "now", want: []string{"0 b0 5 100", "2 b0 5 2"}},
		{name: "from the start", level: engine.Level, from: siteTime(-60), want: []string{"0 b0 5 202", "2 b0 5 202"}},
		{name: "at an older level", level: feature.RecomputedAggregates.Level() - 1, want: []string{"0 b0 5 2", "2 b0 5 2"}},
	} {
		s := billedSite(t, c.level, bills(plainSum))
		if c.expire {
			s.expireHistory()
		}

		step := stepOf(s.edit(bills(doubleSum), c.from), "bills")
		if !strings.HasPrefix(step.Warning, c.warning) || (step.Warning == "") != (c.warning == "") || step.Loses() {
			t.Errorf("%s: the plan says %+v", c.name, step)
		}

		s.reading("b0", 155, 1)
		s.reading("b0", 10, 1)
		s.wantBills(c.name, c.want...)
	}
}

func TestAnAddedAggregateIsComputedForOpenWindows(t *testing.T) {
	s := billedSite(t, engine.Level, strings.Replace(bills(plainSum), ", "+plainSum+" AS p", "", 1))
	if step := stepOf(s.edit(bills(plainSum), ""), "bills"); step.Effect != ddl.KeepsState || step.Warning != "" {
		t.Errorf("the plan says %+v", step)
	}
	s.reading("b0", 155, 1)
	s.reading("b0", 10, 1)
	s.wantBills("after the edit", "0 b0 5", "2 b0 5 101")

	if _, err := s.Refresh(t.Context(), catalog.RefreshRequest{Table: "bills"}); err != nil {
		t.Fatal(err)
	}
	s.reading("b0", 156, 1)
	s.wantBills("after a refresh", "0 b0 5 101", "2 b0 6 102")
}

func TestAnAddedAggregateCountsOnlyNewReadingsWithoutARefill(t *testing.T) {
	for _, c := range []struct {
		name, from, warning string
		level               int
		expire              bool
	}{
		{name: "without history", level: engine.Level, expire: true, warning: "the new aggregate will count only new"},
		{name: "from now", level: engine.Level, from: "now"},
		{name: "at an older level", level: feature.AddedAggregates.Level() - 1},
	} {
		s := billedSite(t, c.level, strings.Replace(bills(plainSum), ", "+plainSum+" AS p", "", 1))
		if c.expire {
			s.expireHistory()
		}

		step := stepOf(s.edit(bills(plainSum), c.from), "bills")
		warns := strings.HasPrefix(step.Warning, c.warning) && (step.Warning == "") == (c.warning == "")
		if step.Effect != ddl.AddsColumn || !warns {
			t.Errorf("%s: the plan says %+v", c.name, step)
		}
		s.reading("b0", 155, 1)
		s.wantBills(c.name, "0 b0 4", "2 b0 5 1")
	}
}

func TestAnAddedAggregateIsComputedForPeriodsWithoutAWatermark(t *testing.T) {
	const days = "CREATE STREAMING TABLE days AS SELECT date(time) AS day, count(*) AS n%s FROM STREAM bus GROUP BY 1"
	s := billedSite(t, engine.Level, fmt.Sprintf(days, ""))
	s.edit(fmt.Sprintf(days, ", "+plainSum+" AS p"), "")
	s.reading("b0", 155, 1)
	s.holds("(SELECT sum(p) FROM days) = 201")
}

func TestARefreshReleasesTheEndedWindowsOfItsRange(t *testing.T) {
	for from, want := range map[string]string{"": "0 b0 5 202", siteTime(120): "0 b0 5 100"} {
		s := billedSite(t, engine.Level, bills(plainSum))
		s.edit(bills(doubleSum), "")
		if _, err := s.Refresh(t.Context(), catalog.RefreshRequest{Table: "bills", From: from}); err != nil {
			t.Fatal(err)
		}

		s.reading("b0", 10, 1)
		s.wantBills("from "+from, want, "2 b0 4 200")
	}
}

func TestForgetRemovesTheValuesOfEndedWindows(t *testing.T) {
	s := billedSite(t, engine.Level, bills(plainSum))
	s.edit(bills(doubleSum), "")
	if _, err := s.Forget(t.Context(), forgetting("bus", map[string]string{"bus": "b0"})); err != nil {
		t.Fatal(err)
	}

	s.reading("b0", 10, 1)
	s.wantBills("after forget", "0 b0 1 2")
}

func TestAReplacedAggregateInHavingRemovesNoEndedRow(t *testing.T) {
	having := func(aggregate string) string {
		return strings.TrimSuffix(bills(aggregate), ";") + " HAVING " + aggregate + " > 50"
	}
	s := billedSite(t, engine.Level, having(plainSum))
	if step := stepOf(s.edit(having(doubleSum), ""), "bills"); !strings.Contains(step.Warning, "no longer revise") {
		t.Errorf("the plan says %+v", step)
	}

	s.reading("b0", 155, 1)
	s.reading("b0", 10, 1)
	s.wantBills("after the edit", "0 b0 4 100", "2 b0 5 202")
	if late := s.rows("bus$late"); len(late) != 1 {
		t.Errorf("late readings: %v", late)
	}
}

func TestAReplacedAggregateWarnsOfPeriodsWithoutAWatermark(t *testing.T) {
	daily := func(aggregate string) string {
		return "CREATE STREAMING TABLE bills OPTIONS (mode 'update') AS SELECT date_trunc('MINUTE', time) AS t, bus, " +
			"count(*) AS n, " + aggregate + " AS p FROM STREAM bus GROUP BY 1, 2"
	}
	s := billedSite(t, engine.Level, daily(plainSum))
	if step := stepOf(s.edit(daily(doubleSum), ""), "bills"); !strings.Contains(step.Warning, "no watermark") {
		t.Errorf("the plan says %+v", step)
	}
	sameRows(t, "bills", s.rows("(SELECT p FROM bills)"), s.rows("(SELECT 100L FROM bills)"))
}

// Groups that have not ended continue as if the table had always had the new aggregate, while readings arrive and a
// node restarts. A table that the same change adds is backfilled as usual.
func TestEveryKindOfGroupIsRecomputed(t *testing.T) {
	const minutes = watermarked + "GROUP BY window(time, '1 minute'), bus"
	for _, query := range []string{
		"AS SELECT window.end AS t, bus, %s" + minutes,
		"OPTIONS (mode 'complete') AS SELECT window.end AS t, bus, %s" + minutes,
		"OPTIONS (mode 'update') AS SELECT window.end AS t, bus, %s FROM STREAM bus GROUP BY window(time, '10 minutes'), bus",
		"AS SELECT window.end AS t, %s" + watermarked + "GROUP BY window(time, '1 minute', '20 seconds')",
		"OPTIONS (mode 'update') AS SELECT window.end AS t, route, %s" + watermarked +
			"GROUP BY window(time, '1 minute', '20 seconds'), route",
		"OPTIONS (mode 'update') AS SELECT date_trunc('DAY', time) AS t, bus, %s" + watermarked + "GROUP BY 1, 2",
		"AS SELECT session_window.end AS t, bus, %s" + watermarked + "GROUP BY session_window(time, '4 seconds'), bus",
		"OPTIONS (mode 'update') AS SELECT max(time) AS t, bus, %s FROM STREAM bus GROUP BY bus",
		"AS SELECT t, s.bus, n, p * seats AS p FROM (SELECT window.end AS t, bus, %s" + minutes + ") w JOIN seats s ON w.bus = s.bus",
	} {
		declare := func(name, aggregate string) string {
			return "CREATE STREAMING TABLE " + name + " " + fmt.Sprintf(query, "count(*) AS n, "+aggregate+" AS p") + ";"
		}
		s := newSite(t, 1, declare("edited", plainSum)+declare("always", doubleSum)).run(110)
		s.Catalog = s.newCatalog("n0", s.timeline)
		step := stepOf(s.edit(declare("edited", doubleSum)+declare("added", doubleSum), ""), "edited")
		if step.Effect != ddl.KeepsState || strings.Contains(step.Warning, "restart") {
			t.Errorf("%s: the plan says %+v", query, step)
		}
		edited := int((s.clock - siteStart) / 1_000_000)
		s.run(120)

		recent := func(table string) []string {
			where := fmt.Sprintf(" WHERE t > TIMESTAMP '%s' OR %t)", siteTime(edited-20), strings.Contains(query, "DAY"))
			return s.rows("(SELECT * FROM " + table + where)
		}
		sameRows(t, query, recent("edited"), recent("always"))
		sameRows(t, query+", added", s.rows("added"), s.rows("always"))
	}
}
