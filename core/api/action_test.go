package api

import (
	"strings"
	"testing"
	"time"
)

func TestSilenceTime(t *testing.T) {
	want := time.Date(2026, 12, 24, 18, 0, 0, 0, time.UTC).UnixMicro()
	for _, text := range []string{"2026-12-24T18:00:00Z", "2026-12-24 18:00", "2026-12-24T20:00+02:00"} {
		if got, err := silenceTime(text); err != nil || got != want {
			t.Errorf("%s: %d, %v", text, got, err)
		}
	}

	// Read as "2h ago", this would start a silence at once that was meant for later.
	if _, err := silenceTime("2h"); err == nil || !strings.Contains(err.Error(), "is a duration") {
		t.Errorf("2h: %v", err)
	}
}
