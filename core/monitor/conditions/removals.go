package conditions

import (
	"slices"
	"time"

	"signalbox/engine/alert"
	"signalbox/internal/condition"
)

// applyRemovals drops retired and forgotten devices from the evidence that conditions are derived from. The caller
// holds c.mu.
func (c *Collector) applyRemovals(all condition.Removals) {
	list, next := all.After(c.removedUpTo)
	if list == nil || !c.Checker.Remove(list) {
		return
	}

	c.removedUpTo = next
	c.changed = true
	for _, r := range list {
		if r.Forgotten {
			c.stored.Derived.Redact(time.Unix(r.At, 0))
			c.late.forget(r)
			c.pauses.forget(r)
		}
	}
}

// Ends reports whether the removal r would drop any evidence that the last collection has used. Evidence that the
// earlier removals in removed have dropped already does not count.
func (c *Collector) Ends(r condition.Removal, removed condition.Removals) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.Checker.Ends(r) || slices.ContainsFunc(c.agents.last.inputs, func(x condition.Condition) bool {
		in := *x.Input
		in.Devices, _ = removed.Split(&in)
		_, ended := condition.Removals{r}.Split(&in)
		return ended != nil
	})
}

// isAbout reports whether labels have all values of a removal's key. It ignores the names, because a table may have
// renamed its columns.
func isAbout(labels []alert.Label, r condition.Removal) bool {
	for _, value := range r.Key {
		if !slices.ContainsFunc(labels, func(l alert.Label) bool { return l.Value == value }) {
			return false
		}
	}
	return len(r.Key) > 0
}
