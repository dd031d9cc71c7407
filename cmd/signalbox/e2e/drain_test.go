package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"

	"signalbox/edge"
)

// drain waits until every agent is connected, and the core has acknowledged all that it received.
func (p *pipeline) drain(t *testing.T) {
	t.Helper()
	for _, addr := range p.edges {
		eventually(t, "the agent at "+addr+" to drain", func(ctx context.Context) error {
			var s edge.Status
			body, err := get(ctx, "http://"+addr+"/healthz")
			if err == nil {
				err = json.Unmarshal([]byte(body), &s)
			}
			if err == nil && (s.InFlight > 0 || s.Queue.Waiting > 0) {
				err = fmt.Errorf("%d readings are in flight, and %d messages wait", s.InFlight, s.Queue.Waiting)
			}
			return err
		})
	}
}
