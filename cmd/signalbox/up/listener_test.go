package up

import (
	"strings"
	"testing"
	"time"

	"signalbox/edge"
	"signalbox/edge/decode"
	"signalbox/edge/source/mqtt"
)

func plugs(change func(*edge.Config)) *edge.Config {
	cfg := &edge.Config{Watch: []string{"#"}, LeftOut: []string{}, Mappings: []decode.Mapping{{Topic: "plug/{device}", Format: "json", Stream: "plug",
		Time: decode.Time{From: "received"}, Columns: []decode.Column{{Name: "device", From: "{device}"},
			{Name: "power", From: "$.power", Type: "DOUBLE", Unit: "W"}, {Name: "open", From: "$.open", Type: "BOOLEAN"},
			{Name: "volts", From: "$.mv", Type: "DOUBLE", Divide: 1000}}}}}
	cfg.MQTT.Brokers = []string{"tcp://127.0.0.1:1"}
	change(cfg)
	return cfg
}

func (o *listener) send(topic, payload string) {
	o.hear(mqtt.Heard{Topic: topic, Payload: []byte(payload), At: time.Unix(1_700_000_000, 0)})
}

// A save of edge.yaml ends the notices that it solves, and no others.
func TestNoticesOutliveASave(t *testing.T) {
	same := func(*edge.Config) {}
	for name, c := range map[string]struct {
		change        func(*edge.Config)
		topic, values bool
	}{
		"nothing":  {same, true, true},
		"ignore":   {func(c *edge.Config) { c.Ignore = []string{"air/#"} }, false, true},
		"watch":    {func(c *edge.Config) { c.Watch = []string{"plug/#"} }, false, true},
		"no watch": {func(c *edge.Config) { c.Watch = nil }, false, false},
		"broker":   {func(c *edge.Config) { c.MQTT.Brokers[0] += "0" }, false, false},
		"left out": {func(c *edge.Config) { c.LeftOut = []string{"rssi"} }, true, false},
		"column":   {func(c *edge.Config) { c.Mappings[0].Columns[2].From = "$.rssi" }, true, false},
	} {
		o := newListener(plugs(same), nil)
		o.send("air/Q1", `{"co2": 600}`)
		o.send("plug/P1", `{"power": "5 W", "rssi": -70}`)
		o.compare(plugs(same), "signalbox", "f")
		for save := range 2 {
			cfg := plugs(c.change)
			o = newListener(cfg, o)
			if topics, values := o.notice("signalbox", "f"), o.compare(cfg, "signalbox", "f"); strings.Contains(topics, "air/Q1") != c.topic || strings.Contains(values, "rssi") != c.values {
				t.Errorf("%s, save %d: %q, %q", name, save, topics, values)
			}
		}
	}
}

func TestOnlyValuesThatNoColumnReadsAreNamed(t *testing.T) {
	cfg := plugs(func(*edge.Config) {})
	o := newListener(cfg, nil)
	o.send("plug/P1", `{"power": "1.2 kW"}`)
	o.send("plug/P2", `{"power": "5 W", "open": "ajar", "mv": 3100, "rssi": -70}`)
	o.send("plug/P3", `{"power": `)
	o.send("plug/P4", `{"other": 7}`)
	if got := o.compare(cfg, "signalbox", "f"); !strings.HasSuffix(got, "left_out: [rssi] to edge.yaml") {
		t.Error(got)
	}
}

func TestAnotherScaleIsNamedUntilASave(t *testing.T) {
	cfg := plugs(func(c *edge.Config) { c.LeftOut = nil })
	o := newListener(cfg, nil)
	for i, power := range []string{"410", "412", "409", "0.42", "0.41", "0.43"} {
		o.send("plug/P1", `{"power": `+power+`}`)
		o.send("homeassistant/sensor/P1/config", `{"name":"Power","stat_t":"plug/P1","unit_of_meas":"`+[]string{"W", "kW"}[i/3]+`"}`)
		o.next = time.Time{}
		o.compare(cfg, "signalbox", "f")
	}
	if got := o.rescaled(); !strings.Contains(got, "`plug.power` of device `plug/P1` jumped from 409 to 0.42; "+
		"field `Power` of device `plug/P1` now declares the unit kW instead of W") {
		t.Error(got)
	}
	if got := newListener(cfg, o).rescaled(); got != "" {
		t.Error(got)
	}
}

// Two devices send in one burst: the first is not lost behind the second.
func TestASecondDeviceInOneRowIsNamed(t *testing.T) {
	cfg := plugs(func(c *edge.Config) {
		c.Mappings[0].Columns = append(c.Mappings[0].Columns, decode.Column{Name: "spot", From: "$.spot"})
	})
	o := newListener(cfg, nil)
	for round := range 6 {
		for _, payload := range []string{`{"spot":"hall","power":"5 W"}`, `{"spot":"shed","power":"90 W"}`}[:1+round/3] {
			o.hear(mqtt.Heard{Topic: "plug/P1", Payload: []byte(payload), At: time.Unix(1_700_000_000+10*int64(round), 0)})
		}
		o.next = time.Time{}
		o.compare(cfg, "signalbox", "f")
	}
	if got := o.shared(); !strings.Contains(got, "`power` is 5 when `spot` = `hall`, but 90 when `spot` = `shed`") {
		t.Errorf("%q", got)
	}
}

func TestKnownRetainedMessagesAreNoQuietBroker(t *testing.T) {
	w := watcher{run: &run{}, cfg: plugs(func(*edge.Config) {}), memory: &memory{}}
	if w.broker(&edge.Status{Broker: true}) == "" {
		t.Error("a quiet broker is not named")
	}
	if got := w.broker(&edge.Status{Broker: true, Queue: edge.Queue{Retained: 1}}); got != "" {
		t.Error(got)
	}
}

// A number for no value that comes later is named, until edge.yaml is saved.
func TestANumberForNoValueIsNamed(t *testing.T) {
	cfg := plugs(func(*edge.Config) {})
	o := newListener(cfg, nil)
	for _, power := range []string{"41", "42", "41", "-9999"} {
		o.send("plug/P1", `{"power":`+power+`}`)
	}
	o.compare(cfg, "signalbox", "shop")
	if got := o.changed(); !strings.Contains(got,
		"`plug.power` of device `plug/P1` jumped from 41 to -9999. If -9999 is an error code") ||
		!strings.Contains(got, "open edge.yaml and save it unchanged") {
		t.Error(got)
	}
	if got := newListener(cfg, o).changed(); got != "" {
		t.Errorf("after a save: %s", got)
	}
}

// A name that nobody wants is not named, with whatever unit it comes.
func TestNamesThatAreLeftOut(t *testing.T) {
	list := []decode.NewName{{Columns: "tag/unit", Name: "Flow/l/min", Topic: "plant/p1"}, {Columns: "tag/unit", Name: "Flow2/l/min", Topic: "plant/p1"}}
	if got := newNames(list, []string{"Flow"}, "signalbox", "f"); !strings.HasSuffix(got, `["Flow2/l/min"] to edge.yaml`) {
		t.Error(got)
	}
}

func TestCommandsAndLastWillsAreNoNewTopics(t *testing.T) {
	for line, named := range map[string]bool{
		"homeassistant/status online": false, "heat/hall/temp/set 23": false, "pump/p1/LWT Connection lost": false,
		`pump/p1/status {"status":"offline","ts":1700000000}`: false, `pump/p1/state {"online":true,"ip":"10.0.0.7"}`: false,
		"net/printer offline": true, "door/back/state closed": true, `pump/p1/status {"status":"online","bar":3.2}`: true,
		`pump/p1/status {"status":"online","bar":"3,2 bar"}`: true, `pump/p1/status {"status":"online","alarm":"dry run"}`: true, `door/back/state {"online":true,"door":"open"}`: true,
	} {
		o := newListener(plugs(func(*edge.Config) {}), nil)
		topic, payload, _ := strings.Cut(line, " ")
		if o.send(topic, payload); strings.Contains(o.notice("signalbox", "f"), topic) != named {
			t.Errorf("%s: %q", line, o.notice("signalbox", "f"))
		}
	}
}
