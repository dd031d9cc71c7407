package pgwire_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"signalbox/deploy/dev/suite"
	"signalbox/engine"
	"signalbox/engine/column/text"
)

// question makes a SELECT that means the same in Spark's SQL and in PostgreSQL's.
func question(r *rand.Rand) string {
	pick := func(of ...string) string { return of[r.IntN(len(of))] }
	condition := func() string {
		switch r.IntN(9) {
		case 0:
			return fmt.Sprintf("passengers %s %d", pick("<", ">", "=", "<>", "<=", ">="), r.IntN(80))
		case 1:
			return fmt.Sprintf("speed BETWEEN %d AND %d.5", r.IntN(40)-20, 20+r.IntN(50))
		case 2:
			return fmt.Sprintf("bus_id IN ('b0%d', 'b1%d', 'none')", r.IntN(10), r.IntN(7))
		case 3:
			return pick("route", "speed", "passengers") + pick(" IS NULL", " IS NOT NULL")
		case 4:
			return fmt.Sprintf("time >= '2026-01-%02dT%02d:00:00Z'", 1+r.IntN(28), r.IntN(24))
		case 5:
			return fmt.Sprintf("bus_id %s 'b%%%d'", pick("LIKE", "NOT LIKE"), r.IntN(10))
		case 6:
			return pick("late", "NOT late")
		case 7:
			return fmt.Sprintf("coalesce(passengers, 0) * 2 + capacity > %d", r.IntN(200))
		}
		return fmt.Sprintf("fare < %d.%02d", r.IntN(1000), r.IntN(100))
	}
	where := ""
	for i := range r.IntN(4) {
		where += map[bool]string{true: " WHERE ", false: pick(" AND ", " OR ")}[i == 0] + condition()
	}
	var items []string
	group, keys := "", 0
	if r.IntN(2) == 0 {
		keys = r.IntN(3)
		for i := range keys {
			items = append(items, []string{pick("bus_id", "late"), pick("route", "day", "capacity", "date_trunc('hour', time)", "upper(route)")}[i])
		}
		for range 1 + r.IntN(3) {
			items = append(items, pick("count(*)", "count(route)", "sum(passengers)", "min(speed)", "max(time)", "max(bus_id)", "sum(fare)", "count(DISTINCT route)", "avg(speed)", "min(fare)", "sum(capacity)", "count(*) FILTER (WHERE late)"))
		}
		if keys > 0 {
			group = " GROUP BY " + strings.Join(items[:keys], ", ")
		}
		if r.IntN(4) == 0 {
			group += fmt.Sprintf(" HAVING count(*) > %d", r.IntN(5))
		}
	} else {
		for range 1 + r.IntN(5) {
			items = append(items, pick("time", "bus_id", "route", "passengers", "capacity", "speed", "late", "fare", "day", "passengers + capacity", "fare * 2", "abs(speed)", "-passengers", "coalesce(route, '?')",
				"CASE WHEN speed > 30 THEN 'fast' WHEN speed IS NULL THEN 'none' ELSE 'slow' END", "round(fare, 1)", "concat_ws('-', bus_id, route)", "speed > 10", "time + INTERVAL '90' MINUTE", "length(bus_id)", "nullif(capacity, 61)", "passengers % 7"))
		}
	}
	var order []string
	for i := range items {
		order = append(order, fmt.Sprint(i+1, pick(" ASC NULLS FIRST", " DESC NULLS LAST", " ASC NULLS LAST")))
	}
	for i := range items {
		items[i] += fmt.Sprint(" AS c", i)
	}
	limit := ""
	if r.IntN(2) == 0 {
		limit = fmt.Sprintf(" LIMIT %d", r.IntN(40))
	}
	return "SELECT " + pick("", "", "DISTINCT ") + strings.Join(items, ", ") + " FROM trips" + where + group + " ORDER BY " + strings.Join(order, ", ") + limit
}

// difference is the first row that is not the same. Sums of floats may differ in their last digits: that depends on the order of the rows.
func difference(got, want []string) string {
	if len(got) != len(want) {
		return fmt.Sprintf("%d rows, want %d", len(got), len(want))
	}
	for i := range got {
		a, b := strings.Split(got[i], "|"), strings.Split(want[i], "|")
		for j := range a {
			x, err := strconv.ParseFloat(a[j], 64)
			y, err2 := strconv.ParseFloat(b[j], 64)
			if a[j] != b[j] && (err != nil || err2 != nil || math.Abs(x-y) > 1e-12*max(1, math.Abs(x))) {
				return fmt.Sprintf("row %d: %s\nwant   %s", i+1, got[i], want[i])
			}
		}
	}
	return ""
}

// TestRandom asks the same on this port and as /v1/query does.
func TestRandom(t *testing.T) {
	suite.Slow(t)
	n := start(t, true, nil)
	c := must(t, n, "")
	seed := uint64(time.Now().UnixNano())
	r := rand.New(rand.NewPCG(seed, 1))
	rows := 0
	for range 1000 {
		q := question(r)
		a, err := n.queries.Ask(t.Context(), engine.Dialect{}, q)
		if err != nil {
			t.Fatalf("seed %d: %s\n%v", seed, q, err)
		}
		want := make([]string, a.Rows.Len)
		for i := range want {
			for j, v := range a.Rows.Row(i) {
				want[i] += "|"
				if !v.Null {
					want[i] += string(text.AppendPostgres(nil, a.Rows.Schema.Fields[j].Type, v, time.UTC))
				}
			}
		}
		a.Close()
		got := answer(t, c, q)
		if d := difference(got, want); d != "" {
			t.Fatalf("seed %d: %s\n%s", seed, q, d)
		}
		rows += len(got)
	}
	if rows < 5000 {
		t.Error("only", rows, "rows in all")
	}
}
