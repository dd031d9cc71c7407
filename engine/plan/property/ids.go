package property

import (
	"slices"
	"strings"
)

// IDs describes where the IDs of an operator's output rows come from. Rows whose origins do not overlap never share an
// ID.
type IDs struct {
	Origins []Origin
	// Expansions counts the operators since the origin that turn one row into several, including those in other tables.
	// The first of the resulting rows keeps the ID. The others hash this count into theirs, so each expansion makes
	// distinct IDs.
	Expansions int
	// Inherited means that these IDs come from an input table that has Flaws.
	Inherited bool

	// The remaining fields concern only the current query.

	// Flaws are the reasons why two of these rows may share an ID.
	Flaws Flaws
	// Expanded means that the rows have passed an expansion. LookedUp means that they have passed a join with at most
	// one match.
	Expanded, LookedUp bool
}

// Origin is an operator that gives rows new IDs.
type Origin struct {
	Table string
	// Number distinguishes the operators of a table. It is 0 for all aggregates, whose IDs depend only on their groups.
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

// overlaps reports whether two origins can produce the same ID. AnySpan matches every span.
func (o Origin) overlaps(other Origin) bool {
	if o.Span == AnySpan || other.Span == AnySpan {
		other.Span = o.Span
	}
	return o == other
}

// Overlaps reports whether a row described by ids may have the same ID as a row described by other.
func (ids IDs) Overlaps(other IDs) bool {
	return slices.ContainsFunc(ids.Origins, func(o Origin) bool { return slices.ContainsFunc(other.Origins, o.overlaps) })
}

// Merge describes the union of the rows described by ids and by other.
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

// Pair describes the rows that a join of two streams makes from the rows described by ids and by other.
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
	// SharedByBranches means that two branches of a union give their rows the same IDs.
	SharedByBranches Flaws = 1 << iota
	// SharedByExpansions means that two expansions give their rows the same IDs.
	SharedByExpansions
	// RetractedByLookups means that when a row is revised, a join with one match retracts the rows that an expansion
	// made of it.
	RetractedByLookups
	// MatchedNulls means that a FULL JOIN of streams pairs the rows whose keys are NULL.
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
