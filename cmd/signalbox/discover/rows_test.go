package discover

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/deploy/dev/suite"
	"signalbox/edge/decode"
	"signalbox/edge/recording"
)

// start is when the first of some made messages is received.
var start = time.Date(2026, 3, 17, 6, 0, 5, 0, time.UTC)

// rounds sends some lines, a topic and its payload each, six times a minute apart. # is the number of the round, NOW the seconds since 1970.
func rounds(lines ...string) (out []recording.Message) {
	for round := range 6 {
		for i, line := range lines {
			at := start.Add(time.Duration(60*round+3*i) * time.Second)
			topic, payload, _ := strings.Cut(strings.NewReplacer("#", fmt.Sprint(round), "NOW", fmt.Sprint(at.Unix()), "OLD", fmt.Sprint(at.Unix()-40)).Replace(line), " ")
			out = append(out, recording.Message{Topic: topic, Payload: []byte(payload), At: at})
		}
	}
	return out
}

// shifted sends each message again at once, with another word in its topic.
func shifted(list []recording.Message, word, other string) (out []recording.Message) {
	for _, m := range list {
		out = append(out, m, recording.Message{Topic: strings.Replace(m.Topic, word, other, 1), Payload: m.Payload, At: m.At.Add(time.Millisecond)})
	}
	return out
}

// changes sends a message whenever one of some things opens or closes. The payload has a place for its name, and one for its state.
func changes(payload string, names ...string) (out []recording.Message) {
	random, at, open := rand.New(rand.NewPCG(1, 2)), start, map[string]bool{}
	for range 40 {
		name := names[random.IntN(len(names))]
		open[name], at = !open[name], at.Add(time.Duration(1+random.IntN(90))*time.Second)
		out = append(out, recording.Message{Topic: "depot/events", Payload: fmt.Appendf(nil, payload, name, map[bool]string{true: "open", false: "closed"}[open[name]]), At: at})
	}
	return out
}

// visits sends messages of three devices at no steady pace. The payload has a place for the name of one, and one for a word by chance.
func visits(payload string, words ...string) []recording.Message {
	out, random := changes("%s %s", "8f9fafbe0bad", "32a8f64cea04", "77c1d09e5b13"), rand.New(rand.NewPCG(3, 4))
	for i := range out {
		out[i].Payload = fmt.Appendf(nil, payload, strings.Fields(string(out[i].Payload))[0], words[random.IntN(len(words))])
	}
	return out
}

// presses are those of a switch with two buttons.
func presses() []recording.Message {
	out := visits(`%.0s%s`, `{"button":2,"code":2002}`, `{"button":4,"code":4002}`)
	for i := range out {
		out[i].Topic = "hue/hall/dimmer1"
	}
	return out
}

// parking are two bays that say when they change.
func parking() []recording.Message {
	out := changes(`{"device_id":%q,"occupied":%q}`, "b1", "b2")
	for i := range out {
		state := strings.NewReplacer(`"open"}`, fmt.Sprintf(`"occupied","minutes":0.%d}`, i+1), `"closed"}`, fmt.Sprintf(`"free","minutes":7.%d}`, i+1))
		out[i].Payload = []byte(state.Replace(string(out[i].Payload)))
	}
	return out
}

// since2009 are messages with a clock that counts from a day of its own.
func since2009() []recording.Message {
	out := rounds("")
	for i := range out {
		out[i].Topic, out[i].Payload = "meter/m1", fmt.Appendf(nil, `{"lox":%d,"kw":1.%d}`, out[i].At.Unix()-1230768000, i)
	}
	return out
}

// newest are the rows of the first stream, each as one text.
func newest(t *testing.T, f *Plan) []string {
	t.Helper()
	b, err := f.Engine.Query("SELECT * FROM `" + f.Streams[0].Name + model.NowTable + "`")
	if err != nil {
		t.Fatal(err)
	}
	return flat(cells(b))
}

// Each device has one row, wherever its name stands. What cannot be known is named.
func TestEachDeviceHasOneRow(t *testing.T) {
	suite.Slow(t)
	t.Parallel()
	for name, c := range map[string]struct {
		messages  []recording.Message
		rows      int
		has, note string // of one row, and of what is to be checked; no note = there is none
	}{
		"within a level":           {rounds("inn/hall_temp 19.#", "inn/hall_hum 4#", "inn/snug_room_temp 22.#", "inn/snug_room_hum 5#"), 2, "snug_room | 2026", ""},
		"within the only level":    {rounds("inn.yard.temp 3.#", "inn.snug.temp 22.#", "inn.loft.temp 9.#"), 3, "loft | 2026", ""},
		"the only level":           {rounds(`skiff {"volts":12.#,"amps":3.1,"soc":82}`, `yawl {"volts":13.#,"amps":4.1,"soc":73}`), 2, "yawl", ""},
		"two members":              {rounds(`pv/all {"ts":NOW,"barn":{"w":80#,"kwh":2.5,"hz":50},"shed":{"w":40#,"kwh":1.5,"hz":50}}`), 2, "shed", ""},
		"around a list":            {rounds(`gw/up {"a":1,"b":2,"c":3,"d":4,"e":5,"f":6,"plcs":[{"plcSn":"k1","x":1,"y":2,"vars":[{"id":"V1","v":1.#}]},{"plcSn":"k2","x":1,"y":2,"vars":[{"id":"V1","v":7.#}]}]}`), 2, "k2", ""},
		"before a colon":           {changes("%s:%s", "gate", "shed", "porch"), 3, "porch", ""},
		"in a line of a log":       {rounds("ups/log 2026-03-17T06:0#:04Z INFO ups1 load=4#.5 volts=230", "ups/log 2026-03-17T06:0#:07Z INFO ups2 load=1#.5 volts=231"), 2, "ups2 | 2026-03-17T06:05:07", ""},
		"two members that toggle":  {changes(`{%s,"state":%q}`, `"wing":"east","door":1`, `"wing":"east","door":2`, `"wing":"west","door":1`, `"wing":"west","door":2`), 4, "west | 2", "treated as different devices"},
		"in only some messages":    {rounds(`han/meter {"kw":1.#}`, `han/meter {"kw":1.#,"meterId":"M77","volts":230.5}`), 1, "M77", ""},
		"beside a passing number":  {rounds(`oven/o1 {"probe":11#,"flue":200.5}`, `oven/o2 {"probe":15#,"flue":180.5}`), 2, "155", ""},
		"under a word of requests": {rounds(`in/json {"deviceToken":"p1","request":{"name":"oil.level","value":6#.5}}`, `in/json {"deviceToken":"p1","request":{"name":"ripple","value":0.#}}`), 2, "ripple", ""},
		"series with ages":         {rounds(`soil/n1 {"ts":NOW,"log":[{"age":20,"wet":32.#},{"age":0,"wet":32.#1}]}`, `soil/n2 {"ts":NOW,"log":[{"age":20,"wet":12.#},{"age":0,"wet":12.#1}]}`), 2, "32.51", ""},
		"series of pairs":          {rounds(`well/w1 {"flow":[[OLD,4.#],[NOW,4.#1]]}`, `well/w2 {"flow":[[OLD,8.#],[NOW,8.#1]]}`), 2, "8.51", ""},
		"members of one row": {rounds(`inn/all {"snug":21.#,"porch":18.#,"larder":12.#}`), 1,
			"21.5", "are stored as measurements of one device"},
		"nowhere": {rounds(`yard/rx {"cm":23#.5,"mv":3.1}`, `yard/rx {"cm":7#.5,"mv":3.1}`), 1, "75.5", "send an ID"},
		"beside a state in the topic": {slices.Concat(rounds(`wash/washer/running {"kw":1.#}`,
			`wash/dryer/idle {"kw":0.#}`)[:6], rounds(`wash/washer/idle {"kw":0.#}`,
			`wash/dryer/running {"kw":2.#}`)[6:]), 2, "washer", "may be a device ID, but is not used"},
		"beside cards that pass": {rounds(`ev/up {"charger":"left","idTag":"AA1#","kw":7.#}`, `ev/up {"charger":"right","idTag":"AA1#","kw":11.#}`), 2, "right", "id_tag"},
		"near a tracker":         {rounds(`van/v1 {"lat":52.1#,"lon":4.3#,"tags":[{"id":"AC23F#","rssi":-70}]}`, `van/v2 {"lat":51.1#,"lon":5.3#,"tags":[{"id":"AC24F#","rssi":-60}]}`), 2, "51.15", ""},
		"above a table":          {rounds(`ess/e1 {"columns":["ts","soc","kw"],"rows":[[OLD,60.#,3.1],[NOW,60.#1,3.1]]}`, `ess/e2 {"columns":["ts","soc","kw"],"rows":[[OLD,40.#,2.1],[NOW,40.#1,2.1]]}`), 2, "40.51", ""},
		"an earlier time": {rounds(`air/a1 {"ts":NOW,"update_ts":OLD,"ppm":60#}`), 1, "605",
			"differs from it by 40 seconds"},
		"marks of thousands": {rounds("pv/roof1/power 2.41# W", "pv/roof1/total 12.345,# kWh"), 1, "2415",
			"point could separate decimals or thousands. It is read as a thousands"},
		"not the first of two words": {rounds("tube/l1/note Good Service", "tube/l1/note Minor Delays",
			"tube/l1/note Part Closure"), 1, "Part Closure", "arrive in bursts of 3"},
		"in the name of a member": {rounds(`bed/moisture {"soil_moisture_1":0.4#}`, `bed/moisture {"soil_moisture_2":0.6#}`), 2, "soil_moisture_2", ""},
		"not its type":            {rounds(`sky/all {"type":"Glider K8","hex":"3EE1F0","alt":50#.5}`, `sky/all {"type":"Tug DR400","hex":"3D09AC","alt":90#.5}`), 2, "3D09AC | 2026", ""},
		"beside a time on a topic": {rounds("vent/v1/time NOW", "vent/v1/temp 21.#"), 1, "21.5",
			"in a separate message"},
		"beside a time in a field": {rounds(`p1/lp power,meter=m1 stamp=NOWi,kw=1.#`), 1, "1.5",
			"time of the measurement may be in"},
		"a time without a name": {rounds(`scale/s1 {"a":1773#01000,"b":7#.5}`), 1, "75.5",
			"time of the measurement may be in"},
		"the time of the data":        {rounds(`wells/w1 {"system_timestamp_utc":NOW,"data_timestamp_utc":OLD,"bar":2.#}`), 1, "06:04:25", ""},
		"under a time":                {rounds(`weir/w1 {"names":["stage","flow"],"seen":{"2026-03-17T06:00:00Z":[1.#,40.#]}}`)[:1], 1, "40.0 | 2026-03-17T06:00:00", ""},
		"named in a head":             {rounds(`weir/w1 {"fields":["stage","flow"],"data":[{"time":OLD,"vals":[1.#,40.#]},{"time":NOW,"vals":[1.#,40.#]}]}`), 1, "40.5 | 2026-03-17T06:05:05", ""},
		"beside the number of a load": {rounds(`vans/up {"shipment_id":"P1","device_id":"d7","temp":4.#}`, `vans/up {"shipment_id":"P2","device_id":"d8","temp":9.#}`), 2, "d8 | 2026", ""},
		"under the number of a sample": {rounds(`lab/S-#1 {"bath_id":"B1","ph":4.#,"temp":20}`,
			`lab/S-#2 {"bath_id":"B2","ph":9.#,"temp":30}`), 12, "B2", "almost every message"},
		"a time of sending":          {rounds(`weir/w1 {"sendTime":"260317060#05","z":4.#}`), 1, "2026-03-17T06:05:05", ""},
		"a local time around a list": {rounds(`cave/dati {"data_ora":"17/03/2026 06:0#:04","vats":[{"id":"V1","temp":11.#},{"id":"V2","temp":15.#}]}`), 2, "06:05:04", ""},
		"in paths of points":         {rounds(`pv/data {"/a/inv1/kw":[{"v":3.#,"ts":NOW}],"/a/inv1/volt":[{"v":70#,"ts":NOW}],"/a/inv2/kw":[{"v":4.#,"ts":NOW}]}`), 2, "inv2 | 2026-03-17T06:05:05.000000Z | 4.5", ""},
		"in a list that came once":   {rounds(`share/free {"bikes":[{"bike_id":"f18b","lat":52.1},{"bike_id":"8bf4","lat":52.2},{"bike_id":"77ac","lat":52.3},{"bike_id":"c0de","lat":52.4}]}`)[:1], 4, "8bf4 | 2026", ""},
		"before the number of a request": {rounds(`kp/dam/json/10# {"temp":3.#,"hum":80}`,
			`kp/roof/json/50# {"temp":9.#,"hum":60}`), 2, "roof", "may be a device ID, but is not used"},
		"called in German": {rounds(`werk/zyklus {"Maschine":"SGM-06","sek":31.#}`, `werk/zyklus {"Maschine":"SGM-03","sek":25.#}`)[:4], 2, "SGM-03 | 2026", ""},
		"between STX and ETX": {rounds("mast/m1 \x02Q,26#,4.5#,\x033E",
			"mast/m2 \x02Q,22#,5.9#,\x0337"), 2, "5.95", "lists of unnamed values"},
		"a separator at the end": {rounds("rain/r1 0.56#;35.1#;61;", "rain/r2 0.66#;48.9#;61;"),
			2, "48.95", "lists of unnamed values"},
		"two lists above":             {rounds(`gw/up {"all":[{"HwId":"m-01","data":[{"vals":[{"addr":"401","v":23#.5},{"addr":"402","v":1#.5}]}]},{"HwId":"m-02","data":[{"vals":[{"addr":"401","v":22#.5},{"addr":"402","v":7#.5}]}]}]}`), 4, "m-02", ""},
		"a time of what has happened": {rounds(`coop/d1 {"lastOpenTime":1773720000,"battery":6#}`), 1, "d1 | 2026-03-17T06:05:05", ""},
		"times and values in lists":   {rounds(`herd/c1 [{"metric":"rumen","data":[[OLD,39.#]]},{"metric":"act","data":[[OLD,4.#]]}]`), 2, "rumen | 2026-03-17T06:04:25", ""},
		"a late time around a list":   {rounds(`van/v7 {"updateTime":17737268#0,"tyres":[{"wheel":"FL","kpa":24#},{"wheel":"FR","kpa":23#}]}`), 2, "FL | 2026-03-17T05:54:10", "8 minutes before the time of receipt"},
		"a day and six digits":        {rounds(`sky/c1 {"as_date":"20260317","as_time":"060#04","gain":1.#}`), 1, "06:05:04", ""},
		"beside replies":              {rounds(`sys/th1/post {"id":"#","temp":2#.1}`, `sys/th1/post_reply {"id":"#","code":200}`, `sys/th2/post {"id":"#","temp":1#.1}`, `sys/th2/post_reply {"id":"#","code":200}`), 2, "th2", ""},
		"beside the number of a call": {rounds(`box/b1/rpc {"id":47#953,"kw":7.#}`,
			`box/b2/rpc {"id":29#219,"kw":2.#}`)[:4], 2, "b2", "may be a device ID, but is not used"},
		"beside a place on its way": {rounds(`mower/robot {"pointIdx":212,"soc":7#,"volts":26.#}`), 1, "26.5", ""},
		"before a checksum": {rounds(`grill/hm $HM,225,22#.3,15#.4,0*4#`), 1, "225.3",
			"lists of unnamed values"},
		"beside a picture": {rounds(`eye/r1 {"people":#,"ambient":20.#,"pixels":[` +
			strings.Repeat("20.#,", 40) + `21]}`), 1, "20.5", "successive samples"},
		"in a report": {rounds("vend/m1 DXS*SIE1*VA*V0/6*1\nID1*GA1*FK185*0312\nVA1*1284550*8563*4500*30\nSE*5*0001"),
			1, "m1", "inside the text of"},
		"in an object beside a list": {rounds(`gw/pack {"subs":[{"identity":{"deviceKey":"m1"},"points":[{"addr":"401","v":23#.5},{"addr":"402","v":1#.5}]},{"identity":{"deviceKey":"m2"},"points":[{"addr":"401","v":22#.5},{"addr":"402","v":7#.5}]}]}`), 4, "m2", ""},
		"a time that stands": {rounds(`vpn/p1 {"ts":1773727200,"temp":21.#}`), 1, "p1",
			"the same or an earlier timestamp"},
		"beside a time in a tuple": {rounds(`heap/h1 {"t":"(2026, 3, 17, 6, #, 5, 1, 76)","core":5#.5}`), 1, "55.5",
			"time of the measurement may be in"},
		"a time in one element":     {rounds(`shadow/s1/all [{"ts":OLD,"up":1},{"temp":2#.5}]`), 1, "06:04:25", ""},
		"called as a state":         {rounds(`hub/front_door/battery {"pct":9#,"zone":1}`, `hub/den_window/battery {"pct":8#,"zone":2}`, `hub/hall_motion/battery {"pct":7#,"zone":3}`), 3, "hall_motion", ""},
		"called as a unit":          {rounds(`plc/all {"values":{"S7_1_A":{"bar":2.#,"temp":7#.5},"FX5_B":{"bar":3.#,"temp":6#.5}}}`), 2, "S7_1_A", ""},
		"called as a table of ours": {rounds(`devices/d1/alerts {"temp":2#.5,"open":1}`, `devices/d2/alerts {"temp":1#.5,"open":0}`), 2, "d2", ""},
		"with a long counter":       {rounds(`wan/r1 {"octets":"222606957#","up":"5"}`), 1, "2226069575.0", ""},
		"with names before values":  {rounds("lamp/l1/attrs p|8#.5|v|229|s|ON"), 1, "85.5", ""},
		"in a tag, with equal values": {rounds("daq/lp daq,stand=a,sensor=p1 value=4#.5",
			"daq/lp daq,stand=b,sensor=p1 value=4#.6", "daq/lp daq,stand=a,sensor=p2 value=2#.5",
			"daq/lp daq,stand=b,sensor=p2 value=2#.6"), 4, "45.5", "readings go into one column, `value`"},
		"beside a time in the topic": {rounds("heat/m1/NOW t1=6#.5&flow=147", "heat/m2/NOW t1=5#.5&flow=120"), 2, "55.5", ""},
		"with a count called number": {rounds(`door/d1 {"EnteredNumber":5#,"lux":3.5}`), 1, "55.0", ""},
		"with an exponent":           {rounds("vac/v1/pressure 3.#1E-07"), 1, "3.51", ""},
		"with text behind brackets":  {rounds(`ping/p1 {"msg":"[Router] up","ms":2#.5}`), 1, "[Router] up", ""},
		"with the time of a handshake": {slices.Concat(rounds(`vpn/p1 {"shake":OLD,"rx":4#.5}`)[:3],
			rounds(`vpn/p1 {"shake":NOW,"rx":4#.5}`)[3:]), 1, "45.5", "lags behind the time of receipt"},
		"before a number of each message": {rounds(`weld/mig3/seam/7a#f {"amps":18#.5,"volts":23.5}`,
			`weld/mig7/seam/9c#e {"amps":19#.5,"volts":24.5}`), 12, "mig7", "almost every message"},
		"with members of another alphabet": {rounds(`last/status {"säkring":18.#,"laddare1":{"ström":11.#,"läge":"på"},"laddare2":{"ström":7.#,"läge":"av"}}`), 2, "laddare2", ""},
		"with states as topics": {rounds("doors/d1/opened NOW", "doors/d1/closed NOW",
			"doors/d2/opened NOW", "doors/d2/closed NOW"), 2, "d1", "have only a timestamp"},
		"with the days of a spreadsheet": {rounds(`vat/v1 {"point":46098.25#1,"sg":1.04#}`), 1, "1.045",
			"time of the measurement may be in"},
		"below what is measured": {rounds("wx/temperature/Roof 3.#", "wx/gustPeak/Roof 21.#", "wx/rainDay/Roof 0.#",
			"wx/temperature/Yard 4.#", "wx/gustPeak/Yard 9.#", "wx/rainDay/Yard 1.#"), 2, "21.5", ""},
		"in hundredths under a name": {rounds(`zw/all {"node":"n1","path":"a.temperature","value":209#}`,
			`zw/all {"node":"n1","path":"a.level","value":4#}`), 1, "20.95", "`temperature` = 2095 is stored as 20.95"},
		"with the time of a call": {slices.Concat(rounds(`tel/l1 {"updated":NOW,"call":{"ts":OLD},"db":4#.5}`)[:3],
			rounds(`tel/l1 {"updated":NOW,"call":{"ts":NOW},"db":4#.5}`)[3:]), 1, "45.5",
			"lags behind the time of receipt"},
		"not a reading in a list": {rounds(`pool/p1 {"dose":[{"ml":4150,"on":0},{"ml":3720,"on":1}]}`), 2, "4150",
			"This is a guess"},
		"not a session in the topic": {slices.Concat(rounds(`ev/c1/s/S11/now {"kw":9#.5,"soc":5#}`,
			`ev/c2/s/S21/now {"kw":4#.5,"soc":7#}`)[:6], rounds(`ev/c1/s/S12/now {"kw":9#.5,"soc":5#}`,
			`ev/c2/s/S22/now {"kw":4#.5,"soc":7#}`)[6:]), 4, "S22", "This is a guess"},
		"not a value and its time": {rounds(`box/b1 {"5a8d1c25a1":["2.8#","2026-03-17T06:0#:03Z"],` +
			`"5a8d1c25a2":["84.#","2026-03-17T06:0#:03Z"]}`), 4, "84.5", "such as a value and its unit"},
		"beside rooms with other values":  {rounds("inn/kitchen/temp 19.#", "inn/attic/temp 12.#", "inn/bathroom/humidity 7#.5", "inn/office/co2 61#"), 2, "attic", ""},
		"with a date beside a clock":      {rounds(`scale/s1 {"data":"17/03/26","ora":"06:0#:02","kg":31#.5}`), 1, "2026-03-17T06:05:02", ""},
		"with a code that ends as a unit": {rounds(`car/c1 {"pid":"2F","fuel":6#.5}`), 1, "2F", ""},
		"with kibibytes":                  {rounds(`node/n1 {"memory":"148395#Ki","load":0.#}`), 1, "1483955.0", ""},
		"not a stop in the topic": {slices.Concat(rounds(`tram/t1/240 {"lat":60.1#,"spd":9.#}`,
			`tram/t2/280 {"lat":60.4#,"spd":4.#}`)[:6], rounds(`tram/t1/241 {"lat":60.1#,"spd":9.#}`,
			`tram/t2/281 {"lat":60.4#,"spd":4.#}`)[6:]), 4, "281", "This is a guess"},
		"in the numbers of names": {rounds(`racks/all {"ph1":5.#,"ph2":6.#,"tds1":88#,"tds2":81#}`), 1, "6.5",
			"are stored as measurements of one device"},
		"beside one that is offline": {rounds(`roof/ecu {"units":{"408000161887":{"up":1,"temp":1#,"hz":50},"408000120651":{"up":1,"temp":2#,"hz":50},"408000191814":{"on":false}}}`), 3, "408000191814", ""},
		"with two kinds of firmware": {rounds(`wine/c1/tele {"v":2,"up":1,"env":{"temp":10.#}}`,
			`wine/c2/tele {"v":1,"up":1,"temp":11.#}`), 2, "11.5", "some devices send field `env_temp`"},
		"beside lines called as a table of ours": {rounds("tg/a alerts,host=a n=1i", "tg/a cpu,host=a load=1.#"), 1,
			"1.5", "measurement `alerts` will be rejected"},
		"behind two gateways": {rounds(`gw/dock/tags [{"mac":"AC23C1EA4D6F","temp":5.#},{"mac":"AC23002F978D",`+
			`"temp":2.#}]`, `gw/hall/tags [{"mac":"AC23002F978D","temp":2.#},{"mac":"AC239EFB2E3B","temp":7.#}]`), 3,
			"7.5", "(e.g. `dock`, `hall`) may be a device ID, but is not used"},
		"not a state beside its sender": {rounds(`mesh/rx {"from":"washer","phase":"rinse","kw":0.8#}`,
			`mesh/rx {"from":"dryer","phase":"drying","kw":1.6#}`), 2, "dryer", "`from_value` = `washer`"},
		"not the number of a cell": {rounds(`ess/e1 {"racks":[{"maxCellNo":1#,"rackNo":1,"vol":76#.5},{"maxCellNo":3#,"rackNo":2,"vol":75#.5}]}`), 2, "755.5", ""},
		"with two numbers and a comma": {rounds(`cnc/m1 {"pos":"1.5#,2.25,0.5","fs":"119#,452"}`), 1, "m1",
			"comma is read as a decimal separator"},
		"with bytes of a known layout": {rounds(`ruuvi/C8:25:2D:68:B9:20/E6:16:8C:AE:24:00 {"rssi":-6#,"data":"0201061BFF990405F18C4E20C350000CFFF803F4A1562#B7F1E6168CAE2400"}`), 1, "-18.5 | 2026-03-17T06:05:05.000000Z | 50.0 | 2026-03-17T06:05:05.000000Z | 1000.0", ""},
		"with bytes, heard once":       {rounds(`lns/up {"eui":"A81758FFFE935388","rssi":-87,"gw_lat":48.7,"payload_hex":"0100e302"}`)[:1], 1, "0100e302", "hex(payload_hex, 0, int16)"},
		"with its time in two places": {slices.Concat(rounds(`cart/c1 {"env":{"temp":4.#,"ts":OLD}}`)[:4],
			rounds(`cart/c1 {"fix":{"kmh":9.#,"ts":OLD}}`)[4:]), 1, "c1 | 2026-03-17T06:04:25", ""},
		"beside a switch":          {rounds(`cellar/boiler_data {"circPump":0,"flow":45.#}`), 1, "45.5", ""},
		"beside kinds of messages": {rounds(`mast/hub_state {"type":"hub_state","serial":"S1","hub":"H1","ts":NOW,"volts":2.#}`, `mast/gusts {"type":"gusts","serial":"S1","hub":"H1","ts":NOW,"knots":7.#}`), 1, "S1", ""},
		"with the telegram of a meter": {rounds("p1/m1/raw " +
			"/XMX5\r\n\r\n0-0:1.0.0(260317070#05W)\r\n1-0:1.8.1(001234.56#*kWh)\r\n1-0:21.7.0(00.31#*kW)\r\n" +
			"1-0:1.7.0(00.91#*kW)\r\n0-1:24.2.1(260317070000W)(00812.12#*m3)\r\n!A1B#"), 1, "812.125",
			"extracted from strings by a guessed pattern"},
		"beside a number called after its sensor": {rounds(`chest/data {"temperature":-18.#,"lightSensor":"#"}`), 1, "-18.5", ""},
		"beside what was before":                  {rounds(`ha/events {"entity_id":"a1","old":{"name":"A","w":1.#},"new":{"w":2.#}}`, `ha/events {"entity_id":"b1","old":{"name":"B","w":7.#},"new":{"w":8.#}}`), 2, "b1 | 2026", ""},
		"in a list in a list":                     {rounds(`tag/t1 {"batches":[[{"type":"Air Temperature","value":7.#},{"type":"Light","value":9.5}]]}`), 2, "Air Temperature | 2026-03-17T06:05:05.000000Z | 7.5", ""},
		"beside the channel of its radio":         {slices.Concat(rounds(`lns/e1 {"Channel":"LC1","SpFact":9,"c":4.#}`, `lns/e1 {"Channel":"LC2","SpFact":9,"c":4.#}`)), 1, "4.5", ""},
		"with a clock without seconds":            {rounds("gw/hello hi", "gw/hello hi", "gw/hello hi", `stat/s1 {"datetime":"17.03.2026 06:0#","temp":20.#}`), 1, "20.5", "has no seconds"},
		"with a word before each value":           {rounds("ul/spot1/attrs s|free|d|2.#|b|8.5"), 1, "2.5", ""},
		"named within its message":                {rounds(`pump/p1 {"message":{"name":"LIVELLO","value":1.#}}`, `pump/p1 {"message":{"name":"PREVALENZA","value":23.#}}`), 2, "PREVALENZA", ""},
		"with the minute of its energy":           {rounds(`plug/p1 {"apower":10.#,"aenergy":{"total":5.#,"minute_ts":OLD}}`), 1, "2026-03-17T06:05:05.000000Z | 10.5", ""},
		"that is free and occupied in turn":       {parking(), 2, "b2", "alternates"},
		"with JSON in base 64":                    {rounds(`push/w1 {"data":"eyJkZXB0aCI6MTQuODAsImVjIjo2MTJ9"}`), 1, "14.8 | ", ""},
		"with bytes in base 64": {rounds(`push/w1 {"data":"eyJkZXB0aCI6MTQuODAsImVjIjo2MTJ#"}`),
			1, "w1", "binary data"},
		"beside its bytes":                   {rounds(`pump/p1/status {"flow":0.0,"raw":{"dump":"99f3924f8d2c"}}`, `pump/p1/status {"flow":1.7,"raw":{"dump":"cfc9e3611daf"}}`, `pump/p1/status {"flow":3.9,"raw":{"dump":"7b0e55d1a9c4"}}`)[:4], 1, "99f3924f8d2c", "treated as states"},
		"beside the cards that pass a gate":  {rounds(`lot/gate2/out {"card_id":"FD-D5-C4-F#"}`, `lot/gate2/out {"card_id":"AB-B3-71-C#"}`)[:3], 1, "FD-D5-C4-F1", "treated as states"},
		"beside ids of messages":             {rounds(`lora/t1/up {"correlation_ids":["up:01#A"],"mhz":86#.1}`, `lora/t2/up {"correlation_ids":["up:02#B"],"mhz":87#.1}`)[:4], 2, "t2", ""},
		"with a number of its own in a list": {rounds(`bikes/now [{"sno":"500119011","quantity":32,"free":1#},{"sno":"500119024","quantity":20,"free":#}]`), 2, "500119024 | 2026", ""},
		"beside a time of days ago": {rounds(`vpn/p1 {"shake":NOW,"rx":4#.5}`,
			`vpn/p2 {"shake":NOW,"rx":3#.5}`, `vpn/p3 {"shake":1773500000,"rx":1#.5}`), 3, "p3 | 2026-03-17T06:05",
			"time of the measurement may be in"},
		"in two kinds of XML": {rounds(`eas/all <status gate="G1" zone="1"><in>2#</in><out>1#</out><noise>7</noise></status>`, `eas/all <status gate="G2" zone="1"><in>5#</in><out>4#</out><noise>7</noise></status>`, `eas/all <alarm gate="G1" zone="1" type="tag" way="out" level="3"/>`), 2, "G1", ""},
		"beside a probe that is gone": {slices.Concat(rounds(`cold/f1 {"temp":-2#.5}`,
			`cold/f2 {"temp":1#.5}`)[:11], rounds(`cold/f2 {"temp":-127.0}`)[5:]), 2, "-25.5",
			"error codes, so the tables and alerts ignore them"},
		"with dots in the time of day": {rounds(`gas/g1 {"data":"17-03-2026","ora":"06.0#.04","bar":1.#}`), 1, "06:05:04", ""},
		"with lists of numbers in texts": {rounds(`trb/m1 [{"name":"volts","data":"[23#.5,22#.5]"},{"name":"power",` +
			`"data":"[88#.5]"}]`), 2, "225.5", "is treated as a separate device. If they are successive"},
		"in the subject of an event": {rounds(`ripe/events {"id":"96d7c771-18eb-4f4d-bf60-a148d8534f4d","subject":"room-1","temp":16.4}`, `ripe/events {"id":"9e9e735a-8649-4caf-ae15-2d6068aa3ceb","subject":"room-2","temp":11.4}`)[:2], 2, "room-2 | 2026", ""},
		"after it got power": {slices.Concat(rounds(`cold/f1 {"temp":4.#}`),
			rounds(`cold/f2 {"temp":85.0}`)[:1]), 2, "4.5", "85 in `temp` (other readings are near 4)"},
		"without a second probe": {rounds(`cold/f1 {"temp":4.#,"temp_ds":327.67}`), 1, "4.5",
			"error codes, so the tables and alerts ignore them"},
		"that reads cards":               {visits(`{"reader_id":"r-%s","uid":%q}`, "72 75 CA D4", "FE 2F 69 30", "9F 96 CC 90"), 3, "r-8f9fafbe0bad", ""},
		"with a bus at it":               {rounds(`depot/all {"points":[{"chargingPointId":"LP-1","kw":8#.5,"bus":{"vehicleId":"7103"}},{"chargingPointId":"LP-2","kw":3#.5,"bus":{"vehicleId":"7104"}}]}`), 2, "LP-2 | 2026", ""},
		"with units in lists":            {rounds(`pv/a1 {"Ppv":[2#.5,"W"],"Vac":[23#,"V"],"Eday":[1#,"kWh"]}`, `pv/a2 {"Ppv":[1#.5,"W"],"Vac":[23#,"V"],"Eday":[2#,"kWh"]}`), 2, "25.5", ""},
		"in the first level, with lines": {rounds("patio/data/tank tank level=1#,temp=2.#", "vault/data/tank tank level=5#,temp=8.#"), 2, "vault", ""},
		"beside what is desired":         {rounds(`hvac/d1/reported {"temp":2#.1,"rpm":90#}`, `hvac/d1/desired {"temp":22,"rpm":900}`, `hvac/d2/reported {"temp":1#.1,"rpm":70#}`, `hvac/d2/desired {"temp":20,"rpm":700}`), 2, "d2", ""},
		"with a word in braces":          {rounds(`panel/p1 {"door":"{DC_OPEN}","temp":2#.5}`), 1, "{DC_OPEN}", ""},
		"not a run of a robot": {rounds(`lab/runs {"robot":"Ada","run":{"id":"7c1e0a90"},"temp":3.#}`,
			`lab/runs {"robot":"Bob","run":{"id":"7c1e1a91"},"temp":24.#}`), 2, "Bob", "This is a guess"},
		"with the seconds since another day":  {since2009(), 1, "1.5", "time of the measurement may be in"},
		"below a status, with its name":       {rounds(`spool/status/scale-mk4 {"device_id":"scale-mk4","value":87#}`, `spool/status/scale-voron {"device_id":"scale-voron","value":41#}`), 2, "415", ""},
		"with a value that is in its topic":   {rounds(`relay/1/level {"value":1}`, `relay/1/temp {"value":2#.5}`), 1, "| 1.0", ""},
		"with kinds of messages in its topic": {rounds(`u/d4/climate [{"sequence":1#,"temp":2#.5}]`, `u/d4/shadow [{"sequence":#,"uptime":9#,"state":"up"}]`, `u/d7/climate [{"sequence":3#,"temp":1#.5}]`, `u/d7/shadow [{"sequence":5#,"uptime":4#,"state":"up"}]`), 2, "25.5", ""},
		"that says all twice":                 {shifted(rounds(`bank/b1/state {"volts":13.#,"amps":4.#}`, `bank/b2/state {"volts":12.#,"amps":7.#}`), "state", "sample"), 2, "13.5", ""},
		"with a unit for a tag": {rounds("pv/lp solar,unit=kWh made=118.#", "pv/lp solar,unit=W power=99#"), 1, "118.5",
			"arrive in bursts of 2"},
		"with a list of single values":       {rounds(`room/r1 {"channels":[{"temp":20.#},{"humidity":41.#}]}`), 1, "41.5", ""},
		"with lists of name, value and unit": {rounds(`wx/w1 {"groups":[{"title":"Out","list":[["Temperature","3.#","°C"],["Humidity","86.#","%"]]}]}`), 1, "3.5", ""},
		"with a unit below each value":       {rounds("inv/now/grid_voltage/value 231.#", "inv/now/grid_voltage/unit V", "inv/now/load_power/value 41#.5", "inv/now/load_power/unit W"), 1, "415.5", ""},
		"with the end of a count": {rounds(`door/d1 {"records":[{"from":OLD,"to":NOW,"people":#}]}`), 1,
			"06:05:05", "`@.from`, which differs from it by 40 seconds"},
		"with the time at which it was heard": {rounds(`radio/e1 {"c":4.#,"baseStations":[{"eui":"a1","rssi":-9#.5,"rxTime":OLD}]}`), 1, "06:04:25", ""},
		"with a state and its time": {rounds("hut/pump/compressor on @OLD"), 1, "06:04:25",
			"extracted from strings by a guessed pattern"},
		"beside a duration":          {rounds(`stove/s1 {"burning":"02:1#","flue":14#.5}`), 1, "06:05:05", ""},
		"beside an index of the air": {rounds(`air/a1 {"iaq_index":8#,"temp":22.#}`, `air/a2 {"iaq_index":9#,"temp":19.#}`), 2, "22.5", ""},
		"that sees plates": {rounds(`lot/plates {"plate_number":"AB#1","camera_name":"in","score":0.8#}`,
			`lot/plates {"plate_number":"CD#2","camera_name":"out","score":0.7#}`), 2, "out", "--key plates=-"},
		"that turns round": {slices.Concat(rounds(`gps/EAST/B1 {"lat":51.2#}`,
			`gps/WEST/B2 {"lat":51.4#}`)[:6], rounds(`gps/WEST/B1 {"lat":51.2#}`, `gps/EAST/B2 {"lat":51.4#}`)[6:]), 2,
			"B1", "may be a device ID, but is not used"},
		"in a hall": {rounds(`uwb/t1 {"crs":"local","position":{"type":"Point","coordinates":[13.2#,20.9]}}`), 1, "13.25", ""},
		"with counts that lack their zeros": {slices.Concat(rounds(`cam/c1 {"occupancy":{"car":1,"human":2}}`)[:3],
			rounds(`cam/c1 {"occupancy":{"human":2}}`)[3:]), 1, "Z | 0.0 | ", "omit a count when it is zero"},
		"with names in another message":          {slices.Concat(rounds(`plc/points {"list":[{"id":"101","name":"Level"},{"id":"102","name":"Heat"}]}`)[:1], rounds(`plc/now {"vals":[{"id":"101","val":63.#},{"id":"102","val":24.#}]}`)), 2, "Heat", ""},
		"with bytes that fit two formats":        {rounds(`lns/a1 {"data":"0367d#00046856"}`), 1, "21.3", "--decode lns.value=elsys"},
		"beside a number that goes with another": {slices.Concat(rounds(`pool/p1 {"t_a":39,"t_p":79}`)[:3], rounds(`pool/p1 {"t_a":31,"t_p":71}`)[3:5], rounds(`pool/p1 {"t_a":39,"t_p":79}`)[5:]), 1, "79.0", ""},
		"beside a part that is idle":             {rounds(`pv/flow {"consumer":{"house":52#.5,"inverter":0}}`), 1, "525.5", ""},
		"with its id within a message":           {rounds(`rf/receive {"message":{"id":118,"temp":17.#},"repeats":#}`, `rf/receive {"message":{"id":43,"temp":2.#},"repeats":#}`), 2, "118", ""},
		"before requests that count up": {rounds(`kp/m1/json/13# {"temp":56.#}`,
			`kp/m2/json/7# {"temp":41.#}`)[:4], 2, "41.1", "may be a device ID, but is not used"},
		"with the age of its values": {rounds(`tank/t1 {"level":1.4#,"age":41#}`), 1, "1.45",
			"how old the values are"},
		"with bytes under any name": {rounds(`lns/e1 {"rssi":-9#,"octets":"010B01240#681B0700000000"}`), 1, "e1",
			"00) is not decoded"},
		"with the same line under each name": {rounds("rain/yard Acc 0.0# mm, Total 406.9# mm",
			"rain/field Acc 0.1# mm, Total 299.0# mm"), 2, "field", "extracted from strings by a guessed pattern"},
		"with registers in its topic":       {rounds("pump/modbus/40004 2.#", "pump/modbus/40008 34.#"), 2, "34.5", ""},
		"with phases that are empty so far": {rounds(`pv/a20/L1/Power {"value":51#.5}`, `pv/a20/L2/Power {"value":null}`, `pv/a21/L1/Power {"value":31#.5}`, `pv/a21/L2/Power {"value":null}`), 4, "a20 | L1", ""},
		"with the corners of an area": {rounds(`gauge/g1 {"level":3.4#,"polygon":[{"x":41.5,"y":28.5},{"x":47.5,` +
			`"y":28.5}]}`), 1, "3.45", "have no ID, so each is treated as a separate device"},
		"with a long list of states": {rounds(`bms/b1 {"exp":[1,4,4,0,1,0,0,0,0,#],"volts":52.#}`), 1,
			"52.5", "lists of unnamed values"},
		"with a place in many levels": {rounds(`bolt/#/#/#/#/#/#/#/#/# {"lat":54.1#}`)[:3], 3, "54.1",
			"almost every message"},
		"with bytes that its gateway decodes": {rounds(`lns/a1 {"data":"0367d#00046856","object":{"celsius":21.#}}`), 1, "21.5", ""},
		"with bytes of another kind beside it": {slices.Concat(rounds(`lns/a1 {"data":"0100d#022d"}`),
			rounds(`lns/a2 {"data":"7f3a10"}`)[5:]), 2, "21.3", "do not match that format (e.g. 7f3a10)"},
		"with times before its values":   {rounds(`farm/f1 {"temp":[OLD,23.#]}`, `farm/f1 {"hum":[OLD,60.#]}`), 1, "60.5 | 2026-03-17T06:04:28", ""},
		"with a series that is long ago": {rounds(`lns/m1 {"time":NOW,"steps":[[177372#000,3.#],[177372#600,3.#1]]}`, `lns/m2 {"time":NOW,"steps":[[177372#000,5.#],[177372#600,5.#1]]}`), 2, "m2 | 2026-03-17T05:33:20", ""},
		"with the time of its list": {rounds(`oee/m1 {"time":NOW,"functions":[{"name":"temp","value":4.#,` +
			`"time":OLD},{"name":"power","value":9.#,"time":OLD}]}`), 1, "06:04:25",
			"`$.time`, which differs from it by 40 seconds"},
		"with a start before its sending":       {rounds(`tags/t1 {"createdOn":NOW,"startTime":OLD,"temp":6.#}`), 1, "06:04:25", ""},
		"with a clock beside its last motion":   {rounds(`pir/p1 {"unixtime":NOW,"sensor":{"timestamp":1773727200},"lux":14#.5}`), 1, "06:05:05", "$.sensor.timestamp"},
		"with nothing but the time of a change": {rounds(`door/d1 {"statusChangedAt":1773720000,"temp":17.#}`), 1, "06:05:05", ""},
		"with a duration that runs":             {rounds(`tv/t1 {"play_time":"00:0#:32","volume":4.#}`), 1, "06:05:05", "play_time"},
		"below kinds of its messages": {rounds(`amr/Pose/r3 {"x":8.#,"y":1.#,"soc":8#.5}`,
			`amr/Pose/r4 {"x":3.#,"y":2.#,"soc":6#.5}`, `amr/Task/r3 {"laps":2.#}`), 2, "r4",
			"may be a device ID, but is not used"},
		"beside the fences that it passes": {visits(`{"device_id":%q,"externalId":%q}`, "100", "110",
			"120"), 3, "77c1d09e5b13", "may be a device ID, but is not used"},
		"beside its parts with numbers": {visits(`{"device_id":%q,"src_name":%q}`, "chiller1",
			"chiller2"), 6, "chiller2", "This is a guess"},
		"with measurements of a period":            {rounds("pv/battery/total_discharge 88.#", "pv/battery/total_charge 91.#"), 1, "91.5", ""},
		"with a measurement that ends in a number": {rounds("pv/inv/Temperature_Env1 28.#", "pv/inv/Voltage_Grid 230.#"), 1, "28.5", ""},
		"with one letter for its temperature":      {rounds(`zont/porch {"t":-1.#}`, `zont/boiler {"t":54.#}`, `zont/snug {"t":22.#}`), 3, "boiler", ""},
		"with an id in one word":                   {rounds(`bays/all {"bays":[{"zone_number":75,"kerbsideid":57940,"free":true},{"zone_number":75,"kerbsideid":57942,"free":false},{"zone_number":76,"kerbsideid":61218,"free":false},{"zone_number":76,"kerbsideid":61221,"free":true}]}`)[:1], 4, "57942", ""},
		"with inputs that are off": {rounds(`uni/u1 {"inputs":[{"input":0,"count":#},{"input":0,"count":1#}]}`), 2,
			"15", "a separate device, numbered by its position (column `place`)"},
		"with power that is called output": {rounds(`store/s1 {"apparent_output":9#2,"hz":49.9#}`), 1, "952", ""},
		"with codes of events in its topic": {rounds(`panel/events/1 {"armed":true}`,
			`panel/events/0 {"armed":false}`), 2, "true", "event codes"},
		"with a name before its number": {rounds("feeder/f1/data temperature/2#",
			"feeder/f2/data temperature/1#")[:4], 2, "21.0", "extracted from strings by a guessed pattern"},
		"with a clock that is ahead": {rounds(`lawn/s1 {"time":17737311#5,"wet":35.#}`)[:2], 1,
			"06:01:05", "in the future"},
		"with the start of its work": {rounds(`mop/m1 {"mssnStrtTm":1773725900,"tank":7#.5}`), 1, "06:05:05", ""},
		"with an old time of its state": {rounds(`bay/b1 {"status_timestamp":17737250#0,"volts":3.#}`),
			1, "3.5", "before the time of receipt"},
		"with times in lists": {rounds(`cold/c1 {"time":NOW,"temp":3.#,"1":[3.1,"2026-03-17T05:4#:00Z"]}`)[:2], 1, "3.1", "$['1'][1]"},
		"before the id of a measurement": {rounds(`vib/s1/measure/7c3950f#-cd19-47c8-b8aa-66c4fed04ff3/result `+
			`{"temp":44.#}`, `vib/s2/measure/667f0b2#-0864-4a37-a3f3-01bba6712354/result {"temp":31.#}`), 2, "31.5",
			"may be a device ID, but is not used"},
		"called as a door beside others":  {rounds(`cam/status/front_door {"battery":8#.5}`, `cam/status/shed {"battery":6#.5}`, `cam/status/patio {"battery":4#.5}`), 3, "front_door", ""},
		"called by a letter and a number": {rounds("x10/stat/a1 ON", "x10/stat/a4 OFF", "x10/stat/b2 ON"), 3, "b2", ""},
		"with zones that are topics":      {rounds("panel/get/zone1 1", "panel/get/zone2 0", "panel/get/power 1", "panel/get/battery 8#.5", "panel/get/partition1 armed"), 1, "armed", ""},
		"with a list that is sometimes empty": {slices.Concat(rounds(`panel/p1 {"armed":true,"open":[#]}`)[:5],
			rounds(`panel/p1 {"armed":true,"open":[]}`)[5:]), 1, "[]", "inside the text of"},
		"with the type of each value": {rounds("car/w1/soc/intValue 4#", "car/w1/charging/boolValue true", "car/w2/soc/intValue 7#", "car/w2/charging/boolValue false"), 2, "75.0", ""},
		"with a picture in a text": {rounds(`ir/c1 {"max":44.#,"pixels":"` + strings.Repeat("38.#,",
			70) + `38.1"}`), 1, "44.5", "inside the text of"},
		"with zeros before a measurement":          {rounds(`soil/p1 {"humid_hi":"04#","temp":4.5}`, `soil/p2 {"humid_hi":"05#","temp":4.5}`)[:2], 2, " 50.0", ""},
		"with its one value below the word sensor": {rounds(`board/sensor {"unit":"Celsius","value":2#}`), 1, "25.0", ""},
		"with the names of who is there":           {rounds(`space/s1 {"people":[{"name":"anna"},{"name":"olaf"}],"temp":2#.5}`), 1, "25.5", ""},
		"with the time that was decoded": {rounds(`lns/w1 {"time":NOW,"object":{"date":OLD,"litres":31#.5}}`),
			1, "06:04:25", "`$.time`, which differs from it by 40 seconds"},
		"with a code among decoded values": {rounds(`lns/m1 {"decoded":{"values":[{"data":"0100010800ff","kwh":29#.5}]}}`), 1, "Z | 0100010800ff", ""},
		"with an id in hexadecimal": {rounds("kit/k1 0xBC,23.2#,46.3"), 1, "0xBC",
			"lists of unnamed values"},
		"below names by chance": {rounds(`u1/482911/Kq7TzP1mXa/sdata {"value":2#.5,"save":1}`,
			`u1/482911/b9WdE4rLcN/sdata {"value":4#.5,"save":1}`, `u1/482937/Kq7TzP1mXa/sdata {"value":2#.1,"save":1}`),
			3, "45.5", "readings go into one column, `value`"},
		"in a list under a number":        {rounds(`hub/65537 {"3311":[{"5850":1,"5851":254,"9003":0}],"9001":"Counter"}`, `hub/65538 {"3311":[{"5850":0,"5851":203,"9003":0}],"9001":"Store"}`), 2, "203.0", "only numbered labels"},
		"before a query":                  {rounds(`chiller1/up/?msgid=31# {"temp":6.#}`, `chiller2/up/?msgid=177# {"temp":7.#}`)[:4], 2, "7.1", ""},
		"beside the codes of its buttons": {presses(), 2, "2002", "This is a guess"},
		"beside a sum among its rooms":    {rounds("inn/power/larder 14#.5", "inn/power/snug 12#.5", "inn/power/porch 11#.5", "inn/power/total_consumption 17#.5"), 4, "snug", ""},
		"with the text of its display":    {rounds(`panel/p1 {"messageLine1":"****DISARMED****","ready":true}`, `panel/p1 {"messageLine1":"FAULT 04 BACK","ready":false}`)[:2], 1, "FAULT 04", "treated as states"},
		"with samples in a list": {rounds(`adc/b1 {"wave":[` + strings.Repeat("0.#,-1.2,", 20) +
			`0.3]}`), 41, "-1.2", "successive samples"},
		"with its earlier readings": {rounds(`cold/c1 {"time":NOW,"hum":8#.5,"temp":3.#,"1":[3.1,80.5,OLD],"2":[3.2,` +
			`81.5,OLD],"3":[3.3,82.5,OLD]}`), 1, "3.5", "seem to hold earlier readings"},
		"with series in a list":             {rounds(`plc/p1 {"v":[{"n":"Speed","ts":[OLD,NOW],"v":[33#.4,33#.5]},{"n":"Temp","ts":[OLD,NOW],"v":[4#.1,4#.3]}]}`), 1, "06:05:05.000000Z | 335.5", ""},
		"with offsets in milliseconds":      {rounds(`press/p1 {"measurements":[{"ts":OLD,"series":{"$_time":[0,5000],"bar":[15#.4,15#.5]}}]}`), 1, "06:04:30.000000Z | 155.5", ""},
		"with ticks of Windows":             {rounds(`axis/x1 {"timestamp":1341820080#0000000,"mm":3.#}`)[:2], 1, "06:00:01", ""},
		"with the start of its trip":        {rounds(`rt {"timestamp":OLD,"buses":[{"id":"0","start_date":"20260317","start_time":"05:42:00","vehicle_id":"T17","lat":52.3#},{"id":"1","start_date":"20260317","start_time":"05:35:00","vehicle_id":"T58","lat":52.1#}]}`), 2, "T58 | 2026-03-17T06:04:25", ""},
		"in a list, with a time of its own": {rounds(`rt {"cars":[{"carid":"40712","ts":OLD,"kmh":5#.5},{"carid":"40788","ts":NOW,"kmh":5#.1}]}`), 2, "40788", ""},
		"with the piece that it works on": {slices.Concat(rounds(`bath {"piece_id":"B02612410","ph":3.0#}`)[:3],
			rounds(`bath {"piece_id":"B02612420","ph":3.0#}`)[3:]), 1, "B02612420",
			"may be a device ID, but is not used"},
		"with descriptions beside its values": {rounds(`saw/s1 {"Values":{"nRpm":29#0.5,"fFeed":3.#},"MetaData":{"nRpm":{"label":"Speed","unit":"rpm"},"fFeed":{"label":"Feed","unit":"m/min"}}}`), 1, "3.5", ""},
		"with air that flows through it":      {rounds("vent/outdoor_air_temp 2.#", "vent/outdoor_air_hum 8#.5", "vent/extract_air_temp 21.#", "vent/extract_air_hum 4#.5"), 1, "21.5", ""},
		"with a pump that is off":             {rounds(`espresso {"pump":0,"temp":9#.5}`), 1, "0.0", ""},
		"before the number of an entry":       {rounds(`feed/c1 {"feeds":[{"created_at":OLD,"entry_id":880#0,"cm":11#.4},{"created_at":NOW,"entry_id":880#1,"cm":11#.5}]}`), 1, "115.5", "entry_id"},
		"beside the UUID of an event":         {rounds(`export {"id":"3054b1c#-5d4c-4a7b-85f3-a5e484889acc","deviceName":"FlowMeter-In","m3":13#.5}`, `export {"id":"1b83f04#-8714-4bed-b340-ab0680b6809f","deviceName":"FlowMeter-Out","m3":12#.5}`)[:4], 2, "121.5", "id"},
		"with the age of each reading":        {rounds(`herd {"sent":NOW,"cows":{"DE0912345671":{"temp":38.#,"age_s":60},"DE0912345688":{"temp":39.#,"age_s":120}}}`), 2, "DE0912345688 | 2026-03-17T06:03:05", ""},
		"with the time of its last activity":  {rounds(`pill/p1 {"lastActivityTime":OLD,"sg":1.0#}`)[:2], 1, "06:01:05", "last_activity_time"},
		"on a line that looks like a current": {rounds(`stop/s1 {"line":"13A","wait":#.5}`), 1, "13A", ""},
		"with a duration in a text": {rounds(`bus/b1 {"delay":"PT8#S","lat":52.1#}`), 1, "PT85S",
			"inside the text of"},
		"with a report in one line": {rounds("metar/EDDC EDDC 200950Z AUTO 24011KT 9999 BKN019 " +
			"05/03 Q1017")[:1], 1, "Q1017", "inside the text of"},
		"that says who it is in each kind of " +
			"message": {rounds(`band/hb {"imei":"865067041100218","battery":8#.5,"steps":12#}`,
			`band/vital {"imei":"865067041100218","battery":8#.5,"pulse":7#.5}`,
			`band/hb {"imei":"865067041100374","battery":4#.5,"steps":3#}`,
			`band/vital {"imei":"865067041100374","battery":4#.5,"pulse":9#.5}`), 2, "95.5",
			"may be a device ID, but is not used"},
		"with a time between pairs": {rounds("crane/c1 c1|2026-03-17T06:0#:01Z|LOAD:2#.5|LS1:OK"), 1, "06:05:01", ""},
		"in a frame":                {rounds(`farm/g1 <dat|{"ph":6.#,"hum":7#.5}|>`), 1, "75.5", ""},
		"with registers that look like a radio frame": {rounds(`mb/m1 {"data":"021#"}`, `mb/m1 {"data":"05C#"}`), 1,
			"05C5", "binary data"},
		"with the ratio of a transformer": {rounds(`em/m1 {"ia":0.8#,"pt":1,"ct":40}`), 1, "0.85",
			"may be a factor by which"},
		"with a number at full scale": {append(rounds(`tank/t1 {"level":4#.5}`)[:5],
			rounds(`tank/t1 {"level":255}`)[5]), 1, "255", "255 in `level` (other readings are near 40.5)"},
		"with a temperature that falls to nothing": {append(rounds(`vat/v1 {"temp":61.#}`)[:5],
			rounds(`vat/v1 {"temp":0}`)[5]), 1, "61.4", "ignore them: 0 in `temp` (other readings are near 61)"},
		"with a power that falls to nothing":       {append(rounds(`pump/p1 {"power":61.#}`)[:5], rounds(`pump/p1 {"power":0}`)[5]), 1, "0.0", ""},
		"with a date and a clock before its pairs": {rounds("rack/r1 17.03.2026;06:0#:01;bar=28,#;load=5#,5"), 1, "06:05:01", ""},
		"on a route of its own":                    {rounds(`city [{"RouteUID":"TXG300","PlateNumb":"KKA-0731","kmh":3#.5}]`, `city [{"RouteUID":"TXG301","PlateNumb":"EAL-1206","kmh":2#.5}]`), 2, "EAL-1206 | 2026", ""},
		"in the names of its tags":                 {rounds(`gw/up {"d":[{"tag":"Well1:Level","value":18.#},{"tag":"Well1:Flow","value":61.#},{"tag":"Well2:Level","value":21.#},{"tag":"Well2:Flow","value":73.#}]}`), 2, "Well2 | 2026-03-17T06:05:05.000000Z | 21.5", ""},
		"in the names of most of its tags":         {rounds(`gw/up {"d":[{"tag":"Well1:Level","value":18.#},{"tag":"Well1:Flow","value":61.#},{"tag":"Well2:Level","value":21.#},{"tag":"Well2:Flow","value":73.#},{"tag":"Rain","value":3.#}]}`), 5, "Z | Well2 | 73.5", ""},
		"with registers below zero": {rounds("cold/c1/temp 2#", "cold/c2/temp 6534#"), 2, "-191.0",
			"are read as negative 16-bit numbers"},
		"under the gateway that hears it": {rounds(`ble/gwA/A4C138000001 {"temp":5.#}`,
			`ble/gwB/A4C138000002 {"temp":9.#}`), 2, "A4C138000002 | 2026", "may be a device ID, but is not used"},
		"in members that are only numbered": {rounds(`vat/v1 {"DS18B20-1":{"Id":"0316A2795AFF","Temperature":55.#},"DS18B20-2":{"Id":"0417B3C11BFF","Temperature":35.#}}`), 2, "0417B3C11BFF | 2026", ""},
		"with a counter below 65536":        {rounds("mill/m1/sacks 2#", "mill/m2/sacks 6534#"), 2, "65345.0", ""},
		"with no value in a line": {append(rounds("ug/aq air,station=s7 no2=0.2#")[:5],
			rounds("ug/aq air,station=s7 no2=-9999")[5]), 1, "0.24",
			"error codes, so the tables and alerts ignore them"},
		"in members of which one has no number": {rounds(`tele/a/SENSOR {"DS18B20-1":{"Id":"0316A2795AFF","Temperature":55.#},"DS18B20-2":{"Id":"0417B3C11BFF","Temperature":35.#}}`, `tele/b/SENSOR {"DS18B20":{"Id":"0516A2795A11","Temperature":5.#}}`), 3, "0516A2795A11 | 2026", ""},
		"with thin blanks between thousands":    {rounds("usine/c1/puissance 1\u202f23#,5", "usine/c2/puissance 1\u202f13#"), 2, "1135.0", ""},
		"with the time of its fix":              {rounds(`gps/a17 {"utc_time":"060#01.00","kmh":3#.5}`), 1, "06:05:01", ""},
		"with the words of its status":          {slices.Concat(rounds(`ups/r1 {"status_display":"Online","watts":19#.5}`)[:4], rounds(`ups/r1 {"status_display":"On Battery","watts":12#.5}`)[4:]), 1, "On Battery", ""},
		"with axes in its topics":               {rounds("mower/pos/X 15.#", "mower/pos/Y 21.#"), 1, "21.5", ""},
		"with numbered kinds of messages": {rounds(`n2k/e1/127488 {"rpm":216#.5,"trim":4.#}`,
			`n2k/e1/127489 {"oil":3.8#,"temp":80.#}`, `n2k/e2/127488 {"rpm":186#.5,"trim":2.#}`,
			`n2k/e2/127489 {"oil":3.1#,"temp":70.#}`), 2, "2165.5", "may be a device ID, but is not used"},
		"with a star for no value": {rounds(`nas/disk1 {"temp":"3#","reads":1}`, `nas/disk2 {"temp":"*","reads":1}`), 2, "35.0", ""},
		"with a signal within a text": {rounds(`alarm/d1 {"rssi":"{STRONG} 9","open":false}`,
			`alarm/d2 {"rssi":"{STRONG} 7","open":false}`)[:2], 2, "{STRONG} 7", "inside the text of"},
		"with a list within a text":                {rounds(`plc/p1 {"m":"[{\"code\":\"gate7\",\"v\":1.#,\"time\":NOW},{\"code\":\"well3\",\"v\":7.#,\"time\":OLD}]"}`), 2, "well3 | 2026-03-17T06:04:25.000000Z | 7.5", ""},
		"with other times in each kind of message": {rounds(`van/v1 {"gnss_ul_ts":NOW,"gnss_ts":OLD,"lat":52.1#}`, `van/v1 {"obd_ul_ts":NOW,"obd_ts":OLD,"rpm":124#.5}`), 1, "1245.5 | 2026-03-17T06:04:28", ""},
		"with numbers in hexadecimal": {rounds(`stick/s1 {"k":"805CA#","w":"02E#"}`), 1, "805CA5",
			"like hexadecimal"},
		"with zeros before a value that no word names": {rounds(`fan/f1 {"cflr":"0083","temp":2#.5}`), 1, "0083",
			"leading zeros"},
		"behind a time and a semicolon": {rounds("bat/all 17.03.2026 06:0#:04;VZV-11;U=49.#V;T=25C", "bat/all 17.03.2026 06:0#:07;VZV-12;U=47.#V;T=22C"), 2, "VZV-12 | 2026-03-17T06:05:07", ""},
		"with points in a text":         {rounds(`mir/r1 {"soc":8#.5,"footprint":"[[-0.4,0.3],[0.5,0.3]]"}`), 1, "[[-0.4", ""},
		"with bars within its values": {rounds("vt/t1 51.36#,12.38#,13,1.0,37,177,262|1|3A1C,29,0,1"),
			1, "51.365", "lists of unnamed values"},
		"with codes in a list that came once": {rounds(`park/all {"r":[{"garageCode":"MARKT","free":183},{"garageCode":"BAHN","free":87},{"garageCode":"DOM","free":232},{"garageCode":"MESSE","free":112}]}`)[:1], 4, "DOM | 2026", ""},
		"with a time that stands beside a current": {rounds(`pv/i1 {"ts":1773727200,"temp":29.5,"dc_current":2.0#}`), 1,
			"2.05", "different values of `dc_current` arrive with"},
		"beside one whose clock was never set": {rounds(`cold/f1 {"ts":NOW,"temp":4.#}`,
			`cold/f2 {"ts":16094592#0,"temp":-19.#}`, `cold/f3 {"ts":NOW,"temp":5.#}`), 2, "f3", "only 2 of 3 devices"},
		"with -1 for no value": {rounds(`gen/g1 {"fuel":64.#,"oil_kpa":-1}`,
			`gen/g2 {"fuel":44.#,"oil_kpa":46#}`), 2, "465.0",
			"ignore them: -1 in `oil_kpa` (other readings are near 460)"},
		"with a setpoint that is the year":   {rounds(`heat/h1 {"temp":19.#,"calibration":0,"setpoint":26}`, `heat/h2 {"temp":18.#,"calibration":0,"setpoint":26}`, `heat/h3 {"temp":17.#,"calibration":0,"setpoint":26}`)[:3], 3, "h3", ""},
		"around a list of one":               {rounds(`push/all {"Chassis":"WSM02794379","Plate":"L-KT 903","a":1,"b":2,"c":3,"d":4,"e":5,"f":6,"g":7,"Data":[{"Alt":113,"Temp":5.#}]}`, `push/all {"Chassis":"WSM09061191","Plate":"L-KT 587","a":1,"b":2,"c":3,"d":4,"e":5,"f":6,"g":7,"Data":[{"Alt":129,"Temp":-20.#}]}`), 2, "L-KT 587", ""},
		"with the exponents of SunSpec":      {rounds(`pv/i1 {"A":51#,"AphA":17#,"A_SF":-2,"PhVphA":231#,"V_SF":-1}`), 1, "231.5", ""},
		"with a scaler":                      {rounds(`dlms/m1 {"class_id":3,"value":232#,"scaler":-1,"unit":"V"}`), 1, "232.5", ""},
		"beside the UUID of its one message": {rounds(`hook/up {"id":"4b6153da-9974-4f16-a9c6-96c089ce5f54","data":[{"serialNumber":"2969013810","recorded":OLD,"temp":21.4}]}`, `hook/up {"id":"9e435dec-d0ff-4caa-af00-1e9ec6f4a223","data":[{"serialNumber":"2969012044","recorded":OLD,"temp":21.7}]}`)[:2], 2, "2969012044 | 2026", ""},
		"beside its mission":                 {rounds(`bots/event {"missionName":"Boiler","robotSerial":"BD-04","soc":6#.5}`, `bots/event {"missionName":"Yard","robotSerial":"BD-05","soc":3#.5}`), 2, "BD-05 | 2026", ""},
		"with a service for each quantity": {rounds("hub/7/10/Thermo/Temperature 21.#",
			"hub/7/13/Hygro/Humidity 40.#", "hub/12/10/Thermo/Temperature 18.#", "hub/12/13/Hygro/Humidity 50.#"), 2,
			"50.5", "may be a device ID, but is not used"},
		"in a wind that turns": {rounds(`roof/data {"wind_dir_degrees":247,"mph":5.1#}`,
			`roof/data {"wind_dir_degrees":225,"mph":9.0#}`), 1, "225.0", "treated as states"},
		"beside units": {rounds(`vat/v1 {"m":[{"eenheid":"°C","naam":"kern","waarde":3.#},{"eenheid":"L","naam":"inhoud","waarde":419#.5}]}`), 1, "4195.5 | 2026", ""},
		"beside events that lack its name": {rounds(`vans/up {"van_id":"V1","kmh":4#.5}`,
			`vans/up {"van_id":"V2","kmh":7#.5}`, `vans/up {"fault":"P0217"}`), 2, "V2",
			"lack the device ID (field `van_id`)"},
		"in a list that is sometimes " +
			"an error": {slices.Concat(rounds(`pv/data {"data":[{"sn":"A1","kw":1.#},{"sn":"B2","kw":7.#}]}`)[:5],
			rounds(`pv/data {"data":"TOO_OFTEN"}`)[5:]), 2, "B2", "inside the text of"},
		"with a time of .NET": {rounds(`heat/m1 {"Tidspunkt":"/Date(OLD000+0100)/","temp":6#.5}`), 1, "06:04:25", ""},
		"with the ends of hours": {rounds(`heat/m1 {"time":"2026-03-16 20:00:00","kwh":6.5}`)[:1],
			1, "2026-03-16T20:00", "have no time zone, and were read"},
		"with a code that begins with a number": {rounds(`modem/m1 {"modulation":"256QAM","snr":4#.5}`), 1, "256QAM", ""},
		"with a point between thousands":        {rounds(`waage/g1 {"gewicht":"1.26#,6","feuchte":"4#,5"}`), 1, "1265.6", ""},
		"called as its list":                    {rounds(`share/now {"bikes":[{"station_id":"12","bike_id":"42f2aa56-9279-4c83-a2bb-613d837c6183","soc":5#.5},{"station_id":"17","bike_id":"f73aabaf-ae86-40b7-95dd-3617182524f4","soc":3#.5}]}`)[:1], 2, "17182524f4 | 2026", ""},
		"beside the temperature of an inverter": {rounds(`pv/state {"t_inverter":29,"kw":1.#}`), 1, "Z | 29.0", ""},
		"with the end of a window":              {rounds(`ward/b1 {"window_end":OLD,"sent_at":NOW,"bpm":8#.5}`), 1, "06:04:25", ""},
		"with the least float": {rounds(`tile/t1 {"speed":1.4e-45,"altitude":6#.5}`), 1, "65.5",
			"ignore them: 1.4e-45 in `speed`"},
		"below the words for two kinds":         {rounds(`site/heat/b1 {"flow":6#.5,"bar":1.5}`, `site/heat/b2 {"flow":5#.5,"bar":1.6}`, `site/pumpen/m1 {"at":NOW,"rpm":90#,"kw":1.5}`, `site/pumpen/m2 {"at":NOW,"rpm":80#,"kw":1.6}`), 2, "2 | 2026", ""},
		"with a will that lacks its id":         {append(rounds(`state/east {"id":"34B7DA61C04C","up":true,"temp":2#.5}`, `state/west {"id":"34B7DA61C14C","up":true,"temp":1#.5}`), recording.Message{Topic: "state/west", Payload: []byte(`{"up":false}`), At: start.Add(time.Hour)}), 2, "false", ""},
		"with an object under one of its names": {rounds(`up/t1 {"name":"temperature","data":"2#.5"}`, `up/t1 {"name":"humidity","data":"4#.5"}`, `up/t1 {"name":"modem","data":{"band":"a"}}`), 1, "a | 25.5 | ", ""},
		"with the date of its last test":        {rounds(`ups/u1 {"lastTestDate":"2026-03-01T12:40:02Z","volts":23#.5}`), 1, "06:05:05", ""},
		"with the times of last changes":        {rounds(`mill/m1 {"time":NOW,"items":[{"id":"A17","timestamp":"2026-03-17T05:10:00Z","rpm":90.5},{"id":"B17","timestamp":NOW,"rpm":7#.5}]}`), 2, "05:10", "time of the last change"},
		"numbered with floats":                  {rounds(`plc/data {"slave":1.0,"temp":7.#5}`, `plc/data {"slave":2.0,"temp":13.#5}`), 2, "2 | 2026", ""},
		"alone in a list so far":                {rounds(`yard/gate1 {"trucks":[{"number":41,"fuel":6#.5}]}`), 1, "gate1 | 41 | 2026", ""},
		"whose name looks like a word":          {rounds("solar/inv1/power 99#.5", "solar/inv2/power 12#.5"), 2, "inv2 | 2026", ""},
		"in W and kW":                           {rounds("solar/m1/power 99#.5 W", "solar/m2/power 1.00# kW"), 2, "| 1005.0", ""},
		"at three depths, with two values":      {rounds(`home/cellar {"temp":1#.5,"hum":6#.5}`, `home/ground/kitchen {"temp":2#.5,"hum":4#.5}`, `home/first/bath/ceiling {"temp":2#.1,"hum":7#.5}`), 3, "first/bath/ceiling", ""},
		"with a time of measurement " +
			"in German": {rounds(`pond/p1 {"gesendet":NOW,"messzeit":"2026-03-17T05:#0:00Z","temp":4.#}`), 1,
			"p1 | 2026-03-17T05:50", "lags behind the time of receipt"},
		"with thousands beside a comma": {rounds(`werk/m1 {"stand":"12.34#","temp":"21,#"}`), 1, "12345.0",
			"point could separate decimals or thousands. It is read as a thousands"},
		"with a jump to tenths":            {slices.Concat(rounds(`room/m1 {"temp":21.5}`)[:3], rounds(`room/m1 {"temp":215}`)[3:]), 1, "215.0", "jumps from 21.5 to 215"},
		"in W and kW, with three decimals": {rounds("solar/m1/power 99# W", "solar/m2/power 1.02# kW"), 2, "| 1025.0", ""},
		"with decimals beside a short list": {rounds(`lab/m1 {"volts":"3.30#","temp":"21.#","relays":"1,#"}`), 1,
			"3.305", "comma is read as a decimal separator"},
		"with a running number in a list": {rounds(`shop/till1 {"orders":[{"number":10#,"amount":6#.5}]}`), 1, "65.5", ""},
		"in kW and in W with thousands":   {rounds("solar/m1/power 1,25# W", "solar/m2/power 1.5# kW"), 2, "| 1255.0", "as a thousands"},
		"hexadecimal":                     {rounds(`rv/1 {"dgn":"1FEDA","lux":4#}`), 1, "1FEDA", ""},
	} {
		t.Run(name, func(t *testing.T) {
			f, err := Find(c.messages, Options{Now: start})
			if err != nil {
				t.Fatal(err)
			}
			f.Findings = slices.DeleteFunc(f.Findings, func(x Finding) bool {
				return strings.Contains(x.Message,
					"readings arrived up to")
			})
			rows, notes := newest(t, f), strings.Join(notes(f), "\n")
			if len(rows) != c.rows || !slices.ContainsFunc(rows, func(r string) bool { return strings.Contains(r, c.has) }) {
				t.Errorf("want %d rows, one with %q:\n%s", c.rows, c.has, strings.Join(rows, "\n"))
			}
			if !strings.Contains(notes, c.note) || c.note == "" && notes != "" || len(f.Losses) > 0 {
				t.Errorf("want the note %q, have %q, lost %v", c.note, notes, f.Losses)
			}
			if strings.Contains(notes, "(e.g. )") {
				t.Errorf("an example is empty in %q", notes)
			}
		})
	}
}

// A key that a person says counts in the stream, its tables and its rules, whether it is an answer or was said before. Nothing is asked again.
func TestDeclaredKeys(t *testing.T) {
	messages := rounds(`stove/s1/FANS {"cmd":"FANS","rpm":70#,"ok":true}`, `stove/s1/HEAT {"cmd":"HEAT","flue":"9#","ok":true}`)
	f, err := Find(messages, Options{})
	if err != nil || len(newest(t, f)) != 2 || !strings.Contains(strings.Join(notes(f), " "),
		"by `site` alone: --key stove=site") {
		t.Fatalf("%v %q", err, notes(f))
	}
	if !strings.Contains(f.EdgeYAML(), "by `site` alone: --key stove=site") {
		t.Errorf("the question is not in\n%s", f.EdgeYAML())
	}
	for _, how := range []string{"--key stove=site", "--key=stove=site", "--key 'stove=site'"} {
		f, err := corrected(f, how)
		if err != nil {
			t.Fatal(how, err)
		}
		if len(newest(t, f)) != 1 || len(notes(f)) > 0 || !strings.Contains(f.PipelineSQL(), "(key 'site')") || !strings.Contains(f.RulesYAML(), "by: [site]") {
			t.Errorf("%s: %q\n%s%s", how, notes(f), f.PipelineSQL(), f.RulesYAML())
		}
	}
	for want, keys := range map[string]map[string][]string{"no stream `oven`. " +
		"The streams are: stove": {"oven": {"site"}},
		"no column `place`. Choose from: site, device": {"stove": {"place"}}} {
		if _, err := Find(messages, Options{Keys: keys}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}

// A key that rows get from what stands around them can be said, too.
func TestDeclaredKeysAroundRows(t *testing.T) {
	messages := rounds(`gw/up {"a":1,"b":2,"c":3,"d":4,"e":5,"f":6,"plcs":[{"plcSn":"k1","x":1,"y":2,"vars":[{"id":"V1","v":1.#}]},{"plcSn":"k2","x":1,"y":2,"vars":[{"id":"V1","v":7.#}]}]}`)
	found, err := Find(messages, Options{})
	if err != nil {
		t.Fatal(err)
	}
	s := found.Streams[0]
	if f, err := Find(messages, Options{Keys: map[string][]string{s.Name: s.Keys()}}); err != nil || f.PipelineSQL() != found.PipelineSQL() || !slices.Contains(s.Keys(), "plc_sn") {
		t.Errorf("%v, the key was %q", err, s.Keys())
	}
}

// A column that was not taken for the key can be named, and none at all.
func TestKeysThatWereNotFound(t *testing.T) {
	messages := rounds(`lab/rx {"mode":1,"ohm":4#.5}`, `lab/rx {"mode":0,"ohm":4#.25}`)
	for key, want := range map[string]int{"mode": 2, "-": 1} {
		f, err := Find(messages, Options{Keys: map[string][]string{"rx": KeyColumns(key)}})
		if err != nil || len(newest(t, f)) != want {
			t.Errorf("%s: %v\n%s", key, err, f.PipelineSQL())
		}
	}
}

// A line is compared as its mapping takes it apart: what no column reads is named, and nothing else.
func TestLossesOfNamedLines(t *testing.T) {
	mapping := decode.Mapping{Topic: "yard/doors", Format: "csv", Separator: ":", Stream: "doors", Columns: []decode.Column{{Name: "door", From: "$[0]"}}}
	lost, err := Lost([]decode.Mapping{mapping}, rounds("yard/doors shed:open"))
	if err != nil || len(lost) != 1 || lost[0].Key != "[1]" || lost[0].Value != "open" {
		t.Errorf("%v %+v", err, lost)
	}
}

// A bridge repeats the values of a sensor that is gone, and says on another topic how old they are. Then they are old in the table, too.
func TestTimeOnATopicOfItsOwn(t *testing.T) {
	messages := rounds("bridge/s1/temp 21.#", "bridge/s1/last_seen NOW", "bridge/s2/temp 4.#", "bridge/s2/last_seen NOW")
	said := messages[len(messages)-1]
	for _, m := range []recording.Message{messages[len(messages)-2], said} {
		m.At = m.At.Add(2 * time.Hour)
		messages = append(messages, m)
	}
	f, err := Find(messages, Options{Now: start})
	if err != nil {
		t.Fatal(err)
	}
	b, err := f.Engine.Query("SELECT device, temp_time FROM bridge_now WHERE temp = 4.5")
	if err != nil {
		t.Fatal(err, f.PipelineSQL())
	}
	if rows := flat(cells(b)); len(rows) != 1 || !strings.Contains(rows[0], said.At.Format("15:04:05")) {
		t.Errorf("want the time %v, have %q", said.At, rows)
	}
}

// What stands around a list that grows and shrinks is in a table of its own: in the rows of the list it would grow old.
func TestAroundListsThatPass(t *testing.T) {
	var messages []recording.Message
	for i, labels := range []string{"cat", "cat dog", "dog", "fox cat dog", "fox", "fox", "dog cat"} {
		list := `{"label":"` + strings.ReplaceAll(labels, " ", `","score":0.5},{"label":"`) + `","score":0.75}`
		messages = append(messages, recording.Message{Topic: "cam/c1", Payload: fmt.Appendf(nil, `{"lux":%d.5,"seen":[%s]}`, i, list), At: start.Add(time.Duration(i) * time.Minute)})
	}
	f, err := Find(messages, Options{Now: start})
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range f.Streams {
		if has := slices.ContainsFunc(s.Columns, func(c model.Column) bool { return c.Name == "lux" }); has == slices.Contains(s.Keys(), "label") {
			t.Errorf("%s", f.PipelineSQL())
		}
	}
	if notes := strings.Join(notes(f), "\n"); !strings.Contains(notes, "come and go from one message to the next") {
		t.Errorf("the rows that grow old are not named: %q", notes)
	}
}

// A name that a device says of itself counts on all its topics, or it would have two rows.
func TestDescribedNamesCountOnAllTopics(t *testing.T) {
	var lines []string
	for id, name := range map[string]string{"a17": "Porch", "b42": "Garage"} {
		lines = append(lines, "gate/"+id+"/door closed", "gate/"+id+"/volts 3.#",
			fmt.Sprintf(`homeassistant/binary_sensor/%s/config {"state_topic":"gate/%[1]s/door","device":{"name":%q}}`, id, name))
	}
	f, err := Find(rounds(lines...), Options{})
	if err != nil {
		t.Fatal(err)
	}
	if rows := newest(t, f); len(rows) != 2 || !slices.ContainsFunc(rows, func(r string) bool { return strings.Contains(r, "Porch") && strings.Contains(r, "3.5") }) {
		t.Errorf("%q", rows)
	}
}

// The table of newest values has each column of its stream, also of the widest.
func TestWideMessagesAreWhole(t *testing.T) {
	suite.Slow(t)
	var members []string
	for i := range vocab.MaxColumns {
		members = append(members, fmt.Sprintf(`"temp_%c%c":%d.#`, 'a'+i/26, 'a'+i%26, i))
	}
	f, err := Find(rounds("rig/r1 {"+strings.Join(members, ",")+"}", "rig/r2 {"+strings.Join(members, ",")+"}"), Options{})
	if err != nil {
		t.Fatal(err)
	}
	if rows := newest(t, f); !strings.Contains(rows[0], fmt.Sprintf("%d.5", vocab.MaxColumns-1)) {
		t.Errorf("%q", rows)
	}
}

// A point of GeoJSON has its longitude first.
func TestPointsOfGeoJSON(t *testing.T) {
	f, err := Find(rounds(`ferry/f1 {"geometry":{"type":"Point","coordinates":[24.9#,60.1#]},"properties":{"knots":9.#}}`), Options{})
	if err != nil {
		t.Fatal(err)
	}
	b, err := f.Engine.Query("SELECT latitude, longitude FROM ferry_now")
	if err != nil || !slices.Equal(flat(cells(b)), []string{"60.15 | 24.95"}) {
		t.Errorf("%v\n%s", err, f.PipelineSQL())
	}
}

// Two topics that say the same at the same moment are no two devices.
func TestCopiesAreNamed(t *testing.T) {
	messages := rounds(`hub/kept/b1 {"temp":2#.5,"dim":17}`, `hub/fresh/b1 {"temp":2#.5,"dim":17}`, `hub/kept/b2 {"temp":1#.5,"dim":9}`, `hub/fresh/b2 {"temp":1#.5,"dim":9}`)
	for i := 1; i < len(messages); i += 2 {
		messages[i].At = messages[i-1].At
	}
	f, err := Find(messages, Options{})
	if err != nil ||
		!strings.Contains(strings.Join(notes(f), "\n"), "(e.g. `kept`, `fresh`) are treated as separate devices, but "+
			"their readings look alike. They may be gateways") {
		t.Errorf("%v, named is %q", err, notes(f))
	}
}

// Each value of a list has its own error, although all were without one so far.
func TestErrorsOfEachValue(t *testing.T) {
	f, err := Find(rounds(`io/n1 {"d":[{"name":"level","value":2.#,"err":0},{"name":"flow","value":14.#,"err":0}]}`), Options{})
	if err != nil || !strings.Contains(f.EdgeYAML(), `[?@.name=='flow'].err`) {
		t.Errorf("%v\n%s", err, f.EdgeYAML())
	}
}
