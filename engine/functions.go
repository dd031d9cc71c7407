package engine

import (
	"strings"

	"signalbox/engine/column/codec"
	"signalbox/engine/ddl"
	"signalbox/engine/sql"
	"signalbox/internal/feature"
)

// Expand is ddl.Catalog.Expand over the current declarations, for callers that analyse a query
// themselves.
func (e *Engine) Expand(q *sql.Query) (expanded *sql.Query, locate func(error) error, err error) {
	return e.cat.Expand(q, e.cat.Catalog)
}

// isFunction reports whether a lower-case name is that of a declared function.
func (c *catalog) isFunction(name string) bool { return c.Function(name) != nil }

// listFunctions returns the SELECT that answers SHOW FUNCTIONS. It omits the bodies, because callers with any scope may
// run it.
func (c *catalog) listFunctions() string {
	const columns = " AS t(function, signature, comment)"
	var rows []string
	for _, d := range c.Documents {
		if d.Kind == ddl.KindFunction {
			f := c.Function(d.Name)
			rows = append(rows, "("+quoted(f.Name)+", "+quoted(f.Signature())+", "+quoted(f.Comment)+")")
		}
	}

	if rows == nil {
		return "SELECT * FROM VALUES ('', '', '')" + columns + " LIMIT 0"
	}
	return "SELECT * FROM VALUES " + strings.Join(rows, ", ") + columns
}

// writtenRuleFields saves or loads the SQL of each rule as it was written, before its functions were expanded.
func (e *Engine) writtenRuleFields(f *codec.Fields) {
	if !e.features().Has(feature.Functions) {
		return
	}
	for _, r := range e.cat.Rules {
		w := &r.Written
		f.Pass(&w.From, &w.Time, &w.Expr, &w.Resolve, &w.Value)
	}
}
