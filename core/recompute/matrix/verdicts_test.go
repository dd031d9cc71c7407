package matrix

import (
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/goccy/go-yaml"

	"signalbox/engine/ddl"
)

// cell is what an operation has done to a table.
type cell struct {
	project    *project
	table      table
	operation  string
	difference string   // from the undisturbed run
	warning    string   // of the product, about this table
	lost       []string // rows that were right before
}

// kinds are the rows of the manual's table, each named by a word of its first column.
var kinds = []string{"reading", "period", "neighbours", "earlier", "present"}

func (c *cell) kind() string {
	class := c.project.plan.Next.Classify(c.project.relation(c.table))
	switch {
	case class.Rows == ddl.OfPresent, class.Depends == ddl.OnOwnTime:
		return class.Rows.String()
	case class.Depends == ddl.OnNeighbours:
		return "neighbours"
	}
	return "earlier"
}

// exception is an entry of testdata/exceptions.yaml. An empty list matches everything.
type exception struct {
	Reason                     string
	Operations, Kinds, Recipes []string
	CannotApply                bool `yaml:"cannot_apply"`
}

func loadExceptions(t *testing.T) (all []exception) {
	if err := yaml.UnmarshalWithOptions([]byte(read("testdata/exceptions.yaml")), &all, yaml.Strict()); err != nil {
		t.Fatal(err)
	}
	return all
}

func findException(all []exception, operation, kind, recipe string) *exception {
	has := func(list []string, name string) bool { return list == nil || slices.Contains(list, name) }
	for i, e := range slices.Backward(all) {
		if has(e.Operations, operation) && has(e.Kinds, kind) && has(e.Recipes, recipe) {
			return &all[i]
		}
	}
	return nil
}

// verdicts judges the cells of all projects.
type verdicts struct {
	exceptions []exception

	mu     sync.Mutex
	cells  int
	differ map[*exception][]cell
}

func newVerdicts(t *testing.T, projects []*project) *verdicts {
	v := &verdicts{exceptions: loadExceptions(t), differ: map[*exception][]cell{}}
	tables := 0
	for _, p := range projects {
		tables += len(p.tables)
	}
	t.Cleanup(func() {
		t.Logf("%d tables, %d cells", tables, v.cells)
		if *onlyTables == "" && v.cells == tables*(len(operations)+1) {
			v.checkAllAreNeeded(t)
		}
	})
	return v
}

func (v *verdicts) judge(t *testing.T, cells []cell) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.cells += len(cells)
	for _, c := range cells {
		if c.difference == "" {
			continue
		}
		e := findException(v.exceptions, c.operation, c.kind(), c.table.recipe)
		v.differ[e] = append(v.differ[e], c)
		switch {
		case e != nil && e.CannotApply:
		case c.warning == "":
			t.Errorf("SILENT %s %s: %s", c.operation, c.table.name, c.difference)
		case len(c.lost) > 0:
			t.Errorf("LOST %s %s: %s", c.operation, c.table.name, few(c.lost))
		case e == nil:
			t.Errorf("UNLISTED %s %s (%s): %s: %s", c.operation, c.table.name, c.kind(), c.warning, c.difference)
		}
	}
}

func (v *verdicts) checkAllAreNeeded(t *testing.T) {
	for i, e := range v.exceptions {
		cells := v.differ[&v.exceptions[i]]
		t.Logf("%d cells: %s", len(cells), e.Reason)
		for _, name := range slices.Concat(e.Operations, e.Kinds, e.Recipes) {
			needs := func(c cell) bool { return name == c.operation || name == c.kind() || name == c.table.recipe }
			if !slices.ContainsFunc(cells, needs) {
				t.Errorf("no cell needs %s in the exception %q: remove it", name, e.Reason)
			}
		}
	}
}

// The manual announces a warning exactly where the matrix accepts one for a whole kind of table.
func TestManualAgreesWithExceptions(t *testing.T) {
	_, text, _ := strings.Cut(read(root+"docs/history.md"), "\n| A row belongs to ")
	text, _, _ = strings.Cut(text, "\n\n")
	lines, exceptions := strings.Split(text, "\n"), loadExceptions(t)
	if len(lines) != 2+len(kinds) {
		t.Fatalf("the table has %d lines", len(lines))
	}
	header := strings.Split(lines[0], "|")
	for i, kind := range kinds {
		row := strings.Split(lines[2+i], "|")[1:]
		if !strings.Contains(row[0], kind) {
			t.Fatalf("row %d is about%s", i+1, row[0])
		}
		for k := 2; k < len(header)-1; k++ {
			for name := range strings.SplitSeq(header[k], ",") {
				job, says := strings.ToLower(strings.Trim(name, " `")), row[k]
				if (findException(exceptions, job+"-aged", kind, "") != nil) != strings.Contains(says, "warning") {
					t.Errorf("%s, %s: the manual says%s", kind, job, says)
				}
				if findException(exceptions, job, kind, "") != nil {
					t.Errorf("%s, %s: the manual promises equal rows while history is complete", kind, job)
				}
			}
		}
	}
}
