package fleet

import (
	"bytes"
	"testing"
)

func TestDoorCountsAddUpToTheLoadWithDrift(t *testing.T) {
	cfg := seeded(1)
	cfg.Buses, cfg.Doors, cfg.Pace, cfg.Crowding = 1, true, 8, 0.06
	f, loads, negative := New(cfg), map[string]int64{}, false
	for range 5000 {
		r := f.Next()
		if lines := bytes.Count(AppendLine(nil, r), []byte("\n")); lines != r.Lines() {
			t.Fatalf("%d lines for %+v", lines, r)
		}
		if r.Stop.Trip == "" {
			continue
		}
		for door := range DoorsPerBus {
			loads[r.Stop.Trip] += r.Stop.Boarded[door] - r.Stop.Alighted[door]
		}
		load := loads[r.Stop.Trip]
		if negative = negative || load < 0; max(load-r.Passengers, r.Passengers-load) > 10 {
			t.Fatalf("counted %d: %+v", load, r)
		}
	}
	if len(loads) < 10 || !negative {
		t.Errorf("%d trips; the sum fell below zero: %v", len(loads), negative)
	}
}
