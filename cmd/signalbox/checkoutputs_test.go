package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestCheckOfOutputs(t *testing.T) {
	dir := t.TempDir()
	for name, content := range map[string]string{
		"p.sql": `CREATE STREAM air (time TIMESTAMP, room STRING, co2 DOUBLE);
			CREATE STREAMING TABLE fans OPTIONS (mqtt_topic 'cmnd/{room}', payload 'co2', cassandra_table 'a.b') AS
			SELECT room, co2 FROM STREAM air`,
		"edge.yaml": `mappings: [{topic: "$share/g/cmnd/+"},
  {topic: "$share/g/spBv1.0/#", format: sparkplug, stream: air, columns: [{name: co2, from: $.co2, type: DOUBLE}]}]`,
		"r.yaml": "groups: [{name: g, rules: [{alert: A, from: air, by: [room], expr: co2 > 1}]}]\n" +
			`receivers: [{name: x, url: "mqtt://broker", topic: "a/{rom}"}]`,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	out, failure := command(t, "check", dir)
	for _, want := range []string{"would read the output of table fans", "select the event time",
		"the same primary key in a.b", "r.yaml:2:", "the label rom",
		"$share/g/cmnd/+ spreads load, and is no failover", "$share/g/spBv1.0/# breaks Sparkplug's sequence"} {
		if !strings.Contains(out+failure, want) {
			t.Errorf("%q is not in %s%s", want, out, failure)
		}
	}
}

func TestCheckRefusesPointsThatOverwriteEachOther(t *testing.T) {
	file := filepath.Join(t.TempDir(), "p.sql")
	const script = `CREATE STREAM air (time TIMESTAMP, room STRING, co2 DOUBLE) OPTIONS (key 'room');
		CREATE STREAMING TABLE t OPTIONS (endpoint 'e', endpoint_format 'line_protocol') AS
		SELECT time, upper(room) AS room, co2 FROM STREAM air`
	if err := os.WriteFile(file, []byte(script), 0o600); err != nil {
		t.Fatal(err)
	}

	if out, failure := command(t, "check", file); failure == "" || !strings.Contains(out+failure, "endpoint_tags") {
		t.Errorf("a new table: %s%s", out, failure)
	}
	if out, failure := command(t, "check", "--running", file, file); failure != "" {
		t.Errorf("a running table: %s%s", out, failure)
	}
}
