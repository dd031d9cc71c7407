package deliver

import (
	"context"
	"testing"

	"signalbox/core/deliver/sinkset"
	"signalbox/sinks"
)

// recordingSink keeps the last write.
type recordingSink struct {
	namedSink
	written []sinks.Batch
}

func (s *recordingSink) Write(_ context.Context, batches []sinks.Batch, _ uint64) error {
	s.written = batches
	return nil
}

func TestAnImportReplacesNoRowsInASharedDestination(t *testing.T) {
	batches := []sinks.Batch{{Replaces: []sinks.Restore{{Index: 10}}}}
	for _, may := range []bool{false, true} {
		sink := &recordingSink{}
		mayReplace := func(context.Context, sinks.Sink) bool { return may }
		w := newWorker(New(Options{MayReplace: mayReplace}), sinkset.Of(sink))
		if err := w.callSink(t.Context(), batches, 1); err != nil || (sink.written[0].Replaces != nil) != may {
			t.Errorf("may replace: %v; wrote %+v, %v", may, sink.written, err)
		}
	}
}
