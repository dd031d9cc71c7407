package discover

import (
	"fmt"
	"strings"
	"testing"

	"signalbox/edge/recording"
)

// What tells two values apart in a message does so in the mappings, and what a list or a text is, is not read into it.
func TestMappingsKeepWhatMessagesSay(t *testing.T) {
	for name, c := range map[string]struct{ message, has, lacks string }{
		"signs":                        {`grid/m1 {"Q+":0.#,"Q-":4.#}`, "name: q_minus", "q_2"},
		"a head of any name":           {`water/m1 {"colunas":["dh","vazao","pressao"],"leituras":[[OLD,3#.1,2.5],[NOW,3#.2,2.6]]}`, "name: pressao", "value_"},
		"the start of a series":        {`cold/l1 {"start":OLD,"interval":20,"samples":[5.#,5.#1,5.#2]}`, `from: "$.start"`, "received"},
		"hours that stand":             {`pack/p1 {"fans":[{"run":true,"udiHours":21877},{"run":false,"udiHours":14302}]}`, "index(@)", "udiHours\", type: BIGINT"},
		"a status beside a value":      {`ef/l1 {"channels":[{"type":"temperature","value":3.#,"status":"OK"},{"type":"temperature","value":null,"status":"ERROR"}]}`, "name: status", "name: ok"},
		"a scale of one member":        {`zb/w1 {"Pressure":100#,"PressureScale":-1,"PressureScaledValue":1001#}`, `ScaledValue", type: DOUBLE, exponent`, `Pressure", type: DOUBLE, exponent`},
		"a dash":                       {`grid/m1 {"Energy-":0.#,"volts":23#.5}`, "name: energy,", "minus"},
		"lists of one name":            {`io/c1 {"current":[{"log":[{"ts":OLD,"avg":8.#},{"ts":NOW,"avg":8.#1}]}],"voltage":[{"log":[{"ts":OLD,"avg":3.#},{"ts":NOW,"avg":3.#1}]}]}`, "stream: io_voltage_log", "log_2"},
		"tariffs beside a period":      {`grid/m1 {"ENERGY":{"Period":35,"Tariff":[0.0,0.0],"Power":1#.5}}`, "$.ENERGY.Tariff[1]", "every"},
		"cells beside an interval":     {`pack/b1 {"interval":30,"cells":[3.2#,3.3#]}`, "$.cells[1]", "every"},
		"one of many, with equal ones": {`pack/b1 {"a":1.#,"b":2.#,"c":3.#,"d":4.#,"e":5.#,"f":6.#,"g":7.#,"h":8.#,"interval":30,"export":[0.0,0.0]}`, "index(@)", "every"},
		"codes with their units":       {`grid/m1 {"obis":{"1-0:1.8.0":[25.#,"kWh"],"1-0:1.7.0":[2.#,"kW"],"1-0:2.7.0":[0.#,"kW"]}}`, "['1-0:1.8.0'][0]", "index(@)"},
		"a mode that is no unit":       {`heat/t1 {"mode":"5DAY/2DAY","temp":2#.5}`, "name: mode", "unit:"},
		"a scale of another model":     {`/appliance/2103ab/publish {"header":{"namespace":"Appliance.Control.Electricity"},"payload":{"voltage":23121#}}`, "name: voltage", "divide: 10}"},
	} {
		f, err := Find(rounds(c.message), Options{Now: start})
		if err != nil {
			t.Fatal(name, err)
		}
		if _, mappings, _ := strings.Cut(f.EdgeYAML(), "\nmappings:"); !strings.Contains(mappings, c.has) || strings.Contains(mappings, c.lacks) {
			t.Errorf("%s: want %q and no %q:%s", name, c.has, c.lacks, mappings)
		}
	}
}

// A state beside the value of a list is not that value.
func TestStatesAreNoValues(t *testing.T) {
	f, err := Find(rounds(`mon/up {"list":[{"id":"s1","state":"0","kind":"Temperature","dataValue":"4.#"}]}`, `mon/up {"list":[{"id":"s2","state":"0","kind":"Humidity","dataValue":"5#.5"}]}`), Options{Now: start})
	if err != nil || strings.Contains(f.EdgeYAML(), "'].state") {
		t.Errorf("%v\n%s", err, f.EdgeYAML())
	}
}

// Readings that get the time of receipt say which other times their messages have, in a column or in none.
func TestTimesThatReadingsDoNotGet(t *testing.T) {
	for want, messages := range map[string][]recording.Message{
		"`cas` (": rounds(`lox/a {"cas":542959205,"kw":1.5}`, `lox/b {"cas":542959208,"kw":2.5}`,
			`lox/c {"cas":542959211,"kw":3.5}`)[:3],
		"`day_stamp` (e.g. 20260317)": rounds(`pv/p1 {"day_stamp":20260317,"kw":1.#}`),
		"(e.g. `2026-03-17T06:00:04Z`, seen": rounds(`depot/d1 [1,"2026-03-17T06:0#:04Z",{"points":[{"id":"a",` +
			`"kw":7.#},{"id":"b","kw":3.#}]}]`),
	} {
		f, err := Find(messages, Options{Now: start})
		if err != nil {
			t.Fatal(err)
		}
		if said := fmt.Sprint(notes(f), f.Losses); !strings.Contains(said, want) {
			t.Errorf("want %q, have %s and %q", want, said, notes(f))
		}
	}
}

// Where a table has no room for all columns, it shows what is measured.
func TestShownColumnsHaveTheReading(t *testing.T) {
	f, err := Find(rounds(`gas/g1 {"a":"x","b":"y","c":"z","d":"u","e":null,"f":null,"g":"w","total_m3":56#.5}`), Options{Now: start})
	var shown strings.Builder
	if err != nil || show(f, &shown) != nil || !strings.Contains(shown.String(), "565.5") || !strings.Contains(shown.String(), "columns more") {
		t.Errorf("%v\n%s", err, &shown)
	}
}

// A stream may be named like a table of another stream, whichever of them is found first.
func TestStreamNamedLikeATable(t *testing.T) {
	for _, names := range [][2]string{{"pump", "pump_minutes"}, {"pump_minutes", "pump"}, {"pump_now", "pump"}} {
		f := found(t, rounds(names[0]+`/dev101 {"runtime":4#.5,"starts":1#}`, names[1]+`/dev201 {"pressure":2.#,"flow":0.#}`), Options{})
		if len(f.Streams) != 2 {
			t.Errorf("%v: the streams are %v", names, f.StreamNames())
		}
	}
}
