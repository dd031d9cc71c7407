package fsm_test

import (
	"bytes"
	"testing"

	"signalbox/core/fsm"
)

func TestALoginIsRememberedThroughASnapshot(t *testing.T) {
	token := fsm.Pass{Kind: fsm.PassToken, Name: "ann", Role: "read", Hash: [32]byte{1}}
	created := fsm.PassItem(token)
	created.Action = &fsm.Action{By: "local", Do: fsm.ActionCreateToken, What: "ann"}
	invitation := fsm.Pass{Kind: fsm.PassInvite, Name: "bus1", Hash: [32]byte{2}}
	revokedAgent := fsm.Pass{Kind: fsm.PassRevoked, Name: "bus1"}

	for name, c := range map[string]struct {
		items []fsm.Item
		want  bool
	}{
		"only agents":           {[]fsm.Item{fsm.PassItem(invitation), fsm.PassItem(revokedAgent)}, false},
		"a token":               {[]fsm.Item{fsm.PassItem(token)}, true},
		"a token only in audit": {[]fsm.Item{created, fsm.RevokeItem(fsm.Pass{Kind: fsm.PassToken, Name: "ann"})}, true},
		"the marker":            {[]fsm.Item{fsm.PassItem(fsm.LoginMarker()), fsm.PassItem(invitation), fsm.PassItem(revokedAgent)}, true},
	} {
		m, restored := machine(t), machine(t)
		l := log{clock: 1_700_000_000 * second}
		apply(t, m, 1, l.add(c.items...))
		if err := restored.Restore(bytes.NewReader(snapshot(t, m))); err != nil {
			t.Fatal(err)
		}
		if m.HadLogin() != c.want || restored.HadLogin() != c.want {
			t.Errorf("%s: HadLogin is %v, and %v after a snapshot", name, m.HadLogin(), restored.HadLogin())
		}
	}
}
