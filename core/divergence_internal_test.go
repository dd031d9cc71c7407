package core

import (
	"testing"

	"signalbox/core/cluster/members"
	"signalbox/core/fsm"
)

func TestAMismatchWithAFormerLeaderSetsNoDataAside(t *testing.T) {
	// n1 has taken over from n0. Neither has a mismatch, because n1 has made no check yet.
	others := []members.Info{{Name: "n0", ID: "n0@a", Index: 12}, {Name: "n1", ID: "n1@b", Index: 12, Leads: true}}
	for leader, want := range map[string]bool{"n0": false, "n1": true} {
		self := members.Info{Name: "n2", ID: "n2@c", Mismatch: fsm.Mismatch{Index: 10, Chain: 1, Leader: leader}}
		if got := maySetDataAside(self, others, 11); got != want {
			t.Errorf("after a failed check of %s: %v, want %v", leader, got, want)
		}
	}
}
