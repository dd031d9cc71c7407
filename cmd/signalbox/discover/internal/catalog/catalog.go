// Package catalog holds the product profiles, and reads the descriptions that devices publish.
package catalog

import (
	"slices"
	"strings"
)

// Keys returns the names of the topic levels that identify a device.
func (d *TopicProfile) Keys() []string {
	if d == nil || d.Key == "" {
		return nil
	}
	return slices.DeleteFunc(strings.Fields(d.Key), func(k string) bool { return strings.HasSuffix(k, "?") })
}

// MayKey reports whether a level is an optional key, used when readings conflict without it.
func (d *TopicProfile) MayKey(level string) bool {
	return d != nil && slices.Contains(strings.Fields(d.Key), level+"?")
}
