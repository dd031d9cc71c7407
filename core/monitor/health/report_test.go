package health

import (
	"context"
	"errors"
	"io"
	"testing"
	"time"

	"signalbox/core/api"
	"signalbox/core/catalog"
	"signalbox/core/fsm"
	"signalbox/deploy/dev/bubble"
	"signalbox/engine"
)

type submitFunc func(context.Context, fsm.Item) (fsm.Result, error)

func (f submitFunc) Submit(ctx context.Context, it fsm.Item) (fsm.Result, error) { return f(ctx, it) }

func TestRulesDeclaredOnRetryGetTheirRowsAtOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m, err := fsm.New(fsm.Options{Engine: engine.DefaultOptions()})
		if err != nil {
			t.Fatal(err)
		}
		node := &alone{Machine: m}
		submit := submitFunc(func(ctx context.Context, it fsm.Item) (fsm.Result, error) {
			node.clock = time.Now().UnixMicro()
			return node.Submit(ctx, it)
		})
		attempts := 0
		failOnce := submitFunc(func(ctx context.Context, it fsm.Item) (fsm.Result, error) {
			if attempts++; attempts == 1 {
				return fsm.Result{}, errors.New("no quorum")
			}
			return submit(ctx, it)
		})
		ctx, cancel := context.WithTimeout(t.Context(), 2*reportEvery+time.Second)
		defer cancel()
		Report(ctx, Options{
			Machine: m, Catalog: &catalog.Catalog{State: m, Submit: failOnce}, Submit: submit,
			Clock: time.Now, LogOutput: io.Discard,
			Status: func() Status {
				return Status{Level: m.Level(), Nodes: []api.NodeStatus{{ID: "core2", Reachable: new(false)}}}
			},
		})
		if active, _, _ := m.Alerts(0); len(active) != 1 || active[0].Rule != "NodeAway" {
			t.Errorf("active alerts: %+v, want NodeAway", active)
		}
	})
}
