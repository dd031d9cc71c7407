package catalog_test

import (
	"bytes"
	"compress/zlib"
	"fmt"
	"io"
	"strings"
	"testing"

	"signalbox/core/catalog"
	"signalbox/core/fsm/fleet"
	"signalbox/edge/wire"
	"signalbox/engine"
)

func declareConfigs(level int, list string) (*fleet.Desired, error) {
	e := engine.New(engine.Options{Level: level})
	p, err := catalog.Plan(e, []catalog.File{
		catalog.Text("p.sql", "CREATE STREAM s (time TIMESTAMP, n BIGINT)"), catalog.Text("f.yaml", "agent_configs: "+list)})
	if err == nil {
		err = p.Commit()
	}
	return fleet.Capture(e), err
}

func TestAgentConfigMistakes(t *testing.T) {
	const mapping = "match: [b], mappings: [{topic: t, "
	for keys, want := range map[string]string{
		"linger: 1s":                      "name the agents",
		"match: ['b[']":                   "is not a pattern",
		"match: [b], lingr: 1s":           `f.yaml:1:39: unknown key "lingr"; did you mean "linger"`,
		"match: [b], linger: 2h":          "0 to 1h",
		"match: [b], mappings: []":        "no mappings",
		"match: [b], data_dir: x":         "the core cannot set paths",
		"match: [b]}, {name: c, match: b": `a matches "b" too`,
		mapping + "schema: x.proto}]":     "schema is a path",
		mapping + "format: json, stream: z, columns: [{name: n, from: $.n}]}]": "z is not declared",
		mapping + "format: json, stream: s, columns: [{name: m, from: $.n}]}]": "has no column m",
	} {
		if _, err := declareConfigs(3, "[{name: a, "+keys+"}]"); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v", keys, err)
		}
	}
	if _, err := declareConfigs(2, "[{name: a, match: [b]}]"); !strings.Contains(fmt.Sprint(err), "feature level 3") {
		t.Errorf("during an upgrade: %v", err)
	}
}

func TestTheMostSpecificConfigSetsEachKey(t *testing.T) {
	desired, err := declareConfigs(3, `[{name: all, match: ["bus*"], linger: 1s, park_on_stop: true},
  {name: few, match: ["bus[1-5]"], linger: 2s}, {name: digit, match: ["bus?"], linger: 3s},
  {name: one, match: [bus1], park_on_stop: false}]`)
	if err != nil {
		t.Fatal(err)
	}
	for agent, want := range map[string]string{
		"bus/77": "all linger: 1s park_on_stop: true",
		"bus7":   "digit linger: 3s park_on_stop: true",
		"bus2":   "few linger: 2s park_on_stop: true",
		"bus1":   "one linger: 2s park_on_stop: false",
		"tram":   "",
	} {
		b := desired.For(agent)[wire.PartConfig]
		got, _, _ := strings.Cut(b.Version, "@")
		if r, err := zlib.NewReader(bytes.NewReader(b.Body)); err == nil {
			text, _ := io.ReadAll(r)
			got += " " + strings.Join(strings.Fields(string(text)), " ")
		}
		if got != want {
			t.Errorf("%s: %q, want %q", agent, got, want)
		}
	}
}

// Agents of 0.4.0 refuse a configuration with a key that they do not know.
func TestRepeatedIsHiddenFromOlderAgents(t *testing.T) {
	desired, err := declareConfigs(engine.Level, `[{name: one, match: [bus1], linger: 2s}, {name: all, match: ["bus*"],
  mappings: [{topic: a}, {topic: b, time: {repeated: received}}, {topic: c, time: {clock: keep, repeated: keep}}]}]`)
	if err != nil {
		t.Fatal(err)
	}
	for _, agent := range []string{"bus1", "bus2"} { // two versions that share their mappings
		r, err := zlib.NewReader(bytes.NewReader(desired.For(agent)[wire.PartConfig].Body))
		if err != nil {
			t.Fatal(err)
		}
		text, _ := io.ReadAll(r)
		yaml, _, _ := strings.Cut(string(text), "\n#")
		extensions, err := wire.ExtensionsOf(string(text))
		hidden := !strings.Contains(yaml, "repeated") && strings.Contains(yaml, "clock: keep")
		if !hidden || err != nil || fmt.Sprint(extensions.Repeated) != "map[1:received 2:keep]" {
			t.Errorf("%s: %v, %v from\n%s", agent, extensions, err, text)
		}
	}
}

func TestEmptyIsHiddenFromOlderAgents(t *testing.T) {
	desired, err := declareConfigs(engine.Level, `[{name: all, match: ["bus*"],
  mappings: [{topic: a}, {topic: "b/{id}", columns: [{name: id, from: "{id}", empty: reject}]}]}]`)
	if err != nil {
		t.Fatal(err)
	}
	r, err := zlib.NewReader(bytes.NewReader(desired.For("bus1")[wire.PartConfig].Body))
	if err != nil {
		t.Fatal(err)
	}
	text, _ := io.ReadAll(r)
	extensions, err := wire.ExtensionsOf(string(text))
	if err != nil || strings.Contains(string(text), "empty:") || extensions.Empty["1.0"] != "reject" {
		t.Errorf("%v, %v from\n%s", extensions, err, text)
	}
}
