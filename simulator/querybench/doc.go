// Package querybench compares queries on history and on compressed results with DuckDB. It has only benchmarks.
package querybench
