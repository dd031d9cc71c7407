package fleet

import (
	"errors"
	"slices"

	"signalbox/core/document"
	"signalbox/edge/reduce/reducesql"
	"signalbox/engine/ddl"
	"signalbox/engine/expr"
	"signalbox/engine/sql"
	"signalbox/internal/yamlfile"
)

// Agents get reduce.sql with its SQL functions already expanded, so they need neither the declarations of the functions
// nor a release that supports them.

// Declares reports whether a document is an agent config with a statement of type T in reduce.sql.
func Declares[T sql.Statement](d ddl.Document) bool {
	var c config
	if !Reduces(d) || document.Decode(d, &c) != nil {
		return false
	}

	statements, _ := sql.ParseScript(c.Settings.Reduce.SQL) // Check reports the errors
	return slices.ContainsFunc(statements, func(st sql.Statement) bool {
		_, declares := st.(T)
		return declares
	})
}

// CallsFold reports whether a document is an agent config that calls fold in reduce.sql.
func CallsFold(d ddl.Document) bool {
	var c config
	return Reduces(d) && document.Decode(d, &c) == nil && reducesql.CallsFold(c.Settings.Reduce.SQL)
}

// expandFunctions replaces the function calls in a config's reduce.sql with their bodies. After an error, the config is
// unchanged.
func (c *config) expandFunctions(catalog *ddl.Catalog) error {
	if c.Settings.Reduce == nil {
		return nil
	}
	script, err := reducesql.Expand(c.Settings.Reduce.SQL, catalog)
	if err == nil {
		c.Settings.Reduce.SQL = script
	}
	return err
}

// expandLayers replaces the function calls in each layer's reduce.sql with their bodies, in place.
func expandLayers(layers []layer, catalog *ddl.Catalog) error {
	for _, l := range layers {
		node := l.reduceSQL()
		script, err := reducesql.Expand(node.Text, catalog)
		if err != nil {
			return err
		}
		if script != node.Text {
			node.Text = script
			node.Value = script
		}
	}
	return nil
}

// reduceSQL returns the value of reduce.sql, and an empty node if the layer has none.
func (l layer) reduceSQL() *yamlfile.Node {
	reduce := l.node.Get("reduce")
	if reduce == nil || reduce.Value.Get("sql") == nil {
		return &yamlfile.Node{}
	}
	return reduce.Value.Get("sql").Value
}

// lacksFunction reports whether err is about an unknown function, which the catalog may declare.
func lacksFunction(err error) bool {
	var e *expr.Error
	return errors.As(err, &e) && e.Condition == "UNRESOLVED_ROUTINE"
}
