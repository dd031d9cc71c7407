package discover

import (
	"fmt"
	"strings"
	"testing"

	"signalbox/engine/alert"
)

func TestAlertsSayWhatPeopleCallADevice(t *testing.T) {
	for member, want := range map[string]string{
		`"deviceInfo":{"deviceName":"ice X"}`: "a84041f2 (ice 2)",
		`"room":"cellar","name":"ice X"`:      "a84041f2 (ice 2)",
		`"name":"LHT65","room":"cellar"`:      "a84041f2 (cellar)",
		`"name":"{{ ice X"`:                   "a84041f2 ({{ ice 2)",
		`"name":"a84041fX"`:                   "a84041f2",
		`"name":"LHT65"`:                      "a84041f2",
	} {
		f, _ := lived(t, "", twoOfWhichOneDies(fmt.Sprintf(`cold/a84041fX/up {"temp":4.#,"leak":true,%s}`, member), 1))
		rules := 0
		for _, a := range f.Engine.ActiveAlerts() {
			if said := alert.About(a.Rule, a.Labels, a.Annotations); said == want+" reports leak" || strings.HasPrefix(said, want+": no reading") {
				rules++
			}
		}
		if rules != 2 { // its leak and its silence
			t.Errorf("%s: %+v", member, f.Engine.ActiveAlerts())
		}
	}
}

func TestAnAlertSaysWhichPartAndWhatItReports(t *testing.T) {
	const doors = `bus/104 {"doors":[{"door":1,"in":%s,"out":1,"status":"ok"},{"door":2,"in":2,"out":%[1]s,"status":%q}]}`
	list := afterwards(t, rounds(fmt.Sprintf(doors, "#", "ok")), fmt.Sprintf(doors, "3", "blocked")).Engine.ActiveAlerts()
	if len(list) != 1 || !strings.Contains(list[0].Annotations[0].Value, "104 door 2: its status has changed: "+
		"status = blocked (") {
		t.Errorf("%+v", list)
	}
}

func TestAnAlertWithoutAKeyNamesItsTopic(t *testing.T) {
	f := found(t, rounds("heatpump/main/outlet_temp 35.#", "heatpump/main/inlet_temp 30.#"), Options{})
	if rules := f.RulesYAML(); len(f.Streams[0].Keys()) > 0 || !strings.Contains(rules, `"heatpump/main: no reading`) {
		t.Error(rules)
	}
}
