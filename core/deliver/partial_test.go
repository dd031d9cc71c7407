package deliver_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"signalbox/core/deliver"
	"signalbox/core/fsm/outbox"
	"signalbox/deploy/dev/bubble"
	"signalbox/internal/mqttclient"
	"signalbox/internal/routine"
	"signalbox/sinks"
)

// timingOut is a sink whose every write of the table a fails after ten seconds.
type timingOut struct {
	*sink
	err      error
	attempts int
}

func (s *timingOut) Write(ctx context.Context, batches []sinks.Batch, _ uint64) error {
	if !slices.ContainsFunc(batches, func(b sinks.Batch) bool { return b.Table.Name == "a" }) {
		return nil
	}

	s.set(func() { s.attempts++ })
	routine.Pause(ctx, 10*time.Second)
	return s.err
}

func TestProgressNeverLengthensThePause(t *testing.T) {
	partial := fmt.Errorf("timeout: %w", mqttclient.ErrPartial)
	for name, c := range map[string]struct {
		err         error
		least, most int // attempts in ten minutes
	}{
		"a held table with progress":    {sinks.InTable("a", partial), 55, 61},
		"a whole sink with progress":    {partial, 55, 61},
		"an endpoint with progress":     {fmt.Errorf("429: %w", sinks.ErrPartial), 55, 61},
		"a held table without progress": {sinks.InTable("a", mqttclient.ErrNoAck), 2, 10},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				cluster := newTopics(t, 3, outbox.Options{})
				cluster.stop()
				cluster.emit(1)

				slow := &timingOut{sink: newSink("s", sinks.Leader), err: c.err}
				d := deliver.New(deliver.Options{Sinks: []sinks.Sink{slow}, Source: cluster, Leadership: cluster.w,
					Submit: cluster, Rand: rand.New(rand.NewPCG(1, 2))})
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
				defer cancel()
				d.Run(ctx)

				if slow.attempts < c.least || slow.attempts > c.most {
					t.Errorf("%d attempts, want %d to %d", slow.attempts, c.least, c.most)
				}
			})
		})
	}
}
