package discover

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"signalbox/cmd/signalbox/discover/internal/infer"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/traits"
)

func TestTheMainValueIsAMeasurement(t *testing.T) {
	for line, want := range map[string]string{
		`a/b1 {"priority_level":2,"report":50.#}`:                 "report",
		`a/b1 {"temp_switch_status":11,"water_temperature":55.#}`: "water_temperature",
		`a/b1 {"temp_setpoint":-18.0,"temp_goods":-17.#}`:         "temp_goods",
		`a/b1 {"current_tariff":1,"current_usage":0.6#}`:          "current_usage",
		`a/b1 {"target_temp":412.#,"ambient_temp":23.#}`:          "target_temp",
		`a/b1 {"temp_plate":-32.#,"humidity":55.#}`:               "temp_plate",
		`a/b1 {"temperature":null,"humidity":55.#}`:               "temperature",
		`a/b1 {"temp":-18,"evaporator_temp":-25.#,"power":18#.5}`: "temp",
	} {
		if s := found(t, rounds(line), Options{}).Streams[0]; s.MainValue().Name != want || !s.MainValue().Watched {
			t.Errorf("%s: %s", line, s.MainValue().Name)
		}
	}
	if c := found(t, rounds(`a/b1 {"val":true,"ts":NOW,"lc":OLD}`), Options{}).Streams[0].MainValue(); c != nil {
		t.Error("a time is the main value:", c.Name)
	}
}

// However much a message has before a measurement, that is shown, has a mean, and grows old by itself. What has no room is named.
func TestMeasurementsBehindManyNumbers(t *testing.T) {
	for _, n := range []int{20, traits.MaxMeans + 5} {
		var members []string
		for i := range n {
			members = append(members, fmt.Sprintf(`"limit_%c%c":%d`, 'a'+i/26, 'a'+i%26, 7+i))
		}
		before := `mill/m1 {"temp":20.#,` + strings.Join(members, ",")
		f := afterwards(t, rounds(before+`,"grit":4.#}`), strings.ReplaceAll(before, "#", "1")+"}")
		if rowsWhere(t, f, "mill_now WHERE grit_time < time") != 1 || rowsWhere(t, f, "mill_minutes WHERE grit = 4.1") != 1 || !slices.Contains(infer.CardColumns(f.Streams[0]), "grit") {
			t.Errorf("%d: shown are %v\n%s", n, infer.CardColumns(f.Streams[0]), f.PipelineSQL())
		}
		if strings.Contains(fmt.Sprint(notes(f)), "stored without them (limit_") != (n > traits.MaxMeans) {
			t.Errorf("%d: %q", n, notes(f))
		}
	}
}

func TestValuesMakeNoRows(t *testing.T) {
	var inverter, freezers []string
	for i := range 3 * model.MaxProperties / 2 {
		inverter = append(inverter, fmt.Sprintf("sun/inv1/%c%cx_%s %d.#", 'a'+i/26, 'a'+i%26, []string{"voltage", "power", "temp", "energy"}[i%4], 10*i))
		freezers = append(freezers, fmt.Sprintf("shop/%c%cx -18.#", 'k'+i/26, 'a'+i%26))
	}
	for _, c := range []struct {
		lines []string
		rows  int
	}{
		{inverter, 1},
		{freezers, len(freezers)},
		{[]string{"oven/config/day_temp 21.0", "oven/config/night_temp 17.0", "oven/config/party_temp 22.0"}, 1},
		{[]string{"car/battery/percentage 8#", "car/battery/rangeCityKm 21#", "car/battery/rangeRoadKm 18#", "car/battery/fullInMinutes 10#"}, 1},
		{[]string{`plc/p1 {"list":[{"flag":"REG001","value":3.#},{"flag":"REG002","value":5.#}]}`, `plc/p2 {"list":[{"flag":"REG001","value":3.#},{"flag":"REG002","value":5.#}]}`}, 2},
	} {
		if have := rowCounts(t, found(t, rounds(c.lines...), Options{})); !slices.Equal(have, []int{c.rows}) {
			t.Errorf("%s: %v rows, want %d", c.lines[0], have, c.rows)
		}
	}
}

func TestWhatALaterMessageLeaves(t *testing.T) {
	for name, c := range map[string]struct{ heard, later, rows string }{
		"an update": {`m/all {"dev":"NB v0.5","imei":"867723052048750","l":1.#}` + "\n" + `m/all {"dev":"NB v0.5","imei":"867723052048751","l":7.#}`,
			`m/all {"dev":"NB v0.6","imei":"867723052048750","l":1.9}`, "l < 5"},
		"a plug":        {`m/c1 {"data":{"port":{"value":"DISCONNECTED"}}}` + "\n" + `m/c1 {"data":{"soc":{"value":7#}}}`, `m/c1 {"data":{"soc":{"value":70}}}`, "port = 'DISCONNECTED'"},
		"a failed read": {`m/p1 {"tag":"MeltTemp","value":20#.5,"success":true}` + "\n" + `m/p1 {"tag":"Running","value":true,"success":true}`, `m/p1 {"tag":"Running","value":false,"success":false}`, "running"},
		"no direction":  {`m/p1 {"speed":1.#,"bearing":12#.5}` + "\n" + `m/p2 {"speed":0.0,"bearing":-1}`, `m/p1 {"speed":0,"bearing":-1}`, "bearing IS NOT NULL"},
	} {
		f := afterwards(t, rounds(strings.Split(c.heard, "\n")...), c.later)
		if rowsWhere(t, f, f.Streams[0].Name+"_now WHERE "+c.rows) != 1 {
			t.Errorf("%s:\n%s", name, f.PipelineSQL())
		}
	}
}

func TestNamesInOtherCapitals(t *testing.T) {
	for _, lines := range [][]string{{"a/b mem,host=a used=1#,Used=2#"}, {"a/b mem,host=a used=1#", "a/b mem,Host=b Used=2#"}, {"a/b mem,host=a Time=2#,used=1#"}} {
		f := found(t, rounds(lines...), Options{})
		if rowsWhere(t, f, "mem_now WHERE host = 'a' AND used = 15") != 1 || !strings.Contains(fmt.Sprint(notes(f)),
			"differ only in case") {
			t.Errorf("%q: %q", lines, notes(f))
		}
	}
}

func TestEachBranchHasItsOwnTime(t *testing.T) {
	lines := []string{"car/c1/battery/voltage 12.#", "car/c1/battery/timestamp OLD", "car/c1/cabin/temperature 7.#", "car/c1/cabin/timestamp NOW"}
	if f := found(t, rounds(lines...), Options{Devices: []Devices{"car/{car}/#"}}); rowsWhere(t, f, "car_now WHERE time - battery_voltage_time > INTERVAL 30 SECONDS AND time - cabin_temperature_time < INTERVAL 30 SECONDS") != 1 {
		t.Error(f.PipelineSQL())
	}
}

func TestNumbersThatStayAreNamed(t *testing.T) {
	for line, want := range map[string]string{
		`log/l1 {"channels":[0.000,5.#,-20.#]}`: "0 in `channels_1`",
		`ac/a1 {"temp":21.#,"dead_band":255}`:   "255 in `dead_band`",
	} {
		if why := found(t, rounds(line), Options{}).Explain(); !strings.Contains(why, want) {
			t.Errorf("%s: %s", line, why)
		}
	}
}
