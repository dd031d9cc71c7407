// Package drift watches running devices for changes that their mappings do not expect.
package drift

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/edge/decode"
)

// TwoNames lists devices that get different names from mappings of the same topic level.
func TwoNames(mappings []decode.Mapping) (out []string) {
	type first struct {
		stream string
		names  map[string]string
	}

	firsts := map[[2]string]first{}
	for _, m := range mappings {
		for _, c := range m.Columns {
			place := [2]string{model.UpTo(m.Topic, c), c.Name}
			f, known := firsts[place]
			if !known || place[0] == "" {
				firsts[place] = first{m.Stream, c.Names}
				continue
			}

			for _, sent := range slices.Concat(slices.Sorted(maps.Keys(f.names)), slices.Sorted(maps.Keys(c.Names))) {
				one := cmp.Or(f.names[sent], sent)
				other := cmp.Or(c.Names[sent], sent)
				if message := fmt.Sprintf("`%s` in stream `%s`, but `%s` in stream `%s`", one, f.stream, other,
					m.Stream); one != other &&
					m.Stream != f.stream && !slices.Contains(out, message) {
					out = append(out, message)
				}
			}
		}
	}
	return out
}
