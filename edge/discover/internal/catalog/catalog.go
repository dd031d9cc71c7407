// Package catalog holds the product profiles, and reads the descriptions that devices publish.
package catalog

import (
	"slices"
	"strings"
)

// Keys are the names of the levels that are a device.
func (d *TopicProfile) Keys() []string {
	if d == nil || d.Key == "" {
		return nil
	}
	return slices.DeleteFunc(strings.Fields(d.Key), func(k string) bool { return strings.HasSuffix(k, "?") })
}

// MayKey reports a level that is a part of the device when readings contradict each other without it.
func (d *TopicProfile) MayKey(level string) bool {
	return d != nil && slices.Contains(strings.Fields(d.Key), level+"?")
}
