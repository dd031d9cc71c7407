package rulecheck

import (
	"cmp"
	"fmt"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/static/keyed"
	"signalbox/internal/condition"
	"signalbox/internal/inputwatch"
	"signalbox/internal/wording"
)

// join describes a join that looks up the devices of a stream in a static table. It is part of a rule's query, or of a
// table that the rule reads.
type join struct {
	id            string // changes with the text of the query
	rule          *rule
	stream, table string
	inner         bool // the query has an inner join here, which drops the devices without a row

	rows   *column.Batch   // the rows of the static table
	key    []int           // the ordinals of the table's columns that name a device
	listed map[string]bool // the devices that have a row; built on demand

	changing *keyed.Table // set if the table is edited row by row; nil if its rows come from a file
	version  *keyed.Rows  // the version of changing that listed was built from
}

// followRows updates join.listed for the tables that are edited row by row. It reads their rows without holding c.mu.
func (c *Checker) followRows() {
	c.following.Lock()
	defer c.following.Unlock()

	c.mu.Lock()
	needs := c.needs
	c.mu.Unlock()

	for i := 0; needs != nil && i < len(needs.joins); i++ {
		j := needs.joins[i]
		if j.changing == nil {
			continue
		}

		version := j.changing.Capture()
		if version == j.version || version.Len > maxJoinedRows {
			continue
		}

		listed := (&join{rows: version.Batch(), key: j.key}).devices()
		c.mu.Lock()
		j.version = version
		j.listed = listed
		c.mu.Unlock()
	}
}

// devices returns the set of devices that have a row in the table.
func (j *join) devices() map[string]bool {
	if j.listed == nil {
		j.listed = map[string]bool{}
		for row := range j.rows.Len {
			j.listed[deviceAt(j.rows, j.key, row)] = true
		}
		delete(j.listed, "")
	}
	return j.listed
}

// hasLimits reports whether the join is an inner one from which the rule takes values, such as a threshold for each
// device. Any other table may merely select devices.
func (j *join) hasLimits() bool {
	for i, f := range j.rows.Schema.Fields {
		if !slices.Contains(j.key, i) && j.rule.reads(j.table, f.Name) {
			return j.inner
		}
	}
	return false
}

// coverage tracks whether the table of a join has a row for every device. It becomes Complete once the table has had a
// row for all active devices, and most devices have sent again while no new one appeared. From then on, a device
// without a row is reported. A join that selects some devices on purpose never becomes Complete.
type coverage struct {
	Complete bool
	Devices  int             // the number of the stream's devices
	Stable   int64           // when Devices last changed
	Missing  map[string]span // the devices without a row, tracked once Complete is set
}

// span holds the first and the last time at which a device without a row was seen.
type span struct{ Since, Last int64 }

const (
	settleSeconds = 20    // how long after coverage.Stable a device must have been seen to count as sending again
	day           = 86400 // seconds
)

// joinConditions reports the devices that have no row in a joined table.
func (c *Checker) joinConditions() (list []condition.Condition) {
	for _, j := range c.needs.joins {
		if j.changing != nil && j.version == nil {
			continue
		}

		devices := c.state.Inputs.Streams[j.stream]
		var lacking []string
		for name := range devices {
			if !j.devices()[name] {
				lacking = append(lacking, name)
			}
		}
		slices.Sort(lacking)

		// lacking has every device without a row. missed has those that a complete join has lacked for long enough, and
		// blind has those of them that have no limit in another table either.
		missed := c.checkCoverage(j, lacking)
		blind := slices.DeleteFunc(slices.Clone(missed), func(name string) bool { return c.needs.hasLimit(j.stream, name) })
		switch {
		case len(blind) > 0 && j.hasLimits():
			x := condition.New(condition.RuleJoinMisses, j.rule.subject(),
				"The rule %s cannot fire for %s: %s has no row for %s",
				j.rule.id, countDevices(len(blind)), j.table, wording.Few(blind, 5))
			x.Members = blind
			list = append(list, x)
		case len(missed) > 0:
			list = append(list, condition.New(condition.DevicesUnlisted, "table "+j.table,
				"%s used to have a row for every device, and has none for %s", j.table, wording.Few(missed, 5)))
		default:
			list = append(list, condition.Each(condition.DevicesUnlisted, "table "+j.table, c.unlisted(j, lacking))...)
		}
	}
	return list
}

// hasLimit reports whether any table of limits has a row for a device. For example, freezers and fridges may be in
// separate tables.
func (n *needs) hasLimit(stream, device string) bool {
	return slices.ContainsFunc(n.joins, func(j *join) bool {
		return j.stream == stream && j.devices()[device] && j.hasLimits()
	})
}

// checkCoverage updates the coverage of a join from the devices that lack a row. It returns those that a complete join
// has missed for at least inputwatch.Lasting, the newest first.
func (c *Checker) checkCoverage(j *join, lacking []string) (blind []string) {
	// In a table that is edited row by row, rows come and go all day, so a missing one is only advice.
	if !j.inner || j.changing != nil {
		return nil
	}

	devices := c.state.Inputs.Streams[j.stream]
	covered := cmp.Or(c.state.Joins[j.id], &coverage{Missing: map[string]span{}})
	c.state.Joins[j.id] = covered

	if !covered.Complete {
		sends := func(name string) bool { return c.now-devices[name].Seen < day }
		if !slices.ContainsFunc(lacking, sends) && covered.hasSettled(devices, c.now) {
			covered.Complete = true
			c.markUnsaved()
		}
		return nil
	}

	for _, name := range lacking {
		if s, known := covered.Missing[name]; known || len(covered.Missing) < inputwatch.MaxDevices {
			covered.Missing[name] = span{cmp.Or(s.Since, c.now), devices[name].Seen}
		}
	}

	for name, s := range covered.Missing {
		lasted := s.Last-s.Since >= inputwatch.Lasting
		if j.devices()[name] || (!lasted && devices[name] == nil) {
			delete(covered.Missing, name)
		} else if lasted {
			blind = append(blind, name)
		}
	}

	slices.SortFunc(blind, func(a, b string) int {
		return cmp.Or(cmp.Compare(covered.Missing[b].Since, covered.Missing[a].Since), cmp.Compare(a, b))
	})
	return blind
}

// hasSettled reports whether most devices have sent again since the number of devices last changed.
func (v *coverage) hasSettled(devices map[string]*inputwatch.Device, now int64) bool {
	if len(devices) != v.Devices {
		v.Devices = len(devices)
		v.Stable = now
	}

	again := 0
	for _, d := range devices {
		if d.Seen >= v.Stable+settleSeconds {
			again++
		}
	}
	return 2*again > len(devices)
}

// unlisted returns advice about the devices that lack a row, or "" if there is none to give. A table of limits should
// list every device. Any other table may list only some, so there a missing device is reported only if the table also
// has a row that matches no device.
func (c *Checker) unlisted(j *join, lacking []string) string {
	if len(lacking) == 0 {
		return ""
	}

	var unused []string
	for name := range j.devices() {
		if c.state.Inputs.Streams[j.stream][name] == nil {
			unused = append(unused, name)
		}
	}
	slices.Sort(unused)

	also := fmt.Sprintf(", and one for %s, which %s does not have", wording.Few(unused, 5), j.stream)
	if unused == nil {
		also = ""
		lacking = slices.DeleteFunc(lacking, func(name string) bool { return c.needs.hasLimit(j.stream, name) })
		if len(lacking) == 0 || !j.hasLimits() {
			return ""
		}
	}

	return fmt.Sprintf("%s has no row for %s%s.\nA rule that joins this table may miss these devices. Add their rows, or "+
		"correct a name that is old or mistyped. For a device that needs no limit, leave that cell empty",
		j.table, wording.Few(lacking, 5), also)
}
