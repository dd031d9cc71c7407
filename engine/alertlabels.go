package engine

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"signalbox/engine/ddl"
	"signalbox/engine/plan/key"
	"signalbox/internal/feature"
)

// An alert belongs to a device if it has a by column for each column of the device's key. Such a column must be an
// unchanged copy of the stream's column, by the lineage of the rule's query and of the tables below it. Names prove
// nothing: another stream may have a column id with the same values. Nor do other labels: they show the latest reading,
// and several devices may share the alert.

// LabelOrigin says which columns of streams a label of a rule's alerts copies.
type LabelOrigin struct {
	Rule    string // GROUP/RULE
	Label   string
	Columns []StreamColumn // empty if the label copies none
}

// StreamColumn names a column of a stream, in lower case.
type StreamColumn struct{ Stream, Column string }

func streamColumn(stream, column string) StreamColumn {
	return StreamColumn{strings.ToLower(stream), strings.ToLower(column)}
}

func compareOrigins(a, b LabelOrigin) int {
	return cmp.Or(strings.Compare(a.Rule, b.Rule), strings.Compare(a.Label, b.Label))
}

// LabelOrigins returns the origins of the labels of all rules, together with former, which is an earlier result. A label
// that is in both keeps only the columns that both have, so the result is true of every alert that those rules raised.
func (e *Engine) LabelOrigins(former []LabelOrigin) []LabelOrigin {
	e.mu.Lock()
	defer e.mu.Unlock()
	return mergeOrigins(former, e.labelOrigins())
}

// mergeOrigins adds current to the sorted list former, which it does not modify.
func mergeOrigins(former, current []LabelOrigin) []LabelOrigin {
	all := slices.Clone(former)
	for _, o := range current {
		i, known := slices.BinarySearchFunc(all, o, compareOrigins)
		if !known {
			all = slices.Insert(all, i, o)
			continue
		}
		noLonger := func(c StreamColumn) bool { return !slices.Contains(o.Columns, c) }
		all[i].Columns = slices.DeleteFunc(slices.Clone(all[i].Columns), noLonger)
	}
	return all
}

// labelOrigins returns the origins of the labels of the running rules.
func (e *Engine) labelOrigins() (all []LabelOrigin) {
	traces := map[StreamColumn]*purge{}
	trace := func(stream, column string) *purge {
		c := streamColumn(stream, column)
		if traces[c] == nil {
			traces[c] = e.traceDevice(Selector{Name: stream, Key: map[string]string{column: ""}})
		}
		return traces[c]
	}

	for i, rule := range e.alerts.Rules() {
		streams := slices.DeleteFunc(e.cat.Dependencies(rule.Reads), func(r *ddl.Relation) bool {
			return r.Kind != ddl.KindStream
		})

		root := rule.Query.Root
		for _, label := range e.alerts.Set().By(i) {
			origin := LabelOrigin{Rule: rule.ID(), Label: label}
			ordinal := ddl.Ordinal(root.Schema(), label)
			for _, s := range streams {
				for _, f := range s.Schema.Fields {
					if rows := trace(s.Name, f.Name).In(root); rows.Reads() && slices.Contains(rows.Copies[0], ordinal) {
						origin.Columns = append(origin.Columns, streamColumn(s.Name, f.Name))
					}
				}
			}
			all = append(all, origin)
		}
	}
	return all
}

// FormerAlerts selects the alerts of a device in the rules that have ever run. former is the last result of
// LabelOrigins.
func (e *Engine) FormerAlerts(device Selector, former []LabelOrigin) []Selector {
	e.mu.Lock()
	defer e.mu.Unlock()
	p := e.traceDevice(device)
	if p == nil {
		return nil
	}
	return p.selectAlerts(e, mergeOrigins(former, e.labelOrigins()))
}

// selectAlerts returns a selector for each way in which the labels of a rule can name the device. The origins of a rule
// must be adjacent.
func (p *purge) selectAlerts(e *Engine, origins []LabelOrigin) (selectors []Selector) {
	for len(origins) > 0 {
		rule := origins[0].Rule
		n := 1
		for n < len(origins) && origins[n].Rule == rule {
			n++
		}
		for _, labels := range p.labelSets(e, origins[:n]) {
			selectors = append(selectors, Selector{rule, labels})
		}
		origins = origins[n:]
	}
	return selectors
}

// labelSets returns the device's key as labels of one rule, or nil if some column of the key has no label. Several
// labels may copy a column, and an alert from before a type change may spell a number differently. The result has one
// set for each combination.
func (p *purge) labelSets(e *Engine, origins []LabelOrigin) []map[string]string {
	schema := e.cat.find(p.Name).Schema
	sets := []map[string]string{{}}
	for _, name := range p.names() {
		forms := key.Forms(schema.Fields[ddl.Ordinal(schema, name)].Type.Kind, p.Key[name])
		var extended []map[string]string
		for _, o := range origins {
			if slices.Contains(o.Columns, streamColumn(p.Name, name)) {
				extended = append(extended, withLabel(sets, o.Label, forms)...)
			}
		}
		sets = extended[:min(len(extended), maxLabelSets)]
	}
	return sets
}

// maxLabelSets bounds the forms of one key. Each numeric column doubles them.
const maxLabelSets = 64

// withLabel extends each set of labels by each value of a further label.
func withLabel(sets []map[string]string, name string, values []string) (out []map[string]string) {
	for _, set := range sets {
		for _, value := range values {
			labels := maps.Clone(set)
			labels[name] = value
			out = append(out, labels)
		}
	}
	return out
}

// eachAlertKey calls use with the position of each running rule that alerts by the device's key, and that key as labels.
func (p *purge) eachAlertKey(e *Engine, use func(rule int, labels map[string]string)) {
	var origins []LabelOrigin
	byLineage := e.features().Has(feature.ForgottenAlerts)
	if byLineage {
		origins = e.labelOrigins()
	}

	for i, rule := range e.alerts.Rules() {
		var sets []map[string]string
		if byLineage {
			sets = p.labelSets(e, slices.DeleteFunc(slices.Clone(origins), func(o LabelOrigin) bool { return o.Rule != rule.ID() }))
		} else {
			sets = p.labelsByName(e, i)
		}
		for _, labels := range sets {
			use(i, labels)
		}
	}
}

// labelsByName is labelSets before feature.ForgottenAlerts. It finds only the by columns that have the names of the
// key's columns in the rule's source.
func (p *purge) labelsByName(e *Engine, rule int) []map[string]string {
	by := e.alerts.Set().By(rule)
	for _, source := range e.alerts.Rules()[rule].Sources {
		r := e.cat.find(source)
		device := Selector{Key: p.keyIn(r)}

		sets := []map[string]string{{}}
		for _, name := range device.names() {
			forms := key.Forms(r.Schema.Fields[ddl.Ordinal(r.Schema, name)].Type.Kind, device.Key[name])
			if !e.features().Has(feature.RecomputeJobs) || len(sets) >= maxLabelSets {
				forms = forms[:1]
			}
			if i := slices.IndexFunc(by, func(label string) bool { return strings.EqualFold(label, name) }); i >= 0 {
				sets = withLabel(sets, by[i], forms)
			}
		}

		if device.Key != nil && len(sets[0]) == len(device.Key) {
			return sets
		}
	}
	return nil
}
