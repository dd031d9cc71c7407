package api

import (
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"signalbox/core/auth"
	"signalbox/core/auth/sso"
	"signalbox/core/fsm"
	"signalbox/internal/errcode"
)

// keyFile is the name of a caller who presents the token in admin.key.
const keyFile = "admin.key"

// A declared token is one that is listed in core.yaml. Unlike a token that is created through the API, it is not
// replicated.

// minDeclaredChars is the minimum length of a declared token's secret.
const minDeclaredChars = 32

// CheckDeclared validates a token of the configuration. Its error never contains the secret.
func CheckDeclared(p fsm.Pass, secret string) error {
	switch {
	case p.Name == auth.Local.Name, p.Name == keyFile, strings.HasPrefix(p.Name, sso.NamePrefix):
		return errors.New("this name is reserved: choose another")
	case !p.Role.May(auth.Scoped):
		return fmt.Errorf("role is %q: set it to read, operate or admin, or to a scope such as scope:depot=north", p.Role)
	case utf8.RuneCountInString(secret) < minDeclaredChars, len(secret) > maxTokenBytes,
		strings.ContainsFunc(secret, unicode.IsControl):
		return fmt.Errorf("the secret must be one line of at least %d characters and at most %d bytes: "+
			"openssl rand -hex 32 makes one", minDeclaredChars, maxTokenBytes)
	}
	return checkName(p.Name, maxTokenName)
}

func (a *Access) declared() []fsm.Pass {
	if a.Declared == nil {
		return nil
	}
	return a.Declared()
}

// keyPass returns the token in admin.key.
func (a *Access) keyPass() fsm.Pass {
	return fsm.Pass{Kind: fsm.PassToken, Name: keyFile, Role: auth.Admin, Hash: a.Key}
}

// localTokens returns the tokens that only this node knows: the declared ones, and that in admin.key.
func (a *Access) localTokens() []fsm.Pass { return append(slices.Clip(a.declared()), a.keyPass()) }

// allPasses returns the replicated passes and the local tokens.
func (a *Access) allPasses() []fsm.Pass { return slices.Concat(a.Passes(), a.localTokens()) }

// isLocal reports whether a token is one of localTokens. The state machine sets Since on every token that it stores.
func isLocal(token *fsm.Pass) bool { return token.Since == 0 }

// sessionHash returns the hash under which a session's cookie is stored. Nothing revokes the sessions of a local
// token, so their hash depends on the token's secret, name and role, and stops matching when one of these changes.
func sessionHash(token *fsm.Pass, cookie string) [32]byte {
	hash := sha256.Sum256([]byte(cookie))
	if isLocal(token) {
		mask := sha256.Sum256(fmt.Appendf(nil, "%x %s %s", token.Hash, token.Role, token.Name))
		subtle.XORBytes(hash[:], hash[:], mask[:])
	}
	return hash
}

// findLocal is find for the local tokens and their sessions.
func (a *Access) findLocal(secret string, kind fsm.PassKind) *fsm.Pass {
	tokens := a.localTokens()
	if kind != fsm.PassLogin {
		return a.match(tokens, sha256.Sum256([]byte(secret)), kind)
	}
	for _, token := range tokens {
		if login := a.match(a.Passes(), sessionHash(&token, secret), kind); login != nil {
			return login
		}
	}
	return nil
}

// refuseDeclared fails for a name that only the configuration can change.
func (a *Access) refuseDeclared(name string) error {
	named := func(p fsm.Pass) bool { return p.Kind == fsm.PassToken && p.Name == name }
	if slices.ContainsFunc(a.declared(), named) && !slices.ContainsFunc(a.Passes(), named) {
		return errcode.Errorf(errcode.Conflict,
			"the token %q is declared in core.yaml: change its secret, or remove it from `tokens` on every node", name)
	}
	return nil
}
