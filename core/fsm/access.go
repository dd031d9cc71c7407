package fsm

import (
	"slices"

	"signalbox/core/auth"
	"signalbox/edge/wire"
	"signalbox/internal/errcode"
)

// PassKind says what a Pass is. Append, never renumber.
type PassKind byte

// The kinds of Pass.
const (
	// PassToken is the access token of a person or a program. It is valid until it expires or is revoked.
	PassToken PassKind = iota + 1
	// PassLogin is a browser session. It is started with the token of the same name, and is revoked with that token.
	PassLogin
	// PassInvite lets one device fetch the certificate of the agent Name, once.
	PassInvite
	// PassRevoked grants nothing. It invalidates the certificates of the agent Name that were issued before Since.
	PassRevoked
)

// maxPasses bounds the valid passes of each kind. Further ones are refused, unless a login replaces an older one (see
// maxLogins).
var maxPasses = map[PassKind]int{PassToken: 1000, PassLogin: 10_000, PassInvite: 10_000, PassRevoked: 10_000}

// maxLogins bounds the logins of one token. A further login replaces the oldest login of the same token, so the holder
// of one token cannot end the sessions of others.
const maxLogins = 100

// Pass is a credential: a token, a login or an invitation. The client presents a secret of 256 random bits, of which
// only the hash is stored.
type Pass struct {
	Kind  PassKind
	Name  string
	Role  auth.Role
	Hash  [32]byte // SHA-256
	Since int64    // µs of tick time; the state machine sets it
	Ends  int64    // µs; 0 = never
}

// Fields implements wire.Record.
func (p *Pass) Fields(f *wire.Fields) {
	wire.Uint(f, &p.Kind)
	f.String(&p.Name, (*string)(&p.Role))
	f.Fixed(p.Hash[:])
	f.Int(&p.Since, &p.Ends)
}

// PassItem adds a credential, or revokes the certificates of an agent.
func PassItem(p Pass) Item { return record(ItemPass, &p) }

// RevokeItem removes the passes that have the kind and the hash of p or, if that hash is zero, its kind and name.
// Revoking a token by name also removes its logins. The item is refused if nothing matches, so an invitation can be
// used only once, even by concurrent requests.
func RevokeItem(p Pass) Item { return record(ItemRevoke, &p) }

// Passes returns the stored passes. It takes no lock, so Apply never waits for a caller.
func (m *Machine) Passes() []Pass {
	if p := m.passes.Load(); p != nil {
		return *p
	}
	return nil
}

// applyPass applies an ItemPass or an ItemRevoke. If it succeeds, it also drops the expired passes.
func (m *Machine) applyPass(d []byte, kind ItemKind) error {
	var p Pass
	if err := wire.ReadRecord(d, "pass", &p); err != nil {
		return err
	}

	s := m.st
	// Work on a copy, because callers of Passes may be reading the old list.
	all := slices.DeleteFunc(slices.Clone(s.passes), func(x Pass) bool { return x.Ends != 0 && x.Ends <= s.tick })
	var err error
	if kind == ItemRevoke {
		all, err = removePasses(all, p)
	} else {
		p.Since = s.tick
		all, err = addPass(all, p)
	}

	if err == nil {
		if kind == ItemPass && p.Kind == PassRevoked {
			s.tracker.Revoke(s.now(), p.Name)
		}
		if p.provesLogin() {
			m.hadLogin.Store(true)
		}
		s.passes = all
		m.passes.Store(&all)
	}
	return err
}

// addPass adds p to all and removes the passes that p replaces. It modifies all in place.
func addPass(all []Pass, p Pass) ([]Pass, error) {
	same := func(x Pass) bool { return x.Kind == p.Kind && x.Name == p.Name }
	switch p.Kind {
	case PassToken:
		if slices.ContainsFunc(all, same) {
			return nil, errcode.Errorf(errcode.Conflict, "there is a token %q already: revoke it first, or choose another name", p.Name)
		}
	case PassInvite:
		all = slices.DeleteFunc(all, same) // a new invitation invalidates the previous one
	case PassRevoked:
		all = slices.DeleteFunc(all, func(x Pass) bool { return same(x) || (x.Kind == PassInvite && x.Name == p.Name) })
	}

	// n counts the passes of p's kind. own has the positions of those that also have p's name, oldest first.
	n, own := 0, []int{}
	for i := range all {
		if all[i].Kind == p.Kind {
			n++
		}
		if same(all[i]) {
			own = append(own, i)
		}
	}

	switch {
	case p.Kind == PassLogin && len(own) >= maxLogins:
		all = slices.Delete(all, own[0], own[0]+1)
	case n >= maxPasses[p.Kind]:
		return nil, errcode.Errorf(errcode.Conflict, "%d are in force already, and no more can be: revoke some that nobody needs", n)
	}

	return append(all, p), nil
}

// removePasses removes the passes that match p, as RevokeItem describes. It modifies all in place.
func removePasses(all []Pass, p Pass) ([]Pass, error) {
	n := len(all)
	all = slices.DeleteFunc(all, func(x Pass) bool {
		if p.Hash != [32]byte{} {
			return x.Kind == p.Kind && x.Hash == p.Hash
		}
		return x.Name == p.Name && (x.Kind == p.Kind || (p.Kind == PassToken && x.Kind == PassLogin))
	})

	if len(all) == n {
		return nil, errcode.Errorf(errcode.NotFound, "%q is not in force: it has ended, was used, or never was", p.Name)
	}
	return all, nil
}
