//go:build linux

package main

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"signalbox/engine"
)

const mb = 1e6

func cpuSeconds(clock int32) float64 {
	var spec unix.Timespec
	_ = unix.ClockGettime(clock, &spec) // the CPU clocks of the caller always exist
	return float64(spec.Nano()) / 1e9
}

func processCPU() float64 { return cpuSeconds(unix.CLOCK_PROCESS_CPUTIME_ID) }

// nodeCPU returns the CPU seconds of the process without those of the calling thread, which simulates the fleet.
func nodeCPU() float64 {
	return processCPU() - cpuSeconds(unix.CLOCK_THREAD_CPUTIME_ID)
}

// procValue reads a numeric field of a file in /proc/self. It returns 0 if the kernel does not provide the field.
func procValue(file, field string) (value float64) {
	text, _ := os.ReadFile("/proc/self/" + file)
	_, rest, _ := strings.Cut(string(text), "\n"+field+":")
	_, _ = fmt.Sscan(rest, &value)
	return value
}

func peakMB() float64    { return procValue("status", "VmHWM") * 1024 / mb }
func writtenMB() float64 { return procValue("io", "write_bytes") / mb }

// sizeMB returns the size of a file or folder. It ignores files that disappear during the walk.
func sizeMB(root string) (size float64) {
	_ = filepath.Walk(root, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() {
			size += float64(info.Size()) / mb
		}
		return nil
	})
	return size
}

// emissions counts the rows that a table has sent to the sinks. Each row counts as one of first, revised and unchanged.
// It also counts as final if all expected agents are complete.
type emissions struct{ first, revised, unchanged, final int }

func (n *emissions) add(c *engine.Changes) {
	for row := range c.IDs {
		kind := &n.revised
		if c.Unchanged != nil && c.Unchanged[row] {
			kind = &n.unchanged
		} else if c.Revisions[row] == 1 {
			kind = &n.first
		}
		*kind++

		if c.Expected != nil && c.Expected[row] <= c.Complete[row] {
			n.final++
		}
	}
}

// period describes what the engine did between two calls of meter.take. Times are in seconds.
type period struct {
	longestEntry float64 // CPU time of the most expensive entry

	// watermarks counts the new watermarks of the stream bus, and lag is the sum of their distances from the clock.
	lag, watermarks float64
}

// meter collects statistics about the entries that the engine applies.
type meter struct {
	mu     sync.Mutex
	period period
	tables map[string]emissions
}

// apply applies an entry and records its cost. It locks the goroutine to its thread in order to read that thread's CPU
// clock.
func (m *meter) apply(e *engine.Engine, in *engine.Input) (*engine.Output, error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	began := cpuSeconds(unix.CLOCK_THREAD_CPUTIME_ID)
	out, err := e.Apply(in)
	if err == nil {
		m.record(in, out, cpuSeconds(unix.CLOCK_THREAD_CPUTIME_ID)-began)
	}
	return out, err
}

func (m *meter) record(in *engine.Input, out *engine.Output, seconds float64) {
	m.mu.Lock()
	defer m.mu.Unlock()

	m.period.longestEntry = max(m.period.longestEntry, seconds)
	for i := range in.Certified {
		if in.Certified[i].Stream == "bus" {
			m.period.lag += float64(in.Clock-in.Certified[i].LowWater) / 1e6
			m.period.watermarks++
		}
	}

	if m.tables == nil {
		m.tables = map[string]emissions{}
	}
	for i := range out.Changes {
		n := m.tables[out.Changes[i].Table]
		n.add(&out.Changes[i])
		m.tables[out.Changes[i].Table] = n
	}
}

// take returns the current period and starts a new one. It also returns each table's emissions since the start of the
// run.
func (m *meter) take() (period, map[string]emissions) {
	m.mu.Lock()
	defer m.mu.Unlock()
	ended := m.period
	m.period = period{}
	return ended, maps.Clone(m.tables)
}
