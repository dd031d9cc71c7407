package members

import (
	"cmp"
	"fmt"
	"strings"

	"signalbox/engine"
	"signalbox/raftstore"
)

// nextLevel returns the highest feature level that all members support, but at least now. waits describes the members
// that keep it below this program's level.
func nextLevel(now int, members []raftstore.Member, nodes []Info) (next int, waits []string) {
	next = engine.Level
	for _, m := range members {
		level := 0
		why := "does not answer"
		if a, up := find(nodes, m.ID); up {
			level = max(a.Level, engine.FirstLevel)
			why = "runs " + cmp.Or(a.Version, "an older release")
			if a.Held {
				why = fmt.Sprintf("has `feature_level: %d`", a.Level)
			}
		}

		next = min(next, level)
		if level < engine.Level {
			waits = append(waits, Name(m.ID)+" "+why)
		}
	}
	return max(next, now), waits
}

// Levels returns the cluster's feature level, the level to which it can be raised, and a message about the members that
// prevent a further raise.
func (m *Membership) Levels() (now, next int, waits string) {
	now = m.Machine.Level()
	next, who := nextLevel(now, m.Store.Members(), append(m.Peers.All(), m.self()))
	if now < engine.Level && len(who) > 0 {
		waits = fmt.Sprintf("level %d begins when every node supports it: %s", engine.Level, strings.Join(who, ", "))
	}
	return now, next, waits
}
