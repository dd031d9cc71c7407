package ddl

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"

	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/internal/yamlfile"
)

// Scope restricts what a user may read. It assigns devices to the values of a column, such as depots, and lists the
// tables, alerts and pages that are visible. It is the content of a Document of KindScope. Its names are resolved for
// each query, and a name that is missing grants nothing.
type Scope struct {
	Name    string            `yaml:"name"`
	Members Members           `yaml:"members"`
	Rows    map[string]string `yaml:"rows"`   // maps a stream or table to the column by which its rows are filtered
	Whole   []string          `yaml:"whole"`  // tables that are not filtered
	Alerts  map[string]string `yaml:"alerts"` // maps a rule group to the by column by which its alerts are filtered
	Pages   []string          `yaml:"pages"`

	// statedRows and statedAlerts hold "by" or "key" for the entries that are written as {by: COLUMN} or {key: COLUMN}.
	statedRows, statedAlerts map[string]string
}

// Members is the static table that says which keys belong to each value of a scope.
type Members struct {
	Table string `yaml:"table"`
	By    string `yaml:"by"`
	Key   string `yaml:"key"`
}

var scopeName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[\pL\d_-]{1,64}$`) })

// Check finds the mistakes that do not depend on other declarations.
func (s *Scope) Check() error {
	if !scopeName().MatchString(s.Name) {
		return errors.New("the name of a scope has up to 64 letters, digits, _ and -")
	}
	if m := s.Members; m.Table == "" || m.By == "" || m.Key == "" {
		return errors.New("a scope needs its members, as in members: {table: vehicles, by: depot, key: bus_id}")
	}

	listed := s.Tables()
	for i, name := range listed {
		if strings.Contains(name, "$") {
			return fmt.Errorf("%s cannot be in a scope: list declared tables, which include their $open and $history", name)
		}
		if containsFold(listed[:i], name) {
			return fmt.Errorf("%s is listed twice: keep it either in rows or in whole", name)
		}
	}
	return nil
}

// Tables lists the relations in Rows and Whole.
func (s *Scope) Tables() []string {
	return append(slices.Sorted(maps.Keys(s.Rows)), s.Whole...) // unordered: sorted
}

// KeyOf returns the ordinal of a relation's key column, or -1 if the relation is not in Rows or has no such column.
func (s *Scope) KeyOf(r *Relation) int {
	for table, key := range s.Rows { // unordered: only one matches
		if strings.EqualFold(table, r.Name) {
			return keyOrdinal(r.Schema, key)
		}
	}
	return -1
}

// HasWhole reports whether a relation is in Whole.
func (s *Scope) HasWhole(r *Relation) bool { return containsFold(s.Whole, r.Name) }

// CheckRule returns an error if the alerts of a rule in a listed group do not carry the label by which the scope
// filters them.
func (s *Scope) CheckRule(r *Rule) error {
	label := s.Alerts[r.Group]
	if !slices.ContainsFunc(r.By, func(by string) bool { return alert.LabelName(by) == label }) {
		return fmt.Errorf("its by lacks %s", label)
	}
	if slices.ContainsFunc(r.Labels, func(l alert.Label) bool { return l.Name == label }) {
		return fmt.Errorf("its labels overwrite %s (rename or remove that label)", label)
	}
	return nil
}

// keyOrdinal returns the ordinal of a column, or -1 if it is missing or is neither a string nor an integer.
func keyOrdinal(s *column.Schema, name string) int {
	i := Ordinal(s, name)
	if i < 0 || (s.Fields[i].Type.Kind != column.String && !s.Fields[i].Type.Kind.IsIntegral()) {
		return -1
	}
	return i
}

// MembersIn finds the members table, and the ordinals of its two columns. table is nil if any of them is missing.
func (s *Scope) MembersIn(c *Catalog) (table *Relation, by, key int) {
	table = c.Find(s.Members.Table)
	if table == nil || table.Kind != KindStatic {
		return nil, 0, 0
	}

	by = keyOrdinal(table.Schema, s.Members.By)
	key = keyOrdinal(table.Schema, s.Members.Key)
	if by < 0 || key < 0 {
		return nil, 0, 0
	}
	return table, by, key
}

// Scopes parses the declared scopes. It skips any that are invalid.
func (c *Catalog) Scopes() (all []*Scope) {
	for _, d := range c.Documents {
		if d.Kind != KindScope {
			continue
		}
		parts, err := yamlfile.Parse(d.Name, []byte(d.Text))
		if err != nil || len(parts) == 0 {
			continue
		}
		if s, err := ReadScope(func(into any) error { return errors.Join(parts[0].Decode(into)...) }); err == nil {
			all = append(all, s)
		}
	}
	return all
}
