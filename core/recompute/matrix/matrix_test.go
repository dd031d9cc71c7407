package matrix

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"

	"signalbox/core/catalog"
	"signalbox/deploy/dev/suite"
)

// bag counts the rows of a table.
type bag map[string]int

func (b bag) without(other bag) (rows []string) {
	for _, row := range slices.Sorted(maps.Keys(b)) {
		if b[row] > other[row] {
			rows = append(rows, row)
		}
	}
	return rows
}

func few(rows []string) string {
	return fmt.Sprint(len(rows), " ", strings.Join(rows[:min(2, len(rows))], " "))
}

// ending is the rows by table: after the last reading, and when the month is over.
type ending [2]struct{ core, database, byKey map[string]bag }

func (s *site) finish(repairs bool) (e ending) {
	s.runUntil(math.MaxInt64)
	for i, now := range []int64{s.clock.Load(), nextMonth} {
		for m := range int64(15) { // the core distrusts a leap of the clock for ten minutes
			s.idle(now + m*minute/(15-14*int64(i)))
		}
		if repairs {
			s.repair()
		}
		e[i].core, e[i].database, e[i].byKey = s.contents()
	}
	s.noteStatus()
	return e
}

// difference describes how a table differs from the rows of a reference; "" = it does not.
func (e *ending) difference(want *ending, table string) string {
	for i, when := range []string{"after the last reading", "a month later"} {
		right := want[i].core[table]
		for k, got := range []bag{e[i].core[table], e[i].database[table], e[i].byKey[table]} {
			if !maps.Equal(got, right) {
				where := []string{"core", "database", "user table"}[k]
				return fmt.Sprintf("%s, the %s lacks %s; has too many %s", when, where,
					few(right.without(got)), few(got.without(right)))
			}
		}
	}
	return ""
}

// hasOnlyLeftovers reports that the core is right, and that the database lacks no row.
func (e *ending) hasOnlyLeftovers(want *ending, table string) bool {
	right := want[1].core[table]
	return maps.Equal(e[1].core[table], right) && right.without(e[1].database[table]) == nil
}

// reference is an undisturbed run.
type reference int

const (
	original reference = iota
	edited
	withoutNewcomer
)

func (r reference) run(t *testing.T, p *project) (*ending, *site) {
	s, tables := newSite(t, p, false), p.tables
	defer s.stop()
	switch r {
	case edited:
		tables = p.edited()
	case withoutNewcomer:
		s.withholds = func(r reading) bool { return r.device == newcomer }
	}
	s.declare(tables, "")
	e := s.finish(false)
	for _, x := range tables {
		if len(e[0].core[x.name]) == 0 {
			t.Errorf("%s has no rows: extend reading.label or reading.number", x.name)
		}
		if problem := e.difference(&e, x.name); problem != "" {
			t.Errorf("%s, undisturbed: %s", x.name, problem)
		}
		own, other := e[1].core[x.name], e[1].core[x.recipe]
		if r == original && s.warnings[x.name] == "" && !maps.Equal(own, other) {
			t.Errorf("%s ends with other rows than %s: %s, %s", x.name, x.recipe,
				few(own.without(other)), few(other.without(own)))
		}
	}
	return &e, s
}

func TestMatrix(t *testing.T) {
	suite.Part(t, "matrix")
	projects := loadProjects(t)
	verdicts := newVerdicts(t, projects)
	for i, p := range projects {
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			first, undisturbed := original.run(t, p)
			references := map[reference]*ending{original: first}
			for _, op := range operationsFor(i) {
				t.Run(op.name, func(t *testing.T) {
					if references[op.want] == nil {
						references[op.want], _ = op.want.run(t, p)
					}
					verdicts.judge(t, op.run(t, p, references[op.want], undisturbed.warnings))
				})
			}
			t.Run("rule", func(t *testing.T) { verdicts.judge(t, runRules(t, p, undisturbed.database.peaks)) })
		})
	}
}

// operationsFor returns the operations for the project with that index. Without LONG=1, make gives each project another
// quarter of them, so every table and every operation is still tested.
func operationsFor(project int) (some []operation) {
	if suite.Selected("long") {
		return operations
	}

	const stride = 4
	for i := project % stride; i < len(operations); i += stride {
		some = append(some, operations[i])
	}
	return some
}

func (op *operation) disturb(s *site) {
	if !op.empty {
		s.declare(s.project.tables, "")
	}
	if op.aged {
		s.runUntil(s.project.begins + hour)
		s.expireHistory()
	}
	op.do(s)
}

func (op *operation) run(t *testing.T, p *project, want *ending, usual map[string]string) (cells []cell) {
	s := newSite(t, p, op.repairs)
	op.disturb(s)
	got := s.finish(op.repairs)
	for _, x := range p.tables {
		lost := slices.DeleteFunc(want[0].core[x.name].without(got[0].core[x.name]),
			func(row string) bool { return s.before[x.name][row] <= got[0].core[x.name][row] })
		c := cell{project: p, table: x, operation: op.name, difference: got.difference(want, x.name), lost: lost}
		if s.warnings[x.name] != usual[x.name] {
			c.warning = s.warnings[x.name]
		}
		if got.hasOnlyLeftovers(want, x.name) {
			c.warning += s.leftovers[x.name]
		}
		cells = append(cells, c)
	}
	return cells
}

func runRules(t *testing.T, p *project, peaks map[string]peak) (cells []cell) {
	s := newSite(t, p, false)
	s.declare(p.tables, "")
	s.apply(catalog.Request{Files: []catalog.File{thresholdRules(p, peaks)}})
	for len(s.steps) > 0 {
		// A real log has an entry every second, and a rule waits for some after a backlog.
		now := s.steps[0].time
		if s.runUntil(now + 1); len(s.steps) > 0 && s.steps[0].time > now+minute {
			s.idle(now + minute)
		}
	}
	s.finish(false)
	s.stop()

	for _, x := range p.tables {
		c := cell{project: p, table: x, operation: "rule"}
		if fired, due := s.database.notified[x.name], peaks[x.name].written; fired == 0 || fired > due+minute {
			c.difference = fmt.Sprintf("a row met the rule at %d, and it notified at %d", due, fired)
		}
		cells = append(cells, c)
	}
	return cells
}
