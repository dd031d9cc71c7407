package auth

import (
	"strings"
	"unicode"
)

// Scoped is needed by what serves callers with a scope too, because it restricts them itself. Nobody has this role.
const Scoped Role = "scoped"

const (
	scopePrefix   = "scope:"
	maxScopeBytes = 300
)

// ScopeRole returns the role that grants SCOPE=VALUE. Nodes that know no scopes refuse it everywhere.
func ScopeRole(grant string) Role { return Role(scopePrefix + grant) }

// Scope returns what a role grants. ok is false unless it is a well-formed ScopeRole.
func (r Role) Scope() (scope, value string, ok bool) {
	grant, ok := strings.CutPrefix(string(r), scopePrefix)
	scope, value, _ = strings.Cut(grant, "=")
	printable := !strings.ContainsFunc(grant, func(c rune) bool { return !unicode.IsPrint(c) })
	return scope, value, ok && scope != "" && value != "" && printable && len(grant) <= maxScopeBytes
}
