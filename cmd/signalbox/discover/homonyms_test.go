package discover

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/edge/recording"
)

// Whatever people call their devices, and wherever the name stands: each has a row, and all are in one stream.
func TestNamesDoNotChangeTheRows(t *testing.T) {
	apart := func(form string) func([]string) []string {
		return func(names []string) (out []string) {
			for i, name := range names {
				out = append(out, strings.NewReplacer("NAME", name, "VALUE", fmt.Sprintf("%d.#", 12+7*i)).Replace(form))
			}
			return out
		}
	}
	forms := map[string]func([]string) []string{
		"last level":          apart(`house/NAME {"temp":VALUE,"hum":4#}`),
		"one member":          apart(`house/NAME {"level":VALUE}`),
		"middle level":        apart(`house/NAME/state {"t":VALUE,"h":4#}`),
		"first level":         apart(`NAME/data {"temp":VALUE}`),
		"above a measurement": apart(`NAME/temperature VALUE`),
		"pairs":               apart(`house/NAME T=VALUE H=4#`),
		"a member":            apart(`house/up {"location":"NAME","t":VALUE,"h":4#.5}`),
		"a line":              apart(`house/up NAME,VALUE,8#`),
		"objects": func(names []string) []string {
			return []string{"house/up {" + strings.Join(apart(`"NAME":{"temp":VALUE,"hum":4#}`)(names), ",") + "}"}
		},
	}
	for _, names := range []string{"kitchen cellar", "kitchen bar", "bar kitchen cellar", "alt keller", "press saw", "fan press lathe mill", "milk water wine", "field barn", "gate gym office"} {
		for about, form := range forms {
			list := strings.Fields(names)
			if got := rowCounts(t, found(t, rounds(form(list)...), Options{})); !slices.Equal(got, []int{len(list)}) {
				t.Errorf("%s as %s: rows %v", names, about, got)
			}
		}
	}
}

func TestWordsThatStayValues(t *testing.T) {
	for _, lines := range [][]string{
		{`meter/power {"l1":10#.5,"l2":11#.5}`, `meter/cosphi {"l1":0.9#,"l2":0.8#}`},
		{`node/vibration {"x":0.#,"y":1.#}`, `node/gyro {"x":3.#,"y":2.#}`},
		{`hut/solar {"voltage":17.#,"current":2.#}`, `hut/battery {"voltage":12.#,"current":1.#}`},
		{`hut/up {"solar":{"voltage":17.#,"current":2.#},"battery":{"voltage":12.#,"current":1.#}}`},
		{`plug/power/watts 21.#`, `plug/power/cosphi 0.#`},
		{`thermo/measured {"temp":21.#,"hum":4#}`, `thermo/target {"temp":22.5,"hum":50}`},
		{`thermo/up {"measured":{"temp":21.#,"hum":4#},"target":{"temp":22.5,"hum":50}}`},
		{`heating/temperature 21.#`, `setpoint/temperature 22.5`},
	} {
		if got := rowCounts(t, found(t, rounds(lines...), Options{})); got[0] != 1 {
			t.Errorf("%s: rows %v", lines, got)
		}
	}
}

func TestLinesBelowAWordAreAGuess(t *testing.T) {
	f := found(t, rounds("haus/keller 12.#;45.#;3.1", "haus/alt 19.#;54.#;3.1"), Options{})
	if len(f.Guesses) != 1 || f.Guesses[0].Flag().String() != "--devices 'haus/{device}'" {
		t.Error(f.Guesses)
	}
}

// What changes on a device that is known gets no rows, also where each has sent only three or four times.
func TestAStateIsNoSecondKey(t *testing.T) {
	for about, c := range map[string]struct{ form, states string }{
		"a relay":            {`farm/F%[1]d {"temp":1%[1]d.5,"n":%[2]d,"relay":%[3]c}`, "010 111 000 100 001"},
		"the byte of a bay":  {`lora/up {"devEUI":"FCD6BD0000194A2%d","fcnt":81%d,"payload":"0%c"}`, "0101 1010 0101"},
		"a number in a text": {`farm/up {"sensors":[{"place":"2%[1]d1","temp":4.%[2]d},{"place":"2%[1]d7","temp":9.%[2]d}],"n":"%[3]c"}`, "aaaa"},
	} {
		var messages []recording.Message
		for device, states := range strings.Fields(c.states) {
			for round, state := range states {
				topic, payload, _ := strings.Cut(fmt.Sprintf(c.form, device, round, state), " ")
				messages = append(messages, recording.Message{Topic: topic, Payload: []byte(payload), At: start.Add(time.Duration(20*round+3*device) * time.Second)})
			}
		}
		slices.SortStableFunc(messages, func(x, y recording.Message) int { return x.At.Compare(y.At) })
		if s := found(t, messages, Options{}).Streams[0]; len(s.Keys()) != 1 || strings.Contains(s.Drafts[0].Mapping().Columns[0].From, "index") {
			t.Errorf("%s: the key is %q", about, s.Keys())
		}
	}
}

// The next device may be of the same model, or get the address of another one.
func TestTheKeyIsTheNameAndNotWhatDescribesIt(t *testing.T) {
	for want, lines := range map[string][]string{
		"source":  {`farm/up {"source":"milk_tank","temp":4.#,"ip":"10.0.0.20"}`, `farm/up {"source":"cellar","temp":13.#,"ip":"10.0.0.21"}`},
		"host":    {`farm/up {"host":"10.0.0.20","temp":4.#,"type":"freezer"}`, `farm/up {"host":"10.0.0.21","temp":13.#,"type":"cooler"}`},
		"nr":      {`farm/up {"nr":11,"level":43.#,"content":"wheat"}`, `farm/up {"nr":12,"level":13.#,"content":"barley"}`},
		"value_2": {`farm/up Berlin,dev01,18.#,42`, `farm/up Hamburg,dev02,11.#,47`},
		"place":   {`farm/up {"place":"shed","temp":4.#,"model":"TH1"}`, `farm/up {"place":"cellar","temp":13.#,"model":"TH2"}`},
		"unit":    {`farm/up {"sensors":[{"unit":"shed","temp":-18.#,"battery":80},{"unit":"east","temp":-19.#,"battery":84}]}`},
	} {
		if got := found(t, rounds(lines...), Options{}).Streams[0].Keys(); !slices.Equal(got, []string{want}) {
			t.Errorf("%s: the key is %q", lines, got)
		}
	}
}

func TestEqualSensorsShareATableAndOthersDoNot(t *testing.T) {
	for streams, lines := range map[int][]string{
		1: {`aula {"co2":50#,"voc":2#}`, `mensa {"co2":60#,"voc":3#}`, `library {"co2":70#,"voc":4#}`},
		2: {"evcc/site/pv/1/power 393#", "evcc/site/pv/2/power 238#", "evcc/site/battery/1/power -144#", "evcc/site/battery/2/power -93#"},
	} {
		if f := found(t, rounds(lines...), Options{}); len(f.Streams) != streams {
			t.Error(f.EdgeYAML())
		}
	}
}
