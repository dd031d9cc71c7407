package ddl

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"signalbox/engine/plan"
	"signalbox/engine/plan/lineage"
	"signalbox/internal/lists"
)

// checkOnBoard refuses an on-board rule, which runs on each agent, if it needs the readings of other agents. It also
// applies if only a table that the rule reads has changed.
func (p *planner) checkOnBoard(r *Rule) {
	switch err := p.next.needsOtherAgents(r); {
	case err == nil:
	case p.declares("alert " + r.ID()):
		declared := p.rules[slices.IndexFunc(p.rules, func(x *Rule) bool { return x.ID() == r.ID() })]
		p.addMistakes(File{}, declared.mistake("alert %s cannot run on board: %v, or remove on_board", r.ID(), err))
	default:
		p.reportBreakage("the on-board alert "+r.ID(), r.Set, err)
	}
}

// needsOtherAgents returns the reason why an agent cannot evaluate a rule from its own readings alone, or nil if it
// can.
func (c *Catalog) needsOtherAgents(rule *Rule) error {
	var key []string                     // the agentKey of the streams
	rows := map[*Relation]lineage.Rows{} // says which columns of each relation copy that key
	scan := func(s *plan.Scan) lineage.Rows { return rows[c.Find(s.Table)] }
	check := func(name string, q *plan.Query) error {
		if why := lineage.AcrossDevices(q.Root, scan); why != "" {
			return fmt.Errorf("%s %s, and an agent has only its own readings; compute it per %s",
				name, why, strings.Join(key, ", "))
		}
		return nil
	}

	for _, r := range c.Dependencies(rule.Reads) {
		switch own := r.agentKey(); {
		case r.Definition.ChangesByRows():
			return fmt.Errorf("%s is a reference table, and each change would cost every agent mobile data; "+
				"read a table that a file owns", r.Name)
		case r.Kind == KindStatic:
		case r.Kind == KindStreaming:
			if err := check("the table "+r.Name, r.Query); err != nil {
				return err
			}
			rows[r] = lineage.Of(r.Query.Root, scan)
		case IsSystemStream(r.Name):
			return errors.New("only the core has " + r.Name + "; read another stream")
		case len(own) == 0:
			return fmt.Errorf("the stream %s does not say which column identifies a device; declare OPTIONS (key '…')", r.Name)
		case key != nil && len(own) != len(key):
			return fmt.Errorf("the key of %s is not %s; give its streams the same key", r.Name, strings.Join(key, ", "))
		default:
			key = own
			rows[r] = lineage.Rows{Copies: lists.Map(key, func(name string) []int { return []int{Ordinal(r.Schema, name)} })}
		}
	}

	if err := check("the rule", rule.Query); err != nil {
		return err
	}

	// The key must be among the columns of by, which come first in the rule's query.
	columns := lineage.Of(rule.Query.Root, scan).Key()
	if columns == nil || slices.Max(columns) >= len(rule.By) {
		return fmt.Errorf("one alert would cover the devices of several agents; add %s to by", strings.Join(key, ", "))
	}
	return nil
}

// agentKey returns the columns of a stream whose values each come from a single agent. These are the placeholders in
// the option agents, if that has one name without a wildcard, and otherwise the device key.
func (r *Relation) agentKey() (key []string) {
	if s := r.Senders; s != nil && len(s.names) == 1 && !s.names[0].wildcard {
		for _, part := range s.names[0].parts {
			if part.column >= 0 {
				key = append(key, r.Schema.Fields[part.column].Name)
			}
		}
	}

	if key == nil {
		return r.Entity
	}
	return key
}
