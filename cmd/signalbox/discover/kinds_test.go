package discover

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"signalbox/cmd/signalbox/discover/internal/extend"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/topics"
	"signalbox/edge/decode"
	"signalbox/edge/recording"
)

// What a device sees, says twice, or says in several kinds of messages does not multiply its rows. Devices that share a message have their own.
func TestKeysOfStreams(t *testing.T) {
	seen := func(payload string, what ...string) []recording.Message {
		out := visits(payload, what...)
		for i := range out {
			out[i].Payload = []byte(strings.NewReplacer("8f9fafbe0bad", "north", "32a8f64cea04", "south", "77c1d09e5b13", "yard").Replace(string(out[i].Payload)))
		}
		return out
	}
	for name, c := range map[string]struct {
		messages []recording.Message
		want     string // the keys of each stream
	}{
		"heard by two":            {shifted(rounds(`scan/east {"mac":"4C:75:25:C1:0A:92","temp":4.#}`, `scan/east {"mac":"4C:75:25:C4:7E:1E","temp":21.#}`), "east", "west"), "mac"},
		"an id on several topics": {rounds(`Temperature {"Id":"AMB_01","Value":16.#}`, `Temperature {"Id":"AMB_02","Value":9.#}`, `Humidity {"Id":"AMB_01","Value":68.#}`, `Humidity {"Id":"AMB_02","Value":76.#}`), "id"},
		"message types": {rounds(`stove/TMPS {"rsp":"OK","ok":true,"t1":20.#,"t3":13#.5}`,
			`stove/FAND {"rsp":"OK","ok":true,"f1v":1.#,"rpm":144#}`), " | "},
		"ports of a radio":          {rounds(`well/w1 {"port":1,"bar":1.3#,"temp":10.#}`, `well/w1 {"port":4,"volt":4.6#,"hum":31.#}`, `well/w2 {"port":1,"bar":1.6#,"temp":10.#}`, `well/w2 {"port":4,"volt":4.7#,"hum":30.#}`), "device"},
		"unequal ones of a gateway": {rounds(`v1/gateway/telemetry {"blower":[{"ts":NOW,"values":{"amps":52.#}}],"basin":[{"ts":NOW,"values":{"oxygen":2.#}}]}`), "device"},
		"plates at cameras":         {seen(`{"camera_name":%q,"plate_number":%q}`, "HHZE9012", "SEMW7730", "ODLB204", "HHKT482"), "camera_name"},
		"birds at cameras":          {seen(`{"camera":%q,"common_name":%q}`, "Blue Jay", "House Finch", "Wren"), "camera"},
		"equal plugs":               {shifted(rounds(`plugs/mixer {"volts":229.#,"hz":50.0#}`), "mixer", "kettle"), "plug"},
		"codes of equal freezers":   {rounds(`store {"code":"F1","temp":-18.#}`, `store {"code":"F2","temp":-18.#}`), "code"},
		"meters behind gateways":    {rounds(`ami/gwA/up {"meter_id":"M-1001","kw":4.#}`, `ami/gwA/up {"meter_id":"M-1002","kw":9.#}`, `ami/gwB/up {"meter_id":"M-1003","kw":2.#}`), "meter_id"},
		"addresses of each gateway": {rounds(`ami/gwA/up {"meter_id":"M1","kw":4.#}`, `ami/gwA/up {"meter_id":"M2","kw":9.#}`, `ami/gwB/up {"meter_id":"M3","kw":2.#}`), "device,meter_id"},
		"buses on routes":           {rounds(`t/route/55/bus/101 {"lat":60.1#,"lon":24.9}`, `t/route/55/bus/102 {"lat":60.2#,"lon":24.9}`, `t/route/72/bus/103 {"lat":60.3#,"lon":24.9}`), "bus"},
		"ids beside their values":   {rounds(`store {"ids":[11,12],"temps":[-18.#,4.#]}`), "id"},
		"a number of each shop":     {rounds(`chain {"butik":1041,"sensor_id":1,"temp":-19.#}`, `chain {"butik":1187,"sensor_id":1,"temp":-19.#}`, `chain {"butik":1041,"sensor_id":2,"temp":-19.#}`, `chain {"butik":1187,"sensor_id":2,"temp":-19.#}`)[:12], "sensor_id,butik"},
		"floors and doors":          {rounds(`casa {"planta":2,"puerta":"A","kw":1.#}`, `casa {"planta":2,"puerta":"B","kw":1.#}`, `casa {"planta":3,"puerta":"A","kw":1.#}`, `casa {"planta":3,"puerta":"B","kw":1.#}`), "planta,puerta"},
		"freezers in a back room":   {rounds(`shop/freezer1/temp -18.#`, `shop/freezer2/temp -19.#`, `shop/backroom/freezer4/temp -20.#`), "freezer"},
		"freezers in a cellar":      {rounds(`shop/f1 {"temp":-18.#}`, `shop/f2 {"temp":-19.#}`, `shop/cellar/f3 {"temp":-20.#}`, `shop/cellar/f4 {"temp":-21.#}`), "device"},
		"limits of freezers":        {rounds(`shop/freezer1/temp -18.#`, `shop/freezer2/temp -19.#`, `shop/limit/freezer1/temp -15.#`, `shop/limit/freezer2/temp -14.#`), "freezer | freezer"},
		"units with numbers":        {rounds(`store {"unit":1,"temp":-18.#}`, `store {"unit":2,"temp":-18.#}`), "unit"},
		"a driver who changes":      {replaced(rounds(`fleet {"fahrer":"Meier","kfz":"HH-AB 123","km":8100#,"temp":-18.#}`, `fleet {"fahrer":"Novak","kfz":"HH-CD 77","km":9900#,"temp":4.#}`), 6, "Meier", "Schulz"), "kfz"},
		"numbers that change place": {rounds(`plant {"stellen":[{"nr":18,"t":-21.#},{"nr":35,"t":4.#}]}`, `plant {"stellen":[{"nr":35,"t":4.#},{"nr":18,"t":-21.#}]}`), "nr"},
		"the signal of a router":    {rounds(`zte/lte {"rsrp1":-99.#,"sinr1":5.#,"rsrq":-12.#,"pci":287}`), ""},
	} {
		t.Run(name, func(t *testing.T) {
			f, err := Find(c.messages, Options{Now: start})
			if err != nil {
				t.Fatal(err)
			}
			var keys []string
			for _, s := range f.Streams { // without a level of the topic that has one name so far
				keys = append(keys, strings.Join(slices.DeleteFunc(s.Keys(), func(name string) bool {
					return slices.ContainsFunc(s.Columns, func(c model.Column) bool { return c.Name == name && c.InTopic && len(c.Stats.Distinct) == 1 })
				}), ","))
			}
			if have := strings.Join(keys, " | "); have != c.want || len(f.Losses) > 0 {
				t.Errorf("the keys are %q, want %q; lost %v\n%s", have, c.want, f.Losses, f.EdgeYAML())
			}
		})
	}
}

// replaced writes another word into the messages from one on.
func replaced(list []recording.Message, from int, word, other string) []recording.Message {
	for i := from; i < len(list); i++ {
		list[i].Payload = []byte(strings.Replace(string(list[i].Payload), word, other, 1))
	}
	return list
}

// Two words for a measurement are one column, unless a message has both or the numbers are of another size.
func TestSpellingsOfAMeasurement(t *testing.T) {
	for second, one := range map[string]bool{`"temperature":5.#`: true, `"Temp":5.#`: true, `"temperature":41.#`: false, `"temp":5.#,"temperature":6.#`: false} {
		f, err := Find(rounds(`cold/box1/data {"temp":4.#,"rssi":-70,"hum":60}`, `cold/box2/data {`+second+`,"rssi":-70,"hum":60}`), Options{Now: start})
		if err != nil || strings.Contains(comment.ReplaceAllString(f.EdgeYAML(), ""),
			"first($.temp, ") != one || strings.Contains(strings.Join(notes(f), "\n"),
			"and share a column") != one || len(f.Losses) > 0 {
			t.Errorf("%s: %v, lost %v\n%s", second, err, f.Losses, f.EdgeYAML())
		}
	}
}

// Times as small controllers write them are the times of their readings.
func TestTimesOfSmallControllers(t *testing.T) {
	for members, want := range map[string]string{
		`"date":"17/03/2026","hora":"06:0#:02:312"`: "06:05:02.312",
		`"horodatage":"17/03/2026 06h0#"`:           "06:05:00",
		`"time":"2026-3-17 6:#:2"`:                  "06:05:02",
		`"time":"2026-03-17 11:3#:02"`:              "06:05:02", // in India
		`"ts":82704240#`:                            "06:00:00", // since 2000
	} {
		messages := rounds(`tank/t1 {"level":1.#,` + members + `}`)
		if strings.Contains(members, `"ts"`) {
			messages = messages[:1]
		}
		f, err := Find(messages, Options{Now: start})
		if err != nil || !strings.Contains(newest(t, f)[0], "2026-03-17T"+want) {
			t.Errorf("%s: %v\n%s", members, err, f.EdgeYAML())
		}
	}
}

// Equal sensors fill one column, whatever their firmware calls them.
func TestEqualSensorsShareAColumn(t *testing.T) {
	for _, lines := range [][]string{
		{`tele/hall/SENSOR {"AM2301":{"Temperature":21.#,"Humidity":45.5}}`, `tele/attic/SENSOR {"SHT3X":{"Temperature":11.#,"Humidity":55.5}}`},
		{`cold-a/sensor/cold_a_temperature/state 21.#`, `cold-b/sensor/cold_b_temperature/state 11.#`, `cold-a/status online`, `cold-b/status online`},
	} {
		f, err := Find(rounds(lines...), Options{Now: start})
		if err != nil {
			t.Fatal(err)
		}
		b, err := f.Engine.Query("SELECT temperature FROM " + f.Streams[0].Name + model.NowTable + " ORDER BY 1")
		if err != nil || !slices.Equal(flat(cells(b)), []string{"11.5", "21.5"}) {
			t.Errorf("%v\n%s", err, f.EdgeYAML())
		}
	}
}

// Last wills and commands have no pace, also if three of them come one after the other. A device that was deleted is none.
func TestWhatGetsNoAlertForSilence(t *testing.T) {
	kept := []recording.Message{{Topic: "cold/old", Payload: []byte(`{"temp":4.5}`), At: start, Retained: true}, {Topic: "cold/old", At: start}}
	for name, c := range map[string]struct {
		messages []recording.Message
		silent   bool
	}{
		"a reconnect": {rounds("tele/pump/LWT Online", "tele/pump/LWT Offline")[:3], false},
		"commands":    {rounds(`cold/f1/set {"setpoint":-2#}`), false},
		"a heartbeat": {rounds("cold/f1/status online"), true},
	} {
		f, err := Find(c.messages, Options{Now: start})
		if err != nil || strings.Contains(f.RulesYAML(), "\n        absent_for") != c.silent {
			t.Errorf("%s: %v\n%s", name, err, f.RulesYAML())
		}
	}
	if f, err := Find(append(kept, rounds(`cold/f1 {"temp":4.#}`, `cold/f2 {"temp":5.#}`)...), Options{Now: start}); err != nil || len(newest(t, f)) != 2 {
		t.Errorf("%v\n%s", err, f.EdgeYAML())
	}
}

// What has ended leaves the newest values.
func TestStatesThatEnd(t *testing.T) {
	for ended, c := range map[string]struct {
		before []recording.Message
		later  string
	}{
		"HIGH":    {rounds(`cold/f1/temp -18.#`, `cold/f1/alarm HIGH`), `cold/f1/alarm `},
		"offline": {append(rounds(`cold/f1 {"temp":-18.#}`)[:5], rounds(`cold/f1 {"status":"offline"}`)[5]), `cold/f1 {"temp":-18.5}`},
		"E17":     {append(rounds(`cold/f1 {"temp":-18.#}`)[:5], rounds(`cold/f1 {"temp":-18.5,"alarm":"E17"}`)[5]), `cold/f1 {"temp":-18.5}`},
		"65.0":    {rounds(`gate/g1 {"position":"closed"}`, `gate/g1 {"position":6#}`), `gate/g1 {"position":"closed"}`},
	} {
		f, err := Find(c.before, Options{Now: start})
		if err != nil || !strings.Contains(newest(t, f)[0], ended) {
			t.Fatalf("%s: %v\n%s", ended, err, f.PipelineSQL())
		}
		if f = afterwards(t, c.before, c.later); strings.Contains(newest(t, f)[0], ended) {
			t.Errorf("%s stays\n%s", ended, f.PipelineSQL())
		}
	}
}

// What was always the same, and says how to take the values, is watched.
func TestMembersThatAreWatched(t *testing.T) {
	for later, c := range map[string]struct{ well, alert string }{
		`{"temp":4.5,"error":"probe open"}`: {`{"temp":4.#,"error":null}`, "ColdErrorOn"},
		`{"temp":4.5,"error":3}`:            {`{"temp":4.#,"error":0}`, "ColdErrorOn"},
		`{"weight":12550,"decimals":2}`:     {`{"weight":125#,"decimals":1}`, "ColdUnit"},
	} {
		if active := afterwards(t, rounds("cold/f1 "+c.well), "cold/f1 "+later).Engine.ActiveAlerts(); len(active) != 1 || active[0].Rule != c.alert {
			t.Errorf("%s: %+v", later, active)
		}
	}
}

// A number in a text is read as those beside it are written.
func TestMarksOfNeighbours(t *testing.T) {
	for later, well := range map[string]string{`{"power":"1.204","volts":"230,1"}`: `{"power":"96#","volts":"230,#"}`, `{"power":"1,204 W","temp":"12.5 C"}`: `{"power":"1,20# W","temp":"12.# C"}`} {
		if row := newest(t, afterwards(t, rounds("site/m1 "+well), "site/m1 "+later))[0]; !strings.Contains(row, "| 1204.0 |") {
			t.Errorf("%s: %s", later, row)
		}
	}
}

// Two ways to write that came equally often are taken in the same order, whichever came first.
func TestATieBetweenFormsIsDecided(t *testing.T) {
	list := []payload.Sample{{Format: payload.Format{Name: "json"}}, {Format: payload.Format{Name: "csv", Separator: ";"}}, {Format: payload.Format{Name: "csv", Separator: ","}}}
	first := topics.Forms(list)
	if slices.Reverse(list); !slices.Equal(topics.Forms(list), first) {
		t.Errorf("%v, and from behind %v", first, topics.Forms(list))
	}
}

// l1 is a phase, or the first lift.
func TestKindsWhoseDevicesHaveTheNamesOfParts(t *testing.T) {
	var lines []string
	for _, name := range []string{"l1", "l2", "l3"} {
		lines = append(lines, "lift/"+name+` {"load":90#.5,"fault":null}`, "buswash/"+name+` {"pressure":9#.5,"alarms":[]}`, "lathe/"+name+` {"fields":["speed","current"],"values":[80#,0.#]}`)
	}
	if f := found(t, rounds(lines...), Options{}); fmt.Sprint(rowCounts(t, f)) != "[3 3 3]" {
		t.Error(f.StreamNames(), rowCounts(t, f))
	}
}

func TestLaterValuesOfALine(t *testing.T) {
	for want, lines := range map[string][]string{
		"":        {`arm/log [NOW,"RUN","Part 1 of 2 is in the tray"]`, `arm/log [NOW,"RUN","Part 2 of 2 is in the tray"]`},
		"value_3": {`cold/log [NOW,4.#,"fridge 1 at the back door"]`, `cold/log [NOW,-18.#,"fish freezer 2"]`},
	} {
		if keys := found(t, rounds(lines...), Options{}).Streams[0].Keys(); strings.Join(keys, " ") != want {
			t.Errorf("%s: %q", lines[0], keys)
		}
	}
}

func TestAHeartbeatBesideLists(t *testing.T) {
	for message, column := range map[string]string{
		`{"fields":["pressure","flow"],"values":[4.#,55.#]}`: "pressure",
		`{"ts":NOW,"interval":10,"temp":[4.#,5.#,6.#]}`:      "temp",
		`{"ts":[OLD,NOW],"temp":[4.#,5.#]}`:                  "temp",
	} {
		f := found(t, rounds("log/a1 "+message, `log/a1 {"battery":9#}`), Options{})
		if sql := f.PipelineSQL(); len(f.Losses) > 0 || !strings.Contains(sql, "  "+column+" DOUBLE") || !strings.Contains(sql, "  battery DOUBLE") {
			t.Error(f.Losses, sql)
		}
	}
}

func TestNumberedMembersAreColumns(t *testing.T) {
	for _, head := range []string{"\x82", "\xa2"} { // MessagePack, CBOR
		if f := found(t, rounds("soft/s1 "+head+"\x01\x14\x02\x15", "soft/s2 "+head+"\x01\x13\x02\x16"), Options{}); fmt.Sprint(rowCounts(t, f)) != "[2]" {
			t.Error(f.PipelineSQL())
		}
	}
}

func TestATimeInTheTopic(t *testing.T) {
	for line, want := range map[string]string{"NOW t1=6#.5&flow=147": "{time}", "NOW 6#.5": "{time}", `NOW {"ts":NOW,"t1":6#.5}`: "$.ts", "1773734400 6#.5": "received"} {
		f := found(t, rounds("heat/m1/"+line, "heat/m2/"+line), Options{})
		if len(f.Drafts) != 1 || f.Drafts[0].Time.From != want || rowCounts(t, f)[0] != 2 {
			t.Error(line, f.EdgeYAML())
		}
	}
}

func TestTwoFormatsOnOneTopicRefuseNothing(t *testing.T) {
	f := found(t, rounds(`cold/r1 {"temp":4.#,"hum":51.5}`, `cold/r2 <r><temp>5.#</temp><hum>51.5</hum></r>`), Options{})
	d, err := decode.New([]decode.Mapping{f.Drafts[0].Mapping(), f.Drafts[1].Mapping()})
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range f.Heard {
		if readings, refused := d.Decode(extend.Received(&m)); readings != 1 || refused > 0 {
			t.Fatalf("%s: %d, %d\n%s", m.Payload, readings, refused, f.EdgeYAML())
		}
	}
}

func TestEqualSensorsOnTheFirstLevelShareAStream(t *testing.T) {
	const values = `{"temperature":21.#,"humidity":48.#,"pressure":1009.#`
	f := found(t, rounds("enviro-kitchen "+values+"}", "shed "+values+"}", "enviroplus "+values+`,"pm25":4}`), Options{})
	if len(f.Streams) != 1 || len(newest(t, f)) != 3 {
		t.Error(f.EdgeYAML())
	}
	if f = found(t, rounds("CC1 "+values+`,"rpm":900}`, "CC2 "+values+`,"pm25":4}`), Options{}); len(f.Streams) != 1 {
		t.Error(f.EdgeYAML())
	}
	if f = found(t, rounds("weather "+values+`,"wind_speed":3,"rain":0}`, "compressor "+values+`,"rpm":900,"oil_level":70}`), Options{}); len(f.Streams) != 2 {
		t.Error(f.EdgeYAML())
	}
}

// One device of a known kind sends on a topic of which nobody knew.
func TestANewTopicOfAKnownDeviceKeepsItsKey(t *testing.T) {
	for _, c := range []struct{ old, known, fresh, want string }{
		{"hub/{door}/lock/state", "", "hub/back/lock/sensor open", "hub/{door}/lock/sensor"},
		{"shop/{freezer}/temp", "shop/fish/temp 4", "shop/fish/door open", "shop/{freezer}/door"},
		{"{room}/temp", "hall/temp 4", "hall/window open", "{room}/window"},
		{"{room}/temp", "hall/temp 4", "printer/state idle", "printer/state"},
	} {
		opt := Options{Old: []decode.Mapping{{Topic: c.old}}, Known: rounds(c.known)}
		if got := found(t, rounds(c.fresh), opt).Drafts[0].Mapping().Topic; got != c.want {
			t.Errorf("%s beside %s: %s", c.fresh, c.old, got)
		}
	}
}

// Each kind counts its own devices, and two kinds may stand in one room.
func TestKindsBesideAnOldOneMayHaveTheSameNames(t *testing.T) {
	for _, c := range []struct {
		one, other string
		streams    int
	}{
		{`shop/till/t1 {"sale_eur":10.#,"items":2}`, `shop/tank/t1 {"level":55.#}`, 2},
		{`shop/silo/s1 {"level":10.#}`, `shop/noise/s1 {"level":55.#}`, 2},
		{`shop/till/back {"sale_eur":10.#,"items":2,"battery":80}`, `shop/scale/back {"kg":55.#,"items":2,"battery":80}`, 2},
		{`shop/sales/climate {"temp":20.#,"hum":40}`, `shop/store/climate {"temp":12.#,"hum":60}`, 1},
	} {
		if f := found(t, rounds(c.one, c.other), Options{Old: []decode.Mapping{{Topic: "shop/freezer/{freezer}"}}}); len(f.Streams) != c.streams {
			t.Error(f.EdgeYAML())
		}
	}
}
