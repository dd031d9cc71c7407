package ddl

import (
	"cmp"
	"slices"

	"signalbox/engine/plan"
	"signalbox/engine/stream"
	"signalbox/internal/civil"
)

// RowKind says what each row of a streaming table stands for.
type RowKind uint8

// The kinds of row.
const (
	OfReading RowKind = iota // one reading, or a match of a join
	OfPeriod                 // a window, day, month or session, which stays a record of that time
	OfPresent                // a key, whose row is replaced as readings come; also all rows of complete mode
)

func (k RowKind) String() string { return [...]string{"reading", "period", "present"}[k] }

// Dependence says which readings a row is computed from.
type Dependence uint8

// The dependences.
const (
	OnOwnTime    Dependence = iota // the readings in a bounded range of event time
	OnNeighbours                   // also some readings before or after it, however far away, as with lag
	OnAllEarlier                   // any earlier reading, as with a running sum or an all-time total
)

// Class classifies a streaming table. Repair, refresh, resending and rules all base their decisions on it.
//
// It follows from the plans of the table and of those that it reads, never from rows or state, so all nodes agree.
// docs/history.md says what it means for each operation.
type Class struct {
	Rows    RowKind
	Depends Dependence
	Time    EventTime

	// Spacing is how far apart (µs) the windows or calendar periods of the table's own query end. It is 0 if no
	// watermark closes any of them.
	Spacing int64
	// Windowed says that the table, or a table upstream of it, has a Spacing.
	Windowed bool
	// ShowsOpen says that such a table emits rows before their period is over.
	ShowsOpen bool
	// Ahead is how long (µs) a row may wait for later readings, as with lead.
	Ahead int64
}

// Classify describes a relation whose inputs are in the catalog. A stream or static table has the zero Class.
func (c *Catalog) Classify(r *Relation) (class Class) {
	if r == nil || r.Kind != KindStreaming {
		return class
	}

	class.Time = c.EventTime(r)
	class.Spacing = spacing(r.Query.Root)

	class.Windowed = c.anyTable(r, "windowed", func(x *Relation) bool { return spacing(x.Query.Root) > 0 })
	class.ShowsOpen = c.anyTable(r, "shows open", func(x *Relation) bool {
		return spacing(x.Query.Root) > 0 && x.Query.Mode != plan.Append
	})
	if c.isGrouped(r) {
		class.Rows = OfPeriod
	}

	// A table that is read by several paths counts once, so this sum does not follow from those of the inputs.
	if c.anyTable(r, "looks ahead", func(x *Relation) bool { return lookAheadWait(x) > 0 }) {
		for _, x := range append(c.Dependencies(r.Reads), r) {
			if x.Kind == KindStreaming {
				class.Ahead += lookAheadWait(x)
			}
		}
	}

	// rows describes how the table's columns follow event time; see coverage.Rows.
	rows := c.timeCoverage(r, false)
	if rows.Current && r.Changelog == plan.Upsert && !closesAllGroups(r.Query) {
		class.Rows = OfPresent
	}

	if rows.Cumulative {
		class.Depends = OnAllEarlier
	} else if rows.Partial {
		class.Depends = OnNeighbours
	}

	return class
}

// lookAheadWait returns how long (µs) the table's own query may hold a row while an OVER waits for later readings.
func lookAheadWait(r *Relation) (wait int64) {
	for n := range plan.All(r.Query.Root) {
		over, ok := n.(*plan.Analytic)
		if ok && plan.IsStreaming(over) && over.LooksAhead() && over.When() != plan.OverWindow {
			wait += cmp.Or(r.Options.StateTTL, stream.DefaultHorizon)
		}
	}
	return wait
}

// closesAllGroups reports whether a query aggregates, and a watermark eventually closes each of its groups.
func closesAllGroups(q *plan.Query) bool {
	all := plan.Aggregates(q.Root)
	endless := func(a *plan.Aggregate) bool { return a.EventKey < 0 }
	return q.Mode != plan.Complete && len(all) > 0 && !slices.ContainsFunc(all, endless)
}

// spacing returns Class.Spacing for a plan. It takes calendar periods and sessions to be a day apart.
func spacing(root plan.Node) (apart int64) {
	closes := false
	for n := range plan.All(root) {
		switch n := n.(type) {
		case *plan.TimeAssign:
			apart = max(apart, n.Slide)
		case *plan.Aggregate:
			closes = closes || n.EventKey >= 0
		}
	}

	if apart == 0 && closes {
		return civil.Day
	}
	return apart
}
