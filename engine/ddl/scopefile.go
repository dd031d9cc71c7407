package ddl

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"signalbox/internal/yamlfile"
)

// scopeFile is a Scope as it is written. Each column is a name, {by: NAME} or {key: NAME}.
type scopeFile struct {
	Name    string                    `yaml:"name"`
	Members Members                   `yaml:"members"`
	Rows    map[string]*yamlfile.Node `yaml:"rows"`
	Whole   []string                  `yaml:"whole"`
	Alerts  map[string]*yamlfile.Node `yaml:"alerts"`
	Pages   []string                  `yaml:"pages"`
}

// ReadScope reads and checks a scope. decode fills a struct with yaml tags.
func ReadScope(decode func(into any) error) (*Scope, error) {
	var f scopeFile
	if err := decode(&f); err != nil {
		return nil, err
	}

	s := &Scope{Name: f.Name, Members: f.Members, Whole: f.Whole, Pages: f.Pages}
	var inRows, inAlerts error
	s.Rows, s.statedRows, inRows = readScopeColumns(f.Rows)
	s.Alerts, s.statedAlerts, inAlerts = readScopeColumns(f.Alerts)
	if err := errors.Join(inRows, inAlerts); err != nil {
		return nil, err
	}

	return s, s.Check()
}

// readScopeColumns reads the entries of rows or alerts. stated has "by" or "key" for those that are written in the long
// form.
func readScopeColumns(written map[string]*yamlfile.Node) (columns, stated map[string]string, err error) {
	columns = map[string]string{}
	stated = map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(written)) { // unordered: sorted
		n := written[name]
		if len(n.Map) == 1 && (n.Get("by") != nil || n.Get("key") != nil) {
			stated[name] = n.Map[0].Key.Text
			n = n.Map[0].Value
		}

		lacksColumn := stated[name] != "" && n.Empty()
		if n.IsMap() || n.IsList() || lacksColumn {
			return nil, nil, n.Errorf("%s: write one column, as COLUMN, {by: COLUMN} or {key: COLUMN}", name)
		}
		columns[name] = n.Text
	}
	return columns, stated, nil
}

// StatedForTable returns "by" or "key" if the scope says what the column of a table holds, and otherwise "".
func (s *Scope) StatedForTable(name string) string {
	for table, stated := range s.statedRows { // unordered: only one matches
		if strings.EqualFold(table, name) {
			return stated
		}
	}
	return ""
}

// StatedForGroup is StatedForTable for a rule group.
func (s *Scope) StatedForGroup(name string) string { return s.statedAlerts[name] }
