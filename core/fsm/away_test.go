package fsm_test

import (
	"fmt"
	"testing"

	"signalbox/core/fsm"
	"signalbox/core/fsm/outbox"
	"signalbox/edge/wire"
	"signalbox/engine"
)

// TestSilentSite: when the only agent of a shop is away, its devices are missed at once and on time, and each alert says why.
func TestSilentSite(t *testing.T) {
	found := map[string]int64{}
	now := int64(clockStart)
	m, err := fsm.New(fsm.Options{Engine: engine.DefaultOptions(), Outbox: outbox.Options{}, Observe: func(_ uint64, _ int64, out *engine.Output) {
		for _, a := range out.Alerts {
			found[fmt.Sprint(a.To, ": ", a.Reason)+" "+a.Labels[0].Value] = (now - clockStart) / second
		}
	}})
	if err != nil {
		t.Fatal(err)
	}
	index := uint64(0)
	entry := func(items ...fsm.Item) {
		index++
		apply(t, m, index, fsm.EncodeEntry(nil, fsm.Header{Clock: now}, items))
	}
	entry(sqlItem(pipeline), fsm.GrantItem(&wire.Hello{Protocol: wire.Protocol, Agent: "shop", Install: [16]byte{1}}))
	entry(rulesItem("groups:\n  - name: g\n    rules: [{alert: Silent, from: bus, by: [bus], absent_for: 60s}]\n"))
	for seq := uint64(1); seq <= 40; seq++ {
		now += second
		entry(batch(t, "shop", 1, seq, body(t, "bus", fmt.Sprint("freezer", seq), 1, now, wire.Live)))
	}
	for range 120 {
		now += second
		entry(fsm.TickItem())
	}
	if len(found) != 40 {
		t.Fatalf("%d alerts: %v", len(found), found)
	}
	for seq := int64(1); seq <= 40; seq++ {
		if at := found[fmt.Sprint("no-data: the agent shop is away freezer", seq)]; at < seq+60 || at > max(seq+60, 70)+12 {
			t.Errorf("freezer %d was silent from %d s on, and missed at %d s: %v", seq, seq, at, found)
		}
	}
}
