package discover

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/cmd/signalbox/discover/internal/check"
	"signalbox/edge/recording"
)

func found(t *testing.T, messages []recording.Message, opt Options) *Plan {
	t.Helper()
	opt.Now = start
	f, err := Find(messages, opt)
	if err != nil {
		t.Fatal(err)
	}
	loads(t, f)
	return f
}

// rowCounts are the rows of each table of newest values, the most first.
func rowCounts(t *testing.T, f *Plan) (out []int) {
	t.Helper()
	for _, s := range f.Streams {
		n, err := check.RowCount(f.Engine, s)
		if err != nil {
			t.Fatal(err)
		}
		out = append(out, n)
	}
	slices.Sort(out)
	slices.Reverse(out)
	return out
}

// Properties are values of one device, and places are devices, wherever their names stand and however alike their values are.
func TestPropertiesAndPlaces(t *testing.T) {
	for names, rows := range map[string]int{
		"efficiency modulation": 1, "进水压力 水池液位": 1, "heatDemand valvePosition": 1,
		"attic cellar": 2, "ac1 ac2 heat1": 3, "production warehouse": 2, "storage garage": 2, "production quality": 2,
	} {
		for _, way := range []string{"site/%s 4%d.#", `site/all {"name":"%s","value":4%d.#}`} {
			var lines []string
			for i, name := range strings.Fields(names) {
				lines = append(lines, fmt.Sprintf(way, name, i))
			}
			if f := found(t, rounds(lines...), Options{}); !slices.Equal(rowCounts(t, f), []int{rows}) || len(f.Losses) > 0 {
				t.Errorf("%q: %v rows, want %d; lost %v", lines, rowCounts(t, f), rows, f.Losses)
			}
		}
	}
}

func TestNoDeviceIsInventedOrMixed(t *testing.T) {
	for name, c := range map[string]struct {
		messages []recording.Message
		rows     []int
	}{
		"the bridge":                {rounds("vent/bridge/availability online", "vent/v1a/availability online", "vent/v2a/availability online", "vent/v1a/rpm 90#", "vent/v2a/rpm 80#"), []int{2, 1}},
		"a control room":            {rounds(`works/control {"temp":21.#,"hum":40,"co2":60#}`, `works/hall {"temp":17.#,"hum":50}`), []int{2}},
		"two departments":           {rounds(`works/production {"temp":21.#,"hum":40}`, `works/quality {"temp":17.#,"hum":50}`), []int{2}},
		"in and out":                {rounds(`meter/state {"energy":{"import":{"sum":81.#,"day":2},"export":{"sum":5.#,"day":1}}}`), []int{1}},
		"a value that comes again":  {changes(`{"duration":%.1s%.0s}`, "1", "3", "4"), []int{1}},
		"a pump that starts":        {replaced(rounds(`farm/data {"temp":31.#,"soil":41,"pump":0}`), 3, `"pump":0`, `"pump":1`), []int{1}},
		"two pumps":                 {rounds(`farm/data {"temp":31.#,"pump":0}`, `farm/data {"temp":51.#,"pump":1}`), []int{2}},
		"numbers of each kind":      {rounds(`tt/house/sensor/2/state {"state":"ON","temp":20.#,"hum":40}`, `tt/house/sensor/7/state {"state":"ON","temp":18.#,"hum":41}`, `tt/house/motor/2/state {"state":"OFF","position":1#,"left":3}`), []int{2, 1}},
		"a service lift":            {rounds("lifts/service/floor #", "lifts/service/trips 1#", "lifts/guest/floor #", "lifts/guest/trips 2#", "lifts/guest/fault 0"), []int{2}},
		"a name twice in the topic": {rounds("hub/attic/f/attic:temperature 20.#", "hub/attic/f/attic:humidity 4#", "hub/porch/f/porch:temperature 9.#", "hub/porch/f/porch:humidity 7#"), []int{2}},
		"presses":                   {rounds(`gw/up [{"id":"Hall.Press1.OilTemp","v":45.#},{"id":"Hall.Press1.Speed","v":16.#},{"id":"Hall.Press2.OilTemp","v":48.#},{"id":"Hall.Press2.Speed","v":19.#}]`), []int{2}},
		"all of them":               {rounds(`bike/pack/0/status {"volts":50.#,"soc":71}`, `bike/pack/1/status {"volts":51.#,"soc":74}`, `bike/pack/all/status {"total_power":48#.5,"avg_volts":51}`), []int{2, 1}},
		"events":                    {rounds(`mast/hd/sc-40917 [{"sensor_id":"Temperature","value":23.#}]`, `mast/hd/sc-41152 [{"sensor_id":"Temperature","value":27.#}]`, `mast/events/sc-41152 [{"sensor_id":"Temperature","state":"WARM"}]`), []int{2, 1}},
		"machines that are on":      {rounds(`shop/all {"freezer1":0,"fridge2":1,"chiller3":0}`), []int{3}},
		"an empty list":             {rounds(`gw/data [{"mac":"4C:75:25:C1:0A:92","temp":4.#}]`, `gw/data []`), []int{1}},
	} {
		if f := found(t, c.messages, Options{}); !slices.Equal(rowCounts(t, f), c.rows) || len(f.Losses) > 0 {
			t.Errorf("%s: %v rows, want %v; lost %v", name, rowCounts(t, f), c.rows, f.Losses)
		}
	}
}

// What stands beside a number says whether it is measured.
func TestNumbersByTheirNeighbours(t *testing.T) {
	for _, c := range [][3]string{
		{`{"temp1":21.#,"temp2":55.#,"temp3":-40}`, "temp3", "= -40"},
		{`{"temp1":21.#,"temp2":888.8}`, "temp2", "IS NULL"},
		{`{"temp":4.#,"lat":0.0,"lon":0.0,"altitude":0}`, "altitude", "IS NULL"},
		{`{"temp":4.#,"lat":53.5,"lon":9.9,"altitude":0}`, "altitude", "= 0"},
	} {
		f := found(t, rounds("box/b1 "+c[0]), Options{})
		if b, err := f.Engine.Query("SELECT * FROM box_now WHERE " + c[1] + " " + c[2]); err != nil || b.Len != 1 {
			t.Errorf("%q: %v %q", c, err, newest(t, f))
		}
	}
}

func TestWhatIsSaidAloud(t *testing.T) {
	for want, lines := range map[string][]string{
		"`port1_pdin` (e.g. 024A) and `port2_pdin`": {`io/m1 {"temperature":4#,"port1_pdin":"024A",` +
			`"port2_pdin":"01B#"}`},
		"nothing is stored for measurement `p1/temp`": {`gw/up [{"n":"p1.temp"},{"n":"p1.flow","v":16.#},` +
			`{"n":"p2.temp","v":48.#},{"n":"p2.flow","v":19.#}]`},
		"may be one number or two":                 {"tank/limits 10,3#", "tank/temp 21.#"},
		"`dust`: a message repeats the field `cf`": {`dust/d1 {"cf":5,"cf":7,"pm1":5}`},
		"format of Elsys, and are decoded into columns `temperature`": {`lora/up {"eui":"A81758FFFE9C5FA8",` +
			`"data":"0100c#022a070e1a"}`},
		"pass --bytes bat/amps": {"bat/amps \xff\xa3", "bat/temp 21.#"},
		"0 in `temperature`": {"ahu/temperature/attic 17.#",
			"ahu/temperature/cellar 2.#", "ahu/temperature/garage 0.0"},
		"(Homie)": {"own/d1/air/temp 21.#", "own/d1/air/temp/$unit °C",
			"own/d1/air/temp/$datatype float"},
		"`speed` (e.g. `1000M`)":                      {"net/lan1/speed 1000M", "net/lan1/rx 17#"},
		"`voltage_12v` in the topic is a measurement": {"car/power/voltage_12v 14.#", "car/motion/speed 9#.5"},
		") or `last_update` (": {"vent/v1/date OLD", "vent/v1/last_update NOW", "vent/v1/temp " +
			"21.#"},
		"`$.last_seen`, which has matched it so far": {`cold/c1 {"timestamp":NOW,"last_seen":NOW,"temp":4.#}`},
	} {
		var out strings.Builder
		if err := show(found(t, rounds(lines...), Options{}), &out); err != nil || !strings.Contains(out.String(), want) {
			t.Errorf("%v, want %s\n%s", err, want, &out)
		}
	}
}

// The old time of a retained message does not speak against a clock that runs.
func TestKeptMessagesHideNoClock(t *testing.T) {
	kept := recording.Message{Topic: "zone/1", Payload: fmt.Appendf(nil, `{"open":true,"since":%d}`, start.Unix()-5000), At: start.Add(-time.Second), Retained: true}
	if f := found(t, append([]recording.Message{kept}, rounds(`zone/1 {"open":false,"since":NOW}`)...), Options{}); f.Drafts[0].Time.From != "$.since" {
		t.Error(f.EdgeYAML())
	}
}

// One line, and one answer, take back a guess for all streams that it names.
func TestGuessOfSeveralStreams(t *testing.T) {
	messages := rounds(`a/data {"room":"east","temp":4.#}`, `a/data {"room":"west","temp":19.#}`, `b/state {"room":"east","kw":4.#,"hz":50}`, `b/state {"room":"west","kw":19.#,"hz":50}`)
	if f := found(t, messages, Options{}); len(f.Guesses) != 1 || strings.Count(f.Guesses[0].String(), "--pivot") != 2 {
		t.Errorf("%v", f.Guesses)
	}
	f := found(t, messages, Options{})
	if f, err := f.With(f.Guesses[0].Overrides()...); err != nil || !slices.Equal(rowCounts(t, f), []int{1, 1}) {
		t.Error(err, f.Explain())
	}
}

func TestShortListInRows(t *testing.T) {
	f := found(t, rounds(`box/b1 {"list":[{"name":"temp","value":21.#},{"name":"hum","value":4#}]}`), Options{Pivots: map[string][]string{"box": {}}})
	if !slices.Equal(rowCounts(t, f), []int{2}) {
		t.Error(f.EdgeYAML())
	}
}

func TestARetainedTimeWithoutZone(t *testing.T) {
	kept := recording.Message{Topic: "shop/f2", Payload: []byte(`{"time":"2026-03-17 05:10:00","temp":3.5}`), At: start.Add(-time.Second), Retained: true}
	f := found(t, append([]recording.Message{kept}, rounds(`shop/f1 {"time":"2026-03-17T06:0#:05Z","temp":4.#}`)...), Options{})
	if rowsWhere(t, f, "shop_now WHERE minute(time) = 10") != 1 {
		t.Error(newest(t, f), f.Explain())
	}
}

func TestAspectsOfOneDevice(t *testing.T) {
	for _, c := range []struct {
		way, names string
		rows       int
	}{
		{"ahu/temperature/%s 1%d.#", "zuluft abluft", 1},
		{"scale/s7/weight/%s 1%d.#", "gross net", 1},
		{"vat/a17/temp/%s 1%d.#", "upper middle lower", 1},
		{"van/a17/tyre/%s/pressure 2.%d#", "frontLeft frontRight rearLeft", 1},
		{"farm/temperature/%s 1%d.#", "upper lower", 2},
		{"shop/s1/freezers/%s/temp -1%d.#", "left right", 2},
		{"shop/s1/%s/temp -1%d.#", "left_freezer right_freezer", 2},
		{"shop/temperature/%s 1%d.#", "supply_room waste_room", 2},
		{"shop/temperature/%s 1%d.#", "fresh_fish fresh_meat", 2},
		{`works/%s {"ph":7.%d#,"temp":12.#}`, "inlet outlet", 2},
	} {
		var lines []string
		for i, name := range strings.Fields(c.names) {
			lines = append(lines, fmt.Sprintf(c.way, name, i))
		}
		if f := found(t, rounds(lines...), Options{}); !slices.Equal(rowCounts(t, f), []int{c.rows}) || len(f.Losses) > 0 {
			t.Errorf("%q: %v rows, want %d; lost %v", lines, rowCounts(t, f), c.rows, f.Losses)
		}
	}
}
