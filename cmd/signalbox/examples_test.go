package main

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"

	"signalbox/cmd/config"
	"signalbox/cmd/corecmd"
	"signalbox/core"
	"signalbox/core/catalog"
	"signalbox/core/web/page"
	"signalbox/edge"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/simulator/load"
)

// The examples under deploy/ are what people copy: they must load, and fit each other and the simulator.
func TestBusExampleLoads(t *testing.T) {
	var e edge.Config
	if err := config.Load(&e, config.Source{File: filepath.Join("..", "..", "deploy", "bus", "edge.yaml")}); err != nil {
		t.Fatal(err)
	}
	if err := e.Validate(); err != nil {
		t.Error(err)
	}
	var c corecmd.Config
	if err := config.Load(&c, config.Source{File: filepath.Join("..", "..", "deploy", "bus", "core.yaml")}); err != nil {
		t.Fatal(err)
	}
	if err := c.Core.Validate(); err != nil {
		t.Error(err)
	}
	if len(c.Core.Peers) != 3 {
		t.Errorf("%d peers, want 3", len(c.Core.Peers))
	}
	for i, p := range c.Core.Peers {
		if _, addr, _ := strings.Cut(p, "="); i >= len(e.Core) || e.Core[i] != addr {
			t.Errorf("peer %s is not node %d of the agent's list %v", p, i, e.Core)
		}
	}
	var p load.PublisherConfig
	if err := config.Load(&p, config.Source{}); err != nil {
		t.Fatal(err)
	}
	if len(e.Mappings) != 1 || strings.Replace(p.Topic, "%s", "{bus}", 1) != e.Mappings[0].Topic {
		t.Errorf("the simulator publishes to %s, the agent reads %+v", p.Topic, e.Mappings)
	}
	if p.Broker != e.MQTT.Brokers[0] || p.Broker != c.MQTT.Brokers[0] {
		t.Errorf("brokers differ: simulator %s, agent %v, core %v", p.Broker, e.MQTT.Brokers, c.MQTT.Brokers)
	}
	if strings.HasPrefix(e.Mappings[0].Topic, c.MQTT.Prefix+"/") {
		t.Errorf("the agent reads %s, where the core publishes alerts", e.Mappings[0].Topic)
	}
}

// What docs/alerts.md says of a limit for each device works as it is there, beside the example of the freezers.
func TestALimitForEachDevice(t *testing.T) {
	doc, err := os.ReadFile("../../docs/alerts.md")
	if err != nil {
		t.Fatal(err)
	}
	_, part, _ := strings.Cut(string(doc), "\n## A limit for each device\n")
	blocks := regexp.MustCompile("(?s)```[\\w ]*\n(.*?)```").FindAllStringSubmatch(part, 3)
	if len(blocks) != 3 {
		t.Fatal("docs/alerts.md has no table, declaration and rule for limits")
	}
	streams, err := os.ReadFile("../../deploy/freezers/pipeline.sql")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for name, text := range map[string]string{
		"pipeline.sql": string(streams), "limits.csv": blocks[0][1], "limits.sql": blocks[1][1], "rules.yaml": blocks[2][1],
		"tests.yaml": `tests:
  - interval: 1m
    input_series:
      - {series: 'freezers:celsius{freezer="F01"}', values: '-14x12'}
      - {series: 'freezers:celsius{freezer="F02"}', values: '7x12'}
    alert_rule_test:
      - {eval_time: 11m, alertname: AboveItsLimit, exp_alerts: [{exp_labels: {freezer: F01}}]}
`} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if out, failure := command(t, "test", dir); failure != "" {
		t.Errorf("got %s%s", out, failure)
	}
}

// TestExamplePages: every query of a template has an answer, and every table and column that it names is there.
func TestExamplePages(t *testing.T) {
	pages, err := filepath.Glob(filepath.Join("..", "..", "deploy", "*", "page.yaml"))
	if err != nil || len(pages) < 2 {
		t.Fatalf("%d templates (%v)", len(pages), err)
	}
	for _, path := range pages {
		e := engine.New(core.EngineOptions())
		var files []catalog.File
		for _, pattern := range []string{"*.sql", "page.yaml"} {
			found, _ := filepath.Glob(filepath.Join(filepath.Dir(path), pattern)) // the pattern is right
			for _, f := range found {
				files = append(files, catalog.Disk(f, f))
			}
		}
		c, _, err := catalog.Read(files)
		if err != nil {
			t.Fatal(err)
		}
		p, err := e.Plan(c)
		if err == nil {
			err = p.Commit()
		}
		if err != nil {
			t.Fatal(err)
		}
		var shown page.Template
		if err := yaml.Unmarshal([]byte(e.Documents(ddl.KindPage)[0].Text), &shown); err != nil {
			t.Fatal(err)
		}
		ask := func(query string) {
			if _, err := e.Query(query); err != nil {
				t.Errorf("%s: %s: %v", path, query, err)
			}
		}
		for _, f := range shown.Figures {
			ask(f.Query)
		}
		for _, c := range shown.Charts {
			ask(c.Query)
		}
		for _, c := range shown.Tables {
			ask("SELECT " + cmp.Or(strings.Join(c.Columns, ", "), "*") + " FROM " + c.Table)
		}
	}
}
