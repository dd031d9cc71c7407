package sso

import (
	"strings"
	"testing"

	"signalbox/core/auth"
)

func TestGroupsGrantScopes(t *testing.T) {
	c := &Client{RoleClaim: "groups", NameClaim: "email", Read: []string{"planning"},
		Scoped: []string{"contractor -> depot=west", "depot-* -> depot=*"}}
	for groups, want := range map[string]auth.Role{"depot-north": "scope:depot=north", "depot-north planning": auth.Read,
		"depot-north contractor": "scope:depot=west", "contractors": "", "depot-": ""} {
		var list []any
		for group := range strings.FieldsSeq(groups) {
			list = append(list, group)
		}
		got, err := c.caller(claims{"sub": "1", "email": "a@example.org", "groups": list})
		if got.Role != want || (err != nil) != (want == "") {
			t.Errorf("%s: %q, %v; want %q", groups, got.Role, err, want)
		}
	}
}
