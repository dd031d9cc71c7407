package catalog

import (
	"bytes"
	"compress/zlib"
	"fmt"
	"io"
	"strings"
	"testing"

	"signalbox/core/fsm/fleet"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/ddl"
)

func TestFunctionsInPagesAndAgentConfigs(t *testing.T) {
	const files = `page: {title: T, figures: [{title: A, query: "SELECT shown(max(kmh)) FROM fast WHERE time > :from"}]}
agent_configs:
  - name: buses
    match: ["bus-*"]
    reduce:
      sql: |
        CREATE STREAM can (time TIMESTAMP, speed DOUBLE);
        CREATE FUNCTION is_fast(v DOUBLE) RETURN to_kmh(v) > 80;
        CREATE STREAMING TABLE fast AS SELECT time, speed AS kmh FROM STREAM can WHERE is_fast(speed);
`
	e := engine.New(engine.DefaultOptions())
	change := func(files ...File) (*engine.Plan, error) {
		p, err := Plan(e, files)
		if err != nil {
			return nil, err
		}
		return p, p.Commit()
	}
	sent := func() string {
		r, err := zlib.NewReader(bytes.NewReader(fleet.Capture(e).For("bus-1")[wire.PartConfig].Body))
		if err != nil {
			t.Fatal(err)
		}
		text, _ := io.ReadAll(r)
		return string(text)
	}

	stream := Text("s.sql", "CREATE STREAM fast (time TIMESTAMP, kmh DOUBLE); CREATE FUNCTION shown(v DOUBLE) RETURN round(v)")
	if _, err := change(stream, Text("a.yaml", files)); !strings.Contains(fmt.Sprint(err), "to_kmh") {
		t.Fatalf("without the function: %v", err)
	}
	if _, err := change(stream, Text("a.yaml", files), Text("f.sql", "CREATE FUNCTION to_kmh(v DOUBLE) RETURN v * 3.6")); err != nil {
		t.Fatal(err)
	}
	if text := sent(); !strings.Contains(text, "3.6") || strings.Contains(text, "FUNCTION") || strings.Contains(text, "to_kmh") {
		t.Errorf("agents get %s", text)
	}

	p, err := change(Text("f.sql", "CREATE FUNCTION to_kmh(v DOUBLE) RETURN v * 1.852; CREATE FUNCTION shown(v DOUBLE) RETURN v"))
	if err != nil {
		t.Fatal(err)
	}
	page, config := *p.Step(ddl.KindPage, "main"), *p.Step(ddl.KindAgentConfig, "buses")
	if page.Effect != ddl.Changed || page.Warning != "" || config.Effect != ddl.Changed || !strings.Contains(sent(), "1.852") {
		t.Errorf("steps %+v, and agents get %s", p.Steps, sent())
	}

	for name, want := range map[string]string{"shown": "the page main calls", "to_kmh": "agent config buses"} {
		if _, err := change(Text("d.sql", "DROP FUNCTION "+name)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("dropping %s: %v", name, err)
		}
	}
}

func TestEditingAFunctionReachesAgentsAfterARestore(t *testing.T) {
	const config = `agent_configs:
  - name: buses
    match: ["bus-*"]
    reduce:
      sql: |
        CREATE STREAM can (time TIMESTAMP, speed DOUBLE);
        CREATE STREAMING TABLE fast AS SELECT time, to_kmh(speed) AS kmh FROM STREAM can;
`
	e := engine.New(engine.DefaultOptions())
	restore := fleet.Restore{}.Begin(nil)
	keepsAfter := func(files ...File) bool {
		was := fleet.Capture(e)
		p, err := Plan(e, files)
		if err == nil {
			err = p.Commit()
		}
		if err != nil {
			t.Fatal(err)
		}

		is := fleet.Capture(e)
		is.Restore = restore.Changed(was, is)
		return is.Keeps("bus-1", wire.PartConfig, "newer")
	}

	keepsAfter(Text("a.yaml", config),
		Text("s.sql", "CREATE STREAM fast (time TIMESTAMP, kmh DOUBLE); CREATE FUNCTION to_kmh(v DOUBLE) RETURN v * 3.6"))
	if !keepsAfter(Text("f.sql", "CREATE FUNCTION other(v DOUBLE) RETURN v")) {
		t.Error("a function that the config does not call rolls the agent back")
	}
	if keepsAfter(Text("f.sql", "CREATE FUNCTION to_kmh(v DOUBLE) RETURN v * 1.852")) {
		t.Error("the agent does not get the edited function")
	}
}
