package discover

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"signalbox/edge/decode"
	"signalbox/edge/recording"
)

// A name is a message of that room, -name an empty one. With ! it has another value, with ? no number.
// "wait" lets a minute pass, and "start" begins the next watch.
func TestANewNameFollowsAnEmptyMessage(t *testing.T) {
	folder := t.TempDir()
	if err := os.WriteFile(filepath.Join(folder, "pipeline.sql"), []byte("CREATE STREAM air (time TIMESTAMP, room STRING, celsius DOUBLE) OPTIONS (key 'room');"), 0o600); err != nil {
		t.Fatal(err)
	}
	mappings := []decode.Mapping{{Topic: "z/#", Format: "json", Stream: "air", Time: decode.Time{From: "received"},
		Columns: []decode.Column{{Name: "room", From: "{#}"}, {Name: "lit", From: "$.on", Type: "BOOLEAN"}, {Name: "celsius", From: "$.t", Type: "DOUBLE"}}}}
	for story, want := range map[string]string{
		"a b -a c":           "a>c",
		"a b -a b c d":       "a>c",
		"a b -a up/c":        "a>up/c",
		"a b -a c -c a":      "a>c c>a",
		"a b start a -a c":   "a>c",
		"a b -a c!":          "", // one that had not sent yet
		"a? b? -a c?":        "",
		"a -a wait a -a c":   "",
		"a b -a b":           "", // a last will
		"a b start a -a b":   "",
		"a b -a wait c":      "",
		"a b -a a c":         "", // it is back
		"a b -a -b c":        "",
		"b -a c":             "",
		"a b c -a wait -b d": "b>d",
	} {
		w, now := NewWatch(filesIn(t, folder), mappings), start
		for word := range strings.FieldsSeq(story) {
			room, empty := strings.CutPrefix(strings.TrimRight(word, "!?"), "-")
			switch m := (recording.Message{Topic: "z/" + room, At: now}); {
			case word == "wait":
				now = now.Add(time.Minute)
			case word == "start":
				old := w
				w = NewWatch(filesIn(t, folder), mappings)
				w.Recall(&old.Memory, editOfAll(false))
			default:
				if !empty {
					m.Payload = []byte(cmp.Or(map[byte]string{'!': `{"t":21.6}`, '?': `{"on":true}`}[word[len(word)-1]], `{"t":21.5}`))
				}
				w.See([]recording.Message{m})
			}
		}
		var got []string
		for _, x := range w.TakeNewNames() {
			got = append(got, fmt.Sprintf("%s>%s", x.From, x.To))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: %q, want %q", story, got, want)
		}
	}
}
