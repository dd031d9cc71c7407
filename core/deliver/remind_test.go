package deliver_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"signalbox/core/deliver"
	"signalbox/core/fsm/outbox"
	"signalbox/deploy/dev/bubble"
	"signalbox/engine/alert"
	"signalbox/sinks"
)

// throttled is a broker that may never acknowledge republished states.
type throttled struct {
	*sink
	hangs          bool
	states, alerts int
}

func (b *throttled) Write(context.Context, []sinks.Batch, uint64) error {
	b.set(func() { b.alerts++ })
	return nil
}

func (b *throttled) Remind(ctx context.Context, states []alert.Active) error {
	hangs := false
	b.set(func() { hangs = b.hangs })
	if hangs {
		<-ctx.Done()
		return ctx.Err()
	}
	b.set(func() { b.states += len(states) })
	return nil
}

func TestRepublishedStatesArePacedAndYieldToAlerts(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := &throttled{sink: newSink("s", sinks.Leader)}
		ob, err := outbox.New(outbox.Options{})
		if err != nil {
			t.Fatal(err)
		}
		ob.Register([]string{"s"})
		resolved := make([]alert.Active, 400)
		for i := range resolved {
			resolved[i].ID = fmt.Sprint(i)
		}
		w := &world{ob: ob, changed: make(chan struct{}), ready: true}
		go deliver.New(deliver.Options{Sinks: []sinks.Sink{b}, Source: w, Leadership: w, Submit: w,
			Rand:   rand.New(rand.NewPCG(1, 2)),
			Alerts: func(int) (active, over []alert.Active, index uint64) { return nil, resolved, 0 },
		}).Run(t.Context())
		after := func(wait time.Duration, states, alerts int) {
			t.Helper()
			time.Sleep(wait) // virtual
			b.set(func() {
				if b.states != states || b.alerts != alerts {
					t.Errorf("%d states and %d alerts, want %d and %d", b.states, b.alerts, states, alerts)
				}
			})
		}
		after(1500*time.Millisecond, 80, 0)
		b.set(func() { b.hangs = true })
		after(time.Second, 80, 0)
		b.set(func() { b.hangs = false })
		ob.Append(1, 1, nil, []alert.Transition{{ID: "a", Seq: 1, To: alert.Firing}})
		after(500*time.Millisecond, 80, 1)
		after(30*time.Second, 400, 1)
	})
}
