package discover

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
	"signalbox/edge/recording"
)

// clocked are four messages whose time has a layout of package time.
func clocked(layout string, from time.Time) (out []recording.Message) {
	for i := range 4 {
		at := from.Add(time.Duration(i) * time.Minute)
		out = append(out, recording.Message{Topic: "mill/m1", Payload: fmt.Appendf(nil, `{"kw":%d.5,"time":%q}`, i, at.Format(layout)), At: at})
	}
	return out
}

// The pattern that one day shows reads the times of all other days, too.
func TestTimesShowTheirPattern(t *testing.T) {
	for _, layout := range []string{
		"1/2/2006 3:04:05 PM", "01/02/2006 15:04:05", "2/1/2006 15:04", "02-01-06 15:04:05", "15:04:05 02/01/2006", "2.1.2006 - 15:04:05", "02-Jan-2006 (15:04:05.000000)", "2006-01-02 15:04.05",
		"Mon Jan 2 15:04:05 2006", "Monday, 2 January 2006 15:04:05", "Jan 2, 2006, 3:04 PM", "060102150405", "200601021504", "20060102_150405", "2006_01_02_15_04_05", "02/01/2006 15:04:05 -0700", "02/Jan/2006:15:04:05 -07:00",
	} {
		f, err := Find(clocked(layout, time.Date(2026, 12, 23, 14, 20, 0, 0, time.UTC)), Options{})
		if err != nil || len(notes(f)) > 0 {
			t.Errorf("%s: %v %q", layout, err, notes(f))
			continue
		}
		clock, err := decode.NewClock(f.Drafts[0].Time)
		if err != nil {
			t.Fatal(layout, err)
		}
		for at := time.Date(2027, 1, 1, 0, 7, 0, 0, time.UTC); at.Year() == 2027; at = at.Add(61 * time.Hour) {
			if ns, _, err := clock.Read(at.Format(layout), "", at); err != nil || ns != at.UnixNano() {
				t.Errorf("%+v reads %s as %s: %v", f.Drafts[0].Time, at.Format(layout), time.Unix(0, ns).UTC(), err)
				break
			}
		}
	}
}

// On the fifth of May nothing says which number is the day.
func TestDayAndMonthAreReported(t *testing.T) {
	messages := clocked("01/02/2006 15:04:05", time.Date(2026, 5, 5, 14, 20, 0, 0, time.UTC))
	if f, err := Find(messages, Options{}); err != nil ||
		!strings.Contains(strings.Join(notes(f), " "), "could have the day or the month first") {
		t.Errorf("%v %q", err, notes(f))
	}
	const format = "M/d/yyyy HH:mm:ss"
	first := found(t, messages, Options{})
	if f, err := first.With(first.Findings[0].Fix...); err != nil || notes(f) != nil || f.Drafts[0].Time.Format != format {
		t.Errorf("%v %+v", err, f.Drafts[0].Time)
	}
}

// A time in parts is put together, and what cannot be read is named.
func TestTimesInParts(t *testing.T) {
	for payload, want := range map[string]string{
		`{"at":[2026,3,17,6,#,4],"kw":5.#}`:                          "2026-03-17T06:05:04",
		`{"Datum":"16.03.2026","Uhrzeit":"06:0#:04","kw":5.#}`:       "2026-03-16T06:05:04",
		`{"date":"2026-03-17","log":[{"time":"06:0#:02","kw":5.#}]}`: "2026-03-17T06:05:02",
		`{"timestamp":NOW,"sourceTimestamp":OLD,"kw":5.#}`:           "2026-03-17T06:04:25",
		`{"old":{"ts":OLD},"new":{"ts":NOW},"kw":5.#}`:               "2026-03-17T06:05:05",
		`{"timestamp":46098.253,"kw":5.#}`:                           "2026-03-17T06:04:19",
		`{"date":170326,"time":60#0400,"kw":5.#}`:                    "cannot be parsed as a timestamp",
	} {
		f, err := Find(rounds("mill/m1 "+payload), Options{})
		if err != nil {
			t.Fatal(payload, err)
		}
		if row := newest(t, f)[0]; !strings.Contains(row, "m1 | "+want) && !strings.Contains(strings.Join(notes(f), " "), want) {
			t.Errorf("%s: no %s in %s %q", payload, want, row, notes(f))
		}
	}
}

// A clock that shows the local time and claims UTC is read in the zone of the site, in the east and in the west.
func TestLocalTimeAsUTC(t *testing.T) {
	for zone, hours := range map[string]int64{"Europe/Helsinki": 2, "America/Lima": -5} {
		messages := rounds("")
		for i := range messages {
			m := &messages[i]
			m.Topic, m.Payload = "meter/m1", fmt.Appendf(nil, `{"time":%d,"kw":1.%d}`, m.At.Unix()+hours*3600-3, i)
		}
		f, err := Find(messages, Options{Zone: zone, Now: start})
		if err != nil || !strings.Contains(newest(t, f)[0],
			"06:05:02") || len(notes(f)) != 1 || !strings.Contains(notes(f)[0], "is labelled UTC") {
			t.Errorf("%s: %v %q %q", zone, err, newest(t, f), notes(f))
		}
	}
}

// Earlier readings arrive with their own times, under the names of the values that they are near to.
func TestEarlierReadings(t *testing.T) {
	f, err := Find(rounds(`cold/c1 {"hum":84.5,"temp":3.4,"1":[3.1,80.5,"2026-03-17T05:50:00Z"],"2":[3.2,81.5,"2026-03-17T05:40:00Z"],"3":[3.3,82.5,"2026-03-17T05:30:00Z"]}`)[:1], Options{Now: start})
	if err != nil {
		t.Fatal(err)
	}
	b, err := f.Engine.Query("SELECT start, temp, hum FROM cold_earlier_minutes WHERE hum > 81 ORDER BY 1")
	if err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(flat(cells(b)), "\n"); got != "2026-03-17T05:30:00.000000Z | 3.3 | 82.5\n2026-03-17T05:40:00.000000Z | 3.2 | 81.5" {
		t.Error(got)
	}
}

func TestUnitsWithinNames(t *testing.T) {
	for name, want := range map[string]string{"tankWeight": "tank_weight", "tripHeadsign": "trip_headsign", "total_kWh": "total_kwh", "pH": "ph"} {
		if got := vocab.Snake(name); got != want {
			t.Errorf("%s is %s", name, got)
		}
	}
}
