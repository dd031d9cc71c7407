package plan

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"slices"
	"strconv"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/expr"
)

// Meaning is what an operator computes, independent of the names that its query uses. It decides whether state can be
// kept when a query changes:
//
//	before, after := plan.MeaningOf(old.Root).States(), plan.MeaningOf(new.Root).States()
//
// These are the stateful operators of both plans, inputs first. One can take over the state of another if their IDs
// are equal. Otherwise before[i].Changes(after[i]) names the parts that differ, in the operator or below it, such as
// {"window", ["10 seconds"], ["30 seconds"]}. If only "aggregates" differ, the unchanged aggregates may still keep
// their state; see Continues.
//
// An ID does not depend on Free parts (such as delays), the options of the table (state_ttl, allowed_lateness, mode),
// columns that the operator does not read, aliases from projections, or anything above the operator. A projection has
// no Meaning of its own: its expressions are inlined where they are used.
type Meaning struct {
	Operator
	ID     string
	Inputs []*Meaning
	Node   Node

	typed   Operator // like Operator, but with the type after each column of a stream or table
	columns columns
}

// columns describes each output column of an operator as an expression over the scanned columns. The texts in typed
// include the types of the scanned columns, and those in plain do not.
type columns struct{ plain, typed []string }

// MeaningOf returns the meaning of a plan.
func MeaningOf(n Node) *Meaning { return meaningOf(n, nil) }

// Expressions says what each column of a plan computes, whatever the query calls it. rename, unless it is nil, gives
// the columns of the scanned tables other names.
func Expressions(n Node, rename func(table, column string) string) []string {
	return meaningOf(n, rename).columns.plain
}

func meaningOf(n Node, rename func(table, column string) string) *Meaning {
	m := &Meaning{Node: n}
	for _, in := range Inputs(n) {
		m.Inputs = append(m.Inputs, meaningOf(in, rename))
	}

	in := inputColumns(m.Inputs)
	m.Operator, m.typed = n.describe(in.plain), n.describe(in.typed)
	m.columns = columns{outputTexts(n, in.plain, m.computed), outputTexts(n, in.typed, m.typed.computed)}

	switch n := n.(type) {
	case *Project:
		below := m.Inputs[0] // A projection only changes the columns of its input's Meaning.
		below.columns = m.columns
		return below
	case *Scan:
		m.columns = columns{}
		for _, f := range n.Out.Fields {
			if rename != nil {
				f.Name = rename(n.Table, f.Name)
			}
			m.columns.plain = append(m.columns.plain, f.Name)
			m.columns.typed = append(m.columns.typed, f.Name+" "+f.Type.String())
		}
	}

	m.ID = m.id()
	return m
}

// inputColumns concatenates the columns of all inputs. The columns of every input but the first are qualified with the
// names of the tables that they come from.
func inputColumns(inputs []*Meaning) columns {
	var out columns
	for i, in := range inputs {
		from := ""
		if i > 0 {
			from = in.qualifier(inputs[:i]) + "."
		}
		for c := range in.columns.plain {
			out.plain = append(out.plain, from+in.columns.plain[c])
			out.typed = append(out.typed, from+in.columns.typed[c])
		}
	}
	return out
}

// qualifier returns the prefix for the columns of input m: the names of its tables. If one of the inputs in before
// reads the same table, a number is appended to tell them apart.
func (m *Meaning) qualifier(before []*Meaning) string {
	tables := func(ms ...*Meaning) (out []string) {
		for _, m := range ms {
			for s := range Scans(m.Node) {
				out = append(out, strings.ToLower(s.Table))
			}
		}
		return out
	}

	mine := tables(m)
	others := tables(before...)
	name := strings.Join(mine, "+")
	if slices.ContainsFunc(mine, func(t string) bool { return slices.Contains(others, t) }) {
		name += " " + strconv.Itoa(len(others)+1)
	}
	return name
}

// outputTexts returns a text for each output column of n. in holds the texts of the input columns, and computed those of
// the columns that n computes. Most operators append the computed columns to those of their input.
func outputTexts(n Node, in, computed []string) []string {
	var out []string
	fields := n.Schema().Fields
	switch n.(type) {
	case *Project, *Aggregate: // All their columns are computed.
	case *Union, *SetOp, *Recursive:
		for i := range fields {
			out = append(out, setOpColumnText(in, i, len(fields)))
		}
	default:
		out = slices.Clone(in[:min(len(in), len(fields)-len(computed))])
	}

	// Append apostrophes to a text until it is unique.
	taken := map[string]bool{}
	for _, text := range out {
		taken[text] = true
	}
	latest := map[string]string{} // what each text has become last
	for _, c := range computed {
		c = abbreviate(c)
		unique := cmp.Or(latest[c], c)
		for taken[unique] {
			unique += "'"
		}
		taken[unique] = true
		latest[c] = unique
		out = append(out, unique)
	}

	for _, f := range fields[len(out):] {
		out = append(out, f.Name)
	}
	return out
}

// setOpColumnText returns the text of column i of a set operation. in holds the columns of all its inputs, width for each.
func setOpColumnText(in []string, i, width int) string {
	var out []string
	for ; i < len(in); i += width {
		if !slices.Contains(out, in[i]) {
			out = append(out, in[i])
		}
	}
	return abbreviate(strings.Join(out, " or "))
}

// abbreviate shortens a long text and appends its hash. Stacked projections would otherwise make texts grow without
// limit.
func abbreviate(s string) string {
	const longest = 200
	if len(s) <= longest {
		return s
	}
	return strings.ToValidUTF8(s[:longest/2], "") + "…" + hash(s)
}

func hash(s string) string {
	h := fnv.New64a()
	h.Write([]byte(s))
	return fmt.Sprintf("%016x", h.Sum64())
}

// id hashes the operator's name, its parts that are not Free, and the IDs of its inputs.
func (m *Meaning) id() string {
	s := m.Name
	for _, p := range m.typed.Parts {
		if !p.Free {
			s += fmt.Sprintf("\n%s %q", p.Name, p.Values)
		}
	}
	for _, in := range m.Inputs {
		s += "\n" + in.ID
	}
	return hash(s)
}

// States lists the operators of a continuous query that keep state between log entries, inputs first.
func (m *Meaning) States() []*Meaning {
	if _, whole := m.Node.(*Recompute); whole {
		return m.liveStates()
	}

	var out []*Meaning
	for _, in := range m.Inputs {
		out = append(out, in.States()...)
	}
	if stateful(m.Node) {
		out = append(out, m)
	}
	return out
}

// liveStates lists the stateful operators below a Recompute. The recomputed part of the plan keeps no state, so the
// list starts at the LiveRows operators.
func (m *Meaning) liveStates() (out []*Meaning) {
	for _, in := range m.Inputs {
		if LiveRows(in.Node) {
			out = append(out, in.States()...)
		} else {
			out = append(out, in.liveStates()...)
		}
	}
	return out
}

func stateful(n Node) bool {
	switch n := n.(type) {
	case *Watermark, *Dedup, *Limit, *Sort, *Aggregate, *Analytic:
		return IsStreaming(n)
	case *Join:
		return IsStreaming(n.Left) && IsStreaming(n.Right)
	}
	return false
}

// Same reports whether two queries compute the same columns with the same operators, including their Free parts.
func (m *Meaning) Same(to *Meaning) bool {
	return slices.Equal(m.columns.typed, to.columns.typed) && m.sameParts(to)
}

func (m *Meaning) sameParts(to *Meaning) bool {
	same := func(a, b Part) bool { return slices.Equal(a.Values, b.Values) }
	return m.ID == to.ID &&
		slices.EqualFunc(m.typed.Parts, to.typed.Parts, same) &&
		slices.EqualFunc(m.Inputs, to.Inputs, (*Meaning).sameParts)
}

// SameFrames reports whether the functions with OVER in m and below it agree with those of to on the details of their
// frames, which neither the IDs nor Same show. The plans must have the same operators.
func (m *Meaning) SameFrames(to *Meaning) bool {
	return slices.Equal(frameDetails(m.Node), frameDetails(to.Node)) && slices.EqualFunc(m.Inputs, to.Inputs, (*Meaning).SameFrames)
}

// frameDetail is the part of a frame that its text leaves out.
type frameDetail struct {
	open       bool              // the frame reaches the end of the partition
	start, end column.Decimal128 // the offsets of a RANGE over a DECIMAL
}

// frameDetails lists the details of each function with OVER of n. It returns nil without ORDER BY, because the running
// frame then covers the whole partition too.
func frameDetails(n Node) (details []frameDetail) {
	if a, ok := n.(*Analytic); ok && len(a.Order) > 0 {
		for _, c := range a.Calls {
			details = append(details, frameDetail{open: c.Frame.EndUnbounded, start: c.Frame.Start.Dec, end: c.Frame.End.Dec})
		}
	}
	return details
}

// MeaningWithOptions is like MeaningOf, but includes the options of calls such as to_csv, which plans from before
// feature.FormatOptions leave out. It is only for comparisons: its nodes are copies, and no state is stored under its IDs.
func MeaningWithOptions(n Node) *Meaning { return MeaningOf(rewritten(n, expr.WithOptions)) }

// rewritten returns a copy of a plan in which f has replaced every part of every expression.
func rewritten(n Node, f func(expr.Expr) expr.Expr) Node {
	return Rebuilt(n, func(in Node) Node { return rewritten(in, f) }, func(e expr.Expr) expr.Expr { return expr.Rewrite(e, f) })
}

// SameOptions reports whether the state that to takes over from m was computed with the options that to gives to calls
// such as to_csv. The options of aggregates that are added or removed do not matter.
func (m *Meaning) SameOptions(to *Meaning) bool {
	was, is := MeaningWithOptions(m.Node), MeaningWithOptions(to.Node)
	if was.ID == is.ID {
		return true
	}

	// The same aggregates must continue, whether or not their options count.
	places, _, ok := was.Continues(is)
	without := func(n Node) *Meaning { return MeaningOf(rewritten(n, expr.WithoutOptions)) }
	placesWithout, _, _ := without(m.Node).Continues(without(to.Node))
	return ok && slices.Equal(places, placesWithout)
}

// SameRows reports whether two queries select, join and group their input alike, whatever columns they give.
func (m *Meaning) SameRows(to *Meaning) bool {
	if _, comparesRows := m.Node.(*SetOp); comparesRows {
		return m.Same(to)
	}
	listsColumns := func(p Part) bool {
		return p.Name == "aggregates" || p.Name == "columns read" || p.Name == "columns kept"
	}
	parts := func(m *Meaning) []Part { return slices.DeleteFunc(slices.Clone(m.typed.Parts), listsColumns) }
	same := func(a, b Part) bool { return a.Name == b.Name && slices.Equal(a.Values, b.Values) }
	return m.Name == to.Name && slices.EqualFunc(parts(m), parts(to), same) &&
		slices.EqualFunc(m.Inputs, to.Inputs, (*Meaning).SameRows)
}

// SameColumn reports whether column i of m and column j of to are the same expression.
func (m *Meaning) SameColumn(i int, to *Meaning, j int) bool {
	return m.columns.typed[i] == to.columns.typed[j]
}

// Continues reports whether to can take over the groups of m, because only their aggregates differ. places[i] is the
// index in to of the i-th aggregate of m, or -1 if it was removed. added holds the texts of the new aggregates.
func (m *Meaning) Continues(to *Meaning) (places []int, added []string, ok bool) {
	changes := m.Changes(to)
	onlyAggregatesDiffer := len(changes) == 1 && changes[0].Name == "aggregates"
	sameID := func(a, b *Meaning) bool { return a.ID == b.ID }
	if !onlyAggregatesDiffer || m.aggregatesChangingRows() || !slices.EqualFunc(m.Inputs, to.Inputs, sameID) {
		return nil, nil, false
	}

	now := partValues(to.typed.Parts, "aggregates")
	for _, was := range partValues(m.typed.Parts, "aggregates") {
		at := slices.Index(now, was)
		// If m has an aggregate twice, only the first takes the place.
		if slices.Contains(places, at) {
			at = -1
		}
		places = append(places, at)
	}

	for i, name := range partValues(to.Parts, "aggregates") {
		if !slices.Contains(places, i) {
			added = append(added, name)
		}
	}
	return places, added, true
}

// aggregatesChangingRows reports whether m is an aggregate over rows that change. Such an aggregate remembers what each row
// contributes.
func (m *Meaning) aggregatesChangingRows() bool {
	a, ok := m.Node.(*Aggregate)
	if !ok {
		return false
	}
	if a.Revised || a.AddsUp() {
		return true
	}

	// The remaining case is a total over another aggregate.
	isAggregate := func(s *Meaning) bool { _, ok := s.Node.(*Aggregate); return ok }
	hasAggregate := func(in *Meaning) bool { return slices.ContainsFunc(in.States(), isAggregate) }
	return a.EventKey < 0 && a.Window < 0 && slices.ContainsFunc(m.Inputs, hasAggregate)
}

// Change is a part that differs between two plans. From is empty if the part was added, and To if it was removed.
type Change struct {
	Name     string
	From, To []string
}

// Changes lists why m and to have different IDs, inputs first.
func (m *Meaning) Changes(to *Meaning) []Change {
	if m.ID == to.ID {
		return nil
	}

	// Report an added or removed filter as a changed condition, rather than as another operator.
	if _, ok := to.Node.(*Filter); ok && to.Inputs[0].Name == m.Name {
		return []Change{{"condition", nil, partValues(to.Parts, "condition")}}
	}
	if _, ok := m.Node.(*Filter); ok && m.Inputs[0].Name == to.Name {
		return []Change{{"condition", partValues(m.Parts, "condition"), nil}}
	}
	if m.Name != to.Name || len(m.Inputs) != len(to.Inputs) {
		return []Change{{"operator", []string{m.String()}, []string{to.String()}}}
	}

	var out []Change
	for i := range m.Inputs {
		out = append(out, m.Inputs[i].Changes(to.Inputs[i])...)
	}

	for _, name := range partNames(m.Parts, to.Parts) {
		from := partValues(m.Parts, name)
		now := partValues(to.Parts, name)
		if slices.Equal(from, now) { // the texts are equal, but the types of their columns may differ
			from = partValues(m.typed.Parts, name)
			now = partValues(to.typed.Parts, name)
		}
		if !slices.Equal(from, now) {
			out = append(out, Change{name, from, now})
		}
	}
	return out
}

// partNames lists the distinct names of the parts that are not Free.
func partNames(lists ...[]Part) []string {
	var out []string
	for _, list := range lists {
		for _, p := range list {
			if !p.Free && !slices.Contains(out, p.Name) {
				out = append(out, p.Name)
			}
		}
	}
	return out
}

// partValues returns the values of the part with the given name, or nil.
func partValues(parts []Part, name string) []string {
	for _, p := range parts {
		if p.Name == name {
			return p.Values
		}
	}
	return nil
}
