package engine_test

import (
	"bytes"
	"strings"
	"testing"

	"signalbox/engine"
	"signalbox/engine/alert"
	written "signalbox/engine/column/text"
)

// depot has three buses, of which b1 is full.
type depot struct {
	*testing.T
	e     *engine.Engine
	index uint64
}

func newDepot(t *testing.T) *depot {
	d := &depot{T: t, e: newEngine(t, engine.DefaultOptions(),
		`CREATE STREAMING TABLE latest OPTIONS (mode 'update', state_ttl '1 day') AS SELECT bus, max(time) AS time, count(*) AS n FROM STREAM bus GROUP BY bus`,
		`CREATE STREAMING TABLE total OPTIONS (mode 'update', state_ttl '1 day') AS SELECT sum(p) AS p FROM (SELECT bus, max_by(passengers, time) AS p FROM STREAM bus GROUP BY bus)`,
		`CREATE STREAMING TABLE ever OPTIONS (mode 'update') AS SELECT bus, count(*) AS n FROM STREAM bus GROUP BY bus`)}
	if err := d.e.SetRules([]alert.Rule{fullRule, {Group: "g", Name: "Silent", From: "bus", By: []string{"bus"}, AbsentFor: 300 * second}}); err != nil {
		t.Fatal(err)
	}
	d.send(0, "b1", "b2", "b3")
	return d
}

func (d *depot) send(at int64, buses ...string) string {
	at = (1_700_000_000 + at) * second
	var rows []busRow
	for _, b := range buses {
		rows = append(rows, busRow{t: at, bus: b, passengers: new(map[string]int64{"b1": 50, "b2": 7, "b3": 1}[b]), capacity: i64(50)})
	}
	d.index++
	return transitions(apply(d.T, d.e, busInput(d.index, at, rows...)))
}

func (d *depot) has(query, want string) {
	d.Helper()
	b, err := d.e.Query(query)
	if err != nil {
		d.Fatal(err)
	}
	var got []string
	for i := range b.Len {
		for _, c := range b.Cols {
			got = append(got, written.Of(c.Type, c.Datum(i)))
		}
	}
	if strings.Join(got, " ") != want {
		d.Errorf("%s: %q, want %s", query, got, want)
	}
}

func TestARetiredDeviceLeavesAndMayComeBack(t *testing.T) {
	d, b1 := newDepot(t), map[string]string{"BUS": "b1"}
	before, err := d.e.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	done, err := d.e.Retire("bus", b1, "sold")
	for _, want := range []string{"BusFull, Silent", "leave latest, total", "stay in ever"} {
		if err != nil || !strings.Contains(done, want) {
			t.Errorf("%q lacks %q: %v", done, want, err)
		}
	}
	if got := d.send(1); !strings.Contains(got, "b1}] firing->resolved") {
		t.Errorf("its alert: %q", got)
	}
	d.has("SELECT bus FROM latest ORDER BY bus", "b2 b3")
	d.has("SELECT p FROM total", "8")
	d.has("SELECT count(*) FROM ever", "3")
	d.send(3600, "b2")
	d.has("SELECT count(*) FROM alerts WHERE state = 'no-data'", "1") // b3
	d.send(3601, "b1")
	d.has("SELECT bus, n FROM latest ORDER BY bus", "b1 1 b2 2 b3 1")
	if got := d.send(90000, "b2"); !strings.Contains(got, "Silent [{bus b1}]") {
		t.Errorf("it is not watched again: %q", got)
	}
	d.has("SELECT bus FROM latest ORDER BY bus", "b1 b2") // the others age as before
	if _, err := d.e.Retire("bus", map[string]string{"bus": "b9"}, ""); err == nil {
		t.Error("a typo is not refused")
	}

	var saved bytes.Buffer
	if err := before.Write(&saved); err != nil {
		t.Fatal(err)
	}
	if d.e, err = engine.Restore(&saved, engine.DefaultOptions()); err != nil {
		t.Fatal(err)
	}
	if got := d.send(3600, "b2"); !strings.Contains(got, "Silent [{bus b1}]") {
		t.Errorf("a snapshot that was taken before has changed: %q", got)
	}
	d.has("SELECT count(*) FROM latest", "3")
}

func TestAForgottenDeviceIsNotMissed(t *testing.T) {
	d := newDepot(t)
	d.e.Forget("bus", map[string]string{"bus": "b2"})
	if got := d.send(3600); strings.Contains(got, "b2") || !strings.Contains(got, "b3") {
		t.Errorf("want only the silence of the others: %q", got)
	}
}

func TestAPartOfTheKeyRetiresAllThatHaveIt(t *testing.T) {
	d := &depot{T: t, e: newEngine(t, engine.DefaultOptions(),
		`CREATE STREAMING TABLE latest OPTIONS (mode 'update', state_ttl '1 day') AS SELECT capacity, bus, max(time) AS time FROM STREAM bus GROUP BY capacity, bus`)}
	if err := d.e.SetRules([]alert.Rule{{Group: "g", Name: "Silent", From: "bus", By: []string{"capacity", "bus"}, AbsentFor: 300 * second}}); err != nil {
		t.Fatal(err)
	}
	d.send(0, "b1", "b2")
	if _, err := d.e.Retire("bus", map[string]string{"capacity": "50"}, ""); err != nil {
		t.Fatal(err)
	}
	if got := d.send(3600, "b3"); got != "" {
		t.Errorf("they are missed: %s", got)
	}
	d.has("SELECT bus FROM latest", "b3")
}
