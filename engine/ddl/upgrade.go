package ddl

import (
	"errors"
	"fmt"
	"slices"
	"strconv"

	"signalbox/engine/plan"
	"signalbox/engine/sql"
	"signalbox/internal/feature"
)

// A table is outdated if it runs the plan of an earlier feature level, or if its row IDs can make it lose rows. A
// change upgrades it in one of two ways. A backfill recomputes it, together with its past. A cut-over keeps its state
// and its stored rows, and corrects only what it emits from then on.

// IsOutdated reports whether a relation lacks corrections that it can get at a feature level.
func (r *Relation) IsOutdated(level int) bool {
	features := feature.At(level)
	hasOldPlan := r.Kind == KindStreaming && features.Has(feature.TableUpgrades) && r.Planned < level
	return hasOldPlan || (features.Has(feature.DistinctRowIDs) && r.HasOutdatedIDs())
}

// Advice explains what is wrong with an outdated table. It returns "" for other relations.
func (r *Relation) Advice(level int) string {
	if !r.IsOutdated(level) {
		return ""
	}

	fault := "an earlier release planned it, and its results lack later corrections"
	if r.HasOutdatedIDs() {
		fault = fmt.Sprintf("it can lose rows, because an earlier release created it and %s", r.properties.Flaws)
	}
	return fmt.Sprintf("%s; from feature level %d on, the leader corrects it as signalbox apply --upgrade %s does",
		fault, feature.TableUpgrades.Level(), r.Name)
}

// AtCurrentLevel plans a running table again at the current feature level. It returns false if the query is refused
// there, or if the new plan computes or stores anything differently.
func (s *State) AtCurrentLevel(old *Relation) (*Relation, bool) {
	settings := *old
	settings.Planned = *s.Level
	r, err := s.Restore(&settings)
	if err != nil {
		return nil, false
	}

	was := plan.MeaningWithOptions(old.Query.Root)
	is := plan.MeaningWithOptions(r.Query.Root)
	sameQuery := was.Same(is) && was.SameFrames(is) && old.Query.Mode == r.Query.Mode && closeAlike(old, r)
	sameKeys := slices.Equal(old.Key, r.Key) && old.Time == r.Time
	return r, sameQuery && sameKeys && old.Changelog == r.Changelog && SameSchema(old.Schema, r.Schema)
}

// closeAlike reports whether two plans close their groups and partitions by the same keys, which plan.Meaning does not
// show.
func closeAlike(a, b *Relation) bool {
	closingKeys := func(r *Relation) (keys []string) {
		for n := range plan.All(r.Query.Root) {
			switch n := n.(type) {
			case *plan.Aggregate:
				keys = append(keys, strconv.Itoa(n.EventKey))
			case *plan.Analytic:
				period, _ := n.Period()
				keys = append(keys, fmt.Sprint(period))
			}
		}
		return keys
	}
	return slices.Equal(closingKeys(a), closingKeys(b))
}

// Renumbered lists the append-only tables with outdated IDs that the plan replaces, unless it also edits something. A
// log has received each of their rows, so a backfill would only repeat them there under other IDs.
func (p *Plan) Renumbered() (tables []string) {
	for _, r := range p.Next.Relations {
		switch old := p.Replaces[r]; {
		case old == nil:
		case !sql.Same(old.Text, r.Text):
			return nil
		case old.StoresOutdatedIDs() && r.Changelog == plan.AppendOnly:
			tables = append(tables, r.Name)
		}
	}
	return tables
}

func (p *planner) upgrades(table string) bool { return containsFold(p.change.Upgrade, table) }

func (p *planner) cutsOver(table string) bool {
	return p.upgrades(table) && !containsFold(p.change.Anew, table)
}

// forcesReplanning reports whether the change plans a table again even if its declaration and inputs stay the same.
func (p *planner) forcesReplanning(table string) bool {
	return p.upgrades(table) || containsFold(p.change.Anew, table)
}

// cutOver completes the step of a table that is upgraded without a backfill. It fails if that would lose state or
// duplicate rows.
func (p *planner) cutOver(m *Continued, s *Step) error {
	switch {
	case !p.features().Has(feature.TableUpgrades):
		return fmt.Errorf("an upgrade without a backfill needs feature level %d", feature.TableUpgrades.Level())
	case m.Is.Planned != *p.Level:
		return errors.New("this release refuses its query, for the reason that signalbox check gives")
	case s.Effect == StartsEmpty, m.Aggregate != nil, m.Was.Changelog != m.Is.Changelog, !closeAlike(m.Was, m.Is):
		return errors.New("its state does not fit the corrected query")
	case m.Was.HasOutdatedIDs() && !p.next.canChangeIDsByTime(m.Is):
		return errors.New("new IDs would duplicate the rows that it can still revise")
	}

	m.GetsNewIDs = m.Was.HasOutdatedIDs()
	if s.Effect == Unchanged {
		s.Effect = KeepsState
	}
	s.Because("it is corrected from now on, and older rows stay")
	return nil
}

// canChangeIDsByTime reports whether a time can separate the former IDs of a table from the new ones. Wherever IDs are
// derived from a row that may be revised, all its revisions must fall on the same side.
func (c *Catalog) canChangeIDsByTime(r *Relation) bool {
	isUnfit := func(in plan.Node) bool { return mayBeRevised(in) && !c.hasStableTimes(in) }
	return r.Changelog == plan.AppendOnly || !plan.Any(r.Query.Root, func(n plan.Node) bool {
		switch n.(type) {
		case *plan.Union, *plan.Explode, *plan.Join, *plan.TimeAssign:
			return slices.ContainsFunc(plan.Inputs(n), isUnfit)
		}
		return false
	})
}

// mayBeRevised reports false if an operator never emits a row twice.
func mayBeRevised(root plan.Node) bool {
	return plan.Any(root, func(n plan.Node) bool {
		switch n := n.(type) {
		case *plan.Aggregate:
			return plan.IsStreaming(n)
		case *plan.Scan:
			return n.Stream && n.Changelog != plan.AppendOnly
		}
		return plan.LiveRows(n)
	})
}

// hasStableTimes reports whether the rows of an operator have an event time that no revision changes: that of their
// reading, or the start of their window.
func (c *Catalog) hasStableTimes(n plan.Node) bool {
	switch n := n.(type) {
	case *plan.Aggregate:
		isSession := func(x plan.Node) bool {
			assign, ok := x.(*plan.TimeAssign)
			return ok && assign.Kind != plan.TimeWindow
		}
		return (n.EventKey >= 0 || n.Window >= 0) && !plan.Any(n, isSession)
	case *plan.Scan:
		return c.emitsStableTimes(c.Find(n.Table))
	case *plan.Watermark: // it makes its own column the event time
		if n.Expr != nil || n.Time != n.Input.Schema().Time {
			return false
		}
	}

	lacksThem := func(in plan.Node) bool { return plan.IsStreaming(in) && !c.hasStableTimes(in) }
	return isRowByRow(n) && !plan.LiveRows(n) && !slices.ContainsFunc(plan.Inputs(n), lacksThem)
}

// emitsStableTimes reports whether a relation has a time column that no revision changes.
func (c *Catalog) emitsStableTimes(r *Relation) bool {
	switch {
	case r.Schema.Time < 0:
		return false
	case r.Kind == KindStream || r.Changelog == plan.AppendOnly:
		return true
	case len(plan.Aggregates(r.Query.Root)) == 0:
		return Derived(c, r, "stable times", func() bool { return c.hasStableTimes(r.Query.Root) })
	}
	return slices.Contains(r.Key, r.Schema.Fields[r.Schema.Time].Name)
}

// isRowByRow reports whether the output of an operator for a streaming row depends on no other streaming row.
func isRowByRow(n plan.Node) bool {
	switch n := n.(type) {
	case *plan.Project, *plan.Filter, *plan.Watermark, *plan.Union, *plan.Explode:
		return true
	case *plan.TimeAssign:
		return n.Kind == plan.TimeWindow
	case *plan.Join:
		return !plan.IsStreaming(n.Left) || !plan.IsStreaming(n.Right)
	}
	return false
}
