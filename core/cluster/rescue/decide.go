// Package rescue recovers a node whose data cannot be used as it is, because the data is damaged, belongs to a cluster
// that has ended, or was lost and restored from a backup. During a repair the node keeps answering the other nodes, and
// serves them the log entries that they lack.
//
// The decisions are made by functions without I/O: State.Plan and Search.verdict. Unusable data is moved aside rather
// than deleted. A node remains a voter only if it still knows how it has voted.
package rescue

import (
	"cmp"
	"fmt"
	"strings"

	"signalbox/core/cluster/members"
)

// State is what a node knows when it cannot use its data.
type State struct {
	NodeID     string
	DataDir    string
	Generation uint32           // the generation in the configuration
	ID         members.Identity // zero if the identity file cannot be read

	Others []members.Info // the other nodes that answer
	Alone  bool           // the cluster has no other member

	Diverged bool // this node's state differs from that of the others
	Promised bool // this node still knows how it has voted

	// Usable is the last log entry up to which nothing is missing. It is 0 if no snapshot can be read.
	Usable uint64
	// Repaired is set if the log was repaired a moment ago, so that the remaining problem must be elsewhere.
	Repaired bool
	// Listened is set once the node has waited long enough to hear from nodes that started at the same time.
	Listened bool
	// Lacks describes what is missing and cannot be fetched from any node. It is empty until the node has tried.
	Lacks string
	// Retries is set while the node should repeat a fetch that has failed.
	Retries bool
	// Follows names the node that starts the new cluster, which this node will join. It stays set if that node stops
	// answering.
	Follows string
}

// Plan is what a node does before its next start.
type Plan int

// There are two ways back into the cluster. With Complete, the node keeps its identity and its vote. It keeps its
// intact data, and fetches the rest from any node that has it. This needs no leader, so it works even if every node is
// damaged, each in a different place.
//
// With BeginAnew, the node's data is moved aside, and the node rejoins as an empty one. This needs a leader, because
// otherwise the damaged data may be all that is left. It is for a node that does not know its vote, or whose data is of
// an earlier generation.
const (
	Wait         Plan = iota
	Complete          // fetch the missing log entries from the other nodes
	BeginAnew         // move the data aside and rejoin
	ForceCluster      // start a new cluster from this node's data, after `generation` was raised
)

// Plan decides what the node does next. For Wait, it also returns a message that says what the node is waiting for.
func (s *State) Plan() (do Plan, waits string) {
	leads := false
	raised := s.ID.Raised(s.Generation)
	for _, a := range s.Others {
		leads = leads || a.Leads
	}

	knowsItself := s.ID.ID != "" && (s.Promised || s.Alone)
	logRepairCanHelp := !raised && !s.Diverged && !s.Repaired
	stays := knowsItself && logRepairCanHelp

	switch {
	case raised && !leads:
		return s.force()
	case stays && s.Lacks == "":
		return Complete, ""
	case leads && !(stays && s.Retries):
		return BeginAnew, ""
	}
	return Wait, cmp.Or(s.Lacks, "what is left here is not enough to take part as before. "+
		"The node gets everything from the others as soon as they have a leader: start them. "+s.advice("If they can't, you can"))
}

// force decides whether this node starts the new cluster from its own data. It follows another node instead if that
// node is already in the new cluster, or is also about to start one and has a longer log. The lower name breaks a tie.
// The other nodes join by themselves.
func (s *State) force() (do Plan, waits string) {
	for _, a := range s.Others {
		inNewCluster := !a.Repairs && a.Cluster != "" && a.Generation >= s.Generation
		outranks := a.Index > s.Usable || (a.Index == s.Usable && a.Name < s.NodeID)
		if inNewCluster || (a.Forces && outranks) {
			s.Follows = a.Name
		}
	}

	switch {
	case s.Follows != "":
		return Wait, fmt.Sprintf("`generation` was raised, and the new cluster begins with the data of %s: "+
			"this node waits for it. If that one is lost, too, restart this node", s.Follows)
	case !s.Listened && !s.Alone:
		return Wait, "`generation` was raised: this node looks for others that have more data"
	case s.Usable == 0:
		return Wait, fmt.Sprintf(
			"`generation` was raised, but no snapshot on this node can be read. Start a node that has one, or%s", s.restoreAdvice())
	}
	return ForceCluster, ""
}

// restoreAdvice returns the end of a sentence that tells the operator how to restore a backup.
func (s *State) restoreAdvice() string {
	return fmt.Sprintf(
		" go back to a backup: stop all nodes, move their data folders away, and run signalbox restore BACKUP --data-dir %s", s.DataDir)
}

// advice tells the operator what to do about data that no node has any more. The sentence begins with the words in can.
func (s *State) advice(can string) string {
	if s.ID.ID == "" || s.Usable == 0 {
		return can + s.restoreAdvice()
	}
	return fmt.Sprintf("%s continue with what is left: set `generation: %d` in the configuration of all nodes and restart them; "+
		"what was written after the damage is lost. Or you can%s", can, max(s.Generation, s.ID.Generation)+1, s.restoreAdvice())
}

// Search collects the answers of the other members about a log entry that is missing on this node.
type Search struct {
	Voters int      // the number of voters, including this node
	Never  int      // the number of voters that never had the entry
	Silent []string // the members that did not answer
	Failed []string // the members that are running, but from which a fetch has failed
}

// verdict reports whether the log can end before the entry: no majority had the entry, so it was never acknowledged.
// Otherwise it returns a message about what the node lacks.
func (f Search) verdict(s *State, entry uint64) (ends bool, lacks string) {
	switch {
	case 2*f.Never >= f.Voters:
		return true, ""
	case len(f.Failed) > 0:
		return false, fmt.Sprintf("entry %d of the log is missing here, and fetching it from %s has failed. "+
			"The node keeps trying: check the network between the nodes", entry, strings.Join(f.Failed, ", "))
	case len(f.Silent) > 0:
		return false, fmt.Sprintf("entry %d of the log is missing here. The node waits for %s to get it: "+
			"start the other nodes, nothing else is needed", entry, strings.Join(f.Silent, ", "))
	}

	where := " on every node"
	if s.Alone {
		where = ""
	}
	return false, fmt.Sprintf("entry %d of the log is damaged%s, and no snapshot has it. %s", entry, where, s.advice("You can"))
}

// MayBeginAnew reports whether the cluster can do without a node whose state differs from the leader's. All other
// voters must be ready, and must have applied the entry noticed, which the node had reached when it noticed the
// difference. At least two others are required: if only two nodes disagree, neither gives up its data.
func MayBeginAnew(others []members.Info, noticed uint64) bool {
	for _, a := range others {
		if a.Problem != "" || a.Index < noticed {
			return false
		}
	}
	return len(others) >= 2
}
