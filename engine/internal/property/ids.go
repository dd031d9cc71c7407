package property

import (
	"slices"
	"strings"
)

// IDs describes the IDs of some rows. Rows with origins that do not overlap never share an ID.
type IDs struct {
	Origins []Origin
	// Expansions counts the operators that have made several rows of one since the origin, also in other tables. The
	// first of those rows keeps the ID, and the others mix in this count, so each expansion makes IDs of its own.
	Expansions int
	// Inherited says that an input table has Flaws in these IDs.
	Inherited bool

	// The remaining fields concern only the current query.

	// Flaws are the reasons why two of these rows may share an ID.
	Flaws Flaws
	// Expanded and LookedUp say that the rows have passed an expansion, and a join with at most one match.
	Expanded, LookedUp bool
}

// Origin is an operator that gives rows new IDs.
type Origin struct {
	Table string
	// Number tells the operators of a table apart. It is 0 for all aggregates, whose IDs depend only on their groups.
	Number int
	// Keys and Span describe the groups of an aggregate: the number of keys, and the length of a window in µs.
	Keys int
	Span int64
	// Joins counts the joins of two streams that have combined these IDs with others.
	Joins int
}

// AnySpan is the Span of sessions, and of windows that another operator has made.
const AnySpan = -1

// NewIDs describes the IDs that an operator makes.
func NewIDs(o Origin) IDs { return IDs{Origins: []Origin{o}} }

func (o Origin) overlaps(other Origin) bool {
	if o.Span == AnySpan || other.Span == AnySpan {
		other.Span = o.Span
	}
	return o == other
}

// Overlaps reports whether one of these rows may have the ID of one of the others.
func (ids IDs) Overlaps(other IDs) bool {
	return slices.ContainsFunc(ids.Origins, func(o Origin) bool { return slices.ContainsFunc(other.Origins, o.overlaps) })
}

// Merge describes these rows together with others.
func (ids IDs) Merge(other IDs) IDs {
	ids.Origins = slices.Clone(ids.Origins)
	for _, o := range other.Origins {
		if !slices.Contains(ids.Origins, o) {
			ids.Origins = append(ids.Origins, o)
		}
	}

	ids.Expansions = max(ids.Expansions, other.Expansions)
	ids.Inherited = ids.Inherited || other.Inherited
	ids.Flaws |= other.Flaws
	ids.Expanded = ids.Expanded || other.Expanded
	ids.LookedUp = ids.LookedUp || other.LookedUp
	return ids
}

// Pair describes the rows that a join makes of these rows and others.
func (ids IDs) Pair(other IDs) IDs {
	pairs := ids.Merge(other)
	for i := range pairs.Origins {
		pairs.Origins[i].Joins++
	}
	return IDs{Origins: pairs.Origins, Inherited: pairs.Inherited, Flaws: pairs.Flaws}
}

// Flaws is a set of ways in which the rules of feature level 8 and earlier give wrong rows.
type Flaws uint8

// The flaws.
const (
	// SharedByBranches: two branches of a union give their rows the same IDs.
	SharedByBranches Flaws = 1 << iota
	// SharedByExpansions: two expansions give their rows the same IDs.
	SharedByExpansions
	// RetractedByLookups: when a row is revised, a join with one match retracts the rows that an expansion made of it.
	RetractedByLookups
	// MatchedNulls: a FULL JOIN of streams pairs the rows whose keys are NULL.
	MatchedNulls
)

// String describes the flaws for a user.
func (f Flaws) String() string {
	var reasons []string
	if f&SharedByBranches != 0 {
		reasons = append(reasons, "the branches of its UNION ALL can give different rows the same ID")
	}
	if f&(SharedByExpansions|RetractedByLookups) != 0 {
		reasons = append(reasons, "its joins and explodes can give different rows the same ID")
	}
	if f&MatchedNulls != 0 {
		reasons = append(reasons, "its FULL JOIN matches NULL keys with each other")
	}
	return strings.Join(reasons, ", and ")
}
