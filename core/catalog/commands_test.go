package catalog

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/core/fsm"
	"signalbox/engine"
	"signalbox/internal/condition"
	"signalbox/internal/feature"
	"signalbox/sinks"
	"signalbox/sinks/commands"
)

func TestALocalDayIsCurrentUntilItsEndInWinter(t *testing.T) {
	c, cat := newCluster(t)
	cat.Level = c.Level
	cat.Sinks = []sinks.Sink{broker{}}
	if _, err := cat.submit(t.Context(), fsm.RaiseItem(engine.Level)); err != nil {
		t.Fatal(err)
	}
	for zone, hours := range map[string]time.Duration{"America/New_York": 29, "Europe/Berlin": 23, "Australia/Sydney": 14} {
		name := fmt.Sprint("daily", int(hours))
		table := fmt.Sprintf(`CREATE STREAMING TABLE %s OPTIONS (mode 'update', mqtt_topic 'a', mqtt_max_age '1 minute') AS
			SELECT to_date(from_utc_timestamp(time, '%s')) AS day, count(*) AS n FROM STREAM bus GROUP BY 1`, name, zone)
		if _, err := cat.Apply(t.Context(), Request{Files: []File{Text("a.sql", bus), Text("b.sql", table)}}); err != nil {
			t.Fatal(err)
		}
		tables := cat.State.Tables()
		got := tables[slices.IndexFunc(tables, func(t engine.TableInfo) bool { return t.Name == name })]
		if got.Dating.Period != hours*time.Hour {
			t.Errorf("%s: a day ends %s after its date", zone, got.Dating.Period)
		}
	}
}

func TestAPayloadIsConstantOnlyIfItIsALiteral(t *testing.T) {
	const onChange = " QUALIFY passengers <> lag(passengers) OVER (PARTITION BY bus ORDER BY time)"
	for query, want := range map[string]bool{
		"'ON' AS command FROM STREAM bus WHERE passengers > 5":       true,
		"600 AS command FROM STREAM bus" + onChange:                  true,
		"passengers AS command FROM STREAM bus":                      false,
		"if(passengers > 5, 'ON', 'OFF') AS command FROM STREAM bus": false,
	} {
		cluster, cat := newCluster(t)
		cat.Level = cluster.Level
		cat.Sinks = []sinks.Sink{broker{}}
		if _, err := cat.submit(t.Context(), fsm.RaiseItem(engine.Level)); err != nil {
			t.Fatal(err)
		}

		script := bus + "CREATE STREAMING TABLE a OPTIONS (mqtt_topic 'to/{bus}', payload 'command') AS SELECT time, bus, " + query
		if _, err := cat.Apply(t.Context(), Request{Files: []File{Text("a.sql", script)}}); err != nil {
			t.Fatal(err)
		}
		if tables := cat.State.Tables(); tables[len(tables)-1].ConstantPayload != want {
			t.Errorf("%s: want %v", query, want)
		}
	}
}

func TestTablesShareTheOrderOfATopicOnlyIfTheyWaitAlike(t *testing.T) {
	delayed := func(delay string) string { return " FROM STREAM bus WATERMARK time DELAY OF INTERVAL " + delay + " " }
	const (
		each     = "SELECT time, bus, 'ON' AS command"
		over     = " OVER (PARTITION BY bus ORDER BY time)"
		onChange = "QUALIFY passengers <> lag(passengers)" + over
		byMinute = "GROUP BY bus, window(time, '1 minute')"
		byTrip   = "GROUP BY bus, session_window(time, '1 minute')"
		prompt   = each + " FROM STREAM bus"
	)
	dated := func(time, groups string) string {
		return "SELECT " + time + " AS time, bus, 'ON' AS command" + delayed("5 SECONDS") + groups
	}
	waiting := each + delayed("5 SECONDS") + onChange
	lookingAhead := each + " FROM STREAM bus QUALIFY passengers <> lead(passengers)" + over
	for _, c := range []struct {
		name, a, b string
		shared     bool
	}{
		{"filters", prompt + " WHERE passengers > 5", prompt + " WHERE passengers < 2", true},
		{"lag without a watermark", prompt, prompt + " " + onChange, true},
		{"a watermark that nothing waits for", prompt, each + delayed("5 SECONDS"), true},
		{"equal delays", waiting + " AND passengers > 5", waiting + " AND passengers < 2", true},
		{"equal windows", dated("window.end", byMinute+" HAVING count(*) > 5"), dated("window.end", byMinute), true},
		{"ends of sessions", dated("session_window.end", byTrip), dated("session_window.end", byTrip), true},
		{"one waiting input", each + " FROM STREAM ahead", each + " FROM STREAM ahead WHERE bus <> 'b1'", true},

		{"a delay", prompt, waiting, false},
		{"a delay beside a value", "SELECT time, bus, passengers AS command FROM STREAM bus", waiting, false},
		{"retained", "SELECT time, bus, passengers AS command FROM STREAM bus", waiting, false},
		{"different delays", waiting, each + delayed("1 MINUTE") + onChange, false},
		{"lead", prompt, lookingAhead, false},
		{"two leads", lookingAhead, lookingAhead, false},
		{"a waiting input", prompt, each + " FROM STREAM ahead", false},
		{"a window", prompt, dated("window.end", byMinute), false},
		{"the start of a session", prompt, dated("session_window.start", byTrip), false},
		{"starts of sessions", dated("session_window.start", byTrip), dated("session_window.start", byTrip), false},
		{"the first reading of a session", prompt, dated("min(time)", byTrip), false},
	} {
		t.Run(c.name, func(t *testing.T) {
			cluster, cat := newCluster(t)
			cat.Level = cluster.Level
			cat.Sinks = []sinks.Sink{broker{}}
			if _, err := cat.submit(t.Context(), fsm.RaiseItem(engine.Level)); err != nil {
				t.Fatal(err)
			}

			options := fmt.Sprintf("mqtt_topic 'to/{bus}', payload 'command', mqtt_retain '%t'", c.name == "retained")
			apply := func(declaration string) (warning string, err error) {
				table := "CREATE STREAMING TABLE %s OPTIONS (" + options + declaration + ") AS %s;\n"
				script := bus + "CREATE STREAMING TABLE ahead AS " + lookingAhead + ";\n" +
					fmt.Sprintf(table, "a", c.a) + fmt.Sprintf(table, "b", c.b)
				applied, err := cat.Apply(t.Context(), Request{Files: []File{Text("a.sql", script)}})
				if err != nil {
					return "", err
				}
				return applied.Steps[len(applied.Steps)-1].Warning, nil
			}

			if _, err := apply(""); (err == nil) != c.shared || (err != nil && !strings.Contains(err.Error(), "controls 'pump'")) {
				t.Errorf("without controls: %v", err)
			}
			if warning, err := apply(", controls 'fan'"); err != nil || strings.Contains(warning, "share a topic") {
				t.Fatalf("with controls: %q, %v", warning, err)
			}

			tables := cat.State.Tables()
			a, b := tables[len(tables)-2].Dating, tables[len(tables)-1].Dating
			if shared := a == b && a.Column != ""; shared != c.shared || a.Controls != "fan" {
				t.Errorf("%+v and %+v", a, b)
			}
		})
	}
}

func TestAPairWhoseTimesDifferCannotControlOneThing(t *testing.T) {
	const script = bus + `
		CREATE STREAMING TABLE off OPTIONS (mqtt_topic 'to/{bus}', payload 'p'%s) AS SELECT time, bus, 'OFF' AS p FROM STREAM bus;
		CREATE STREAMING TABLE speed OPTIONS (mqtt_topic 'to/{bus}', payload 'p'%s) AS SELECT %s, bus, max(passengers) AS p
		FROM STREAM bus WATERMARK time DELAY OF INTERVAL 5 SECONDS GROUP BY bus, window(time, '1 minute')`
	const pump, fan = ", controls 'pump'", ", controls 'fan'"
	for _, c := range []struct{ off, speed, time, refusal string }{
		{"", "", "window.start AS time", "give both the option controls"},
		{pump, pump, "window.start AS time", "cannot be compared"},
		{pump, pump, "window.end AS until", "cannot be compared"},
		{pump, pump, "window.end AS time", ""},
		{pump, fan, "window.start AS start", ""},
	} {
		cluster, cat := newCluster(t)
		cat.Level = cluster.Level
		cat.Sinks = []sinks.Sink{broker{}}
		if _, err := cat.submit(t.Context(), fsm.RaiseItem(engine.Level)); err != nil {
			t.Fatal(err)
		}

		_, err := cat.Apply(t.Context(), Request{Files: []File{Text("a.sql", fmt.Sprintf(script, c.off, c.speed, c.time))}})
		if (err == nil) != (c.refusal == "") || !strings.Contains(fmt.Sprint(err), c.refusal) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestAStoredPairWithoutControlsOnlyGetsAWarning(t *testing.T) {
	const script = bus + `
		CREATE STREAMING TABLE a OPTIONS (mqtt_topic 'to/{bus}', payload 'p') AS SELECT time, bus, passengers AS p FROM STREAM bus;
		CREATE STREAMING TABLE b OPTIONS (mqtt_topic 'to/{bus}', payload 'p') AS SELECT time, bus, %d AS p FROM STREAM bus
		QUALIFY passengers <> lead(passengers) OVER (PARTITION BY bus ORDER BY time)`
	cluster, cat := newCluster(t)
	cat.Level = cluster.Level
	cat.Sinks = []sinks.Sink{broker{}}

	for _, level := range []int{feature.ControlledThings.Level() - 1, engine.Level} {
		if _, err := cat.submit(t.Context(), fsm.RaiseItem(level)); err != nil {
			t.Fatal(err)
		}
		applied, err := cat.Apply(t.Context(), Request{Files: []File{Text("a.sql", fmt.Sprintf(script, level))}})
		if err != nil || !strings.Contains(fmt.Sprint(applied.Steps), "give both the option controls") {
			t.Fatalf("level %d: %+v, %v", level, applied, err)
		}
	}
}

func TestAnUnsentValueIsAdviceAndAnUnsentCommandNotifies(t *testing.T) {
	const (
		totals = "SELECT bus, sum(passengers) AS p FROM STREAM bus GROUP BY bus"
		rows   = "SELECT time, bus, passengers AS p FROM STREAM bus"
		latest = rows + " QUALIFY row_number() OVER (PARTITION BY bus ORDER BY time DESC) = 1"
	)
	for _, c := range []struct {
		options, query string
		sent           uint64
		code           condition.Code
		cause          string
	}{
		{"", totals, 1, condition.SinkAdvice, "a job"},
		{"", latest, 1, condition.SinkAdvice, "a job"},
		{"", rows, 1, condition.CommandUnsent, "a job"},
		{", mqtt_retain 'true'", rows, 0, condition.CommandUnsent, "The broker has lost"},
	} {
		cluster, cat := newCluster(t)
		cat.Level = cluster.Level
		cat.Sinks = []sinks.Sink{broker{}}
		if _, err := cat.submit(t.Context(), fsm.RaiseItem(engine.Level)); err != nil {
			t.Fatal(err)
		}
		table := fmt.Sprintf("CREATE STREAMING TABLE t OPTIONS (mqtt_topic 'to/{bus}', payload 'p'%s) AS %s", c.options, c.query)
		if _, err := cat.Apply(t.Context(), Request{Files: []File{Text("a.sql", bus+table)}}); err != nil {
			t.Fatal(err)
		}

		unsent := []commands.Unsent{{Topic: "to/b1", Table: "t", Template: "to/{bus}", Sent: c.sent}}
		if _, err := cat.submit(t.Context(), fsm.UnsentItem(fsm.UnsentChange{Added: unsent})); err != nil {
			t.Fatal(err)
		}
		got := cluster.UnsentConditions()
		if len(got) != 1 || got[0].Code != c.code {
			t.Fatalf("%s: %v, want %s", table, got, c.code)
		}
		for _, want := range []string{"on to/b1", "sinks sync mqtt --table t", c.cause} {
			if !strings.Contains(got[0].Message, want) {
				t.Errorf("%s: %q lacks %q", table, got[0].Message, want)
			}
		}
	}
}
