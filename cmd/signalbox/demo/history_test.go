package demo

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"signalbox/cmd/signalbox/city"
)

func TestPastHasOneReadingAMinute(t *testing.T) {
	w := &world{opt: Options{Days: 2, Buses: 3, Seed: 1}, sent: tally{perBus: map[string]int64{}}}
	end := time.Date(2026, 3, 3, 12, 0, 0, 0, time.UTC)
	w.city = city.New(1, end)
	var out strings.Builder
	if err := w.writePast(t.Context(), &out, end.Add(20*time.Second)); err != nil {
		t.Fatal(err)
	}
	next := end.AddDate(0, 0, -2)
	for line := range strings.Lines(out.String()) {
		if !strings.HasPrefix(line, "bus,bus_id=b0003,") {
			continue
		}
		if strings.Fields(line)[2] != strconv.FormatInt(next.UnixNano(), 10) {
			t.Fatalf("want a reading at %s: %s", next, line)
		}
		next = next.Add(time.Minute)
	}
	if !next.Equal(end) || w.sent.perBus["b0003"] != 2*24*60 {
		t.Errorf("the past ends at %s, and the reconciliation expects %v", next, w.sent.perBus)
	}
	if !strings.Contains(out.String(), ",stop=16i ") {
		t.Error("no bus reaches the terminus")
	}
}
