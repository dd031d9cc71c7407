package discover

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/deploy/dev/sample"
	"signalbox/deploy/dev/suite"
	"signalbox/edge/decode"
)

// waysToName write a device (D), the name of a measurement (N), its value (V) and perhaps a number for the two (I). Those with a list put all of them in its place.
var waysToName = []struct{ one, list string }{
	{one: `plant/data {"device_id":"<D>","tag":"<N>","value":<V>,"ts":NOW}`},
	{one: `plant/<D> {"head":{"what":"<N>"},"body":{"val":"<V>"}}`},
	{one: `plant/data <D>;<N>;<V>`},
	{one: `homeassistant/sensor/<D>-<N> <V>`},
	{`{"device":"<D>","point":"<N>","v":<V>,"q":192}`, `plant/all {"ts":NOW,"points":[%s]}`},
	{`{"id":"Hall.<D>.<N>","v":<V>}`, `plant/all {"ts":NOW,"values":[%s]}`},
	{`{"id":"<I>","name":"<N>","deviceName":"<D>","value":<V>}`, `plant/all [%s]`},
	{`{"sensor":"<N>@<D>","reading":<V>}`, `plant/all [%s]`},
}

// However a fleet writes names and values, each device has one row, and each measurement its column.
func TestNamesAndValuesGiveTheSameTable(t *testing.T) {
	t.Parallel()
	for seed := range sample.Count(t, uint64(12)) {
		r := rand.New(rand.NewPCG(seed, 3))
		names := []string{"oil_temp", "pressure", "motor_current", "flow", "speed", "humidity"}
		r.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
		names = names[:2+r.IntN(4)]
		var want []string
		var readings []*strings.Replacer
		for device := range 2 + r.IntN(3) {
			var row []string
			for _, name := range names {
				value := fmt.Sprint(10+r.IntN(80), ".")
				row, readings = append(row, value+"5"), append(readings, strings.NewReplacer("<D>", fmt.Sprint("mill", device), "<I>", fmt.Sprint(70100+len(readings)), "<N>", name, "<V>", value+"#"))
			}
			want = append(want, strings.Join(row, " | "))
		}
		for _, way := range waysToName {
			var lines []string
			for _, reading := range readings {
				lines = append(lines, reading.Replace(way.one))
			}
			if way.list != "" {
				lines = []string{fmt.Sprintf(way.list, strings.Join(lines, ","))}
			}
			f, err := Find(rounds(lines...), Options{Now: start})
			if err != nil {
				t.Fatal(seed, err)
			}
			s := f.Streams[0]
			b, err := f.Engine.Query(fmt.Sprintf("SELECT %s FROM %s%s ORDER BY %s", prose.QuoteNames(names), s.Name, model.NowTable, prose.QuoteNames(s.Keys())))
			if err != nil || !slices.Equal(flat(cells(b)), want) || len(f.Losses) > 0 {
				t.Errorf("seed %d, %s: %v, lost %v\nhave %q\nwant %q", seed, way.one, err, f.Losses, newest(t, f), want)
			}
		}
	}
}

// Devices with one value each keep their rows, also when one is far from the others or has failed.
func TestDevicesGetNoColumns(t *testing.T) {
	for _, lines := range [][]string{
		{`shop/all {"name":"fish","value":-18.#}`, `shop/all {"name":"dairy","value":4.#}`, `shop/all {"name":"bakery","value":60.#}`},
		{`shop/all {"sensor_id":"T-17","value":4.#,"unit":"°C"}`, `shop/all {"sensor_id":"H-02","value":60.#,"unit":"%"}`},
		{`shop/all {"id":"pump1","value":3.#}`, `shop/all {"id":"pump2","value":900.#}`},
		{`shop/all {"name":"fish","value":-18.#}`, `shop/all {"name":"dairy","value":"error"}`},
		{`shop/all {"name":"router","value":6.#,"unit":"W"}`, `shop/all {"name":"kettle","value":2.#,"unit":"kW"}`, `shop/all {"name":"oven","value":3200.#,"unit":"W"}`},
		{`shop/all {"name":"Diesel","value":18000.#}`, `shop/all {"name":"AdBlue","value":400.#}`},
		{`shop/all {"name":"Battery Room","value":18.#}`, `shop/all {"name":"Power Room","value":24.#}`},
		{`shop/power/till 12.#`, `shop/power/oven 3200.#`},
	} {
		if f, err := Find(rounds(lines...), Options{Now: start}); err != nil || len(newest(t, f)) != len(lines) {
			t.Errorf("%v\n%s", err, f.EdgeYAML())
		}
	}
}

var coldTags = []string{`cold/f1 {"tag":"Temperature","value":-18.#,"quality":"good"}`, `cold/f1 {"tag":"Power","value":185.#,"quality":"good"}`}

// The column of a name is guarded as any other is, and the one with the values of all names alarms nobody.
func TestColumnsOfNamesAreWatched(t *testing.T) {
	f, err := Find(rounds(coldTags...), Options{Now: start, Broker: Broker{URL: "tcp://127.0.0.1:1"}})
	folder := t.TempDir()
	if err != nil || f.Write(folder, "") != nil {
		t.Fatal(err)
	}
	later := rounds(slices.Concat(coldTags, []string{`cold/f1 {"tag":"Temperature","value":-127,"quality":"good"}`, `cold/f1 {"tag":"Power","value":0,"quality":"bad"}`})...)
	if rows := run(t, folder, later); len(rows) != 1 || !hasAll(rows[0], "-18.5 185.5") {
		t.Errorf("%q", rows)
	}
	w := NewWatch(filesIn(t, folder), []decode.Mapping{f.Drafts[0].Mapping()})
	w.See(rounds(`cold/f1 {"tag":"Power","value":18.5#}`))
	w.See(rounds(`cold/f1 {"tag":"Speed","value":1850.#}`, `cold/f1 {"tag":"Spare","value":-9999}`))
	if said := slices.Concat(w.Scales(), w.Shared(), w.Changes()); len(said) > 0 {
		t.Errorf("%q", said)
	}
}

// Each name that stops, fails or never worked has an alert, and the others have none.
func TestAlertsOfNames(t *testing.T) {
	tag := func(device, name, value, more string) string {
		return fmt.Sprintf(`cold/%s {"tag":%q,"value":%s,%s}`, device, name, value, more)
	}
	const well = `"quality":"good","status":"ok"`
	heard := rounds(tag("f1", "Temperature", "-18.#", well), tag("f1", "Power1_1", "185.#", well), tag("f1", "Power11", "85.#", well))
	two := []string{tag("f1", "Temperature", "-18.5", well), tag("f1", "Power1_1", "185.5", well)}
	for _, c := range []struct{ third, want string }{
		{tag("f1", "Power11", "85.5", well), ""},
		{two[0], "ColdPower11Gone2"},
		{tag("f1", "Power11", "0", `"quality":"bad","status":"ok"`), "ColdPower11Gone2"},
		{tag("f1", "Power11", "85.5", `"quality":"good","status":"fault"`), "ColdValueStatus"},
	} {
		f := afterwards(t, heard, append([]string{c.third}, two...)...)
		have := ""
		for _, a := range f.Engine.ActiveAlerts() {
			have += a.Rule
		}
		if have != c.want {
			t.Errorf("%s: %q, want %q\n%s", c.third, have, c.want, f.RulesYAML())
		}
	}
	f := afterwards(t, heard, tag("f2", "Temperature", "-127", well))
	if b, err := f.Engine.Query("SELECT device FROM cold_now WHERE temperature IS NULL AND temperature_time IS NOT NULL"); err != nil || b.Len != 1 {
		t.Errorf("no time runs for a probe that never worked: %v %q", err, newest(t, f))
	}
}

// Names keep their rows when there are many, or when a person says so.
func TestNamesInRows(t *testing.T) {
	for _, c := range []struct {
		names, rows int
		said        []string
	}{{40, 1, nil}, {41, 41, nil}, {41, 1, []string{"tag"}}, {40, 40, []string{}}} {
		var list []string
		for n := range c.names {
			list = append(list, fmt.Sprintf(`{"tag":"q%dx","value":%[1]d.#,"unit":%q}`, n, []string{"°C", "bar"}[n%2]))
		}
		opt := Options{Now: start}
		if c.said != nil {
			opt.Pivots = map[string][]string{"works": c.said}
		}
		f, err := Find(rounds(`works {"list":[`+strings.Join(list, ",")+`]}`), opt)
		if err != nil {
			t.Fatal(err)
		}
		if n := len(newest(t, f)); n != c.rows {
			t.Errorf("%+v: %d rows", c, n)
		}
	}
}

// A key that a person says does not put the values of all names into one column.
func TestKeyBesideNames(t *testing.T) {
	f, err := Find(rounds(`gw/up {"site":"a","d":[{"tag":"W1:Level","value":18.#},{"tag":"W1:Flow","value":61.#},{"tag":"W2:Level","value":21.#},{"tag":"W2:Flow","value":73.#}]}`),
		Options{Keys: map[string][]string{"gw_up": {"site", "device"}}})
	if err != nil || !strings.Contains(f.PipelineSQL(), "(key 'site, device')") && !strings.Contains(f.PipelineSQL(), "(key 'device, site')") || !hasAll(strings.Split(newest(t, f)[1], " | "), "21.5 73.5") {
		t.Errorf("%v\n%s", err, f.PipelineSQL())
	}
}

// A column that is called after the words beside a number does not take another measurement under that number.
func TestWordsOfANumberStay(t *testing.T) {
	lines := []string{`box/b1 {"param":1,"label":"Temperature","value":18.#}`, `box/b1 {"param":2,"label":"Humidity","value":61.#}`}
	f, err := Find(rounds(lines...), Options{Now: start, Broker: Broker{URL: "tcp://127.0.0.1:1"}})
	folder := t.TempDir()
	if err != nil || f.Write(folder, "") != nil {
		t.Fatal(err)
	}
	rows := run(t, folder, rounds(append(lines, `box/b1 {"param":1,"label":"Pressure","value":990.#}`)...))
	if len(rows) != 1 || !hasAll(rows[0], "18.5 61.5") {
		t.Errorf("%q\n%s", rows, f.EdgeYAML())
	}
}

// Names stay in rows when their columns would make pipeline.sql longer than a core takes it.
func TestTooManyNames(t *testing.T) {
	suite.Slow(t)
	var lines []string
	for stream := range 60 {
		var list []string
		for n := range model.MaxProperties {
			list = append(list, fmt.Sprintf(`{"tag":"q%d%s","value":%[1]d.5,"unit":%[3]q}`, n, strings.Repeat("x", 50), []string{"°C", "bar"}[n%2]))
		}
		lines = append(lines, fmt.Sprintf(`works/line%d {"list":[%s]}`, stream, strings.Join(list, ",")))
	}
	f, err := Find(rounds(lines...)[:len(lines)], Options{Now: start, Devices: []Devices{"works/#"}})
	if err != nil || !strings.Contains(fmt.Sprint(notes(f)), "too many measurements") || f.Streams[0].Pivoted() == nil {
		t.Errorf("%v %.300q", err, notes(f))
	}
}

func TestWrongPivots(t *testing.T) {
	type said = map[string][]string
	for want, opt := range map[string]Options{
		"--pivot: there is no stream `could`":        {Pivots: said{"could": {"tag"}}},
		"--pivot: stream `cold` has no column `tga`": {Pivots: said{"cold": {"tga"}}},
		"but `value` holds the values":               {Pivots: said{"cold": {"value"}}},
		"this column is empty in every message":      {Pivots: said{"cold": {"note"}}},
		"`tag` is in both --key and --pivot": {Pivots: said{"cold": {"tag"}},
			Keys: said{"cold": {"tag"}}},
	} {
		if _, err := Find(rounds(coldTags[0], `cold/f1 {"tag":"Power","value":185.#,"note":""}`), opt); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}

// What stands beside names and values reaches the tables, or is named.
func TestNoMemberOfAListIsDroppedInSilence(t *testing.T) {
	checkSite(t, siteOf(`* io/g1 {"points":[{"tag":"OilTemp","value":«20.1¦20.3¦20.2¦20.6¦20.4»},{"tag":"OilPressure","value":3.5},{"tag":"","lat":51.2231,"lng":9.4412}]}`,
		`want {"of":["g1"],"values":[20.4,3.5,51.2231,9.4412]}`))
	one := func(first, second string, answer ...string) string {
		return siteOf(append(answer, `* io/g1 {"tag":"OilTemp","value":«20.1¦20.3¦20.2¦20.6¦20.4»`+first+`}`, `* io/g1 {"tag":"OilPressure","value":3.5`+second+`}`)...)
	}
	checkSite(t, one(`,"rms":1.5,"peak":2.25`, `,"rms":0.7,"peak":0.95`, `want {"of":["g1"],"values":[20.4,3.5,1.5,2.25,0.7,0.95]}`))
	checkSite(t, one(`,"wear":17`, `,"wear":28`, `want {"of":["g1"],"values":[20.4,17]}`,
		"named column `wear` are stored in the stream, but left out of its tables"))
	checkSite(t, one(`,"trend":"rising"`, `,"trend":"level"`, `want {"of":["g1"],"values":[20.4,"rising"]}`,
		"named column `trend` are stored in the stream, but left out of its tables"))
}

func TestAValueWithoutANameIsNotLost(t *testing.T) {
	lines := []string{`io/data {"module_no":1,"ch_addr":0,"nickname":"steam pressure","value":8.#}`, `io/data {"module_no":1,"ch_addr":1,"nickname":"water temp","value":94.#}`,
		`io/data {"module_no":2,"ch_addr":0,"nickname":"starts","value":2040#}`, `io/data {"ch_addr":7,"nickname":"efficiency","value":88.5}`}
	var site []string
	for _, line := range lines {
		site = append(site, "* "+strings.Replace(line, "#", "«1¦2¦3¦4¦5»", 1))
	}
	checkSite(t, siteOf(append(site, `want {"values":[88.5,8.5,94.5,20405]}`)...))
	name := found(t, rounds(lines...), Options{}).Streams[0].Name
	if notes := notes(found(t, rounds(lines...),
		Options{Pivots: map[string][]string{name: {"module_no"}}})); !strings.Contains(strings.Join(notes, ""),
		"but lack `module_no`") {
		t.Error(notes)
	}
}

func TestTheOneNameInATopicStaysADevice(t *testing.T) {
	for _, message := range []string{`{"records":[{"storage":0,"value":«1520.8¦1521.0¦1521.1¦1521.2¦1521.3»},{"storage":1,"value":1400.1}]}`, `{"samples":[{"age":0,"level":«3.1¦3.2¦3.3¦3.4¦1521.3»},{"age":20,"level":2.5}]}`} {
		checkSite(t, siteOf("* log/p1 "+message, "* log/p2 "+message, `want {"of":["p2"],"values":[1521.3]}`))
	}
	checkSite(t, siteOf("* blinds/vlx-attic/position «12¦22¦17¦37¦27»", "* blinds/vlx-attic/state closing", "r blinds/vlx-attic-keepopen/state off",
		"* blinds/vlx-study/position «55¦40¦35¦50¦45»", "* blinds/vlx-study/state opening", `want {"of":["vlx-study"],"values":[45,"opening"]}`))
}
