// Package querybench compares queries on history and on stored results with DuckDB. It has only benchmarks.
package querybench
