package api

import (
	"cmp"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"

	"signalbox/core/auth"
	"signalbox/core/notify"
	"signalbox/core/web/dashboard"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/static/keyed"
	"signalbox/internal/errcode"
	"signalbox/internal/lists"
)

// maxFilters bounds the filter parameters of a request.
const maxFilters = 8

// RestrictionOf returns the restriction on what a role may read. Only an admin sees secrets. A role that is neither a
// scope nor at least auth.Read sees nothing.
func RestrictionOf(role auth.Role) engine.Restriction {
	if role.May(auth.Admin) {
		return engine.Restriction{}
	}

	r := engine.Restriction{Conceal: notify.Conceal}
	if !role.May(auth.Read) {
		r.Grant = &engine.Choice{}
		if scope, value, ok := role.Scope(); ok {
			r.Grant = &engine.Choice{Scope: scope, Value: value}
		}
	}
	return r
}

// reader is the view of the node that one caller may read. A route that admits callers with a scope, such as
// depot=north, gets nothing but a reader. Each field is already restricted by the caller's scope and the request's
// filters.
type reader struct {
	queries restrictedQueries
	access  *engine.Access // nil if nothing is restricted

	listTables    func() []engine.TableInfo
	listDocuments func(ddl.Kind) []ddl.Document
	listAlerts    func() AlertsResponse
	listValues    func(scope string) ([]string, bool)
	describe      dashboard.Compiler
	// isView also knows the views that a scope hides. describe refuses those.
	isView func(name string) bool
	// keyedTable returns nil unless the table is editable or polled. It always returns nil for a caller with a scope.
	keyedTable func(name string) *keyed.State
}

// restrictedQueries runs every query under one restriction.
type restrictedQueries struct {
	all         *Queries
	restriction engine.Restriction
}

func (q restrictedQueries) restrict(d engine.Dialect) engine.Dialect {
	d.Restriction = q.restriction
	return d
}

// readFunc is a handler that has access only to a reader.
type readFunc func(*reader, http.ResponseWriter, *http.Request) (any, error)

// reading serves a route with a reader for its caller. It authenticates the request itself instead of calling auth.Of,
// which defaults to an admin.
func (s *Server) reading(read readFunc) http.Handler {
	return s.requireCurrent(func(w http.ResponseWriter, r *http.Request) (any, error) {
		by, err := s.Access.authorize(r, auth.Scoped)
		if err != nil {
			return nil, err
		}

		restriction := RestrictionOf(by.Role)
		if restriction.Filters, err = readFilters(r.URL.Query()["filter"]); err != nil {
			return nil, err
		}

		var access *engine.Access
		if !restriction.IsZero() {
			if access, err = s.State.Access(restriction); err != nil {
				return nil, err
			}
		}
		return read(s.newReader(restriction, access), w, r)
	})
}

func readFilters(texts []string) (filters []engine.Choice, err error) {
	if len(texts) > maxFilters {
		return nil, errcode.Errorf(errcode.Invalid, "a request has at most %d filters (MaxFilters)", maxFilters)
	}

	for _, text := range texts {
		scope, value, _ := strings.Cut(text, ":")
		if scope == "" || value == "" {
			return nil, errcode.Errorf(errcode.Invalid, "filter is SCOPE:VALUE, such as depot:north, not %q", text)
		}
		filters = append(filters, engine.Choice{Scope: scope, Value: value})
	}
	return filters, nil
}

// audience returns a key that differs between callers who must not share a cached answer.
func (s *Server) audience(r *http.Request) string {
	role := Caller(r).Role
	switch {
	case role.May(auth.Admin):
		return string(auth.Admin)
	case role.May(auth.Read):
		return string(auth.Read)
	}
	return fmt.Sprintf("%q %d", role, s.State.Version())
}

func (s *Server) newReader(restriction engine.Restriction, access *engine.Access) *reader {
	return &reader{
		queries: restrictedQueries{s.Queries, restriction},
		access:  access,
		listTables: func() []engine.TableInfo {
			if s.Tables == nil { // this server only answers queries
				return nil
			}
			return slices.DeleteFunc(slices.Clone(s.Tables()), func(t engine.TableInfo) bool { return !access.SeesTable(t.Name) })
		},
		listDocuments: func(kind ddl.Kind) []ddl.Document {
			return slices.DeleteFunc(lists.Map(s.Documents(kind), restriction.Document), func(d ddl.Document) bool {
				return access.Granted() && (d.Kind != ddl.KindPage || !access.SeesPage(d.Name))
			})
		},
		isView: func(name string) bool {
			isNamed := func(d ddl.Document) bool { return strings.EqualFold(d.Name, name) }
			return s.Documents != nil && slices.ContainsFunc(s.Documents(ddl.KindView), isNamed)
		},
		keyedTable: func(name string) *keyed.State {
			if access.Granted() {
				return nil
			}
			table, _ := s.State.KeyedTable(name)
			return table
		},
		listAlerts: func() AlertsResponse { return visibleAlerts(s.State, access) },
		listValues: func(scope string) ([]string, bool) {
			all, err := s.State.Access(engine.Restriction{Grant: restriction.Grant})
			if err != nil {
				return nil, false
			}
			return all.Values(scope)
		},
		describe: func(query string) (*column.Schema, error) {
			return s.State.Describe(engine.Dialect{Restriction: restriction}, query)
		},
	}
}

// visibleAlerts lists the alerts that the caller may see. The active ones are pending, firing or without data. Firing
// alerts come first, and within each rank the newest.
func visibleAlerts(state State, access *engine.Access) AlertsResponse {
	hidden := func(a alert.Active) bool {
		return !access.SeesAlert(a.Group, a.Rule, func(name string) string {
			if i := slices.IndexFunc(a.Labels, func(l alert.Label) bool { return l.Name == name }); i >= 0 {
				return a.Labels[i].Value
			}
			return ""
		})
	}

	active, over, index := state.Alerts(math.MaxInt)
	active = slices.DeleteFunc(active, hidden)
	over = slices.DeleteFunc(over, hidden)

	rank := map[alert.State]int{alert.Firing: -1}
	slices.SortStableFunc(active, func(a, b alert.Active) int {
		return cmp.Or(cmp.Compare(rank[a.State], rank[b.State]), cmp.Compare(b.Since, a.Since))
	})

	out := AlertsResponse{Index: index, Alerts: alertsOf(active, access), Silences: []Silence{},
		Resolved: alertsOf(over[:min(maxResolved, len(over))], access)}
	if !access.Granted() {
		out.Silences = silences(state.Silences())
	}
	return out
}

func (x *reader) alerts(http.ResponseWriter, *http.Request) (any, error) { return x.listAlerts(), nil }

// Filter is a scope by which a dashboard can be filtered: GET /v1/filters.
type Filter struct {
	Scope  string   `json:"scope"`
	Values []string `json:"values"`
}

func (x *reader) filters(http.ResponseWriter, *http.Request) (any, error) {
	var names []string
	for _, d := range x.listDocuments(ddl.KindPage) {
		if t, ok := dashboard.Read(d); ok {
			names = append(names, t.Filters...)
		}
	}
	slices.Sort(names)

	out := []Filter{}
	for _, name := range slices.Compact(names) {
		if values, exists := x.listValues(name); exists {
			out = append(out, Filter{name, append([]string{}, values...)})
		}
	}
	return out, nil
}

// checkRole refuses a role that a token cannot have. For a scope, it warns if no member has the scope's value.
func (s *Server) checkRole(role auth.Role) (warning string, err error) {
	scope, value, scoped := role.Scope()
	if slices.Contains(auth.People, role) {
		return "", nil
	} else if !scoped {
		return "", errcode.Errorf(errcode.Invalid,
			"the role %q is not known: there are read, operate and admin, and scopes such as scope:depot=north", role)
	}

	values, exists := s.newReader(engine.Restriction{}, nil).listValues(scope)
	if !exists {
		return "", errcode.Errorf(errcode.Invalid, "there is no scope %q: declare it first, see docs/security.md", scope)
	}
	if !slices.Contains(values, value) {
		warning = fmt.Sprintf("no member of %s has the value %q yet, so this token sees no device", scope, value)
	}
	return warning, nil
}
