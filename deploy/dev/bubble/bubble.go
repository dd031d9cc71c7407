// Package bubble runs tests on virtual time, also under the race detector.
package bubble

import (
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
)

// Test is synctest.Test. Under the race detector, the process has one processor while any such test runs.
//
// The runtime gives all timers of a bubble one context of the detector. If two processors fire timers that are already
// due, they corrupt it, and the process crashes (golang/go#78156). The detector finds races by the order of events, so it
// still finds them on one processor. A backfill still adds a processor of its own; see core/recompute/idle.
func Test(t *testing.T, f func(*testing.T)) {
	t.Helper()
	if raceDetector {
		enter()
		defer leave()
	}
	synctest.Test(t, f)
}

var running struct {
	sync.Mutex
	tests      int
	processors int // before the first of the tests began
}

func enter() {
	running.Lock()
	defer running.Unlock()

	if running.tests == 0 {
		running.processors = runtime.GOMAXPROCS(1)
	}
	running.tests++
}

func leave() {
	running.Lock()
	defer running.Unlock()

	running.tests--
	if running.tests == 0 {
		runtime.GOMAXPROCS(running.processors)
	}
}
