package deliver

import (
	"context"
	"slices"

	"signalbox/sinks"
)

// spareOtherClusters leaves out Batch.Replaces where another cluster's rows would look like those of a lost log.
func (w *worker) spareOtherClusters(ctx context.Context, batches []sinks.Batch) []sinks.Batch {
	replaces := slices.ContainsFunc(batches, func(b sinks.Batch) bool { return len(b.Replaces) > 0 })
	if !replaces || w.d.opts.MayReplace == nil || w.d.opts.MayReplace(ctx, w.sink) {
		return batches
	}
	batches = slices.Clone(batches)
	for i := range batches {
		batches[i].Replaces = nil
	}
	return batches
}
