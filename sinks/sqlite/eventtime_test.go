package sqlite

import (
	"fmt"
	"testing"

	"signalbox/engine"
	"signalbox/sinks"
)

func TestRowsAgeByATimeThatIsNoKey(t *testing.T) {
	const (
		hours    = watermarked + "GROUP BY window(time, '1 hour'), dev"
		sessions = watermarked + "GROUP BY session_window(time, '1 minute'), dev"
		ranked   = "SELECT * FROM STREAM hourly QUALIFY row_number() OVER (PARTITION BY %s ORDER BY v) <= 2"
		hourly   = "CREATE STREAMING TABLE hourly AS SELECT window.start AS start, dev, sum(kwh) AS v" + hours
		never    = "{ 0s}"
	)
	for _, c := range []struct{ query, edited, want string }{
		{"SELECT max(time) AS t, dev" + hours, "", "{t 1h0m0s}"},
		{"SELECT max_by(time, kwh) AS t" + watermarked + "GROUP BY trunc(time, 'MONTH')", "", "{t 744h0m0s}"},
		{"SELECT min(time) AS s, max(time) AS e" + sessions, "", "{e 0s}"},
		{"SELECT max(time) AS e, min(time) AS s" + sessions, "", "{e 0s}"},
		{"SELECT min(time) AS s" + sessions, "SELECT max(time) AS e, min(time) AS t" + sessions, "{t 0s}"},
		{fmt.Sprintf(ranked, "start"), "", "{start 1h0m0s}"},
		{fmt.Sprintf(ranked, "dev"), "", never},
		{"SELECT dev, max(start) AS t FROM STREAM hourly GROUP BY dev", "", never},
		{"SELECT dev, max(time) AS t FROM STREAM m GROUP BY dev, hour(time)", "", never},
	} {
		t.Run(c.query, func(t *testing.T) {
			n := newNode(t, engine.Level, hourly+"; CREATE STREAMING TABLE q AS "+c.query)
			if c.edited != "" {
				n.must(n.eng.Execute("CREATE STREAMING TABLE q AS " + c.edited))
			}
			got := "no table"
			for _, def := range sinks.Tables(n.eng.Tables()) {
				if def.Name == "q" && !def.FixedTime {
					got = fmt.Sprint(def.EventTime)
				}
			}
			if got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
}
