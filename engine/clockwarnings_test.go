package engine_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
)

const lateWarning = "late readings are compared with now()"

// fridgeRun sends an open door at second 0 and light levels from then on. The fridge's limit is valid from second 5.
func fridgeRun(t *testing.T, from, condition string) (warning string, fired bool) {
	t.Helper()
	const start = 1_700_000_000_000_000
	e := scripted(t, engine.DefaultOptions(), `CREATE STREAM fridge (time TIMESTAMP, id STRING, door STRING, light INT);
		CREATE TABLE limits (fridge STRING, valid_from TIMESTAMP)`)
	limits := column.NewBatch(e.Schema("limits"), 1)
	limits.AppendRow(column.Str("f1"), column.I64(start+5e6))
	loadTable(t, e, "limits", limits)
	rule := fmt.Sprintf("groups: [{name: g, rules: [{alert: A, by: [id], from: %q, expr: %q}]}]", from, condition)
	p, err := e.Plan(ddl.Change{Rules: []ddl.File{{Text: rule}}})
	if err != nil {
		t.Fatal(err)
	}
	p.WarnOfClockTraps()
	if err := p.Commit(); err != nil {
		t.Fatal(err)
	}
	for s := range int64(20) {
		now, rows := start+s*1e6, column.NewBatch(e.Schema("fridge"), 1)
		rows.AppendRow(column.I64(now), column.Str("f1"), column.Datum{S: "open", Null: s > 0}, column.I64(s))
		in := engine.Input{Index: uint64(s + 2), Time: now, Batches: []engine.StreamBatch{{Stream: "fridge", Rows: rows}}}
		out, err := e.Apply(&in)
		if err != nil {
			t.Fatal(err)
		}
		for _, x := range out.Alerts {
			fired = fired || x.To == alert.Firing
		}
	}
	warning, _, _ = strings.Cut(p.Step(ddl.KindAlert, "g/A").Warning, lateWarning)
	return warning, fired
}

func TestARuleWithNowFiresOrGetsAWarning(t *testing.T) {
	const long = "now() - time > INTERVAL 10 SECONDS"
	const valid = "(SELECT fridge FROM limits WHERE valid_from < now())"
	for _, c := range []struct {
		from, condition string
		trap            bool
	}{
		{"fridge", "door = 'open' AND " + long, false},
		{"fridge", "door IS NOT NULL AND " + long, true},
		{"fridge", "CASE WHEN door = 'open' THEN " + long + " ELSE false END", false},
		{"fridge", "if(door IS NULL, NULL, " + long + ")", false},
		{"fridge", "now() - time > length(door) * INTERVAL 2 SECONDS", false},
		{"(SELECT * FROM fridge WHERE door IS NOT NULL) f", "door = 'open' AND " + long, false},
		{"fridge JOIN " + valid + " l ON l.fridge = id", "light > 0", false},
		{"fridge JOIN limits l ON l.fridge = id AND time > l.valid_from", "light > 0", false},
		{"fridge JOIN limits l ON l.fridge = id AND now() > l.valid_from", "light > 0", false},
	} {
		warning, fired := fridgeRun(t, c.from, c.condition)
		if fired == c.trap || (warning != "") != c.trap {
			t.Errorf("%v: fired %v, warning %q", c, fired, warning)
		}
		if advice := regexp.MustCompile(`CASE .* END`).FindString(warning); advice != "" {
			if warning, fired := fridgeRun(t, c.from, advice); !fired || warning != "" {
				t.Errorf("%s: fired %v, warning %q", advice, fired, warning)
			}
		}
	}
}

func TestLateEpisodesAreRightOrGetAWarning(t *testing.T) {
	const start = 1_700_000_000_000_000
	for keys, trap := range map[string]bool{
		`from: doors, expr: "open AND now() - time > INTERVAL 30 SECONDS"`:                                true,
		`from: latest, expr: "open AND now() - time > INTERVAL 30 SECONDS"`:                               true,
		`from: latest, expr: "open AND now() - time > INTERVAL 20 SECONDS", for: 10s`:                     true,
		`from: "(SELECT * FROM latest WHERE open)", expr: "now() - time > INTERVAL 20 SECONDS", for: 10s`: true,

		`from: doors, expr: open, for: 30s`:  false,
		`from: latest, expr: open, for: 30s`: false,
	} {
		e := scripted(t, engine.DefaultOptions(), `CREATE STREAM doors (time TIMESTAMP, id STRING, open BOOLEAN);
			CREATE STREAMING TABLE latest AS
			SELECT id, max(time) AS time, max_by(open, time) AS open FROM STREAM doors GROUP BY id`)
		rule := "groups: [{name: g, rules: [{alert: A, by: [id], " + keys + "}]}]"
		p, err := e.Plan(ddl.Change{Rules: []ddl.File{{Text: rule}}})
		if err != nil {
			t.Fatal(err)
		}
		p.WarnOfClockTraps()
		if err := p.Commit(); err != nil {
			t.Fatal(err)
		}
		for i, s := range []int64{0, 20, 600, 645, 1200, 1220} { // only the second opening is too long
			rows := column.NewBatch(e.Schema("doors"), 1)
			rows.AppendRow(column.I64(start+s*1e6), column.Str("f1"), column.Bool(i%2 == 0))
			apply(t, e, &engine.Input{Index: uint64(i + 1), Time: start + int64(2400+i)*1e6,
				Batches: []engine.StreamBatch{{Stream: "doors", Rows: rows}}})
		}

		var episodes []int64
		for _, x := range apply(t, e, &engine.Input{Index: 7, Time: start + 2420*1e6}).Alerts { // the upload has ended
			if x.Historical && x.To == alert.Firing {
				episodes = append(episodes, (x.Episode-start)/1e6)
			}
		}
		warning := p.Step(ddl.KindAlert, "g/A").Warning
		if slices.Equal(episodes, []int64{600}) == trap || strings.Contains(warning, lateWarning) != trap {
			t.Errorf("%s: episodes from %v, warning %q", keys, episodes, warning)
		}
	}
}

func TestASilenceRuleGetsNoWarningAboutLateReadings(t *testing.T) {
	for condition, warned := range map[string]bool{
		"now() - time > INTERVAL 5 MINUTES":                                   false,
		"coalesce(speed > 2, true) AND now() - time > INTERVAL 5 MINUTES":     false,
		"coalesce(speed > 2, false) AND now() - time > INTERVAL 5 MINUTES":    true,
		"NOT coalesce(speed > 2, true) AND now() - time > INTERVAL 5 MINUTES": true,
		"CASE WHEN speed > 2 THEN now() - time > INTERVAL 5 MINUTES END":      true,
	} {
		e := scripted(t, engine.DefaultOptions(), `CREATE STREAM bus (time TIMESTAMP, id STRING, speed DOUBLE);
			CREATE STREAMING TABLE latest AS
			SELECT id, max(time) AS time, max_by(speed, time) AS speed FROM STREAM bus GROUP BY id`)
		rule := fmt.Sprintf("groups: [{name: g, rules: [{alert: A, by: [id], from: latest, for: 2m, expr: %q}]}]",
			condition)
		p, err := e.Plan(ddl.Change{Rules: []ddl.File{{Text: rule}}})
		if err != nil {
			t.Fatal(err)
		}
		p.WarnOfClockTraps()
		if warning := p.Step(ddl.KindAlert, "g/A").Warning; strings.Contains(warning, lateWarning) != warned {
			t.Errorf("%s: warning %q", condition, warning)
		}
	}
}
