package fsm_test

import (
	"testing"

	"signalbox/core/fsm"
	"signalbox/engine"
)

func TestAFailedApplyFreesWhatWasPrepared(t *testing.T) {
	for how, fail := range map[string]func(*network){
		"abandoned": func(w *network) { w.pass(601) },
		"refused": func(w *network) {
			items := []fsm.Item{sqlItem("DROP STREAM missing")}
			apply(t, w.m, w.index+1, fsm.EncodeEntry(nil, fsm.Header{Clock: w.clock}, items))
		},
	} {
		w := newNetwork(t, engine.Level, 1, "")
		w.entry(fsm.PrepareItem(fsm.Change{}))
		w.pass(5)
		if !fsm.HasAnnounced(w.m) {
			t.Fatal("nothing is prepared")
		}
		fail(w)
		if fsm.HasAnnounced(w.m) {
			t.Errorf("%s: it is kept", how)
		}
	}
}
