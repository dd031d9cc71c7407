// Package resendbench measures resending from results.db to a real database. It has only a benchmark.
package resendbench
