package main

import (
	"context"
	"fmt"
	"strings"

	"signalbox/engine/ddl"
	"signalbox/internal/errcode"
)

// losses names the declarations that lose data or state in a plan.
func losses(steps []ddl.Step) string {
	var names []string
	for _, s := range steps {
		if s.Loses() {
			names = append(names, s.Name)
		}
	}
	return strings.Join(names, ", ")
}

// requireNoLoss plans the change and refuses it if it loses data or state. Otherwise it returns the catalog version
// that was checked.
func (a *applyRun) requireNoLoss(ctx context.Context) (version uint64, err error) {
	r := a.Request
	r.DryRun = true
	r.Preview = ""
	plan, err := a.core.Apply(ctx, r)
	if err != nil {
		return 0, err
	}

	if names := losses(plan.Steps); names != "" {
		a.show(plan)
		return 0, errcode.Errorf(errcode.Conflict, "nothing was changed: the plan loses data or state of %s. "+
			"If that is intended, replace --refuse-loss with --yes", names)
	}
	return plan.Version, nil
}

// warnOfLosses reports applied losses that nobody has confirmed.
func (a *applyRun) warnOfLosses(steps []ddl.Step) {
	if names := losses(steps); names != "" && !a.interactive && !a.yes {
		fmt.Fprintf(a.errOut, "warning: this change discarded data or state of %s. "+
			"Pass --refuse-loss to refuse such a loss, or --yes to confirm it\n", names)
	}
}
