package backfilltest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/core/catalog"
	"signalbox/core/fsm"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/internal/feature"
)

// This file feeds the readings of a seed to a site, and disturbs it in several ways.

const (
	pipelineSteps = 16
	stepLength    = 10 * time.Second
	// pipelineAgents send the keys of their own devices. The last one goes offline in an outage.
	pipelineAgents = 2
)

// pipelineStart is 80 seconds before midnight in Helsinki.
var pipelineStart = time.Date(2023, time.November, 15, 21, 58, 40, 0, time.UTC)

// agentKeys has the devices of each agent. The empty key stands for NULL.
var agentKeys = [pipelineAgents][]string{{"k0", "k1", ""}, {"k2", "k3"}}

// step is what each agent sends for one stepLength.
type step [pipelineAgents][]*column.Batch

func readingsOf(stream string) *column.Batch {
	return column.NewBatch(&column.Schema{Name: stream, Time: 0, Fields: []column.Field{
		{Name: "time", Type: column.Of(column.TimestampNS)},
		{Name: "k", Type: column.Of(column.String)},
		{Name: "v", Type: column.Of(column.BigInt)},
	}}, 0)
}

// drawReadings returns the readings of some devices in the step that begins at a time. They are out of order, and in
// whole seconds so that many lie exactly on a watermark or the edge of a window.
func drawReadings(rng *rand.Rand, stream string, keys []string, start time.Time) *column.Batch {
	rows := readingsOf(stream)
	for _, key := range keys {
		k := column.Datum{Null: true}
		if key != "" {
			k = column.Str(key)
		}

		seconds := []int{0, 3, 5, 9}
		for _, i := range rng.Perm(len(seconds))[:pick(rng, 0, 0, 0, 1, 1, 2)] {
			at := start.Add(time.Duration(seconds[i]) * time.Second)
			rows.AppendRow(column.I64(at.UnixNano()), k, column.I64(rng.Int64N(10)))
		}
	}
	return rows
}

func drawSteps(rng *rand.Rand) []step {
	steps := make([]step, pipelineSteps)
	for i := range steps {
		for agent, keys := range agentKeys {
			start := pipelineStart.Add(time.Duration(i) * stepLength)
			steps[i][agent] = []*column.Batch{drawReadings(rng, "a", keys, start), drawReadings(rng, "b", keys, start)}
		}
	}
	return steps
}

// trial is one run of a pipeline.
type trial struct {
	*site
	*pipeline
	next int // the first step that has not been sent

	editedAt uint64 // the log entry of an edit, after which a table may number its revisions from 1 again; 0 = none
}

func newTrial(t *testing.T, p *pipeline) *trial {
	options := func(o *engine.Options) {
		o.DefaultLateness = (24 * time.Hour).Microseconds() // as in a node
		if slices.ContainsFunc(p.tables, func(r *relation) bool { return r.inMemory }) {
			o.ResultRows = engine.DefaultResultRows
		}
	}
	x := &trial{site: newEmptySite(t, p.level, p.seed, options), pipeline: p}
	x.clock = pipelineStart.Add(-time.Minute).UnixMicro()
	x.elect()
	x.apply("", catalog.Text("sources.sql", sourcesAt(p.level)), catalog.Text("places.csv", placeRows))
	for agent := range pipelineAgents {
		x.add(fsm.GrantItem(&wire.Hello{Protocol: wire.Protocol, Agent: agentName(agent), Install: [16]byte{byte(agent)}}))
	}

	settings := readingsOf("setting")
	for i, key := range []string{"k0", "k0", "k2", "k3"} {
		at := pipelineStart.Add(time.Duration(i-50) * time.Second)
		settings.AppendRow(column.I64(at.UnixNano()), column.Str(key), column.I64(int64(10_000*(i+1))))
	}
	x.clock = pipelineStart.UnixMicro()
	x.sendBatch(0, x.clock, settings)
	x.sendBatch(1, x.clock)
	return x
}

// sourcesAt returns pipelineSources without the options that a feature level lacks.
func sourcesAt(level int) string {
	sources := pipelineSources
	if feature.At(level).Has(feature.Views) {
		sources += pipelineViews
	}
	if !feature.At(level).Has(feature.Retention) {
		sources = strings.ReplaceAll(sources, ", retention '365 days'", "")
	}
	if !feature.At(level).Has(feature.DeviceKeys) {
		sources = strings.ReplaceAll(sources, " OPTIONS (key 'k')", "")
	}
	return sources
}

func agentName(agent int) string { return fmt.Sprint("agent", agent) }

// sendBatch sends readings, and certifies that the agent has none left from before lowWater.
func (x *trial) sendBatch(agent int, lowWater int64, readings ...*column.Batch) {
	var frontiers []wire.Frontier
	for _, stream := range []string{"a", "b", "setting"} {
		frontiers = append(frontiers, wire.Frontier{Stream: stream, MaxTime: lowWater * 1000, LowWater: lowWater * 1000})
	}
	readings = slices.DeleteFunc(slices.Clone(readings), func(rows *column.Batch) bool { return rows.Len == 0 })
	x.sendFrames(agentName(agent), frontiers, readings...)
}

func stepEnd(i int) int64 { return pipelineStart.Add(time.Duration(i+1) * stepLength).UnixMicro() }

// feed sends the steps before end, from the first agents.
func (x *trial) feed(end, agents int) {
	for ; x.next < end; x.next++ {
		x.clock = stepEnd(x.next)
		for _, agent := range x.rng.Perm(agents) {
			x.sendBatch(agent, x.clock, x.steps[x.next][agent]...)
		}
	}
}

// feedSome sends at least one step, and leaves some.
func (x *trial) feedSome() {
	x.feed(min(x.next+1+x.rng.IntN(pipelineSteps/2), pipelineSteps-1), pipelineAgents)
}

// idle lets time pass in which the agents have no readings.
func (x *trial) idle(steps int, each time.Duration) {
	for range steps {
		x.clock += each.Microseconds()
		for agent := range pipelineAgents {
			x.sendBatch(agent, x.clock)
		}
	}
}

// finish sends the remaining steps, and waits until all tables have closed their windows. Each operator may wait for a
// day, as lead and calendar days do.
func (x *trial) finish() {
	x.feed(pipelineSteps, pipelineAgents)
	x.idle(12, stepLength)
	x.idle(3*maxPipelineTables*(maxNesting+1), 24*time.Hour)
}

func (x *trial) apply(from string, files ...catalog.File) catalog.Answer {
	answer, err := x.Apply(x.t.Context(), catalog.Request{Files: files, From: from})
	if err != nil {
		x.t.Fatalf("%v\n%s", err, x.pipeline)
	}
	return answer
}

func (x *trial) declare(tables ...*relation) catalog.Answer { return x.apply("", scriptOf(tables)) }

func scriptOf(tables []*relation) catalog.File {
	var script strings.Builder
	for _, table := range tables {
		script.WriteString(table.declaration() + "\n")
	}
	return catalog.Text("pipeline.sql", script.String())
}

func (x *trial) refresh(request catalog.RefreshRequest) {
	done, err := x.Refresh(x.t.Context(), request)
	if err != nil {
		x.t.Fatalf("refresh %s: %v\n%s", request.Table, err, x.pipeline)
	}
	x.t.Logf("step %d: refresh %s %s..%s: %+v", x.next, request.Table, request.From, request.To, done.Tables)
}

// pipelineHistory is a way in which a pipeline and its readings come about. All must end in the same rows.
type pipelineHistory struct {
	name string
	run  func(*trial)
}

var pipelineHistories = []pipelineHistory{
	{"live", (*trial).live},
	{"revisions", (*trial).withOutage},
	{"backfill", (*trial).withBackfills},
	{"refresh", (*trial).withRefreshes},
	{"short history", (*trial).withShortHistory},
	{"restart", (*trial).withRestarts},
	{"edit", (*trial).withEdit},
}

func (x *trial) live() {
	x.declare(x.tables...)
	x.finish()
}

// withOutage lets one agent deliver a backlog after the core has stopped waiting for it. Tables that report missed
// readings are refreshed, as the status advises.
func (x *trial) withOutage() {
	x.deliverBacklog()
	for _, table := range x.nodes[0].Tables() {
		if table.Missed.Rows > 0 || table.IgnoredRevisions() > 0 || x.warnsOfOutages(table.Name) {
			x.refresh(catalog.RefreshRequest{Table: table.Name})
		}
	}
	x.idle(2, stepLength)
}

func (x *trial) deliverBacklog() {
	x.declare(x.tables...)
	x.feed(1+x.rng.IntN(3), pipelineAgents)

	const offline = pipelineAgents - 1
	first := x.next
	x.feed(pipelineSteps-x.rng.IntN(3), offline)
	for i := first; i < x.next; i++ {
		x.clock += time.Second.Microseconds() / 2
		x.sendBatch(offline, stepEnd(i), x.steps[i][offline]...)
	}
	x.finish()
}

// warnsOfOutages reports whether the plan of a table has said that an outage can change its rows.
func (x *trial) warnsOfOutages(name string) bool {
	plan, err := x.nodes[0].Plan(ddl.Change{})
	if err != nil {
		x.t.Fatal(err)
	}
	return plan.Next.Find(name).Outage != ""
}

// withBackfills declares each table when there are readings already.
func (x *trial) withBackfills() {
	for _, table := range x.tables {
		x.feedSome()
		x.declare(table)
	}
	x.finish()
}

// withRefreshes recomputes a table while windows are open, and a range of another when all have closed.
func (x *trial) withRefreshes() {
	x.declare(x.tables...)
	x.feedSome()
	x.feedSome()
	x.refresh(catalog.RefreshRequest{Table: pick(x.rng, x.tables...).name})
	x.finish()
	x.refreshRange()
}

// withShortHistory refreshes tables whose first readings have expired. That must leave their older rows as they are.
func (x *trial) withShortHistory() {
	x.declare(x.tables...)
	x.feedSome()
	x.expireHistory()
	x.feedSome()
	x.refresh(catalog.RefreshRequest{Table: pick(x.rng, x.tables...).name})
	x.finish()
	x.refreshRange()
}

func (x *trial) refreshRange() {
	from := pipelineStart.Add(time.Duration(x.rng.IntN(pipelineSteps*10)) * time.Second)
	x.refresh(catalog.RefreshRequest{Table: pick(x.rng, x.tables...).name, From: from.Format(time.RFC3339),
		To: pick(x.rng, "", from.Add(45*time.Second).Format(time.RFC3339))})
	x.idle(2, stepLength)
}

// withRestarts restores each node from snapshots. The timeline fails as soon as they emit different rows.
func (x *trial) withRestarts() {
	x.declare(x.tables...)
	for x.next < pipelineSteps {
		x.feed(x.next+1, pipelineAgents)
		x.restart(pick(x.rng, x.nodes...))
	}
	x.finish()
}

// withEdit begins with a former query of one table. The edit applies to all readings by --from, or by a refresh unless
// its plan recomputes the table anyway.
func (x *trial) withEdit() {
	if x.beforeEdit == nil {
		x.live()
		return
	}

	x.declare(x.beforeEdit...)
	x.feedSome()
	x.feedSome()

	from := pick(x.rng, "", pipelineStart.Add(-time.Hour).Format(time.RFC3339))
	answer := x.apply(from, scriptOf(x.tables))
	x.editedAt = answer.Index

	for _, step := range answer.Steps {
		x.t.Logf("step %d: edit from %q: %s %s: %s", x.next, from, step.Name, step.Effect, step.Reason)
		if step.Effect == ddl.KeepsState || step.Effect == ddl.AddsColumn || step.Effect == ddl.Changed {
			x.feedSome()
			x.refresh(catalog.RefreshRequest{Table: step.Name})
		}
	}
	x.finish()
}
