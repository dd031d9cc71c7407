package usertime

import (
	"testing"
	"time"

	"signalbox/internal/zone"
)

func TestParse(t *testing.T) {
	helsinki, _ := zone.Find("Europe/Helsinki")
	now := time.Date(2026, 12, 24, 1, 30, 0, 0, helsinki)
	for text, want := range map[string]string{
		"Now":                       "2026-12-23T23:30:00Z",
		"2 days ago":                "2026-12-21T23:30:00Z",
		"90m":                       "2026-12-23T22:00:00Z",
		"today":                     "2026-12-23T22:00:00Z local",
		"yesterday":                 "2026-12-22T22:00:00Z to 2026-12-23T22:00:00Z local",
		"2026-07-01":                "2026-06-30T21:00:00Z local",
		"2026-07-01 12:00":          "2026-07-01T09:00:00Z local",
		"2026-07-01T12:00":          "2026-07-01T09:00:00Z local",
		"2026-07-01 12:00:01.5":     "2026-07-01T09:00:01.5Z local",
		"2026-10-25T03:30:00":       "2026-10-25T00:30:00Z local", // the first of two
		"2026-07-01T12:00+02:00":    "2026-07-01T10:00:00Z",
		"2026-07-01T12:00:01-01:00": "2026-07-01T13:00:01Z",
	} {
		parsed, err := Parse(text, now)
		got := parsed.At.UTC().Format(time.RFC3339Nano)
		if !parsed.End.IsZero() {
			got += " to " + parsed.End.UTC().Format(time.RFC3339)
		}
		if parsed.Local {
			got += " local"
		}
		if err != nil || got != want {
			t.Errorf("%s: %s, %v; want %s", text, got, err, want)
		}
	}

	for _, text := range []string{"", "soon", "-2h", "24.12.2026", "2026-02-30"} {
		if got, err := Parse(text, now); err == nil {
			t.Errorf("%q is read as %v", text, got.At)
		}
	}
}
