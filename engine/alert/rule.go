package alert

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"signalbox/engine/sql"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
)

// Rule is one alerting rule. Durations are microseconds of event time.
type Rule struct {
	Group, Name string
	From        string   // text of the FROM clause: a stream, streaming table, or a join of one with static tables
	Time        string   // expression of the event time; "" = the column time
	Expr        string   // boolean: the alert's condition; "" only with AbsentFor
	Resolve     string   // boolean: clears the alert; if empty, the alert clears when Expr is false
	Value       string   // expression that $value and the transitions show; if empty, it is derived from Expr
	By          []string // columns that identify an alert; if empty, the rule has a single alert

	For           int64 // how long the condition must hold before the alert fires
	KeepFiringFor int64 // how long a cleared alert keeps firing
	AbsentFor     int64 // how long a key may be silent before it has no data; 0 disables this
	MaxAge        int64 // an older reading starts no alert; 0 means no limit

	// Limit is the maximum number of alerts that are pending or firing at once, or 0 for no limit. Further alerts are
	// counted in Stats.Limited, and start with a true reading once there is room.
	Limit int

	Labels, Annotations []Label // values are templates; sorted by name

	OnBoard bool // managed agents evaluate the rule too
	// With feature.AlertDefaults, episodes that are found in late readings cause notifications unless IgnoreLate is set.
	// NotifyLate asks for them at any level, and also if the episode is doubtful.
	NotifyLate, IgnoreLate bool

	// IncludeOverdue also alerts for the keys in history that had been silent for AbsentFor before the rule was applied.
	// With feature.AlertDefaults, the rule does so unless IgnoreOverdue is set.
	IncludeOverdue, IgnoreOverdue bool

	// OneAlert stands for by: []. ByDevice says that the rule has no by, and that By is the device key of its source.
	OneAlert, ByDevice bool

	// Offline says what a pending alert does while its agent is offline: offlineFire, offlineWait, or "" to wait only
	// for vehicles.
	Offline string

	twin bool // an earlier rule of the group has the same name
	Line int  // the line in the rule file, for messages; not part of the rule's definition
}

// The values of Rule.Offline.
const (
	offlineFire = "fire" // fire as unconfirmed, a minute after the for duration
	offlineWait = "wait" // wait for the backlog, and do not count the time before a restart of the agent
)

// AlertsOverdue reports whether a new rule alerts for the keys that have already been silent for AbsentFor.
func (r *Rule) AlertsOverdue(features feature.Set) bool {
	return r.IncludeOverdue || (features.Has(feature.AlertDefaults) && !r.IgnoreOverdue)
}

// Level returns the lowest feature level at which every node can read the rule.
func (r *Rule) Level() int {
	level := feature.FirstLevel
	for _, k := range laterKeys {
		if k.usedBy(r) {
			level = max(level, k.since.Level())
		}
	}
	return level
}

func usesLaterFunctions(templates []Label) bool {
	return slices.ContainsFunc(templates, func(l Label) bool { return laterFunctions.MatchString(l.Value) })
}

func callsToJSON(templates []Label) bool {
	return slices.ContainsFunc(templates, func(l Label) bool {
		if !strings.Contains(l.Value, "toJson") {
			return false
		}
		t, _ := compileTemplate(l.Value) // Validate reports the error
		return t.Calls("toJson")
	})
}

// Names of the columns that Select adds to the by columns and the columns that templates need.
const (
	TimeColumn    = "$time"
	CondColumn    = "$cond"
	ResolveColumn = "$resolve"
	ValueColumn   = "$value"
	limitColumn   = "$limit"
)

// Select returns the stateless query over From whose rows Set.Observe takes, and the text of that query. It selects the
// by columns, $time, $cond, $resolve, $value, $limit and the extra columns that templates refer to. The expressions for
// $value and $limit appear only in the parsed query; the text has NULL in their place.
func Select(r Rule) (*sql.Query, string, error) {
	text := selectSQL(r)
	q, err := sql.ParseSelect(text)
	if err != nil {
		return nil, text, err
	}

	value, limit := measure(&r)
	for i, item := range q.Body.(*sql.Select).Items {
		switch e := &q.Body.(*sql.Select).Items[i]; {
		case item.Alias == ValueColumn && value != nil:
			e.Expr = value
		case item.Alias == limitColumn && limit != nil:
			e.Expr = limit
		}
	}
	return q, text, nil
}

func selectSQL(r Rule) string {
	items := lists.Map(r.By, func(c string) string { return c + " AS " + sql.QuoteName(LabelName(c)) })
	items = append(items,
		cmp.Or(r.Time, "time")+" AS "+sql.QuoteName(TimeColumn),
		orNull(r.Expr, "(%s)", "BOOLEAN")+" AS "+sql.QuoteName(CondColumn),
		orNull(r.Resolve, "(%s)", "BOOLEAN")+" AS "+sql.QuoteName(ResolveColumn),
		"CAST(NULL AS STRING) AS "+sql.QuoteName(ValueColumn), "CAST(NULL AS STRING) AS "+sql.QuoteName(limitColumn))
	for _, c := range r.extraColumns() {
		items = append(items, "CAST("+sql.QuoteName(c)+" AS STRING) AS "+sql.QuoteName(c))
	}
	return "SELECT " + strings.Join(items, ", ") + " FROM " + r.From
}

// orNull formats the SQL expression text with form, or returns a NULL of type typ if text is empty.
func orNull(text, form, typ string) string {
	if text == "" {
		return "CAST(NULL AS " + typ + ")"
	}
	return fmt.Sprintf(form, text)
}

// LabelName returns the label for a by column: the last part of its name, without table and backquotes.
func LabelName(column string) string {
	e, err := sql.ParseExpr(column)
	if id, ok := e.(*sql.Ident); err == nil && ok {
		return id.Parts[len(id.Parts)-1]
	}
	return column
}

// labelReference matches $labels.site or .Labels.site in a template, and captures site.
var labelReference = regexp.MustCompile(`(?:\$labels|\.Labels)\.([A-Za-z_][A-Za-z0-9_]*)`)

// references lists the names, other than by columns, that templates read from $labels, in order of first use.
func (r Rule) references() (out []string) {
	by := lists.Map(r.By, LabelName)
	for _, l := range slices.Concat(r.Labels, r.Annotations) {
		for _, m := range labelReference.FindAllStringSubmatch(l.Value, -1) {
			if !slices.Contains(by, m[1]) && !slices.Contains(out, m[1]) {
				out = append(out, m[1])
			}
		}
	}
	return out
}

func (r Rule) hasLabel(name string) bool {
	return slices.ContainsFunc(r.Labels, func(l Label) bool { return l.Name == name })
}

// extraColumns returns the references that are read from a row, which are those that the rule does not set as labels.
func (r Rule) extraColumns() []string { return slices.DeleteFunc(r.references(), r.hasLabel) }

// Hidden returns a warning if a template reads a name from $labels that the rule also sets as a label. Otherwise it
// returns "".
func (r Rule) Hidden() string {
	for _, name := range r.references() {
		if r.hasLabel(name) {
			return fmt.Sprintf("$labels.%s is always empty, because %[1]s is also set under labels. "+
				"If it is a column, remove it there and add it to by, or give the label another name", name)
		}
	}
	return ""
}

// keyError is an error in the value of one YAML key of a rule.
type keyError struct {
	group, rule, key string
	err              error
}

func (e *keyError) Error() string {
	return fmt.Sprintf("group %q, rule %q: %s: %v", e.group, e.rule, e.key, e.err)
}

func (e *keyError) Unwrap() error { return e.err }

func (r Rule) errorAt(key string, err error) error { return &keyError{r.Group, r.Name, key, err} }

// Validate returns the first error in the rule, or nil.
func (r Rule) Validate() error {
	name := fmt.Sprintf("group %q, rule %q", r.Group, r.Name)
	switch {
	case r.Group == "" || r.Name == "":
		return fmt.Errorf("%s: group and rule need a name", name)
	case r.From == "":
		return fmt.Errorf("%s: from is missing: the stream or streaming table that is watched", name)
	case r.Expr == "" && r.AbsentFor == 0:
		return fmt.Errorf("%s: expr is missing", name)
	case min(r.For, r.KeepFiringFor, r.AbsentFor, r.MaxAge) < 0 || r.Limit < 0:
		return fmt.Errorf("%s: durations and limit must not be negative", name)
	case r.IncludeOverdue && r.AbsentFor == 0:
		return r.errorAt("include_overdue", errors.New("it needs absent_for: add that, or remove this key"))
	case r.Offline != "" && r.Offline != offlineFire && r.Offline != offlineWait:
		return r.errorAt("offline", fmt.Errorf("%q is not a value: write %s or %s", r.Offline, offlineFire, offlineWait))
	}

	if _, err := sql.ParseRelation(r.From); err != nil {
		return r.errorAt("from", err)
	}
	for _, e := range [...][2]string{{"time", r.Time}, {"expr", r.Expr}, {"resolve", r.Resolve}, {"value", r.Value}} {
		if e[1] == "" {
			continue
		}
		if _, err := sql.ParseExpr(e[1]); err != nil {
			return r.errorAt(e[0], err)
		}
	}

	seen := map[string]bool{}
	for _, c := range r.By {
		e, err := sql.ParseExpr(c)
		if err != nil {
			return r.errorAt("by", err)
		}
		if _, ok := e.(*sql.Ident); !ok {
			return r.errorAt("by", fmt.Errorf("%q is not a column", c))
		}
		if seen[LabelName(c)] {
			return r.errorAt("by", fmt.Errorf("the label %q is given twice", LabelName(c)))
		}
		seen[LabelName(c)] = true
	}

	_, err := compile(r)
	return err
}
