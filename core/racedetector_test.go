package core_test

import (
	"bytes"
	"compress/zlib"
	"runtime"
	"sync"
	"testing"
)

// Only the map orders the write and the read. The race detector reports them if a package that is compiled without it
// has supplied the map's code; see ALONE in .ci/test.mk.
func TestTheRaceDetectorSeesSyncMap(t *testing.T) {
	var m sync.Map
	m.Store("initialized", true)
	go func() {
		n := new(int)
		*n = 1
		m.Store("n", n)
	}()
	for {
		if n, ok := m.Load("n"); ok {
			if *n.(*int) != 1 {
				t.Error("the value was read before it was written")
			}
			return
		}
		runtime.Gosched()
	}
}

// Two goroutines that share nothing use the same memory, one after the other. The race detector reports them if a
// package that is compiled without it allocates behind its back; see ALONE in .ci/test.mk.
func TestTheRaceDetectorSeesAllocations(t *testing.T) {
	const objects = 2000
	var done sync.WaitGroup
	defer done.Wait()

	done.Go(func() {
		for range objects {
			garbage = &[10]*int{} // the size of zlib's reader
			for i := range garbage {
				garbage[i] = new(i)
			}
		}
	})
	for i := range objects {
		if i%200 == 0 {
			runtime.GC()
		}
		if _, err := zlib.NewReader(bytes.NewReader([]byte("no header"))); err != zlib.ErrHeader {
			t.Fatalf("got %v, want %v", err, zlib.ErrHeader)
		}
	}
}

// garbage makes objects escape to the heap.
var garbage *[10]*int
