package rollout

import (
	"fmt"
	"strings"
	"testing"
)

func TestCheckQuorum(t *testing.T) {
	const allowed = "<nil>"
	for name, x := range map[string]struct {
		ready    string // ordinals
		replicas int
		want     string
	}{
		"healthy":                {"012", 3, allowed},
		"after a failed upgrade": {"01", 3, allowed},
		"first host down":        {"12", 3, "sb-0 is not ready, so restarting sb-2"},
		"second host down":       {"02", 3, "sb-1 is not ready, so restarting sb-2"},
		"down":                   {"", 3, allowed},
		"single node":            {"0", 1, allowed},
		"scale up":               {"0", 3, allowed},
		"scale down too early":   {"01", 1, "cluster remove sb-1"},
	} {
		var c Cluster
		for _, ordinal := range "012" {
			c = append(c, node{name: "sb-" + string(ordinal), ready: strings.ContainsRune(x.ready, ordinal)})
		}
		if err := c.CheckQuorum(x.replicas); !strings.Contains(fmt.Sprint(err), x.want) {
			t.Errorf("%s: %v, want %s", name, err, x.want)
		}
	}
}
