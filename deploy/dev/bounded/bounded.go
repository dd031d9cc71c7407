// Package bounded holds code under test to a budget of memory and time. Fuzz targets use it to find small inputs that
// cost too much.
package bounded

import (
	"fmt"
	"runtime/debug"
	"runtime/metrics"
	"testing"
	"time"
)

const (
	// baseBytes is what any input may allocate, and bytesPerByte what each of its bytes may add.
	baseBytes    = 32 << 20
	bytesPerByte = 4 << 10

	// hung is long enough for a loaded machine. While Go fuzzes, it ends a worker after 10 seconds itself.
	hung = time.Minute
)

// Check starts the budget for an input of size bytes, and checks it when the test ends. It counts the allocations of
// the whole process, so the test must not be parallel.
func Check(t *testing.T, size int) { CheckWith(t, size, 0) }

// CheckWith is Check for a format whose own limits let a short input allocate extra bytes.
func CheckWith(t *testing.T, size int, extra uint64) {
	before := allocated()
	watchdog := time.AfterFunc(hung, func() {
		debug.SetTraceback("all")
		panic(fmt.Sprintf("%s: an input of %d bytes has run for %v", t.Name(), size, hung))
	})

	t.Cleanup(func() {
		watchdog.Stop()
		if used, limit := allocated()-before, baseBytes+extra+bytesPerByte*uint64(size); used > limit {
			t.Errorf("an input of %d bytes allocated %d MiB, want at most %d", size, used>>20, limit>>20)
		}
	})
}

// allocated returns the bytes that the process has allocated so far, including those that it has freed.
func allocated() uint64 {
	sample := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}
