package idle

import (
	"runtime"

	"golang.org/x/sys/unix"
)

// niceness gives a thread a tenth of the CPU time that others get while all are busy. At a still lower priority, the
// garbage collector would wait too long for this thread to pause.
const niceness = 10

// lowerThreadPriority lowers the priority of the calling goroutine's thread.
func lowerThreadPriority() {
	// The thread is never unlocked, so it ends with its goroutine. Only root could raise its priority again.
	runtime.LockOSThread()
	_ = unix.Setpriority(unix.PRIO_PROCESS, unix.Gettid(), niceness)
}
