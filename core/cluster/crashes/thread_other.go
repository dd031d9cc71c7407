//go:build !linux

package crashes

// thisThread returns 0, because the CPU time of a thread is available only on Linux.
func thisThread() int { return 0 }
