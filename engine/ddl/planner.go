package ddl

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"signalbox/engine/analyze"
	"signalbox/engine/ddl/inline"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
	"signalbox/internal/errcode"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
)

// State describes the running engine, as far as the planner needs to know it.
type State struct {
	*Catalog
	Version   uint64 // the version of the declarations
	Level     *int   // the feature level; a pointer, so that queries follow it when it rises
	Now       int64  // the time (µs) that 'now' stands for in a new query
	NullTimes bool   // rows without event time are kept
	Lateness  int64  // the default allowed_lateness (µs) of the streaming tables that can have one

	// HealthColumns is how many leading columns of HealthStream can make a column name ambiguous. 0 means all of them.
	HealthColumns int
	// Dropped are the tables whose rows a new table of the same name would find in databases.
	Dropped []Dropped

	// borrowsFunctions says that the functions are those of another catalog, so only those that are called must be valid.
	borrowsFunctions bool
	// budget is Change.Budget while a change is planned.
	budget *analyze.Budget
}

func (s *State) features() feature.Set { return feature.Live(s.Level) }

// Throughout the planner, old is a relation of the running catalog, and r its replacement in the next one. A step is
// the entry of the Plan that tells the user what happens to one declaration. A set is the name under which declarations
// were applied; see the package comment.
// planner builds the next catalog from the running one and a change.
//
// Relations are built on demand, so the order in the files does not matter. The planner is the analyser's catalog: when
// a query names a relation, planner.Relation builds that one first. A relation is taken over as it is unless it changes
// itself or one of its inputs does.
//
// Planning continues after an error, so that one run reports all errors.
type planner struct {
	*State // has the running catalog
	change Change
	plan   *Plan
	next   *Catalog

	// These fields hold the parsed change.
	declared  []*declaration          // the relations, in the order of the files
	byName    map[string]*declaration // the same relations, by lower-case name
	rules     []*Rule
	functions map[string]*declaredFunction // by name
	views     map[string]*declaredView     // by name
	expander  *inline.Expander
	drops     []*drop

	dropped   map[string]bool // by item.id
	dropSteps []Step          // the steps of the drops, which addDropped appends to the plan
	building  []string        // the relations being built, innermost last, to detect cycles

	// broken has the item.id of each declaration whose error is already reported, so that its readers report no other.
	broken   map[string]bool
	mistakes []error // each is a *Mistake
}

// declaration is a CREATE statement of a change.
type declaration struct {
	file File
	st   sql.Statement
	name string
	kind Kind
}

// drop is a DROP statement of a change.
type drop struct {
	file File
	*sql.Drop
	kind Kind
}

// Plan works out what a change would do. Its error joins one *Mistake for each error in the change.
func (s *State) Plan(c Change) (*Plan, error) {
	if c.Base != 0 && c.Base != s.Version {
		return nil, ErrOutdated
	}

	if c.Budget != nil {
		c.Budget.AllowColumns(s.columnsRead())
	}
	limited := *s
	limited.budget = c.Budget
	next := &Catalog{}
	p := &planner{
		State:   &limited,
		change:  c,
		next:    next,
		byName:  map[string]*declaration{},
		dropped: map[string]bool{},
		broken:  map[string]bool{},
		plan:    &Plan{Version: s.Version, Was: s.Catalog, Next: next, Replaces: map[*Relation]*Relation{}},
	}
	p.functions = map[string]*declaredFunction{}
	p.views = map[string]*declaredView{}
	p.expander = p.newExpander()

	p.read()
	p.readRules()
	p.planDrops()

	for _, r := range s.Relations {
		p.relation(strings.ToLower(r.Name))
	}
	for _, d := range p.declared {
		p.relation(strings.ToLower(d.name))
	}
	p.planRules()
	p.planDocuments()
	p.checkFunctions()
	p.checkViews()

	if err := c.Budget.Err(); err != nil {
		return nil, err // the mistakes may be its consequences
	}
	if len(p.mistakes) > 0 {
		lists.SortStable(p.mistakes, byPlace)
		return nil, errors.Join(p.mistakes...)
	}

	p.addDropped()
	p.warnReaders()

	// A change that only drops something or brings rows does not include all files of its set, so nothing is missing
	// from it.
	if len(p.declared)+len(c.Rules)+len(p.change.Documents) > 0 {
		for _, x := range p.undeclared() {
			p.plan.Others = append(p.plan.Others, x.id)
		}
	}
	return p.plan, nil
}

func (p *planner) addMistakes(file File, errs ...error) {
	for _, err := range errs {
		p.mistakes = append(p.mistakes, &Mistake{file, err})
	}
}

// read parses the SQL files of the change, and collects their CREATE and DROP statements.
func (p *planner) read() {
	for _, f := range p.change.SQL {
		statements, errs := sql.ParseScript(f.Text)
		for _, err := range errs {
			if e, ok := err.(*sql.Error); ok && e.Declares != "" {
				p.broken[strings.ToLower(e.Declares)] = true
			}
		}
		p.addMistakes(f, errs...)
		for _, st := range statements {
			switch s := st.(type) {
			case *sql.CreateStream:
				p.declare(&declaration{f, st, s.Name, KindStream})
			case *sql.CreateTable:
				p.declare(&declaration{f, st, s.Name, KindStatic})
			case *sql.CreateStreamingTable:
				p.declare(&declaration{f, st, s.Name, KindStreaming})
			case *sql.CreateFunction:
				p.declareFunction(f, s)
			case *sql.CreateView:
				p.declareView(f, s)
			case *sql.Drop:
				p.drops = append(p.drops, &drop{f, s, dropKinds[s.Kind]})
			default:
				p.addMistakes(f, Errorf(st.Position(), "UNSUPPORTED_STATEMENT", "only CREATE and DROP change what runs; "+
					"run a SELECT with signalbox query, or name its result: CREATE STREAMING TABLE name AS SELECT …"))
			}
		}
	}
}

// HealthStream is the stream in which a cluster reports on itself. It gets rows only if SystemSet has declared it.
const HealthStream = "$health"

// ConditionsStream is like HealthStream, for the changes of conditions. Queries read a system table of the same name.
const ConditionsStream = "$conditions"

// IsSystemStream reports whether only the cluster itself declares and writes a stream.
func IsSystemStream(name string) bool { return name == HealthStream || name == ConditionsStream }

// SystemSet is the set of a cluster's built-in declarations. Users override one by declaring the same name in their own
// set.
const SystemSet = "signalbox"

// Reserved returns the reason why users may not declare a lower-case name, or "" if they may.
func Reserved(lowerName string) string {
	switch {
	case lowerName == "alerts":
		return "it is the table of alerts"
	case strings.Contains(lowerName, "$"):
		return "names with $ belong to system tables"
	}
	return ""
}

// declare adds the declaration of a relation to the change, unless its name is reserved or declared twice.
func (p *planner) declare(d *declaration) {
	lowerName := strings.ToLower(d.name)
	pos := d.st.Position()
	// Only the cluster's own set may declare a system stream.
	if why := Reserved(lowerName); why != "" && (!IsSystemStream(lowerName) || p.change.Set != SystemSet) {
		p.addMistakes(d.file, Errorf(pos, "RESERVED_NAME", "the name %s is taken: %s; choose another one", d.name, why))
		p.broken[lowerName] = true
		return
	}

	if first := p.byName[lowerName]; first != nil {
		place := placeOf(first.file, first.st.Position())
		p.addMistakes(d.file, Errorf(pos, "TABLE_OR_VIEW_ALREADY_EXISTS",
			"%s is declared twice, first in %s; keep one of them", d.name, place))
		return
	}

	p.byName[lowerName] = d
	p.declared = append(p.declared, d)
}

func placeOf(file File, pos sql.Pos) string {
	if file.Name == "" {
		return fmt.Sprintf("line %d", pos.Line)
	}
	return fmt.Sprintf("%s:%d", file.Name, pos.Line)
}

// relation returns the relation of the next catalog with a lower-case name, and builds it on first use. It returns nil
// if the relation is unknown, is dropped or has an error.
func (p *planner) relation(lowerName string) *Relation {
	if r := p.next.Find(lowerName); r != nil {
		return r
	}

	old := p.Find(lowerName)
	d := p.byName[lowerName]
	if p.dropped[lowerName] {
		old = nil
	}
	if p.broken[lowerName] || (old == nil && d == nil) || !p.budget.Spend(1) {
		return nil
	}

	p.building = append(p.building, lowerName)
	r := p.buildRelation(old, d)
	p.building = p.building[:len(p.building)-1]

	if r != nil && r == old {
		if err := p.checkDepth(r); err != nil { // the tables that it reads may have grown
			p.reportBreakage(r.Name, r.Set, err)
			r = nil
		}
	}
	if r == nil {
		p.broken[lowerName] = true
		return nil
	}
	p.next.Add(r)
	return r
}

// buildRelation builds a relation of the next catalog from the running relation old and the declaration d, either of
// which may be nil. It returns old if nothing changes, and nil after an error.
func (p *planner) buildRelation(old *Relation, d *declaration) *Relation {
	set := p.change.Set
	switch {
	case d == nil:
		if !p.affectsTable(old) && !p.expandsDifferently(old) && !p.forcesReplanning(old.Name) {
			return old
		}

		// The change affects the relation without declaring it, so plan its running declaration again.
		st, err := parseStatement(old.written())
		if err != nil {
			panic(fmt.Sprintf("engine: the declaration of %s cannot be read again: %v", old.Name, err))
		}
		set = old.Set
		d = &declaration{name: old.Name, kind: old.Kind, st: st}
	case old != nil && old.Kind != d.kind:
		p.addMistakes(d.file, Errorf(d.st.Position(), "TABLE_OR_VIEW_ALREADY_EXISTS",
			"%s is a %s; drop it in the same change, or choose another name", old.Name, strings.ToLower(relationKeywords[old.Kind])))
		return nil
	}

	build := p.buildStreamOrStatic
	if d.kind == KindStreaming {
		build = p.buildStreamingTable
	}
	r, errs := build(old, d.st)
	switch {
	case len(errs) > 0 && p.byName[strings.ToLower(d.name)] != nil:
		p.addMistakes(d.file, errs...)
		return nil
	case len(errs) > 0:
		// The statement is not in the user's files, so one error is enough.
		p.reportBreakage(d.name, old.Set, withoutPosition(errs[0]))
		return nil
	case r == nil || r == old:
		// If r is nil, one of its inputs has an error, which is reported there.
		return r
	}

	r.Set = set
	p.plan.Changes = true
	if old != nil {
		p.plan.Replaces[r] = old
	}

	switch {
	case old == nil || old.Set == set:
	case sql.Same(old.written(), r.written()):
		// Only its inputs change, so it stays in its set.
		r.Set = old.Set
	default:
		r.Set = p.plan.Step(r.Kind, r.Name).moveToSet(old.Set, set)
	}
	return r
}

// statement parses the running declaration of a relation, in which function calls are expanded.
func (r *Relation) statement() (sql.Statement, error) { return parseStatement(r.Text) }

func parseStatement(text string) (sql.Statement, error) {
	list, errs := sql.ParseScript(text)
	if len(errs) > 0 || len(list) != 1 {
		return nil, errors.Join(append(errs, errors.New("it is no single statement"))...)
	}
	return list[0], nil
}

// reportBreakage reports that the change would break a running declaration which it does not declare itself.
func (p *planner) reportBreakage(name, set string, why error) {
	if set != p.change.Set {
		name += " (" + setName(set) + ")"
	}
	p.addMistakes(File{}, errcode.Errorf(errcode.Conflict,
		"%s would not work any more; change it in the same step, or drop it: %w", name, why))
}

// containsFold reports whether a list contains a name, ignoring case.
func containsFold(list []string, name string) bool {
	return slices.ContainsFunc(list, func(x string) bool { return strings.EqualFold(x, name) })
}

// inputsChange reports whether any of the named relations looks different to its readers after the change. It builds all of
// them, even after the first difference, because they must precede their reader in the next catalog.
func (p *planner) inputsChange(reads []string) bool {
	found := false
	for _, name := range reads {
		was := p.Find(name)
		is := p.relation(name)
		found = found || !looksSame(was, is)
	}
	return found
}

// looksSame reports whether a relation exists before and after a change, with the same kind, changelog mode and schema.
func looksSame(was, is *Relation) bool {
	if was == nil || is == nil {
		return false
	}
	return was.Kind == is.Kind && was.Changelog == is.Changelog && SameSchema(was.Schema, is.Schema)
}

func (p *planner) addStep(r *Relation, effect Effect, reason string) {
	p.plan.Steps = append(p.plan.Steps, Step{Kind: r.Kind, Name: r.Name, Effect: effect, Reason: reason})
}

// buildStreamOrStatic builds a stream or a static table, and adds its step. A changed relation keeps Newest and
// Version, and a static table keeps its rows unless the change brings new ones. Both results are nil if an error is
// already reported elsewhere.
func (p *planner) buildStreamOrStatic(old *Relation, st sql.Statement) (*Relation, []error) {
	r, errs := p.declareExpanded(st, nil)
	if slices.ContainsFunc(errs, isBroken) {
		return nil, nil
	}
	if len(errs) > 0 {
		return nil, errs
	}
	defer p.warnOfEscapes(st) // The warning needs the step, which is added below.

	if old == nil {
		p.addStep(r, IsNew, "")
		return r, nil
	}

	var changed []string
	if sameColumns(old.Schema, r.Schema) {
		r.Schema = old.Schema
	} else {
		changed = append(changed, columnChanges(old.Schema, r.Schema))
	}
	if !slices.Equal(old.Entity, r.Entity) {
		changed = append(changed, "its key is "+cmp.Or(strings.Join(r.Entity, ", "), "not declared"))
	}
	if old.ParkedWhen.ID != r.ParkedWhen.ID {
		changed = append(changed, "when its agents count as parked")
	}
	if old.Senders.String() != r.Senders.String() {
		changed = append(changed, "which agents may send it")
	}
	if old.Options.Retention != r.Options.Retention {
		changed = append(changed, r.retentionChange())
	}
	optsOut := old.ReportsLateData != r.ReportsLateData && p.features().Has(feature.HeldRowRepairs)
	if old.RepairsLateData != r.RepairsLateData || optsOut {
		changed = append(changed, r.lateDataChange(p.features()))
	}
	changed = append(changed, staticChanges(old.Definition, r.Definition)...)
	if len(changed) == 0 && !old.sameCalls(r) {
		changed = append(changed, "the functions that it calls")
	}

	if len(changed) == 0 {
		p.addStep(old, Unchanged, "")
		return old, nil
	}

	r.Newest = old.Newest
	r.Version = old.Version
	step := Step{Kind: r.Kind, Name: r.Name, Effect: Changed, Reason: strings.Join(changed, ", ")}
	if r.Kind == KindStatic {
		if err := p.keepRows(old, r, st.Position(), &step); err != nil {
			return nil, []error{err}
		}
	}
	p.plan.Steps = append(p.plan.Steps, step)
	return r, nil
}

// Relation implements analyze.Catalog for the queries of the next catalog.
func (p *planner) Relation(name string) (analyze.Relation, bool) {
	lowerName := strings.ToLower(name)
	if i := slices.Index(p.building, lowerName); i >= 0 {
		return analyze.Relation{Refuse: Errorf(sql.Pos{}, "RECURSIVE_VIEW", "%s reads itself: %s",
			name, strings.Join(append(slices.Clone(p.building[i:]), lowerName), " reads "))}, true
	}

	if p.budget != nil && len(p.building) > MaxTableLayers && p.Find(name) == nil { // it bounds the recursion
		return analyze.Relation{Refuse: errTooManyLayers(p.building[0])}, true
	}

	r := p.relation(lowerName)
	switch {
	case r != nil:
		return p.next.Relation(name)
	case p.broken[lowerName]:
		return analyze.Relation{Refuse: errBroken}, true
	case p.dropped[lowerName]:
		return analyze.Relation{Refuse: p.whyDropped(name)}, true
	}
	return analyze.Relation{}, false
}

// Names implements analyze.Catalog.
func (p *planner) Names() []string {
	if len(p.mistakes) >= sql.MaxErrors {
		return nil // each suggestion compares all names
	}

	out := p.next.Names()
	for _, d := range p.declared {
		if r := p.next.Find(d.name); r == nil || r.Name != d.name {
			out = append(out, d.name)
		}
	}
	return append(out, slices.Sorted(maps.Keys(p.views))...) // unordered: sorted here
}

// recordingCatalog wraps a catalog and records the relations that the analyser finds in it, which are those that the query
// reads.
type recordingCatalog struct {
	analyze.Catalog
	found []string
}

func (v *recordingCatalog) Relation(name string) (analyze.Relation, bool) {
	r, ok := v.Catalog.Relation(name)
	if ok {
		v.found = append(v.found, strings.ToLower(name))
	}
	return r, ok
}

// names returns the recorded relations in lower case, sorted and without duplicates.
func (v *recordingCatalog) names() []string {
	slices.Sort(v.found)
	return slices.Compact(v.found)
}

// errBroken stands for an error that is already reported. A declaration that fails with it is not at fault itself.
var errBroken = &expr.Error{Phase: expr.Analysis, Condition: "BROKEN", Message: "what it reads has an error"}

func isBroken(err error) bool {
	x, ok := err.(*expr.Error)
	return ok && x.Condition == errBroken.Condition
}

// analyse plans the query of a streaming table. An existing table keeps the feature level of its running plan and its
// layout in sinks if it can keep its state that way, and is not upgraded. Otherwise the query is planned at the current
// level.
func (p *planner) analyse(old *Relation, st sql.Statement) (*Relation, []error) {
	settings := &Relation{Now: p.Now, Planned: *p.Level, Options: plan.Options{AllowedLateness: undecided}}
	if old != nil {
		settings.Now = old.Now
	}

	if old != nil && p.upgrades(old.Name) && p.features().Has(feature.TableUpgrades) {
		settings.WasAppendOnly = old.WasAppendOnly || old.Changelog == plan.AppendOnly
		// If a correction refuses the query, the table keeps its plan, and stays outdated.
		if r, errs := p.declareExpanded(st, settings); len(errs) == 0 {
			return r, nil
		}
	}

	if old != nil && (old.Planned != *p.Level || old.WasAppendOnly) {
		settings.Planned = old.Planned
		settings.WasAppendOnly = old.WasAppendOnly
		r, errs := p.declareExpanded(st, settings)
		if len(errs) == 0 {
			if effect, _, _ := compareState(old, r, *p.Level); effect != StartsEmpty {
				return r, nil
			}
		}
		settings.Planned = *p.Level
		settings.WasAppendOnly = false
	}
	return p.declareExpanded(st, settings)
}

// buildStreamingTable builds a streaming table, decides whether it keeps its state, and adds its step. old is nil for a
// new table. Both results are nil if an error is already reported elsewhere.
func (p *planner) buildStreamingTable(old *Relation, st sql.Statement) (*Relation, []error) {
	r, errs := p.analyse(old, st)
	if slices.ContainsFunc(errs, isBroken) {
		return nil, nil
	}
	if len(errs) > 0 {
		return nil, errs
	}

	if err := p.checkDepth(r); err != nil {
		return nil, []error{withPosition(err, st.Position())}
	}

	s := Step{Kind: KindStreaming, Name: r.Name, Effect: IsNew}
	continued := Continued{}
	if old != nil {
		s.Effect, s.Reason, continued = compareState(old, r, *p.Level)
		if s.Effect == Unchanged && !old.sameCalls(r) {
			s.Effect = KeepsState
			s.Reason = "only the functions or views that it uses change"
		}
		if s.Effect == Unchanged && !p.affectsTable(old) && !p.forcesReplanning(r.Name) {
			s.Warning = old.Suspended
			p.plan.Steps = append(p.plan.Steps, s)
			return old, nil
		}

		p.completeEditStep(old, r, continued.Stateless, &s)
		r.inheritFrom(old)
		r.Version = old.Version
		if s.Effect == StartsEmpty {
			r.Version++
		}
	}

	if err := p.next.checkDestinations(r, st.(*sql.CreateStreamingTable).Options); err != nil {
		return nil, []error{err}
	}
	if err := p.planStorage(old, r, st, &s); err != nil {
		return nil, []error{err}
	}

	p.saltIDs(old, r, s.Effect)
	p.chooseIDLevel(old, r)
	if old != nil && p.cutsOver(r.Name) {
		if err := p.cutOver(&continued, &s); err != nil {
			p.addMistakes(File{}, err)
			return nil, nil
		}
	}

	// A table without state has results only from the newest reading on.
	if s.Effect == IsNew || s.Effect == StartsEmpty {
		r.Since = p.next.Newest(r.Reads)
		s.changeReason, s.Reason = s.Reason, strings.TrimPrefix(s.Reason+r.startNote(), "; ")
	} else {
		p.plan.Continues = append(p.plan.Continues, continued)
	}

	risk, err := p.assess(p.next, r)
	if err != nil {
		return nil, []error{withPosition(err, st.Position())}
	}
	if err := r.checkEndpoint(st.(*sql.CreateStreamingTable).Options); err != nil {
		return nil, []error{err}
	}

	notes := strings.Join(slices.Concat(r.Query.Notes, r.Query.Notices), "; ")
	s.Warning = cmp.Or(r.Suspended, notes, plan.KeptForEver(r.Query.Root, r.Options.StateTTL), risk)
	p.warnOfProperties(r, &s)

	// A table that is planned again only because of its inputs gets no step, unless it changes.
	if s.Effect != Unchanged || p.byName[strings.ToLower(r.Name)] != nil {
		p.plan.Steps = append(p.plan.Steps, s)
	}
	return r, nil
}

// completeEditStep adds to the step of an edited streaming table what a comparison of the plans does not show: a
// suspension, a recomputation and changed options. A suspended table stays suspended if its text is the same.
func (p *planner) completeEditStep(old, r *Relation, stateless bool, s *Step) {
	if old.Suspended != "" && sql.Same(old.Text, r.Text) {
		r.Suspended = old.Suspended
	} else if old.Suspended != "" {
		s.Because("it was suspended and runs again")
		if !stateless {
			s.Effect = StartsEmpty // Its state lacks the rows that arrived during the suspension.
		}
	}

	if containsFold(p.change.Anew, r.Name) && s.Effect != StartsEmpty {
		if p.upgrades(r.Name) && old.HasOutdatedIDs() {
			s.Because("its rows get IDs that are all different")
		} else if p.upgrades(r.Name) {
			s.Because("it gets the corrections of this release")
		} else if s.Effect == Unchanged {
			s.Because("a table that it reads is recomputed")
		}
		s.Effect = StartsEmpty
		s.Reason = cmp.Or(s.Reason, "its query changed")
	}

	if old.Options.Retention != r.Options.Retention {
		s.Because(r.retentionChange())
	}
	if old.Destinations != r.Destinations {
		s.Because("its output options change")
	}
	if old.overrides != r.overrides {
		s.Because("its table_kind, time_column or end_column changes")
	}
}

// checkLevel refuses a kind of declaration that some node may not know.
func (p *planner) checkLevel(kind Kind) {
	if kind == KindScope && !p.features().Has(feature.Scopes) {
		p.addMistakes(File{}, errors.New("scopes need feature level 6: upgrade all core nodes first"))
	}
	if kind == KindFunction && !p.features().Has(feature.Functions) {
		p.addMistakes(File{}, errors.New("functions need feature level 9: upgrade all core nodes first"))
	}
	if kind == KindView && !p.features().Has(feature.Views) {
		p.addMistakes(File{}, errors.New("views need feature level 10: upgrade all core nodes first"))
	}
	if kind == KindAgentConfig && !p.features().Has(feature.Fleet) {
		p.addMistakes(File{}, errors.New("agent configs need feature level 3: upgrade all core nodes first"))
	}
}

// planDocuments plans the documents of the next catalog. They are sorted, so that their order in the change does not
// matter.
func (p *planner) planDocuments() {
	declared := map[string]bool{}
	for _, d := range p.change.Documents {
		declared[d.id()] = true
	}
	running := map[string]Document{}
	for _, old := range p.Documents {
		running[old.id()] = old
		if !p.dropped[old.id()] && !declared[old.id()] {
			p.next.Documents = append(p.next.Documents, old)
		}
	}

	for _, d := range p.change.Documents {
		if isFunction(d) && (p.functions[d.Name] == nil || p.functions[d.Name].Text != d.Text) {
			p.addMistakes(File{}, fmt.Errorf("the function %s is not a document; declare it with CREATE FUNCTION", d.Name))
			continue
		}

		if d.Kind == KindView && (p.views[d.Name] == nil || p.views[d.Name].Text != d.Text) {
			p.addMistakes(File{}, fmt.Errorf("the view %s is not a document; declare it with CREATE VIEW", d.Name))
			continue
		}

		p.checkLevel(d.Kind)
		d.Set = p.change.Set
		s := Step{Kind: d.Kind, Name: d.Name, Effect: IsNew}
		if old, ok := running[d.id()]; ok {
			s.Effect = Changed
			if old.Text == d.Text {
				s.Effect = Unchanged
			}
			d.Set = s.moveToSet(old.Set, d.Set)
		}

		p.plan.Steps = append(p.plan.Steps, s)
		p.plan.Changes = p.plan.Changes || s.Effect != Unchanged
		p.next.Documents = append(p.next.Documents, d)
	}

	lists.Sort(p.next.Documents, compareDocuments)
}
