package pgwire

import (
	"signalbox/core/api"
	"signalbox/engine"
)

// restrict limits a query to the client's scope, which the engine resolves anew each time.
func (x *session) restrict(d engine.Dialect) engine.Dialect {
	d.Restriction = api.RestrictionOf(x.by.Role)
	return d
}

// visibleTables gives a client with a scope neither definitions nor row counts.
func (x *session) visibleTables() (tables []engine.TableInfo) {
	opts, restriction := &x.server.opts, api.RestrictionOf(x.by.Role)
	if restriction.IsZero() {
		return opts.Tables()
	} else if opts.Access == nil {
		return nil
	}
	access, err := opts.Access(restriction)
	for _, t := range opts.Tables() {
		if err == nil && access.SeesTable(t.Name) {
			tables = append(tables, engine.TableInfo{Name: t.Name, Kind: t.Kind, Schema: t.Schema, Key: t.Key, Time: t.Time})
		}
	}
	return tables
}
