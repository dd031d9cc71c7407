package main

import (
	"strings"
	"testing"
)

const frozen = ` {"temperature":-185}`

func TestAddAsksAboutAGatewayWithANumber(t *testing.T) {
	for topic, want := range map[string]string{
		"store/gw2/freezer/F01":       "store/gw2/freezer/{freezer}",
		"store/gw2/freezer/fish":      "store/gw2/freezer/{freezer}",
		"store/freezer/gw2/F01":       "store/freezer/gw2/{freezer}",
		"store/hall2/gw2/freezer/F01": "store/hall2/gw2/freezer/{freezer}",
	} {
		folder := edited(t)
		agreed(t, folder, "store/freezer/F03"+frozen, topic+frozen)
		if text := textOf(folder, "edge.yaml"); !strings.Contains(text, want) || strings.Count(text, "ice cream") != 2 {
			t.Errorf("%s:\n%s", topic, text)
		}
	}
	shown, err := answered(t, edited(t), strings.NewReader(strings.Repeat("no\n", 9)), "store/gw2/freezer/F01"+frozen, "store/gw3/freezer/F02"+frozen)
	if err != nil || strings.Count(shown, "Add it to the stream") != 2 {
		t.Errorf("one question for each gateway: %v\n%s", err, shown)
	}
	shown, _ = added(t, edited(t), "store/freezer/F01"+frozen, "store/freezer/F01/probe1"+frozen)
	if strings.Contains(shown, "gets a new stream") {
		t.Errorf("a freezer is no gateway:\n%s", shown)
	}
}

func TestAddNamesADeviceThatSendsOnTwoTopics(t *testing.T) {
	const both = "active under both (`store/freezer/F02` and `store/annex/freezer/F02`)"
	heard := []string{"store/freezer/F02" + frozen, "store/annex/freezer/F02" + frozen, "store/annex/freezer/F07" + frozen}
	if shown, _ := added(t, edited(t), heard...); !strings.Contains(shown, both) || !strings.Contains(shown, "New files") {
		t.Error(shown)
	}
	yes := func(folder string, messages ...string) string {
		shown, err := answered(t, folder, strings.NewReader(strings.Repeat("yes\n", 9)), messages...)
		if err != nil {
			t.Fatal(err, shown)
		}
		return shown
	}
	folder := edited(t)
	if shown := yes(folder, heard...); !strings.Contains(shown, both) || !strings.Contains(shown,
		"Add it to the stream") || strings.Contains(shown, "New files") {
		t.Error(shown)
	}
	if shown := yes(folder, "store/annex/freezer/F07"+frozen, "store/v2/freezer/F07"+frozen); !strings.Contains(shown,
		"under both (`store/annex/freezer/F07` and") {
		t.Errorf("beside a copy of the mapping:\n%s", shown)
	}
	if shown := yes(edited(t), "store/gw2/freezer/F01"+frozen, "store/gw3/freezer/F01"+frozen); !strings.Contains(shown,
		"under both (`store/gw2/freezer/F01` and `store/gw3/freezer/F01`") {
		t.Errorf("behind two new gateways:\n%s", shown)
	}
	if shown := yes(edited(t), "store/freezer/F01"+frozen, "store/oven/F01"+frozen); strings.Contains(shown,
		"Add it to the stream") {
		t.Errorf("another kind:\n%s", shown)
	}
}

func TestAddAsksAboutAPlainValueWithANewName(t *testing.T) {
	rooms := func() string { return coldRooms(t, "/temperature 4.5") }
	for _, now := range []string{"cold/r2/temp 5.5", "cold/r2/kalt 5.5", "cold/back/temp 5.5"} {
		folder := rooms()
		agreed(t, folder, "cold/r1/temperature 4.5", now)
		if text := textOf(folder, "edge.yaml"); strings.Count(text, "name: temperature") != 2 || strings.Count(text, `"cold/{device}/`) != 2 {
			t.Errorf("%s:\n%s", now, text)
		}
	}
	shown, _ := added(t, rooms(), "cold/r2/temp 5.5")
	if !strings.Contains(shown, "The new topic `cold/{device}/temp`") ||
		!strings.Contains(shown, "merge it into the existing column `temperature`: 1) undo the changes to edge.yaml") {
		t.Error(shown)
	}
	for why, now := range map[string][]string{
		"the old one still comes": {"cold/r1/temp_set 5.5"},
		"another measurement":     {"cold/r2/humidity 5.5"},
		"another size":            {"cold/r2/kalt 550.5"},
		"two new ones":            {"cold/r2/kalt 5.5", "cold/r2/warm 7.5"},
	} {
		if shown, _ := added(t, rooms(), append(now, "cold/r1/temperature 4.5")...); strings.Contains(shown,
			"may be a new name for") {
			t.Errorf("%s:\n%s", why, shown)
		}
	}
}
