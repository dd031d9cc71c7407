package discover

import (
	"fmt"
	"strings"
	"testing"
)

// The likeliest scale is taken and reported, until the user sets one.
func TestScaleIsReported(t *testing.T) {
	messages := rounds(`cold/c1 {"temp":-185#,"fan":3}`, `cold/c2 {"temp":-203#,"fan":2}`)
	for _, c := range []struct{ typed, has, note string }{
		{"", "-18.55", "`temp` = -2035 is stored as -20.35"},
		{"cold.temp.divide=100", "-18.55", ""},
		{"cold.temp.divide=10", "-185.5", ""},
		{"cold.temp.divide=1", "-1855.0", ""},
	} {
		f, err := corrected(found(t, messages, Options{}), c.typed)
		if err != nil {
			t.Fatal(err)
		}
		rows, notes := strings.Join(newest(t, f), "\n"), strings.Join(notes(f), "\n")
		if !strings.Contains(rows, c.has) || !strings.Contains(notes, c.note) || c.note == "" && notes != "" || len(f.Losses) > 0 {
			t.Errorf("%q: want %s and the note %q, have\n%s\n%s\nlost %v", c.typed, c.has, c.note, rows, notes, f.Losses)
		}
	}
}

// Numbers are divided only where they are impossible as they are, or where a second witness speaks for it. Others that may need it are named.
func TestWholeNumbers(t *testing.T) {
	for _, c := range []struct{ payload, has, note, asSent string }{
		{`{"temp":214#}`, " 21.45 ", "`temp` = 2145 is stored as 21.45", ""},
		{`{"temp":21#,"humidity":4#}`, " 21.5 ", "divided by a guessed factor", ""},
		{`{"t":21#,"h":54#}`, " 21.5 ", "`h` = 545 is stored as 54.5", ""},
		{`{"temp":-18#,"rh":55#}`, " -18.5 ", "`rh` = 555 is stored as 55.5", ""},
		{`{"temp":85#,"t_ext_temp":214#}`, " 8.55 ", "divided by a guessed factor", ""},
		{`{"room_temp":20#,"flow_temp":44#,"tank_temp":53#,"return_temp":39#,"flame_temp":583#}`, " 44.5 ",
			"`flame_temp` = 5835 is stored as 583.5", ""},
		{`{"voltage":230#,"frequency":4998,"current":4#}`, " 230.5 ", "divided by a guessed factor",
			"`current_value` (e.g. 45)"},
		{`{"temp_inside":20#,"temp_outside":30,"setpoint":220}`, " 22.0 ", "`temp_outside` = 30 is stored as 3", ""},
		{`{"pv_w":684#,"pv_v":285#}`, " 6845.0 ", "`pv_v` (e.g. 2855) are outside the usual range", "`pv_w` (e.g. 6845)"},
		{`{"frequency":52#,"temp":57.8}`, " 525.0 ", "(e.g. 525) are outside the usual range", ""}, // not that of the mains
		{`{"humidity":606#,"temp_f":748#}`, " 7485.0 ", "divided by a guessed factor", "`temp_f` (e.g. 7485)"},
		{`{"lat":51478543#,"alt":86#}`, " 51.4785435 ", "divided by a guessed factor", "`alt` (e.g. 865)"},
		{`{"lat":6017012#}`, " 60.170125", "divided by a guessed factor", ""},
		{`{"lat":60170123#,"lon":4940000#}`, " 4.9400005", "divided by a guessed factor", ""},
		{`{"tmp":-17#,"ambient_tmp":20#,"tmp_lset":-18}`, " -18.0 ", "`tmp` = -175 is stored as -17.5",
			"`tmp_lset` (e.g. -18)"},
		{`{"cpu_percent":25#}`, " 255.0 ", "(e.g. 255) are outside the usual range", ""}, // of several cores
		{`{"ph":7#}`, " 7.5 ", "divided by a guessed factor", ""},
		{`{"temp":84#,"ph":73#}`, " 845.0 ", "`temp` (e.g. 845) are outside the usual range", ""}, // tenths or hundredths
		{`{"oil_temp":77.#,"errors":{"oil_temp":2014}}`, " 2014.0 ", "(e.g. 2014) are outside the usual range", ""},
		{`{"speed":4.#,"heading":511}`, " 4.5 ", "ignore them: 511 in `heading`", ""},
		{`{"temp":21#}`, " 215.0 ", "`temp` (e.g. 215) are outside the usual range, and are stored as sent", ""},
		// of an oven
		{`{"temp":-19#,"battery":80}`, " -195.0 ", "`temp` (e.g. -195) are outside the usual range", "`battery` (e.g. 80)"},
		// of liquid nitrogen
		{`{"temp":21#,"humidity":4.5}`, " 215.0 ", "`temp` (e.g. 215) are outside the usual range", ""},
		// the device can write fractions
		{`{"temp":293#}`, " 2935.0 ", "`temp` (e.g. 2935) are outside the usual range", ""},
		// tenths of a kelvin
		{`{"temp":-127,"humidity":55.#}`, "Z | 55.5 ", "ignore them: -127 in `temp`", ""},
		// no probe
		{`{"voltage":230#}`, " 2305.0 ", "`voltage` (e.g. 2305) are outside the usual range", ""},
		{`{"l1_volts":230#,"volts_sf":-1,"dc_volts":41#,"dc_volts_sf":0}`, " 230.5 | 2026-03-17T06:05:05.000000Z | -1.0 | 2026-03-17T06:05:05.000000Z | 415.0", "", ""},
		{`{"w":412#,"w_scale":10}`, " 4125.0 ", "look like scale factors", ""},
		{`{"t":21#,"r7":4#}`, " 215.0 ", "", "`t` (e.g. 215), `r7` (e.g. 45)"},
		{`{"wind_speed":3#,"energy_today":14#,"r7":4.#}`, " 35.0 ", "", "`wind_speed` (e.g. 35), `energy_today` " +
			"(e.g. 145)"}, // beside a fraction, too
		{`{"points":[{"id":"n1","value":35#},{"id":"n2","value":2.#}]}`, " 355.0",
			"readings go into one column, `value`", "measurement `n1` (e.g. 355)"},
		{`{"s":21#,"pause_s":4#}`, " 215.0 ", "", "`s` (e.g. 215)"},
		{`{"value":21#,"unit":"kPa"}`, " 215.0 ", "", ""},
		{`{"co2":61#,"humidity":4#,"uptime":90#,"rssi":-7#,"passengers":3#}`, " 615.0 ", "", ""},
		{`{"voltage":300#,"battery":90}`, " 3005.0 ", "", ""},
		{`{"nozzle_temp":21#}`, " 215.0 ", "", "`nozzle_temp` (e.g. 215)"},
		{`{"temp":"61# °F"}`, " 615.0 ", "", ""},
		{`{"temp":21#.0,"humidity":55#.0}`, " 21.5 ", "`humidity` = 555 is stored as 55.5", ""},
		// registers that a gateway writes as floats
		{`{"temp":-185#.0}`, " -18.55 ", "divided by a guessed factor", ""},
		{`{"pressure":23#.0}`, " 235.0 ", "", "`pressure` (e.g. 235)"},
		{`{"pressure":23#.0,"flow":1.#5}`, " 235.0 ", "", ""},
		{`{"temp":153#.0,"weight":12.#5}`, " 1535.0 ", "`temp` (e.g. 1535) are outside the usual range", ""}, // of a foundry
		{`{"temp":160#.0}`, " 1605.0 ", "`temp` (e.g. 1605) are outside the usual range", ""},
		{`{"power":6530#.5}`, " 65305.5 ", "", ""}, // no register has a fraction
		{`{"weight":21.#5,"decimals":1}`, " 21.55 ", "", ""},
		{`{"temp":21#.5}`, " 215.5 ", "", ""},
		{`{"ph":72#.18}`, " 725.18 ", "`ph` (e.g. 725.18) are outside the usual range", ""}, // or be a phase
		{`{"frequency":868}`, " 868.0 ", "", "`frequency` (e.g. 868)"},
	} {
		f, err := Find(rounds("hall/probe1 "+c.payload, "hall/probe2 "+c.payload), Options{Now: start})
		if err != nil {
			t.Fatal(err)
		}
		row, notes := newest(t, f)[0], strings.Join(notes(f), "\n")
		if !strings.Contains(row, c.has) || !strings.Contains(notes, c.note) || c.note == "" && notes != "" || len(f.Losses) > 0 {
			t.Errorf("%s: want %q and the note %q, have\n%s\n%s\nlost %v", c.payload, c.has, c.note, row, notes, f.Losses)
		}
		if _, asSent, _ := strings.Cut(strings.Join(observations(f.Integers), "\n"), ": "); asSent != c.asSent || !strings.Contains(f.EdgeYAML(), c.asSent) {
			t.Errorf("%s: taken as sent are %q, want %q there and in edge.yaml", c.payload, asSent, c.asSent)
		}
	}
}

// One impossible number among usual ones is a fault of the sensor, and says nothing about the scale.
func TestOneFaultDividesNothing(t *testing.T) {
	messages := rounds(`cellar/c1 {"temp":1#,"humidity":4#}`)
	messages[2].Payload = []byte(`{"temp":2550,"humidity":255}`)
	f, err := Find(messages, Options{Now: start})
	if err != nil {
		t.Fatal(err)
	}
	if row := newest(t, f)[0]; !strings.Contains(row, " 15.0 ") || !strings.Contains(row, " 45.0 ") || len(notes(f)) == 0 {
		t.Errorf("%s, named is %q", row, notes(f))
	}
}

// A probe that begins to say -127 is gone: its last measurement stays, with its time.
func TestNoValueIsNotTheNewestOne(t *testing.T) {
	messages := rounds(`cold/c1 {"temp":-18.#,"door":false}`)
	messages[4].Payload, messages[5].Payload = []byte(`{"temp":-127,"door":false}`), []byte(`{"temp":-127,"door":true}`)
	f, err := Find(messages, Options{Now: start})
	if err != nil {
		t.Fatal(err)
	}
	if have, want := newest(t, f)[0], "c1 | 2026-03-17T06:05:05.000000Z | -18.3 | 2026-03-17T06:03:05.000000Z | true | 2026-03-17T06:05:05.000000Z"; have != want {
		t.Errorf("have %s, want %s", have, want)
	}
}

// A column that calculates stays a number when a message does not fit it.
func TestCalculatedColumnsStayNumbers(t *testing.T) {
	for good, bad := range map[string]string{
		`{"w":412#,"w_sf":-1}`: `{"w":4120}`,
		`{"data":"0201061BFF990405F18#4E20C350000CFFF803F4A15620B7F1E6168CAE2400"}`: `{"data":"0201061BFF990405F1"}`,
	} {
		messages := rounds("roof/r1 " + good)
		messages[2].Payload = []byte(bad)
		f, err := Find(messages, Options{Now: start})
		if err != nil {
			t.Fatal(good, err)
		}
		if c := f.Streams[0].MainValue(); c == nil || !c.Scaled {
			t.Errorf("%s: the main value is %+v", good, c)
		}
	}
}

// Integers of line protocol may count tenths as any others.
func TestIntegersOfLinesAreListed(t *testing.T) {
	f, err := Find(rounds("net/lp health,host=r1 voltage=24#i,packet_count=9#i"), Options{Now: start})
	if err != nil || strings.Join(observations(f.Integers), "") != "health: `voltage` (e.g. 245)" {
		t.Errorf("%v %q", err, observations(f.Integers))
	}
}

// A value that becomes a thousand times as large, and stays so, has another unit.
func TestOneLeapIsNamed(t *testing.T) {
	f, err := Find(append(rounds(`fan/a2 {"airflow":1.5#}`)[:3], rounds(`fan/a2 {"airflow":150#.5}`)[3:]...), Options{Now: start})
	if err != nil || !strings.Contains(strings.Join(notes(f), ""), "jumps from 1.52 to 1503.5") {
		t.Errorf("%v %q", err, notes(f))
	}
}

func TestAFactorInTheUnit(t *testing.T) {
	const record = `{"id":%d,"Unit":"%s","Value":%s}`
	for unit, want := range map[string]string{"Flow temperature (1e-2 deg C)": "| 63.65 |", "Energy (10 kWh)": "| 63650.0 |", "0.1 bar": "| 636.5 |", "Wind (10 min)": "| 6365.0 |"} {
		list := `{"DataRecord":[` + fmt.Sprintf(record, 0, "Power (W)", "12#") + "," + fmt.Sprintf(record, 1, unit, "636#") + "]}"
		f := found(t, rounds("mbus/12995211 "+list, "mbus/12995212 "+list), Options{Now: start})
		if row := newest(t, f)[0]; !strings.Contains(row, want) || strings.Contains(f.Explain(),
			"the number in it may be a scale factor") != (unit == "Wind (10 min)") {
			t.Errorf("%s: %s%s", unit, row, f.Explain())
		}
	}
}

func TestNoDoubtIsCutOff(t *testing.T) {
	var members []string
	for n := range 90 {
		members = append(members, fmt.Sprintf(`"circuit_%c%c_temp":-78`, 'a'+n/26, 'a'+n%26))
	}
	f := found(t, rounds(`heat/h1 {"flow":1.#,` + strings.Join(members, ",") + "}")[:2], Options{})
	if why := f.Explain(); strings.Count(why, "`circuit_dl_temp` (e.g. -78)") != 1 ||
		strings.Count(why, "-78 in `circuit_dl_temp`") != 1 {
		t.Error(why)
	}
}

func TestShortNamesAreScaledAsLongOnesAre(t *testing.T) {
	checkSite(t, siteOf(`* room/r1 {"t":«2141¦2143¦2142¦2144¦2145»,"h":4512}`, `want {"values":[21.45,45.12]}`))
	checkSite(t, siteOf(`* shop/f1 {"t":«43¦44¦45¦46¦47»,"rh":63}`, `* shop/f2 {"t":«-190¦-189¦-188¦-187¦-186»,"rh":71}`, `want {"values":[4.7,-18.6]}`))
}
