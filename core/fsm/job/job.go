// Package job holds the replicated state of backfill, refresh, forget, import and repair.
//
// Only this package changes a job. The same log entries give the same jobs on every node, and whatever a job holds is
// released when it ends. It does no I/O and reads no clock. See ../recompute/DESIGN.md.
package job

import (
	"slices"
	"strings"

	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/internal/lists"
)

// Terms used throughout the package:
//
//   - The owner is the node that replays history for a job. It does so in a separate engine, the branch.
//   - A pass is one such replay. It is committed by the entry that puts its result into effect.
//   - The mark is the entry up to which a pass replays history, and the tail is the input since then (tail.go).
//   - Held rows are the recomputed rows that the replicated state keeps until they are flushed to the sinks.
//   - A piece is an encoded batch of result rows (rows.go).
//   - A graft replaces the live state of some windows with that of the branch.
//   - A backlog (engine.Backlog) is the late rows of a table that wait for a repair.

// Cause is why tables are recomputed. The values are stored: append new ones, and never renumber.
type Cause uint8

// The causes.
const (
	Backfill Cause = iota
	Refresh
	Forget
	Import
	Repair // recomputes the backlogs of late readings in its range, from feature.Repairs on
)

func (c Cause) String() string {
	return [...]string{"backfill", "refresh", "forget", "import", "repair"}[c]
}

// Phase is where a job is in its current pass. The values are stored: append new ones, and never renumber.
//
// A pass goes through the phases in order, and the job then returns to Computing for its next pass or its end. A pass
// without state skips CatchingUp. For example, a backfill begins in Computing, enters CatchingUp with OpMark, Writing
// with its commit, and Flushing with the first OpFlush. It is back in Computing after the last held rows, where
// OpFinish ends it.
type Phase uint8

// The phases.
const (
	Computing  Phase = iota // the owner replays history
	CatchingUp              // the owner uploads state, while every node keeps the tail
	Writing                 // the pass is committed, and the owner sends rows to the sinks
	Flushing                // only the held rows are left
)

func (p Phase) String() string {
	return [...]string{"computing", "catching up", "writing", "flushing"}[p]
}

// Request is what another node needs to plan a job again.
type Request struct {
	Cause  Cause
	Stream string        // the stream whose readings a forget or an import has changed
	Tables []string      // the tables to recompute
	Range  engine.Period // in event time
	// CurrentRows makes the first of Tables in a refresh join the rows that static tables have when the job begins.
	CurrentRows bool
}

// Job is one recomputation. It consists of passes, each of which is one replay for some of its tables.
type Job struct {
	// ID is the index of the log entry that began the job.
	ID uint64
	// Token is the value by which the node that began the job recognizes it. It is empty for a job of feature level 3.
	Token string
	// Owner is the node that works on the job.
	Owner string
	// Beat is the index of the last entry from the owner, which serves as its heartbeat.
	Beat uint64
	// Began is the log time at which the job began, in µs.
	Began int64

	Phase Phase
	// Changed is set once the job has changed readings, state or rows. It must then be finished.
	Changed bool
	Request Request
	// Reads and Writes name the relations that the job uses. Reads includes Writes.
	Reads, Writes []string
	Progress      Progress
	// Pass is the committed pass. Before the commit, only the fields that OpMark sets are valid.
	Pass

	// tail is nil outside the phase CatchingUp.
	tail *Tail
	// held has the recomputed rows that were in memory at the commit, encoded as pieces. The newest rows are emitted
	// last. While a FromStored pass catches up, it has the new rows of the source table instead; see recordInput.
	held [][]byte
	// revised lists the rows that live readings have changed since the commit. The job must not overwrite them.
	revised []engine.RowID
	// isRevised is revised as a set. It is built on demand.
	isRevised map[engine.RowID]bool

	// compared holds the comparisons of a pass, from before its commit to its end.
	compared []comparison
	// renumbered lists the append-only tables to whose rows a backfill gives new IDs, from its commit on.
	renumbered []string
}

// Progress describes how far the current replay has got.
type Progress struct {
	Readings, Total uint64
	At              int64 // the log time that the replay has reached, µs
}

// Pass describes one replay: how its rows are produced, and which stored rows they replace.
type Pass struct {
	// Index is the index of the entry that committed the pass.
	Index  uint64
	Tables []Table

	// Mark is the entry up to which history is replayed.
	Mark uint64
	// Read is the period of the readings that count.
	Read engine.Period
	// Fixed names the static tables that got their rows with the change. The whole replay joins those rows.
	Fixed []string
	// Up to the entry Ordered, imported readings and the readings in Sorted are replayed in event-time order.
	Ordered uint64
	Sorted  engine.Period

	// RowsOnly is set if the rows correct those in memory, and no state is replaced as a whole.
	RowsOnly bool
	// ChangedOnly is set if the owner leaves out the rows that results.db already has, including held rows.
	ChangedOnly bool
	// Groups limits the replay to some values of a column of the stream.
	Groups  engine.Groups
	Sources []Source
	// FromStored is set if no reading is replayed. The input is then the stored rows in the range of the only Source.
	FromStored bool
}

// Table is a table of a pass.
type Table struct {
	engine.Backfill

	// Evicted is set if some of the table's rows are not held, so that a replay in the writing phase must produce them.
	Evicted bool
	// Existed is set if the table existed before the job, so that its rows replace others.
	Existed bool
	// GroupColumn is the table's column that holds the values of Pass.Groups.
	GroupColumn string
	// Graft is the period of the windows whose live state a RowsOnly pass replaces.
	Graft engine.Period
	// Spared is nil unless the table is recomputed by partitions. The graft then includes the partitions of its OVER.
	Spared *engine.Spared
	// Retimed is the period of the readings whose engine.Moved rows the pass replaces, or nil if it replaces none. A
	// new row may then have the ID of a stale row with another time, so all stale rows are deleted first.
	Retimed *engine.Period
}

// Source is a table whose stored rows stand in for the readings that history does not cover.
type Source struct {
	// Backfill describes the rows that history does cover.
	engine.Backfill
	// Oldest is the event time from which the table's rows are stored, or 0 if all are.
	Oldest int64
}

// Table returns the table of the pass with this name, or nil.
func (p *Pass) Table(name string) *Table {
	if i := slices.IndexFunc(p.Tables, func(t Table) bool { return strings.EqualFold(t.Table, name) }); i >= 0 {
		return &p.Tables[i]
	}
	return nil
}

// Names lists the tables of the pass.
func (p *Pass) Names() []string { return lists.Map(p.Tables, func(t Table) string { return t.Table }) }

// DeletesRemainingRows reports whether the commit of the pass may delete rows that have only left memory. The pass
// writes them again later.
func (p *Pass) DeletesRemainingRows() bool {
	return !p.ChangedOnly && slices.ContainsFunc(p.Tables, func(t Table) bool { return t.Evicted })
}

// Legacy reports whether the job is one of feature level 3. Such a job begins when its only pass is committed, and
// excludes all other jobs.
func (j *Job) Legacy() bool { return j.Token == "" }

// Tentative reports whether the job has committed nothing yet. Such a job ends with its request, and yields to changes.
func (j *Job) Tentative() bool { return !j.Changed && j.Phase < Writing }

// conflicts reports whether a new job cannot run beside this one.
func (j *Job) conflicts(next *Job) bool {
	legacy := j.Legacy() || next.Legacy()
	shared := overlap(j.Writes, next.Reads) || overlap(j.Reads, next.Writes)
	repairs := j.Request.Cause == Repair && next.Request.Cause == Repair
	return legacy || shared || repairs || has(j.Reads, next.Request.Stream)
}

// Yields reports whether the job is a repair that ends when a command needs its tables. Its backlogs stay, so the next
// repair sends the remaining rows. A repair that has replaced state does not yield, because that state must first reach
// the sinks.
func (j *Job) Yields() bool { return j.Request.Cause == Repair && (j.Phase < Writing || j.RowsOnly) }

// Delays reports whether a new job has to wait for this one. Instead of waiting, a forget displaces a tentative job,
// and any job but a repair displaces one that yields.
func (j *Job) Delays(next *Job) bool {
	displaced := (next.Request.Cause == Forget && j.Tentative()) || (next.Request.Cause != Repair && j.Yields())
	return j.conflicts(next) && !displaced
}

// Blocks reports whether a change has to wait for the job. Dropping a table never does.
func (j *Job) Blocks(p *ddl.Plan) bool {
	return !j.Tentative() && !j.Yields() && slices.ContainsFunc(p.Steps, func(s ddl.Step) bool {
		switch {
		case s.Kind != ddl.KindStreaming || s.Effect == ddl.Unchanged || s.Effect == ddl.IsDropped:
			return false
		case j.Legacy():
			return j.Table(s.Name) != nil
		}
		r := p.Next.Find(s.Name)
		return r != nil && (has(j.Reads, s.Name) || overlap(j.Writes, r.Reads))
	})
}

func has(names []string, name string) bool {
	return slices.ContainsFunc(names, func(x string) bool { return strings.EqualFold(x, name) })
}

func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(x string) bool { return has(b, x) })
}
