package values

import (
	"cmp"
	"fmt"
)

// Notation says how to read the values of a column that have several interpretations, such as 1,250 and 1/4/2027. The
// zero Notation leaves them ambiguous.
type Notation struct {
	DecimalMark byte  // '.' or ',', or 0 if it is unknown
	RuledOut    uint8 // a bit set of the orders of day, month and year that the dates do not have
}

// ParseNotation parses the decimal mark and date order that a user has declared. Either may be empty.
func ParseNotation(decimalMark, dateOrder string) (n Notation, err error) {
	switch decimalMark {
	case "":
	case ".", ",":
		n.DecimalMark = decimalMark[0]
	default:
		return n, fmt.Errorf(`decimal_mark is "." or ",", not %q`, decimalMark)
	}

	order, known := map[string]orders{"": all, "dmy": dayFirst, "mdy": monthFirst, "ymd": yearFirst}[dateOrder]
	if !known {
		return n, fmt.Errorf("date_order is dmy, mdy or ymd, not %q", dateOrder)
	}
	n.RuledOut = uint8(all &^ order)
	return n, nil
}

// AmbiguousError reports a number or a date that has several interpretations, with no evidence for one of them.
type AmbiguousError struct {
	error
	IsDate bool
}

func marksOf(decimalMark byte) marks {
	return marks{comma: decimalMark == ',', point: decimalMark == '.'}
}

// Settle is called after Look for a file that is fetched repeatedly. It adds the notation that earlier versions of the
// file have established for each column, and returns the notations to remember for the next version. A declared
// notation overrides all evidence.
//
// Evidence in the current file takes precedence over what is remembered. If it contradicts the remembered notation of
// one column, the file may have been saved in another locale, so the columns without evidence of their own follow the
// current file.
func (f *File) Settle(columns []*Column, declared Notation, earlier []Notation) []Notation {
	f.rememberMarks(columns, earlier)
	f.rememberOrders(columns, earlier)

	settled := make([]Notation, len(columns))
	for i, c := range columns {
		c.declare(declared)
		settled[i] = c.notation()
	}
	return settled
}

// rememberMarks gives the earlier decimal mark to each numeric column whose values do not determine one. It does
// nothing if the file has one clear mark, and some column contradicts its earlier mark.
func (f *File) rememberMarks(columns []*Column, earlier []Notation) {
	contradicted := false
	for i, c := range columns {
		was := earlier[i].DecimalMark
		is := c.marks.only()
		contradicted = contradicted || (was != 0 && is != 0 && was != is)
	}
	if contradicted && f.marks.only() != 0 {
		return
	}

	for i, c := range columns {
		was := earlier[i].DecimalMark
		if was != 0 && c.marks.only() == 0 && isNumber(c.kind) {
			c.marks = marksOf(was)
			f.marks = marks{f.marks.comma || c.marks.comma, f.marks.point || c.marks.point}
		}
	}
}

// rememberOrders is rememberMarks for date orders. Evidence is contradictory if it rules out all orders.
func (f *File) rememberOrders(columns []*Column, earlier []Notation) {
	// These sets hold the orders that are ruled out. A column contradicts its earlier notation if its own dates leave
	// some order, but leave none that was possible before.
	contradicted := false
	for i, c := range columns {
		contradicted = contradicted || (c.orders != all && c.orders|orders(earlier[i].RuledOut) == all)
	}
	if contradicted && f.orders != all {
		return
	}

	for i, c := range columns {
		switch was := orders(earlier[i].RuledOut); {
		case was == none || !isTime(c.kind):
		case c.orders == all: // The column's own dates contradict each other.
			c.orders = was
		case c.orders|was != all:
			c.orders |= was
			f.orders |= was
		}
	}
}

// declare replaces the column's evidence by the parts of n that are set.
func (c *Column) declare(n Notation) {
	if n.DecimalMark != 0 {
		c.marks = marksOf(n.DecimalMark)
		c.file.Exact = false
	}
	if n.RuledOut != 0 {
		c.orders = orders(n.RuledOut)
	}
}

// notation returns the notation by which the column's ambiguous values are read.
func (c *Column) notation() Notation {
	switch {
	case isNumber(c.kind) && c.marks == (marks{}):
		return Notation{DecimalMark: c.file.marks.only()}
	case isNumber(c.kind):
		return Notation{DecimalMark: c.marks.only()}
	case !isTime(c.kind):
		return Notation{}
	}

	// Use the evidence of the whole file if that leaves an order, else that of the column, and else allow all orders.
	// cmp.Or picks the first set that is not empty.
	left := cmp.Or(all&^(c.orders|c.file.orders), all&^c.orders, all)
	return Notation{RuledOut: uint8(all &^ left)}
}

// Under returns a reader for the same column that knows only the given notations, and none of the current evidence. It
// shows how a value would have been read in an earlier version of the file.
func (c *Column) Under(declared, earlier Notation) *Column {
	file := &File{Exact: c.file.Exact, Plain: c.file.Plain}
	under := &Column{file: file, kind: c.kind, begun: c.begun, unit: c.unit}
	under.marks = marksOf(earlier.DecimalMark)
	under.orders = orders(earlier.RuledOut)
	under.declare(declared)
	return under
}
