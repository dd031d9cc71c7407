package engine_test

import (
	"slices"
	"strings"
	"testing"

	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
)

// limitRow is a row of the table limits. A negative top is NULL.
type limitRow struct {
	bus, zone string
	top       int64
}

// joinRig runs one rule over the stream bus and the table limits, on virtual time.
type joinRig struct {
	*testing.T
	e     *engine.Engine
	index uint64
	now   int64
}

func newJoinRig(t *testing.T, level int, rule string, rows ...limitRow) *joinRig {
	opt := engine.DefaultOptions()
	opt.Level = level
	g := &joinRig{T: t, now: 1_700_000_000 * second}
	g.e = newEngine(t, opt, `CREATE TABLE limits (bus STRING, zone STRING, top BIGINT)`)

	text := "groups: [{name: g, rules: [{alert: A, " + rule + "}]}]"
	p, err := g.e.Plan(ddl.Change{Rules: []ddl.File{{Name: "r.yaml", Text: text}}})
	if err == nil {
		err = p.Commit()
	}
	if err != nil {
		t.Fatal(err)
	}
	g.load(rows...)
	return g
}

// load replaces the table, and returns the transitions of the next entry.
func (g *joinRig) load(rows ...limitRow) []alert.Transition {
	g.Helper()
	b := column.NewBatch(g.e.Schema("limits"), len(rows))
	for _, r := range rows {
		top := column.I64(r.top)
		if r.top < 0 {
			top = column.NullDatum
		}
		b.AppendRow(column.Str(r.bus), column.Str(r.zone), top)
	}
	if err := g.e.LoadTable("limits", g.index+1, b); err != nil {
		g.Fatal(err)
	}
	return g.after(1)
}

// after applies an entry so many seconds later, with current readings. They come from the agent depot.
func (g *joinRig) after(seconds int64, rows ...busRow) []alert.Transition {
	g.Helper()
	g.index++
	g.now += seconds * second
	in := &engine.Input{Index: g.index, Time: g.now, Clock: g.now}
	in.Certified = []engine.Certified{{Stream: "bus", LowWater: g.now, AgentsExpected: 1, AgentsComplete: 1}}
	if len(rows) > 0 {
		for i := range rows {
			rows[i].t = g.now
		}
		origin := engine.Origin{Agent: "depot", Epoch: 1, Seq: g.index}
		in.Batches = []engine.StreamBatch{{Stream: "bus", Rows: busBatch(rows), Origin: origin}}
	}
	return slices.Clone(apply(g.T, g.e, in).Alerts)
}

func carries(bus string, passengers int64) busRow { return busRow{bus: bus, passengers: &passengers} }

// expect compares transitions with a list such as "a firing, b resolved".
func (g *joinRig) expect(got []alert.Transition, want string) {
	g.Helper()
	var list []string
	for _, tr := range got {
		list = append(list, tr.Labels[0].Value+" "+string(tr.To))
	}
	if text := strings.Join(list, ", "); text != want {
		g.Fatalf("entry %d: got %q, want %q", g.index, text, want)
	}
}

const (
	joinsLimits = "from: bus JOIN limits USING (bus), by: [bus]"
	overLimit   = joinsLimits + ", expr: passengers > top"
)

func TestJoinedRowsOfOneReadingAreJudgedTogether(t *testing.T) {
	zones := []limitRow{{"a", "town", 50}, {"a", "school", 30}, {"a", "bridge", 40}}
	for range 2 {
		slices.Reverse(zones)
		rule := overLimit + ", for: 3s, resolve: passengers < top - 10, annotations: {zone: '{{ $labels.zone }}'}"
		g := newJoinRig(t, engine.Level, rule, zones...)
		g.expect(g.after(1, carries("a", 45)), "a pending")
		fired := g.after(3, carries("a", 45))
		g.expect(fired, "a firing")
		if tr := fired[0]; tr.Limit != "30" || tr.Annotations[0].Value != "school" {
			t.Errorf("the limit is %s, of %v", tr.Limit, tr.Annotations)
		}

		g.expect(g.after(1, carries("a", 25)), "")
		g.expect(g.after(1, carries("a", 15)), "a resolved")
		g.expect(g.after(1, carries("a", 45), carries("a", 15)), "a pending, a inactive")
	}
}
