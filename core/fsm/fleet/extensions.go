package fleet

import (
	"fmt"
	"slices"

	"signalbox/edge/wire"
	"signalbox/internal/yamlfile"
)

// splitExtensions returns a configuration without the keys that older agents would refuse, and those keys. It does not
// change its argument, whose nodes other configurations share.
func splitExtensions(config *yamlfile.Node) (*yamlfile.Node, wire.Extensions) {
	extensions := wire.Extensions{Repeated: map[int]string{}, Empty: map[string]string{}}
	config = clone(config)

	if reduce := config.Get("reduce"); reduce != nil {
		if value := cut(reduce.Value, "late"); value != nil && !value.Empty() {
			extensions.Late = value.Text
		}
	}
	if fields := cut(config, "left_out"); fields != nil {
		_ = fields.Decode(&extensions.LeftOut) // Check has decoded it
	}

	mappings := config.Get("mappings")
	if mappings == nil {
		return config, extensions
	}
	for i, mapping := range mappings.Value.List {
		if columns := mapping.Get("columns"); columns != nil {
			for j, column := range columns.Value.List {
				if value := cut(column, "empty"); value != nil && !value.Empty() {
					extensions.Empty[fmt.Sprintf("%d.%d", i, j)] = value.Text
				}
			}
		}
		if time := mapping.Get("time"); time != nil {
			if value := cut(time.Value, "repeated"); value != nil && !value.Empty() {
				extensions.Repeated[i] = value.Text
			}
		}
	}
	return config, extensions
}

// cut removes a key and returns its value, or nil.
func cut(n *yamlfile.Node, key string) *yamlfile.Node {
	i := slices.IndexFunc(n.Map, func(e yamlfile.Entry) bool { return e.Key.Text == key })
	if i < 0 {
		return nil
	}
	value := n.Map[i].Value
	n.Map = slices.Delete(n.Map, i, i+1)
	return value
}

func clone(n *yamlfile.Node) *yamlfile.Node {
	out := *n
	out.Map, out.List = slices.Clone(n.Map), slices.Clone(n.List)
	for i := range out.Map {
		out.Map[i].Value = clone(out.Map[i].Value)
	}
	for i := range out.List {
		out.List[i] = clone(out.List[i])
	}
	return &out
}
