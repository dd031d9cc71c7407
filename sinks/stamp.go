package sinks

import "context"

// Stamp is what the leader stores in a database after each write. A database that shows an older stamp than the last
// one has lost writes.
type Stamp struct {
	Cluster string
	Time    int64  // µs, in whole milliseconds; it rises with each stamp of a cluster. 0 = there is none
	UpTo    uint64 // the sink's cursor
}

// Stamper is a Resendable sink that stores a stamp for each cluster, so that it is backed up and restored with the
// rows. Its methods are called between writes. An error wraps ErrPermanent if the server is reachable, but refuses or
// cannot give a reliable answer now.
type Stamper interface {
	// Stamp reads that of a cluster. It returns one from before the expected time only if no replica has a newer one.
	Stamp(ctx context.Context, cluster string, expected int64) (Stamp, error)
	// SetStamp stores a stamp, unless there is a newer one.
	SetStamp(context.Context, Stamp) error
}
