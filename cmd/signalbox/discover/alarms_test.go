package discover

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/cmd/signalbox/discover/internal/alerts"
	"signalbox/cmd/signalbox/discover/internal/infer"
	"signalbox/cmd/signalbox/discover/internal/trial"
	"signalbox/core"
	"signalbox/edge/decode"
	"signalbox/edge/recording"
	"signalbox/engine"
	"signalbox/engine/ddl"
)

func activeRules(f *Plan) string {
	var names []string
	for _, a := range f.Engine.ActiveAlerts() {
		names = append(names, a.Rule)
	}
	slices.Sort(names)
	return strings.Join(names, " ")
}

func TestAlarmsOfDevices(t *testing.T) {
	for _, c := range []struct{ heard, later, want string }{
		{`shop/f1 {"temp":4.#,"alarm":{"high":false,"door":false}}`, `shop/f1 {"temp":9.5,"alarm":{"high":true,"door":true}}`, "ShopAlarmDoorOn ShopAlarmHighOn"},
		{`shop/f1 {"temp":4.#,"error":"","fault_code":"0x0000","filterAlarm":"N"}`, `shop/f1 {"temp":4.5,"error":"Jam","fault_code":"0x0010","filterAlarm":"Y"}`, "ShopErrorOn ShopFaultCodeOn ShopFilterAlarmOn"},
		{`shop/f1 {"temp":4.#,"error":"E00","alarm_code":"0000"}`, `shop/f1 {"temp":4.5,"error":"E04","alarm_code":"0010"}`, "ShopAlarmCodeOn ShopErrorOn"},
		{`shop/f1 {"temp":4.#,"error":"","last_error":"","alarm_code":"A0"}`, `shop/f1 {"temp":4.5,"error":"OK","last_error":"Jam","alarm_code":"A0"}`, ""},
		{`shop/f1 {"temp":4.#,"error":false,"panic":false,"Störung":false}`, `shop/f1 {"temp":4.5,"error":true,"panic":true,"Störung":true}`, "ShopErrorOn ShopPanicOn ShopStorungOn"},
		{`roof/i1 {"temp":40.#,"St":"MPPT","mode":"auto"}`, `roof/i1 {"temp":40.5,"St":"FAULT","mode":"out_of_order"}`, "RoofModeFault RoofStFault"},
		{`kiln/k1 {"hot":840.#,"openCircuit":false}`, `kiln/k1 {"hot":0,"openCircuit":true}`, "KilnHotGone"},
		{`sewer/m1 {"distance_mm":230#,"battery_v":3.61}`, `sewer/m1 {"battery_v":3.61}`, "SewerDistanceMmGone"},
		{`lab/u1 {"temp":4.#,"scale":"C"}`, `lab/u1 {"temp":39.4,"scale":"F"}`, "LabUnit"},
		{`lab/u1 {"temp":4.#,"class":"C"}`, `lab/u1 {"temp":4.4,"class":"F"}`, ""},
		{`lab/u1 {"temp":4.#,"status":"OK"}`, `lab/u1 {"temp":4.4,"status":"ok"}`, ""},
		{`farm/p1 {"state":"pumping","pressure":3.#,"flow":15#}`, `farm/p1 {"state":"stopped"}`, ""},
		{`farm/p1 {"state":"pumping","pressure":3.#,"flow":15#}`, `farm/p1 {"state":"pumping","flow":150}`, "FarmPressureGone"},
		{`soil {"probes":[{"sdi":"3","temp":9.#}]}`, `soil {"probes":[{"sdi":"0","temp":7.5},{"sdi":"3","temp":9.5}]}`, "SoilShared"},
		{`lab/u1 {"temp":-190.#}`, `lab/u1 {"temp":-127}`, "LabTempGone"},
		{`works/b1/level {"Value":3.#,"StatusCode":0}`, `works/b1/level {"Value":0,"StatusCode":2156593152}`, "WorksLevelGone"},
		{`works/b1/level {"Value":3.#,"StatusCode":0}`, `works/b1/level {"Value":3.5,"StatusCode":9830400}`, ""},
		{`works/f1 {"turbidity":0.2#,"quality":192}`, `works/f1 {"turbidity":0.25,"quality":24}`, "WorksTurbidityGone"},
		{`works/r1 {"level":3.#,"current_ma":14.#}`, `works/r1 {"level":-1.25,"current_ma":0}`, "WorksLevelGone"},
		{`works/r1 {"temp":3.#,"current_ma":14.#}`, `works/r1 {"temp":3.5,"current_ma":2}`, ""},
		{`wash/w1 {"state":"washing","temp":50.#}`, `wash/w1 {"state":"finished"}`, ""},
		{`wash/w1 {"state":"washing","temp":50.#}`, `wash/w1 {"state":"rinsing"}`, "WashTempGone"},
		{`bus/b1 {"LineRef":7,"lat":52.0#,"lon":9.1#}`, `bus/b1 {"lat":52.05,"lon":9.15}`, ""},
		{`pump/p1 {"nozzle":1,"total_l":203#}`, `pump/p1 {"nozzle":1}`, "PumpTotalLGone"},
		{`shop/f1 {"temp":4.#,"fault_code":"","error_msg":"","stop_on_error":false}`, `shop/f1 {"temp":4.5,"fault_code":"F00","error_msg":"No errors","stop_on_error":true}`, ""},
		{`shop/f1 {"temp":4.#,"fehler":"kein Fehler","alarm_text":"---"}`, `shop/f1 {"temp":4.5,"fehler":"Brenner","alarm_text":"hot"}`, "ShopAlarmTextOn ShopFehlerOn"},
		{`shop/f1 {"value":4.#,"error":""}`, `shop/f1 {"value":4.5,"error":"timeout"}`, "ShopErrorOn"},
		{`shop/f1 {"temp":4.#,"fault":null}`, `shop/f1 {"temp":4.5,"fault":"E12"}`, "ShopFaultOn"},
		{`shop/f1 {"temp":4.#,"error":null}`, `shop/f1 {"temp":4.5,"error":"Jam"}` + "\n" + `shop/f1 {"temp":4.5,"error":null}`, ""},
		{`shop/f1 {"temp":4.#,"error":0}`, `shop/f1 {"temp":4.5,"error":-3}`, "ShopErrorOn"},
		{`shop/f1 {"temp":4.#,"error":0}`, `shop/f1 {"temp":4.5,"error":3}` + "\n" + `shop/f1 {"temp":4.5,"error":0}`, ""},
		{`shop/f1 {"temp":4.#,"error_code":0}`, `shop/f1 {"temp":4.5,"error_code":17}`, "ShopErrorCodeOn"},
		{`shop/f1 {"pressure":8.#,"units":{"pressure":"bar"}}`, `shop/f1 {"pressure":116.5,"units":{"pressure":"psi"}}`, "ShopUnit"},
		{`heat/h1 {"temp":4.#,"error_code":" 0"}`, `heat/h1 {"temp":4.5,"error_code":" 0"}`, ""},
		{`heat/h1 {"temp":4.#,"error_code":" 0"}`, `heat/h1 {"temp":4.5,"error_code":"7H"}`, "HeatErrorCodeOn"},
		{`heat/h1 {"temp":4.#,"unit":"C "}`, `heat/h1 {"temp":4.5,"unit":"C "}`, ""},
		{`vent/a17 {"temp":4.#,"alarms":{"filter_dirty":false,"frost":false}}`, `vent/a17 {"temp":4.5,"alarms":{"filter_dirty":true,"frost":false}}`, "VentAlarmsFilterDirtyOn"},
		{"vent/alarm/FireRisk OFF\nvent/alarm/CoolingError OFF", "vent/alarm/FireRisk ON", "VentAlarmFireRiskOn"},
		{`tank/t1 {"level":4.#,"alerts":[]}`, `tank/t1 {"level":0.5,"alerts":["low_level"]}`, "TankAlertsOn"},
		{`air/c1 {"pressure":8.#,"status":"running"}`, `air/c1 {"pressure":8.5,"status":"Fault 12"}`, "AirStatusFault"},
		{`air/c1 {"pressure":8.#,"status":"running"}`, `air/c1 {"pressure":8.5,"status":"default"}`, ""},
		{`air/c1 {"pressure":8.#,"motor":{"state":"IDLE"}}`, `air/c1 {"pressure":8.5,"motor":{"state":"NO_ERROR"}}`, ""},
		{"air/c1/pressure 8.#\nair/c1/state RUN", "air/c1/pressure 8.5\nair/c1/state TRIPPED", "AirStateFault"},
		{`vfd/d1 {"start":100,"registers":[50#,12#]}`, `vfd/d1 {"start":200,"registers":[7,31000]}`, "VfdShared"},
		{`air/c1 {"pressure":8.#,"status":"running"}`, `air/c1 {"pressure":8.5,"status":"Fault: no flow"}`, "AirStatusFault"},
		{`air/c1 {"pressure":8.#,"status":"running"}`, `air/c1 {"pressure":8.5,"status":"self test failed"}`, "AirStatusFault"},
		{`air/c1 {"pressure":8.#,"status":"running"}`, `air/c1 {"pressure":8.5,"status":"alarm_inactive"}`, ""},
		{`kiln/d1 {"temp":60.#,"burner":{"state":"firing"},"fan":{"state":"on"}}`, `kiln/d1 {"temp":60.5,"burner":{"state":"error"}}`, "KilnBurnerFault"},
		{`shop/f1 {"temp":4.#,"status":"ok","settings":{"door_alarm":false}}`, `shop/f1 {"temp":4.5,"status":"defrost","settings":{"door_alarm":true}}`, ""},
		{`lawn/z1 {"start":6,"durations":[10,15],"pressure":3.#}`, `lawn/z1 {"start":7,"durations":[10,15],"pressure":3.5}`, ""},
		{`air/c1 {"pressure":8.#,"status":"online"}`, `air/c1 {"pressure":8.5,"status":"error"}`, "AirStatusFault"},
		{`vfd/d1 {"fc":3,"value":50#}`, `vfd/d1 {"fc":4,"value":7}`, "VfdShared"},
		{`shop/s1 {"water_leak":false,"battery_low":false}`, `shop/s1 {"water_leak":true}`, "ShopWaterLeakOn"},
		{"saw/s1/rpm 90#\nsaw/s1/estop 0", "saw/s1/estop 1\nsaw/s1/rpm 0", "SawEstopOn"},
		{`shop/f1 {"temp":4.#,"alarm_enabled":false,"smoke":0}`, `shop/f1 {"temp":4.5,"alarm_enabled":true,"smoke":3}`, ""},
		{`shop/f1 {"temp":4.#,"alarm":true}`, `shop/f1 {"temp":4.5,"alarm":true}`, ""},
		{`shop/f1 {"temp":4.#,"leak_rate":0,"alarm_low":0,"last_alarm":0,"flood_lights":false}`, `shop/f1 {"temp":4.5,"leak_rate":1,"alarm_low":1,"last_alarm":1,"flood_lights":true}`, ""},
		{`shop/s1 {"water_leak":true,"battery":90}`, `shop/s1 {"water_leak":true,"battery":90}`, "ShopWaterLeakOn"},
		{`well/w1 {"m":4.#,"level_alarm":false,"fault":0,"gas":0}`, `well/w1 {"m":4.5,"level_alarm":true,"fault":17,"gas":3}`, "WellFaultOn WellLevelAlarmOn"},
		{`shop/f1 {"temp":4.#,"leak":"dry","alarm":"none","errors":[]}`, `shop/f1 {"temp":4.5,"leak":"wet","alarm":"HA","errors":["probe"]}`, "ShopAlarmOn ShopErrorsOn ShopLeakOn"},
		{`shop/f1 {"temp":4.#,"leak":"dry","alarm":"none","errors":[]}`, `shop/f1 {"temp":4.5,"leak":"Unknown","alarm":"","errors":[]}`, ""},
		{`shop/f1 {"temp":4.#,"alarm":"07:30","alarm_state":"disarmed","errors":["old"]}`, `shop/f1 {"temp":4.5,"alarm":"08:00","alarm_state":"armed","errors":["old"]}`, ""},
		{`shop/f1 {"temp":4.#,"alarm":"none","next_alarm":"none","past_errors":[]}`, `shop/f1 {"temp":4.5,"alarm":"Off","next_alarm":"06:00","past_errors":["a"]}`, ""},
		{"saw/s1/rpm 90#\nsaw/s1/alarm none", "saw/s1/rpm 900\nsaw/s1/alarm HI", "SawAlarmOn"},
		{"saw/s1/rpm 90#\nsaw/s1/alarm none", "saw/s1/rpm 900\nsaw/s1/alarm HI\nsaw/s1/alarm ", ""},
		{`shop/leak/L1 {"state":"dry","battery":90}`, `shop/leak/L1 {"state":"wet","battery":90}`, "LeakL1StateOn"},
		{`shop/leak/L1 {"state":"dry"}`, `shop/leak/L1 {"state":"wet"}`, "LeakL1On"},
		{`farm/soil/S1 {"state":"dry","battery":90}`, `farm/soil/S1 {"state":"wet","battery":90}`, ""},
		{`phone/p1 {"list":[{"name":"baro","pressure":101#.5,"speed":0.#},{"name":"gps","speed":5.#}]}`, `phone/p1 {"list":[{"name":"baro","pressure":1013.5,"speed":0.5},{"name":"gps","speed":5.5}]}`, ""},
	} {
		f := afterwards(t, rounds(strings.Split(c.heard, "\n")...), strings.Split(c.later, "\n")...)
		if have := activeRules(f); have != c.want {
			t.Errorf("%s: %q, want %q\n%s", c.later, have, c.want, f.RulesYAML())
		}
	}
}

func TestRulesThatWaitForAPerson(t *testing.T) {
	f := found(t, rounds(`shop/f1/data {"temp":4.#,"alarm":true}`, "shop/f1/status Offline"), Options{})
	if activeRules(f) != "" ||
		!strings.Contains(fmt.Sprint(notes(f)), "already active during discovery, in column `alarm`") {
		t.Error(activeRules(f), notes(f))
	}
	tried, err := f.Settle(&infer.Pass{}, f.Heard, start)
	if err == nil {
		rules := strings.ReplaceAll(f.RulesYAML(), "#- ", "- ")
		f.Engine, _, err = trial.Run(tried, core.EngineOptions(), ddl.Change{SQL: []ddl.File{{Name: "pipeline.sql", Text: f.PipelineSQL()}}, Rules: []ddl.File{{Name: "rules.yaml", Text: rules}}})
	}
	if err != nil {
		t.Fatal(err)
	}
	if have := activeRules(f); !strings.Contains(have, "AlarmOn") || !strings.Contains(have, "Offline") {
		t.Error(have)
	}
}

func TestWhatMayBeSilentForANight(t *testing.T) {
	for line, c := range map[string]struct {
		heard int
		may   bool
	}{
		`roof/i1 {"pv_power":81#.5,"yield_day":4.#}`: {6, true},
		`roof/i1 {"pv_power":81#.5,"soc":4#}`:        {6, false},
		`roof/w1 {"solar_radiation":81#,"temp":4.#}`: {6, false},
		`cold/r1 {"temp":-18.#,"e_today":3.#}`:       {6, false},
		`zigbee2mqtt/ice {"temperature":-18.#,"linkquality":9}` + "\n" + `zigbee2mqtt/roof {"temperature":31.#,"linkquality":9,"pv_power":31#}`: {12, false},
		`plc/m1 {"machine_status":2}`: {1, false},
		`modbus/connected 2`:          {1, true},
		`shop/f1/state -18`:           {1, false},
	} {
		f := found(t, rounds(strings.Split(line, "\n")...)[:c.heard], Options{})
		if _, err := f.Engine.Apply(&engine.Input{Index: 1000, Time: start.Add(17 * time.Hour).UnixMicro()}); err != nil || (activeRules(f) == "") != c.may {
			t.Errorf("%s: %q, %v", line, activeRules(f), err)
		}
	}
}

func TestALastWillIsNoReadingThatStaysAway(t *testing.T) {
	f := found(t, append(rounds("shellyplus1pm-a8032ab1c4d0/online true")[:1], rounds("shellies/shellyht-7A21F3/sensor/temperature 21.#")...), Options{})
	if _, err := f.Engine.Apply(&engine.Input{Index: 1000, Time: start.Add(2 * alerts.LongSilence).UnixMicro()}); err != nil {
		t.Fatal(err)
	}
	if have := fmt.Sprint(f.Engine.ActiveAlerts()); strings.Contains(have, "plus1pm") || !strings.Contains(have, "shellyht") || !strings.Contains(f.RulesYAML(), "NOT online") {
		t.Error(have, f.RulesYAML())
	}
}

// A node of Sparkplug B says a fault once, and once that it is over.
func TestAStatusThatIsSaidOnce(t *testing.T) {
	const topic = "spBv1.0/works/DDATA/plc/p1 "
	change := func(second int, members string) string {
		return fmt.Sprintf(topic+`[{"time":%d,"online":true,%s}]`, start.Add(2*time.Hour).Unix()+int64(second), members)
	}
	for members, want := range map[string]string{`"Bar":5.1`: "SparkplugBStatus", `"Health":"OK"`: ""} {
		f := afterwards(t, rounds(topic+`[{"time":NOW,"online":true,"Bar":4.#,"Health":"OK"}]`), change(-2, `"Health":"DRY"`), change(0, members))
		if have := activeRules(f); have != want {
			t.Errorf("%s: %q, want %q", members, have, want)
		}
	}
}

func TestOnlyARetainedMeasurementIsMissed(t *testing.T) {
	for kept, want := range map[string]string{"box/b1/cores 2": "", "box/b1/temperature 4.5": "BoxTemperatureGone"} {
		first := rounds(kept)[:1]
		first[0].Retained = true
		if have := activeRules(afterwards(t, append(first, rounds("box/b1/uptime 10#")...), "box/b1/uptime 900")); have != want {
			t.Errorf("%s: %q", kept, have)
		}
	}
}

// Messages tell the limit and the unit of a rule that compares a plain column. A cut probe must not end its alert.
func TestALimitIsThatOfAColumn(t *testing.T) {
	f := found(t, rounds(`shop/f1 {"temp":4.#}`), Options{})
	later := rounds(`shop/f1 {"temp":30.5}`, `shop/f1 {"temp":-127}`)
	tried, err := trial.Decode([]decode.Mapping{f.Drafts[0].Mapping()}, later, start, func(string) bool { return false }, nil)
	if err == nil {
		f.Engine, _, err = trial.Run(tried, core.EngineOptions(), ddl.Change{SQL: []ddl.File{{Name: "pipeline.sql", Text: f.PipelineSQL()}}, Rules: []ddl.File{{Name: "rules.yaml", Text: strings.ReplaceAll(f.RulesYAML(), "#- ", "- ")}}})
	}
	if err != nil {
		t.Fatal(err)
	}
	if have := f.Engine.ActiveAlerts(); len(have) != 1 || have[0].Value != "30.5" || have[0].Limit == "" {
		t.Error(have, f.RulesYAML())
	}
}

func TestAnAlarmThatIsSaidOnlyWhileItIsOn(t *testing.T) {
	for _, c := range []struct{ off, on, then, want string }{
		{`"temp_alarm":false`, `"temp_alarm":true`, `{"temp":4.5}`, ""},
		{`"fault":0`, `"fault":1`, `{"temp":4.5}`, ""},
		{`"alarm":"none"`, `"alarm":"HA"`, `{"temp":4.5,"alarm":null}`, ""},
		{`"temp_alarm":false`, `"temp_alarm":true`, `{"rssi":-70}`, "ShopTempAlarmOn"},
		{`"leak":false`, `"leak":true`, `{"temp":4.5}`, "ShopLeakOn"},
	} {
		heard := rounds(`shop/f1 {"temp":4.#,`+c.off+`}`, `shop/f1 {"rssi":-7#}`)
		f := found(t, heard, Options{})
		heard = append(heard, recording.Message{Topic: "shop/f1", Payload: []byte(`{"temp":9.5,` + c.on + `}`), At: start.Add(2*time.Hour - time.Second)})
		if have := activeRules(thenHears(t, f, heard, "shop/f1 "+c.then)); have != c.want {
			t.Errorf("%+v: %q\n%s", c, have, f.PipelineSQL())
		}
	}
}

func TestEachFirmwareIsOfferedALimit(t *testing.T) {
	f := found(t, rounds(`dairy {"tanks":[{"id":"T1","temperature":3.#,"litres":120#},{"id":"T2","milk_temp":4.#,"litres":240#},{"id":"T3","temperature":4.#,"litres":360#}]}`), Options{})
	if rules := f.RulesYAML(); !strings.Contains(rules, "MilkTempHigh") || !strings.Contains(rules,
		"TemperatureHigh") || !strings.Contains(fmt.Sprint(notes(f)), "some devices send") {
		t.Error(rules, notes(f))
	}
}

func TestSmokeInWordsEndsOnlyWhenThatIsSaid(t *testing.T) {
	for then, want := range map[string]string{`{"temp":4.5}`: "ShopSmokeAlarmOn", `{"temp":4.5,"smoke_alarm":"none"}`: ""} {
		f := afterwards(t, rounds(`shop/f1 {"temp":4.#,"smoke_alarm":"none"}`), `shop/f1 {"temp":9.5,"smoke_alarm":"smoke"}`, "shop/f1 "+then)
		if have := activeRules(f); have != want {
			t.Errorf("%s: %q", then, have)
		}
	}
}

func TestAnAlarmThatWasNeverOffEndsWithItsLack(t *testing.T) {
	for on, rule := range map[string]string{`"leak":true`: "ShopLeakOn", `"door_alarm":1`: "ShopDoorAlarmOn", `"error":"E04 fan"`: "ShopErrorOn", `"status":"fault"`: "ShopStatusFault"} {
		heard := rounds(`shop/f1 {"temp":4.#,`+on+`}`, `shop/f2 {"temp":5.#}`)
		for then, want := range map[string]string{`{"temp":5.5}`: "", `{"temp":5.5,` + on + `}`: rule} {
			if have := activeRules(afterwards(t, heard, `shop/f1 {"temp":4.5}`, "shop/f2 "+then)); have != want {
				t.Errorf("%s, then %s: %q", on, then, have)
			}
		}
	}
}
