package discover

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/edge/decode"
	"signalbox/edge/recording"
)

// However a text within JSON is built, each of its numbers is in a column of the right device, or the text is named as it is.
func TestRandomTextsAreTakenApart(t *testing.T) {
	const runs = 60
	whole := 0
	for seed := range uint64(runs) {
		random := rand.New(rand.NewPCG(seed, 25))
		pick := func(list ...string) string { return list[random.IntN(len(list))] }
		between, sign, n := pick(" ", ", ", "; ", " / ", "|", "\n"), pick("=", ": ", " ", " is "), 2+random.IntN(3)
		var forms []string
		for _, label := range []string{"oil", "Water in", "L1", "wind"}[:n] {
			forms = append(forms, pick(label+sign, label+sign, "")+"%v"+pick("", " °C", "%%", "V", " (ok)"))
		}
		form := pick("%s", "(%s)", "<%s>", "OK %s", "*%s's")
		form = strings.Replace(form, "%s", strings.Join(forms, between), 1)
		var messages []recording.Message
		last := map[string][]any{}
		for i := range 12 {
			pump, numbers := fmt.Sprint("p", i%2), []any{}
			for place := range n {
				numbers = append(numbers, float64(200*place-150+random.IntN(40))+0.25)
			}
			payload, _ := json.Marshal(map[string]any{"line": fmt.Sprintf(form, numbers...), "rssi": -60 - i%3})
			messages, last[pump] = append(messages, recording.Message{Topic: "pumps/" + pump, Payload: payload, At: start.Add(time.Duration(i) * 30 * time.Second)}), numbers
		}
		f, err := Find(messages, Options{Now: start})
		if err != nil {
			t.Fatal(seed, err)
		}
		if strings.Contains(strings.Join(notes(f), " "), "numbers inside") {
			continue
		}
		whole++
		for _, row := range newest(t, f) {
			cells := strings.Split(row, " | ")
			for _, want := range last[cells[0]] {
				if !slices.Contains(cells, fmt.Sprint(want)) {
					t.Errorf("seed %d, %q: %v is not in %s", seed, form, want, row)
				}
			}
			delete(last, cells[0])
		}
		if len(last) > 0 {
			t.Errorf("seed %d, %q: no rows for %v", seed, form, last)
		}
	}
	if whole < runs*9/10 {
		t.Errorf("only %d of %d were taken apart", whole, runs)
	}
}

// The pieces of a text get the names that it gives them, and may be the device and the time.
func TestPiecesOfTexts(t *testing.T) {
	for want, messages := range map[string][]recording.Message{
		"name: load,;name: load_percent,;name: load_text,": rounds(`ups/u1 {"load":"19# Watt(2# %)","hz":50}`),
		"name: oil,;name: air,;(key 'msg')":                rounds(`gw/rx/up {"msg":"well oil=1#.5 air=4.#","snr":7}`, `gw/rx/up {"msg":"pond oil=8#.5 air=9.#","snr":3}`),
		"pose_1;pose_2;pose_3":                             rounds("swarm/r1/pose (0.#5, 0.5#, -1.6#)"),
		`time: {from: "part($.said, '* °C @{}')"}`:         rounds(`heat/h1 {"said":"2#.5 °C @NOW","hz":50}`),
		"name: net_unit,;name: net,":                       rounds(`scale/s1 {"net":"1.#5 KGM","hz":50}`, `scale/s1 {"net":"2.#5 kg","hz":50}`),
	} {
		f, err := Find(messages, Options{Now: start})
		if err != nil {
			t.Fatal(err)
		}
		for piece := range strings.SplitSeq(want, ";") {
			if files := f.EdgeYAML() + f.PipelineSQL(); !strings.Contains(files, piece) {
				t.Errorf("no %s in\n%s", piece, files)
			}
		}
	}
}

// A text that lacks a value gives none of the others its place.
func TestPiecesKeepTheirPlaces(t *testing.T) {
	f, err := Find(rounds(`rig/r1 {"said":"(1#.5 / 4#.5 / 7#.5)","hz":50}`), Options{Now: start})
	if err != nil || !strings.Contains(strings.Join(newest(t, f), ""), "45.5 |") {
		t.Fatal(err, f.EdgeYAML())
	}
	d, err := decode.New([]decode.Mapping{f.Drafts[0].Mapping()})
	if err != nil {
		t.Fatal(err)
	}
	d.Decode(decode.Message{Topic: "rig/r1", Payload: []byte(`{"said":"(46.5 / 76.5)","hz":50}`), Received: start.UnixNano()})
	if faults := d.Faults(0); len(faults) != 3 {
		t.Errorf("want each of the three numbers left out and counted, have %+v", faults)
	}
}

// The pattern that a finding suggests extracts a number from the strings that it shows.
func TestSuggestedPatternFits(t *testing.T) {
	suggested := regexp.MustCompile(`--set ".*?"`)
	for _, format := range []string{"c%ds004t77", "wind%dg005t77"} {
		var messages []recording.Message
		for i := range 4 {
			messages = append(messages, recording.Message{Topic: "hill/mast", At: time.Unix(1767247205+60*int64(i), 0),
				Payload: fmt.Appendf(nil, format, 870+i)})
		}
		f := found(t, messages, Options{})
		flag := suggested.FindString(strings.Join(notes(f), "\n"))
		next, err := corrected(f, strings.Replace(flag, "NAME", "number", 1))
		if err != nil || rowsWhere(t, next, next.Streams[0].Name+"_now WHERE number = 873") != 1 {
			t.Errorf("%s: %v %q", format, err, notes(f))
		}
	}
}
