package core_test

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/core/api"
	"signalbox/core/client/admin"
	devservices "signalbox/deploy/dev"
)

// peers are the entries of `peers` for some nodes.
func peers(ms ...*member) (out []string) {
	for _, m := range ms {
		out = append(out, m.cfg.NodeID+"="+m.cfg.Listen)
	}
	return out
}

// node is what m says of another node.
func (c *cluster) node(m *member, name string) (found api.NodeStatus) {
	s, err := c.status(m)
	if err != nil {
		return found
	}
	for _, n := range s.Nodes {
		if n.ID == name {
			found = n
		}
	}
	return found
}

// voters waits until m sees exactly these nodes as members with a vote, all ready.
func (c *cluster) voters(m *member, want ...string) {
	c.t.Helper()
	c.poll("members "+strings.Join(want, ", "), func() bool {
		s, err := c.status(m)
		var got []string
		for _, n := range s.Nodes {
			if n.Role != "leader" && n.Role != "follower" || !n.Ready {
				return false
			}
			got = append(got, n.ID)
		}
		return err == nil && slices.Equal(got, want)
	})
}

func (c *cluster) send100(a *agent) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	a.seal("bus", 100, time.Now().Add(-time.Hour).UnixMilli())
	if err := a.run(ctx); err != nil {
		c.t.Fatal(err)
	}
}

// A configuration was copied for a test cluster, and one address is still that of a real node. Nothing of the real cluster
// may change, also not while the node whose name was copied is away.
func TestACopiedConfigurationWithAWrongAddressChangesNothing(t *testing.T) {
	c := newCluster(t, 3, nil)
	c.apply(c.members[0], "pipeline.sql", pipeline)
	a := &agent{t: t, name: "bus1", install: [16]byte{1}, addrs: c.addrs()}
	c.send100(a)
	real := c.members
	other := newCluster(t, 0, nil)
	x0, x1 := other.member("n0"), other.member("n1")
	for _, x := range other.members {
		x.cfg.Peers = append(peers(x0, x1), "n2="+real[2].cfg.Listen)
		other.start(x)
	}
	c.poll("the stranger to say what is wrong", func() bool {
		s, err := other.status(x0)
		return err == nil && slices.ContainsFunc(s.Nodes, func(n api.NodeStatus) bool {
			return n.ID == "n0" && strings.Contains(n.Problem, real[2].cfg.Listen+" belongs to cluster")
		})
	})
	c.stop(real[0]) // its name is wanted by the stranger
	a.addrs = []string{real[1].cfg.Listen, real[2].cfg.Listen}
	c.send100(a)
	if n := c.node(real[1], "n0"); n.Address != real[0].cfg.Listen {
		t.Errorf("the stranger took the place of n0: %+v", n)
	}
	c.start(real[0])
	for _, m := range real {
		c.poll(m.cfg.NodeID+" has everything", func() bool {
			s, err := c.status(m)
			return err == nil && s.Readings.Applied == 200
		})
	}
	if s, err := other.status(x0); err != nil || s.Ready || s.Index != 0 {
		t.Errorf("the other cluster began: %+v, %v", s, err)
	}
}

// A node that lost its disk is somebody new: until it has everything, nobody counts on its vote.
func TestANodeThatLostItsDiskReturnsWithAnotherIdentity(t *testing.T) {
	c := newCluster(t, 3, nil)
	c.apply(c.members[0], "pipeline.sql", pipeline)
	lead := c.leader()
	lost := c.members[(slices.Index(c.members, lead)+1)%3]
	old := c.node(lead, lost.cfg.NodeID).Member
	c.stop(lost)
	if err := os.RemoveAll(lost.cfg.DataDir); err != nil {
		t.Fatal(err)
	}
	c.start(lost)
	c.poll("the node is a member under another identity", func() bool { // until then the old one is listed
		now := c.node(lead, lost.cfg.NodeID).Member
		return now != old && now != ""
	})
	c.voters(lead, "n0", "n1", "n2")
}

// A fourth machine takes the place of a dead one, and then the cluster survives the loss of another.
func TestAFourthNodeTakesADeadOnesPlace(t *testing.T) {
	c := newCluster(t, 3, nil)
	c.apply(c.members[0], "pipeline.sql", pipeline)
	dead, follower := c.members[2], c.members[1]
	c.stop(dead)
	lead := c.leader()
	if lead == follower {
		follower = c.members[0]
	}
	c.poll("the status to say why it is away", func() bool { return strings.Contains(c.node(lead, "n2").Problem, "refused") })
	c.members = []*member{lead, follower}
	ask := admin.New(follower.cfg.Listen) // which passes it on
	if err := ask.ChangeMembers(t.Context(), api.MemberChange{Do: api.RemoveMember, Node: lead.cfg.NodeID}); err == nil || !strings.Contains(err.Error(), "no majority") {
		t.Errorf("a majority could be removed: %v", err)
	}
	fourth := c.member("n3")
	fourth.cfg.Peers = peers(lead, follower, fourth)
	c.start(fourth)
	if err := ask.ChangeMembers(t.Context(), api.MemberChange{Do: api.AddMember, Node: "n3", Address: fourth.cfg.Listen}); err != nil {
		t.Fatal(err)
	}
	c.poll("the new node to vote", func() bool { return c.node(follower, "n3").Role == "follower" })
	if err := ask.ChangeMembers(t.Context(), api.MemberChange{Do: api.RemoveMember, Node: "n2"}); err != nil {
		t.Fatal(err)
	}
	c.members = append(c.members, dead)
	c.start(dead)
	c.poll("the one that was removed to say so", func() bool { return strings.Contains(c.node(dead, "n2").Problem, "it was removed from the cluster") })
	c.stop(dead)
	c.members = c.members[:3]
	want := []string{lead.cfg.NodeID, follower.cfg.NodeID, "n3"}
	slices.Sort(want)
	c.voters(follower, want...)
	a := &agent{t: t, name: "bus1", install: [16]byte{1}, addrs: c.addrs()}
	c.send100(a)
	if err := ask.ChangeMembers(t.Context(), api.MemberChange{Do: api.TransferLeader, Node: "n3"}); err != nil {
		t.Fatal(err)
	}
	c.poll("it to lead", func() bool { return c.leader() == fourth })
	c.stop(lead)
	a.addrs = []string{follower.cfg.Listen, fourth.cfg.Listen}
	c.send100(a)
	c.poll("the new node has everything", func() bool {
		s, err := c.status(fourth)
		return err == nil && s.Readings.Applied == 200
	})
}

// A folder was copied to another machine, and both run. The cluster names them.
func TestTwoNodesOnCopiesOfOneFolder(t *testing.T) {
	c := newCluster(t, 3, nil)
	m := c.members[2]
	c.stop(m)
	twin := c.member("n2")
	if err := os.CopyFS(twin.cfg.DataDir, os.DirFS(m.cfg.DataDir)); err != nil {
		t.Fatal(err)
	}
	c.start(m)
	twin.cfg.Peers = peers(c.members[0], c.members[1], twin)
	c.start(twin)
	for _, reported := range []bool{true, false} {
		c.poll("the leader's notice", func() bool {
			s, err := c.status(c.leader())
			return err == nil && strings.Contains(fmt.Sprint(s.Notices), "runs on a copy of the other's data_dir") == reported
		})
		c.stop(twin)
	}
}

// All nodes get new addresses at once, as after a move. Each finds the others through its own configuration.
func TestAllNodesMoveAtOnce(t *testing.T) {
	c := newCluster(t, 3, nil)
	c.apply(c.members[0], "pipeline.sql", pipeline)
	for _, m := range c.members {
		c.stop(m)
		m.cfg.Listen = devservices.FreeAddress(t)
	}
	for _, m := range c.members {
		m.cfg.Peers = peers(c.members...)
		c.start(m)
	}
	c.voters(c.leader(), "n0", "n1", "n2")
	for _, m := range c.members {
		c.poll("the new address of "+m.cfg.NodeID, func() bool { return c.node(c.members[0], m.cfg.NodeID).Address == m.cfg.Listen })
	}
}

// An empty node that nobody lets in is not ready, whatever it can reach.
func TestAnEmptyNodeIsNotReady(t *testing.T) {
	c := newCluster(t, 1, nil)
	lead := c.leader()
	guest := c.member("guest")
	guest.cfg.Peers = append(peers(lead, guest), "n9="+devservices.FreeAddress(t))
	c.start(guest)
	c.poll("the cluster to see it", func() bool { return c.node(lead, "guest").Role == "no member" })
	res, err := http.Get("http://" + guest.cfg.Listen + "/readyz")
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusServiceUnavailable {
		t.Errorf("ready: %s", res.Status)
	}
}

// All machines are lost and one has a backup. With a higher generation it continues, and the others fill themselves from it.
func TestABackupOfOneNodeBecomesTheCluster(t *testing.T) {
	c := newCluster(t, 3, nil)
	c.apply(c.members[0], "pipeline.sql", pipeline)
	a := &agent{t: t, name: "bus1", install: [16]byte{1}, addrs: c.addrs()}
	c.send100(a)
	restored := c.members[0]
	c.poll("it has everything", func() bool {
		s, err := c.status(restored)
		return err == nil && s.Readings.Applied == 100
	})
	was, err := c.status(restored)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range c.members {
		c.stop(m)
		m.cfg.Generation = 1
		if m != restored {
			if err := os.RemoveAll(m.cfg.DataDir); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, m := range c.members {
		c.start(m)
	}
	c.voters(restored, "n0", "n1", "n2")
	if s, err := c.status(restored); err != nil || s.Cluster == was.Cluster || s.Readings.Applied != 100 {
		t.Errorf("it was cluster %s and is %s with %+v, %v", was.Cluster, s.Cluster, s.Readings, err)
	}
	c.send100(a)
	c.stop(restored)
	c.start(restored) // the generation is raised once
	c.voters(restored, "n0", "n1", "n2")
	c.sameChain()
}
