package catalog

import (
	"context"
	"fmt"

	"signalbox/core/fsm"
	"signalbox/internal/errcode"
	"signalbox/internal/feature"
)

// Parked is the answer to Park.
type Parked Retired

// Park marks an agent as switched off on purpose, until its next message.
func (c *Catalog) Park(ctx context.Context, agent string) (Parked, error) {
	if !feature.At(c.Level()).Has(feature.Parking) {
		return Parked{}, errcode.Errorf(errcode.Invalid,
			"parking an agent needs this release on all nodes; signalbox status lists their versions")
	}

	r, err := c.Do(ctx, "park", agent, "", fsm.ParkItem(agent))
	if err != nil {
		return Parked{}, fmt.Errorf("agent %s: %w", agent, err)
	}
	return Parked{Agent: agent, Index: r.Index, Note: r.Reason}, nil
}
