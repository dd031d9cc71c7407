package sinks

import (
	"slices"
	"strings"
)

// Selective is a sink that may take only some tables. The caller leaves out the others. Alerts are always taken.
type Selective interface {
	// Selection returns the configured names; all = it takes every table.
	Selection() (tables []string, all bool)
}

// Takes reports whether a sink takes the rows of a table.
func Takes(s Sink, table string) bool {
	selective, ok := s.(Selective)
	if !ok || table == Alerts {
		return true
	}
	tables, all := selective.Selection()
	return all || slices.ContainsFunc(tables, func(name string) bool { return strings.EqualFold(name, table) })
}
