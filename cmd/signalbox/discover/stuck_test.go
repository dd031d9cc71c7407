package discover

import (
	"encoding/json"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"signalbox/edge/decode"
)

// The readings come once a minute, with a new start before each.
func TestAValueThatStandsStill(t *testing.T) {
	lively, still := strings.Repeat("4.1 4.2 4.6 ", 8), strings.Repeat("4.2 ", 65)
	for name, c := range map[string]struct {
		column, readings string
		named            bool
	}{
		"a dead probe":          {"temp", lively + still, true},
		"it is mended":          {"temp", lively + still + "4.4", false},
		"and fails again":       {"temp", lively + still + lively + still, true},
		"half an hour":          {"temp", lively + still[:4*35], false},
		"it never moved":        {"temp", still, false},
		"it had long rests":     {"temp", lively + still[:4*10] + lively + still, false},
		"a setting":             {"set_temp", lively + still, false},
		"a machine in stand-by": {"power", lively + still, false},
		"a tank":                {"level", lively + still, true},
		"its second weekend":    {"level", lively + still + lively + still, false},
		"an empty one":          {"level", lively + strings.Repeat("0 ", 65), false},
	} {
		folder := t.TempDir()
		w := NewWatch(filesIn(t, folder), nil)
		for text := range strings.FieldsSeq(c.readings) {
			var old Memory
			if kept, err := json.Marshal(w.Memory); err != nil || json.Unmarshal(kept, &old) != nil {
				t.Fatal(err)
			}
			w = NewWatch(filesIn(t, folder), nil)
			w.Recall(&old, editOfAll(false))
			w.Now += 60
			x, _ := decode.Number(text)
			w.Number("shop", c.column, "a", x)
		}
		if got := w.Changes(); len(got) > 0 != c.named {
			t.Errorf("%s: %q", name, got)
		}
	}
}

// Rooms follow the day, and their probes have more or less noise.
func TestQuietProbesAreNotStuck(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	for range 100 {
		w, step := NewWatch(nil, nil), []float64{0.0625, 0.125, 0.5}[random.IntN(3)]
		mean, swing, noise, phase := 20+random.Float64(), 2*random.Float64(), 0.01+0.1*random.Float64(), 7*random.Float64()
		for minute := range 3 * 24 * 60 {
			w.Now += 60
			x := mean + swing*math.Sin(phase+float64(minute)/(24*60)*2*math.Pi) + noise*random.NormFloat64()
			if w.Number("room", "temp", "a", step*math.Round(x/step)); len(w.Found.Changes) > 0 {
				t.Errorf("steps of %v, minute %d: %q", step, minute, w.Changes())
				break
			}
		}
	}
}

func TestASlowProbeNeedsThirtyReadings(t *testing.T) {
	w := NewWatch(nil, nil)
	for i := range 24 {
		w.Number("shop", "temp", "a", []float64{4.1, 4.2, 4.6}[i%3])
	}
	for again := 1; again <= 30; again++ {
		w.Now += 3600
		if w.Number("shop", "temp", "a", 4.6); len(w.Changes()) != again/30 {
			t.Fatal(again, w.Changes())
		}
	}
}

func TestAProbeThatFallsToNothingIsNamed(t *testing.T) {
	for readings, want := range map[string]bool{
		"temp 63.1 63.2 63 0 0 0": true, "temp -18 -19 -18 0 0 0": true, "distance_mm 2300 2310 2290 -1 -1 -1": true,
		"temp 63.1 63.2 63 0 0 63": false, "temp 0.4 0.3 0.3 0 0 0": false, "evap_temp -27 -27 -26 0 0 0": false,
		"attempts 12 12 12 0 0 0": false, "humidifier 38 38 38 0 0 0": false, "flow_temp_demand 45 45 45 0 0 0": false, "level 12 12 12 -1 -1 -1": false,
		"temp 4.1 4.3 4.2 -88 -88 -88": true, "temp 4.1 4.3 4.2 850 850 850": true, "humidity 51 52 51 127 127 127": true, "distance_mm 230 231 229 -2 -2 -2": true,
		"power 90 91 92 65533 65533 65533": true, "temp -18.1 -18.3 -18.2 8 8 8": false, "oven_temp 22 23 22 180 180 180": false, "power 9 9 8 2000 2000 2000": false,
		"coolant_temp 14 14 15 90 90 90": false, "pressure 1.5 1.4 1.5 -80 -80 -80": false,
		"power 900 910 905 -1 -1 -1": false, "level 40 41 40 0 0 0": false, "target_temp 60 60 60 0 0 0": false,
	} {
		w, words := NewWatch(nil, nil), strings.Fields(readings)
		for _, text := range words[1:] {
			x, _ := decode.Number(text)
			w.Number("site", words[0], "a", x)
		}
		got := strings.Join(w.Changes(), "; ")
		if strings.Contains(got, "from "+words[3]+" to "+words[6]+", and stays there") != want || !want && got != "" {
			t.Errorf("%s: %q", readings, got)
		}
	}
}

func TestANumberForNoValueIsNamedAfterOneReading(t *testing.T) {
	w := NewWatch(nil, nil)
	w.Number("grill", "temp", "g1", 64.3)
	w.Number("grill", "temp", "g1", 999)
	if !strings.Contains(strings.Join(w.Changes(), ""), "jumped from 64.3 to 999. If 999 is an error code") {
		t.Error(w.Changes())
	}
}
