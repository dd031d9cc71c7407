// Package disk provides what package os lacks, with the same interface on every supported system: the free space of a
// disk, the space that a file occupies, its owner, and exclusive file locks.
package disk

import "errors"

// ErrInUse is returned by Lock when another process has locked the file.
var ErrInUse = errors.New("in use by another process")
