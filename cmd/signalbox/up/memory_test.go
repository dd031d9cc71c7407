package up

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/deploy/dev/bubble"
	"signalbox/edge"
	"signalbox/edge/decode"
)

// start runs an agent that hears some powers, and returns what it says of scales. file is the stamp of its edge.yaml.
func start(cfg *edge.Config, file, powers string) string {
	o := newListener(cfg, nil)
	m := recall(cfg, editionOf(file, fmt.Append(nil, cfg.Mappings, cfg.Ignore), cfg.Mappings), o.watch, time.Time{})
	for power := range strings.FieldsSeq(powers) {
		o.send("plug/P1", `{"power":`+power+`}`)
	}
	o.compare(cfg, "signalbox", "f")
	m.note(nil, time.Time{}.Add(2*firstKeep)) // and then the power fails
	return o.rescaled() + o.changed()
}

func TestAChangeDuringAPauseIsNamed(t *testing.T) {
	cfg := plugs(func(c *edge.Config) { c.DataDir = t.TempDir() })
	if err := os.WriteFile(filepath.Join(cfg.DataDir, memoryFile), []byte(`{"Watch":{"Series":{"a`), 0o600); err != nil {
		t.Fatal(err)
	}
	for i, step := range []struct {
		file, powers, want string
		divide             float64
	}{
		{"first", "410 412 409", "", 0},
		{"edited", "0.42 0.41 0.43", "jumped from 409 to 0.42", 0},
		{"edited", "", "jumped from 409 to 0.42", 0}, // a start ends nothing
		{"saved", "0.42 0.41 0.43", "", 0},
		{"divided", "0.42 0.41 0.43", "", 0.001},
		{"divided", "-9.999 -9.999",
			"jumped from 430 to -9999. If -9999 is an error code, it distorts averages and alerts. To ignore it, " +
				"set no_value: [-9.999] on the column", 0.001},
		{"saved again", "-9.999 -9.999", "", 0.001},
	} {
		cfg.Mappings[0].Columns[1].Divide = step.divide
		if got := start(cfg, step.file, step.powers); !strings.Contains(got, step.want) || (got == "") != (step.want == "") {
			t.Errorf("start %d: %q, want %q", i+1, got, step.want)
		}
	}
}

func TestANoticeOutlastsAnEditOfSomethingElse(t *testing.T) {
	own := func(plug string) decode.Mapping {
		return decode.Mapping{Topic: "plug/" + plug, Format: "json", Stream: "plug", Columns: []decode.Column{{Name: "device", Value: plug}, {Name: "power", From: "$.power", Type: "DOUBLE", Divide: 0.001}}}
	}
	for name, c := range map[string]struct {
		edit  func(*edge.Config)
		stays bool
	}{
		"a device gets a name": {func(c *edge.Config) { c.Mappings[0].Columns[0].Names = map[string]string{"P2": "kettle"} }, true},
		"a topic is ignored":   {func(c *edge.Config) { c.Ignore = append(c.Ignore, "garage/#") }, true},
		"a mapping is added": {func(c *edge.Config) {
			m := c.Mappings[0]
			m.Topic = "lamp/{device}"
			c.Mappings = append(c.Mappings, m)
		}, true},
		"another plug gets a mapping": {func(c *edge.Config) { c.Mappings = slices.Insert(c.Mappings, 0, own("P2")) }, true},
		"this one does":               {func(c *edge.Config) { c.Mappings = slices.Insert(c.Mappings, 0, own("P1")) }, false},
		"a new member gets a stream":  {func(c *edge.Config) { m := own("P1"); m.Stream += "_more"; c.Mappings = append(c.Mappings, m) }, true},
		"the mapping is mended":       {func(c *edge.Config) { c.Mappings[0].Columns[1].Divide = 0.001 }, false},
		"another stream is mended":    {func(c *edge.Config) { c.Mappings[len(c.Mappings)-1].Columns[1].Divide = 10 }, true},
		"another column is mended":    {func(c *edge.Config) { c.Mappings[0].Columns[0].Required = true }, true},
		"the time is mended":          {func(c *edge.Config) { c.Mappings[0].Time.From = "$.ts" }, true},
		"a column is added": {func(c *edge.Config) {
			m := &c.Mappings[0]
			m.Columns = append(m.Columns, decode.Column{Name: "on", From: "$.on"})
		}, true},
		"its column gets a second path": {func(c *edge.Config) { c.Mappings[0].Columns[1].From = "first($.power, $.w)" }, true},
		"its column gets a no_value":    {func(c *edge.Config) { c.Mappings[0].Columns[1].NoValue = []string{"-1"} }, true},
		"its point parts thousands":     {func(c *edge.Config) { c.Mappings[0].Columns[1].Decimal = "," }, false},
		"another format gets a fallback": {func(c *edge.Config) {
			m := c.Mappings[0]
			m.Format, m.Fallback = "pairs", true
			c.Mappings = append(c.Mappings, m)
		}, true},
		"other rows are taken": {func(c *edge.Config) { c.Mappings[0].Where = "@.on" }, false},
		"nothing is changed":   {func(*edge.Config) {}, false},
	} {
		cfg := plugs(func(c *edge.Config) { c.DataDir = t.TempDir() })
		oven := own("oven")
		oven.Topic, oven.Stream = "oven/O1", "oven"
		cfg.Mappings = append(cfg.Mappings, oven)
		if start(cfg, "first", "410 412 409 0.42 0.41 0.43") == "" {
			t.Fatal("no notice")
		}
		if c.edit(cfg); (start(cfg, "saved", "") != "") != c.stays {
			t.Errorf("%s: the notice stays: %v", name, !c.stays)
		}
	}
}

// Version 2 of the file does not say how a column reads its value apart from its path.
func TestNoticesOutliveAnUpgrade(t *testing.T) {
	for edited, stays := range map[string]bool{"": true, "-9999": false} {
		cfg := plugs(func(c *edge.Config) { c.DataDir = t.TempDir() })
		start(cfg, "first", "410 412 -9999")
		path := filepath.Join(cfg.DataDir, memoryFile)
		text, err := os.ReadFile(path)
		old := regexp.MustCompile(`"[^"]*`+withoutPathSuffix+`":\[[^\]]*\],?`).ReplaceAllString(string(text), "")
		old = strings.ReplaceAll(old, "],}", "]}")
		if err = errors.Join(err, os.WriteFile(path, []byte(old), 0o600)); err != nil || old == string(text) {
			t.Fatal(err, old)
		}
		if edited != "" {
			cfg.Mappings[0].Columns[1].NoValue = []string{edited}
		}
		if got := start(cfg, "first"+edited, ""); strings.Contains(got, "If -9999 is an error code") != stays {
			t.Errorf("no_value %q: %q", edited, got)
		}
	}
}

func TestASecondPathEndsNoNoticeOfItsColumn(t *testing.T) {
	cfg := plugs(func(c *edge.Config) { c.DataDir = t.TempDir() })
	power := &cfg.Mappings[0].Columns[1]
	start(cfg, "first", "410 412 -9999")
	power.From = "first($.power, $.w)"
	if !strings.Contains(start(cfg, "second path", "-9999"), "If -9999 is an error code") {
		t.Error("the notice has ended")
	}
	if power.NoValue = []string{"-9999"}; start(cfg, "mended", "") != "" {
		t.Error("the notice stays")
	}
}

// A door that stays shut after a second start is no sign of a wrong topic.
func TestKnownTopicsMayPause(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cfg := plugs(func(c *edge.Config) { c.DataDir = t.TempDir() })
		said := func(after time.Duration, heard ...string) string {
			w := watcher{run: &run{}, cfg: cfg, begun: time.Now().Add(-after), memory: recall(cfg, edition{}, newListener(cfg, nil).watch, time.Now())}
			defer w.memory.write()
			defer w.memory.note(heard, time.Now())
			s := &edge.Status{Broker: true, Faults: []decode.Fault{{Column: cfg.Mappings[0].Topic, Reason: decode.Silent}}}
			return w.broker(s) + w.silent(s)
		}
		if got := said(time.Hour, "plug/{device}"); !strings.Contains(got, "arrived on plug/{device}") ||
			!strings.Contains(got, "arrived on topic plug/{device}") {
			t.Errorf("at the first start: %q", got)
		}
		if got := said(time.Hour); got != "" {
			t.Errorf("at the second start: %q", got)
		}
		if said(knownQuiet) == "" {
			t.Error("days without a message are not named")
		}
		if cfg.Mappings[0].Topic = "plugs/{device}"; said(time.Hour, "plugs/{device}") == "" {
			t.Error("another topic is not named")
		}
		if cfg.MQTT.Brokers = []string{"tcp://127.0.0.1:2"}; said(time.Hour) == "" {
			t.Error("another broker is not named")
		}
	})
}

func TestTheFirstFormatKeepsItsNotices(t *testing.T) {
	cfg := plugs(func(c *edge.Config) { c.DataDir = t.TempDir() })
	old := `{"File":"first","Whole":"01","Mappings":["02"],"Watch":{"Found":{"Scales":{"plug.power of plug/P1":"jumped from 409 to 0.42"}}}}`
	if err := os.WriteFile(filepath.Join(cfg.DataDir, memoryFile), []byte(old), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := start(cfg, "first", ""); !strings.Contains(got, "jumped from 409") {
		t.Errorf("%q", got)
	}
}

func TestANoticeEndsUnderAnotherName(t *testing.T) {
	cfg := plugs(func(c *edge.Config) { c.DataDir = t.TempDir() })
	t.Chdir(t.TempDir())
	if err := os.WriteFile("pipeline.sql", []byte("CREATE STREAM plug (time TIMESTAMP, device STRING) OPTIONS (key 'device');"), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg.Mappings[0].Columns[0].Names = map[string]string{"P1": "kettle", "P2": "lamp"}
	if start(cfg, "first", "410 412 409 0.42 0.41 0.43") == "" {
		t.Fatal("no notice")
	}
	cfg.Mappings[0].Columns[0].Names = map[string]string{"P1": "lamp", "P2": "kettle"}
	if got := start(cfg, "swapped", "410 412 409"); got != "" {
		t.Error(got)
	}
}
