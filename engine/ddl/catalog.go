package ddl

import (
	"slices"
	"strings"

	"signalbox/engine/alert"
	"signalbox/engine/analyze"
	"signalbox/engine/column"
	"signalbox/engine/plan"
	"signalbox/engine/plan/property"
	"signalbox/engine/sql"
	"signalbox/engine/static/keyed"
)

// Kind says what a declaration declares.
type Kind string

// The kinds of declaration. The first three are relations.
const (
	KindStream    Kind = "stream"
	KindStatic    Kind = "static"
	KindStreaming Kind = "streaming"
	KindAlert     Kind = "alert"

	// The other kinds are stored as a Document.
	KindReceiver    Kind = "receiver"
	KindPage        Kind = "page"
	KindAgentConfig Kind = "agent config" // from feature level 3
	KindScope       Kind = "scope"        // from feature level 6
	KindFunction    Kind = "function"     // from feature level 9; declared in SQL
	KindView        Kind = "view"         // from feature level 10; declared in SQL
	// KindBuiltIn marks that Signalbox has applied one of its own declarations. Users do not declare this kind.
	KindBuiltIn Kind = "built-in"
)

// Relation is a declared and analysed stream or table. Of its runtime state, it has only what decides how a change
// affects it.
type Relation struct {
	Name    string // as declared
	Kind    Kind
	Schema  *column.Schema
	Text    string // the declaration with function calls expanded, as snapshots store it
	Written string // the declaration as it was written; empty unless it calls functions
	Set     string // the set that declared it, see Change.Set
	Keys

	// The following fields apply to streams.
	Senders    *Senders // nil if all agents may send readings
	ParkedWhen Condition
	Newest     int64 // the latest event time accepted, or 0
	// RepairsLateData says that the stream declares late_data 'repair', so that even closed tables are recomputed when
	// readings come too late for them.
	RepairsLateData bool
	// ReportsLateData says that the stream declares late_data 'report', which closes the rows of its tables.
	ReportsLateData bool

	// Rows are the rows of a static table that a file owns. CurrentRows works for every static table.
	Rows *column.Batch
	// Version is the version of a static table's rows, which the caller counts, or of a streaming table's query.
	Version uint64

	// The following fields apply to static tables from feature.RowChanges on. Those after Definition are for reference
	// tables, which polls or users change row by row.
	hasOptions bool
	Definition keyed.Definition
	Keyed      *keyed.Table // the rows; nil if a file owns the table
	captured   *keyed.Rows  // stands in for the rows of Keyed in a Detached
	Log        keyed.Log
	Failure    keyed.Failure
	Notes      keyed.Notes
	Added      []keyed.AddedColumn // never changed in place
	Filled     bool                // a poll has succeeded, or the table has had rows
	// SinceCheckpoint is the weight, roughly in rows, of the changes since history last received a full copy of the
	// table.
	SinceCheckpoint int

	// The remaining fields apply to streaming tables.
	Query   *plan.Query
	Reads   []string // relations that the query names, in lower case, sorted
	Options plan.Options
	Now     int64 // the time (µs) that 'now' stands for in the query
	Level   int   // the feature level at which the table was declared, which fixes its Keys and row IDs
	Planned int   // the feature level of its plan, see analyze.Options.Declared
	// Since is the event time at which the table started empty. It has results only for windows that begin later,
	// because it saw only a part of the earlier ones. If Since is 0, it has results for all windows.
	Since     int64
	Changelog plan.ChangelogMode
	Outage    string // explains how a network outage can change the rows; empty if it cannot
	bounded   []bool // see stream.Pipeline.Bounded
	Suspended string // explains why the table takes no more rows, and what to do; empty while it runs

	// DeclaresLateness says that the table has the option allowed_lateness, which closes its rows for good.
	DeclaresLateness bool
	// WasAppendOnly marks a table that began to declare revisions in an upgrade. It keeps its layout in sinks.
	WasAppendOnly bool
	// Expires says that the default retention applies to its EventTime. Tables of earlier releases have to opt in.
	Expires bool
	Edits   Edits
	// IDSalt is hashed into the row IDs unless it is empty. See saltIDs.
	IDSalt string
	// IDLevel is the feature level whose rules give its rows their IDs, see chooseIDLevel.
	IDLevel int
	// IDsFrom is 0 unless the table was cut over to new IDs. It then lies after all event times that the table had
	// reached, and earlier rows keep their former IDs, so that no revision or job duplicates one. Only the backfill of
	// an edit or of a new declaration ends that.
	IDsFrom int64
	// CountedJoins says which of its joins count as expansions. It keeps the IDs when a joined table gains or loses a key.
	CountedJoins []bool
	// LacksBound says that the table may treat rows as late although their readings were on time. Below
	// feature.ColumnBounds, Outage covers that case.
	LacksBound bool

	// derive sets context, properties and shape. overrides comes from the table's options.
	context    property.Context
	properties *property.Plan
	overrides  shapeOptions
	shape      Shape

	Destinations Destinations
	// payloadOptions has what the table says about its payloads, beyond Destinations.
	payloadOptions payloadOptions
}

// Document is a declaration that the engine stores as text, such as an alert receiver or a dashboard page. Its kind and
// name identify it. It changes, moves between sets and is dropped like any other declaration.
type Document struct {
	Kind Kind   `json:"kind"`
	Name string `json:"name"`
	Text string `json:"text"` // YAML, or the statement of a function
	Set  string `json:"set"`  // the set that declared it
}

// id returns the item.id of the document, which also names it in messages.
func (d Document) id() string { return string(d.Kind) + " " + d.Name }

// Catalog holds all declarations.
type Catalog struct {
	Relations []*Relation // in an order in which every streaming table comes after what it reads
	Rules     []*Rule     // sorted by group and name
	Documents []Document  // sorted by kind and name

	positions map[string]int // in Relations, by lower-case name
	derived   derivations
}

// Find returns the relation with a name, ignoring case, or nil.
//
//go:noinline // a copy at each of the many calls would enlarge the agent
func (c *Catalog) Find(name string) *Relation {
	if at, ok := c.positions[strings.ToLower(name)]; ok {
		return c.Relations[at]
	}
	return nil
}

// Add appends a relation. The relations that it reads must have been added before.
//
//go:noinline // a copy at each of the many calls would enlarge the agent
func (c *Catalog) Add(r *Relation) {
	if c.positions == nil {
		c.positions = map[string]int{}
	}
	c.positions[strings.ToLower(r.Name)] = len(c.Relations)
	c.Relations = append(c.Relations, r)
}

func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(x string) bool { return slices.Contains(b, x) })
}

// Relation implements analyze.Catalog, as CREATE STREAMING TABLE sees it.
func (c *Catalog) Relation(name string) (analyze.Relation, bool) {
	r := c.Find(name)
	if r == nil {
		return analyze.Relation{}, false
	}
	return analyze.Relation{
		Schema:    r.Schema,
		Stream:    r.Kind != KindStatic,
		Certified: r.Kind == KindStream,
		Changelog: r.Changelog,
		Key:       r.Entity,
	}, true
}

// Names implements analyze.Catalog.
func (c *Catalog) Names() (out []string) {
	for _, r := range c.Relations {
		out = append(out, r.Name)
	}
	return out
}

// item is a relation, rule or document, reduced to what DROP, sets and steps need.
type item struct {
	kind Kind
	// id is unique among all declarations. It is the lower-case name of a relation, and otherwise the kind followed by
	// the name, as in "alert fridges/warm".
	name, id string
	set      string
}

func (c *Catalog) items() (relations, rules, documents []item) {
	for _, r := range c.Relations {
		relations = append(relations, item{r.Kind, r.Name, strings.ToLower(r.Name), r.Set})
	}
	for _, r := range c.Rules {
		rules = append(rules, item{KindAlert, r.ID(), "alert " + r.ID(), r.Set})
	}
	for _, d := range c.Documents {
		documents = append(documents, item{d.Kind, d.Name, d.id(), d.Set})
	}

	return relations, rules, documents
}

// relationKeywords maps each kind of relation to its SQL keywords. Other kinds have no entry.
var relationKeywords = map[Kind]string{KindStream: "STREAM", KindStatic: "TABLE", KindStreaming: "STREAMING TABLE"}

// isRelation reports whether the kind is that of a stream or table.
func (k Kind) isRelation() bool { return relationKeywords[k] != "" }

// dropStatement returns the statement that drops the item.
func (x item) dropStatement() string {
	switch {
	case x.kind.isRelation():
		return "DROP " + relationKeywords[x.kind] + " " + sql.QuoteName(x.name) + " CASCADE"
	case x.kind == KindAlert:
		return "DROP ALERT " + x.name
	}
	return "DROP " + strings.ToUpper(string(x.kind)) + " " + sql.QuoteName(x.name)
}

// Rule is an alert rule that was planned over a catalog.
type Rule struct {
	alert.Rule         // with the calls of functions expanded
	Written    RuleSQL // the SQL as it was written; zero unless it calls functions
	Set        string  // the set that declared it
	Query      *plan.Query
	Sources    []string // the relations that it reads as streams
	Reads      []string // all relations that it names, in lower case
	Suspended  string   // see Relation.Suspended
	file       string   // the file of the change that declares it, for errors
}

// ID returns the name of the rule in DROP ALERT and in plans.
func (r *Rule) ID() string { return r.Group + "/" + r.Name }
