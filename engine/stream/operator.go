package stream

import (
	"iter"

	"signalbox/engine/plan"
	"signalbox/engine/plan/lineage"
)

// operator is one step of a pipeline. DESIGN.md lists them all, and explains how to add one.
type operator interface {
	// push takes rows. The chunk is valid only during the call.
	push(c *chunk)
	// endPass ends a pass, which is one round over all operators: it closes windows, and emits the results that have
	// waited for the end of the entry. It is called on every operator, inputs first.
	endPass()
	// wants reports whether the operator needs a pass without rows when the watermark has advanced.
	wants() bool
	// saveOrLoad saves or loads its state.
	saveOrLoad(f *fields)
	// traits returns rowByRow(), withoutState(...) or withState(...).
	traits() traits
}

// stateful is an operator that remembers rows, groups or keys between entries.
type stateful interface {
	operator
	// storedName identifies it in snapshots. A type may be renamed, a released stored name never.
	storedName() string
	// size is what Counters reports, and what MaxStateBytes limits if the operator embeds stateLimit.
	size() (keys, bytes int64)
	// eachHeld passes to a visitor what the forget command must remove of a device. An operator that has nothing to
	// remove says why in its comment.
	eachHeld(*lineage.Device, visitor)
	// keyExpiry returns nil if neither an edit of state_ttl nor retiring a device affects the operator.
	keyExpiry() expiring
}

// visitor gets the groups or stored rows of a device, in ascending order, and the function that removes them.
// held may be empty.
type visitor func(held []int32, remove func([]int32))

// expiring is an operator whose keys follow state_ttl.
type expiring interface {
	// setTTL prepares the state for an edit of state_ttl. All keys count as last seen at newest.
	setTTL(ttl, newest int64)
	// keyedState returns the keys that retiring a device expires. It returns false if they cannot be expired early.
	keyedState() (keyedState, bool)
}

// The following interfaces are optional. Only a few kinds of operator implement them.

// adopting is an aggregate that keeps its state when an edit adds or removes functions; see Pipeline.Adopt.
type adopting interface {
	adopt(n *plan.Aggregate, saved []Saved)
}

// windowing is an aggregate over time windows or sessions.
type windowing interface {
	openBefore(t int64) bool // see Pipeline.OpenBefore
	gathers() bool           // see Pipeline.Gathers
}

// windowOwner is an aggregate whose windows are those of the query, if it is the outermost one.
type windowOwner interface {
	// ownWindows returns the values for Pipeline.windows and Pipeline.finals. mayRepeat says whether the operators
	// above tolerate repeated rows.
	ownWindows(mayRepeat bool) (windows, finals *paneOp)
}

// awaiting is an operator whose output waits for later rows; see Pipeline.OldestOpen.
type awaiting interface {
	oldestOpen() (row, session int64)
}

// traits say how an operator affects the features that span a pipeline. The zero value is invalid.
type traits struct {
	state   stateful // nil for an operator without state
	open    openTrait
	graft   graftTrait
	repeats repeatTrait
}

// openTrait is an operator's part in Pipeline.Open, which sends provisional rows from an aggregate to the sink.
type openTrait uint8

const (
	openPasses      openTrait = iota + 1 // it passes them on at once
	openCollects                         // it passes them on in endPass
	openBlocks                           // a query with it has no provisional rows
	openBlocksAbove                      // like openBlocks, but only if it is above the aggregate
	openWindows                          // it is the aggregate, over windows; it implements opener
	openGroups                           // it is the aggregate, without event time; it implements opener
)

func (t openTrait) isAggregate() bool { return t == openWindows || t == openGroups }

// graftTrait says whether a repair can replace the state of some devices and times, instead of all of it.
type graftTrait uint8

const (
	graftSafe   graftTrait = iota + 1 // it has no state that later results build on, or GraftPartitions replaces it
	graftPanes                        // Graft replaces its state, if Pipeline.graftable returns it
	graftUnsafe                       // its state would stay as it was
)

// repeatTrait says whether an aggregate below may emit a window's row again, only to mark it as final.
type repeatTrait uint8

const (
	repeatsPass repeatTrait = iota + 1 // it passes a repeated row on like any other
	repeatsHarm                        // it would count the row twice, or needs all rows of a window at once
)

// rowByRow returns the traits of an operator whose output for a row depends on no other row.
func rowByRow() traits { return withoutState(openPasses, graftSafe, repeatsPass) }

// withoutState returns the traits of an operator that keeps no rows, groups or keys between entries.
func withoutState(open openTrait, graft graftTrait, repeats repeatTrait) traits {
	return traits{open: open, graft: graft, repeats: repeats}
}

// withState returns the traits of a stateful operator, which passes itself as op.
func withState(op stateful, open openTrait, graft graftTrait) traits {
	return traits{state: op, open: open, graft: graft, repeats: repeatsHarm}
}

// statefulOps yields the operators with state, inputs first.
func (p *Pipeline) statefulOps() iter.Seq[stateful] {
	return func(yield func(stateful) bool) {
		for _, op := range p.ops {
			if s := op.traits().state; s != nil && !yield(s) {
				return
			}
		}
	}
}
