package rescue

import (
	"strings"
	"testing"

	"signalbox/core/cluster/members"
)

// What a node does that can't use its data.
func TestPlan(t *testing.T) {
	leader := members.Info{Name: "b", Cluster: "7", Leads: true}
	follower := members.Info{Name: "c", Cluster: "7"}
	forces := func(name string, index uint64) members.Info {
		return members.Info{Name: name, Repairs: true, Forces: true, Index: index}
	}
	for _, x := range []struct {
		what   string
		change func(*State)
		others []members.Info
		want   Plan
		waits  string
	}{
		{"its log is damaged", func(*State) {}, []members.Info{leader}, Complete, ""},
		{"nobody has what is missing", func(s *State) { s.Lacks = "entry 5" }, []members.Info{follower}, Wait, "entry 5"},
		{"nobody has it, and there is a leader", func(s *State) { s.Lacks = "entry 5" }, []members.Info{leader}, BeginAnew, ""},
		{"a fetch from the leader has failed", func(s *State) { s.Lacks, s.Retries = "entry 5", true }, []members.Info{leader}, Wait, "entry 5"},
		{"its vote is lost", func(s *State) { s.Promised = false }, []members.Info{leader}, BeginAnew, ""},
		{"its vote is lost, and there is no leader", func(s *State) { s.Promised = false }, []members.Info{follower}, Wait, "as soon as they have a leader"},
		{"its vote is lost, and nobody else votes", func(s *State) { s.Promised, s.Alone = false, true }, nil, Complete, ""},
		{"nobody knows whose data it is", func(s *State) { s.ID = members.Identity{} }, []members.Info{leader}, BeginAnew, ""},
		{"it has computed something else", func(s *State) { s.Diverged = true }, []members.Info{leader}, BeginAnew, ""},
		{"the repair did not help", func(s *State) { s.Repaired = true }, []members.Info{leader}, BeginAnew, ""},
		{"generation was raised", func(s *State) { s.Generation = 1 }, nil, Wait, "looks for others"},
		{"and nobody has more", func(s *State) { s.Generation, s.Listened = 1, true }, []members.Info{forces("b", 9)}, ForceCluster, ""},
		{"and another one has more", func(s *State) { s.Generation, s.Listened = 1, true }, []members.Info{forces("b", 11)}, Wait, "the data of b"},
		{"and another one has as much", func(s *State) { s.Generation, s.Listened, s.NodeID = 1, true, "x" }, []members.Info{forces("b", 10)}, Wait, "the data of b"},
		{"and nothing here can be read", func(s *State) { s.Generation, s.Listened, s.Usable = 1, true, 0 }, nil, Wait, "or go back to a backup"},
		{"and the new cluster has a leader", func(s *State) { s.Generation = 1 }, []members.Info{leader}, BeginAnew, ""},
	} {
		s := State{NodeID: "a", ID: members.Identity{ID: "a@1", Cluster: "7"}, Promised: true, Usable: 10, Others: x.others}
		x.change(&s)
		if do, waits := s.Plan(); do != x.want || !strings.Contains(waits, x.waits) || (x.waits == "") != (waits == "") {
			t.Errorf("%s: %d, %q", x.what, do, waits)
		}
	}
}

// An entry that no majority had was not acknowledged. Any other one is waited for.
func TestVerdict(t *testing.T) {
	for _, x := range []struct {
		found Search
		ends  bool
		lacks string
	}{
		{Search{Voters: 3, Never: 2}, true, ""},
		{Search{Voters: 3, Never: 1, Silent: []string{"c"}}, false, "waits for c"},
		{Search{Voters: 3, Never: 1, Failed: []string{"c"}}, false, "fetching it from c has failed"},
		{Search{Voters: 3, Never: 1}, false, "damaged on every node"},
		{Search{Voters: 1}, false, "You can continue with what is left: set `generation: 1`"},
	} {
		if ends, lacks := x.found.verdict(&State{ID: members.Identity{ID: "a@1"}, Usable: 4}, 5); ends != x.ends || !strings.Contains(lacks, x.lacks) {
			t.Errorf("%+v: %t, %q", x.found, ends, lacks)
		}
	}
}

func TestMayBeginAnew(t *testing.T) {
	well, behind, odd := members.Info{Index: 10}, members.Info{Index: 9}, members.Info{Index: 10, Problem: "its state differs"}
	for _, x := range []struct {
		others []members.Info
		want   bool
	}{{[]members.Info{well, well}, true}, {[]members.Info{well}, false}, {[]members.Info{well, behind}, false}, {[]members.Info{well, odd}, false}} {
		if got := MayBeginAnew(x.others, 10); got != x.want {
			t.Errorf("%+v: %t", x.others, got)
		}
	}
}
