package discover

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/edge/recording"
)

// Devices are well while discover listens. When a probe is cut later, its last value stays with its old time, and an alert comes.
func TestProbesThatAreCutLater(t *testing.T) {
	for name, c := range map[string]struct{ well, cut, column, want string }{
		"alone":            {`{"temp":-18.#}`, `{"temp":-127.0}`, "temp", "-18.5"},
		"beside a door":    {`{"temp":-18.#,"door":"closed"}`, `{"temp":-99.9,"door":"open"}`, "temp", "-18.5"},
		"alone, null":      {`{"level":1.#}`, `{"level":null}`, "level", "1.5"},
		"in tenths":        {`{"temp":-18#,"hum":60}`, `{"temp":-32768,"hum":60}`, "temp", "-18.5"},
		"by its unit":      {`{"sicaklik":"-18.# °C"}`, `{"sicaklik":"-999 °C"}`, "sicaklik", "-18.5"},
		"a flag":           {`{"v":2.#,"q":true}`, `{"v":0,"q":false}`, "value", "2.5"},
		"a word":           {`{"value":2.#,"quality":"Good"}`, `{"value":0,"quality":"Bad_NoCommunication"}`, "value", "2.5"},
		"valid, around it": {`{"valid":1,"pdi":{"temp":61.#,"out":1}}`, `{"valid":0,"pdi":{"temp":0,"out":0}}`, "pdi_temp", "61.5"},
		"its own flag":     {`{"temp":2#.5,"tempValid":true,"hum":60.5}`, `{"temp":128,"tempValid":false,"hum":60.5}`, "temp", "25.5"},
		"whole degrees":    {`{"temp":-1#}`, `{"temp":-127}`, "temp", "-15.0"},
		"both at 0":        {`{"temp":21.#,"hum":40.5}`, `{"temp":0,"hum":0}`, "temp", "21.5"},
		"not ok":           {`{"temp":21.#,"sensor_ok":true}`, `{"temp":21.9,"sensor_ok":false}`, "temp", "21.5"},
		"stale":            {`{"level":61.#,"stale":false}`, `{"level":61.9,"stale":true}`, "level", "61.5"},
		"beside a battery": {`{"distance":121.#,"battery":98}`, `{"distance":null,"battery":98}`, "distance", "121.5"},
		"a code of OPC":    {`{"value":2.#,"quality":192}`, `{"value":0,"quality":24}`, "value", "2.5"},
	} {
		t.Run(name, func(t *testing.T) {
			f := afterwards(t, rounds("cold/f1 "+c.well), "cold/f1 "+c.cut)
			eng := f.Engine
			b, err := eng.Query("SELECT " + c.column + ", " + c.column + traits.OwnTime + " FROM " + f.Streams[0].Name + model.NowTable)
			if err != nil {
				t.Fatal(err)
			}
			if rows := flat(cells(b)); len(rows) != 1 || !strings.HasPrefix(rows[0], c.want+" | 2026-03-17T06:05:05") {
				t.Errorf("the newest value is %q\n%s", rows, f.PipelineSQL())
			}
			if active := eng.ActiveAlerts(); len(active) != 1 || !strings.HasSuffix(active[0].Rule, "Gone") {
				t.Errorf("alerts: %+v\n%s", active, f.RulesYAML())
			}
		})
	}
}

// A tracker without a fix keeps its last position, with the time of that. What else it measures still counts.
func TestAPositionWithoutAFix(t *testing.T) {
	for _, lost := range []string{`"lat":0,"lon":0,"valid":true`, `"lat":1.5,"lon":1.5,"valid":false`, `"valid":true`} {
		f := afterwards(t, rounds(`van/a17 {"lat":52.1#,"lon":0,"valid":true,"temp":4.#}`), `van/a17 {"temp":9.5,`+lost+`}`)
		b, err := f.Engine.Query("SELECT lat, lon, temp, lat_time FROM van_now")
		if err != nil {
			t.Fatal(err, f.PipelineSQL())
		}
		if rows := flat(cells(b)); len(rows) != 1 || !strings.HasPrefix(rows[0], "52.15 | 0.0 | 9.5 | 2026-03-17T06:05:05") {
			t.Errorf("%s: %q", lost, rows)
		}
	}
}

// Latitude and longitude on topics of their own, and a fix in words.
func TestOtherWaysToLoseTheFix(t *testing.T) {
	for _, c := range [][2][]string{
		{{`van/a17/lat 52.1#`, `van/a17/lon 13.4#`}, {`van/a17/lat 0.0`, `van/a17/lon 0.0`}},
		{{`van/a17 {"lat":52.1#,"lon":13.4#,"fix":"3D"}`}, {`van/a17 {"lat":1.5,"lon":1.5,"fix":"none"}`}},
		{{`van/a17 {"lat":52.1#,"lon":13.4#,"gps_stale":false}`}, {`van/a17 {"lat":1.5,"lon":1.5,"gps_stale":true}`}},
	} {
		f := afterwards(t, rounds(c[0]...), c[1]...)
		if rows := newest(t, f); len(rows) != 1 || !strings.Contains(rows[0], "| 52.15 |") || !strings.Contains(rows[0], "| 13.45") {
			t.Errorf("%s: %q", c[1], rows)
		}
	}
}

// Two alarms a minute apart are no pace. Six of them are.
func TestAnAlarmTopicMayBeQuiet(t *testing.T) {
	for n, silent := range map[int]bool{2: false, 6: true} {
		f, err := Find(rounds(`cold/f1/alarm {"alarm":"door_open"}`)[:n], Options{Now: start})
		if err != nil || strings.Contains(f.RulesYAML(), "- alert: ") != silent {
			t.Errorf("%d messages: %v\n%s", n, err, f.RulesYAML())
		}
	}
}

// The time of a position may not be that of the values beside it.
func TestTheTimeBesideThatOfAFixIsNamed(t *testing.T) {
	f, err := Find(rounds(`van/a17 {"sentOn":NOW,"gps":{"lat":52.1#,"lon":13.4,"timestamp":OLD},"temp":4.#}`), Options{Now: start})
	if err != nil || !strings.Contains(fmt.Sprint(notes(f)), "The messages also have `$.sentOn`") {
		t.Errorf("%v %q", err, notes(f))
	}
}

// A time of sending that is right shows that the readings are late, and not the clock.
func TestReadingsThatAreSentLater(t *testing.T) {
	for name, keep := range map[string]bool{"publishedAt": true, "receivedAt": false} {
		heard := rounds(`cold/f1 {"temp":4.#,"` + name + `":NOW,"sampledAt":OLD}`)
		for i, m := range heard {
			heard[i].Payload = []byte(strings.Replace(string(m.Payload), "OLD", fmt.Sprint(m.At.Unix()-120), 1))
		}
		f, err := Find(heard, Options{Now: start})
		if yaml := f.EdgeYAML(); err != nil || !strings.Contains(yaml, "$.sampledAt") || strings.Contains(yaml, `clock: "keep"`) != keep {
			t.Errorf("%s: %v\n%s", name, err, yaml)
		}
	}
}

// Home Assistant has a filter for factors. Devices that describe different ones are named.
func TestScalesOfDescriptions(t *testing.T) {
	for second, want := range map[string]string{"| multiply(0.1)": "| 12.5 |", "/ 100": "different units or scales"} {
		const config = `homeassistant/sensor/%s/config {"name":"Current","stat_t":"meter/%[1]s/state","unit_of_meas":"A","val_tpl":"{{ value_json.current %s }}"}`
		f, err := Find(rounds(fmt.Sprintf(config, "ESP_A1F3C2", "/ 10"), fmt.Sprintf(config, "ESP_B2E4D9", second), `meter/ESP_A1F3C2/state {"current":12#}`, `meter/ESP_B2E4D9/state {"current":11#}`), Options{Now: start})
		if got := fmt.Sprint(newest(t, f), notes(f)); err != nil || !strings.Contains(got, want) {
			t.Errorf("%s: %v, %s", second, err, got)
		}
	}
}

func TestMeansKeepTheDecimalsOfTheDevice(t *testing.T) {
	f, err := Find(rounds(`beer/b1 {"gravity":1.05#,"temp":19.#}`), Options{Now: start})
	if sql := f.PipelineSQL(); err != nil || !strings.Contains(sql, "avg(gravity), 3)") || !strings.Contains(sql, ", 2) AS temp") {
		t.Errorf("%v\n%s", err, sql)
	}
}

// .NET counts the ticks of the local clock, unless it is asked for UTC.
func TestTicksOfALocalClock(t *testing.T) {
	f, err := Find(rounds(`cold/c1 {"ts":6390932760#0000000,"temp":3.#}`)[:1], Options{Now: start, Zone: "Europe/Berlin"})
	if err != nil || !strings.Contains(newest(t, f)[0], "2026-03-17T06:00:00") {
		t.Errorf("%v\n%s", err, f.EdgeYAML())
	}
}

// A new device whose probe never worked gets the alert, too. One of another kind does not.
func TestAProbeThatNeverWorked(t *testing.T) {
	for payload, alerts := range map[string]int{`{"temp":null,"hum":60.5,"battery":90,"ts":%d}`: 1, `{"temp":-127,"ts":%d}`: 1, `{"battery":90,"ts":%d}`: 0} {
		var later []string
		for i := range 2 {
			later = append(later, "cold/f2 "+fmt.Sprintf(payload, start.Add(time.Duration(100+20*i)*time.Minute).Unix()))
		}
		f := afterwards(t, rounds(`cold/f1 {"temp":-18.#,"hum":6#.5,"battery":90,"ts":NOW}`), later...)
		if active := f.Engine.ActiveAlerts(); len(active) != alerts {
			t.Errorf("%s: %+v\n%q\n%s", payload, active, newest(t, f), f.RulesYAML())
		}
	}
}

// A node of Sparkplug B sends changes: what it does not say stays, what it says to be null is gone.
func TestMetricsThatAreEmptied(t *testing.T) {
	const topic = "spBv1.0/dairy/DDATA/hall1/tank1 "
	well := rounds(topic + `[{"time":NOW,"online":true,"Tank/Temp":4.#,"Mode":"COOL","Level":8#.5}]`)
	change := func(minute int, members string) string {
		return fmt.Sprintf(topic+`[{"time":%d,"online":true,%s}]`, start.Add(time.Duration(minute)*time.Minute).Unix(), members)
	}
	for members, want := range map[string]string{
		`"Level":70.5`: "4.5 | false | COOL | 70.5",
		`"Tank/Temp":null,"Mode":null,"emptied":"|Tank/Temp|Mode|"`: "true | 85.5",
		`"Tank/Temp":-127`: "true | COOL | 85.5",
	} {
		f := afterwards(t, well, change(117, members), change(120, `"Other":1`))
		b, err := f.Engine.Query("SELECT tank_temp, tank_temp_gone, mode, level FROM sparkplug_b_now")
		if err != nil {
			t.Fatal(err, f.PipelineSQL())
		}
		if rows := flat(cells(b)); len(rows) != 1 || rows[0] != want || (len(f.Engine.ActiveAlerts()) == 1) != strings.Contains(want, "true") {
			t.Errorf("%s: %q, alerts %+v", members, rows, f.Engine.ActiveAlerts())
		}
	}
}

// What is colder than a cut probe says, and what may be tenths, has no bound.
func TestColdThatIsMeasured(t *testing.T) {
	for _, payload := range []string{`{"temp":-195.#}`, `{"temp":3#}`, `{"rssi":-70.#}`} {
		if f, err := Find(rounds("lab/t1 "+payload), Options{Now: start}); err != nil || strings.Contains(f.PipelineSQL(), "> -99") {
			t.Errorf("%s: %v\n%s", payload, err, f.PipelineSQL())
		}
	}
}

// Bad air is a reading.
func TestQualityThatIsMeasured(t *testing.T) {
	if f, err := Find(rounds(`office/air/r1 {"value":4#.5,"quality":"good"}`), Options{Now: start}); err != nil || strings.Contains(f.PipelineSQL(), "ILIKE") {
		t.Errorf("%v\n%s", err, f.PipelineSQL())
	}
}

// A probe that fails every other time is no second device.
func TestALooseProbeIsNoDevice(t *testing.T) {
	f, err := Find(rounds(`cold/f1 {"temp":-20.#}`, `cold/f1 {"temp":-127}`), Options{Now: start})
	if said := strings.Join(notes(f), "\n"); err != nil || strings.Contains(said,
		"alternates") || !strings.Contains(said, "look like error codes") {
		t.Errorf("%v, named is %s", err, said)
	}
}

func TestABatteryIsTooLow(t *testing.T) {
	f, err := Find(rounds(`leak/l1 {"wet":false,"battery":9#}`), Options{Now: start})
	if rules := f.RulesYAML(); err != nil || !strings.Contains(rules, `expr: "battery < 20"`) || strings.Contains(rules, "High") {
		t.Errorf("%v\n%s", err, rules)
	}
}

func TestAddedLinesEndAsTheOthersDo(t *testing.T) {
	whole, ok := inserted("mappings:\r\n  - topic: a\r\n", 1, "  - topic: b\n")
	if !ok || whole != "mappings:\r\n  - topic: a\r\n  - topic: b\r\n" {
		t.Errorf("%q", whole)
	}
}

// A device that is long gone is named. One that only is slower than the time of listening is not, where all are.
func TestADeviceThatOnlyTheBrokerKnows(t *testing.T) {
	kept := rounds(`cold/f1 {"temp":-18.5}`, `cold/f2 {"temp":-19.5}`, `cold/f3 {"temp":-21.5}`)[:3]
	for i := range kept {
		kept[i].Retained, kept[i].At = true, start.Add(-time.Minute)
	}
	for live, named := range map[int]bool{0: false, 2: false, 12: true} {
		f, err := Find(append(kept[:3:3], rounds(`cold/f1 {"temp":-18.#}`, `cold/f2 {"temp":-19.#}`)[:live]...), Options{Now: start})
		if said := strings.Join(notes(f), "\n"); err != nil || strings.Contains(said,
			": device `f3` sent nothing during discovery, but the broker has a retained") != named ||
			strings.Contains(said, "-t cold/f3") != named {
			t.Errorf("%d messages: %v, named is %s", live, err, said)
		}
	}
}

// What was the same in each message has an alert when it changes; a sender that changes to the point has the same numbers.
func TestWhatChangesLater(t *testing.T) {
	for name, c := range map[string]struct{ well, later, alert, has string }{
		"a status":                     {`{"sonde":{"temp":4.#,"etat":"OK"}}`, `{"sonde":{"temp":4.5,"etat":"DEFAUT"}}`, "Status", ""},
		"a link":                       {`{"watt":41#.5,"connected":true}`, `{"watt":415.5,"connected":false}`, "Status", ""},
		"a count":                      {`{"watt":41#.5,"tx_failed":0}`, `{"watt":415.5,"tx_failed":1}`, "", ""},
		"a plug":                       {`{"watt":41#.5,"car_connected":true}`, `{"watt":0,"car_connected":false}`, "", ""},
		"on battery":                   {`{"load":3#.5,"online":true}`, `{"load":41.5,"online":false}`, "Status", "| 41.5 |"},
		"at rest":                      {`{"watt":41#.5,"status":"Normal"}`, `{"watt":0,"status":"Standby"}`, "", ""},
		"broken":                       {`{"watt":41#.5,"status":"Normal"}`, `{"watt":0,"status":"Start failed"}`, "Status", ""},
		"another sensor":               {`{"temp":4.#,"current":2.5,"sensor_ok":true}`, `{"temp":0,"current":7.5,"sensor_ok":false}`, "TempGone", "| 7.5 |"},
		"parked":                       {`{"coolant_temp":8#.5,"ignition":true}`, `{"ignition":false}`, "", ""},
		"driving":                      {`{"coolant_temp":8#.5,"ignition":true}`, `{"ignition":true}`, "CoolantTempGone", ""},
		"a short unit":                 {`{"power":{"v":90#.5,"u":"W"}}`, `{"power":{"v":1.2,"u":"kW"}}`, "Unit", ""},
		"a mode":                       {`{"temp":4.#,"mode":"normal"}`, `{"temp":4.5,"mode":"eco"}`, "", ""},
		"an error":                     {`{"temp":4.#,"error":false}`, `{"temp":0,"error":true}`, "ErrorOn", ""},
		"a shorter list":               {`{"werte":[71.#,48.2,1.81]}`, `{"werte":[48.2,1.81]}`, "", "| 71.5 |"},
		"a list with a gap at its end": {`{"werte":[71.#,48.2,1.81]}`, `{"werte":[72.5,48.2,null]}`, "", "| 72.5 |"},
		"one day":                      {`{"salt":"1# days"}`, `{"salt":"1 day"}`, "", "| 1.0 |"},
		"a unit of three words":        {`{"flow":"2.# gallons per minute"}`, `{"flow":"9.5 gallons per minute"}`, "", "| 9.5 |"},
		"a gap in a list":              {`{"werte":[71.#,48.2,1.81]}`, `{"werte":[71.5,null,1.81]}`, "", ""},
		"a unit of SenML":              {`[{"bn":"a","n":"temp","u":"Cel","v":21.#},{"n":"hum","u":"%RH","v":40}]`, `[{"bn":"a","n":"temp","u":"K","v":294}]`, "Unit", ""},
		"a point":                      {`{"bar":"1,4#"}`, `{"bar":"1.452"}`, "", "| 1.452 |"},
		"a thousand":                   {`{"watt":"98#,5"}`, `{"watt":"1.012"}`, "", "| 1012.0 |"},
		"a long unit":                  {`{"flow":"12,# Liter/Minute"}`, `{"flow":"9,5 Liter/Minute"}`, "", "| 9.5 |"},
	} {
		f := afterwards(t, rounds("site/a17 "+c.well), "site/a17 "+c.later)
		var alerts string
		for _, a := range f.Engine.ActiveAlerts() {
			alerts += strings.TrimPrefix(a.Rule, "Site")
		}
		if rows := newest(t, f); alerts != c.alert || !strings.Contains(rows[0], c.has) {
			t.Errorf("%s: alerts %q, rows %q\n%s", name, alerts, rows, f.RulesYAML())
		}
	}
}

// The short time for silence counts for those that measure, and the long one for all.
func TestADoorBesideThermometers(t *testing.T) {
	heard := rounds(`zigbee2mqtt/bath {"temperature":2#.5,"battery":90}`, `zigbee2mqtt/hall {"temperature":1#.5,"battery":90}`)
	f, err := Find(append(heard, rounds(`zigbee2mqtt/gate {"contact":true,"battery":90}`)[5]), Options{Now: start})
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"WHERE temperature IS NOT NULL)\"\n        by: [device]\n        absent_for: 5m", "from: zigbee2mqtt\n        by: [device]\n        absent_for: 48h"} {
		if !strings.Contains(f.RulesYAML(), want) {
			t.Errorf("want %s in\n%s", want, f.RulesYAML())
		}
	}
}

// A door that nobody opens is not silent. A freezer with a door is.
func TestWhatSendsOnlyChanges(t *testing.T) {
	for payload, want := range map[string]string{
		`{"name":%q,"state":%q}`:              "#- {alert: DepotSilent",
		`{"name":%q,"state":%q,"battery":97}`: "absent_for: 48h\n",
	} {
		if f, err := Find(changes(payload, "gate", "shed"), Options{Now: start}); err != nil || !strings.Contains(f.RulesYAML(), want) {
			t.Errorf("%s: %v\n%s", payload, err, f.RulesYAML())
		}
	}
	f, err := Find(rounds(`cold/f1 {"temp":-18.#,"door":"open"}`, `cold/f1 {"temp":-18.#,"door":"closed"}`)[:11], Options{Now: start})
	if err != nil || !strings.Contains(f.RulesYAML(), "absent_for: 5m\n") {
		t.Errorf("%v\n%s", err, f.RulesYAML())
	}
}

// A fault that is over leaves its list, and that is no silence. The device keeps one alert, also if that list is its only stream.
func TestAListOfFaultsMayBeEmpty(t *testing.T) {
	const faulty = `cold/a17 {"temp":4.#,"alarms":[{"code":12,"level":"high"},{"code":31,"level":"low"}]}`
	for i, heard := range [][]recording.Message{rounds(strings.Replace(faulty, `"temp":4.#,`, "", 1)), rounds(faulty), rounds(faulty, `cold/b18 {"temp":6.#,"alarms":[]}`)} {
		off := min(i, 1)
		f, err := Find(heard, Options{Now: start})
		if err != nil {
			t.Fatal(err)
		}
		if rules := f.RulesYAML(); strings.Count(rules, "Silent\n") != 1 || strings.Count(rules, "Silent, from") != off {
			t.Errorf("want one alert for silence, and %d behind #:\n%s", off, rules)
		}
	}
}

func TestAProbeThatSaidZeroOnceIsListed(t *testing.T) {
	heard := append(rounds("pump/p1/return_temperature 0.000")[:1], rounds("pump/p1/flow_temperature 35.#")...)
	if list := observations(found(t, heard, Options{}).Constants); len(list) != 1 || !strings.Contains(list[0],
		"0 in `return_temperature`") {
		t.Error(list)
	}
}

// The message in the middle has no reading, and one like it comes last.
func TestWhatWasHeardToBeNoReading(t *testing.T) {
	for _, c := range []struct{ well, ill, want string }{
		{`{"Total_in":3234.1#,"Power":69#}`, `{"Total_in":0,"Power":0}`, "total_in = 3234.15"},
		{`{"temp":49.#,"sensor":"ok"}`, `{"temp":-13.5,"sensor":"cutoff"}`, "temp = 49.5"},
		{`{"lat":53.5#,"lon":10.0#,"alt":2#,"sat":1#}`, `{"lat":53.51,"lon":10.01,"alt":0,"sat":0}`, "lat = 53.55 AND alt = 25"},
	} {
		heard := rounds("site/d1 " + c.well)
		heard[2].Payload = []byte(c.ill)
		if f := afterwards(t, heard, "site/d1 "+c.ill); rowsWhere(t, f, "site_now WHERE "+c.want) != 1 {
			t.Error(c.ill, f.PipelineSQL())
		}
	}
}

func TestWordsThatOnlyLookLikeAFaultHideNothing(t *testing.T) {
	checkSite(t, siteOf(`* van/v1 {"lat":52.52,"lon":13.41,"fix":"normal"}`, `* room/r1 {"radon":{"value":«90¦95¦99¦430¦450»,"quality":"«good¦good¦good¦bad¦bad»"}}`, `want {"values":[52.52,450]}`))
}
