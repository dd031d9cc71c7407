// Package matrix tests every table of the cookbook and the examples against every operation that changes the past.
//
// A cell passes if the table ends with the rows of an undisturbed run, in the core and in a database, or if the product
// warns about that table and testdata/exceptions.yaml expects it. To run a part:
//
//	go test ./core/recompute/matrix -run Matrix/windows/import -tables totals
//
// TestForeignRows repeats the operations with cassandra_table and write_from. Its observer fails if a row of an earlier
// period is written or deleted, or if one of ours is missing. It runs a few tables, or those that -tables selects.
//
// TestTopicsEndInTheCurrentState repeats them with devices and displays that follow topics on a real broker.
//
// TestEndpointsGetLiveRowsAndTheRestOnRequest repeats them with an HTTP service, which fails if a job sends it a row.
package matrix
