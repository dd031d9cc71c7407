package fleet

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"signalbox/core/document"
	"signalbox/edge/decode"
	"signalbox/edge/reduce/reducesql"
	"signalbox/edge/wire"
	"signalbox/engine/ddl"
	"signalbox/internal/errcode"
)

// This file checks agent configs against the streams of the core. A config decides what its agents send through two
// keys: mappings turn messages into readings, and reduce is SQL that runs on the agent over those readings.

// Reduces reports whether a document is an agent config with the key reduce.
func Reduces(d ddl.Document) bool {
	var c config
	return d.Kind == ddl.KindAgentConfig && document.Decode(d, &c) == nil && c.Settings.Reduce != nil
}

// SetsLate reports whether a document is an agent config with the key reduce.late.
func SetsLate(d ddl.Document) bool {
	var c config
	return Reduces(d) && document.Decode(d, &c) == nil && c.Settings.Reduce.Late != ""
}

// SetsInputChecks reports whether a document is an agent config with left_out, or with empty in a column.
func SetsInputChecks(d ddl.Document) bool {
	var c config
	if d.Kind != ddl.KindAgentConfig || document.Decode(d, &c) != nil {
		return false
	}
	return c.LeftOut != nil || slices.ContainsFunc(c.Mappings, func(m decode.Mapping) bool {
		return slices.ContainsFunc(m.Columns, func(column decode.Column) bool { return column.Empty != "" })
	})
}

// program compiles the config's reduce setting. A config without one gets the program of an empty setting.
func (c *config) program() (*reducesql.Program, error) {
	return reducesql.Compile(*cmp.Or(c.Settings.Reduce, &wire.Reduce{}))
}

// configsOf returns the agent configs of a catalog, with their functions expanded.
func configsOf(catalog *ddl.Catalog) (list []config) {
	for _, d := range catalog.Documents {
		var c config
		if d.Kind == ddl.KindAgentConfig && document.Decode(d, &c) == nil && len(c.Match) > 0 {
			_ = c.expandFunctions(catalog) // CheckPlan reports the error
			list = append(list, c)
		}
	}
	return list
}

// inherit returns the config with the mappings and reduce that it lacks filled in from the other configs that match its
// agents. For example, a canary config inherits from the config of the whole fleet.
func (c config) inherit(all []config) config {
	// The first pattern stands in for the name of an agent, with each range replaced by its first character.
	example := characterClass.ReplaceAllStringFunc(c.Match[0], func(class string) string { return class[1:2] })
	rank := func(x config) int { return specificity(x.Match, example) }
	all = slices.DeleteFunc(slices.Clone(all), func(x config) bool { return rank(x) < 0 })
	slices.SortStableFunc(all, func(a, b config) int { return rank(b) - rank(a) })

	for _, other := range all {
		c.Settings.Reduce = cmp.Or(c.Settings.Reduce, other.Settings.Reduce)
		if c.Mappings == nil {
			c.Mappings = other.Mappings
		}
	}
	return c
}

// checkStreams compares what agents will send with the streams as they are after a change. In a config that changes, a
// mismatch is an error. In an unchanged config, a new mismatch of reduce is only a warning, because the config and the
// streams may have to change one after the other.
func checkStreams(p *ddl.Plan) error {
	before := configsOf(p.Was)
	after := configsOf(p.Next)
	for _, c := range after {
		// old and c are the config as it is written, before and after the change. was and is include what they inherit.
		old := config{Match: c.Match}
		if i := slices.IndexFunc(before, func(x config) bool { return x.Name == c.Name }); i >= 0 {
			old = before[i]
		}
		was := old.inherit(before)
		is := c.inherit(after)
		unchanged := reflect.DeepEqual(old, c)

		if was.Settings.Reduce == nil && is.Settings.Reduce == nil {
			if unchanged {
				continue
			}
			is = c // inherited mappings are checked where they are written
		}

		warnings, err := is.compare(p.Next, &was)
		if err != nil && !unchanged {
			return errcode.Errorf(errcode.Invalid, "agent config %s: %w", c.Name, err)
		}

		if !unchanged {
			if s := p.Step(ddl.KindAgentConfig, c.Name); s.Effect == ddl.Unchanged {
				s.Effect = ddl.Changed
				s.Because("a function that reduce.sql calls changes")
			}
		}

		// For an unchanged config, show only the warnings that this change causes.
		if unchanged {
			known, _ := was.compare(p.Was, &was)
			warnings = slices.DeleteFunc(warnings, func(w string) bool { return slices.Contains(known, w) })
		}
		for _, w := range warnings {
			p.Step(ddl.KindAgentConfig, c.Name) // adds the step if the plan has none
			p.Warn(ddl.KindAgentConfig, c.Name, w)
		}
	}

	warnOfDropped(p, before, after)
	return nil
}

// warnOfDropped warns about whatever loses its input because a config with reduce is dropped.
func warnOfDropped(p *ddl.Plan, before, after []config) {
	for _, c := range before {
		i := slices.IndexFunc(p.Steps, func(s ddl.Step) bool {
			return s.Kind == ddl.KindAgentConfig && s.Name == c.Name && s.Effect == ddl.IsDropped
		})
		if i >= 0 && c.Settings.Reduce != nil {
			rest := config{Match: c.Match}.inherit(after)
			warnings, _ := rest.compare(p.Next, &c)
			p.Steps[i].Warning = strings.Join(warnings, "; ")
		}
	}
}

// compare checks a config against the core's catalog and against an earlier version of the config. It returns the
// warnings, and the first mismatch as an error. A mismatch with the mappings or the catalog is also among the warnings.
func (c *config) compare(core *ddl.Catalog, earlier *config) (warnings []string, err error) {
	program, err := c.program()
	if err != nil {
		return nil, err
	}

	former, _ := earlier.program() // nil if it is invalid
	warnings = slices.Concat(program.Starved(core, former), program.Splits(former), program.Advice(core))
	for _, m := range c.Mappings {
		if warning := m.Warning(); warning != "" {
			warnings = append(warnings, warning)
		}
	}

	if err = cmp.Or(program.FitsMappings(c.Mappings), cmp.Or(program.FitsCore(core, c.Mappings)...)); err != nil {
		warnings = append(warnings, err.Error())
	}
	return warnings, cmp.Or(err, program.NewLocalTime(former))
}
