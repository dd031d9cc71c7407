// Package sqldoc writes docs/functions.md from the registries
// of functions, with the answer of each example as the engine computes it. It is
// all tests: go test ./engine/expr/sqldoc -update writes the page, without -update the
// page is held to what the engine does, and the examples of docs/sql.md with it.
package sqldoc
