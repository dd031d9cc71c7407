package sinks

import (
	"context"

	"signalbox/internal/feature"
)

// Maintainer is a sink with background work, such as merging.
type Maintainer interface {
	// Maintain does a bounded amount of that work, and reports whether more is due. It is called between writes, and
	// also while the sink is idle. The sink reports failures as conditions, because they must not hold back new rows.
	Maintain(ctx context.Context) (more bool)
}

// Versioned is a sink with a format that it may write only from a feature level on, because a rollback could not read it.
type Versioned interface {
	// SetFeatures gives the sink a function that returns the features of the cluster. Any goroutine may call that.
	SetFeatures(func() feature.Set)
}

// Loader is a sink that postpones the slow part of opening until the node answers health probes.
type Loader interface {
	// Load is called before the first Write. An error stops the node.
	Load() error
}
