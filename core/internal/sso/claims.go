package sso

import (
	"fmt"
	"maps"
	"slices"
)

type claims map[string]any

// supplement adds the claims that c lacks, also inside objects. email_verified stays with the address that it is about.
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

// dropUnverifiedEmail removes an address that anybody could have entered. It must give neither a name nor a role.
func (c claims) dropUnverifiedEmail() {
	if fmt.Sprint(c["email_verified"]) == "false" {
		delete(c, "email")
	}
}

// find returns a claim, or nil. A name may be a path with dots, and so may the keys along it.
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

// roles also accepts the keys of an object, as Zitadel sends them.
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
