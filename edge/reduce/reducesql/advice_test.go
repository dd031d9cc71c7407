package reducesql

import (
	"fmt"
	"strings"
	"testing"

	"signalbox/edge/wire"
	"signalbox/engine/ddl"
)

func mustCompile(t *testing.T, late, query string) *Program {
	t.Helper()
	p, err := Compile(wire.Reduce{SQL: can + "CREATE STREAMING TABLE t AS SELECT " + query, Late: late})
	if err != nil {
		t.Fatal(query, err)
	}
	return p
}

func TestAdvice(t *testing.T) {
	const windows = "window.start AS time, id" + from + "GROUP BY window(time, '1 minute'), id"
	sessions := strings.ReplaceAll(windows, "window", "session_window")
	for _, c := range []struct{ late, query, want string }{
		{"", windows, "drops late samples"},
		{"", "time FROM STREAM can", "[]"},
		{LateDrop, windows + " HAVING count(*) > 1", "[]"},
		{LateKeep, windows + " HAVING count(*) > 1", "each partial row"},
		{LateKeep, sessions, "session_window.end"},
		{LateKeep, strings.Replace(sessions, "start", "end", 1), "[]"},
	} {
		if got := fmt.Sprint(mustCompile(t, c.late, c.query).Advice(&ddl.Catalog{})); !strings.Contains(got, c.want) {
			t.Errorf("%s: %s, want %s", c.query, got, c.want)
		}
	}
	if _, err := Compile(wire.Reduce{Late: "kep"}); err == nil {
		t.Error("a typo in late is accepted")
	}
}

func TestANewLocalTimeAheadOfUTCIsRefused(t *testing.T) {
	const local = "from_utc_timestamp(time, 'ZONE')"
	const day = "date_trunc('DAY', " + local + ")"
	for query, isLocal := range map[string]bool{
		day + " AS time" + from + "GROUP BY 1":                                                       false,
		day + " + INTERVAL 1 DAY AS time" + from + "GROUP BY " + day:                                 true,
		"date_trunc('MINUTE', " + local + ") AS time" + from + "GROUP BY 1":                          true,
		"from_utc_timestamp(window.start, 'ZONE') AS time" + from + "GROUP BY window(time, '1 day')": false,
		"from_utc_timestamp(window.end, 'ZONE') AS time" + from + "GROUP BY window(time, '1 day')":   true,
		local + " AS time" + from: true,
		"to_utc_timestamp(" + day + ", 'ZONE') AS time, " + day + " AS day" + from + "GROUP BY " + day: false,
	} {
		for zone, ahead := range map[string]bool{"Asia/Tokyo": true, "Europe/London": true, "America/Lima": false} {
			query := strings.ReplaceAll(query, "ZONE", zone)
			p := mustCompile(t, "", query)
			if err := p.NewLocalTime(nil); (err != nil) != (isLocal && ahead) {
				t.Errorf("%s: %v", query, err)
			}
			edited := mustCompile(t, "", strings.Replace(query, " FROM", ", 1 AS x FROM", 1))
			if err := edited.NewLocalTime(p); err != nil {
				t.Errorf("another column beside %s: %v", query, err)
			}
		}
	}
}
