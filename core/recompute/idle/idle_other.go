//go:build !linux

package idle

// lowerThreadPriority does nothing, because outside Linux a priority applies to the whole process.
func lowerThreadPriority() {}
