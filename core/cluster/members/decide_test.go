package members

import (
	"strings"
	"testing"

	"signalbox/raftstore"
)

// at is a node that answers. Its name is in its id.
func at(id, addr, cluster string, members ...string) Info {
	return Info{ID: id, Name: Name(id), Addr: addr, Cluster: cluster, Members: members, Peers: []string{"a=A", "b=B", "c=C"}}
}

func with(i Info, change func(*Info)) Info {
	change(&i)
	return i
}

var begin = []Peer{{"a", "A"}, {"b", "B"}, {"c", "C"}}

// What an empty node does, by what the others answer.
func TestJoin(t *testing.T) {
	a, b, c := at("a@1", "A", ""), at("b@1", "B", ""), at("c@1", "C", "")
	restored := func(i *Info) { i.Restored = "monday" }
	for _, x := range []struct {
		what    string
		self    Info
		others  []Info
		cluster string
		founds  int
		says    string
	}{
		{"alone", a, nil, "", 0, "waits for b at B to answer"},
		{"one is missing", a, []Info{b}, "", 0, "waits for c at C"},
		{"all are there, and this one is the first", a, []Info{b, c}, "", 3, ""},
		{"all are there, and another one is the first", b, []Info{a, c}, "", 0, "waits for a to begin the cluster"},
		{"the one with a backup goes first", a, []Info{b, with(c, restored)}, "", 0, "waits for c"},
		{"two backups", with(a, restored), []Info{b, with(c, func(i *Info) { i.Restored = "friday" })}, "", 0, `remove the folder "restore"`},
		{"other peers", a, []Info{b, with(c, func(i *Info) { i.Peers = []string{"c=C"} })}, "", 0, "has other `peers` (c=C)"},
		{"one repairs itself and may know a cluster", a, []Info{b, with(c, func(i *Info) { i.Repairs, i.Problem = true, "it looks" })}, "", 0, "waits for c at C: it looks"},
		{"let in", a, []Info{at("b@1", "B", "7", "b@1", "a@1"), c}, "7", 0, ""},
		{"not let in", a, []Info{with(at("b@1", "B", "7", "b@1", "c@1"), func(i *Info) { i.Role = leaderRole }), c}, "", 0, "signalbox cluster add a=A"},
		{"of a cluster without a leader", a, []Info{at("b@1", "B", "7", "b@1", "c@1", "a@0")}, "", 0, "has no leader: start more of its nodes (b, c, a). If their data is lost for good, set `generation: 4`"},
	} {
		e, err := (&State{Self: x.self, Others: x.others, Begin: begin, Generation: 3}).Join()
		if err == nil && (x.says != "" || e.Cluster != x.cluster || len(e.Founders) != x.founds) || err != nil && (x.says == "" || !strings.Contains(err.Error(), x.says)) {
			t.Errorf("%s: %+v, %v", x.what, e, err)
		}
	}
}

// What a leader changes: nothing, or one thing at a time.
func TestNext(t *testing.T) {
	a, b, c := at("a@1", "A", "7"), at("b@1", "B", "7"), at("c@1", "C", "7")
	all := []raftstore.Member{{ID: "a@1", Addr: "A", Voter: true}, {ID: "b@1", Addr: "B", Voter: true}, {ID: "c@1", Addr: "C", Voter: true}}
	emptied := at("c@2", "C", "")
	learner := append(all[:3:3], raftstore.Member{ID: "c@2", Addr: "C"})
	keepsUp := with(at("c@2", "C", "7"), func(i *Info) { i.KeepsUp = true })
	for _, x := range []struct {
		what    string
		members []raftstore.Member
		others  []Info
		want    string
	}{
		{"all are well", all, []Info{b, c}, ""},
		{"one is away", all, []Info{b}, ""},
		{"one moved", all, []Info{b, at("c@1", "D", "7")}, "c@1 at D has a new address"},
		{"two run on copies of one folder", all, []Info{b, c, at("c@1", "D", "7")}, "remove that copy"},
		{"one lost its disk", all, []Info{b, emptied}, "c@2 at C is let in and catches up"},
		{"and repairs itself", all, []Info{b, with(emptied, func(i *Info) { i.Repairs = true })}, ""},
		{"its name, elsewhere", all, []Info{b, at("c@2", "D", "")}, ""},
		{"its name, while it is there", all, []Info{b, c, emptied}, ""},
		{"the leader's name", all, []Info{b, c, at("a@2", "A", "")}, ""},
		{"of another cluster", all, []Info{b, at("c@2", "C", "8")}, ""},
		{"it catches up", learner, []Info{b, at("c@2", "C", "7")}, ""},
		{"it has caught up", learner, []Info{b, keepsUp}, "c@2 takes the place of c@1"},
		{"its old self is gone", append(all[:2:2], raftstore.Member{ID: "c@2", Addr: "C"}), []Info{b, keepsUp}, "c@2 at C has caught up and votes"},
		{"a stranger", all, []Info{b, c, at("d@1", "D", "")}, ""},
	} {
		got, err := (&State{Self: a, Members: x.members, Others: x.others, Begin: begin}).Next()
		says := got.What
		if err != nil {
			says = err.Error()
		}
		if !strings.Contains(says, x.want) || (x.want == "") != (got.Member.ID == "" && err == nil) {
			t.Errorf("%s: %+v, %v; want %q", x.what, got, err, x.want)
		}
	}
}

// A removal never ends the majority.
func TestRemove(t *testing.T) {
	away := with(at("c@1", "C", "7"), func(i *Info) { i.Problem = "it does not answer" })
	s := State{Self: at("a@1", "A", "7"), Members: []raftstore.Member{{ID: "a@1", Voter: true}, {ID: "b@1", Voter: true}, {ID: "c@1", Voter: true}, {ID: "d@1"}}}
	for _, x := range []struct {
		gone int
		c    Info
		ok   bool
	}{{1, at("c@1", "C", "7"), true}, {1, away, false}, {0, away, false}, {2, away, true}, {3, away, true}} {
		if err := s.Remove(s.Members[x.gone], []Info{at("b@1", "B", "7"), x.c}); (err == nil) != x.ok {
			t.Errorf("%s, while c says %q: %v", s.Members[x.gone].ID, x.c.Problem, err)
		}
	}
}
