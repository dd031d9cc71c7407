package rulecheck

import (
	"slices"
	"strings"

	"signalbox/internal/condition"
)

// Remove drops the evidence about removed devices. After a `forget`, it also drops all earlier example values. It
// reports false if it has not seen an entry yet, and so does not know the streams.
func (c *Checker) Remove(list condition.Removals) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.needs == nil {
		return false
	}

	for _, r := range list {
		for _, name := range c.removedBy(r) {
			c.state.Inputs.Forget(r.Stream, name)
			for _, covered := range c.coverages(r.Stream) {
				delete(covered.Missing, name)
			}
		}
		if r.Forgotten {
			c.dropExamples(r.At)
		}
	}
	return true
}

// Ends reports whether a removal would end a condition, by dropping the evidence for it.
func (c *Checker) Ends(r condition.Removal) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.needs != nil && slices.ContainsFunc(c.removedBy(r), func(name string) bool {
		misses := func(v *coverage) bool { return v.Missing[name] != span{} }
		d := c.state.Inputs.Streams[r.Stream][name]
		return (d != nil && d.HasCondition()) || slices.ContainsFunc(c.coverages(r.Stream), misses)
	})
}

func (c *Checker) coverages(stream string) (list []*coverage) {
	for _, j := range c.needs.joins {
		if covered := c.state.Joins[j.id]; covered != nil && j.stream == stream {
			list = append(list, covered)
		}
	}
	return list
}

// removedBy returns the devices that a removal names, unless they have sent since.
func (c *Checker) removedBy(r condition.Removal) (names []string) {
	s := c.needs.stream(r.Stream)
	if s == nil {
		return nil
	}

	parts := make([]string, len(s.key))
	given := map[string]string{}
	// Ignore the columns that are not part of the stream's key: forgetting driver 7 says nothing about bus 7.
	for name, value := range r.Key {
		if i := slices.IndexFunc(s.key, func(k string) bool { return strings.EqualFold(k, name) }); i >= 0 {
			parts[i] = value
			given[name] = value
		}
	}

	devices := c.state.Inputs.Streams[r.Stream]
	hasSent := func(name string) bool { return devices[name] != nil && devices[name].Seen > r.At }
	if _, byName := r.Key[condition.ByName]; len(s.key) > 0 && !byName {
		r.Key = given
		if len(given) == len(s.key) {
			return slices.DeleteFunc([]string{strings.Join(parts, "/")}, hasSent)
		}
	}

	// The removal does not give the whole key, so match it against every known name.
	for name, d := range devices {
		if d.Seen <= r.At && r.Covers(name) {
			names = append(names, name)
		}
	}

	for _, covered := range c.coverages(r.Stream) {
		for name := range covered.Missing {
			if devices[name] == nil && r.Covers(name) {
				names = append(names, name)
			}
		}
	}
	return names
}

// dropExamples withholds the error details recorded at or before upTo, which may quote a forgotten device.
func (c *Checker) dropExamples(upTo int64) {
	for _, r := range c.rejections {
		if r.last <= upTo {
			r.detail = condition.Withheld
		}
	}
	for _, f := range c.state.Failures {
		if f.Last <= upTo {
			f.Detail = condition.Withheld
		}
	}
}
