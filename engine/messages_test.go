package engine_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/ddl"
)

func engineAt(t *testing.T, level int, statements ...string) *engine.Engine {
	o := engine.DefaultOptions()
	o.Level = level
	o.MaxCost = 1 << 20
	return newEngine(t, o, statements...)
}

func ruleWithSummary(summary string) ddl.Change {
	return ddl.Change{Rules: []ddl.File{{Name: "rules.yaml", Text: "groups: [{name: g, rules: [{alert: A, from: bus, " +
		"by: [bus], expr: passengers > 0, annotations: {summary: '" + summary + "'}}]}]"}}}
}

func carrying(passengers int64) busRow {
	return busRow{t: someMinute + 10*second, bus: "b1", passengers: new(passengers)}
}

func TestARunawayTemplateStillAlerts(t *testing.T) {
	doubling := "{{ $a := $labels.bus }}" + strings.Repeat("{{ $a = print $a $a }}", 40) + "{{ $a }}"
	for level, want := range map[int]string{7: "b1b1b1", 8: alert.TemplateFailed + "the template exceeds a limit"} {
		e := engineAt(t, level)
		p, err := e.Plan(ruleWithSummary(doubling))
		if err == nil {
			err = p.Commit()
		}
		if err != nil {
			t.Fatal(err)
		}
		out := apply(t, e, busEntry(1, carrying(1)))
		if len(out.Alerts) != 1 || !strings.HasPrefix(out.Alerts[0].Annotations[0].Value, want) {
			t.Errorf("level %d: %.400s", level, fmt.Sprint(out.Alerts))
		}
	}
}

func TestMessageFeaturesNeedLevel8(t *testing.T) {
	table := func(text string) ddl.Change {
		return ddl.Change{SQL: []ddl.File{{Name: "p.sql", Text: "CREATE STREAMING TABLE x " + text}}}
	}
	for _, change := range []ddl.Change{
		ruleWithSummary("{{ toJson $labels.bus }}"),
		table("AS SELECT crc(bus, 'CRC-8') AS c FROM STREAM bus"),
		table("OPTIONS (ties 'last') AS " + newestRow),
		table("OPTIONS (mqtt_topic 'a/{bus...}') AS SELECT time, bus FROM STREAM bus"),
	} {
		_, before := engineAt(t, 7).Plan(change)
		if _, after := engineAt(t, 8).Plan(change); before == nil || after != nil {
			t.Errorf("%v: %v, then %v", change, before, after)
		}
	}
}

func TestTiesLast(t *testing.T) {
	const topTwo = "SELECT passengers, row_number() OVER (PARTITION BY bus ORDER BY time DESC) AS n " +
		"FROM STREAM bus QUALIFY n <= 2"
	e := engineAt(t, engine.Level, "CREATE STREAMING TABLE plain AS "+newestRow,
		"CREATE STREAMING TABLE newest OPTIONS (ties 'last') AS "+newestRow,
		"CREATE STREAMING TABLE two OPTIONS (ties 'last') AS "+topTwo,
		"CREATE STREAMING TABLE total OPTIONS (ties 'last') AS "+
			"SELECT sum(passengers) AS passengers FROM ("+newestRow+")")
	apply(t, e, busEntry(1, carrying(1), carrying(2)))
	e = throughSnapshot(t, e, engine.DefaultOptions())
	older := carrying(9)
	older.t--
	apply(t, e, busEntry(2, carrying(3), older))
	for table, want := range map[string]string{
		"plain": "1", "newest": "3", "total": "3", "two WHERE n = 1": "3", "two WHERE n = 2": "2",
	} {
		got := sortedAnswer(t, e, "SELECT passengers FROM "+table)
		if !slices.Equal(got, sortedAnswer(t, e, "SELECT "+want+"L AS passengers")) {
			t.Errorf("%s has %q, want %s", table, got, want)
		}
	}
	for _, text := range []string{"(ties 'latest') AS " + newestRow, "(ties 'last') AS SELECT * FROM STREAM bus"} {
		err := e.Execute("CREATE STREAMING TABLE x OPTIONS " + text)
		if err == nil || !strings.Contains(err.Error(), "ties is") {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestASuspendedTableNamesItsCostliestExpression(t *testing.T) {
	for _, level := range []int{7, 8} {
		e := engineAt(t, level,
			"CREATE STREAMING TABLE x AS SELECT upper(bus) AS b, "+
				"aggregate(sequence(1, passengers), 0L, (a, n) -> a + n) AS s FROM STREAM bus",
			"CREATE STREAMING TABLE y AS SELECT time FROM STREAM bus "+
				"WHERE length(repeat(bus, passengers * 100000)) > 0")
		apply(t, e, busEntry(1, carrying(2000)))
		got := e.Suspended()
		for i, want := range []string{"expression is aggregate(", "expression is repeat("} {
			if len(got) != 2 || strings.Contains(got[i].Why, want) != (level == 8) {
				t.Errorf("level %d: %+v", level, got)
			}
		}
	}
}
