package batch

import (
	"iter"
	"math"

	"signalbox/engine/column"
	"signalbox/engine/plan"
)

// lookahead reads the first rows of an input to find out whether it is small. A large input is then paused, so that
// those rows need not be read again. The caller must call close.
//
// A paused input counts memory of its own, and releases it whenever it ends. A lookahead therefore tracks its own
// bytes, and nobody may derive them from the difference in guard.bytes.
type lookahead struct {
	x  *run
	n  plan.Node
	in Parts // nil if n does not come in parts

	head  *column.Batch // the rows read so far; nil if there are none, or they have been dropped
	bytes int64         // the memory that is counted for head

	// next and stop control the input while it is paused, and are nil otherwise. err is its result.
	next func() (*column.Batch, bool)
	stop func()
	err  error
}

// isSmall reads the input up to smallRowLimit, and reports whether that was all of it. An input that does not come in
// parts counts as small.
func (l *lookahead) isSmall() bool {
	l.read(l.x.smallRowLimit())
	if l.next == nil {
		return true
	}

	// Reading the rows again is better than running out of memory.
	if l.x.guard.isTight() {
		l.close()
	}
	return false
}

// all returns all rows of the input.
func (l *lookahead) all() *column.Batch {
	l.read(math.MaxInt64)
	return l.head
}

// read adds parts to head, until the input ends or head has at least most rows.
func (l *lookahead) read(most int64) {
	x := l.x
	switch {
	case l.head != nil && l.next == nil:
		return
	case l.in == nil:
		before := x.guard.bytes
		l.head = x.node(l.n)
		l.bytes = x.guard.bytes - before
		return
	case l.head == nil:
		l.head = &column.Batch{Schema: l.n.Schema()}
		l.next, l.stop = iter.Pull(func(yield func(*column.Batch) bool) { l.err = l.in(Order{}, yield) })
	}

	x.each(l.rest, Order{}, func(part *column.Batch) bool {
		x.extend(l.head, part)
		l.bytes += x.kept
		x.checkRowLimit(l.head.Len)
		return int64(l.head.Len) < most
	})
	if l.head.Cols == nil {
		l.head = column.NewBatch(l.n.Schema(), 0)
	}
}

// rest resumes the paused input.
func (l *lookahead) rest(_ Order, use func(*column.Batch) bool) error {
	for l.next != nil {
		part, ok := l.next()
		if !ok {
			l.next, l.stop = nil, nil
		} else if !use(part) {
			break
		}
	}
	return l.err
}

// stream passes all rows of the input to use, starting with those that have been read.
func (l *lookahead) stream(use func(*column.Batch) bool) error {
	switch {
	case l.in == nil:
		use(l.all())
		return nil
	case l.head == nil:
		return l.in(Order{}, use)
	}

	if !inSlices(use)(l.head) {
		return nil
	}
	l.dropHead()
	return l.rest(Order{}, use)
}

func (l *lookahead) dropHead() {
	l.x.guard.release(l.bytes)
	l.head = nil
	l.bytes = 0
}

// close ends a paused input and drops its rows. Any further call reads the input from its start.
func (l *lookahead) close() {
	if l.stop != nil {
		l.stop()
		l.next, l.stop = nil, nil
	}
	l.dropHead()
}
