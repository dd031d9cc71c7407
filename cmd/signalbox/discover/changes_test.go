package discover

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"signalbox/edge/decode"
	"signalbox/edge/recording"
)

func busMappings(at decode.Time) []decode.Mapping {
	at.From = "$.ts"
	return []decode.Mapping{{Topic: "bus/{bus}", Format: "json", Stream: "bus", Time: at, Columns: []decode.Column{{Name: "soc", From: "$.soc", Type: "DOUBLE"}}}}
}

func busSays(ts string, at time.Time) recording.Message {
	return recording.Message{Topic: "bus/103", At: at.Add(time.Millisecond), Payload: fmt.Appendf(nil, `{"ts":%s,"soc":70}`, ts)}
}

// Each word is a reading: the second of its receipt, and how many seconds it is old. One with an r is retained. At a bar Signalbox
// starts again, after an edit of a column.
func TestAClockThatFallsBack(t *testing.T) {
	const right, fallen = "0:0 10:0 20:0 ", "0:0 10:0 20:0 30:3600 40:3601 50:3600 "
	for name, c := range map[string]struct {
		readings, clock string
		named           bool
	}{
		"it falls back":                 {fallen, "", true},
		"not yet":                       {right + "30:3600 40:3600", "", false},
		"it is set right":               {fallen + "60:0", "", false},
		"a new start":                   {fallen + "| 60:3600 70:3600", "", true},
		"it is set right meanwhile":     {fallen + "| 60:0", "", false},
		"old times on purpose":          {fallen, "keep", false},
		"it was ahead":                  {"0:-3600 10:-3600 20:-3600 30:0 40:0 50:0", "", false},
		"stored readings, at its pace":  {right + "3630:3600 3640:3600 3650:3600", "", false},
		"the same behind a new one":     {right + "3620:0 3630:3600 3640:3600 3650:3600", "", false},
		"stored readings in a hurry":    {right + "21:3600 23:3592 25:3584 27:3576 29:3568", "", false},
		"stored ones between new ones":  {right + "25:3600 30:0 35:3600 40:0 45:3600 50:0 55:3600", "", false},
		"what the broker kept":          {right + "30:3600r 40:3600r 50:3600r", "", false},
		"a gateway repeats an old time": {right + "30:3600 40:3610 50:3620", "", false},
	} {
		mappings := busMappings(decode.Time{Clock: c.clock})
		w := NewWatch(nil, mappings)
		for word := range strings.FieldsSeq(c.readings) {
			var second, age int64
			if _, err := fmt.Sscanf(word, "%d:%d", &second, &age); err != nil {
				old := w
				w = NewWatch(nil, mappings)
				w.Recall(&old.Memory, func(_, part string) bool { return part != ItsRows })
				continue
			}
			m := busSays(fmt.Sprint(start.Unix()+second-age), start.Add(time.Duration(second)*time.Second))
			m.Retained = strings.HasSuffix(word, "r")
			w.See([]recording.Message{m})
		}
		if got := strings.Join(w.Changes(), "; "); strings.HasPrefix(got, "the clock of device `bus/103` jumped "+
			"backwards") != c.named || !c.named && got != "" {
			t.Errorf("%s: %q", name, got)
		}
	}
}

// Summer time ends. Who has not declared the zone has a clock that falls back, until the agent puts its times right.
func TestAClockIsNamedWhileItsTimesAreWrong(t *testing.T) {
	end := time.Date(2026, 10, 25, 1, 0, 0, 0, time.UTC)
	for zone, falls := range map[string]bool{"Europe/Berlin": false, "Etc/GMT-2": true} {
		mappings := busMappings(decode.Time{Zone: zone})
		w := NewWatch(nil, mappings)
		agent, err := decode.New(mappings)
		if err != nil {
			t.Fatal(err)
		}
		for second := -60; second < 600; second++ {
			at, ahead := end.Add(time.Duration(second)*time.Second), time.Hour
			if second < 0 {
				ahead = 2 * time.Hour
			}
			m := busSays(at.Add(ahead).Format(`"2006-01-02 15:04:05"`), at)
			w.See([]recording.Message{m})
			agent.Decode(decode.Message{Topic: m.Topic, Payload: m.Payload, Received: m.At.UnixNano()})
			wrong := agent.Take()[0].Cols[0].I64[0] != at.UnixNano()
			if named := len(w.Changes()) > 0; named != (wrong && second >= 5) || second == 5 && named != falls {
				t.Fatalf("%s, second %d: the time is wrong: %v; %q", zone, second, wrong, w.Changes())
			}
		}
	}
}
