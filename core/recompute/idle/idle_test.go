package idle

import (
	"errors"
	"runtime"
	"sync"
	"testing"
)

// TestLanes: all that work in idle time share one more lane, which goes with the last of them.
func TestLanes(t *testing.T) {
	before := runtime.GOMAXPROCS(0)
	var wg sync.WaitGroup
	all, wrong := make(chan struct{}), errors.New("wrong")
	var inside sync.WaitGroup
	inside.Add(3)
	for range 3 {
		wg.Go(func() {
			if err := Do(func() error { inside.Done(); <-all; return wrong }); err != wrong {
				t.Error(err)
			}
		})
	}
	inside.Wait()
	if n := runtime.GOMAXPROCS(0); n != before+1 {
		t.Errorf("%d lanes, there were %d", n, before)
	}
	close(all)
	wg.Wait()
	if n := runtime.GOMAXPROCS(0); n != before {
		t.Errorf("%d lanes, there were %d", n, before)
	}
}
