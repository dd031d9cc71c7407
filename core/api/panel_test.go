package api

import (
	"encoding/json"
	"net/url"
	"strings"
	"testing"
	"time"

	"signalbox/core/web/series"
	"signalbox/engine/column"
)

func sawAndMill(t *testing.T) *plant {
	return newPlant(t, []machineReading{{1, "saw", "run", column.F64(1)}, {2, "saw", "stop", column.F64(3)},
		{1, "mill", "stop", column.F64(5)}, {3, "mill", "run", column.F64(9)}})
}

func TestTheLastStateIsReportedOrExtended(t *testing.T) {
	p := sawAndMill(t)
	const query = `SELECT id, CAST(state_duration(state = 'stop', time) AS BIGINT) DIV 3600, count(*), sum(n)
		FROM m GROUP BY id ORDER BY id`
	for _, c := range []struct{ params, want, notice string }{
		{plantRange(0, 6), `["mill",2,2,14.0],["saw",0,2,4.0]`, ""},
		{plantRange(0, 6) + "&describe=true", `["mill",2,2,14.0],["saw",0,2,4.0]`, openEndNotice},
		{plantRange(0, 6) + "&extend_last=true", `["mill",2,2,14.0],["saw",4,2,4.0]`, ""},
		{plantRange(4, 6) + "&extend_last=true", `["saw",2,0,null]`, ""},
		{plantRange(0, 2) + "&describe=true", `["mill",1,1,5.0],["saw",0,1,1.0]`, ""},
	} {
		if got, notice := p.get(query, c.params); got != c.want || notice != c.notice {
			t.Errorf("%s: %s with notice %q, want %s with %q", c.params, got, notice, c.want, c.notice)
		}
	}
}

func TestAParameterMayBeAQuery(t *testing.T) {
	p := sawAndMill(t)
	params := "&params=" + url.QueryEscape(`{"ids": {"query": "SELECT id FROM m WHERE n > :n", "params": {"n": 4}}}`)
	for query, want := range map[string]string{
		"SELECT count(*) FROM m WHERE array_contains(:ids, id)":                         "[2]",
		"SELECT min(id) FROM m WHERE NOT array_contains(:ids, id)":                      `["saw"]`,
		"SELECT count(*) FROM m WHERE n = 1 OR array_contains(:ids, id)":                "[3]",
		"SELECT count_if(array_contains(:ids, id)) FROM m":                              "[2]",
		"SELECT count(*) FROM m a JOIN m b ON a.n = b.n AND array_contains(:ids, b.id)": "[2]",
		"SELECT size(:ids)":    "[1]",
		"SELECT explode(:ids)": `["mill"]`,
	} {
		if got, _ := p.get(query, params+plantRange(0, 6)); got != want {
			t.Errorf("%s: %s, want %s", query, got, want)
		}
	}
}

func TestRowsOutsideTheRangeAreCounted(t *testing.T) {
	body, _ := sawAndMill(t).get("SELECT TIMESTAMP '2026-03-28' + id * INTERVAL 1 HOUR, 1 FROM range(9)",
		plantRange(0, 6)+"&format=chart")
	var c series.Chart
	if err := json.Unmarshal([]byte(body), &c); err != nil || c.RowsOutside != 3 {
		t.Errorf("%s: %v", body, err)
	}
}

func TestOnlyBarsOverLatestValuesIgnoreTheRange(t *testing.T) {
	p := sawAndMill(t)
	for query, want := range map[string]int{
		"SELECT at, n FROM latest":                               0,
		"SELECT to_timestamp(at, 'yyyy-MM-dd HH'), n FROM texts": 2,
	} {
		body, _ := p.get(query, plantRange(1, 2)+"&format=chart&type=bars")
		var c series.Chart
		if err := json.Unmarshal([]byte(body), &c); err != nil || c.RowsOutside != want {
			t.Errorf("%s: want %d rows outside the range: %s, %v", query, want, body, err)
		}
	}
}

func TestARangeSelectsLocalHoursAndWholeWindows(t *testing.T) {
	p := sawAndMill(t)
	for _, table := range []string{"hours", "windows"} {
		if got, _ := p.get("SELECT n FROM "+table, plantRange(1.5, 2)); got != "[2]" {
			t.Errorf("%s has %s in the range, want the two readings of one hour", table, got)
		}
	}
}

func TestARangeThatSelectsAllRowsIsReported(t *testing.T) {
	p := sawAndMill(t)
	for table, want := range map[string]bool{"latest": true, "texts": true, "hours": false} {
		body := p.request("SELECT sum(n) FROM "+table, plantRange(1, 2)+"&describe=true").Body.String()
		if got := strings.Contains(body, `"all_time":true`); got != want {
			t.Errorf("%s: %s", table, body)
		}
	}
}

func TestZoneAppliesToEveryTimeWithoutAnOffset(t *testing.T) {
	for text := range strings.SplitSeq("2025-12-01,2025-12-01 00:00,2025-12-01 00:00:00.000,2025-12-01T00:00,"+
		"2025-12-01T00:00:00,2025-12-01T08:00Z,2025-12-01T09:00:00+01:00", ",") {
		from, _, err := readBounds(url.Values{"from": {text}, "zone": {"America/Los_Angeles"}}, time.Now())
		if err != nil || !from.Equal(time.Date(2025, 12, 1, 8, 0, 0, 0, time.UTC)) {
			t.Errorf("%s: %v, %v", text, from, err)
		}
	}
}
