package discover

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/cmd/config"
	"signalbox/cmd/signalbox/discover/internal/infer"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/edge"
)

// loads checks that an agent reads the edge.yaml that is written.
func loads(t *testing.T, f *Plan) {
	t.Helper()
	withBroker, file := *f, filepath.Join(t.TempDir(), model.EdgeFile)
	withBroker.Broker.URL = "tcp://127.0.0.1:1"
	err := os.WriteFile(file, []byte(withBroker.EdgeYAML()), 0o600)
	if err == nil {
		err = config.Load(&edge.Config{}, config.Source{File: file})
	}
	if err != nil {
		t.Fatal(err, f.EdgeYAML())
	}
}

// Who takes back the guess that some names are devices gets one row for each device, with all that the rows had before.
func TestPartsKeepTheirValues(t *testing.T) {
	for name, c := range map[string]struct {
		lines, names string
		rows         int
		values       string
	}{
		"levels with others behind them": {"home/solar/power 81#.5\nhome/grid/power 2#.5\nhome/battery/power 7#.5\nhome/battery/cycles 812\nhome/battery/rsoc_real 40.07", "solar", 1, "812 40.07"},
		"axes of two machines":           {`cnc/lathe1/axis/Xa {"pos":11.25,"load":#}` + "\n" + `cnc/lathe1/axis/Za {"pos":72.25,"load":#}` + "\n" + `cnc/lathe2/axis/Xa {"pos":13.25,"load":#}` + "\n" + `cnc/lathe2/axis/Za {"pos":74.25,"load":#}`, "Xa", 2, "11.25 72.25 13.25 74.25"},
		"numbered zones":                 {`hp/Zone1/data {"flow":3#.5,"remaining_time":957}` + "\n" + `hp/Zone2/data {"flow":4#.5,"remaining_time":863}`, "Zone1", 1, "957 863"},
		"with positions":                 {`rig/front/data {"lat":52.125,"lon":5.5,"heading":101,"kg":4#.5}` + "\n" + `rig/rear/data {"lat":52.375,"lon":5.75,"heading":202,"kg":9#.5}`, "front", 1, "52.125 52.375 101 202"},
		"with a time on its own topic":   {"dam/anna/level 1.25\ndam/anna/timestamp NOW\ndam/bert/level 2.75\ndam/bert/timestamp NOW", "anna", 1, "1.25 2.75"},
		"other names below each":         {"glass/humidity/indoor 76.5\nglass/temperature/indoor 11.5\nglass/temperature/outdoor 2.25", "outdoor", 1, "76.5 11.5 2.25"},
		"a list that each device has":    {`cam/c1 {"labels":[{"id":"anna","score":0.25},{"id":"bert","score":0.75}]}` + "\n" + `cam/c2 {"labels":[{"id":"anna","score":0.125},{"id":"bert","score":0.625}]}`, "anna", 2, "0.25 0.75 0.125 0.625"},
	} {
		t.Run(name, func(t *testing.T) {
			messages := rounds(strings.Split(c.lines, "\n")...)
			f := found(t, messages, Options{})
			at := slices.IndexFunc(f.Guesses, func(g model.Guess) bool { return slices.Contains(g.Names, c.names) })
			if at < 0 || f.Guesses[at].Pivot == nil {
				t.Fatal(f.EdgeYAML())
			}
			f = found(t, messages, Options{Pivots: infer.WithEntry(nil, f.Guesses[at].Stream, f.Guesses[at].Pivot)})
			hasValues(t, f, c.rows, c.values)
		})
	}
}

func hasValues(t *testing.T, f *Plan, rows int, values string) {
	t.Helper()
	have := newest(t, f)
	for value := range strings.FieldsSeq(values) {
		if len(have) != rows || !strings.Contains(fmt.Sprint(have), value) {
			t.Fatalf("want %d rows with %s: %q\n%s", rows, value, have, f.EdgeYAML())
		}
	}
}

func TestWhatStandsAroundPartsStaysOneColumn(t *testing.T) {
	f := found(t, rounds(`store/s1 {"bat_v":22.9#,"grid":[{"type":"mains","v":23#.5,"i":1.#,"p":30#.5,"f":50.0#,"q":#,"etin":402118},{"type":"inv","v":23#.5,"i":1.#,"p":30#.5,"f":50.0#,"q":#,"etin":351207}]}`), Options{Pivots: map[string][]string{"store": {"type"}}})
	if hasValues(t, f, 1, "402118 351207"); strings.Count(f.EdgeYAML(), "$.bat_v") != 1 {
		t.Error(f.EdgeYAML())
	}
}

func TestWhatIsKnownOfAProbeCountsForEach(t *testing.T) {
	f := found(t, rounds(`grill/g1 {"probes":[{"name":"pit","temp":11#.5},{"name":"ribs","temp":68.5},{"name":"spare","temp":999}]}`), Options{Pivots: map[string][]string{"grill": {"name"}}})
	if rows := fmt.Sprint(newest(t, f)); strings.Contains(rows, "999") || strings.Contains(f.Explain(),
		"are outside the usual range") {
		t.Error(rows, f.Explain())
	}
	f, err := corrected(f, "grill.temp.plus=0.25")
	if err != nil || strings.Count(f.EdgeYAML(), "plus: 0.25") != 3 {
		t.Fatal(err)
	}
	hasValues(t, f, 1, "68.75")
}

func TestAKeyThatSomeReadingsLack(t *testing.T) {
	if f := found(t, rounds(`up {"board":"B1","kmh":4#.5}`, `up {"rtu":"R2","kmh":4#.5}`),
		Options{Keys: map[string][]string{"up": {"board"}}}); !strings.Contains(f.Explain(),
		"identified by `board`, but 6 of 12 readings lack that field") {
		t.Error(f.Explain())
	}
	meters := rounds(`up {"point":[{"id":0,"val":"M14"},{"id":1,"val":230.25}]}`, `up {"point":[{"id":0,"val":"M27"},{"id":1,"val":231.75}]}`)
	opt := Options{Pivots: map[string][]string{"up": {"id"}}, Keys: map[string][]string{"up": {"v0"}}}
	_, err := Find(meters, opt)
	_, advice, _ := strings.Cut(fmt.Sprint(err), "--set ")
	said, wrong := ParseSetting(strings.TrimSuffix(advice, " --key up=device_id"))
	if wrong != nil {
		t.Fatal(err)
	}
	opt.Settings, opt.Keys["up"] = []Setting{said}, []string{"device_id"}
	hasValues(t, found(t, meters, opt), 2, "230.25 231.75")
}

func TestRegistersThatAPersonHasSaidStayColumns(t *testing.T) {
	messages := rounds("hp/0001 31.25", "hp/0002 35.75", "hp/000B 4.#", "hp/1A01 1", "hp/1A04 0", "hp/1A05 1")
	hasValues(t, found(t, messages, Options{Devices: []Devices{"hp/+"}}), 1, "31.25 35.75")
}

func TestBitsOfAStatus(t *testing.T) {
	f, err := corrected(found(t, rounds(`cold/r1 {"temp":4.#,"status":49}`), Options{}), "cold.leak.from=status cold.leak.bits=0 cold.step.from=status cold.step.bits=4-6 cold.step.divide=8")
	if err != nil {
		t.Fatal(err)
	}
	loads(t, f)
	if hasValues(t, f, 1, "true 0.375"); activeRules(f) != "ColdLeakOn" {
		t.Error(f.RulesYAML())
	}
}

func TestAnotherTimeKeepsTheZone(t *testing.T) {
	messages := rounds(`p1/m1 {"timestamp":"HERE","kw":1.#,"gas":{"ts":"GAS","m3":411.5}}`)
	for i, m := range messages {
		const form = "2006-01-02T15:04:05"
		messages[i].Payload = []byte(strings.NewReplacer("HERE", m.At.UTC().Add(time.Hour).Format(form), "GAS", start.UTC().Format(form)).Replace(string(m.Payload)))
	}
	f := found(t, messages, Options{})
	said, err := corrected(f, f.Streams[0].Name+".time.from=$.gas.ts")
	if err != nil || said.Drafts[0].Time.Zone != "Etc/GMT-1" {
		t.Error(err, f.EdgeYAML())
	}
}

func TestDevicesBehindAGatewayOfAzure(t *testing.T) {
	const topic = "devices/hall1/messages/events/ "
	hasValues(t, found(t, rounds(topic+`{"module_no":1,"kwh":14477.25,"kw":4.#}`, topic+`{"module_no":2,"kwh":638.75,"kw":14.#}`), Options{}), 2, "14477.25 638.75")
}

func TestASlashInTheNameOfTheOnlyZigbeeDevice(t *testing.T) {
	f := afterwards(t, rounds(`zigbee2mqtt/floor2/sink {"water_leak":false,"linkquality":9#}`),
		`zigbee2mqtt/floor3/sink {"water_leak":true,"linkquality":40}`, `zigbee2mqtt/floor3/sink/set {"water_leak":false}`)
	hasValues(t, f, 2, "floor2/sink floor3/sink")
}

// The meter for power goes on saying what the one for gas said last.
func TestAValueWithATimeOfItsOwnIsMissed(t *testing.T) {
	message := func(gas time.Duration) string {
		return fmt.Sprintf(`p1/m1 {"kw":1.5,"gas":{"read":%d,"m3":411.5}}`, start.Add(gas).Unix())
	}
	for later, want := range map[time.Duration]string{-10 * time.Minute: "P1GasM3Gone", time.Hour: ""} {
		f, err := corrected(found(t, rounds(message(-10*time.Minute)), Options{}), "p1.time.from=received p1.gas_m3.time=$.gas.read")
		if err != nil {
			t.Fatal(err)
		}
		if loads(t, f); activeRules(thenHears(t, f, f.Heard, message(later))) != want {
			t.Errorf("%q, want %q\n%s", activeRules(f), want, f.PipelineSQL())
		}
		if _, err := corrected(f, "p1.kw.time=kw"); err == nil {
			t.Error("1.5 was taken for a time")
		}
	}
}

// A part that is well ends its own fault, and not that of another one.
func TestPartsKeepTheirAlarms(t *testing.T) {
	const well, ill = ` {"temp":21.5,"error":null,"error_code":0,"fault":"none"}`, ` {"temp":21.5,"error":"probe","error_code":177,"fault":"E4"}`
	heard := rounds("rig/front"+well, "rig/rear"+well)
	f := found(t, heard, Options{Pivots: map[string][]string{"rig": {"device"}}})
	if hasValues(t, thenHears(t, f, heard, "rig/front"+ill, "rig/rear"+well), 1, "probe 177 E4"); !strings.Contains(activeRules(f), "RigFrontFaultOn") {
		t.Error(activeRules(f), f.RulesYAML())
	}
	if rows := fmt.Sprint(newest(t, thenHears(t, f, rounds("rig/front"+ill), "rig/front"+well))); strings.Contains(rows, "probe") || strings.Contains(activeRules(f), "FaultOn") {
		t.Error(rows, activeRules(f))
	}
}

func TestEachPartIsMissed(t *testing.T) {
	f := found(t, rounds("rig/front/temp 2#.5", "rig/front/hum 4#.5", "rig/front/status online", "rig/rear/temp 2#.5", "rig/rear/hum 4#.5", "rig/rear/status online"), Options{Pivots: map[string][]string{"rig": {"device"}}})
	for _, want := range []string{"RigFrontTempGone", "RigRearTempGone", "RigFrontTempHigh", "RigRearTempHigh", "RigRearStatusOffline"} {
		if !strings.Contains(f.RulesYAML(), want) {
			t.Error(want, f.RulesYAML())
		}
	}
}

func TestHoursAndMinutesAreNoReadings(t *testing.T) {
	hasValues(t, found(t, rounds(`wash/w1 {"remainingTime":[11,22],"elapsedTime":[12,43]}`), Options{}), 1, "11.0 22.0 12.0 43.0")
}

func TestWhatPartsLeaveInTheStreamIsNamed(t *testing.T) {
	f := found(t, rounds(`rig/front {"kg":4#.5,"firmware":"1.2a"}`, `rig/rear {"kg":9#.5,"firmware":"1.3a"}`), Options{Pivots: map[string][]string{"rig": {"device"}}})
	if !strings.Contains(f.Explain(), "column `firmware` are stored in the stream, but left out of its tables") {
		t.Error(f.EdgeYAML())
	}
}

func TestATotalThatStaysZeroIsListed(t *testing.T) {
	if f := found(t, rounds(`roof/i1 {"power":81#.5,"energy_2_total":0}`),
		Options{}); !strings.Contains(fmt.Sprint(observations(f.Constants)), "0 in `energy_2_total`") {
		t.Error(f.Explain())
	}
}

func TestTheTimeOfOneValueIsNotThatOfAll(t *testing.T) {
	if _, err := corrected(found(t, rounds(`p1/m1 {"kw":1.#,"gas":{"ts":NOW,"m3":411.5}}`), Options{}), "p1.gas_m3.time=$.gas.ts"); !strings.Contains(fmt.Sprint(err), "p1.time.from=received") {
		t.Error(err)
	}
}
