package backfilltest

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"signalbox/core/catalog"
	"signalbox/deploy/dev/sample"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
	"signalbox/internal/feature"
	"signalbox/sinks"
)

var (
	pipelineSeeds     = flag.Uint64("pipelines", defaultPipelineSeeds, "how many pipelines to generate")
	firstPipelineSeed = flag.Uint64("first-pipeline", 0, "the seed of the first generated pipeline")
)

const (
	defaultPipelineSeeds = 40

	maxPipelineTables = 4
	maxNesting        = 2   // of subqueries
	maxReferenceRows  = 400 // of a table, so that joins and explodes stay quick
)

// pipeline is all that follows from a seed.
type pipeline struct {
	seed  uint64
	level int
	steps []step

	tables     []*relation
	beforeEdit []*relation         // tables, of which one has a former query; nil = none has
	reference  map[string][]string // the sorted rows of each table, by the batch executor
}

func (p *pipeline) String() string {
	var lines []string
	for i, table := range p.tables {
		if p.beforeEdit != nil && p.beforeEdit[i] != table {
			lines = append(lines, "-- before the edit: "+p.beforeEdit[i].sql)
		}
		lines = append(lines, table.declaration())
	}
	return strings.Join(lines, "\n")
}

// newPipeline returns a pipeline with readings and no tables. oracle has all these readings: it plans queries, and
// answers them as batch queries over its history.
func newPipeline(t *testing.T, seed uint64, level int) (p *pipeline, oracle *trial) {
	p = &pipeline{seed: seed, level: level, steps: drawSteps(rand.New(rand.NewPCG(seed, 1))), reference: map[string][]string{}}
	oracle = newTrial(t, p)
	oracle.feed(pipelineSteps, pipelineAgents)
	return p, oracle
}

// pipelineOf returns a pipeline of given queries, whose tables are t0, t1 and so on. It serves to reduce a failure.
func pipelineOf(t *testing.T, seed uint64, level int, queries ...string) *pipeline {
	p, oracle := newPipeline(t, seed, level)
	for i, query := range queries {
		p.tables = append(p.tables, &relation{name: fmt.Sprint("t", i), sql: query, inMemory: true})
		p.reference[p.tables[i].name] = oracle.batchRows(p.tables)
	}
	return p
}

// generatePipeline draws queries until the planner has accepted enough.
func generatePipeline(t *testing.T, seed uint64) *pipeline {
	p, oracle := newPipeline(t, seed, engine.Level)
	g := &generator{rng: rand.New(rand.NewPCG(seed, 2))}

	for size := 2 + g.rng.IntN(maxPipelineTables-1); len(g.tables) < size; {
		table := g.query(maxNesting)
		table.name = fmt.Sprint("t", len(g.tables))
		tables := append(slices.Clip(g.tables), table)
		if !oracle.accepts(tables) {
			continue
		}
		if rows := oracle.batchRows(tables); len(rows) <= maxReferenceRows {
			g.tables = tables
			p.reference[table.name] = rows
		}
	}
	p.tables = g.tables

	for _, i := range g.rng.Perm(len(p.tables)) {
		before := slices.Clone(p.tables)
		if before[i] = g.former(p.tables[i]); before[i] != nil && oracle.accepts(before) {
			p.beforeEdit = before
			break
		}
	}
	return p
}

// accepts reports whether the planner takes some tables, and promises their rows. It warns instead if an operator waits
// for a time without a bound, or a join has none. There is then no right streaming answer.
func (x *trial) accepts(tables []*relation) bool {
	change, _, err := catalog.Read([]catalog.File{scriptOf(tables)})
	if err != nil {
		x.t.Fatal(err)
	}

	plan, err := x.nodes[0].Plan(change)
	if err != nil {
		return false
	}

	plan.WarnOfCostlyJoins()
	lacksBound := slices.ContainsFunc(plan.Next.Relations, func(r *ddl.Relation) bool { return r.LacksBound })
	neverEvicts := slices.ContainsFunc(plan.Steps, func(s ddl.Step) bool { return strings.Contains(s.Warning, "no time bound") })
	return !lacksBound && !neverEvicts
}

// batchRows runs the last of some tables as a batch query, with the others as its common table expressions.
func (x *trial) batchRows(tables []*relation) []string {
	var definitions []string
	for _, table := range tables {
		definitions = append(definitions, table.name+" AS ("+strings.ReplaceAll(table.sql, "STREAM ", "")+")")
	}
	return x.queryRows("WITH " + strings.Join(definitions, ",\n") + " SELECT * FROM " + tables[len(tables)-1].name)
}

func (x *trial) queryRows(query string) (rows []string) {
	result, _, err := x.nodes[0].Query(x.t.Context(), query, engine.QueryLimits{})
	if err != nil {
		x.t.Fatalf("%s: %v", query, err)
	}
	for i := range result.Len {
		rows = append(rows, rowText(result, i))
	}
	slices.Sort(rows)
	return rows
}

func rowText(rows *column.Batch, i int) string { return text.RowJSON(rows.Schema, rows.Row(i)) }

// outcome is what a trial has made of one table.
type outcome struct {
	info      engine.TableInfo // what the catalog claims about it
	output    []sinks.Batch    // all that sinks have got, in order
	queried   []string         // the sorted answer to a query, from memory and results.db
	reference []string
	editedAt  uint64 // see trial

	readingTimes []int64 // see pipeline.readingTimes
}

// pipelineChecks run on every table. To check another property, add a function here.
var pipelineChecks = []func(*outcome) error{
	checkRowIDs,
	checkStoredRows,
	checkQueriedRows,
	checkNothingMissed,
	checkKey,
	checkTime,
}

// checkRowIDs finds an ID that stands for two rows: revision 1 announces a new row, so its ID must not be in use.
func checkRowIDs(o *outcome) error {
	live := map[engine.RowID]string{}
	for n, b := range o.output {
		if n > 0 && o.output[n-1].Index < o.editedAt && b.Index >= o.editedAt {
			clear(live)
		}

		for i, id := range b.IDs {
			if b.Deleted[i] {
				delete(live, id)
				continue
			}
			if earlier, inUse := live[id]; inUse && b.Revisions[i] == 1 {
				return fmt.Errorf("the ID %x stands for two rows: %s and %s", id, earlier, rowText(b.Rows, i))
			}
			live[id] = rowText(b.Rows, i)
		}
	}
	return nil
}

// checkStoredRows compares the rows of a sink that keeps the newest output for each ID.
func checkStoredRows(o *outcome) error {
	var stored []string
	for _, row := range o.liveRows() {
		stored = append(stored, text.RowJSON(o.info.Schema, row))
	}
	slices.Sort(stored)
	return compareRows("a sink stores", stored, o.reference)
}

func checkQueriedRows(o *outcome) error {
	return compareRows("a query returns", o.queried, o.reference)
}

func checkNothingMissed(o *outcome) error {
	if o.info.Missed.Rows > 0 {
		return fmt.Errorf("it reports %d missed readings", o.info.Missed.Rows)
	}
	return nil
}

func compareRows(what string, got, want []string) error {
	if slices.Equal(got, want) {
		return nil
	}
	return fmt.Errorf("%s %d rows, want %d\nunexpected: %s\nmissing: %s",
		what, len(got), len(want), surplus(got, want), surplus(want, got))
}

// surplus describes the rows that a list has more often than another.
func surplus(list, other []string) string {
	list = slices.Clone(list)
	for _, row := range other {
		if i := slices.Index(list, row); i >= 0 {
			list = slices.Delete(list, i, i+1)
		}
	}
	return fmt.Sprint(len(list), " ", list[:min(3, len(list))])
}

// run takes a pipeline through a history, and returns the outcomes of its tables, inputs first.
func (p *pipeline) run(t *testing.T, history func(*trial)) (list []*outcome) {
	x := newTrial(t, p)
	history(x)

	output, _, err := x.nodes[0].Outbox().Read(0, 1<<30, 0)
	if err != nil {
		x.t.Fatal(err)
	}

	for _, info := range x.nodes[0].Tables() {
		reference, generated := x.reference[info.Name]
		if !generated {
			continue
		}
		ofOthers := func(b sinks.Batch) bool { return b.Table.Name != info.Name }
		list = append(list, &outcome{info: info, reference: reference, editedAt: x.editedAt, readingTimes: p.readingTimes(info.Name),
			queried: x.queryRows("SELECT * FROM " + info.Name), output: slices.DeleteFunc(slices.Clone(output), ofOthers)})
	}
	return list
}

// firstFault returns what is wrong with the first faulty table. Its readers would only inherit that.
func firstFault(outcomes []*outcome) error {
	for _, o := range outcomes {
		var faults []error
		for _, check := range pipelineChecks {
			faults = append(faults, check(o))
		}
		if err := errors.Join(faults...); err != nil {
			return fmt.Errorf("%s: %w", o.info.Name, err)
		}
	}
	return nil
}

// Every table of a generated pipeline stores the rows that the batch executor gives, however it came about.
//
//	go test ./simulator/backfilltest -run 'GeneratedPipelines/.*/edit' -pipelines 500 -first-pipeline 1000
func TestGeneratedPipelines(t *testing.T) {
	for i := range sample.Count(t, *pipelineSeeds) {
		seed := *firstPipelineSeed + i
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			p := generatePipeline(t, seed)
			for n, history := range pipelineHistories {
				passed := t.Run(history.name, func(t *testing.T) {
					if err := firstFault(p.run(t, history.run)); err != nil {
						t.Errorf("%v\n%s", err, p)
					}
				})
				if !passed && n == 0 { // the others would repeat it
					return
				}
			}
		})
	}
}

const (
	marked     = " WATERMARK time DELAY OF INTERVAL 10 SECONDS "
	windowsOfA = "SELECT window.start AS time, k, sum(v) AS v FROM STREAM a" + marked + "GROUP BY window(time, '10 seconds'), k"
	collision  = "stands for two rows"
)

// Pipelines that the generator has found, reduced.
func TestReducedPipelines(t *testing.T) {
	for name, queries := range map[string][]string{
		"a union whose other branch runs again": {
			"SELECT session_window.end AS time, k, sum(v) AS v FROM STREAM a" + marked + "GROUP BY session_window(time, '8 seconds'), k",
			"SELECT session_window.end AS time, k, max(v) AS v FROM STREAM t0" + marked +
				"GROUP BY session_window(time, '20 seconds'), k UNION ALL SELECT time, k, v FROM STREAM t0"},
		"NULL keys below a join": {
			"SELECT y.time, y.k, x.v FROM STREAM a" + marked + "AS x RIGHT JOIN (SELECT x.time, x.k FROM STREAM a" + marked +
				"AS x LEFT JOIN STREAM b" + marked + "AS y ON x.k = y.k AND y.time = x.time) AS y ON x.k = y.k AND y.time = x.time"},
	} {
		p := pipelineOf(t, 1, engine.Level, queries...)
		for _, history := range []func(*trial){(*trial).live, (*trial).withOutage} {
			if err := firstFault(p.run(t, history)); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
}

// The backlog of this seed brings a row that is the newest of its table, and touches a session that has closed.
func TestABacklogExtendsAClosedSessionOverATable(t *testing.T) {
	p := pipelineOf(t, 541, engine.Level,
		"SELECT max(time) AS time, k, sum(v) AS v FROM STREAM b"+marked+"GROUP BY session_window(time, '8 seconds'), k",
		"SELECT session_window.start AS time, k, max(v) AS v FROM STREAM t0 WATERMARK time DELAY OF INTERVAL 0 SECONDS "+
			"GROUP BY session_window(time, '20 seconds'), k")
	if err := firstFault(p.run(t, (*trial).withOutage)); err != nil {
		t.Error(err)
	}
}

func TestGeneratedPipelinesFailWithAPlantedIDCollision(t *testing.T) {
	outcomes := pipelineOf(t, 1, engine.Level, windowsOfA).run(t, (*trial).live)
	if err := firstFault(outcomes); err != nil {
		t.Fatal(err)
	}

	output := outcomes[0].output
	output[1].IDs[0] = output[0].IDs[0]
	if err := firstFault(outcomes); err == nil || !strings.Contains(err.Error(), collision) {
		t.Errorf("two rows with one ID give %v", err)
	}
}

// Tables of older feature levels keep their IDs, which the branches of a union share.
func TestGeneratedPipelinesFailWithTheIDsOfOlderUnions(t *testing.T) {
	union := windowsOfA + " UNION ALL " + strings.Replace(windowsOfA, "STREAM a", "STREAM b", 1)
	err := firstFault(pipelineOf(t, 1, feature.DistinctRowIDs.Level()-1, union).run(t, (*trial).live))
	if err == nil || !strings.Contains(err.Error(), collision) {
		t.Errorf("the union gives %v", err)
	}
}

func TestTheOutageOfGeneratedPipelinesRevisesWindows(t *testing.T) {
	const total = "SELECT window.start AS time, 'k0' AS k, sum(v) AS v FROM STREAM a" + marked + "GROUP BY window(time, '10 seconds')"
	windows := pipelineOf(t, 1, engine.Level, total).run(t, (*trial).withOutage)[0]

	emitted := map[string]bool{}
	for _, b := range windows.output {
		for i := range b.IDs {
			emitted[rowText(b.Rows, i)] = true
		}
	}
	if len(emitted) <= len(windows.reference) {
		t.Errorf("%d windows have had only %d values", len(windows.reference), len(emitted))
	}
}

// The planner must not refuse every query with some operator, which would leave that untested.
func TestGeneratedPipelinesHaveEveryOperator(t *testing.T) {
	missing := operators()
	for seed := uint64(0); seed < defaultPipelineSeeds && len(missing) > 0; seed++ {
		for _, table := range generatePipeline(t, seed).tables {
			missing = slices.DeleteFunc(missing, func(op operator) bool { return slices.Contains(table.operators, op.name) })
		}
	}
	for _, op := range missing {
		t.Errorf("no pipeline has the operator %q", op.name)
	}
}
