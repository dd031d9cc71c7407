package up

import (
	"slices"

	"signalbox/edge"
	"signalbox/edge/reduce/reducesql"
)

// sentStreams returns the streams that the node receives if the agent decodes the streams in decoded. With reduce, the
// streams that stay on the agent are left out, and the tables of reduce are added. It modifies decoded.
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
