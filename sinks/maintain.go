package sinks

import "context"

// Maintainer is a sink with background work, such as compression.
type Maintainer interface {
	// Maintain does a bounded amount of that work, and reports whether more is due. It is called between writes, and
	// also while the sink is idle. The sink reports failures as conditions, because they must not hold back new rows.
	Maintain(ctx context.Context) (more bool)
}

// Compressor is a sink that follows Table.CompressAfter.
type Compressor interface {
	// IsLarge reports whether a table has so many uncompressed rows that compression is advisable. It does not wait for
	// a write.
	IsLarge(table string) bool
}

// Loader is a sink that postpones the slow part of opening until the node answers health probes.
type Loader interface {
	// Load is called before the first Write. An error stops the node.
	Load() error
}
