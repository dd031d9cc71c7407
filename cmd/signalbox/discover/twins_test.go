package discover

import (
	"encoding/json"
	"strings"
	"testing"

	"signalbox/edge/decode"
	"signalbox/edge/recording"
)

// Each word is a message with these members, or an edit. Signalbox starts again before each.
func TestANewNameThatFillsAnotherStream(t *testing.T) {
	const moved = "temperature temp temp temp "
	const said = "device `shop/F03` has stopped sending `temperature`, and now sends `$.temp`, which is stored in " +
		"another stream, `freezer_more`. The alerts of stream `freezer` do not see it. If the field was only " +
		"renamed, let the column `temperature` in edge.yaml read both, with from: \"first($.temperature, $.temp)\""
	number := func(name string) decode.Column { return decode.Column{Name: name, From: "$." + name, Type: "DOUBLE"} }
	for words, want := range map[string]string{
		moved:                                 said,
		"temperature temp temp":               "",
		moved + "temperature":                 "",
		moved + "MENDED temp":                 "",
		moved + "SAVED temp temp temp":        "",
		"temp temp temp temp":                 "", // it never had the old one
		"temperature rssi rssi rssi":          "",
		"temperature,temp " + moved:           "", // one of two probes has died
		"temperature temp " + moved:           "", // two kinds of messages
		"temperature,oil_temp temp temp temp": said,
	} {
		mappings := []decode.Mapping{{Topic: "shop/+", Format: "json", Stream: "freezer", Columns: []decode.Column{number("oil_temp"), number("temperature")}},
			{Topic: "shop/+", Format: "json", Stream: "freezer_more", Columns: []decode.Column{number("temp"), number("rssi")}}}
		folder := t.TempDir()
		w := NewWatch(filesIn(t, folder), mappings)
		for word := range strings.FieldsSeq(words) {
			var old Memory
			if kept, err := json.Marshal(w.Memory); err != nil || json.Unmarshal(kept, &old) != nil {
				t.Fatal(err)
			}
			if word == "MENDED" {
				mappings[0].Columns[1].From = "first($.temperature, $.temp)"
			}
			w = NewWatch(filesIn(t, folder), mappings)
			if w.Recall(&old, editOfAll(word == "SAVED")); word == strings.ToLower(word) {
				w.See([]recording.Message{{Topic: "shop/F03", At: start, Payload: []byte(`{"` + strings.ReplaceAll(word, ",", `":-18.5,"`) + `":-18.5}`)}})
			}
		}
		if got := strings.Join(w.Changes(), "; "); got != want {
			t.Errorf("%s: %q", words, got)
		}
	}
}
