package recording

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"golang.org/x/text/encoding/unicode"
)

func readAll(t *testing.T, r io.Reader) (list []Message) {
	t.Helper()
	for m, err := range Messages(r) {
		if err != nil {
			t.Fatal(err)
		}
		list = append(list, m)
	}
	return list
}

func TestMessagesAreReadAsTheyWere(t *testing.T) {
	at := time.Date(2026, 1, 1, 6, 0, 5, 123456789, time.UTC)
	want := []Message{
		{Topic: "a/b c", Payload: []byte("{\"t\": \"<21,5 °C>\"}\n"), At: at, Retained: true, QoS: 1},
		{Topic: "bin", Payload: []byte{0, 8, 0xff}, At: at, QoS: 2},
		{Topic: "empty", Payload: []byte{}, At: at},
	}
	var file bytes.Buffer
	w := NewMessageWriter(&file)
	for _, m := range want {
		if err := w.Write(m); err != nil {
			t.Fatal(err)
		}
	}
	wide, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(strings.ReplaceAll(file.String(), "\n", "\r\n"))
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{"as written": file.String(), "saved by an editor of Windows": wide} {
		for i, got := range readAll(t, strings.NewReader(text)) {
			w := want[i]
			if got.Topic != w.Topic || !bytes.Equal(got.Payload, w.Payload) || !got.At.Equal(w.At) || got.Retained != w.Retained || got.QoS != w.QoS {
				t.Errorf("%s: %+v, want %+v", name, got, w)
			}
		}
	}
}

func TestMessagesOfOtherPrograms(t *testing.T) {
	got := readAll(t, strings.NewReader(`{"tst":"2026-12-17T21:09:58.451059Z+0000","topic":"a/b","qos":0,"retain":1,"payloadlen":4,"payload":"x\"ä"}
{"tst":"2026-12-17T21:09:58.451059Z+0000","topic":"a/j","qos":0,"retain":0,"payload":{"t":21.5}}
# noted by hand
{"topic":"a/old","payload":"Küche"}
house/hall 21.5 °C
2026-01-01T08:00:05+0200 house/bath on
pretty {
  "t": [1,
  2]
}
gone (null)
cut {"t":
next 1
`))
	want := []string{"a/b x\"ä", `a/j {"t":21.5}`, "a/old Küche", "house/hall 21.5 °C", "house/bath on", "pretty {\n  \"t\": [1,\n  2]\n}", "gone ", `cut {"t":`, "next 1"}
	if len(got) != len(want) {
		t.Fatalf("%d messages, want %d", len(got), len(want))
	}
	for i, m := range got {
		if s := m.Topic + " " + string(m.Payload); s != want[i] {
			t.Errorf("%q, want %q", s, want[i])
		}
	}
	if !got[0].Retained || got[0].At.Nanosecond() != 451059000 || got[4].At.Hour() != 6 && got[4].At.UTC().Hour() != 6 {
		t.Errorf("%+v", got)
	}
	list := readAll(t, strings.NewReader(`[{"topic":"a","payload":{"t":1}},
 {"topic":"b","payload":"x"}]`))
	if len(list) != 2 || string(list[0].Payload) != `{"t":1}` || list[1].Topic != "b" {
		t.Errorf("of an array: %+v", list)
	}
	for _, text := range []string{"", "\n\n", `[{"a":1}]`, "novalue\n", `{"a":1}`, strings.Repeat("x", maxMessageLine+1)} {
		for m, err := range Messages(strings.NewReader(text)) {
			if err == nil {
				t.Errorf("%.20q was read: %+v", text, m)
			}
		}
	}
}

// TestAKilledRecording: half a line is named, also when somebody went on behind it, and the others count.
func TestAKilledRecording(t *testing.T) {
	line := func(topic string) string {
		return `{"time":"2026-01-01T06:00:01Z","topic":"` + topic + `","payload":"{\"t\": 1}"}`
	}
	for text, want := range map[string]string{
		line("a") + "\n" + line("b")[:50]:                                           "a !2",
		line("a") + "\n" + line("b")[:50] + line("c") + "\n" + line("d"):            "a !2 c d",
		line("a") + "\n" + line("K\xfcche") + "\n" + line("b"):                      "a !2 b",
		line("a") + "\nnovalue\n" + line("b"):                                       "a !2 b",
		line("a") + "\n" + strings.Repeat("x", maxMessageLine+1) + "\n" + line("b"): "a !2 b",
	} {
		var got []string
		for m, err := range Messages(strings.NewReader(text)) {
			if bad := (*LineError)(nil); errors.As(err, &bad) {
				got = append(got, fmt.Sprint("!", bad.Line))
			} else if err != nil {
				t.Error(err)
			} else {
				got = append(got, m.Topic)
			}
		}
		if s := strings.Join(got, " "); s != want {
			t.Errorf("%.200q: %s, want %s", text, s, want)
		}
	}
}

// TestTimesOfReceipt: in any form, or refused. None is made up.
func TestTimesOfReceipt(t *testing.T) {
	want := time.Date(2026, 1, 1, 6, 0, 1, 0, time.UTC)
	for _, text := range []string{`{"time":"2026-01-01 06:00:01","topic":"a"}`, `{"timestamp":"2026-01-01T06:00:01","topic":"a"}`, `{"ts":1767247201000,"topic":"a"}`, "1767247201.000 a x", "2026-01-01 06:00:01 a x", "2026-01-01T07:00:01+0100 a x"} {
		if got := readAll(t, strings.NewReader(text)); len(got) != 1 || got[0].Topic != "a" || !got[0].At.Equal(want) {
			t.Errorf("%s: %+v", text, got)
		}
	}
	if got := readAll(t, strings.NewReader("a x\n")); !got[0].At.IsZero() {
		t.Errorf("%+v", got)
	}
	for _, text := range []string{`{"time":"yesterday","topic":"a"}`, "\"Time\",\"a\"\n2026-01-01 06:00:00,1\n", "time,id,c\n2026-01-01T06:00:00Z,a,1\n"} {
		for m, err := range Messages(strings.NewReader(text)) {
			if err == nil {
				t.Errorf("%s was read: %+v", text, m)
			}
		}
	}
}

func TestRecordFieldsSurviveAFile(t *testing.T) {
	var file bytes.Buffer
	at := time.Unix(1767247200, 0)
	in := Message{Topic: "t", At: at, Sent: at.Add(-time.Hour), Key: "\x00\x07", Headers: map[string]string{"site": "Oulu"}}
	if err := NewMessageWriter(&file).Write(in); err != nil {
		t.Fatal(err)
	}
	file.WriteString(`{"topic": "other", "payload": "1", "key": 7, "headers": ["a", "b"]}`)
	list := readAll(t, &file)
	got := list[0].ForDecoder()
	if len(list) != 2 || got.Key != "0x0007" || got.Headers["site"] != "Oulu" || got.Received != in.Sent.UnixNano() {
		t.Errorf("got %+v", list)
	}
}

// An oversized element of an array is reported and skipped, like an oversized line.
func TestOversizedArrayElementIsReported(t *testing.T) {
	file := `[{"topic":"a"},{"topic":"b","payload":"` + strings.Repeat("x", maxMessageLine) + `"},{"topic":"c"}]`
	var got []string
	for m, err := range Messages(strings.NewReader(file)) {
		var skipped *LineError
		switch {
		case errors.As(err, &skipped):
			got = append(got, fmt.Sprint("skipped ", skipped.Line))
		case err != nil:
			t.Fatal(err)
		default:
			got = append(got, m.Topic)
		}
	}
	if want := "a, skipped 2, c"; strings.Join(got, ", ") != want {
		t.Errorf("got %q, want %s", got, want)
	}
}
