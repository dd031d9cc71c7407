package main

import (
	"path/filepath"
	"strings"
	"testing"
)

// coldRooms writes a folder for two devices with the same message.
func coldRooms(t *testing.T, message string) string {
	t.Helper()
	folder := filepath.Join(t.TempDir(), "cold")
	if shown, failure := command(t, "discover", recordingFile(t, []string{"cold/r1" + message, "cold/r2" + message}), folder); failure != "" {
		t.Fatal(shown, failure)
	}
	return folder
}

func TestADeviceKeepsItsStreamInEachFormat(t *testing.T) {
	formats := []string{` {"temp":4.5,"hum":51.5}`, ` temp=4.5,hum=51.5`, ` <r><temp>4.5</temp><hum>51.5</hum></r>`, " \xa2\x64temp\x634.5\x63hum\x6451.5"}
	for _, old := range formats {
		for _, now := range formats {
			if now != old {
				shown, rows := added(t, coldRooms(t, old), "cold/r1"+old, "cold/r2"+strings.Replace(now, "4.5", "5.5", 1))
				if got := rows("SELECT device, temp, hum FROM cold_now"); !strings.Contains(got, "r1,4.5,51.5") || !strings.Contains(got, "r2,5.5,51.5") || strings.Contains(shown, "New files") {
					t.Errorf("%q, then %q: %s%s", old, now, got, shown)
				}
			}
		}
	}
}

func TestAPlainValueBecomesJSON(t *testing.T) {
	_, rows := added(t, coldRooms(t, "/temp 4.5"), "cold/r1/temp 4.5", `cold/r2/temp {"value":5.5,"battery":90}`)
	wantRows(t, rows, map[string]string{"SELECT device, temp FROM cold_now": "r2,5.5", "SELECT device, battery FROM cold_more_now": "r2,90"})
}

func TestAnotherFormatEntersAnOldStreamOnlyIfItIsSure(t *testing.T) {
	for _, now := range []string{`{"value":40.1,"unit":"F"}`, `{"temp_f":40.1}`, `{"temp":451}`, `{"kw":3.5,"volt":230.5}`} {
		shown, rows := added(t, coldRooms(t, "/temp 4.5"), "cold/r1/temp 4.5", "cold/r2/temp "+now)
		if strings.Contains(rows("SELECT * FROM cold_now"), "r2") || !strings.Contains(rows("SELECT * FROM cold_other_now"), "r2") {
			t.Error(now, shown)
		}
	}
	if shown, rows := added(t, coldRooms(t, "/temp 4.5"), `cold/r2/temp {"value":40.1}`); strings.Contains(rows("SELECT * FROM cold_now"), "r2") {
		t.Error("with nothing to compare:", shown)
	}
}

func TestAFallbackKeepsWhatPeopleWrote(t *testing.T) {
	folder := edited(t)
	edit(t, folder, "edge.yaml", "stream: freezer\n", "stream: freezer\n    retained: skip\n")
	agreed(t, folder, "store/freezer/F01 temperature=-185", "store/freezer/F02 <r><temp>-185</temp></r>")
	if text := textOf(folder, "edge.yaml"); strings.Count(text, "ice cream") != 3 || strings.Count(text, "divide: 10") != 3 || strings.Count(text, "retained: skip") != 3 {
		t.Error(text)
	}
	edit(t, folder, "edge.yaml", "retained: skip", "retained: drop")
	if _, failure := command(t, "discover", "--add", folder, recordingFile(t, []string{"store/freezer/F01 5"})); !strings.Contains(failure, `retained is "drop"`) {
		t.Error(failure)
	}
}

func TestWhatIsNoReadingGetsNoFallback(t *testing.T) {
	for _, c := range [][2]string{{` {"temp":4.5}`, " offline"}, {` {"temp":4.5}`, " booting v1.2"}, {"/temp 4.5", "/temp ERROR: 5"},
		{"/temp 4.5", `/temp {"error":"timeout"}`}, {"/temp 4.5", `/temp {"event":"boot","uptime":3}`}, {` {"temp":4.5}`, " cold temp=39.2"}, {" 4.5;51.5;981.5", " 981.5"}} {
		if shown, _ := command(t, "discover", "--add", coldRooms(t, c[0]), recordingFile(t, []string{"cold/r2" + c[1]})); !strings.Contains(shown, "Nothing was changed") {
			t.Error(c, shown)
		}
	}
}

func TestAddFindsNoFaultInAWillOrInOneForYes(t *testing.T) {
	folder := coldRooms(t, ` {"temp":4.5,"leak":false}`)
	if shown, _ := command(t, "discover", "--add", folder, recordingFile(t, []string{"cold/r1 offline",
		`cold/r2 {"temp":4.5,"leak":1}`})); !strings.Contains(shown, "already maps every topic") {
		t.Error(shown)
	}
}

func TestAWordBecomesJSON(t *testing.T) {
	_, rows := added(t, coldRooms(t, "/alarm none"), "cold/r1/alarm door", `cold/r2/alarm {"value":"none"}`)
	if got := rows("SELECT device, alarm FROM cold_now"); !strings.Contains(got, "r1,door") || !strings.Contains(got, "r2,none") {
		t.Error(got)
	}
}

func TestAddSaysWhereTheSilenceOfAnOldStreamStands(t *testing.T) {
	_, failure := command(t, "discover", "--add", coldRooms(t, "/temp 4.5"), recordingFile(t, []string{"tank/t1/level 5.5"}), "--set", "cold.time.silence=3h")
	if !strings.Contains(failure, "absent_for") {
		t.Error(failure)
	}
}

func TestAddSendsAValueThatDoesNotFitToItsColumn(t *testing.T) {
	for _, c := range [][3]string{{"/temp 4.5", "/temp -17,5", "Correct their path or type in edge.yaml, or fix the " +
		"device"}, {` {"temp":4.5}`, ` {"temp":"4,5"}`, "Correct their path or type in edge.yaml, or fix the device"},
		{"/temp 4.5", `/temp {"error":"timeout"}`, "Generate a separate project"}} {
		shown, _ := command(t, "discover", "--add", coldRooms(t, c[0]), recordingFile(t, []string{"cold/r2" + c[1]}))
		if !strings.Contains(shown, c[2]) || strings.Count(shown, "is not a double") != 1 {
			t.Error(c, shown)
		}
	}
}
