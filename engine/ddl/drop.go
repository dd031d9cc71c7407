package ddl

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"signalbox/engine/sql"
	"signalbox/internal/lists"
	"signalbox/internal/wording"
)

// dropKinds maps the keywords of a DROP statement to the kind of declaration.
var dropKinds = map[sql.DropKind]Kind{
	sql.DropStream:         KindStream,
	sql.DropTable:          KindStatic,
	sql.DropStreamingTable: KindStreaming,
	sql.DropAlert:          KindAlert,
	sql.DropReceiver:       KindReceiver,
	sql.DropPage:           KindPage,
	sql.DropAgentConfig:    KindAgentConfig,
	sql.DropScope:          KindScope,
	sql.DropFunction:       KindFunction,
	sql.DropView:           KindView,
}

// id returns the item.id of the declaration that the statement drops.
func (d *drop) id() string {
	if d.kind.isRelation() {
		return strings.ToLower(d.Name)
	}
	return string(d.kind) + " " + d.Name
}

// planDrops determines what the change drops: by DROP, by pruning and by CASCADE. It refuses a DROP without CASCADE of a
// relation that is still read.
func (p *planner) planDrops() {
	relations, rules, documents := p.items()
	all := slices.Concat(relations, rules, documents)
	for _, d := range p.drops {
		p.checkLevel(d.kind)
		i := slices.IndexFunc(all, func(x item) bool {
			return x.id == d.id() || (x.kind.isTableOrView() && d.kind.isTableOrView() && strings.EqualFold(x.name, d.Name))
		})
		switch {
		case i < 0:
			p.dropSteps = append(p.dropSteps, Step{Kind: d.kind, Name: d.Name, Effect: IsAbsent})
		case all[i].kind != d.kind:
			word := cmp.Or(relationKeywords[all[i].kind], "VIEW")
			p.addMistakes(d.file, Errorf(d.Pos, "WRONG_COMMAND_FOR_OBJECT_TYPE", "%s is a %s; write DROP %s %s",
				all[i].name, strings.ToLower(word), word, sql.QuoteName(all[i].name)))
		default:
			p.dropped[d.id()] = true
		}
	}

	if p.change.Prune {
		p.prune()
	}

	for _, d := range p.drops {
		p.dropReaders(d)
	}

	// Readers are dropped before their inputs. A rule or document that is declared again does not count as dropped, but
	// a relation does, because it loses its state.
	slices.Reverse(relations)
	for _, x := range slices.Concat(rules, relations, documents) {
		if p.dropped[x.id] && (x.kind.isRelation() || !p.declares(x.id)) {
			p.dropSteps = append(p.dropSteps, Step{Kind: x.kind, Name: x.name, Effect: IsDropped})
			p.plan.Changes = true
		}
	}
}

// declares reports whether the change declares the item with that id.
func (p *planner) declares(id string) bool {
	return p.byName[id] != nil || slices.ContainsFunc(p.rules, func(r *Rule) bool { return "alert "+r.ID() == id }) ||
		slices.ContainsFunc(p.change.Documents, func(d Document) bool { return d.id() == id })
}

// prune drops what the files no longer declare. It refuses files that declare nothing, which are more likely a mistake
// than a request to drop everything.
func (p *planner) prune() {
	list := p.undeclared()
	names := lists.Map(list, func(x item) string { return x.id })
	declaresNothing := len(p.declared)+len(p.rules)+len(p.change.Documents)+len(p.mistakes) == 0
	if len(list) > 0 && declaresNothing {
		p.addMistakes(File{}, fmt.Errorf("these files declare nothing, and all that was applied before would be dropped: %s; "+
			"to drop something, apply a DROP statement without --prune, such as %s; "+
			"if these files belong to another set, name it with --set NAME", wording.Few(names, 5), list[0].dropStatement()))
		return
	}

	for _, name := range names {
		p.dropped[name] = true
	}
}

// whyDropped returns the error for a query that reads a relation which the change drops.
func (p *planner) whyDropped(name string) error {
	if !p.change.Prune || slices.ContainsFunc(p.drops, func(d *drop) bool { return strings.EqualFold(d.Name, name) }) {
		return Errorf(sql.Pos{}, "TABLE_OR_VIEW_NOT_FOUND", "it reads %s, which this change drops", name)
	}
	return Errorf(sql.Pos{}, "TABLE_OR_VIEW_NOT_FOUND",
		"it reads %s, which is not in these files and would be dropped; to keep %s, declare it in them", name, name)
}

// undeclared lists what the set declared before, and the change neither declares, drops nor brings rows for.
func (p *planner) undeclared() []item {
	return slices.DeleteFunc(slices.Concat(p.items()), func(x item) bool {
		if x.set != p.change.Set {
			return true
		}
		isMentioned := p.dropped[x.id] || p.declares(x.id) || p.broken[x.id]
		getsRows := x.kind.isRelation() && containsFold(p.change.Tables, x.name)
		return isMentioned || getsRows
	})
}

// dropReaders drops the tables and rules that read a dropped relation. Without CASCADE, it reports them in an error. It
// does nothing if the change declares the relation again.
func (p *planner) dropReaders(d *drop) {
	lowerName := d.id()
	if !d.kind.isRelation() || !p.dropped[lowerName] || p.byName[lowerName] != nil {
		return
	}

	readers := p.readersOf(lowerName)
	if len(readers) > 0 && !d.Cascade {
		p.addMistakes(d.file, Errorf(d.Pos, "DEPENDENT_OBJECTS", "%s is read by %s; drop these too, or write %s CASCADE",
			d.Name, strings.Join(readers, ", "), d.SQL()))
	}

	// The readers count as dropped even after that error, so that they do not cause further errors.
	for _, r := range readers {
		p.dropped[r] = true
	}
}

// readersOf returns the item.id of each table and rule that reads a relation, directly or indirectly. It leaves out
// those that the change itself drops or declares.
func (p *planner) readersOf(lowerName string) (found []string) {
	known := func(id string) bool { return p.dropped[id] || p.declares(id) }
	found = p.readers([]string{lowerName}, known)
	read := append([]string{lowerName}, found...)
	for _, r := range p.Rules {
		if id := "alert " + r.ID(); overlap(r.Reads, read) && !known(id) {
			found = append(found, id)
		}
	}
	return found
}

// addDropped appends the steps of the drops to the plan. A relation that is dropped and declared again gets one step,
// not two.
func (p *planner) addDropped() {
	for _, g := range p.dropSteps {
		steps := p.plan.StepsOf(g.Kind, g.Name)
		i := slices.IndexFunc(steps, func(s *Step) bool { return s.Effect == IsNew })
		if i < 0 || g.Effect != IsDropped {
			p.plan.Steps = append(p.plan.Steps, g)
			continue
		}

		s := steps[i]
		s.Effect, s.Reason = StartsEmpty, strings.TrimSuffix("dropped and declared again; "+s.Reason, "; ")
	}
}

// warnReaders adds a warning to each table that starts empty and so lacks results, if tables that read it keep their
// state.
func (p *planner) warnReaders() {
	begins := func(name string) bool {
		return slices.ContainsFunc(p.plan.StepsOf(KindStreaming, name), func(s *Step) bool {
			return s.Effect == StartsEmpty || s.Effect == IsNew
		})
	}

	for i := range p.plan.Steps {
		s := &p.plan.Steps[i]
		if s.Kind != KindStreaming || s.Effect != StartsEmpty || p.next.Find(s.Name).startNote() == "" {
			continue
		}
		if readers := p.next.readers([]string{strings.ToLower(s.Name)}, begins); len(readers) > 0 {
			s.warn("what reads it keeps its state and lacks the windows that are left out: " + wording.Few(readers, 5))
		}
	}
}
