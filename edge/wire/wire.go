// Package wire defines the formats that pass between an agent and the core. A frame holds self-contained columns of one
// stream. A batch holds frames under one BatchID. Messages carry batches and control the agent link.
//
// Any input decodes to a value or to a clear error, within named bounds. The formats of all releases stay readable,
// which the golden bytes in testdata check. The package does no I/O and reads no clock.
package wire

// BatchID identifies a batch permanently. Sequence numbers start at 1 for each agent and epoch.
type BatchID struct {
	Agent string // from the client certificate (or the configuration on loopback)
	Epoch uint64 // granted by the core: a new install or a restored image gets a new one
	Seq   uint64
	First Name // see BatchMessage
}

// Hash is the xxh3 128-bit hash of a batch's canonical bytes.
type Hash [16]byte

// Frontier is the progress in event time that an agent certifies for one stream, with a batch or a heartbeat. The core
// derives watermarks from it.
type Frontier struct {
	Stream string
	// MaxTime is the newest event time that the agent has seen, in ns.
	MaxTime int64
	// LowWater says that no reading older than this is still unsent, in ns. It is never MaxInt64: for a quiet stream,
	// an agent with an empty spool certifies its clock minus idle_after, or minus the usual delay of the readings.
	LowWater int64
}

// MaxLate is how long a reading may steadily take to arrive, in ns. Beyond it, the agent and the core both take a wrong
// clock for more likely than a slow feed.
const MaxLate = 2 * 60 * 1_000_000_000

// Lane is the priority of a batch, which is chosen when it is sealed. Live batches have recent readings. Backlog
// batches have readings that have waited in the spool, for example during an outage.
type Lane uint8

// The lanes.
const (
	Live    Lane = 0
	Backlog Lane = 1
)

// Limits bound what a decoder accepts. Each is checked before memory is allocated.
const (
	MaxBatchBytes       = 4 << 20  // a batch on the wire
	MaxFrameRows        = 1 << 16  // rows in a frame
	MaxFrameColumns     = 1 << 10  // columns in a frame
	maxCompressionRatio = 100      // decompressed : compressed
	MaxStringBytes      = 64 << 10 // one value
	MaxNameBytes        = 256      // stream, column or agent name
	MaxFramesPerBatch   = 256
)
