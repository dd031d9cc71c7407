// Package peercopy copies a sink's database and the history between the nodes of a cluster.
//
// It implements both the client and the server of each exchange, and works with peers of every release. A copy has no
// deadline: it fails when it stalls, and the next attempt resumes it. Package deliver decides when a database needs a
// copy, and installs it.
package peercopy

import (
	"io"
	"time"

	"signalbox/core/cluster/members"
	"signalbox/raftstore"
)

// Cluster is how a node reaches the other members.
type Cluster struct {
	Store  *raftstore.Store
	Peers  *members.Peers
	Others func() []raftstore.Member // the caller may modify the result
}

// watchedReadBytes keeps a slow link from looking silent: a read of a chunked HTTP body waits until its buffer is full.
const watchedReadBytes = 16 << 10

// watchedReader runs the timer silence only during a Read, so the timer fires if one Read takes longer than limit.
type watchedReader struct {
	io.Reader
	silence *time.Timer
	limit   time.Duration
}

func (r watchedReader) Read(p []byte) (int, error) {
	r.silence.Reset(r.limit)
	defer r.silence.Stop()
	return r.Reader.Read(p[:min(len(p), watchedReadBytes)])
}
