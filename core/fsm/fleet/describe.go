package fleet

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"signalbox/engine/ddl"
	"signalbox/internal/yamlfile"
)

// Describe annotates the steps of new and changed agent configs with the keys that change, and with how many of the
// known agents each config matches.
func Describe(p *ddl.Plan, agents func() []string) {
	for i := range p.Steps {
		s := &p.Steps[i]
		if s.Kind != ddl.KindAgentConfig || (s.Effect != ddl.IsNew && s.Effect != ddl.Changed) {
			continue
		}

		next := layerNamed(p.Next, s.Name)
		if keys := changedKeys(layerNamed(p.Was, s.Name).node, next.node); s.Effect == ddl.Changed && keys != nil {
			s.Because(strings.Join(keys, ", "))
		}

		all := agents()
		matched := 0
		for _, name := range all {
			if specificity(next.match, name) >= 0 {
				matched++
			}
		}
		s.Because(fmt.Sprintf("matches %d of %d agents", matched, len(all)))
	}
}

// layerNamed returns the agent config with the given name, or an empty layer if the catalog has none.
func layerNamed(c *ddl.Catalog, name string) layer {
	other := func(d ddl.Document) bool { return d.Kind != ddl.KindAgentConfig || d.Name != name }
	if layers, _ := readLayers(slices.DeleteFunc(slices.Clone(c.Documents), other)); len(layers) > 0 {
		return layers[0]
	}
	return layer{node: &yamlfile.Node{}}
}

// changedKeys lists the top-level keys that were added, changed or removed.
func changedKeys(was, is *yamlfile.Node) (keys []string) {
	for _, e := range slices.Concat(is.Map, was.Map) {
		a, b := was.Get(e.Key.Text), is.Get(e.Key.Text)
		same := a != nil && b != nil && reflect.DeepEqual(a.Value.Plain(), b.Value.Plain())
		if !same && !slices.Contains(keys, e.Key.Text) {
			keys = append(keys, e.Key.Text)
		}
	}
	return keys
}
