package devservices

import (
	"strconv"
	"testing"
)

// CassandraPort is the CQL port of every node; nodes differ by address.
const CassandraPort = 9042

// CassandraNode is a running single-node Cassandra. It takes 5 to 10 s to
// start: share it among the subtests of one test. It acknowledges a write when
// the write is on disk, so that a test may kill it and look for every row.
type CassandraNode struct {
	*Server
	Host string // a loopback address of its own
}

// Cassandra starts a node that lives as long as the test. The jars are fetched
// into a cache the first time.
func Cassandra(t testing.TB) *CassandraNode {
	t.Helper()
	n := CassandraAway(t)
	n.Start()
	return n
}

// CassandraAway is a node that does not run before somebody calls Start.
func CassandraAway(t testing.TB) *CassandraNode {
	t.Helper()
	jars(t, "cassandra")
	host := freeHost(t, CassandraPort, 7000)
	return &CassandraNode{Host: host, Server: newServer(t, host+":"+strconv.Itoa(CassandraPort), nil,
		"env", "COMMITLOG_SYNC=batch", // acknowledged = on disk: there is no second replica
		"bash", "SCRIPTS/cassandra/node.sh", "run", "DIR", host, "256m")} // enough for tests, and little enough to run beside others
}

// FetchCassandra fills the cache with the server and cqlsh, for a test that runs their scripts without a network.
func FetchCassandra(t testing.TB) {
	t.Helper()
	jars(t, "cassandra")
	fetch(t, "cqlsh", "cassandra/cqlsh.sh", "--version")
}
