package deliver

import (
	"context"

	"signalbox/core/fsm"
	"signalbox/core/fsm/outbox"
	"signalbox/internal/feature"
	"signalbox/internal/routine"
	"signalbox/sinks"
)

// announcePolicy replicates this leader's sink settings once per term, as soon as the feature level allows it. It
// returns when ctx ends.
func (d *Delivery) announcePolicy(ctx context.Context) {
	backoff := routine.Backoff{First: retryFirst, Max: AckEvery}
	for {
		if feature.At(d.opts.Source.Level()).Has(feature.SinkPolicy) {
			if _, err := d.opts.Submit.Submit(ctx, fsm.GapItem(fsm.GapStep{Policy: d.policy()})); err == nil {
				break
			}
		}
		if !routine.Pause(ctx, backoff.Next()) {
			return
		}
	}
	<-ctx.Done()
}

func (d *Delivery) policy() outbox.Policy {
	policy := outbox.Policy{MaxBytes: d.opts.Source.Outbox().OwnMaxBytes()}
	for _, s := range d.sinks.All {
		selection := outbox.Selection{Sink: s.Name()}
		selection.Tables, selection.All = s.Selection()
		if s.Scope() == sinks.Leader {
			policy.Sinks = append(policy.Sinks, selection)
		}
	}
	return policy
}
