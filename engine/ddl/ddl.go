// Package ddl decides what a change of the declarations does: what `signalbox apply` shows before it happens, and why.
//
// State.Plan is a pure function. It takes the current declarations and the requested Change, and returns the steps and
// the resulting catalog. It does not know how a table runs, what it holds in memory, or how a change is carried out.
//
// The engine imports this package, never the other way round. The engine describes itself once in a State, gets a Plan,
// and carries it out. A planner that imported the engine would have to ask it about every table, and the engine needs
// the declarations anyway, to read a snapshot.
//
// Each declaration belongs to a set, which is the name under which it was last changed (signalbox apply --set NAME).
// Pruning drops only the declarations of the set that is applied.
package ddl

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"signalbox/engine/analyze"
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
	"signalbox/internal/errcode"
	"signalbox/internal/yamlfile"
)

// File is a source text with a name. The name is used only in errors.
type File struct{ Name, Text string }

// Change is a requested change of the declarations. It is applied atomically.
type Change struct {
	SQL   []File // CREATE and DROP statements, in any order
	Rules []File // alert rules
	// Documents are declarations that the engine stores as text. Their Set is ignored.
	Documents []Document

	// Tables names the static tables that get new rows with the change.
	Tables []string
	// Anew names the streaming tables that discard their state, because they are recomputed from history.
	Anew []string
	// Upgrade names outdated tables that get the plan and the row IDs of this feature level. Those that are not in Anew
	// are cut over; see upgrade.go.
	Upgrade []string

	// Set becomes the set of the new and changed declarations. Unchanged ones stay in their current set.
	Set string
	// Prune also drops what Set declared before and does not declare in this change.
	Prune bool
	// Base is the version of the declarations on which the change was planned. 0 accepts any version.
	Base uint64

	// Polled are the tables that get the rows of a poll with the change, because their old rows cannot follow the edit.
	Polled []PolledTable
	// FindsPolls plans as if all such tables were polled, so that Plan.Polled lists them. That plan must not be committed.
	FindsPolls bool

	// Budget is set while a change is only proposed. It limits the planning, so that every node can afford it. A change in
	// the log has none, because an earlier release may have accepted more.
	Budget *analyze.Budget
}

// ErrOutdated is the error of State.Plan if the version of the declarations is no longer Change.Base.
var ErrOutdated = errcode.Errorf(errcode.Conflict, "the declarations changed meanwhile")

// Effect is what a change does to one declaration.
type Effect string

// The effects.
const (
	IsNew       Effect = "new"
	Unchanged   Effect = "unchanged"
	Changed     Effect = "changes"                           // a stream, a static table, an alert rule or a document
	KeepsState  Effect = "keeps its state"                   // a streaming table: windows, groups and keys continue
	AddsColumn  Effect = "keeps its state, adds from now on" // like KeepsState, but new aggregates start empty
	StartsEmpty Effect = "starts empty"                      // a streaming table that cannot use its old state
	Recomputed  Effect = "computed anew"                     // like StartsEmpty, but it is backfilled, see Step.Learns
	IsDropped   Effect = "dropped"
	IsAbsent    Effect = "not there" // a DROP had nothing to drop
)

// Step is what a change does to one declaration, and why.
type Step struct {
	Kind    Kind   `json:"kind"`
	Name    string `json:"name"`
	Effect  Effect `json:"effect"`
	Reason  string `json:"reason,omitempty"`
	Warning string `json:"warning,omitempty"`
	// Lost says what a recomputed table has now and cannot get back from history, or what a shorter retention deletes.
	Lost string `json:"lost,omitempty"`
	// Storage says what happens to the rows in sinks. The planner leaves it empty for its caller to fill.
	Storage []string `json:"storage,omitempty"`

	// changeReason is Reason without the note on what a table that starts empty lacks. Learns restores it.
	changeReason string
}

// Because adds a reason.
func (s *Step) Because(reason string) { s.Reason = strings.TrimPrefix(s.Reason+"; "+reason, "; ") }

func (s *Step) warn(text string) { s.Warning = strings.TrimPrefix(s.Warning+"; "+text, "; ") }

// Learns records that a streaming table is backfilled instead of starting empty. from describes the history that is
// used.
func (s *Step) Learns(from string) {
	s.Reason = s.changeReason
	if s.Effect == StartsEmpty {
		s.Effect = Recomputed
	}
	s.Because(from)
}

// Lose records that a recomputation or a shorter retention loses something.
func (s *Step) Lose(what string) {
	s.Lost = strings.TrimPrefix(s.Lost+"; "+what, "; ")
	s.Because("loses " + what)
}

// Loses reports whether the step loses something for good.
func (s *Step) Loses() bool { return s.Effect == IsDropped || s.Effect == StartsEmpty || s.Lost != "" }

// moveToSet returns the set that a declaration belongs to after the step, and notes a move in the reason. Only a
// declaration that changes moves to another set.
func (s *Step) moveToSet(from, to string) string {
	if s.Effect == Unchanged || from == to {
		return from
	}
	s.Because("moves from " + setName(from) + " to " + setName(to))
	return to
}

func setName(set string) string {
	if set == "" {
		return "no set"
	}
	return "set " + set
}

// Plan is a validated change, with its effects.
type Plan struct {
	// Steps are in dependency order, with drops last. Steps may be appended, but not removed or reordered.
	Steps []Step
	// Others names what the same set declared before, and the change neither declares nor drops. It continues to run.
	Others []string

	// Version is the version of the declarations on which the plan was made.
	Version uint64
	// Was and Next are the catalogs before and after the change. They share the declarations that do not change.
	Was, Next *Catalog
	// Changes says that a declaration changes. New rows for a static table do not count.
	Changes bool

	// Replaces maps a relation of Next to the relation of Was that it replaces.
	Replaces map[*Relation]*Relation
	// Continues lists the replaced streaming tables that keep their state.
	Continues []Continued
	// Polled names the static tables that are empty until they get the rows of a poll, see Change.Polled.
	Polled []string

	stepsByName map[string][]int // positions in Steps, by lower-case name; see StepsOf
	indexed     int              // how many steps stepsByName covers
}

// StepsOf returns the steps of a declaration, ignoring the case of its name. They are valid until a step is added.
func (p *Plan) StepsOf(kind Kind, name string) (steps []*Step) {
	if p.stepsByName == nil {
		p.stepsByName = map[string][]int{}
	}
	for ; p.indexed < len(p.Steps); p.indexed++ {
		key := strings.ToLower(p.Steps[p.indexed].Name)
		p.stepsByName[key] = append(p.stepsByName[key], p.indexed)
	}

	for _, i := range p.stepsByName[strings.ToLower(name)] {
		if p.Steps[i].Kind == kind {
			steps = append(steps, &p.Steps[i])
		}
	}
	return steps
}

// Step finds the step of a declaration, or adds it.
func (p *Plan) Step(kind Kind, name string) *Step {
	for _, s := range p.StepsOf(kind, name) {
		if s.Name == name && s.Effect != IsDropped {
			return s
		}
	}
	p.Steps = append(p.Steps, Step{Kind: kind, Name: name, Effect: Unchanged})
	return &p.Steps[len(p.Steps)-1]
}

// Warn adds a warning to the step of a declaration, unless text is empty.
func (p *Plan) Warn(kind Kind, name, text string) {
	for _, s := range p.StepsOf(kind, name) {
		if text != "" && s.Effect != IsDropped {
			s.warn(text)
		}
	}
}

// Schema returns the columns that a static table has after the change, nil when there is no such table.
func (p *Plan) Schema(table string) *column.Schema {
	if r := p.Next.Find(table); r != nil && r.Kind == KindStatic {
		return r.Schema
	}
	return nil
}

// Key returns the columns that identify a row of a table after the change, or before it if the change drops the table.
func (p *Plan) Key(table string) []string {
	if r := cmp.Or(p.Next.Find(table), p.Was.Find(table)); r != nil {
		return r.Key
	}
	return nil
}

// Begins returns the streaming tables that start without state. It leaves out totals over the current rows of another
// table, because they fetch those rows when they start.
func (p *Plan) Begins() (names []string) {
	for _, s := range p.Steps {
		if s.Kind == KindStreaming && (s.Effect == IsNew || s.Effect == StartsEmpty) && !plan.IsLiveTotal(p.Next.Find(s.Name).Query.Root) {
			names = append(names, s.Name)
		}
	}
	return names
}

// Readers returns the streaming tables that read any of the named relations after the change, directly or indirectly.
// It leaves out the named tables themselves.
func (p *Plan) Readers(names []string) []string {
	named := map[string]bool{}
	for _, name := range names {
		named[name] = true
	}
	return slices.DeleteFunc(p.Next.Readers(names...), func(r string) bool { return named[r] })
}

// Touched returns the streaming tables and alert rules whose results the plan may affect: those that it changes, and
// those that read something that it changes. before has their names in Was, and after in Next.
func (p *Plan) Touched() (before, after []string) {
	var relations, rules []string
	for _, s := range p.Steps {
		switch {
		case s.Effect == Unchanged || s.Effect == IsAbsent:
		case s.Kind == KindAlert:
			rules = append(rules, s.Name)
		case s.Kind == KindStream || s.Kind == KindStatic || s.Kind == KindStreaming:
			relations = append(relations, strings.ToLower(s.Name))
		}
	}

	return p.Was.touched(relations, rules), p.Next.touched(relations, rules)
}

// touched returns the names of the streaming tables and rules that are among the given ones, or read one of the
// relations.
func (c *Catalog) touched(relations, rules []string) (names []string) {
	reads := slices.Concat(relations, c.readers(relations, nil))
	slices.Sort(reads)
	reads = slices.Compact(reads)

	for _, name := range reads {
		if r := c.Find(name); r != nil && r.Kind == KindStreaming {
			names = append(names, r.Name)
		}
	}

	for _, r := range c.Rules {
		if slices.Contains(rules, r.ID()) || overlap(r.Reads, reads) {
			names = append(names, r.ID())
		}
	}
	return names
}

// Mistake is one error in a change, with the file that contains it.
type Mistake struct {
	File File // zero if the error is in no file
	Err  error
}

// Error formats the mistake with its position, as a compiler does.
func (m *Mistake) Error() string {
	if m.File.Name == "" {
		return m.Err.Error()
	}

	var syntax *sql.Error
	line, col := analyze.Position(m.Err)
	if line == 0 || errors.As(m.Err, &syntax) {
		return strings.TrimRight(sql.Render(m.File.Name, m.File.Text, m.Err), "\n")
	}
	return strings.TrimRight(sql.RenderAt(m.File.Name, m.File.Text, sql.Pos{Line: line, Col: col},
		withoutPosition(m.Err).Error(), ""), "\n")
}

// byPlace orders mistakes by file, line and column. Those without a file come last.
func byPlace(a, b error) int {
	place := func(err error) (file string, line, col int) {
		m := err.(*Mistake)
		if in, ok := m.Err.(*yamlfile.Error); ok {
			return in.File, in.Line, in.Col
		}
		line, col = analyze.Position(m.Err)
		return cmp.Or(m.File.Name, "\xff"), line, col
	}

	af, al, ac := place(a)
	bf, bl, bc := place(b)
	return cmp.Or(strings.Compare(af, bf), al-bl, ac-bc)
}

func (m *Mistake) Unwrap() error { return m.Err }

// ErrorCode implements errcode.Coder.
func (m *Mistake) ErrorCode() errcode.Code { return errcode.Invalid }

// Errorf returns an analysis error at a position in a statement. condition is the error class, such as INVALID_OPTION.
//
//go:noinline // a copy at each of the many calls would enlarge the agent
func Errorf(pos sql.Pos, condition, format string, args ...any) error {
	return &expr.Error{Phase: expr.Analysis, Condition: condition, Message: fmt.Sprintf(format, args...), Line: pos.Line, Col: pos.Col}
}
