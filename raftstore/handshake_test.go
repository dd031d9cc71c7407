package raftstore

import (
	"net"
	"strings"
	"sync"
	"testing"

	"signalbox/deploy/dev/testlog"
)

// Who belongs to another cluster, or looks for somebody who is not there any more, gets no channel of Raft, and both sides learn why.
func TestWhoIsWelcome(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	addr := l.Addr().String()
	var mu sync.Mutex
	var notices []string
	m := NewMux(l, MuxOptions{Self: Hello{Cluster: "ours", Name: "core3", ID: "core3@2", Addr: addr}, Log: testlog.Messages(func(text string) {
		mu.Lock()
		defer mu.Unlock()
		notices = append(notices, text)
	})})
	defer m.Close()
	for _, c := range []struct {
		who, cluster, to string
		channel          Channel
		refused          string // part of what the other node is answered
	}{
		{"a member", "ours", "core3@2", ChannelRaft, ""},
		{"a member that asks", "ours", "", ChannelPeer, ""},
		{"a member that looks for the node that lost its disk", "ours", "core3@1", ChannelRaft, "its disk is another one"},
		{"an empty node that asks", "", "", ChannelPeer, ""},
		{"an empty node", "", "core3@2", ChannelRaft, "not in the cluster"},
		{"a stranger", "theirs", "core3@2", ChannelRaft, "core3 at " + addr + " belongs to another cluster"},
		{"a stranger that asks", "theirs", "", ChannelPeer, "belongs to another cluster"},
	} {
		other := &Mux{self: Hello{Cluster: c.cluster, Name: "core1", ID: "core1@7", Addr: "10.0.0.9:7400"}}
		conn, err := other.dial(t.Context(), addr, c.channel, c.to)
		if err == nil {
			_ = conn.Close()
		}
		if (err == nil) != (c.refused == "") || err != nil && !strings.Contains(err.Error(), c.refused) {
			t.Errorf("%s: %v, want %q", c.who, err, c.refused)
		}
	}
	mu.Lock()
	defer mu.Unlock()
	if want := "core1 at 10.0.0.9:7400 belongs to another cluster (theirs, this one is ours); its configuration names our address " + addr; len(notices) != 2 || notices[0] != want {
		t.Errorf("noticed %q, want twice %q", notices, want)
	}
}
