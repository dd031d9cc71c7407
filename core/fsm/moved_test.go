package fsm_test

import (
	"slices"
	"testing"

	"signalbox/core/fsm"
	"signalbox/edge/wire"
)

func TestMovedGatewayLearnsWhatItsFormerNameDelivered(t *testing.T) {
	for _, replaced := range []bool{false, true} {
		for _, name := range []string{"b1", "new"} {
			w := newNetwork(t, 3, 2, "")
			sent := body(t, "door", "b0", 1, w.clock, wire.Live)
			if w.entry(batch(t, "b0", 1, 1, sent)); replaced {
				w.entry(fsm.GrantItem(&wire.Hello{Protocol: wire.Protocol, Agent: "b0", Install: [16]byte{9}}))
			}
			sealed := []wire.SeqHash{{Seq: 1, Hash: wire.HashBody(sent)}, {Seq: 2, Hash: wire.HashBody([]byte("unsent"))}}
			hello := fsm.GrantItem(&wire.Hello{Protocol: wire.Protocol, Agent: name, Install: [16]byte{2}, Epoch: 1, NextSeq: 3, Sealed: sealed})
			r := apply(t, w.m, w.index+1, fsm.EncodeEntry(nil, fsm.Header{Clock: w.clock}, []fsm.Item{hello}))[0]
			if r.Welcome == nil || !slices.Equal(r.Welcome.Hashes, sealed[:1]) {
				t.Errorf("as %s, replaced %v: %+v", name, replaced, r.Welcome)
			}
		}
	}
}
