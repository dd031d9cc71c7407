package health

import (
	"strings"
	"testing"
	"time"

	"signalbox/core/catalog"
	"signalbox/core/fsm"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/internal/condition"
)

func TestStreamHeldBackNamesTheAgent(t *testing.T) {
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	m, err := fsm.New(fsm.Options{Engine: engine.DefaultOptions()})
	must(m, err)
	a, ctx := &alone{Machine: m, clock: 1_700_000_000e6}, t.Context()
	must(a.Submit(ctx, fsm.RaiseItem(engine.Level)))
	must(nil, Declare(ctx, m, &catalog.Catalog{State: m, Submit: a}))
	for _, name := range []string{"b1", "b2"} {
		must(a.Submit(ctx, fsm.GrantItem(&wire.Hello{Protocol: wire.Protocol, Agent: name, Install: [16]byte{1}})))
	}
	r := reporter{Submit: a, Machine: a.Machine,
		Clock:   func() time.Time { return time.UnixMicro(a.clock) },
		lastRow: map[string]health{}, writtenAt: map[string]time.Time{}, seen: map[string][2]uint64{}}
	beat := func(name string, behind, linger time.Duration) {
		at := a.clock*1000 - int64(behind)
		must(a.Submit(ctx, fsm.HeartbeatItem(name, &wire.Heartbeat{Epoch: 1, Linger: int64(linger),
			Frontiers: []wire.Frontier{{Stream: "bus", MaxTime: at, LowWater: at}}})))
	}
	for _, step := range []struct {
		behind, linger time.Duration
		want           string
	}{
		{time.Hour, 0, "firing: b2 lags on stream bus since 2023-11-14T22:13"},
		{time.Minute, 2 * time.Minute, "firing: b2 holds back stream bus since 2023-11-14T22:13"},
		{0, 0, "none"},
	} {
		for range 8 {
			a.clock += reportEvery.Microseconds()
			beat("b1", 0, 0)
			beat("b2", step.behind, step.linger)
			must(nil, r.report(ctx, Status{Level: engine.Level, Tick: a.clock, Agents: m.Status().Agents}, r.Clock()))
		}
		got := "none"
		active, _, _ := m.Alerts(0)
		for _, x := range active {
			got = string(x.State) + ": " + x.Annotations[0].Value
		}
		if len(active) > 1 || !strings.HasPrefix(got, step.want) {
			t.Errorf("%d alerts, %q; want %q", len(active), got, step.want)
		}
		list := new(m.Status()).Conditions()
		if (condition.Counts(list)[condition.AgentBehind] == 0) != (step.want == "none") {
			t.Errorf("the conditions are %v, with the alert %q", list, got)
		}
	}
}
