package fsm

import (
	"fmt"

	"signalbox/edge/wire"
	"signalbox/engine"
)

// checkpoint is the value of the hash chain (see meta.chain) after the entry with this index.
type checkpoint struct{ index, chain uint64 }

// Fields implements wire.Record.
func (c *checkpoint) Fields(f *wire.Fields) { wire.Uint(f, &c.index, &c.chain) }

// recentEntries is for how many entries a node remembers its chain. A check arrives well within that many.
const recentEntries = 4096

// canCompareChains reports whether the cluster is at this program's feature level, where all nodes compute the same
// output for an entry. During an upgrade, a program that knows a higher level may already include a fix that changes
// the output, so it neither sends its chain nor compares it.
func (m *Machine) canCompareChains() bool { return m.st.level == engine.Level }

// Check returns a tick item. It carries this node's chain if the other nodes can compare theirs with it.
func (m *Machine) Check() Item {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.canCompareChains() {
		return TickItem()
	}
	return CheckItem(m.st.index, m.st.chain)
}

// Mismatch is the last check at which this node's chain differed from the leader's. The chain covers all entries since
// the feature level began, so two nodes with the same Index and Chain have the same state.
type Mismatch struct {
	Index, Chain uint64 // an entry, and this node's chain after it
	Leader       string // the node that made the check
	At           int64  // the time of the check, µs of tick time
	Problem      string // "" if no check has failed
	Over         bool   // a later check has matched, or a snapshot has replaced the state
}

// compareChain compares this node's chain with the one in the leader's tick. It cannot tell which of the two is wrong,
// and changes no replicated state. A later check matches again if it comes from a leader that has this node's state,
// such as this node itself.
func (m *Machine) compareChain(d []byte) {
	if len(d) == 0 {
		return
	}

	var theirs checkpoint
	err := wire.ReadRecord(d, "check", &theirs)
	mine := m.recent[theirs.index%recentEntries]
	if err != nil || !m.canCompareChains() || mine.index != theirs.index {
		return
	}

	if mine.chain == theirs.chain {
		m.mismatch.Over = true
		return
	}

	// Report a divergence only when it begins.
	problem := m.diverged()
	if problem == "" {
		problem = fmt.Sprintf("this node's state differs from the leader's (%s) after entry %d: %016x, there %016x. "+
			"Keep all data directories: see state_diverged in docs/troubleshooting.md",
			m.st.leader, theirs.index, mine.chain, theirs.chain)
		if m.opts.Diverged != nil {
			m.opts.Diverged(problem)
		}
	}
	m.mismatch = Mismatch{Index: mine.index, Chain: mine.chain, Leader: m.st.leader, At: m.st.tick, Problem: problem}
}

// diverged describes the current divergence from the leader, or returns "" if there is none.
func (m *Machine) diverged() string {
	if m.mismatch.Over {
		return ""
	}
	return m.mismatch.Problem
}

// Mismatch returns the last failed check of this process, or the zero value.
func (m *Machine) Mismatch() Mismatch {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mismatch
}
