package discover

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/cmd/config"
	"signalbox/cmd/signalbox/discover/internal/columns"
	"signalbox/cmd/signalbox/discover/internal/extend"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/core"
	"signalbox/core/catalog"
	"signalbox/deploy/dev/cookbook"
	"signalbox/deploy/dev/sample"
	"signalbox/deploy/dev/suite"
	"signalbox/edge"
	"signalbox/edge/decode"
	"signalbox/edge/recording"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
)

// dialectCase is a part of testdata/dialects.txt.
type dialectCase struct {
	name     string
	messages []recording.Message
	rows     []string
}

func dialectCases(t testing.TB) (out []dialectCase) {
	t.Helper()
	page, err := os.ReadFile("testdata/dialects.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, part := range strings.Split(string(page), "\n== ")[1:] {
		name, rest, _ := strings.Cut(part, "\n")
		c := dialectCase{name: name}
		var messages strings.Builder
		for line := range strings.Lines(rest) {
			if row, ok := strings.CutPrefix(line, "→ "); ok {
				c.rows = append(c.rows, strings.TrimSpace(row))
			} else {
				messages.WriteString(line)
			}
		}
		for m, err := range recording.Messages(strings.NewReader(messages.String())) {
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			c.messages = append(c.messages, m)
		}
		out = append(out, c)
	}
	return out
}

// A folder that is written for messages runs as it is: the agent reads edge.yaml, the cluster takes the other files, and each value arrives.
func TestFoldersRunAndLoseNothing(t *testing.T) {
	t.Parallel()
	for _, c := range sample.Of(t, dialectCases(t)) {
		t.Run(c.name, func(t *testing.T) {
			f, err := Find(c.messages, Options{Broker: Broker{URL: "tcp://127.0.0.1:1883"}, Zone: "Europe/Helsinki", Now: time.Date(2026, 1, 1, 6, 0, 0, 0, time.UTC)})
			if err != nil {
				t.Fatal(err, f.Explain())
			}
			folder := t.TempDir()
			if err := f.Write(folder, ""); err != nil {
				t.Fatal(err)
			}
			tables := run(t, folder, c.messages)
			for _, row := range c.rows {
				if !slices.ContainsFunc(tables, func(have []string) bool { return hasAll(have, row) }) {
					t.Errorf("no row has %s", row)
				}
			}
			if len(f.Losses) > 0 {
				t.Errorf("lost: %+v", f.Losses)
			}
			if t.Failed() {
				t.Logf("%s\n%s", f.EdgeYAML(), strings.Join(flat(tables), "\n"))
			}
		})
	}
}

func flat(rows [][]string) (out []string) {
	for _, r := range rows {
		out = append(out, strings.Join(r, " | "))
	}
	return out
}

// hasAll reports whether a row has all values of a text, each once. Values may have blanks.
func hasAll(row []string, text string) bool {
	row = slices.Clone(row)
	slices.SortFunc(row, func(a, b string) int { return len(b) - len(a) })
	rest := " " + text + " "
	for _, v := range row {
		for _, form := range []string{v, strings.TrimSuffix(v, ".0"), strings.TrimRight(strings.TrimSuffix(v, "Z"), "0"), strings.TrimSuffix(v, ".000000Z")} {
			if form != "" && strings.Contains(rest, " "+form+" ") {
				rest = strings.Replace(rest, " "+form+" ", "  ", 1)
				break
			}
		}
	}
	return strings.TrimSpace(rest) == ""
}

// run returns the rows of all tables of newest values, after messages of which none may be refused.
func run(t *testing.T, folder string, messages []recording.Message) (rows [][]string) {
	t.Helper()
	for _, table := range newestTables(t, folder, messages, t.Errorf) {
		rows = append(rows, cells(table)...)
	}
	return rows
}

// newestTables decodes messages as the agent does that has this folder, and gives them to an engine with its pipeline.
func newestTables(t *testing.T, folder string, messages []recording.Message, refused func(string, ...any)) (tables []*column.Batch) {
	t.Helper()
	var cfg edge.Config
	if err := config.Load(&cfg, config.Source{File: filepath.Join(folder, "edge.yaml")}); err != nil {
		t.Fatal(err)
	}
	if err := cfg.Validate(); err != nil {
		t.Fatal(err)
	}
	d, err := decode.New(cfg.Mappings)
	if err != nil {
		t.Fatal(err)
	}
	change, _, err := catalog.Read([]catalog.File{catalog.Disk("pipeline.sql", filepath.Join(folder, "pipeline.sql")), catalog.Disk("rules.yaml", filepath.Join(folder, "rules.yaml"))})
	if err != nil {
		t.Fatal(err)
	}
	eng := engine.New(core.EngineOptions())
	apply(t, eng, change)
	for i, m := range messages {
		d.Decode(decode.Message{Topic: m.Topic, Payload: m.Payload, Received: m.At.UnixNano(), Retained: m.Retained})
		in := engine.Input{Index: uint64(i + 1), Time: m.At.UnixMicro() + int64(i)}
		for _, b := range d.Take() {
			if b.Schema.Name != decode.RejectedStream {
				in.Batches = append(in.Batches, engine.StreamBatch{Stream: b.Schema.Name, Rows: wire.Micros(b), Received: m.At.UnixNano()})
			} else if len(m.Payload) > 0 && b.Cols[3].Datum(0).S != string(decode.NoMapping) { // the agent does not subscribe to it
				refused("the agent refuses %s %s: %v", m.Topic, m.Payload, b.Row(0))
			}
		}
		out, err := eng.Apply(&in)
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range out.Rejected {
			refused("the engine refuses %+v", r)
		}
	}
	for _, info := range eng.Tables() {
		if strings.HasSuffix(info.Name, model.NowTable) && info.Kind != ddl.KindStream {
			b, err := eng.Query("SELECT * FROM `" + info.Name + "`")
			if err != nil {
				t.Fatal(err)
			}
			tables = append(tables, b)
		}
	}
	return tables
}

func apply(t *testing.T, eng *engine.Engine, change ddl.Change) {
	t.Helper()
	p, err := eng.Plan(change)
	if err == nil {
		err = p.Commit()
	}
	if err != nil {
		t.Fatal(err)
	}
}

func cells(b *column.Batch) (rows [][]string) {
	for i := range b.Len {
		var row []string
		for j, f := range b.Schema.Fields {
			if v := b.Cols[j].Datum(i); !v.Null {
				row = append(row, text.Of(f.Type, v))
			}
		}
		rows = append(rows, row)
	}
	return rows
}

// documented are the messages of deploy/devices, by the title of each device.
func documented(t *testing.T) (titles []string, messages map[string][]recording.Message) {
	t.Helper()
	at := time.Date(2026, 1, 1, 6, 0, 8, 0, time.UTC)
	messages = map[string][]recording.Message{}
	for _, d := range cookbook.Devices(t) {
		titles = append(titles, d.Title)
		for _, m := range d.Messages {
			messages[d.Title] = append(messages[d.Title], recording.Message{Topic: m.Topic, Payload: []byte(m.Payload), At: at})
		}
	}
	return titles, messages
}

// The messages of the device examples lose nothing either, except those in a form that no mapping reads.
func TestDevicesOfTheManual(t *testing.T) {
	titles, messages := documented(t)
	for _, title := range titles {
		f, err := Find(messages[title], Options{})
		switch {
		case strings.Contains(title, "is refused"):
			if err == nil || len(f.Unread) == 0 {
				t.Errorf("%s: %v, %+v", title, err, f.Unread)
			}
		case err != nil:
			t.Errorf("%s: %v %s", title, err, f.Explain())
		case len(f.Losses) > 0:
			t.Errorf("%s: %s\n%s", title, fmt.Sprint(f.Losses), f.EdgeYAML())
		}
	}
}

func BenchmarkBusyBroker(b *testing.B) {
	var messages []recording.Message
	for i := range 20_000 {
		messages = append(messages, recording.Message{Topic: fmt.Sprintf("homes/%06x/meter", i*7919%9000), Payload: fmt.Appendf(nil, `{"w":%d,"kwh":%.2f}`, i%3000, float64(i)/7), At: time.Unix(1767247205, int64(i)*1e6)})
	}
	for b.Loop() {
		if _, err := Find(messages, Options{}); err != nil {
			b.Fatal(err)
		}
	}
}

// An assumed zone is reported until the user sets one.
func TestUnknownZone(t *testing.T) {
	messages := []recording.Message{
		{Topic: "cold/f1", Payload: []byte(`{"time":"2026-01-01 08:00:05","c":-18}`)}, {Topic: "cold/f2", Payload: []byte(`{"time":"2026-01-01 08:00:06","c":-19}`)},
	}
	f, err := Find(messages, Options{Zone: "Asia/Tokyo"})
	if err != nil || len(notes(f)) != 1 || !strings.Contains(f.EdgeYAML(), "Please check") {
		t.Errorf("%v %q", err, notes(f))
	}
	if !strings.Contains(f.EdgeYAML(), `zone: "Asia/Tokyo"`) {
		t.Error(f.EdgeYAML())
	}
	if _, err := corrected(f, "cold.time.zone=Berlin"); err == nil {
		t.Error("an unknown zone was accepted")
	}
	f, err = corrected(f, "cold.time.zone=Europe/Berlin")
	if err != nil || notes(f) != nil || !strings.Contains(f.EdgeYAML(), `zone: "Europe/Berlin"`) {
		t.Error(err, f.EdgeYAML())
	}
}

// Rules that are behind # are right when the # is taken away.
func TestRulesBehindCommentsAreRight(t *testing.T) {
	t.Parallel()
	for _, c := range sample.Of(t, dialectCases(t)) {
		f, err := Find(c.messages, Options{})
		if err != nil {
			t.Fatal(c.name, err)
		}
		rules := strings.ReplaceAll(f.RulesYAML(), "#- ", "- ")
		eng := engine.New(core.EngineOptions())
		p, err := eng.Plan(ddl.Change{SQL: []ddl.File{{Name: "pipeline.sql", Text: f.PipelineSQL()}}, Rules: []ddl.File{{Name: "rules.yaml", Text: rules}}})
		if err == nil {
			err = p.Commit()
		}
		if err != nil || strings.Count(rules, "alert:") != len(eng.Rules()) {
			t.Errorf("%s: %v, %d rules of\n%s", c.name, err, len(eng.Rules()), rules)
		}
	}
}

// A broker with very many kinds of messages gets a bounded number of streams, and still loses nothing.
func TestManyKindsOfMessages(t *testing.T) {
	var messages []recording.Message
	for i := range 300 {
		name := strings.Map(func(r rune) rune { return 'k' + r - '0' }, fmt.Sprint(1000+i*7))
		payload := fmt.Sprintf(`{"%s":%d,"%sx":"a"}`, name, i, name)
		if i%3 == 0 {
			payload = name + " is a text"
		}
		messages = append(messages, recording.Message{Topic: name + "/" + name + "y", Payload: []byte(payload), At: time.Unix(1767247205, 0)})
	}
	f, err := Find(messages, Options{})
	if err != nil || len(f.Streams) != columns.MaxStreams || len(f.Losses) > 0 {
		t.Errorf("%d streams, %v, %+v", len(f.Streams), err, f.Losses)
	}
}

// Kinds of messages with very many values still give a file that the cluster takes.
func TestVeryManyColumns(t *testing.T) {
	suite.Slow(t)
	var messages []recording.Message
	for i := range 22 {
		name := fmt.Sprintf("%ckind", 'a'+i)
		var members []string
		for j := range vocab.MaxColumns {
			members = append(members, fmt.Sprintf(`"%s_%s_x%dx":%d.5`, name, strings.Repeat("long", 10), j, j))
		}
		messages = append(messages, recording.Message{Topic: name + "/" + name + "y", Payload: []byte("{" + strings.Join(members, ",") + "}"), At: time.Unix(1767247205, 0)})
	}
	f, err := Find(messages, Options{})
	if err != nil || len(f.Streams) < 10 || !strings.Contains(notes(f)[0],
		"the others are stored as strings") || len(f.Losses) > 0 {
		t.Fatalf("%.300v, %d streams, %.300q", err, len(f.Streams), notes(f))
	}
}

// What the devices describe for Home Assistant names columns and units.
func TestDescribedValues(t *testing.T) {
	for _, c := range dialectCases(t) {
		if !strings.HasPrefix(c.name, "Described") {
			continue
		}
		f, err := Find(c.messages, Options{})
		if err != nil {
			t.Fatal(err)
		}
		for _, want := range []string{`temperature: {title: "Temperature", unit: "°C"}`, `flow_temperature: {title: "Flow temperature", unit: "°C"}`, `power: {title: "Power", unit: "W"}`} {
			if !strings.Contains(f.PageYAML(), want) {
				t.Errorf("no %s in\n%s", want, f.PageYAML())
			}
		}
	}
}

// Nobody knows whether 1,234 is more than a thousand: the answer counts, and without one it is noted.
func TestCommaOfThousands(t *testing.T) {
	messages := []recording.Message{{Topic: "meter/a1/kwh", Payload: []byte("1,234")}, {Topic: "meter/b2/kwh", Payload: []byte("2,250")}}
	for answer, want := range map[string]string{",": `decimal: ","`, ".": `decimal: "."`} {
		f, err := corrected(found(t, messages, Options{}), "meter.kwh.decimal="+answer)
		if err != nil || notes(f) != nil || !strings.Contains(f.EdgeYAML(), want) {
			t.Errorf("%s: %v, no %s in\n%s", answer, err, want, f.EdgeYAML())
		}
	}
	if f, err := Find(messages, Options{}); err != nil || len(notes(f)) != 1 {
		t.Errorf("%v %q", err, notes(f))
	}
}

// Mappings come behind those that people have, however they write the list, and in front of what follows it.
func TestMappingsAreAddedBehindTheOthers(t *testing.T) {
	const more = "  # new\n  - topic: b\n    columns:\n      - x\n"
	for text, want := range map[string]string{
		"mappings:\n  - topic: a\n":                                 "mappings:\n  - topic: a\n" + more,
		"mappings:\n  - topic: a\n  # end\n\nmqtt: {}\n":            "mappings:\n  - topic: a\n" + more + "  # end\n\nmqtt: {}\n",
		"\ufeff'mappings':\n  - topic: a\n#    format: json\n":      "\ufeff'mappings':\n  - topic: a\n#    format: json\n" + more,
		"mappings:\n  - topic: a\n      # - y\n":                    "mappings:\n  - topic: a\n      # - y\n" + more,
		"mqtt:\n  listen: x\n":                                      "mqtt:\n  listen: x\n\nmappings:\n" + more,
		"mappings: # mine\n- topic: a\n  format: json":              "mappings: # mine\n- topic: a\n  format: json\n# new\n- topic: b\n  columns:\n    - x\n",
		"mqtt:\n  brokers: []\nmappings:\n    - topic: a\nhttp: ''": "mqtt:\n  brokers: []\nmappings:\n    - topic: a\n    # new\n    - topic: b\n      columns:\n        - x\nhttp: ''",
	} {
		if got, ok := inserted(text, strings.Count(text, "topic"), more); !ok || got != want {
			t.Errorf("got %q\nwant %q", got, want)
		}
	}
	for _, text := range []string{"mappings: [{topic: a}]\n", "{mqtt: {}}\n"} {
		if got, ok := inserted(text, strings.Count(text, "topic"), more); ok {
			t.Errorf("%q became %q", text, got)
		}
	}
}

func inserted(text string, place int, mapping string) (string, bool) {
	e := &extend.EdgeText{Was: []byte(text), Lines: slices.Collect(strings.Lines(text))}
	ok := e.Insert(place, mapping)
	return strings.Join(e.Lines, ""), ok
}

// Where the values decide, nobody is asked, and nothing is to be checked.
func TestOrdinaryDevicesHaveNoQuestions(t *testing.T) {
	plain := []string{"go-eCharger", "DSMR-reader", "Neuron gateway", "Weintek", "King Pigeon", "ebusd", "Lumel", "Meshlium", "Parking nodes", "Farm nodes", "Senec", "Weather logger, year", "Date in parts", "Vibration", "Dual temperatures", "Ponds", "Reader", "Trackers, two", "Lines that begin"}
	for _, c := range dialectCases(t) {
		if !slices.ContainsFunc(plain, func(name string) bool { return strings.HasPrefix(c.name, name) }) {
			continue
		}
		if f, err := Find(c.messages, Options{}); err != nil || len(notes(f)) > 0 {
			t.Errorf("%s: %v %q", c.name, err, notes(f))
		}
	}
}

// A key that is new with nearly each message is named.
func TestRowsThatAreNoDevices(t *testing.T) {
	var messages []recording.Message
	for i := range 5 {
		messages = append(messages, recording.Message{Topic: "mill/lab", Payload: fmt.Appendf(nil, `{"probe":"p%d","celsius":%d.5}`, max(1, i), 20+i), At: time.Unix(1767247205+60*int64(i), 0)})
	}
	f, err := Find(messages, Options{})
	if err != nil || !strings.Contains(strings.Join(notes(f), " "), "appears as a new device") {
		t.Errorf("%v %q\n%s", err, notes(f), f.PipelineSQL())
	}
}

// Two devices that nothing tells apart are named; one whose value moves is not.
func TestValuesThatGoRound(t *testing.T) {
	for want, list := range map[bool][]float64{true: {4.2, -18, 4.3, -18.1, 4.1, -18.2}, false: {4.2, 4.4, 4.9, 4.3, 5.1, 4.4, 4.8}} {
		if traits.GoesRound(list) != want {
			t.Errorf("%v: want %v", list, want)
		}
	}
	if !traits.GoesRound([]float64{1, 5, 9, 1.1, 5.1, 9.1, 1, 5, 9}) || traits.GoesRound([]float64{3, 3, 3, 3, 3, 3}) {
		t.Error("three devices are not seen, or one that rests is taken for several")
	}
}

// What changes with each message of a device is no part of its name: minutes that run down, volts, numbers of messages.
func TestKeys(t *testing.T) {
	t.Parallel()
	want := map[string]string{
		"Gliders, a time that says only day, hour and minute":           "device, glider",
		"Washers, minutes that run down are no names":                   "device, dev",
		"Phases of a mill, volts in a list that is called so":           "device, phase",
		"Trams at a stop, called as a command is":                       "set",
		"Relays, known by their board and pin":                          "board, gpio",
		"Lamps in rows that hardly differ, known by two numbers":        "row_value, lamp",
		"Counters of people, and a number of the report that both have": "serial",
		"Ponds, a topic for each quantity, known by what each pond has": "pond",
		"Buses, doors with numbers in quotes":                           "device, door, class",
	}
	for _, c := range sample.Of(t, dialectCases(t)) {
		f, err := Find(c.messages, Options{})
		if key := want[c.name]; err != nil || key != "" && !strings.Contains(f.PipelineSQL(), "(key '"+key+"')") {
			t.Errorf("%s: %v, not %s but\n%s", c.name, err, key, f.PipelineSQL())
		}
	}
}

// A time in a unit that nobody knows is named; a counter is not.
func TestTimesInUnknownUnits(t *testing.T) {
	for name, want := range map[string]bool{"timestamp_100us": true, "pulses": false} {
		var messages []recording.Message
		for i := range 4 {
			at := time.Unix(1767247205+60*int64(i), 0)
			messages = append(messages, recording.Message{Topic: "lab/lamp", Payload: fmt.Appendf(nil, `{"lux":%d,"%s":%d}`, 170+i, name, at.UnixMicro()/100), At: at})
		}
		f, err := Find(messages, Options{})
		if err != nil || strings.Contains(strings.Join(notes(f), " "), "as a time") != want {
			t.Errorf("%s: %v %q", name, err, notes(f))
		}
	}
}

// A text with numbers in it is named when the numbers change.
func TestTextsWithNumbers(t *testing.T) {
	for text, want := range map[string]bool{"c220s%03dt77": true, "ab%s-12-34": false} {
		var messages []recording.Message
		for i := range 4 {
			payload := strings.Replace(text, "%s", "c", 1)
			if want {
				payload = fmt.Sprintf(text, i)
			}
			messages = append(messages, recording.Message{Topic: "hill/mast", Payload: []byte(payload), At: time.Unix(1767247205+60*int64(i), 0)})
		}
		f, err := Find(messages, Options{})
		if err != nil || strings.Contains(strings.Join(notes(f), " "), "numbers inside") != want {
			t.Errorf("%s: %v %q", text, err, notes(f))
		}
	}
}

// Of a fleet with more devices than are remembered by name, each is one.
func TestLargeFleetsHaveTheirDevices(t *testing.T) {
	kinds := []string{"A1", "C", "D"}
	for name, form := range map[string]string{"lines": "bus,bus_id=b%d,vehicle_type=%s speed=%d", "json": `{"bus_id":"b%d","vehicle_type":"%s","speed":%d}`} {
		t.Run(name, func(t *testing.T) {
			var messages []recording.Message
			for i := range 4 * payload.MaxDistinct {
				bus := i % (payload.MaxDistinct + 50)
				text := fmt.Sprintf(form, bus, kinds[bus%3], i*7%50)
				messages = append(messages, recording.Message{At: time.Date(2026, 1, 1, 6, 0, i, 0, time.UTC), Topic: "fleet/buses", Payload: []byte(text)})
			}
			f, err := Find(messages, Options{Zone: "UTC", Now: time.Date(2026, 1, 1, 7, 0, 0, 0, time.UTC)})
			if err != nil {
				t.Fatal(err, f.Explain())
			}
			if keys := f.Streams[0].Keys(); !slices.Equal(keys, []string{"bus_id"}) {
				t.Errorf("the key is %q", keys)
			}
		})
	}
}

// A controller sends many small numbers at no steady pace. Each of them could be a key.
func BenchmarkManyRegisters(b *testing.B) {
	random := rand.New(rand.NewPCG(1, 2))
	var messages []recording.Message
	for i := range 3000 {
		var members []string
		for r := range 200 {
			members = append(members, fmt.Sprintf(`"x%c%c":%d`, 'a'+r/20, 'a'+r%20, random.IntN(5)))
		}
		messages = append(messages, recording.Message{Topic: fmt.Sprintf("plc/m%d/regs", random.IntN(20)), Payload: []byte("{" + strings.Join(members, ",") + "}"), At: time.UnixMilli(1767247205000 + 20*int64(i))})
	}
	for b.Loop() {
		if _, err := Find(messages, Options{}); err != nil {
			b.Fatal(err)
		}
	}
}
