package discover

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/deploy/dev/suite"
	"signalbox/edge/decode"
)

func rowsWhere(t *testing.T, f *Plan, table string) int {
	t.Helper()
	b, err := f.Engine.Query("SELECT * FROM " + table)
	if err != nil {
		t.Fatal(err, f.PipelineSQL())
	}
	return b.Len
}

// One fact of a manual makes the table right, and ends the remark that asked for it.
func TestSettings(t *testing.T) {
	for _, c := range []struct{ lines, set, row, remark string }{
		{`p/p1 {"bar":23#}`, "p.bar.divide=100", "bar = 2.35", ""},
		{`p/p1 {"temp":21#,"humidity":4#}`, "p.temp.divide=1", "temp = 215", "divided by a guessed factor"},
		{`p/p1 {"temp":21#,"humidity":4#}`, "p.temp.name=probe --set p.temp.unit=°C", "probe = 21.5", ""},
		{`p/p1 {"k":294#}`, "p.k.plus=-273.15 --set p.k.divide=10", "k = 21.35", "`k` (e.g. 2945)"},
		{`p/p1 {"flow":6530#}`, "p.flow.signed=16", "flow = -231", ""},
		{`p/p1 {"temp":4.#,"t2":-400}`, "p.t2.divide=10 --set p.t2.no_value=-400", "t2 IS NULL AND temp = 4.5",
			"`t2` (e.g. -400)"},
		{`p/p1 {"temp":-127.0}` + "\n" + `p/p2 {"temp":4.#}`, "p.temp.no_value=-", "temp = -127",
			"tables and alerts ignore"},
		{`p/p1 {"data":"0a00d#"}`, "p.celsius.from=hex(value, 1, int16) --set p.celsius.divide=10", "celsius = 21.3",
			"binary data"},
		{`p/p1 {"data":"ffe#"}`, "p.x.from=hex(value, 0, uint16) p.x.divide=10 p.x.from=hex(value, 0, int16)", "x = -2.7", ""},
		{`p/p1 {"link":"1000M","rx":1.#}`, "p.link.from=part(link, '{}M')", "link = 1000", ""},
		{`p/p1 {"w":"150# W"}`, `p.w.divide=1000 p.w.unit="kW"`, "w = 1.505", ""},
		{`p/p1 {"t":-40,"u":1.#}`, "p.t.no_value=-40 p.t.no_value=99 p.t.type=BIGINT", "t IS NULL", ""},
		{"p/p1/limits 10,3#\np/p1/temp 21.#", "p.limits.decimal=,", "limits = 10.35", "one number or two"},
		{"p/p1 21.#;4#;7", "p.value_1.name=celsius --set p.value_3.from=-", "celsius = 21.5",
			"lists of unnamed values"},
		{`p/p1 {"tag":"OilTemp","value":61.#}` + "\n" + `p/p1 {"tag":"Pressure","value":23#}`, "p.pressure.divide=100",
			"pressure = 2.35 AND oil_temp = 61.5", "`pressure` (e.g. 235)"},
		{`p/p1 {"ts":NOW,"gas":{"m3":7.#,"at":OLD}}`, "p.time.from=$.gas.at", "second(time) = 25",
			"The messages also have"},
		{`p/p1 {"ts":NOW,"gas":{"m3":7.#,"at":OLD}}`, "p.time.from=gas_at", "second(time) = 25", ""},
		{`p/p1 {"level":"0a1#","n":1.#}`, "p.level.name=frame p.level.from=hex(frame, 0, uint8)", "level = 10 AND frame = '0a15'", ""},
		{`p/p1 {"r":[17254,#2768]}`, "p.volts.from=registers(r_1, r_2, float32)", "round(volts, 1) = 230.8",
			"`r_1` and `r_2` would give about 230"},
		{`p/p1 {"band":"a","state":"ONLINE"}` + "\n" + `p/p1 {"band":"a"}`, "p.state.else=OFFLINE", "state = 'OFFLINE'", ""},
		{`p/p1 {"soc":0.7#}`, "p.soc.divide=0.01", "soc = 75", "If that means 75 %"},
		{`p/p1 {"w":150#}`, "p.w.divide=-10", "w = -150.5", ""},
		{`p/p1 {"mode":"GONE","w":1.#}` + "\n" + `p/p2 {"mode":"auto","w":1.#}`, "p.mode.no_value=GONE", "mode IS NULL", ""},
		{`p/pump1 {"rate":"No Link","t":1.#}` + "\n" + `p/pump2 {"rate":"1# W","t":1.#}`, "p.rate.no_value=No Link", "typeof(rate) = 'double' AND rate = 15", ""},
		{`p/pump1 {"time_to_go":65535,"t":1.#}` + "\n" + `p/pump2 {"time_to_go":22#,"t":1.#}`,
			"p.time_to_go.no_value=65535", "time_to_go IS NULL", "65535 in `time_to_go`"},
		{`p/pump1 {"lid":"unknown","t":1.#}` + "\n" + `p/pump2 {"lid":"on","t":1.#}`, "p.lid.no_value=unknown", "lid", ""},
		{`p/p1 {"w":150#,"q":-2}`, "p.w.exponent=$.q", "w = 15.05", ""},
		{`p/p1 {"ts":NOW,"lag":3,"m3":7.#}`, "p.time.plus=-lag", "second(time) = 2", ""},
		{`p/p1 {"x":"0#:02:06 17/03/2026","m3":7.#}`, "p.time.from=$.x p.time.format=mm:ss:HH dd/MM/yyyy", "second(time) = 2 AND hour(time) = 6", ""},
		{`p/p1 {"ts":OLD,"m3":7.#}`, "p.time.from=received", "second(time) = 5", ""},
		{`p/p1 {"time":"2026-03-17 08:0#:05","m3":7.#}`, "p.time.zone=Europe/Istanbul", "hour(time) = 5",
			"no time zone"},
	} {
		messages := rounds(strings.Split(strings.ReplaceAll("\n"+c.lines, "\np/p", "\x00plant/p"), "\x00")[1:]...)
		before := found(t, messages, Options{})
		f, err := corrected(before, regexp.MustCompile(`(^| )p\.`).ReplaceAllString(c.set, "${1}plant."))
		if err != nil {
			t.Errorf("%s: %v", c.set, err)
			continue
		}
		if rowsWhere(t, f, "plant_now WHERE "+c.row) != 1 || len(f.Losses) > 0 != (strings.HasSuffix(c.set, "from=-") || strings.HasSuffix(c.set, "received")) {
			t.Errorf("%s: want %s, have %q, lost %v", c.set, c.row, newest(t, f), f.Losses)
		}
		if c.remark != "" && (!strings.Contains(before.Explain(), c.remark) || strings.Contains(f.Explain(), c.remark)) {
			t.Errorf("%s does not end %q:%s\nThen:%s", c.set, c.remark, before.Explain(), f.Explain())
		}
	}
}

func TestWrongSettingsAreRefused(t *testing.T) {
	f := found(t, rounds(`shop/f1 {"temp":4.#,"door":"open","data":"0a1f","due":"2027-01-01T00:00:00Z"}`, "lines air celsius=2#.5"), Options{})
	for set, want := range map[string]string{
		"shop.temp=10": "STREAM.COLUMN.KEY=VALUE", "shop.temp.devide=10": "are: bits, decimal, divide", "shop.temp.divide=0": "not be 0",
		"shop.temp.no_value=19,5": "`19,5` is not a number", "shp.temp.divide=10": "are: shop",
		"shop.tmp.divide=10":  "has no column `tmp`",
		"shop.temp.name=door": "already", "shop.temp.name=a b": "lowercase letters",
		"shop.temp.name=time": "is not time", "shop.temp.signed=12": "8, 16 or 32",
		"shop.temp.type=float": "is not STRING", "shop.x.from=$.tmp": "finds no value", "shop.x.from=hex(data, 1, int16)": "needs 3 bytes",
		"shop.device.from=-": "is part of the device key.", "air.celsius.divide=10": "line protocol",
		"shop.door.divide=10": `"open" is not a double`,
		"shop.time.zone=UTC":  "uses the time of receipt", "shop.time.from=door": "time.format",
		"shop.time.from=due": "in the future. Choose",
	} {
		if _, err := corrected(f, set); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", set, err, want)
		}
	}
}

func TestSettingsAndKeys(t *testing.T) {
	named := []string{`radio/r1 {"tag":"OilTemp","value":61.#}`, `radio/r1 {"tag":"Pressure","value":2.#}`}
	for _, c := range []struct {
		lines         []string
		set, key, row string
	}{
		{[]string{`radio {"data":"0700d#"}`, `radio {"data":"0900a#"}`}, "value.name=raw id.from=hex(raw,0,uint8) id.name=node", "node", "node = 7"},
		{named, "device.name=press", "device", "press = 'r1' AND oil_temp = 61.5"},
		{named, "oil_temp.name=oil device.name=press", "press", "press = 'r1' AND oil = 61.5"},
	} {
		opt := Options{Keys: map[string][]string{"radio": {c.key}}}
		for text := range strings.FieldsSeq(c.set) {
			s, err := ParseSetting("radio." + text)
			if opt.Settings = append(opt.Settings, s); err != nil {
				t.Fatal(err)
			}
		}
		if f := found(t, rounds(c.lines...), opt); rowsWhere(t, f, "radio_now WHERE "+c.row) != 1 {
			t.Error(c.set, newest(t, f))
		}
	}
}

// offered are the answers in remarks that a person can copy as they are.
var offered = regexp.MustCompile(`(?m)--set '?[^A-Z\s]+'?$`)

// Each answer that is offered is taken, and a fact about one column changes no other.
func TestSettingsOfDocumentedDevices(t *testing.T) {
	suite.Slow(t)
	titles, messages := documented(t)
	for _, title := range titles {
		t.Run(title, func(t *testing.T) { t.Parallel(); trySettings(t, found(t, messages[title], Options{})) })
	}
}

func trySettings(t *testing.T, f *Plan) {
	t.Helper()
	for _, answer := range offered.FindAllString(f.Explain(), -1) {
		if _, err := corrected(f, answer); err != nil && !strings.Contains(err.Error(), "time.format") {
			t.Error(err)
		}
	}
	s, c := f.Streams[0], f.Streams[0].MainValue()
	if c == nil || !traits.MayPivot(s) {
		return
	}
	next, err := corrected(f, fmt.Sprintf("%s.%s.name=zz --set %[1]s.zz.no_value=-98765", s.Name, c.Name))
	if err != nil {
		t.Fatal(err)
	}
	read := func(f *Plan) (out []string) {
		for _, table := range f.Drafts {
			for _, o := range table.Mapping().Columns {
				if o.Name == "zz" {
					o.Name, o.NoValue = c.Name, nil
				}
				out = append(out, fmt.Sprint(table.Stream, o))
			}
		}
		return slices.Sorted(slices.Values(out))
	}
	if !slices.Equal(read(f), read(next)) || !slices.Equal(rowCounts(t, f), rowCounts(t, next)) {
		t.Errorf("%s.%s: rows %v, then %v\n%q\n%q", s.Name, c.Name, rowCounts(t, f), rowCounts(t, next), read(f), read(next))
	}
}

// signalbox up would name it as a value that no column reads.
func TestNoValueIsNoLoss(t *testing.T) {
	m := decode.Mapping{Topic: "t", Format: "text", Stream: "s", Columns: []decode.Column{{Name: "v", From: "$", Type: "DOUBLE", Unit: "°C", NoValue: []string{"-40"}}}}
	if lost, err := Lost([]decode.Mapping{m}, rounds("t -40.0", "t -40 °C")); err != nil || len(lost) > 0 {
		t.Error(lost, err)
	}
	m.Format, m.Columns[0].From = "json", "$.v"
	if lost, err := Lost([]decode.Mapping{m}, rounds(`t {"v":-40,"other":-40}`)); err != nil || len(lost) != 1 || lost[0].Key != "other" {
		t.Error("a new member with that number:", lost, err)
	}
	m.Format, m.Topic = "sparkplug", "spBv1.0/#"
	if _, err := decode.New([]decode.Mapping{m}); err == nil || !strings.Contains(err.Error(), "unchanged") {
		t.Error("Sparkplug B:", err)
	}
}

// Bytes may look like a text, like blanks or like gzip, and a last will among them is no number.
func TestBytesThatWereDeclared(t *testing.T) {
	messages := rounds("bat/b1 \xff\xa3", "bat/b2 AB", "bat/b3 \r\n", "bat/b4 \x1f\x8b", "bat/b1 offline")
	f, err := corrected(found(t, messages, Options{Bytes: []string{"bat/+"}}), "bat.amps.from=hex($, 0, int16)")
	if err != nil || rowsWhere(t, f, "bat_now WHERE amps IN (-93, 16706, 3338, 8075)") != 4 || len(f.Losses) != 1 {
		t.Error(err, newest(t, f), f.Losses)
	}
	if f = found(t, rounds("box/b1 \xff\xa3", "box/b2 21.#", "box/b3 22.#"), Options{Bytes: []string{"box/b1"}}); !strings.Contains(fmt.Sprint(newest(t, f)), "21.5") || len(f.Losses) > 0 {
		t.Error(f.EdgeYAML())
	}
	if _, err := Find(messages, Options{Bytes: []string{"bta/+"}}); err == nil {
		t.Error("a topic without messages is taken")
	}
}

// Without clock: keep, the agent would give them the time of receipt after five minutes.
func TestAnOldTimeThatWasSaidStays(t *testing.T) {
	for set, want := range map[string]string{"": "keep", " plant.time.clock=right": "right"} {
		f, err := corrected(found(t, rounds(`plant/p1 {"ts":NOW,"gas":{"m3":7.#,"at":OLD}}`), Options{}), "plant.time.from=gas_at"+set)
		if err != nil || f.Drafts[0].Time.Clock != want {
			t.Error(set, err, f.EdgeYAML())
		}
	}
}

func TestAPivotKeepsCounts(t *testing.T) {
	f := found(t, rounds(`cam/c1 {"line":"north","source":1,"data_count":8#}`, `cam/c1 {"line":"south","source":1,"data_count":5#}`), Options{Pivots: map[string][]string{"cam": {"line"}}})
	if rowsWhere(t, f, "cam_now WHERE north_data_count = 85 AND south_data_count = 55") != 1 {
		t.Error(newest(t, f))
	}
}

func TestAKeyThatMixesReadingsIsNamed(t *testing.T) {
	for other, want := range map[string]string{"45.#": "`dust` alternates",
		"#.25": "bursts of 2 with different values of `dust`"} {
		f := found(t, rounds(`air/a1 {"dust":5.#,"n":1}`, `air/a2 {"dust":`+other+`,"n":1}`), Options{Keys: map[string][]string{"air": nil}})
		if !strings.Contains(f.Explain(), want) {
			t.Error(other, f.Explain())
		}
	}
}

// The files and the remarks follow a Setting, and keep what it is not about.
func TestWhatFollowsASetting(t *testing.T) {
	for _, c := range []struct{ payloads, set, want string }{
		{`{"temp":2#.0,"n":1}`, "plant.temp.no_value=85", "temp > -99"},
		{`{"temp":2.#,"valid":true}`, "plant.temp.no_value=-", "coalesce(valid, true)"},
		{`{"w":"150#W","n":1}`, "plant.w.divide=1000 plant.w.unit=kW", `unit: "kW"`},
		{`{"temp":6#,"n":1} {"temp":295,"n":1}`, "plant.temp.plus=-40", "plant.temp.no_value=295"},
		{`{"temp":6#,"n":1} {"temp":65535,"n":1}`, "plant.temp.signed=16", "plant.temp.no_value=65535"},
	} {
		var lines []string
		for i, payload := range strings.Fields(c.payloads) {
			lines = append(lines, fmt.Sprintf("plant/p%d %s", i+1, payload))
		}
		if f, err := corrected(found(t, rounds(lines...), Options{}), c.set); err != nil || !strings.Contains(fmt.Sprint(f.Files()), c.want) {
			t.Errorf("%s: %v, want %s%s", c.set, err, c.want, f.Explain())
		}
	}
}

func TestColumnFromAnotherTopicIsRefused(t *testing.T) {
	f := found(t, rounds("shop/dev101/temperature 20.#", "shop/dev101/humidity 4#.5",
		"shop/dev102/temperature 21.#", "shop/dev102/humidity 5#.5"), Options{})
	_, err := corrected(f, "--set shop.temperature.from=humidity")
	if want := "`temperature` is filled from another topic, so it cannot be read from `humidity`"; !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("got %v, want %s", err, want)
	}
}
