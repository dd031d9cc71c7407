package notify

import (
	"os"
	"testing"
	"time"

	"signalbox/deploy/dev/suite"
	"signalbox/internal/zone/zonetest"
)

// TestQuietHoursOfAllZones: quiet hours are those that clocks show, also on the days on which they are set, until 2100.
func TestQuietHoursOfAllZones(t *testing.T) {
	suite.Slow(t)
	archive, err := os.ReadFile("../../internal/zone/zoneinfo.zip")
	if err != nil {
		t.Fatal(err)
	}
	zones, err := zonetest.Read(archive)
	if err != nil {
		t.Fatal(err)
	}
	for _, z := range zones {
		r, err := Receiver{Name: "night", URL: "ntfy://ntfy.sh/x", Quiet: []string{"22:00-02:30", "sun 02:45-12:00"}, TimeZone: z.Name}.compile()
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range z.Changes[1:] {
			for _, at := range []int64{c.At - 1, c.At, c.At + 1800, c.At + 86_400} {
				if c.At < 1_700_000_000 {
					continue
				}
				wall := at + z.Offset(at)
				minute, sunday := wall%86_400/60, (wall/86_400+4)%7 == 0
				want := minute >= 22*60 || minute < 150 || sunday && minute >= 165 && minute < 720
				if got := r.isQuiet(time.Unix(at, 0)); got != want {
					t.Errorf("%s at %d, %02d:%02d on its clocks: quiet %v", z.Name, at, minute/60, minute%60, got)
					break
				}
			}
		}
	}
}
