package discover

import (
	"slices"
	"strings"
	"testing"
)

// What is measured is in the name of the column or of its stream, however deep it stands in a message or a topic.
func TestNamesKeepWhatIsMeasured(t *testing.T) {
	for want, lines := range map[string][]string{
		"mill.motor_current_l1":          {`mill/m1 {"temp":2#.5,"motor":{"current":{"L1":5.#,"L2":6.#}}}`},
		"mill.energy_active_in":          {`mill/m1 {"hz":50.#,"energy":{"active":{"value":{"in":5.#,"out":6.#}}}}`},
		"mill.probe_temperature":         {`mill/m1 {"payload":{"probe":{"temperature":2#.5}},"rssi":-6#}`},
		"line.upload_bandwidth":          {`line/m1 {"download":{"bandwidth":9#.5,"bytes":8#},"upload":{"bandwidth":2#.5}}`},
		"mill.temperature":               {`mill/m1 {"data":{"temperature":2#.5},"rssi":-6#}`},
		"mill.pump_running":              {`mill/m1 {"pump":{"running":true},"fan":{"rpm":90#}}`},
		"level_river.mean":               {`weir/w1/level/river {"max":14#,"mean":13#}`, `weir/w1/temp/river 5.#`},
		"mill.ticks_idle":                {`mill/m1 {"clock":70#,"ticks":{"idle":90#,"busy":1#}}`},
		"mill.grit":                      {`mill/m1 {"quern":{"grit":90#,"chaff":1#}}`},
		"mill.running_body":              {`mill/m1 {"running":{"body":true},"rpm":{"body":90#}}`},
		"van.range_est":                  {"van/k7/b/range/est 12#", "van/k7/b/soc 5#"},
		"van.battery_level":              {"van/k7/BatteryState/level 8#", "van/k7/speed 5#"},
		"meter.grid_received_tariff1":    {"meter/m1/grid/received/tariff1/reading 812.#", "meter/m1/model AB"},
		"energy_day.total":               {"hut/box/energy/day/total 12#", "hut/box/locked true"},
		"pack_temperatures.value":        {`pack/p1 {"temperatures":[{"id":"a","value":2#.5},{"id":"b","value":3#.5}]}`},
		"washer.acme_option_remainingms": {"hut/washer/acme_option_remainingms 90#", "hut/washer/acme_root_program Eco", "hut/washer/acme_setting_mains On", "hut/washer/acme_door_lid Closed"},
	} {
		f, err := Find(rounds(lines...), Options{})
		if err != nil {
			t.Fatal(err)
		}
		var have []string
		for _, s := range f.Streams {
			for _, c := range s.Columns {
				have = append(have, s.Name+"."+c.Name)
			}
		}
		if !slices.Contains(have, want) {
			t.Errorf("want %s, have %s", want, strings.Join(have, " "))
		}
	}
}

// The files are valid where names are made of the same words, and where a line only seems to be CSV.
func TestFilesAreValid(t *testing.T) {
	for _, lines := range [][]string{
		{"sun-box sun-box,unit=a watts=5#", `sun_box {"watts":5#,"volts":23#}`},
		{`kiln D,"A",1.#;x "y,2;0071`},
		{`msh/EU/2 {"a":1#,"b":2}`, `msh/EU/2/json/Long/!a1 {"from":7,"snr":1.#}`},
	} {
		if _, err := Find(rounds(lines...), Options{}); err != nil {
			t.Errorf("%s: %v", lines[0], err)
		}
	}
}
