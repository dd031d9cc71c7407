package sinks

// Rekeyer is a sink that stores all definitions of a table together, under keys whose form depends on the definition.
// It needs the other definitions to find a row that was written before an edit.
type Rekeyer interface {
	// SetDefinitions is called before the first Write. of returns every definition that a table has had, oldest first.
	SetDefinitions(of func(table string) []Table)
}
