package main

import (
	"context"
	"errors"
	"strings"

	"signalbox/core/catalog"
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

// plan asks what the request would do.
func (a *applyRun) plan(ctx context.Context) (*catalog.Answer, error) {
	r := a.Request
	r.DryRun = true
	r.Preview = ""
	return a.core.Apply(ctx, r)
}

// confirmLosses shows a plan that loses data or state, and returns an error unless the user confirms it on a terminal.
// confirmed is false for a plan without a loss, which is not shown.
func (a *applyRun) confirmLosses(plan *catalog.Answer) (confirmed bool, err error) {
	names := losses(plan.Steps)
	if names == "" {
		return false, nil
	}

	a.show(plan)
	switch {
	case a.refuseLoss:
		return false, errcode.Errorf(errcode.Conflict, "nothing was changed: the plan loses data or state of %s. "+
			"If that is intended, replace --refuse-loss with --yes", names)
	case !a.interactive:
		return false, errcode.Errorf(errcode.Invalid, "nothing was changed: the plan loses data or state of %s, "+
			"and there is no terminal to confirm it. If that is intended, repeat the command with --yes", names)
	case !a.promptToApply():
		return false, errors.New("nothing was changed")
	}
	return true, nil
}
