package discover

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"signalbox/edge/decode"
	"signalbox/edge/recording"
)

// site is what the devices of one product send, and the right answer. testdata/sites/README.md has the format.
type site struct {
	every    time.Duration
	messages []recording.Message
	wants    []wanted
	remarks  []string // of a site that is known to come out wrong: what discover says about that
}

// wanted is what the tables of newest values must say of one device.
type wanted struct {
	Kind              string
	Of, Values, Never []any
	Age               *float64
}

const (
	siteRounds = 5
	siteZone   = "Europe/Berlin"
)

var (
	siteStart = time.Date(2026, 3, 17, 10, 0, 0, 0, time.UTC)
	perRound  = regexp.MustCompile(`«(.*?)»`)
	computed  = regexp.MustCompile(`‹(\w+):?(.*?)(?:@([-+]?\d+))?›`)
)

func readSite(t *testing.T, text string) *site {
	t.Helper()
	s, sent := &site{}, 0
	for line := range strings.SplitSeq(text, "\n") {
		var err error
		switch word, rest, _ := strings.Cut(line, " "); {
		case line == "" || line[0] == '#':
		case word == "named":
			s.remarks = append(s.remarks, rest)
		case word == "every":
			s.every, err = time.ParseDuration(rest + "s")
		case word == "want":
			s.wants = append(s.wants, wanted{})
			err = json.Unmarshal([]byte(rest), &s.wants[len(s.wants)-1])
		default:
			err = s.send(line, time.Duration(sent)*min(50*time.Millisecond, s.every/100))
			sent++
		}
		if err != nil {
			t.Fatalf("%s: %v", line, err)
		}
	}
	if len(s.wants) == 0 || slices.ContainsFunc(s.wants, func(w wanted) bool { return len(w.Values) == 0 }) {
		t.Fatal("a site needs lines with want, each with values")
	}
	slices.SortStableFunc(s.messages, func(x, y recording.Message) int { return x.At.Compare(y.At) })
	return s
}

// send adds the messages of a line, which come some time after the start of each round.
func (s *site) send(line string, after time.Duration) error {
	when, message, _ := strings.Cut(line, "\t")
	rounds, seconds, _ := strings.Cut(when, "+")
	later, err := time.ParseDuration(cmp.Or(seconds, "0") + "s")
	if err != nil || !strings.Contains(message, "\t") {
		return fmt.Errorf("a message is rounds, topic and payload, with tabs between them")
	}
	for _, digit := range strings.NewReplacer("*", "12345", "r", "1").Replace(rounds) {
		round := int(digit - '1')
		at := siteStart.Add(time.Duration(round)*s.every + later + after)
		if rounds == "r" {
			at = siteStart.Add(-time.Second)
		}
		text := perRound.ReplaceAllStringFunc(message, func(all string) string { return strings.Split(strings.Trim(all, "«»"), "¦")[round] })
		text = computed.ReplaceAllStringFunc(text, func(mark string) string { return compute(mark, at) })
		topic, payload, _ := strings.Cut(text, "\t")
		s.messages = append(s.messages, recording.Message{At: at, Topic: topic, Payload: []byte(payload), Retained: rounds == "r"})
	}
	return nil
}

// compute writes a time, or bytes.
func compute(mark string, at time.Time) string {
	m := computed.FindStringSubmatch(mark)
	shift, _ := strconv.Atoi(m[3])
	at = at.Add(time.Duration(shift) * time.Second)
	switch m[1] {
	case "x":
		raw, _ := hex.DecodeString(m[2])
		return string(raw)
	case "iso", "utc":
		return at.Format(cmp.Or(m[2], time.RFC3339))
	case "local":
		zone, _ := decode.Zone(siteZone)
		return at.In(zone).Format(m[2])
	}
	unit, _ := time.ParseDuration("1" + m[1])
	return fmt.Sprint(at.UnixNano() / int64(unit))
}

// heard are the messages that discover gets: all but those of the last round.
func (s *site) heard() []recording.Message {
	last := siteStart.Add((siteRounds - 1) * s.every)
	return slices.DeleteFunc(slices.Clone(s.messages), func(m recording.Message) bool { return !m.At.Before(last) })
}
