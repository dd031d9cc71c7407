package discover

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/edge/decode"
	"signalbox/edge/recording"
	"signalbox/engine"
	"signalbox/engine/alert"
)

func TestWhatIsMissed(t *testing.T) {
	for _, c := range []struct{ heard, later, want string }{
		{`shop/f1 {"air_temp":-18.#,"core_temp":1.#,"goods_temp":-17.#,"set_temp":-18.5}`, `shop/f1 {"air_temp":-18.5,"core_temp":1.5}`, "ShopGoodsTempGone"},
		{`shop/f1 {"air_temp":-18.#,"core_temp":1.#}`, `shop/f1 {"air_temp":-18.5}`, "ShopCoreTempGone"},
		{`gh/bed1 {"temp":18.#,"moisture":3#}`, `gh/bed1 {"temp":18.5}`, "MoistureGone"},
		{`pumps/m1 {"pressure":4.#,"cpu_temp":4#.5}`, `pumps/m1 {"cpu_temp":45.5}`, "PressureGone"},
		{`silo/m1 {"distance":34.#,"temperature":3.#}`, `silo/m1 {"temperature":3.5}`, "DistanceGone"},
		{`kauppa/r1 {"akku":3.6#,"kosteus":50.#,"lampotila":-18.#}`, `kauppa/r1 {"akku":3.6,"kosteus":50.5}`, "LampotilaGone"},
		{`hof/t1 {"fuellstand":61.#,"temperatur":6.#}`, `hof/t1 {"fuellstand":null,"temperatur":6.5}`, "FuellstandGone"},
		{`gaard/t1 {"niva":184#,"temp":6.#,"batteri":3.6}`, `gaard/t1 {"temp":6.5,"batteri":3.6}`, "NivaGone"},
		{`truck/t1 {"temp":4.#,"fuelrate":12.#,"ignition":true}`, `truck/t1 {"temp":4.5,"ignition":false}`, ""},
		{`oven/o1 {"temp":180.#,"minutes_left":4#}`, `oven/o1 {"temp":20.5}`, ""},
		{`bad/b1 {"ph":7.#,"chloor":1.#,"watertemperatuur":27.#}`, `bad/b1 {"ph":7.5,"watertemperatuur":27.5}`, "ChloorGone"},
		{`bad/b1 {"ph":7.#,"free_chlorine":0.6#,"orp":74#.5,"temperature":27.#}`, `bad/b1 {"ph":7.5,"orp":741,"temperature":27.5}`, "FreeChlorineGone"},
		{`well/w1 {"level":3.#,"age_s":#}`, `well/w1 {"level":3.5,"age_s":3600}`, "LevelGone"},
		{`well/w1 {"level":3.#,"age_ms":1#}`, `well/w1 {"level":3.5,"age_ms":3600}`, ""},
		{`well/w1 {"level":3.#,"age_s":#}`, `well/w1 {"level":3.5}`, ""},
		{`well/w1 {"level":3.#,"age_s":20#}`, `well/w1 {"level":3.5,"age_s":3600}`, ""},
		{`barn/b1 {"temp":23.#,"age":#}`, `barn/b1 {"temp":23.5,"age":3600}`, ""},
		{`cold/c1 {"timestamp":NOW,"last_seen":NOW,"temp":4.#}`, fmt.Sprintf(`cold/c1 {"timestamp":%d,"last_seen":%d,"temp":4.5}`, start.Unix()+7200, start.Unix()+600), "TempGone"},
		{`cold/c1 {"timestamp":NOW,"last_seen":NOW,"temp":4.#}`, fmt.Sprintf(`cold/c1 {"timestamp":%d,"last_seen":%[1]d,"temp":4.5}`, start.Unix()+7200), ""},
		{`evse/c1 {"status":"Charging","temperature":35.#,"voltage":400.#,"current":120.#,"soc":5#}`, `evse/c1 {"status":"Available","temperature":25.5,"voltage":400}`, ""},
		{`milk/p1 72.#;35.#;3.#`, `milk/p1 72.5;;3.5`, "Value2Gone"},
		{`evse/c1 {"status":"Charging","temperature":35.#,"soc":5#}`, `evse/c1 {"status":"Charging","temperature":25.5}`, "SocGone"},
		{`heat/h1 {"temperature":45.#,"pressure":2.#,"power":210#,"cop":3.#}`, `heat/h1 {"temperature":45.5,"pressure":2.5,"power":0,"cop":null}`, ""},
		{`aisle/a1 {"temp":20.#,"motion":{"last_seen":NOW}}`, fmt.Sprintf(`aisle/a1 {"temp":20.5,"motion":{"last_seen":%d}}`, start.Unix()+300), ""},
		{`meteo/m1 {"rssi":-70,"v":[19.#,55]}`, `meteo/m1 {"rssi":-70,"v":[55]}`, "V1Gone"},
		{`room/r1 {"temperature":21.#,"co2":840}`, `room/r1 {"temperature":21.5,"co2":{}}`, "Co2Gone"},
		{`cellar/c1 {"battery":90,"value1":12.#}`, `cellar/c1 {"battery":90}`, "Value1Gone"},
		{`srv/pi1 {"cpu_temp":5#.5,"load":0.#5}`, `srv/pi1 {"load":0.5}`, "CpuTempGone"},
		{`wx/p1 {"temperature":4.#,"wind_speed":3.#,"wind_direction":12#}`, `wx/p1 {"temperature":4.5,"wind_speed":0,"wind_direction":null}`, ""},
		{`shop/f1 {"fc":3,"value":30#}`, `shop/f1 {"fc":3,"value":null}`, "ShopValueGone"},
		{`van/v1 {"lat":52.5#,"lon":13.4#,"speed":3#.5}`, `van/v1 {"lat":0,"lon":0,"speed":0}`, "LatGone"},
		{`van/v1 {"lat":52.5#,"lon":13.4#,"speed":3#.5,"ignition":1}`, `van/v1 {"lat":0,"lon":0,"speed":0,"ignition":0}`, ""},
		{`zigbee2mqtt/a {"temperature":2#.5,"battery":90}` + "\n" + `zigbee2mqtt/b {"co2":61#,"battery":90}`, `zigbee2mqtt/a {"temperature":21.5}` + "\n" + `zigbee2mqtt/b {"battery":90}`, "Co2Gone"},
	} {
		f, have := afterwards(t, rounds(strings.Split(c.heard, "\n")...), strings.Split(c.later, "\n")...), []string{}
		for _, a := range f.Engine.ActiveAlerts() {
			have = append(have, a.Rule)
		}
		if len(have) != min(1, len(c.want)) || !strings.HasSuffix(strings.Join(have, ""), c.want) {
			t.Errorf("%s: %q, want %q\n%s", c.later, have, c.want, f.RulesYAML())
		}
	}
}

// A probe that fails now and then may do so in the first message after a pause of Signalbox.
func TestOneMessageWithoutAValueFiresNothing(t *testing.T) {
	f := afterwards(t, rounds(`shop/f1 {"temp":-18.#,"battery":90}`), `shop/f1 {"temp":-127,"battery":90}`)
	gone := func(state string) int {
		return rowsWhere(t, f, "alerts WHERE rule = 'ShopTempGone' AND state = '"+state+"'")
	}
	if gone("pending") != 1 {
		t.Fatal(f.Engine.ActiveAlerts())
	}
	later := start.Add(2*time.Hour + 4*time.Minute).UnixMicro() // and no value came up to then
	upTo := []engine.Certified{{Stream: "shop", LowWater: later, AgentsExpected: 1, AgentsComplete: 1}}
	if _, err := f.Engine.Apply(&engine.Input{Index: 1000, Time: later, Certified: upTo}); err != nil || gone("firing") != 1 {
		t.Error(f.Engine.ActiveAlerts(), err)
	}
}

// A door or a sensor of leaks has no pace, and may join the thermometers at any time.
func TestWhatJoinsZigbeeThermometersMayStaySilent(t *testing.T) {
	thermometers := rounds(`zigbee2mqtt/cellar {"temperature":11.#,"battery":90}`, `zigbee2mqtt/fridge {"temperature":4.#,"battery":80}`)
	door := recording.Message{Topic: "zigbee2mqtt/porch", Payload: []byte(`{"contact":true,"battery":100,"device_temperature":21}`), At: start}
	for _, heard := range [][]recording.Message{thermometers, append([]recording.Message{door}, thermometers...)} {
		f := afterwards(t, heard, `zigbee2mqtt/sink {"water_leak":false,"battery":100}`, door.Topic+" "+string(door.Payload), `zigbee2mqtt/cellar {"temperature":11.5}`)
		if _, err := f.Engine.Apply(&engine.Input{Index: 1000, Time: start.Add(3 * time.Hour).UnixMicro()}); err != nil {
			t.Fatal(err)
		}
		if rowsWhere(t, f, "alerts WHERE rule = 'Zigbee2mqttSilent'") != 1 {
			t.Errorf("want only the thermometer: %+v", f.Engine.ActiveAlerts())
		}
	}
}

// What the broker has kept of a door, or of settings, does not come again within the hour.
func TestWhatWasOnlyKeptMayStaySilent(t *testing.T) {
	for line, want := range map[string]string{
		`doors/t1 {"open":false,"battery":90}`:         "absent_for: 48h",
		`sens/m1/settings {"interval":10,"limit":8.5}`: "#- {alert: SettingsSilent",
		`water/u1 {"total_m3":1234.5,"leak":false}`:    "        absent_for: 70m",
		`cold/f1/info {"temperature":-18.5}`:           "        absent_for: 70m",
		`cold/f1 {"open":false,"temperature":-18.5}`:   "absent_for: 70m",
	} {
		kept := rounds(line)[:1]
		kept[0].Retained = true
		if rules := found(t, kept, Options{}).RulesYAML(); !strings.Contains(rules, want) {
			t.Errorf("%s: want %q in\n%s", line, want, rules)
		}
	}
}

func TestAParkedBusIsNotSilent(t *testing.T) {
	const one, two = `fleet/bus1 {"speed":3#.5,"ignition":true}`, `fleet/bus2 {"speed":2#.5,"ignition":true}`
	f := afterwards(t, rounds(one, two), `fleet/bus1 {"speed":0,"ignition":false}`, `fleet/bus2 {"speed":30,"ignition":true}`)
	for minute := 1; minute <= 97*60; minute++ {
		if _, err := f.Engine.Apply(&engine.Input{Index: uint64(1000 + minute), Time: start.Add(time.Duration(120+minute) * time.Minute).UnixMicro()}); err != nil {
			t.Fatal(err)
		}
		var have []string
		for _, a := range f.Engine.ActiveAlerts() {
			if a.State != alert.Pending {
				have = append(have, a.Rule+" "+a.Labels[0].Value)
			}
		}
		slices.Sort(have)
		want, look := map[int]string{4: "", 12: "FleetSilent bus2", 60 * 60: "FleetSilent bus2", 97 * 60: "FleetLongSilent bus1, FleetLongSilent bus2, FleetSilent bus2"}[minute]
		if look && strings.Join(have, ", ") != want {
			t.Errorf("after %d minutes: %q, want %s", minute, have, want)
		}
	}
}

func TestUnitsOfBirths(t *testing.T) {
	field := func(tag byte, body string) string { return string([]byte{tag, byte(len(body))}) + body }
	birth := func(pump, unit string) recording.Message {
		properties := field(0x0a, "engUnit") + field(0x12, "\x08\x0c"+field(0x42, unit))
		return recording.Message{Topic: "spBv1.0/works/DBIRTH/plc/" + pump, At: start, Payload: []byte(field(0x12, field(0x0a, "Flow")+"\x20\x09"+field(0x4a, properties)+"\x65\x00\x00\x52\x42"))}
	}
	f := found(t, []recording.Message{birth("p1", "l/s"), birth("p2", "l/s")}, Options{})
	if !strings.Contains(f.PageYAML(), "l/s") || strings.Contains(f.EdgeYAML(), "units") {
		t.Error(f.PageYAML(), f.EdgeYAML())
	}
	if why := found(t, []recording.Message{birth("p1", "l/s"), birth("p2", "m3/h")}, Options{}).Explain(); !strings.Contains(why, "different units") {
		t.Error(why)
	}
	mappings := []decode.Mapping{f.Drafts[0].Mapping()}
	if lost, err := Lost(mappings, []recording.Message{birth("p1", "l/s")}); len(lost) > 0 || err != nil {
		t.Error(lost, err)
	}
	w := NewWatch(nil, mappings)
	w.See([]recording.Message{birth("p1", "l/s"), birth("p1", "m3/h")})
	if got := strings.Join(w.Scales(), ""); !strings.Contains(got, "now declares the unit m3/h instead of l/s") {
		t.Errorf("a new birth: %q", got)
	}
}

func TestAFreezerThatNeverMeasuredIsMissed(t *testing.T) {
	f := afterwards(t, rounds(`shop/freezer/F1 {"temp":-18.#,"battery":90}`, `shop/freezer/F2 {"temp":-19.#,"battery":80}`), `shop/freezer/F3 {"temp":null,"battery":99}`)
	if rowsWhere(t, f, "freezer_now WHERE temp IS NULL AND temp_time IS NOT NULL") != 1 {
		t.Error(f.PipelineSQL())
	}
}

// A node that is back says first that it is online. So does Home Assistant, which is no node.
func TestOnlineIsNoAlarm(t *testing.T) {
	f := afterwards(t, append(rounds("tank/status online")[:1], rounds("tank/sensor/water_temperature/state 12.#")...), "tank/status online", "homeassistant/status online")
	if rowsWhere(t, f, "alerts WHERE state = 'firing'") > 0 || rowsWhere(t, f, "alerts WHERE state = 'pending'") != 1 {
		t.Error(f.Engine.ActiveAlerts())
	}
	if _, err := f.Engine.Apply(&engine.Input{Index: 1000, Time: start.Add(3 * time.Hour).UnixMicro()}); err != nil || rowsWhere(t, f, "alerts WHERE rule = 'EsphomeSilent'") != 1 {
		t.Error(f.Engine.ActiveAlerts(), err)
	}
}

func TestANumberIsNotComparedWithHomeAssistant(t *testing.T) {
	f := found(t, rounds(`gw1/status {"unit":1,"temp":4.#}`, `gw2/status {"unit":2,"temp":5.#}`), Options{Devices: []Devices{"{gw}/status"}})
	f = found(t, f.Heard, Options{Devices: f.Options.Devices, Keys: map[string][]string{f.Streams[0].Name: {"unit"}}})
	if strings.Contains(f.RulesYAML(), "homeassistant") || strings.Contains(f.Explain(), "rejects") {
		t.Error(f.RulesYAML(), f.Explain())
	}
}

func TestTheLastMotionIsNoSecondPlaceOfTheTime(t *testing.T) {
	f := found(t, rounds(`shop/a1 {"temp":20.#,"motion":{"last_seen":NOW}}`, `shop/a2 {"temp":21.#,"ts":NOW}`), Options{})
	if from := f.Drafts[0].Time.From; from != "$.ts" {
		t.Error(from)
	}
}

func TestALastSeenOfAnotherZoneIsNotCalledTheSame(t *testing.T) {
	heard := rounds(`pen/p1 {"ts":NOW,"temp":14.#`)
	for i, m := range heard {
		heard[i].Payload = fmt.Appendf(m.Payload, `,"last_seen":%q}`, m.At.Add(-5*time.Hour).Format(time.DateTime))
	}
	if said := fmt.Sprint(notes(found(t, heard, Options{}))); !strings.Contains(said, "last_seen") ||
		strings.Contains(said, "has matched it so far") {
		t.Error(said)
	}
}

func TestASlowSecondClockIsNamed(t *testing.T) {
	line := fmt.Sprintf(`meter/m1 {"timestamp":NOW,"power":1.#,"gas":33.5,"gas_timestamp":%q}`, start.Add(-time.Minute).Format(time.RFC3339))
	if said := fmt.Sprint(notes(found(t, rounds(line), Options{}))); !strings.Contains(said, "gas_timestamp") {
		t.Error(said)
	}
}

func TestNodesThatWereHeardAreInTheMapping(t *testing.T) {
	birth := func(node string) recording.Message {
		return recording.Message{Topic: "spBv1.0/works/NBIRTH/" + node, At: start, Payload: []byte("\x08\x01")}
	}
	if text := found(t, []recording.Message{birth("plc2"), birth("plc1")}, Options{}).EdgeYAML(); !strings.Contains(text, `nodes: ["works/plc1", "works/plc2"]`) {
		t.Error(text)
	}
}

func TestTheWrongClockOfANodeIsNoMetric(t *testing.T) {
	ahead := start.Add(time.Hour).UnixMilli()
	f := found(t, []recording.Message{{Topic: "spBv1.0/works/NBIRTH/plc", At: start, Payload: fmt.Appendf(nil, `[{"time":%d,"online":true,"Bar":5.5}]`, ahead)}}, Options{Now: start})
	if text := f.EdgeYAML(); strings.Contains(text, "time_2") || !strings.Contains(text, "@.Bar") {
		t.Error(text)
	}
}

func TestRadonBesideAThermometerIsMissed(t *testing.T) {
	if rules := found(t, rounds(`air/s1 {"radon":12#,"temperature":19.#,"humidity":55.#}`), Options{}).RulesYAML(); !strings.Contains(rules, "RadonGone\n") {
		t.Error(rules)
	}
}
