package backfilltest

import (
	"strings"
	"testing"

	"signalbox/engine"
)

func TestARepairKeepsTheClockOfUnchangedRows(t *testing.T) {
	s := newEmptySite(t, engine.Level, 1, func(o *engine.Options) { o.DefaultLateness = secondsPerDay * 1e6 })
	s.begin()
	s.edit(strings.Replace(perMinute("x", "", "bus"), "AS passengers", "AS passengers, now() AS computed", 1), "")
	for minute := range 4 {
		s.advance(minute*60 + 15)
		s.reading("b0", minute*60+10, 10)
	}
	for days := 1; days <= 3; days++ {
		s.advance(days * secondsPerDay)
	}
	before := s.rows("x WHERE minute(time) IN (15, 16)")

	s.reading("b1", 20, 30)
	s.reading("b1", 200, 30)
	s.wait(6)
	s.hasPassengers("x", 100)
	sameRows(t, "the minutes between the late readings", s.rows("x WHERE passengers = 10"), before)
}
