package discover

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/cmd/signalbox/discover/internal/alerts"
	"signalbox/cmd/signalbox/discover/internal/infer"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/trial"
	"signalbox/edge/decode"
	"signalbox/edge/recording"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/alert"
)

// lifetime is for how many minutes the devices of these tests send.
const lifetime = 8 * 60

// sends repeats a message from one minute until another. OLD is a time of some minutes before.
func sends(line string, from, until, every int) (out []recording.Message) {
	for n := 0; from+n*every <= until; n++ {
		at := start.Add(time.Duration(from+n*every) * time.Minute)
		topic, payload, _ := strings.Cut(strings.NewReplacer("#", fmt.Sprint(n%7), "OLD", fmt.Sprint(at.Unix()-int64(100+n%3*60))).Replace(line), " ")
		out = append(out, recording.Message{Topic: topic, Payload: []byte(payload), At: at})
	}
	return out
}

// lived lets discover hear the first five minutes, and returns the alerts that its files give for the rest.
func lived(t *testing.T, setting string, devices ...[]recording.Message) (*Plan, string) {
	t.Helper()
	all := slices.Concat(devices...)
	slices.SortStableFunc(all, func(x, y recording.Message) int { return x.At.Compare(y.At) })
	n := slices.IndexFunc(all, func(m recording.Message) bool { return m.At.Sub(start) > 5*time.Minute })
	f := found(t, slices.Clone(all[:n]), Options{})
	var err error
	if setting != "" {
		if f, err = corrected(f, setting); err != nil {
			t.Fatal(err)
		}
	}
	var mappings []decode.Mapping
	for _, table := range f.Drafts {
		mappings = append(mappings, table.Mapping())
	}
	tried, err := trial.Decode(mappings, all, start, func(string) bool { return false }, nil)
	if err == nil {
		err = f.RunPipeline(&model.Trial{})
	}
	fired := map[string]bool{}
	for minute, next := 0, 0; minute <= lifetime && err == nil; minute++ {
		in := engine.Input{Index: uint64(1 + minute), Time: start.Add(time.Duration(minute)*time.Minute + time.Second).UnixMicro()}
		for ; next < len(tried.At) && tried.At[next].UnixMicro() <= in.Time; next++ {
			in.Batches = append(in.Batches, engine.StreamBatch{Stream: tried.Batches[next].Schema.Name, Rows: wire.Micros(tried.Batches[next]), Received: tried.At[next].UnixNano()})
		}
		_, err = f.Engine.Apply(&in)
		for _, a := range f.Engine.ActiveAlerts() {
			if a.State != alert.Pending {
				fired[a.Rule+" "+prose.Join(a.Labels, func(l alert.Label) string { return l.Value })] = true
			}
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return f, strings.Join(slices.Sorted(maps.Keys(fired)), "; ")
}

func always(line string, every int) []recording.Message { return sends(line, 0, lifetime, every) }

func atFirst(line string) []recording.Message { return sends(line, 0, 0, 1) }

// twoOfWhichOneDies are the devices X1 and X2.
func twoOfWhichOneDies(line string, every int) []recording.Message {
	return append(always(strings.ReplaceAll(line, "X", "1"), every), sends(strings.ReplaceAll(line, "X", "2"), 0, 120, every)...)
}

func TestWhatDevicesSayBesideTheirReadingsIsNotMissed(t *testing.T) {
	for _, side := range []string{`boot {"reason":4,"heap":31200,"uptime":2}`, `attributes {"firmware":"2.1","setpoint":7}`, `event {"door":3,"card":4711}`,
		`nameplate {"model":"K7","set_limit":2}`, `shadow/update {"target_temp":3.8,"interval":15}`, `alive 1`, `cycle {"shot":1003,"cushion":4.14}`} {
		f, got := lived(t, "", twoOfWhichOneDies(`cold/fX/data {"temp":-18.#,"hum":5#.5}`, 1), atFirst("cold/f1/"+side), atFirst("cold/f2/"+side))
		if !strings.HasSuffix(got, "Silent f2") || strings.Contains(got, ";") {
			t.Errorf("%s: %s\n%s", side, got, f.RulesYAML())
		}
	}
}

func TestOnlyTheDeviceThatFailsHasAnAlert(t *testing.T) {
	const uplink = `lora/sX/up {"fCnt":1#,"temp":4.#,"hum":5#.5,"rxInfo":[{"gatewayId":"roof1","rssi":-9#}%s]}`
	const bus = `bus/%s/gps {"lat":52.3#,"lon":13.3#,"speed":%d}`
	const probe = `lora/%s/up {"fCnt":1#,"temp_ext":%s,"temp_int":5.#}`
	burst := always(`home/t1 {"temp":4.5,"hum":6#}`, 50)
	burst[0].At = start.Add(time.Millisecond)
	for name, c := range map[string]struct {
		messages []recording.Message
		want     string
	}{
		"a far gateway":         {append(twoOfWhichOneDies(fmt.Sprintf(uplink, ""), 2), sends(strings.ReplaceAll(fmt.Sprintf(uplink, `,{"gatewayId":"far2","rssi":-119}`), "X", "1"), 1, 1, 1)...), "LoraUpSilent s2"},
		"a burst":               {append(twoOfWhichOneDies(`home/tX {"temp":4.#,"hum":50}`, 50), burst...), "HomeSilent t2"},
		"a busy plug":           {append(twoOfWhichOneDies(`zigbee2mqtt/tX {"temperature":4.#,"battery":90}`, 65), always(`zigbee2mqtt/plug {"power":7#,"linkquality":90}`, 1)...), "Zigbee2mqttSilent t2"},
		"a telephone":           {append(twoOfWhichOneDies(`home/gw/BTtoMQTT/A4C138AB120X {"tempc":4.#,"rssi":-7#}`, 1), sends(`home/gw/BTtoMQTT/76218149BABD {"rssi":-84}`, 30, 30, 1)...), "OpenmqttgatewaySilent A4C138AB1202"},
		"a logger":              {twoOfWhichOneDies(`cold/lX {"ts":OLD,"temp":4.#}`, 15), "ColdSilent l2"},
		"a bridge that repeats": {append(twoOfWhichOneDies(`cold/lX {"ts":OLD,"temp":4.#}`, 15), sends(fmt.Sprintf(`cold/l2 {"ts":%d,"temp":4.5}`, start.Unix()+7200), 135, lifetime, 15)...), "ColdSilent l2"},
		"a slow meter":          {slices.Concat(always(`site/m1/air {"temp":4.#,"hum":50}`, 1), sends(`site/m1/event {"pressure":3.#,"level":1.#}`, 0, 60, 30)), "EventSilent m1"},
		"the depot":             {slices.Concat(sends(fmt.Sprintf(bus, "b1", 30), 0, 60, 1), sends(fmt.Sprintf(bus, "b2", 30), 0, 60, 1), sends(fmt.Sprintf(bus, "b1", 0), 61, 61, 1)), "GpsSilent b2"},
		"an empty port":         {slices.Concat(always(fmt.Sprintf(probe, "s1", "327.67"), 1), sends(fmt.Sprintf(probe, "s2", "-18.#"), 0, 60, 1), sends(fmt.Sprintf(probe, "s2", "327.6"), 61, lifetime, 1)), "LoraUpTempExtGone s2"},
		"no flow":               {slices.Concat(always("well/w1/uptime 90#", 1), always("well/w2/uptime 80#", 1), sends("well/w1/flow 6.#", 0, 60, 1), sends("well/w2/flow 6.#", 0, 60, 1), sends("well/w1/flow 0", 61, 61, 1)), "WellFlowGone w2"},
	} {
		if f, got := lived(t, "", c.messages); !strings.HasSuffix(got, c.want) || strings.Contains(got, ";") {
			t.Errorf("%s: %q, want %s\n%s", name, got, c.want, f.RulesYAML())
		}
	}
}

// atSeconds sends a message at some seconds, and with the same pauses again until a minute. # is another digit each time.
func atSeconds(line string, until int, seconds ...int) (out []recording.Message) {
	for round, n := 0, 0; round <= until*60; round += seconds[len(seconds)-1] + seconds[0] {
		for _, second := range seconds {
			m := atFirst(strings.ReplaceAll(line, "#", fmt.Sprint(n*3%7)))[0]
			m.At, n = start.Add(time.Duration(round+second)*time.Second), n+1
			out = append(out, m)
		}
	}
	return out
}

func TestPausesByChanceAreNoPace(t *testing.T) {
	byChance, timer, lossy := []int{4, 31, 42, 130, 149, 205, 290}, []int{5, 65, 78, 125, 185, 199, 245}, []int{30, 60, 120, 150, 180, 270, 300}
	for _, c := range []struct {
		line    string
		seconds []int
		want    time.Duration
	}{
		{`hall/cam1 {"people":#}`, byChance, alerts.LongSilence},
		{`hall/tank1 {"level":7#}`, byChance, alerts.OverAnHour},
		{`hall/f1 {"value":-1#}`, byChance, alerts.OverAnHour},
		{`hall/cam1 {"people":3}`, byChance, alerts.OverAnHour}, // so it does not send only changes
		{`hall/f1 {"temp":-18.#}`, byChance, 30 * time.Minute},
		{`hall/f1 {"temp":-1#}`, byChance, alerts.OverAnHour},
		{`hall/f1 {"temp":-18.#}`, timer, 5 * time.Minute},
		{`hall/f1 {"temp":-18.#}`, []int{5, 10, 15, 20, 25, 30, 49, 54, 59}, 5 * time.Minute}, // with a dropout
		{`hall/f1 {"temp":-18.#}`, lossy, 10 * time.Minute},
	} {
		f, got := lived(t, "", atSeconds(c.line, 30, c.seconds...))
		if after := alerts.Silence(f.Streams[0]); after != c.want || (got == "") != (c.want == alerts.LongSilence) {
			t.Errorf("%s at %v: waits %s, want %s. Alerts: %q", c.line, c.seconds, after, c.want, got)
		}
	}
}

func TestWhatTheBrokerKeptOfALiveDeviceIsNotMissed(t *testing.T) {
	for kept, want := range map[string]int{`plant/limits {"max_charge_power":3000.5}`: 0, `plant/cellar -18.5`: 1, `plant/water {"litres":4711}`: 1, `plant/guard {"smoke":false,"battery":90}`: 1, `barn/limits {"max_charge_power":3000.5}`: 1} {
		old := atFirst(kept)
		old[0].Retained = true
		if f, got := lived(t, "", old, always(`plant/live {"pv":1#.5,"soc":5#,"grid":2.#}`, 1)); strings.Count(got, "Silent") != want {
			t.Errorf("%s: %q\n%s", kept, got, f.RulesYAML())
		}
	}
}

// A false alarm is a nuisance, and a missing one spoils the goods.
func TestWhatOnlySeemsToRestIsMissed(t *testing.T) {
	const truck = `fleet/1/gps {"lat":52.3#,"lon":13.3#,"speed":30,"ignition":true}`
	for dies, lives := range map[string]string{
		`devices/f1/messages/events {"t1":-18#,"t2":-19#}`:      `office/air {"temp":21.#}`,
		`shop/f1/probes {"t1":-18,"t2":-19}`:                    `shop/f1/mains {"power":21.#,"voltage":23#}`,
		`shop/f1/guard {"smoke":false,"battery":95}`:            `shop/f1/mains {"power":21.#,"voltage":23#}`,
		`fleet/1/reefer {"supply_air":2.#,"engine_rpm":140#}`:   truck,
		`pumps/1/data {"rpm":140#,"level":2.#}`:                 truck,
		`solar/fridge1/data {"temperature":4.#,"power":45}`:     truck,
		`house/m1/meter_values {"power":221.#,"voltage":231.2}`: truck,
	} {
		if f, got := lived(t, "", always(lives, 1), sends(dies, 0, 120, 20)); strings.Count(got, "Silent") != 1 {
			t.Errorf("%s: %q\n%s", dies, got, f.RulesYAML())
		}
	}
}

func TestAnInverterMaySleepButMustWakeUp(t *testing.T) {
	day, night := sends(`solar/i1 {"ac_power":40#.5,"reachable":1}`, 0, 60, 1), sends(`solar/i1 {"ac_power":0,"reachable":0}`, 61, lifetime, 1)
	for setting, want := range map[string]string{"": "", "solar.time.silence=5h": "SolarAway i1"} {
		if _, got := lived(t, setting, day, night); got != want {
			t.Errorf("%q: %q", setting, got)
		}
	}
}

func TestAPersonSaysHowLongSilenceMayLast(t *testing.T) {
	for _, line := range []string{`cold/fX {"temp":4.#}`, `lines cold,device=fX temp=4.#`} {
		for setting, want := range map[string]string{"": "ColdSilent f1; ColdSilent f2", "cold.time.silence=3h": "ColdSilent f2", "cold.time.silence=-": ""} {
			f, got := lived(t, setting, twoOfWhichOneDies(line, 100))
			if got != want || slices.Contains(infer.SilenceDecision(f.Streams[0]).Reasons, alerts.UnknownInterval) != (setting == "") {
				t.Errorf("%s with %q: %s%s", line, setting, got, f.Explain())
			}
		}
	}
	f := found(t, rounds(`cold/f1 {"temp":4.#}`), Options{})
	for setting, want := range map[string]string{"cold.time.silence=30": "such as 30m",
		"cold.time.silence=-1h": "such as 30m", "kold.time.silence=1h": "no stream `kold`"} {
		if _, err := corrected(f, setting); err == nil || !strings.Contains(err.Error(), want) {
			t.Error(setting, err)
		}
	}
}

func TestAProbeThatNeverWorkedIsNamed(t *testing.T) {
	f, got := lived(t, "", always(`cold/f1 {"temp":4.#,"evaporator_temp":-5.#}`, 1), always(`cold/f2 {"temp":-127,"evaporator_temp":-5.#}`, 1))
	if got != "ColdTempGone f2" || !strings.Contains(f.Explain(),
		"device `f2` sent no value for `temp`, so the missing-value alert `ColdTempGone` will fire") {
		t.Error(got, f.Explain())
	}
}

func TestWhatIsDoneLeavesItsListWithoutAnAlert(t *testing.T) {
	const state = `hall/agv1/state {"battery":8#.5,"nodeStates":[{"nodeId":"N%d","sequenceId":4,"released":true},{"nodeId":"N9","sequenceId":6,"released":false}]}`
	if f, got := lived(t, "", sends(fmt.Sprintf(state, 5), 0, 20, 1), sends(fmt.Sprintf(state, 6), 21, lifetime, 1)); got != "" {
		t.Errorf("%s\n%s", got, f.RulesYAML())
	}
}

func TestADeviceThatSendsAboutOnceAnHourIsNotMissed(t *testing.T) {
	if _, got := lived(t, "", twoOfWhichOneDies(`cold/fX {"temp":-18.#}`, 62)); got != "ColdSilent f2" {
		t.Error(got)
	}
}

// What a device says at no pace beside its readings is not missed. The device is, once.
func TestADeviceWithAPaceIsMissedByItsReadings(t *testing.T) {
	list := twoOfWhichOneDies(`cold/fX/data {"temp":-18.#,"humidity":4#.5}`, 1)
	for _, device := range []string{"f1", "f2"} {
		list = slices.Concat(list, atFirst(`cold/`+device+`/link {"ports":8,"uptime":12,"ip":"10.0.0.7"}`))
	}
	if f, got := lived(t, "", list); strings.Count(got, "Silent") != 1 || !strings.HasSuffix(got, " f2") || len(f.Streams) != 2 {
		t.Errorf("%s\n%s", got, f.RulesYAML())
	}
}

func TestAnotherDeviceInTheSameRoomIsMissed(t *testing.T) {
	for _, c := range [][2]string{
		{`climate/ROOM`, `meter/ROOM {"pulses":12}`}, {`house/ROOM/climate`, `house/ROOM/smoke {"smoke":false,"tests":3}`}, {`house/ROOM/climate`, `house/ROOM/button {"presses":3,"battery":90}`},
	} {
		var list []recording.Message
		for _, room := range []string{"kitchen", "cellar"} {
			in := strings.NewReplacer("ROOM", room).Replace
			list = slices.Concat(list, always(in(c[0])+` {"temperature":21.#,"humidity":4#.5}`, 1), atFirst(in(c[1])))
		}
		if f, got := lived(t, "", list); !strings.Contains(got, "Silent cellar") {
			t.Errorf("%s: %s\n%s", c[1], got, f.RulesYAML())
		}
	}
}
