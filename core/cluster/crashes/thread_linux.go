package crashes

import "syscall"

func thisThread() int { return syscall.Gettid() }
