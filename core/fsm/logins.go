package fsm

import "slices"

// The actions in $audit that prove that the cluster has had a login.
const (
	ActionCreateToken = "token create"
	ActionRevokeToken = "token revoke"
	ActionLogIn       = "login" // through single sign-on
)

// LoginMarker returns the pass which records for ever that the cluster has had a login. Tokens expire, $audit drops its
// oldest rows and settings are edited, so none of those can.
//
// The marker is an invitation without a name and without a secret, which nobody can use, replace or revoke. Every
// feature level stores such a pass, so it also survives a rolling upgrade and a rollback.
func LoginMarker() Pass { return Pass{Kind: PassInvite} }

// IsLoginMarker reports whether p is the LoginMarker.
func (p Pass) IsLoginMarker() bool { return p.Kind == PassInvite && p.Name == "" }

func (p Pass) provesLogin() bool {
	return p.Kind == PassToken || p.Kind == PassLogin || p.IsLoginMarker()
}

// HadLogin reports whether the entries that this node has applied show a token, a browser session or the LoginMarker,
// whether or not it is still valid. Once it is true, it stays true. It takes no lock.
func (m *Machine) HadLogin() bool { return m.hadLogin.Load() }

// hadLogin is HadLogin for a state from a snapshot. If its last token was revoked before the marker was committed,
// only $audit knows of that token.
func (s *state) hadLogin() bool {
	return slices.ContainsFunc(s.passes, Pass.provesLogin) || slices.ContainsFunc(s.audited, func(a audited) bool {
		return a.Do == ActionCreateToken || a.Do == ActionRevokeToken || a.Do == ActionLogIn
	})
}
