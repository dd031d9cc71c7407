package ddl

import (
	"strings"
)

// Detached is a copy of a State that shares nothing with the engine that the engine changes. It can plan a change while
// log entries are applied.
type Detached struct {
	state State
	// running is the engine's catalog. Its lists never change, but the fields of its relations and rules do.
	running *Catalog
}

// Detach copies the state. It takes time in proportion to the number of declarations.
func Detach(s *State) *Detached {
	d := &Detached{state: *s, running: s.Catalog}
	d.state.Level = new(*s.Level)
	d.state.Catalog = &Catalog{Documents: s.Documents}

	for _, r := range s.Relations {
		copied := *r
		if r.Keyed != nil {
			copied.captured = r.Keyed.Capture()
		} else if r.Rows != nil {
			copied.Rows = r.Rows.Frozen()
		}
		d.state.Add(&copied)
	}
	for _, r := range s.Rules {
		d.state.Rules = append(d.state.Rules, new(*r))
	}
	return d
}

// Plan is State.Plan. Its result refers to the running declarations, and not to their copies. It describes the change
// as of Detach, and must not be committed.
func (d *Detached) Plan(c Change) (*Plan, error) {
	p, err := d.state.Plan(c)
	if err != nil {
		return nil, err
	}

	p.Was = d.running
	for i, r := range p.Next.Relations {
		if at, ok := d.state.positions[strings.ToLower(r.Name)]; ok && d.state.Relations[at] == r {
			p.Next.Relations[i] = d.running.Relations[at]
		}
	}
	for is, was := range p.Replaces { // unordered: one each
		p.Replaces[is] = d.running.Find(was.Name)
	}
	for i := range p.Continues {
		p.Continues[i].Was = d.running.Find(p.Continues[i].Was.Name)
	}

	originals := map[*Rule]*Rule{}
	for i, r := range d.state.Rules {
		originals[r] = d.running.Rules[i]
	}
	for i, r := range p.Next.Rules {
		if original := originals[r]; original != nil {
			p.Next.Rules[i] = original
		}
	}
	return p, nil
}
