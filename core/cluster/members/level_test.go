package members

import (
	"strings"
	"testing"

	"signalbox/engine"
	"signalbox/raftstore"
)

func TestNextLevel(t *testing.T) {
	members := []raftstore.Member{{ID: "a@1", Voter: true}, {ID: "b@1", Voter: true}, {ID: "c@1"}}
	node := func(id string, level int) Info {
		return Info{ID: id, Version: "0.1.0", Level: level}
	}
	held := node("c@1", engine.FirstLevel)
	held.Held = true
	for _, c := range []struct {
		what  string
		now   int
		nodes []Info
		next  int
		waits string
	}{
		{"all run this program", 1, []Info{node("a@1", engine.Level), node("b@1", engine.Level), node("c@1", engine.Level)}, engine.Level, ""},
		{"all run a newer one", 1, []Info{node("a@1", engine.Level+1), node("b@1", engine.Level+1), node("c@1", engine.Level+1)}, engine.Level, ""},
		{"one is of the first release, which says no level", 1, []Info{node("a@1", engine.Level), node("b@1", 0), node("c@1", engine.Level)}, 1, "b runs 0.1.0"},
		{"one does not answer: it may be an old one", 1, []Info{node("a@1", engine.Level), node("b@1", engine.Level)}, 1, "c does not answer"},
		{"an operator holds it back", 1, []Info{node("a@1", engine.Level), node("b@1", engine.Level), held}, 1, "c has `feature_level: 1`"},
		{"a level never ends", engine.Level, []Info{node("a@1", engine.Level), held}, engine.Level, "b does not answer, c has"},
		{"somebody else does not count", 1, []Info{node("a@1", engine.Level), node("b@1", engine.Level), node("c@1", engine.Level), node("d@1", 1)}, engine.Level, ""},
	} {
		next, waits := nextLevel(c.now, members, c.nodes)
		if next != c.next || !strings.Contains(strings.Join(waits, ", "), c.waits) || (c.waits == "") != (len(waits) == 0) {
			t.Errorf("%s: level %d, waits for %q", c.what, next, waits)
		}
	}
}
