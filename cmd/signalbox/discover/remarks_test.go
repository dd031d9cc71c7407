package discover

import (
	"strings"
	"testing"
)

func TestWhatNoMessageDecidesIsNamed(t *testing.T) {
	const v = "«21.1¦21.3¦21.2¦21.5¦21.4»"
	for remark, lines := range map[string][]string{
		"lon` as south or west": {`* m/p1 {"lat":` + v + `,"ns":"S","lon":70.65,"ew":"W"}`,
			`want {"values":[-21.4]}`},
		"`sign` (e.g. `-`) may say whether `temp` is negative": {`* m/p1 {"temp":` + v + `,"sign":"-"}`,
			`want {"values":[-21.4]}`},
		"`value_unit` (`C` and `V`) overwrite each other's latest `value` (21.1, then 3.61)": {`* m/p1 {"value":` + v +
			`,"unit":"C"}`,
			`15+30 m/p1 {"value":3.61,"unit":"V"}`, `want {"values":[21.4]}`},
		"`period` (`minute` and `day`) overwrite each other's latest `kwh` (21.1, then 480.5)": {`* m/p1 {"kwh":` + v +
			`,"period":"minute"}`,
			`15 m/p1 {"kwh":480.5,"period":"day"}`, `want {"values":[21.4]}`},
		"654.12 in `current_value`": {`* m/p1 {"current":«1.42¦0.51¦654.12¦653.91¦653.36»}`,
			`want {"values":[-2]}`},
		"-242.02 in `rtd`": {`* m/p1 {"rtd":«81.2¦81.4¦81.3¦-242.02¦-242.02»,"volts":3.1}`,
			`want {"values":[3.1],"never":[-242.02]}`},
		"timestamp seems to be in column `last_reading` (e.g. 10:55 AM)": {`* m/p1 {"temp":` + v + `,` +
			`"LastReading":"‹local:3:04 PM@-300›"}`,
			`want {"values":[21.4],"age":300}`},
		"`ago` (e.g. 240) seems to say how old": {`* m/p1 {"co2":612,"ago":240}`,
			`want {"values":[612],"age":240}`},
	} {
		t.Run(remark, func(t *testing.T) { checkSite(t, siteOf(append(lines, "named "+remark)...)) })
	}
}

func TestALetterOfOneDeviceDoesNotTurnAnother(t *testing.T) {
	said := checkSite(t, siteOf(`* m/p1 {"lat":"33.8612S","lon":"70.6512W"}`, `* m/p2 {"lat":"-33.8745","lon":"-70.6645"}`, `want {"of":["p2"],"values":[-33.8745,-70.6645]}`))
	if !strings.Contains(said, "lat` as south or west") {
		t.Error(said)
	}
}

func TestAnAnswerTurnsOneCoordinateAndEndsOnlyItsRemark(t *testing.T) {
	turn, err := ParseSetting("ship.lat.divide=-1")
	if err != nil {
		t.Fatal(err)
	}
	for _, message := range []string{`{"lat":"33.861#S","lon":"70.651#W"}`, `{"lat":33.861#,"ns":"S","lon":70.651#,"ew":"W"}`} {
		f := found(t, rounds("ship/p1 "+message), Options{Settings: []Setting{turn}})
		if notes, row := strings.Join(notes(f), " "), newest(t, f)[0]; !strings.Contains(row,
			"-33.8615") || strings.Contains(notes, "lat` as south or west") || !strings.Contains(notes,
			"--set ship.lon.divide=-1") {
			t.Errorf("%s: %s\n%s", message, row, notes)
		}
	}
}

func TestATelegramWithoutAHeading(t *testing.T) {
	checkSite(t, siteOf(`* m/p1 1.8.0(001234.«1¦2¦3¦4¦5»*kWh)‹x:0d0a›2.8.0(000234.5*kWh)`, `want {"values":[1234.5,234.5]}`))
}

// A row that may show an old value, or that of something else, is named with the reason.
func TestARowThatMayBeWrongIsNamed(t *testing.T) {
	const moves = "«20.9¦21.1¦21.0¦21.3¦21.4»"
	for remark, lines := range map[string][]string{
		"for 1 device, a status field in the latest message marks the reading as invalid, so the tables and alerts " +
			"ignore column `weight`": {`* ` +
			`scale/s1 {"weight":` + moves +
			`,"valid":«true¦true¦true¦false¦false»}`},
		"no value for measurement `r1/co2`": {`* air/r1 {"type":"temperature","value":` + moves + `}`,
			`* air/r1 {"type":"co2"«,"value":800¦,"value":810¦¦¦»}`},
		"column `status` are stored in the stream, but left out of its tables": {`* ` +
			`hub/object/acousticActivityLevel {"Present_Value":` + moves +
			`,"status":0}`, `* hub/object/combinedOccupancy {"Present_Value":1,"status":0}`},
		"may come from several: the values of column `status`": {`* park/p1 {"status":"free","count":9}`,
			`* park/p1 {"status":"occupied","count":31}`},
		"different `buffered` (`false` and `true`)": {`* log/l7 {"temp":` + moves + `,"buffered":false}`,
			`3+30 log/l7 {"temp":20.5,"buffered":true}`},
		"`minutes_ago` (e.g. 4) seems to say how old": {`* cgm/c1 {"glucose":` + moves + `,"minutes_ago":4}`},
		"consecutive readings, the newest last": {`* meter/m1 {"ts":‹s›,"interval":60,"voltage":[230.1,231.0,` +
			moves + `]}`},
	} {
		if said, _ := readSite(t, siteOf(append(lines, `want {"values":[21.4]}`)...)).play(t); !strings.Contains(said, remark) {
			t.Errorf("no %q in %s", remark, said)
		}
	}
}
