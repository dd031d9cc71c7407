package batch

import (
	"fmt"

	"signalbox/engine/column"
	"signalbox/engine/expr"
)

// guard ends a run that holds too much memory or has been cancelled. Like every error of a run, this is a panic with a
// stop value, which RunNode recovers and returns. Loops deep inside an operator, such as the comparisons of a sort,
// therefore need no error path.
type guard struct {
	interrupt func() error // Options.Interrupt
	calls     uint32       // counts the calls of poll

	bytes    int64             // the estimated memory that the running operators hold
	max      int64             // the limit for bytes; 0 turns the accounting off
	held     func(int64) error // Options.Held
	reported int64             // the argument of the last call of held

	// dicts caches the size in bytes of the dictionaries of the scanned tables.
	dicts map[*column.Dict]int64
}

// stop is the panic value that ends a run with an error.
type stop struct{ err error }

// check ends the run when there is an error.
func check(err error) {
	if err != nil {
		panic(stop{err})
	}
}

// interruptEvery is how many calls of poll lead to one call of Options.Interrupt.
const interruptEvery = 1024

// TooManyBytes is the error of a query that would hold more memory than it may.
func TooManyBytes(max int64) error {
	return &expr.Error{Phase: expr.Runtime, Condition: "QUERY_TOO_LARGE", SQLState: "54000",
		Message: fmt.Sprintf(
			"the query would hold more than %d bytes of memory; add a filter, name the columns instead of *, or aggregate", max)}
}

// poll checks for an interrupt on every interruptEvery-th call. It is cheap enough to be called for each row.
func (g *guard) poll() {
	if g == nil || g.interrupt == nil {
		return
	}
	g.calls++
	if g.calls%interruptEvery == 0 {
		g.checkInterrupt()
	}
}

// checkInterrupt calls Options.Interrupt, and ends the run if that returns an error.
func (g *guard) checkInterrupt() {
	if g == nil || g.interrupt == nil {
		return
	}
	check(g.interrupt())
}

// hold counts memory that is about to be allocated, and ends the run if the total exceeds the limit.
func (g *guard) hold(bytes int64) {
	if g == nil || g.max <= 0 {
		return
	}
	g.bytes += bytes
	if g.bytes > g.max {
		panic(stop{TooManyBytes(g.max)})
	}
	if more := g.bytes - g.reported; g.held != nil && (more > reportEvery || more < -reportEvery) {
		g.reported = g.bytes
		check(g.held(g.bytes))
	}
}

func (g *guard) release(bytes int64) { g.bytes -= bytes }

// tightShare is the share of the memory limit from which a run spends time to save memory. It leaves most of the limit
// to the operators that follow.
var tightShare = 1.0 / 8

func (g *guard) isTight() bool { return g.max > 0 && float64(g.bytes) > tightShare*float64(g.max) }

// reportEvery is by how many bytes the held memory must change before Options.Held is called again.
const reportEvery = 1 << 20

// holdBriefly checks a temporary allocation against the limit, without counting it afterwards.
func (g *guard) holdBriefly(bytes int64) {
	before := g.bytes
	g.hold(bytes)
	g.bytes = before
}

// holdOnly records that, of the memory counted since g.bytes was before, only the batch out is still held.
func (g *guard) holdOnly(before int64, out *column.Batch) {
	if g.max > 0 {
		g.bytes = before
		g.hold(g.batchBytes(out))
	}
}

// cacheDictSizes caches the sizes of a scanned table's dictionaries, because the batches derived from the table share
// them.
func (g *guard) cacheDictSizes(b *column.Batch) {
	if g.max <= 0 {
		return
	}
	if g.dicts == nil {
		g.dicts = map[*column.Dict]int64{}
	}
	for _, c := range b.Cols {
		if c != nil && c.Dict != nil && g.dicts[c.Dict] == 0 {
			g.dicts[c.Dict] = dictBytes(c.Dict)
		}
	}
}

func dictBytes(d *column.Dict) (n int64) {
	for _, s := range d.Values {
		n += stringHeaderBytes + int64(len(s))
	}
	return n
}

// holdRows counts the memory for a copy of n rows of the columns.
func (g *guard) holdRows(n int, list ...[]*column.Column) {
	if g == nil || g.max <= 0 {
		return
	}

	width := int64(0)
	for _, cols := range list {
		for _, c := range cols {
			if c != nil {
				width += rowBytes(c.Type)
			}
		}
	}
	g.hold(int64(n) * width)
}

// holdValues counts the memory for copies of the strings and nested values in the rows sel, or in the first n rows if
// sel is nil.
func (g *guard) holdValues(cols []*column.Column, n int, sel []int32) {
	if g.max <= 0 {
		return
	}
	if sel != nil {
		n = len(sel)
	}

	for _, c := range cols {
		if k := c.Type.Kind.Storage(); k != column.StoreDict && k != column.StoreAny {
			continue
		}
		for i := range n {
			if sel != nil {
				i = int(sel[i])
			}
			if !c.IsNull(i) {
				d := c.Datum(i)
				g.hold(expr.ValueBytes(c.Type, &d))
			}
		}
	}
}

// recoverStop recovers a panic with a stop value, and stores its error in *err. It must be deferred.
func recoverStop(err *error) {
	switch p := recover().(type) {
	case nil:
	case stop:
		*err = p.err
	default:
		panic(p)
	}
}

// Estimates of memory.
const (
	datumBytes        = 88 // a boxed value
	stringHeaderBytes = 16 // a string header
	groupBytes        = 64 // the overhead of a key in a grouper, in addition to its bytes
)

// rowBytes returns the fixed size of one value of a type, which excludes the contents of strings and nested values.
func rowBytes(t column.Type) int64 {
	switch t.Kind.Storage() {
	case column.StoreI64, column.StoreF64:
		return 8
	case column.StoreDict:
		return 4
	case column.StoreDec:
		return 16
	case column.StoreAny:
		return datumBytes
	}
	return 0
}

// batchBytes estimates the memory of a batch. A dictionary that several columns share counts once.
func (g *guard) batchBytes(b *column.Batch) int64 {
	n := int64(0)
	var seen map[*column.Dict]bool
	for _, c := range b.Cols {
		if c == nil {
			continue
		}
		n += int64(b.Len) * rowBytes(c.Type)
		if c.Type.Kind.Storage() == column.StoreAny {
			n += nestedBytes(c.Any)
		}

		if c.Dict == nil || c.Dict.Len() == 0 || seen[c.Dict] {
			continue
		}
		if seen == nil {
			seen = map[*column.Dict]bool{}
		}
		seen[c.Dict] = true
		if known, ok := g.dicts[c.Dict]; ok {
			n += known
		} else {
			n += dictBytes(c.Dict)
		}
	}
	return n
}

// nestedBytes estimates the memory that boxed values point to: their strings and, recursively, their members. A long
// list that several values share counts once: explode and joins repeat an array in many rows without copying it.
func nestedBytes(values []column.Datum) int64 {
	var counted countedLists
	return counted.add(values)
}

// countedLists maps the first member of each long list to the number of members that have been counted.
type countedLists map[*column.Datum]int

// longList is the number of members from which a list is worth remembering.
const longList = 16

// add returns the bytes that values point to, without the lists that it has seen before.
func (c *countedLists) add(values []column.Datum) (bytes int64) {
	for i := range values {
		members := values[i].L
		if len(members) >= longList {
			if *c == nil {
				*c = countedLists{}
			}
			first, counted := &members[0], (*c)[&members[0]]
			(*c)[first] = max(counted, len(members))
			members = members[min(counted, len(members)):]
		}
		bytes += int64(len(values[i].S)+datumBytes*len(members)) + c.add(members)
	}
	return bytes
}
