// Package idle runs long computations at a low OS priority, so that live readings do not wait for work on history.
//
// The result is the same as that of a direct call. The package does not measure the load: it leaves scheduling to the
// OS.
package idle

import (
	"runtime"
	"sync"
)

var (
	mu      sync.Mutex
	running int // the number of calls of Do in progress; guarded by mu
)

// Do calls f at a low priority and waits for its result.
func Do(f func() error) error {
	addRunning(1)
	defer addRunning(-1)

	ended := make(chan error)
	go func() {
		lowerThreadPriority()
		ended <- f()
	}()
	return <-ended
}

// addRunning adds more, which is 1 or -1, to the number of running computations, and keeps GOMAXPROCS one higher while
// there are any. Go's scheduler has no priorities, so without the extra slot other goroutines would wait for the
// low-priority thread.
func addRunning(more int) {
	mu.Lock()
	defer mu.Unlock()
	running += more
	if running == max(0, more) { // the first began, or the last ended
		runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + more)
	}
}
