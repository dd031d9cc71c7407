package decode

import (
	"os"
	"strings"
	"testing"
	"time"

	"signalbox/internal/civil"
	"signalbox/internal/zone/zonetest"
)

// Times as devices write them. near is 2026-01-01T06:00:00Z.
func TestTimesAsDevicesWriteThem(t *testing.T) {
	helsinki, err := time.LoadLocation("Europe/Helsinki")
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		"1767247200": "06:00:00", "1767247200000": "06:00:00", "1767247200000000": "06:00:00", "1767247200000000000": "06:00:00",
		"1767247200.07": "06:00:00.07", "1767247200.123456789": "06:00:00.123456789", "1767247200000.5": "06:00:00.0005", "1.7672472e9": "06:00:00", "+1767247200": "06:00:00",
		"2026-01-01T08:00:00": "06:00:00", "2026-01-01 08:00:00": "06:00:00", "2026-01-01T08:00": "06:00:00", "2026-01-01 08:00:00.25": "06:00:00.25", "2026/01/01 08:00:00": "06:00:00", "01.01.2026 08:00:00": "06:00:00", "2026.01.01 08:00:00": "06:00:00",
		"2026-01-01-08:00:00.5": "06:00:00.5", "2026-01-01T07:00:00Z+0100": "06:00:00", "2026-01-01 07:00:00+1:00": "06:00:00", "2026-01-01T06:00:00-0:00": "06:00:00",
		"2026-01-01T07:00:00+01:00[Europe/Berlin]": "06:00:00", "Thu Jan  1 07:00:00 CET 2026": "06:00:00", "2026-01-01 15:00:00 JST": "06:00:00", "/Date(1767247200000+0100)/": "06:00:00",
		"2026-01-01 06:00:00 +0000": "06:00:00", "20260101T080000": "06:00:00", "20260101080000": "06:00:00", "20260101080000.25": "06:00:00.25", "20260101080000250": "06:00:00.25", "2026-01-01T05:55:00Z/2026-01-01T06:00:00Z": "06:00:00", "20260101 080000250": "06:00:00.25", "DT#2026-01-01-08:00:00": "06:00:00", "2026-01-01T06:00:00.5Z+0000": "06:00:00.5",
		"2026-01-01T06:00:00Z": "06:00:00", "2026-01-01 06:00:00 UTC": "06:00:00", "2026-01-01T08:00:00+02:00": "06:00:00", "2026-01-01T08:00:00+0200": "06:00:00", "2026-01-01T08:00:00+02": "06:00:00",
		"2026-01-01T01:00:00.000-0500": "06:00:00", "2026-01-01T11:30:00+0530": "06:00:00", "20260101T060000Z": "06:00:00", "Thu, 01 Jan 2026 06:00:00 GMT": "06:00:00",
		"0": "not set", "12345": "not set", "315964800": "not set", "946684805": "not set", "4294967295": "not set", "-1": "not set", "1970-01-01T00:00:03Z": "not set", "0001-01-01T00:00:00Z": "not set", "2004-01-01 00:00:09": "not set",
		"": "not a time", "soon": "not a time", "NaN": "not a time", "1_767_247_200": "not a time", "0x69560000": "not a time", "2026-02-30T00:00:00Z": "not a time", "25:00": "not a time", "1e400": "not a time",
	} {
		ns, _, err := parseTime(text, helsinki, received)
		got := time.Unix(0, ns).UTC().Format("2006-01-02T15:04:05.999999999")
		if err != nil {
			got = err.Error()
		}
		if got != "2026-01-01T"+want && !(err != nil && strings.Contains(got, want)) {
			t.Errorf("%q is %s, want %s", text, got, want)
		}
	}
	if _, _, err := parseTime("2026-01-01T08:00:00", nil, received); err == nil || !strings.Contains(err.Error(), "time.zone") {
		t.Errorf("without a zone: %v", err)
	}
}

// A time that does not say its day, month or year is the one nearest to the receipt.
func TestTimesWithoutADate(t *testing.T) {
	for _, c := range []struct{ format, now, text, want string }{
		{"HH:mm:ss", "2026-01-01T06:00:00Z", "07:59:20", "2026-01-01T05:59:20Z"},
		{"HH:mm:ss UTC", "2026-01-01T06:00:00Z", "07:59:20 UTC", "2026-01-01T05:59:20Z"},
		{"days", "2026-01-01T06:00:00Z", "46023.375", "2026-01-01T07:00:00Z"},
		{"ticks", "2026-01-01T06:00:00Z", "134117280000000000", "2026-01-01T06:00:00Z"},
		{"ticks", "2026-01-01T06:00:00Z", "639028512000000000", "2026-01-01T06:00:00Z"},
		{"local", "2026-01-01T06:00:00Z", "1767254400", "2026-01-01T06:00:00Z"},
		{"local", "2026-07-01T06:00:00Z", "2026-07-01T09:00:00Z", "2026-07-01T06:00:00Z"},
		{"h:mm:ss a", "2026-01-01T12:00:00Z", "1:59:20 pm", "2026-01-01T11:59:20Z"},
		{"H:m:s", "2026-01-01T06:00:00Z", "7:59:5", "2026-01-01T05:59:05Z"},
		{"HH:mm:ss", "2026-01-01T22:00:10Z", "23:59:50", "2026-01-01T21:59:50Z"},
		{"HH:mm:ss", "2025-12-31T21:59:50Z", "00:00:05", "2025-12-31T22:00:05Z"},
		{"ddHHmmX", "2026-02-01T00:01:00Z", "312358Z", "2026-01-31T23:58:00Z"},
		{"dd HH:mm", "2026-03-01T00:01:00Z", "01 02:00", "2026-03-01T00:00:00Z"},
		{"MMM d HH:mm:ss", "2026-01-01T00:00:10Z", "Jan  1 02:00:05", "2026-01-01T00:00:05Z"},
		{"MMM d HH:mm:ss", "2026-01-01T00:00:10Z", "Dec 31 23:59:00", "2025-12-31T21:59:00Z"},
	} {
		clock, err := NewClock(Time{From: "$.t", Format: c.format, Zone: "Europe/Helsinki"})
		if err != nil {
			t.Fatal(err)
		}
		now, _ := time.Parse(time.RFC3339, c.now)
		ns, _, err := clock.Read(c.text, "", now)
		if got := time.Unix(0, ns).UTC().Format(time.RFC3339); err != nil || got != c.want {
			t.Errorf("%s at %s is %s, %v; want %s", c.text, c.now, got, err, c.want)
		}
	}
}

// The hour that clocks show twice is the one that is now.
func TestTheHourThatComesTwice(t *testing.T) {
	helsinki, err := time.LoadLocation("Europe/Helsinki")
	if err != nil {
		t.Fatal(err)
	}
	for _, now := range []string{"2026-10-25T00:31:00Z", "2026-10-25T01:31:00Z"} {
		at, _ := time.Parse(time.RFC3339, now)
		ns, _, err := parseTime("2026-10-25 03:30:00", helsinki, at.UnixNano())
		if d := at.Sub(time.Unix(0, ns)); err != nil || d != time.Minute {
			t.Errorf("at %s it is %v old, %v", now, d, err)
		}
	}
}

// Clocks that are set are read as the slow truth says: in all zones, at each change until 2100.
func TestClocksThatAreSet(t *testing.T) {
	archive, err := os.ReadFile("../../internal/zone/zoneinfo.zip")
	if err != nil {
		t.Fatal(err)
	}
	zones, err := zonetest.Read(archive)
	if err != nil {
		t.Fatal(err)
	}
	for _, z := range zones {
		in, err := Zone(z.Name)
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range z.Changes[1:] {
			if c.At < civil.OldestUnix || c.At >= civil.NewestUnix {
				continue
			}
			for _, at := range []int64{c.At - 1801, c.At - 1, c.At, c.At + 1799} {
				text := time.Unix(at+z.Offset(at), 0).UTC().Format("2006-01-02 15:04:05")
				if ns, _, err := parseTime(text, in, at*1e9+1); err != nil || ns != at*1e9 {
					t.Errorf("%s: %s is %d, want %d, %v", z.Name, text, ns/1e9, at, err)
					break
				}
			}
		}
	}
}

func TestATimeBefore2015PointsToImport(t *testing.T) {
	for text, want := range map[string]bool{
		"2008-05-01T00:00:00Z": true, "1209600000": true, "1209600000000": true,
		"1970-01-01T00:00:09Z": false, "8123456": false, "2200-01-01T00:00:00Z": false,
	} {
		_, _, err := parseTime(text, nil, received)
		if err == nil || strings.Contains(err.Error(), "signalbox import") != want {
			t.Errorf("%s: %v", text, err)
		}
	}
}
