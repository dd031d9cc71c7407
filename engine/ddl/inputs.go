package ddl

import (
	"slices"
	"strings"
	"sync"

	"signalbox/engine/plan"
	"signalbox/engine/sql"
	"signalbox/internal/lists"
)

// This file answers questions about everything that a table reads, directly or through other tables. Tables can share
// inputs, so the number of paths to a stream can be exponential. No walk may follow each of them, or start again for
// each table: derive a property from those of the table's inputs, with Derived.

// derivations caches the results of Derived. Readers of views and plans share a catalog, so it has a lock.
type derivations struct {
	mu      sync.Mutex
	answers map[derivationKey]any
}

type derivationKey struct {
	table    string
	question any
}

// Derived returns a property of r, and calls derive only the first time that the catalog is asked for it. question is a
// comparable value that names the property and has its arguments. The property must depend only on the declarations of r
// and of what it reads, and callers must not change it.
//
// The cache belongs to the catalog, because the next catalog may have the same relation over other inputs.
//
//go:noinline // a copy at each of the many calls would enlarge the agent
func Derived[T any](c *Catalog, r *Relation, question any, derive func() T) T {
	answer, isKnown := c.recall(r, question)
	if !isKnown {
		answer = derive()
		c.remember(r, question, answer)
	}
	return answer.(T)
}

func (c *Catalog) recall(r *Relation, question any) (answer any, isKnown bool) {
	c.derived.mu.Lock()
	defer c.derived.mu.Unlock()
	answer, isKnown = c.derived.answers[derivationKey{r.Name, question}]
	return answer, isKnown && c.Find(r.Name) == r
}

// remember caches an answer, unless r is not in the catalog, such as a table that is still being planned.
func (c *Catalog) remember(r *Relation, question, answer any) {
	if c.Find(r.Name) != r {
		return
	}

	c.derived.mu.Lock()
	defer c.derived.mu.Unlock()
	if c.derived.answers == nil {
		c.derived.answers = map[derivationKey]any{}
	}
	c.derived.answers[derivationKey{r.Name, question}] = answer
}

// anyTable reports whether test holds for r or for a streaming table that it reads, directly or indirectly. question
// names the test.
func (c *Catalog) anyTable(r *Relation, question string, test func(*Relation) bool) bool {
	return r != nil && r.Kind == KindStreaming && Derived(c, r, question, func() bool {
		return test(r) || slices.ContainsFunc(r.Reads, func(name string) bool { return c.anyTable(c.Find(name), question, test) })
	})
}

// StreamsOf returns the lower-case names of the streams that a streaming table reads, also through other tables, in the
// order in which a depth-first search finds them.
func (c *Catalog) StreamsOf(r *Relation) []string {
	return Derived(c, r, "streams", func() (streams []string) {
		seen := map[string]bool{}
		for _, name := range r.Reads {
			var found []string
			if input := c.Find(name); input != nil && input.Kind == KindStream {
				found = []string{name}
			} else if input != nil {
				found = c.StreamsOf(input)
			}

			for _, s := range found {
				if !seen[s] {
					seen[s] = true
					streams = append(streams, s)
				}
			}
		}
		return streams
	})
}

// Newest is the latest event time in the streams that a query reads, also through other tables; 0 when there is none.
func (c *Catalog) Newest(reads []string) (at int64) {
	for _, name := range reads {
		r := c.Find(name)
		if r == nil {
			continue
		}

		at = max(at, r.Newest)
		if r.Kind == KindStreaming {
			at = max(at, c.Newest(c.StreamsOf(r)))
		}
	}
	return at
}

// Dependencies returns the relations with these names and all that they read, in the order of the catalog.
func (c *Catalog) Dependencies(names []string) []*Relation {
	var positions []int
	seen := map[int]bool{}
	for pending := slices.Clone(names); len(pending) > 0; pending = pending[1:] {
		if at, ok := c.positions[strings.ToLower(pending[0])]; ok && !seen[at] {
			seen[at] = true
			positions = append(positions, at)
			pending = append(pending, c.Relations[at].Reads...)
		}
	}

	slices.Sort(positions)
	return lists.Map(positions, func(at int) *Relation { return c.Relations[at] })
}

// Readers returns the names of the streaming tables that read any of some relations, directly or through other tables.
func (c *Catalog) Readers(names ...string) (out []string) {
	for _, lowerName := range c.readers(lists.Map(names, strings.ToLower), nil) {
		out = append(out, c.Find(lowerName).Name)
	}
	return out
}

// readers is Readers with lower-case names. It leaves out the tables that skip selects, and those that are reached only
// through such tables. skip may be nil.
func (c *Catalog) readers(lowerNames []string, skip func(lowerName string) bool) (found []string) {
	read := map[string]bool{}
	for _, name := range lowerNames {
		read[name] = true
	}

	for _, r := range c.Relations { // One pass is enough, because a table comes after its inputs.
		name := strings.ToLower(r.Name)
		if slices.ContainsFunc(r.Reads, func(input string) bool { return read[input] }) && (skip == nil || !skip(name)) {
			read[name] = true
			found = append(found, name)
		}
	}
	return found
}

// columnsRead adds up the columns of the relations that each table and rule reads.
func (c *Catalog) columnsRead() (columns int) {
	add := func(names []string) {
		for _, name := range names {
			if input := c.Find(name); input != nil {
				columns += len(input.Schema.Fields)
			}
		}
	}

	for _, r := range c.Relations {
		add(r.Reads)
	}
	for _, r := range c.Rules {
		add(r.Reads)
	}
	return columns
}

// These limits bound what lies below a proposed table.
const (
	// MaxTableLayers limits a chain of tables that each read the one before.
	MaxTableLayers = 256
	// MaxTableOperators limits the operators of a table together with those of the tables that it reads. A table counts
	// once for each path that leads to it, because one reading can arrive by all of them.
	MaxTableOperators = 20_000
)

// depth is what those limits measure.
type depth struct{ layers, operators int64 }

func (c *Catalog) depthOf(r *Relation) depth {
	if r == nil || r.Kind != KindStreaming {
		return depth{}
	}

	return Derived(c, r, "depth", func() (d depth) {
		for n := range plan.All(r.Query.Root) {
			d.operators++
			if scan, ok := n.(*plan.Scan); ok {
				below := c.depthOf(c.Find(scan.Table))
				d.layers = max(d.layers, below.layers)
				d.operators += below.operators
			}
		}
		return depth{d.layers + 1, min(d.operators, 1<<40)} // so that no sum overflows
	})
}

// checkDepth refuses a proposal that takes a table beyond those limits. A running table that is beyond them may stay as
// large as it is.
func (p *planner) checkDepth(r *Relation) error {
	if p.budget == nil {
		return nil
	}

	old := p.Find(r.Name)
	was, is := p.depthOf(old), p.next.depthOf(r)
	switch {
	case is.layers > max(MaxTableLayers, was.layers):
		return errTooManyLayers(r.Name)
	case is.operators > max(MaxTableOperators, was.operators):
		return Errorf(sql.Pos{}, "QUERY_TOO_LARGE", "%s and the tables that it reads have more than %d operators "+
			"(MaxTableOperators), counting a table each time that it is read; use fewer layers of tables", r.Name, MaxTableOperators)
	case r != old:
		// Some work, such as finding the period of nested windows, is in proportion to what lies below the table.
		p.budget.Spend(int(min(is.operators, MaxTableOperators)))
	}
	return nil
}

func errTooManyLayers(table string) error {
	return Errorf(sql.Pos{}, "QUERY_TOO_LARGE", "%s ends a chain of more than %d tables (MaxTableLayers); "+
		"combine some of them into one query", table, MaxTableLayers)
}
