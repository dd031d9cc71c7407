// Package rulecheck watches the input and output of the engine, and reports conditions about tables and rules: rejected
// rows, late rows, and rules that no longer get usable input. The observations that a condition rests on are called its
// evidence.
//
// Every node runs the checker on the same log entries, so a new leader has the evidence too. The checker samples its
// input, uses bounded memory, and is not part of the replicated state.
package rulecheck

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"sync"

	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/internal/condition"
	"signalbox/internal/inputwatch"
)

// Checker is fed by the goroutine that applies entries, and read by others. Times are Unix seconds of the cluster's
// clock. Entries that the stored state already covers are skipped, so a replay of the log counts nothing twice.
type Checker struct {
	following sync.Mutex // serializes followRows; acquired before mu

	// mu guards all of the following fields except rowsIn.
	mu    sync.Mutex
	state state
	needs *needs // nil before the first entry
	now   int64

	// rowsIn has the input row counts of the current entry. Only the applying goroutine uses it.
	rowsIn []queryRows
	// refused holds why readings of the current entry were rejected, by stream and device. See also notAboutDevice.
	refused map[[2]string]string

	budget  int                       // the number of rows that may still be sampled in this second
	batches uint64                    // the number of live batches so far
	late    map[[2]string]*lateDevice // by table and device
	lagging map[string]bool           // see SetLagging

	rejections map[rejectionKey]*rejections
}

// state is the part of a Checker that survives a restart.
type state struct {
	Time     int64 // hybrid time of the last entry, µs
	Inputs   inputwatch.Watch
	Failures map[string]*failures   // by query
	Joins    map[string]*coverage   // by join.id
	Missed   map[string]*missedRows // by table
}

// New returns a Checker with the state that Save returned. It starts empty if saved is empty or invalid.
func New(saved []byte) *Checker {
	c := &Checker{refused: map[[2]string]string{}, late: map[[2]string]*lateDevice{},
		rejections: map[rejectionKey]*rejections{}}
	if json.Unmarshal(saved, &c.state) != nil || c.state.Failures == nil || c.state.Joins == nil || c.state.Missed == nil {
		c.state = state{Failures: map[string]*failures{}, Joins: map[string]*coverage{}, Missed: map[string]*missedRows{}}
	}
	return c
}

// Ready reports whether the checker has seen an entry that is newer than its stored state. Until then it does not know
// the rules.
func (c *Checker) Ready() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.needs != nil
}

// Unsaved reports whether baselines or evidence have changed since Save.
func (c *Checker) Unsaved() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state.Inputs.Changed
}

func (c *Checker) markUnsaved() { c.state.Inputs.Changed = true }

// Save returns the baselines and the evidence as JSON.
func (c *Checker) Save() []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.state.Inputs.Changed = false
	saved, _ := json.Marshal(&c.state) // it has only strings and integers
	return saved
}

type queryRows struct {
	kind ddl.Kind
	name string
	rows int
}

// meter records in Checker.rowsIn how many rows each query has read.
type meter struct {
	engine.Meter
	checker *Checker
}

func (m meter) Ran(kind ddl.Kind, name string, rowsIn, rowsOut int) {
	m.Meter.Ran(kind, name, rowsIn, rowsOut)
	if rowsIn > 0 {
		m.checker.rowsIn = append(m.checker.rowsIn, queryRows{kind, name, rowsIn})
	}
}

// Meter returns the meter that the engine needs for Observe. It also reports to next.
func (c *Checker) Meter(next engine.Meter) engine.Meter { return meter{next, c} }

// Observe collects evidence from an entry that the engine has just applied.
func (c *Checker) Observe(catalog *ddl.Catalog, in *engine.Input, out *engine.Output) {
	rowsIn := c.rowsIn
	c.rowsIn = c.rowsIn[:0]

	c.mu.Lock()
	defer c.mu.Unlock()
	if in.Time <= c.state.Time {
		return
	}

	c.state.Time = in.Time
	if now := cmp.Or(in.Clock, in.Time) / 1e6; now != c.now {
		c.now = now
		c.budget = rowsPerSecond
	}

	if c.needs == nil || c.needs.catalog != catalog {
		c.setCatalog(catalog)
	}

	// Rejections come first, because noteRowsIn and sample use what they record.
	clear(c.refused)
	for i := range out.Rejected {
		c.noteRejected(&out.Rejected[i])
	}
	c.noteRowsIn(rowsIn)

	c.noteLate(out.Late, in.Index)
	c.noteLate(out.Partly, in.Index)
	c.noteLate(out.Revised, in.Index)

	for i := range in.Batches {
		c.sample(&in.Batches[i])
	}
}

// setCatalog switches to a new catalog, and drops the evidence about whatever was edited or removed.
func (c *Checker) setCatalog(catalog *ddl.Catalog) {
	c.needs = needsOf(catalog)
	c.state.Inputs.Define(c.needs.definitions)
	maps.DeleteFunc(c.state.Inputs.Streams, func(name string, _ map[string]*inputwatch.Device) bool {
		return catalog.Find(name) == nil
	})
	maps.DeleteFunc(c.state.Failures, func(query string, f *failures) bool { return f.Version != c.needs.versions[query] })
	maps.DeleteFunc(c.state.Missed, func(table string, _ *missedRows) bool { return catalog.Find(table) == nil })
	maps.DeleteFunc(c.state.Joins, func(id string, _ *coverage) bool {
		return !slices.ContainsFunc(c.needs.joins, func(j *join) bool { return j.id == id })
	})
}

// Conditions returns the conditions of tables and rules. reported holds those of the agents' conditions that have an
// Input. alerted reports whether the alert ReadingsRejected is firing for an agent.
func (c *Checker) Conditions(reported []condition.Condition, removed condition.Removals,
	alerted func(agent string) bool) []condition.Condition {
	c.followRows()

	c.mu.Lock()
	if c.needs == nil {
		c.mu.Unlock()
		return nil
	}

	list := slices.Concat(c.rejectionConditions(), c.failureConditions(), c.joinConditions())
	own := c.state.Inputs.Conditions(c.now)
	needs := c.needs

	// Unlock first: alerted waits for Apply, which may be waiting for this lock.
	c.mu.Unlock()
	return append(list, needs.inputConditions(append(own, reported...), removed, alerted)...)
}
