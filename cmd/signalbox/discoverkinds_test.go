package main

import (
	"slices"
	"strings"
	"testing"

	"signalbox/cmd/signalbox/discover"
)

func TestKindsThatComeTogetherStayApart(t *testing.T) {
	folder := edited(t)
	_, rows := added(t, folder, `store/dairy/K1 {"temp":4.5,"door":"closed"}`, `store/dairy/K2 {"temp":4.1,"door":"closed"}`,
		`store/grill/H1 {"temp":68.5,"door":"closed"}`, `store/air/sales {"co2":600,"humidity":40.5}`)
	wantRows(t, rows, map[string]string{"SELECT max(temp) FROM dairy": "4.5\n", "SELECT min(temp) FROM grill": "68.5\n", "SELECT DISTINCT device FROM air": "sales\n"})
	if page := textOf(folder, "grill-page.yaml"); !strings.Contains(page, "columns_of: [grill, grill_now, grill_minutes]") {
		t.Errorf("the grill needs its own limits:\n%s", page)
	}
}

func TestANewTopicOfADeviceHasItsName(t *testing.T) {
	folder := edited(t)
	shown, _ := added(t, folder, `store/freezer/F01/power {"watts":200.5}`, `store/freezer/F02/power {"watts":190.5}`)
	cfg, err := loadEdgeConfig(folder)
	if err != nil || !strings.Contains(shown, "\nice cream ") || len(discover.TwoNames(cfg.Mappings)) > 0 {
		t.Fatal(err, shown)
	}
	cfg.Mappings[0].Columns[0].Names["F02"] = "fish"
	want := []string{"`fish` in stream `freezer`, but `F02` in stream `store_freezer`"}
	if got := discover.TwoNames(cfg.Mappings); !slices.Equal(got, want) {
		t.Errorf("one list was changed: %q", got)
	}
}

func TestANewKindOnAnOldTopicIsWatched(t *testing.T) {
	for mapping, message := range map[string]string{
		`columns: [{name: device, from: "{device}"}, {name: celsius, from: $.t, type: DOUBLE}, {name: rssi, from: $.rssi, type: DOUBLE}]`: `{"power":116.5,"rssi":-70}`,
		`rows: "$[?@.Id]", columns: [{name: device, from: "{device}"}, {name: celsius, from: "@.t", type: DOUBLE}]`:                       `{"ENERGY":{"Power":116.5}}`,
	} {
		folder := edited(t)
		edit(t, folder, "edge.yaml", `  - topic: "scales"`, `  - {topic: "radio/{device}", format: json, stream: radio, time: {from: received}, `+mapping+"}\n"+`  - topic: "scales"`)
		edit(t, folder, "radio.sql", "", "CREATE STREAM radio (time TIMESTAMP, device STRING, celsius DOUBLE, rssi DOUBLE) OPTIONS (key 'device');")
		shown, rows := added(t, folder, "radio/plug "+message)
		if !strings.Contains(rows("SELECT * FROM radio_other"), "plug,116.5") || !strings.Contains(textOf(folder, "radio_other-rules.yaml"), "  - alert: RadioOtherSilent") {
			t.Error(message, shown)
		}
	}
}

func TestATypoIsNoAnswer(t *testing.T) {
	shown, err := answered(t, edited(t), strings.NewReader("\nues\nyes\n"), `store/freezer/F02 {"temperature":-190,"amps":2.5}`)
	if err != nil || !strings.Contains(shown, "Write yes or no") || !strings.Contains(shown, "Written.") {
		t.Error(err, shown)
	}
}

func TestPlacesAreNoKinds(t *testing.T) {
	shown, _ := added(t, edited(t), `store/sales/climate {"temp":21.5,"hum":40}`, `store/office/climate {"temp":22.5,"hum":41}`)
	if strings.Count(shown, "- topic:") != 1 {
		t.Error(shown)
	}
}
