// Package fleet decides which configuration and on-board rules each agent should run.
//
// The result depends only on the declarations and the agent's name, so every node offers the same versions. It knows
// nothing of connections, or of what agents actually run.
package fleet

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"signalbox/core/document"
	"signalbox/edge/decode"
	"signalbox/edge/wire"
	"signalbox/engine/ddl"
	"signalbox/internal/errcode"
	"signalbox/internal/yamlfile"
)

// maxConfigBytes bounds one declaration, so that the merged ones stay below wire.MaxPartBytes.
const maxConfigBytes = 512 << 10

// config is an entry of agent_configs.
type config struct {
	Name     string           `yaml:"name"`
	Match    []string         `yaml:"match"`
	Settings wire.Settings    `yaml:",inline"`
	Mappings []decode.Mapping `yaml:"mappings"`
	LeftOut  []string         `yaml:"left_out"`
}

// localKeys are the keys that only an agent's own file may have. They get a more helpful error than other unknown keys,
// because they appear when somebody pastes an edge.yaml.
var localKeys = []string{"agent", "core", "data_dir", "http", "tls", "mqtt", "sources", "spool", "managed", "alert_prefix"}

// Check validates one declaration, for document.Kind.
func Check(read func(into any) error) error {
	var c config
	var node *yamlfile.Node
	if err := read(&node); err != nil {
		return err
	}
	for _, key := range localKeys {
		if node.Get(key) != nil {
			return document.At(key, "the core cannot set paths, credentials, listeners or addresses: keep it in the agent's file")
		}
	}

	if err := read(&c); err != nil {
		return err
	}
	if len(c.Name) > wire.MaxNameBytes {
		return document.At("name", "at most %d bytes are allowed", wire.MaxNameBytes)
	}
	if len(c.Match) == 0 {
		return document.At("match", `name the agents, for example match: ["bus-*"]`)
	}
	for _, pattern := range c.Match {
		if _, err := path.Match(pattern, ""); err != nil || pattern == "" {
			return document.At("match", "%q is not a pattern: use *, ? and ranges such as [1-5]", pattern)
		}
	}

	if _, err := decode.ParseTopics(c.Settings.SkipTrial); err != nil {
		return document.At("skip_trial", "%v", err)
	}
	if c.Mappings != nil {
		if err := decode.CheckCentral(c.Mappings); err != nil {
			return document.At("mappings", "%v", err)
		}
	}
	// A call of an unknown function is left to CheckPlan, which knows the functions of the catalog.
	if _, err := c.program(); err != nil && !lacksFunction(err) {
		return document.At("reduce", "%v", err)
	}

	return c.Settings.Validate()
}

// CheckPlan validates the agent configurations of a change against the other declarations.
func CheckPlan(p *ddl.Plan) error {
	var before []config
	for _, d := range p.Next.Documents {
		if d.Kind != ddl.KindAgentConfig {
			continue
		}

		var c config
		err := document.Decode(d, &c)
		if err == nil {
			err = c.conflict(before)
		}
		if err == nil {
			err = c.expandFunctions(p.Next)
		}
		if len(d.Text) > maxConfigBytes {
			err = fmt.Errorf("it has %d bytes, and at most %d are allowed", len(d.Text), maxConfigBytes)
		}
		if err != nil {
			return errcode.Errorf(errcode.Invalid, "agent config %s: %w", d.Name, err)
		}
		before = append(before, c)
	}
	return checkStreams(p)
}

// conflict returns an error if another config has one of the same patterns, since neither would be more specific.
func (c *config) conflict(others []config) error {
	for _, other := range others {
		for _, pattern := range c.Match {
			if slices.Contains(other.Match, pattern) {
				return fmt.Errorf("%s matches %q too; merge the two, narrow one pattern, or drop one", other.Name, pattern)
			}
		}
	}
	return nil
}

var characterClass = regexp.MustCompile(`\[[^]]*]`)

// specificity returns the rank of the best pattern that matches an agent, or -1 if none matches. The exact name ranks
// highest. In other patterns, a literal character scores 3, a range such as [1-5] scores 2, ? scores 1, and * scores 0.
func specificity(patterns []string, agent string) int {
	flat := func(s string) string { return strings.ReplaceAll(s, "/", "\x00") } // so that * matches a slash
	best := -1
	for _, p := range patterns {
		if p == agent {
			return 3*len(agent) + 1
		}
		if ok, _ := path.Match(flat(p), flat(agent)); ok {
			// Every character scores 3, less 3 for a * and 2 for a ?. A range is written as two ?, so that it scores 2.
			p = characterClass.ReplaceAllString(p, "??")
			best = max(best, 3*len(p)-3*strings.Count(p, "*")-2*strings.Count(p, "?"))
		}
	}
	return best
}
