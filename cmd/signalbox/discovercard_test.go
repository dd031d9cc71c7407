package main

import (
	"bufio"
	"io"
	"strings"
	"testing"

	"signalbox/cmd/signalbox/discover"
)

func TestDiscoverCardAnswers(t *testing.T) {
	var heard discover.Listener
	file := recordingFile(t, []string{`shop/f1 {"temp":4.5,"unit_name":"a"}`, `shop/f2 {"temp":5.5,"unit_name":"b"}`, "pump/p1/bar 2.5"})
	if err := readFile(file, &heard, io.Discard); err != nil {
		t.Fatal(err)
	}
	for typed, want := range map[string]struct {
		prompts int
		flag    string
	}{
		"\n\n":                        {2, ""},
		"all\n":                       {1, ""},
		"":                            {1, ""}, // Ctrl-D
		"help\nno\n99\n--kye x\n\n\n": {6, ""},
		"1\n\n\n":                     {3, "--set shop.time.silence="},
		"1\nundo\n\n\n":               {4, ""},
		"--key shop=unit_name\n\n\n":  {3, "--key shop=unit_name"},
		"--key shop=typo\n\n\n":       {3, ""},
		"\nshop.temp.divide=10\n\n\n": {4, "--set shop.temp.divide=10"}, // an accepted card changes, and returns
	} {
		var b discoverFlags
		plan, err := b.find(heard.Messages(), discover.Options{})
		if err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		dir := t.TempDir()
		if err := b.write(&dialog{in: bufio.NewReader(strings.NewReader(typed)), out: &out, err: &out}, plan, dir); err != nil {
			t.Fatal(err)
		}
		_, saved, has := strings.Cut(textOf(dir, "edge.yaml"), "# Made with: ")
		parts := strings.Split(out.String(), "\nAccept ")
		if len(parts)-1 != want.prompts || has != (want.flag != "") || !strings.HasPrefix(saved, want.flag) {
			t.Errorf("%q: want %+v, saved %.40q\n%s", typed, want, saved, &out)
		}
		if !strings.Contains(parts[0], "5.5") {
			t.Errorf("%q: no rows before the first question:\n%s", typed, parts[0])
		}
	}
}

func TestDiscoverExplainShowsAllFindings(t *testing.T) {
	file := recordingFile(t, []string{`shop/f1 {"temp":214,"hum":40,"hum":50,"weight":"1,234 kg","time":"2020-01-01T00:00:00Z","alarm":true}`})
	brief, _ := command(t, "discover", file, t.TempDir())
	full, _ := command(t, "discover", file, t.TempDir(), "--explain")
	if strings.Count(brief, "! [") != 3 || !strings.Contains(brief, "run with --explain") || strings.Count(full,
		"! [") <= 3 || strings.Contains(brief, "Accept") {
		t.Error(brief, full)
	}
}
