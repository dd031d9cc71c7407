package engine

import (
	"slices"
	"sync"

	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/plan/joinside"
	"signalbox/internal/feature"
)

// This file caches the static sides of joins. In "readings JOIN sites", the side is the rows of sites together with the
// index in which each reading is looked up. A slot is the place in the shared joinside.Pool for a side with given
// contents, so whoever claims the same slot gets the same side. A table that changes row by row has a follower instead,
// which updates its side incrementally; see rowchanges.go.

// largeSideRows is the number of static rows from which a join side counts as large. A side is the indexed input in
// which a join looks up rows. Large sides are shared between queries and engines, and are built ahead of their use.
const largeSideRows = 1000

// joins caches the large static sides of an engine's joins. It is not replicated state: a side that has not been
// prepared is built when the first row needs it, with the same result.
type joins struct {
	// level is the feature level at which the sides were listed, or 0 if they have not been listed yet.
	level int
	sides largeSides
	// tables has the static tables that the sides read, keyed by their relation.Rows.
	tables map[*column.Batch]frozenTable
}

// largeSides is a set of sides, keyed by the digest of their Spec.
type largeSides map[joinside.Digest]*largeSide

// frozenTable is a static table that may be read concurrently with Apply. Each reader takes its own rows.Frozen().
type frozenTable struct {
	rows   *column.Batch
	digest func() joinside.Digest
}

// largeSide has everything that is needed to build a side without the engine's lock. It belongs to one engine or plan.
type largeSide struct {
	spec   joinside.Spec
	level  int
	tables map[string]frozenTable // by plan.Scan.Table
	slot   *joinside.Slot
	side   *joinside.Side // nil until get is called
}

// claim finds the side's slot in the shared pool. The slot depends on the contents of the tables, so this hashes the
// rows of any new table.
func (s *largeSide) claim(pool *joinside.Pool) {
	var tables []joinside.Digest
	for scan := range plan.Scans(s.spec.Node) {
		tables = append(tables, s.tables[scan.Table].digest())
	}
	s.slot = pool.Slot(s.spec.Digest().Over(s.level, tables))
}

func (s *largeSide) get() *joinside.Side {
	if s.side == nil {
		s.side = s.slot.Get(s.build)
	}
	return s.side
}

func (s *largeSide) build() *joinside.Side {
	source := func(scan *plan.Scan) ([]*column.Batch, error) {
		return []*column.Batch{s.tables[scan.Table].rows.Frozen()}, nil
	}
	features := feature.At(s.level)
	opt := batch.Options{Strict: true, MaxRows: MaxStaticRows, NoJoinIndexes: !features.Has(feature.JoinIndexes)}
	return joinside.Build(s.spec, features, func(n plan.Node) (*column.Batch, error) {
		return batch.RunNode(n, source, opt)
	})
}

// prepare builds the side ahead of its use. It ignores a panic, which then recurs with the first row and is attributed
// to its query.
func (s *largeSide) prepare() {
	defer func() { _ = recover() }()
	s.get()
}

// isLarge reports whether a side depends only on static tables, and these have at least largeSideRows rows together.
func (c *catalog) isLarge(spec joinside.Spec, rowsOf func(*relation) *column.Batch) bool {
	if plan.Any(spec.Node, c.varies) {
		return false
	}

	rows := 0
	for scan := range plan.Scans(spec.Node) {
		r := c.find(scan.Table)
		// A table that changes row by row is indexed incrementally; see queryTables.follower.
		if r.Keyed != nil {
			return false
		}
		rows += rowsOf(r).Len
	}
	return rows >= largeSideRows && !slices.ContainsFunc(spec.Exprs(), expr.AsksTime)
}

// lookups lists the sides in which the joins of tables and rules look rows up.
func (c *catalog) lookups() (specs []joinside.Spec) {
	var visit func(n plan.Node)
	visit = func(n plan.Node) {
		if !plan.Any(n, c.varies) {
			return // The node is part of a side.
		}
		if j, ok := n.(*plan.Join); ok {
			// The right side of a correlated join is computed for each row.
			if len(j.Params) > 0 {
				visit(j.Left)
				return
			}
			specs = append(specs, joinside.Of(j))
		}
		for _, in := range plan.ExecutedInputs(n) {
			visit(in)
		}
	}

	for _, r := range c.list {
		if r.Kind == ddl.KindStreaming {
			visit(r.Query.Root)
		}
	}
	for _, r := range c.Rules {
		visit(r.Query.Root)
	}
	return specs
}

// joinsOf captures the large sides of a catalog, without their slots. The caller holds the lock.
func (e *Engine) joinsOf(c *catalog, rowsOf func(*relation) *column.Batch) joins {
	next := joins{level: e.level, sides: largeSides{}, tables: map[*column.Batch]frozenTable{}}
	freeze := func(rows *column.Batch) frozenTable {
		if known, ok := e.joins.tables[rows]; ok {
			next.tables[rows] = known
		} else if _, ok := next.tables[rows]; !ok {
			frozen := rows.Frozen()
			digest := func() joinside.Digest { return joinside.DigestRows(frozen.Frozen()) }
			next.tables[rows] = frozenTable{frozen, sync.OnceValue(digest)}
		}
		return next.tables[rows]
	}

	for _, spec := range c.lookups() {
		if !c.isLarge(spec, rowsOf) {
			continue
		}
		s := &largeSide{spec: spec, level: e.level, tables: map[string]frozenTable{}}
		for scan := range plan.Scans(spec.Node) {
			s.tables[scan.Table] = freeze(rowsOf(c.find(scan.Table)))
		}
		next.sides[spec.Digest()] = s
	}
	return next
}

func (r *relation) currentRows() *column.Batch { return r.Rows }

// listSides lists the large sides again after a change of the catalog or the level. It drops the old slots only after
// it has claimed the new ones, so that unchanged sides are not rebuilt.
func (e *Engine) listSides() {
	next := e.joinsOf(e.cat, (*relation).currentRows)
	for _, s := range next.sides { // unordered: they are independent
		s.claim(e.pool)
	}
	e.joins = next
	e.dropFollowers()
}

// largeSides returns the engine's large sides. It lists them first if it has not done so at the current feature level.
func (e *Engine) largeSides() largeSides {
	if e.joins.level != e.level {
		e.listSides()
	}
	return e.joins.sides
}

// preparedSide returns the cached side for a join. It returns nil for a side that is neither large nor kept up to date
// by a follower.
func (t queryTables) preparedSide(spec joinside.Spec) *joinside.Side {
	if f := t.follower(spec); f != nil {
		return f.Side(t.features(), t.evaluateOver)
	}
	if t.hasOwn() || !t.cat.isLarge(spec, (*relation).currentRows) {
		return nil
	}
	return t.largeSides().get(spec)
}

func (l largeSides) get(spec joinside.Spec) *joinside.Side {
	if s := l[spec.Digest()]; s != nil {
		return s.get()
	}
	return nil
}

// ShareJoins lets an engine that has not run yet use the static sides of joins that another one has prepared.
func (e *Engine) ShareJoins(with *Engine) { e.pool = with.pool }

// PrepareJoins builds the large static sides of joins now, so that no reading has to wait for one.
func (e *Engine) PrepareJoins() {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, s := range e.largeSides() { // unordered: they are independent
		s.prepare()
	}
	for _, spec := range e.cat.lookups() {
		e.prepareFollower(spec)
	}
}

// rowsAfter returns the rows of a static table after the change. The caller holds the lock.
func (p *Plan) rowsAfter(r *relation) *column.Batch {
	if i := slices.IndexFunc(p.rows, func(t tableRows) bool { return t.table == r }); i >= 0 {
		return p.rows[i].rows
	}
	return r.Rows
}

// HasLargeJoins reports whether PrepareJoins may have work to do. Call it after SetRows. It may run concurrently with
// Apply.
func (p *Plan) HasLargeJoins() bool { return len(p.largeSides()) > 0 }

func (p *Plan) largeSides() largeSides {
	p.e.mu.Lock()
	defer p.e.mu.Unlock()
	return p.e.joinsOf(p.next, p.rowsAfter).sides
}

// PrepareJoins builds the large static sides that joins have after the change, unless the engine has them already. For
// as long as this plan is reachable, any plan of the same change finds them at its Commit. Call it after SetRows. It
// may run concurrently with Apply.
func (p *Plan) PrepareJoins() {
	p.sides = p.largeSides()
	for _, s := range p.sides { // unordered: they are independent
		s.claim(p.e.pool)
		s.prepare()
	}
}
