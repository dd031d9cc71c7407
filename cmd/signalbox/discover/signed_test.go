package discover

import (
	"strings"
	"testing"
)

func TestWideSentinelIsNoSignedRegister(t *testing.T) {
	f := found(t, rounds(`tank/t1 {"level":12}`, `tank/t2 {"level":15}`, `tank/t3 {"level":2147483647}`), Options{})
	if rows := strings.Join(newest(t, f), "\n"); strings.Contains(f.EdgeYAML(), "signed:") ||
		rowsWhere(t, f, "tank_now WHERE level IS NOT NULL") != 2 {
		t.Errorf("%s\n%s", rows, f.EdgeYAML())
	}
}
