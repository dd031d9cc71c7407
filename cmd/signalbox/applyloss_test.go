package main

import (
	"strings"
	"testing"
)

func TestScriptsApplyALossOnlyWithYes(t *testing.T) {
	u := newUser(t)
	u.write("a.sql", busSchema+busLoad)
	u.runs("apply --refuse-loss a.sql", "+ route_load", "applied")
	u.write("rules.yaml", busFull)
	u.runs("apply --refuse-loss a.sql rules.yaml", "new: 1 rule", "applied")
	u.reads(0, 1, 2)
	u.write("b.sql", strings.Replace(busLoad, "10 seconds", "20 seconds", 1))
	for _, flags := range []string{"", "--yes", "--dry-run"} {
		u.fails("apply --refuse-loss b.sql "+flags, "! route_load", "loses data or state of route_load")
	}
	u.fails("apply --refuse-loss --prune --yes a.sql", "loses data or state of g/Full")
	u.fails("apply b.sql", "! route_load", "loses data or state of route_load", "--yes")
	u.write("drop.sql", "DROP ALERT g/Full")
	u.fails("apply drop.sql", "loses data or state of g/Full", "--yes")
	u.runs("apply --dry-run b.sql", "! route_load", "dry run")
	u.runs("diff a.sql rules.yaml", "3 unchanged")

	u.runs("apply --yes b.sql", "! route_load", "applied")
}
