package core

import (
	"context"
	"slices"
	"time"

	"signalbox/core/fsm"
	"signalbox/internal/routine"
)

// hadLogin reports whether the cluster is known to have had a login: a created or declared token, or single sign-on.
func (n *Node) hadLogin(p *parts) bool {
	return len(n.cfg.Tokens) > 0 || p.sso != nil || p.machine.HadLogin()
}

// HadLogin reports whether the node knows of a login, so that it admits no request without one.
func (n *Node) HadLogin() bool {
	p := n.running()
	return p != nil && n.hadLogin(p)
}

// AdminLink returns a link that logs one browser in as an admin. The node must have started.
func (n *Node) AdminLink() string { return n.running().access.AdminLink(n.PageURL()) }

// recordFirstLogin commits fsm.LoginMarker once the cluster has a login. That tells the other nodes about logins in this
// node's settings, and keeps them all closed after the last login is gone.
func (n *Node) recordFirstLogin(ctx context.Context, p *parts) {
	for !slices.ContainsFunc(p.machine.Passes(), fsm.Pass.IsLoginMarker) {
		if n.hadLogin(p) && p.members.Current() == nil {
			_, _ = p.proposer.Submit(ctx, fsm.PassItem(fsm.LoginMarker())) // the loop retries
		}
		if !routine.Pause(ctx, 250*time.Millisecond) {
			return
		}
	}
}
