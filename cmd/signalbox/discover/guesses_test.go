package discover

import (
	"slices"
	"strings"
	"testing"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/edge/recording"
)

// Each guess of what a device is has a line. What stands at its end makes the opposite, and so does its number as an answer.
func TestGuessesCanBeTurned(t *testing.T) {
	for name, c := range map[string]struct {
		messages    []recording.Message
		names, flag string
		rows, then  int
	}{
		"registers":         {rounds("pump/modbus/40004 2.#", "pump/modbus/40008 34.#"), "40004, 40008", "--devices pump/modbus/+", 2, 1},
		"rooms or not":      {rounds("house/anna 21.#", "house/bert 20.#"), "anna, bert", "--devices house/+", 2, 1},
		"ports":             {rounds(`fry/f1 {"port":"a_s","temp":3#.5}`, `fry/f1 {"port":"b_s","temp":18#.5}`), "a_s, b_s", "--pivot fry=port", 2, 1},
		"in a list":         {rounds(`line/l1 {"vs":[{"p":"11433","time":NOW,"y":52.5#},{"p":"11587","time":NOW.5,"y":52.4#}]}`)[:2], "11433, 11587", "--key l1=p", 1, 2},
		"pairs":             {rounds(`depot/up {"charger_id":"C1","bus_id":"B7","kw":4#.5}`, `depot/up {"charger_id":"C2","bus_id":"B9","kw":14#.5}`), "C1, C2", "--key depot_up=bus_id", 2, 2},
		"tags":              {rounds(coldTags...), "Temperature, Power", "--key cold=device,tag", 1, 2},
		"tags with devices": {rounds(`gw/up [{"tag":"W1:Level","value":18.#},{"tag":"W1:Flow","value":61.#},{"tag":"W2:Level","value":21.#},{"tag":"W2:Flow","value":73.#}]`), "Level, Flow", "--key gw_up=tag", 2, 4},
		"codes":             {rounds(`plc/all {"list":[{"id":"PT11","value":2#.5},{"id":"TT12","value":6#.5}]}`), "PT11, TT12", "--pivot plc_all=id", 2, 1},
		"parts":             {rounds(`dsl/all {"FEC":{"down":40#,"up":0},"CRC":{"down":3,"up":0}}`), "FEC, CRC", "--pivot dsl_all=device", 2, 1},
		"channels":          {rounds("press1/read/M66-0@RTD-00/temp 4#.5", "press1/read/M66-0@RTD-01/temp 5#.5", "press1/read/M38-0@AI-00/pressure 15#.5", "press2/read/M66-0@RTD-00/temp 3#.5", "press2/read/M66-0@RTD-01/temp 6#.5", "press2/read/M38-0@AI-00/pressure 16#.5"), "M66-0@RTD-00, M66-0@RTD-01, M38-0@AI-00", "--pivot", 6, 2},
		"columns":           {rounds("farm/anna 2.#", "farm/bert 900.#"), "anna, bert", "--devices 'farm/{device}'", 1, 2},
		"streams":           {rounds("inn/kitchen/temp 19.#", "inn/attic/temp 12.#", "inn/bathroom/humidity 7#.5", "inn/office/co2 61#"), "bathroom, office", "--devices 'inn/{device}'", 2, 4},
	} {
		t.Run(name, func(t *testing.T) {
			f, err := Find(c.messages, Options{})
			if err != nil {
				t.Fatal(err)
			}
			shown := prose.FirstNames(strings.Split(c.names, ", "), 3)
			if name == "pairs" {
				shown = "`bus_id` (e.g. `B7`, `B9`) is the real device ID, rather than `charger_id` (e.g. `C1`, `C2`)"
			}
			at := slices.IndexFunc(f.Guesses, func(g model.Guess) bool {
				return strings.Join(g.Names, ", ") == c.names && strings.Contains(g.String(), shown) &&
					strings.Contains(g.String(), c.flag)
			})
			if at < 0 || len(newest(t, f)) != c.rows || !strings.Contains(f.EdgeYAML(), c.flag) {
				t.Fatalf("%d rows, want %s with %s in\n%s", len(newest(t, f)), c.names, c.flag, f.EdgeYAML())
			}
			g, said := f.Guesses[at], Options{}
			if g.Devices != "" {
				said.Devices = []Devices{g.Devices}
			} else if g.Pivot != nil {
				said.Pivots = map[string][]string{g.Stream: g.Pivot}
			} else {
				said.Keys = map[string][]string{g.Stream: g.Key}
			}
			byFlag := func() (*Plan, error) { return Find(c.messages, said) }
			onCard := func() (*Plan, error) { return f.With(g.Overrides()...) }
			for _, turn := range []func() (*Plan, error){byFlag, onCard} {
				f, err := turn()
				if err != nil {
					t.Fatal(err)
				}
				if len(newest(t, f)) != c.then || len(f.Losses) > 0 || strings.Contains(f.EdgeYAML(),
					"are separate devices") || strings.Contains(f.EdgeYAML(), g.Unless) {
					t.Errorf("want %d rows, have %q, lost %v\n%s", c.then, newest(t, f), f.Losses, f.EdgeYAML())
				}
			}
		})
	}
}

// Ids, and columns that are called as devices are, need no line.
func TestWhatIsNoGuess(t *testing.T) {
	for _, messages := range [][]recording.Message{
		rounds(`shop/freezer1 {"temp":-18.#,"door":"closed"}`, `shop/freezer2 {"temp":-17.#,"door":"closed"}`),
		rounds("heat/A4C138AA01 21.#", "heat/A4C138BB02 22.#"),
		rounds(`up {"device_id":"north","temp":4.#}`, `up {"device_id":"south","temp":9.#}`),
		rounds("pv/power 80#.5", "pv/voltage 230.#"),
	} {
		if f, err := Find(messages, Options{}); err != nil || len(f.Guesses) > 0 {
			t.Errorf("%v %v", err, f.Guesses)
		}
	}
}

func TestWrongDevices(t *testing.T) {
	for d, want := range map[Devices]string{"": "empty", "a/{x}/{X}": "twice", "a/{time}": "reserved for the " +
		"timestamp column", "a/#/b": "last level", "a/f{x}": "each level must be a literal",
		"a/{1}": "each level must be a literal", "a/{x": "each level must be a literal"} {
		if err := d.Check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", d, err)
		}
	}
	if _, err := Find(rounds("shop/f1 2.#"),
		Options{Devices: []Devices{"shob/{freezer}"}}); err == nil || !strings.Contains(err.Error(),
		"no received topic matches this pattern. An example topic is `shop/f1`") {
		t.Error(err)
	}
}

// A level that a person has named is a key under that name, although it looks like a state.
func TestSaidLevelsStay(t *testing.T) {
	f, err := Find(rounds(`wash/a7/on {"kw":1.#}`, `wash/a7/off {"kw":0.#}`), Options{Devices: []Devices{"wash/{machine}/{drum}"}})
	if err != nil || !strings.Contains(f.PipelineSQL(), "(key 'machine, drum')") || len(notes(f))+len(f.Guesses) > 0 {
		t.Errorf("%v %q\n%s", err, notes(f), f.PipelineSQL())
	}
}

// Levels behind those that a person has said are found as usual, unless # says that none is a device.
func TestLevelsBehindWhatIsSaid(t *testing.T) {
	messages := rounds("plant/north/tank1 2.#", "plant/north/tank2 3.#")
	for d, want := range map[Devices]int{"plant/{hall}": 2, "plant/{hall}/#": 1} {
		f, err := Find(messages, Options{Devices: []Devices{d}})
		if err != nil {
			t.Fatal(err)
		}
		if rows := newest(t, f); len(rows) != want || len(f.Losses) > 0 {
			t.Errorf("%s: %q, lost %v", d, rows, f.Losses)
		}
	}
}

// What a topic holds stays text in the command.
func TestGuessesAreQuoted(t *testing.T) {
	f, err := Find(rounds("it's`id`/anna 21.#", "it's`id`/bert 20.#"), Options{})
	if want := `--devices 'it'\''s` + "`id`/+'"; err != nil || len(f.Guesses) != 1 || !strings.HasSuffix(f.Guesses[0].String(), want) {
		t.Errorf("%v %v", err, f.Guesses)
	}
}

func TestNumberedTopicsWithOtherValuesAreAGuess(t *testing.T) {
	if why := found(t, rounds(`Home/Pool/Meas1 {"Tmp":27.#,"pH":7.#}`, `Home/Pool/Meas2 {"AcidF":7#,"ChlF":6#}`),
		Options{}).Explain(); !strings.Contains(why,
		"If `Meas1` and `Meas2` in the topics are measurements") {
		t.Error(why)
	}
}

// A constant ID in one stream is not the same guess as a message ID that takes its value in another.
func TestUnrelatedGuessesKeepTheirOwnOptions(t *testing.T) {
	site := fileText(t, "testdata/sites/envision-enos.txt") + "\n*\tplant/power\t" +
		`{"sid":"FD5230871171","content":[{"addr":"VW10","addrv":«3¦6¦4¦5¦7».5},{"addr":"VW12","addrv":14.25}]}`
	site = strings.ReplaceAll(site, `{"id":`, `{"sid":`)
	f := found(t, readSite(t, site).heard(), Options{})
	var options []string
	for _, g := range f.Guesses {
		options = append(options, model.FlagsOf(g.Overrides()))
	}
	if !slices.Contains(options, "--key power=addr,sid") {
		t.Errorf("%q", options)
	}
}
