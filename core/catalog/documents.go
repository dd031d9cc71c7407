package catalog

import (
	"errors"
	"slices"

	"signalbox/core/document"
	"signalbox/core/fsm/fleet"
	"signalbox/core/notify"
	"signalbox/core/web/page"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/engine/sql"
	"signalbox/internal/errcode"
	"signalbox/internal/feature"
	"signalbox/internal/yamlfile"
)

// documentKinds are the kinds of declaration that YAML files may contain besides alert rules.
var documentKinds = []document.Kind{
	{Key: "receivers", Kind: ddl.KindReceiver, List: true, Check: notify.Check},
	{Key: "page", Kind: ddl.KindPage, Check: page.Check},
	{Key: "agent_configs", Kind: ddl.KindAgentConfig, List: true, Check: fleet.Check},
	{Key: "scopes", Kind: ddl.KindScope, List: true, Check: checkScope},
}

// readYAML adds the alert rules and the documents of a YAML file to a change. declared maps each document seen so far
// to its file, to detect duplicates.
func readYAML(c *ddl.Change, f ddl.File, declared map[string]string, size *changeSize) error {
	if err := yamlfile.CheckCost(f.Name, []byte(f.Text)); err != nil {
		return err
	}
	parts, err := yamlfile.Parse(f.Name, []byte(f.Text))
	if err != nil {
		c.Rules = append(c.Rules, f) // the reader of the rules reports the syntax error, together with other mistakes
		return nil
	}
	if err := size.addExpanded(parts); err != nil {
		return err
	}

	docs, rules, errs := document.ReadParsed(parts, documentKinds)
	if rules {
		c.Rules = append(c.Rules, f)
	}

	for _, d := range docs {
		key := string(d.Kind) + " " + d.Name
		if first, twice := declared[key]; twice {
			errs = append(errs, errcode.Errorf(errcode.Invalid,
				"%s: the %s is declared twice, first in %s; keep one of them", f.Name, key, first))
			continue
		}
		declared[key] = f.Name
		c.Documents = append(c.Documents, d)
	}

	if len(errs) == 0 {
		return nil
	}
	return errcode.Errorf(errcode.Invalid, "%w", errors.Join(errs...))
}

// DocumentFiles writes documents as files that apply takes, one for each kind.
func DocumentFiles(docs []ddl.Document) (files []ddl.File) {
	for _, k := range documentKinds {
		of := slices.DeleteFunc(slices.Clone(docs), func(d ddl.Document) bool { return d.Kind != k.Kind })
		if len(of) > 0 {
			files = append(files, ddl.File{Name: k.Key + ".yaml", Text: document.Format(k, of)})
		}
	}
	return files
}

// checkDocumentLevel refuses a document that needs a higher feature level, because an older node would misread it if it
// became the leader.
func (c *Catalog) checkDocumentLevel(docs []ddl.Document) error {
	if c.Level == nil {
		return nil
	}

	features := feature.At(c.Level())
	for _, d := range docs {
		if !features.Has(feature.Scopes) && filtersOf(d) != nil {
			return errcode.Errorf(errcode.Conflict, "the page %s has filters, which need feature level %d: "+
				"finish the upgrade of all nodes", d.Name, feature.Scopes.Level())
		}
		if !features.Has(feature.PanelTypes) && needsPanelTypes(d) {
			return errcode.Errorf(errcode.Conflict, "the page %s has keys, ranges or parameters that need "+
				"feature level %d: finish the upgrade of all nodes", d.Name, feature.PanelTypes.Level())
		}
		if !features.Has(feature.PanelLayout) && needsPanelLayout(d) {
			return errcode.Errorf(errcode.Conflict, "the page %s has width, decimals, si_prefix, extend_last or "+
				"range: page, which need feature level %d: finish the upgrade of all nodes",
				d.Name, feature.PanelLayout.Level())
		}
		if !features.Has(feature.RowChanges) && needsRowChanges(d) {
			return errcode.Errorf(errcode.Conflict, "the page %s has annotate, which needs feature level %d: "+
				"finish the upgrade of all nodes", d.Name, feature.RowChanges.Level())
		}
		if !features.Has(feature.PanelExtras) && needsPanelExtras(d) {
			return errcode.Errorf(errcode.Conflict, "the page %s has legend, link, hide, or a layer with color or size, "+
				"which need feature level %d: finish the upgrade of all nodes", d.Name, feature.PanelExtras.Level())
		}

		if d.Kind == ddl.KindReceiver && !features.Has(feature.Escalation) && notify.Escalates(d) {
			return errcode.Errorf(errcode.Conflict, "the receiver %s has after, which needs feature level %d: "+
				"finish the upgrade of all nodes", d.Name, feature.Escalation.Level())
		}

		if !features.Has(feature.Conditions) && fleet.SetsInputChecks(d) {
			return errcode.Errorf(errcode.Conflict, "the agent config %s has left_out or empty, which need feature "+
				"level %d: finish the upgrade of all nodes", d.Name, feature.Conditions.Level())
		}
		if !features.Has(feature.LateSamples) && fleet.SetsLate(d) {
			return errcode.Errorf(errcode.Conflict, "the agent config %s has reduce.late, which needs feature "+
				"level %d: finish the upgrade of all nodes", d.Name, feature.LateSamples.Level())
		}
		if !features.Has(feature.Functions) && fleet.Declares[*sql.CreateFunction](d) {
			return errcode.Errorf(errcode.Conflict, "the agent config %s declares a function, which needs feature "+
				"level %d: finish the upgrade of all nodes", d.Name, feature.Functions.Level())
		}
		if !features.Has(feature.Views) && fleet.Declares[*sql.CreateView](d) {
			return errcode.Errorf(errcode.Conflict, "the agent config %s declares a view, which needs feature "+
				"level %d: finish the upgrade of all nodes", d.Name, feature.Views.Level())
		}
		if !features.Has(feature.Folds) && fleet.CallsFold(d) {
			return errcode.Errorf(errcode.Conflict, "the agent config %s calls fold, which needs feature "+
				"level %d: finish the upgrade of all nodes", d.Name, feature.Folds.Level())
		}

		if d.Kind == ddl.KindReceiver && !features.Has(feature.ReceiverPayloads) && notify.ShapesOutput(d) {
			return errcode.Errorf(errcode.Conflict, "the receiver %s has topic, payload or headers, which need "+
				"feature level %d: finish the upgrade of all nodes", d.Name, feature.ReceiverPayloads.Level())
		}
		if d.Kind == ddl.KindReceiver {
			if what, since := notify.NeedsLevel(d, features); what != "" {
				return errcode.Errorf(errcode.Conflict, "the receiver %s has %s, which needs feature level %d: "+
					"finish the upgrade of all nodes", d.Name, what, since.Level())
			}
		}

		if !features.Has(feature.Reduce) && fleet.Reduces(d) {
			return errcode.Errorf(errcode.Conflict, "the agent config %s has reduce, which needs feature level %d: "+
				"finish the upgrade of all nodes", d.Name, feature.Reduce.Level())
		}
	}
	return nil
}

// checkFleet validates what agents receive after a change. setRows must have been called on the plan.
func checkFleet(p *engine.Plan) error {
	_, err := p.OnBoard().Encode()
	return errors.Join(err, fleet.CheckPlan(p.Plan))
}
