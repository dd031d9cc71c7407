package sso

import (
	"fmt"
	"maps"
	"slices"
)

// claims are the decoded claims of a token or of a UserInfo response.
type claims map[string]any

// supplement copies the claims that c lacks from more, also inside nested objects. It never pairs an email address with
// the email_verified claim of another address.
func (c claims) supplement(more claims) {
	if c["email"] != nil && !slices.Equal(c.strings("email"), more.strings("email")) {
		delete(more, "email_verified")
	} else if c["email"] == nil && more["email_verified"] != nil {
		delete(c, "email_verified")
	}

	for name, value := range more {
		if own, isObject := c[name].(map[string]any); isObject {
			inner, _ := value.(map[string]any)
			claims(own).supplement(inner)
		} else if c[name] == nil {
			c[name] = value
		}
	}
}

// dropUnverifiedEmail removes an address that the provider marks as unverified. Anybody could have entered it, so it
// must determine neither a name nor a role.
func (c claims) dropUnverifiedEmail() {
	if fmt.Sprint(c["email_verified"]) == "false" {
		delete(c, "email")
	}
}

// find returns a claim, or nil. The name may be a dotted path into nested objects, whose keys may contain dots
// themselves.
func (c claims) find(name string) any {
	if value := c[name]; value != nil {
		return value
	}
	for i, letter := range name {
		if object, isObject := c[name[:i]].(map[string]any); letter == '.' && isObject {
			if value := claims(object).find(name[i+1:]); value != nil {
				return value
			}
		}
	}
	return nil
}

// roles returns the values of the role claim. The claim may also be an object whose keys are the roles, as Zitadel
// sends it.
func (c claims) roles(name string) []string {
	object, isObject := c.find(name).(map[string]any)
	if !isObject {
		return c.strings(name)
	}
	denied := func(key string) bool { return object[key] == nil || object[key] == false }
	return slices.DeleteFunc(slices.Sorted(maps.Keys(object)), denied)
}

// strings returns the values of a claim that is a string or a list of them.
func (c claims) strings(name string) (values []string) {
	value := c.find(name)
	list, isList := value.([]any)
	if !isList {
		list = []any{value}
	}
	for _, v := range list {
		if s, _ := v.(string); s != "" {
			values = append(values, s)
		}
	}
	return values
}
