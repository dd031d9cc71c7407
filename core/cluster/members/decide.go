// Package members manages the membership of a cluster. Every node polls the others for their identity and health
// (Peers). Methods of State decide what follows from the answers, without a clock and without I/O: Join for a node that
// is in no cluster yet, Next for the leader, and Add and Remove for an operator's commands. Membership carries out the
// decisions.
//
// The package makes at most one change at a time, and never one that loses the quorum. It does not know how data is
// stored or repaired.
package members

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/engine"
	"signalbox/internal/errcode"
	"signalbox/raftstore"
)

// State is what a node knows when it decides.
type State struct {
	Self    Info
	Members []raftstore.Member // the members of its cluster; empty if it is in no cluster yet
	Others  []Info             // the other nodes that answer
	Begin   []Peer             // the initial members, from the `peers` setting
	// Generation is the `generation` setting.
	Generation uint32
}

// Entry says how a node gets into a cluster. Only one of its fields is set.
type Entry struct {
	Cluster  string             // the ID of the cluster that has admitted the node
	Founders []raftstore.Member // the members of a new cluster, which this node bootstraps
}

// Change is one change of the members.
type Change struct {
	Member raftstore.Member // the member after the change; the zero value means no change
	Leaves bool             // the member is removed
	What   string           // describes the change for the operator
}

// setMember returns a change that adds or updates a member.
func setMember(m raftstore.Member, what string) Change {
	return Change{Member: m, What: fmt.Sprintf("%s at %s %s", m.ID, m.Addr, what)}
}

// Join finds the cluster for an empty node: one that has admitted it, or a new one. The error says what the node is
// waiting for.
func (s *State) Join() (Entry, error) {
	var other *Info // a member of a cluster that has not admitted this node
	for i, a := range s.Others {
		if a.Repairs && a.Cluster == "" { // it may turn out to belong to a cluster
			return Entry{}, fmt.Errorf("waits for %s: %s", a, a.Problem)
		}
		if a.Cluster != "" && slices.Contains(a.Members, s.Self.ID) {
			return Entry{Cluster: a.Cluster}, nil
		}
		if len(a.Members) > 0 && a.Cluster != s.Self.Cluster {
			other = &s.Others[i]
		}
	}

	if other == nil {
		return s.bootstrap()
	}

	if !slices.ContainsFunc(s.Others, func(a Info) bool { return a.Cluster == other.Cluster && a.Role == leaderRole }) {
		return Entry{}, fmt.Errorf("%s belongs to cluster %s, which has no leader: start more of its nodes (%s). %s",
			other, other.Cluster, names(other.Members), s.forceAdvice(other.Name))
	}
	return Entry{}, fmt.Errorf("%s belongs to cluster %s, and this node is not in it. "+
		"To add it: signalbox cluster add %s=%s. If a new cluster is meant, an address in `peers` is wrong",
		other, other.Cluster, s.Self.Name, s.Self.Addr)
}

// leaderRole is the Info.Role of a leader.
const leaderRole = "Leader"

// forceAdvice returns the advice for a majority that has lost its data: force a new cluster from the named node's data.
func (s *State) forceAdvice(name string) string {
	return fmt.Sprintf("If their data is lost for good, set `generation: %d` in the configuration of all nodes and "+
		"restart them: the cluster continues with what %s has", s.Generation+1, name)
}

func names(ids []string) string {
	out := make([]string, len(ids))
	for i, id := range ids {
		out[i] = Name(id)
	}
	return strings.Join(out, ", ")
}

// bootstrap decides whether this node creates a new cluster. All initial members must answer, and agree on the setting
// `peers`. The first of them by name creates it, but nodes with a restored backup take precedence.
func (s *State) bootstrap() (e Entry, err error) {
	first := s.Self
	for _, p := range s.Begin {
		a := s.Self
		if p.Name != s.Self.Name {
			i := slices.IndexFunc(s.Others, func(a Info) bool { return a.Addr == p.Addr })
			if i < 0 {
				return e, fmt.Errorf("waits for %s at %s to answer: a new cluster begins when all of `peers` do "+
					"(to begin without it, take it out of `peers` on all nodes; signalbox cluster add lets it in later)", p.Name, p.Addr)
			}
			a = s.Others[i]
			if a.Name != p.Name || !slices.Equal(a.Peers, s.Self.Peers) {
				return e, fmt.Errorf("%s has other `peers` (%s) than this node (%s): they have to be the same to begin a cluster",
					a, strings.Join(a.Peers, ", "), strings.Join(s.Self.Peers, ", "))
			}
		}

		e.Founders = append(e.Founders, raftstore.Member{ID: a.ID, Addr: p.Addr, Voter: true})
		if a.Restored != "" && first.Restored != "" && a.Restored != first.Restored {
			return e, fmt.Errorf("%s has another backup (%s) than %s (%s): remove the folder %q from the data_dir of one of them "+
				"and start it again", a, a.Restored, first, first.Restored, "restore")
		}
		if a.bootstraps(first) {
			first = a
		}
	}

	if first.Name != s.Self.Name {
		return e, fmt.Errorf("waits for %s to begin the cluster", first.Name)
	}
	return e, nil
}

// bootstraps reports whether this node takes precedence over another in creating the cluster.
func (i *Info) bootstraps(other Info) bool {
	if (i.Restored == "") != (other.Restored == "") {
		return i.Restored != ""
	}
	return i.Name < other.Name
}

// Next returns the leader's next automatic change, or the zero Change. It records new addresses, and readmits a node
// that has lost its disk as a non-voter. Once such a node has caught up, Next removes the member that it replaces, and
// then gives it a vote.
func (s *State) Next() (Change, error) {
	all := append(slices.Clone(s.Others), s.Self)
	for _, a := range all {
		i := slices.IndexFunc(s.Members, func(m raftstore.Member) bool { return m.ID == a.ID })
		if i < 0 {
			canJoin := !a.Repairs && (a.Cluster == "" || a.Cluster == s.Self.Cluster)
			if canJoin && s.replaces(a) {
				return setMember(raftstore.Member{ID: a.ID, Addr: a.Addr}, "is let in and catches up"), nil
			}
			continue
		}

		m := s.Members[i]
		switch {
		case m.Addr != a.Addr && slices.ContainsFunc(all, func(b Info) bool { return b.ID == m.ID && b.Addr == m.Addr }):
			return Change{}, fmt.Errorf("%s answers at %s and at %s: one of the two runs on a copy of the other's data_dir; "+
				"stop it and remove that copy", m.ID, m.Addr, a.Addr)
		case m.Addr != a.Addr:
			m.Addr = a.Addr
			return setMember(m, "has a new address"), nil
		case !m.Voter && a.KeepsUp:
			if old := s.predecessor(m.ID); old != nil {
				return Change{Member: *old, Leaves: true, What: fmt.Sprintf("%s takes the place of %s", m.ID, old.ID)}, nil
			}
			m.Voter = true
			return setMember(m, "has caught up and votes"), nil
		}
	}
	return Change{}, nil
}

// answers reports whether a node is reachable.
func (s *State) answers(id string) bool {
	_, up := find(s.Others, id)
	return up || id == s.Self.ID
}

// predecessor returns the member that a node would replace: an unreachable one with the same name and another ID. It
// returns nil if there is none.
func (s *State) predecessor(id string) *raftstore.Member {
	for _, old := range s.Members {
		if old.ID != id && Name(old.ID) == Name(id) && !s.answers(old.ID) {
			return &old
		}
	}
	return nil
}

// replaces reports whether a node may replace a member of the same name without an operator's command. That member must
// be unreachable, and the new node must have its address, or the address that this node's configuration gives.
// Otherwise any node that is started with a copy of a configuration could take a member's place.
func (s *State) replaces(a Info) bool {
	old := s.predecessor(a.ID)
	return old != nil && (old.Addr == a.Addr || slices.Contains(s.Begin, Peer{a.Name, a.Addr}))
}

// Add returns the change that admits a reachable node as a non-voter, on an operator's command. level is the cluster's
// feature level.
func (s *State) Add(name string, a Info, level int) (Change, error) {
	switch {
	case max(a.Level, engine.FirstLevel) < level:
		return Change{}, errcode.Errorf(errcode.Conflict,
			"%s runs %s, which can't read the data of this cluster: install the release that the other nodes run (%s)",
			name, cmp.Or(a.Version, "an older release"), s.Self.Version)
	case a.Cluster != "" && a.Cluster != s.Self.Cluster:
		return Change{}, errcode.Errorf(errcode.Conflict, "%s belongs to another cluster (%s)", a, a.Cluster)
	}

	for _, m := range s.Members {
		if m.ID == a.ID {
			return Change{}, nil
		}
		if Name(m.ID) == name && s.answers(m.ID) {
			return Change{}, errcode.Errorf(errcode.Conflict,
				"there is a %s already, it answers at %s: give the new one another node_id", name, m.Addr)
		}
	}

	return setMember(raftstore.Member{ID: a.ID, Addr: a.Addr}, "is added and catches up"), nil
}

// Remove checks whether a member may be removed. It fails if the remaining voters would have no ready majority, or if
// the member has the only complete copy of the data. voters are fresh answers of the other voters.
func (s *State) Remove(gone raftstore.Member, voters []Info) error {
	all := 0
	away := []string{}
	for _, v := range append(voters, Info{Hello: s.Self.Hello}) {
		if v.ID == gone.ID || !slices.ContainsFunc(s.Members, func(m raftstore.Member) bool { return m.ID == v.ID && m.Voter }) {
			continue
		}
		all++
		if v.Problem != "" {
			away = append(away, Name(v.ID))
		}
	}

	if all-len(away) <= all/2 {
		return errcode.Errorf(errcode.Conflict, "without %s there would be no majority; not ready: %s. Start or remove them first",
			Name(gone.ID), strings.Join(away, ", "))
	}
	if hasOnlyCopy(gone.ID, append(voters, s.Self)) {
		return errcode.Errorf(errcode.Conflict, "the other nodes are still copying results or history from %s: "+
			"wait until signalbox cluster status shows no copy", Name(gone.ID))
	}
	return nil
}

// hasOnlyCopy reports whether a node is the only ready one that has all results and history.
func hasOnlyCopy(id string, voters []Info) bool {
	complete := slices.DeleteFunc(slices.Clone(voters), func(v Info) bool { return v.Problem != "" || v.Data.Copying() })
	return len(complete) == 1 && complete[0].ID == id
}

// member finds a member by name. If two have that name, it prefers the unreachable one.
func (s *State) member(name string) (found raftstore.Member, err error) {
	var ids []string
	for _, m := range s.Members {
		ids = append(ids, m.ID)
		if Name(m.ID) == name && (found.ID == "" || !s.answers(m.ID)) {
			found = m
		}
	}
	if found.ID == "" {
		return found, errcode.Errorf(errcode.NotFound, "%s is not a member; the members are %s", name, names(ids))
	}
	return found, nil
}

// faster returns the voter that should lead instead of this node, whose writes to the log take the duration mine. That
// is the fastest voter that keeps up and is at least muchFaster times as fast. It returns the zero Member if there is
// none.
func (s *State) faster(mine time.Duration) (to raftstore.Member, takes time.Duration) {
	takes = mine / muchFaster
	for _, m := range s.Members {
		a, up := find(s.Others, m.ID)
		its := time.Duration(a.Write) * time.Microsecond
		canLead := m.Voter && up && a.KeepsUp
		if canLead && its <= takes {
			to = m
			takes = its
		}
	}
	return to, takes
}

// silent lists the voters that are unreachable or have no usable data, if the others have no quorum without them.
// Otherwise it returns "". why returns the reason why an address does not answer.
func (s *State) silent(why func(addr string) string) string {
	voters := 0
	away := []string{}
	for _, m := range s.Members {
		if !m.Voter {
			continue
		}
		a, up := find(s.Others, m.ID)
		voters++
		if m.ID != s.Self.ID && (!up || a.Repairs) {
			name := Name(m.ID)
			if why := why(m.Addr); !up && why != "" {
				name += " (" + why + ")"
			}
			away = append(away, name)
		}
	}

	if len(away) <= (voters-1)/2 {
		return ""
	}
	return strings.Join(away, ", ")
}
