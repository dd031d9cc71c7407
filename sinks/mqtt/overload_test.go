package mqtt

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyALongBacklogSkipsRows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Sink
		write := func(times, rows int, pause time.Duration) (published int) { // the broker takes 100 rows a second
			for range times {
				time.Sleep(pause)
				s.overload.begin()
				for range rows {
					if s.overload.admit() {
						published++
						time.Sleep(10 * time.Millisecond)
					}
				}
				s.overload.end()
			}
			return published
		}
		if n := write(5, 1000, time.Minute) + write(50, 100, 0); n != 10_000 || s.Notices() != nil {
			t.Errorf("bursts and a steady load: %d rows, %q", n, s.Notices())
		}
		if n := write(5, 1000, 0); n != 2000 || !strings.Contains(strings.Join(s.Notices(), ""), " 3000 rows") {
			t.Errorf("a backlog: %d rows, %q", n, s.Notices())
		}
		if n := write(1, 1000, 2*reportSkippedFor); n != 1000 || s.Notices() != nil {
			t.Errorf("afterwards: %d rows, %q", n, s.Notices())
		}
	})
}
