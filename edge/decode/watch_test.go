package decode

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"signalbox/internal/condition"
	"signalbox/internal/inputwatch"
	"signalbox/internal/lists"
)

// watchedShop restarts its decoder before each series of messages, with what the last one has stored.
type watchedShop struct {
	t       *testing.T
	mapping Mapping
	leftOut []string
	stored  []byte
	now     int64
	decoder *Decoder
}

func newWatchedShop(t *testing.T) *watchedShop {
	return &watchedShop{t: t, now: 1.8e9, stored: []byte("{}"), mapping: Mapping{Topic: "shop/{id}", Format: "json",
		Stream: "f", Time: Time{From: "received"}, Columns: []Column{{Name: "id", From: "{id}"},
			{Name: "celsius", Type: "DOUBLE", From: "$.temp", NoValue: []string{"n/a"}},
			{Name: "open", Type: "BOOLEAN", From: "$.door.open"}}}}
}

// send sends messages by turns, one every ten seconds, and returns the findings.
func (s *watchedShop) send(seconds int, payloads ...string) string {
	var w inputwatch.Watch
	d, err := New([]Mapping{s.mapping})
	if err := errors.Join(err, json.Unmarshal(s.stored, &w)); err != nil {
		s.t.Fatal(err)
	}
	s.decoder = d
	d.Watch(&w, s.leftOut)
	for i := range seconds / 10 {
		s.now += 10
		d.Decode(Message{Topic: "shop/F1", Payload: []byte(payloads[i%len(payloads)]), Received: s.now * 1e9})
	}
	found := lists.Map(w.Conditions(s.now), func(c condition.Condition) string {
		return string(c.Code) + " " + c.Input.Column
	})
	s.stored, _ = json.Marshal(&w)
	return strings.Join(found, ", ")
}

const (
	usualMessage   = `{"temp": -19, "door": {"open": false}, "rssi": -60}`
	renamedMessage = `{"temp_c": 4, "door": {"open": false}, "rssi": -60}`
)

func TestWatchNeedsLastingEvidence(t *testing.T) {
	for messages, want := range map[string]string{
		renamedMessage: "field_vanished celsius",
		`{"data": {"temp": 4}, "door": {"open": 0}}`: "field_vanished celsius",
		`{"temp": {"c": 4}, "door": {"open": 0}}`:    "values_refused celsius",
		`{"temp": "hot"}`:     "readings_refused celsius",
		`{"temp": -19, "door`: "readings_refused celsius, readings_refused open",

		`{"door": {"open": 0}, "rssi": -60}`:              "",
		`{"temp": -19, "battery": 90}`:                    "",
		`{"temp": null, "door": {"open": 0}, "error": 7}`: "",
		`{"temp": "n/a", "door": {"open": 0}}`:            "",
		`{"temp": "hot"}|{"temp": "hot"}|` + usualMessage: "",
		`{"temp": -19}|{"garbled`:                         "",
		renamedMessage + "|" + usualMessage:               "",
	} {
		s, payloads := newWatchedShop(t), strings.Split(messages, "|")
		if got := s.send(60, usualMessage) + s.send(170, payloads...); got != "" {
			t.Errorf("%s: too early: %s", messages, got)
		}
		if got := s.send(30, payloads...); got != want {
			t.Errorf("%s: %q, want %q", messages, got, want)
		}
		s.now += 90 * 86400
		if got := s.send(0); got != want {
			t.Errorf("%s: after a long silence: %q, want %q", messages, got, want)
		}
		if got := s.send(10, usualMessage); got != "" {
			t.Errorf("%s: after a usable message: %s", messages, got)
		}
	}
}

func TestWatchTellsMeasurementsFromTextsThatMayBeNormal(t *testing.T) {
	for values, mayBeNormal := range map[string]bool{
		`"nan"`:                    true,
		`"rinse"|"spin"`:           true,
		`"E1"|"unavailable"`:       true,
		`"-3,1 C"`:                 true, // a stuck probe cannot be told from a sentinel
		`"-3,1 C"|"nan"|"-3,2 C"`:  false,
		`"program 1"|"program 2"`:  false, // nor these from measurements, until no_value lists them
		`{"c": -3.1}|{"c": -3.25}`: false,
	} {
		for code, others := range map[string]string{"values_refused": `, "door": {"open": 0}`, "readings_refused": ""} {
			s := newWatchedShop(t)
			payloads := lists.Map(strings.Split(values, "|"), func(v string) string { return `{"temp": ` + v + others + "}" })
			s.send(200, payloads...)
			if got := s.send(10, payloads[0]); got != code+" celsius" { // after a restart
				t.Fatalf("%s: found %q, want %s", values, got, code)
			}

			c := s.decoder.watch.Conditions(s.now)[0]
			if c.Input.NeverUsable != mayBeNormal || !strings.Contains(c.Message, "no_value") {
				t.Errorf("%s, %s: may be normal: %v; %s", values, code, c.Input.NeverUsable, c.Message)
			}
		}
	}
}

func TestWatchFindsARenameAfterABootMessage(t *testing.T) {
	for _, boot := range []string{`{"state": "up"}`, `{"firmware": "2.0"}`, `{"firmware": "2.0", "temp_c": 4}`} {
		s := newWatchedShop(t)
		s.send(60, usualMessage)
		s.send(10, boot)
		if got := s.send(200, renamedMessage); got != "field_vanished celsius" {
			t.Errorf("%s: found %q", boot, got)
		}
		s.leftOut = []string{"temp_c"}
		if got := s.send(200, renamedMessage); got != "" {
			t.Errorf("%s: left out, but found %q", boot, got)
		}
	}
}

func TestWatchFollowsEdits(t *testing.T) {
	for name, edit := range map[string]func(*watchedShop){
		"mapped":    func(s *watchedShop) { s.mapping.Columns[1].From = "first($.temp, $.temp_c)" },
		"left out":  func(s *watchedShop) { s.leftOut = []string{"temp_c"} },
		"unrelated": func(s *watchedShop) { s.mapping.Columns[2].Name = "ajar" },
	} {
		s := newWatchedShop(t)
		s.send(60, usualMessage)
		s.send(200, renamedMessage)
		edit(s)
		found, unread := s.send(10, renamedMessage), strings.Join(s.decoder.UnreadFields(), ", ")
		want := "rssi of shop/{id}"
		if name == "unrelated" {
			want += ", temp_c of shop/{id}"
		}
		if (found != "") != (name == "unrelated") || unread != want {
			t.Errorf("%s: %q; unread: %s", name, found, unread)
		}
	}
}

func TestWatchLineProtocol(t *testing.T) {
	s := newWatchedShop(t)
	s.mapping = Mapping{Topic: "shop/+", Format: "line_protocol"}
	if got := s.send(220, "f,id=1 celsius=nan,n=1\nf,id=2 celsius=3"); got != "values_refused celsius" {
		t.Errorf("found %q", got)
	}
	if got := s.send(10, "f,id=1 celsius=3,n=1"); got != "" {
		t.Errorf("after a usable value: %s", got)
	}
}

func BenchmarkWatch(b *testing.B) {
	for _, watched := range []bool{false, true} {
		b.Run(fmt.Sprint(watched), func(b *testing.B) {
			d, _ := New([]Mapping{newWatchedShop(nil).mapping})
			if watched {
				d.Watch(&inputwatch.Watch{}, nil)
			}
			m := Message{Topic: "shop/F1", Payload: []byte(usualMessage), Received: 1.8e18}
			for i := 0; b.Loop(); i++ {
				if d.Decode(m); i%64 == 0 {
					d.Take()
				}
			}
		})
	}
}
