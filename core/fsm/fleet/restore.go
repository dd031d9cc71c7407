package fleet

import (
	"cmp"
	"math"
	"slices"

	"signalbox/edge/wire"
	"signalbox/engine/ddl"
	"signalbox/internal/yamlfile"
)

// Restore keeps a cluster that was restored from a backup from rolling agents back. If an agent runs a version that the
// backup neither declares nor has recorded for that agent, then the version was rolled out after the backup. The agent
// keeps it until an operator applies a configuration for that agent, or on-board rules.
//
// The zero value is a cluster that was never restored. A Restore is replicated, and never changed in place.
type Restore struct {
	active  bool      // the cluster was restored
	running []Running // what agents ran according to the backup, sorted by agent
	configs []string  // the patterns of the agent configs that were applied or dropped since the restore, sorted
	rules   bool      // on-board rules were applied since the restore
}

// Running is the versions in effect on one agent.
type Running struct {
	Agent    string
	Versions [wire.Parts]string
}

// Fields implements wire.Record.
func (r *Restore) Fields(f *wire.Fields) {
	f.Bool(&r.active)
	f.Bool(&r.rules)
	f.Strings(&r.configs)
	wire.List(f, &r.running, math.MaxInt, "versions", func(x *Running) {
		f.String(&x.Agent, &x.Versions[wire.PartConfig], &x.Versions[wire.PartRules])
	})
}

// Active reports whether the cluster was ever restored.
func (r Restore) Active() bool { return r.active }

// Begin returns the state after a restore, given what agents ran according to the backup. It modifies running. An agent
// that was still protected from an earlier restore when the backup was made stays protected.
func (r Restore) Begin(running []Running) Restore {
	for i := range running {
		for part := range wire.Parts {
			if x := &running[i]; r.protects(x.Agent, part) {
				x.Versions[part] = r.versionAtBackup(x.Agent, part)
			}
		}
	}
	slices.SortFunc(running, func(a, b Running) int { return cmp.Compare(a.Agent, b.Agent) })
	return Restore{active: true, running: running}
}

// protects reports whether the cluster was restored, and no operator has applied this part for the agent since.
func (r Restore) protects(agent string, part wire.Part) bool {
	if part == wire.PartRules {
		return r.active && !r.rules
	}
	return r.active && specificity(r.configs, agent) < 0
}

// versionAtBackup returns the version that an agent ran according to the backup, or "".
func (r Restore) versionAtBackup(agent string, part wire.Part) string {
	i, found := slices.BinarySearchFunc(r.running, agent, func(x Running, name string) int {
		return cmp.Compare(x.Agent, name)
	})
	if !found {
		return ""
	}
	return r.running[i].Versions[part]
}

// Applied returns the state after an operator has applied some files, changed or not.
func (r Restore) Applied(c *ddl.Change) Restore {
	other := func(d ddl.Document) bool { return d.Kind != ddl.KindAgentConfig }
	layers, _ := readLayers(slices.DeleteFunc(slices.Clone(c.Documents), other)) // the catalog has checked them
	for _, l := range layers {
		r = r.release(l)
	}
	r.rules = r.rules || slices.ContainsFunc(c.Rules, func(f ddl.File) bool { return c.Prune || setsOnBoard(f) })
	return r
}

// setsOnBoard reports whether a rule of a file has the key on_board.
func setsOnBoard(f ddl.File) bool {
	var has func(n *yamlfile.Node) bool
	has = func(n *yamlfile.Node) bool {
		entry := func(e yamlfile.Entry) bool { return e.Key.Text == "on_board" || has(e.Value) }
		return slices.ContainsFunc(n.Map, entry) || slices.ContainsFunc(n.List, has)
	}

	nodes, _ := yamlfile.Parse(f.Name, []byte(f.Text)) // the catalog has checked the file
	return slices.ContainsFunc(nodes, has)
}

// Awaits reports whether Applied would change the state.
func (r Restore) Awaits(c *ddl.Change) bool {
	if !r.active {
		return false
	}
	next := r.Applied(c)
	return next.rules != r.rules || len(next.configs) != len(r.configs)
}

// Changed returns the state after a change that may have dropped agent configs, edited the functions that they call, or
// altered what on-board rules read.
func (r Restore) Changed(was, is *Desired) Restore {
	before, _ := was.layers()
	after, _ := is.layers()
	for _, l := range before {
		same := func(x layer) bool {
			return x.name == l.name && slices.Equal(x.match, l.match) && x.reduceSQL().Text == l.reduceSQL().Text
		}
		if !slices.ContainsFunc(after, same) {
			r = r.release(l)
		}
	}

	r.rules = r.rules || was.rules().Version != is.rules().Version
	return r
}

// release ends the protection of the configuration of all agents that a layer matches.
func (r Restore) release(l layer) Restore {
	r.configs = slices.Concat(r.configs, l.match)
	slices.Sort(r.configs)
	r.configs = slices.Compact(r.configs)
	return r
}

// Keeps reports whether an agent keeps the version that it runs, and must not be offered the desired one.
func (d *Desired) Keeps(agent string, part wire.Part, effective string) bool {
	if !d.Restore.active || effective == "" || effective == d.For(agent)[part].Version {
		return false
	}
	return d.Restore.protects(agent, part) && effective != d.Restore.versionAtBackup(agent, part)
}
