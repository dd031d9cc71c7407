package up

import (
	"slices"

	"signalbox/edge"
	"signalbox/internal/reducesql"
)

// sentStreams returns what the node gets of some streams: with reduce, its tables replace those that stay on the agent.
func sentStreams(cfg *edge.Config, decoded []string) []string {
	p, err := reducesql.Compile(cfg.Reduce)
	if err != nil { // the agent reports it
		return decoded
	}
	sent := slices.DeleteFunc(decoded, p.Withholds)
	for _, t := range p.Tables {
		sent = append(sent, t.Name)
	}
	return sent
}
