package timeuse

// Report says what a time range did to a query. It is the field range of /v1/query.
type Report struct {
	// Covers is one of the constants below, or "" if the query reads no table.
	Covers string `json:"covers,omitempty"`
	// Tables has an entry for each table that the query reads.
	Tables []TableReport `json:"tables,omitempty"`
	// Axis is the column of a chart's x axis if the range was applied to it, because it could not be applied to any
	// table.
	Axis string `json:"axis,omitempty"`
	// Caveat repeats the notices that are meant for the author of the query.
	Caveat string `json:"caveat,omitempty"`
}

// TableReport says which rows of one table a query saw.
type TableReport struct {
	Name   string `json:"name"`
	Covers string `json:"covers"`
	Column string `json:"column,omitempty"` // the column by which the range filtered the table
	End    string `json:"end,omitempty"`    // the end column, if the episodes that overlap the range were selected
}

// The values of Covers, in order of precedence. A query has the first value that any of its tables has.
const (
	CoversRange  = "range"  // the time range
	CoversQuery  = "query"  // a period that the query itself selects
	CoversAll    = "all"    // all time
	CoversLatest = "latest" // the present state
	CoversStatic = "static" // rows without a time
)
