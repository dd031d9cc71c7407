package main

import (
	"bufio"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"signalbox/cmd/signalbox/discover"
	"signalbox/core"
)

// edit changes a file of a folder as a person does: old text, new text, and so on. A file that is not there is empty.
func edit(t *testing.T, folder, name string, changes ...string) {
	t.Helper()
	text := textOf(folder, name)
	for i := 0; i < len(changes); i += 2 {
		if !strings.Contains(text, changes[i]) {
			t.Fatalf("%s has no %q:\n%s", name, changes[i], text)
		}
		text = strings.Replace(text, changes[i], changes[i+1], 1)
	}
	if err := os.WriteFile(filepath.Join(folder, name), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func textOf(folder, name string) string {
	text, _ := os.ReadFile(filepath.Join(folder, name))
	return string(text)
}

// answered runs --add with a person, and returns what is shown.
func answered(t *testing.T, folder string, person io.Reader, messages ...string) (string, error) {
	t.Helper()
	cfg, err := loadEdgeConfig(folder)
	var heard discover.Listener
	if err == nil {
		err = readFile(recordingFile(t, messages), &heard, io.Discard)
	}
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	err = new(discoverFlags).addMessages(discoverCommand(), &dialog{in: bufio.NewReader(person), out: &out, err: &out}, folder, &cfg, heard.Messages())
	return out.String(), err
}

// agreed runs --add with a person who says yes to everything. Nothing must be left to add then.
func agreed(t *testing.T, folder string, messages ...string) {
	t.Helper()
	shown, err := answered(t, folder, strings.NewReader(strings.Repeat("yes\n", 9)), messages...)
	if err != nil || !strings.Contains(shown, "Written") || strings.Contains(shown, "New files") {
		t.Fatal(err, shown)
	}
	if out, failure := command(t, "discover", "--add", folder,
		recordingFile(t, messages)); failure != "" || !strings.Contains(out, "already maps every topic") {
		t.Errorf("again: %q\n%s", failure, out)
	}
}

func TestAddExtendsAMappingBeforeAWiderOne(t *testing.T) {
	const wider = "  # all the rest\n  - {topic: \"store/#\", format: text, stream: rest, columns: [{name: said, from: \"$\"}]}\n"
	folder := edited(t)
	edit(t, folder, "edge.yaml", `  - topic: "scales"`, wider+`  - topic: "scales"`)
	edit(t, folder, "rest.sql", "", "CREATE STREAM rest (time TIMESTAMP, said STRING);")
	before, after, _ := strings.Cut(textOf(folder, "edge.yaml"), wider)
	_, rows := added(t, folder, `store/freezer/F02 {"temperature":-190,"amps":2.5}`, `store/door open`)
	wantRows(t, rows, map[string]string{"SELECT DISTINCT freezer, amps FROM freezer_more": "F02,2.5\n", "SELECT DISTINCT said FROM rest": "said\nopen\n"})
	if text := textOf(folder, "edge.yaml"); !strings.HasPrefix(text, before) || !strings.HasSuffix(text, wider+after) {
		t.Error(text)
	}
}

func TestAddChangesAColumnHoweverItIsWritten(t *testing.T) {
	for _, from := range []string{`'$.temperature'`, `$.temperature`, `  "$.temperature"`, `&t "$.temperature"`} {
		folder := edited(t)
		edit(t, folder, "edge.yaml", `"$.temperature"`, from, `topic: "store/freezer/{freezer}"`, `topic: store/freezer/{freezer} # Kühlung`)
		agreed(t, folder, `store/freezer/F01 {"temp":-31}`)
	}
}

// A password may stand in the file. Editors and exports leave files in a folder that signalbox up does not read.
func TestAddTakesTheFolderAsItIs(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("NOT TESTED: it needs links and modes")
	}
	folder, elsewhere := edited(t), filepath.Join(t.TempDir(), "mine.yaml")
	for _, err := range []error{
		os.Rename(filepath.Join(folder, "edge.yaml"), elsewhere), os.Symlink(elsewhere, filepath.Join(folder, "edge.yml")), os.Symlink("nobody", filepath.Join(folder, ".#pipeline.sql")),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	if out, failure := command(t, "discover", "--add", folder, recordingFile(t, []string{`store/freezer/F02 {"temperature":-190,"amps":2.5}`})); failure != "" {
		t.Fatal(out, failure)
	}
	if info, err := os.Stat(elsewhere); err != nil || info.Mode().Perm() != 0o600 || !strings.Contains(textOf("", elsewhere), "amps") {
		t.Error(info, err)
	}
}

// saver is a person who saves a file before each answer.
type saver func()

func (save saver) Read(p []byte) (int, error) {
	save()
	return copy(p, "yes\n"), nil
}

func TestAddKeepsWhatIsSavedWhileItAsks(t *testing.T) {
	for payload, change := range map[string][]string{
		`{"temperature":-190,"amps":2.5}`: {"", "# mine\n"},
		`{"temp":-190}`:                   {"mappings:\n", "mappings:\n  - topic: mine\n"},
	} {
		folder, saved := edited(t), ""
		cards := strings.NewReader(strings.Repeat("\n", strings.Count(payload, "amps"))) // a new field gets a card first
		_, err := answered(t, folder, io.MultiReader(cards, saver(func() {
			if saved == "" {
				edit(t, folder, "edge.yaml", change...)
				saved = textOf(folder, "edge.yaml")
			}
		})), "store/freezer/F02 "+payload)
		if files, _ := os.ReadDir(folder); err == nil || len(files) != 2 || textOf(folder, "edge.yaml") != saved {
			t.Error(payload, err, files)
		}
	}
}

// twoTopics is a folder in which two topics fill the stream freezer.
func twoTopics(t *testing.T) string {
	t.Helper()
	folder := edited(t)
	edit(t, folder, "edge.yaml", `  - topic: "scales"`, `  - {topic: "depot/{box}", format: json, stream: freezer, time: {from: received}, columns: [{name: freezer, from: "{box}"}, {name: celsius, from: "$.t", type: DOUBLE}]}
  - topic: "scales"`)
	return folder
}

func TestAMemberOfTwoTopicsFillsOneStream(t *testing.T) {
	const store, depot = `store/freezer/F02 {"temperature":-190,"amps":2.5}`, `depot/D1 {"t":-20.5,"amps":3.5}`
	_, rows := added(t, twoTopics(t), store, depot)
	wantRows(t, rows, map[string]string{"SELECT DISTINCT freezer, amps FROM freezer_more ORDER BY 1": "D1,3.5\nF02,2.5\n"})

	folder := twoTopics(t)
	added(t, folder, store)
	edit(t, folder, "edge.yaml", `name: amps, from: "$.amps", type: DOUBLE`, `name: draw, from: "$.amps", type: DOUBLE, divide: 10`, "freezer_more", "motor")
	for _, name := range []string{"freezer_more.sql", "freezer_more-rules.yaml", "freezer_more-page.yaml"} {
		edit(t, folder, name, textOf(folder, name), strings.NewReplacer("freezer_more", "motor", "amps", "draw").Replace(textOf(folder, name)))
	}
	_, rows = added(t, folder, store, `depot/D1 {"t":-20.5,"amps":3.5,"lux":7.5}`)
	wantRows(t, rows, map[string]string{
		"SELECT DISTINCT freezer, draw FROM motor ORDER BY 1": "D1,0.35\nF02,0.25\n", "SELECT DISTINCT * EXCEPT (time) FROM freezer_more": "freezer,lux\nD1,7.5\n",
	})

	folder = twoTopics(t)
	added(t, folder, store)
	_, rows = added(t, folder, store, `depot/D1 {"t":-20.5,"amps":"high"}`)
	wantRows(t, rows, map[string]string{"SELECT DISTINCT freezer, amps FROM freezer_more_2": "D1,high\n"})
}

func TestAddNamesAColumnThatOnlyAnotherTopicHas(t *testing.T) {
	folder := twoTopics(t)
	edit(t, folder, "edge.yaml", `{name: celsius, from: "$.t",`, `{name: amps, from: "$.amps", type: DOUBLE}, {name: celsius, from: "$.t",`)
	edit(t, folder, "pipeline.sql", "celsius DOUBLE", "celsius DOUBLE, amps DOUBLE")
	if shown, _ := added(t, folder, `store/freezer/F02 {"temperature":-190,"amps":2.5}`); !strings.Contains(shown,
		"stream `freezer`: the field `$.amps` is stored in column `amps` for topic") {
		t.Error(shown)
	}
}

// The second kind of devices on a topic has its own key.
func TestAddAMemberToTheKindThatHasIt(t *testing.T) {
	folder := edited(t)
	edit(t, folder, "edge.yaml", `from: "$.weight[0]", type: DOUBLE}`, `from: "$.weight[0]", type: DOUBLE}
  - {topic: scales, format: json, stream: till, time: {from: received}, columns: [{name: till, from: "$.serial"}, {name: euros, from: "$.sum", type: DOUBLE}]}`)
	edit(t, folder, "till.sql", "", "CREATE STREAM till (time TIMESTAMP, till STRING, euros DOUBLE) OPTIONS (key 'till');")
	_, rows := added(t, folder, `scales {"ts":"NOW","id":"s1","weight":[4.5]}`, `scales {"serial":"T1","sum":9.5,"paper":30.5}`, `scales {"serial":"T2","sum":8.5,"paper":70.5}`)
	wantRows(t, rows, map[string]string{"SELECT DISTINCT till, paper FROM till_more ORDER BY 1": "T1,30.5\nT2,70.5\n"})
}

// A value that another column has, too, does not look lost.
func TestAddAMemberWithTheValueOfAnother(t *testing.T) {
	shown, rows := added(t, edited(t), `scales {"ts":"NOW","id":"s1","weight":[4.5],"tare":4.5}`)
	wantRows(t, rows, map[string]string{"SELECT DISTINCT scale, tare FROM scale_more": "s1,4.5\n"})
	if !strings.Contains(shown, "new fields will be stored: `tare`.") {
		t.Error(shown)
	}
}

func TestAnOldColumnReadsWhatAnUpdateHasMadeOfItsMember(t *testing.T) {
	for want, messages := range map[string][]string{
		`"first($.temperature.value, $.temperature)"`: {`store/freezer/F01 {"temperature":{"value":-31}}`, `store/freezer/F02 {"temperature":-190}`},
		`"first($.amps, $.amps_now)"`:                 {`store/freezer/F01 {"temperature":-31,"amps_now":3.5}`},
		`"first($.temperature, $.temp)"`:              {`store/v2/freezer/F01 {"temp":-31}`},
	} {
		folder := edited(t)
		added(t, folder, `store/freezer/F02 {"temperature":-190,"amps":2.5}`)
		if agreed(t, folder, messages...); strings.Count(textOf(folder, "edge.yaml"), want) != 1 {
			t.Errorf("no %s:\n%s", want, textOf(folder, "edge.yaml"))
		}
	}
}

func TestAddNamesTheOldStreamOfADeviceThatHasMovedWithoutAMember(t *testing.T) {
	if shown, _ := added(t, edited(t), `store/v2/freezer/F01 {"temp":-3.5}`); !strings.Contains(shown,
		"has no value for column `celsius`. The readings go into a new stream") {
		t.Error(shown)
	}
}

// Lines name their streams themselves.
func TestAddLinesOfLineProtocol(t *testing.T) {
	folder := filepath.Join(t.TempDir(), "site")
	if out, failure := command(t, "discover", recordingFile(t, []string{"hall/lines air,room=a celsius=20.5"}), folder); failure != "" {
		t.Fatal(out, failure)
	}
	shown, rows := added(t, folder, "hall/lines air,room=a celsius=20.5,lux=3.5\npower,meter=m watts=7.5", "depot air,room=b celsius=9.5\npower,meter=n watts=8.5")
	wantRows(t, rows, map[string]string{"SELECT DISTINCT room FROM air ORDER BY 1": "a\nb\n", "SELECT DISTINCT meter, watts FROM power ORDER BY 1": "m,7.5\nn,8.5\n"})
	if !strings.Contains(shown, "stream `air` lacks the column lux DOUBLE") {
		t.Error(shown)
	}
	_, rows = added(t, folder, "hall/lines water,tap=t litres=1.5")
	wantRows(t, rows, map[string]string{"SELECT DISTINCT tap, litres FROM water": "t,1.5\n"})
}

func TestAddSaysWhatItCannotMend(t *testing.T) {
	for message, want := range map[string]string{
		`scales {"ts":"NOW","id":"s1","weight":["4.5 kg"]}`: "`scale`, topic `scales`: column kg: " +
			"\"4.5 kg\" is not a double",
		`scales {"timestamp":"NOW","id":"s1","weight":[4.5]}`: "$.ts is missing",
		`store/freezer/F09 no probe`: "`store/freezer/F09`: the payload does not have " +
			"the format",
		`scales {"ts":"NOW","id":"s1","weight":["n/a"]}`: "already maps every topic",
	} {
		shown, failure := command(t, "discover", "--add", edited(t), recordingFile(t, []string{message}))
		if failure != "" || !strings.Contains(shown, want) || strings.Contains(shown,
			"No column reads") || strings.Contains(shown, "already maps every topic") != strings.Contains(want,
			"already maps every topic") {
			t.Errorf("%s: %q\n%s", message, failure, shown)
		}
	}
}

// Devices without the old key are another kind, also on a topic that all share.
func TestAddFindsTheKeyOfANewKind(t *testing.T) {
	folder := edited(t)
	_, rows := added(t, folder, `scales {"ts":"NOW","id":"s1","weight":[4.5]}`, `scales {"device":"T1","euros":9.5}`, `scales {"device":"T2","euros":70.5}`)
	wantRows(t, rows, map[string]string{"SELECT DISTINCT device, euros FROM scale_other ORDER BY 1": "T1,9.5\nT2,70.5\n"})
	if !strings.Contains(textOf(folder, "scale_other.sql"), "key 'device'") || !strings.Contains(textOf(folder, "scale_other-rules.yaml"), "- alert: ScaleOtherSilent") {
		t.Error(textOf(folder, "scale_other.sql"), textOf(folder, "scale_other-rules.yaml"))
	}
}

func TestAddNamesARenamedKeyBesideANewNumber(t *testing.T) {
	shown, _ := command(t, "discover", "--add", edited(t), recordingFile(t, []string{`scales {"ts":"NOW","serial":"s1","weight":[4.5],"tare":1.5}`}))
	if !strings.Contains(shown, `from: "first($.id, $.serial)"`) || !strings.Contains(shown, "Nothing was changed") {
		t.Error(shown)
	}
}

// A typo is refused alone, and the agent reads the file that the answers give.
func TestCorrectionsOnATerminal(t *testing.T) {
	var heard discover.Listener
	if err := readFile(recordingFile(t, []string{`shop/f1 {"t1":-185,"t2":-400}`}), &heard, io.Discard); err != nil {
		t.Fatal(err)
	}
	found, err := discover.Infer(heard.Messages(), discover.Options{Engine: core.EngineOptions(), Broker: discover.Broker{URL: "tcp://127.0.0.1:1883"}})
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	folder, typed := t.TempDir(), "shop.t1.divide=10\nshop.t3.no_value=-400\n--set 'shop.t2.no_value=-400'\n\n"
	if err := new(discoverFlags).write(&dialog{in: bufio.NewReader(strings.NewReader(typed)), out: &out, err: &out}, found, folder); err != nil {
		t.Fatal(err)
	}
	cfg, err := loadEdgeConfig(folder)
	if err != nil {
		t.Fatal(err)
	}
	c := cfg.Mappings[0].Columns
	if c[1].Divide != 10 || len(c[2].NoValue) != 1 || c[2].NoValue[0] != "-400" || !strings.Contains(out.String(),
		"-18.5") || !strings.Contains(out.String(), "no column `t3`") {
		t.Errorf("%+v\n%s", c, &out)
	}
}

func TestAPartOfARecordingAndSettingsForWhatIsAdded(t *testing.T) {
	folder := t.TempDir()
	if _, failure := command(t, "discover", recordingFile(t, []string{`shop/f1 {"temp":4.5,"hum":40}`, "garage/door open"}), folder, "--topic", "shop/#"); failure != "" || strings.Contains(textOf(folder, "edge.yaml"), "garage") {
		t.Fatal(failure, textOf(folder, "edge.yaml"))
	}
	later := recordingFile(t, []string{`shop/f1 {"temp":4.5,"hum":40,"bar":235}`})
	if _, failure := command(t, "discover", "--add", folder, later, "--set",
		"shop.temp.divide=10"); !strings.Contains(failure, "and `shop` is not one.") {
		t.Errorf("an old column: %q", failure)
	}
	if out, failure := command(t, "discover", "--add", folder, later, "--set", "shop_more.bar.divide=100"); failure != "" || !strings.Contains(textOf(folder, "edge.yaml"), "divide: 100") {
		t.Error(failure, out)
	}
}
