package edge

import (
	"time"

	"golang.org/x/sys/unix"
)

// suspended returns how long the system has been suspended since it booted.
func suspended() time.Duration {
	var awake, total unix.Timespec
	if unix.ClockGettime(unix.CLOCK_MONOTONIC, &awake) != nil || unix.ClockGettime(unix.CLOCK_BOOTTIME, &total) != nil {
		return 0
	}
	return time.Duration(total.Nano() - awake.Nano())
}
