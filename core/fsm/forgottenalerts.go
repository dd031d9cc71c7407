package fsm

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/internal/feature"
)

// Stored alerts outlive their rule: it may have been renamed, edited or dropped since. To find a device among them, the
// state machine records before each change which labels of the rules copy which columns of the streams.

// recordLabelOrigins adds the running rules to s.labelOrigins.
func (s *state) recordLabelOrigins() {
	if s.features().Has(feature.ForgottenAlerts) {
		s.labelOrigins = s.engine.LabelOrigins(s.labelOrigins)
	}
}

func (s *meta) labelOriginFields(f *wire.Fields) {
	wire.List(f, &s.labelOrigins, math.MaxInt, "labels", func(o *engine.LabelOrigin) {
		f.String(&o.Rule, &o.Label)
		wire.List(f, &o.Columns, math.MaxInt, "columns", func(c *engine.StreamColumn) { f.String(&c.Stream, &c.Column) })
	})
}

// footprint is the engine's Footprint, with the former rules added to its Rules.
func (s *state) footprint(device engine.Selector) engine.Footprint {
	found := s.engine.Footprint(device)
	if !s.features().Has(feature.ForgottenAlerts) {
		return found
	}

	for _, former := range s.engine.FormerAlerts(device, s.labelOrigins) {
		same := func(r engine.Selector) bool { return r.Name == former.Name && maps.Equal(r.Key, former.Key) }
		if !slices.ContainsFunc(found.Rules, same) {
			found.Rules = append(found.Rules, former)
		}
	}
	return found
}

// eraseWaitingAlerts applies the tombstones of the current entry to the outbox, which must have the entry's output.
func (s *state) eraseWaitingAlerts() {
	if !s.features().Has(feature.ForgottenAlerts) {
		return
	}
	for _, t := range slices.Backward(s.tombstones) {
		if t.Index != s.index {
			return
		}
		if err := s.outbox.EraseAlerts(&t); err != nil {
			panic(fmt.Sprintf("forget: %v", err)) // the node rebuilds the outbox from its snapshot and the log
		}
	}
}
