package raftstore

import (
	"io"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// Only a heartbeat that changes neither term nor role is handled beside the main loop.
func TestHeartbeatsOfANewTermWaitForTheMainLoop(t *testing.T) {
	listen := func() *raft.NetworkTransport {
		nt, err := raft.NewTCPTransport("127.0.0.1:0", nil, 1, time.Minute, io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		return nt
	}
	own, other := newTransport(listen()), listen()
	defer own.Close()
	defer other.Close()
	// A node on another transport lends its term and its role, so that the test sees which way a heartbeat takes.
	node := func(prepare func(*raft.InmemStore, *raft.Config, raft.Transport) error) *raft.Raft {
		_, apart := raft.NewInmemTransport("")
		conf, logs := raft.DefaultConfig(), raft.NewInmemStore()
		conf.LocalID, conf.LogOutput = "a", io.Discard
		conf.HeartbeatTimeout, conf.ElectionTimeout, conf.LeaderLeaseTimeout = 50*time.Millisecond, 50*time.Millisecond, 50*time.Millisecond
		if err := prepare(logs, conf, apart); err != nil {
			t.Fatal(err)
		}
		r, err := raft.NewRaft(conf, &machine{}, logs, logs, raft.NewInmemSnapshotStore(), apart)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = r.Shutdown().Error() })
		own.node.Store(r)
		return r
	}
	node(func(logs *raft.InmemStore, _ *raft.Config, _ raft.Transport) error {
		return logs.SetUint64([]byte("CurrentTerm"), 3)
	})
	beside := make(chan raft.RPC, 1)
	own.SetHeartbeatHandler(func(rpc raft.RPC) { beside <- rpc })
	waits := func(term uint64) (waited bool) {
		answered := make(chan error, 1)
		go func() {
			beat := raft.AppendEntriesRequest{Addr: []byte("b"), Term: term}
			answered <- other.AppendEntries("a", own.LocalAddr(), &beat, &raft.AppendEntriesResponse{})
		}()
		var rpc raft.RPC
		select {
		case rpc = <-beside:
		case rpc = <-own.Consumer():
			waited = true
		}
		rpc.Respond(&raft.AppendEntriesResponse{}, nil)
		if err := <-answered; err != nil {
			t.Fatal(err)
		}
		return waited
	}
	if waits(3) || !waits(4) {
		t.Error("a follower must get the heartbeats of its term beside the main loop, and no others")
	}
	leader := node(func(logs *raft.InmemStore, conf *raft.Config, trans raft.Transport) error {
		return raft.BootstrapCluster(conf, logs, logs, raft.NewInmemSnapshotStore(), trans, raft.Configuration{Servers: []raft.Server{{ID: "a", Address: trans.LocalAddr()}}})
	})
	<-leader.LeaderCh()
	if !waits(leader.CurrentTerm()) || !waits(leader.CurrentTerm()+1) {
		t.Error("a leader steps down beside its main loop")
	}
}
