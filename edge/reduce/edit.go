package reduce

import (
	"slices"

	"signalbox/edge/reduce/reducesql"
)

// This file applies an edit of the SQL. A version (see version.go) is edited in place if its open windows mean the same
// under the new definition. Otherwise it gets a successor, and the two divide event time at a window boundary.
//
// For example, a table with windows of one minute is changed to five minutes at 10:02. The old version then ends at
// 10:05, where its successor begins. Both run until the watermark has passed 10:05, and handOver then removes the
// old one.
//
// A correction that changes the plan of a table counts as such an edit, although the SQL stays the same.

// install switches to another program. A table that is removed, or cannot keep its state, keeps running until a window
// boundary.
func (m *machine) install(p *reducesql.Program) error {
	// Release 0.6.0 writes settings without Late, and does not flush here. A replay of its entry must not either,
	// because that release has already given the entry's output IDs to other rows.
	if p.Setting.Late != "" {
		if err := m.flushAllGathered(); err != nil {
			return err
		}
	}

	m.program = p
	if m.corrects {
		for _, v := range m.versions {
			v.raise()
		}
	}

	// Drop the changed or removed versions that have not begun.
	m.versions = slices.DeleteFunc(m.versions, func(v *version) bool {
		next := p.Table(v.Name)
		unchanged := next != nil && m.runs(v, next)
		return !unchanged && (!v.started || v.from > m.reached(v))
	})

	// Let the versions of removed tables end at their next boundary.
	for _, v := range m.versions {
		if p.Table(v.Name) == nil && v.until == never {
			v.until = reducesql.Boundary(m.reached(v)+v.Reach, v.Table)
		}
	}

	for _, t := range p.Tables {
		if err := m.installTable(t); err != nil {
			return err
		}
	}

	// An ending version would misread the next samples if a column that it reads has changed, so it ends at once.
	for _, v := range slices.Clone(m.versions) {
		if v.until == never || m.legacy() || p.ChangedColumn(v.Table) == "" {
			continue
		}
		if err := m.abandon(v); err != nil {
			return err
		}
	}

	// Forget the streams that no version reads.
	m.inputs = slices.DeleteFunc(m.inputs, func(in *input) bool {
		return !slices.ContainsFunc(m.versions, func(v *version) bool { return reducesql.Contains(v.Streams, in.name) })
	})
	return nil
}

// installTable edits the latest version of a table in place if that can keep its state. Otherwise it adds a new
// version, which begins where the latest one ends.
func (m *machine) installTable(t *reducesql.Table) error {
	for _, name := range t.Streams {
		m.input(name)
	}

	var old *version
	if list := m.versionsOf(t.Name); len(list) > 0 {
		old = list[len(list)-1]
	}
	running := old != nil && old.until > m.reached(old)
	if running && m.edit(old, t) {
		old.until = never
		return nil
	}

	v, err := m.newVersion(t)
	if err != nil {
		return err
	}
	if running {
		old.until = reducesql.Boundary(m.reached(old)+t.Reach, old.Table, t)
	}
	// The new version continues the old one only if all streams of the old one are still declared.
	if old != nil && !slices.ContainsFunc(old.Streams, func(name string) bool { return !m.program.Declares(name) }) {
		v.from = old.until
		v.started = old.started
		v.low = old.low
		err = m.prime(v, old)
	}
	m.versions = append(m.versions, v)
	return err
}

// abandon ends a version that cannot reach its boundary. Its successor takes over with the next sample.
func (m *machine) abandon(v *version) error {
	m.remove(v)

	for _, next := range m.versionsOf(v.Name) {
		if next.from != v.until {
			continue
		}

		// A successor that has already begun keeps its state.
		if next.from <= m.reached(v) {
			if next.DividesSamples && !m.legacy() {
				next.from = v.from
			}
			continue
		}

		// Otherwise it starts with an empty engine, without the samples that both versions have seen.
		empty, err := m.newVersion(next.Table)
		if err != nil {
			return err
		}
		next.engine = empty.engine
		next.from = v.from
		if err := m.prime(next, v); err != nil {
			return err
		}
	}

	return m.flush(v)
}

// handOver removes the versions whose last window has closed. Their successors then extend their range back over those
// times, so that a late sample still has an owner.
func (m *machine) handOver() error {
	for _, v := range slices.Clone(m.versions) {
		if v.until == never && v.from == always {
			continue
		}

		list := m.versionsOf(v.Name)
		at := slices.Index(list, v)
		// from is how far back v may extend: to the end of its predecessor, if it still has one.
		from := int64(always)
		if at > 0 {
			from = list[at-1].until
		}

		// An ending version is kept until its successor has also passed the boundary.
		relieved := at == len(list)-1 || list[at+1].passed(list[at+1].from) || m.legacy()
		var err error
		switch {
		case v.passed(v.until) && relieved:
			m.remove(v)
			err = m.flush(v) // a table that reads its last window may have opened a later one
		case from < v.from && v.passed(v.from) && !m.legacy():
			err = m.flushGathered(v) // before from moves, so that rows which its predecessor has sent are left out
			v.from = from
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (m *machine) remove(v *version) {
	m.versions = slices.DeleteFunc(m.versions, func(x *version) bool { return x == v })
}
