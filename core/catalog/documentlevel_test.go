package catalog

import (
	"testing"

	"signalbox/engine/ddl"
)

func TestAgentSettingsNeedUpgradedNodes(t *testing.T) {
	for keys, needed := range map[string]int{
		`linger: 2s`:         6,
		`left_out: [uptime]`: 7,
		`mappings: [{topic: "{id}", columns: [{name: id, from: "{id}", empty: keep}]}]`:                          7,
		`reduce: {sql: "CREATE STREAMING TABLE t AS SELECT fold(0, n -> n) OVER (ORDER BY time) FROM STREAM s"}`: 10,
	} {
		docs := []ddl.Document{{Kind: ddl.KindAgentConfig, Name: "all", Text: "name: all\nmatch: [bus1]\n" + keys}}
		for level := 6; level <= 10; level++ {
			c := Catalog{Level: func() int { return level }}
			if err := c.checkDocumentLevel(docs); (err != nil) != (level < needed) {
				t.Errorf("%s at level %d: %v", keys, level, err)
			}
		}
	}
}

// A leader of an earlier release would send the function to the agents without expanding it.
func TestFunctionsOfAgentsNeedUpgradedNodes(t *testing.T) {
	for script, needed := range map[string]int{
		"CREATE STREAM s (time TIMESTAMP)":                                 8,
		"CREATE STREAM s (time TIMESTAMP); CREATE FUNCTION one() RETURN 1": 9,
	} {
		docs := []ddl.Document{{Kind: ddl.KindAgentConfig, Name: "all", Text: "name: all\nmatch: [bus1]\nreduce: {sql: '" + script + "'}"}}
		for level := 8; level <= 9; level++ {
			c := Catalog{Level: func() int { return level }}
			if err := c.checkDocumentLevel(docs); (err != nil) != (level < needed) {
				t.Errorf("%s at level %d: %v", script, level, err)
			}
		}
	}
}

func TestPanelLayoutNeedsUpgradedNodes(t *testing.T) {
	for keys, needed := range map[string]int{
		`figures: [{title: A, query: SELECT 1, range: today}]`:     7,
		`figures: [{title: A, query: SELECT 1, range: page}]`:      8,
		`charts: [{title: A, query: SELECT 1, extend_last: true}]`: 8,
		`charts: [{title: A, text: B, width: 3}]`:                  8,
		`tables: [{table: t, decimals: 0}]`:                        8,
		`columns: {a: {si_prefix: true}}`:                          8,
	} {
		docs := []ddl.Document{{Kind: ddl.KindPage, Name: "main", Text: "title: T\n" + keys}}
		for level := 7; level <= 8; level++ {
			c := Catalog{Level: func() int { return level }}
			if err := c.checkDocumentLevel(docs); (err != nil) != (level < needed) {
				t.Errorf("%s at level %d: %v", keys, level, err)
			}
		}
	}
}
