package discover

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/edge/recording"
)

// eachOf sends a message for each of some words, at no steady pace. It stands for WORD.
func eachOf(line, words string) []recording.Message {
	var out []recording.Message
	for i, word := range strings.Fields(words) {
		m := atFirst(strings.NewReplacer("WORD", word, "#", string(rune('0'+i%10))).Replace(line))[0]
		m.At = start.Add(time.Duration(40*i+i*i*7%31) * time.Second)
		out = append(out, m)
	}
	return out
}

// heardInTurn are two tags. Each message has what two receivers know of one, and is sent when one of them hears it.
func heardInTurn() (out []recording.Message) {
	for i := range 24 {
		at := start.Add(time.Duration(i) * 15 * time.Second)
		times := [2]int64{at.Unix(), at.Unix() - 30}
		hall, barn := times[i/2%2], times[1-i/2%2]
		out = append(out, recording.Message{Topic: fmt.Sprint("tags/t", i%2), At: at,
			Payload: fmt.Appendf(nil, `{"distances":{"hall":{"ts":%d,"distance":2.%d,"lost":false},"barn":{"ts":%d,"distance":2.%d,"lost":false}}}`, hall, hall%7, barn, barn%9)})
	}
	return out
}

// timers are two mills, whose tools are at the same places after the same seconds of each part.
func timers() (out []recording.Message) {
	for i := range 48 {
		second := i / 2 % 8 * 20
		out = append(out, recording.Message{Topic: fmt.Sprint("mills/m", i%2), At: start.Add(time.Duration(i) * 10 * time.Second),
			Payload: fmt.Appendf(nil, `{"part_timer_now":%d,"x":%d.5}`, second, second*7%23)})
	}
	return out
}

// motions are three sensors that say in bytes when they see somebody, and later that they do not.
func motions() (out []recording.Message) {
	for i := range 24 {
		sensor, round, over := i%3, i/6, i/3%2
		out = append(out, recording.Message{Topic: "gw/zcl", At: start.Add(time.Duration(round*(150+7*sensor)+over*(40+9*sensor)+11*sensor) * time.Second),
			Payload: fmt.Appendf(nil, `{"commandData":"0x0%d0000010000","eui64":"0x00124B002736910%d","deviceEndpoint":{"endpoint":1}}`, 5-over, sensor)})
	}
	return out
}

// What only goes with the readings of a device is a value. What stands side by side in a message has a row or a column.
func TestReadingsAreNoKeys(t *testing.T) {
	brews := `"phase":187,"busy":true ` + strings.Repeat(`"phase":0,"busy":false "phase":80,"busy":true `, 4)
	for name, c := range map[string]struct {
		messages []recording.Message
		keys     string
	}{
		"the phase of a program": {slices.Concat(eachOf(`cafe/m1/state {WORD}`, brews), eachOf(`cafe/m2/state {WORD}`, brews)), "device"},
		"a number that some lack": {eachOf(`stove {WORD}`, `"room":21.5,"draft":104 "room":19.0,"draft":101 "room":21.5,"draft":104 "room":20.5 "room":19.0,"draft":101 "room":17.0,"draft":107
			"room":21.5,"draft":104 "room":17.0,"draft":107 "room":18.5 "room":19.0,"draft":101 "room":21.5,"draft":104`), ""},
		"a sender that one lacks":  {eachOf(`site/rx {WORD}`, strings.Repeat(`"sender":17,"temp":-18.# "sender":42,"temp":4.# "sender":131,"temp":21.# "sender":42,"temp":4.# "sender":17,"temp":-18.# `, 3)+`"uptime":2212`), "sender"},
		"a timer that begins anew": {timers(), "mill"},
		"bytes that each sends":    {motions(), "device eui64"},
		"members with old times":   {heardInTurn(), "device distance"},
		"two words of a list":      {atFirst(`store/b1 {"grid":[{"type":"grid_on","v":230.4,"etin":321945},{"type":"grid_off","v":230.1,"etin":0},{"type":"inv","v":229.9,"etin":294395}]}`), "device type"},
	} {
		slices.SortStableFunc(c.messages, func(x, y recording.Message) int { return x.At.Compare(y.At) })
		if f := found(t, c.messages, Options{}); strings.Join(f.Streams[0].Keys(), " ") != c.keys {
			t.Errorf("%s: the key is %v, want %s", name, f.Streams[0].Keys(), c.keys)
		}
	}
}

func TestTopicsOfValuesAndOfDevices(t *testing.T) {
	for want, lines := range map[string][]string{
		"2 1":   {"shop/climate/freezer -18.#", "shop/climate/fridge 4.#", "shop/climate/outside_temp 9.#"},
		"2":     {"cold-room/temperature-degrees-celsius 4.#", "cold-room/relative-humidity-percent 8#.5", "dry-store/temperature-degrees-celsius 17.#", "dry-store/relative-humidity-percent 4#.5"},
		"3":     {`scales/peso/2 {"value":2#.5}`, `scales/peso/3 {"value":4#.5}`, `scales/peso/5 {"value":8#.5}`, `scales/dosifica/2 {"value":25}`, `scales/dosifica/3 {"value":40}`, `scales/dosifica/5 {"value":90}`},
		"1 1 1": {`ducts/hvac/action/get {"A":"heating","B":"off"}`, `ducts/hvac/current_temperature/get {"A":19.#,"B":17.#}`, `ducts/hvac/temperature/get {"A":21,"B":19}`},
	} {
		if got := prose.Join(rowCounts(t, found(t, rounds(lines...), Options{})), func(n int) string { return prose.Number(float64(n)) }); strings.ReplaceAll(got, ",", "") != want {
			t.Errorf("%s: tables with %s rows, want %s", lines[0], got, want)
		}
	}
}

// The row has the true value, or a remark says why it may not.
func TestValuesThatAreNone(t *testing.T) {
	for name, c := range map[string]struct {
		messages    []recording.Message
		where, said string
	}{
		"null after a number": {eachOf(`cold/f1 {"temp":4.#,"watts":WORD}`, "103.5 104.1 null null"),
			"watts = 104.1 AND watts_time < time", "null for column `watts`. The dashboard then keeps"},
		"called as a time": {eachOf(`car/c1 {"soc":4#,"timeToFinish":"WORD"}`, "15 8 null"),
			"time_to_finish = 8 AND time_to_finish_time < time", "null for column `time_to_finish`"},
		"a radio at 0": {rounds(`boat/b1 {"speed":2.#,"rssi":0}`), "true", "0 in `rssi`"},
		"a status of 32 bits": {rounds(`mow/m1 {"amps":2.#,"charger_status":285212929}`), "true",
			"`charger_status` (e.g. 285212929)"},
		"False, and no mode":   {rounds(`panel/p1 {"volts":13.#,"alarms_in_memory":"False"}`), "NOT alarms_in_memory", ""},
		"the time of a result": {rounds(`bikes/s1 {"phenomenonTime":"2026-03-17T05:5#:00Z","resultTime":"2026-03-17T06:0#:05Z","result":1#}`), "minute(time) = 55", ""},
		"that of a release":    {atFirst(`bridge/info {"version":"v1.12.1","releasedAt":"2026-01-08T16:21:40Z"}`), "month(time) = 3", ""},
	} {
		f := found(t, c.messages, Options{})
		if n := rowsWhere(t, f, f.Streams[0].Name+model.NowTable+" WHERE "+c.where); n != 1 || !strings.Contains(f.Explain(), c.said) {
			t.Errorf("%s: %d rows of %v\n%s", name, n, newest(t, f), f.Explain())
		}
	}
}

func TestTheProbeOfAFridgeIsItsMainValue(t *testing.T) {
	f, got := lived(t, "", sends(`cold/f1 {"watts":10#.5,"tAir":4.#}`, 0, 60, 1), sends(`cold/f1 {"watts":10#.5,"tAir":null}`, 61, lifetime, 1))
	if got != "ColdTAirGone f1" {
		t.Errorf("%q\n%s", got, f.RulesYAML())
	}
}

func TestAPanelThatIsConnectedHasNoAlarm(t *testing.T) {
	if f := found(t, rounds("home/alarm/is_connected True", "home/alarm/entry_delay 20"), Options{}); strings.Contains(f.RulesYAML(), "ConnectedOn") {
		t.Error(f.RulesYAML())
	}
}

func TestALegendIsNamed(t *testing.T) {
	for lines, named := range map[string]bool{"L;LEV;Level;m;WT;Water;C\nD;1;LEV;1.2#;WT;5.#;0": true, "kind;level;water\nriver;1.2#;5.#": false} {
		if f := found(t, rounds("well/w1 "+lines), Options{}); strings.Contains(f.Explain(),
			"also appears as a value in a later line") != named {
			t.Errorf("%q:\n%s", lines, f.Explain())
		}
	}
}

func TestTwoValuesOfOneClassKeepTheirNames(t *testing.T) {
	var lines []string
	for _, client := range []string{"laptop", "phone"} {
		for _, way := range []string{"tx", "rx"} {
			lines = append(lines, fmt.Sprintf(`homeassistant/sensor/%s_%s/config {"name":"%[1]s %[2]s","stat_t":"router/clients/%[1]s","val_tpl":"{{value_json.%[2]s}}","dev_cla":"data_size"}`, client, way))
		}
		lines = append(lines, "router/clients/"+client+` {"tx":10#,"rx":90#}`)
	}
	if f := found(t, rounds(lines...), Options{}); rowsWhere(t, f, f.Streams[0].Name+model.NowTable+" WHERE tx = 105 AND rx = 905") != 2 {
		t.Error(f.EdgeYAML())
	}
}
