package property

import "slices"

// Bound says how far a time has advanced: no row that is still to come has an earlier value. A row may have exactly
// the value of the bound.
//
// A bound is an expression tree, which a running query evaluates. Its nodes are immutable, and are shared by all
// columns that follow the same time. A nil *Bound means that there is no bound. DESIGN.md has an example.
type Bound struct {
	Kind   Kind
	Inputs []*Bound

	// At maps the value of the input to the value of this bound, and never decreases. If At is nil, Offset (µs) is
	// added instead.
	At     func(t int64) int64
	Offset int64

	// Node is the scan of a Source, or the aggregate of OpenSessions.
	Node any
	// Column and Of are the ordinal and the description of a Source's column.
	Column int
	Of     TableColumn
	// Delay is the DELAY (µs) of the WATERMARK clause of a Declared bound.
	Delay int64

	lag   int64 // this node's share of Lag, in µs
	loose bool  // whether this node makes the bound Loose
	size  int   // the number of nodes in the tree, which maxBoundSize limits
}

// Kind is the meaning of a node of a Bound.
type Kind uint8

// The kinds of node.
const (
	// Source is the time that the agents of a stream certify, or that another table reports to its readers.
	Source Kind = iota
	// Declared is a WATERMARK clause. For the operators of the query it stands for the query's watermark, while readers
	// of the query see its input. It has no input if only the rows themselves advance it.
	Declared
	// Computed is an expression that rises with its input.
	Computed
	// WindowEnd is the end of the first window that contains its input.
	WindowEnd
	// Opaque is an expression that does not rise with its input, such as the hour of a time. It bounds nothing.
	Opaque
	// Mark is the watermark of an operator: its input, but never more than the watermark of the query.
	Mark
	// Held is the earliest time in the rows that an operator holds back, given its Mark.
	Held
	// OpenSessions is the start of the oldest open session. It depends on state, so only readers can use it.
	OpenSessions
	// Least is the smallest of its inputs.
	Least
)

// maxBoundSize limits the nodes of a tree. Nested subqueries could otherwise double them at each level.
const maxBoundSize = 512

// withInputs returns a copy of b with the given inputs. It returns nil if an input is nil, or if the tree would exceed
// maxBoundSize.
func (b Bound) withInputs(inputs ...*Bound) *Bound {
	b.Inputs = inputs
	b.size = 1
	for _, in := range inputs {
		if in == nil {
			return nil
		}
		b.size += in.size
	}
	if b.size > maxBoundSize {
		return nil
	}
	return &b
}

// NewSource returns the bound of a column of a scan, or nil if the column has none.
func NewSource(scan any, column int, of TableColumn) *Bound {
	if !of.Bounded {
		return nil
	}
	return Bound{Kind: Source, Node: scan, Column: column, Of: of}.withInputs()
}

// Unknown returns a placeholder for a time without a bound, which an operator can replace by its watermark.
func Unknown() *Bound { return Bound{Kind: Opaque}.withInputs() }

// Declare returns the bound of a WATERMARK clause over b, which may be nil.
//
// As in Spark, a reading exactly at the watermark is late, so the bound lies 1 µs after the watermark. The bound equals
// the watermark, however, if rows that are on time can have exactly that value.
func (b *Bound) Declare(delay int64) *Bound {
	const leastDelay = 1000 // watermarks have whole milliseconds

	declared := Bound{Kind: Declared, Delay: delay, Offset: 1}
	if !b.Usable() || b.size == maxBoundSize {
		return declared.withInputs()
	}
	if b.rounded() || (b.Reached() && delay < leastDelay) {
		declared.Offset = 0
	}
	return declared.withInputs(b)
}

// Map returns the bound that results from applying the function at to b.
func (b *Bound) Map(kind Kind, at func(int64) int64) *Bound {
	return Bound{Kind: kind, At: at}.withInputs(b)
}

// Add returns a bound that lies offset µs after b.
func (b *Bound) Add(kind Kind, offset int64) *Bound {
	return Bound{Kind: kind, Offset: offset}.withInputs(b)
}

// OpenSessions returns the bound of the start of an aggregate's sessions, given its mark b.
func (b *Bound) OpenSessions(aggregate any) *Bound {
	return Bound{Kind: OpenSessions, Node: aggregate, loose: true}.withInputs(b)
}

// Loosened returns b as a Loose bound.
func (b *Bound) Loosened() *Bound { return Bound{Kind: Held, loose: true}.withInputs(b) }

// Lagging returns b as a bound that a join holds back by lag µs.
func (b *Bound) Lagging(lag int64) *Bound { return Bound{Kind: Held, lag: lag}.withInputs(b) }

// LeastOf returns the minimum of the bounds. It returns nil if there are none, or if any of them is nil.
func LeastOf(bounds ...*Bound) *Bound {
	var distinct []*Bound
	for _, b := range bounds {
		if !slices.Contains(distinct, b) {
			distinct = append(distinct, b)
		}
	}

	switch len(distinct) {
	case 0:
		return nil
	case 1:
		return distinct[0]
	}
	return Bound{Kind: Least}.withInputs(distinct...)
}

// Rewrite replaces the topmost nodes for which replace reports true. It returns b itself if there are none.
func (b *Bound) Rewrite(replace func(*Bound) (*Bound, bool)) *Bound {
	if b == nil {
		return nil
	}
	if replacement, ok := replace(b); ok {
		return replacement
	}

	inputs := make([]*Bound, len(b.Inputs))
	for i, in := range b.Inputs {
		inputs[i] = in.Rewrite(replace)
	}
	if slices.Equal(inputs, b.Inputs) {
		return b
	}
	return b.withInputs(inputs...)
}

// Replace returns b with a replacement for each occurrence of old.
func (b *Bound) Replace(old, replacement *Bound) *Bound {
	return b.Rewrite(func(x *Bound) (*Bound, bool) { return replacement, x == old })
}

// Follows reports whether b is other, or is computed from other alone.
func (b *Bound) Follows(other *Bound) bool {
	switch {
	case b == nil:
		return false
	case b == other:
		return true
	}
	independent := func(in *Bound) bool { return !in.Follows(other) }
	return len(b.Inputs) > 0 && !slices.ContainsFunc(b.Inputs, independent)
}

// Underlying returns the bound of the event time that a column is computed from.
func (b *Bound) Underlying() *Bound {
	return b.Rewrite(func(x *Bound) (*Bound, bool) {
		switch {
		case x.Kind == Least:
			return nil, false
		case len(x.Inputs) == 1 && (x.Kind == Computed || x.Kind == WindowEnd || x.Kind == Opaque):
			return x.Inputs[0].Underlying(), true
		}
		return x, true
	})
}

// Find returns the first node, in preorder, for which wanted reports true, or nil.
func (b *Bound) Find(wanted func(*Bound) bool) *Bound {
	if b == nil || wanted(b) {
		return b
	}
	for _, in := range b.Inputs {
		if found := in.Find(wanted); found != nil {
			return found
		}
	}
	return nil
}

// Has reports whether b contains a node of any of the kinds.
func (b *Bound) Has(kinds ...Kind) bool {
	return b.Find(func(x *Bound) bool { return slices.Contains(kinds, x.Kind) }) != nil
}

// Usable reports whether b bounds anything.
func (b *Bound) Usable() bool { return b != nil && !b.Has(Opaque) }

// Observed reports whether b is a WATERMARK that only new rows advance.
func (b *Bound) Observed() bool { return b.Kind == Declared && len(b.Inputs) == 0 }

// Reached reports whether rows that are on time commonly have exactly the value of the bound. That is true of a
// window's start, for example. Readings, in contrast, equal the watermark of their stream only by chance.
func (b *Bound) Reached() bool {
	reached := func(x *Bound) bool { return x.Of.Reached || x.Kind == Mark || x.At != nil }
	return b.Find(reached) != nil
}

// rounded reports whether a function lies between the sources and b. No DELAY keeps rows away from such a bound,
// because the delay is subtracted first.
func (b *Bound) rounded() bool {
	return b.Find(func(x *Bound) bool { return x.At != nil }) != nil
}

// Loose reports whether rows may arrive behind the bound although their readings were on time. Some bounds are loose on
// purpose. Otherwise one device could stop the bound for all others, with a session that never ends or a reading that
// has no successor.
func (b *Bound) Loose() bool {
	switch {
	case b.loose || b.Of.Loose:
		return true
	case b.Kind == Mark: // its operator has dealt with such rows
		return false
	}
	return slices.ContainsFunc(b.Inputs, (*Bound).Loose)
}

// Lag is the time (µs) by which joins of streams hold the bound back.
func (b *Bound) Lag() int64 {
	below := b.Of.Lag
	for _, in := range b.Inputs {
		below = max(below, in.Lag())
	}
	return below + b.lag
}
